//! Malformed and invalid requests, and unusual ones that can mean only one thing.

use crate::operations::operations;
use crate::system::{System, start_system};
use http::Method;
use serde_json::json;
use testkit::client::{application_of, token_of};
use testkit::response::Response;

async fn post_raw(system: &System, media: &str, body: impl Into<Vec<u8>>) -> Response {
    system
        .call(Method::POST, "/api/v1/applications")
        .raw(media, body)
        .send()
        .await
}

#[tokio::test]
async fn a_malformed_body_is_refused_with_the_position_of_the_error() {
    let system = start_system().await;
    for (body, position) in [
        (&b"{\"name\": \"a\",\n}"[..], "line 2 column 1"),
        (b"{\"name\": \"a\"", "line 1"),
        (b"name=a", "line 1 column 2"),
        (b"{\"name\": \"\xff\"}", "byte 10"),
        (b"", "empty"),
        (b"{} {}", "line 1 column 4"),
    ] {
        let refused = post_raw(&system, "application/json", body)
            .await
            .expect_problem(400, "malformed-body");
        assert!(refused.string("detail").contains(position), "{refused:?}");
    }
    post_raw(&system, "application/json", "[".repeat(100_000))
        .await
        .expect_problem(400, "malformed-body");
    let half = post_raw(&system, "application/json", r#"{"name": "half \ud83d"}"#)
        .await
        .expect_invalid(&["name"]);
    assert_eq!(
        half.body["detail"],
        r"name contains half of an emoji or similar character at position 6: \ud83d, after 'half '"
    );
    for body in ["[]", "7", "null", "\"name\""] {
        post_raw(&system, "application/json", body)
            .await
            .expect_invalid(&["(body)"]);
    }
    assert_eq!(system.get("/applications").await.body["meta"]["total"], 0);
}

#[tokio::test]
async fn other_media_types_are_refused_with_a_hint_to_send_json() {
    let system = start_system().await;
    for (media, body) in [
        ("application/x-www-form-urlencoded", r#"{"name":"a"}"#),
        ("application/x-www-form-urlencoded", r#" {"name":"a=b"}"#),
        ("text/plain", "name=a"),
        ("application/xml", "name=a"),
    ] {
        let refused = post_raw(&system, media, body)
            .await
            .expect_problem(415, "unsupported-media-type");
        assert!(
            refused.string("detail").contains("application/json"),
            "{refused:?}"
        );
    }
    let gzip = system
        .call(Method::POST, "/applications")
        .json(json!({ "name": "a" }))
        .header("content-encoding", "gzip");
    gzip.send()
        .await
        .expect_problem(415, "unsupported-media-type");
    post_raw(
        &system,
        "application/json; charset=utf-8",
        "{\"name\":\"a\"}",
    )
    .await
    .expect(201);
}

#[tokio::test]
async fn a_body_has_at_most_256_kib() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    let fits = format!("{{{}}}", " ".repeat(256 * 1024 - 2));
    system
        .call(Method::POST, &chats)
        .raw("application/json", fits)
        .send()
        .await
        .expect(201);
    let too_large = format!("{{{}}}", " ".repeat(256 * 1024 - 1));
    system
        .call(Method::POST, &chats)
        .raw("application/json", too_large)
        .send()
        .await
        .expect_problem(413, "body-too-large");
}

#[tokio::test]
async fn a_head_that_is_too_large_is_refused_and_its_largest_part_named() {
    let system = start_system().await;
    let get = |length| {
        let call = system.call(Method::GET, "/applications");
        call.header("cookie", &"x".repeat(length)).send()
    };
    get(32_000).await.expect(200);
    let refused = get(33_000).await.expect_problem(431, "head-too-large");
    let detail = refused.string("detail");
    assert!(detail.contains("of which cookie takes 33006"), "{detail}");
}

#[tokio::test]
async fn an_unknown_path_is_not_found_and_an_unknown_method_is_not_allowed() {
    let system = start_system().await;
    let application = system.create_application().await;
    for path in [
        "/api",
        "/api/v1",
        "/api/v2/applications",
        "/applications//",
        "/nothing",
        "/metrics",
        "/readyz",
    ] {
        system.get(path).await.expect_problem(404, "not-found");
    }
    for (method, path, allow) in [
        (Method::PUT, "/applications".to_owned(), "GET,HEAD,POST"),
        (
            Method::POST,
            application.clone(),
            "DELETE,GET,HEAD,PATCH,PUT",
        ),
        (
            Method::DELETE,
            format!("{application}/chats"),
            "GET,HEAD,POST",
        ),
        (Method::TRACE, "/messages".to_owned(), "GET,HEAD,POST"),
    ] {
        let refused = system
            .call(method, &path)
            .send()
            .await
            .expect_problem(405, "method-not-allowed");
        assert_eq!(sorted(refused.header("allow")), allow);
    }
}

fn sorted(list: &str) -> String {
    let mut words: Vec<&str> = list.split(',').map(str::trim).collect();
    words.sort_unstable();
    words.join(",")
}

#[tokio::test]
async fn head_and_options_are_supported() {
    let system = start_system().await;
    let application = system.create_application().await;
    let head = system
        .call(Method::HEAD, &application)
        .send()
        .await
        .expect(200);
    assert_ne!(head.header("content-length"), "0");
    system
        .call(Method::HEAD, "/applications/nothing")
        .send()
        .await
        .expect(404);
    let options = system
        .call(Method::OPTIONS, &application)
        .send()
        .await
        .expect(204);
    assert_eq!(sorted(options.header("allow")), "DELETE,GET,HEAD,PATCH,PUT");
    system
        .call(Method::OPTIONS, "/nothing")
        .send()
        .await
        .expect_problem(404, "not-found");
}

#[tokio::test]
async fn text_that_is_not_utf_8_is_refused_in_path_and_query() {
    let system = start_system().await;
    let application = system.create_application().await;
    system
        .get("/applications/%FF")
        .await
        .expect_invalid(&["(path)"]);
    system
        .get(&format!("{application}/chats/%C3%28"))
        .await
        .expect_invalid(&["(path)"]);
    system
        .get(&format!("{application}/chats?%FF=1"))
        .await
        .expect_invalid(&["%FF=1"]);
    system
        .get(&format!("{application}/chats?limit=%FF"))
        .await
        .expect_invalid(&["limit"]);
    system
        .get("/applications/%00")
        .await
        .expect_problem(404, "not-found");
}

#[tokio::test]
async fn the_error_of_a_number_says_what_is_wrong_with_it() {
    let system = start_system().await;
    let application = system.create_application().await;
    for (sent, problem) in [
        ("999999", "out of range"),
        ("-1", "negative"),
        ("1.5", "not a whole number"),
    ] {
        let listed = system
            .get(&format!("{application}/chats?limit={sent}"))
            .await;
        listed.expect_detail(problem);
        let issue = system.call(Method::POST, &format!("{application}/tokens"));
        let body = format!(r#"{{"user":"ada","expires_in":{sent}}}"#);
        issue
            .raw("application/json", body)
            .send()
            .await
            .expect_detail(problem);
    }
    let body = json!({ "user": "ada", "expires_in": "60" });
    let issued = system.post(&format!("{application}/tokens"), body).await;
    issued.expect_detail("expires_in is a string");
}

#[tokio::test]
async fn unknown_and_repeated_parameters_are_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    system
        .get(&format!("{application}/chats?limit=1&limit=2&offset=3"))
        .await
        .expect_invalid(&["limit", "offset"]);
    system
        .get(&format!("{application}?verbose"))
        .await
        .expect_invalid(&["verbose"]);
    system
        .post(&format!("{chat}/messages?x=1"), json!({ "content": "x" }))
        .await
        .expect_invalid(&["x"]);
    system
        .delete(&format!("{chat}?force=true"))
        .await
        .expect_invalid(&["force"]);
    system.get(&chat).await.expect(200);
}

#[tokio::test]
async fn every_route_that_changes_something_refuses_an_unknown_field() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    // The body of an upload has no fields.
    for operation in
        operations().filter(|it| it.method != Method::GET && !it.template.ends_with("/files"))
    {
        let call = system.call(operation.method.clone(), &operation.path(token_of(&chat)));
        let refused = call.json(json!({ "colour": "red" })).send().await;
        let mut errors = refused.body["errors"].as_array().into_iter().flatten();
        let is_named = errors.any(|error| error["field"] == "colour");
        assert!(is_named, "{}: {refused:?}", operation.route());
    }
}

#[tokio::test]
async fn the_error_of_an_unknown_name_says_what_to_send_instead() {
    let system = start_system().await;
    let messages = format!("{}/messages", system.create_chat().await);
    let text = json!({ "content": "a" });
    for (refused, fix) in [
        (
            system
                .post(&messages, json!({ "content": "a", "user": "ada" }))
                .await,
            "author",
        ),
        (
            system.get(&format!("{messages}?page=2")).await,
            "after, before, order, limit",
        ),
        (
            system.post(&format!("{messages}?author=ada"), text).await,
            "in the body",
        ),
    ] {
        let sent = refused.body["errors"][0]["fix"].as_str().unwrap();
        assert!(sent.contains(fix), "{refused:?}");
    }
    let form = system
        .call(Method::POST, &messages)
        .raw("application/json", "name=a");
    form.send().await.expect_detail("is not valid JSON");
}

#[tokio::test]
async fn a_response_lists_at_most_20_invalid_fields_with_shortened_names() {
    let system = start_system().await;
    let long = "x".repeat(10_000);
    let refused = system
        .post("/applications", json!({ "name": "a", long: 1 }))
        .await
        .expect_problem(400, "invalid-request");
    assert!(refused.text.len() < 1_000, "{refused:?}");
    let many: serde_json::Map<_, _> = (0..100)
        .map(|number| (format!("f{number}"), json!(1)))
        .collect();
    let not_utf8 = format!("/applications?{}", "%FF&".repeat(1_000));
    for refused in [
        system.post("/applications", many.into()).await,
        system.get(&not_utf8).await,
    ] {
        let refused = refused.expect_problem(400, "invalid-request");
        assert_eq!(refused.body["errors"].as_array().unwrap().len(), 20);
    }
}

#[tokio::test]
async fn what_can_mean_only_one_thing_is_accepted() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    for (number, (media, body)) in [
        ("application/json", "\u{feff}{\"content\":\"a\"}"),
        ("application/json; charset=utf8", r#"{"content":"a"}"#),
        ("text/json;Charset=\"Utf-8\"", r#"{"content":"a"}"#),
        ("application/json", r#"{"content":"a","reply_to":1.0}"#),
        ("application/json", r#"{"content":"a","reply_to":1e0}"#),
        (
            "application/json",
            r#"{"content":"a","created_at":"2026-01-01T10:00:00 02:00"}"#,
        ),
    ]
    .into_iter()
    .enumerate()
    {
        // The slash at the end does not appear in the path of the message.
        let sent = system.call(Method::POST, &format!("{chat}/messages/"));
        let sent = sent.raw(media, body).send().await.expect(201);
        assert_eq!(sent.location(), format!("{chat}/messages/{}", number + 1));
    }
    let last = system.get(&format!("{chat}/messages/6")).await.expect(200);
    assert_eq!(last.body["created_at"], "2026-01-01T08:00:00.000Z");
    for query in [
        "?_=1700000000",
        "?_=%FF",
        "?limit=1.0",
        "?limit=1e0&after=0.0",
        "?limit=",
        "/?limit=1",
        "/1.0",
        "/search?query=a&author=&since=2026-01-01T10:00:00+02:00&until=&_=1",
    ] {
        let path = format!("{chat}/messages{query}");
        system.get(&path).await.expect(200);
    }
}
