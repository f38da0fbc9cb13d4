//! Writes the log of changes, and removes old ones. `change_log.rs` reads it.
//!
//! A transaction raises `feeds.last` of each application by the number of its changes. This locks
//! the row until the commit, so the positions have no holes, and changes become visible in the
//! order of their positions. With an AUTO_INCREMENT, a reader could see a change before an earlier
//! one is committed, and would never return to that one.

use super::decode::ColumnReader;
use super::statement::{insert, insert_chunks, placeholders, select_chunks};
use super::{SqlStore, Tx};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::error::Result;
use model::{AppId, Change, ChangeKind, Millis, Number, User, clock};
use std::collections::BTreeMap;

/// Must be the last thing that a transaction writes: until the commit, no other one can change
/// these applications. Returns the position of the last change of each.
pub(super) async fn log_changes(
    tx: &mut Tx,
    changes: &BTreeMap<AppId, Vec<Change>>,
) -> Result<BTreeMap<AppId, i64>> {
    let mut ends = BTreeMap::new();
    // In the order of the ids, so that concurrent writers do not deadlock.
    for mut apps in select_chunks(changes.iter().map(|(app, changes)| (*app, length(changes)))) {
        let mut previous = None;
        for (app, added) in &mut apps {
            let is_padding = previous.replace(*app) == Some(*app);
            if is_padding {
                *added = 0;
            }
        }
        let or_add = (tx.dialect().upsert_clause)("app_id", "last = last + NEW(last)");
        let sql = insert("feeds", &["app_id", "last"], apps.len()) + &or_add;
        tx.run(sql, &apps).await?;
        let apps: Vec<AppId> = apps.into_iter().map(|(app, _)| app).collect();
        let sql = format!(
            "SELECT app_id, last FROM feeds WHERE app_id IN ({})",
            placeholders(apps.len())
        );
        for row in &tx.fetch_all(sql, apps).await? {
            let mut row = ColumnReader::over(row);
            ends.insert(row.app()?, row.get::<i64>()?);
        }
    }
    let (mark, now) = (u32::from_be_bytes(clock::random_bytes()), clock::now());
    let mut rows = Vec::with_capacity(changes.len());
    for ((app, changes), last) in changes.iter().zip(ends.values()) {
        let first = last - length(changes) + 1;
        rows.push((app, last, first, mark, now, encode_items(changes)));
    }
    for chunk in insert_chunks(&rows, |(.., items)| 40 + items.len()) {
        let columns = ["app_id", "last", "first", "mark", "noted_at", "items"];
        tx.run(insert("changes", &columns, chunk.len()), chunk)
            .await?;
    }
    Ok(ends)
}

fn length(changes: &[Change]) -> i64 {
    i64::try_from(changes.len()).expect("a transaction has some thousands of changes")
}

/// `c7 e7.12 d7@YWRh`: chat 7 was created, its message 12 was edited, and a user has left it, whose
/// name is in base64.
fn encode_items(changes: &[Change]) -> String {
    let items: Vec<String> = changes
        .iter()
        .map(|change| {
            let (kind, chat) = (code(change.kind), change.chat);
            match (change.message, &change.user) {
                (Some(message), _) => format!("{kind}{chat}.{message}"),
                (None, Some(user)) => {
                    format!("{kind}{chat}@{}", URL_SAFE_NO_PAD.encode(user.as_str()))
                }
                (None, None) => format!("{kind}{chat}"),
            }
        })
        .collect();
    items.join(" ")
}

pub(super) fn decode_items(items: &str) -> Option<Vec<Change>> {
    let number = |text: &str| Number::new(text.parse().ok()?);
    let change = |item: &str| {
        let kinds = [ChangeKind::Created, ChangeKind::Edited, ChangeKind::Deleted];
        let kind = kinds
            .into_iter()
            .find(|kind| item.starts_with(code(*kind)))?;
        let (item, user) = match item[1..].split_once('@') {
            Some((item, user)) => (item, Some(decode_user(user)?)),
            None => (&item[1..], None),
        };
        let (chat, message) = match item.split_once('.') {
            Some((chat, message)) => (chat, Some(number(message)?)),
            None => (item, None),
        };
        Some(Change {
            kind,
            chat: number(chat)?,
            message,
            user,
        })
    };
    items.split(' ').map(change).collect()
}

fn decode_user(encoded: &str) -> Option<User> {
    let name = URL_SAFE_NO_PAD.decode(encoded).ok()?;
    String::from_utf8(name).ok().map(User::from_stored)
}

fn code(kind: ChangeKind) -> char {
    match kind {
        ChangeKind::Created => 'c',
        ChangeKind::Edited => 'e',
        ChangeKind::Deleted => 'd',
    }
}

/// Deletes the entries of each application up to the given position.
pub(super) async fn remove_changes(tx: &mut Tx, old: &BTreeMap<AppId, i64>) -> Result<u32> {
    let mut removed = 0;
    for (app, last) in old {
        let sql = "DELETE FROM changes WHERE app_id = ? AND last <= ?";
        removed += tx.run(sql, (app, *last)).await?;
    }
    Ok(u32::try_from(removed).unwrap_or(u32::MAX))
}

impl SqlStore {
    /// The last position of each application among about `limit` entries that are followed by one
    /// written before `before`. Until then, readers that have seen everything refer to the entry,
    /// and they may be away when the next one is written.
    pub(super) async fn old_changes(
        &self,
        limit: u32,
        before: Millis,
    ) -> Result<BTreeMap<AppId, i64>> {
        let join = self.backend.dialect.join_in_order;
        let sql = format!(
            "SELECT c.app_id, c.last FROM changes n {join} changes c ON c.app_id = n.app_id AND c.last = n.first - 1 \
             WHERE n.noted_at < ? LIMIT ?"
        );
        let rows = self.fetch_all(sql, (before, limit)).await?;
        let mut old: BTreeMap<AppId, i64> = BTreeMap::new();
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let (app, last): (AppId, i64) = (row.app()?, row.get()?);
            let end = old.entry(app).or_default();
            *end = last.max(*end);
        }
        Ok(old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_decoded_as_they_were_encoded() {
        let number = |n| Number::new(n).unwrap();
        let change = |kind, chat, message: Option<u64>| Change {
            kind,
            chat: number(chat),
            message: message.map(number),
            user: None,
        };
        let left = Change {
            user: Some(User::from_stored("Zoë @ 7".to_owned())),
            ..change(ChangeKind::Deleted, 7, None)
        };
        let changes = vec![
            change(ChangeKind::Created, 7, None),
            change(ChangeKind::Edited, 7, Some(12)),
            change(ChangeKind::Deleted, Number::MAX.get(), Some(1)),
            left,
        ];
        let items = encode_items(&changes);
        assert_eq!(items, "c7 e7.12 d9007199254740991.1 d7@Wm_DqyBAIDc");
        assert_eq!(decode_items(&items), Some(changes));
        for damaged in ["", "x7", "c", "c0", "c7.", "c7  c8", "é7", "c7@*"] {
            assert_eq!(decode_items(damaged), None, "{damaged}");
        }
    }
}
