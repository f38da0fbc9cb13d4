//! The order of hits, their pages and their total number.

use super::{ChatAndNumber, Tenant, eventually};
use model::Millis;
use ports::{Hits, IndexDocument, Search, SearchRequest, Sort};
use std::sync::Arc;

pub(crate) async fn exact_matches_come_before_prefix_and_typo_matches(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    tenant
        .put([
            tenant.message((1, 1), "kernal panic here"),
            tenant.message((1, 2), "kernel panic here"),
            tenant.message((1, 3), "kernels panic here"),
        ])
        .await;
    let request = SearchRequest {
        sort: Sort::Relevance,
        ..tenant.request("kernel")
    };
    tenant
        .expect_hits(request.clone(), &[(1, 2), (1, 3), (1, 1)])
        .await;
    let scores: Vec<f32> = tenant
        .search(&request)
        .await
        .hits
        .iter()
        .map(|hit| hit.score)
        .collect();
    assert!(scores.is_sorted_by(|a, b| a > b), "{scores:?}");

    let tenant = Tenant::new(&search);
    tenant.put_texts(&["helo", "helot", "hello"]).await;
    let request = SearchRequest {
        sort: Sort::Relevance,
        ..tenant.request("helo")
    };
    tenant.expect_hits(request, &[(1, 1), (1, 2), (1, 3)]).await;
}

pub(crate) async fn the_worst_matching_piece_decides_the_order(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let texts = [
        "kernal panic panic panic",
        "kernel kernel panics",
        "a kernel and a long text about panic",
    ];
    tenant.put_texts(&texts).await;
    let request = SearchRequest {
        sort: Sort::Relevance,
        ..tenant.request("kernel panic")
    };
    tenant.expect_hits(request, &[(1, 3), (1, 2), (1, 1)]).await;
}

pub(crate) async fn of_equal_scores_the_newer_message_comes_first(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    for position in [(2, 1), (1, 3), (1, 1), (1, 2), (2, 2)] {
        tenant.put([tenant.message(position, "equal words")]).await;
    }
    let newer_first = [(2, 2), (2, 1), (1, 3), (1, 2), (1, 1)];
    tenant
        .expect_hits(
            SearchRequest {
                sort: Sort::Relevance,
                ..tenant.request("equal")
            },
            &newer_first,
        )
        .await;
    let ascending = [(1, 1), (1, 2), (1, 3), (2, 1), (2, 2)];
    tenant
        .expect_hits(
            SearchRequest {
                sort: Sort::Number,
                ..tenant.request("equal")
            },
            &ascending,
        )
        .await;
}

pub(crate) async fn pages_contain_each_hit_exactly_once(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    for numbers in [1..=10, 11..=25] {
        tenant
            .put(numbers.map(|number| tenant.message((1, number), "word")))
            .await;
    }
    let all: Vec<ChatAndNumber> = (1..=25).map(|number| (1, number)).collect();
    tenant.expect("word", &all).await;
    for sort in [Sort::Number, Sort::Relevance] {
        let mut seen = Vec::new();
        for page in 0..4 {
            let request = SearchRequest {
                sort,
                offset: page * 7,
                limit: 7,
                ..tenant.request("word")
            };
            assert_eq!(tenant.search(&request).await.total, 25);
            seen.extend(tenant.hits(&request).await);
        }
        seen.sort_unstable();
        assert_eq!(seen, all);
    }
    let beyond = SearchRequest {
        offset: 900,
        ..tenant.request("word")
    };
    let Hits {
        total,
        total_capped,
        hits,
        next: _,
    } = tenant.search(&beyond).await;
    assert_eq!((total, total_capped, hits), (25, false, vec![]));
}

pub(crate) async fn the_newest_come_first_and_a_cursor_continues_after_each_page(
    search: Arc<dyn Search>,
) {
    let tenant = Tenant::new(&search);
    let created = |(chat, number), second: i64| IndexDocument {
        created_at: Millis::new(second * 1000),
        ..tenant.message((chat, number), "word")
    };
    tenant
        .put([
            created((1, 1), 5),
            created((1, 2), 3),
            created((2, 1), 3),
            created((2, 2), 3),
            created((3, 1), 4),
        ])
        .await;
    let newest = |after| SearchRequest {
        sort: Sort::Newest { after },
        limit: 2,
        ..tenant.request("word")
    };
    tenant.expect_hits(newest(None), &[(1, 1), (3, 1)]).await;
    let mut after = None;
    for expected in [&[(1, 1), (3, 1)][..], &[(2, 2), (2, 1)], &[(1, 2)]] {
        assert_eq!(tenant.hits(&newest(after)).await, expected);
        let page = tenant.search(&newest(after)).await;
        assert_eq!(page.total, 5);
        after = page.next;
    }
    assert_eq!(after, None);
}

pub(crate) async fn the_total_is_capped_at_a_thousand(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let request = tenant.request("word");
    let total = || async {
        let hits = tenant.search(&request).await;
        (hits.total, hits.total_capped)
    };
    tenant
        .put((1..=1000).map(|number| tenant.message((1, number), "word")))
        .await;
    eventually("a thousand", (1000, false), total).await;
    tenant.put([tenant.message((1, 1001), "word")]).await;
    eventually("one more", (1000, true), total).await;
    let last = SearchRequest {
        offset: 990,
        limit: 10,
        ..tenant.request("word")
    };
    let expected: Vec<ChatAndNumber> = (991..=1000).map(|number| (1, number)).collect();
    tenant.expect_hits(last, &expected).await;
}
