//! Reads the current state: Secrets, children, what pods report about their servers, and the queue
//! lengths. Nothing here writes or decides.

pub mod api_pod;
pub mod child_state;
pub mod children;
mod exit_message;
pub mod migration;
pub mod optional;
pub mod pods;
pub mod queues;
pub mod rollout;
mod schema;
mod virtual_host;
pub mod worker_gauges;

use crate::build::checksum;
use crate::crd::{ChatSystem, ChatSystemSpec, SecretKey, TlsMode};
use crate::sample::retry_delay;
use crate::validate::{
    Observed, SecretFacts, Secrets, SourceKind, complete_spec, secret_names, source_names,
};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::{Api, Client, Resource, ResourceExt};
use model::endpoint::{MANAGEMENT_URL_PARTS, URL_PARTS, check_syntax, complete_url, join_url};
use queues::ManagementApi;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A ChatSystem, or the error if the stored resource cannot be parsed.
pub type Guarded = DeserializeGuard<ChatSystem>;

/// A request that is due within this time is sent now instead of a whole period later.
const TOLERANCE: Duration = Duration::from_millis(500);

/// What the Secrets of a resource contain.
pub struct SecretContents {
    pub observed: Observed,
    /// Absent if a Secret or a key that is needed for it is missing.
    pub management_api: Option<ManagementApi>,
}

/// Reads every Secret and ConfigMap that the resource refers to by its name. The operator neither
/// lists nor watches them. Only pods need them, so a hibernating system does without those that the
/// operator may not read.
pub async fn read_secrets(
    client: &Client,
    resource: &ChatSystem,
    operator_namespace: &str,
) -> Result<SecretContents, kube::Error> {
    let namespace = resource.namespace().unwrap_or_default();
    let secrets: Api<Secret> = Api::namespaced(client.clone(), &namespace);
    let mut found = BTreeMap::new();
    // The requests are sequential, because many reconciles run concurrently and each request needs
    // a connection.
    let mut names = secret_names(&complete_spec(resource));
    names.extend(source_names(&resource.spec, SourceKind::Secret));
    for name in names {
        let secret = match secrets.get_opt(&name).await {
            Err(kube::Error::Api(status))
                if status.code == 403 && resource.spec.is_hibernating() =>
            {
                None
            }
            secret => secret?,
        };
        if let Some(secret) = secret {
            found.insert(name, secret);
        }
    }
    let api: Api<ConfigMap> = Api::namespaced(client.clone(), &namespace);
    let mut config_maps = BTreeMap::new();
    for name in source_names(&resource.spec, SourceKind::ConfigMap) {
        if let Some(config_map) = api.get_opt(&name).await? {
            config_maps.insert(name, config_map_checksums(&config_map));
        }
    }
    let facts = found
        .iter()
        .map(|(name, secret)| (name.clone(), secret_facts(secret)));
    Ok(SecretContents {
        observed: Observed {
            secrets: Secrets::Read(facts.collect()),
            config_maps,
            operator_namespace: operator_namespace.to_owned(),
        },
        management_api: management_api(&resource.spec, &found),
    })
}

/// The checksums include the uid of the Secret. Otherwise, people who can read pods but not Secrets
/// could use the annotations of the pods to check whether they have guessed a password.
fn secret_facts(secret: &Secret) -> SecretFacts {
    let uid = secret.uid();
    let data = || secret.data.iter().flatten();
    let url_problem = |value: &ByteString| {
        let text = std::str::from_utf8(&value.0).unwrap_or_default();
        check_syntax(text).err()
    };
    SecretFacts {
        checksums: data()
            .map(|(key, value)| (key.clone(), checksum(&(&uid, value))))
            .collect(),
        url_problems: data()
            .filter_map(|(key, value)| Some((key.clone(), url_problem(value)?)))
            .collect(),
    }
}

fn config_map_checksums(config_map: &ConfigMap) -> BTreeMap<String, String> {
    let (texts, files) = (config_map.data.iter(), config_map.binary_data.iter());
    let texts = texts
        .flatten()
        .map(|(key, text)| (key.clone(), checksum(text)));
    let files = files
        .flatten()
        .map(|(key, file)| (key.clone(), checksum(file)));
    texts.chain(files).collect()
}

