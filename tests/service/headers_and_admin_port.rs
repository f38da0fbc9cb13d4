//! Headers that every response has, CORS, and the admin port.

use crate::system::{PATH_PREFIX, System, start_system, with_keys, without_keys};
use api::ApiSettings;
use axum::body::Body;
use http::{Method, Request, Response};
use http_body_util::BodyExt;
use serde_json::json;
use tower::ServiceExt;

#[tokio::test]
async fn a_valid_request_id_is_returned_and_an_invalid_one_is_replaced() {
    let system = start_system().await;
    let get = |id: &str| {
        system
            .call(Method::GET, "/nowhere")
            .header("x-request-id", id)
            .send()
    };
    let kept = get("order-7/retry").await;
    assert_eq!(kept.header("x-request-id"), "order-7/retry");
    assert_eq!(kept.body["instance"], "order-7/retry");
    for bad in ["", "with space", "é", &"x".repeat(129)] {
        let generated = get(bad).await;
        assert_eq!(generated.header("x-request-id").len(), 32, "{generated:?}");
    }
    let (one, other) = (system.get("/nowhere").await, system.get("/nowhere").await);
    assert_ne!(one.header("x-request-id"), other.header("x-request-id"));
}

#[tokio::test]
async fn a_trace_is_continued() {
    let system = start_system().await;
    let (trace, span) = ("0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331");
    let parent = format!("00-{trace}-{span}-01");
    let response = system
        .call(Method::GET, "/nowhere")
        .header("traceparent", &parent)
        .send()
        .await;
    let continued = response.header("traceparent");
    assert!(
        continued.starts_with(&format!("00-{trace}-")) && continued.ends_with("-01"),
        "{continued}"
    );
    assert!(!continued.contains(span));
    assert_eq!(
        system.get("/nowhere").await.header("traceparent").len(),
        parent.len()
    );
}

#[tokio::test]
async fn responses_must_not_be_cached() {
    let system = start_system().await;
    assert_eq!(
        system.get("/applications").await.header("cache-control"),
        "no-store"
    );
}

async fn preflight(system: &System, origin: &str) -> Response<Body> {
    let request = Request::builder()
        .method(Method::OPTIONS)
        .uri("/applications")
        .header("origin", origin)
        .header("access-control-request-method", "POST")
        .header(
            "access-control-request-headers",
            "content-type,baggage,tracestate",
        )
        .body(Body::empty())
        .unwrap();
    system.router.clone().oneshot(request).await.unwrap()
}

#[tokio::test]
async fn cors_allows_only_configured_origins() {
    let default = start_system().await;
    let refused = preflight(&default, "https://app.example").await;
    assert!(
        !refused
            .headers()
            .contains_key("access-control-allow-origin")
    );

    let configured = System::with(ApiSettings {
        cors_origins: vec!["https://app.example".into()],
        ..without_keys()
    })
    .await;
    let allowed = preflight(&configured, "https://app.example").await;
    assert_eq!(allowed.status(), 200);
    assert_eq!(
        allowed.headers()["access-control-allow-origin"],
        "https://app.example"
    );
    assert_eq!(
        allowed.headers()["access-control-allow-headers"],
        "content-type,baggage,tracestate"
    );
    let other = preflight(&configured, "https://evil.example").await;
    assert_ne!(
        other
            .headers()
            .get("access-control-allow-origin")
            .map(|value| value.as_bytes()),
        Some(&b"https://evil.example"[..])
    );
    let simple = configured
        .call(Method::GET, "/applications")
        .header("origin", "https://app.example")
        .send()
        .await
        .expect(200);
    assert_eq!(
        simple.header("access-control-allow-origin"),
        "https://app.example"
    );
    assert!(
        simple
            .header("access-control-expose-headers")
            .contains("x-request-id")
    );
}

#[tokio::test]
async fn without_keys_requests_of_other_websites_are_refused() {
    let system = System::with(ApiSettings {
        cors_origins: vec!["https://app.example".into()],
        ..without_keys()
    })
    .await;
    for (origin, status) in [
        ("http://127.0.0.1:8080", 200),
        ("http://localhost:3000", 200),
        ("https://app.example", 200),
        ("https://evil.example", 403),
        ("http://127.0.0.1.evil.example", 403),
        ("null", 403),
    ] {
        let get = system.call(Method::GET, "/applications");
        let response = get.header("origin", origin).send().await;
        assert_eq!(response.status, status, "{origin}");
    }
}

/// That the page works is tested in `tests/programs/browser.rs`.
#[tokio::test]
async fn the_page_is_served_if_enabled_and_needs_only_its_own_files() {
    let system = System::with(ApiSettings {
        page: true,
        ..with_keys()
    })
    .await;
    let page = system.get("/").await.expect(200);
    assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
    let mut files = names_in(&page.text, &["href=\"", "src=\""]);
    assert!(files.len() >= 3, "{files:?}");
    while let Some(file) = files.pop() {
        let path = format!("/web/{}", file.trim_start_matches("web/"));
        let served = system.get(&path).await.expect(200);
        let policy = served.header("content-security-policy");
        assert!(policy.starts_with("default-src 'none'; "), "{policy}");
        files.extend(names_in(&served.text, &["from \"./"]));
    }
}

