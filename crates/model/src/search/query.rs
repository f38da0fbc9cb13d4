//! Parses what users type into a search box, and decides which messages match.
//!
//! `foo bar` finds messages with both words, `"foo bar"` those with both words side by side, and
//! `-foo` those without the word. There is no other syntax: everything else is text, so a query
//! cannot have a syntax error.

use super::fold::{fold, is_ignored};
use super::typos::Typos;
use super::words::{Token, dashed, joined, split};
use super::{RULES, Rules};
use std::ops::Range;

/// A parsed search. All pieces must match and no exclusion may.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// At least one.
    pieces: Vec<Piece>,
    exclusions: Vec<Piece>,
    is_truncated: bool,
}

/// A part of a query between white space or quotes. It matches where one of its phrases does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// The piece as it was written and, for a word with hyphens or apostrophes, its joined form.
    /// Both also by older rules if these make other tokens. Lastly what an unfinished syllable may
    /// become.
    phrases: Vec<Vec<String>>,
    is_prefix: bool,
    may_have_typos: bool,
}

/// The tokens of a piece, and the rules that made them.
type Form = (Rules, Vec<Token>);

/// How well a message matches, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MatchKind {
    Exact,
    /// A token is longer than the last one of the query, but starts with it.
    Prefix,
    Typo,
}

impl MatchKind {
    /// The score of a piece of the query. Only the last piece can be a prefix, so in their sum the
    /// worst piece decides.
    pub fn score(self) -> f32 {
        match self {
            Self::Exact => 3.0,
            Self::Prefix => 2.0,
            Self::Typo => 1.0,
        }
    }
}

impl Query {
    const MAX_PIECES: usize = 16;
    const MAX_TOKENS_PER_PIECE: usize = 64;
    /// Elasticsearch takes nearly a millisecond for each letter of a word that may have typos.
    const MAX_LETTERS_WITH_TYPOS: usize = 100;

    /// What exceeds the limits is left out. `None` if the text contains no token, and so finds
    /// nothing.
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_by(RULES, text)
    }

    fn parse_by(rules: &[Rules], text: &str) -> Option<Self> {
        let text = with_plain_signs(text);
        let chunks: Vec<(Chunk, Vec<Form>)> = Chunk::all(&text)
            .map(|chunk| (chunk, chunk.forms(rules)))
            .filter(|(_, forms)| !forms.is_empty())
            .collect();
        let count = chunks.len();
        let mut is_truncated = count > Self::MAX_PIECES;
        let (mut pieces, mut exclusions) = (Vec::new(), Vec::new());
        let mut letters = 0;
        for (index, (chunk, mut forms)) in chunks.into_iter().take(Self::MAX_PIECES).enumerate() {
            for (_, tokens) in &mut forms {
                is_truncated |= tokens.len() > Self::MAX_TOKENS_PER_PIECE;
                tokens.truncate(Self::MAX_TOKENS_PER_PIECE);
            }
            let mut piece = Piece::new(&forms, chunk.quote, index + 1 == count);
            letters += piece
                .typos()
                .map(|(token, _)| token.chars().count())
                .max()
                .unwrap_or(0);
            piece.may_have_typos &= letters <= Self::MAX_LETTERS_WITH_TYPOS;
            if chunk.is_excluded {
                exclusions.push(piece)
            } else {
                pieces.push(piece)
            }
        }
        // A query that only excludes is meant as text, such as "-12".
        if pieces.is_empty() {
            std::mem::swap(&mut pieces, &mut exclusions);
        }
        (!pieces.is_empty()).then_some(Self {
            pieces,
            exclusions,
            is_truncated,
        })
    }

    pub fn pieces(&self) -> &[Piece] {
        &self.pieces
    }

    /// A message with one of their phrases is not found, unless it also contains `Piece::dashed`.
    pub fn exclusions(&self) -> &[Piece] {
        &self.exclusions
    }

    /// Whether a part of the text exceeded the limits.
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// How well a message matches whose `words` are these tokens: as its worst piece. `None` if it
    /// is not found. Engines must agree with this, and sort by it first.
    pub fn match_tokens(&self, tokens: &[&str]) -> Option<MatchKind> {
        if self.exclusions.iter().any(|piece| piece.excludes(tokens)) {
            return None;
        }
        let mut worst = MatchKind::Exact;
        for piece in &self.pieces {
            worst = worst.max(piece.matches(tokens).map(|(_, kind)| kind).min()?);
        }
        Some(worst)
    }
}

