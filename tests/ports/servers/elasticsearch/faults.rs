//! How the index behaves when its server fails, is overloaded, or loses data.

use super::index::TestIndex;
use super::proxy::{Fault, Proxy};
use adapters::elasticsearch::ElasticIndex;
use model::error::Error;
use model::{AppId, ChatKey, MessageKey, Millis, Number, Uid};
use ports::{IndexDocument, IndexEntry, IndexWrite, Search};
use reqwest::Method;
use std::sync::Arc;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);

fn key(number: u64) -> MessageKey {
    let chat = ChatKey {
        app: AppId::from_stored(7),
        number: Number::new(1).unwrap(),
    };
    chat.message(Number::new(number).unwrap())
}

fn uid(number: u64) -> Uid {
    Uid::from_digest([u8::try_from(number).unwrap(); 16])
}

fn entry(number: u64, version: u64) -> IndexEntry {
    IndexEntry {
        key: key(number),
        uid: uid(number),
        version,
    }
}

fn put(number: u64, version: u64) -> IndexWrite {
    put_words(number, version, "word".to_owned())
}

fn put_words(number: u64, version: u64, words: String) -> IndexWrite {
    IndexWrite::Put(IndexDocument {
        entry: entry(number, version),
        words,
        author: None,
        created_at: Millis::new(0),
    })
}

async fn indexed_numbers(index: &dyn Search) -> Vec<u64> {
    let entries = index.entries(key(1).chat, 0, 100).await.unwrap();
    entries.iter().map(|entry| entry.key.number.get()).collect()
}

