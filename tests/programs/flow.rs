//! Every feature of the HTTP API, on embedded backends and on a cluster. The tests are the same for
//! all of them: they wait until accepted objects are stored, and until stored messages can be
//! found.

mod administration;
mod applications;
mod chats;
mod deleting;
mod earlier_systems;
mod idempotency;
mod keys;
mod lists;
mod marketplace;
mod messages;
mod search;

use reqwest::Method;
use serde_json::Value;
use std::time::Duration;
use testkit::addresses::Addresses;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Size};
use testkit::metrics::wait_until_idle;
use testkit::program::Program;
use testkit::response::Response;
use testkit::url::encoded;

/// Time for workers and the index to catch up.
const TIMEOUT: Duration = Duration::from_secs(60);
const TWO_OF_EACH: Size = Size {
    apis: 2,
    workers: 2,
};

#[tokio::test]
async fn the_whole_flow_works_on_embedded_backends() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    check_everything(&program.addresses).await;
    program.stop().await;
}

#[tokio::test]
async fn the_whole_flow_works_with_keys() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with_keys(&dir.path().join("data")).await;
    check_everything(&program.addresses).await;
    check_with_keys(&program.addresses).await;
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_whole_flow_works_on_a_cluster() {
    check_on_cluster(Database::Mariadb).await;
}

pub(crate) async fn check_on_cluster(database: Database) {
    let Some(cluster) = Cluster::start_with_keys(database, TWO_OF_EACH).await else {
        return;
    };
    check_everything(&cluster.addresses()).await;
    check_with_keys(&cluster.addresses()).await;
    cluster.stop().await;
}

async fn check_with_keys(addresses: &Addresses) {
    let admin = Client::new(addresses).await;
    keys::keys_give_access_until_they_are_revoked(&admin).await;
    marketplace::a_marketplace_has_all_that_it_needs(&admin).await;
}

/// Runs all checks on a system that no other test uses, and waits until it is at rest. Uses the
/// admin key if there is one.
pub(crate) async fn check_everything(addresses: &Addresses) {
    let client = Client::new(addresses).await;
    administration::health_endpoints_report_ready(&client).await;
    applications::applications_are_created_shown_and_renamed(&client).await;
    chats::chats_are_edited(&client).await;
    messages::accepted_messages_are_never_missing(&client).await;
    messages::messages_are_edited_and_deleted(&client).await;
    messages::messages_keep_every_field(&client).await;
    messages::of_edits_with_the_same_etag_exactly_one_is_applied(&client).await;
    lists::messages_are_listed_in_pages(&client).await;
    lists::chats_are_listed_in_pages(&client).await;
    search::search_finds_words(&client).await;
    search::search_follows_edits_and_deletes(&client).await;
    search::search_results_are_filtered_and_paged(&client).await;
    idempotency::a_repeated_message_is_created_once(&client).await;
    idempotency::repeated_creates_and_edits_change_nothing(&client).await;
    idempotency::concurrent_requests_with_one_key_create_one_message(&client).await;
    deleting::deleting_a_chat_deletes_its_messages(&client).await;
    deleting::deleting_an_application_deletes_its_chats_and_messages(&client).await;
    earlier_systems::requests_of_earlier_systems_work(addresses).await;
    administration::lists_across_applications_contain_everything_once(&client).await;
    wait_until_idle(&client, TIMEOUT).await;
}

/// Creates a chat in a new application, and waits until it is stored. Returns its path.
async fn create_chat(client: &Client) -> String {
    let chat = client.create_chat().await;
    client.read_when_stored(&chat).await;
    chat
}

/// Creates a message, and waits until it is stored. Returns its path.
async fn create_message(client: &Client, chat: &str, content: &str) -> String {
    let message = client.create_message(chat, content).await;
    client.read_when_stored(&message).await;
    message
}

async fn count(client: &Client, parent: &str, field: &str) -> u64 {
    let parent = client.get(parent).await.expect(200);
    parent.body[field].as_u64().expect("a count is a number")
}

/// The numbers of the messages that a search finds, in the order of the search.
async fn found_numbers(client: &Client, place: &str, query: &[(&str, &str)]) -> Vec<u64> {
    search_messages(client, place, query).await.numbers()
}

async fn search_messages(client: &Client, place: &str, query: &[(&str, &str)]) -> Response {
    let query: Vec<String> = query
        .iter()
        .map(|(name, value)| format!("{name}={}", encoded(value)))
        .collect();
    let path = format!("{place}/messages/search?{}", query.join("&"));
    client.read(&path).await.expect(200)
}

async fn send_with_key(
    client: &Client,
    method: Method,
    path: &str,
    key: &str,
    body: &Value,
) -> Response {
    let call = client.call(method, path).json(body);
    call.idempotency_key(key).send().await
}
