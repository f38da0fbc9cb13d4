//! The files with addresses, certificate authorities and keys. Each file is one key of a mounted
//! Secret, and a setting contains its path. If a Secret contains the parts of a URL, or another
//! Secret its password, the path is that of a directory with these parts.

use crate::crd::{Role, SECRETS_VOLUME, SecretKey};
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::core::v1::{
    EnvVar, KeyToPath, ProjectedVolumeSource, SecretProjection, Volume, VolumeMount,
    VolumeProjection,
};
use model::endpoint::MANAGEMENT_URL_PARTS;
use std::collections::BTreeMap;

const DIRECTORY: &str = "/etc/chatsystem/secrets";
const MANAGEMENT_URL: &str = "rabbitmq-management-url";
const PASSWORD: &str = "password";
/// Readable for every user, because the user of the pod depends on the cluster. The pod has only
/// one.
const MODE: i32 = 0o444;

struct File<'a> {
    variable: String,
    name: &'static str,
    secret: &'a SecretKey,
    /// The password for the URL in `secret`.
    password: Option<&'a SecretKey>,
}

impl<'a> File<'a> {
    /// The keys of Secrets that the file comes from, each with a name.
    fn keys(self) -> impl Iterator<Item = (String, &'a SecretKey)> {
        let password = self.password.map(|key| (self.password_path(), key));
        std::iter::once((self.name.to_owned(), self.secret)).chain(password)
    }

    fn password_path(&self) -> String {
        format!("{}/{PASSWORD}", self.name)
    }
}

/// The files of a component. Only the API gets the admin key and the signing key, only the
/// workers for messages the address of RabbitMQ's management API, and only the API and the CronJobs
/// that of S3.
fn files(system: &System, component: Component) -> Vec<File<'_>> {
    let spec = &system.spec;
    let mysql = match component {
        Component::Migrate => spec.mysql.migration_account(),
        _ => spec.mysql.account(),
    };
    let (redis, search) = (&spec.redis, &spec.elasticsearch);
    let mut addresses = vec![
        ("CHAT_MYSQL_URL", "mysql-url", mysql),
        (
            "CHAT_REDIS_URL",
            "redis-url",
            (&redis.url_secret_ref, redis.password_secret_ref.as_ref()),
        ),
        (
            "CHAT_RABBITMQ_URL",
            "rabbitmq-url",
            (&spec.rabbitmq.url_secret_ref, None),
        ),
        (
            "CHAT_ELASTICSEARCH_URL",
            "elasticsearch-url",
            (&search.url_secret_ref, search.password_secret_ref.as_ref()),
        ),
    ];
    let mut authorities = vec![
        ("CHAT_MYSQL_CA_FILE", "mysql-ca.pem", &spec.mysql.tls),
        ("CHAT_REDIS_CA_FILE", "redis-ca.pem", &spec.redis.tls),
        (
            "CHAT_RABBITMQ_CA_FILE",
            "rabbitmq-ca.pem",
            &spec.rabbitmq.tls,
        ),
        (
            "CHAT_ELASTICSEARCH_CA_FILE",
            "elasticsearch-ca.pem",
            &spec.elasticsearch.tls,
        ),
    ];
    if let (Some(s3), Component::Api | Component::Reconcile | Component::Audit) =
        (&spec.s3, component)
    {
        let account = (&s3.url_secret_ref, s3.password_secret_ref.as_ref());
        addresses.push(("CHAT_S3_URL", "s3-url", account));
        authorities.push(("CHAT_S3_CA_FILE", "s3-ca.pem", &s3.tls));
    }
    let auth = &spec.api.auth;
    let component_secrets = match component {
        Component::Api => vec![
            (
                "CHAT_ADMIN_KEY",
                "admin-key",
                auth.admin_key_secret_ref.as_ref(),
            ),
            (
                "CHAT_SIGNING_KEY",
                "signing-key",
                auth.signing_key_secret_ref.as_ref(),
            ),
        ],
        // The workers count the members of the queues there, and set the policy of the journal.
        Component::Worker(Role::Messages) => {
            let key = &spec.rabbitmq.management_url_secret_ref;
            vec![("CHAT_RABBITMQ_MANAGEMENT_URL", MANAGEMENT_URL, Some(key))]
        }
        _ => Vec::new(),
    };
    let component_secrets = component_secrets
        .into_iter()
        .filter_map(|(variable, name, secret)| Some((variable, name, (secret?, None))));
    let file = |(variable, name, (secret, password))| File {
        variable: format!("{variable}_FILE"),
        name,
        secret,
        password,
    };
    let authorities = authorities.into_iter().filter_map(|(variable, name, tls)| {
        Some(File {
            variable: variable.to_owned(),
            name,
            secret: tls.ca_secret_ref.as_ref()?,
            password: None,
        })
    });
    let addresses = addresses.into_iter().chain(component_secrets).map(file);
    addresses.chain(authorities).collect()
}

