//! Checks that a response to one tenant never contains data of another: on every route, with foreign
//! tokens, keys, numbers and cursors.

use crate::operations::DOCUMENT;
use crate::system::{ADMIN_KEY, System, with_keys};
use http::Method;
use serde_json::{Value, json};
use testkit::eventually::eventually;
use testkit::response::Response;

const TENANTS: usize = 20;
const CHATS: u64 = 2;
const MESSAGES: u64 = 3;

struct Tenant {
    /// Every name, author, content and metadata of this tenant contains this text.
    mark: String,
    token: String,
    key: String,
    /// The id of the tenant's key, then the ids of its chats and messages.
    ids: Vec<String>,
    /// `next` of its lists.
    cursors: Vec<String>,
}

impl Tenant {
    fn path(&self) -> String {
        format!("/api/v1/applications/{}", self.token)
    }

    /// Everything that other tenants must not see. The token is not included, because a request for a foreign
    /// path already contains it.
    fn secrets(&self) -> impl Iterator<Item = &str> {
        [self.mark.as_str(), &self.key]
            .into_iter()
            .chain(self.ids.iter().map(String::as_str))
    }
}

async fn create_tenant(system: &System, number: usize) -> Tenant {
    let mark = format!("mark{number}of{TENANTS}");
    let create = system
        .call(Method::POST, "/api/v1/applications")
        .key(ADMIN_KEY)
        .json(json!({ "name": mark }));
    let created = create.send().await.expect(201);
    let text = |field: &str| created.body[field].as_str().unwrap().to_owned();
    let (token, key) = (text("token"), text("api_key"));
    let mut tenant = Tenant {
        mark,
        token,
        key,
        ids: Vec::new(),
        cursors: Vec::new(),
    };
    tenant
        .ids
        .push(tenant.key.split('_').nth(1).unwrap().to_owned());
    let post = async |path: String, body: Value| {
        let sent = system
            .call(Method::POST, &path)
            .key(&tenant.key)
            .json(body)
            .send()
            .await
            .expect(201);
        (sent.location(), sent.string("id").to_owned())
    };
    let mut ids = Vec::new();
    for _ in 0..CHATS {
        let body = json!({ "name": tenant.mark, "metadata": { "mark": tenant.mark } });
        let (chat, id) = post(format!("{}/chats", tenant.path()), body).await;
        ids.push(id);
        for _ in 0..MESSAGES {
            let body = json!({ "content": format!("word {}", tenant.mark), "author": tenant.mark });
            ids.push(post(format!("{chat}/messages"), body).await.1);
        }
    }
    tenant.ids.extend(ids);
    for list in ["chats?limit=1", "chats/1/messages?limit=2"] {
        let page = system
            .with_key(&tenant.key)
            .get(&format!("{}/{list}", tenant.path()))
            .await;
        tenant
            .cursors
            .push(page.expect(200).body["next"].to_string());
    }
    tenant
}

/// Every operation of the OpenAPI document, with its parameters filled in.
fn requests(
    token: &str,
    key_id: &str,
    chat: u64,
    message: u64,
    cursor: &str,
) -> Vec<(Method, String)> {
    let mut requests = Vec::new();
    for (template, methods) in DOCUMENT["paths"].as_object().unwrap() {
        let path = template
            .replace("{token}", token)
            .replace("{chat_number}", &chat.to_string())
            .replace("{message_number}", &message.to_string())
            .replace("{key_id}", key_id)
            .replace("{webhook_id}", key_id)
            .replace("{user}", "ada");
        for method in methods.as_object().unwrap().keys() {
            let query = match path.rsplit('/').next() {
                Some("search") => "?query=word".to_owned(),
                Some("chats" | "messages" | "gaps") if method == "get" => {
                    format!("?after={cursor}")
                }
                _ => String::new(),
            };
            requests.push((
                method.to_uppercase().parse().unwrap(),
                format!("{path}{query}"),
            ));
        }
    }
    requests
}

fn body_for(path: &str, token: &str) -> Value {
    match path {
        "/api/v1/messages" => {
            json!({ "application_token": token, "chat_number": 1, "content": "intruder" })
        }
        path if path.contains("/messages") => json!({ "content": "intruder" }),
        _ => json!({ "name": "intruder" }),
    }
}

