//! The table `cleanups`: rows that belong to something deleted, and may be too many to delete in
//! the same transaction. They are removed page by page when they are due.

use super::applications::lock_application;
use super::bind::Bind;
use super::decode::{ColumnReader, KIND_MEMBERS};
use super::dialect::Dialect;
use super::driver::Parameters;
use super::keys::{MEMBER_KEY, OF_MESSAGE, REACTION_KEY};
use super::ledger::write_ledger;
use super::statement::{insert, insert_chunks};
use super::truncations::{self, SCHEDULE};
use super::{SqlStore, Tx, file_states, message_counts};
use model::error::Result;
use model::rows::{CountKey, LedgerEntry};
use model::{ChatKey, Member, MessageKey, Millis, Number, State, clock};
use ports::KEEP_MEMBERS_MS;
use std::collections::BTreeSet;

/// The members of a chat.
const MEMBERS: i64 = 0;
/// Its files, reactions, replies and their counts.
const CONTENTS: i64 = 1;
/// The reactions to one message.
const REACTIONS: i64 = 2;
/// How many cleanups share one transaction.
const MAX_CLEANUPS: u32 = 100;
const KEY: &str = "app_id = ? AND kind = ? AND chat_number = ? AND message_number = ?";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cleanup {
    chat: ChatKey,
    kind: i64,
    /// Only with `REACTIONS`.
    message: Option<Number>,
}

impl Bind for Cleanup {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        let message = self.message.map_or(0, Number::get);
        (self.chat.app, self.kind, self.chat.number, message).bind_to(parameters)
    }
}

/// For a deleted chat whose messages are purged, so that they can get no further reactions.
pub(super) async fn add_chat(tx: &mut Tx, chat: ChatKey) -> Result<()> {
    let (of, now) = (
        |kind| Cleanup {
            chat,
            kind,
            message: None,
        },
        clock::now(),
    );
    add(
        tx,
        &[
            (of(MEMBERS), now.plus(KEEP_MEMBERS_MS)),
            (of(CONTENTS), now),
        ],
    )
    .await
}

/// For deleted messages.
pub(super) async fn add_messages(tx: &mut Tx, messages: Vec<MessageKey>) -> Result<()> {
    let cleanup = |MessageKey { chat, number }| {
        (
            Cleanup {
                chat,
                kind: REACTIONS,
                message: Some(number),
            },
            clock::now(),
        )
    };
    let messages = message_counts::with_reactions(tx, messages).await?;
    add(tx, &Vec::from_iter(messages.into_iter().map(cleanup))).await
}

async fn add(tx: &mut Tx, cleanups: &[(Cleanup, Millis)]) -> Result<()> {
    for chunk in insert_chunks(cleanups, |_| 40) {
        let columns = ["app_id", "kind", "chat_number", "message_number", "due_at"];
        let or_keep = (tx.dialect().upsert_clause)(&columns[..4].join(", "), "due_at = due_at");
        tx.run(insert("cleanups", &columns, chunk.len()) + &or_keep, chunk)
            .await?;
    }
    Ok(())
}

impl SqlStore {
    /// Returns the number of deleted rows, those of `cleanups` included.
    pub(super) async fn run_cleanups(&self, limit: u32, now: Millis) -> Result<u32> {
        let sql = "SELECT app_id, chat_number, kind, message_number, due_at FROM cleanups WHERE due_at <= ? ORDER BY due_at LIMIT ?";
        let mut due = BTreeSet::new();
        for row in &self.fetch_all(sql, (now, limit.min(MAX_CLEANUPS))).await? {
            let mut row = ColumnReader::over(row);
            due.insert(Cleanup {
                chat: row.chat_key()?,
                kind: row.get()?,
                message: row.optional_number()?,
            });
        }
        // Each gets an equal part, so that a large one does not delay the others.
        let each = limit / u32::try_from(due.len().max(1)).expect("they are at most `limit`");
        let mut removed = 0;
        for cleanups in self
            .backend
            .partitions
            .split(due, |it| it.chat.app)
            .into_values()
        {
            removed += self
                .write(async |tx| run_all(tx, &cleanups, each, now).await)
                .await?;
        }
        Ok(removed)
    }
}

