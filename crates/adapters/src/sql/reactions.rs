//! The table `reactions`: `Reactions`, and what a writer reads and writes of it.

use super::bind::Bind;
use super::decode::{ColumnReader, LIVE};
use super::dialect::Dialect;
use super::driver::Parameters;
use super::keys::{OF_MESSAGE, REACTION_KEY};
use super::list::{keys_only, page};
use super::statement::{any_of, insert, insert_chunks, placeholders, select_chunks};
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{ExistingRows, ReactionRow};
use model::{Emoji, Number, Page, Reaction, ReactionKey, ReactionsOfUser, TenantId, User};
use ports::{ReactionFilter, Reactions};
use std::collections::{BTreeMap, BTreeSet};

#[async_trait]
impl Reactions for SqlStore {
    async fn reactions(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        filter: &ReactionFilter,
        limit: u32,
    ) -> Result<Page<Reaction, Reaction>> {
        let ReactionFilter { emoji, user, after } = filter;
        let Dialect {
            by_key, by_index, ..
        } = *self.backend.dialect;
        let index = user
            .as_ref()
            .map_or(by_index("reactions_by_emoji"), |_| by_key.to_owned());
        let mut from = format!("FROM reactions{index} WHERE {OF_MESSAGE} AND state = {LIVE}");
        let mut values = (tenant, chat, message).parameters();
        if let Some(emoji) = emoji {
            from += " AND emoji = ?";
            values = emoji.bind_to(values);
        }
        if let Some(user) = user {
            from += " AND user = ?";
            values = user.bind_to(values);
        }
        if let Some(Reaction { emoji, user }) = after {
            from += " AND emoji >= ? AND (emoji > ? OR user > ?)";
            values = (emoji, emoji, user).bind_to(values);
        }
        from += " ORDER BY emoji, user LIMIT ?";
        let list = keys_only("user, emoji", |row| row.reaction());
        let rows = self
            .list(&list, &from, (values, i64::from(limit) + 1))
            .await?;
        let rows = rows
            .into_iter()
            .map(|(reaction, _)| (reaction.clone(), Some(reaction)));
        Ok(page(rows.collect(), limit))
    }

    async fn reactions_of_user(
        &self,
        tenant: TenantId,
        chat: Number,
        messages: &[Number],
        user: &User,
    ) -> Result<ReactionsOfUser> {
        let mut reactions = ReactionsOfUser::new();
        for numbers in select_chunks(messages) {
            let sql = format!(
                "SELECT message_number, user, emoji FROM reactions{} WHERE app_id = ? AND chat_number = ? \
                 AND message_number IN ({}) AND user = ? AND state = {LIVE}",
                self.backend.dialect.by_key,
                placeholders(numbers.len())
            );
            for row in &self.fetch_all(sql, (tenant, chat, numbers, user)).await? {
                let mut row = ColumnReader::over(row);
                reactions
                    .entry(row.number()?)
                    .or_default()
                    .push(row.reaction()?.emoji);
            }
        }
        reactions.values_mut().for_each(|emoji| emoji.sort());
        Ok(reactions)
    }

    async fn reaction_rows(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        user: &User,
    ) -> Result<BTreeMap<Emoji, ReactionRow>> {
        let sql = format!(
            "SELECT user, emoji, rev, removed_at FROM reactions{} WHERE {OF_MESSAGE} AND user = ?",
            self.backend.dialect.by_key
        );
        let rows = self.fetch_all(sql, (tenant, chat, message, user)).await?;
        let rows = rows.iter().map(ColumnReader::over);
        rows.map(|mut row| Ok((row.reaction()?.emoji, reaction_row(&mut row)?)))
            .collect()
    }
}

fn reaction_row(row: &mut ColumnReader<'_>) -> Result<ReactionRow> {
    Ok(ReactionRow {
        rev: row.rev()?,
        removed_at: row.optional_millis()?,
    })
}

/// Their messages must be in `existing`, and locked.
pub(super) async fn read(
    tx: &mut Tx,
    keys: &BTreeSet<ReactionKey>,
    existing: &mut ExistingRows,
) -> Result<()> {
    let resolved = keys.iter().map(|(message, reaction)| {
        let alias_of = existing.messages.get(message).and_then(|row| row.alias_of);
        (
            alias_of.map_or(*message, |number| message.chat.message(number)),
            reaction,
        )
    });
    for chunk in select_chunks(Vec::from_iter(resolved)) {
        let sql = format!(
            "SELECT app_id, chat_number, message_number, user, emoji, rev, removed_at FROM reactions{} WHERE {}",
            tx.dialect().by_key,
            any_of(REACTION_KEY, chunk.len())
        );
        for row in &tx.fetch_all(sql, chunk).await? {
            let mut row = ColumnReader::over(row);
            let key = (row.message_key()?, row.reaction()?);
            existing.reactions.insert(key, reaction_row(&mut row)?);
        }
    }
    Ok(())
}

pub(super) async fn write(
    tx: &mut Tx,
    new: &[(ReactionKey, ReactionRow)],
    changed: &[(ReactionKey, ReactionRow)],
) -> Result<()> {
    let columns = [
        "app_id",
        "chat_number",
        "message_number",
        "user",
        "emoji",
        "rev",
        "state",
        "removed_at",
    ];
    let or_replace = (tx.dialect().upsert_clause)(
        &columns[..5].join(", "),
        "rev = NEW(rev), state = NEW(state), removed_at = NEW(removed_at)",
    );
    for (rows, clause) in [(new, ""), (changed, or_replace.as_str())] {
        for chunk in insert_chunks(rows, |((_, reaction), _)| 60 + reaction.text_bytes()) {
            tx.run(insert("reactions", &columns, chunk.len()) + clause, chunk)
                .await?;
        }
    }
    Ok(())
}

impl Bind for ReactionRow {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.rev, self.state(), self.removed_at).bind_to(parameters)
    }
}
