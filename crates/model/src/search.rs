//! The rules of search, which are the same for every engine: which messages a query finds.
//!
//! `fold` makes letters equal that people consider the same, `words` splits text into tokens,
//! `query` parses what users type and decides what matches, and `highlight` marks the matches in a
//! text. All of it is pure. An engine indexes the result of `words` and answers a `Query` like
//! `Query::match_tokens`. It never receives the text that the user typed.

mod fold;
mod highlight;
mod query;
mod typos;
mod words;

pub use fold::fold;
pub use highlight::highlight;
pub use query::{MatchKind, Piece, Query};
pub use typos::{Typos, distance};
pub use words::words;

/// The version of `fold` and `words`. An index remembers the version that its words were made by,
/// and an older one is used only until a new one is complete.
pub const RULES_VERSION: u32 = 1;

/// How text becomes tokens.
#[derive(Clone, Copy)]
struct Rules {
    fold: fn(&str) -> String,
    split: fn(&str) -> Vec<words::Token>,
}

/// The rules of this version, then those that the words of an index in use may still be made by. A
/// query is understood by all of them, so that it finds as much as before while a new index is
/// built. If you change the rules, keep the previous `fold` and `split` here for one release.
const RULES: &[Rules] = &[Rules {
    fold,
    split: words::split,
}];

/// The forms in which an index may contain the name of this author.
pub fn author_forms(name: &str) -> Vec<String> {
    RULES.iter().map(|rules| (rules.fold)(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest, Sha256};

    /// Indices contain words of this version. Increase it when you change the rules.
    #[test]
    fn a_version_of_the_rules_never_changes() {
        let letters = ('\0'..'\u{250}')
            .chain('Α'..='ώ')
            .chain('А'..='ё')
            .chain('ء'..='ي')
            .chain('가'..='깋')
            .chain("東ツ゛ท่👍🏾❤\u{FE0F}".chars());
        let mut hash = Sha256::new();
        for letter in letters {
            hash.update(words(&format!("a{letter}1 -{letter}-b {letter}{letter}")));
        }
        let start = u32::from_be_bytes(hash.finalize()[..4].try_into().unwrap());
        assert_eq!((RULES_VERSION, start), (1, 1_387_937_316));
    }
}
