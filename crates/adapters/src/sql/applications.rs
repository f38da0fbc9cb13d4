//! `Applications` and `ApplicationRecords`: applications and their keys.

use super::bind::Bind;
use super::decode::{ColumnReader, DELETED, KIND_CHATS, KIND_TOTAL, LIVE, damaged};
use super::driver::Row;
use super::list::{ListQuery, page};
use super::statement::insert;
use super::{SqlStore, Tx, truncations};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::journal::ApplicationRow;
use model::rates::Rates;
use model::{
    AppId, Application, KeyId, KeyRecord, Millis, Name, Page, Quota, RetentionDays, State,
    TenantId, Token, Usage,
};
use ports::{
    ApplicationRecord, ApplicationRecords, Applications, ApplicationsStart, Creation,
    MAX_ENDED_KEYS, NewApplication,
};
use std::cmp::Reverse;

/// In the order of the fields of `ApplicationRow`.
pub(super) const COLUMNS: [&str; 14] = [
    "app_id",
    "token",
    "name",
    "quota_chats",
    "quota_messages",
    "quota_bytes",
    "rate_limit",
    "retention_days",
    "idem_salt",
    "idem_key",
    "idem_fingerprint",
    "state",
    "created_at",
    "updated_at",
];
/// Selects the columns that `key_record` reads.
pub(super) const SELECT_KEYS: &str =
    "SELECT key_id, hash, access, created_at, expires_at, revoked_at FROM api_keys";
/// Selects the columns that `earlier_creation` reads.
const BY_IDEM_KEY: &str =
    "SELECT app_id, state, token, idem_fingerprint FROM applications WHERE idem_key = ?";

/// The columns that `application` reads from `applications a`. The same statement counts the chats.
fn application_columns() -> String {
    format!(
        "a.token, a.name, a.created_at, a.updated_at, {}, {}, a.rate_limit, a.retention_days",
        super::reader::count_expression(KIND_CHATS, "a.app_id", "0"),
        quota_columns()
    )
}

/// The columns that `quota_and_usage` reads from `applications a`. The usage does not include the
/// ledger, which can contain an entry for each chat of the application.
fn quota_columns() -> String {
    let folded = |kind, column| {
        format!(
            "COALESCE((SELECT {column} FROM counts \
             WHERE kind = {kind} AND app_id = a.app_id AND chat_number = 0), 0)"
        )
    };
    let chats = folded(KIND_CHATS, "n");
    let (messages, bytes) = (folded(KIND_TOTAL, "n"), folded(KIND_TOTAL, "bytes"));
    format!("a.quota_chats, a.quota_messages, a.quota_bytes, {chats}, {messages}, {bytes}")
}

/// Rises with each change, whatever the clocks say, because a replay keeps the highest.
const UPDATED_AT: &str = "updated_at = CASE WHEN updated_at < ? THEN ? ELSE updated_at + 1 END";

#[async_trait]
impl Applications for SqlStore {
    async fn create_application(&self, new: NewApplication) -> Result<Creation> {
        self.write_application(async |tx| create(tx, &new).await)
            .await
    }

    async fn earlier_creation(&self, idem_key: &str) -> Result<Option<Creation>> {
        let row = self
            .fetch_optional(BY_IDEM_KEY, idem_key.to_owned())
            .await?;
        let earlier = row.as_ref().map(earlier_creation).transpose()?;
        Ok(earlier.map(|(creation, _)| creation))
    }

    async fn application(&self, tenant: TenantId) -> Result<Option<Application>> {
        let sql = format!(
            "SELECT {} FROM applications a WHERE a.app_id = ? AND a.state = {LIVE}",
            application_columns()
        );
        let row = self.fetch_optional(sql, tenant).await?;
        row.map(|row| application(&mut ColumnReader::over(&row)))
            .transpose()
    }

