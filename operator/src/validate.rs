//! Validates a resource against its Secrets and the rules that concern several fields. Returns a
//! `System` that can be built, or the list of invalid fields.
//!
//! The API server has already refused resources that violate the schema. This module checks what
//! the schema cannot: fields that contradict each other, and Secrets. It repeats the checks that
//! later code relies on, because `chat-operator render` reads resources that no API server has
//! checked.

mod environment;
mod secrets;
mod sources;

pub use secrets::{SecretFacts, SecretValue, Secrets, secret_names};
pub use sources::{SourceKind, source_names};

use crate::crd::{
    ChatSystem, ChatSystemSpec, ExposureType, RESERVED_PREFIXES, Role, SECRETS_VOLUME, SecretKey,
};
use crate::names::{Component, config_map_name, default_signing_key};
use kube::ResourceExt;
use model::Network;
use std::collections::BTreeMap;
use strum::IntoStaticStr;

/// The observed state that the build depends on.
#[derive(Clone, Debug, PartialEq)]
pub struct Observed {
    pub secrets: Secrets,
    /// The ConfigMaps that pods read, by name: their keys, each with a checksum. They are read
    /// together with the Secrets.
    pub config_maps: BTreeMap<String, BTreeMap<String, String>>,
    /// The namespace of the operator. NetworkPolicies let it reach the port for probes and metrics.
    pub operator_namespace: String,
}

/// A valid specification. Later steps do not check it again.
#[derive(Clone, Debug, PartialEq)]
pub struct System {
    pub name: String,
    pub namespace: String,
    /// Absent for a resource that is not in a cluster. Its children then have no owner.
    pub uid: Option<String>,
    pub spec: ChatSystemSpec,
    /// What the references to Secrets refer to. Empty if the Secrets were not read.
    pub secret_values: BTreeMap<SecretKey, SecretValue>,
    /// For each component with a Deployment, the checksums of what it reads from further Secrets
    /// and ConfigMaps.
    pub source_checksums: BTreeMap<Component, Vec<BTreeMap<String, String>>>,
    pub operator_namespace: String,
}

impl System {
    /// Whether the checksums are known.
    pub fn has_read_secrets(&self) -> bool {
        !self.secret_values.is_empty()
    }

    /// The checksum of a value in a Secret.
    pub fn checksum(&self, key: &SecretKey) -> &str {
        let value = self.secret_values.get(key);
        value.map_or("", |value| &value.checksum)
    }

    /// The keys of the Secret that replace the URL in `key`. Empty if `key` itself is used.
    pub fn url_parts(&self, key: &SecretKey) -> &[String] {
        match self.secret_values.get(key) {
            Some(value) => &value.parts,
            None => &[],
        }
    }
}

/// Why a resource cannot be built. Contains at least one field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct InvalidFields(pub Vec<InvalidField>);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct InvalidField {
    pub reason: Reason,
    /// The path of the field, like in `kubectl explain` but with list indices:
    /// `spec.api.env[2].name`.
    pub field: String,
    /// What is wrong, and what to do.
    pub message: String,
}

/// The reason in the condition Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
pub enum Reason {
    /// The specification is wrong, whatever was observed.
    InvalidSpec,
    SecretNotFound,
    SecretKeyMissing,
    ConfigMapNotFound,
    ConfigMapKeyMissing,
    /// A Secret contains a URL that is not valid.
    AddressInvalid,
}

impl Reason {
    /// Whether an object or one of its keys is missing. Such objects are often created later than
    /// the ChatSystem.
    pub fn is_missing_object(self) -> bool {
        !matches!(self, Self::InvalidSpec | Self::AddressInvalid)
    }

    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Returns all invalid fields, not only the first.
pub fn validate(resource: &ChatSystem, observed: &Observed) -> Result<System, InvalidFields> {
    let name = resource.name_any();
    let spec = &complete_spec(resource);
    let references = secrets::references(spec);
    let mut invalid = Vec::new();
    invalid.extend(invalid_name(&name));
    invalid.extend(invalid_bounds(spec));
    invalid.extend(unchecked_journal(spec));
    invalid.extend(invalid_exposure(spec));
    invalid.extend(invalid_networks(spec));
    invalid.extend(reserved_keys(spec));
    invalid.extend(reserved_volume(spec));
    invalid.extend(environment::invalid_settings(spec));
    // Only pods need the Secrets. Without this exception, a missing one would keep the pods
    // running.
    if !spec.is_hibernating() {
        invalid.extend(secrets::invalid_references(&references, &observed.secrets));
        invalid.extend(sources::missing_sources(
            spec,
            &config_map_name(&name),
            observed,
        ));
    }
    if !invalid.is_empty() {
        return Err(InvalidFields(invalid));
    }
    Ok(System {
        name,
        namespace: resource.namespace().unwrap_or_else(|| "default".to_owned()),
        uid: resource.uid(),
        spec: spec.clone(),
        secret_values: observed.secrets.values(&references),
        source_checksums: Component::WITH_DEPLOYMENT
            .map(|component| (component, sources::checksums(spec, component, observed)))
            .into(),
        operator_namespace: observed.operator_namespace.clone(),
    })
}

/// The specification, in which the Secret with the signing key is always named.
pub fn complete_spec(resource: &ChatSystem) -> ChatSystemSpec {
    let mut spec = resource.spec.clone();
    let reference = &mut spec.api.auth.signing_key_secret_ref;
    reference.get_or_insert_with(|| default_signing_key(&resource.name_any()));
    spec
}

fn invalid_field(field: impl Into<String>, message: impl Into<String>) -> InvalidField {
    InvalidField {
        reason: Reason::InvalidSpec,
        field: field.into(),
        message: message.into(),
    }
}

fn invalid_name(name: &str) -> Option<InvalidField> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let valid = name.len() <= 40
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.bytes().all(allowed);
    (!valid).then(|| {
        invalid_field(
            "metadata.name",
            format!(
                "{name:?} is not a DNS label of at most 40 characters that starts with a letter"
            ),
        )
    })
}

