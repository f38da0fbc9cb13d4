//! Messages: create, read, list, edit, delete, status.

use crate::accept::NumberRequest;
use crate::changes::{Change, ChangeOptions, deleted, edited_revs};
use crate::chats::fingerprint;
use crate::maybe_stored::MAX_STORE_WAIT;
use crate::{MaybeStored, Ops};
use model::command::{Command, CreateMessage, DeleteMessage, EditMessage, Origin};
use model::error::{Error, Result};
use model::{
    Accepted, AppId, ChatKey, Content, FixedFields, IdempotencyKey, InvalidValue, Message,
    Metadata, Millis, Number, Rev, Scope, TenantId, Usage, clock, text_bytes,
};
use ports::{MessagePage, Window};
use serde::Serialize;
use std::time::Duration;
use tokio::sync::Semaphore;

/// How far a client's clock may be ahead of the server's.
const MAX_CLOCK_LEAD_MS: i64 = 5 * 60 * 1_000;
/// How many edits that would empty their message may wait for an earlier edit at the same time. Most of them wait in vain, so
/// they must not take the places of other requests. An application uses only the places of one group, which leaves those of the
/// other groups to others.
static EMPTYING: [Semaphore; 32] = [const { Semaphore::const_new(4) }; 32];

/// Its JSON is the fingerprint of the request. Absent fields are left out, so that a field can be
/// added without changing the fingerprints of earlier requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewMessage {
    pub content: Content,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    pub fixed: FixedFields,
    /// The original time of an imported message. A time that is up to five minutes in the future
    /// becomes the current one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Millis>,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageEdit {
    pub content: Option<Content>,
    pub metadata: Option<Option<Metadata>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageStatus {
    pub status: Status,
    pub accepted_at: Option<Millis>,
    pub stored_at: Option<Millis>,
    /// Whether the index contains this revision right now.
    pub searchable: bool,
    pub rev: Rev,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Processing,
    Stored,
    Deleted,
    Voided,
}

impl Ops {
    pub async fn create_message(
        &self,
        tenant: TenantId,
        chat: Number,
        new: NewMessage,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<Accepted> {
        let accepted_at = clock::now();
        // With the time that was sent, not the one that is stored, which differs between retries.
        let fingerprint = fingerprint(key.as_ref(), &new);
        let NewMessage {
            content,
            metadata,
            fixed,
            created_at,
        } = new;
        let latest = accepted_at.plus(MAX_CLOCK_LEAD_MS);
        if created_at.is_some_and(|created_at| created_at > latest) {
            let problem = InvalidValue::new(
                "is in the future",
                "send a past time, or leave it out to use the current time",
            );
            return Err(Error::invalid("created_at", problem));
        }
        let uid = self.uid(tenant, "message", &[chat], key.as_ref()).await?;
        let stored = match key {
            Some(_) => self.ports.store.message_by_uid(tenant, uid).await?,
            None => None,
        };
        let chat = tenant.app().chat(chat);
        let request = NumberRequest {
            tenant,
            scope: Scope::Messages(chat),
            uid,
            fingerprint,
            adds: Usage {
                messages: 1,
                bytes: Message::text_bytes(Some(&content), metadata.as_ref(), &fixed) as u64,
            },
            origin,
        };
        let command = move |number| {
            Command::CreateMessage(CreateMessage {
                retried: false,
                key: chat.message(number),
                uid,
                fingerprint,
                content,
                metadata,
                fixed,
                created_at: created_at.map_or(accepted_at, |sent| sent.min(accepted_at)),
                accepted_at,
            })
        };
        self.accept(request, stored, command, None).await
    }

    /// Reads a message. If it was accepted but is not stored yet, waits up to `wait` for it.
    pub async fn message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
        wait: Duration,
    ) -> Result<MaybeStored<Message>> {
        MaybeStored::wait_until_stored(wait, || self.message_now(tenant, chat, number)).await
    }

