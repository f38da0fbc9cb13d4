//! `Sequences`: blocks of numbers, jump marks, and the numbers to which keys of chats are bound.

use super::applications::check_application;
use super::decode::{ColumnReader, damaged, scope_columns, stored_request};
use super::keys::{EXTERNAL_KEY, SCOPE_KEY};
use super::restore::Restores;
use super::rows::CHAT_COLUMNS;
use super::statement::insert;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::rows::ChatRow;
use model::{AppId, ExternalKey, Fingerprint, InvalidValue, Number, Scope, TenantId, Uid, clock};
use ports::{Block, BlockRequest, Sequences, StoredRequest, UnusedNumbers};
use std::collections::BTreeMap;

#[async_trait]
impl Sequences for SqlStore {
    async fn reserve(&self, requests: &[BlockRequest]) -> Result<Vec<Block>> {
        let commit = self.new_commit();
        let reserve = async |tx: &mut Tx| {
            let blocks = reserve_all(tx, requests).await?;
            if let Some(commit) = commit {
                let apps = requests.iter().map(|request| request.scope.app());
                tx.record_commit(commit, apps).await?;
            }
            Ok(blocks)
        };
        let blocks = self.write(reserve).await?;
        if let Some(commit) = commit {
            let ends = requests.iter().zip(&blocks);
            self.journal_reservation(
                commit,
                ends.map(|(one, block)| (one.scope, block.hi)).collect(),
            );
        }
        Ok(blocks)
    }

    async fn high(&self, scope: Scope) -> Result<u64> {
        let sql = format!("SELECT hi FROM sequences WHERE {SCOPE_KEY}");
        let row = self.fetch_optional(sql, scope).await?;
        row.map_or(Ok(0), |row| ColumnReader::over(&row).count())
    }

    async fn give_back(&self, unused: &[UnusedNumbers]) -> Result<()> {
        self.write(async |tx| give_back_all(tx, unused).await).await
    }

    async fn bind_chat(
        &self,
        tenant: TenantId,
        uid: Uid,
        number: Number,
        fingerprint: Fingerprint,
    ) -> Result<StoredRequest> {
        self.write(async |tx| bind_chat(tx, tenant, uid, number, fingerprint).await)
            .await
    }

    async fn bind_external_key(
        &self,
        tenant: TenantId,
        key: &ExternalKey,
        number: Number,
    ) -> Result<Number> {
        self.write(async |tx| bind_external_key(tx, tenant, key, number).await)
            .await
    }
}

/// Reserves in the order of the scopes, so that concurrent reservations do not deadlock. The blocks
/// are returned in the order of `requests`.
async fn reserve_all(tx: &mut Tx, requests: &[BlockRequest]) -> Result<Vec<Block>> {
    let mut in_order: Vec<usize> = (0..requests.len()).collect();
    in_order.sort_by_key(|index| scope_columns(requests[*index].scope));
    let mut blocks = vec![Block { lo: 0, hi: 0 }; requests.len()];
    let mut previous: Option<(AppId, Restores)> = None;
    for index in in_order {
        let request = &requests[index];
        let app = request.scope.app();
        let restores = match previous {
            Some((same, restores)) if same == app => restores,
            _ => Restores::read(tx, app).await?,
        };
        previous = Some((app, restores));
        let block =
            raise_sequence(tx, restores, request.scope, request.at_least, request.size).await?;
        if block.lo != 0 && request.expected_lo != Some(block.lo) {
            mark_jump(tx, request.scope, block.lo).await?;
        }
        blocks[index] = block;
    }
    Ok(blocks)
}

/// Raises each sequence to at least this number. It also makes the jumps of restores.
pub(super) async fn restore(tx: &mut Tx, ends: &BTreeMap<Scope, u64>) -> Result<()> {
    let empty_block = |(scope, end): (&Scope, &u64)| BlockRequest {
        scope: *scope,
        size: 0,
        expected_lo: None,
        at_least: *end,
    };
    let requests: Vec<_> = ends.iter().map(empty_block).collect();
    reserve_all(tx, &requests).await.map(drop)
}

/// Takes the next number of a scope without reserving a block.
pub(super) async fn next_number(tx: &mut Tx, scope: Scope) -> Result<Number> {
    let restores = Restores::read(tx, scope.app()).await?;
    let block = raise_sequence(tx, restores, scope, 0, 1).await?;
    Number::new(block.hi).ok_or_else(|| damaged("a sequence beyond 2^53-1"))
}

