//! Reads the final state of a system at rest, for the `checker`.

use crate::checker::{
    FinalState, Gap, Invocation, Operation, OperationResult, Resolution, Row, Scope, ScopeState,
    uncovered,
};
use crate::client::Client;
use crate::load::{parent_of, path_of, text_field};
use futures::StreamExt;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

/// How many scopes are read at the same time, and how many numbers of each.
const SCOPES: usize = 4;
const CONCURRENCY: usize = 16;
/// The number of hits that a search counts and returns at most.
const MAX_HITS: u64 = 1_000;
/// Of a longer range of missing numbers, this many are read at each end.
const EDGE: u64 = 256;
/// Time for the index to catch up after a kill has left it far behind.
const INDEX_DEADLINE: Duration = Duration::from_secs(60);

/// Reads the final state of every scope in the history. Messages are searched for by their last
/// words; no such word may be in more than 1,000 messages of a chat. Of the rows in the lists, one
/// in `read_one_in` is also read by its number.
pub async fn read_final_state(
    client: &Client,
    history: &[Operation],
    read_one_in: usize,
) -> FinalState {
    let mut recorded: BTreeMap<&Scope, RecordedScope> = BTreeMap::new();
    for op in history {
        let scope = recorded.entry(&op.scope).or_default();
        if let (Invocation::Create { .. }, OperationResult::Ok { number, .. }) =
            (&op.invocation, &op.result)
        {
            scope.accepted.insert(*number);
        }
        let last_word = text_of(op).and_then(|text| text.rsplit(' ').next());
        scope.words.extend(last_word);
    }
    let deadline = Instant::now() + INDEX_DEADLINE;
    let scopes = recorded.into_iter().map(|(scope, recorded)| async move {
        let state = read_scope(client, scope, recorded, read_one_in, deadline).await;
        (scope.clone(), state)
    });
    let scopes = futures::stream::iter(scopes).buffer_unordered(SCOPES);
    FinalState {
        scopes: scopes.collect().await,
    }
}

/// The accepted numbers of a scope in the history, and words to search for.
#[derive(Default)]
struct RecordedScope<'a> {
    accepted: BTreeSet<u64>,
    words: BTreeSet<&'a str>,
}

fn text_of(op: &Operation) -> Option<&str> {
    match &op.invocation {
        Invocation::Create { content, .. } | Invocation::Edit { content, .. } => Some(content),
        Invocation::Delete { .. } | Invocation::Read { .. } | Invocation::Count => None,
    }
}

async fn read_scope(
    client: &Client,
    scope: &Scope,
    recorded: RecordedScope<'_>,
    read_one_in: usize,
    index_deadline: Instant,
) -> ScopeState {
    let RecordedScope { accepted, words } = recorded;
    let parent = client.get(&parent_of(scope)).await;
    if parent.status == 410 {
        return ScopeState {
            deleted: true,
            ..ScopeState::default()
        };
    }
    // The chat or application is lost. The checker reports what was accepted in it.
    if matches!(parent.status, 202 | 404) {
        return ScopeState::default();
    }
    let parent = parent.expect(200);
    let count = ["messages_count", "chats_count"]
        .into_iter()
        .find_map(|name| parent.body[name].as_u64())
        .expect("a chat has messages_count, and an application has chats_count");
    let rows = read_rows(client, scope).await;
    // Only chats have a list of gaps, and can be searched.
    let (mut gaps, mut search_hits) = (Vec::new(), None);
    if scope.chat.is_some() {
        gaps = read_gaps(client, scope).await;
        search_hits =
            Some(search_until_all_are_found(client, scope, &words, &rows, index_deadline).await);
    }
    let known = || rows.keys().chain(&accepted).copied();
    let in_gaps = gaps.iter().map(|gap| gap.from..=gap.to);
    let covered = known().map(|number| number..=number).chain(in_gaps);
    let missing = uncovered(covered, known().max().unwrap_or(0));
    let not_listed = accepted.iter().filter(|number| !rows.contains_key(number));
    let numbers = not_listed.chain(rows.keys().step_by(read_one_in)).copied();
    let numbers = numbers.chain(missing.iter().flat_map(edges)).collect();
    let (mut resolutions, causes) = resolve_numbers(client, scope, numbers).await;
    for (&number, Row { id, .. }) in &rows {
        let id = id.clone();
        resolutions
            .entry(number)
            .or_insert(Resolution::Row { number, id });
    }
    if scope.chat.is_none() {
        gaps = gaps_of(&causes, &missing);
    }
    ScopeState {
        rows,
        count,
        gaps,
        resolutions,
        search_hits,
        deleted: false,
    }
}

/// The numbers at both ends of the range.
fn edges(range: &RangeInclusive<u64>) -> impl Iterator<Item = u64> {
    let (first, last) = (*range.start(), *range.end());
    let head = first..=last.min(first + EDGE - 1);
    head.chain(first.max(last.saturating_sub(EDGE - 1))..=last)
}

