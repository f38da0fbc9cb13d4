//! Upkeep costs what has changed, not what exists: each job runs in a system and in one four times
//! as large, and MySQL counts the rows that it reads.

use super::database::Database;
use crate::conformance::fixture::{NOW, Store, Tenant, delete_chat};
use crate::conformance::gaps::{FakeNumbers, FakeSubscriber};
use adapters::memory::queue::MemoryQueue;
use model::Scope;
use ops::gaps::{GRACE_MS, SWEPT_ROWS};
use ops::{counts, gaps, live};
use ports::Backlog;
use std::time::Duration;
use testkit::servers::MYSQL;

const JOBS: [&str; 5] = ["fold", "mark", "explain", "purge", "remove changes"];
const CHANGED_CHATS: u64 = 100;

#[tokio::test]
async fn each_job_reads_rows_in_proportion_to_what_has_changed() {
    // The sweeps of both passes find full pages.
    let idle = 2 * u64::from(SWEPT_ROWS);
    let Some(small) = rows_read(idle, CHANGED_CHATS).await else {
        return;
    };
    let more_idle = rows_read(4 * idle, CHANGED_CHATS).await.unwrap();
    let more_changed = rows_read(idle, 4 * CHANGED_CHATS).await.unwrap();
    for (job, name) in JOBS.iter().enumerate() {
        let rows = [small[job], more_idle[job], more_changed[job]];
        assert!(rows[0] > 0, "{name} reads nothing");
        assert!(rows[1] <= rows[0] * 5 / 4, "{name}: {rows:?}");
        assert!(rows[2] <= rows[0] * 5, "{name}: {rows:?}");
    }
}

#[tokio::test]
async fn a_long_ledger_does_not_delay_the_fold_of_another_partition() {
    let Some(database) = Database::with_own_tables(MYSQL).await else {
        return;
    };
    let store = adapters::sql::open_mysql(&adapters::sql::MysqlSettings {
        partitions: model::Partitions::DEFAULT,
        ..database.settings()
    });
    let store = store.unwrap();
    let rows = (0..100).map(|id| format!("({}, {id}, 1, 1, 1, 1)", if id == 0 { 15 } else { 8 }));
    let rows = rows.collect::<Vec<_>>().join(", ");
    database
        .execute(&format!("INSERT INTO count_ledger VALUES {rows}"))
        .await;
    assert_eq!(ports::Upkeep::fold(&store, 10).await.unwrap(), 10);
    let left = database.number("SELECT COUNT(*) FROM count_ledger WHERE app_id = 15");
    assert_eq!(left.await, 0);
}

/// For each of `JOBS`. There are `idle` chats with a gap each, and as many applications that were
/// removed. `changed` chats have ten new messages each; as many are in one chat that is deleted.
async fn rows_read(idle: u64, changed: u64) -> Option<Vec<i64>> {
    let database = Database::with_own_tables(MYSQL).await?;
    let tenant = Tenant::with_chats(&Store::of(database.store()), changed + 1).await;
    let app = tenant.app().get();
    database.execute(format!(
        "SET cte_max_recursion_depth = {idle}; \
         CREATE TABLE n WITH RECURSIVE up (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < {idle}) SELECT n FROM up; \
         INSERT INTO applications (app_id, token, name, idem_salt, state, created_at, updated_at) SELECT n, n, '', '', 2, 0, 0 FROM n; \
         INSERT INTO chats (app_id, number, uid, name_rev, metadata_rev, state, rev, created_at, updated_at) \
             SELECT {app}, n + 1000, n, 0, 0, 0, 0, 0, 0 FROM n; \
         INSERT INTO sequences (app_id, kind, chat_number, hi) SELECT {app}, 1, n, 256 FROM n; \
         INSERT INTO gap_watermarks (app_id, kind, chat_number, explained) SELECT {app}, 1, n + 1000, 1 FROM n; \
         INSERT INTO number_gaps SELECT {app}, 1, n + 1000, 1, 1, 'voided', 0 FROM n; \
         ANALYZE TABLE applications, chats, sequences, gap_watermarks, number_gaps"
    )).await;
    for chat in 1..=changed {
        tenant.create_messages(chat, 1..=10).await;
    }
    tenant.create_messages(changed + 1, 1..=10 * changed).await;
    tenant
        .execute([delete_chat(tenant.chat(changed + 1), 1)])
        .await;

    let given = (1..=changed).map(|chat| (Scope::Messages(tenant.chat(chat)), 11));
    let (numbers, queues) = (
        FakeNumbers(given.collect()),
        FakeSubscriber(Backlog::default()),
    );
    let (store, budget) = (database.store(), Duration::MAX);
    let count = format!(
        "SELECT CAST(SUM(count_fetch) AS SIGNED) FROM performance_schema.table_io_waits_summary_by_table \
         WHERE object_schema = '{}'",
        database.name()
    );
    let mut rows = Vec::new();
    for job in JOBS {
        let before = database.number(&count).await;
        let done = match job {
            "fold" => counts::fold(&store, budget).await,
            "mark" => gaps::run_pass(&store, &numbers, &queues, NOW, budget).await,
            "explain" => {
                gaps::run_pass(&store, &numbers, &queues, NOW.plus(GRACE_MS), budget).await
            }
            "purge" => counts::purge(&store, &MemoryQueue::default(), budget).await,
            _ => {
                let in_a_month = model::clock::now().plus(30 * 24 * 60 * 60 * 1_000);
                live::remove_old_changes(&store, in_a_month, budget)
                    .await
                    .map(|()| 0)
            }
        };
        let done = done.expect("the job succeeds");
        assert!(job != "explain" || done == changed, "{done} gaps");
        rows.push(database.number(&count).await - before);
    }
    Some(rows)
}
