//! What a document looks like inside the index.
//!
//! Every word is stored with its tenant as a prefix, so words of different tenants are different
//! terms: typos are corrected only to words that the same tenant uses, at most fifty, and neither
//! the result nor the cost of a search depends on the messages of other tenants. The same words are
//! stored a second time with their chat as a prefix: a search within a chat reads only the words of
//! this chat, so its cost does not grow with the rest of the index. Words that start with a search
//! word are looked up in the term dictionary, where they are adjacent, because `index_prefixes` is
//! limited to 19 characters, including the owner.
//!
//! A removed message stays as a tombstone: a document with only an id and a version. If the
//! document were deleted, the server would forget its version after `index.gc_deletes` or a
//! restart, and an older write that arrives later would bring the message back.
//!
//! The source is not stored: the contents of hits are read from the store, and an index is
//! rebuilt from there.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use model::endpoint::IndexLayout;
use model::search::RULES_VERSION;
use model::{AppId, ChatKey, Millis, Number};
use ports::{Digest, IndexDocument, IndexEntry, IndexWrite};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

pub(super) const APP: &str = "app";
pub(super) const CHAT: &str = "chat";
pub(super) const CHAT_NUMBER: &str = "chat_number";
pub(super) const NUMBER: &str = "number";
pub(super) const AUTHOR: &str = "author";
pub(super) const CREATED_AT: &str = "created_at";
const TENANT_WORDS: &str = "tenant_words";
const CHAT_WORDS: &str = "chat_words";
/// The hash of a digest in four parts of 16 bits, lowest first. The sum of a part is exact in a
/// double up to 2^37 messages.
pub(super) const HASH: [&str; 4] = ["hash_0", "hash_1", "hash_2", "hash_3"];

/// The body of the request that creates an empty index with this alias.
pub(super) fn index(alias: &str, layout: IndexLayout) -> Value {
    let hash = || json!({ "type": "integer", "index": false });
    json!({
        "settings": {
            "number_of_shards": layout.shards,
            "auto_expand_replicas": format!("0-{}", layout.replicas),
            "refresh_interval": "1s",
            // By default, expunging skips segments with few deleted documents.
            "merge.policy.expunge_deletes_allowed": 0,
            // With `b` = 0 the length of a message does not influence its score.
            "similarity": { "default": { "type": "BM25", "b": 0.0 } },
        },
        "mappings": {
            "dynamic": "strict",
            "_source": { "enabled": false },
            "_routing": { "required": true },
            "_meta": IndexMeta::new(false),
            "properties": {
                APP: { "type": "keyword", "doc_values": false },
                CHAT: { "type": "keyword" },
                CHAT_NUMBER: { "type": "long", "index": false },
                NUMBER: { "type": "long" },
                AUTHOR: { "type": "keyword", "doc_values": false },
                CREATED_AT: { "type": "long" },
                TENANT_WORDS: { "type": "text", "analyzer": "whitespace", "norms": false },
                CHAT_WORDS: { "type": "text", "analyzer": "whitespace", "norms": false },
                HASH[0]: hash(), HASH[1]: hash(), HASH[2]: hash(), HASH[3]: hash(),
            },
        },
        "aliases": { alias: {} },
    })
}

pub(super) fn document(write: &IndexWrite) -> Value {
    let IndexWrite::Put(message) = write else {
        return json!({});
    };
    let IndexDocument {
        entry: IndexEntry { key, uid, version },
        words,
        author,
        created_at,
    } = message;
    let mut digest = Digest::default();
    digest.add(*uid, *version);
    let mut document = Map::from_iter([
        (APP.to_owned(), json!(owner(key.chat.app))),
        (CHAT.to_owned(), json!(chat_term(key.chat))),
        (CHAT_NUMBER.to_owned(), json!(key.chat.number)),
        (NUMBER.to_owned(), json!(key.number)),
        (CREATED_AT.to_owned(), json!(created_at)),
        (
            TENANT_WORDS.to_owned(),
            json!(tenant_words(key.chat.app).terms(words)),
        ),
        (
            CHAT_WORDS.to_owned(),
            json!(chat_words(key.chat).terms(words)),
        ),
    ]);
    if let Some(author) = author {
        document.insert(AUTHOR.to_owned(), json!(author));
    }
    for (index, name) in HASH.into_iter().enumerate() {
        document.insert(name.to_owned(), json!(digest.hash >> (16 * index) & 0xffff));
    }
    Value::Object(document)
}