/// A gap for each number with a cause. Between the edges of a long range of missing numbers, there
/// is a gap if the numbers on both sides have a cause.
fn gaps_of(causes: &BTreeMap<u64, String>, missing: &[RangeInclusive<u64>]) -> Vec<Gap> {
    let gap = |from, to, cause: &String| Gap {
        from,
        to,
        cause: cause.clone(),
    };
    let between_edges = missing.iter().filter_map(|range| {
        let (from, to) = (range.start() + EDGE, range.end().checked_sub(EDGE)?);
        let cause = causes.get(&(from - 1)).and(causes.get(&(to + 1)))?;
        (from <= to).then(|| gap(from, to, cause))
    });
    let read = causes
        .iter()
        .map(|(number, cause)| gap(*number, *number, cause));
    read.chain(between_edges).collect()
}

async fn read_rows(client: &Client, scope: &Scope) -> BTreeMap<u64, Row> {
    let path = format!("{}?limit=200", path_of(scope, None));
    let rows = client.list(&path).await;
    let row = |row: &Value| {
        let text = row[text_field(scope)].as_str().unwrap_or_default();
        let row = Row {
            id: row["id"].as_str()?.to_owned(),
            content: text.to_owned(),
            rev: row["rev"].as_u64()?,
        };
        Some(row)
    };
    rows.iter()
        .map(|value| (value["number"].as_u64(), row(value)))
        .map(|(number, row)| number.zip(row).expect("a row has number, id and rev"))
        .collect()
}

/// Reads each number. Returns the resolutions, and the cause of each number that has one.
async fn resolve_numbers(
    client: &Client,
    scope: &Scope,
    numbers: BTreeSet<u64>,
) -> (BTreeMap<u64, Resolution>, BTreeMap<u64, String>) {
    let resolve = |number| async move {
        let response = client.get(&path_of(scope, Some(number))).await;
        let cause = response.body["cause"].as_str().map(str::to_owned);
        let resolution = match (response.status, response.problem_slug()) {
            (200, _) => Resolution::Row {
                number: response.number(),
                id: response.id().to_owned(),
            },
            (202, _) => Resolution::Processing,
            (410, _) => Resolution::Gone,
            (404, Some("never-stored")) => Resolution::NeverStored,
            (404, _) => Resolution::NotFound,
            _ => panic!("unexpected response while the system is at rest: {response:?}"),
        };
        (number, resolution, cause)
    };
    let mut resolved = futures::stream::iter(numbers)
        .map(resolve)
        .buffered(CONCURRENCY);
    let (mut resolutions, mut causes) = (BTreeMap::new(), BTreeMap::new());
    while let Some((number, resolution, cause)) = resolved.next().await {
        resolutions.insert(number, resolution);
        causes.extend(cause.map(|cause| (number, cause)));
    }
    (resolutions, causes)
}

async fn read_gaps(client: &Client, scope: &Scope) -> Vec<Gap> {
    let path = format!("{}/gaps?limit=200", parent_of(scope));
    let gaps = client.list(&path).await;
    let gap = |gap: &Value| Gap {
        from: gap["from"].as_u64().unwrap_or_default(),
        to: gap["to"].as_u64().unwrap_or_default(),
        cause: gap["cause"].as_str().unwrap_or_default().to_owned(),
    };
    gaps.iter().map(gap).collect()
}

/// Searches until every row is found or the deadline has passed, because after a start the
/// index is repaired in the background. The checker reports rows that are still not found.
async fn search_until_all_are_found(
    client: &Client,
    scope: &Scope,
    words: &BTreeSet<&str>,
    rows: &BTreeMap<u64, Row>,
    deadline: Instant,
) -> BTreeSet<u64> {
    // The words of the writers differ only in the number at their end. A search without it finds
    // the messages of all.
    let words: BTreeSet<&str> = if rows.len() as u64 <= MAX_HITS {
        words
            .iter()
            .map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit()))
            .collect()
    } else {
        words.clone()
    };
    loop {
        let found = search_for_words(client, scope, &words, rows).await;
        if rows.keys().all(|number| found.contains(number)) || Instant::now() > deadline {
            return found;
        }
    }
}

/// The numbers of all hits for these words. Every row must contain at least one of the words.
async fn search_for_words(
    client: &Client,
    scope: &Scope,
    words: &BTreeSet<&str>,
    rows: &BTreeMap<u64, Row>,
) -> BTreeSet<u64> {
    let mut found = BTreeSet::new();
    for word in words {
        // In quotes, a word matches only itself, and no similar one.
        let path = path_of(scope, None);
        let mut next = Some(format!("{path}/search?query=%22{word}%22&per_page=100"));
        while let Some(path) = next {
            let page = client.read(&path).await.expect(200);
            let total = page.body["total"].as_u64().expect("a search has a total");
            assert!(total <= MAX_HITS, "{word} is in {total} texts of {scope}");
            for hit in page.body["messages"].as_array().expect("a search has hits") {
                let number = hit["number"].as_u64().expect("a hit has a number");
                let as_stored = rows.get(&number).map(|row| row.content.as_str());
                assert_eq!(hit["content"].as_str(), as_stored, "{scope}: hit {number}");
                found.insert(number);
            }
            next = page.next_link();
        }
    }
    found
}