/// The settings with the paths of the files.
pub(super) fn environment(system: &System, component: Component) -> Vec<EnvVar> {
    let variable = |file: File<'_>| EnvVar {
        name: file.variable,
        value: Some(format!("{DIRECTORY}/{}", file.name)),
        value_from: None,
    };
    files(system, component).into_iter().map(variable).collect()
}

/// The key of a Secret that each file comes from.
pub(in crate::build) fn references(
    system: &System,
    component: Component,
) -> BTreeMap<String, &SecretKey> {
    let files = files(system, component).into_iter();
    files.flat_map(File::keys).collect()
}

/// The checksum of each file's content.
pub(in crate::build) fn checksums(system: &System, component: Component) -> BTreeMap<String, &str> {
    let keys = references(system, component).into_iter();
    keys.map(|(name, key)| (name, system.checksum(key)))
        .collect()
}

pub(super) fn volume(system: &System, component: Component) -> Volume {
    let sources = files(system, component).into_iter().flat_map(|file| {
        let password = file
            .password
            .map(|key| projection(key, vec![item(&key.key, file.password_path())]));
        std::iter::once(projection(file.secret, items(system, &file))).chain(password)
    });
    Volume {
        name: SECRETS_VOLUME.to_owned(),
        projected: Some(ProjectedVolumeSource {
            default_mode: Some(MODE),
            sources: Some(sources.collect()),
        }),
        ..Volume::default()
    }
}

fn projection(secret: &SecretKey, items: Vec<KeyToPath>) -> VolumeProjection {
    VolumeProjection {
        secret: Some(SecretProjection {
            name: secret.name.clone(),
            items: Some(items),
            optional: None,
        }),
        ..VolumeProjection::default()
    }
}

fn items(system: &System, file: &File<'_>) -> Vec<KeyToPath> {
    let parts = system.url_parts(file.secret);
    if parts.is_empty() {
        let path = match file.password {
            Some(_) => format!("{}/url", file.name),
            None => file.name.to_owned(),
        };
        return vec![item(&file.secret.key, path)];
    }
    let is_used = |part: &&String| match part.as_str() {
        PASSWORD => file.password.is_none(),
        part => file.name != MANAGEMENT_URL || MANAGEMENT_URL_PARTS.contains(&part),
    };
    let parts = parts.iter().filter(is_used);
    parts
        .map(|part| item(part, format!("{}/{part}", file.name)))
        .collect()
}

fn item(key: &str, path: String) -> KeyToPath {
    KeyToPath {
        key: key.to_owned(),
        path,
        mode: None,
    }
}

pub(super) fn mount() -> VolumeMount {
    VolumeMount {
        name: SECRETS_VOLUME.to_owned(),
        mount_path: DIRECTORY.to_owned(),
        read_only: Some(true),
        ..VolumeMount::default()
    }
}
