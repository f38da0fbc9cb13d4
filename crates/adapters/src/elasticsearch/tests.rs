//! Parses responses that no server should send.

use super::bulk::{BulkResponse, Item};
use super::compare::{CountResponse, DigestsResponse, EntriesResponse};
use super::find::SearchResponse;
use model::search::Query;
use model::testing::mutated;
use model::{AppId, ChatKey, Number};
use ports::{SearchRequest, Sort};
use proptest::prelude::*;

const SEARCH: &str = r#"{"took":1,"timed_out":false,"hits":{"total":{"value":2,"relation":"eq"},"max_score":1.5,
    "hits":[{"_index":"i","_id":"x","_score":1.5,"sort":[1.5,9,3]},{"_index":"i","_id":"y","_score":0.5,"sort":[9,4]}]}}"#;
const ENTRIES: &str = r#"{"timed_out":false,"hits":{"hits":[
    {"_id":"01a29173-ea84-7522-9ec3-8e71872ad2c5","_version":7,"sort":[3]},
    {"_id":"01a29173-ea84-7522-9ec3-8e71872ad2c6","_version":9}]}}"#;
const DIGESTS: &str = r#"{"timed_out":false,"aggregations":{"chats":{"buckets":[
    {"key":{"chat":"80000000000000070000000000000009"},"doc_count":2,
    "hash_0":{"value":65535.0},"hash_1":{"value":1e300},"hash_2":{"value":0.0},"hash_3":{"value":7.0}}]}}}"#;
const BULK: &str =
    r#"{"items":[{"index":{"status":201}},{"index":{"status":400,"error":{"type":"x"}}}]}"#;

fn request(chat: ChatKey) -> SearchRequest {
    SearchRequest {
        tenant: model::testing::tenant(chat.app),
        chat: None,
        among: Vec::new(),
        query: Query::parse("x").unwrap(),
        authors: Vec::new(),
        since: None,
        until: None,
        sort: Sort::Relevance,
        offset: 0,
        limit: 10,
    }
}

/// Parses the response as each kind of response. Returns for how many kinds that succeeds.
fn parse(body: &[u8]) -> usize {
    let chat = AppId::from_stored(7).chat(Number::MAX);
    let search = serde_json::from_slice::<SearchResponse>(body)
        .map(|response| drop(response.hits(&request(chat))));
    let entries = serde_json::from_slice::<EntriesResponse>(body)
        .map(|response| drop((response.version(), response.entries(chat))));
    let digests =
        serde_json::from_slice::<DigestsResponse>(body).map(|response| drop(response.digests()));
    let bulk = serde_json::from_slice::<BulkResponse>(body)
        .map(|response| response.items.iter().map(Item::result).for_each(drop));
    let count = serde_json::from_slice::<CountResponse>(body).map(|response| _ = response.count);
    let parsed = [search, entries, digests, bulk, count];
    parsed.iter().filter(|parsed| parsed.is_ok()).count()
}

#[test]
fn each_example_can_be_parsed_as_its_kind_of_response() {
    // Every object is also a response to an empty bulk request.
    for (example, kinds) in [(SEARCH, 2), (ENTRIES, 2), (DIGESTS, 2), (BULK, 1)] {
        assert_eq!(parse(example.as_bytes()), kinds, "{example}");
    }
}

proptest! {
    #[test]
    fn any_response_is_parsed_or_refused(
        body in mutated([SEARCH, ENTRIES, DIGESTS, BULK].map(Vec::from).into())
    ) {
        parse(&body);
    }
}
