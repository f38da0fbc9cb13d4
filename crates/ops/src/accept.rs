//! Accepts commands: takes a number, publishes the command, and returns only when it cannot be lost any more.
//!
//! Each command is accepted in a task of its own, so that a client that disconnects cannot
//! interrupt it halfway (W30).

use crate::{MaybeStored, Ops};
use hmac::{Hmac, KeyInit, Mac};
use model::command::{Command, Envelope, Origin, VERSION};
use model::error::{Error, Result};
use model::{
    Accepted, ChatKey, Fingerprint, IdempotencyKey, Number, Rev, Scope, State, TenantId, Uid,
    Usage, clock,
};
use ports::retry::retry_conflicts;
use ports::{IdempotencyClaim, Lookup, NumberGrant, Slot, StoredRequest};
use sha2::Sha256;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The pauses before a repetition asks again whether the request with the same idempotency key was confirmed. They add up to
/// 93 ms.
const IN_FLIGHT_PAUSES_MS: [u64; 5] = [3, 6, 12, 24, 48];

/// A request that needs a number.
pub(crate) struct NumberRequest {
    pub(crate) tenant: TenantId,
    pub(crate) scope: Scope,
    pub(crate) uid: Uid,
    /// Only set if the request has an idempotency key.
    pub(crate) fingerprint: Option<Fingerprint>,
    /// How much more the application will store.
    pub(crate) adds: Usage,
    pub(crate) origin: Origin,
}

/// Whether an earlier request with the same idempotency key has taken the number.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlierRequest {
    None,
    /// Publish again under its number.
    Unconfirmed,
    Confirmed,
}

/// Set only once: to the result of the command that is being published, or to `None` if its caller has stopped waiting before.
/// In the second case, nothing is published.
type Publishing = OnceLock<Option<Accepted>>;

fn too_late() -> Error {
    Error::Busy("the request could not be published in time".into())
}

pub(crate) fn outcome_unknown(accepted: Accepted) -> Error {
    Error::OutcomeUnknown {
        number: Some(accepted.number),
        uid: Some(accepted.uid),
    }
}