async fn wait_for_numbers(index: &dyn Search, expected: &[u64]) {
    let start = Instant::now();
    loop {
        let actual = indexed_numbers(index).await;
        if actual == expected {
            return;
        }
        assert!(
            start.elapsed() < TIMEOUT,
            "{actual:?} instead of {expected:?}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// An index, and the same index opened through a proxy.
async fn open_through_proxy() -> Option<(TestIndex, ElasticIndex, Proxy)> {
    let index = TestIndex::new().await?;
    index.open().await;
    let proxy = Proxy::before(&index.server.url, None).await;
    let through = index.open_at(&proxy.url());
    // The first write also checks whether a new index is being built. Do that now, so that the next
    // request is the one that the test makes.
    through.write(&[put(99, 1)]).await.unwrap();
    through
        .write(&[IndexWrite::Remove(entry(99, 2))])
        .await
        .unwrap();
    Some((index, through, proxy))
}

/// Asserts that the error names the server, contains `advice`, and does not contain the password.
pub(super) fn assert_error_text(error: &Error, advice: &str) {
    let text = format!("{error} {error:?}");
    assert!(text.contains("127.0.0.1"), "{text}");
    assert!(text.contains(advice), "{text}");
    assert!(!text.contains("cret"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_refused_documents_of_a_bulk_request_need_a_retry() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    let writes: Vec<IndexWrite> = (1..=5).map(|number| put(number, 1)).collect();
    for (status, victim) in [(429, 2), (503, 4), (403, 5)] {
        proxy.next([Fault::Documents(vec![uid(victim).to_string()], status)]);
        let results = through.write(&writes).await.unwrap();
        for (number, result) in (1..).zip(results) {
            match result {
                Err(Error::Busy(_)) => assert_eq!(number, victim),
                other => assert!(other.is_ok() && number != victim, "{number}: {other:?}"),
            }
        }
    }
    wait_for_numbers(&through, &[1, 2, 3, 4, 5]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_the_mapping_refuses_is_invalid_and_the_others_are_written() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    proxy.next([Fault::Documents(vec![uid(2).to_string()], 400)]);
    let results = through
        .write(&[put(1, 1), put(2, 1), put(3, 1)])
        .await
        .unwrap();
    assert!(results[0].is_ok() && results[2].is_ok(), "{results:?}");
    assert!(matches!(results[1], Err(Error::Refused(_))), "{results:?}");
    wait_for_numbers(&through, &[1, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_request_that_is_too_large_is_split() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    let large = put_words(9, 1, "x ".repeat(2_000));
    let mut writes: Vec<IndexWrite> = (1..=8).map(|number| put(number, 1)).collect();
    writes.insert(5, large);
    proxy.always(Some(Fault::LargerThan(1_500)));
    let results = through.write(&writes).await.unwrap();
    assert_eq!(results.len(), 9);
    for (index, result) in results.iter().enumerate() {
        let refused = matches!(result, Err(Error::Refused(_)));
        assert_eq!(refused, index == 5, "{index}: {result:?}");
    }
    proxy.always(None);
    wait_for_numbers(&through, &[1, 2, 3, 4, 5, 6, 7, 8]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overloaded_server_is_busy_and_a_failing_one_is_unavailable() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    proxy.always(Some(Fault::Refused(429, "es_rejected_execution_exception")));
    for error in [
        through.write(&[put(1, 1)]).await.unwrap_err(),
        through.entries(key(1).chat, 0, 9).await.unwrap_err(),
    ] {
        assert!(matches!(error, Error::Busy(_)), "{error}");
        assert_error_text(&error, "es_rejected_execution_exception");
    }
    proxy.always(Some(Fault::Delay(Duration::from_secs(2))));
    let error = through.version(key(1), uid(1)).await.unwrap_err();
    assert!(matches!(error, Error::Busy(_)), "{error}");
    assert_error_text(&error, "800 ms");
    for (fault, advice) in [
        (Fault::Refused(503, "no_master"), "503 no_master"),
        (Fault::Refused(401, "security_exception"), "check the user"),
        (Fault::CloseBefore, "check that it runs"),
        (Fault::Endless, "more than"),
    ] {
        proxy.always(Some(fault));
        for error in [
            through.write(&[put(1, 1)]).await.unwrap_err(),
            through.digests(None, 9).await.unwrap_err(),
            through.ready().await.unwrap_err(),
        ] {
            assert!(
                matches!(
                    error,
                    Error::Unavailable {
                        component: "index",
                        ..
                    }
                ),
                "{error}"
            );
            assert_error_text(&error, advice);
        }
    }
    proxy.always(None);
    through.ready().await.unwrap();
    assert!(through.write(&[put(1, 1)]).await.unwrap()[0].is_ok());
    drop(proxy);
    let gone = through.ready().await.unwrap_err();
    assert!(matches!(gone, Error::Unavailable { .. }), "{gone}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overloaded_server_gets_requests_for_fewer_digests() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    through.write(&[put(1, 1)]).await.unwrap();
    wait_for_numbers(&through, &[1]).await;
    proxy.next([Fault::Refused(429, ""), Fault::Refused(429, "")]);
    assert_eq!(through.digests(None, 1_000).await.unwrap().len(), 1);
    proxy.always(Some(Fault::Refused(429, "")));
    let busy = through.digests(None, 1_000).await;
    assert!(matches!(busy, Err(Error::Busy(_))), "{busy:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_response_was_lost_can_be_repeated() {
    let Some((_index, through, proxy)) = open_through_proxy().await else {
        return;
    };
    proxy.next([Fault::CloseAfter]);
    let lost = through
        .write(&[put(1, 1), IndexWrite::Remove(entry(2, 3))])
        .await;
    assert!(matches!(lost, Err(Error::Unavailable { .. })), "{lost:?}");
    let again = through.write(&[put(1, 1), put(2, 2)]).await.unwrap();
    assert!(again.iter().all(Result::is_ok), "{again:?}");
    wait_for_numbers(&through, &[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_message_stays_removed_after_the_index_is_reopened() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = test.open().await;
    index.write(&[put(1, 1), put(2, 1)]).await.unwrap();
    index
        .write(&[IndexWrite::Remove(entry(1, 2))])
        .await
        .unwrap();
    // Reopening an index forgets the versions of deleted documents, as a restart does.
    for name in test.server.indices(&test.prefix).await {
        for action in ["_flush", "_close", "_open?wait_for_active_shards=1"] {
            let path = format!("{name}/{action}");
            let (status, answer) = test.server.send(Method::POST, &path, None).await;
            assert!(status.is_success(), "{answer}");
        }
    }
    let late = index.write(&[put(1, 1), put(3, 1)]).await.unwrap();
    assert!(late.iter().all(Result::is_ok), "{late:?}");
    wait_for_numbers(&index, &[2, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_index_is_created_again_by_the_next_write() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = Arc::new(test.open().await);
    index.write(&[put(1, 1)]).await.unwrap();
    for name in test.server.indices(&test.prefix).await {
        test.server.remove(&name).await;
    }
    let missing = index.ready().await.unwrap_err();
    assert!(matches!(missing, Error::Unavailable { .. }), "{missing}");
    assert_error_text(&missing, "a worker creates the index");
    let writers = (2..=9).map(|number| {
        let index = index.clone();
        tokio::spawn(async move { index.write(&[put(number, 1)]).await })
    });
    for writer in writers.collect::<Vec<_>>() {
        assert!(writer.await.unwrap().unwrap()[0].is_ok());
    }
    wait_for_numbers(&*index, &[2, 3, 4, 5, 6, 7, 8, 9]).await;
    // It was created only once, and with our mapping.
    assert_eq!(test.server.indices(&test.prefix).await.len(), 1);
    index.ready().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_error_names_an_index_that_has_the_name_of_the_alias() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let name = format!("{}-messages", test.prefix);
    test.server.send(Method::PUT, &name, Some("{}")).await;
    let index = test.open_at(&test.server.url);
    for error in [
        index.ensure().await.unwrap_err(),
        index.write(&[put(1, 1)]).await.unwrap_err(),
    ] {
        assert_error_text(&error, &format!("{name} is an index, but must be an alias"));
    }
}
