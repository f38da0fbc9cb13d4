//! Unusual and invalid requests for chats.

use crate::system::start_system;
use http::Method;
use serde_json::json;

#[tokio::test]
async fn a_chat_can_be_created_without_a_body() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    let created = system.call(Method::POST, &chats).send().await.expect(201);
    let shown = system.get(&created.location()).await.expect(200);
    assert!(shown.body["name"].is_null() && shown.body["metadata"].is_null());
}

#[tokio::test]
async fn a_malformed_number_is_invalid_and_an_unused_number_is_not_found() {
    let system = start_system().await;
    let application = system.create_application().await;
    for malformed in ["x", "-1", "1.5", "%31x", "+1", "2e1", "2E1"] {
        system
            .get(&format!("{application}/chats/{malformed}"))
            .await
            .expect_invalid(&["chat_number"]);
    }
    for unused in [
        "0",
        "1",
        "9007199254740991",
        "9007199254740992",
        "99999999999999999999999999",
    ] {
        system
            .get(&format!("{application}/chats/{unused}"))
            .await
            .expect_problem(404, "not-found");
    }
    system
        .get(&format!("{application}/chats/x/messages/y"))
        .await
        .expect_invalid(&["chat_number", "message_number"]);
}

#[tokio::test]
async fn an_edit_without_a_field_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    system
        .patch(&chat, json!({}))
        .await
        .expect_invalid(&["(body)"]);
    system
        .patch(&chat, json!({ "name": 7, "metadata": [], "number": 3 }))
        .await
        .expect_invalid(&["name", "metadata", "number"]);
    system
        .patch(
            &chat.replace("/chats/1", "/chats/2"),
            json!({ "name": "x" }),
        )
        .await
        .expect_problem(404, "not-found");
}
