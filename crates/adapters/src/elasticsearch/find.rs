//! Translates a `SearchRequest` into a query of Elasticsearch, and its response into `Hits`.
//!
//! User input never reaches the server as query syntax: words are values of term queries, prefixed
//! with their owner. The score says first how well each piece of the query matches, then how
//! relevant the message is by BM25.

use super::schema::{
    APP, AUTHOR, CHAT, CHAT_NUMBER, CREATED_AT, NUMBER, Vocabulary, chat_term, chat_words, owner,
    tenant_words,
};
use model::search::{MatchKind, Piece, Typos};
use model::{Millis, Number};
use ports::{Hit, Hits, Position, SearchRequest, Sort};
use serde::Deserialize;
use serde_json::{Value, json};

/// So small that BM25 only decides between messages for which the sum of `MatchKind::score` is
/// equal.
const BM25_BOOST: f32 = 0.0001;
/// How many words may continue the last token of a phrase, first in the alphabet.
const MAX_PHRASE_PREFIXES: u32 = 1_000;
/// How many similar words are searched for one word of a query: the closest ones.
const MAX_TYPOS: u32 = 50;
/// Elasticsearch returns no hits beyond this position (`index.max_result_window`).
const MAX_DEPTH: u32 = 10_000;

/// The body of a search. Counts one hit more than `Hits::MAX_TOTAL`, to know whether there are
/// more.
pub(super) fn search(request: &SearchRequest) -> Value {
    let sort = match request.sort {
        Sort::Relevance => json!(["_score", { CHAT_NUMBER: "desc" }, { NUMBER: "desc" }]),
        Sort::Number => json!([{ CHAT_NUMBER: "asc" }, { NUMBER: "asc" }]),
        Sort::Newest { .. } => {
            json!([{ CREATED_AT: "desc" }, { CHAT_NUMBER: "desc" }, { NUMBER: "desc" }])
        }
    };
    let from = request.offset.min(MAX_DEPTH);
    let mut search = json!({
        "query": query(request),
        "sort": sort,
        "from": from,
        "size": request.limit.min(MAX_DEPTH - from),
        "track_scores": true,
        "track_total_hits": Hits::MAX_TOTAL + 1,
        "stored_fields": "_none_",
    });
    if let Sort::Newest { after: Some(after) } = request.sort {
        search["search_after"] = json!([after.created_at, after.chat, after.number]);
    }
    search
}

fn query(request: &SearchRequest) -> Value {
    let app = request.tenant.app();
    let words = match request.chat {
        Some(number) => chat_words(app.chat(number)),
        None => tenant_words(app),
    };
    let pieces = request.query.pieces();
    let must: Vec<Value> = pieces
        .iter()
        .map(|piece| kind_query(&words, piece))
        .collect();
    let phrases = pieces.iter().flat_map(Piece::phrases);
    let should: Vec<Value> = phrases
        .map(|phrase| phrase_query(&words, phrase, BM25_BOOST))
        .collect();
    let exclusions = request.query.exclusions().iter();
    let must_not: Vec<Value> = exclusions
        .map(|exclusion| exclusion_query(&words, exclusion))
        .collect();
    let mut filter = vec![scope_filter(request)];
    if !request.among.is_empty() {
        let chats = request
            .among
            .iter()
            .map(|number| chat_term(app.chat(*number)));
        filter.push(json!({ "terms": { CHAT: Vec::from_iter(chats) } }));
    }
    if !request.authors.is_empty() {
        filter.push(json!({ "terms": { AUTHOR: request.authors } }));
    }
    if request.since.is_some() || request.until.is_some() {
        let bounds = json!({ "gte": request.since, "lt": request.until });
        filter.push(json!({ "range": { CREATED_AT: bounds } }));
    }
    json!({ "bool": { "must": must, "should": should, "must_not": must_not, "filter": filter } })
}

/// The filter that restricts a search to one tenant or chat. Every query contains it.
fn scope_filter(request: &SearchRequest) -> Value {
    let app = request.tenant.app();
    match request.chat {
        Some(number) => json!({ "term": { CHAT: chat_term(app.chat(number)) } }),
        None => json!({ "term": { APP: owner(app) } }),
    }
}

/// Matches the messages that match this piece, as defined by `search::Query::match_tokens`. Scores
/// only how well.
fn kind_query(words: &Vocabulary, piece: &Piece) -> Value {
    let mut kinds = Vec::new();
    for phrase in piece.phrases() {
        kinds.push(scored(phrase_query(words, phrase, 1.0), MatchKind::Exact));
        if piece.is_prefix() {
            kinds.push(scored(prefix_query(words, phrase), MatchKind::Prefix));
        }
    }
    for (token, typos) in piece.typos() {
        kinds.push(scored(typo_query(words, token, typos), MatchKind::Typo));
    }
    json!({ "dis_max": { "queries": kinds } })
}

