//! Access that ends while a request is in progress.

use crate::events::EventStream;
use crate::operations::operations;
use crate::roles::set_role;
use crate::system::{ADMIN_KEY, System, advance_clock, with_keys};
use crate::users::{issue_token, join, leave};
use axum::body::Body;
use futures::stream;
use http::{Method, Request, StatusCode};
use serde_json::json;
use std::time::Duration;
use testkit::client::{Client, token_of};
use tokio::sync::oneshot;
use tower::ServiceExt;

/// A system with keys, and the path of an application with a chat.
async fn start_system_with_chat() -> (System, Client, String) {
    let system = System::with(with_keys()).await;
    let admin = system.with_key(ADMIN_KEY);
    let application = system.create_application_with_key().await.location();
    admin.create_chat_in(&application).await;
    (system, admin, application)
}

async fn create_key(admin: &Client, application: &str) -> String {
    let created = admin.post(&format!("{application}/keys"), json!({})).await;
    created.expect(201).string("api_key").to_owned()
}

async fn revoke(admin: &Client, application: &str, key: &str) {
    let path = format!("{application}/keys/{}", key.split('_').nth(1).unwrap());
    admin.delete(&path).await.expect(204);
}

/// Sends a request whose body arrives after `meanwhile`. That begins when the server asks for it.
pub(crate) async fn send_slowly(
    system: &System,
    (method, path, key): (Method, &str, &str),
    body: &'static str,
    meanwhile: impl Future<Output = ()>,
) -> StatusCode {
    let ((ask, asked), (send, sent)) = (oneshot::channel(), oneshot::channel::<&str>());
    let slow = stream::once(async {
        ask.send(()).unwrap();
        sent.await
    });
    let request = Request::builder().method(method).uri(path);
    let request = request
        .header("authorization", format!("Bearer {key}"))
        .header("content-type", "application/json")
        .body(Body::from_stream(slow));
    let response = tokio::spawn(system.router.clone().oneshot(request.unwrap()));
    if asked.await.is_ok() {
        meanwhile.await;
        advance_clock(Duration::from_millis(200)).await;
        send.send(body).unwrap();
    }
    response.await.unwrap().unwrap().status()
}

#[tokio::test]
async fn a_key_that_is_revoked_while_a_body_is_on_its_way_changes_nothing() {
    let (system, admin, application) = start_system_with_chat().await;
    let mut routes = 0;
    for operation in operations().filter(|operation| !operation.method.is_safe()) {
        let schemes = operation.description["security"].to_string();
        if !operation.template.contains("{token}") || !schemes.contains("application_key") {
            continue;
        }
        let key = create_key(&admin, &application).await;
        let path = operation.path(token_of(&application));
        let request = (operation.method.clone(), path.as_str(), key.as_str());
        let revoking = revoke(&admin, &application, &key);
        let status = send_slowly(&system, request, "{}", revoking).await;
        assert_eq!(status, 401, "{}", operation.route());
        routes += 1;
    }
    assert!(routes > 15, "{routes}");
}

#[tokio::test]
async fn a_member_who_is_silenced_or_removed_while_a_message_is_on_its_way_cannot_send_it() {
    let (system, admin, application) = start_system_with_chat().await;
    let chat = format!("{application}/chats/1");
    join(&admin, &chat, "mallory").await;
    let token = issue_token(&admin, &application, "mallory").await;
    let messages = format!("{chat}/messages");
    let (request, body) = ((Method::POST, &*messages, &*token), r#"{"content":"a"}"#);
    assert_eq!(
        send_slowly(&system, request.clone(), body, async {}).await,
        201
    );
    let silencing = set_role(&admin, &chat, "mallory", "reader");
    assert_eq!(
        send_slowly(&system, request.clone(), body, silencing).await,
        403
    );
    let removing = leave(&admin, &chat, "mallory");
    assert_eq!(send_slowly(&system, request, body, removing).await, 404);
    assert_eq!(admin.numbers(&messages).await, [[1]]);
}

#[tokio::test]
async fn a_stream_and_a_poll_end_after_their_key_although_nothing_happens() {
    let (system, admin, application) = start_system_with_chat().await;
    let key = create_key(&admin, &application).await;
    let events = format!("{application}/events");
    let start = admin.get(&events).await.expect(200);
    let after = format!("{events}?after={}", start.string("next"));
    let poll = system.call(Method::GET, &after).key(&key).wait(10);
    let poll = tokio::spawn(poll.send());
    let mut stream = EventStream::open(&system, &events, &key, "").await;
    stream.next().await.unwrap();
    revoke(&admin, &application, &key).await;
    advance_clock(Duration::from_secs(5)).await;
    assert_eq!(stream.next().await, None);
    poll.await.unwrap().expect_problem(401, "unauthenticated");
}