    async fn message_now(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<MaybeStored<Message>> {
        let found = self.ports.store.message(tenant, chat, number).await?;
        let scope = Scope::Messages(tenant.app().chat(chat));
        self.maybe_stored(found, scope, number).await
    }

    pub async fn messages(
        &self,
        tenant: TenantId,
        chat: Number,
        window: Window,
        limit: u32,
    ) -> Result<MessagePage> {
        let store = &self.ports.store;
        let found = store.messages(tenant, chat, window, limit).await?;
        let chats = Scope::Chats(tenant.app());
        Ok(match self.maybe_stored(found, chats, chat).await? {
            MaybeStored::Stored(page) => page,
            MaybeStored::Processing => MessagePage {
                data: Vec::new(),
                next: None,
                complete_through: match window {
                    Window::After(after) => after,
                    Window::Before(_) => 0,
                },
            },
        })
    }

    pub async fn edit_message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
        edit: MessageEdit,
        key: Option<IdempotencyKey>,
        options: ChangeOptions,
    ) -> Result<Change<Message>> {
        let waiting = options.waiting();
        let ChangeOptions {
            if_match,
            wait: _,
            origin,
        } = options;
        let message = self.message_to_change(tenant, chat, number).await?;
        let chat = tenant.app().chat(chat);
        let revs = Scope::Revs(chat);
        let objects = [chat.number, message.number];
        let claim_uid = self
            .uid(tenant, "edit_message", &objects, key.as_ref())
            .await?;
        if would_empty(&message, &edit) {
            // A retry gets the answer of the first request, whatever has changed since.
            let is_retry = key.is_some() && self.ports.numbers.is_claimed(revs, claim_uid).await?;
            if !is_retry {
                self.refuse_emptying(tenant, chat, &message, &edit).await?;
            }
        }
        // The metadata as a list: otherwise clearing it would look like not changing it.
        let fields = (&edit.content, edit.metadata.as_slice(), &if_match);
        let fingerprint = fingerprint(key.as_ref(), &fields);
        let request = NumberRequest {
            tenant,
            scope: revs,
            uid: claim_uid,
            fingerprint,
            adds: added_by(&edit, &message),
            origin,
        };
        let MessageEdit { content, metadata } = edit;
        let (edits_content, edits_metadata) = (content.is_some(), metadata.is_some());
        let (key, accepted_at) = (chat.message(message.number), clock::now());
        let command = move |rev: Number| {
            Command::EditMessage(EditMessage {
                key,
                rev: rev.into(),
                content,
                metadata,
                accepted_at,
                if_match,
            })
        };
        let changed = Some((message.number, message.uid));
        let accepted = self.accept(request, None, command, changed).await?;
        let expected = edited_revs(accepted.rev, edits_content, edits_metadata);
        let read = || async {
            let current = self.message_now(tenant, chat.number, message.number).await;
            current.map(|current| current.filter(|message| message.field_revs.include(expected)))
        };
        self.wait_for_result(tenant, chat.number, accepted, waiting, read)
            .await
    }

