//! The inbox of a user over HTTP, and the search in it.

use crate::system::start_system;
use crate::users::{leave, user};
use serde_json::json;

#[tokio::test]
async fn the_link_to_the_next_page_keeps_the_order_and_the_filter() {
    let system = start_system().await;
    let application = system.create_application().await;
    let chats = format!("{application}/chats");
    for (number, minute) in [(1, 30), (2, 10), (3, 40), (4, 20)] {
        let chat = system.create(&chats, json!({ "members": ["ada"] })).await;
        let author = if number == 4 { "ada" } else { "bob" };
        let message = json!({ "content": "a", "author": author, "created_at": format!("2020-01-01T00:{minute}:00Z") });
        system.create(&format!("{chat}/messages"), message).await;
    }
    let inbox = format!("{application}/users/ada/chats");
    for (list, expected) in [
        (format!("{chats}?order=activity"), vec![3, 1, 4, 2]),
        (format!("{inbox}?order=activity"), vec![3, 1, 4, 2]),
        (format!("{inbox}?order=activity&unread=true"), vec![3, 1, 2]),
        (format!("{inbox}?unread=true"), vec![1, 2, 3]),
    ] {
        assert_eq!(
            system.numbers(&format!("{list}&limit=1")).await.concat(),
            expected,
            "{list}"
        );
    }
    for query in ["order=activity&after=1", "after=1_1"] {
        system
            .get(&format!("{inbox}?{query}"))
            .await
            .expect_invalid(&["after"]);
    }
}

#[tokio::test]
async fn an_entry_names_the_other_members_unless_they_are_hidden() {
    let system = start_system().await;
    let application = system.create_application().await;
    let bob = json!({ "name": "Bob", "image": null });
    system
        .put(&format!("{application}/users/bob"), bob.clone())
        .await
        .expect(200);
    let ada = user(&system, &application, "ada").await;
    for (number, hide_members, others, users) in [
        (1, false, json!(["bob"]), json!({ "bob": bob })),
        (2, true, json!([]), json!({})),
    ] {
        let body = json!({ "members": ["ada", "bob"], "hide_members": hide_members });
        system.create(&format!("{application}/chats"), body).await;
        let inbox = format!("{application}/users/ada/chats");
        let entry = ada.get(&format!("{inbox}/{number}")).await.expect(200).body;
        assert_eq!((&entry["others"], &entry["users"]), (&others, &users));
        let page = ada.get(&format!("{inbox}?after={}", number - 1)).await.body;
        assert_eq!(
            (&page["data"][0]["others"], &page["users"]),
            (&others, &users)
        );
    }
}

#[tokio::test]
async fn a_user_finds_only_the_messages_of_own_chats() {
    let system = start_system().await;
    let application = system.create_application().await;
    let mut chats = Vec::new();
    for member in ["ada", "bob", "ada"] {
        let chat = system
            .create(
                &format!("{application}/chats"),
                json!({ "members": [member] }),
            )
            .await;
        system
            .wait_until_searchable(&system.create_message(&chat, "walrus").await)
            .await;
        chats.push(chat);
    }
    let ada = user(&system, &application, "ada").await;
    let search = format!("{application}/messages/search?query=walrus");
    for (chat, total) in [(&chats[1], 2), (&chats[0], 1), (&chats[2], 0)] {
        leave(&system, chat, "ada").await;
        let found = ada.get(&search).await.expect(200);
        assert_eq!(
            (found.body["total"].clone(), found.numbers().len()),
            (json!(total), total)
        );
    }
}