    async fn applications(
        &self,
        start: ApplicationsStart,
        limit: u32,
    ) -> Result<(Page<Application, Token>, u64)> {
        let sql = format!("SELECT COUNT(*) FROM applications WHERE state = {LIVE}");
        let total = self.fetch_optional(sql, ()).await?;
        let total = total.ok_or_else(|| damaged("a COUNT without a row"))?;
        let total = ColumnReader::over(&total).count()?;
        let position = match start {
            ApplicationsStart::Offset(0) => None,
            start => match self.position_before(start).await? {
                None => return Ok((page(Vec::new(), limit), total)),
                position => position,
            },
        };
        let columns = application_columns();
        let list = ListQuery {
            keys: "a.token",
            columns: &columns,
            key: |row| row.token(),
            row: application,
        };
        let from = format!("FROM applications a WHERE a.state = {LIVE}");
        let order = ["a.created_at", "a.app_id"];
        let rows = self
            .rows_after(&list, &from, order, position, i64::from(limit) + 1)
            .await?;
        Ok((page(rows, limit), total))
    }

    async fn rename_application(&self, tenant: TenantId, name: &Name, now: Millis) -> Result<bool> {
        let sql = format!(
            "UPDATE applications SET name = ?, {UPDATED_AT} WHERE app_id = ? AND state = {LIVE}"
        );
        self.update_application(tenant, sql, (name, now, now)).await
    }

    async fn set_quota(&self, tenant: TenantId, quota: Quota, now: Millis) -> Result<bool> {
        let sql = format!(
            "UPDATE applications SET quota_chats = ?, quota_messages = ?, quota_bytes = ?, {UPDATED_AT} \
             WHERE app_id = ? AND state = {LIVE}"
        );
        self.update_application(tenant, sql, (quota, now, now))
            .await
    }

    async fn set_rate_limit(&self, tenant: TenantId, rates: Rates, now: Millis) -> Result<bool> {
        let sql = format!(
            "UPDATE applications SET rate_limit = ?, {UPDATED_AT} WHERE app_id = ? AND state = {LIVE}"
        );
        self.update_application(tenant, sql, (rates, now, now))
            .await
    }

    async fn set_retention(
        &self,
        tenant: TenantId,
        days: Option<RetentionDays>,
        now: Millis,
    ) -> Result<bool> {
        let sql = format!(
            "UPDATE applications SET retention_days = ?, {UPDATED_AT} WHERE app_id = ? AND state = {LIVE}"
        );
        self.write_application(async |tx| {
            let is_found = tx.run(sql, (days, now, now, tenant)).await? > 0;
            if is_found && days.is_some() {
                truncations::schedule_application(tx, tenant.app(), now).await?;
            }
            Ok((is_found, is_found.then_some(tenant.app())))
        })
        .await
    }

    async fn delete_application(&self, tenant: TenantId, now: Millis) -> Result<bool> {
        // The fingerprint is a hash of the name.
        let sql = format!(
            "UPDATE applications SET state = {DELETED}, name = '', idem_salt = ?, idem_fingerprint = NULL, \
             updated_at = ? WHERE app_id = ? AND state = {LIVE}"
        );
        self.update_application(tenant, sql, ([0_u8; 32], now))
            .await
    }

    async fn add_key(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        key: KeyRecord,
        limit: u32,
    ) -> Result<bool> {
        self.write(async |tx| add_key(tx, tenant, by, &key, limit).await)
            .await
    }

    async fn revoke_key(&self, tenant: TenantId, id: KeyId, now: Millis) -> Result<bool> {
        let sql = "UPDATE api_keys SET revoked_at = ? WHERE key_id = ? AND app_id = ? AND revoked_at IS NULL";
        self.update_one(sql, (now, id, tenant)).await
    }
}

#[async_trait]
impl ApplicationRecords for SqlStore {
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
        let sql = format!(
            "SELECT a.app_id, a.idem_salt, {}, a.rate_limit, a.erased_at FROM applications a WHERE a.token = ? AND a.state = {LIVE}",
            quota_columns()
        );
        let Some(row) = self.fetch_optional(sql, token).await? else {
            return Ok(None);
        };
        let mut row = ColumnReader::over(&row);
        let app = row.app()?;
        let idem_salt = row.salt()?;
        let (quota, used) = quota_and_usage(&mut row)?;
        let (rate_limit, erased_at) = (row.rates()?, row.millis()?);
        let sql = format!("{SELECT_KEYS} WHERE app_id = ? ORDER BY created_at, key_id");
        let rows = self.fetch_all(sql, app).await?;
        let keys = rows.iter().map(key_record).collect::<Result<_>>()?;
        Ok(Some(ApplicationRecord {
            app,
            token,
            idem_salt,
            keys,
            quota,
            rate_limit,
            erased_at,
            used,
        }))
    }
}

