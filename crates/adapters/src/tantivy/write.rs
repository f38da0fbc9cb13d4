//! Writes and removes documents. The order in which writes arrive does not matter.
//!
//! tantivy has no versions of documents, so the stored version is looked up before each write. That
//! is safe because there is only one writer, and everything it wrote before is committed and
//! visible to the lookup.

use super::schema::{Fields, ORDER};
use model::Uid;
use ports::IndexWrite;
use std::collections::HashMap;
use std::ops::DerefMut;
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy};
use tantivy::schema::IndexRecordOption;
use tantivy::{DocSet, Index, IndexReader, IndexWriter, Searcher, SegmentMeta, TERMINATED};

/// The minimum that tantivy accepts. It is used only while a batch is written.
const MEMORY_BYTES: usize = 15_000_000;
/// A higher value would make queries slower, a lower one writing, because merging is most of its
/// cost.
const SEGMENTS_PER_MERGE: usize = 8;
/// Segments with fewer documents than this count as equally large when segments to merge are
/// chosen.
const SMALL_SEGMENT: u32 = 2_000;
/// A segment with a larger share of deleted documents than this is rewritten.
const DELETED_RATIO: f32 = 0.3;

pub(super) struct Writer {
    index: Index,
    writer: Option<IndexWriter>,
}

impl Writer {
    pub(super) fn new(index: Index) -> Self {
        Self {
            index,
            writer: None,
        }
    }

    /// Discards what was not committed.
    pub(super) fn reset(&mut self) {
        self.writer = None;
    }

    /// Waits for running merges, makes their results visible, and releases memory and threads. The
    /// next write starts the writer again.
    pub(super) fn close(&mut self, reader: &IndexReader) {
        let merged = self
            .writer
            .take()
            .map_or(Ok(()), IndexWriter::wait_merging_threads);
        if let Err(error) = merged.and_then(|()| reader.reload()) {
            tracing::warn!(%error, "the merges of the search index failed");
        }
    }

    /// Commits all writes and makes them visible, or none of them.
    pub(super) fn write(
        &mut self,
        reader: &IndexReader,
        fields: &Fields,
        writes: &[IndexWrite],
    ) -> tantivy::Result<()> {
        let written = self.commit(reader, fields, writes);
        if written.is_err() {
            // After an error in one of its threads, a tantivy writer refuses all further
            // operations.
            self.writer = None;
        }
        written
    }

    fn commit(
        &mut self,
        reader: &IndexReader,
        fields: &Fields,
        writes: &[IndexWrite],
    ) -> tantivy::Result<()> {
        if self.writer.is_none() {
            // An earlier commit may have succeeded although it returned an error.
            reader.reload()?;
        }
        let latest = latest(writes);
        let stored = stored_orders(&reader.searcher(), fields, &latest)?;
        let newer: Vec<&IndexWrite> = latest
            .into_iter()
            .filter(|write| {
                let stored = stored.get(&write.entry().uid);
                match write {
                    IndexWrite::Forget(_) => stored.is_some(),
                    _ => stored.is_none_or(|stored| *stored <= write.stored_order()),
                }
            })
            .collect();
        if newer.is_empty() {
            return Ok(());
        }
        let writer = self.writer()?;
        for write in newer {
            let uid = write.entry().uid;
            if stored.contains_key(&uid) {
                writer.delete_term(fields.uid(uid));
            }
            if !matches!(write, IndexWrite::Forget(_)) {
                writer.add_document(fields.document(write))?;
            }
        }
        writer.commit()?;
        reader.reload()
    }

    fn writer(&mut self) -> tantivy::Result<&mut IndexWriter> {
        if self.writer.is_none() {
            let options = IndexWriterOptions::builder()
                .memory_budget_per_thread(MEMORY_BYTES)
                .num_worker_threads(1)
                .num_merge_threads(1)
                .build();
            let writer: IndexWriter = self.index.writer_with_options(options)?;
            let mut merging = LogMergePolicy::default();
            merging.set_min_num_segments(SEGMENTS_PER_MERGE);
            merging.set_min_layer_size(SMALL_SEGMENT);
            merging.set_del_docs_ratio_before_merge(DELETED_RATIO);
            writer.set_merge_policy(Box::new(merging));
            self.writer = Some(writer);
        }
        Ok(self.writer.as_mut().expect("it was just put there"))
    }
}

