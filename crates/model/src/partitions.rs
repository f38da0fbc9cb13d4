//! Partitions: groups of applications that share queues and transactions.
//!
//! A transaction locks the logs of its applications until its commit. Two workers can therefore
//! store at the same time only if their batches have no application in common.

use crate::AppId;
use std::collections::BTreeMap;
use std::ops::Range;

/// The number of partitions: a power of two. So doubling it splits each partition in two, and a
/// partition lies within one shard of a database that has no more shards than this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partitions(u32);

impl Partitions {
    pub const ONE: Self = Self(1);
    pub const DEFAULT: Self = Self(8);
    pub const MAX: Self = Self(64);

    /// `None` unless `count` is a power of two up to `MAX`.
    pub fn new(count: u32) -> Option<Self> {
        (count.is_power_of_two() && count <= Self::MAX.0).then_some(Self(count))
    }

    pub const fn count(self) -> u32 {
        self.0
    }

    pub fn all(self) -> Range<u32> {
        0..self.0
    }

    /// The partition of an application: its id modulo the number of partitions.
    pub fn of(self, app: AppId) -> u32 {
        let rest = app.get().rem_euclid(self.0.into());
        u32::try_from(rest).expect("a remainder is below its divisor")
    }

    /// Groups items by the partition of their application. Each group keeps their order.
    pub fn split<T>(
        self,
        items: impl IntoIterator<Item = T>,
        app_of: impl Fn(&T) -> AppId,
    ) -> BTreeMap<u32, Vec<T>> {
        let mut groups: BTreeMap<u32, Vec<T>> = BTreeMap::new();
        for item in items {
            groups.entry(self.of(app_of(&item))).or_default().push(item);
        }
        groups
    }
}

impl AppId {
    /// An id like this one, in a partition that depends only on the idempotency key. Applications
    /// with the same key are then on the same shard, which can refuse the second one.
    #[must_use]
    pub fn for_idempotency_key(self, key: &str) -> Self {
        let count = i64::from(Partitions::MAX.0);
        let sum: i64 = key.bytes().map(i64::from).sum();
        Self::from_stored(self.get() - self.get() % count + sum % count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_powers_of_two_are_numbers_of_partitions() {
        let valid: Vec<u32> = (0..200).filter(|n| Partitions::new(*n).is_some()).collect();
        assert_eq!(valid, [1, 2, 4, 8, 16, 32, 64]);
    }

    #[test]
    fn items_are_grouped_by_the_id_of_their_application() {
        let groups = Partitions::DEFAULT.split([9, 2, 1, 17], |id| AppId::from_stored(*id));
        assert_eq!(groups, [(1, vec![9, 1, 17]), (2, vec![2])].into());
    }

    #[test]
    fn applications_with_the_same_key_are_in_the_same_partition() {
        let [one, other] =
            [1_000, i64::MAX].map(|id| AppId::from_stored(id).for_idempotency_key("key"));
        assert_ne!(one, other);
        assert_eq!(Partitions::MAX.of(one), Partitions::MAX.of(other));
    }
}
