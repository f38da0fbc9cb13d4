//! People use the web page, and the example page in docs/live.md, in browsers of their own while
//! the network and the server fail.

use axum::Router;
use axum::response::Html;
use axum::routing::get;
use futures::{StreamExt, stream};
use reqwest::Method;
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use testkit::browser::{Browser, Chromium};
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::program::Program;
use testkit::proxy::Proxy;
use testkit::repository::repository;
use tokio::net::TcpListener;

/// A browser notices a silent connection after 40 seconds at the latest.
const TIMEOUT: Duration = Duration::from_secs(90);
const ENTER: &str = "\u{e007}";
const ARROW_UP: &str = "\u{e013}";
const MESSAGE: &str = "textarea";
/// The page waits 20 seconds for an answer before it uses another connection. With this script it
/// waits 4 seconds.
const EARLIER_TIMEOUTS: &str = "const { timeout } = AbortSignal; \
                                AbortSignal.timeout = (ms) => timeout.call(AbortSignal, ms / 5);";

/// Opens the page through this network, and chooses a name.
async fn join(chromium: &Chromium, network: &Proxy, name: &str) -> Browser {
    let browser = chromium.open(&network.instead_of("http://server/")).await;
    let user = "input[name=user]";
    browser.type_into(user, &format!("{name}{ENTER}")).await;
    browser.click("[aria-current=page]").await;
    browser
}

async fn write(browser: &Browser, text: &str) {
    browser.type_into(MESSAGE, &format!("{text}{ENTER}")).await;
}

/// Waits until everybody's page shows exactly these messages, all of which were accepted.
async fn expect(browsers: &[&Browser], messages: &[&str]) {
    for browser in browsers {
        expect_texts(browser, ".message:not(.pending) .text", messages).await;
    }
}

