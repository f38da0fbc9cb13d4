//! Rate limits over HTTP. Their arithmetic is tested in `crates/model/src/rates.rs`.

use crate::system::{ADMIN_KEY, System, with_keys, without_keys};
use crate::users::issue_token;
use api::ApiSettings;
use http::Method;
use model::Millis;
use model::rates::Rates;
use model::user_tokens::Issuer;
use serde_json::json;
use testkit::client::{Client, token_of};
use testkit::response::Response;

/// All clients have this address, unless a test says otherwise.
const OFFICE: &str = "192.0.2.1";

/// An application on a server with keys, behind a proxy.
struct Application {
    system: System,
    path: String,
    backend: Client,
}

impl Application {
    async fn with_rates(rates: &str) -> Self {
        let system = System::with(ApiSettings {
            rates: Rates::parse(rates).unwrap(),
            trusted_proxies: 1,
            ..with_keys()
        })
        .await;
        let created = system.create_application_with_key().await;
        Self {
            path: created.location(),
            backend: system.with_key(created.string("api_key")),
            system,
        }
    }

    fn admin(&self) -> Client {
        self.system.with_key(ADMIN_KEY)
    }

    async fn user(&self, name: &str) -> Client {
        let token = issue_token(&self.admin(), &self.path, name).await;
        self.system.with_key(&token)
    }

    /// A request that every caller may send.
    async fn poll(&self, client: &Client) -> Response {
        send(client, Method::GET, &format!("{}/events", self.path)).await
    }
}

async fn send(client: &Client, method: Method, path: &str) -> Response {
    let call = client.call(method, path).header("x-forwarded-for", OFFICE);
    call.send().await
}

/// Repeats a request until it is refused because of a rate limit.
async fn until_limited(request: impl AsyncFn() -> Response) -> Response {
    for _ in 0..2_000 {
        let response = request().await;
        if response.status == 429 {
            return response.expect_problem(429, "rate-limited");
        }
    }
    panic!("no request was refused");
}

#[tokio::test]
async fn headers_show_what_is_left_of_the_limits_of_a_user() {
    let application = Application::with_rates("general=100000/s,create=1/s,users=1000/s").await;
    let chat = application.backend.create_chat_in(&application.path).await;
    let (ada, messages) = (application.user("ada").await, format!("{chat}/messages"));
    let create = async || send(&ada, Method::POST, &messages).await;
    let first = create().await;
    assert_eq!(
        first.header("ratelimit-policy"),
        "\"general\";q=200000;w=2, \"create\";q=2;w=2"
    );
    let left = first.header("ratelimit");
    assert!(left.ends_with("\"create\";r=1;t=1"), "{left}");
    let refused = until_limited(create).await;
    assert_eq!(refused.header("retry-after"), "1");
    let left = refused.header("ratelimit");
    assert!(left.contains("\"create\";r=0;t=2"), "{left}");
    refused.expect_detail("this user has exceeded the rate limit 'create' of 1 POST requests");
    let read = application.poll(&ada).await.expect(200);
    assert_eq!(read.header("ratelimit-policy"), "\"general\";q=200000;w=2");
}

#[tokio::test]
async fn a_user_uses_up_nothing_of_others_at_the_same_address() {
    let application = Application::with_rates("general=1/s,key=1/s,users=20/s").await;
    let mallory = application.user("mallory").await;
    let refused = until_limited(async || application.poll(&mallory).await).await;
    refused.expect_detail("this user has exceeded the rate limit 'general' of 1 requests");
    // More than all users together may send.
    for _ in 0..100 {
        application.poll(&mallory).await;
    }
    for name in ["ada", "bob", "eve", "joe"] {
        let user = application.user(name).await;
        application.poll(&user).await.expect(200);
    }
    application.poll(&application.backend).await.expect(200);
}

#[tokio::test]
async fn the_users_of_an_application_have_a_limit_together() {
    let application = Application::with_rates("key=1/s,users=1/s").await;
    let (ada, bob) = (application.user("ada").await, application.user("bob").await);
    let in_turn = async || {
        application.poll(&ada).await;
        application.poll(&bob).await
    };
    let refused = until_limited(in_turn).await;
    refused.expect_detail("this application has exceeded the rate limit 'users'");
    application.poll(&application.backend).await.expect(200);
}

