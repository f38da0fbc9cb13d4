//! Search: words, typos, prefixes, phrases, exclusions, filters and pages.

use super::{create_chat, create_message, found_numbers, search_messages};
use serde_json::json;
use testkit::client::{Client, application_of};
use testkit::eventually::eventually;

pub(super) async fn search_finds_words(client: &Client) {
    let chat = create_chat(client).await;
    let application = application_of(&chat);
    let contents = [
        "The kernel panicked at midnight",
        "A kernel does not panic; people <b>do</b>",
        "Midnight snacks for everybody 🚀",
        "Ünïcödé wörds, and 東京タワー too",
    ];
    for content in contents {
        let message = create_message(client, &chat, content).await;
        let status = client.wait_until_searchable(&message).await;
        assert_eq!(
            (&status["status"], &status["rev"]),
            (&json!("stored"), &json!(0))
        );
        assert!(status["accepted_at"].is_string() && status["stored_at"].is_string());
    }
    for (query, expected) in [
        ("kernel", &[1, 2][..]),
        ("KERNEL Midnight", &[1]),
        ("kernal", &[1, 2]),
        ("kenrel", &[1, 2]),
        ("mid", &[1, 3]),
        ("panic", &[1, 2]),
        ("\"panic\"", &[2]),
        ("\"kernel panicked\"", &[1]),
        ("\"panicked kernel\"", &[]),
        ("kernel -midnight", &[2]),
        ("-kernel", &[1, 2]),
        ("...", &[]),
        ("midnight -\"for everybody\"", &[1]),
        ("🚀", &[3]),
        ("wörds", &[4]),
        ("東京", &[4]),
        ("ünïcödé", &[4]),
        ("absent", &[]),
    ] {
        let parameters = [("query", query), ("sort", "number")];
        assert_eq!(
            found_numbers(client, &chat, &parameters).await,
            expected,
            "{query}"
        );
        assert_eq!(
            found_numbers(client, application, &parameters).await,
            expected,
            "{query}"
        );
    }
    for alias in [
        "messages?query=kernel&sort=number",
        "messages?q=kernel",
        "messages/search?q=kernel",
    ] {
        let same = client.read(&format!("{chat}/{alias}")).await.expect(200);
        assert_eq!(same.body["total"], 2, "{alias}");
    }

    let hits = search_messages(client, &chat, &[("query", "people")])
        .await
        .body;
    let hit = &hits["messages"][0];
    assert_eq!(hit["message_number"], 2);
    let highlight = "A kernel does not panic; <em>people</em> &lt;b&gt;do&lt;/b&gt;";
    assert_eq!(hit["highlight"], highlight);
    let stored = client.get(&format!("{chat}/messages/2")).await.expect(200);
    for (field, value) in stored.body.as_object().expect("a message is an object") {
        assert_eq!(hit[field], *value, "{field}");
    }
    let with_typo = search_messages(client, &chat, &[("q", "poeple")]).await;
    assert_eq!(with_typo.body["messages"][0]["highlight"], highlight);

    // A message in another chat is found only in the application.
    let other = client.create_chat_in(application).await;
    client.read_when_stored(&other).await;
    let message = create_message(client, &other, "other people").await;
    client.wait_until_searchable(&message).await;
    for (place, total) in [(chat.as_str(), 1), (application, 2)] {
        let found = search_messages(client, place, &[("query", "people")]).await;
        assert_eq!(found.body["total"], total, "{place}");
        assert_eq!(found.body["total_pages"], 1, "{place}");
    }
}

