//! How much of a pool a requester may take. Pure.
//!
//! The limit falls with what is free, like the dynamic thresholds of switches (Choudhury and Hahne,
//! <https://doi.org/10.1109/90.664262>). One group alone gets 88 %. Several busy ones converge to
//! equal shares. The last sixteenth goes only to those who have very little.

const FACTOR: usize = 16;

/// How much is taken: in all, by the group of a requester, and by the requester.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Taken {
    pub(crate) all: usize,
    pub(crate) group: usize,
    pub(crate) member: usize,
}

/// How much more the requester may take. The share of a group is a pool for its members.
pub(crate) fn room(taken: Taken, capacity: usize) -> usize {
    let of_group = room_of_group(taken, capacity);
    room_of_holder(taken.member, of_group, taken.group + of_group)
}

pub(crate) fn room_of_group(taken: Taken, capacity: usize) -> usize {
    room_of_holder(taken.group, capacity.saturating_sub(taken.all), capacity)
}

/// Afterwards, the holder has at most `FACTOR * free - capacity`, or `free / FACTOR`, or 1.
fn room_of_holder(held: usize, free: usize, capacity: usize) -> usize {
    let large = (FACTOR * free).saturating_sub(capacity + held);
    let small = free.saturating_sub(FACTOR * held);
    let first = usize::from(held == 0 && free > 0);
    (large.max(small) / (FACTOR + 1)).max(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What each requester gets if one after the other takes all that it may.
    fn greedy(capacity: usize, requesters: usize, in_one_group: bool) -> Vec<usize> {
        let mut taken = Taken::default();
        let take_all = |_| {
            taken.member = 0;
            taken.group *= usize::from(in_one_group);
            while room(taken, capacity) > 0 {
                taken.all += 1;
                taken.group += 1;
                taken.member += 1;
            }
            taken.member
        };
        (0..requesters).map(take_all).collect()
    }

    #[test]
    fn one_requester_gets_most_of_a_pool_and_leaves_some_of_a_small_one() {
        let alone = [1, 2, 3, 4, 16, 1_000].map(|capacity| greedy(capacity, 1, true)[0]);
        assert_eq!(alone, [1, 1, 1, 2, 12, 778]);
    }

    #[test]
    fn dozens_of_greedy_groups_or_members_leave_room_for_another_one() {
        for in_one_group in [false, true] {
            let taken = greedy(1_000, 30, in_one_group);
            assert!(!taken.contains(&0), "{taken:?}");
        }
    }

    #[test]
    fn all_members_of_a_group_together_leave_room_for_other_groups() {
        assert_eq!(greedy(1_000, 2_000, true).iter().sum::<usize>(), 882);
    }
}
