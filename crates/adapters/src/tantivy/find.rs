//! Translates a `SearchRequest` into a query of tantivy, collects one page of hits and counts all
//! of them.
//!
//! Every matching document is visited, so the count is exact and pages do not depend on the
//! segments. The score says first how well each piece of the query matches, then how relevant the
//! message is by BM25. It depends only on the words of the tenant or chat.

use super::cancel::Cancelled;
use super::schema::{CHAT_NUMBER, CREATED_AT, Fields, NUMBER, Vocabulary};
use super::typos::typos;
use model::search::{MatchKind, Piece};
use model::{Millis, Number};
use ports::{Hit, Hits, Position, SearchRequest, Sort};
use std::ops::Bound;
use tantivy::collector::sort_key::{SortBySimilarityScore, SortByStaticFastValue};
use tantivy::collector::{Count, TopDocs};
use tantivy::query::{
    Bm25StatisticsProvider, BooleanQuery, BoostQuery, ConstScoreQuery, DisjunctionMaxQuery,
    InvertedIndexRangeQuery, Occur, PhrasePrefixQuery, PhraseQuery, Query, RangeQuery, TermQuery,
    TermSetQuery,
};
use tantivy::schema::{Field, IndexRecordOption};
use tantivy::{Order, Searcher, Term};

/// So small that BM25 only decides between messages for which the sum of `MatchKind::score` is
/// equal.
const BM25_BOOST: f32 = 0.0001;
/// How many words may continue the last token of a phrase, first in the alphabet.
const MAX_PHRASE_PREFIXES: u32 = 1_000;
/// The average number of words in a message, for BM25. A constant, because the real average would
/// depend on all tenants.
const AVERAGE_WORDS: u64 = 16;

/// The score, creation time (only with `Sort::Newest`), chat number and message number of a
/// document.
type FoundDocument = (f32, Option<i64>, Option<u64>, Option<u64>);

pub(super) fn find(
    searcher: &Searcher,
    fields: &Fields,
    request: &SearchRequest,
    cancelled: &Cancelled,
) -> tantivy::Result<Hits> {
    let query = query(searcher, fields, request, cancelled)?;
    let statistics = ScopeStatistics::new(searcher, &scope_term(fields, request))?;
    let column = |name: &str| SortByStaticFastValue::<u64>::for_field(name);
    let limit = request.limit as usize;
    // tantivy does not accept a limit of 0.
    let top = TopDocs::with_limit(limit.max(1)).and_offset(request.offset as usize);
    let (found, count): (Vec<FoundDocument>, usize) = match request.sort {
        Sort::Relevance => {
            let order = (SortBySimilarityScore, column(CHAT_NUMBER), column(NUMBER));
            let collector = (top.order_by(order), Count);
            let (found, count) =
                searcher.search_with_statistics_provider(&query, &collector, &statistics)?;
            let found = found.into_iter();
            let found = found.map(|((score, chat, number), _)| (score, None, chat, number));
            (found.collect(), count)
        }
        Sort::Number => {
            let ascending = |name| (column(name), Order::Asc);
            // The score comes last, so it does not influence the order. It is only included to be
            // returned.
            let order = (
                ascending(CHAT_NUMBER),
                ascending(NUMBER),
                SortBySimilarityScore,
            );
            let collector = (top.order_by(order), Count);
            let (found, count) =
                searcher.search_with_statistics_provider(&query, &collector, &statistics)?;
            let found = found.into_iter();
            let found = found.map(|((chat, number, score), _)| (score, None, chat, number));
            (found.collect(), count)
        }
        Sort::Newest { after } => {
            let created_at = SortByStaticFastValue::<i64>::for_field(CREATED_AT);
            let order = (
                created_at,
                column(CHAT_NUMBER),
                column(NUMBER),
                SortBySimilarityScore,
            );
            let collector = (top.order_by(order), Count);
            let page = match after {
                Some(after) => {
                    BooleanQuery::intersection(vec![Box::new(query.clone()), older(fields, after)])
                }
                None => query.clone(),
            };
            let (found, remaining) =
                searcher.search_with_statistics_provider(&page, &collector, &statistics)?;
            let count = match after {
                Some(_) => searcher.search(&query, &Count)?,
                None => remaining,
            };
            let found = found.into_iter();
            let found = found
                .map(|((created_at, chat, number, score), _)| (score, created_at, chat, number));
            (found.collect(), count)
        }
    };
    let position = |(_, created_at, chat, number): &FoundDocument| {
        Some(Position {
            created_at: Millis::new((*created_at)?),
            chat: Number::new((*chat)?)?,
            number: Number::new((*number)?)?,
        })
    };
    let is_full = found.len() >= limit;
    let next = found.last().filter(|_| is_full).and_then(position);
    let hit = |(score, _, chat, number): FoundDocument| {
        let chat = request.tenant.app().chat(Number::new(chat?)?);
        Some(Hit {
            key: chat.message(Number::new(number?)?),
            score,
        })
    };
    let total = count as u64;
    Ok(Hits {
        total: total.min(Hits::MAX_TOTAL),
        total_capped: total > Hits::MAX_TOTAL,
        hits: found.into_iter().take(limit).filter_map(hit).collect(),
        next,
    })
}

