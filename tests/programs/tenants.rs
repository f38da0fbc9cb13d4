//! Several tenants use every route of the OpenAPI document with tokens, keys, numbers, ids, cursors
//! and idempotency keys of other tenants. No response contains data of another tenant, and requests
//! for objects of others get the same response as requests for objects that do not exist.

use futures::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};
use std::time::Duration;
use testkit::client::Client;
use testkit::metrics::wait_until_idle;
use testkit::program::Program;
use testkit::response::Response;

/// Number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(60);
/// A token, a number and a key id that do not exist.
const UNKNOWN_TOKEN: &str = "7ZZZZZZZZZZZZZZZZZZZZZZZZZ";
const UNKNOWN_NUMBER: u64 = 9_000_000;
const UNKNOWN_KEY_ID: &str = "00000000deadbeef";
/// The text that tenants try to write into the applications of others.
const INTRUDERS_TEXT: &str = "intruder";

struct Tenant {
    token: String,
    key: String,
    /// A word that is in every text of this tenant, and nowhere else.
    canary: String,
    /// The number of chats. It differs, so that some tenants have numbers that others do not have.
    chats: u64,
    client: Client,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_tenant_can_read_or_change_data_of_another() {
    // Two with each number of chats.
    check_tenants(6).await;
}

pub(crate) async fn check_tenants(count: usize) {
    let dir = tempfile::tempdir().expect("a directory");
    let program = Program::start_with_keys(&dir.path().join("data")).await;
    let admin = Client::new(&program.addresses).await;
    let mut tenants = Vec::new();
    for index in 0..count {
        tenants.push(create_tenant(&admin, index).await);
    }
    wait_until_idle(&admin, TIMEOUT).await;
    let before = readable_data(&tenants).await;

    let operations = admin.contract().operations();
    let requests =
        tokens_of_others_get_the_same_response_as_unknown_tokens(&tenants, &operations).await;
    // At least 23 operations, each by every tenant on all others.
    assert!(
        requests >= 23 * count * (count - 1),
        "only {requests} requests"
    );
    wrong_keys_get_the_same_response_as_no_key(&tenants, &operations).await;
    numbers_of_others_get_the_same_response_as_unknown_numbers(&tenants, &operations).await;
    words_of_others_are_not_found(&tenants).await;
    own_reads_contain_nothing_of_others(&tenants, &operations).await;
    cursors_of_administrators_give_no_access(&admin, &tenants).await;

    let after = readable_data(&tenants).await;
    for (tenant, (before, after)) in tenants.iter().zip(before.iter().zip(&after)) {
        assert_eq!(before, after, "the data of {} changed", tenant.canary);
        let others = tenants.iter().filter(|other| other.canary != tenant.canary);
        for other in others {
            assert!(
                !after.contains(&other.canary),
                "{} sees {}",
                tenant.canary,
                other.canary
            );
        }
        assert!(!after.contains(INTRUDERS_TEXT));
    }
    idempotency_keys_are_separate_for_each_tenant(&tenants).await;
    program.stop().await;
}

async fn create_tenant(admin: &Client, index: usize) -> Tenant {
    // No canary is a prefix of another one, or so similar that a search with typos would find it.
    let canary = format!("{index:02}").repeat(6) + "canary";
    let created = admin
        .post("/api/v1/applications", json!({ "name": canary }))
        .await;
    let created = created.expect(201);
    let key = created.string("api_key").to_owned();
    let client = admin.with_key(&key);
    let chats = 1 + u64::try_from(index % 3).expect("it is small");
    for _ in 0..chats {
        let body =
            json!({ "name": canary, "metadata": { &canary: canary }, "members": ["ada", canary] });
        let chat = client
            .post(&format!("{}/chats", created.location()), body)
            .await;
        let chat = chat.expect(201).location();
        for _ in 0..chats {
            let body =
                json!({ "content": canary, "author": canary, "metadata": { &canary: canary } });
            client
                .post(&format!("{chat}/messages"), body)
                .await
                .expect(201);
        }
    }
    let profile = format!("{}/users/ada", created.location());
    client
        .put(&profile, json!({ "name": canary }))
        .await
        .expect(200);
    Tenant {
        token: created.string("token").to_owned(),
        key,
        canary,
        chats,
        client,
    }
}

/// Everything that each tenant can read of its own data, as text.
async fn readable_data(tenants: &[Tenant]) -> Vec<String> {
    let read = async |tenant: &Tenant| {
        let application = format!("/api/v1/applications/{}", tenant.token);
        let mut own = tenant.client.get(&application).await.expect(200).body;
        // It changes when the ledger is folded.
        own["used"].take();
        let mut text = own.to_string();
        for path in [
            "keys",
            "chats",
            "chats/1",
            "chats/1/messages",
            "chats/1/gaps",
            "chats/1/members",
            "users/ada/chats",
            "chats/1/messages/1",
            "events?after=0-00000000",
        ] {
            let path = format!("{application}/{path}");
            text += &tenant.client.get(&path).await.expect(200).text;
        }
        text
    };
    let mut all = Vec::new();
    for tenant in tenants {
        all.push(read(tenant).await);
    }
    all
}

/// The objects that a request names.
#[derive(Clone, Copy)]
struct Target<'a> {
    token: &'a str,
    chat: u64,
    message: u64,
    key_id: &'a str,
    /// The word to search for.
    word: &'a str,
}