fn expect_no_data_of_others(tenants: &[Tenant], own: usize, request: &str, response: &Response) {
    let headers: Vec<&str> = response
        .headers
        .values()
        .map(|value| value.to_str().unwrap())
        .collect();
    let received = format!("{} {}", response.text, headers.join(" "));
    for (_, other) in tenants
        .iter()
        .enumerate()
        .filter(|(number, _)| *number != own)
    {
        for secret in other.secrets() {
            assert!(
                !received.contains(secret),
                "{request} as tenant {own} returns {secret} of {}: {response:?}",
                other.mark
            );
        }
    }
}

#[tokio::test]
async fn no_response_contains_data_of_another_tenant() {
    let system = System::with(with_keys()).await;
    let mut tenants = Vec::new();
    for number in 0..TENANTS {
        tenants.push(create_tenant(&system, number).await);
    }
    for tenant in &tenants {
        let found = format!("{}/messages/search?query=word", tenant.path());
        let search = || system.call(Method::GET, &found).key(&tenant.key).send();
        eventually(crate::system::TIMEOUT, search, |found| {
            found.body["total"] == CHATS * MESSAGES
        })
        .await;
    }

    for (own, tenant) in tenants.iter().enumerate() {
        let foreign = &tenants[(own + 7) % TENANTS];
        // This tenant's key with a foreign application: every route refuses it.
        for (method, path) in requests(&foreign.token, &foreign.ids[0], 1, 1, &foreign.cursors[0]) {
            let body = body_for(&path, &foreign.token);
            let response = system
                .call(method.clone(), &path)
                .key(&tenant.key)
                .json(body)
                .send()
                .await;
            assert!(
                matches!(response.status, 401 | 403),
                "{method} {path}: {response:?}"
            );
            expect_no_data_of_others(&tenants, own, &path, &response);
        }
        // This tenant's key with its own application, but with foreign ids and cursors: responses contain
        // only its own data, and no foreign data changes.
        for cursor in &foreign.cursors {
            for (method, path) in requests(&tenant.token, &foreign.ids[0], 2, 3, cursor) {
                if method != Method::GET && !path.contains("/keys/") {
                    continue;
                }
                let response = system
                    .call(method.clone(), &path)
                    .key(&tenant.key)
                    .send()
                    .await;
                assert!(
                    matches!(response.status, 200 | 403 | 404),
                    "{method} {path}: {response:?}"
                );
                expect_no_data_of_others(&tenants, own, &path, &response);
            }
        }
        let words = format!("{}/messages/search?query={}", tenant.path(), foreign.mark);
        let found = system.with_key(&tenant.key).get(&words).await.expect(200);
        expect_no_data_of_others(&tenants, own, &words, &found);
    }

    for tenant in &tenants {
        let shown = system
            .with_key(&tenant.key)
            .get(&tenant.path())
            .await
            .expect(200);
        assert_eq!(
            (&shown.body["name"], &shown.body["chats_count"]),
            (&json!(tenant.mark), &json!(CHATS))
        );
        for chat in 1..=CHATS {
            let chat = format!("{}/chats/{chat}", tenant.path());
            let shown = system.with_key(&tenant.key).get(&chat).await.expect(200);
            assert_eq!(
                shown.body["messages_count"], MESSAGES,
                "an intruder changed {chat}"
            );
        }
    }
}

#[tokio::test]
async fn two_tenants_can_use_the_same_idempotency_key() {
    let system = System::with(with_keys()).await;
    let (one, other) = (
        create_tenant(&system, 1).await,
        create_tenant(&system, 2).await,
    );
    for tenant in [&one, &other] {
        let messages = format!("{}/chats/1/messages", tenant.path());
        let call = system
            .call(Method::POST, &messages)
            .key(&tenant.key)
            .idempotency_key("key");
        let sent = call
            .json(json!({ "content": "the same" }))
            .send()
            .await
            .expect(201);
        assert_eq!(sent.header("idempotent-replayed"), "");
    }
}
