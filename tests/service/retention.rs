//! Retention, as a client sees it.

use crate::roles::{listen, next};
use crate::system::{System, TIMEOUT, start_system};
use crate::users::join;
use http::Method;
use model::clock;
use ops::{counts, gaps};
use serde_json::json;
use testkit::client::application_of;

/// Lets the jobs run as they would until this many days from now.
async fn let_days_pass(system: &System, days: i64) {
    let ports = &system.embedded.worker_ports;
    counts::fold(&*ports.store, TIMEOUT).await.unwrap();
    for hours in [24 * days - 2, 24 * days - 1, 24 * days] {
        let now = clock::now().plus(hours * 3_600_000);
        gaps::run_pass(
            &*ports.store,
            &*ports.numbers,
            &*ports.subscriber,
            now,
            TIMEOUT,
        )
        .await
        .unwrap();
        ports.store.clean_up(1_000, now).await.unwrap();
    }
    system.files_after(24 * days).await;
}

#[tokio::test]
async fn expired_messages_are_removed_with_one_event_and_return_410() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let (application, messages) = (application_of(&chat), format!("{chat}/messages"));
    let longer = system
        .create(
            &format!("{application}/chats"),
            json!({ "retention_days": 30 }),
        )
        .await;
    let kept = system.create_message(&longer, "word").await;
    system.send_file(&chat, "a", "bytes").await;
    // Its age counts from now.
    let imported = json!({ "content": "word", "created_at": "2020-01-01T00:00:00Z" });
    let send = || {
        system
            .call(Method::POST, &messages)
            .idempotency_key("key")
            .json(&imported)
            .send()
    };
    let last = send().await.expect(201).location();
    system.wait_until_searchable(&last).await;
    join(&system, &chat, "ada").await;
    let mut stream = listen(&system, &chat, "ada").await;

    let retention = format!("{application}/retention");
    system
        .put(&retention, json!({ "retention_days": 0 }))
        .await
        .expect_invalid(&["retention_days"]);
    let set = system
        .put(&retention, json!({ "retention_days": 7 }))
        .await
        .expect(200);
    assert_eq!(set.body["retention_days"], 7);
    let_days_pass(&system, 6).await;
    system.get(&last).await.expect(200);

    let_days_pass(&system, 8).await;
    let event = (
        "chat.truncated".to_owned(),
        json!({ "chat_number": 1, "through": 2 }),
    );
    assert_eq!(next(&mut stream).await, event);
    system.get(&last).await.expect_problem(410, "gone");
    system
        .patch(&last, json!({ "content": "a" }))
        .await
        .expect_problem(410, "gone");
    let shown = system.get(&chat).await.expect(200).body;
    assert_eq!(
        json!([shown["truncated_through"], shown["messages_count"]]),
        json!([2, 0])
    );
    let found = system
        .get(&format!("{application}/messages/search?query=word"))
        .await;
    assert_eq!(found.expect(200).body["total"], 1);
    assert_eq!(
        (
            system.count("SELECT COUNT(*) FROM messages").await,
            system.files_after(24 * 9).await
        ),
        (1, 0)
    );
    assert_eq!(
        system
            .get(&system.create_message(&chat, "new").await)
            .await
            .number(),
        3
    );

    let shorter = system
        .call(Method::PATCH, &longer)
        .json(json!({ "retention_days": null }));
    assert!(shorter.wait(10).send().await.expect(200).body["retention_days"].is_null());
    let_days_pass(&system, 9).await;
    system.get(&kept).await.expect_problem(410, "gone");
}

#[tokio::test]
async fn under_steady_load_the_database_stops_growing() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let (application, ports) = (application_of(&chat), &system.embedded.worker_ports);
    system
        .put(
            &format!("{application}/retention"),
            json!({ "retention_days": 1 }),
        )
        .await
        .expect(200);
    let mut rows = Vec::new();
    for round in 1..=3 {
        let mut last = String::new();
        for _ in 0..10 {
            (last, _) = system.send_file(&chat, "a", "bytes").await;
            system
                .call(
                    Method::PUT,
                    &format!("{last}/reactions/%F0%9F%91%8D?user=ada"),
                )
                .send()
                .await
                .expect(202);
            system
                .create(
                    &format!("{chat}/messages"),
                    json!({ "content": "a", "reply_to": 1 }),
                )
                .await;
        }
        system.delete(&last).await.expect(202);
        let_days_pass(&system, 10 * round).await;
        let_days_pass(&system, 10 * round + 1).await;
        let later = clock::now().plus(3_600_000);
        ops::live::remove_old_changes(&*ports.store, later, TIMEOUT)
            .await
            .unwrap();
        counts::fold(&*ports.store, TIMEOUT).await.unwrap();
        rows.push(system.rows_by_table().await);
    }
    assert_eq!(rows[1], rows[2]);
    assert_eq!(rows[2]["messages"], 0);
}
