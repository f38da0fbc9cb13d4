//! Search over HTTP. How words match is tested in `crates/model/src/search`.

use crate::system::start_system;
use http::Method;
use serde_json::{Value, json};

#[tokio::test]
async fn users_get_no_scores_because_these_depend_on_chats_of_others() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    system.create_message(&chat, "penguin").await;
    let search = format!("{chat}/messages/search?query=penguin");
    let found = system
        .get_until(&search, |found| found.body["total"] == 1)
        .await;
    assert!(found.body["messages"][0]["score"].is_number());

    let member = system.call(Method::PUT, &format!("{chat}/members/ada"));
    member.send().await.expect(204);
    let tokens = chat.replace("/chats/1", "/tokens");
    let issued = system.post(&tokens, json!({ "user": "ada" })).await;
    let token = issued.expect(200).string("token").to_owned();
    let found = system.with_key(&token).get(&search).await;
    let found = &found.expect(200).body["messages"][0];
    assert_eq!(found["content"], "penguin");
    assert_eq!(found["score"], Value::Null);
}

#[tokio::test]
async fn any_text_is_a_valid_query() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let long = "x%20".repeat(17);
    for (query, is_truncated) in [("", false), ("%20", false), ("-only", false), (&long, true)] {
        let search = format!("{chat}/messages/search?query={query}");
        let found = system.get(&search).await.expect(200);
        assert_eq!(found.body["total"], 0, "{query}");
        assert_eq!(found.body["query_truncated"], is_truncated, "{query}");
    }
}

#[tokio::test]
async fn a_search_with_an_invalid_parameter_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let search = format!("{chat}/messages/search");
    system.get(&search).await.expect_invalid(&["query"]);
    let wrong =
        format!("{search}?query=a&page=0&per_page=101&sort=best&author=&since=x&until=y&limit=3");
    // A form sends `author=` if nothing was entered.
    let fields = ["page", "per_page", "sort", "since", "until", "limit"];
    system.get(&wrong).await.expect_invalid(&fields);
    system
        .get(&format!("{search}?query=a&page=11&per_page=100"))
        .await
        .expect_invalid(&["page"]);
    system
        .get(&format!("{search}?query=a&after=1"))
        .await
        .expect_invalid(&["after"]);
    system
        .get(&format!("{search}?query=a&q=b"))
        .await
        .expect_invalid(&["query"]);
    system
        .get(&format!("{search}?query=%ff"))
        .await
        .expect_invalid(&["query"]);
    let unknown = chat.replace("/chats/1", "/chats/2/messages/search?query=a");
    system.get(&unknown).await.expect_problem(404, "not-found");
}