impl SqlStore {
    /// Executes an UPDATE whose last parameter is the application; returns whether it found it.
    async fn update_application(
        &self,
        tenant: TenantId,
        sql: String,
        values: impl Bind,
    ) -> Result<bool> {
        self.write_application(async |tx| {
            let is_found = tx.run(sql, (values, tenant)).await? > 0;
            Ok((is_found, is_found.then_some(tenant.app())))
        })
        .await
    }

    /// `created_at` and `app_id` of the last application before `start`, or `None` if no
    /// application comes before it. Deleted applications keep their place.
    async fn position_before(&self, start: ApplicationsStart) -> Result<Option<[i64; 2]>> {
        let select = "SELECT created_at, app_id FROM applications";
        let row = match start {
            ApplicationsStart::After(token) => {
                let values = token;
                self.fetch_optional(format!("{select} WHERE token = ?"), values)
                    .await?
            }
            ApplicationsStart::Offset(offset) => {
                let sql = format!(
                    "{select} WHERE state = {LIVE} ORDER BY created_at, app_id LIMIT 1 OFFSET ?"
                );
                let before = i64::try_from(offset).unwrap_or(i64::MAX) - 1;
                self.fetch_optional(sql, before).await?
            }
        };
        let position = |row: &Row| {
            let mut row = ColumnReader::over(row);
            Ok([row.get()?, row.get()?])
        };
        row.as_ref().map(position).transpose()
    }
}

/// Also returns the application to journal. That is the existing one for a repetition, because the
/// first request may have ended before it was journaled.
async fn create(tx: &mut Tx, new: &NewApplication) -> Result<(Creation, Option<AppId>)> {
    if let Some((idem_key, _)) = &new.idem_key {
        let sql = format!("{BY_IDEM_KEY}{}", tx.dialect().lock);
        if let Some(row) = tx.fetch_optional(sql, idem_key).await? {
            return earlier_creation(&row).map(|(creation, app)| (creation, Some(app)));
        }
    }
    let (idem_key, idem_fingerprint) = new.idem_key.clone().unzip();
    let row = ApplicationRow {
        app: new.app,
        token: new.token,
        name: Some(new.name.clone()),
        quota: Quota::default(),
        rate_limit: Rates::OFF,
        retention_days: None,
        idem_salt: new.idem_salt,
        idem_key,
        idem_fingerprint,
        state: State::Live,
        created_at: new.key.created_at,
        updated_at: new.key.created_at,
        first_key: Some(new.key.clone()),
    };
    insert_application(tx, &row).await?;
    Ok((Creation::Created, Some(new.app)))
}

pub(super) async fn insert_application(tx: &mut Tx, row: &ApplicationRow) -> Result<()> {
    let name = row.name.as_ref().map_or("", Name::as_str);
    let idempotency = (row.idem_salt, &row.idem_key, row.idem_fingerprint);
    let times = (row.created_at, row.updated_at);
    let values = (
        row.app,
        row.token,
        name,
        (row.quota, row.rate_limit, row.retention_days),
        idempotency,
        row.state,
        times,
    );
    tx.run(insert("applications", &COLUMNS, 1), values).await?;
    match &row.first_key {
        Some(key) => insert_key(tx, row.app, key).await,
        None => Ok(()),
    }
}

/// Locks the row of an application until the transaction ends; returns whether the application is
/// live.
pub(super) async fn lock_application(tx: &mut Tx, app: AppId, lock: &'static str) -> Result<bool> {
    let sql = format!("SELECT app_id FROM applications WHERE app_id = ? AND state = {LIVE}{lock}");
    Ok(tx.fetch_optional(sql, app).await?.is_some())
}

/// `NotFound` if the application is deleted. It cannot be deleted until the transaction ends: a row
/// that is added after the deletion would never be removed.
pub(super) async fn check_application(tx: &mut Tx, tenant: TenantId) -> Result<()> {
    let lock = tx.dialect().share_lock;
    let is_live = lock_application(tx, tenant.app(), lock).await?;
    is_live.then_some(()).ok_or(Error::NotFound)
}