/// The access to RabbitMQ's management API. Apart from the admin key, which ChatApplications need,
/// these are the only values of Secrets that the operator uses: the address of the management API,
/// the certificate authority, and the broker's address, for its virtual host.
fn management_api(
    spec: &ChatSystemSpec,
    secrets: &BTreeMap<String, Secret>,
) -> Option<ManagementApi> {
    let value = |key: &SecretKey| {
        let data = secrets.get(&key.name)?.data.as_ref()?;
        Some(data.get(&key.key)?.0.clone())
    };
    let text = |key: &SecretKey| String::from_utf8(value(key)?).ok();
    let url = |reference: &SecretKey, parts: &[&str]| {
        let part = |part: &str| {
            let key = SecretKey {
                name: reference.name.clone(),
                key: part.to_owned(),
            };
            text(&key).filter(|_| parts.contains(&part))
        };
        let joined = || join_url(part).filter(|_| reference.is_default());
        text(reference).or_else(joined)
    };
    let rabbitmq = &spec.rabbitmq;
    let ca_pem = match &rabbitmq.tls.ca_secret_ref {
        Some(key) => Some(value(key)?),
        None => None,
    };
    let management_url = url(&rabbitmq.management_url_secret_ref, &MANAGEMENT_URL_PARTS)?;
    let broker_url = url(&rabbitmq.url_secret_ref, &URL_PARTS)?;
    let (scheme, port) = match rabbitmq.tls.mode {
        TlsMode::Verify => ("https", 15671),
        TlsMode::Plaintext => ("http", 15672),
    };
    Some(ManagementApi {
        url: complete_url(&management_url, scheme, port),
        broker_url: complete_url(&broker_url, "amqps", 5671),
        ca_pem,
        allows_plaintext: rabbitmq.tls.mode == TlsMode::Plaintext,
    })
}

/// The objects of a kind in one namespace, or in all of them.
pub fn watched_api<K>(client: &Client, namespace: Option<&str>) -> Api<K>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
{
    match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    }
}

/// When to send the next request to a server of a system: every few seconds, and less often after
/// failures.
#[derive(Default)]
struct RequestTimer {
    /// The number of consecutive failures.
    failures: u32,
    next: Option<Instant>,
}

impl RequestTimer {
    fn is_due(&self) -> bool {
        self.next
            .is_none_or(|next| Instant::now() + TOLERANCE >= next)
    }

    fn restart(&mut self, has_failed: bool) {
        self.failures = if has_failed { self.failures + 1 } else { 0 };
        self.restart_with(retry_delay(self.failures));
    }

    fn restart_with(&mut self, delay: Duration) {
        self.next = Some(Instant::now() + delay);
    }
}

/// The error and its cause, without the URL, which can contain a password or a token.
pub fn describe(error: reqwest::Error) -> String {
    let error = error.without_url();
    let cause =
        std::error::Error::source(&error).map_or(String::new(), |cause| format!(": {cause}"));
    format!("{error}{cause}")
}

/// Reads the body of a response. Stops after the chunk that exceeds `max_bytes`.
pub async fn read_body(
    mut response: reqwest::Response,
    max_bytes: usize,
) -> reqwest::Result<Vec<u8>> {
    let mut body = Vec::new();
    while body.len() <= max_bytes
        && let Some(chunk) = response.chunk().await?
    {
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ten_lines;

    fn secret(uid: &str, resource_version: &str, password: &str) -> Secret {
        let mut secret = Secret::default();
        secret.metadata.uid = Some(uid.to_owned());
        secret.metadata.resource_version = Some(resource_version.to_owned());
        let data = [("url", password), ("other", "same")];
        let data = data.map(|(key, value)| (key.to_owned(), ByteString(value.into())));
        secret.data = Some(data.into());
        secret
    }

    #[test]
    fn only_a_changed_value_changes_the_checksum_of_a_key() {
        let before = secret_facts(&secret("a", "1", "canary"));
        // As after a change of a label.
        assert_eq!(secret_facts(&secret("a", "2", "canary")), before);
        let rotated = secret_facts(&secret("a", "3", "rotated"));
        assert_ne!(rotated.checksums["url"], before.checksums["url"]);
        assert_eq!(rotated.checksums["other"], before.checksums["other"]);
    }

    #[test]
    fn an_unencoded_password_is_a_problem_that_does_not_reveal_it() {
        let facts = secret_facts(&secret("a", "1", "mysql://chat:p@canary/word@db/chat"));
        assert_eq!(facts.url_problems.len(), 1);
        let problem = facts.url_problems["url"];
        assert!(problem.contains("write % as %25") && !problem.contains("canary"));
    }

    #[test]
    fn the_parts_of_the_brokers_url_describe_its_management_api_too() {
        let mut spec = ten_lines().spec;
        spec.rabbitmq.management_url_secret_ref = spec.rabbitmq.url_secret_ref.clone();
        let parts = [
            ("host", "rabbit"),
            ("port", "5671"),
            ("username", "chat"),
            ("password", "p/ss"),
            ("vhost", "a"),
        ];
        let data = parts.map(|(key, value)| (key.to_owned(), ByteString(value.into())));
        let secret = Secret {
            data: Some(data.into()),
            ..Secret::default()
        };
        let secrets = [("acme-rabbitmq".to_owned(), secret)].into();
        let api = management_api(&spec, &secrets).unwrap();
        assert_eq!(api.url, "https://chat:p%2Fss@rabbit:15671");
        assert_eq!(api.broker_url, "amqps://chat:p%2Fss@rabbit:5671/a");
        // A key that the user has named is not replaced.
        spec.rabbitmq.url_secret_ref.key = "uri".to_owned();
        assert!(management_api(&spec, &secrets).is_none());
    }

    #[test]
    fn a_checksum_cannot_be_calculated_from_a_guessed_value_alone() {
        let facts = |uid| secret_facts(&secret(uid, "1", "canary"));
        assert_ne!(facts("a"), facts("b"));
    }
}
