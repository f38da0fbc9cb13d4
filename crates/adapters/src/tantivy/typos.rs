//! Finds the words that a user may have meant by a word with typos.
//!
//! A Levenshtein automaton walks the term dictionary, so only similar words are visited.

use super::schema::Vocabulary;
use levenshtein_automata::{DFA, Distance, LevenshteinAutomatonBuilder, SINK_STATE};
use model::search::{Piece, Typos};
use std::collections::BTreeSet;
use std::sync::LazyLock;
use tantivy::{Searcher, Term};
use tantivy_fst::Automaton;

/// How many similar words are searched for one word of a query: the closest, then the first in the
/// alphabet.
const MAX_TYPOS: usize = 50;

/// The words of this vocabulary that a piece matches with typos.
pub(super) fn typos(
    searcher: &Searcher,
    words: &Vocabulary,
    piece: &Piece,
) -> tantivy::Result<Vec<Term>> {
    let mut terms = Vec::new();
    for (wanted, allowed) in piece.typos() {
        terms.extend(typos_of(searcher, words, wanted, allowed)?);
    }
    Ok(terms)
}

fn typos_of(
    searcher: &Searcher,
    words: &Vocabulary,
    wanted: &str,
    allowed: Typos,
) -> tantivy::Result<Vec<Term>> {
    // With the number of typos, closest first.
    let mut typos = BTreeSet::new();
    let first: String = wanted.chars().take(1).collect();
    let start = words.key(&first);
    let automaton = TypoAutomaton::new(&words.key(""), wanted, allowed.max_distance());
    for segment in searcher.segment_readers() {
        let index = segment.inverted_index(words.field)?;
        let terms = index
            .terms()
            .search(&automaton)
            .ge(&start)
            .lt(format!("{start}\u{10FFFF}"));
        let mut terms = terms.into_stream()?;
        while terms.advance() {
            let Some(word) = words.word(terms.key()) else {
                continue;
            };
            if let Some(count) = allowed.count(wanted, word) {
                typos.insert((count, word.to_owned()));
                if typos.len() > MAX_TYPOS {
                    typos.pop_last();
                }
            }
        }
    }
    Ok(typos.iter().map(|(_, word)| words.term(word)).collect())
}

/// Accepts keys that consist of `start` and a word that is within a number of typos of the wanted
/// one.
struct TypoAutomaton {
    start: Vec<u8>,
    word: DFA,
}

#[derive(Clone)]
enum AutomatonState {
    /// This many bytes of `TypoAutomaton::start` were matched.
    Start(usize),
    Word(u32),
}

impl TypoAutomaton {
    fn new(start: &str, wanted: &str, typos: usize) -> Self {
        // Building the tables takes milliseconds, using them microseconds.
        static ONE: LazyLock<LevenshteinAutomatonBuilder> =
            LazyLock::new(|| LevenshteinAutomatonBuilder::new(1, true));
        static TWO: LazyLock<LevenshteinAutomatonBuilder> =
            LazyLock::new(|| LevenshteinAutomatonBuilder::new(2, true));
        let tables = if typos == 1 { &ONE } else { &TWO };
        Self {
            start: start.as_bytes().to_vec(),
            word: tables.build_dfa(wanted),
        }
    }
}

impl Automaton for TypoAutomaton {
    type State = AutomatonState;

    fn start(&self) -> AutomatonState {
        AutomatonState::Start(0)
    }

    fn is_match(&self, state: &AutomatonState) -> bool {
        matches!(state, AutomatonState::Word(state) if matches!(self.word.distance(*state), Distance::Exact(_)))
    }

    fn can_match(&self, state: &AutomatonState) -> bool {
        !matches!(state, AutomatonState::Word(SINK_STATE))
    }

    fn accept(&self, state: &AutomatonState, byte: u8) -> AutomatonState {
        match *state {
            AutomatonState::Start(seen) if self.start[seen] != byte => {
                AutomatonState::Word(SINK_STATE)
            }
            AutomatonState::Start(seen) if seen + 1 < self.start.len() => {
                AutomatonState::Start(seen + 1)
            }
            AutomatonState::Start(_) => AutomatonState::Word(self.word.initial_state()),
            AutomatonState::Word(state) => AutomatonState::Word(self.word.transition(state, byte)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::TantivyIndex;
    use super::super::find::tests::{message, request};
    use super::*;
    use model::search::distance;
    use ports::Search;
    use proptest::prelude::*;

    #[tokio::test]
    async fn a_word_matches_at_most_fifty_similar_words_of_its_tenant() {
        let dir = tempfile::tempdir().unwrap();
        let index = TantivyIndex::open(dir.path()).unwrap();
        let substituted = |app, position: usize, number: u64| {
            let letter = char::from(b'a' + u8::try_from(number % 26).unwrap());
            let mut word = "kernel".to_owned();
            word.replace_range(position..=position, letter.encode_utf8(&mut [0; 4]));
            message(app, number + 1, &word)
        };
        let mine =
            (0..78).map(|number| substituted(1, 1 + usize::try_from(number / 26).unwrap(), number));
        index.write(&mine.collect::<Vec<_>>()).await.unwrap();
        index.write(&[message(2, 1, "kernal")]).await.unwrap();
        // "kernel" itself is among the 78 three times.
        assert_eq!(
            index
                .query(&request(1, None, "kernel"))
                .await
                .unwrap()
                .total,
            53
        );
        assert_eq!(
            index
                .query(&request(2, None, "kernel"))
                .await
                .unwrap()
                .total,
            1
        );
    }

    proptest! {
        #[test]
        fn the_automaton_accepts_words_within_the_allowed_distance(
            wanted in "[abcé]{3,8}", word in "[abcé]{0,9}", typos in 1usize..3, owner in "[xy]{2}", other in "[xy]{2}",
        ) {
            let automaton = TypoAutomaton::new(&owner, &wanted, typos);
            let key = format!("{other}{word}");
            let state = key.bytes().fold(automaton.start(), |state, byte| automaton.accept(&state, byte));
            let near = distance(&wanted, &word, typos).is_some();
            prop_assert_eq!(automaton.is_match(&state), owner == other && near);
        }
    }
}
