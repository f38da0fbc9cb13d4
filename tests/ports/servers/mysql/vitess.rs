//! The store on Vitess with two shards: the conformance tests, the loss of one shard's commits, and
//! which statements ask all shards.

use super::database::Database;
use super::journal;
use crate::conformance::{self, Store};
use adapters::sql::{MysqlSettings, after_restore, migrate, open_mysql};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use model::Partitions;
use serde_json::Value;
use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use testkit::private_server::PrivateServer;
use testkit::servers::{MYSQL, VITESS_STATUS};

/// The statements that may ask all shards, each by a part of its text.
const ON_ALL_SHARDS: &[&str] = &[
    // The application is not known yet. Redis keeps the answer for a token.
    "token = ?",
    "FROM applications WHERE idem_key = ?",
    // The URL of a file names no application.
    "WHERE f.id = ?",
    // Lists for the administrator, and audits.
    "FROM applications WHERE state = 0",
    "ORDER BY a.created_at, a.app_id LIMIT ?",
    "ORDER BY app_id, number LIMIT ?",
    "ORDER BY app_id, id LIMIT ?",
    "ORDER BY c.app_id, c.number LIMIT ?",
    "ORDER BY m.app_id, m.chat_number, m.number LIMIT ?",
    // Upkeep and the workers for webhooks look for work.
    "SELECT DISTINCT app_id FROM count_ledger",
    "FROM purges WHERE app_id > ?",
    "FROM cleanups WHERE due_at <= ?",
    "WHERE a.state = 1",
    "FROM preconditions WHERE checked_at < ?",
    "FROM reactions WHERE removed_at < ?",
    "FROM api_keys WHERE expires_at < ?",
    "FROM api_keys WHERE revoked_at < ?",
    "WHERE n.noted_at < ?",
    "ORDER BY s.app_id, s.kind, s.chat_number LIMIT ?",
    "ORDER BY w.seen_at, w.app_id, w.kind, w.chat_number LIMIT ?",
    "WHERE w.seen_at = ? LIMIT ?",
    "ORDER BY g.app_id, g.kind, g.chat_number, g.lo LIMIT ?",
    "ORDER BY w.next_attempt_at LIMIT ?",
    "FROM truncations WHERE due_at <= ?",
    "WHERE e.done_at IS NULL",
    "FROM erasures WHERE done_at < ?",
    "FROM files WHERE state = ?",
    "FROM changes WHERE noted_at < ?",
    // The journal is compared with all shards.
    " journal_cursor",
    "FROM commits WHERE id",
    "FROM restores",
    "UPDATE webhooks SET last = last + ?",
    // Tables of the system.
    "_sqlx_migrations",
    "from schema_info",
    "from system_id",
    // This test, before each promise.
    "delete from ",
];

type Promise = fn(Store) -> LocalBoxFuture<'static, ()>;

fn promises() -> Vec<(&'static str, Promise)> {
    let mut all: Vec<(&str, Promise)> = Vec::new();
    macro_rules! add {
        ($port:ident: $($promise:ident),* $(,)?) => {
            $(all.push((stringify!($promise), |store| conformance::$port::$promise(store).boxed_local()));)*
        };
    }
    crate::promises_of_the_store!(add);
    all
}

/// One test, because Vitess takes some seconds to start, and collects the plans of all statements.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_store_keeps_its_promises_on_two_shards() {
    let Some(server) = PrivateServer::start_service("vitess", MYSQL, &[]).await else {
        return;
    };
    let address = server.address(MYSQL);
    let database = Database::of_vitess(&address, "chat");
    for before in [0, 2] {
        assert_eq!(migrate(&database.settings()).await.unwrap().before, before);
    }
    let store = database.store();
    store.check_writable().await.unwrap();
    let too_few = open_mysql(&MysqlSettings {
        partitions: Partitions::ONE,
        ..database.settings()
    });
    let refused = too_few.unwrap().check_writable().await.unwrap_err();
    assert!(refused.to_string().contains("CHAT_PARTITIONS"), "{refused}");

    let status = server.address(VITESS_STATUS);
    let (mut broken, mut scattered) = (Vec::new(), BTreeSet::new());
    for (name, promise) in promises() {
        database.delete_everything().await;
        let kept = AssertUnwindSafe(promise(Store::of(store.clone()))).catch_unwind();
        broken.extend(kept.await.is_err().then_some(name));
        // Vitess keeps only so many plans.
        scattered.extend(scattered_statements(&status).await);
    }
    assert_eq!(broken, [""; 0]);
    let shard = Arc::new(Database::of_vitess(&address, "chat:80-"));
    journal::one_shard_comes_back(shard, store.clone()).await;
    scattered.extend(scattered_statements(&status).await);
    check_against_list(&scattered);

    after_restore(&database.settings()).await.unwrap();
    assert_eq!(store.with_index_lock(async {}).await.unwrap(), Some(()));
    store.separate_copy().await.unwrap();
}

/// The recent statements whose plans ask all shards.
async fn scattered_statements(status: &str) -> Vec<String> {
    let plans = testkit::http::http().get(format!("{status}/debug/query_plans"));
    let plans: Value = plans
        .send()
        .await
        .expect("Vitess answers")
        .json()
        .await
        .expect("JSON");
    let plans = plans.as_object().expect("plans by statement").values();
    plans
        .filter(|plan| {
            plan["Instructions"]
                .to_string()
                .contains(r#""Variant":"Scatter""#)
        })
        .filter_map(|plan| Some(plan["Original"].as_str()?.to_owned()))
        .collect()
}

fn check_against_list(scattered: &BTreeSet<String>) {
    let is_unlisted = |sql: &&String| !ON_ALL_SHARDS.iter().any(|part| sql.contains(part));
    let unlisted: Vec<_> = scattered.iter().filter(is_unlisted).collect();
    assert!(unlisted.is_empty(), "name the app_id in {unlisted:#?}");
    let count = scattered.len();
    assert!(
        count > ON_ALL_SHARDS.len(),
        "Vitess shows only {count} such plans"
    );
}
