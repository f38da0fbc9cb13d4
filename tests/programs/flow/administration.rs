//! Health endpoints, and the lists across all applications.

use super::{create_chat, create_message};
use testkit::client::{Client, token_of};

pub(super) async fn health_endpoints_report_ready(client: &Client) {
    let of_each = async |path: &str| client.get_admin_ports(path).await;
    for (status, _) in of_each("/livez").await {
        assert_eq!(status, 200);
    }
    for response in of_each("/readyz").await {
        assert_eq!(response, (200, "ready\n".to_owned()));
    }
    for (status, text) in of_each("/readyz?verbose").await {
        assert_eq!(status, 200, "{text}");
        let parts: Vec<&str> = text.lines().filter(|line| *line != "ready").collect();
        assert!(parts.len() >= 3, "{text}");
        for part in parts {
            assert!(part.starts_with("[+] ") && part.ends_with(": ok"), "{text}");
        }
    }
    for (status, _) in of_each("/applications").await {
        assert_eq!(status, 404);
    }
}

/// Lists across applications contain every object exactly once, with the application that it
/// belongs to.
pub(super) async fn lists_across_applications_contain_everything_once(client: &Client) {
    let mut mine = Vec::new();
    for content in ["one", "two"] {
        let chat = create_chat(client).await;
        create_message(client, &chat, content).await;
        create_message(client, &chat, "last").await;
        mine.push((token_of(&chat).to_owned(), content));
    }
    let applications = client.list("/api/v1/applications?per_page=3").await;
    let chats = client.list("/api/v1/chats?limit=2").await;
    let messages = client.list("/api/v1/messages?limit=2").await;
    for (token, content) in &mine {
        let of = |list: &[serde_json::Value], field: &str| {
            let own = list.iter().filter(|one| one[field] == token.as_str());
            own.cloned().collect::<Vec<_>>()
        };
        let application = of(&applications, "token");
        assert_eq!(application.len(), 1);
        assert_eq!(application[0]["chats_count"], 1);
        let chats = of(&chats, "application_token");
        assert_eq!(chats.len(), 1);
        assert_eq!(chats[0]["messages_count"], 2);
        let messages = of(&messages, "application_token");
        let contents: Vec<_> = messages.iter().map(|one| one["content"].clone()).collect();
        assert_eq!(contents, [*content, "last"]);
    }
    // The newest come last, and every object exactly once.
    let tokens: Vec<_> = applications
        .iter()
        .map(|one| one["token"].as_str())
        .collect();
    let newest: Vec<_> = mine.iter().map(|(token, _)| Some(token.as_str())).collect();
    assert_eq!(tokens[tokens.len() - 2..], newest);
    let ids = |list: &[serde_json::Value]| {
        let mut ids: Vec<_> = list.iter().map(|one| one["id"].to_string()).collect();
        ids.sort();
        ids
    };
    for list in [&chats, &messages] {
        let mut once = ids(list);
        once.dedup();
        assert_eq!(once, ids(list));
    }
    let refused = client.get("/api/v1/chats?after=1").await;
    refused.expect_invalid(&["after"]);
    let refused = client.get("/messages?after=nonsense&query=x").await;
    refused.expect_invalid(&["after", "query"]);
}
