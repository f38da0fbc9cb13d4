//! Stores the read positions of concurrent requests in one transaction. All members of a chat may
//! report the same message at once.

use super::Backend;
use super::pool::Connections;
use model::error::{Error, Result};
use model::{ChatKey, Number, User};
use ports::retry::retry_conflicts;

pub(super) struct ReadPosition {
    pub(super) chat: ChatKey,
    pub(super) user: User,
    pub(super) through: Number,
}

/// Returns for each position whether it has risen.
pub(super) async fn raise(
    backend: Backend,
    connections: Connections,
    positions: Vec<ReadPosition>,
) -> Vec<Result<bool>> {
    // Rows are locked in the order of their key, so that two batches cannot deadlock.
    let mut in_order: Vec<_> = positions.iter().enumerate().collect();
    in_order.sort_by_key(|(_, it)| (it.chat.app, it.user.as_str(), it.chat.number));
    let attempt = || {
        backend.write(&connections, async |tx| {
            let mut has_risen = vec![false; positions.len()];
            for (place, it) in &in_order {
                // A maximum: it does not matter in which order concurrent requests arrive.
                let sql = "UPDATE members SET read_through = ? \
                           WHERE app_id = ? AND chat_number = ? AND user = ? AND read_through < ?";
                has_risen[*place] = tx
                    .run(sql, (it.through, it.chat, &it.user, it.through))
                    .await?
                    > 0;
            }
            Ok(has_risen)
        })
    };
    let error = match retry_conflicts(attempt).await {
        Ok(has_risen) => return has_risen.into_iter().map(Ok).collect(),
        Err(Error::Conflict) => Error::Busy("other writers keep changing these members".into()),
        Err(error) => error,
    };
    positions
        .iter()
        .map(|_| Err(error.copy_for_another_caller()))
        .collect()
}