/// `Unauthenticated` unless this key is live. It cannot be revoked until the transaction ends.
pub(super) async fn check_key(
    tx: &mut Tx,
    tenant: TenantId,
    id: Option<KeyId>,
    now: Millis,
) -> Result<()> {
    let Some(id) = id else {
        return Ok(());
    };
    let sql = format!(
        "{SELECT_KEYS} WHERE key_id = ? AND app_id = ?{}",
        tx.dialect().share_lock
    );
    let row = tx.fetch_optional(sql, (id, tenant)).await?;
    let key = row.as_ref().map(key_record).transpose()?;
    let is_live = key.is_some_and(|key| key.is_live(now));
    is_live.then_some(()).ok_or(Error::Unauthenticated)
}

async fn add_key(
    tx: &mut Tx,
    tenant: TenantId,
    by: Option<KeyId>,
    key: &KeyRecord,
    limit: u32,
) -> Result<bool> {
    // So that two concurrent rotations cannot exceed `limit` together.
    let lock = tx.dialect().lock;
    if !lock_application(tx, tenant.app(), lock).await? {
        return Ok(false);
    }
    check_key(tx, tenant, by, key.created_at).await?;
    let rows = tx
        .fetch_all(format!("{SELECT_KEYS} WHERE app_id = ?"), tenant)
        .await?;
    let mut ended = rows.iter().map(key_record).collect::<Result<Vec<_>>>()?;
    ended.retain(|other| !other.is_live(key.created_at));
    if rows.len() - ended.len() >= limit as usize {
        return Ok(false);
    }
    ended.sort_by_key(|key| Reverse(key.revoked_at.or(key.expires_at)));
    for old in ended.iter().skip(MAX_ENDED_KEYS) {
        tx.run(
            "DELETE FROM api_keys WHERE key_id = ? AND app_id = ?",
            (old.id, tenant),
        )
        .await?;
    }
    insert_key(tx, tenant.app(), key).await?;
    Ok(true)
}

async fn insert_key(tx: &mut Tx, app: AppId, key: &KeyRecord) -> Result<()> {
    let KeyRecord {
        id,
        hash,
        access,
        created_at,
        expires_at,
        revoked_at,
    } = key;
    let columns = [
        "key_id",
        "app_id",
        "hash",
        "access",
        "created_at",
        "expires_at",
        "revoked_at",
    ];
    let values = (
        id,
        app,
        hash,
        access.as_str(),
        created_at,
        expires_at,
        revoked_at,
    );
    tx.run(insert("api_keys", &columns, 1), values).await?;
    Ok(())
}

fn earlier_creation(row: &Row) -> Result<(Creation, AppId)> {
    let mut row = ColumnReader::over(row);
    let app = row.app()?;
    if row.state()? == State::Deleted {
        return Ok((Creation::Deleted, app));
    }
    let token = row.token()?;
    let fingerprint = row
        .fingerprint()?
        .ok_or_else(|| damaged("an idempotency key without a fingerprint"))?;
    Ok((Creation::Existing { token, fingerprint }, app))
}

pub(super) fn key_record(row: &Row) -> Result<KeyRecord> {
    let mut row = ColumnReader::over(row);
    let id: String = row.get()?;
    let hash: Vec<u8> = row.get()?;
    let access: String = row.get()?;
    Ok(KeyRecord {
        id: KeyId::parse(&id).ok_or_else(|| damaged("a key id"))?,
        hash: hash.try_into().map_err(|_| damaged("a key's hash"))?,
        access: access.parse().map_err(|_| damaged("a key's access"))?,
        created_at: row.millis()?,
        expires_at: row.optional_millis()?,
        revoked_at: row.optional_millis()?,
    })
}

fn application(row: &mut ColumnReader<'_>) -> Result<Application> {
    let token = row.token()?;
    let name = row
        .text(Name::from_stored)?
        .ok_or_else(|| damaged("an application without a name"))?;
    let (created_at, updated_at) = (row.millis()?, row.millis()?);
    let chats_count = row.count()?;
    let (quota, used) = quota_and_usage(row)?;
    Ok(Application {
        token,
        name,
        chats_count,
        quota,
        used,
        rate_limit: row.rates()?,
        retention_days: row.retention_days()?,
        created_at,
        updated_at,
    })
}

fn quota_and_usage(row: &mut ColumnReader<'_>) -> Result<(Quota, Usage)> {
    let quota = row.quota()?;
    let used = Usage {
        chats: row.count()?,
        messages: row.count()?,
        bytes: row.count()?,
    };
    Ok((quota, used))
}
