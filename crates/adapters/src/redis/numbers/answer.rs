//! The answers of `allocate.lua`: a word, followed by its values.

use model::Number;
use ports::NumberGrant;
use std::str::SplitAsciiWhitespace;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// All numbers from `first` to `last`.
    Given {
        first: Number,
        last: Number,
        /// Half of the block is used: the next one should be reserved in the background.
        early: Option<Lease>,
    },
    /// Any other final answer.
    Other(NumberGrant),
    /// No number is left, and the caller must reserve a block.
    Need(Lease),
    /// No number is left, and another caller is reserving a block.
    Wait,
}

/// The exclusive right to reserve a block, for a second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lease {
    /// The fencing token for which the block was reserved.
    pub(super) fencing_token: String,
    /// The end of the block in the record; 0 without a record.
    pub(super) hi: u64,
    /// Whether the record has this fencing token, so that the next block can continue its block.
    pub(super) is_trusted: bool,
}

impl Answer {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_ascii_whitespace();
        let answer = match words.next()? {
            "given" => Self::Given {
                first: number(&mut words)?,
                last: number(&mut words)?,
                early: match words.clone().next() {
                    Some(_) => Some(lease(&mut words)?),
                    None => None,
                },
            },
            "need" => Self::Need(lease(&mut words)?),
            "wait" => Self::Wait,
            "unsettled" => Self::Other(NumberGrant::Unsettled(number(&mut words)?)),
            "replay" => Self::Other(NumberGrant::Replay(number(&mut words)?)),
            "in-flight" => Self::Other(NumberGrant::InFlight {
                retry_after_ms: words.next()?.parse().ok()?,
            }),
            "mismatch" => Self::Other(NumberGrant::Mismatch),
            "no-chat" => Self::Other(NumberGrant::UnknownChat),
            "gone" => Self::Other(NumberGrant::Gone),
            _ => return None,
        };
        words.next().is_none().then_some(answer)
    }

    /// Splits the answer to `asking` combined requests. Each gets one number, as long as there are
    /// any; those without an answer must ask again. If none is left, the first request gets the
    /// lease and the others wait.
    pub(super) fn among(self, asking: usize) -> Vec<Self> {
        match self {
            Self::Given { first, last, early } => {
                let numbers = (first.get()..=last.get()).filter_map(Number::new);
                let rest = std::iter::repeat_with(|| None);
                let given = |(number, early)| Self::Given {
                    first: number,
                    last: number,
                    early,
                };
                let early = std::iter::once(early).chain(rest);
                numbers.zip(early).take(asking).map(given).collect()
            }
            Self::Need(lease) => {
                let others = std::iter::repeat_with(|| Self::Wait);
                std::iter::once(Self::Need(lease))
                    .chain(others)
                    .take(asking)
                    .collect()
            }
            Self::Other(taken) => vec![Self::Other(taken); asking],
            Self::Wait => vec![Self::Wait; asking],
        }
    }
}

fn number(words: &mut SplitAsciiWhitespace<'_>) -> Option<Number> {
    Number::new(words.next()?.parse().ok()?)
}

fn lease(words: &mut SplitAsciiWhitespace<'_>) -> Option<Lease> {
    let fencing_token = words.next()?.to_owned();
    let hi = words.next()?.parse().ok()?;
    let is_trusted = match words.next()? {
        "trusted" => true,
        "fenced" => false,
        _ => return None,
    };
    Some(Lease {
        fencing_token,
        hi,
        is_trusted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(hi: u64, is_trusted: bool) -> Lease {
        Lease {
            fencing_token: "ab12".to_owned(),
            hi,
            is_trusted,
        }
    }

    #[test]
    fn every_answer_is_parsed() {
        let number = Number::MAX;
        for (text, answer) in [
            (
                "given 9007199254740991 9007199254740991",
                Answer::Given {
                    first: number,
                    last: number,
                    early: None,
                },
            ),
            (
                "given 1 9007199254740991 ab12 256 trusted",
                Answer::Given {
                    first: Number::new(1).unwrap(),
                    last: number,
                    early: Some(lease(256, true)),
                },
            ),
            ("need ab12 0 fenced", Answer::Need(lease(0, false))),
            ("need ab12 256 trusted", Answer::Need(lease(256, true))),
            ("wait", Answer::Wait),
            (
                "unsettled 9007199254740991",
                Answer::Other(NumberGrant::Unsettled(number)),
            ),
            (
                "replay 9007199254740991",
                Answer::Other(NumberGrant::Replay(number)),
            ),
            (
                "in-flight 17",
                Answer::Other(NumberGrant::InFlight { retry_after_ms: 17 }),
            ),
            ("mismatch", Answer::Other(NumberGrant::Mismatch)),
            ("no-chat", Answer::Other(NumberGrant::UnknownChat)),
            ("gone", Answer::Other(NumberGrant::Gone)),
        ] {
            assert_eq!(Answer::parse(text), Some(answer), "{text}");
        }
    }

    #[test]
    fn an_unknown_answer_is_not_parsed() {
        for text in [
            "",
            "given",
            "given 0",
            "given x",
            "given 1 1 ab12 x",
            "need",
            "need ab12 256",
            "wait 1",
            "later",
            "given 1 ab12 2 3",
        ] {
            assert_eq!(Answer::parse(text), None, "{text}");
        }
    }

    #[test]
    fn each_of_several_combined_requests_gets_its_own_answer() {
        let number = |n| Number::new(n).unwrap();
        let given = |first, last, early| Answer::Given {
            first: number(first),
            last: number(last),
            early,
        };
        let early = || Some(lease(256, true));
        assert_eq!(
            given(7, 9, early()).among(3),
            [given(7, 7, early()), given(8, 8, None), given(9, 9, None)]
        );
        // The others ask again.
        assert_eq!(given(256, 256, None).among(3), [given(256, 256, None)]);
        assert_eq!(
            Answer::Need(lease(0, false)).among(3),
            [Answer::Need(lease(0, false)), Answer::Wait, Answer::Wait]
        );
        assert_eq!(Answer::Wait.among(2), [Answer::Wait, Answer::Wait]);
        let gone = || Answer::Other(NumberGrant::Gone);
        assert_eq!(gone().among(2), [gone(), gone()]);
    }
}
