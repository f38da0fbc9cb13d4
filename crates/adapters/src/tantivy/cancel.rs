//! Ends a search early. A phrase can take milliseconds for each long message, and tantivy has no
//! timeout.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tantivy::query::{EmptyScorer, EnableScoring, Explanation, Query, Scorer, Weight};
use tantivy::{DocId, DocSet, Result, Score, SeekDangerResult, SegmentReader, TERMINATED};

/// Clones share the flag. Once it is set, the results of the search are wrong.
#[derive(Clone, Debug, Default)]
pub(super) struct Cancelled(Arc<AtomicBool>);

/// Sets the flag when it is dropped.
#[derive(Default)]
pub(super) struct CancelOnDrop(pub(super) Cancelled);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.0.store(true, Ordering::Relaxed);
    }
}

impl Cancelled {
    /// The same query, which matches nothing more once the flag is set.
    pub(super) fn ends(&self, query: impl Query + Clone) -> Box<dyn Query> {
        Box::new(Cancellable(query, self.clone()))
    }

    fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Clone, Debug)]
struct Cancellable<T>(T, Cancelled);

impl<Q: Query + Clone> Query for Cancellable<Q> {
    fn weight(&self, scoring: EnableScoring<'_>) -> Result<Box<dyn Weight>> {
        Ok(Box::new(Cancellable(
            self.0.weight(scoring)?,
            self.1.clone(),
        )))
    }
}

impl Weight for Cancellable<Box<dyn Weight>> {
    fn scorer(&self, segment: &SegmentReader, boost: Score) -> Result<Box<dyn Scorer>> {
        if self.1.is_set() {
            return Ok(Box::new(EmptyScorer));
        }
        let (first, inner) = self.0.scorer_danger(segment, 0, boost)?;
        let mut scorer = CancellableScorer {
            inner,
            cancelled: self.1.clone(),
            doc: 0,
        };
        if let SeekDangerResult::SeekLowerBound(next) = first {
            scorer.find_from(next);
        }
        Ok(Box::new(scorer))
    }

    fn explain(&self, segment: &SegmentReader, doc: DocId) -> Result<Explanation> {
        self.0.explain(segment, doc)
    }
}

struct CancellableScorer {
    inner: Box<dyn Scorer>,
    cancelled: Cancelled,
    doc: DocId,
}

impl CancellableScorer {
    /// Unlike `seek`, `seek_danger` returns after each document that it has examined.
    fn find_from(&mut self, target: DocId) -> DocId {
        self.doc = target;
        while self.doc < TERMINATED && !self.cancelled.is_set() {
            match self.inner.seek_danger(self.doc) {
                SeekDangerResult::Found => return self.doc,
                SeekDangerResult::SeekLowerBound(next) => self.doc = next,
            }
        }
        self.doc = TERMINATED;
        TERMINATED
    }
}

impl DocSet for CancellableScorer {
    fn advance(&mut self) -> DocId {
        self.find_from(self.doc + 1)
    }

    fn seek(&mut self, target: DocId) -> DocId {
        if target <= self.doc {
            self.doc
        } else {
            self.find_from(target)
        }
    }

    fn doc(&self) -> DocId {
        self.doc
    }

    fn size_hint(&self) -> u32 {
        self.inner.size_hint()
    }

    fn cost(&self) -> u64 {
        self.inner.cost()
    }
}

impl Scorer for CancellableScorer {
    fn score(&mut self) -> Score {
        self.inner.score()
    }
}
