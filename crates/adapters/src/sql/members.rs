//! `Members`. Each change of a member is logged in the transaction that makes it.

use super::applications::check_application;
use super::changes::log_changes;
use super::decode::{ColumnReader, KIND_MEMBERS};
use super::dialect::Dialect;
use super::driver::Row;
use super::keys::MEMBER_KEY;
use super::ledger::{add_to_counts_sql, write_ledger};
use super::list::{ListQuery, page};
use super::read_positions::ReadPosition;
use super::statement::{insert, insert_chunks, placeholders, select_chunks};
use super::tx::Session;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::rows::{CountKey, LedgerEntry};
use model::{
    AppId, Change, ChangeKind, ChangedMember, ChatKey, InvalidValue, Member, MemberEdit,
    Membership, Number, Page, State, Subject, TenantId, User,
};
use ports::{MemberCheck, MemberLimits, Members};
use std::collections::HashMap;

/// The columns that `member` reads.
const MEMBER: &str = "user, role, read_through, muted";
const SELECT_MEMBERSHIPS: &str = "SELECT m.chat_number, m.role, m.since, \
     CASE WHEN c.uid IS NULL THEN 1 ELSE c.hide_members END, COALESCE(c.state, 0) FROM members m \
     LEFT JOIN chats c ON c.app_id = m.app_id AND c.number = m.chat_number WHERE m.app_id = ? AND m.user = ?";
/// The last stored message of a chat up to a number.
const SELECT_LAST_MESSAGE: &str = "SELECT number FROM messages WHERE app_id = ? AND chat_number = ? AND number <= ? \
     AND uid IS NOT NULL ORDER BY number DESC LIMIT 1";
const SELECT_COUNT: &str = "SELECT n FROM counts WHERE kind = ? AND app_id = ? AND chat_number = ?";

