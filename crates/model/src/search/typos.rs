//! Which typos a word of a query may have, and how many lie between two words.

use super::words::{Kind, kind};

/// The typos that a word may have. Its first letter must be correct.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Typos {
    /// One letter is missing.
    MissingLetter,
    /// At most this `distance`.
    AtMost(usize),
}

impl Typos {
    /// `None` for numbers, and for words so short that a typo usually makes another word.
    pub(super) fn allowed_in(word: &str) -> Option<Self> {
        if word.chars().next().and_then(kind) != Some(Kind::Letter) {
            return None;
        }
        match word.chars().count() {
            0..=3 => None,
            4 => Some(Self::MissingLetter),
            5..=8 => Some(Self::AtMost(1)),
            _ => Some(Self::AtMost(2)),
        }
    }

    pub fn max_distance(self) -> usize {
        match self {
            Self::MissingLetter => 1,
            Self::AtMost(typos) => typos,
        }
    }

    /// The number of typos between `typed` and `meant`. `None` if they are not allowed, or if the
    /// words are equal.
    pub fn count(self, typed: &str, meant: &str) -> Option<usize> {
        let is_candidate = typed.chars().next() == meant.chars().next()
            && (self != Self::MissingLetter || meant.chars().count() > typed.chars().count());
        if !is_candidate {
            return None;
        }
        distance(typed, meant, self.max_distance()).filter(|count| *count > 0)
    }
}

/// The number of insertions, deletions, substitutions and swaps of neighbours that turn `a` into
/// `b`, where no character is touched twice (optimal string alignment); `None` when more than
/// `limit`.
pub fn distance(a: &str, b: &str, limit: usize) -> Option<usize> {
    let a: Vec<char> = a.chars().collect();
    let b: Vec<char> = b.chars().collect();
    if a.len().abs_diff(b.len()) > limit {
        return None;
    }
    // Rows of the dynamic programming table: two rows back, one row back, and the one being filled.
    let mut older = vec![0; b.len() + 1];
    let mut old: Vec<usize> = (0..=b.len()).collect();
    let mut new = vec![0; b.len() + 1];
    for i in 1..=a.len() {
        new[0] = i;
        for j in 1..=b.len() {
            let substitution = old[j - 1] + usize::from(a[i - 1] != b[j - 1]);
            new[j] = substitution.min(old[j] + 1).min(new[j - 1] + 1);
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                new[j] = new[j].min(older[j - 2] + 1);
            }
        }
        if new.iter().min() > Some(&limit) && old.iter().min() > Some(&limit) {
            return None;
        }
        std::mem::swap(&mut older, &mut old);
        std::mem::swap(&mut old, &mut new);
    }
    (old[b.len()] <= limit).then_some(old[b.len()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn each_kind_of_mistake_counts_one() {
        for (a, b) in [
            ("kernel", "kernal"),
            ("kernel", "kerne"),
            ("kernel", "kernell"),
            ("kernel", "kenrel"),
        ] {
            assert_eq!(distance(a, b, 2), Some(1), "{a} {b}");
        }
        assert_eq!(
            distance("ca", "abc", 3),
            Some(3),
            "no character is touched twice"
        );
        assert_eq!(
            distance("naïve", "naive", 1),
            Some(1),
            "characters, not bytes"
        );
        assert_eq!(distance("abc", "xyz", 2), None);
    }

    proptest! {
        #[test]
        fn the_distance_is_symmetric(a in "[abc]{0,8}", b in "[abc]{0,8}") {
            prop_assert_eq!(distance(&a, &b, 8), distance(&b, &a, 8));
        }

        #[test]
        fn distances_up_to_the_limit_are_exact(a in "[abc]{0,8}", b in "[abc]{0,8}", limit in 0usize..8) {
            let exact = distance(&a, &b, 8).unwrap();
            prop_assert_eq!(distance(&a, &b, limit), (exact <= limit).then_some(exact));
            prop_assert_eq!(exact == 0, a == b);
        }

        #[test]
        fn a_common_prefix_does_not_change_the_distance(start in "[abc]{0,4}", a in "[abc]{0,6}", b in "[abc]{0,6}") {
            prop_assert_eq!(distance(&format!("{start}{a}"), &format!("{start}{b}"), 9), distance(&a, &b, 9));
        }
    }
}