impl Piece {
    /// `forms` has the tokens by each version of the rules.
    fn new(forms: &[Form], quote: Quote, is_last: bool) -> Self {
        let mut phrases: Vec<Vec<String>> = Vec::new();
        for (rules, tokens) in forms {
            let written = tokens.iter().map(|token| token.text.clone()).collect();
            let is_word = tokens[1..].iter().all(Token::continues_word);
            let joined = is_word.then(|| joined(tokens, rules.split)).flatten();
            for phrase in std::iter::once(written).chain(joined) {
                if !phrases.contains(&phrase) {
                    phrases.push(phrase);
                }
            }
        }
        let is_prefix = is_last && quote != Quote::Closed;
        if is_prefix {
            phrases.extend(next_syllable(&phrases[0]));
        }
        Self {
            phrases,
            is_prefix,
            may_have_typos: quote == Quote::None && forms[0].1.len() == 1,
        }
    }

    /// Sequences of tokens. Each has at least one.
    pub fn phrases(&self) -> &[Vec<String>] {
        &self.phrases
    }

    /// Whether the last token of each phrase also matches longer ones that start with it.
    pub fn is_prefix(&self) -> bool {
        self.is_prefix
    }

    /// The phrases that may have typos, each as its only token.
    pub fn typos(&self) -> impl Iterator<Item = (&str, Typos)> {
        let phrases = self.phrases.iter().filter(|_| self.may_have_typos);
        phrases.filter_map(|phrase| match phrase.as_slice() {
            [token] => Some((token.as_str(), Typos::allowed_in(token)?)),
            _ => None,
        })
    }

    /// The extra of a text that contains this piece after a dash.
    pub fn dashed(&self) -> String {
        dashed(&self.phrases[0][0])
    }

    /// The places where a phrase matches these tokens.
    pub(super) fn matches(
        &self,
        tokens: &[&str],
    ) -> impl Iterator<Item = (Range<usize>, MatchKind)> {
        self.phrases.iter().flat_map(move |phrase| {
            let windows = tokens.windows(phrase.len()).enumerate();
            windows.filter_map(move |(start, window)| {
                Some((
                    start..start + phrase.len(),
                    self.match_phrase(phrase, window)?,
                ))
            })
        })
    }

    fn match_phrase(&self, phrase: &[String], tokens: &[&str]) -> Option<MatchKind> {
        let ((wanted, before), (token, tokens)) = (phrase.split_last()?, tokens.split_last()?);
        if tokens != before {
            return None;
        }
        if token == wanted {
            return Some(MatchKind::Exact);
        }
        if self.is_prefix && token.starts_with(wanted) {
            return Some(MatchKind::Prefix);
        }
        if !self.may_have_typos || phrase.len() > 1 {
            return None;
        }
        let typos = Typos::allowed_in(wanted)?.count(wanted, token);
        typos.map(|_| MatchKind::Typo)
    }

    fn excludes(&self, tokens: &[&str]) -> bool {
        self.matches(tokens)
            .any(|(_, kind)| kind == MatchKind::Exact)
            && !tokens.contains(&self.dashed().as_str())
    }
}

/// While a syllable of Hangul is typed, its first consonant is shown as the end of the syllable
/// before: 도서관 begins as 도석.
fn next_syllable(phrase: &[String]) -> Option<Vec<String>> {
    const LAST: &str = "\u{11A8}\u{11A9}\u{11AB}\u{11AE}\u{11AF}\u{11B7}\u{11B8}\u{11BA}\
                        \u{11BB}\u{11BC}\u{11BD}\u{11BE}\u{11BF}\u{11C0}\u{11C1}\u{11C2}";
    const FIRST: &str = "\u{1100}\u{1101}\u{1102}\u{1103}\u{1105}\u{1106}\u{1107}\u{1109}\
                         \u{110A}\u{110B}\u{110C}\u{110E}\u{110F}\u{1110}\u{1111}\u{1112}";
    let (syllable, before) = phrase.split_last()?;
    let mut syllable = syllable.clone();
    let consonant = syllable.pop()?;
    let (_, next) = LAST
        .chars()
        .zip(FIRST.chars())
        .find(|(last, _)| *last == consonant)?;
    Some([before, &[syllable, next.into()]].concat())
}

