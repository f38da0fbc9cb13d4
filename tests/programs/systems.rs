//! Two systems with their own databases, and with the same settings for the other servers, as if
//! the Secrets of production had been copied for staging.

use serde_json::{Value, json};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;
use testkit::addresses::Addresses;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::eventually::eventually;
use testkit::http::http;
use testkit::process::{Process, built};
use testkit::program::ADMIN_KEY;

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
const ONLY_UPKEEP: Size = Size {
    apis: 0,
    workers: 0,
};
const TIMEOUT: Duration = Duration::from_secs(60);
const MESSAGES: u64 = 40;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_systems_on_the_same_servers_never_meet() {
    let (Some(mut production), Some(staging)) = tokio::join!(
        Cluster::start_with_keys(Database::Mysql, ONE_OF_EACH),
        Cluster::start(Database::Mariadb, ONLY_UPKEEP),
    ) else {
        return;
    };
    let client = Client::new(&production.addresses()).await;
    let created = client.post("/api/v1/applications", json!({ "name": "production" }));
    let created = created.await.expect(201);
    let key = created.body["api_key"].as_str().unwrap();
    let (client, application) = (client.with_key(key), created.location());
    let chat = client.create_chat_in(&application).await;
    let owner = system_id(&production.log(Role::Api));

    let copied = ["CHAT_RABBITMQ_URL", "CHAT_KEY_PREFIX"];
    let copied = copied.map(|name| (name, production.setting(name).to_owned()));
    let copied = copied
        .each_ref()
        .map(|(name, value)| (*name, value.as_str()));
    let mut programs = Programs::start(&staging, &copied).await;
    let other = programs.client.clone();

    // Staging says whose virtual host it is, and production loses nothing to its worker.
    let take_over = format!("chat-worker topology --take-over-from {owner}");
    let names_owner = |(status, text): &(u16, String)| *status == 503 && text.contains(&take_over);
    let readiness = || other.get_admin_ports("/readyz?verbose");
    eventually(TIMEOUT, readiness, |all| all.iter().all(names_owner)).await;
    let refused = other.post("/api/v1/applications", json!({ "name": "staging" }));
    refused.await.expect(503);
    for _ in 0..MESSAGES {
        client.create_message(&chat, "precious").await;
    }
    let search = format!("{chat}/messages/search?query=precious");
    client
        .get_until(&search, |found| found.body["total"] == MESSAGES)
        .await;

    // Redis has the key in its cache now.
    let refused = other.with_key(key).get(&application).await;
    refused.expect(401);

    let (code, _, log) = staging.exit_code_of(&["reindex"], &copied).await;
    assert_eq!(code, Some(0), "{log}");
    assert_eq!(client.read(&search).await.body["total"], MESSAGES);

    // The virtual host can be taken over only after the workers of its owner have stopped.
    let take_over: Vec<&str> = take_over.split(' ').skip(1).collect();
    let (code, _, log) = staging.exit_code_of(&take_over, &copied).await;
    assert!(code == Some(1) && log.contains("is in use"), "{log}");
    let all = [Role::WORKERS.as_slice(), &[Role::Api, Role::Upkeep]].concat();
    production.stop_members(&production.members(&all)).await;
    assert_eq!(has_keys_and_indices(&production, &owner).await, [true; 2]);
    let taken = || staging.exit_code_of(&take_over, &copied);
    eventually(TIMEOUT, taken, |(code, _, _)| *code == Some(0)).await;
    eventually(TIMEOUT, readiness, |all| {
        all.iter().all(|(status, _)| *status == 200)
    })
    .await;
    assert_eq!(has_keys_and_indices(&production, &owner).await, [false; 2]);
    let own = system_id(&programs.processes[0].log());
    let chat = other.create_chat().await;
    other.read_when_stored(&chat).await;
    assert_eq!(has_keys_and_indices(&production, &own).await, [true; 2]);

    a_copy_gets_a_new_id_and_no_webhooks(&staging, &mut programs).await;
}

/// The programs that still have the old id end.
async fn a_copy_gets_a_new_id_and_no_webhooks(cluster: &Cluster, programs: &mut Programs) {
    let webhooks = format!("{}/webhooks", programs.client.create_application().await);
    let body = json!({ "url": "https://example.com/webhooks" });
    let webhook = programs.client.create(&webhooks, body).await;
    let output = cluster.run(&["migrate", "--new-system-id"]).await;
    for process in &mut programs.processes {
        let (status, _) = process.ended(TIMEOUT).await;
        let log = process.log();
        assert!(
            status.code() == Some(1) && log.contains("now belongs to"),
            "{log}"
        );
    }
    let restarted = Programs::start(cluster, &[]).await;
    let shown = restarted.client.get(&webhook).await.expect(200).body;
    assert_eq!(shown["enabled"], false);
    let id = system_id(&restarted.processes[0].log());
    assert!(output.contains(&format!("system id {id}")), "{output}");
}

/// An API and a worker, which may never become ready.
struct Programs {
    processes: [Process; 2],
    client: Client,
    _logs: TempDir,
}

impl Programs {
    async fn start(cluster: &Cluster, changed_settings: &[(&str, &str)]) -> Self {
        let logs = tempfile::tempdir().expect("a directory can be created");
        let start = |program: &str, arguments: &[&str]| {
            let mut command = Command::new(built(program));
            command
                .args(arguments)
                .env_clear()
                .envs(cluster.settings().0.iter().cloned())
                .envs([("CHAT_AUTH_MODE", "keys"), ("CHAT_ADMIN_KEY", ADMIN_KEY)])
                .envs(changed_settings.iter().copied());
            Process::spawn(command, &logs.path().join(program)).0
        };
        let api = start("chat-api", &["--listen=127.0.0.1:0"]);
        let worker = start("chat-worker", &["run"]);
        let addresses = Addresses {
            apis: vec![api.url("api").await],
            admins: vec![api.url("admin").await, worker.url("admin").await],
            admin_key: Some(ADMIN_KEY.to_owned()),
            queues: None,
        };
        Self {
            processes: [api, worker],
            client: Client::new(&addresses).await,
            _logs: logs,
        }
    }
}

/// Whether Redis and Elasticsearch contain anything of this system, under the prefix of `cluster`.
async fn has_keys_and_indices(cluster: &Cluster, system: &str) -> [bool; 2] {
    let prefix = cluster.setting("CHAT_KEY_PREFIX");
    let redis = redis::Client::open(cluster.setting("CHAT_REDIS_URL"));
    let mut redis = redis
        .and_then(|redis| redis.get_connection())
        .expect("Redis answers");
    let keys = redis::cmd("KEYS")
        .arg(format!("{prefix}:{system}:*"))
        .query(&mut redis);
    let keys: Vec<String> = keys.expect("Redis lists keys");
    let server = cluster
        .setting("CHAT_ELASTICSEARCH_URL")
        .trim_end_matches('/');
    let indices = http()
        .get(format!("{server}/{prefix}-{system}-*"))
        .send()
        .await;
    let indices = indices
        .expect("Elasticsearch answers")
        .json::<Value>()
        .await;
    [!keys.is_empty(), indices.expect("it is JSON") != json!({})]
}

/// The id that a program has logged.
fn system_id(log: &str) -> String {
    let mut lines = log
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let id = lines.find_map(|line| line["system"].as_str().map(str::to_owned));
    id.expect("the program has logged its system")
}
