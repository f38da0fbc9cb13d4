//! What can be checked of `compose.yaml` and of the image of `chat-standalone` without Docker: the
//! programs run with the settings in these files.

use serde_json::{Map, Value, json};
use std::fs::read_to_string;
use std::process::Command;
use testkit::http::http;
use testkit::process::{Process, built};
use testkit::program::Program;
use testkit::repository::repository;

#[test]
fn compose_publishes_only_the_api_and_only_on_loopback() {
    for (name, service) in services() {
        let ports = match name.as_str() {
            "api" => json!(["127.0.0.1:8080:8080"]),
            _ => Value::Null,
        };
        assert_eq!(service["ports"], ports, "{name}");
        assert_eq!(service["network_mode"], Value::Null, "{name}");
    }
}

#[test]
fn the_programs_of_compose_know_their_commands_and_settings() {
    let services = services();
    let is_ours = |service: &&Value| service["build"].is_object();
    for service in services.values().filter(is_ours) {
        let arguments = service["command"].as_array().into_iter().flatten();
        let mut help = program_of(service);
        help.args(arguments.filter_map(Value::as_str)).arg("--help");
        let help = help.output().unwrap();
        assert!(help.status.success(), "{service}: {help:?}");

        let config = program_of(service).arg("config").output().unwrap();
        let shown = String::from_utf8_lossy(&config.stdout);
        for (name, value) in settings_of(service) {
            let is_shown = |line: &str| line.starts_with(&format!("{name}="));
            assert!(shown.lines().any(is_shown), "{name}: {config:?}");
            if name.ends_with("_URL") {
                let url = reqwest::Url::parse(value).unwrap();
                assert!(services.contains_key(url.host_str().unwrap()), "{url}");
            }
        }
    }
}

#[tokio::test]
async fn the_api_of_compose_needs_no_key_but_refuses_other_hosts_and_websites() {
    let dir = tempfile::tempdir().unwrap();
    let mut api = program_of(&services()["api"]);
    api.args(["--listen=0.0.0.0:0", "--admin-listen=127.0.0.1:0"])
        .arg("--log-format=json");
    // No server answers at this port, and no name has to be resolved.
    api.env("CHAT_MYSQL_URL", "mysql://chat@127.0.0.1:1/chat")
        .env("CHAT_REDIS_URL", "redis://127.0.0.1:1")
        .env("CHAT_RABBITMQ_URL", "amqp://127.0.0.1:1")
        .env("CHAT_RABBITMQ_MANAGEMENT_URL", "http://127.0.0.1:1")
        .env("CHAT_ELASTICSEARCH_URL", "http://127.0.0.1:1")
        .env("CHAT_S3_URL", "http://chat:development@127.0.0.1:1/chat");
    let (api, _stdout) = Process::spawn(api, &dir.path().join("log"));
    let base = api.url("api").await.replace("0.0.0.0", "127.0.0.1");
    for (header, value, status) in [
        // The name is missing, which is noticed after the authentication and without a server.
        ("Origin", base.as_str(), 400),
        ("Origin", "https://example.com", 403),
        ("Host", "example.com", 403),
    ] {
        let request = http().post(format!("{base}/api/v1/applications"));
        let response = request.header(header, value).json(&json!({})).send().await;
        assert_eq!(response.unwrap().status(), status, "{header}: {value}");
    }
    let page = http().get(&base).send().await.unwrap();
    assert!(page.text().await.unwrap().contains("page.js"));
}

#[tokio::test]
async fn the_image_of_chat_standalone_starts_without_settings_and_requires_keys() {
    let dockerfile = read_to_string(repository("Dockerfile")).unwrap();
    let (_, stage) = dockerfile.split_once(" AS standalone\n").unwrap();
    let line = |start| stage.lines().find_map(|line| line.strip_prefix(start));
    let settings = line("ENV ").unwrap().split(' ');
    let mut settings: Vec<_> = settings.filter_map(|pair| pair.split_once('=')).collect();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    for (name, value) in &mut settings {
        match *name {
            "CHAT_DATA_DIR" => {
                assert_eq!(Some(*value), line("VOLUME "));
                *value = data.to_str().unwrap();
            }
            "CHAT_LISTEN" | "CHAT_ADMIN_LISTEN" => *value = "0.0.0.0:0",
            _ => {}
        }
    }
    let program = Program::start_with(&data, &settings).await;
    let url = format!("{}/api/v1/applications", program.addresses.apis[0]);
    let response = http().get(url).send().await.unwrap();
    assert_eq!(response.status(), 401);
    program.stop().await;
}

fn services() -> Map<String, Value> {
    let text = read_to_string(repository("compose.yaml")).expect("compose.yaml can be read");
    let mut file: Value = serde_saphyr::from_str(&text).expect("compose.yaml is YAML");
    serde_json::from_value(file["services"].take()).expect("compose.yaml has services")
}

fn settings_of(service: &Value) -> impl Iterator<Item = (&String, &str)> {
    let settings = service["environment"].as_object().into_iter().flatten();
    settings.map(|(name, value)| (name, value.as_str().expect("a setting is a string")))
}

/// The program in the image of this service, with its settings.
fn program_of(service: &Value) -> Command {
    let target = service["build"]["target"].as_str();
    let program = format!("chat-{}", target.expect("the service has a target"));
    let mut command = Command::new(built(&program));
    command.env_clear().envs(settings_of(service));
    command
}
