//! The programs must accept every setting that the operator writes, and every file named in a
//! setting must be mounted.

use crate::samples::{FULL, TEN_LINES, pod_spec, pod_templates, sample, system};
use clap::{Arg, Args, Command};
use k8s_openapi::api::core::v1::{ConfigMap, PodSpec};
use model::Network;
use model::endpoint::Numbering;
use model::rates::Rates;
use operator::build::build;
use operator::crd::{ChatSystem, NumberingMode, OPERATOR_SETTINGS, Role, TlsMode};
use operator::names::Component;
use process::settings::{Api, Auth, Switch, Worker};
use std::collections::BTreeMap;

/// The value of a key in a Secret of the samples. With `plaintext`, URLs are without TLS.
fn secret_value(name: &str, key: &str, plaintext: bool) -> &'static str {
    match (name, key, plaintext) {
        ("acme-mysql", "url", _) => "mysql://chat:canary@mysql/chat",
        ("acme-mysql", "migrationUrl", _) => "mysql://migrate:canary@mysql/chat",
        ("acme-redis", "url", false) => "rediss://:canary@redis",
        ("acme-redis", "url", true) => "redis://:canary@redis",
        ("acme-rabbitmq", "url", false) => "amqps://chat:canary@rabbitmq/chat",
        ("acme-rabbitmq", "url", true) => "amqp://chat:canary@rabbitmq/chat",
        ("acme-rabbitmq", "managementUrl", false) => "https://chat:canary@rabbitmq:15671",
        ("acme-rabbitmq", "managementUrl", true) => "http://chat:canary@rabbitmq:15672",
        ("acme-elasticsearch", "url", false) => "https://chat:canary@search:9200",
        ("acme-elasticsearch", "url", true) => "http://chat:canary@search:9200",
        ("acme-s3", "url", _) => "https://chat:canary@s3/files",
        ("acme-ca", "ca.crt", _) => "-----BEGIN CERTIFICATE-----\n",
        ("acme-admin", "key", _) => "canary-canary-canary,canary-canary-canary-2",
        ("acme-signing-key", "key", _) => "canary-canary-canary-canary-canary",
        other => panic!("no sample refers to {other:?}"),
    }
}

/// The environment and files of a container, as a kubelet would provide them.
pub(crate) struct ContainerContext {
    environment: BTreeMap<String, String>,
    files: BTreeMap<String, &'static str>,
}

fn container_context(pod: &PodSpec, config: &ConfigMap, plaintext: bool) -> ContainerContext {
    context_with_secrets(pod, config, |name, key| secret_value(name, key, plaintext))
}

/// `value` returns the value of a key in a Secret.
pub(crate) fn context_with_secrets(
    pod: &PodSpec,
    config: &ConfigMap,
    value: impl Fn(&str, &str) -> &'static str,
) -> ContainerContext {
    let [container] = &pod.containers[..] else {
        panic!("the pod has more than one container");
    };
    let from = container.env_from.as_ref().unwrap()[0]
        .config_map_ref
        .as_ref()
        .unwrap();
    assert_eq!(Some(&from.name), config.metadata.name.as_ref());
    let mut environment = config.data.clone().unwrap();
    for variable in container.env.iter().flatten() {
        environment.insert(variable.name.clone(), variable.value.clone().unwrap());
    }
    let mount = &container.volume_mounts.as_ref().unwrap()[0];
    let volume = &pod.volumes.as_ref().unwrap()[0];
    assert_eq!(mount.name, volume.name);
    let sources = volume.projected.as_ref().unwrap().sources.as_ref().unwrap();
    let mut files = BTreeMap::new();
    for source in sources {
        let secret = source.secret.as_ref().unwrap();
        for item in secret.items.as_ref().unwrap() {
            let path = format!("{}/{}", mount.mount_path, item.path);
            let before = files.insert(path, value(&secret.name, &item.key));
            assert_eq!(before, None, "{} is mounted twice", item.path);
        }
    }
    ContainerContext { environment, files }
}