/// The text with `"` and `-` in place of the signs that phones and word processors insert for them.
fn with_plain_signs(text: &str) -> String {
    let plain = |c: char| match fold(c.encode_utf8(&mut [0; 4])).as_str() {
        "\"" => '"',
        "-" => '-',
        _ => c,
    };
    let plain = |c: char| if c.is_ascii() { c } else { plain(c) };
    text.chars().map(plain).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Chunk<'a> {
    text: &'a str,
    is_excluded: bool,
    quote: Quote,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quote {
    None,
    /// The closing quote is still missing.
    Open,
    Closed,
}

impl<'a> Chunk<'a> {
    fn all(mut text: &'a str) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            text = text.trim_start_matches(|c: char| c.is_whitespace() || is_ignored(c));
            let (chunk, rest) = Self::next(text)?;
            text = rest;
            Some(chunk)
        })
    }

    /// The tokens by each version of the rules, without versions that find none.
    fn forms(&self, rules: &[Rules]) -> Vec<Form> {
        let forms = rules.iter().map(|rules| (*rules, (rules.split)(self.text)));
        forms.filter(|(_, tokens)| !tokens.is_empty()).collect()
    }

    /// The first chunk of a text that does not start with white space, and the rest of the text.
    fn next(text: &'a str) -> Option<(Self, &'a str)> {
        if text.is_empty() {
            return None;
        }
        let (has_dash, text) = match text.strip_prefix('-') {
            Some(text) => (true, text),
            None => (false, text),
        };
        let (quote, text, rest) = match text.strip_prefix('"') {
            Some(inside) => match inside.split_once('"') {
                Some((inside, rest)) => (Quote::Closed, inside, rest),
                None => (Quote::Open, inside, ""),
            },
            None => {
                let end = text.find(|c: char| c.is_whitespace() || c == '"');
                let (word, rest) = text.split_at(end.unwrap_or(text.len()));
                (Quote::None, word, rest)
            }
        };
        // White space before the first word ends a dash, as in a message. Otherwise a text could
        // exclude itself.
        let is_excluded = has_dash
            && split(&dashed(text))
                .first()
                .is_some_and(Token::follows_dash);
        let chunk = Self {
            text,
            is_excluded,
            quote,
        };
        Some((chunk, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::super::words;
    use super::*;
    use proptest::prelude::*;

    fn match_text(query: &str, text: &str) -> Option<MatchKind> {
        let words = words(text);
        Query::parse(query)?.match_tokens(&words.split(' ').collect::<Vec<_>>())
    }

    #[test]
    fn only_the_first_hundred_letters_may_have_typos() {
        let query = Query::parse(&"abcdefghijklmnopqrst ".repeat(16)).unwrap();
        assert_eq!(query.pieces().iter().flat_map(Piece::typos).count(), 5);
    }

    /// Pieces as phrases joined by `|`, with `*` after a prefix; exclusions with a dash.
    fn parsed(text: &str) -> Vec<String> {
        let query = Query::parse(text).unwrap();
        let show = |piece: &Piece| {
            let phrases: Vec<String> = piece
                .phrases
                .iter()
                .map(|phrase| phrase.join(" "))
                .collect();
            phrases.join("|") + if piece.is_prefix { "*" } else { "" }
        };
        let exclusions = query
            .exclusions
            .iter()
            .map(|piece| format!("-{}", show(piece)));
        query.pieces.iter().map(show).chain(exclusions).collect()
    }

    #[test]
    fn a_query_is_split_at_white_space_and_quotes() {
        for (text, expected) in [
            (
                r#"Foo  "Bar, baz" -Qux e-mail -"not this" foo"#,
                &[
                    "foo",
                    "bar baz",
                    "e mail|email",
                    "foo*",
                    "-qux",
                    "-not this",
                ][..],
            ),
            (r#"a "b c"#, &["a", "b c*"]),
            ("“b c”d", &["b c", "d*"]),
            ("\"b c\" !", &["b c"]),
            ("東京 v4.1", &["東 京", "v 4 1*"]),
            ("can’t wi-fi/6", &["can t|cant", "wi fi 6*"]),
            ("-12", &["12*"]),
            ("-a -\"b c\"", &["a", "b c"]),
        ] {
            assert_eq!(parsed(text), expected, "{text}");
        }
    }

    #[test]
    fn a_query_without_a_token_finds_nothing() {
        for text in ["", " - \"\" -\"\" !!! \u{0}", "\u{200B}"] {
            assert_eq!(Query::parse(text), None, "{text}");
        }
    }

    #[test]
    fn what_exceeds_the_limits_is_left_out() {
        let words = |count| "a ".repeat(count);
        let is_truncated = |text: &str| Query::parse(text).unwrap().is_truncated();
        assert!(!is_truncated(&words(16)) && is_truncated(&words(17)));
        assert!(!is_truncated(&"東".repeat(64)) && is_truncated(&"東".repeat(65)));
        let long = format!("{}-b", words(16));
        assert!(match_text(&long, "a b").is_some());
        assert!(
            match_text(&long, "ab").is_none(),
            "the sixteenth word is not the last one"
        );
    }

    #[test]
    fn the_worst_piece_decides_how_well_a_message_matches() {
        use MatchKind::{Exact, Prefix, Typo};
        for (query, text, expected) in [
            ("kernel panic", "Kernel panic!", Some(Exact)),
            ("kernel pan", "Kernel panic!", Some(Prefix)),
            ("kenrel pan", "Kernel panic!", Some(Typo)),
            ("kern panic", "Kernel panic!", None),
            ("helo", "Hello", Some(Typo)),
            ("hell world", "Hello, world", Some(Typo)),
            ("vernel", "kernel", None),
            ("kernle", "kernels", None),
            ("misunderstnading", "a missunderstanding", Some(Typo)),
            ("\"kernel panic\"", "a kernel, panic", Some(Exact)),
            ("\"kernel panic\"", "panic kernel", None),
            ("\"kern\"", "kernel", None),
            ("a", "ab", Some(Prefix)),
            ("도석", "도서관", Some(Prefix)),
            ("도서고", "도서관", Some(Prefix)),
            ("핛", "학생", Some(Prefix)),
            ("도석 a", "도서관 a", None),
            ("wifi", "the Wi-Fi", Some(Exact)),
            ("wi-f", "wifi", Some(Prefix)),
            ("\"down wifi\"", "wi-fi is down", None),
        ] {
            assert_eq!(match_text(query, text), expected, "{query} {text}");
        }
    }

    #[test]
    fn an_exclusion_is_whole_words_and_does_not_apply_to_a_text_with_its_dash() {
        for (query, text, is_found) in [
            ("kernel -panic", "kernel panic", false),
            ("kernel -pan", "kernel panic", true),
            ("kernel -wifi", "kernel wi-fi", false),
            ("tar -xzf", "run tar -xzf", true),
            ("tar -xzf", "run tar xzf", false),
            ("cut -\" a", "cut -\" a", true),
        ] {
            assert_eq!(
                match_text(query, text).is_some(),
                is_found,
                "{query} {text}"
            );
        }
    }

    #[test]
    fn an_index_by_older_rules_is_searched_by_these_too() {
        let accents_count = Rules {
            fold: str::to_lowercase,
            split: |text| {
                let mut tokens = split(text);
                for token in &mut tokens {
                    token.text = text[token.range.clone()].to_lowercase();
                }
                tokens
            },
        };
        let rules = [RULES[0], accents_count];
        let finds = |query: &str, words: &str| {
            let query = Query::parse_by(&rules, query).unwrap();
            query.match_tokens(&words.split(' ').collect::<Vec<_>>())
        };
        for query in ["Smørrebrød i Køb", "smørebrød", "\"smørrebrød i"] {
            for words in ["smørrebrød i københavn", "smorrebrod i kobenhavn"] {
                assert!(finds(query, words).is_some(), "{query} {words}");
            }
        }
        for words in ["smørrebrød i københavn", "smorrebrod i kobenhavn"] {
            assert_eq!(finds("smørrebrød -københavn", words), None, "{words}");
        }
    }

    proptest! {
        #[test]
        fn a_text_is_found_by_itself(text in prop_oneof![any::<String>(), "[ab \"'(¨-]{1,12}"]) {
            if !words(&text).is_empty() {
                prop_assert!(match_text(&text, &text).is_some());
            }
        }

        #[test]
        fn a_text_is_found_by_its_beginning(
            text in "( ?\"?[a-zA-Zé0-9東京한국😀,.']{1,6}(-[a-z]{1,3})?){1,8}", characters in 1usize..40,
        ) {
            let start: String = text.chars().take(characters).collect();
            if !words(&start).is_empty() {
                prop_assert!(match_text(&start, &text).is_some(), "{start}");
            }
        }
    }
}
