//! Generates messages of about a hundred bytes, and words to search for. They are the same in every
//! run.
//!
//! Words follow Zipf's law, like those of a language: the r-th most frequent one is used about 1/r
//! as often as the first, so some words are in many messages and most in few.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

const SEED: u64 = 20_251_121;
const WORDS: usize = 2_000;
const WORDS_PER_MESSAGE: usize = 11;
const SYLLABLES: [&str; 32] = [
    "ba", "ren", "ti", "mol", "su", "kar", "ed", "win", "lo", "pas", "nu", "gri", "ver", "ol",
    "tam", "che", "dra", "is", "fen", "hul", "qui", "ze", "mar", "bo", "ster", "an", "ly", "pok",
    "ura", "jin", "wa", "dov",
];

pub(crate) struct TextGenerator {
    rng: SmallRng,
    words: Vec<String>,
    /// Cumulative probabilities of `words`. The last one is 1.
    cumulative: Vec<f64>,
}

impl TextGenerator {
    /// Generators with different streams use the same words in different sentences.
    pub(crate) fn new(stream: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(SEED);
        let words = (0..WORDS).map(|_| word(&mut rng)).collect();
        let mut sum = 0.0;
        let mut cumulative: Vec<f64> = (1..=WORDS)
            .map(|rank| {
                sum += 1.0 / rank as f64;
                sum
            })
            .collect();
        cumulative.iter_mut().for_each(|chance| *chance /= sum);
        Self {
            rng: SmallRng::seed_from_u64(SEED + 1 + stream),
            words,
            cumulative,
        }
    }

    pub(crate) fn sentence(&mut self) -> String {
        let words: Vec<&str> = (0..WORDS_PER_MESSAGE)
            .map(|_| {
                let chance = self.rng.random::<f64>();
                let rank = self
                    .cumulative
                    .partition_point(|cumulative| *cumulative < chance);
                self.words[rank.min(WORDS - 1)].as_str()
            })
            .collect();
        words.join(" ")
    }

    /// A word that is in a moderate share of a thousand messages.
    pub(crate) fn search_word(&mut self) -> &str {
        let rank = self.rng.random_range(20..200);
        &self.words[rank]
    }

    /// A random number from 1 to `max`.
    pub(crate) fn number(&mut self, max: u64) -> u64 {
        self.rng.random_range(1..=max.max(1))
    }
}

fn word(rng: &mut SmallRng) -> String {
    let length = rng.random_range(2..=4);
    (0..length)
        .filter_map(|_| SYLLABLES.choose(rng).copied())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_about_a_hundred_bytes() {
        let mut text = TextGenerator::new(0);
        let total: usize = (0..1_000).map(|_| text.sentence().len()).sum();
        assert!((90..110).contains(&(total / 1_000)), "{total}");
    }
}
