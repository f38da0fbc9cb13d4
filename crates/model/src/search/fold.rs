//! Folds text, so that letters which people consider the same are equal: `É` is `e`, `ß` is `ss`,
//! `۴` is `4`.
//!
//! The folded text is only compared, never shown. Most of the work is Unicode's compatibility
//! decomposition; the rest are letters that it leaves apart.

use unicode_normalization::char::{decompose_compatible, is_combining_mark};

/// The zeros of scripts with digits of their own. The digits 1 to 9 follow each of them.
const ZEROS: [u32; 35] = [
    0x660, 0x6F0, 0x7C0, 0x966, 0x9E6, 0xA66, 0xAE6, 0xB66, 0xBE6, 0xC66, 0xCE6, 0xD66, 0xDE6,
    0xE50, 0xED0, 0xF20, 0x1040, 0x1090, 0x17E0, 0x1810, 0x1946, 0x19D0, 0x1A80, 0x1A90, 0x1B50,
    0x1BB0, 0x1C40, 0x1C50, 0xA620, 0xA8D0, 0xA900, 0xA9D0, 0xA9F0, 0xAA50, 0xABF0,
];

/// Two names are the same when their folded forms are equal.
pub fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    text.chars().for_each(|c| fold_char(c, |c| folded.push(c)));
    folded
}

/// Calls `push` with the characters that stand for `c`: none, one or several.
///
/// Syllables of Hangul stay decomposed, so that one that is still being typed is the start of the
/// finished one.
pub(super) fn fold_char(c: char, mut push: impl FnMut(char)) {
    if c.is_ascii() {
        return push(c.to_ascii_lowercase());
    }
    // Otherwise "Harbor™" would be "harbortm".
    if matches!(c, '™' | '℠') {
        return;
    }
    decompose_compatible(c, |part| {
        let lower = part.to_lowercase().filter(|c| !is_ignored(*c));
        lower.for_each(|c| push_same(c, &mut push));
    });
}

fn push_same(c: char, push: &mut impl FnMut(char)) {
    let same = match c {
        'ß' => return "ss".chars().for_each(push),
        'æ' => return "ae".chars().for_each(push),
        'œ' => return "oe".chars().for_each(push),
        'þ' => return "th".chars().for_each(push),
        '\u{1161}'..='\u{11FF}' => return keys(c).into_iter().flatten().for_each(push),
        'ø' => 'o',
        'đ' | 'ð' => 'd',
        'ł' => 'l',
        'ħ' => 'h',
        'ı' => 'i',
        'ς' => 'σ',
        // Persian kaf and yeh, and Arabic letters that are often written for each other.
        '\u{6A9}' => '\u{643}',
        '\u{649}' | '\u{6CC}' => '\u{64A}',
        '\u{629}' => '\u{647}',
        '\u{671}' => '\u{627}',
        // What phones and word processors insert in place of the signs on a keyboard.
        '‘' | '’' | 'ʼ' => '\'',
        '“' | '”' | '„' | '״' => '"',
        '‐' | '–' | '−' => '-',
        _ => digit(c).unwrap_or(c),
    };
    push(same);
}

