//! Messages: create, read, list, edit, delete, status.

use crate::Ops;
use crate::changes::{Change, ChangeOptions, deleted};
use crate::idempotency::fingerprint;
use crate::maybe_stored::{MAX_STORE_WAIT, MaybeStored};
use crate::requests::{MessageEdit, Modification, NewMessage, NewObject, Target, edited_revs};
use crate::take_number::NumberRequest;
use model::command::Origin;
use model::error::{Error, Result};
use model::{
    Accepted, ChatKey, ContentRevs, IdempotencyKey, InvalidValue, Message, Millis, Number, Rev,
    Scope, TenantId, clock,
};
use ports::{MessagePage, Window};
use std::time::Duration;

/// How far a client's clock may be ahead of the server's.
const MAX_CLOCK_LEAD_MS: i64 = 5 * 60 * 1_000;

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
        mut new: NewMessage,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<Accepted> {
        let is_in_future = |created_at| created_at > clock::now().plus(MAX_CLOCK_LEAD_MS);
        if new.created_at.is_some_and(is_in_future) {
            let problem = InvalidValue::new(
                "is in the future",
                "send a past time, or leave it out to use the current time",
            );
            return Err(Error::invalid("created_at", problem));
        }
        let (key, chat) = (key.as_ref(), tenant.app().chat(chat));
        let request = NumberRequest {
            tenant,
            scope: Scope::Messages(chat),
            uid: self.uid(tenant, "message", &[chat.number], key).await?,
            // With the time that was sent, not the one that is stored, which differs between
            // retries.
            fingerprint: fingerprint(key, &new),
            adds: new.usage(),
        };
        if key.is_some()
            && let Some(stored) = self.ports.store.message_by_uid(tenant, request.uid).await?
        {
            return request.replay(stored);
        }
        if new.files.is_empty() {
            return self
                .accept_create(request, NewObject::Message(chat, new), origin)
                .await;
        }
        self.bind_files(chat, &mut new, request.uid).await?;
        let request = NumberRequest {
            adds: new.usage(),
            ..request
        };
        let accepted = self
            .accept_create(request, NewObject::Message(chat, new), origin)
            .await;
        if !matches!(
            accepted,
            Ok(_) | Err(Error::OutcomeUnknown { .. } | Error::Internal(_))
        ) {
            self.free_files(&request).await;
        }
        accepted
    }

    /// Reads a message. If it was accepted but is not stored yet, waits up to `wait` for it.
    pub async fn message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
        wait: Duration,
    ) -> Result<MaybeStored<Message>> {
        let read = || self.message_now(tenant, chat, number);
        self.waiters.wait(wait, read).await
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

    /// A page of the messages of a chat, or of those that reply to one.
    pub async fn messages(
        &self,
        tenant: TenantId,
        chat: Number,
        reply_to: Option<Number>,
        window: Window,
        limit: u32,
    ) -> Result<MessagePage> {
        let store = &self.ports.store;
        let found = match reply_to {
            Some(to) => store.replies(tenant, chat, to, window, limit).await?,
            None => store.messages(tenant, chat, window, limit).await?,
        };
        let chats = Scope::Chats(tenant.app());
        Ok(match self.maybe_stored(found, chats, chat).await? {
            MaybeStored::Stored(page) => page,
            MaybeStored::Processing => MessagePage {
                data: Vec::new(),
                next: None,
                complete_through: window.start(),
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
        let (begun, key) = (options.begin(), key.as_ref());
        let (message, target) = self.message_to_change(tenant, chat, number).await?;
        let objects = [chat, target.number];
        // The metadata as a list: otherwise clearing it would look like not changing it.
        let fields = (&edit.content, edit.metadata.as_slice(), &begun.if_match);
        let request = NumberRequest {
            uid: self.uid(tenant, "edit_message", &objects, key).await?,
            fingerprint: fingerprint(key, &fields),
            adds: edit.added_to(&message),
            ..NumberRequest::for_revision(tenant, target)
        };
        // A retry gets the answer of the first request, whatever has changed since.
        if edit.would_empty(&message) && !self.is_retry(&request).await? {
            self.refuse_emptying(tenant, target.chat, &message, &edit)
                .await?;
        }
        let (edits_content, edits_metadata) = (edit.content.is_some(), edit.metadata.is_some());
        let by_author = edit.by_author;
        let read = |rev| async move {
            let expected = edited_revs(rev, edits_content, edits_metadata);
            let content = ContentRevs::of_edit(expected.text, by_author);
            let current = self.message_now(tenant, chat, target.number).await?;
            Ok(current.filter(|message| {
                message.content_revs.merged(content) == message.content_revs
                    && message.field_revs.metadata >= expected.metadata
            }))
        };
        let edit = Modification::EditMessage(edit);
        self.change(begun, request, target, edit, read).await
    }

    pub async fn delete_message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
        options: ChangeOptions,
    ) -> Result<Change<()>> {
        let begun = options.begin();
        let (_, target) = self.message_to_change(tenant, chat, number).await?;
        let request = NumberRequest::for_revision(tenant, target);
        let read = |_| async move { deleted(self.message_now(tenant, chat, target.number).await) };
        let delete = Modification::DeleteMessage;
        self.change(begun, request, target, delete, read).await
    }

    /// Refuses an edit that removes the last of text and metadata. An earlier edit that adds some
    /// may be accepted but not applied yet, so this waits for it. `persist::plan` decides about
    /// edits that are accepted at the same time.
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
                current.map(|current| current.filter(|message| !edit.would_empty(message)))
            };
            let current = self.waiters.wait(MAX_STORE_WAIT, read).await?;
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

    /// The response contains the message's uid, so the message has to be stored.
    pub(crate) async fn message_to_change(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<(Message, Target)> {
        let message = self
            .message(tenant, chat, number, MAX_STORE_WAIT)
            .await?
            .stored()?;
        let target = Target {
            chat: tenant.app().chat(chat),
            // Not `number`, which may be an alias.
            number: message.number,
            uid: message.uid,
        };
        Ok((message, target))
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
