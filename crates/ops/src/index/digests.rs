//! Reads the digests of store and index side by side, page by page, in the order of their chats.

use model::ChatKey;
use model::error::Result;
use ports::{Digest, GlobalReader, Search};
use std::collections::VecDeque;

const CHATS_PER_PAGE: u32 = 1_000;

pub(super) struct DigestReader<'a> {
    global_reader: &'a dyn GlobalReader,
    search: &'a dyn Search,
    store: DigestPages,
    index: DigestPages,
}

/// The digests of a chat that exists in the store, in the index or in both.
pub(super) struct ChatDigests {
    pub(super) chat: ChatKey,
    pub(super) in_store: Digest,
    pub(super) in_index: Digest,
}

impl<'a> DigestReader<'a> {
    pub(super) fn new(global_reader: &'a dyn GlobalReader, search: &'a dyn Search) -> Self {
        Self {
            global_reader,
            search,
            store: DigestPages::default(),
            index: DigestPages::default(),
        }
    }

    /// The next chat; `None` after the last chat of both store and index.
    pub(super) async fn next(&mut self) -> Result<Option<ChatDigests>> {
        if self.store.needs_page() {
            let page = self
                .global_reader
                .digests(self.store.last, CHATS_PER_PAGE)
                .await?;
            self.store.set_page(page);
        }
        if self.index.needs_page() {
            let page = self.search.digests(self.index.last, CHATS_PER_PAGE).await?;
            self.index.set_page(page);
        }
        let first = [self.store.first(), self.index.first()];
        let Some(chat) = first.into_iter().flatten().min() else {
            return Ok(None);
        };
        Ok(Some(ChatDigests {
            chat,
            in_store: self.store.take(chat),
            in_index: self.index.take(chat),
        }))
    }
}

/// The digests of either the store or the index.
#[derive(Default)]
struct DigestPages {
    page: VecDeque<(ChatKey, Digest)>,
    last: Option<ChatKey>,
    ended: bool,
}

impl DigestPages {
    fn needs_page(&self) -> bool {
        self.page.is_empty() && !self.ended
    }

    fn set_page(&mut self, page: Vec<(ChatKey, Digest)>) {
        self.ended = page.is_empty();
        self.last = page.last().map(|(chat, _)| *chat).or(self.last);
        self.page = page.into();
    }

    fn first(&self) -> Option<ChatKey> {
        self.page.front().map(|(chat, _)| *chat)
    }

    /// The digest of `chat`, or an empty one if these pages do not contain the chat.
    fn take(&mut self, chat: ChatKey) -> Digest {
        let first = self.page.pop_front_if(|(first, _)| *first == chat);
        first.map(|(_, digest)| digest).unwrap_or_default()
    }
}
