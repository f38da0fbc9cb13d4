//! `Retention`. The rows of messages leave in the transaction that raises `truncated_through`.
//!
//! That mark stays within the numbers that the gap pass has explained. So no create below it is
//! still to come, and the gap pass never takes a removed row for a gap.

use super::applications::lock_application;
use super::decode::{ColumnReader, LIVE};
use super::keys::{CHAT_KEY, SCOPE_KEY};
use super::rows::MESSAGE_TEXTS;
use super::tx::Session;
use super::{SqlStore, Tx, cleanups, file_states, writer};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{Count, CountKey, LedgerEntry, Plan, Reply};
use model::{
    Change, ChangeKind, ChatKey, MessageKey, Millis, RetentionDays, Scope, State, Subject,
};
use ports::{IndexEntry, Retention, Truncation};

/// How many chats share one call.
const MAX_CHATS: u32 = 100;
/// A chat in use is truncated this often, so that few events are about that.
const INTERVAL_MS: i64 = 60 * 60 * 1_000;

/// What decides how far a chat is truncated.
struct ChatRetention {
    days: Option<RetentionDays>,
    truncated_through: u64,
    state: State,
}

#[async_trait]
impl Retention for SqlStore {
    async fn due_truncations(&self, limit: u32, now: Millis) -> Result<Vec<Truncation>> {
        let sql = "SELECT app_id, chat_number, due_at FROM truncations WHERE due_at <= ? ORDER BY due_at LIMIT ?";
        let (mut due, mut rows) = (Vec::new(), 0);
        for row in &self.fetch_all(sql, (now, MAX_CHATS)).await? {
            let chat = ColumnReader::over(row).chat_key()?;
            let mut session = self.backend.session(&self.reads).await?;
            let truncation = next_truncation(&mut session, chat, limit, now).await?;
            rows += truncation.messages.len();
            due.push(truncation);
            if rows >= limit as usize {
                break;
            }
        }
        Ok(due)
    }

    async fn truncate(&self, truncations: &[Truncation]) -> Result<u32> {
        let mut truncations = Vec::from_iter(truncations);
        truncations.sort_by_key(|truncation| truncation.chat);
        let mut rows = 0;
        for of_one in truncations.chunk_by(|a, b| a.chat.app == b.chat.app) {
            rows += self
                .write(async |tx| truncate_all(tx, of_one).await)
                .await?;
        }
        Ok(rows)
    }
}

/// A chat of a deleted application has no retention: all its rows are removed anyway.
async fn retention_of(session: &mut Session, chat: ChatKey) -> Result<ChatRetention> {
    let sql = format!(
        "SELECT COALESCE(c.retention_days, a.retention_days), c.truncated_through, c.state FROM chats c \
         JOIN applications a ON a.app_id = c.app_id WHERE c.app_id = ? AND c.number = ? AND a.state = {LIVE}"
    );
    let Some(row) = session.fetch_optional(sql, chat).await? else {
        return Ok(ChatRetention {
            days: None,
            truncated_through: 0,
            state: State::Deleted,
        });
    };
    let mut row = ColumnReader::over(&row);
    Ok(ChatRetention {
        days: row.retention_days()?,
        truncated_through: row.count()?,
        state: row.state()?,
    })
}

async fn next_truncation(
    session: &mut Session,
    chat: ChatKey,
    limit: u32,
    now: Millis,
) -> Result<Truncation> {
    let ChatRetention { days, state, .. } = retention_of(session, chat).await?;
    let mut truncation = Truncation {
        chat,
        retention_days: days,
        through: None,
        messages: Vec::new(),
        due_at: None,
    };
    let Some(days) = days else {
        return Ok(truncation);
    };
    let sql = format!("SELECT explained FROM gap_watermarks WHERE {SCOPE_KEY}");
    let explained = session.fetch_optional(sql, Scope::Messages(chat)).await?;
    let explained = explained.map_or(Ok(0), |row| ColumnReader::over(&row).count())?;
    let sql = "SELECT number, accepted_at, uid FROM messages WHERE app_id = ? AND chat_number = ? ORDER BY number LIMIT ?";
    // In growing steps, because most chats have few expired messages.
    for size in [limit.min(16), limit] {
        truncation.messages.clear();
        let rows = session.fetch_all(sql, (chat, size)).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let (number, expires_at) = (row.number()?, days.after(row.millis()?));
            if expires_at > now || number.get() > explained {
                truncation.due_at = Some(expires_at.max(now.plus(INTERVAL_MS)));
                return Ok(truncation);
            }
            let entry = |uid| IndexEntry {
                key: chat.message(number),
                uid,
                version: 0,
            };
            truncation.messages.extend(row.uid()?.map(entry));
            truncation.through = Some(number);
        }
        if rows.len() < size as usize {
            truncation.due_at = (state == State::Live).then(|| days.after(now));
            return Ok(truncation);
        }
    }
    truncation.due_at = Some(now);
    Ok(truncation)
}

