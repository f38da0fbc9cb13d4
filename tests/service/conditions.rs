//! `Prefer: wait` on writes, and conditional requests.

use crate::system::{System, start_system};
use http::Method;
use serde_json::{Value, json};
use testkit::client::application_of;
use testkit::response::Response;

async fn send_if(system: &System, method: Method, path: &str, etag: &str, body: Value) -> Response {
    let call = system.call(method, path).header("if-match", etag);
    call.json(body).send().await
}

async fn etag(system: &System, path: &str) -> String {
    let shown = system.get(path).await.expect(200);
    shown.header("etag").to_owned()
}

#[tokio::test]
async fn a_write_that_waits_returns_its_result() {
    let system = start_system().await;
    let application = system.create_application().await;
    let send = async |method, path: &str, body: Value| {
        let call = system.call(method, path).wait(10);
        let response = call.json(body).send().await;
        assert_eq!(response.header("preference-applied"), "wait=10");
        response
    };
    for (parent, body, edit) in [
        (
            format!("{application}/chats"),
            json!({ "name": "a" }),
            json!({ "name": "b" }),
        ),
        (
            format!("{application}/chats/1/messages"),
            json!({ "content": "a" }),
            json!({ "content": "b" }),
        ),
    ] {
        let created = send(Method::POST, &parent, body).await.expect(201);
        let path = created.location();
        let shown = system.get(&path).await.expect(200);
        assert_eq!(created.body, shown.body);
        assert_eq!(created.header("etag"), shown.header("etag"));

        let edited = send(Method::PATCH, &path, edit).await.expect(200);
        let shown = system.get(&path).await.expect(200);
        assert_eq!((&edited.body, edited.location()), (&shown.body, path));
        assert_ne!(edited.header("etag"), created.header("etag"));
    }
    for path in ["chats/1/messages/1", "chats/1"] {
        let path = format!("{application}/{path}");
        let deleted = send(Method::DELETE, &path, json!({})).await.expect(204);
        assert_eq!(deleted.text, "");
        system.get(&path).await.expect_problem(410, "gone");
    }
}

#[tokio::test]
async fn of_two_edits_with_the_same_etag_only_one_is_applied() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    for (path, field) in [(&chat, "name"), (&message, "content")] {
        let etag = etag(&system, path).await;
        let edit =
            |text: &str| send_if(&system, Method::PATCH, path, &etag, json!({ field: text }));
        let (first, second) = tokio::join!(edit("first"), edit("second"));
        let (applied, refused) = match first.status {
            200 => (first, second),
            _ => (second, first),
        };
        refused.expect_problem(412, "precondition-failed");
        let applied = applied.expect(200);
        let shown = system.get(path).await.expect(200);
        assert_eq!(shown.body, applied.body);

        let next = applied.header("etag");
        // A proxy that compresses the response makes its tag weak.
        let list = format!("\"unknown\", W/{next}");
        let body = json!({ "metadata": { "a": 1 } });
        let edited = send_if(&system, Method::PUT, path, &list, body).await;
        assert_eq!(edited.expect(200).body[field], shown.body[field]);
    }
}

#[tokio::test]
async fn a_delete_with_an_old_etag_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    let body = json!({ "metadata": { "a": 1 } });
    let old = etag(&system, &message).await;
    for path in [&message, &chat] {
        let edited = send_if(&system, Method::PATCH, path, "*", body.clone()).await;
        edited.expect(200);
        for etag in [old.as_str(), &format!("W/{old}"), "\"\""] {
            let refused = send_if(&system, Method::DELETE, path, etag, json!({})).await;
            refused.expect_problem(412, "precondition-failed");
        }
    }
    // The chat still accepts messages, and its ETag remains valid.
    let etag = etag(&system, &chat).await;
    system.create_message(&chat, "b").await;
    for (path, etag) in [(&message, "*"), (&chat, etag.as_str())] {
        let deleted = send_if(&system, Method::DELETE, path, etag, json!({})).await;
        deleted.expect(204);
        let again = send_if(&system, Method::DELETE, path, etag, json!({})).await;
        again.expect_problem(410, "gone");
    }
    let messages = format!("{chat}/messages");
    let late = system.post(&messages, json!({ "content": "c" }));
    late.await.expect_problem(410, "gone");
}

