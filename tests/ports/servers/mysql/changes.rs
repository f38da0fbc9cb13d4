//! Positions from an AUTO_INCREMENT, which need no lock, are not in the order of the commits:
//! readers miss changes.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use crate::conformance::{Store, changes};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::rows::{ExistingRows, Keys, Plan};
use model::{AppId, Change, ChangeKind, EventId, LoggedChange, Millis, Number, State, Subject};
use ports::{ChangeLog, ChangedObjects, Planner, Writer};
use secrecy::ExposeSecret;
use sqlx::mysql::MySqlPoolOptions;
use sqlx::{MySqlPool, Row};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Notify;

/// The transaction that gets this id commits only after the reader has passed it.
const LATE_ID: u32 = 10;

/// A log of created messages, whose positions are the ids of its rows. It stores nothing else.
struct AutoIncrementLog {
    pool: MySqlPool,
    reader_has_passed: Notify,
}

#[async_trait]
impl Writer for AutoIncrementLog {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        let existing = ExistingRows {
            apps: keys.apps.iter().map(|app| (*app, State::Live)).collect(),
            parents: keys.parents.iter().map(|chat| (*chat, 0)).collect(),
            ..ExistingRows::default()
        };
        let plan = plan(&existing);
        let mut tx = self.pool.begin().await.map_err(Error::internal)?;
        for change in plan.changes.values().flatten() {
            let message = match change.subject {
                Subject::Message(message) => message,
                _ => change.chat,
            };
            let inserted = sqlx::query("INSERT INTO unlocked (message) VALUES (?)")
                .bind(message.as_i64())
                .execute(&mut *tx)
                .await
                .map_err(Error::internal)?;
            if inserted.last_insert_id() == u64::from(LATE_ID) {
                self.reader_has_passed.notified().await;
            }
        }
        tx.commit().await.map_err(Error::internal)?;
        Ok(plan)
    }
}

#[async_trait]
impl ChangeLog for AutoIncrementLog {
    async fn last_change(&self, _: AppId) -> Result<EventId> {
        let row = sqlx::query("SELECT COALESCE(MAX(id), 0) FROM unlocked")
            .fetch_one(&self.pool)
            .await
            .map_err(Error::internal)?;
        Ok(event_id(row.get(0)))
    }

    async fn last_changes(&self, _: &[AppId]) -> Result<HashMap<AppId, EventId>> {
        unreachable!("the test does not need it")
    }

    async fn changes_after(
        &self,
        _: AppId,
        id: EventId,
        limit: usize,
    ) -> Result<Option<Vec<LoggedChange>>> {
        if id.position > u64::from(LATE_ID) {
            self.reader_has_passed.notify_one();
        }
        let sql = "SELECT id, message FROM unlocked WHERE id > ? ORDER BY id LIMIT ?";
        let rows = sqlx::query(sql)
            .bind(i64::try_from(id.position).unwrap())
            .bind(i64::try_from(limit).unwrap())
            .fetch_all(&self.pool)
            .await
            .map_err(Error::internal)?;
        let changes = rows.iter().map(|row| {
            let message = Number::new(u64::try_from(row.get::<i64, _>(1)).unwrap()).unwrap();
            LoggedChange {
                id: event_id(row.get(0)),
                change: Change {
                    kind: ChangeKind::Created,
                    chat: message,
                    subject: Subject::Message(message),
                },
                noted_at: Millis::new(0),
            }
        });
        Ok(Some(changes.collect()))
    }

    async fn changed_objects(&self, _: AppId, _: &[Change]) -> Result<ChangedObjects> {
        unreachable!("the test does not need it")
    }
}

fn event_id(id: i64) -> EventId {
    EventId {
        position: id.try_into().unwrap(),
        mark: 0,
    }
}

async fn a_reader_misses_changes_whose_positions_come_from_an_auto_increment(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    database
        .execute(
            "CREATE TABLE unlocked (id BIGINT AUTO_INCREMENT PRIMARY KEY, message BIGINT NOT NULL)",
        )
        .await;
    let url = database.endpoint().url;
    let pool = MySqlPoolOptions::new().max_connections(10);
    let pool = pool.connect(url.expose_secret()).await.unwrap();
    let log = Arc::new(AutoIncrementLog {
        pool,
        reader_has_passed: Notify::new(),
    });
    let sql = database.store();
    let store = Store {
        writer: log.clone(),
        change_log: log.clone(),
        ..Store::of(sql.clone())
    };
    let test = tokio::spawn(changes::a_reader_that_follows_the_log_misses_no_change(
        store,
    ));
    let panic = test.await.unwrap_err().into_panic();
    let text = panic.downcast_ref::<String>().unwrap();
    assert!(text.contains("the reader missed changes"), "{text}");
    log.pool.close().await;
    sql.close().await;
}

super::on_both!(a_reader_misses_changes_whose_positions_come_from_an_auto_increment);