impl<'a> Target<'a> {
    fn first_message_of(tenant: &'a Tenant) -> Self {
        Self {
            token: &tenant.token,
            chat: 1,
            message: 1,
            key_id: tenant.key_id(),
            word: &tenant.canary,
        }
    }
}

impl Tenant {
    /// The public part of its key.
    fn key_id(&self) -> &str {
        self.key.split('_').nth(1).expect("a key has an id")
    }
}

type Operation<'a> = (Method, &'a str);

/// Sends a request that would succeed if the caller had access to the target.
async fn attempt(client: &Client, (method, template): &Operation<'_>, at: Target<'_>) -> Response {
    let mut path = template
        .replace("{token}", at.token)
        .replace("{chat_number}", &at.chat.to_string())
        .replace("{message_number}", &at.message.to_string())
        .replace("{key_id}", at.key_id)
        .replace("{webhook_id}", at.key_id)
        .replace("{file_id}", "019b7ca9-9a02-7d15-b3c8-5e1f07a94d26")
        .replace("{user}", "ada")
        .replace("{emoji}", "%F0%9F%91%8D?user=ada");
    if template.ends_with("/files") {
        path += "?name=a";
    }
    if template.ends_with("/search") {
        path += &format!("?query={}", at.word);
    }
    let call = client.call(method.clone(), &path);
    let is_addressed = *template == "/api/v1/messages";
    let body = match method.as_str() {
        _ if [
            "/keys",
            "/members",
            "/typing",
            "/reactions",
            "/secret",
            "/test",
        ]
        .iter()
        .any(|part| template.contains(part)) =>
        {
            None
        }
        "POST" if is_addressed => Some(json!({
            "application_token": at.token, "chat_number": at.chat, "content": INTRUDERS_TEXT,
        })),
        "POST" | "PUT" | "PATCH" if template.contains("/messages") => {
            Some(json!({ "content": INTRUDERS_TEXT }))
        }
        "POST" | "PUT" | "PATCH" => Some(json!({ "name": INTRUDERS_TEXT })),
        _ => None,
    };
    match body {
        Some(body) => call.json(&body).send().await,
        None => call.send().await,
    }
}

/// Status, body and headers of a response, without what differs in every response, such as the
/// request id.
fn without_unique_parts(response: &Response) -> (u16, Value, Vec<(String, String)>) {
    let mut body = response.body.clone();
    if let Some(fields) = body.as_object_mut() {
        fields.remove("instance");
    }
    let mut headers: Vec<(String, String)> = response
        .headers
        .keys()
        .map(|name| (name.to_string(), response.header(name.as_str()).to_owned()))
        .filter(|(name, _)| !["x-request-id", "traceparent", "date"].contains(&name.as_str()))
        .collect();
    headers.sort();
    (response.status, body, headers)
}