async fn run_all(tx: &mut Tx, cleanups: &[Cleanup], each: u32, now: Millis) -> Result<u32> {
    let Dialect {
        lock, share_lock, ..
    } = *tx.dialect();
    let mut removed = 0;
    for cleanup in cleanups {
        // The rows of a deleted application leave with it. Its ledger must get no further rows.
        let is_live = lock_application(tx, cleanup.chat.app, share_lock).await?;
        // Another process may have finished it in the meantime.
        let sql = format!("SELECT due_at FROM cleanups WHERE {KEY}{lock}");
        if tx.fetch_optional(sql, cleanup).await?.is_none() {
            continue;
        }
        let rows = match cleanup.kind {
            _ if !is_live => 0,
            SCHEDULE => truncations::schedule_page(tx, cleanup.chat, each, now).await?,
            MEMBERS => remove_members(tx, cleanup.chat, each).await?,
            CONTENTS => {
                let files = file_states::remove(
                    tx,
                    "files_by_chat",
                    "app_id = ? AND chat_number = ?",
                    cleanup.chat,
                    each,
                    now,
                )
                .await?;
                files + remove_contents(tx, *cleanup, each - files).await?
            }
            _ => remove_contents(tx, *cleanup, each).await?,
        };
        removed += rows;
        if rows < each || cleanup.kind == SCHEDULE {
            tx.run(format!("DELETE FROM cleanups WHERE {KEY}"), cleanup)
                .await?;
            removed += 1;
        }
    }
    Ok(removed)
}

async fn remove_members(tx: &mut Tx, chat: ChatKey, limit: u32) -> Result<u32> {
    let Dialect { by_index, lock, .. } = *tx.dialect();
    let index = by_index("members_by_chat");
    let sql = format!(
        "SELECT user FROM members{index} WHERE app_id = ? AND chat_number = ? LIMIT ?{lock}"
    );
    let rows = tx.fetch_all(sql, (chat, limit)).await?;
    let mut bytes = 0;
    for row in &rows {
        let user = ColumnReader::over(row).user()?;
        tx.run(
            format!("DELETE FROM members WHERE {MEMBER_KEY}"),
            (chat, &user),
        )
        .await?;
        bytes += Member::text_bytes(&user);
    }
    let sql = "DELETE FROM counts WHERE kind = ? AND app_id = ? AND chat_number = ?";
    tx.run(sql, (KIND_MEMBERS, chat)).await?;
    write_ledger(
        tx,
        &[LedgerEntry::of_bytes(CountKey::MessagesOf(chat), bytes, 0)],
    )
    .await?;
    Ok(u32::try_from(rows.len()).expect("at most `limit` rows were read"))
}

/// Of a chat, or only the reactions of one message.
async fn remove_contents(tx: &mut Tx, cleanup: Cleanup, limit: u32) -> Result<u32> {
    let Dialect {
        by_key,
        lock,
        delete_some,
        ..
    } = *tx.dialect();
    let Cleanup { chat, message, .. } = cleanup;
    let (condition, values) = match message {
        Some(number) => (OF_MESSAGE, chat.message(number).parameters()),
        None => ("app_id = ? AND chat_number = ?", chat.parameters()),
    };
    let sql = format!(
        "SELECT message_number, user, emoji, state FROM reactions{by_key} WHERE {condition} LIMIT ?{lock}"
    );
    let rows = tx.fetch_all(sql, (&values, limit)).await?;
    let mut bytes = 0;
    for row in &rows {
        let mut row = ColumnReader::over(row);
        let (message, reaction) = (row.number()?, row.reaction()?);
        tx.run(
            format!("DELETE FROM reactions WHERE {REACTION_KEY}"),
            (chat, message, &reaction),
        )
        .await?;
        if row.state()? == State::Live {
            bytes += reaction.text_bytes();
        }
    }
    write_ledger(
        tx,
        &[LedgerEntry::of_bytes(CountKey::MessagesOf(chat), bytes, 0)],
    )
    .await?;
    let counts = |condition: &str| {
        delete_some(
            "message_counts",
            "app_id, chat_number, message_number, emoji",
            condition,
        )
    };
    let statements = match message {
        // The replies to a deleted message stay, and so does their count.
        Some(_) => vec![counts(&format!("{condition} AND emoji <> ''"))],
        None => vec![
            counts(condition),
            delete_some(
                "replies",
                "app_id, chat_number, reply_to, number",
                condition,
            ),
        ],
    };
    let mut left = u64::from(limit) - rows.len() as u64;
    for sql in statements {
        left -= tx.run(sql, (&values, left)).await?;
    }
    Ok(limit - u32::try_from(left).expect("it is at most `limit`"))
}
