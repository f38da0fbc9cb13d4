//! Rate limits over HTTP. Their arithmetic is tested in `crates/model/src/rates.rs`.

use crate::system::{ADMIN_KEY, System, with_keys, without_keys};
use api::ApiSettings;
use http::Method;
use model::rates::Rates;
use serde_json::json;
use testkit::response::Response;

async fn start_system_with_limits(rates: &str, trusted_proxies: u8) -> System {
    System::with(ApiSettings {
        rates: Rates::parse(rates).unwrap(),
        trusted_proxies,
        ..without_keys()
    })
    .await
}

async fn send_from(system: &System, method: Method, path: &str, address: &str) -> Response {
    let call = system.call(method, path).header("x-forwarded-for", address);
    call.json(json!({ "name": "a" })).send().await
}

/// Sends `requests` requests and returns how many succeed.
async fn count_successes(
    system: &System,
    method: Method,
    path: &str,
    address: &str,
    requests: u32,
) -> u32 {
    let mut passed = 0;
    for _ in 0..requests {
        passed += u32::from(
            send_from(system, method.clone(), path, address)
                .await
                .status
                < 300,
        );
    }
    passed
}

#[tokio::test]
async fn headers_show_the_remaining_quota_and_requests_above_the_limit_are_refused() {
    let system = start_system_with_limits("general=100000/s,create=1/s", 0).await;
    let first = system
        .post("/applications", json!({ "name": "a" }))
        .await
        .expect(201);
    assert_eq!(
        first.header("ratelimit-policy"),
        "\"general\";q=200000;w=2, \"create\";q=2;w=2"
    );
    assert!(
        first.header("ratelimit").ends_with("\"create\";r=1;t=1"),
        "{first:?}"
    );
    system
        .post("/applications", json!({ "name": "a" }))
        .await
        .expect(201);
    let refused = system
        .post("/applications", json!({ "name": "a" }))
        .await
        .expect_problem(429, "rate-limited");
    assert_eq!(refused.header("retry-after"), "1");
    assert!(
        refused.header("ratelimit").contains("\"create\";r=0;t=2"),
        "{refused:?}"
    );
    let listed = system.get("/applications").await.expect(200);
    assert_eq!(listed.body["meta"]["total"], 2);
    assert_eq!(
        listed.header("ratelimit-policy"),
        "\"general\";q=200000;w=2"
    );
}

#[tokio::test]
async fn a_refusal_says_who_has_exceeded_which_limit() {
    for (rates, sender, expected) in [
        (
            "general=1/s",
            "address",
            "this client address has exceeded the rate limit 'general' of 1 requests",
        ),
        (
            "create=1/s",
            "application",
            "this application has exceeded the rate limit 'create' of 1 POST requests",
        ),
        (
            "general=1/s",
            "user",
            "this user has exceeded the rate limit 'general'",
        ),
        (
            "off",
            "guesser",
            "this client address has exceeded the limit of 20 wrong credentials",
        ),
    ] {
        let system = System::with(ApiSettings {
            rates: Rates::parse(rates).unwrap(),
            trusted_proxies: 1,
            ..with_keys()
        })
        .await;
        let application = system.create_application_with_key().await.location();
        let issue = system.call(Method::POST, &format!("{application}/tokens"));
        let issued = issue
            .key(ADMIN_KEY)
            .json(json!({ "user": "ada" }))
            .send()
            .await
            .expect(200);
        // Requests come from many addresses, unless the limit of one is tested.
        let (key, addresses) = match sender {
            "address" => (ADMIN_KEY, 1),
            "application" => (ADMIN_KEY, 250),
            "user" => (issued.string("token"), 250),
            _ => ("a guess", 1),
        };
        let path = match sender {
            "address" => "/nowhere".to_owned(),
            _ => format!("{application}/chats"),
        };
        let mut refused = None;
        for number in 0..2_000 {
            let call = system.call(Method::POST, &path).key(key);
            let address = format!("192.0.2.{}", number % addresses);
            let response = call.header("x-forwarded-for", &address).send().await;
            if response.status == 429 {
                refused = Some(response);
                break;
            }
        }
        refused.expect(sender).expect_detail(expected);
    }
}

#[tokio::test]
async fn an_address_that_guesses_keys_is_limited_and_other_addresses_are_not() {
    let system = System::with(ApiSettings {
        trusted_proxies: 1,
        ..with_keys()
    })
    .await;
    let status = async |address: &str, key: &str| {
        let call = system.call(Method::GET, "/applications").key(key);
        call.header("x-forwarded-for", address).send().await.status
    };
    assert_eq!(status("1.1.1.1", ADMIN_KEY).await, 200);
    let mut refused = 0;
    for guess in 0..100 {
        refused += u32::from(status("1.1.1.1", &format!("guess {guess}")).await == 429);
    }
    assert!(refused > 0);
    assert_eq!(
        status("1.1.1.1", ADMIN_KEY).await,
        200,
        "the key was valid before"
    );
    assert_eq!(status("2.2.2.2", "a guess").await, 401);
}

#[tokio::test]
async fn behind_a_trusted_proxy_every_client_address_has_its_own_bucket() {
    let system = start_system_with_limits("create=1/s", 1).await;
    assert!(count_successes(&system, Method::POST, "/applications", "1.1.1.1", 10).await < 10);
    send_from(&system, Method::POST, "/applications", "6.6.6.6, 2.2.2.2")
        .await
        .expect(201);
    // Entries before the one that the proxy added are ignored.
    assert!(
        count_successes(
            &system,
            Method::POST,
            "/applications",
            "9.9.9.9, 1.1.1.1",
            10
        )
        .await
            < 10
    );
}

#[tokio::test]
async fn without_a_trusted_proxy_a_client_cannot_choose_its_bucket() {
    let system = start_system_with_limits("create=1/s", 0).await;
    let mut passed = 0;
    for number in 0..10 {
        let response = send_from(
            &system,
            Method::POST,
            "/applications",
            &format!("1.1.1.{number}"),
        )
        .await;
        passed += u32::from(response.status == 201);
    }
    assert!(passed < 10);
}

#[tokio::test]
async fn all_clients_of_an_application_share_its_bucket() {
    let system = start_system_with_limits("general=1/s", 1).await;
    let application = send_from(&system, Method::POST, "/api/v1/applications", "1.0.0.1")
        .await
        .expect(201)
        .location();
    let mut passed = 0;
    for number in 0..10 {
        passed += u32::from(
            send_from(
                &system,
                Method::GET,
                &application,
                &format!("1.0.1.{number}"),
            )
            .await
            .status
                == 200,
        );
    }
    assert!((2..10).contains(&passed), "{passed}");
    // The exhausted limit of this application does not affect other requests.
    send_from(&system, Method::GET, "/applications", "1.0.2.1")
        .await
        .expect(200);
}

#[tokio::test]
async fn requests_to_unknown_paths_count_against_the_limit() {
    let system = start_system_with_limits("general=1/s", 0).await;
    let mut last = 0;
    for _ in 0..10 {
        last = system.get("/nowhere").await.status.max(last);
    }
    assert_eq!(last, 429);
}

#[tokio::test]
async fn without_limits_no_rate_limit_headers_are_sent() {
    let system = System::with(without_keys()).await;
    let response = system.get("/applications").await.expect(200);
    assert!(
        !response.headers.contains_key("ratelimit")
            && !response.headers.contains_key("ratelimit-policy")
    );
}
