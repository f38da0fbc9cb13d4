//! Applications are isolated, and a search can be limited by chat, author and time.

use super::{Tenant, number_of, retry};
use model::Millis;
use model::search::{author_forms, fold};
use ports::{IndexDocument, Search, SearchRequest};
use std::sync::Arc;

pub(crate) async fn a_tenant_never_finds_the_messages_of_another(search: Arc<dyn Search>) {
    let [mine, other] = [Tenant::new(&search), Tenant::new(&search)];
    mine.put([mine.message((1, 1), "shared word")]).await;
    other
        .put([
            other.message((1, 1), "shared secret"),
            other.message((1, 2), "secrets shared"),
        ])
        .await;
    for query in [
        "secret",
        "secre",
        "secrte",
        "\"shared secret\"",
        "shared -word",
    ] {
        mine.expect(query, &[]).await;
    }
    other.expect("secret", &[(1, 1), (1, 2)]).await;
    mine.expect("shared", &[(1, 1)]).await;
    assert_eq!(mine.search(&mine.request("shared")).await.total, 1);
    let foreign = other.entries(1).await[0];
    let key = mine.chat(1).message(foreign.key.number);
    assert_eq!(retry(|| search.version(key, foreign.uid)).await, None);
    assert_eq!(mine.digests().await.len(), 1);
}

pub(crate) async fn a_search_in_a_chat_finds_only_its_messages(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    tenant
        .put([(1, 1), (2, 1), (2, 2), (22, 1)].map(|position| tenant.message(position, "word")))
        .await;
    tenant
        .expect("word", &[(1, 1), (2, 1), (2, 2), (22, 1)])
        .await;
    let among = SearchRequest {
        among: [1, 3, 22].map(number_of).into(),
        ..tenant.request("word")
    };
    let hits = tenant.search(&among).await.hits;
    assert_eq!(
        Vec::from_iter(hits.iter().map(|hit| hit.key.chat.number.get())),
        [1, 22]
    );
    let within = |chat| SearchRequest {
        chat: Some(number_of(chat)),
        ..tenant.request("word")
    };
    tenant.expect_hits(within(2), &[(2, 1), (2, 2)]).await;
    tenant.expect_hits(within(3), &[]).await;
    assert_eq!(tenant.search(&within(2)).await.total, 2);
}

pub(crate) async fn author_and_time_narrow_a_search(search: Arc<dyn Search>) {
    let tenant = Tenant::new(&search);
    let by = |number, author: &str| {
        let author = Some(fold(author));
        IndexDocument {
            author,
            ..tenant.message((1, number), "word")
        }
    };
    tenant
        .put([
            by(1, "Ada"),
            by(2, "ÁDA"),
            by(3, "Ada Lovelace"),
            tenant.message((1, 4), "word Ada"),
        ])
        .await;
    tenant
        .expect("word", &[(1, 1), (1, 2), (1, 3), (1, 4)])
        .await;
    let word = || tenant.request("word");
    let moment = |millis| Some(Millis::new(millis));
    let author = |name: &str| SearchRequest {
        authors: author_forms(name),
        ..word()
    };
    tenant.expect_hits(author("Ada"), &[(1, 1), (1, 2)]).await;
    tenant.expect_hits(author("Ada Lovelace"), &[(1, 3)]).await;
    tenant.expect_hits(author("Lovelace"), &[]).await;
    tenant
        .expect_hits(
            SearchRequest {
                since: moment(2000),
                ..word()
            },
            &[(1, 2), (1, 3), (1, 4)],
        )
        .await;
    tenant
        .expect_hits(
            SearchRequest {
                until: moment(2000),
                ..word()
            },
            &[(1, 1)],
        )
        .await;
    tenant
        .expect_hits(
            SearchRequest {
                since: moment(1001),
                until: moment(3001),
                ..word()
            },
            &[(1, 2), (1, 3)],
        )
        .await;
    tenant
        .expect_hits(
            SearchRequest {
                since: moment(9000),
                ..author("Ada")
            },
            &[],
        )
        .await;
}