/// Matches the words that may have been meant by this token.
fn typo_query(words: &Vocabulary, token: &str, typos: Typos) -> Value {
    match typos {
        Typos::AtMost(typos) => json!({ "fuzzy": { words.field: {
            "value": words.term(token),
            "fuzziness": typos,
            "prefix_length": words.exact_prefix_length(),
            "max_expansions": MAX_TYPOS,
            "transpositions": true,
        }}}),
        // `fuzzy` would also replace and remove letters. The token has only letters, so none of it
        // is a wildcard.
        Typos::MissingLetter => {
            let places = token
                .char_indices()
                .map(|(at, letter)| at + letter.len_utf8());
            let patterns = places.map(|at| {
                let (before, after) = token.split_at(at);
                json!({ "wildcard": { words.field: words.term(&format!("{before}?{after}")) } })
            });
            json!({ "bool": { "should": patterns.collect::<Vec<_>>() } })
        }
    }
}

fn scored(filter: Value, kind: MatchKind) -> Value {
    json!({ "constant_score": { "filter": filter, "boost": kind.score() } })
}

/// Matches these tokens next to each other, in this order.
fn phrase_query(words: &Vocabulary, tokens: &[String], boost: f32) -> Value {
    match tokens {
        [token] => {
            json!({ "term": { words.field: { "value": words.term(token), "boost": boost } } })
        }
        _ => multi_token_query("phrase", words, tokens, boost),
    }
}

/// Like `phrase_query`, but the last token also matches words that start with it.
fn prefix_query(words: &Vocabulary, tokens: &[String]) -> Value {
    match tokens {
        [token] => json!({ "prefix": { words.field: { "value": words.term(token) } } }),
        _ => multi_token_query("phrase_prefix", words, tokens, 1.0),
    }
}

/// `lenient`: in an index by older rules, a field may have no positions. Then phrases find nothing
/// in it until the new index is complete, and without this option the whole search would fail.
fn multi_token_query(kind: &str, words: &Vocabulary, tokens: &[String], boost: f32) -> Value {
    json!({ "multi_match": {
        "type": kind,
        "fields": [words.field],
        "query": words.terms(&tokens.join(" ")),
        "analyzer": "whitespace",
        "max_expansions": MAX_PHRASE_PREFIXES,
        "lenient": true,
        "boost": boost,
    }})
}

/// Matches messages that contain this piece, but not those that contain it with its dash.
fn exclusion_query(words: &Vocabulary, piece: &Piece) -> Value {
    let phrases = piece.phrases().iter();
    let phrases: Vec<Value> = phrases
        .map(|phrase| phrase_query(words, phrase, 1.0))
        .collect();
    let dashed = [piece.dashed()];
    json!({ "bool": {
        "must": { "dis_max": { "queries": phrases } },
        "must_not": phrase_query(words, &dashed, 1.0),
    }})
}

#[derive(Deserialize)]
pub(super) struct SearchResponse {
    timed_out: bool,
    hits: ResponseHits,
}

#[derive(Deserialize)]
struct ResponseHits {
    total: ResponseTotal,
    hits: Vec<ResponseHit>,
}

#[derive(Deserialize)]
struct ResponseTotal {
    value: u64,
}

#[derive(Deserialize)]
struct ResponseHit {
    #[serde(rename = "_score")]
    score: f32,
    /// The last two values are the numbers of chat and message.
    sort: Vec<Value>,
}

impl SearchResponse {
    /// `None` if the response is incomplete.
    pub(super) fn hits(&self, request: &SearchRequest) -> Option<Hits> {
        if self.timed_out {
            return None;
        }
        let total = self.hits.total.value;
        let hits = self.hits.hits.iter().map(|hit| hit.read(request));
        Some(Hits {
            total: total.min(Hits::MAX_TOTAL),
            total_capped: total > Hits::MAX_TOTAL,
            hits: hits.collect::<Option<_>>()?,
            next: self.next(request),
        })
    }

    fn next(&self, request: &SearchRequest) -> Option<Position> {
        let last = self.hits.hits.last()?;
        let [created_at, chat, number] = last.sort.as_slice() else {
            return None;
        };
        let is_full = self.hits.hits.len() == request.limit as usize;
        let has_next = is_full && matches!(request.sort, Sort::Newest { .. });
        has_next.then_some(Position {
            created_at: Millis::new(created_at.as_i64()?),
            chat: number_of(chat)?,
            number: number_of(number)?,
        })
    }
}

impl ResponseHit {
    fn read(&self, request: &SearchRequest) -> Option<Hit> {
        let [.., chat, number] = self.sort.as_slice() else {
            return None;
        };
        let chat = request.tenant.app().chat(number_of(chat)?);
        Some(Hit {
            key: chat.message(number_of(number)?),
            score: self.score,
        })
    }
}

fn number_of(value: &Value) -> Option<Number> {
    Number::new(value.as_u64()?)
}