/// Matches the documents after this position in `Sort::Newest`.
fn older(fields: &Fields, after: Position) -> Box<dyn Query> {
    let terms = fields.position(after);
    let equal = |term: &Term| -> Box<dyn Query> {
        let bound = Bound::Included(term.clone());
        Box::new(RangeQuery::new(bound.clone(), bound))
    };
    let below = |term: &Term| -> Box<dyn Query> {
        Box::new(RangeQuery::new(
            Bound::Unbounded,
            Bound::Excluded(term.clone()),
        ))
    };
    let alternatives = (0..terms.len()).map(|first_below| -> Box<dyn Query> {
        let mut columns: Vec<Box<dyn Query>> = terms[..first_below].iter().map(equal).collect();
        columns.push(below(&terms[first_below]));
        Box::new(BooleanQuery::intersection(columns))
    });
    unscored(BooleanQuery::union(alternatives.collect()))
}

fn query(
    searcher: &Searcher,
    fields: &Fields,
    request: &SearchRequest,
    cancelled: &Cancelled,
) -> tantivy::Result<BooleanQuery> {
    let app = request.tenant.app();
    let words = match request.chat {
        Some(number) => fields.chat_words(app.chat(number)),
        None => fields.tenant_words(app),
    };
    let mut clauses = vec![(Occur::Must, unscored(exact(scope_term(fields, request))))];
    for piece in request.query.pieces() {
        clauses.extend(piece_clauses(searcher, &words, piece, cancelled)?);
    }
    for exclusion in request.query.exclusions() {
        clauses.push((
            Occur::MustNot,
            exclusion_query(&words, exclusion, cancelled),
        ));
    }
    if !request.among.is_empty() {
        let chats = request
            .among
            .iter()
            .map(|number| fields.chat(app.chat(*number)));
        clauses.push((Occur::Must, unscored(TermSetQuery::new(chats))));
    }
    if !request.authors.is_empty() {
        let authors = request.authors.iter().map(|author| fields.author(author));
        clauses.push((Occur::Must, unscored(TermSetQuery::new(authors))));
    }
    if request.since.is_some() || request.until.is_some() {
        let bound = |moment: Option<Millis>, bound: fn(Term) -> Bound<Term>| {
            moment.map_or(Bound::Unbounded, |moment| bound(fields.created_at(moment)))
        };
        let time = RangeQuery::new(
            bound(request.since, Bound::Included),
            bound(request.until, Bound::Excluded),
        );
        clauses.push((Occur::Must, unscored(time)));
    }
    Ok(BooleanQuery::new(clauses))
}

/// The term that restricts a search to one tenant or chat. Every query contains it.
fn scope_term(fields: &Fields, request: &SearchRequest) -> Term {
    let app = request.tenant.app();
    match request.chat {
        Some(number) => fields.chat(app.chat(number)),
        None => fields.app(app),
    }
}

