//! A system can use the Secrets that the operators of its servers write, without copying them.

use crate::environment::context_with_secrets;
use crate::samples::{HIGH_AVAILABILITY, pod_spec, pod_templates, sample, with_secrets};
use model::endpoint::Servers;
use operator::build::{Objects, build};
use operator::crd::{ChatSystem, SecretKey};
use operator::names::Component;
use operator::validate::{Reason, SecretFacts, validate};
use process::settings::Worker;
use secrecy::ExposeSecret;
use std::collections::BTreeMap;

const AUTHORITY: &str = "-----BEGIN CERTIFICATE-----\n";

/// The name of a Secret, a key and its value.
type Entry = (&'static str, &'static str, &'static str);

const ENTRIES: [Entry; 21] = [
    ("acme-addresses", "mysql", "mysql://chat@mysql-haproxy/chat"),
    ("acme-addresses", "redis", "redis://redis:6379"),
    ("acme-addresses", "elasticsearch", "https://elastic@search"),
    ("acme-admin", "key", "canary-canary-canary"),
    (
        "acme-signing-key",
        "key",
        "canary-canary-canary-canary-1234",
    ),
    ("mysql-custom-user-secret", "chat", "p@ss/1"),
    ("mysql-custom-user-secret", "migrate", "p@ss/2"),
    ("mysql-ssl", "ca.crt", AUTHORITY),
    ("redis-secret", "password", "p@ss/3"),
    ("rabbitmq-default-user", "host", "rabbitmq.chat.svc"),
    ("rabbitmq-default-user", "port", "5671"),
    ("rabbitmq-default-user", "username", "user"),
    ("rabbitmq-default-user", "password", "p@ss/4"),
    ("rabbitmq-default-user", "type", "rabbitmq"),
    ("rabbitmq-tls", "ca.crt", AUTHORITY),
    ("search-es-elastic-user", "elastic", "p@ss/5"),
    ("search-es-http-certs-public", "ca.crt", AUTHORITY),
    ("parts", "host", "mariadb"),
    ("parts", "username", "migrate"),
    ("parts", "password", "replaced"),
    ("parts", "database", "chat"),
];

fn secrets(entries: &[Entry]) -> Vec<(&'static str, SecretFacts)> {
    let facts = |name: &str| SecretFacts {
        checksums: (entries.iter().filter(|entry| entry.0 == name))
            .map(|(_, key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect(),
        url_problems: BTreeMap::new(),
    };
    let names = entries.iter().map(|(name, ..)| *name);
    names.map(|name| (name, facts(name))).collect()
}

fn objects(resource: &ChatSystem, entries: &[Entry]) -> Objects {
    build(&validate(resource, &with_secrets(secrets(entries))).unwrap())
}

/// The servers as `chat-worker` reads them in a pod of this component.
fn servers(resource: &ChatSystem, component: Component) -> Servers {
    let objects = objects(resource, &ENTRIES);
    let mut templates = pod_templates(&objects).into_iter();
    let (_, template) = templates.find(|(found, _)| *found == component).unwrap();
    let value = |name: &str, key: &str| {
        let entry = ENTRIES
            .iter()
            .find(|entry| (entry.0, entry.1) == (name, key));
        entry.unwrap().2
    };
    let context = context_with_secrets(pod_spec(template), &objects.config_map, value);
    context.settings::<Worker>().servers.endpoints().unwrap()
}

fn key(name: &str, key: &str) -> SecretKey {
    SecretKey {
        name: name.to_owned(),
        key: key.to_owned(),
    }
}

#[test]
fn the_programs_get_the_passwords_from_the_secrets_of_other_operators() {
    let servers = servers(
        &sample(HIGH_AVAILABILITY),
        Component::Worker(operator::crd::Role::Messages),
    );
    let endpoints = [
        servers.mysql,
        servers.redis.unwrap(),
        servers.rabbitmq,
        servers.rabbitmq_management.unwrap(),
        servers.elasticsearch,
    ];
    let expected = [
        "mysql://chat:p%40ss%2F1@mysql-haproxy/chat",
        "redis://:p%40ss%2F3@redis:6379",
        "amqps://user:p%40ss%2F4@rabbitmq.chat.svc:5671",
        "https://user:p%40ss%2F4@rabbitmq.chat.svc:15671",
        "https://elastic:p%40ss%2F5@search",
    ];
    let urls = endpoints.map(|endpoint| endpoint.url.expose_secret().to_owned());
    assert_eq!(urls, expected);
}

#[test]
fn a_migration_with_its_own_address_has_its_own_password() {
    let url = |resource: &ChatSystem| {
        let mysql = servers(resource, Component::Migrate).mysql;
        mysql.url.expose_secret().to_owned()
    };
    let mut resource = sample(HIGH_AVAILABILITY);
    assert_eq!(url(&resource), "mysql://chat:p%40ss%2F1@mysql-haproxy/chat");
    resource.spec.mysql.migration_url_secret_ref = Some(key("parts", "url"));
    assert_eq!(url(&resource), "mysql://migrate:replaced@mariadb:3306/chat");
    let password = key("mysql-custom-user-secret", "migrate");
    resource.spec.mysql.migration_password_secret_ref = Some(password);
    assert_eq!(
        url(&resource),
        "mysql://migrate:p%40ss%2F2@mariadb:3306/chat"
    );
}

#[test]
fn a_new_password_causes_a_rollout_and_a_migration() {
    let resource = sample(HIGH_AVAILABILITY);
    let rotated = ENTRIES.map(|(name, key, value)| match key {
        "chat" => (name, key, "rotated"),
        _ => (name, key, value),
    });
    let (before, after) = (objects(&resource, &ENTRIES), objects(&resource, &rotated));
    assert_ne!(before.deployments.api.spec, after.deployments.api.spec);
    assert_ne!(before.migration.metadata, after.migration.metadata);
}

#[test]
fn a_missing_password_is_reported_with_its_field() {
    let mut resource = sample(HIGH_AVAILABILITY);
    resource.spec.redis.password_secret_ref = Some(key("redis-secret", "other"));
    let invalid = validate(&resource, &with_secrets(secrets(&ENTRIES))).unwrap_err();
    let found = invalid.0.iter().map(|found| (found.reason, &*found.field));
    let expected = (Reason::SecretKeyMissing, "spec.redis.passwordSecretRef.key");
    assert_eq!(found.collect::<Vec<_>>(), [expected]);
}