impl ContainerContext {
    /// The settings that a program reads in this container. They are passed as flags, and secrets
    /// and mounted files are written to a temporary directory.
    pub(crate) fn settings<S: Args>(&self) -> S {
        let directory = tempfile::tempdir().unwrap();
        let mounted = |path: &str| directory.path().join(path.trim_start_matches('/'));
        for (path, text) in &self.files {
            std::fs::create_dir_all(mounted(path).parent().unwrap()).unwrap();
            std::fs::write(mounted(path), text).unwrap();
        }
        let command = S::augment_args(Command::new("program").no_binary_name(true));
        let command = command.mut_args(|arg| arg.env(None));
        let known: Vec<_> = command.get_arguments().filter_map(Arg::get_long).collect();
        let mut flags = Vec::new();
        for (name, value) in &self.environment {
            assert!(process::is_known(name), "{name}");
            let flag = name.replace("CHAT_", "").replace('_', "-").to_lowercase();
            let file = directory.path().join(name);
            let secret_flag = format!("{flag}-file");
            if known.contains(&secret_flag.as_str()) {
                std::fs::write(&file, value).unwrap();
                flags.push(format!("--{secret_flag}={}", file.display()));
            } else if name.ends_with("_FILE") {
                flags.push(format!("--{flag}={}", mounted(value).display()));
            } else if known.contains(&flag.as_str()) {
                flags.push(format!("--{flag}={value}"));
            }
        }
        let parsed = command.clone().try_get_matches_from(flags);
        let settings = parsed.and_then(|matches| S::from_arg_matches(&matches));
        settings.unwrap_or_else(|invalid| panic!("{invalid}"))
    }
}

/// The settings that the programs of a system read at their start: those of the API, and those of
/// each component that runs `chat-worker`. Panics if a program does not know a setting.
fn settings(resource: &ChatSystem, plaintext: bool) -> (Api, Vec<(Component, Worker)>) {
    let objects = build(&system(resource));
    let mut api = None;
    let mut workers = Vec::new();
    for (component, template) in pod_templates(&objects) {
        let context = container_context(pod_spec(template), &objects.config_map, plaintext);
        match component {
            Component::Api => api = Some(context.settings()),
            _ => workers.push((component, context.settings())),
        }
    }
    (api.unwrap(), workers)
}

fn admin_keys(api: &Api) -> usize {
    match api.serving.auth().unwrap() {
        Auth::Keys { admin_keys } => admin_keys.len(),
        Auth::None => panic!("a system on Kubernetes needs keys"),
    }
}

#[test]
fn the_programs_accept_the_settings_of_the_samples() {
    for text in [TEN_LINES, FULL] {
        let (api, workers) = settings(&sample(text), false);
        assert_eq!(workers.len(), 7);
        assert_eq!(api.serving.listen.to_string(), "0.0.0.0:8080");
        for process in workers
            .iter()
            .map(|(_, worker)| &worker.process)
            .chain([&api.process])
        {
            assert_eq!(process.admin_listen.to_string(), "0.0.0.0:8081");
            assert_eq!(process.log, "info");
        }
        assert!(api.servers.tls_insecure.is_empty());
        for servers in workers
            .iter()
            .map(|(_, worker)| &worker.servers)
            .chain([&api.servers])
        {
            servers.endpoints().unwrap();
        }
    }
}

#[test]
fn every_field_reaches_its_setting() {
    let mut resource = sample(FULL);
    resource.spec.data_prefix = "acme".to_owned();
    resource.spec.numbering.mode = NumberingMode::MySQL;
    resource.spec.journal.max_age_seconds = 600;
    resource.spec.api.rate_limit.requests_per_second = 100_000;
    let (api, workers) = settings(&resource, false);
    assert_eq!(api.page, Switch::On);
    assert_eq!(api.serving.cors_origins, ["https://app.example.com"]);
    assert_eq!(api.serving.path_prefix.as_deref(), Some("/chat"));
    let networks = [Network::parse("10.20.0.0/16").unwrap()];
    assert_eq!(api.webhooks.networks, networks);
    for (component, worker) in workers {
        assert_eq!(worker.webhooks.networks, networks, "{component:?}");
    }
    let servers = api.servers.endpoints().unwrap();
    assert_eq!(servers.key_prefix, "acme");
    let journal = servers.journal.unwrap();
    assert_eq!((journal.max_age_seconds, journal.max_bytes), (600, 2 << 30));
    assert_eq!(servers.numbering, Numbering::Mysql);
    assert_eq!(api.serving.trusted_proxies, 1);
    let rates = Rates::parse("general=100000/s,create=50/s,key=5000/s,users=5000/s").unwrap();
    assert_eq!(api.serving.rates(), rates);
    assert_eq!(api.expected_replicas, 10);
    assert_eq!(api.serving.max_connections, 2_000);
    assert_eq!(admin_keys(&api), 2, "the key and its replacement");
    assert!(!api.serving.signing_keys().unwrap().is_empty());
    assert!(servers.mysql.trust.ca_pem.is_some());
    assert!(
        servers.rabbitmq.trust.ca_pem.is_none(),
        "the certificate authority of MySQL is not used for RabbitMQ"
    );

    resource.spec.api.rate_limit.enabled = false;
    resource.spec.api.auth.admin_key_secret_ref = None;
    resource.spec.api.autoscaling = None;
    resource.spec.journal.enabled = false;
    let (api, workers) = settings(&resource, false);
    let of_workers = workers.iter().map(|(_, worker)| &worker.servers);
    for servers in of_workers.chain([&api.servers]) {
        assert!(servers.endpoints().unwrap().journal.is_none());
    }
    assert_eq!(api.serving.rates(), Rates::OFF);
    assert_eq!(api.expected_replicas, 2);
    assert_eq!(admin_keys(&api), 0);
}

