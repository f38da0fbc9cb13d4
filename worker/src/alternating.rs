//! Takes deliveries in turn from a queue and from its queue for bulk work.

use crate::batch::bytes;
use async_trait::async_trait;
use ports::{Deliveries, Delivery};

/// While both have deliveries, each gets half of the bytes. Otherwise one gets all.
pub(crate) struct AlternatingDeliveries {
    /// The queue for bulk work is the second one.
    queues: [Box<dyn Deliveries>; 2],
    /// The bytes of each since the other one was last found empty.
    taken: [usize; 2],
}

impl AlternatingDeliveries {
    pub(crate) fn new(regular: Box<dyn Deliveries>, bulk: Box<dyn Deliveries>) -> Self {
        Self {
            queues: [regular, bulk],
            taken: [0; 2],
        }
    }
}

#[async_trait]
impl Deliveries for AlternatingDeliveries {
    async fn next(&mut self) -> Option<Delivery> {
        let turn = usize::from(self.taken[1] < self.taken[0]);
        let [first, second] = self.queues.get_disjoint_mut([turn, 1 - turn]).ok()?;
        tokio::select! {
            biased;
            Some(delivery) = first.next() => {
                self.taken[turn] += bytes(&delivery).max(1);
                Some(delivery)
            }
            Some(delivery) = second.next() => {
                self.taken = [0; 2];
                Some(delivery)
            }
            else => None,
        }
    }

    async fn cancel(&mut self) {
        let [regular, bulk] = &mut self.queues;
        tokio::join!(regular.cancel(), bulk.cancel());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::tests::waiting;

    #[tokio::test]
    async fn both_queues_get_equal_bytes_until_one_is_empty() {
        let mut both = AlternatingDeliveries::new(waiting(&[10; 7]), waiting(&[30; 4]));
        let mut taken = Vec::new();
        while let Some(delivery) = both.next().await {
            taken.push(bytes(&delivery));
        }
        assert_eq!(taken, [10, 30, 10, 10, 10, 30, 10, 10, 10, 30, 30]);
    }
}