#[async_trait]
impl Members for SqlStore {
    async fn set_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        edit: MemberEdit,
        limits: MemberLimits,
        check: &MemberCheck<'_>,
    ) -> Result<Option<Number>> {
        let chat = tenant.app().chat(chat);
        self.write(async |tx| {
            check_application(tx, tenant).await?;
            match lock_member(tx, chat, user, check).await? {
                Some(member) => change(tx, chat, member, edit).await,
                None => add(tx, chat, user, edit, limits).await.map(|()| None),
            }
        })
        .await
    }

    async fn remove_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        check: &MemberCheck<'_>,
    ) -> Result<()> {
        let chat = tenant.app().chat(chat);
        self.write(async |tx| match lock_member(tx, chat, user, check).await? {
            Some(member) => remove(tx, chat, member).await,
            None => Ok(()),
        })
        .await
    }

    async fn check_new_members(
        &self,
        tenant: TenantId,
        users: &[User],
        limits: MemberLimits,
    ) -> Result<()> {
        let mut session = self.backend.session(&self.reads).await?;
        check_chats_of_users(&mut session, tenant.app(), users, limits, "members").await
    }

    async fn member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<Option<Member>> {
        let sql = format!("SELECT {MEMBER} FROM members WHERE {MEMBER_KEY}");
        let row = self.fetch_optional(sql, (tenant, chat, user)).await?;
        row.map(|row| member(&mut ColumnReader::over(&row)))
            .transpose()
    }

    async fn membership(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
    ) -> Result<Option<Membership>> {
        let sql = format!("{SELECT_MEMBERSHIPS} AND m.chat_number = ?");
        let row = self.fetch_optional(sql, (tenant, user, chat)).await?;
        row.map(|row| Ok(membership(&row)?.1)).transpose()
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
        let list = ListQuery {
            keys: "user",
            columns: MEMBER,
            key: |row| row.user(),
            row: member,
        };
        let from = format!(
            "FROM members{} WHERE app_id = ? AND chat_number = ? AND user > ? ORDER BY user LIMIT ?",
            (self.backend.dialect.by_index)("members_by_chat")
        );
        let values = (
            tenant,
            chat,
            after.map_or("", User::as_str),
            i64::from(limit) + 1,
        );
        Ok(page(self.list(&list, &from, values).await?, limit))
    }

    async fn memberships(
        &self,
        tenant: TenantId,
        user: &User,
    ) -> Result<HashMap<Number, Membership>> {
        let rows = self.fetch_all(SELECT_MEMBERSHIPS, (tenant, user)).await?;
        rows.iter().map(membership).collect()
    }

    async fn raise_read_through(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        through: Number,
    ) -> Result<Option<Number>> {
        let Some(row) = self
            .fetch_optional(SELECT_LAST_MESSAGE, (tenant, chat, through))
            .await?
        else {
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
}

fn member(row: &mut ColumnReader<'_>) -> Result<Member> {
    Ok(Member {
        user: row.user()?,
        role: row.role()?,
        read_through: row.count()?,
        muted: row.flag()?,
    })
}

fn membership(row: &Row) -> Result<(Number, Membership)> {
    let mut row = ColumnReader::over(row);
    let chat = row.number()?;
    let membership = Membership {
        role: row.role()?,
        since: row.count()?,
        hide_members: row.flag()?,
        is_chat_deleted: row.state()? == State::Deleted,
    };
    Ok((chat, membership))
}

/// Fails if `check` does.
async fn lock_member(
    tx: &mut Tx,
    chat: ChatKey,
    user: &User,
    check: &MemberCheck<'_>,
) -> Result<Option<Member>> {
    let Dialect { by_key, lock, .. } = *tx.dialect();
    let sql = format!("SELECT {MEMBER} FROM members{by_key} WHERE {MEMBER_KEY}{lock}");
    let row = tx.fetch_optional(sql, (chat, user)).await?;
    let member = row
        .map(|row| member(&mut ColumnReader::over(&row)))
        .transpose()?;
    check(member.as_ref().map(|member| member.role))?;
    Ok(member)
}

async fn add(
    tx: &mut Tx,
    chat: ChatKey,
    user: &User,
    edit: MemberEdit,
    limits: MemberLimits,
) -> Result<()> {
    check_chats_of_users(
        tx.session(),
        chat.app,
        std::slice::from_ref(user),
        limits,
        "user",
    )
    .await?;
    let member = Member {
        user: user.clone(),
        role: edit.role.unwrap_or_default(),
        read_through: last_message(tx, chat, edit.read_through.unwrap_or(u64::MAX)).await?,
        muted: edit.muted.unwrap_or(false),
    };
    insert_members(tx, &[(chat, &member, 0)]).await?;
    add_to_counts(tx, &[(chat, 1)]).await?;
    let count = tx
        .fetch_optional(SELECT_COUNT, (KIND_MEMBERS, chat))
        .await?;
    if count.map_or(Ok(0), |row| ColumnReader::over(&row).count())? > limits.members_of_chat {
        let problem = format!("the chat has {} members already", limits.members_of_chat);
        let problem = InvalidValue::new(problem, "remove one of them first");
        return Err(Error::invalid("user", problem));
    }
    let bytes = LedgerEntry::of_bytes(CountKey::MessagesOf(chat), 0, Member::text_bytes(user));
    write_ledger(tx, &[bytes]).await?;
    let since = log_change(tx, ChangeKind::Created, chat, member, false).await?;
    // The position is known only now, so this one row is written after the log.
    let sql = format!("UPDATE members SET since = ? WHERE {MEMBER_KEY}");
    tx.run(sql, (since, chat, user)).await.map(drop)
}

async fn change(
    tx: &mut Tx,
    chat: ChatKey,
    old: Member,
    edit: MemberEdit,
) -> Result<Option<Number>> {
    let read_through = last_message(tx, chat, edit.read_through.unwrap_or(0)).await?;
    let new = Member {
        user: old.user.clone(),
        role: edit.role.unwrap_or(old.role),
        read_through: read_through.max(old.read_through),
        muted: edit.muted.unwrap_or(old.muted),
    };
    if new != old {
        let sql =
            format!("UPDATE members SET role = ?, read_through = ?, muted = ? WHERE {MEMBER_KEY}");
        tx.run(
            sql,
            (new.role, new.read_through, new.muted, chat, &new.user),
        )
        .await?;
    }
    if (new.role, new.muted) != (old.role, old.muted) {
        let is_private = new.role == old.role;
        log_change(tx, ChangeKind::Edited, chat, new, is_private).await?;
    }
    Ok(Number::new(read_through).filter(|_| read_through > old.read_through))
}

/// Removes a user from up to `limit` chats, and returns from how many.
pub(super) async fn remove_from_all(
    tx: &mut Tx,
    app: AppId,
    user: &User,
    limit: u32,
) -> Result<u32> {
    let Dialect { by_key, lock, .. } = *tx.dialect();
    let sql = format!(
        "SELECT chat_number, {MEMBER} FROM members{by_key} WHERE app_id = ? AND user = ? LIMIT ?{lock}"
    );
    let mut removed = 0;
    for row in &tx.fetch_all(sql, (app, user, limit)).await? {
        let mut row = ColumnReader::over(row);
        remove(tx, app.chat(row.number()?), member(&mut row)?).await?;
        removed += 1;
    }
    Ok(removed)
}

async fn remove(tx: &mut Tx, chat: ChatKey, member: Member) -> Result<()> {
    let sql = format!("DELETE FROM members WHERE {MEMBER_KEY}");
    tx.run(sql, (chat, &member.user)).await?;
    add_to_counts(tx, &[(chat, -1)]).await?;
    let bytes = Member::text_bytes(&member.user);
    write_ledger(
        tx,
        &[LedgerEntry::of_bytes(CountKey::MessagesOf(chat), bytes, 0)],
    )
    .await?;
    log_change(tx, ChangeKind::Deleted, chat, member, false)
        .await
        .map(drop)
}

/// The number of the last stored message up to `through`; 0 if no such message is stored.
async fn last_message(tx: &mut Tx, chat: ChatKey, through: u64) -> Result<u64> {
    let row = tx
        .fetch_optional(SELECT_LAST_MESSAGE, (chat, through))
        .await?;
    row.map_or(Ok(0), |row| ColumnReader::over(&row).count())
}

/// Fails if one of these users cannot join another chat.
async fn check_chats_of_users(
    session: &mut Session,
    app: AppId,
    users: &[User],
    limits: MemberLimits,
    field: &'static str,
) -> Result<()> {
    for users in select_chunks(users) {
        let sql = format!(
            "SELECT user, COUNT(chat_number) FROM members{} WHERE app_id = ? AND user IN ({}) GROUP BY user",
            session.dialect().by_key,
            placeholders(users.len())
        );
        for row in &session.fetch_all(sql, (app, users)).await? {
            let mut row = ColumnReader::over(row);
            let (user, chats) = (row.user()?, row.count()?);
            if chats >= limits.chats_of_user {
                let problem = format!("'{}' is a member of {chats} chats already", user.as_str());
                let fix = "remove the user from one of them first; deleted chats count for 8 days";
                return Err(Error::invalid(field, InvalidValue::new(problem, fix)));
            }
        }
    }
    Ok(())
}

/// Each member with its `since`.
pub(super) async fn insert_members(tx: &mut Tx, members: &[(ChatKey, &Member, i64)]) -> Result<()> {
    let rows = members.iter().map(|(chat, member, since)| {
        let Member {
            user,
            role,
            read_through,
            muted,
        } = member;
        (chat, user, role, read_through, muted, since)
    });
    for chunk in insert_chunks(&Vec::from_iter(rows), |(_, user, ..)| {
        60 + user.as_str().len()
    }) {
        let columns = [
            "app_id",
            "chat_number",
            "user",
            "role",
            "read_through",
            "muted",
            "since",
        ];
        tx.run(insert("members", &columns, chunk.len()), chunk)
            .await?;
    }
    Ok(())
}

/// Adds to the numbers of members of these chats, which are sorted. Without the ledger, because
/// each change of a member locks the log of its application anyway.
pub(super) async fn add_to_counts(tx: &mut Tx, added: &[(ChatKey, i64)]) -> Result<()> {
    let rows = added
        .iter()
        .map(|(chat, members)| (KIND_MEMBERS, chat, members, 0_i64));
    for chunk in insert_chunks(&Vec::from_iter(rows), |_| 40) {
        let sql = add_to_counts_sql(tx, chunk.len());
        tx.run(sql, chunk).await?;
    }
    Ok(())
}

/// Returns its position.
async fn log_change(
    tx: &mut Tx,
    kind: ChangeKind,
    chat: ChatKey,
    member: Member,
    is_private: bool,
) -> Result<i64> {
    let Member {
        user,
        role,
        muted,
        read_through: _,
    } = member;
    let change = Change {
        kind,
        chat: chat.number,
        subject: Subject::Member(ChangedMember {
            user,
            role,
            muted,
            is_private,
        }),
    };
    let ends = log_changes(tx, &[(chat.app, vec![change])].into()).await?;
    Ok(ends[&chat.app])
}