/// Lets a sequence jump for the restores since its last use, and to `at_least`. Then takes the next
/// `size` numbers.
async fn raise_sequence(
    tx: &mut Tx,
    restores: Restores,
    scope: Scope,
    at_least: u64,
    size: u32,
) -> Result<Block> {
    let sql = format!(
        "SELECT hi, raised FROM sequences WHERE {SCOPE_KEY}{}",
        tx.dialect().lock
    );
    let row = tx.fetch_optional(sql, scope).await?;
    let (end, jump, raised) = match &row {
        Some(row) => {
            let mut row = ColumnReader::over(row);
            let (end, applied) = (row.count()?, row.count()?);
            // A transaction that held the lock may have applied a newer restore.
            let raised = restores.raised.max(applied);
            (end, raised - applied, raised)
        }
        None => (0, restores.start_of(tx, scope).await?, restores.raised),
    };
    let lo = (end + jump).max(at_least);
    let hi = lo + u64::from(size);
    if hi > Number::MAX.get() {
        return Err(Error::invalid(
            "scope",
            InvalidValue::new("all 2^53-1 numbers are used", "start another chat"),
        ));
    }
    let sql = match row {
        Some(_) => format!("UPDATE sequences SET hi = ?, raised = ? WHERE {SCOPE_KEY}"),
        None => insert(
            "sequences",
            &["hi", "raised", "app_id", "kind", "chat_number"],
            1,
        ),
    };
    tx.run(sql, (hi, raised, scope)).await?;
    if lo > end {
        mark_jump(tx, scope, lo).await?;
    }
    Ok(Block { lo, hi })
}

async fn mark_jump(tx: &mut Tx, scope: Scope, at: u64) -> Result<()> {
    // This transaction has locked the sequence of the scope, so no other one can mark the same
    // jump.
    let sql = format!("SELECT at FROM number_jumps WHERE {SCOPE_KEY} AND at = ?");
    if tx.fetch_optional(sql, (scope, at)).await?.is_none() {
        tx.run(
            insert("number_jumps", &["app_id", "kind", "chat_number", "at"], 1),
            (scope, at),
        )
        .await?;
    }
    Ok(())
}

async fn give_back_all(tx: &mut Tx, unused: &[UnusedNumbers]) -> Result<()> {
    for UnusedNumbers {
        scope,
        last,
        block_end,
    } in unused
    {
        let sql = format!("UPDATE sequences SET hi = ? WHERE {SCOPE_KEY} AND hi = ?");
        tx.run(sql, (last, scope, block_end)).await?;
    }
    Ok(())
}

async fn bind_chat(
    tx: &mut Tx,
    tenant: TenantId,
    uid: Uid,
    number: Number,
    fingerprint: Fingerprint,
) -> Result<StoredRequest> {
    // No lock is needed: a binding never changes, and if two transactions bind the same uid, one of
    // them fails with `Conflict`.
    let sql = "SELECT number, number, fingerprint FROM chat_keys WHERE uid = ? AND app_id = ?";
    let bound = tx.fetch_optional(sql, (uid, tenant)).await?;
    if let Some(row) = bound {
        return stored_request(&mut ColumnReader::over(&row));
    }
    let sql = insert("chat_keys", &["uid", "app_id", "number", "fingerprint"], 1);
    tx.run(sql, (uid, tenant, number, fingerprint)).await?;
    Ok(StoredRequest {
        chat: number,
        number,
        fingerprint: Some(fingerprint),
    })
}

async fn bind_external_key(
    tx: &mut Tx,
    tenant: TenantId,
    key: &ExternalKey,
    number: Number,
) -> Result<Number> {
    check_application(tx, tenant).await?;
    // If two transactions bind the same key, one of them fails with `Conflict`.
    let sql = format!("SELECT number FROM chats WHERE {EXTERNAL_KEY}");
    if let Some(row) = tx.fetch_optional(sql, (tenant, key)).await? {
        return ColumnReader::over(&row).number();
    }
    let stub = ChatRow {
        external_key: Some(key.clone()),
        ..ChatRow::stub(tenant.app().chat(number), clock::now())
    };
    tx.run(insert("chats", &CHAT_COLUMNS, 1), stub).await?;
    Ok(number)
}
