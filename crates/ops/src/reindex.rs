//! Rebuilds the search index beside the one in use, and fills an index that was lost.
//!
//! Some time after the new index was created, every process writes to both. Only then are the
//! existing rows copied. They carry versions, so it does not matter whether a copy or a newer write
//! comes first. The new index is put into use only after an audit has found it equal to the store.
//! A rebuild saves no state: when it is started again, it finds the index that is being built and
//! skips the chats that are already equal.

use crate::index::{self, IndexAudit, RepairReport};
use model::Millis;
use model::error::{Error, Result};
use ports::{GlobalReader, NewIndex, Rebuild, Search};
use std::time::Duration;

/// How often rows are copied and audited before the rebuild fails.
const MAX_ROUNDS: u32 = 3;

/// The progress of a rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    pub step: Step,
    /// Messages processed in this step so far.
    pub messages: u64,
    /// The expected total, which is the size of the index in use; 0 when that one is missing or
    /// empty.
    pub of: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Waiting until every process writes to both indices.
    Waiting(Duration),
    Copying,
    /// Comparing the new index with the store.
    Verifying,
}

/// The result of a rebuild.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rebuilt {
    /// The index that is in use now.
    pub name: String,
    pub chats: u64,
    pub messages: u64,
    pub rows_written: u64,
}

/// Builds a new index that equals the store and puts it into use. After an error, the next call
/// continues where this one stopped. `Busy` when the new index still differs from the store after
/// all rounds, `Conflict` when another process has finished or removed it. `timeout` is passed to
/// the audit: `index::INDEXING_TIMEOUT`, except in tests.
pub async fn rebuild(
    global_reader: &dyn GlobalReader,
    rebuild: &dyn Rebuild,
    timeout: Duration,
    now: Millis,
    progress: &mut (dyn FnMut(Progress) + Send),
) -> Result<Rebuilt> {
    rebuild.sweep(now).await?;
    let of = rebuild.size().await?;
    let mut report = |step, messages| progress(Progress { step, messages, of });
    let NewIndex { name, search } = rebuild.begin().await?;
    let delay = rebuild.dual_write_delay();
    report(Step::Waiting(delay), 0);
    tokio::time::sleep(delay).await;
    let mut rows_written = 0;
    let mut differing = 0;
    for _ in 0..MAX_ROUNDS {
        let mut copying = |compared: RepairReport| report(Step::Copying, compared.messages);
        let copied = index::repair_with_progress(global_reader, &*search, &mut copying).await?;
        rows_written += copied.rows_written;
        let mut verifying = |audited: &IndexAudit| report(Step::Verifying, audited.messages);
        let audited = index::audit(timeout, global_reader, &*search, &mut verifying).await?;
        if audited.differing == 0 {
            rebuild.finish(&name).await?;
            return Ok(Rebuilt {
                name,
                chats: audited.chats,
                messages: audited.messages,
                rows_written,
            });
        }
        differing = audited.differing;
    }
    Err(Error::Busy(format!(
        "the new index {name} still differs from the store in {differing} chats; start again"
    )))
}

/// Fills the index in use if it was created empty and not filled since, as after the first start or
/// after the index was deleted. `None` when there was nothing to do. May run in several processes
/// at once.
pub async fn fill(
    global_reader: &dyn GlobalReader,
    search: &dyn Search,
    rebuild: &dyn Rebuild,
) -> Result<Option<RepairReport>> {
    let Some(name) = rebuild.unfilled().await? else {
        return Ok(None);
    };
    let compared = index::repair(global_reader, search).await?;
    rebuild.mark_filled(&name).await?;
    Ok(Some(compared))
}
