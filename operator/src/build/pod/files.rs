//! The files with addresses, certificate authorities and keys. Each file is one key of a mounted
//! Secret, and a setting contains its path. If a Secret contains the parts of a URL, the path is
//! that of a directory with these parts.

use crate::crd::{SECRETS_VOLUME, SecretKey};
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
/// Readable for every user, because the user of the pod depends on the cluster. The pod has only
/// one.
const MODE: i32 = 0o444;

struct File<'a> {
    variable: String,
    name: &'static str,
    secret: &'a SecretKey,
}

/// The files of a component. Only the API gets the admin key and the signing key, and only
/// reconciliation the address of RabbitMQ's management API.
fn files(system: &System, component: Component) -> Vec<File<'_>> {
    let spec = &system.spec;
    let migration_url = match component {
        Component::Migrate => spec.mysql.migration_url_secret_ref.as_ref(),
        _ => None,
    };
    let addresses = [
        (
            "CHAT_MYSQL_URL",
            "mysql-url",
            migration_url.unwrap_or(&spec.mysql.url_secret_ref),
        ),
        ("CHAT_REDIS_URL", "redis-url", &spec.redis.url_secret_ref),
        (
            "CHAT_RABBITMQ_URL",
            "rabbitmq-url",
            &spec.rabbitmq.url_secret_ref,
        ),
        (
            "CHAT_ELASTICSEARCH_URL",
            "elasticsearch-url",
            &spec.elasticsearch.url_secret_ref,
        ),
    ];
    let authorities = [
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
        // Reconciliation can explain gaps only after it has seen the queues idle, and the
        // management API tells whether they are.
        Component::Reconcile => {
            let key = &spec.rabbitmq.management_url_secret_ref;
            vec![("CHAT_RABBITMQ_MANAGEMENT_URL", MANAGEMENT_URL, Some(key))]
        }
        _ => Vec::new(),
    };
    let component_secrets = component_secrets
        .into_iter()
        .filter_map(|(variable, name, secret)| Some((variable, name, secret?)));
    let file = |(variable, name, secret)| File {
        variable: format!("{variable}_FILE"),
        name,
        secret,
    };
    let authorities = authorities.into_iter().filter_map(|(variable, name, tls)| {
        Some(File {
            variable: variable.to_owned(),
            name,
            secret: tls.ca_secret_ref.as_ref()?,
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
) -> BTreeMap<&str, &SecretKey> {
    let files = files(system, component).into_iter();
    files.map(|file| (file.name, file.secret)).collect()
}

/// The checksum of each file's content.
pub(in crate::build) fn checksums(system: &System, component: Component) -> BTreeMap<&str, &str> {
    let files = files(system, component).into_iter();
    files
        .map(|file| (file.name, system.checksum(file.secret)))
        .collect()
}

pub(super) fn volume(system: &System, component: Component) -> Volume {
    let sources = files(system, component)
        .into_iter()
        .map(|file| VolumeProjection {
            secret: Some(SecretProjection {
                name: file.secret.name.clone(),
                items: Some(items(system, &file)),
                optional: None,
            }),
            ..VolumeProjection::default()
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

fn items(system: &System, file: &File<'_>) -> Vec<KeyToPath> {
    let item = |key: &str, path: String| KeyToPath {
        key: key.to_owned(),
        path,
        mode: None,
    };
    let parts = system.url_parts(file.secret);
    if parts.is_empty() {
        return vec![item(&file.secret.key, file.name.to_owned())];
    }
    let is_used = |part: &&String| {
        file.name != MANAGEMENT_URL || MANAGEMENT_URL_PARTS.contains(&part.as_str())
    };
    let parts = parts.iter().filter(is_used);
    parts
        .map(|part| item(part, format!("{}/{part}", file.name)))
        .collect()
}

pub(super) fn mount() -> VolumeMount {
    VolumeMount {
        name: SECRETS_VOLUME.to_owned(),
        mount_path: DIRECTORY.to_owned(),
        read_only: Some(true),
        ..VolumeMount::default()
    }
}
