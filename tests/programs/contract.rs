//! Tests `testkit::contract` itself: correct responses pass, and each kind of wrong response is
//! detected.

use reqwest::Method;
use reqwest::header::{HeaderName, HeaderValue};
use serde_json::{Value, json};
use testkit::client::Client;
use testkit::contract::Contract;
use testkit::program::Program;
use testkit::response::Response;

#[tokio::test]
async fn every_kind_of_wrong_response_is_detected() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let created = client
        .post("/apps", json!({ "name": "a" }))
        .await
        .expect(201);
    let path = created.location();
    let shown = client.get(&path).await.expect(200);
    let missing = client.get("/api/v1/applications/none").await.expect(404);
    let contract = client.contract();
    let check = |path: &str, response: &Response| contract.faults(&Method::GET, path, response);
    assert_eq!(check(&path, &shown), [""; 0]);
    assert_eq!(check(&path, &missing), [""; 0]);

    let assert_reported = |faults: Vec<String>, what: &str| {
        assert!(
            faults.iter().any(|fault| fault.contains(what)),
            "{what:?} is not in {faults:?}"
        );
    };
    let with_body = |response: &Response, change: fn(&mut Value)| {
        let mut response = response.clone();
        change(&mut response.body);
        response
    };
    let with_header = |response: &Response, name: &'static str, value: &'static str| {
        let mut response = response.clone();
        let value = HeaderValue::from_static(value);
        response
            .headers
            .insert(HeaderName::from_static(name), value);
        response
    };
    let without_header = |response: &Response, name: &str| {
        let mut response = response.clone();
        response.headers.remove(name);
        response
    };
    let with_status = |response: &Response, status| Response {
        status,
        ..response.clone()
    };

    let without_name = with_body(&shown, |body| {
        drop(body.as_object_mut().map(|body| body.remove("name")))
    });
    assert_reported(
        check(&path, &without_name),
        "\"name\" is a required property",
    );
    let with_secret = with_body(&shown, |body| body["secret"] = json!(1));
    assert_reported(check(&path, &with_secret), "'secret' was unexpected");
    let wrong_type = with_body(&shown, |body| body["chats_count"] = json!("0"));
    assert_reported(check(&path, &wrong_type), "/chats_count");
    let wrong_format = with_body(&shown, |body| body["created_at"] = json!("yesterday"));
    assert_reported(check(&path, &wrong_format), "date-time");
    let wrong_pattern = with_body(&shown, |body| body["token"] = json!("lower case"));
    assert_reported(check(&path, &wrong_pattern), "/token");

    assert_reported(
        check(&path, &with_status(&shown, 206)),
        "the status 206 is not described",
    );
    assert_reported(
        check(&path, &with_header(&shown, "x-powered-by", "us")),
        "x-powered-by",
    );
    assert_reported(
        check(&path, &with_header(&shown, "content-type", "text/html")),
        "media type",
    );
    assert_reported(
        check(&path, &without_header(&shown, "x-request-id")),
        "x-request-id",
    );
    assert_reported(
        check("/api/v1/nothing", &shown),
        "the path is not described",
    );
    assert_reported(
        contract.faults(&Method::TRACE, &path, &shown),
        "the method is not described",
    );

    assert_reported(
        check(
            &path,
            &with_header(&missing, "content-type", "application/json"),
        ),
        "the media type of an error is application/json",
    );
    let other = with_body(&missing, |body| body["status"] = json!(400));
    assert_reported(check(&path, &other), "the status in the body differs");
    let other = with_body(&missing, |body| body["type"] = json!("about:blank"));
    assert_reported(check(&path, &other), "/type");
    let other = with_body(&missing, |body| body["instance"] = json!("x"));
    assert_reported(check(&path, &other), "request id");
    assert_reported(
        check(&path, &with_status(&missing, 503)),
        "the header retry-after is missing",
    );
    program.stop().await;
}

#[tokio::test]
async fn every_route_is_described_and_every_description_is_served() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let operations = client.contract().operations();
    assert!(operations.len() >= 28, "{operations:?}");
    for (method, template) in operations {
        let path = template
            .replace("{token}", "none")
            .replace("{key_id}", "none");
        let path = path
            .replace("{chat_number}", "1")
            .replace("{message_number}", "1");
        for path in [path.as_str(), path.trim_start_matches("/api/v1")] {
            // Without a body the request may be refused, but not because its route is missing.
            let response = client.call(method.clone(), path).send().await;
            assert_ne!(response.status, 405, "{method} {path}");
            let routed = !response.text.contains("unknown path");
            assert!(routed, "{method} {path}: {response:?}");
        }
    }
    let document = client.document().await;
    assert_eq!(
        document["openapi"].as_str().map(|version| &version[..4]),
        Some("3.1.")
    );
    // Panics if the document is invalid.
    Contract::new(&document);
    program.stop().await;
}
