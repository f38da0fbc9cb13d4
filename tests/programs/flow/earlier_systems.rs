//! The requests of the systems that this one replaces, written as their users send them.
//! docs/api.md promises each of them.

use super::TIMEOUT;
use serde_json::Value;
use std::process::Command;
use testkit::addresses::Addresses;
use testkit::eventually::eventually;
use testkit::process::run;
use testkit::skip::require_programs;

/// The arguments of curl, the status of the response, and a part of its JSON. `$TOKEN` is that of
/// the last application.
#[rustfmt::skip]
const REQUESTS: &[(&str, u16, &str)] = &[
    // Multipart forms.
    (r#"$HOST/api/v1/applications --form 'name="shop"'"#, 201, r#"{"name":"shop"}"#),
    (r#"-X PUT $HOST/api/v1/applications/$TOKEN --form 'name="Büro"'"#, 200, r#"{"name":"Büro"}"#),
    (r#"$HOST/api/v1/applications/$TOKEN/chats --form 'name="first"'"#, 201, r#"{"number":1}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN/chats/1", 200, r#"{"name":"first","rev":0}"#),
    (r#"-X PUT $HOST/api/v1/applications/$TOKEN/chats/1 --form 'name="renamed"'"#, 202, r#"{"number":1}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats/1", 200, r#"{"name":"renamed"}"#),
    (r#"$HOST/api/v1/applications/$TOKEN/chats/1/messages --form 'name="a text"'"#, 201, r#"{"number":1}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN/chats/1/messages/1", 200, r#"{"content":"a text","rev":0}"#),
    (r#"-X PUT $HOST/api/v1/applications/$TOKEN/chats/1/messages/1 --form 'name="edited"'"#, 202, r#"{"number":1}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats/1/messages/1", 200, r#"{"content":"edited"}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN", 200, r#"{"name":"Büro","chats_count":1}"#),
    // URL-encoded forms.
    ("$HOST/api/v1/applications -d name=my+shop", 201, r#"{"name":"my shop"}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN -d 'application[name]=store'", 200, r#"{"name":"store"}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats -d name=first", 201, r#"{"number":1}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN/chats/1 -d name=renamed", 202, r#"{"number":1}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats", 200, r#"{"data":[{"name":"renamed"}]}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats/1/messages -d name=text", 201, r#"{"number":1}"#),
    ("-X PUT $HOST/api/v1/applications/$TOKEN/chats/1/messages/1 --data-urlencode 'name=1 & ½'", 202, r#"{"number":1}"#),
    ("$HOST/api/v1/applications/$TOKEN/chats/1/messages", 200, r#"{"data":[{"content":"1 & ½"}]}"#),
    (r#"$HOST/api/v1/applications -d '{"name":"shop"}'"#, 415, r#"{"detail":"send JSON with 'Content-Type: application/json'"}"#),
    ("$HOST/api/v1/applications -d name=shop -H 'Origin: http://localhost:3000'", 403, "{}"),
    // `/apps`, and JSON with wrappers and other names.
    (r#"$HOST/apps -H "$JSON" -d '{"app":{"name":"shop"}}'"#, 201, r#"{"name":"shop"}"#),
    (r#"-X PUT $HOST/applications/$TOKEN -H "$JSON" -d '{"application":{"name":"store"}}'"#, 200, r#"{"name":"store"}"#),
    ("-X POST $HOST/apps/$TOKEN/chats", 201, r#"{"number":1,"chat_number":1}"#),
    (r#"$HOST/api/v1/apps/$TOKEN/chats -H "$JSON" -d '{"chat":{"name":"second"}}'"#, 201, r#"{"number":2,"chat_number":2}"#),
    (r#"$HOST/apps/$TOKEN/chats/2/messages -H "$JSON" -d '{"body":"helo"}'"#, 201, r#"{"number":1,"message_number":1}"#),
    (r#"$HOST/apps/$TOKEN/chats/2/messages -H "$JSON" -d '{"message":{"body":"Hello"}}'"#, 201, r#"{"message_number":2}"#),
    (r#"$HOST/messages -H "$JSON" -d '{"application_token":"'$TOKEN'","chat_number":2,"content":"help"}'"#, 201, r#"{"number":3}"#),
    // Search.
    ("$HOST/apps/$TOKEN/chats/2/messages/search?q=help", 200, r#"{"messages":[{"content":"help"}]}"#),
    ("$HOST/apps/$TOKEN/chats/2/messages/search?query=helo", 200, r#"{"messages":[{"content":"helo"},{"content":"Hello"}]}"#),
    ("$HOST/apps/$TOKEN/chats/2/messages?query=hllo", 200, r#"{"messages":[{"message_number":2}]}"#),
    // The documentation.
    ("--location $HOST/api-docs", 200, "null"),
    ("--location $HOST/api-docs/", 200, "null"),
    ("--location $HOST/api-docs/index.html", 200, "null"),
];

pub(super) async fn requests_of_earlier_systems_work(addresses: &Addresses) {
    if !require_programs(&["curl:curl"]) {
        return;
    }
    let mut token = String::new();
    for (arguments, status, part) in REQUESTS {
        let part: Value = serde_json::from_str(part).expect(part);
        let is_expected =
            |(_, sent, body): &(&str, u16, Value)| sent == status && contains(body, &part);
        let send = async || {
            let (status, body) = curl(addresses, &token, arguments).await;
            (*arguments, status, body)
        };
        let is_read = !["-X", " -d ", "--form"]
            .iter()
            .any(|option| arguments.contains(option));
        let response = if is_read {
            eventually(TIMEOUT, send, is_expected).await
        } else {
            send().await
        };
        assert!(
            is_expected(&response),
            "{response:?} is not {status} {part}"
        );
        if let Some(new) = response.2["token"].as_str() {
            new.clone_into(&mut token);
        }
    }
}

/// The status and the body of the response. The body is null unless it is JSON.
async fn curl(addresses: &Addresses, token: &str, arguments: &str) -> (u16, Value) {
    let options = r#"-sS --noproxy '*' -H "Authorization: Bearer $KEY" -w '\n%{http_code}'"#;
    let mut command = Command::new("bash");
    command
        .args(["-fc", &format!("curl {options} {arguments}")])
        .env("HOST", addresses.api_host())
        .env("KEY", addresses.admin_key.as_deref().unwrap_or("none"))
        .env("JSON", "Content-Type: application/json")
        .env("TOKEN", token);
    let printed = run(command).await.expect(0).stdout;
    let (body, status) = printed.rsplit_once('\n').expect("curl prints the status");
    (
        status.parse().expect("a status is a number"),
        serde_json::from_str(body).unwrap_or_default(),
    )
}

/// Whether `part` is `whole` without some fields of its objects.
fn contains(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(_), Value::Object(fields)) => fields
            .iter()
            .all(|(name, field)| contains(&whole[name], field)),
        (Value::Array(all), Value::Array(items)) => {
            all.len() == items.len() && all.iter().zip(items).all(|(one, item)| contains(one, item))
        }
        _ => whole == part,
    }
}
