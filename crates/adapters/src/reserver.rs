//! Reserves blocks of numbers for all callers. Requests that arrive during a transaction share the
//! next one.

use crate::batcher::Batcher;
use model::error::{Error, Result};
use ports::retry::retry;
use ports::{Block, BlockRequest, Sequences};
use std::sync::Arc;

pub(crate) struct Reserver(Batcher<BlockRequest, Result<Block>>);

impl Reserver {
    pub(crate) fn new(sequences: Arc<dyn Sequences>) -> Self {
        Self(Batcher::new(move |requests| {
            reserve_all(sequences.clone(), requests)
        }))
    }

    /// If the caller stops waiting, the block is a gap, which the next reservation marks.
    pub(crate) async fn reserve(&self, request: BlockRequest) -> Result<Block> {
        let block = self.0.submit(request, 0).await;
        block.unwrap_or_else(|| Err(Error::internal("numbers could not be reserved")))
    }
}

/// Returns a block for each request, in their order.
async fn reserve_all(
    sequences: Arc<dyn Sequences>,
    requests: Vec<BlockRequest>,
) -> Vec<Result<Block>> {
    match retry(|| sequences.reserve(&requests)).await {
        Ok(blocks) => blocks.into_iter().map(Ok).collect(),
        Err(error) => {
            let unavailable = |_| Err(Error::unavailable("numbers", error.to_string()));
            requests.iter().map(unavailable).collect()
        }
    }
}
