//! Lists: cursors, the header `Link`, and deleted objects.

use super::{create_chat, create_message};
use serde_json::json;
use testkit::client::Client;

pub(super) async fn messages_are_listed_in_pages(client: &Client) {
    let chat = create_chat(client).await;
    let messages = format!("{chat}/messages");
    let empty = client.get(&messages).await.expect(200);
    assert_eq!(
        empty.body,
        json!({ "data": [], "next": null, "complete_through": 0, "users": {}, "my_reactions": {} })
    );
    for number in 1..=7 {
        let message = create_message(client, &chat, &format!("number {number}")).await;
        assert_eq!(message, format!("{messages}/{number}"));
    }
    let page = client.get(&format!("{messages}?limit=3")).await.expect(200);
    assert_eq!(page.numbers(), [1, 2, 3]);
    assert_eq!(page.body["next"], 3);
    assert_eq!(
        page.next_link(),
        Some(format!("{messages}?after=3&limit=3"))
    );
    let last = client
        .get(&format!("{messages}?after=5&limit=3"))
        .await
        .expect(200);
    assert_eq!(last.numbers(), [6, 7]);
    assert_eq!((&last.body["next"], last.next_link()), (&json!(null), None));
    assert_eq!(last.body["complete_through"], 7);

    let before = client
        .get(&format!("{messages}?before=7&limit=2"))
        .await
        .expect(200);
    assert_eq!(
        before.numbers(),
        [5, 6],
        "the nearest ones below 7, in ascending order"
    );
    let backwards = client
        .numbers(&format!("{messages}?before=8&limit=3"))
        .await;
    assert_eq!(backwards, [vec![5, 6, 7], vec![2, 3, 4], vec![1]]);
    for (query, fields) in [
        ("after=1&before=3", &["before"][..]),
        ("before=0", &["before"]),
        ("limit=0&after=x&page=2", &["after", "limit", "page"]),
    ] {
        let refused = client.get(&format!("{messages}?{query}")).await;
        refused.expect_invalid(fields);
    }

    // Deleted messages are left out, and `complete_through` still goes beyond them.
    let fourth = format!("{messages}/4");
    client.delete(&fourth).await.expect(202);
    client.wait_until_deleted(&fourth).await;
    let pages = client.numbers(&format!("{messages}?limit=2")).await;
    assert_eq!(pages.concat(), [1, 2, 3, 5, 6, 7]);
    for end in ["before=8", "order=newest"] {
        let pages = client.numbers(&format!("{messages}?{end}&limit=3")).await;
        assert_eq!(pages[0], [5, 6, 7], "{end}");
        assert_eq!(pages[1..].concat(), [1, 2, 3], "{end}");
    }
    let page = client.get(&messages).await.expect(200);
    assert_eq!(page.body["complete_through"], 7);
    let gaps = format!("{chat}/gaps?after=0&limit=1");
    let gaps = client.get(&gaps).await.expect(200);
    assert_eq!(
        gaps.body,
        json!({ "data": [], "next": null }),
        "a deleted message is no gap"
    );
}

pub(super) async fn chats_are_listed_in_pages(client: &Client) {
    let application = client.create_application().await;
    let chats = format!("{application}/chats");
    for number in 1..=5 {
        let created = client
            .post(&chats, json!({ "name": format!("chat {number}") }))
            .await;
        let created = created.expect(201);
        assert_eq!(created.number(), number);
        client.read_when_stored(&created.location()).await;
    }
    let page = client.get(&format!("{chats}?limit=2")).await.expect(200);
    assert_eq!(page.numbers(), [1, 2]);
    assert_eq!(page.next_link(), Some(format!("{chats}?after=2&limit=2")));
    for page in client.pages(&format!("{chats}?limit=2")).await {
        assert_eq!(page.body["next"].is_null(), page.next_link().is_none());
    }
    let beyond = client.get(&format!("{chats}?after=9007199254740991")).await;
    assert_eq!(beyond.expect(200).body["data"], json!([]));
    for (query, fields) in [
        ("after=9007199254740992", &["after"][..]),
        ("after=-1&limit=201", &["after", "limit"]),
    ] {
        let refused = client.get(&format!("{chats}?{query}")).await;
        refused.expect_invalid(fields);
    }
    client.delete(&format!("{chats}/3")).await.expect(202);
    client.wait_until_deleted(&format!("{chats}/3")).await;
    let pages = client.numbers(&format!("{chats}?limit=2")).await;
    assert_eq!(pages.concat(), [1, 2, 4, 5]);
    assert_eq!(super::count(client, &application, "chats_count").await, 4);
}