/// The clauses for messages that match this piece, as defined by `search::Query::match_tokens`.
fn piece_clauses(
    searcher: &Searcher,
    words: &Vocabulary,
    piece: &Piece,
    cancelled: &Cancelled,
) -> tantivy::Result<Vec<(Occur, Box<dyn Query>)>> {
    let phrases = || piece.phrases().iter();
    let relevance = phrases().map(|phrase| -> Box<dyn Query> {
        Box::new(BoostQuery::new(
            phrase_query(words, phrase, cancelled),
            BM25_BOOST,
        ))
    });
    let mut relevance: Vec<Box<dyn Query>> = relevance.collect();
    let mut kinds: Vec<Box<dyn Query>> = phrases()
        .map(|phrase| scored(phrase_query(words, phrase, cancelled), MatchKind::Exact))
        .collect();
    if piece.is_prefix() {
        kinds.extend(
            phrases()
                .map(|phrase| scored(prefix_query(words, phrase, cancelled), MatchKind::Prefix)),
        );
    }
    let typos = typos(searcher, words, piece)?;
    if !typos.is_empty() {
        kinds.push(scored(Box::new(TermSetQuery::new(typos)), MatchKind::Typo));
    }
    if kinds.len() == 1 {
        // All matches are of the same kind.
        return Ok(vec![(Occur::Must, relevance.remove(0))]);
    }
    let kind: Box<dyn Query> = Box::new(DisjunctionMaxQuery::new(kinds));
    let relevance = relevance.into_iter().map(|query| (Occur::Should, query));
    Ok(std::iter::once((Occur::Must, kind))
        .chain(relevance)
        .collect())
}

/// Like `phrase_query`, but the last token also matches words that start with it.
fn prefix_query(words: &Vocabulary, tokens: &[String], cancelled: &Cancelled) -> Box<dyn Query> {
    if let [token] = tokens {
        let start = Bound::Included(words.term(token));
        let end = Bound::Excluded(words.term(&end_of_prefix(token)));
        return Box::new(InvertedIndexRangeQuery::new(start, end));
    }
    let terms = tokens.iter().map(|token| words.term(token)).collect();
    let mut query = PhrasePrefixQuery::new(terms);
    query.set_max_expansions(MAX_PHRASE_PREFIXES);
    cancelled.ends(query)
}

/// An upper bound for all words that start with `prefix`: no word contains U+10FFFF.
fn end_of_prefix(prefix: &str) -> String {
    format!("{prefix}\u{10FFFF}")
}

/// Matches these tokens next to each other, in this order.
fn phrase_query(words: &Vocabulary, tokens: &[String], cancelled: &Cancelled) -> Box<dyn Query> {
    let mut terms: Vec<Term> = tokens.iter().map(|token| words.term(token)).collect();
    match terms.len() {
        1 => Box::new(exact(terms.remove(0))),
        _ => cancelled.ends(PhraseQuery::new(terms)),
    }
}

/// Matches messages that contain this piece, but not those that contain it with its dash.
fn exclusion_query(words: &Vocabulary, piece: &Piece, cancelled: &Cancelled) -> Box<dyn Query> {
    let phrases = piece.phrases().iter();
    let phrases = phrases
        .map(|phrase| phrase_query(words, phrase, cancelled))
        .collect();
    let query: Box<dyn Query> = Box::new(BooleanQuery::new(vec![
        (Occur::Must, Box::new(BooleanQuery::union(phrases))),
        (Occur::MustNot, Box::new(exact(words.term(&piece.dashed())))),
    ]));
    // tantivy 0.27 seeks excluded queries back to documents that they have already passed, which
    // `PhraseScorer` does not allow (a debug assertion), but a union does. A union of a single
    // query would be simplified away, hence two.
    Box::new(BooleanQuery::union(vec![query.box_clone(), query]))
}

fn exact(term: Term) -> TermQuery {
    TermQuery::new(term, IndexRecordOption::WithFreqs)
}

fn unscored(query: impl Query) -> Box<dyn Query> {
    Box::new(ConstScoreQuery::new(Box::new(query), 0.0))
}

fn scored(query: Box<dyn Query>, kind: MatchKind) -> Box<dyn Query> {
    Box::new(ConstScoreQuery::new(query, kind.score()))
}

