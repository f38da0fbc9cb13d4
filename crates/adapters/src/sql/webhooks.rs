//! `Webhooks`: their settings, and how far each receiver has come. Each write of a row raises its
//! `lease`, so a result that belongs to an earlier one is recognized.

use super::applications::{check_key, lock_application};
use super::bind::Bind;
use super::decode::{ColumnReader, LIVE, damaged};
use super::driver::Parameters;
use super::list::skip_damaged;
use super::statement::insert;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::Result;
use model::{
    AppId, EventName, KeyId, Millis, Subscription, TenantId, Uid, Webhook, WebhookChange,
    WebhookSecret, WebhookState, WebhookUrl,
};
use ports::{LeasedWebhook, Webhooks};

/// The columns that `webhook` reads from `webhooks w`.
const WEBHOOK: &str = "w.uid, w.url, w.events, w.unread_after_seconds, w.last, w.mark, w.sent_through, w.enabled, \
    w.test_requested, w.failures, w.failing_since, \
                       w.next_attempt_at, w.last_success_at, w.last_error, w.created_at, w.updated_at";

#[async_trait]
impl Webhooks for SqlStore {
    async fn webhooks(&self, tenant: TenantId) -> Result<Vec<Webhook>> {
        // The ids begin with the time.
        let sql = format!("SELECT {WEBHOOK} FROM webhooks w WHERE w.app_id = ? ORDER BY w.uid");
        let rows = self.fetch_all(sql, tenant).await?;
        rows.iter()
            .map(|row| webhook(&mut ColumnReader::over(row)))
            .collect()
    }

    async fn create_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        webhook: &Webhook,
        secret: &WebhookSecret,
        limit: u32,
    ) -> Result<bool> {
        self.write(async |tx| create(tx, tenant, by, webhook, secret, limit).await)
            .await
    }

    async fn change_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        id: Uid,
        changes: &[WebhookChange],
        now: Millis,
    ) -> Result<bool> {
        let assignments: String = changes.iter().map(assignment).collect();
        let sql = format!(
            "UPDATE webhooks SET {assignments}failures = 0, failing_since = NULL, last_error = NULL, next_attempt_at = ?, \
             lease = lease + 1, updated_at = ? WHERE uid = ? AND app_id = ?"
        );
        self.write(async |tx| {
            check_key(tx, tenant, by, now).await?;
            Ok(tx.run(sql, (changes, now, now, id, tenant)).await? > 0)
        })
        .await
    }

    async fn delete_webhook(&self, tenant: TenantId, id: Uid) -> Result<bool> {
        let sql = "DELETE FROM webhooks WHERE uid = ? AND app_id = ?";
        self.update_one(sql, (id, tenant)).await
    }

    async fn lease_webhooks(
        &self,
        now: Millis,
        until: Millis,
        limit: u32,
        except: &[AppId],
    ) -> Result<Vec<LeasedWebhook>> {
        let others = " AND w.app_id <> ?".repeat(except.len());
        let sql = format!(
            "SELECT {WEBHOOK}, w.app_id, w.secret, w.old_secret, w.old_secret_until, w.lease FROM webhooks w \
             JOIN applications a ON a.app_id = w.app_id AND a.state = {LIVE} \
             LEFT JOIN feeds f ON f.app_id = w.app_id \
             LEFT JOIN changes c ON c.app_id = f.app_id AND c.last = f.last \
             WHERE w.enabled = 1 AND (w.leased_until <= ? OR w.leased_until > ?) \
             AND (w.next_attempt_at <= ? OR w.failing_since > ? OR w.failures = 0 \
             AND (w.unread_after_seconds IS NULL OR w.next_attempt_at - 1000 * w.unread_after_seconds > ?)) \
             AND (w.test_requested = 1 OR COALESCE(c.last, 0) <> w.last OR COALESCE(c.mark, 0) <> w.mark){others} \
             ORDER BY w.next_attempt_at LIMIT ?"
        );
        // A lease, a failure or a message that lies so far ahead is from before the clock was set
        // back.
        let too_late = until.plus(until.get() - now.get());
        let failed_later = now.plus(until.get() - now.get());
        let rows = self
            .fetch_all(
                sql,
                (
                    now,
                    too_late,
                    now,
                    failed_later,
                    failed_later,
                    except,
                    limit,
                ),
            )
            .await?;
        let mut leased = Vec::with_capacity(rows.len());
        for row in &rows {
            let due = due_webhook(&mut ColumnReader::over(row), now, until);
            let Some(mut due) = skip_damaged(&"webhook", due)? else {
                continue;
            };
            // Finds no row if another worker was faster.
            let sql = "UPDATE webhooks SET lease = lease + 1, leased_until = ? WHERE uid = ? AND app_id = ? AND lease = ?";
            let is_leased = self
                .update_one(sql, (until, due.webhook.id, due.app, due.lease))
                .await;
            match is_leased {
                Ok(true) => {
                    due.lease += 1;
                    leased.push(due);
                }
                Ok(false) => {}
                Err(error) if leased.is_empty() => return Err(error),
                // The next call finds the others.
                Err(_) => break,
            }
        }
        Ok(leased)
    }

    async fn end_lease(&self, leased: &LeasedWebhook, state: &WebhookState) -> Result<bool> {
        let sql = "UPDATE webhooks SET last = ?, mark = ?, sent_through = ?, enabled = ?, test_requested = ?, failures = ?, \
                   failing_since = ?, next_attempt_at = ?, last_success_at = ?, last_error = ?, \
                   lease = lease + 1, leased_until = 0 WHERE uid = ? AND app_id = ? AND lease = ?";
        let id = (leased.webhook.id, leased.app);
        if self.update_one(sql, (state, id, leased.lease)).await? {
            return Ok(true);
        }
        // The webhook was changed meanwhile. A later lease would end at another time.
        let sql = "UPDATE webhooks SET leased_until = 0 WHERE uid = ? AND app_id = ? AND leased_until = ?";
        self.update_one(sql, (id, leased.until)).await?;
        Ok(false)
    }
}

