//! The journal on a stream: order, offsets, limits, and a stream that is deleted.

use super::virtual_host::{TIMEOUT, VirtualHost, in_virtual_host, wait_until_ready};
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use model::clock;
use model::endpoint::JournalLimits;
use model::journal::{Entry, EntryKind};
use ports::{Journal, JournalStart};
use reqwest::Method;
use serde_json::json;
use std::sync::Arc;
use testkit::eventually::eventually;

/// With these, a heartbeat has 819 bytes and a segment 4,096.
const SMALL: JournalLimits = JournalLimits {
    max_age_seconds: 60,
    max_bytes: 1 << 20,
};

async fn open(host: &VirtualHost, limits: JournalLimits) -> (RabbitQueue, Arc<dyn Journal>) {
    let queue = RabbitQueue::open(RabbitSettings {
        journal: Some(limits),
        ..host.settings()
    });
    let queue = queue.unwrap();
    wait_until_ready(&queue).await;
    let journal = queue.journal().unwrap();
    (queue, journal)
}

fn heartbeat() -> Entry {
    Entry::new(&[clock::new_uid()], clock::now(), EntryKind::Heartbeat)
}

async fn first_offset(journal: &dyn Journal, start: JournalStart) -> u64 {
    let mut reader = journal.read(start).await.unwrap();
    reader.next().await.unwrap().0
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_are_read_in_order_from_any_offset_without_those_of_others() {
    in_virtual_host(|host| async move {
        let (_, journal) = open(&host, SMALL).await;
        let foreign = String::from_utf8(heartbeat().encode(0)).unwrap();
        for (payload, headers) in [
            ("no entry", json!({})),
            (&foreign, json!({ "system": "0000000000000007" })),
        ] {
            let message = json!({
                "properties": { "headers": headers },
                "routing_key": "",
                "payload": payload,
                "payload_encoding": "string",
            });
            let path = format!("exchanges/{}/chat.journal/publish", host.vhost);
            host.call(Method::POST, &path, Some(message)).await;
        }
        // More than a reader gets without acknowledging.
        let entries: Vec<_> = (0..100).map(|_| heartbeat()).collect();
        for entry in &entries {
            journal.append(entry).await.unwrap();
        }
        // Returns their offsets, which have holes where a segment begins.
        let expect = async |start, expected: &[Entry]| {
            let mut reader = journal.read(start).await.unwrap();
            let mut offsets = Vec::new();
            for entry in expected {
                let (offset, read) = reader.next().await.unwrap();
                assert_eq!(read, *entry, "{start:?}");
                offsets.push(offset);
            }
            offsets
        };
        let offsets = expect(JournalStart::First, &entries).await;
        expect(JournalStart::Offset(offsets[50]), &entries[50..]).await;
        expect(JournalStart::Time(clock::now().plus(-3_600_000)), &entries).await;
        expect(JournalStart::Last, &entries[99..]).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_alone_let_old_entries_go_and_a_changed_limit_applies() {
    in_virtual_host(|host| async move {
        let (_, journal) = open(&host, SMALL).await;
        journal.append(&heartbeat()).await.unwrap();
        // Shorter than the setting allows.
        let shorter = JournalLimits {
            max_age_seconds: 1,
            ..SMALL
        };
        let (changed, _) = open(&host, shorter).await;
        changed.apply_journal_limits().await.unwrap();
        let oldest = async || {
            journal.append(&heartbeat()).await.unwrap();
            first_offset(&*journal, JournalStart::Offset(0)).await
        };
        eventually(TIMEOUT / 2, oldest, |offset| *offset > 0).await;

        let (changed_back, _) = open(&host, SMALL).await;
        changed_back.apply_journal_limits().await.unwrap();
        let policies = format!("policies/{}", host.vhost);
        assert_eq!(host.call(Method::GET, &policies, None).await, json!([]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_is_not_confirmed_without_the_stream_and_a_worker_declares_it_again() {
    in_virtual_host(|host| async move {
        let (_, journal) = open(&host, SMALL).await;
        let path = format!("queues/{}/chat.journal", host.vhost);
        host.call(Method::DELETE, &path, None).await;
        assert!(journal.append(&heartbeat()).await.is_err());
        let append = async || journal.append(&heartbeat()).await;
        eventually(TIMEOUT, append, Result::is_ok).await.unwrap();
        assert_eq!(first_offset(&*journal, JournalStart::First).await, 0);
    })
    .await;
}