/// The keys with which a vowel or final consonant of Hangul is typed: 고 is the beginning of 과, and
/// 달 that of 닭.
fn keys(c: char) -> [Option<char>; 2] {
    const PAIRS: [[char; 3]; 18] = [
        ['\u{116A}', '\u{1169}', '\u{1161}'],
        ['\u{116B}', '\u{1169}', '\u{1162}'],
        ['\u{116C}', '\u{1169}', '\u{1175}'],
        ['\u{116F}', '\u{116E}', '\u{1165}'],
        ['\u{1170}', '\u{116E}', '\u{1166}'],
        ['\u{1171}', '\u{116E}', '\u{1175}'],
        ['\u{1174}', '\u{1173}', '\u{1175}'],
        ['\u{11AA}', '\u{11A8}', '\u{11BA}'],
        ['\u{11AC}', '\u{11AB}', '\u{11BD}'],
        ['\u{11AD}', '\u{11AB}', '\u{11C2}'],
        ['\u{11B0}', '\u{11AF}', '\u{11A8}'],
        ['\u{11B1}', '\u{11AF}', '\u{11B7}'],
        ['\u{11B2}', '\u{11AF}', '\u{11B8}'],
        ['\u{11B3}', '\u{11AF}', '\u{11BA}'],
        ['\u{11B4}', '\u{11AF}', '\u{11C0}'],
        ['\u{11B5}', '\u{11AF}', '\u{11C1}'],
        ['\u{11B6}', '\u{11AF}', '\u{11C2}'],
        ['\u{11B9}', '\u{11B8}', '\u{11BA}'],
    ];
    match PAIRS.iter().find(|[pair, ..]| *pair == c) {
        Some([_, first, second]) => [Some(*first), Some(*second)],
        None => [Some(c), None],
    }
}

fn digit(c: char) -> Option<char> {
    let c = u32::from(c);
    let zero = ZEROS[..ZEROS.partition_point(|zero| *zero <= c)].last()?;
    char::from_digit(c - zero, 10)
}

/// Characters that are not visible or only change how others look. Marks above U+0900 belong to
/// their letter, as in the scripts of India.
pub(super) fn is_ignored(c: char) -> bool {
    match c {
        '\u{0}'..'\u{900}' => {
            is_combining_mark(c)
                || matches!(
                    c,
                    '\u{AD}' | '\u{600}'
                        ..='\u{605}'
                            | '\u{61C}'
                            | '\u{640}'
                            | '\u{6DD}'
                            | '\u{70F}'
                            | '\u{890}'
                            | '\u{891}'
                            | '\u{8E2}'
                )
        }
        // Format characters.
        '\u{115F}' | '\u{1160}' | '\u{180B}'..='\u{180F}' | '\u{200B}'..='\u{200F}' => true,
        '\u{202A}'..='\u{202E}' | '\u{2060}'..='\u{206F}' | '\u{FEFF}' => true,
        '\u{FFF9}'..='\u{FFFB}' | '\u{E0000}'..='\u{E0FFF}' => true,
        // Variation selectors and skin tones.
        '\u{FE00}'..='\u{FE0F}' | '\u{1F3FB}'..='\u{1F3FF}' => true,
        // Marks for letters of any script.
        '\u{1AB0}'..='\u{1AFF}' | '\u{1DC0}'..='\u{1DFF}' | '\u{FE20}'..='\u{FE2F}' => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn letters_that_people_consider_the_same_are_equal() {
        for (text, folded) in [
            ("ÉTÉ été e\u{301}", "ete ete e"),
            ("Straße ẞ SS", "strasse ss ss"),
            ("İstanbul IĞDIR ığdır", "istanbul igdir igdir"),
            (
                "Smørrebrød Đường Łódź Œuvre",
                "smorrebrod duong lodz oeuvre",
            ),
            ("ΟΔΟΣ οδός", "οδοσ οδοσ"),
            ("کتاب كِتَاب", "كتاب كتاب"),
            ("۴۵۶ ٤٥٦ ४५६ ４５６ ④", "456 456 456 456 4"),
            ("Ｆｉｓｈ ﬁsh 𝓯𝓲𝓼𝓱", "fish fish fish"),
            ("a\u{200E}b\u{AD}c\u{FEFF}", "abc"),
            ("👍🏾 ❤️", "👍 ❤"),
            ("Harbor™", "harbor"),
            ("don’t “no” 5−3", "don't \"no\" 5-3"),
        ] {
            assert_eq!(fold(text), folded, "{text}");
        }
    }

    #[test]
    fn zeros_are_in_order() {
        assert!(ZEROS.is_sorted());
    }

    proptest! {
        #[test]
        fn folded_text_stays_the_same_when_it_is_folded_again(text in any::<String>()) {
            let folded = fold(&text);
            prop_assert_eq!(fold(&folded), folded);
        }
    }
}