    pub async fn delete_message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
        options: ChangeOptions,
    ) -> Result<Change<()>> {
        let waiting = options.waiting();
        let ChangeOptions {
            if_match,
            wait: _,
            origin,
        } = options;
        let message = self.message_to_change(tenant, chat, number).await?;
        let chat = tenant.app().chat(chat);
        let request = NumberRequest {
            tenant,
            scope: Scope::Revs(chat),
            uid: message.uid,
            fingerprint: None,
            adds: Usage::default(),
            origin,
        };
        let (key, accepted_at) = (chat.message(message.number), clock::now());
        let command = move |rev: Number| {
            Command::DeleteMessage(DeleteMessage {
                key,
                rev: rev.into(),
                accepted_at,
                if_match,
            })
        };
        let changed = Some((message.number, message.uid));
        let accepted = self.accept(request, None, command, changed).await?;
        let read =
            || async { deleted(self.message_now(tenant, chat.number, message.number).await) };
        self.wait_for_result(tenant, chat.number, accepted, waiting, read)
            .await
    }

    /// Refuses an edit that removes the last of text and metadata. An earlier edit that adds some may be accepted but not
    /// applied yet, so this waits for it. `persist::plan` decides about edits that are accepted at the same time.
    async fn refuse_emptying(
        &self,
        tenant: TenantId,
        chat: ChatKey,
        message: &Message,
        edit: &MessageEdit,
    ) -> Result<()> {
        let last_rev = self.ports.numbers.last_assigned(Scope::Revs(chat)).await?;
        if last_rev > message.rev.get() {
            let read = || async {
                let current = self.message_now(tenant, chat.number, message.number).await;
                current.map(|current| current.filter(|message| !would_empty(message, edit)))
            };
            let places = emptying_places(chat.app);
            let current = MaybeStored::wait_among(places, MAX_STORE_WAIT, read).await?;
            if matches!(current, MaybeStored::Stored(_)) {
                return Ok(());
            }
        }
        let field = match edit.content {
            Some(_) => "content",
            None => "metadata",
        };
        let problem = InvalidValue::new(
            "leaves the message empty",
            "send text or metadata as well, or delete the message",
        );
        Err(Error::invalid(field, problem))
    }

    async fn message_to_change(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<Message> {
        // The response contains the message's uid, so the message has to be stored.
        self.message(tenant, chat, number, MAX_STORE_WAIT)
            .await?
            .stored()
    }

    pub async fn message_status(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<MessageStatus> {
        let not_stored = |status| MessageStatus {
            status,
            accepted_at: None,
            stored_at: None,
            searchable: false,
            rev: Rev::CREATED,
        };
        match self.message_now(tenant, chat, number).await {
            Ok(MaybeStored::Stored(message)) => {
                let key = tenant.app().chat(chat).message(message.number);
                let version = self.ports.search.version(key, message.uid).await?;
                Ok(MessageStatus {
                    status: Status::Stored,
                    accepted_at: Some(message.accepted_at),
                    stored_at: Some(message.stored_at),
                    searchable: version == Some(message.field_revs.text.next().get()),
                    rev: message.rev,
                })
            }
            Ok(MaybeStored::Processing) => Ok(not_stored(Status::Processing)),
            Err(Error::Gone) => Ok(not_stored(Status::Deleted)),
            Err(Error::NeverStored { .. }) => Ok(not_stored(Status::Voided)),
            Err(error) => Err(error),
        }
    }
}

fn emptying_places(app: AppId) -> &'static Semaphore {
    // The id is random.
    let [random, ..] = app.get().to_le_bytes();
    &EMPTYING[usize::from(random) % EMPTYING.len()]
}

fn would_empty(message: &Message, edit: &MessageEdit) -> bool {
    let content = edit.content.as_ref().unwrap_or(&message.content);
    let metadata = edit.metadata.as_ref().unwrap_or(&message.metadata);
    Message::would_be_empty(content, metadata.as_ref())
}

/// How much longer the edit makes the message.
fn added_by(edit: &MessageEdit, message: &Message) -> Usage {
    let content = edit.content.as_ref().unwrap_or(&message.content);
    let metadata = edit.metadata.as_ref().unwrap_or(&message.metadata);
    let size = |content: &Content, metadata: &Option<Metadata>| {
        let metadata = metadata.as_ref().map(Metadata::as_str);
        text_bytes([Some(content.as_str()), metadata]) as u64
    };
    Usage {
        messages: 0,
        bytes: size(content, metadata).saturating_sub(size(&message.content, &message.metadata)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_whose_edits_empty_messages_leaves_places_to_others() {
        let places = |app| emptying_places(AppId::from_stored(app));
        while let Ok(place) = places(1).try_acquire() {
            place.forget();
        }
        assert!(places(2).try_acquire().is_ok());
    }
}