async fn create(
    tx: &mut Tx,
    tenant: TenantId,
    by: Option<KeyId>,
    webhook: &Webhook,
    secret: &WebhookSecret,
    limit: u32,
) -> Result<bool> {
    // So that two concurrent requests cannot exceed `limit` together.
    let lock = tx.dialect().lock;
    if !lock_application(tx, tenant.app(), lock).await? {
        return Ok(false);
    }
    check_key(tx, tenant, by, webhook.created_at).await?;
    let sql = "SELECT uid FROM webhooks WHERE app_id = ?";
    let existing = tx.fetch_all(sql, tenant).await?;
    if existing.len() >= limit as usize {
        return Ok(false);
    }
    let columns = [
        "last",
        "mark",
        "sent_through",
        "enabled",
        "test_requested",
        "failures",
        "failing_since",
        "next_attempt_at",
        "last_success_at",
        "last_error",
        "uid",
        "app_id",
        "url",
        "secret",
        "events",
        "unread_after_seconds",
        "old_secret_until",
        "lease",
        "leased_until",
        "created_at",
        "updated_at",
    ];
    let settings = (webhook.id, tenant, webhook.url.as_str(), secret.as_bytes());
    let times = (webhook.created_at, webhook.updated_at);
    let values = (
        &webhook.state,
        settings,
        &webhook.subscription,
        0_i64,
        0_i64,
        0_i64,
        times,
    );
    tx.run(insert("webhooks", &columns, 1), values).await?;
    Ok(true)
}

/// Binds `events, unread_after_seconds`.
impl Bind for Subscription {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        let (events, after_seconds) = self.fields();
        let events =
            events.map(|names| Vec::from_iter(names.into_iter().map(EventName::as_str)).join(" "));
        (events, after_seconds).bind_to(parameters)
    }
}