/// The texts that follow one of these beginnings, up to a quotation mark.
fn names_in(text: &str, beginnings: &[&str]) -> Vec<String> {
    let found = beginnings
        .iter()
        .flat_map(move |start| text.split(start).skip(1));
    found
        .filter_map(|rest| rest.split('"').next())
        .map(str::to_owned)
        .collect()
}

#[tokio::test]
async fn behind_a_path_prefix_all_links_start_with_it() {
    let system = System::with(ApiSettings {
        trusted_proxies: 1,
        ..without_keys()
    })
    .await;
    let call = |method, path: &str| {
        let call = system.call(method, path);
        call.header("x-forwarded-prefix", "/chat")
    };
    for name in ["a", "b"] {
        let create = call(Method::POST, "/api/v1/applications").json(json!({ "name": name }));
        let location = create.send().await.expect(201).location();
        let path = location.strip_prefix("/chat").unwrap();
        system.get(path).await.expect(200);
    }
    let page = call(Method::GET, "/applications?per_page=1").send().await;
    let next = page.next_link().unwrap();
    assert!(next.starts_with("/chat/applications?after="), "{next}");
    let document = call(Method::GET, "/openapi.json").send().await.expect(200);
    assert_eq!(document.body["servers"], json!([{ "url": "/chat" }]));
}

#[tokio::test]
async fn with_a_path_prefix_everything_is_served_under_it_and_without_it() {
    let system = System::with(ApiSettings {
        path_prefix: Some(PATH_PREFIX.to_owned()),
        page: true,
        ..without_keys()
    })
    .await;
    for prefix in [PATH_PREFIX, ""] {
        let applications = format!("{prefix}/api/v1/applications");
        for name in ["a", "b"] {
            let create = system.call(Method::POST, &applications);
            let created = create.json(json!({ "name": name })).send().await;
            let location = created.expect(201).location();
            assert!(location.starts_with(&applications), "{location}");
            system.get(&location).await.expect(200);
        }
        let page = system.get(&format!("{applications}/?per_page=1")).await;
        let next = page.next_link().unwrap();
        assert!(next.starts_with(&applications), "{next}");
        for path in ["/", "/web/page.js", "/docs/", "/openapi.json"] {
            system.get(&format!("{prefix}{path}")).await.expect(200);
        }
    }
    let without_slash = Request::get(PATH_PREFIX).body(Body::empty()).unwrap();
    let redirect = system.router.clone().oneshot(without_slash).await.unwrap();
    assert_eq!(redirect.headers()["location"], "chat/");
}

#[tokio::test]
async fn a_load_balancer_can_check_the_health_at_the_root_without_a_key() {
    let system = System::with(with_keys()).await;
    let shown = system.get("/").await.expect(200);
    assert!(shown.text.contains("/docs"), "{shown:?}");
}

async fn call_admin_port(system: &System, method: Method, path: &str) -> (u16, String, String) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .body(Body::empty())
        .unwrap();
    let response = process::admin_router(ports::health::Health::of_all(&system.embedded.ports))
        .oneshot(request)
        .await
        .unwrap();
    let (parts, body) = response.into_parts();
    let media = parts
        .headers
        .get("content-type")
        .map_or("", |value| value.to_str().unwrap())
        .to_owned();
    let text = String::from_utf8(body.collect().await.unwrap().to_bytes().to_vec()).unwrap();
    (parts.status.as_u16(), media, text)
}

#[tokio::test]
async fn the_admin_port_serves_only_health_and_metrics() {
    let system = start_system().await;
    system.get("/applications").await.expect(200);
    assert_eq!(call_admin_port(&system, Method::GET, "/livez").await.0, 200);
    assert_eq!(
        call_admin_port(&system, Method::GET, "/readyz").await.2,
        "ready\n"
    );
    let (status, _, components) = call_admin_port(&system, Method::GET, "/readyz?verbose").await;
    assert_eq!(status, 200);
    for component in ["store", "queue", "index"] {
        assert!(
            components.contains(&format!("[+] {component}: ok\n")),
            "{components}"
        );
    }
    let (_, media, metrics) = call_admin_port(&system, Method::GET, "/metrics").await;
    assert!(media.starts_with("text/plain; version=0.0.4"), "{media}");
    assert!(
        metrics.contains("route=\"/applications\",status=\"200\""),
        "{metrics}"
    );
    for (method, path, expected) in [
        (Method::GET, "/applications", 404),
        (Method::GET, "/", 404),
        (Method::POST, "/metrics", 405),
    ] {
        let (status, media, _) = call_admin_port(&system, method, path).await;
        assert_eq!(
            (status, media.as_str()),
            (expected, "application/problem+json"),
            "{path}"
        );
    }
    let (_, _, problem) = call_admin_port(&system, Method::GET, "/openapi.json").await;
    assert!(problem.contains("/readyz"), "{problem}");
}

#[tokio::test]
async fn a_program_is_not_ready_while_a_component_fails() {
    let system = start_system().await;
    system.embedded.close().await.unwrap();
    let (status, _, text) = call_admin_port(&system, Method::GET, "/readyz?verbose").await;
    assert_eq!(status, 503);
    assert!(
        text.contains("[-] store: ") && text.ends_with("not ready\n"),
        "{text}"
    );
    assert_eq!(call_admin_port(&system, Method::GET, "/livez").await.0, 200);
}
