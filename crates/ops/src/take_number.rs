//! Takes the number of a new chat or message, or the revision of an edit or delete.
//!
//! The port `Numbers` assigns them. This module handles its answers: retries of a request, and
//! chats that it does not know.

use crate::Ops;
use crate::maybe_stored::MaybeStored;
use crate::requests::Target;
use model::error::{Error, Result};
use model::{Accepted, Fingerprint, Number, Rev, Scope, State, TenantId, Uid, Usage, clock};
use ports::retry::retry_conflicts;
use ports::{IdempotencyClaim, Lookup, NumberGrant, StoredRequest};
use std::time::Duration;

/// The pauses before a repetition asks again whether the request with the same idempotency key was
/// confirmed. They add up to 93 ms.
const IN_FLIGHT_PAUSES_MS: [u64; 5] = [3, 6, 12, 24, 48];

/// A request that needs a number.
#[derive(Clone, Copy)]
pub(crate) struct NumberRequest {
    pub(crate) tenant: TenantId,
    pub(crate) scope: Scope,
    pub(crate) uid: Uid,
    /// Only set if the request has an idempotency key.
    pub(crate) fingerprint: Option<Fingerprint>,
    /// How much more the application will store.
    pub(crate) adds: Usage,
}

/// Whether an earlier request with the same idempotency key has taken the number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlierRequest {
    None,
    /// Publish again under its number.
    Unconfirmed,
    Confirmed,
}

impl NumberRequest {
    /// A request for a revision in a chat, which has no idempotency key and adds nothing.
    pub(crate) fn for_revision(tenant: TenantId, target: Target) -> Self {
        Self {
            tenant,
            scope: Scope::Revs(target.chat),
            uid: target.uid,
            fingerprint: None,
            adds: Usage::default(),
        }
    }

    /// The result of a create whose idempotency key has left this row in the store.
    pub(crate) fn replay(&self, stored: StoredRequest) -> Result<Accepted> {
        if !stored.is_repeated_by(self.fingerprint) {
            return Err(Error::IdempotencyMismatch);
        }
        Ok(Accepted {
            number: stored.number,
            uid: self.uid,
            rev: Rev::CREATED,
            replayed: true,
        })
    }
}

impl Ops {
    /// Also waits briefly for an earlier request with the same idempotency key that is in progress.
    pub(crate) async fn take_number(
        &self,
        request: &NumberRequest,
    ) -> Result<(Number, EarlierRequest)> {
        let claim = request.fingerprint.map(|fingerprint| IdempotencyClaim {
            uid: request.uid,
            fingerprint,
            now: clock::now(),
        });
        let mut looked_up = false;
        let mut pauses_ms = IN_FLIGHT_PAUSES_MS.into_iter();
        loop {
            match self.ports.numbers.take(request.scope, claim).await? {
                NumberGrant::Given(number) => return Ok((number, EarlierRequest::None)),
                NumberGrant::Unsettled(number) => {
                    return Ok((number, EarlierRequest::Unconfirmed));
                }
                NumberGrant::Replay(number) => return Ok((number, EarlierRequest::Confirmed)),
                // The earlier request may have been answered already: its response does not wait
                // until it is settled.
                NumberGrant::InFlight { retry_after_ms } => {
                    let Some(pause_ms) = pauses_ms.next() else {
                        return Err(Error::InFlight { retry_after_ms });
                    };
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
                NumberGrant::Mismatch => return Err(Error::IdempotencyMismatch),
                NumberGrant::Gone => return Err(Error::Gone),
                // The chat is live but is being deleted: the look-up expired before the number was
                // taken.
                NumberGrant::UnknownChat if looked_up => {
                    return Err(Error::Busy("the chat may be about to be deleted".into()));
                }
                NumberGrant::UnknownChat => {
                    self.look_up_chat(request).await?;
                    looked_up = true;
                }
            }
        }
    }

    /// Binds a chat create with an idempotency key to its number before it is published. The first
    /// binding wins: returns the number of an earlier request with the same key, if there was one.
    pub(crate) async fn bind_if_chat(
        &self,
        request: &NumberRequest,
        number: Number,
    ) -> Result<Number> {
        let (Some(fingerprint), Scope::Chats(_)) = (request.fingerprint, request.scope) else {
            return Ok(number);
        };
        let store = &self.ports.store;
        let bind = || store.bind_chat(request.tenant, request.uid, number, fingerprint);
        let bound = retry_conflicts(bind).await?;
        if bound.is_repeated_by(Some(fingerprint)) {
            Ok(bound.number)
        } else {
            Err(Error::IdempotencyMismatch)
        }
    }

    /// Looks up a chat that is unknown to `Numbers`, and marks it there. Fails if the chat is not
    /// live.
    async fn look_up_chat(&self, request: &NumberRequest) -> Result<()> {
        let (Scope::Messages(chat) | Scope::Revs(chat)) = request.scope else {
            return Err(Error::NotFound);
        };
        match self.ports.store.chat(request.tenant, chat.number).await? {
            Lookup::Live(_) => {
                self.ports.numbers.mark(chat, State::Live).await;
                Ok(())
            }
            Lookup::Deleted => {
                self.ports.numbers.mark(chat, State::Deleted).await;
                Err(Error::Gone)
            }
            Lookup::NeverStored(_) => Err(Error::NotFound),
            Lookup::Absent => {
                if self
                    .was_assigned(Scope::Chats(chat.app), chat.number)
                    .await?
                {
                    Err(Error::NotYetStored)
                } else {
                    Err(Error::NotFound)
                }
            }
        }
    }

    /// Whether the number was ever assigned, even if the request failed.
    pub(crate) async fn was_assigned(&self, scope: Scope, number: Number) -> Result<bool> {
        Ok(number.get() <= self.ports.numbers.last_assigned(scope).await?)
    }

    /// Whether an earlier request with the same idempotency key has taken a number.
    pub(crate) async fn is_retry(&self, request: &NumberRequest) -> Result<bool> {
        let numbers = &self.ports.numbers;
        Ok(request.fingerprint.is_some() && numbers.is_claimed(request.scope, request.uid).await?)
    }

    /// What a request learns about the object with this number, given what the store has found.
    pub(crate) async fn maybe_stored<T>(
        &self,
        found: Lookup<T>,
        scope: Scope,
        number: Number,
    ) -> Result<MaybeStored<T>> {
        match found {
            Lookup::Live(object) => Ok(MaybeStored::Stored(object)),
            Lookup::Deleted => Err(Error::Gone),
            Lookup::NeverStored(cause) => Err(Error::NeverStored { cause }),
            Lookup::Absent => {
                if self.was_assigned(scope, number).await? {
                    Ok(MaybeStored::Processing)
                } else {
                    Err(Error::NotFound)
                }
            }
        }
    }
}