#[tokio::test]
async fn a_key_uses_up_nothing_of_logins_users_other_keys_or_the_administrator() {
    let application = Application::with_rates("general=1/s,key=1/s,users=1/s").await;
    let (backend, admin) = (&application.backend, application.admin());
    let keys = format!("{}/keys", application.path);
    let second = admin.post(&keys, json!({})).await.expect(201);
    let refused = until_limited(async || application.poll(backend).await).await;
    refused.expect_detail("this key has exceeded the rate limit 'key' of 1 requests");

    let token = issue_token(backend, &application.path, "ada").await;
    for key in [&token, second.string("api_key")] {
        application.poll(&backend.with_key(key)).await.expect(200);
    }
    for _ in 0..20 {
        let response = application.poll(&admin).await.expect(200);
        assert!(!response.headers.contains_key("ratelimit"));
    }
}

#[tokio::test]
async fn only_the_administrator_can_set_other_rates_for_one_application() {
    let application = Application::with_rates("general=1/s,key=1/s").await;
    let (backend, admin) = (&application.backend, application.admin());
    let path = format!("{}/rate_limit", application.path);
    let rates = json!({ "general": null, "create": null, "key": 50, "users": null });
    let refused = backend.put(&path, rates.clone()).await;
    refused.expect_problem(403, "forbidden");
    let set = admin.put(&path, rates.clone()).await.expect(200);
    assert_eq!(set.body["rate_limit"], rates);

    let policy = |response: Response| response.header("ratelimit-policy").to_owned();
    assert_eq!(policy(application.poll(backend).await), "\"key\";q=100;w=2");
    let ada = application.user("ada").await;
    assert_eq!(policy(application.poll(&ada).await), "\"general\";q=2;w=2");
    let other = application.system.create_application_with_key().await;
    let of_other = backend.with_key(other.string("api_key"));
    let shown = of_other.get(&other.location()).await;
    assert_eq!(policy(shown), "\"key\";q=2;w=2");

    let invalid = json!({ "general": 0, "create": null, "key": 100_001, "users": null });
    let refused = admin.put(&path, invalid).await;
    refused.expect_invalid(&["general", "key"]);
}

#[tokio::test]
async fn an_address_that_guesses_keys_is_limited_but_never_with_a_valid_credential() {
    let application = Application::with_rates("off").await;
    let guesser = application.system.with_key("a guess");
    let refused = until_limited(async || application.poll(&guesser).await).await;
    refused.expect_detail("this client address has exceeded the limit of 20 wrong credentials");
    let ada = application.user("ada").await;
    for valid in [&ada, &application.backend, &application.admin()] {
        application.poll(valid).await.expect(200);
    }
    // Entries before the one that the proxy added are ignored.
    let from = async |addresses: &str| {
        let call = guesser.call(Method::GET, &application.path);
        call.header("x-forwarded-for", addresses).send().await
    };
    until_limited(async || from("192.0.2.2, 192.0.2.1").await).await;
    from("192.0.2.1, 192.0.2.2").await.expect(401);
}

#[tokio::test]
async fn a_client_that_repeats_an_expired_token_is_the_only_one_to_be_limited() {
    let application = Application::with_rates("off").await;
    let expired = |name: &str| {
        let (keys, user) = (with_keys().signing_keys, model::User::parse(name).unwrap());
        let issuer = Issuer::AdminKey(ADMIN_KEY);
        let token = keys.issue(
            token_of(&application.path),
            &user,
            issuer,
            Millis::new(0),
            Millis::new(1_000),
        );
        application.system.with_key(&token.unwrap())
    };
    let (mallory, ada) = (expired("mallory"), expired("ada"));
    until_limited(async || application.poll(&mallory).await).await;
    let refused = application.poll(&ada).await.expect(401);
    refused.expect_detail("expired");
}

#[tokio::test]
async fn without_limits_no_rate_limit_headers_are_sent() {
    let system = System::with(without_keys()).await;
    let response = system.get(&system.create_application().await).await;
    let headers = response.expect(200).headers;
    assert!(!headers.contains_key("ratelimit") && !headers.contains_key("ratelimit-policy"));
}