/// Waits until the elements that match have exactly these texts.
async fn expect_texts(browser: &Browser, selector: &str, texts: &[&str]) {
    let shown = || browser.texts(selector);
    eventually(TIMEOUT, shown, |shown| shown == texts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_people_see_each_message_once_while_the_network_and_the_server_fail() {
    let Some(chromium) = Chromium::start().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let client = Client::new(&program.addresses).await;
    let application = client.post("/apps", json!({ "name": "Demo" })).await;
    let chats = format!("{}/chats", application.expect(201).location());
    for (name, author, content) in [
        (
            "Release 1.4",
            "Linus Berg",
            "It is out. Thanks to everybody!",
        ),
        (
            "Design",
            "Linus Berg",
            "Which of the two icons do you prefer?",
        ),
        ("Billing", "grace", "Good morning! The invoices are out."),
    ] {
        let chat = client.post(&chats, json!({ "name": name })).await;
        let messages = format!("{}/messages", chat.expect(201).location());
        let message = json!({ "author": author, "content": content });
        client.post(&messages, message).await.expect(201);
    }
    // So many deleted messages that the newest page has none.
    stream::iter(0..260)
        .for_each_concurrent(16, async |_| {
            let deleted = json!({ "content": "deleted" });
            let message = client.post(&format!("{chats}/3/messages"), deleted).await;
            let message = message.expect(201).location();
            client.delete(&message).await.expect(202);
        })
        .await;
    let server = program.addresses.api_host();
    let (ada_network, grace_network) = (Proxy::before(server).await, Proxy::before(server).await);
    let ada = join(&chromium, &ada_network, "ada").await;
    let grace = join(&chromium, &grace_network, "grace").await;
    let both: &[&Browser] = &[&ada, &grace];

    let mut messages = vec!["Good morning! The invoices are out."];
    expect(both, &messages).await;
    write(&ada, "All 312 of them?").await;
    messages.push("All 312 of them?");
    expect(both, &messages).await;

    // All connections of one person are closed.
    ada_network.cut();
    write(&grace, "Yes. One customer got hers twice, though.").await;
    messages.push("Yes. One customer got hers twice, though.");
    expect(both, &messages).await;

    // They stay open, but nothing arrives any more, in either direction.
    grace.run(EARLIER_TIMEOUTS, &[]).await;
    grace_network.silence();
    write(&ada, "I void the second one and tell her.").await;
    messages.push("I void the second one and tell her.");
    expect(&[&ada], &messages).await;
    write(&grace, "Thank you!").await;
    messages.push("Thank you!");
    expect(both, &messages).await;

    // A message is written while the server is down.
    program.stop().await;
    write(&ada, "Done. Lunch at twelve?").await;
    let program = Program::start(&data).await;
    for network in [&ada_network, &grace_network] {
        network.forward_to(program.addresses.api_host());
    }
    messages.push("Done. Lunch at twelve?");
    expect(both, &messages).await;
    write(&grace, "Yes, at the new place around the corner.").await;
    messages.push("Yes, at the new place around the corner.");
    expect(both, &messages).await;

    let client = client.at(&program.addresses);
    let stored = client.list(&format!("{chats}/3/messages")).await;
    let stored: Vec<&str> = stored
        .iter()
        .filter_map(|m| m["content"].as_str())
        .collect();
    assert_eq!(stored, messages);
    // To renew the picture in the README, delete it and run this test.
    let picture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/chat.png");
    if !picture.exists() {
        std::fs::write(picture, ada.screenshot().await).unwrap();
    }

    // Somebody else follows a link in the same tab.
    let tokens = chats.replace("/chats", "/tokens");
    let issued = client.post(&tokens, json!({ "user": "linus" })).await;
    let issued = issued.expect(200);
    let token = issued.body["token"].as_str().unwrap();
    let link = grace_network.instead_of("http://server/");
    grace.go_to(&format!("{link}#token={token}")).await;
    let user = || grace.texts("h1");
    eventually(TIMEOUT, user, |user| *user == ["linus"]).await;
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_two_people_on_a_new_server_meet_and_correct_what_they_wrote() {
    let Some(chromium) = Chromium::start().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let network = Proxy::before(program.addresses.api_host()).await;
    let page = network.instead_of("http://server/");
    // Both pages are open before there is an application.
    let (ada, grace) = (chromium.open(&page).await, chromium.open(&page).await);
    for (browser, name) in [(&ada, "ada"), (&grace, "grace")] {
        let user = "input[name=user]";
        browser.type_into(user, &format!("{name}{ENTER}")).await;
        expect_texts(browser, "h1", &[name]).await;
    }
    write(&ada, "Read this (https://example.com/Rust_(language)).").await;
    let link = "https://example.com/Rust_(language)";
    expect_texts(&grace, ".text a", &[link]).await;

    // After a jump to an old message, the list returns to the end when something is sent.
    let client = Client::new(&program.addresses).await;
    let applications = client.list("/applications").await;
    let token = applications[0]["token"].as_str().unwrap();
    let messages = format!("/applications/{token}/chats/1/messages");
    for _ in 0..40 {
        let answer = json!({ "content": "I did.", "author": "grace", "reply_to": 1 });
        client.post(&messages, answer).await.expect(201);
    }
    let quotes = || ada.texts(".quote");
    eventually(TIMEOUT, quotes, |quotes| quotes.len() == 40).await;
    ada.click(".quote").await;
    let list = || ada.texts(".messages:not([data-at=end])");
    eventually(TIMEOUT, list, |list| !list.is_empty()).await;

    // The server refuses a text that cannot be seen.
    write(&ada, "\u{200b}").await;
    let buttons = ".messages[data-at=end] .failed button";
    expect_texts(&ada, buttons, &["Try again", "Edit", "Discard"]).await;
    let problem = "content is empty: send text that can be seen, metadata or files";
    expect_texts(&ada, ".pending small", &[problem]).await;
    ada.click(".failed button:nth-child(2)").await;
    write(&ada, "Good").await;
    let last = ".message:nth-last-child(2) .text";
    expect_texts(&grace, last, &["\u{200b}Good"]).await;

    // The question whether to delete a message disappears when something else is used.
    ada.click("[aria-label=Delete]").await;
    expect_texts(&ada, ".danger", &["Delete?"]).await;
    ada.click(MESSAGE).await;
    expect_texts(&ada, ".danger", &[]).await;

    // An answer to a deleted message says so, also after the page was loaded again.
    client.delete(&format!("{messages}/1")).await.expect(202);
    for _ in 0..2 {
        eventually(TIMEOUT, quotes, |quotes| {
            quotes.len() == 40 && quotes.iter().all(|quote| quote.trim() == "Deleted message")
        })
        .await;
        ada.go_to(&page).await;
    }

    // A message is edited while the server is down. The page shows and keeps the change.
    expect_texts(&ada, last, &["\u{200b}Good"]).await;
    program.stop().await;
    ada.type_into(MESSAGE, ARROW_UP).await;
    write(&ada, "bye").await;
    expect_texts(&ada, ".pending .text", &["\u{200b}Goodbye"]).await;
    let program = Program::start(&data).await;
    network.forward_to(program.addresses.api_host());
    ada.go_to(&page).await;
    for browser in [&ada, &grace] {
        expect_texts(browser, last, &["\u{200b}Goodbye"]).await;
    }
    program.stop().await;
}

/// Serves the example page from docs/live.md, the script that it imports, and the user's token.
fn serve_example(listener: TcpListener, api: &str, token: String) {
    let read = |path| std::fs::read_to_string(repository(path)).expect("the file exists");
    let documentation = read("docs/live.md");
    let (_, example) = documentation.split_once("```html\n").expect("an example");
    let (example, _) = example.split_once("```").expect("its end");
    let page = example.replace("https://chat.example.com/api/v1", api);
    let script = ([("content-type", "text/javascript")], read("web/client.js"));
    let router = Router::new()
        .route("/", get(move || async move { Html(page) }))
        .route("/client.js", get(move || async move { script }))
        .route("/chat-token", get(move || async move { token }));
    tokio::spawn(async move { axum::serve(listener, router).await });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_example_page_repeats_a_failed_request_and_returns_a_refused_text() {
    let Some(chromium) = Chromium::start().await else {
        return;
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let page = format!("http://{}", listener.local_addr().unwrap());
    let settings = [("CHAT_CORS_ORIGINS", page.as_str())];
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start_with(&data, &settings).await;
    let client = Client::new(&program.addresses).await;
    let application = client.post("/apps", json!({ "name": "Example" })).await;
    let application = application.expect(201).location();
    // The example shows chat 7.
    for _ in 1..=7 {
        let chats = format!("{application}/chats");
        client.post(&chats, json!({})).await.expect(201);
    }
    let member = format!("{application}/chats/7/members/ada");
    client.call(Method::PUT, &member).send().await.expect(204);
    let tokens = format!("{application}/tokens");
    let issued = client.post(&tokens, json!({ "user": "ada" })).await;
    let token = issued.expect(200).body["token"]
        .as_str()
        .unwrap()
        .to_owned();
    let network = Proxy::before(program.addresses.api_host()).await;
    serve_example(listener, &network.instead_of("http://server/api/v1"), token);

    let browser = chromium.open(&page).await;
    let write = async |text: &str| {
        let text = format!("{text}{ENTER}");
        browser.type_into("input[name=text]", &text).await;
    };
    write("Hello").await;
    expect_texts(&browser, "li", &["ada: Hello"]).await;
    program.stop().await;
    write("Is anybody here?").await;
    let program = Program::start_with(&data, &settings).await;
    network.forward_to(program.addresses.api_host());
    expect_texts(&browser, "li", &["ada: Hello", "ada: Is anybody here?"]).await;

    // The server refuses a text that cannot be seen.
    write("\u{200b}").await;
    let problem = "content is empty: send text that can be seen, metadata or files";
    expect_texts(&browser, "output", &[problem]).await;
    write("Bye").await;
    let texts = ["ada: Hello", "ada: Is anybody here?", "ada: \u{200b}Bye"];
    expect_texts(&browser, "li", &texts).await;
    expect_texts(&browser, "output", &[""]).await;
    program.stop().await;
}
