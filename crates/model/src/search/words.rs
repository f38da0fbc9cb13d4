//! Splits text into tokens: runs of letters or digits, emoji, and single characters of scripts
//! without spaces.
//!
//! Each token has the range of bytes in the original text that it stands for. This range cannot be
//! derived from the token, because folding changes lengths ("ﬁ" becomes two characters).

use super::fold::fold_char;
use std::ops::Range;
use unicode_normalization::char::{compose, is_combining_mark};

/// Longer tokens are cut, in messages and in queries alike, so that they still match.
/// It is below 255, where Elasticsearch's `whitespace` tokenizer starts to split words.
const MAX_TOKEN_CHARACTERS: usize = 100;
/// Most tokens fit into this, so they are allocated only once.
const USUAL_TOKEN_BYTES: usize = 16;

/// The maximum length of the result of `words`. Text within the limits of `Content` stays below it,
/// unless folding expands each of its characters to many letters; then the end of the text is not
/// searchable.
const MAX_WORDS_BYTES: usize = 128 * 1024;

/// Stands before each extra. No query contains it, so no phrase continues from the text into an
/// extra.
const SEPARATOR: &str = "|";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    /// Not empty, without white space.
    pub(super) text: String,
    /// The bytes of the text that this token stands for.
    pub(super) range: Range<usize>,
    before: Before,
}

/// What precedes a character.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Before {
    /// The start of the text, white space or punctuation.
    Gap,
    /// A dash after a gap, and no white space since.
    Dash,
    /// A hyphen or an apostrophe after a token.
    Joiner,
    Token(Kind),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Letter,
    Digit,
    /// A token of its own: an emoji, or a character of a script without spaces.
    Single,
    /// Belongs to the character before it.
    Mark,
}

/// The tokens of a text in their order, then its extras: words with hyphens or apostrophes in their
/// joined form (`wifi` for `wi-fi`), and words after a dash with this dash (`-xzf`).
pub(super) fn tokens(text: &str) -> Vec<Token> {
    let mut tokens = split(text);
    let mut extras = Vec::new();
    for word in tokens.chunk_by(|_, next| next.continues_word()) {
        let range = word[0].range.start..word[word.len() - 1].range.end;
        let dashed = word[0].follows_dash().then(|| vec![dashed(&word[0].text)]);
        for extra in joined(word, split).into_iter().chain(dashed) {
            let extra = std::iter::once(SEPARATOR.to_owned()).chain(extra);
            extras.extend(extra.map(|text| Token {
                text,
                range: range.clone(),
                before: Before::Gap,
            }));
        }
    }
    tokens.extend(extras);
    tokens
}

/// The tokens of a text, separated by single spaces. This is what an engine indexes.
pub fn words(text: &str) -> String {
    let mut words = String::with_capacity(text.len().min(MAX_WORDS_BYTES));
    for token in tokens(text) {
        if words.len() + 1 + token.text.len() > MAX_WORDS_BYTES {
            break;
        }
        if !words.is_empty() {
            words.push(' ');
        }
        words.push_str(&token.text);
    }
    words
}

/// The tokens of a text without extras.
pub(super) fn split(text: &str) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::with_capacity(text.len() / 4);
    let mut before = Before::Gap;
    for (start, original) in text.char_indices() {
        let end = start + original.len_utf8();
        let mut is_ignored = true;
        fold_char(original, |c| {
            is_ignored = false;
            let Some(kind) = kind(c) else {
                before = match (before, c) {
                    (Before::Token(_), '-' | '\'') => Before::Joiner,
                    (_, '-') => Before::Dash,
                    (Before::Dash, c) if !c.is_whitespace() => Before::Dash,
                    _ => Before::Gap,
                };
                return;
            };
            match (tokens.last_mut(), before) {
                (Some(token), Before::Token(last))
                    if kind == Kind::Mark || kind == last && kind != Kind::Single =>
                {
                    token.push(c, kind);
                    token.range.end = end;
                }
                _ => {
                    let mut text = String::with_capacity(USUAL_TOKEN_BYTES);
                    text.push(c);
                    tokens.push(Token {
                        text,
                        range: start..end,
                        before,
                    });
                    before = Before::Token(kind);
                }
            }
        });
        // Accents and skin tones are not compared, but belong to the text that a token stands for.
        if is_ignored
            && matches!(before, Before::Token(_))
            && let Some(token) = tokens.last_mut()
        {
            token.range.end = end;
        }
    }
    tokens
}

