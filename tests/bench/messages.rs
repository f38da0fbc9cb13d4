//! Messages that bypass the API: as commands for a worker, and as rows for a database.

use anyhow::{Context, Result};
use model::command::Command;
use model::testing::text_message;
use model::{AppId, ChatKey, MessageKey, Number, Uid, clock};
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, Database, Encode, Type};

const COLUMNS: usize = 17;

/// The values of a row of `messages` that differ from row to row.
pub(crate) struct MessageRow {
    pub(crate) app: i64,
    pub(crate) chat: i64,
    pub(crate) number: i64,
    pub(crate) uid: Vec<u8>,
    pub(crate) content: String,
    /// Milliseconds since 1970.
    pub(crate) at: i64,
}

pub(crate) fn message_key(app: i64, chat: u64, number: u64) -> Result<MessageKey> {
    let number_of = |n| Number::new(n).context("a number must not be 0");
    let chat = ChatKey {
        app: AppId::from_stored(app),
        number: number_of(chat)?,
    };
    Ok(chat.message(number_of(number)?))
}

pub(crate) fn create_message(key: MessageKey, content: &str) -> Command {
    let now = clock::now();
    let uid = Uid::from_time(now, u128::from_be_bytes(clock::random_bytes()));
    Command::CreateMessage(text_message(key, uid, content, now))
}

/// The SQL that inserts this number of messages.
pub(crate) fn insert_statement(table: &str, rows: usize) -> String {
    let placeholders = vec![format!("({})", vec!["?"; COLUMNS].join(",")); rows].join(",");
    format!(
        "INSERT INTO {table} (app_id, chat_number, number, uid, fingerprint, author, content, \
         content_rev, metadata, metadata_rev, reply_to, state, rev, created_at, accepted_at, \
         stored_at, updated_at) VALUES {placeholders}"
    )
}

/// Binds the rows to `sql`, the `insert_statement` for as many rows.
pub(crate) fn insert_query<'q, DB: Database>(
    sql: String,
    rows: &'q [MessageRow],
) -> Query<'q, DB, DB::Arguments>
where
    i64: Encode<'q, DB> + Type<DB>,
    String: Encode<'q, DB> + Type<DB>,
    Vec<u8>: Encode<'q, DB> + Type<DB>,
    Option<i64>: Encode<'q, DB>,
    Option<String>: Encode<'q, DB>,
    Option<Vec<u8>>: Encode<'q, DB>,
{
    let mut query = sqlx::query(AssertSqlSafe(sql));
    for row in rows {
        query = query
            .bind(row.app)
            .bind(row.chat)
            .bind(row.number)
            .bind(&row.uid)
            .bind(None::<Vec<u8>>)
            .bind(None::<String>)
            .bind(&row.content)
            .bind(0_i64)
            .bind(None::<String>)
            .bind(0_i64)
            .bind(None::<i64>)
            .bind(0_i64)
            .bind(0_i64)
            .bind(row.at)
            .bind(row.at)
            .bind(row.at)
            .bind(row.at);
    }
    query
}
