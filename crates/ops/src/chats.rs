//! Chats: create, read, list, edit, delete, and the gaps in their numbers.

use crate::accept::NumberRequest;
use crate::changes::{Change, ChangeOptions, deleted, edited_revs};
use crate::maybe_stored::MAX_STORE_WAIT;
use crate::{MaybeStored, Ops};
use model::command::{Command, CreateChat, DeleteChat, EditChat, Origin};
use model::error::{Error, Result};
use model::{
    Accepted, Chat, Fingerprint, Gap, IdempotencyKey, IfMatch, Metadata, Name, Number, Page, Scope,
    State, TenantId, Usage, clock, text_bytes,
};
use ports::Lookup;
use serde::Serialize;
use std::time::Duration;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewChat {
    pub name: Option<Name>,
    pub metadata: Option<Metadata>,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChatEdit {
    pub name: Option<Option<Name>>,
    pub metadata: Option<Option<Metadata>>,
}

impl Ops {
    pub async fn create_chat(
        &self,
        tenant: TenantId,
        new: NewChat,
        key: Option<IdempotencyKey>,
        origin: Origin,
    ) -> Result<Accepted> {
        let NewChat { name, metadata } = new;
        let uid = self.uid(tenant, "chat", &[], key.as_ref()).await?;
        let fingerprint = fingerprint(key.as_ref(), &(&name, &metadata));
        let request = NumberRequest {
            tenant,
            scope: Scope::Chats(tenant.app()),
            uid,
            fingerprint,
            adds: Usage {
                messages: 0,
                bytes: size(&name, &metadata),
            },
            origin,
        };
        // A bound number does not prove that the chat exists: the earlier request may have failed
        // before it published the create.
        let stored = match key {
            Some(_) => match self.ports.store.chat_by_uid(tenant, uid).await? {
                Some(bound) if self.is_stored(tenant, bound.number).await? => Some(bound),
                _ => None,
            },
            None => None,
        };
        let accepted_at = clock::now();
        let command = move |number| {
            let key = tenant.app().chat(number);
            Command::CreateChat(CreateChat {
                key,
                uid,
                fingerprint,
                name,
                metadata,
                accepted_at,
            })
        };
        self.accept(request, stored, command, None).await
    }

    async fn is_stored(&self, tenant: TenantId, number: Number) -> Result<bool> {
        Ok(matches!(
            self.ports.store.chat(tenant, number).await?,
            Lookup::Live(_) | Lookup::Deleted
        ))
    }

    pub async fn chats(&self, tenant: TenantId, after: u64, limit: u32) -> Result<Page<Chat>> {
        self.ports.store.chats(tenant, after, limit).await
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
        MaybeStored::wait_until_stored(wait, || self.chat(tenant, number)).await
    }

    pub async fn edit_chat(
        &self,
        tenant: TenantId,
        number: Number,
        edit: ChatEdit,
        key: Option<IdempotencyKey>,
        options: ChangeOptions,
    ) -> Result<Change<Chat>> {
        let waiting = options.waiting();
        let ChangeOptions {
            if_match,
            wait: _,
            origin,
        } = options;
        let chat = tenant.app().chat(number);
        let stored = self.chat_to_change(tenant, number).await?;
        let uid = stored.uid;
        let claim_uid = self
            .uid(tenant, "edit_chat", &[number], key.as_ref())
            .await?;
        // As lists: otherwise a field that is cleared would look like one that is not changed.
        let fields = (edit.name.as_slice(), edit.metadata.as_slice(), &if_match);
        let fingerprint = fingerprint(key.as_ref(), &fields);
        let request = NumberRequest {
            tenant,
            scope: Scope::Revs(chat),
            uid: claim_uid,
            fingerprint,
            adds: added_by(&edit, &stored),
            origin,
        };
        let ChatEdit { name, metadata } = edit;
        let (edits_name, edits_metadata) = (name.is_some(), metadata.is_some());
        let accepted_at = clock::now();
        let command = move |rev: Number| {
            Command::EditChat(EditChat {
                key: chat,
                rev: rev.into(),
                name,
                metadata,
                accepted_at,
                if_match,
            })
        };
        let changed = Some((number, uid));
        let accepted = self.accept(request, None, command, changed).await?;
        let expected = edited_revs(accepted.rev, edits_name, edits_metadata);
        let read = || async {
            let current = self.chat(tenant, number).await;
            current.map(|current| current.filter(|chat| chat.field_revs.include(expected)))
        };
        self.wait_for_result(tenant, number, accepted, waiting, read)
            .await
    }

    pub async fn delete_chat(
        &self,
        tenant: TenantId,
        number: Number,
        options: ChangeOptions,
    ) -> Result<Change<()>> {
        let waiting = options.waiting();
        let ChangeOptions {
            if_match,
            wait: _,
            origin,
        } = options;
        let chat = tenant.app().chat(number);
        let stored = self.chat_to_change(tenant, number).await?;
        if let Some(IfMatch::OneOf(states)) = &if_match
            && !states.contains(&stored.field_revs)
        {
            // Revisions only rise, so an earlier state never returns. For an edit this would be wrong: when it is repeated
            // with its idempotency key, it may have been applied already.
            return Err(Error::PreconditionFailed);
        }
        let uid = stored.uid;
        let request = NumberRequest {
            tenant,
            scope: Scope::Revs(chat),
            uid,
            fingerprint: None,
            adds: Usage::default(),
            origin,
        };
        let accepted_at = clock::now();
        let command = move |rev: Number| {
            Command::DeleteChat(DeleteChat {
                key: chat,
                rev: rev.into(),
                accepted_at,
                if_match,
            })
        };
        let changed = Some((number, uid));
        let accepted = self.accept(request, None, command, changed).await?;
        let read = || async { deleted(self.chat(tenant, number).await) };
        let change = self
            .wait_for_result(tenant, number, accepted, waiting, read)
            .await?;
        if change.result.is_some() {
            self.ports.numbers.mark(chat, State::Deleted).await;
        }
        Ok(change)
    }

    /// The response contains the chat's uid, so the chat has to be stored.
    async fn chat_to_change(&self, tenant: TenantId, number: Number) -> Result<Chat> {
        let chat = self.chat_when_stored(tenant, number, MAX_STORE_WAIT).await;
        chat?.stored()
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

fn size(name: &Option<Name>, metadata: &Option<Metadata>) -> u64 {
    let name = name.as_ref().map(Name::as_str);
    let metadata = metadata.as_ref().map(Metadata::as_str);
    text_bytes([name, metadata]) as u64
}

/// How much longer the edit makes the texts of the chat.
fn added_by(edit: &ChatEdit, chat: &Chat) -> Usage {
    let name = edit.name.as_ref().unwrap_or(&chat.name);
    let metadata = edit.metadata.as_ref().unwrap_or(&chat.metadata);
    Usage {
        messages: 0,
        bytes: size(name, metadata).saturating_sub(size(&chat.name, &chat.metadata)),
    }
}

/// Covers the fields of a request with an idempotency key. Its operation and application are covered by its uid.
pub(crate) fn fingerprint(
    key: Option<&IdempotencyKey>,
    fields: &impl Serialize,
) -> Option<Fingerprint> {
    key.map(|_| {
        let fields = serde_json::to_vec(fields).expect("every field has a JSON form");
        Fingerprint::of(&[&fields])
    })
}