/// The tokens that `split` makes of a word without its hyphens and apostrophes; `None` if they are
/// the same.
pub(super) fn joined(word: &[Token], split: fn(&str) -> Vec<Token>) -> Option<Vec<String>> {
    if !word.iter().any(|token| token.before == Before::Joiner) {
        return None;
    }
    let joined: String = word.iter().map(|token| token.text.as_str()).collect();
    let joined: Vec<String> = split(&joined).into_iter().map(|token| token.text).collect();
    (joined.len() < word.len()).then_some(joined)
}

/// The extra for a word that begins with this token and has a dash before it.
pub(super) fn dashed(token: &str) -> String {
    format!("-{token}")
}

impl Token {
    /// Whether this token begins a word with a dash before it, such as `-xzf`.
    pub(super) fn follows_dash(&self) -> bool {
        self.before == Before::Dash
    }

    /// Whether there is at most a hyphen or an apostrophe between this token and the one before it.
    pub(super) fn continues_word(&self) -> bool {
        matches!(self.before, Before::Joiner | Before::Token(_))
    }

    fn push(&mut self, c: char, kind: Kind) {
        let is_full = self.text.len() >= MAX_TOKEN_CHARACTERS
            && self.text.chars().count() >= MAX_TOKEN_CHARACTERS;
        if is_full {
            return;
        }
        // A letter and its mark may also be written as one character. Hangul stays decomposed.
        if kind == Kind::Mark
            && is_combining_mark(c)
            && let Some(last) = self.text.pop()
        {
            match compose(last, c) {
                Some(composed) => self.text.push(composed),
                None => self.text.extend([last, c]),
            }
        } else {
            self.text.push(c);
        }
    }
}

/// The kind of a folded character; `None` if it separates tokens.
pub(super) fn kind(c: char) -> Option<Kind> {
    match c {
        'a'..='z' => Some(Kind::Letter),
        '0'..='9' => Some(Kind::Digit),
        _ if c.is_ascii() => None,
        _ if is_emoji(c) => Some(Kind::Single),
        // The vowels and final consonants of a syllable of Hangul.
        '\u{1161}'..='\u{11FF}' => Some(Kind::Mark),
        _ if is_combining_mark(c) => Some(Kind::Mark),
        _ if !c.is_alphanumeric() => None,
        _ if has_no_spaces(c) => Some(Kind::Single),
        _ => Some(Kind::Letter),
    }
}

/// Letters of scripts that put no spaces between words, or, like Hangul, join words and their
/// endings.
fn has_no_spaces(c: char) -> bool {
    matches!(c,
        // Thai, Lao, Burmese, Khmer.
        '\u{E00}'..='\u{EFF}' | '\u{1000}'..='\u{109F}' | '\u{1780}'..='\u{17FF}'
        | '\u{1100}'..='\u{115F}'
        // Kana and Han.
        | '\u{3000}'..='\u{9FFF}' | '\u{1B000}'..='\u{1B16F}' | '\u{20000}'..='\u{3FFFF}')
}