pub(super) async fn search_follows_edits_and_deletes(client: &Client) {
    let chat = create_chat(client).await;
    let message = create_message(client, &chat, "caterpillar").await;
    let other = create_message(client, &chat, "untouched").await;
    client.wait_until_searchable(&other).await;
    client.wait_until_searchable(&message).await;
    let edited = client
        .patch(&message, json!({ "content": "butterfly" }))
        .await;
    client
        .read_revision(&message, &edited.expect(202).body["rev"])
        .await;
    client.wait_until_searchable(&message).await;
    assert_eq!(
        found_numbers(client, &chat, &[("query", "butterfly")]).await,
        [1]
    );
    assert_eq!(
        found_numbers(client, &chat, &[("query", "caterpillar")]).await,
        [0; 0]
    );
    client.delete(&message).await.expect(202);
    client.wait_until_deleted(&message).await;
    // A deleted message is not found, even if the index still contains it.
    assert_eq!(
        found_numbers(client, &chat, &[("query", "butterfly")]).await,
        [0; 0]
    );
    let untouched = found_numbers(client, &chat, &[("query", "untouched")]).await;
    assert_eq!(untouched, [2]);
}

pub(super) async fn search_results_are_filtered_and_paged(client: &Client) {
    let chat = create_chat(client).await;
    let mut last = String::new();
    for (day, author) in (1..=5).zip(["ada", "bob", "ada", "bob", "ada"]) {
        let body = json!({
            "content": format!("report of day {day}"), "author": author,
            "created_at": format!("2020-01-0{day}T00:00:00Z"),
        });
        let created = client.post(&format!("{chat}/messages"), body).await;
        last = created.expect(201).location();
    }
    for number in 1..=5 {
        let message = format!("{chat}/messages/{number}");
        client.read_when_stored(&message).await;
        client.wait_until_searchable(&message).await;
    }
    assert_eq!(last, format!("{chat}/messages/5"));
    let report = ("query", "report");
    let by_number = ("sort", "number");
    for (more, expected) in [
        (vec![("author", "Ada")], &[1, 3, 5][..]),
        (vec![("author", "ad")], &[]),
        (vec![("since", "2020-01-03T00:00:00Z")], &[3, 4, 5]),
        (vec![("since", "2020-01-03T01:00:00+01:00")], &[3, 4, 5]),
        (vec![("until", "2020-01-03T00:00:00Z")], &[1, 2]),
        (
            vec![
                ("since", "2020-01-02T00:00:00Z"),
                ("until", "2020-01-05T00:00:00Z"),
                ("author", "bob"),
            ],
            &[2, 4],
        ),
    ] {
        let query = [vec![report, by_number], more].concat();
        for place in [chat.as_str(), application_of(&chat)] {
            let found = found_numbers(client, place, &query).await;
            assert_eq!(found, expected, "{query:?} in {place}");
        }
    }
    let page = search_messages(
        client,
        &chat,
        &[report, by_number, ("per_page", "2"), ("page", "2")],
    )
    .await;
    assert_eq!(page.numbers(), [3, 4]);
    let totals = ["total", "total_pages", "page", "per_page"].map(|name| page.body[name].as_u64());
    assert_eq!(totals, [Some(5), Some(3), Some(2), Some(2)]);
    assert_eq!(page.body["total_capped"], false);
    let next = page.next_link().expect("there is a third page");
    let third = client.read(&next).await.expect(200);
    assert_eq!(third.numbers(), [5]);
    assert_eq!(third.next_link(), None);
    for (sort, expected) in [("number", [1, 2, 3, 4, 5]), ("newest", [5, 4, 3, 2, 1])] {
        let path = format!("{chat}/messages/search?query=%22report%22&sort={sort}&per_page=2");
        assert_eq!(client.numbers(&path).await.concat(), expected, "{sort}");
    }
    let too_deep = format!("{chat}/messages/search?query=report&page=11&per_page=100");
    client.get(&too_deep).await.expect_invalid(&["page"]);

    // A search in another application finds none of these messages.
    let foreign = create_chat(client).await;
    let nothing = eventually(
        super::TIMEOUT,
        async || found_numbers(client, &foreign, &[report]).await,
        |_| true,
    );
    assert_eq!(nothing.await, [0; 0]);
}
