//! Removes the files that no message has, compares rows with bytes, and copies files.

use crate::budget::{none_if_zero, repeat_within};
use crate::gaps::GRACE_MS;
use futures::{StreamExt, TryStreamExt, stream};
use model::error::{Error, Result};
use model::{FileKey, Millis};
use ports::retry::retry;
use ports::{FileRows, FileStore, PART_BYTES, WorkerPorts};
use std::collections::BTreeMap;
use std::time::Duration;
use telemetry::metrics;

/// A file that is not sent with a message within this time is removed.
const UNUSED_MS: i64 = 24 * 60 * 60 * 1_000;
const FILES_PER_STEP: u32 = 100;
const CONCURRENT_REMOVALS: usize = 3;
const AUDIT_ROWS: u32 = 1_000;

/// Returns the number of files whose bytes were deleted.
pub async fn run_pass(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    let rows = &*ports.store;
    let Some(store) = ports.files.as_deref() else {
        return Ok(0);
    };
    free_bound_files(ports, now, budget).await?;
    let unused = || {
        none_if_zero(retry(|| {
            rows.remove_unused_files(FILES_PER_STEP, now.plus(-UNUSED_MS), now)
        }))
    };
    repeat_within(budget, unused).await?;
    // A backup that the journal can bring up to date may still have their messages.
    let keep = ports
        .journal
        .as_ref()
        .map_or(0, |it| it.journal.limits().max_age_seconds);
    let before = now.minus(Duration::from_secs(keep));
    repeat_within(budget, || none_if_zero(delete_bytes(rows, store, before))).await
}

/// Frees the files of messages that were never queued, by the rule that makes their numbers gaps.
async fn free_bound_files(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    // Without such a file, the broker is not asked.
    if !ports.store.has_bound_files(now.plus(-GRACE_MS)).await? {
        return Ok(0);
    }
    let backlog = ports.subscriber.backlog().await?;
    let before = backlog
        .oldest_accepted_at
        .unwrap_or(now)
        .min(now)
        .plus(-GRACE_MS);
    let except = &backlog.apps_with_dead_letters;
    repeat_within(budget, || {
        none_if_zero(retry(|| {
            ports
                .store
                .free_old_files(FILES_PER_STEP, before, except, now)
        }))
    })
    .await
}

async fn delete_bytes(rows: &dyn FileRows, store: &dyn FileStore, before: Millis) -> Result<u32> {
    let files = rows.removed_files(FILES_PER_STEP, before).await?;
    let count = u32::try_from(files.len()).expect("they are at most `FILES_PER_STEP`");
    let delete = |file| async move {
        store
            .remove(file)
            .await
            .inspect_err(|_| metrics::file_store_error())?;
        metrics::file_removed();
        retry(|| rows.forget_file(file)).await
    };
    stream::iter(files)
        .map(delete)
        .buffer_unordered(CONCURRENT_REMOVALS)
        .try_collect::<()>()
        .await?;
    Ok(count)
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileAudit {
    pub rows: u64,
    /// Rows whose bytes are missing, all or some.
    pub missing: Vec<FileKey>,
    /// Bytes without a row. A database that went back leaves them.
    pub orphans: Vec<FileKey>,
}

/// Reads rows and bytes side by side, and looks at each difference again, because both change.
pub async fn audit(rows: &dyn FileRows, store: &dyn FileStore) -> Result<FileAudit> {
    let (mut audit, mut stored, mut from) = (FileAudit::default(), store.list().peekable(), None);
    loop {
        let mut page = rows.file_sizes(from, AUDIT_ROWS + 1).await?;
        from = page.get(AUDIT_ROWS as usize).map(|(next, _)| *next);
        page.truncate(AUDIT_ROWS as usize);
        audit.rows += page.len() as u64;
        // The size by its row, and by the store.
        let mut sizes: BTreeMap<_, _> = page
            .into_iter()
            .map(|(file, size)| (file, (Some(size), 0)))
            .collect();
        let is_in_page = |item: &Result<(FileKey, u64)>| {
            item.as_ref()
                .map_or(true, |(file, _)| from.is_none_or(|next| *file < next))
        };
        while let Some(item) = std::pin::Pin::new(&mut stored).next_if(is_in_page).await {
            let (file, size) = item?;
            sizes.entry(file).or_default().1 += size;
        }
        for (file, _) in sizes
            .into_iter()
            .filter(|(_, (of_row, stored))| *of_row != Some(*stored) && *of_row != Some(0))
        {
            let before = size_by_row(rows, file).await?;
            let stored = store.size(file).await?;
            match size_by_row(rows, file).await? {
                after if after != before => {}
                None if stored > 0 && !audit.orphans.contains(&file) => audit.orphans.push(file),
                Some(size) if size > 0 && size != stored => audit.missing.push(file),
                _ => {}
            }
        }
        if from.is_none() {
            return Ok(audit);
        }
    }
}

async fn size_by_row(rows: &dyn FileRows, file: FileKey) -> Result<Option<u64>> {
    Ok(rows
        .file_sizes(Some(file), 1)
        .await?
        .pop()
        .filter(|(found, _)| *found == file)
        .map(|(_, size)| size))
}

/// Copies these files, which have these sizes. Returns those that `from` does not have.
pub async fn copy(
    files: &[(FileKey, u64)],
    from: &dyn FileStore,
    to: &dyn FileStore,
    progress: &mut (dyn FnMut(usize) + Send),
) -> Result<Vec<FileKey>> {
    let mut missing = Vec::new();
    for (done, &(file, size)) in files.iter().enumerate() {
        progress(done);
        for (part, start) in (0..).zip((0..size).step_by(PART_BYTES)) {
            let chunks = match from
                .get(file, start..size.min(start + PART_BYTES as u64))
                .await
            {
                Err(Error::NotFound) => {
                    to.remove(file).await?;
                    missing.push(file);
                    break;
                }
                chunks => chunks?.try_collect::<Vec<_>>().await?,
            };
            to.put(file, part, chunks.concat().into()).await?;
        }
    }
    Ok(missing)
}
