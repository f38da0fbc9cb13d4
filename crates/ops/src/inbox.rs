//! The chats of a user, as that user may see them.

use crate::maybe_stored::MAX_STORE_WAIT;
use crate::state::Ops;
use model::error::{Error, Result};
use model::{
    ChatOrder, ChatPosition, InboxEntry, Membership, Number, Page, TenantId, Unread, User,
};

impl Ops {
    pub async fn inbox(
        &self,
        tenant: TenantId,
        user: &User,
        order: ChatOrder,
        only_unread: bool,
        limit: u32,
    ) -> Result<Page<InboxEntry, ChatPosition>> {
        let mut page = self
            .ports
            .store
            .inbox(tenant, user, order, only_unread, limit)
            .await?;
        page.data.iter_mut().for_each(hide_others);
        Ok(page)
    }

    pub async fn inbox_entry(
        &self,
        tenant: TenantId,
        user: &User,
        chat: Number,
    ) -> Result<InboxEntry> {
        let store = &self.ports.store;
        let mut entry = store.inbox_entry(tenant, user, chat).await?;
        if entry.is_none() {
            // A member can be added before the chat is stored.
            self.authorize_chat(tenant, user, chat).await?;
            self.chat_when_stored(tenant, chat, MAX_STORE_WAIT)
                .await?
                .stored()?;
            entry = store.inbox_entry(tenant, user, chat).await?;
        }
        let mut entry = entry.ok_or(Error::NotFound)?;
        hide_others(&mut entry);
        Ok(entry)
    }

    pub async fn unread(&self, tenant: TenantId, user: &User) -> Result<Unread> {
        self.ports.store.unread(tenant, user).await
    }
}

fn hide_others(entry: &mut InboxEntry) {
    let membership = Membership {
        role: entry.role,
        hide_members: entry.chat.hide_members,
        ..Membership::default()
    };
    if !membership.sees_members() {
        entry.others.clear();
    }
}
