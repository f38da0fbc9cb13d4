//! Hash tags, which put keys on the same node of a cluster, and batches that respect them.
//!
//! All keys of a script must have the same tag. There are only a few tags, so that concurrent
//! requests still share calls.

use super::RedisServer;
use super::topology::checksum;
use crate::batcher::Batcher;
use model::Scope;
use std::fmt::{self, Display};
use std::sync::Arc;

/// Not a setting: processes that disagree on it would use different records for the same chat.
const TAGS: u16 = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Tag(u16);

impl Tag {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        (0..TAGS).map(Self)
    }

    /// The id of the application modulo 64.
    pub(super) fn of_scope(scope: Scope) -> Self {
        let rest = scope.app().get().rem_euclid(TAGS.into());
        Self(u16::try_from(rest).expect("a remainder is below its divisor"))
    }

    /// For keys whose application is not known.
    pub(super) fn of_name(name: &str) -> Self {
        Self(checksum(name) % TAGS)
    }
}

impl Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.0)
    }
}

/// A `Batcher` for each tag, so that a shard that hangs does not delay the others. Without shards,
/// all requests share one. Clones share the batches.
pub(super) struct TagBatcher<Q, R> {
    server: RedisServer,
    unsharded: Batcher<Q, R>,
    by_tag: Arc<[Batcher<Q, R>]>,
}

impl<Q, R> Clone for TagBatcher<Q, R> {
    fn clone(&self) -> Self {
        Self {
            server: self.server.clone(),
            unsharded: self.unsharded.clone(),
            by_tag: self.by_tag.clone(),
        }
    }
}

impl<Q: Send + 'static, R: Send + 'static> TagBatcher<Q, R> {
    pub(super) fn new<F>(
        server: RedisServer,
        process: impl Fn(Vec<Q>) -> F + Clone + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Vec<R>> + Send + 'static,
    {
        Self {
            server,
            by_tag: Tag::all().map(|_| Batcher::new(process.clone())).collect(),
            unsharded: Batcher::new(process),
        }
    }

    /// Like `Batcher::submit`. All keys of the request must have this tag.
    pub(super) async fn submit(&self, tag: Tag, request: Q) -> Option<R> {
        let batcher = if self.server.primaries.is_unsharded() {
            &self.unsharded
        } else {
            &self.by_tag[usize::from(tag.0)]
        };
        batcher.submit(request, 0).await
    }
}