#[test]
fn servers_without_tls_are_reported() {
    let mut resource = sample(TEN_LINES);
    let spec = &mut resource.spec;
    let servers = [
        &mut spec.redis.tls,
        &mut spec.rabbitmq.tls,
        &mut spec.elasticsearch.tls,
    ];
    for tls in servers {
        tls.mode = TlsMode::Plaintext;
    }
    let mut collector = k8s_openapi::api::core::v1::EnvVar {
        name: "CHAT_OTLP_ENDPOINT".to_owned(),
        value: Some("http://collector:4318".to_owned()),
        value_from: None,
    };
    spec.pod_template.env.push(collector.clone());
    let (api, _) = settings(&resource, true);
    assert_eq!(
        servers_without_tls(&api),
        ["rabbitmq", "redis", "elasticsearch", "otlp"]
    );

    collector.value = Some("https://collector:4318".to_owned());
    resource.spec.pod_template.env = vec![collector];
    let (api, _) = settings(&resource, true);
    assert_eq!(
        servers_without_tls(&api),
        ["rabbitmq", "redis", "elasticsearch"]
    );
}

fn servers_without_tls(api: &Api) -> Vec<String> {
    api.servers.endpoints().unwrap();
    let servers = &api.servers.tls_insecure;
    servers.iter().map(ToString::to_string).collect()
}

#[test]
fn a_secret_is_mounted_only_where_it_is_needed() {
    let objects = build(&system(&sample(FULL)));
    for (component, template) in pod_templates(&objects) {
        let context = container_context(pod_spec(template), &objects.config_map, false);
        let has = |value: &str| context.files.values().any(|text| *text == value);
        let admin_key = has("canary-canary-canary,canary-canary-canary-2");
        assert_eq!(admin_key, component == Component::Api, "{component:?}");
        let signing_key = has("canary-canary-canary-canary-canary");
        assert_eq!(signing_key, admin_key, "{component:?}");
        let management = has("https://chat:canary@rabbitmq:15671");
        let is_reader = component == Component::Worker(Role::Messages);
        assert_eq!(management, is_reader, "{component:?}");
        let has_files = matches!(
            component,
            Component::Api | Component::Reconcile | Component::Audit
        );
        assert_eq!(
            has("https://chat:canary@s3/files"),
            has_files,
            "{component:?}"
        );
        let migration = has("mysql://migrate:canary@mysql/chat");
        assert_eq!(migration, component == Component::Migrate, "{component:?}");
        assert_eq!(
            has("mysql://chat:canary@mysql/chat"),
            !migration,
            "{component:?}"
        );
    }
}

#[test]
fn every_setting_of_the_operator_exists_and_is_reserved() {
    for (name, _) in OPERATOR_SETTINGS {
        assert!(process::is_known(name), "{name}");
    }
    // Everything that the operator writes must be in `OPERATOR_SETTINGS`, so that users cannot set
    // it.
    let objects = build(&system(&sample(FULL)));
    for name in objects.config_map.data.unwrap().keys() {
        assert!(
            OPERATOR_SETTINGS.iter().any(|(set, _)| set == name),
            "{name}"
        );
    }
}
