//! `Members`. Each change of a member is logged in the transaction that makes it.

use super::applications::lock_application;
use super::changes::log_changes;
use super::decode::{ColumnReader, KIND_MEMBERS, damaged};
use super::driver::Row;
use super::fold::add_to_counts_sql;
use super::member_chats::chats_of_member;
use super::read_positions::ReadPosition;
use super::statement::insert;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::{Change, ChangeKind, InvalidValue, Member, MemberChat, Number, Page, TenantId, User};
use ports::Members;
use std::collections::HashMap;

const MEMBER_KEY: &str = "app_id = ? AND user = ? AND chat_number = ?";
const SELECT_COUNT: &str = "SELECT n FROM counts WHERE kind = ? AND app_id = ? AND chat_number = ?";

#[async_trait]
impl Members for SqlStore {
    async fn add_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        max_members: u64,
    ) -> Result<bool> {
        self.write(async |tx| add(tx, tenant, chat, user, max_members).await)
            .await
    }

    async fn remove_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<bool> {
        self.write(async |tx| remove(tx, tenant, chat, user).await)
            .await
    }

    async fn is_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<bool> {
        let sql = format!("SELECT chat_number FROM members WHERE {MEMBER_KEY}");
        let row = self.fetch_optional(sql, (tenant, user, chat)).await?;
        Ok(row.is_some())
    }

    async fn members_count(&self, tenant: TenantId, chat: Number) -> Result<u64> {
        let row = self
            .fetch_optional(SELECT_COUNT, (KIND_MEMBERS, tenant, chat))
            .await?;
        row.map_or(Ok(0), |row| ColumnReader::over(&row).count())
    }

    async fn members(
        &self,
        tenant: TenantId,
        chat: Number,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<Member, User>> {
        let sql = "SELECT user, read_through FROM members WHERE app_id = ? AND chat_number = ? AND user > ? \
                   ORDER BY user LIMIT ?";
        let after = after.map_or("", User::as_str);
        let rows = self
            .fetch_all(sql, (tenant, chat, after, i64::from(limit) + 1))
            .await?;
        let members = rows.iter().map(|row: &Row| {
            let mut row = ColumnReader::over(row);
            let user = row.text(User::from_stored)?;
            Ok(Member {
                user: user.ok_or_else(|| damaged("a member without a name"))?,
                read_through: row.count()?,
            })
        });
        let mut data = members.collect::<Result<Vec<Member>>>()?;
        let has_more = data.len() > limit as usize;
        data.truncate(limit as usize);
        let last = data.last().filter(|_| has_more);
        let next = last.map(|member| member.user.clone());
        Ok(Page { data, next })
    }

    async fn memberships(&self, tenant: TenantId, user: &User) -> Result<HashMap<Number, u64>> {
        let sql = "SELECT chat_number, since FROM members WHERE app_id = ? AND user = ?";
        let rows = self.fetch_all(sql, (tenant, user)).await?;
        let membership = |row: &Row| {
            let mut row = ColumnReader::over(row);
            Ok((row.number()?, row.count()?))
        };
        rows.iter().map(membership).collect()
    }

    async fn raise_read_through(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        through: Number,
    ) -> Result<Option<Number>> {
        let sql = "SELECT number FROM messages WHERE app_id = ? AND chat_number = ? AND number <= ? \
                   AND uid IS NOT NULL ORDER BY number DESC LIMIT 1";
        let Some(row) = self.fetch_optional(sql, (tenant, chat, through)).await? else {
            return Ok(None);
        };
        let through = ColumnReader::over(&row).number()?;
        let position = ReadPosition {
            chat: tenant.app().chat(chat),
            user: user.clone(),
            through,
        };
        let has_risen = self.read_positions.submit(position, 0).await;
        let panicked = || Err(Error::internal("storing read positions panicked"));
        Ok(has_risen.unwrap_or_else(panicked)?.then_some(through))
    }

    async fn chats_of_member(
        &self,
        tenant: TenantId,
        user: &User,
        after: u64,
        limit: u32,
    ) -> Result<Page<MemberChat>> {
        let mut tx = self.begin_read().await?;
        let chats = chats_of_member(&mut tx, tenant, user, after, limit).await;
        tx.rollback().await;
        chats
    }
}

async fn add(
    tx: &mut Tx,
    tenant: TenantId,
    chat: Number,
    user: &User,
    max_members: u64,
) -> Result<bool> {
    // This delays the deletion of the application. A row that is added after a deletion would never
    // be removed.
    let lock = tx.dialect().share_lock;
    if !lock_application(tx, tenant, lock).await? {
        return Err(Error::NotFound);
    }
    let sql = format!(
        "SELECT chat_number FROM members WHERE {MEMBER_KEY}{}",
        tx.dialect().lock
    );
    let member = (tenant, user, chat);
    if tx.fetch_optional(sql, member).await?.is_some() {
        return Ok(false);
    }
    let columns = ["app_id", "user", "chat_number", "since", "read_through"];
    tx.run(insert("members", &columns, 1), (member, 0_i64, 0_i64))
        .await?;
    add_to_count(tx, tenant, chat, 1).await?;
    let count = tx
        .fetch_optional(SELECT_COUNT, (KIND_MEMBERS, tenant, chat))
        .await?;
    if count.map_or(Ok(0), |row| ColumnReader::over(&row).count())? > max_members {
        let problem = format!("the chat has {max_members} members already");
        let problem = InvalidValue::new(problem, "remove one of them first");
        return Err(Error::invalid("user", problem));
    }
    let since = log_change(tx, ChangeKind::Created, tenant, chat, user).await?;
    // The position is known only now, so this one row is written after the log.
    let sql = format!("UPDATE members SET since = ? WHERE {MEMBER_KEY}");
    tx.run(sql, (since, member)).await?;
    Ok(true)
}

async fn remove(tx: &mut Tx, tenant: TenantId, chat: Number, user: &User) -> Result<bool> {
    let sql = format!("DELETE FROM members WHERE {MEMBER_KEY}");
    if tx.run(sql, (tenant, user, chat)).await? == 0 {
        return Ok(false);
    }
    add_to_count(tx, tenant, chat, -1).await?;
    log_change(tx, ChangeKind::Deleted, tenant, chat, user).await?;
    Ok(true)
}

/// Without the ledger, because each change of a member locks the log of its application anyway.
async fn add_to_count(tx: &mut Tx, tenant: TenantId, chat: Number, members: i64) -> Result<()> {
    let sql = add_to_counts_sql(tx, 1);
    let count = (KIND_MEMBERS, tenant, chat);
    tx.run(sql, (count, members, 0_i64)).await.map(drop)
}

/// Returns its position.
async fn log_change(
    tx: &mut Tx,
    kind: ChangeKind,
    tenant: TenantId,
    chat: Number,
    user: &User,
) -> Result<i64> {
    let change = Change {
        kind,
        chat,
        message: None,
        user: Some(user.clone()),
    };
    let ends = log_changes(tx, &[(tenant.app(), vec![change])].into()).await?;
    Ok(ends[&tenant.app()])
}