/// Blocks whose characters are shown as pictures, from Unicode's emoji-data.txt
/// (<https://www.unicode.org/Public/UCD/latest/ucd/emoji/emoji-data.txt>), rounded to whole rows.
fn is_emoji(c: char) -> bool {
    matches!(c,
        '\u{1F000}'..='\u{1FAFF}'
        | '\u{2600}'..='\u{27BF}'
        | '\u{2B00}'..='\u{2BFF}'
        | '\u{2300}'..='\u{23FF}'
        | '\u{2190}'..='\u{21FF}'
        | '\u{25A0}'..='\u{25FF}'
        // The frame of keycaps, such as #️⃣.
        | '\u{20E3}'
        | '\u{203C}' | '\u{2049}' | '\u{2934}' | '\u{2935}' | '\u{3030}'
        | '\u{3297}'
        | '\u{3299}' | '\u{303D}')
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn letters_digits_and_single_characters_are_tokens() {
        for (text, expected) in [
            ("Hello,  world! 3.14 foo_bar", "hello world 3 14 foo bar"),
            ("v4.12.1 IPv6 INV-1042", "v 4 12 1 ipv 6 inv 1042"),
            ("https://wiki.harbor.example", "https wiki harbor example"),
            ("ship🚀🎉 ❤️", "ship 🚀 🎉 ❤"),
            ("東京タワーで ﾃﾞ", "東 京 タ ワ ー で デ"),
            ("ท่าเรือ", "ท่ า เ รื อ"),
            ("हिन्दी", "हिन्दी"),
            (" \t\n.,;!? -- ... ", ""),
        ] {
            assert_eq!(words(text), expected, "{text}");
        }
    }

    #[test]
    fn a_syllable_of_hangul_is_a_token_that_starts_with_its_first_letters() {
        let [whole, typed] = ["도서관", "도서과"].map(words);
        assert_eq!(whole.split(' ').count(), 3);
        assert!(whole.starts_with(&typed));
    }

    #[test]
    fn words_with_hyphens_apostrophes_or_a_dash_have_an_extra() {
        for (text, expected) in [
            ("the wi-fi, we can’t", "the wi fi we can t | wifi | cant"),
            ("Port-la-Joie", "port la joie | portlajoie"),
            ("2024-12-20", "2024 12 20 | 20241220"),
            ("wi-fi6", "wi fi 6 | wifi 6"),
            (
                "tar -xzf --no-verify",
                "tar xzf no verify | -xzf | noverify | -no",
            ),
            ("-(12) -\"a b\"", "12 a b | -12 | -a"),
            (
                "covid-19 東京-大阪 dogs' - item",
                "covid 19 東 京 大 阪 dogs item",
            ),
        ] {
            assert_eq!(words(text), expected, "{text}");
        }
    }

    #[test]
    fn the_range_of_a_token_refers_to_the_original_text() {
        let text = "¡Ｈello! the Wi\u{2011}Fi ﷺ";
        let found: Vec<_> = tokens(text)
            .into_iter()
            .map(|token| (token.text, &text[token.range]))
            .collect();
        assert_eq!(found[0], ("hello".to_owned(), "Ｈello"));
        assert_eq!(found[2], ("wi".to_owned(), "Wi"));
        assert_eq!(found[4].1, "ﷺ", "one character can be several words");
        assert_eq!(found.last(), Some(&("wifi".to_owned(), "Wi\u{2011}Fi")));
    }

    #[test]
    fn long_words_and_long_texts_are_truncated() {
        assert_eq!(words(&"X".repeat(5000)), "x".repeat(100));
        assert!(words(&"ﷺ".repeat(10_000)).len() <= MAX_WORDS_BYTES);
        assert_eq!(words(&"😀".repeat(10_000)).split(' ').count(), 10_000);
    }

    proptest! {
        #[test]
        fn tokens_are_not_empty_and_come_from_the_text(text in any::<String>()) {
            for token in tokens(&text) {
                prop_assert!(text.get(token.range).is_some_and(|source| !source.is_empty()));
                prop_assert!(!token.text.is_empty() && !token.text.contains(char::is_whitespace));
            }
        }

        #[test]
        fn case_does_not_matter(text in "[a-zA-Zà-öØ-Þа-яΑ-Ρ ]{0,40}") {
            prop_assert_eq!(words(&text.to_uppercase()), words(&text));
        }
    }
}
