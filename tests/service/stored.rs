//! Accepted data is returned as it was sent, and a damaged row affects no other row.

use crate::system::start_system;
use serde_json::json;
use testkit::response::Response;

#[tokio::test]
async fn metadata_is_returned_with_every_digit_of_its_numbers() {
    let system = start_system().await;
    let application = system.create_application().await;
    let many = vec!["30e22"; 1_300].join(",");
    let metadata = format!(
        r#"{{"many":[{many}],"long":123456789012345678901234567890,"price":1.10,"text":"é"}}"#
    );
    let body = format!(r#"{{"metadata": {}}}"#, metadata.replace(':', " : "));
    let created = system
        .call(http::Method::POST, &format!("{application}/chats"))
        .raw("application/json", body)
        .send()
        .await
        .expect(201);
    let body = format!(r#"{{"content":"price","metadata":{metadata}}}"#);
    let chat = created.location();
    let message = system
        .call(http::Method::POST, &format!("{chat}/messages"))
        .raw("application/json", body)
        .send()
        .await
        .expect(201)
        .location();
    for path in [
        &chat,
        &message,
        &format!("{application}/chats"),
        &format!("{chat}/messages"),
        "/api/v1/chats",
        "/api/v1/messages",
    ] {
        let response = system.get(path).await.expect(200);
        assert!(
            response.text.contains(&metadata),
            "{path}: {}",
            response.text
        );
    }
}

#[tokio::test]
async fn a_damaged_message_is_left_out_of_lists_and_searches_and_affects_no_other() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    for _ in 1..=6 {
        system.create_message(&chat, "a walrus").await;
    }
    for sql in [
        "UPDATE messages SET metadata = '{' WHERE number = 2",
        "UPDATE messages SET author = CAST(x'ff' AS TEXT) WHERE number = 3",
        "UPDATE messages SET fingerprint = x'00' WHERE number = 5",
    ] {
        system.execute(sql).await;
    }
    let messages = format!("{chat}/messages");
    for list in [&messages, "/api/v1/messages"] {
        for limit in [1, 2, 3, 200] {
            let pages = system.numbers(&format!("{list}?limit={limit}")).await;
            assert_eq!(pages.concat(), [1, 4, 6], "{list}");
        }
    }
    let page = system.get(&messages).await.expect(200);
    assert_eq!(page.body["complete_through"], 6);
    for number in [2, 3, 5] {
        system
            .get(&format!("{messages}/{number}"))
            .await
            .expect_problem(500, "internal");
    }
    let search = format!("{messages}/search?query=walrus&sort=number");
    let finds_others = |found: &Response| found.status == 200 && found.numbers() == [1, 4, 6];
    system.get_until(&search, finds_others).await;
    let next = system.create_message(&chat, "the next").await;
    assert_eq!(next, format!("{messages}/7"));
    assert!(telemetry::metrics::render().contains("\nchat_damaged_rows_total "));
}

#[tokio::test]
async fn a_damaged_chat_is_left_out_of_lists_and_affects_no_other() {
    let system = start_system().await;
    let application = system.create_application().await;
    let chats = format!("{application}/chats");
    for _ in 1..=3 {
        system.post(&chats, json!({})).await.expect(201);
    }
    system
        .execute("UPDATE chats SET metadata = 'x' WHERE number = 2")
        .await;
    for list in [&chats, "/api/v1/chats"] {
        let pages = system.numbers(&format!("{list}?limit=1")).await;
        assert_eq!(pages.concat(), [1, 3], "{list}");
    }
    let send = |chat: u64| {
        let path = format!("{chats}/{chat}/messages");
        let system = &system;
        async move { system.post(&path, json!({ "content": "a" })).await.status }
    };
    // A message is stored without reading the row of its chat, so even the damaged chat accepts
    // messages.
    let statuses = futures::future::join_all((0..60).map(|n| send(n % 3 + 1))).await;
    assert_eq!(statuses, [201; 60]);
}
