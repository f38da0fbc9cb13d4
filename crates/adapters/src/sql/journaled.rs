//! Journals what is written to the database without a command: applications, erasures, and blocks
//! of numbers.

use super::applications::{COLUMNS, SELECT_KEYS, insert_application, key_record};
use super::decode::{ColumnReader, LIVE, damaged};
use super::{SqlStore, Tx, truncations};
use backon::Retryable;
use model::error::{Error, Result};
use model::journal::{ApplicationRow, Entry, EntryKind};
use model::{AppId, Name, Scope, State, Uid, clock};
use ports::Journal;
use ports::retry::PAUSES;
use std::sync::Arc;

impl SqlStore {
    /// The same store, which also journals applications and blocks of numbers.
    pub fn with_journal(self, journal: Arc<dyn Journal>) -> Self {
        Self {
            journal: Some(journal),
            ..self
        }
    }

    /// Like `write`. `work` also returns an application, if it has changed one or answers for one.
    /// That is in the journal when this returns.
    pub(super) async fn write_application<T>(
        &self,
        work: impl AsyncFnOnce(&mut Tx) -> Result<(T, Option<AppId>)>,
    ) -> Result<T> {
        self.write_journaled(async |tx| {
            let (value, app) = work(tx).await?;
            let Some(app) = app.filter(|_| self.journal.is_some()) else {
                return Ok((value, None));
            };
            let row = Box::new(read_application(tx, app).await?);
            Ok((value, Some((app, EntryKind::Application(row)))))
        })
        .await
    }

    /// The same for any entry about an application.
    pub(super) async fn write_journaled<T>(
        &self,
        work: impl AsyncFnOnce(&mut Tx) -> Result<(T, Option<(AppId, EntryKind)>)>,
    ) -> Result<T> {
        let Some(journal) = &self.journal else {
            return Ok(self.write(work).await?.0);
        };
        // So that the error is definite while the broker is known to be unavailable.
        journal.ready().await?;
        let commit = clock::new_uid();
        let written = self.write(async |tx| {
            let (value, entry) = work(tx).await?;
            if let Some((app, _)) = entry {
                tx.record_commit(commit, [app]).await?;
            }
            Ok((value, entry))
        });
        let (value, entry) = written.await?;
        if let Some((_, kind)) = entry {
            let entry = Entry::new(&[commit], clock::now(), kind);
            journal.append(&entry).await.map_err(|error| {
                tracing::warn!(%error, "an application was changed, but that was not journaled; the client gets outcome-unknown and should repeat the request");
                Error::OutcomeUnknown {
                    number: None,
                    uid: None,
                }
            })?;
        }
        Ok(value)
    }

    /// The id for a transaction that reserves numbers; `None` without a journal.
    pub(super) fn new_commit(&self) -> Option<Uid> {
        self.journal.as_ref().map(|_| clock::new_uid())
    }

    /// Journals the ends of blocks in the background, so that accepting does not wait for it.
    pub(super) fn journal_reservation(&self, commit: Uid, ends: Vec<(Scope, u64)>) {
        let Some(journal) = self.journal.clone() else {
            return;
        };
        let entry = Entry::new(&[commit], clock::now(), EntryKind::Reservation(ends));
        tokio::spawn(async move {
            if let Err(error) = (|| journal.append(&entry)).retry(PAUSES).await {
                tracing::warn!(%error, "numbers were reserved, but that was not journaled; they can be given twice if the database and Redis both lose data");
            }
        });
    }
}

async fn read_application(tx: &mut Tx, app: AppId) -> Result<ApplicationRow> {
    let sql = format!(
        "SELECT {} FROM applications WHERE app_id = ?",
        COLUMNS.join(", ")
    );
    let row = tx.fetch_optional(sql, app).await?;
    let row = row.ok_or_else(|| damaged("an application without a row"))?;
    let mut row = ColumnReader::over(&row);
    let mut application = ApplicationRow {
        app: row.app()?,
        token: row.token()?,
        name: row.text(Name::from_stored)?,
        quota: row.quota()?,
        rate_limit: row.rates()?,
        retention_days: row.retention_days()?,
        idem_salt: row.salt()?,
        idem_key: row.get()?,
        idem_fingerprint: row.fingerprint()?,
        state: row.state()?,
        created_at: row.millis()?,
        updated_at: row.millis()?,
        first_key: None,
    };
    if application.state == State::Deleted {
        application.name = None;
        return Ok(application);
    }
    let sql = format!("{SELECT_KEYS} WHERE app_id = ? AND created_at = ? LIMIT 1");
    let key = tx
        .fetch_optional(sql, (app, application.created_at))
        .await?;
    application.first_key = key.as_ref().map(key_record).transpose()?;
    Ok(application)
}

/// Inserts the row with its first key, or updates a live one that is not newer. A delete is final,
/// so it is applied in any case.
pub(super) async fn restore_application(tx: &mut Tx, row: &ApplicationRow) -> Result<()> {
    let lock = tx.dialect().lock;
    let name = row.name.as_ref().map_or("", Name::as_str);
    let changing = (
        name,
        row.quota,
        row.rate_limit,
        row.retention_days,
        row.idem_salt,
    );
    if row.retention_days.is_some() && row.state == State::Live {
        truncations::schedule_application(tx, row.app, row.updated_at).await?;
    }
    let sql = format!("SELECT app_id FROM applications WHERE app_id = ?{lock}");
    if tx.fetch_optional(sql, row.app).await?.is_some() {
        let sql = format!(
            "UPDATE applications SET name = ?, quota_chats = ?, quota_messages = ?, quota_bytes = ?, rate_limit = ?, \
             retention_days = ?, idem_salt = ?, idem_fingerprint = ?, state = ?, updated_at = ? \
             WHERE app_id = ? AND state = {LIVE} AND (updated_at <= ? OR ? <> {LIVE})"
        );
        let condition = (row.app, row.updated_at, row.state);
        let values = (
            changing,
            row.idem_fingerprint,
            row.state,
            row.updated_at,
            condition,
        );
        return tx.run(sql, values).await.map(drop);
    }
    // A retry may have created another application with the same key while this one was lost.
    let sql = format!("SELECT app_id FROM applications WHERE idem_key = ?{lock}");
    let is_taken = tx.fetch_optional(sql, &row.idem_key).await?.is_some();
    let row = ApplicationRow {
        idem_key: row.idem_key.clone().filter(|_| !is_taken),
        ..row.clone()
    };
    insert_application(tx, &row).await
}
