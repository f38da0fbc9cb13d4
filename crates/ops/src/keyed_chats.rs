//! Chats with a `key`: all requests with the same one get the same chat, until it is deleted.
//!
//! The key is bound to a number in the store before the create is published. A request that finds a
//! binding waits for its chat. If that does not come, the request that made the binding may have
//! failed, so this one publishes the create. All of them have the same uid, and the first wins.

use crate::accept::outcome_unknown;
use crate::maybe_stored::MAX_STORE_WAIT;
use crate::state::Ops;
use crate::take_number::NumberRequest;
use crate::{MaybeStored, NewChat};
use model::command::Origin;
use model::error::{Error, Result};
use model::{Accepted, Chat, ExternalKey, IdempotencyKey, Number, TenantId};
use ports::Lookup;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for the chat after it has published the create.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// The chat that has a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedChat {
    pub chat: Chat,
    /// This request has created it, or an earlier one with the same idempotency key.
    pub is_new: bool,
    pub replayed: bool,
}

impl Ops {
    /// Returns the live chat with the key of `new`. Creates it if no chat has that key.
    pub async fn create_keyed_chat(
        &self,
        tenant: TenantId,
        new: NewChat,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<KeyedChat> {
        let attempt = || self.find_or_create(tenant, new.clone(), key.clone(), origin.clone());
        match attempt().await {
            // The chat was deleted after its key was read, so the key is free now. With an
            // idempotency key that has created this chat, the second attempt ends like the first.
            Err(Error::Gone) => attempt().await,
            result => result,
        }
    }

    async fn find_or_create(
        &self,
        tenant: TenantId,
        new: NewChat,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<KeyedChat> {
        let request = self.chat_request(tenant, &new, key.as_ref()).await?;
        let earlier = match key {
            Some(_) => self.ports.store.chat_by_uid(tenant, request.uid).await?,
            None => None,
        };
        let (bound, is_new) = match earlier {
            Some(earlier) => (request.replay(earlier)?.number, true),
            None => match self.find_or_accept(request, &new, &origin).await? {
                Binding::Own(accepted) => {
                    let chat = self.accepted_chat(tenant, accepted, &origin).await?;
                    return Ok(KeyedChat {
                        chat,
                        is_new: true,
                        replayed: false,
                    });
                }
                Binding::Other(number) => (number, false),
            },
        };
        let chat = match self
            .bound_chat(tenant, bound, MAX_STORE_WAIT, &origin)
            .await?
        {
            MaybeStored::Stored(chat) => chat,
            MaybeStored::Processing => {
                let accepted = self
                    .accept_keyed_chat(request, new, Some(bound), origin.clone())
                    .await?;
                self.accepted_chat(tenant, accepted, &origin).await?
            }
        };
        Ok(KeyedChat {
            chat,
            is_new,
            replayed: earlier.is_some(),
        })
    }

    /// The live chat with this key.
    pub async fn chat_by_external_key(
        &self,
        tenant: TenantId,
        key: &ExternalKey,
    ) -> Result<Option<Chat>> {
        let store = &self.ports.store;
        let Some(number) = store.chat_by_external_key(tenant, key).await? else {
            return Ok(None);
        };
        Ok(match store.chat(tenant, number).await? {
            Lookup::Live(chat) => Some(chat),
            Lookup::Deleted | Lookup::NeverStored(_) | Lookup::Absent => None,
        })
    }

    async fn find_or_accept(
        &self,
        request: NumberRequest,
        new: &NewChat,
        origin: &Origin,
    ) -> Result<Binding> {
        let (tenant, store) = (request.tenant, &self.ports.store);
        let key = new
            .external_key
            .as_ref()
            .expect("only chats with a key come here");
        if let Some(bound) = store.chat_by_external_key(tenant, key).await? {
            return Ok(Binding::Other(bound));
        }
        // Otherwise each of many concurrent requests would take a number.
        let _turn = self.binding.wait((tenant.app(), key.clone())).await;
        if let Some(bound) = store.chat_by_external_key(tenant, key).await? {
            return Ok(Binding::Other(bound));
        }
        self.check_new_members(tenant, new).await?;
        let accepted = self
            .accept_keyed_chat(request, new.clone(), None, origin.clone())
            .await?;
        Ok(if accepted.replayed {
            Binding::Other(accepted.number)
        } else {
            Binding::Own(accepted)
        })
    }

    /// Waits for the chat of an accepted create, which no error can take back.
    async fn accepted_chat(
        &self,
        tenant: TenantId,
        accepted: Accepted,
        origin: &Origin,
    ) -> Result<Chat> {
        match self
            .bound_chat(tenant, accepted.number, STORE_TIMEOUT, origin)
            .await
        {
            Ok(MaybeStored::Stored(chat)) => Ok(chat),
            Err(Error::Gone) => Err(Error::Gone),
            Ok(MaybeStored::Processing) | Err(_) => Err(outcome_unknown(accepted)),
        }
    }

    /// Waits for the chat with a bound number. It is stored there even if that has become a gap.
    async fn bound_chat(
        &self,
        tenant: TenantId,
        number: Number,
        wait: Duration,
        origin: &Origin,
    ) -> Result<MaybeStored<Chat>> {
        let left = origin
            .deadline
            .map_or(wait, |end| end.saturating_duration_since(Instant::now()));
        let read = || async {
            match self.ports.store.chat(tenant, number).await? {
                Lookup::Live(chat) => Ok(MaybeStored::Stored(chat)),
                Lookup::Deleted => Err(Error::Gone),
                Lookup::NeverStored(_) | Lookup::Absent => Ok(MaybeStored::Processing),
            }
        };
        self.waiters.wait(wait.min(left), read).await
    }
}

/// Which request has bound a key.
enum Binding {
    Own(Accepted),
    Other(Number),
}