/// They are of one application.
async fn truncate_all(tx: &mut Tx, truncations: &[&Truncation]) -> Result<u32> {
    // Every writer has a shared lock on this row. So none of them stores a message again that it
    // finds removed, or changes a retention meanwhile.
    let lock = tx.dialect().lock;
    lock_application(tx, truncations[0].chat.app, lock).await?;
    let (mut plan, mut rows) = (Plan::default(), 0);
    for &&Truncation {
        chat,
        retention_days,
        through,
        due_at,
        ..
    } in truncations
    {
        let retention = retention_of(tx.session(), chat).await?;
        if retention.days != retention_days {
            continue;
        }
        match due_at {
            Some(due_at) => drop(plan.truncations.insert(chat, due_at)),
            None => drop(
                tx.run(
                    "DELETE FROM truncations WHERE app_id = ? AND chat_number = ?",
                    chat,
                )
                .await?,
            ),
        }
        let Some(through) = through else { continue };
        rows += remove_messages(tx, chat.message(through), &mut plan).await?;
        if through.get() > retention.truncated_through {
            tx.run(
                format!("UPDATE chats SET truncated_through = ? WHERE {CHAT_KEY}"),
                (through, chat),
            )
            .await?;
            if retention.state == State::Live {
                let change = Change {
                    kind: ChangeKind::Deleted,
                    chat: chat.number,
                    subject: Subject::Truncation(through),
                };
                plan.changes.entry(chat.app).or_default().push(change);
            }
        }
    }
    writer::write(tx, &plan).await?;
    Ok(rows)
}

/// Deletes the rows up to `last`, and adds to `plan` what follows from that.
async fn remove_messages(tx: &mut Tx, last: MessageKey, plan: &mut Plan) -> Result<u32> {
    const UP_TO: &str = "app_id = ? AND chat_number = ? AND number <= ?";
    let sql = format!(
        "SELECT number, uid, state, reply_to, 1, CAST({} AS SIGNED INTEGER) FROM messages WHERE {UP_TO}{}",
        MESSAGE_TEXTS.bytes(""),
        tx.dialect().lock
    );
    let rows = tx.fetch_all(sql, last).await?;
    let (chat, mut removed) = (last.chat, Count::default());
    let (mut live, mut uids) = (Vec::new(), Vec::new());
    for row in &rows {
        let mut row = ColumnReader::over(row);
        let (number, Some(uid), State::Live) = (row.number()?, row.uid()?, row.state()?) else {
            continue;
        };
        if let Some(to) = row.optional_number()?.map(|to| chat.message(to)) {
            plan.deleted_replies.push(Reply { to, number });
            *plan.message_counts.entry((to, None)).or_default() -= 1;
        }
        removed += row.n_and_bytes()?;
        live.push(chat.message(number));
        uids.push((chat.app, uid));
    }
    plan.ledger.push(LedgerEntry {
        counted: CountKey::MessagesOf(chat),
        change: Count::default() - removed,
    });
    cleanups::add_messages(tx, live).await?;
    file_states::remove_of_messages(tx, uids).await?;
    tx.run(format!("DELETE FROM messages WHERE {UP_TO}"), last)
        .await?;
    for (table, end) in [("number_gaps", "hi"), ("number_jumps", "at")] {
        tx.run(
            format!("DELETE FROM {table} WHERE {SCOPE_KEY} AND {end} <= ?"),
            (Scope::Messages(chat), last.number),
        )
        .await?;
    }
    Ok(u32::try_from(rows.len()).unwrap_or(u32::MAX))
}
