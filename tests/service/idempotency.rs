//! `Idempotency-Key` over HTTP.

use crate::operations::{DOCUMENT, Operation, operations};
use crate::system::{System, start_system};
use http::Method;
use serde_json::{Value, json};
use testkit::client::token_of;
use testkit::response::Response;

async fn send_with_key(
    system: &System,
    method: Method,
    path: &str,
    key: &str,
    body: Value,
) -> Response {
    system
        .call(method, path)
        .idempotency_key(key)
        .json(body)
        .send()
        .await
}

/// A body for this operation. A new required field needs a value here.
fn body_for(operation: &Value, token: &str, text: &str) -> Value {
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"]["$ref"];
    let schema = schema
        .as_str()
        .and_then(|reference| DOCUMENT.pointer(&reference[1..]));
    let mut body = json!({
        "name": text, "content": text, "application_token": token, "chat_number": 1,
    });
    let fields = body.as_object_mut().unwrap();
    fields.retain(|name, _| schema.is_some_and(|schema| schema["properties"].get(name).is_some()));
    body
}

#[tokio::test]
async fn every_route_that_writes_honours_an_idempotency_key_or_refuses_it() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    system.create_message(&chat, "a").await;
    let token = token_of(&chat);
    let writes = |operation: &Operation| ![Method::GET, Method::DELETE].contains(&operation.method);
    assert!(operations().filter(writes).count() >= 11);
    for operation in operations().filter(writes) {
        let send = |text: &str| {
            let call = system.call(operation.method.clone(), &operation.path(token));
            let call = call.json(body_for(operation.description, token, text));
            call.idempotency_key(&operation.route()).send()
        };
        let first = send("one").await;
        let parameters = operation.description["parameters"].as_array().unwrap();
        let is_key = |parameter: &Value| parameter["name"] == "Idempotency-Key";
        if parameters.iter().any(is_key) {
            assert!(matches!(first.status, 201 | 202), "{first:?}");
            let other = send("two").await;
            other.expect_problem(422, "idempotency-mismatch");
        } else {
            first.expect_invalid(&["Idempotency-Key"]);
        }
    }
}

#[tokio::test]
async fn a_fingerprint_is_stored_only_for_a_create_with_a_key() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    system.create_message(&chat, "a").await;
    let messages = format!("{chat}/messages");
    let keyed = send_with_key(
        &system,
        Method::POST,
        &messages,
        "key",
        json!({ "content": "a" }),
    );
    keyed.await.expect(201);
    let of_chats = system.count("SELECT COUNT(fingerprint) FROM chats").await;
    let of_messages = system
        .count("SELECT COUNT(fingerprint) FROM messages")
        .await;
    assert_eq!((of_chats, of_messages), (0, 1));
}

#[tokio::test]
async fn a_repeated_edit_gets_the_first_response_also_if_it_is_not_possible_any_more() {
    let system = start_system().await;
    let messages = format!("{}/messages", system.create_chat().await);
    let body = json!({ "content": "a", "metadata": { "image": 7 } });
    let message = system.post(&messages, body).await.expect(201).location();
    let remove_text = || {
        let body = json!({ "content": "" });
        send_with_key(&system, Method::PATCH, &message, "key", body)
    };
    let first = remove_text().await.expect(202);
    system
        .get_until(&message, |shown| shown.body["content"] == "")
        .await;
    let replace = json!({ "content": "b", "metadata": null });
    system.patch(&message, replace).await.expect(202);
    system
        .get_until(&message, |shown| shown.body["content"] == "b")
        .await;

    let again = remove_text().await.expect(202);
    assert_eq!(again.text, first.text);
    assert!(again.replayed());
    assert_eq!(system.get(&message).await.body["content"], "b");
    let new = system.patch(&message, json!({ "content": "" })).await;
    new.expect_invalid(&["content"]);
}

#[tokio::test]
async fn a_key_that_is_empty_unprintable_too_long_or_sent_twice_is_refused() {
    let system = start_system().await;
    let messages = format!("{}/messages", system.create_chat().await);
    for key in ["", "é", "a\tb", &"x".repeat(256)] {
        send_with_key(
            &system,
            Method::POST,
            &messages,
            key,
            json!({ "content": "a" }),
        )
        .await
        .expect_invalid(&["Idempotency-Key"]);
    }
    let twice = system
        .call(Method::POST, &messages)
        .idempotency_key("a")
        .idempotency_key("b");
    twice
        .json(json!({ "content": "a" }))
        .send()
        .await
        .expect_invalid(&["Idempotency-Key"]);
    send_with_key(
        &system,
        Method::POST,
        &messages,
        &"x".repeat(255),
        json!({ "content": "a" }),
    )
    .await
    .expect(201);
}

#[tokio::test]
async fn a_create_of_an_application_with_if_match_only_finds_an_earlier_one() {
    let system = start_system().await;
    let create = |name: &str| {
        let call = system.call(Method::POST, "/api/v1/applications");
        call.idempotency_key("once").json(json!({ "name": name }))
    };
    let find = async |name| create(name).header("if-match", "*").send().await;
    find("shop")
        .await
        .expect_problem(412, "precondition-failed");
    let created = create("shop").send().await.expect(201);
    assert!(created.body["api_key"].is_string());
    assert_eq!(
        find("shop").await.expect(201).location(),
        created.location()
    );
    find("other").await.expect(422);
    let tagged = create("shop").header("if-match", "\"0-0\"").send().await;
    tagged.expect_invalid(&["If-Match"]);
    system.delete(&created.location()).await.expect(202);
    find("shop").await.expect_problem(410, "gone");
}
