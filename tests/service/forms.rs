//! Forms as bodies. tests/programs/flow/earlier_systems.rs sends them with curl.

use crate::system::{ADMIN_KEY, System, start_system, with_keys, without_keys};
use api::ApiSettings;
use http::Method;
use serde_json::json;
use testkit::response::Response;

const URL_ENCODED: &str = "application/x-www-form-urlencoded";
const MULTIPART: &str = "multipart/form-data; boundary=x";

async fn send(
    system: &System,
    method: Method,
    path: &str,
    media: &str,
    body: impl Into<Vec<u8>>,
) -> Response {
    let call = system.call(method, path).wait(10);
    call.raw(media, body).send().await
}

/// A multipart form of one part.
fn part(parameters: &str, content: &[u8]) -> Vec<u8> {
    let head = format!("--x\r\nContent-Disposition: form-data{parameters}\r\n\r\n");
    [head.as_bytes(), content, b"\r\n--x--\r\n"].concat()
}

#[tokio::test]
async fn a_text_in_a_form_gets_the_type_of_its_field() {
    let system = start_system().await;
    let messages = format!("{}/messages", system.create_chat().await);
    let form = "content=7&author=&reply_to=7&metadata=%7B%22a%22:+7%7D&created_at=";
    let sent = send(&system, Method::POST, &messages, URL_ENCODED, form)
        .await
        .expect(201);
    let fields = ["content", "author", "reply_to", "metadata"].map(|name| sent.body[name].clone());
    assert_eq!(
        fields,
        [json!("7"), json!(null), json!(7), json!({ "a": 7 })]
    );
    let form = "message[content]=null&metadata=";
    let edited = send(&system, Method::PATCH, &sent.location(), URL_ENCODED, form)
        .await
        .expect(200);
    assert_eq!(
        (&edited.body["content"], &edited.body["metadata"]),
        (&json!("null"), &json!(null))
    );
}

#[tokio::test]
async fn an_invalid_form_is_refused_with_the_field_or_the_reason() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let messages = format!("{chat}/messages");
    let name = "; name=\"name\"";
    for (media, form, detail) in [
        (
            URL_ENCODED,
            "name=a&name=b".into(),
            "name is given more than once",
        ),
        (
            URL_ENCODED,
            "name=a&content=b".into(),
            "name means the same as 'content'",
        ),
        (
            URL_ENCODED,
            "name=a&colour=red".into(),
            "colour is not a field",
        ),
        (
            URL_ENCODED,
            "name=a&reply_to=x".into(),
            "reply_to is a string",
        ),
        (
            URL_ENCODED,
            "name=a&metadata=x".into(),
            "metadata is not a JSON object",
        ),
        (URL_ENCODED, "name=%FF".into(), "name is not UTF-8"),
        (MULTIPART, part(name, b"\xff"), "name is not UTF-8"),
        (
            MULTIPART,
            part("; name=\"name\"; filename=\"a\"", b"a"),
            "name is a file",
        ),
        (
            MULTIPART,
            part("; name=name\r\nContent-Transfer-Encoding: base64", b"aGk="),
            "name has a Content-Transfer",
        ),
        (MULTIPART, part("", b"a"), "a part without a name"),
        (MULTIPART, part(name, b"a")[..55].to_vec(), "is incomplete"),
        (MULTIPART, "name=a".into(), "is incomplete"),
        ("multipart/form-data", part(name, b"a"), "has no boundary"),
    ] {
        let refused = send(&system, Method::POST, &messages, media, form).await;
        refused.expect(400).expect_detail(detail);
    }
    assert_eq!(system.get(&chat).await.body["messages_count"], 0);
    // In JSON, `name` could be meant as the author.
    let refused = system.post(&messages, json!({ "name": "a" })).await;
    refused.expect_invalid(&["content", "name"]);
    let keys = chat.replace("/chats/1", "/keys");
    send(&system, Method::POST, &keys, URL_ENCODED, "access=read")
        .await
        .expect(415);
}

#[tokio::test]
async fn only_the_own_origin_and_listed_ones_may_send_what_needs_no_preflight() {
    for settings in [without_keys(), with_keys()] {
        let system = System::with(ApiSettings {
            cors_origins: vec!["https://app.example".to_owned()],
            ..settings
        })
        .await;
        let chats = format!(
            "{}/chats",
            system.create_application_with_key().await.location()
        );
        for (origin, host, site, status) in [
            ("http://localhost:8080", "localhost:8080", None, 201),
            ("https://localhost", "localhost:443", None, 201),
            (
                "https://app.example",
                "localhost:8080",
                Some("cross-site"),
                201,
            ),
            // A proxy has replaced the host.
            (
                "http://localhost:3000",
                "localhost:8080",
                Some("same-origin"),
                201,
            ),
            (
                "http://localhost:3000",
                "localhost:8080",
                Some("same-site"),
                403,
            ),
            ("http://localhost:3000", "localhost:8080", None, 403),
            ("http://localhost", "localhost:8080", None, 403),
            ("http://127.0.0.1:8080", "localhost:8080", None, 403),
            ("https://evil.example", "localhost:8080", None, 403),
            ("null", "localhost:8080", None, 403),
        ] {
            for (media, form) in [
                (URL_ENCODED, "name=a".into()),
                (URL_ENCODED, Vec::new()),
                (MULTIPART, part("; name=name", b"a")),
            ] {
                let mut call = system
                    .call(Method::POST, &chats)
                    .key(ADMIN_KEY)
                    .raw(media, form);
                if let Some(site) = site {
                    call = call.header("sec-fetch-site", site);
                }
                let response = call
                    .header("origin", origin)
                    .header("host", host)
                    .send()
                    .await;
                assert_eq!(response.status, status, "{origin} {media}: {response:?}");
            }
        }
        let without_body = system
            .call(Method::POST, &chats)
            .header("host", "localhost:8080");
        let refused = without_body
            .header("origin", "http://localhost:3000")
            .send()
            .await;
        refused.expect_problem(403, "forbidden");
    }
}
