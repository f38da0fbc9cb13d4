//! Search, and lists that span all tenants. The index finds messages, but their contents are read
//! from the store, so a message that is no longer visible there is never returned, even if the
//! index lags behind.

use crate::{Actor, MaybeStored, Ops};
use model::error::Result;
use model::search::{Query, author_forms, highlight};
use model::{Chat, ChatKey, Message, MessageKey, Millis, Number, Page, TenantId, Token};
use ports::{Position, SearchRequest, Sort};
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchInput {
    /// The query as the user typed it.
    pub query: String,
    /// The first page is 1.
    pub page: u32,
    pub per_page: u32,
    pub sort: Sort,
    pub author: Option<String>,
    /// Created at or after.
    pub since: Option<Millis>,
    /// Created before.
    pub until: Option<Millis>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchPage {
    /// The query was too long, and only its beginning was searched for.
    pub query_truncated: bool,
    pub total: u64,
    pub total_capped: bool,
    pub messages: Vec<FoundMessage>,
    /// The cursor for the next page, with `Sort::Newest`. `None` on the last page.
    pub next: Option<Position>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct FoundMessage {
    pub message: Message,
    pub score: f32,
    /// An excerpt of the HTML-escaped content with `<em>` around each match.
    pub highlight: String,
}

impl Ops {
    /// Searches one chat, or without `chat` all that the caller may read.
    pub async fn search(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Option<Number>,
        input: SearchInput,
    ) -> Result<SearchPage> {
        let SearchInput {
            query,
            page,
            per_page,
            sort,
            author,
            since,
            until,
        } = input;
        if let Some(number) = chat
            && self.chat(tenant, number).await? == MaybeStored::Processing
        {
            return Ok(SearchPage::default());
        }
        let Some(query) = Query::parse(&query) else {
            return Ok(SearchPage::default());
        };
        let mut among = Vec::new();
        if let (Some(user), None) = (actor.user(), chat) {
            let memberships = self
                .ports
                .store
                .memberships(tenant, user)
                .await?
                .into_iter();
            among
                .extend(memberships.filter_map(|(chat, it)| (!it.is_chat_deleted).then_some(chat)));
            if among.is_empty() {
                return Ok(SearchPage::default());
            }
        }
        let request = SearchRequest {
            tenant,
            chat,
            among,
            query,
            authors: author.as_deref().map_or_else(Vec::new, author_forms),
            since,
            until,
            sort,
            offset: page.saturating_sub(1).saturating_mul(per_page),
            limit: per_page,
        };
        let found = self.ports.search.query(&request).await?;
        let keys: Vec<MessageKey> = found.hits.iter().map(|hit| hit.key).collect();
        let messages = self.ports.store.messages_by_key(tenant, &keys).await?;
        let mut by_number: HashMap<(Number, Number), Message> = messages
            .into_iter()
            .map(|message| ((message.chat, message.number), message))
            .collect();
        let hits = found.hits.iter().filter_map(|hit| {
            let message = by_number.remove(&(hit.key.chat.number, hit.key.number))?;
            Some((message, hit.score))
        });
        Ok(SearchPage {
            query_truncated: request.query.is_truncated(),
            total: found.total,
            total_capped: found.total_capped,
            messages: self.highlight_all(hits.collect(), request.query).await?,
            next: found.next,
        })
    }

    /// A long message can take 50 ms. So others get their turn after a few kilobytes, and the work
    /// ends there if its caller is gone.
    async fn highlight_all(
        &self,
        hits: Vec<(Message, f32)>,
        query: Query,
    ) -> Result<Vec<FoundMessage>> {
        const BYTES_PER_TURN: usize = 8 * 1024;
        let (mut hits, mut found, query) = (hits.into_iter(), Vec::new(), Arc::new(query));
        while hits.len() > 0 {
            let query = Arc::clone(&query);
            let turn = self.cpu.run(move || {
                let mut bytes = 0;
                while bytes < BYTES_PER_TURN
                    && let Some((message, score)) = hits.next()
                {
                    bytes += message.content.as_str().len();
                    found.push(FoundMessage {
                        highlight: highlight(message.content.as_str(), &query),
                        message,
                        score,
                    });
                }
                (hits, found)
            });
            (hits, found) = turn.await?;
        }
        Ok(found)
    }

    /// Live chats of all tenants; for administrators.
    pub async fn all_chats(
        &self,
        after: Option<ChatKey>,
        limit: u32,
    ) -> Result<Page<(Token, Chat), ChatKey>> {
        self.ports.store.all_chats(after, limit).await
    }

    /// Live messages of all tenants; for administrators.
    pub async fn all_messages(
        &self,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<(Token, Message), MessageKey>> {
        self.ports.store.all_messages(after, limit).await
    }
}