fn invalid_bounds(spec: &ChatSystemSpec) -> Vec<InvalidField> {
    let api = spec.api.autoscaling.iter().map(|bounds| {
        let field = "spec.api.autoscaling".to_owned();
        (field, bounds.min_replicas, bounds.max_replicas)
    });
    let workers = Role::ALL.into_iter().map(|role| {
        let bounds = &spec.workers.role(role).autoscaling;
        let field = format!("spec.workers.{}.autoscaling", role.name());
        (field, bounds.min_replicas, bounds.max_replicas)
    });
    api.chain(workers)
        .filter_map(|(field, min, max)| {
            if max < 1 {
                let problem = format!("{max} is below 1");
                return Some(invalid_field(format!("{field}.maxReplicas"), problem));
            }
            let problem = format!("{min} exceeds maxReplicas, {max}");
            (min > max).then(|| invalid_field(format!("{field}.minReplicas"), problem))
        })
        .collect()
}

/// Workers are scaled by their queues, and a loss in the database adds nothing to a queue.
fn unchecked_journal(spec: &ChatSystemSpec) -> Option<InvalidField> {
    let may_have_no_worker = spec.workers.messages.autoscaling.min_replicas < 1;
    (spec.journal.enabled && may_have_no_worker).then(|| {
        invalid_field(
            "spec.workers.messages.autoscaling.minReplicas",
            "must be at least 1 while the journal is enabled",
        )
    })
}

fn invalid_exposure(spec: &ChatSystemSpec) -> Vec<InvalidField> {
    let exposure = &spec.exposure;
    let mut invalid = Vec::new();
    if exposure.type_ != ExposureType::None && exposure.host.is_none() {
        invalid.push(invalid_field(
            "spec.exposure.host",
            "is required unless type is None",
        ));
    }
    if (exposure.type_ == ExposureType::HTTPRoute) != exposure.http_route.is_some() {
        let message = "is required with type HTTPRoute and forbidden otherwise";
        invalid.push(invalid_field("spec.exposure.httpRoute", message));
    }
    invalid
}

fn invalid_networks(spec: &ChatSystemSpec) -> Vec<InvalidField> {
    let invalid = |(index, network): (usize, &String)| {
        let problem = Network::parse(network).err()?;
        let field = format!("spec.webhookNetworks[{index}]");
        Some(invalid_field(field, format!("{network} is {problem}")))
    };
    let networks = spec.webhook_networks.iter().enumerate();
    networks.filter_map(invalid).collect()
}

fn reserved_volume(spec: &ChatSystemSpec) -> Option<InvalidField> {
    let mut volumes = spec.pod_template.volumes.iter();
    let index = volumes.position(|volume| volume.name == SECRETS_VOLUME)?;
    let message = format!("{SECRETS_VOLUME} is the operator's own volume: use another name");
    Some(invalid_field(
        format!("spec.podTemplate.volumes[{index}].name"),
        message,
    ))
}

fn reserved_keys(spec: &ChatSystemSpec) -> Vec<InvalidField> {
    let template = &spec.pod_template;
    let reserved = |key: &str| {
        RESERVED_PREFIXES
            .iter()
            .any(|prefix| key.starts_with(prefix))
    };
    [
        ("spec.commonLabels", &spec.common_labels),
        ("spec.commonAnnotations", &spec.common_annotations),
        ("spec.podTemplate.labels", &template.labels),
        ("spec.podTemplate.annotations", &template.annotations),
        ("spec.service.annotations", &spec.service.annotations),
        (
            "spec.serviceAccount.annotations",
            &spec.service_account.annotations,
        ),
    ]
    .into_iter()
    .flat_map(|(field, map)| map.keys().map(move |key| (field, key)))
    .filter(|(_, key)| reserved(key))
    .map(|(field, key)| {
        let message = format!("{key} is reserved: use another name");
        invalid_field(field, message)
    })
    .collect()
}
