//! Lists: cursors, the header `Link`, and deleted objects.

use super::{
    create_application, create_chat, create_message, numbers, read_when_stored, wait_until_deleted,
};
use serde_json::json;
use testkit::client::Client;

pub(super) async fn messages_are_listed_in_pages(client: &Client) {
    let chat = create_chat(client).await;
    let messages = format!("{chat}/messages");
    let empty = client.get(&messages).await.expect(200);
    assert_eq!(
        empty.body,
        json!({ "data": [], "next": null, "complete_through": 0 })
    );
    for number in 1..=7 {
        let message = create_message(client, &chat, &format!("number {number}")).await;
        assert_eq!(message, format!("{messages}/{number}"));
    }
    let page = client.get(&format!("{messages}?limit=3")).await.expect(200);
    assert_eq!(numbers(&page.body["data"]), [1, 2, 3]);
    assert_eq!(page.body["next"], 3);
    assert_eq!(
        page.next_link(),
        Some(format!("{messages}?after=3&limit=3"))
    );
    let last = client
        .get(&format!("{messages}?after=5&limit=3"))
        .await
        .expect(200);
    assert_eq!(numbers(&last.body["data"]), [6, 7]);
    assert_eq!((&last.body["next"], last.next_link()), (&json!(null), None));
    assert_eq!(last.body["complete_through"], 7);

    let before = client
        .get(&format!("{messages}?before=7&limit=2"))
        .await
        .expect(200);
    assert_eq!(
        numbers(&before.body["data"]),
        [5, 6],
        "the nearest ones below 7, in ascending order"
    );
    let mut backwards = Vec::new();
    let mut next = Some(format!("{messages}?before=8&limit=3"));
    while let Some(path) = next {
        let page = client.get(&path).await.expect(200);
        backwards.push(numbers(&page.body["data"]));
        next = page.next_link();
    }
    assert_eq!(backwards, [vec![5, 6, 7], vec![2, 3, 4], vec![1]]);
    client
        .get(&format!("{messages}?after=1&before=3"))
        .await
        .expect_invalid_fields(&["before"]);
    client
        .get(&format!("{messages}?limit=0"))
        .await
        .expect_invalid_fields(&["limit"]);

    // Deleted messages are left out, and `complete_through` still goes beyond them.
    let fourth = format!("{messages}/4");
    client.delete(&fourth).await.expect(202);
    wait_until_deleted(client, &fourth).await;
    let all = client.list(&format!("{messages}?limit=2")).await;
    assert_eq!(numbers(&json!(all)), [1, 2, 3, 5, 6, 7]);
    let page = client.get(&messages).await.expect(200);
    assert_eq!(page.body["complete_through"], 7);
    let gaps = client.get(&format!("{chat}/gaps")).await.expect(200);
    assert_eq!(
        gaps.body,
        json!({ "data": [], "next": null }),
        "a deleted message is no gap"
    );
}

pub(super) async fn chats_are_listed_in_pages(client: &Client) {
    let application = create_application(client).await;
    let chats = format!("{application}/chats");
    for number in 1..=5 {
        let created = client
            .post(&chats, json!({ "name": format!("chat {number}") }))
            .await;
        let created = created.expect(201);
        assert_eq!(created.number(), number);
        read_when_stored(client, &created.location()).await;
    }
    let page = client.get(&format!("{chats}?limit=2")).await.expect(200);
    assert_eq!(numbers(&page.body["data"]), [1, 2]);
    assert_eq!(page.next_link(), Some(format!("{chats}?after=2&limit=2")));
    client.delete(&format!("{chats}/3")).await.expect(202);
    wait_until_deleted(client, &format!("{chats}/3")).await;
    let all = client.list(&format!("{chats}?limit=2")).await;
    assert_eq!(numbers(&json!(all)), [1, 2, 4, 5]);
    assert_eq!(super::count(client, &application, "chats_count").await, 4);
}