pub(super) fn tenant_words(app: AppId) -> Vocabulary {
    Vocabulary {
        field: TENANT_WORDS,
        owner: owner(app),
    }
}

pub(super) fn chat_words(chat: ChatKey) -> Vocabulary {
    Vocabulary {
        field: CHAT_WORDS,
        owner: format!("{}{}:", owner(chat.app), chat.number),
    }
}

/// The words of one tenant or of one chat: a part of the term dictionary of a field.
pub(super) struct Vocabulary {
    pub(super) field: &'static str,
    owner: String,
}

impl Vocabulary {
    /// The term for `word` in the dictionary.
    pub(super) fn term(&self, word: &str) -> String {
        format!("{}{word}", self.owner)
    }

    /// How many leading characters must match exactly: the owner and the first character of the
    /// word.
    pub(super) fn exact_prefix_length(&self) -> usize {
        self.owner.len() + 1
    }

    /// Converts words to their terms, both separated by spaces.
    pub(super) fn terms(&self, words: &str) -> String {
        let mut terms = String::with_capacity(words.len() * 3);
        for word in words.split(' ').filter(|word| !word.is_empty()) {
            terms.push_str(&self.owner);
            terms.push_str(word);
            terms.push(' ');
        }
        terms
    }
}

/// The prefix of a tenant's words. Always eleven ASCII characters, so that no owner begins with
/// another.
pub(super) fn owner(app: AppId) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(app.get().to_be_bytes())
}

/// The routing value of a tenant's documents, which determines their shard.
pub(super) fn routing(app: AppId) -> String {
    app.get().to_string()
}

/// 32 hexadecimal digits that sort in the order of `ChatKey`.
pub(super) fn chat_term(chat: ChatKey) -> String {
    // The sign bit is flipped so that negative numbers sort before positive ones.
    let app = chat.app.get().cast_unsigned() ^ (1 << 63);
    format!("{app:016x}{:016x}", chat.number.get())
}

/// The inverse of `chat_term`.
pub(super) fn chat_of(term: &str) -> Option<ChatKey> {
    let (app, number) = term.split_at_checked(16)?;
    let app = u64::from_str_radix(app, 16).ok()? ^ (1 << 63);
    let number = Number::new(u64::from_str_radix(number, 16).ok()?)?;
    Some(AppId::from_stored(app.cast_signed()).chat(number))
}

/// The version of a message whose document has this version (`IndexWrite::stored_order`).
pub(super) fn version_of(order: u64) -> u64 {
    order >> 1
}

/// What the mapping of an index contains in `_meta`.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct IndexMeta {
    /// The index was compared with the store after its creation.
    pub(super) filled: bool,
    /// When the index was first seen without an alias.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unused_since: Option<Millis>,
    /// The version of the rules that the words of the index are made by.
    pub(super) rules: u32,
}

impl IndexMeta {
    /// For an index by the rules of this program.
    pub(super) fn new(filled: bool) -> Self {
        Self {
            filled,
            unused_since: None,
            rules: RULES_VERSION,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chat(app: i64, number: u64) -> ChatKey {
        AppId::from_stored(app).chat(Number::new(number).unwrap())
    }

    #[test]
    fn chat_terms_sort_like_chat_keys_and_can_be_parsed() {
        let chats = [
            chat(-3, 9),
            chat(0, 1),
            chat(0, 256),
            chat(1, 255),
            chat(i64::MAX, 1),
        ];
        let terms = chats.map(chat_term);
        assert!(terms.is_sorted());
        assert_eq!(terms.map(|term| chat_of(&term)), chats.map(Some));
        for invalid in ["", "short", "zz", &"g".repeat(32)] {
            assert_eq!(chat_of(invalid), None);
        }
    }

    #[test]
    fn no_prefix_of_words_begins_with_another() {
        let owners = [
            tenant_words(AppId::from_stored(5)).owner,
            tenant_words(AppId::from_stored(6)).owner,
            chat_words(chat(5, 1)).owner,
            chat_words(chat(5, 11)).owner,
        ];
        assert!(owners[..2].iter().all(|owner| owner.len() == 11));
        assert_eq!(
            chat_words(chat(5, 1)).terms("é b"),
            format!("{0}é {0}b ", owners[2])
        );
        assert!(!owners[3].starts_with(&owners[2]) && !owners[1].starts_with(&owners[0]));
    }
}
