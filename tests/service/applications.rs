//! Applications: their list, invalid names, and quotas.

use crate::system::{ADMIN_KEY, System, start_system, with_keys};
use http::Method;
use serde_json::{Value, json};
use testkit::client::application_of;
use testkit::response::Response;

#[tokio::test]
async fn applications_are_listed_in_pages_newest_last() {
    let system = start_system().await;
    for name in ["a", "b", "c"] {
        system
            .post("/applications", json!({ "application": { "name": name } }))
            .await
            .expect(201);
    }
    let first = system.get("/applications?per_page=2").await.expect(200);
    assert_eq!(
        first.body["meta"],
        json!({ "page": 1, "per_page": 2, "total": 3, "total_pages": 2 })
    );
    let names = |page: &serde_json::Value| {
        page["data"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["name"].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(names(&first.body), ["a", "b"]);
    // After a deletion, the next page still starts with the next application.
    let token = first.body["data"][0]["token"].as_str().unwrap();
    system
        .delete(&format!("/applications/{token}"))
        .await
        .expect(202);
    let next = first.next_link().unwrap();
    let second = system.get(&next).await.expect(200);
    assert_eq!(names(&second.body), ["c"]);
    assert_eq!(second.next_link(), None);
    assert_eq!(second.body["next"], json!(null));
    let by_page = system.get("/applications?page=2&per_page=1").await;
    assert_eq!(names(&by_page.expect(200).body), ["c"]);
    system
        .get("/applications?after=x&page=2")
        .await
        .expect_invalid(&["after"]);
    assert_eq!(
        system
            .get("/applications?page=1000&per_page=100")
            .await
            .expect(200)
            .body["data"],
        json!([])
    );
    system
        .get("/applications?page=1001&per_page=100")
        .await
        .expect_invalid(&["page"]);
    system
        .get("/applications?page=0&per_page=101")
        .await
        .expect_invalid(&["page", "per_page"]);
}

#[tokio::test]
async fn an_application_with_a_missing_or_invalid_name_is_refused() {
    let system = start_system().await;
    let path = system.create_application().await;
    for body in [
        json!({}),
        json!({ "name": null }),
        json!({ "name": "" }),
        json!({ "name": " " }),
        json!({ "name": 7 }),
    ] {
        system
            .post("/api/v1/applications", body.clone())
            .await
            .expect_invalid(&["name"]);
        system.patch(&path, body).await.expect_invalid(&["name"]);
    }
    system
        .post("/api/v1/applications", json!({ "name": "x".repeat(201) }))
        .await
        .expect_invalid(&["name"]);
    system
        .post("/api/v1/applications", json!({ "nom": "x" }))
        .await
        .expect_invalid(&["name", "nom"]);
    let listed = system.get("/api/v1/applications").await.expect(200);
    assert_eq!(
        listed.body["meta"]["total"], 1,
        "a refused request creates nothing"
    );
}

#[tokio::test]
async fn an_application_that_has_used_its_quota_can_still_read_edit_and_delete() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let (application, messages) = (application_of(&chat), format!("{chat}/messages"));
    let limit_when_used = async |used: Value, mut limits: Value| {
        limits["chats"] = Value::Null;
        system
            .get_until(application, |shown| shown.body["used"] == used)
            .await;
        let call = system.call(Method::PUT, &format!("{application}/quota"));
        let limited = call.json(limits.clone()).send().await.expect(200);
        assert_eq!(
            (&limited.body["quota"], &limited.body["used"]),
            (&limits, &used)
        );
    };
    let send_with_key = || {
        let call = system.call(Method::POST, &messages);
        let call = call.idempotency_key("key");
        call.json(json!({ "content": "12345" })).send()
    };
    let message = send_with_key().await.expect(201).location();
    let send = || system.post(&messages, json!({ "content": "12345" }));
    send().await.expect(201);

    let used = json!({ "messages": 2, "bytes": 10 });
    limit_when_used(used, json!({ "messages": 2, "bytes": null })).await;
    let refused = send().await.expect_problem(403, "quota-exceeded");
    assert_eq!(
        refused.body["detail"],
        "nothing was stored: this would exceed the application's quota of messages; delete messages, or ask the \
         administrator for a larger quota"
    );
    let again = send_with_key().await.expect(201);
    assert!(again.replayed());
    let edit = |content: &str| system.patch(&message, json!({ "content": content }));
    edit("123456").await.expect(202);

    let used = json!({ "messages": 2, "bytes": 11 });
    limit_when_used(used, json!({ "messages": null, "bytes": 11 })).await;
    let chats = format!("{application}/chats");
    for refused in [
        send().await,
        edit("1234567").await,
        system.post(&chats, json!({ "name": "b" })).await,
        system.patch(&chat, json!({ "name": "b" })).await,
    ] {
        refused.expect_problem(403, "quota-exceeded");
    }
    system.post(&chats, json!({})).await.expect(201);
    edit("12345").await.expect(202);
    system.get(&message).await.expect(200);
    system.delete(&message).await.expect(202);

    let used = json!({ "messages": 1, "bytes": 5 });
    limit_when_used(used, json!({ "messages": 2, "bytes": 10 })).await;
    send().await.expect(201);
}

#[tokio::test]
async fn only_the_admin_key_can_set_a_quota() {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let quota = format!("{}/quota", created.location());
    let set = |key: &str, limits: Value| {
        let call = system.call(Method::PUT, &quota);
        call.key(key).json(limits).send()
    };
    let limits = json!({ "messages": 5.0, "bytes": 0 });
    let own_key = created.string("api_key");
    let refused = set(own_key, limits.clone()).await;
    refused.expect_problem(403, "forbidden");
    let limited = set(ADMIN_KEY, limits).await.expect(200);
    assert_eq!(
        limited.body["quota"],
        json!({ "chats": null, "messages": 5, "bytes": 0 })
    );
    for (invalid, fields) in [
        (json!({}), vec!["messages", "bytes"]),
        (json!({ "messages": 5 }), vec!["bytes"]),
        (
            json!({ "messages": -1, "bytes": "5" }),
            vec!["messages", "bytes"],
        ),
        (json!({ "messages": 5, "bytes": 1.5 }), vec!["bytes"]),
    ] {
        set(ADMIN_KEY, invalid).await.expect_invalid(&fields);
    }
}

#[tokio::test]
async fn a_quota_limits_the_number_of_chats() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let (quota, chats) = (
        format!("{application}/quota"),
        format!("{application}/chats"),
    );
    // The usage of all kinds is counted together.
    system.create_message(&chat, "a").await;
    let is_counted = |shown: &Response| shown.body["used"]["messages"] == 1;
    system.get_until(application, is_counted).await;
    for (limit, status) in [(1, 403), (2, 201)] {
        let limits = json!({ "chats": limit, "messages": null, "bytes": null });
        system.put(&quota, limits).await.expect(200);
        system.post(&chats, json!({})).await.expect(status);
    }
}
