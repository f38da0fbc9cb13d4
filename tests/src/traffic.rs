//! Sends requests of every kind, so that all metrics of a system have data.

use crate::client::Client;
use crate::eventually::eventually;
use crate::response::Response;
use reqwest::Method;
use serde_json::json;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Sends requests one after the other until the future is dropped. Ignores errors, because tests
/// break the system at the same time.
pub async fn send_traffic(client: Client) {
    let application = new_application(&client).await;
    let messages = format!("{application}/chats/1/messages");
    let events = format!("{application}/events");
    let create = (Method::POST, messages.clone());
    let requests = [
        // More creates than a low rate limit allows.
        create.clone(),
        create.clone(),
        create,
        (Method::PATCH, format!("{messages}/1")),
        (Method::GET, messages.clone()),
        (Method::GET, format!("{messages}/search?query=message")),
        (
            Method::GET,
            format!("{application}/messages/search?query=message"),
        ),
    ];
    let content = json!({ "content": "a message" });
    loop {
        // A reader of the events that the next requests cause.
        let stream = client.call(Method::GET, &events).open_stream().await;
        for (method, path) in &requests {
            let call = client.call(method.clone(), path);
            let call = if *method == Method::GET {
                call
            } else {
                call.json(&content)
            };
            call.try_send().await.ok();
        }
        tokio::time::sleep(PAUSE).await;
        drop(stream);
    }
}

/// Creates an application with one chat. Returns its path.
pub async fn new_application(client: &Client) -> String {
    let name = json!({ "name": "traffic" });
    let create = async |path: &str| {
        let create = || client.post(path, name.clone());
        let is_accepted = |response: &Response| matches!(response.status, 201 | 202);
        eventually(TIMEOUT, create, is_accepted).await.body
    };
    let application = create("/api/v1/applications").await;
    let token = application["token"].as_str().expect("a token is text");
    let application = format!("/api/v1/applications/{token}");
    create(&format!("{application}/chats")).await;
    application
}