/// Operations on an application, which the path or the body names.
fn within_applications<'a>(
    operations: &'a [Operation<'a>],
) -> impl Iterator<Item = &'a Operation<'a>> {
    operations.iter().filter(|(method, template)| {
        template.contains("{token}") || (*method == Method::POST && *template == "/api/v1/messages")
    })
}

/// Every tenant tries every operation on every other tenant. Returns the number of requests.
async fn tokens_of_others_get_the_same_response_as_unknown_tokens(
    tenants: &[Tenant],
    operations: &[Operation<'_>],
) -> usize {
    let mut requests = 0;
    for operation in within_applications(operations) {
        for intruder in tenants {
            let unknown = Target {
                token: UNKNOWN_TOKEN,
                ..Target::first_message_of(intruder)
            };
            let expected = attempt(&intruder.client, operation, unknown).await;
            assert!(
                matches!(expected.status, 401 | 404),
                "{operation:?}: {expected:?}"
            );
            let expected = without_unique_parts(&expected);
            let victims = tenants
                .iter()
                .filter(|victim| victim.token != intruder.token);
            let mut responses = stream::iter(victims)
                .map(async |victim| {
                    let target = Target::first_message_of(victim);
                    (victim, attempt(&intruder.client, operation, target).await)
                })
                .buffer_unordered(CONCURRENT_REQUESTS);
            while let Some((victim, response)) = responses.next().await {
                assert_eq!(without_unique_parts(&response), expected, "{operation:?}");
                assert!(
                    !response.text.contains(&victim.canary),
                    "{operation:?}: {response:?}"
                );
                requests += 1;
            }
        }
    }
    requests
}

/// One of the invalid keys has the key id of the victim and another secret.
async fn wrong_keys_get_the_same_response_as_no_key(
    tenants: &[Tenant],
    operations: &[Operation<'_>],
) {
    for operation in within_applications(operations) {
        for victim in tenants {
            let target = Target::first_message_of(victim);
            let anonymous = victim.client.without_key();
            let expected = attempt(&anonymous, operation, target).await;
            assert_eq!(expected.status, 401, "{operation:?}: {expected:?}");
            let wrong_secret = format!("cs_{}_{}", victim.key_id(), "A".repeat(43));
            let cut = &victim.key[..victim.key.len() - 1];
            for key in [
                "nonsense",
                &wrong_secret,
                cut,
                &victim.token,
                victim.key_id(),
            ] {
                let with_wrong_key = victim.client.with_key(key);
                let response = attempt(&with_wrong_key, operation, target).await;
                assert_eq!(
                    without_unique_parts(&response),
                    without_unique_parts(&expected),
                    "{operation:?} with {key}"
                );
            }
        }
    }
}

/// Each tenant uses numbers and key ids in its own application that exist only in others.
async fn numbers_of_others_get_the_same_response_as_unknown_numbers(
    tenants: &[Tenant],
    operations: &[Operation<'_>],
) {
    let numbered = within_applications(operations).filter(|(_, template)| {
        // Only users read and type, and whoever is no member of a chat can be removed from it.
        let is_about_users = ["/read", "/typing", "/members/{user}"]
            .into_iter()
            .any(|end| template.ends_with(end));
        let names_object = template.contains("_number}")
            || template.contains("{key_id}")
            || !template.contains('{');
        names_object && !is_about_users
    });
    for operation in numbered {
        let (_, template) = operation;
        for own in tenants.iter().filter(|tenant| tenant.chats < 3) {
            let foreign = tenants.iter().find(|tenant| tenant.chats == 3);
            let foreign = foreign.expect("every third tenant has three chats");
            let mine = Target::first_message_of(own);
            let (theirs, unknown) = if template.contains("{message_number}") {
                (
                    Target { message: 3, ..mine },
                    Target {
                        message: UNKNOWN_NUMBER,
                        ..mine
                    },
                )
            } else if template.contains("{key_id}") {
                (
                    Target {
                        key_id: foreign.key_id(),
                        ..mine
                    },
                    Target {
                        key_id: UNKNOWN_KEY_ID,
                        ..mine
                    },
                )
            } else {
                (
                    Target { chat: 3, ..mine },
                    Target {
                        chat: UNKNOWN_NUMBER,
                        ..mine
                    },
                )
            };
            let expected = attempt(&own.client, operation, unknown).await;
            assert_eq!(expected.status, 404, "{operation:?}: {expected:?}");
            let response = attempt(&own.client, operation, theirs).await;
            assert_eq!(
                without_unique_parts(&response),
                without_unique_parts(&expected),
                "{operation:?}"
            );
        }
    }
}

async fn words_of_others_are_not_found(tenants: &[Tenant]) {
    for own in tenants {
        let search = format!("/api/v1/applications/{}/messages/search", own.token);
        let mine = own
            .client
            .read(&format!("{search}?query={}&per_page=100", own.canary))
            .await;
        let expected = own.chats * own.chats;
        assert_eq!(mine.expect(200).body["total"], expected, "{}", own.canary);
        for other in tenants.iter().filter(|other| other.token != own.token) {
            for query in [
                format!("query={}", other.canary),
                format!("query=%22{}%22", other.canary),
                format!("query={}&author={}", own.canary, other.canary),
            ] {
                let response = own
                    .client
                    .read(&format!("{search}?{query}"))
                    .await
                    .expect(200);
                assert_eq!(response.body["total"], 0, "{query}: {response:?}");
            }
        }
    }
}

async fn own_reads_contain_nothing_of_others(tenants: &[Tenant], operations: &[Operation<'_>]) {
    for operation in within_applications(operations).filter(|(method, _)| *method == Method::GET) {
        for own in tenants {
            let response = attempt(&own.client, operation, Target::first_message_of(own)).await;
            let received = format!("{operation:?}: {response:?}");
            assert!(matches!(response.status, 200 | 403 | 404), "{received}");
            for other in tenants.iter().filter(|other| other.token != own.token) {
                for secret in [other.canary.as_str(), &other.token, other.key_id()] {
                    assert!(!received.contains(secret), "{secret} is in {received}");
                }
            }
        }
    }
}

async fn cursors_of_administrators_give_no_access(admin: &Client, tenants: &[Tenant]) {
    for list in ["/api/v1/chats", "/api/v1/messages"] {
        let mut next = Some(format!("{list}?limit=1"));
        for own in tenants {
            let Some(path) = next else { break };
            let page = admin.get(&path).await.expect(200);
            next = page.next_link();
            let cursor = page.string("next");
            own.client
                .get(&format!("{list}?after={cursor}"))
                .await
                .expect_problem(403, "forbidden");
            let anonymous = own.client.without_key();
            anonymous
                .get(&format!("{list}?after={cursor}"))
                .await
                .expect_problem(401, "unauthenticated");
            for inside in ["chats", "chats/1/messages", "chats/1/gaps"] {
                let path = format!("/api/v1/applications/{}/{inside}?after={cursor}", own.token);
                own.client.get(&path).await.expect_invalid(&["after"]);
            }
        }
    }
}

/// The same idempotency key and the same body from every tenant create one message for each of
/// them.
async fn idempotency_keys_are_separate_for_each_tenant(tenants: &[Tenant]) {
    let mut ids = Vec::new();
    for tenant in tenants {
        let path = format!("/api/v1/applications/{}/chats/1/messages", tenant.token);
        let body = json!({ "content": "the same" });
        let call = tenant.client.call(Method::POST, &path).json(&body);
        let response = call.idempotency_key("shared").send().await.expect(201);
        assert!(!response.replayed());
        assert_eq!(response.number(), tenant.chats + 1);
        ids.push(response.id().to_owned());
    }
    ids.sort();
    ids.dedup();
    assert_eq!(ids.len(), tenants.len());
}