/// Names that only a later version knows are left out.
fn subscription(row: &mut ColumnReader<'_>) -> Result<Subscription> {
    Ok(
        match (row.get::<Option<String>>()?, row.get::<Option<i64>>()?) {
            (_, Some(seconds)) => Subscription::Unread {
                after_seconds: seconds
                    .try_into()
                    .map_err(|_| damaged("a webhook's delay"))?,
            },
            (Some(names), None) => {
                Subscription::Events(names.split(' ').flat_map(str::parse).collect())
            }
            (None, None) => Subscription::All,
        },
    )
}

/// Binds `last, mark, sent_through, enabled, test_requested, failures, failing_since,
/// next_attempt_at, last_success_at, last_error`.
impl Bind for WebhookState {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        let Self {
            last,
            sent_through,
            enabled,
            test_requested,
            failures,
            failing_since,
            next_attempt_at,
            last_success_at,
            last_error,
        } = self;
        let parameters = (
            last.position,
            last.mark,
            sent_through,
            enabled,
            test_requested,
            failures,
        )
            .bind_to(parameters);
        (failing_since, next_attempt_at, last_success_at, last_error).bind_to(parameters)
    }
}

fn assignment(change: &WebhookChange) -> &'static str {
    match change {
        WebhookChange::Url(_) => "url = ?, ",
        WebhookChange::Enabled(_) => "enabled = ?, ",
        // Another delay makes other steps.
        WebhookChange::Subscription(_) => {
            "events = ?, unread_after_seconds = ?, sent_through = 0, "
        }
        // MySQL assigns from left to right.
        WebhookChange::Secret { .. } => "old_secret = secret, secret = ?, old_secret_until = ?, ",
        WebhookChange::Test => "test_requested = 1, ",
    }
}

/// Binds the values for `assignment`.
impl Bind for WebhookChange {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        match self {
            Self::Url(url) => url.as_str().bind_to(parameters),
            Self::Enabled(enabled) => enabled.bind_to(parameters),
            Self::Secret {
                new,
                keep_old_until,
            } => (new.as_bytes(), keep_old_until).bind_to(parameters),
            Self::Subscription(subscription) => subscription.bind_to(parameters),
            Self::Test => parameters,
        }
    }
}

fn webhook(row: &mut ColumnReader<'_>) -> Result<Webhook> {
    let id = row
        .uid()?
        .ok_or_else(|| damaged("a webhook without a uid"))?;
    let url = row.get().map(WebhookUrl::from_stored)?;
    let subscription = subscription(row)?;
    let state = WebhookState {
        last: row.event_id()?,
        sent_through: row.count()?,
        enabled: row.flag()?,
        test_requested: row.flag()?,
        failures: u32::try_from(row.count()?).unwrap_or(u32::MAX),
        failing_since: row.optional_millis()?,
        next_attempt_at: row.millis()?,
        last_success_at: row.optional_millis()?,
        last_error: row.get()?,
    };
    Ok(Webhook {
        id,
        url,
        subscription,
        state,
        created_at: row.millis()?,
        updated_at: row.millis()?,
    })
}

/// `lease` is that of the last one.
fn due_webhook(row: &mut ColumnReader<'_>, now: Millis, until: Millis) -> Result<LeasedWebhook> {
    let webhook = webhook(row)?;
    let app = row.app()?;
    let secret = |bytes: Vec<u8>| {
        let bytes = bytes.try_into().map_err(|_| damaged("a webhook's secret"));
        bytes.map(WebhookSecret::from_bytes)
    };
    let mut secrets = vec![secret(row.get()?)?];
    let (old, old_until): (Option<Vec<u8>>, Millis) = (row.get()?, row.millis()?);
    if let Some(old) = old.filter(|_| now < old_until) {
        secrets.push(secret(old)?);
    }
    Ok(LeasedWebhook {
        app,
        webhook,
        secrets,
        lease: row.get()?,
        until,
    })
}
