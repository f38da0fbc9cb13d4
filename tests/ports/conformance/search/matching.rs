//! Which queries match which texts. `cases.jsonl` lists what people type and what they expect to
//! find.

use super::{ChatAndNumber, Tenant, number_of};
use model::search::{Query, words};
use ports::{Search, SearchRequest};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) async fn a_match_contains_every_word_and_no_excluded_one(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let texts = [
        "The kernel panicked.",
        "Kernels don't panic, people do",
        "Panic! In the kernel",
        "a kernel, panic",
        "kernal pnaic",
        "unrelated e-mail about IPv6 at example.com",
    ];
    tenant.put_texts(&texts).await;
    for (query, expected) in [
        ("kernel", &[1, 2, 3, 4, 5][..]),
        ("KERNEL panic", &[1, 2, 3, 4, 5]),
        ("ker", &[1, 2, 3, 4, 5]),
        ("kernal", &[1, 3, 4, 5]),
        ("\"kernel\"", &[1, 3, 4]),
        ("\"kernel panic\"", &[4]),
        ("\"panic kernel\"", &[]),
        ("\"the kernel\"", &[1, 3]),
        ("kernel -panic", &[1, 5]),
        ("kernel -panic -pnaic", &[1]),
        ("kernel -\"the kernel\"", &[2, 4, 5]),
        ("panic do", &[2]),
        ("k", &[1, 2, 3, 4, 5]),
        ("a", &[4, 6]),
        ("a kernel", &[4]),
        ("ernel", &[]),
        ("mail", &[6]),
        ("e-mail", &[6]),
        ("ipv6", &[6]),
        ("ipv4", &[]),
        ("example.c", &[6]),
        ("absent", &[]),
        ("kernel absent", &[]),
    ] {
        let expected: Vec<ChatAndNumber> = expected.iter().map(|number| (1, *number)).collect();
        tenant.expect(query, &expected).await;
    }
}

pub(crate) async fn every_script_and_emoji_is_found(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let texts = [
        "ship it 🚀🎉 now",
        "I ❤️ NY 👨‍👩‍👧 🇩🇪",
        "שלום עולם",
        "مرحبا بالعالم",
        "東京タワーに行く",
        "京東",
        "Ελλάδα ΟΔΟΣ",
        "Cafe\u{301} ﬁsh",
        "สวัสดีครับ",
        "한국어 문장",
        "naïve Straße",
    ];
    tenant.put_texts(&texts).await;
    for (query, number) in [
        ("🚀", 1),
        ("🎉", 1),
        ("\"🚀🎉\"", 1),
        ("❤", 2),
        ("👨‍👩‍👧", 2),
        ("🇩🇪", 2),
        ("שלום", 3),
        ("עולם", 3),
        ("مرحبا", 4),
        ("بالعال", 4),
        ("東京", 5),
        ("タワー", 5),
        ("京東", 6),
        ("οδος", 7),
        ("ελλαδα", 7),
        ("CAFÉ", 8),
        ("fish", 8),
        ("สวัสดี", 9),
        ("한국어", 10),
        ("STRAßE", 11),
        ("naive", 11),
    ] {
        tenant.expect(query, &[(1, number)]).await;
    }
}

pub(crate) async fn people_find_what_they_expect(search: Arc<dyn Search>) {
    #[derive(Deserialize)]
    struct Case {
        class: String,
        text: String,
        query: String,
        finds: bool,
    }
    let cases = include_str!("cases.jsonl").lines();
    let cases: Vec<Case> = cases
        .map(|line| serde_json::from_str(line).expect("a case is JSON"))
        .collect();
    let texts: BTreeSet<&str> = cases.iter().map(|case| case.text.as_str()).collect();
    let texts: Vec<&str> = texts.into_iter().collect();
    let tenant = Tenant::new(&search);
    tenant.put_texts(&texts).await;
    for Case {
        class,
        text,
        query,
        finds,
    } in &cases
    {
        let is_found = !matching(query, &[text]).is_empty();
        assert_eq!(is_found, *finds, "{class}: {query:?} in {text:?}");
        let expected = matching(query, &texts);
        for chat in [None, Some(number_of(1))] {
            let request = SearchRequest {
                chat,
                ..tenant.request(query)
            };
            tenant.expect_hits(request, &expected).await;
        }
    }
}

/// As long as only its first letter is known, the last word of a phrase can be one of many.
pub(crate) async fn a_phrase_may_end_with_the_first_letter_of_many_words(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let letters = 'a'..='z';
    let words = letters
        .clone()
        .flat_map(|a| letters.clone().map(move |b| format!("the s{a}{b}")));
    let texts: Vec<String> = words.take(100).collect();
    tenant.put_texts(&texts).await;
    let all: Vec<ChatAndNumber> = (1..=100).map(|number| (1, number)).collect();
    tenant.expect("\"the s", &all).await;
}

/// Compares the engine with `Query::match_tokens` on texts of a small vocabulary in which most
/// words are prefixes or typos of others.
pub(crate) async fn a_search_finds_exactly_the_texts_that_its_query_matches(
    search: Arc<dyn Search>,
) {
    const WORDS: [&str; 32] = [
        "a", "ab", "abc", "acb", "abcd", "abdc", "abxcd", "abcde", "abcdef", "abcdfe", "bacdef",
        "abxxef", "abcdefgh", "kern", "kernel", "kernels", "kenrel", "kernal", "karnel", "vernel",
        "日", "本", "日本", "🚀", "é", "été", "ab-c", "abc'd", "-ab", "12", "v4.1", "v4.12",
    ];
    let tenant = Tenant::new(&search);
    let mut random = Random(7);
    let texts: Vec<String> = (0..150).map(|_| random.words(&WORDS, 6)).collect();
    tenant.put_texts(&texts).await;
    for _ in 0..250 {
        let mut query = random.words(&WORDS, 2);
        match random.below(4) {
            0 => query = format!("\"{query}\""),
            1 => query = format!("{} -{query}", random.words(&WORDS, 1)),
            _ => {}
        }
        let request = SearchRequest {
            limit: 200,
            ..tenant.request(&query)
        };
        tenant.expect_hits(request, &matching(&query, &texts)).await;
    }
}

/// The messages that `Query::match_tokens` finds, if these texts are the messages 1, 2, 3 .. of
/// chat 1.
fn matching<T: AsRef<str>>(query: &str, texts: &[T]) -> Vec<ChatAndNumber> {
    let query = Query::parse(query).expect("the query contains a token");
    let matches = |text: &T| {
        let words = words(text.as_ref());
        query
            .match_tokens(&words.split(' ').collect::<Vec<_>>())
            .is_some()
    };
    let texts = (1..).zip(texts).filter(|(_, text)| matches(text));
    texts.map(|(number, _)| (1, number)).collect()
}

/// A sequence of numbers that is the same in every run (Knuth's MMIX generator).
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("31 bits") % limit
    }

    /// One to `max` words.
    fn words(&mut self, from: &[&str], max: usize) -> String {
        let words: Vec<&str> = (0..=self.below(max))
            .map(|_| from[self.below(from.len())])
            .collect();
        words.join(" ")
    }
}
