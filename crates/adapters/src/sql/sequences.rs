//! `Sequences`: blocks of numbers, jump marks, and the numbers that keyed chat creates are bound
//! to.

use super::decode::{ColumnReader, damaged, stored_request};
use super::restore::lost_numbers;
use super::statement::insert;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::{Fingerprint, InvalidValue, Number, Scope, TenantId, Uid};
use ports::{Block, BlockRequest, Sequences, StoredRequest, UnusedNumbers};
use sqlx::any::AnyRow;

#[async_trait]
impl Sequences for SqlStore {
    async fn reserve(&self, requests: &[BlockRequest]) -> Result<Vec<Block>> {
        self.write(async |tx| reserve_all(tx, requests).await).await
    }

    async fn high(&self, scope: Scope) -> Result<u64> {
        let sql = "SELECT hi FROM sequences WHERE scope = ?";
        let row = self.fetch_optional(sql, scope).await?;
        if let Some(row) = row {
            return ColumnReader::over(&row).count();
        }
        let (sql, values) = lost_numbers(scope);
        read_lost_numbers(self.fetch_optional(sql, values).await?)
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
}

/// Reserves in the order of the scopes, so that concurrent reservations do not deadlock. The blocks
/// are returned in the order of `requests`.
async fn reserve_all(tx: &mut Tx, requests: &[BlockRequest]) -> Result<Vec<Block>> {
    let mut in_order: Vec<usize> = (0..requests.len()).collect();
    in_order.sort_by_key(|index| requests[*index].scope.key());
    let mut blocks = vec![Block { lo: 0, hi: 0 }; requests.len()];
    for index in in_order {
        blocks[index] = reserve(tx, &requests[index]).await?;
    }
    Ok(blocks)
}

async fn reserve(tx: &mut Tx, request: &BlockRequest) -> Result<Block> {
    let (lo, hi) = raise_sequence(tx, request.scope, request.at_least, request.size).await?;
    if lo != 0 && request.expected_lo != Some(lo) {
        mark_jump(tx, request.scope, lo).await?;
    }
    Ok(Block { lo, hi })
}

/// Takes the next number of a scope without reserving a block, so no jump is marked either.
pub(super) async fn next_number(tx: &mut Tx, scope: Scope) -> Result<Number> {
    let (_, hi) = raise_sequence(tx, scope, 0, 1).await?;
    Number::new(hi).ok_or_else(|| damaged("a sequence beyond 2^53-1"))
}

/// Raises a sequence to `at_least`, and then `by` more. Returns its end before and after that step.
async fn raise_sequence(tx: &mut Tx, scope: Scope, at_least: u64, by: u32) -> Result<(u64, u64)> {
    let sql = format!(
        "SELECT hi FROM sequences WHERE scope = ?{}",
        tx.dialect().lock
    );
    let row = tx.fetch_optional(sql, scope).await?;
    let is_new = row.is_none();
    let lo = match row {
        Some(row) => ColumnReader::over(&row).count()?,
        None => {
            let (sql, values) = lost_numbers(scope);
            read_lost_numbers(tx.fetch_optional(sql, values).await?)?
        }
    };
    let lo = lo.max(at_least);
    let hi = lo + u64::from(by);
    if hi > Number::MAX.get() {
        return Err(Error::invalid(
            "scope",
            InvalidValue::new("all 2^53-1 numbers are used", "start another chat"),
        ));
    }
    if is_new {
        let sql = insert("sequences", &["scope", "hi"], 1);
        tx.run(sql, (scope, hi)).await?;
    } else {
        let sql = "UPDATE sequences SET hi = ? WHERE scope = ?";
        tx.run(sql, (hi, scope)).await?;
    }
    Ok((lo, hi))
}

fn read_lost_numbers(row: Option<AnyRow>) -> Result<u64> {
    let numbers = row.map(|row| ColumnReader::over(&row).get::<Option<i64>>());
    let numbers = numbers.transpose()?.flatten().unwrap_or(0);
    u64::try_from(numbers).map_err(Error::internal)
}

async fn mark_jump(tx: &mut Tx, scope: Scope, at: u64) -> Result<()> {
    // This transaction has locked the sequence of the scope, so no other one can mark the same
    // jump.
    let sql = "SELECT at FROM number_jumps WHERE scope = ? AND at = ?";
    if tx.fetch_optional(sql, (scope, at)).await?.is_none() {
        tx.run(insert("number_jumps", &["scope", "at"], 1), (scope, at))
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
        let sql = "UPDATE sequences SET hi = ? WHERE scope = ? AND hi = ?";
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
        fingerprint,
    })
}