/// The statistics for BM25, as if the index contained only the messages of the tenant or chat.
struct ScopeStatistics<'a> {
    searcher: &'a Searcher,
    documents: u64,
}

impl<'a> ScopeStatistics<'a> {
    fn new(searcher: &'a Searcher, scope: &Term) -> tantivy::Result<Self> {
        Ok(Self {
            searcher,
            documents: searcher.doc_freq(scope)?.max(1),
        })
    }
}

impl Bm25StatisticsProvider for ScopeStatistics<'_> {
    fn total_num_tokens(&self, _field: Field) -> tantivy::Result<u64> {
        Ok(self.documents * AVERAGE_WORDS)
    }

    fn total_num_docs(&self) -> tantivy::Result<u64> {
        Ok(self.documents)
    }

    fn doc_freq(&self, term: &Term) -> tantivy::Result<u64> {
        self.searcher.doc_freq(term)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::TantivyIndex;
    use super::*;
    use model::search;
    use model::{AppId, Uid};
    use ports::{IndexDocument, IndexEntry, IndexWrite, Search};

    pub(in super::super) fn message(app: i64, number: u64, text: &str) -> IndexWrite {
        let number = Number::new(number).unwrap();
        let chat = AppId::from_stored(app).chat(Number::new(1).unwrap());
        let uid = Uid::from_digest(rand::random());
        let entry = IndexEntry {
            key: chat.message(number),
            uid,
            version: 1,
        };
        let words = search::words(text);
        IndexWrite::Put(IndexDocument {
            entry,
            words,
            author: None,
            created_at: Millis::new(0),
        })
    }

    pub(in super::super) fn request(app: i64, chat: Option<u64>, query: &str) -> SearchRequest {
        SearchRequest {
            tenant: model::testing::tenant(AppId::from_stored(app)),
            chat: chat.and_then(Number::new),
            among: Vec::new(),
            query: search::Query::parse(query).unwrap(),
            authors: Vec::new(),
            since: None,
            until: None,
            sort: Sort::Relevance,
            offset: 0,
            limit: 100,
        }
    }

    #[tokio::test]
    async fn a_cancelled_search_examines_no_more_phrases() {
        let dir = tempfile::tempdir().unwrap();
        let index = TantivyIndex::open(dir.path()).unwrap();
        index.write(&[message(1, 1, "a b c")]).await.unwrap();
        let (searcher, fields) = (index.inner.reader.searcher(), &index.inner.fields);
        for query in ["a.b", "\"a b\""].map(|query| request(1, None, query)) {
            let guard = super::super::CancelOnDrop::default();
            let cancelled = guard.0.clone();
            let total = || find(&searcher, fields, &query, &cancelled).unwrap().total;
            assert_eq!(total(), 1);
            drop(guard);
            assert_eq!(total(), 0);
        }
    }

    #[tokio::test]
    async fn messages_of_other_tenants_change_neither_hits_nor_scores() {
        let dir = tempfile::tempdir().unwrap();
        let index = TantivyIndex::open(dir.path()).unwrap();
        let texts = [
            "a kernel panic",
            "kernels and a long text about panic, panic and panic",
            "kernal",
        ];
        let mine: Vec<_> = (1..)
            .zip(texts)
            .map(|(number, text)| message(1, number, text))
            .collect();
        index.write(&mine).await.unwrap();
        let queries = ["kernel", "kernel panic", "\"a kernel\"", "kernel -panic"];
        let requests = queries
            .iter()
            .flat_map(|query| [None, Some(1)].map(|chat| request(1, chat, query)));
        let requests: Vec<_> = requests.collect();
        let mut before = Vec::new();
        for request in &requests {
            before.push(index.query(request).await.unwrap());
        }
        let others: Vec<_> = (1..200)
            .map(|number| message(2, number, "a kernel a panic kernle"))
            .collect();
        index.write(&others).await.unwrap();
        for (request, before) in requests.iter().zip(before) {
            assert_eq!(index.query(request).await.unwrap(), before);
        }
    }
}
