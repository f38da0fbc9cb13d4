//! Maps the message numbers of the file to the new numbers on the server. Consecutive numbers that
//! were shifted by the same distance are stored as one run, so a chat without gaps needs only one
//! run, however long it is.

use std::collections::BTreeMap;

/// One chat's numbers.
#[derive(Debug, Default)]
pub(super) struct Renumbering {
    /// First number of a run -> length of the run, and the new number of its first message.
    runs: BTreeMap<u64, (u64, u64)>,
}

impl Renumbering {
    pub(super) fn new_number(&self, number: u64) -> Option<u64> {
        let (&first, &(length, new_first)) = self.runs.range(..=number).next_back()?;
        let offset = number - first;
        (offset < length).then(|| new_first + offset)
    }

    /// The new number of the last message up to `number`; 0 if no such message was imported.
    pub(super) fn new_position(&self, number: u64) -> u64 {
        let run = self.runs.range(..=number).next_back();
        run.map_or(0, |(first, (length, new_first))| {
            new_first + (number - first).min(length - 1)
        })
    }

    /// Whether remembering this number needs another run.
    pub(super) fn needs_run(&self, number: u64, new_number: u64) -> bool {
        !self.continues(number, new_number)
    }

    /// `number` must not be known yet.
    pub(super) fn remember(&mut self, number: u64, new_number: u64) {
        if self.continues(number, new_number) {
            let last = self.runs.range_mut(..number).next_back();
            last.expect("a number that continues a run has one before it")
                .1
                .0 += 1;
        } else {
            self.runs.insert(number, (1, new_number));
        }
    }

    fn continues(&self, number: u64, new_number: u64) -> bool {
        let before = self.runs.range(..number).next_back();
        before.is_some_and(|(&first, &(length, new_first))| {
            first + length == number && new_first + length == new_number
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn renumbering(pairs: &[(u64, u64)]) -> Renumbering {
        let mut renumbering = Renumbering::default();
        for &(number, new_number) in pairs {
            renumbering.remember(number, new_number);
        }
        renumbering
    }

    #[test]
    fn consecutive_numbers_need_one_run() {
        let pairs: Vec<_> = (1..=1000).map(|n| (n + 50, n)).collect();
        let renumbering = renumbering(&pairs);
        assert_eq!(renumbering.runs.len(), 1);
        assert_eq!(renumbering.new_number(50), None);
        assert_eq!(renumbering.new_number(51), Some(1));
        assert_eq!(renumbering.new_number(1050), Some(1000));
        assert_eq!(renumbering.new_number(1051), None);
    }

    #[test]
    fn numbers_in_any_order_and_distance_are_remembered() {
        let pairs = [
            (10, 1),
            (11, 2),
            (5, 3),
            (6, 4),
            (7, 9),
            (12, 11),
            (1, 12),
            (9, 13),
            (8, 14),
        ];
        let renumbering = renumbering(&pairs);
        for (number, new_number) in pairs {
            assert_eq!(renumbering.new_number(number), Some(new_number), "{number}");
        }
        for absent in [2, 3, 4, 13] {
            assert_eq!(renumbering.new_number(absent), None);
        }
    }
}