#[tokio::test]
async fn after_a_412_an_edit_needs_the_new_etag_and_a_new_idempotency_key() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    let old = etag(&system, &message).await;
    let other = send_if(
        &system,
        Method::PATCH,
        &message,
        &old,
        json!({ "content": "b" }),
    );
    let new = other.await.expect(200).header("etag").to_owned();
    let edit = async |etag: &str, key: &str| {
        let call = system
            .call(Method::PATCH, &message)
            .header("if-match", etag);
        let call = call.idempotency_key(key);
        call.json(json!({ "content": "c" })).send().await
    };
    for (etag, status, advice) in [
        (&old, 412, "its new ETag and a new Idempotency-Key"),
        (&new, 422, "another body or If-Match; use a new key"),
    ] {
        let refused = edit(etag, "first").await.expect(status);
        let detail = refused.string("detail");
        assert!(detail.contains(advice), "{detail}");
    }
    edit(&new, "second").await.expect(200);
}

#[tokio::test]
async fn an_if_match_that_is_not_a_list_of_tags_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    let many = ["\"0-0\""; 101].join(",");
    for etag in ["", "0-0", "\"0-0", "*, \"0-0\"", &many] {
        for path in [&chat, &message] {
            let edited = send_if(
                &system,
                Method::PATCH,
                path,
                etag,
                json!({ "metadata": null }),
            );
            edited.await.expect_invalid(&["If-Match"]);
            let deleted = send_if(&system, Method::DELETE, path, etag, json!({}));
            deleted.await.expect_invalid(&["If-Match"]);
        }
    }
}

#[tokio::test]
async fn a_condition_that_is_not_checked_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    let application = application_of(&chat);
    for (path, header, name) in [
        (message.as_str(), "if-none-match", "If-None-Match"),
        (chat.as_str(), "if-none-match", "If-None-Match"),
        (application, "if-none-match", "If-None-Match"),
        (application, "if-match", "If-Match"),
    ] {
        let body = if path == message {
            json!({ "content": "b" })
        } else {
            json!({ "name": "b" })
        };
        for method in [Method::PUT, Method::PATCH, Method::DELETE] {
            let call = system.call(method, path).header(header, "*");
            let refused = call.json(body.clone()).send().await;
            refused.expect_invalid(&[name]);
        }
        system.get(path).await.expect(200);
    }
    let (member, profile) = (
        format!("{chat}/members/ada"),
        format!("{application}/users/ada"),
    );
    for (method, path) in [
        (Method::PUT, &member),
        (Method::DELETE, &member),
        (Method::PUT, &profile),
    ] {
        let call = system.call(method, path).header("if-none-match", "*");
        call.json(json!({}))
            .send()
            .await
            .expect_invalid(&["If-None-Match"]);
    }
}

#[tokio::test]
async fn a_get_of_a_known_state_returns_no_body() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "a").await;
    let get = |path: &str, known: &str| {
        let call = system.call(Method::GET, path);
        call.header("if-none-match", known).send()
    };
    for path in [&chat, &message] {
        let etag = etag(&system, path).await;
        for known in [etag.as_str(), &format!("\"other\", W/{etag}"), "*"] {
            let unchanged = get(path, known).await.expect(304);
            assert_eq!(
                (unchanged.text.as_str(), unchanged.header("etag")),
                ("", &*etag)
            );
        }
        get(path, "\"other\"").await.expect(200);
        let edit = json!({ "metadata": { "a": 1 } });
        send_if(&system, Method::PATCH, path, &etag, edit)
            .await
            .expect(200);
        get(path, &etag).await.expect(200);
    }
    // A chat shows its number of messages.
    let known = etag(&system, &chat).await;
    system.create_message(&chat, "b").await;
    assert_eq!(
        get(&chat, &known).await.expect(200).body["messages_count"],
        2
    );
}

#[tokio::test]
async fn a_put_without_a_body_checks_its_condition_and_a_patch_needs_a_body() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "text").await;
    for path in [chat, message] {
        let shown = system.get(&path).await.expect(200);
        let put = |tag| {
            system
                .call(Method::PUT, &path)
                .header("if-match", tag)
                .send()
        };
        assert_eq!(put(shown.header("etag")).await.expect(200).body, shown.body);
        put("\"7-7\"")
            .await
            .expect_problem(412, "precondition-failed");
        system
            .call(Method::PATCH, &path)
            .send()
            .await
            .expect_problem(400, "malformed-body");
    }
}