/// Rewrites each segment that has deleted documents, and removes the old files. Writes go on
/// meanwhile.
pub(super) fn expunge<W: DerefMut<Target = Writer>>(
    lock: impl Fn() -> W,
    reader: &IndexReader,
) -> tantivy::Result<()> {
    // Ids only, because a segment's files stay as long as its description does.
    let with_deletes = || -> tantivy::Result<Vec<_>> {
        let segments = lock().index.searchable_segment_metas()?.into_iter();
        Ok(segments
            .filter(SegmentMeta::has_deletes)
            .map(|segment| segment.id())
            .collect())
    };
    // Another merge may replace a segment first, and has its deleted documents if it began earlier.
    for _ in 0..2 {
        let mut was_replaced = false;
        for segment in with_deletes()? {
            let merging = lock().writer()?.merge(&[segment]);
            match merging.wait() {
                Ok(_) => {}
                Err(error) if with_deletes()?.contains(&segment) => return Err(error),
                Err(_) => was_replaced = true,
            }
        }
        if !was_replaced {
            break;
        }
    }
    reader.reload()?;
    let mut writer = lock();
    writer.writer()?.garbage_collect_files().wait()?;
    writer.close(reader);
    Ok(())
}

/// For each uid the last write with the highest order. The writes keep their sequence.
fn latest(writes: &[IndexWrite]) -> Vec<&IndexWrite> {
    let mut latest: HashMap<Uid, usize> = HashMap::new();
    for (index, write) in writes.iter().enumerate() {
        let kept = latest.entry(write.entry().uid).or_insert(index);
        if write.stored_order() >= writes[*kept].stored_order() {
            *kept = index;
        }
    }
    let kept =
        |(index, write): &(usize, &IndexWrite)| latest.get(&write.entry().uid) == Some(index);
    writes
        .iter()
        .enumerate()
        .filter(kept)
        .map(|(_, write)| write)
        .collect()
}

/// The order stored in the index for each uid in `writes`, including tombstones.
fn stored_orders(
    searcher: &Searcher,
    fields: &Fields,
    writes: &[&IndexWrite],
) -> tantivy::Result<HashMap<Uid, u64>> {
    let mut stored = HashMap::new();
    for segment in searcher.segment_readers() {
        let uids = segment.inverted_index(fields.uid)?;
        let orders = segment.fast_fields().u64(ORDER)?;
        for write in writes {
            let uid = write.entry().uid;
            let Some(mut documents) =
                uids.read_postings(&fields.uid(uid), IndexRecordOption::Basic)?
            else {
                continue;
            };
            while documents.doc() != TERMINATED {
                if !segment.is_deleted(documents.doc()) {
                    stored.extend(orders.first(documents.doc()).map(|order| (uid, order)));
                }
                documents.advance();
            }
        }
    }
    Ok(stored)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AppId, Number};
    use ports::IndexEntry;

    fn removal(uid: u8, version: u64) -> IndexWrite {
        let number = Number::new(1).unwrap();
        let key = AppId::from_stored(1).chat(number).message(number);
        IndexWrite::Remove(IndexEntry {
            key,
            uid: Uid::from_digest([uid; 16]),
            version,
        })
    }

    #[test]
    fn a_closed_or_reset_writer_still_ignores_older_versions() {
        let dir = tempfile::tempdir().unwrap();
        let (fields, schema) = Fields::new();
        let index = Index::create_in_dir(dir.path(), schema).unwrap();
        let reader = index
            .reader_builder()
            .reload_policy(tantivy::ReloadPolicy::Manual)
            .try_into()
            .unwrap();
        let mut writer = Writer::new(index);
        let mut stored_after = |version, end: fn(&mut Writer, &IndexReader)| {
            let write = removal(1, version);
            writer
                .write(&reader, &fields, std::slice::from_ref(&write))
                .unwrap();
            end(&mut writer, &reader);
            let searcher = reader.searcher();
            assert_eq!(searcher.num_docs(), 1);
            stored_orders(&searcher, &fields, &[&write]).unwrap()[&write.entry().uid] >> 1
        };
        assert_eq!(stored_after(2, Writer::close), 2);
        assert_eq!(stored_after(1, |writer, _| writer.reset()), 2);
        assert_eq!(stored_after(3, Writer::close), 3);
        assert_eq!(stored_after(2, Writer::close), 3);
    }

    #[test]
    fn the_highest_version_of_each_uid_in_a_batch_is_written() {
        let writes = [removal(1, 2), removal(2, 1), removal(1, 3), removal(1, 1)];
        assert_eq!(latest(&writes), [&writes[1], &writes[2]]);
    }
}
