//! Chats: create, read, list, edit, delete, and the gaps in their numbers.

use crate::Ops;
use crate::changes::{Change, ChangeOptions, deleted};
use crate::idempotency::fingerprint;
use crate::maybe_stored::{MAX_STORE_WAIT, MaybeStored};
use crate::requests::{ChatEdit, Modification, NewChat, NewObject, Target, edited_revs};
use crate::take_number::NumberRequest;
use model::command::Origin;
use model::error::{Error, Result};
use model::{
    Accepted, Chat, ChatOrder, ChatPosition, Gap, IdempotencyKey, IfMatch, Number, Page, Scope,
    State, TenantId,
};
use ports::Lookup;
use std::time::Duration;

impl Ops {
    /// For a chat without a `key`.
    pub async fn create_chat(
        &self,
        tenant: TenantId,
        new: NewChat,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<Accepted> {
        let request = self.chat_request(tenant, &new, key.as_ref()).await?;
        // A bound number does not prove that the chat exists: the earlier request may have failed
        // before it published the create.
        if key.is_some()
            && let Some(bound) = self.ports.store.chat_by_uid(tenant, request.uid).await?
            && self.is_stored(tenant, bound.number).await?
        {
            return request.replay(bound);
        }
        self.check_new_members(tenant, &new).await?;
        let new = NewObject::Chat(tenant.app(), new);
        self.accept_create(request, new, origin).await
    }

    pub(crate) async fn chat_request(
        &self,
        tenant: TenantId,
        new: &NewChat,
        key: Option<&IdempotencyKey>,
    ) -> Result<NumberRequest> {
        Ok(NumberRequest {
            tenant,
            scope: Scope::Chats(tenant.app()),
            uid: self.uid(tenant, "chat", &[], key).await?,
            fingerprint: fingerprint(key, new),
            adds: new.usage(),
        })
    }

    async fn is_stored(&self, tenant: TenantId, number: Number) -> Result<bool> {
        Ok(matches!(
            self.ports.store.chat(tenant, number).await?,
            Lookup::Live(_) | Lookup::Deleted
        ))
    }

    pub async fn chats(
        &self,
        tenant: TenantId,
        order: ChatOrder,
        limit: u32,
    ) -> Result<Page<Chat, ChatPosition>> {
        self.ports.store.chats(tenant, order, limit).await
    }

    pub async fn chat(&self, tenant: TenantId, number: Number) -> Result<MaybeStored<Chat>> {
        let found = self.ports.store.chat(tenant, number).await?;
        let scope = Scope::Chats(tenant.app());
        self.maybe_stored(found, scope, number).await
    }

    /// Like `chat`, but if the chat was accepted and is not stored yet, waits up to `wait` for it.
    pub async fn chat_when_stored(
        &self,
        tenant: TenantId,
        number: Number,
        wait: Duration,
    ) -> Result<MaybeStored<Chat>> {
        let read = || self.chat(tenant, number);
        self.waiters.wait(wait, read).await
    }

    pub async fn edit_chat(
        &self,
        tenant: TenantId,
        number: Number,
        edit: ChatEdit,
        key: Option<IdempotencyKey>,
        options: ChangeOptions,
    ) -> Result<Change<Chat>> {
        let (begun, key) = (options.begin(), key.as_ref());
        let (chat, target) = self.chat_to_change(tenant, number).await?;
        // As lists: otherwise a field that is cleared would look like one that is not changed.
        let fields = (
            edit.name.as_slice(),
            edit.metadata.as_slice(),
            edit.retention_days.as_slice(),
            &begun.if_match,
        );
        let request = NumberRequest {
            uid: self.uid(tenant, "edit_chat", &[number], key).await?,
            fingerprint: fingerprint(key, &fields),
            adds: edit.added_to(&chat),
            ..NumberRequest::for_revision(tenant, target)
        };
        let (edits_name, edits_metadata) = (edit.name.is_some(), edit.metadata.is_some());
        let edits_retention = edit.retention_days.is_some();
        let read = |rev| async move {
            let expected = edited_revs(rev, edits_name, edits_metadata);
            let current = self.chat(tenant, number).await?;
            Ok(current.filter(|chat| {
                chat.field_revs.include(expected) && (!edits_retention || chat.retention_rev >= rev)
            }))
        };
        let edit = Modification::EditChat(edit);
        self.change(begun, request, target, edit, read).await
    }

    pub async fn delete_chat(
        &self,
        tenant: TenantId,
        number: Number,
        options: ChangeOptions,
    ) -> Result<Change<()>> {
        let begun = options.begin();
        let (chat, target) = self.chat_to_change(tenant, number).await?;
        if let Some(IfMatch::OneOf(states)) = &begun.if_match
            && !states.contains(&chat.field_revs)
        {
            // Revisions only rise, so an earlier state never returns. For an edit this would be
            // wrong: when it is repeated with its idempotency key, it may have been applied
            // already.
            return Err(Error::PreconditionFailed);
        }
        let request = NumberRequest::for_revision(tenant, target);
        let read = |_| async move { deleted(self.chat(tenant, number).await) };
        let delete = Modification::DeleteChat;
        let change = self.change(begun, request, target, delete, read).await?;
        if change.result.is_some() {
            self.ports.numbers.mark(target.chat, State::Deleted).await;
        }
        Ok(change)
    }

    /// The response contains the chat's uid, so the chat has to be stored.
    async fn chat_to_change(&self, tenant: TenantId, number: Number) -> Result<(Chat, Target)> {
        let chat = self
            .chat_when_stored(tenant, number, MAX_STORE_WAIT)
            .await?
            .stored()?;
        let target = Target {
            chat: tenant.app().chat(number),
            number,
            uid: chat.uid,
        };
        Ok((chat, target))
    }

    /// Ranges of message numbers in a chat that were assigned but never stored, in ascending order.
    pub async fn gaps(
        &self,
        tenant: TenantId,
        chat: Number,
        after: u64,
        limit: u32,
    ) -> Result<Page<Gap>> {
        let found = self.ports.store.gaps(tenant, chat, after, limit).await?;
        let chats = Scope::Chats(tenant.app());
        Ok(match self.maybe_stored(found, chats, chat).await? {
            MaybeStored::Stored(page) => page,
            MaybeStored::Processing => Page {
                data: Vec::new(),
                next: None,
            },
        })
    }
}