impl Ops {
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
            Lookup::Absent => match self.was_assigned(scope, number).await? {
                true => Ok(MaybeStored::Processing),
                false => Err(Error::NotFound),
            },
        }
    }

    /// The uid of a request. With an idempotency key, it is an HMAC of the operation, the numbers of its objects and the key,
    /// so every retry gets the same one. The salt belongs to the application and never changes. Without a key, the uid is
    /// derived from the time and random bits.
    pub(crate) async fn uid(
        &self,
        tenant: TenantId,
        operation: &str,
        objects: &[Number],
        key: Option<&IdempotencyKey>,
    ) -> Result<Uid> {
        let Some(key) = key else {
            let random = u128::from_be_bytes(clock::random_bytes());
            return Ok(Uid::from_time(clock::now(), random));
        };
        let salt = self.idem_salt(tenant).await?;
        let mut mac = Hmac::<Sha256>::new_from_slice(&salt).expect("HMAC takes keys of any length");
        // It is clear where each part ends, because all requests of an operation have equally many objects.
        mac.update(&(operation.len() as u64).to_be_bytes());
        mac.update(operation.as_bytes());
        for object in objects {
            mac.update(&object.get().to_be_bytes());
        }
        mac.update(key.as_str().as_bytes());
        let mut first = [0; 16];
        first.copy_from_slice(&mac.finalize().into_bytes()[..16]);
        Ok(Uid::from_digest(first))
    }

    /// Takes a number, publishes `command(number)` and waits for the confirm. `stored` is the row that an
    /// earlier create with the same idempotency key has left in the store: if there is one, it is the
    /// result. `changed`: the number and uid of the object that is edited or deleted; then the new number is a revision.
    pub(crate) async fn accept(
        &self,
        request: NumberRequest,
        stored: Option<StoredRequest>,
        command: impl FnOnce(Number) -> Command + Send + 'static,
        changed: Option<(Number, Uid)>,
    ) -> Result<Accepted> {
        let (ops, publishing) = (self.clone(), Arc::<Publishing>::default());
        let deadline = request.origin.deadline;
        let publishing_in_task = publishing.clone();
        let task = tokio::spawn(async move {
            ops.assign_and_publish(request, stored, command, changed, &publishing_in_task)
                .await
        });
        let accepted = match deadline {
            None => task.await,
            Some(deadline) => match tokio::time::timeout_at(deadline, task).await {
                Ok(accepted) => accepted,
                Err(_) => {
                    let published = publishing.get_or_init(|| None);
                    return Err(published.map_or_else(too_late, outcome_unknown));
                }
            },
        };
        accepted.map_err(Error::internal)?
    }

    async fn assign_and_publish(
        &self,
        request: NumberRequest,
        stored: Option<StoredRequest>,
        command: impl FnOnce(Number) -> Command,
        changed: Option<(Number, Uid)>,
        publishing: &Publishing,
    ) -> Result<Accepted> {
        let accepted = |number: Number, replayed| {
            let (number, uid, rev) = match changed {
                Some((object, uid)) => (object, uid, number.into()),
                None => (number, request.uid, Rev::CREATED),
            };
            Accepted {
                number,
                uid,
                rev,
                replayed,
            }
        };
        if let Some(stored) = stored {
            return match request.fingerprint == Some(stored.fingerprint) {
                true => Ok(accepted(stored.number, true)),
                false => Err(Error::IdempotencyMismatch),
            };
        }
        self.enforce_quota(&request).await?;
        // Reserve the slot first: when there is none, no number is wasted.
        let slot = self.ports.publisher.slot().await?;
        let (taken, earlier) = self.take_number(&request).await?;
        let number = self.bind_if_chat(&request, taken).await?;
        if earlier == EarlierRequest::Confirmed {
            return Ok(accepted(number, true));
        }
        let mut command = command(number);
        match &mut command {
            Command::CreateMessage(create) => {
                create.retried = earlier == EarlierRequest::Unconfirmed;
            }
            Command::DeleteChat(delete) => self.ports.numbers.begin_deletion(delete.key).await?,
            _ => {}
        }
        let accepted = accepted(number, false);
        if publishing.set(Some(accepted)).is_err() {
            if request.fingerprint.is_some() {
                let numbers = &self.ports.numbers;
                numbers.release(request.scope, request.uid, taken).await;
            }
            return Err(too_late());
        }
        self.publish(slot, request, taken, accepted, command)
            .await?;
        Ok(accepted)
    }

    async fn take_number(&self, request: &NumberRequest) -> Result<(Number, EarlierRequest)> {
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
                // The earlier request may have been answered already: its response does not wait until it is settled.
                NumberGrant::InFlight { retry_after_ms } => {
                    let Some(pause_ms) = pauses_ms.next() else {
                        return Err(Error::InFlight { retry_after_ms });
                    };
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
                NumberGrant::Mismatch => return Err(Error::IdempotencyMismatch),
                NumberGrant::Gone => return Err(Error::Gone),
                // The chat is live but is being deleted: the look-up expired before the number was taken.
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

    /// Binds a chat create with an idempotency key to its number before it is published. The first binding
    /// wins: returns the number of an earlier request with the same key, if there was one.
    async fn bind_if_chat(&self, request: &NumberRequest, number: Number) -> Result<Number> {
        let (Some(fingerprint), Scope::Chats(_)) = (request.fingerprint, request.scope) else {
            return Ok(number);
        };
        let store = &self.ports.store;
        let bind = || store.bind_chat(request.tenant, request.uid, number, fingerprint);
        let bound = retry_conflicts(bind).await?;
        match bound.fingerprint == fingerprint {
            true => Ok(bound.number),
            false => Err(Error::IdempotencyMismatch),
        }
    }

    /// Looks up a chat that is unknown to `Numbers`, and marks it there. Fails if the chat is not live.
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
            Lookup::Absent => match self
                .was_assigned(Scope::Chats(chat.app), chat.number)
                .await?
            {
                true => Err(Error::NotYetStored),
                false => Err(Error::NotFound),
            },
        }
    }

    /// Whether the number was ever assigned, even if the request failed.
    pub(crate) async fn was_assigned(&self, scope: Scope, number: Number) -> Result<bool> {
        Ok(number.get() <= self.ports.numbers.last_assigned(scope).await?)
    }

    /// `taken`: the number that `Numbers` knows the request by.
    async fn publish(
        &self,
        slot: Box<dyn Slot>,
        request: NumberRequest,
        taken: Number,
        accepted: Accepted,
        command: Command,
    ) -> Result<()> {
        let numbers = &self.ports.numbers;
        let chat_state = new_chat_state(&command);
        let envelope = Envelope {
            version: VERSION,
            command,
            origin: request.origin,
        };
        let outcome = slot.publish(envelope).await;
        match outcome {
            Ok(()) => {
                // Mark the chat before returning: the client may send a message to a new chat at once, and
                // must not be able to send one to a deleted chat.
                if let Some((chat, state)) = chat_state {
                    numbers.mark(chat, state).await;
                }
                // This does not delay the response. If the process dies before it is recorded, a repetition publishes the
                // same command again, as after an unknown outcome, and gets the same number.
                if request.fingerprint.is_some() {
                    numbers.settle(request.scope, request.uid, taken);
                }
                Ok(())
            }
            Err(Error::OutcomeUnknown { .. }) => Err(outcome_unknown(accepted)),
            Err(error) => {
                if request.fingerprint.is_some() {
                    numbers.release(request.scope, request.uid, taken).await;
                }
                Err(error)
            }
        }
    }
}

/// The chat that a confirmed command created or deleted, and its new state.
fn new_chat_state(command: &Command) -> Option<(ChatKey, State)> {
    match command {
        Command::CreateChat(create) => Some((create.key, State::Live)),
        // A delete with a condition may be refused. `delete_chat` marks the chat once it is deleted.
        Command::DeleteChat(delete) if delete.if_match.is_none() => {
            Some((delete.key, State::Deleted))
        }
        _ => None,
    }
}
