//! Finds all references to Secrets, and checks that the Secrets and keys exist and that URLs are
//! valid. The values themselves are not known here.

use super::{InvalidField, Reason};
use crate::crd::{ChatSystemSpec, SecretKey};
use model::endpoint::URL_PARTS;
use std::collections::{BTreeMap, BTreeSet};

/// The Secrets that a resource refers to, as they were read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// By name. A Secret that is missing here does not exist.
    Read(BTreeMap<String, SecretFacts>),
    /// The Secrets were not read, so all references count as valid.
    NotRead,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretFacts {
    /// The keys, each with a checksum that changes with its value.
    pub checksums: BTreeMap<String, String>,
    /// The keys whose values are not valid URLs, each with the problem, which contains no part of
    /// the value.
    pub url_problems: BTreeMap<String, &'static str>,
}

/// What a reference refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretValue {
    /// The keys that together replace a URL. Empty if the named key exists.
    pub parts: Vec<String>,
    pub checksum: String,
}

impl Secrets {
    /// The value of each reference.
    pub(super) fn values(&self, references: &[Reference<'_>]) -> BTreeMap<SecretKey, SecretValue> {
        let Self::Read(secrets) = self else {
            return BTreeMap::new();
        };
        let value = |reference: &Reference<'_>| {
            let value = reference.value(secrets.get(&reference.key.name)?)?;
            Some((reference.key.clone(), value))
        };
        references.iter().filter_map(value).collect()
    }
}

/// The Secrets that a specification refers to.
pub fn secret_names(spec: &ChatSystemSpec) -> BTreeSet<String> {
    let references = references(spec).into_iter();
    references
        .map(|reference| reference.key.name.clone())
        .collect()
}

/// A reference to a key of a Secret.
pub(super) struct Reference<'a> {
    /// The path of its field.
    field: String,
    key: &'a SecretKey,
    is_url: bool,
}

impl Reference<'_> {
    /// `None` if the Secret does not have the keys.
    fn value(&self, secret: &SecretFacts) -> Option<SecretValue> {
        if let Some(checksum) = secret.checksums.get(&self.key.key) {
            return Some(SecretValue {
                parts: Vec::new(),
                checksum: checksum.clone(),
            });
        }
        if !self.is_url || !self.key.is_default() || !secret.checksums.contains_key("host") {
            return None;
        }
        let parts = URL_PARTS
            .into_iter()
            .filter_map(|part| Some((part.to_owned(), secret.checksums.get(part)?.as_str())));
        let (parts, checksums): (Vec<_>, Vec<_>) = parts.unzip();
        Some(SecretValue {
            parts,
            checksum: checksums.join(" "),
        })
    }
}

pub(super) fn references(spec: &ChatSystemSpec) -> Vec<Reference<'_>> {
    let s3 = spec.s3.as_ref();
    let urls = [
        ("mysql.urlSecretRef", Some(&spec.mysql.url_secret_ref)),
        (
            "mysql.migrationURLSecretRef",
            spec.mysql.migration_url_secret_ref.as_ref(),
        ),
        ("redis.urlSecretRef", Some(&spec.redis.url_secret_ref)),
        ("rabbitmq.urlSecretRef", Some(&spec.rabbitmq.url_secret_ref)),
        (
            "rabbitmq.managementURLSecretRef",
            Some(&spec.rabbitmq.management_url_secret_ref),
        ),
        (
            "elasticsearch.urlSecretRef",
            Some(&spec.elasticsearch.url_secret_ref),
        ),
        ("s3.urlSecretRef", s3.map(|s3| &s3.url_secret_ref)),
    ];
    let others = [
        ("mysql.passwordSecretRef", &spec.mysql.password_secret_ref),
        (
            "mysql.migrationPasswordSecretRef",
            &spec.mysql.migration_password_secret_ref,
        ),
        ("redis.passwordSecretRef", &spec.redis.password_secret_ref),
        (
            "elasticsearch.passwordSecretRef",
            &spec.elasticsearch.password_secret_ref,
        ),
        ("mysql.tls.caSecretRef", &spec.mysql.tls.ca_secret_ref),
        ("redis.tls.caSecretRef", &spec.redis.tls.ca_secret_ref),
        ("rabbitmq.tls.caSecretRef", &spec.rabbitmq.tls.ca_secret_ref),
        (
            "elasticsearch.tls.caSecretRef",
            &spec.elasticsearch.tls.ca_secret_ref,
        ),
        (
            "api.auth.adminKeySecretRef",
            &spec.api.auth.admin_key_secret_ref,
        ),
        (
            "api.auth.signingKeySecretRef",
            &spec.api.auth.signing_key_secret_ref,
        ),
    ];
    let of_s3 = s3.into_iter().flat_map(|s3| {
        [
            ("s3.passwordSecretRef", &s3.password_secret_ref),
            ("s3.tls.caSecretRef", &s3.tls.ca_secret_ref),
        ]
    });
    let urls = urls.into_iter().map(|(field, key)| (field, key, true));
    let others = others
        .into_iter()
        .chain(of_s3)
        .map(|(field, key)| (field, key.as_ref(), false));
    urls.chain(others)
        .filter_map(|(field, key, is_url)| {
            Some(Reference {
                field: format!("spec.{field}"),
                key: key?,
                is_url,
            })
        })
        .collect()
}

pub(super) fn invalid_references(
    references: &[Reference<'_>],
    secrets: &Secrets,
) -> Vec<InvalidField> {
    let Secrets::Read(secrets) = secrets else {
        return Vec::new();
    };
    let invalid = |reference: &Reference<'_>| {
        let Reference { field, is_url, .. } = reference;
        let SecretKey { name, key } = reference.key;
        match secrets.get(name) {
            None => Some(InvalidField {
                reason: Reason::SecretNotFound,
                field: format!("{field}.name"),
                message: format!("the Secret {name} does not exist: create it with the key {key}"),
            }),
            Some(facts) if reference.value(facts).is_none() => Some(InvalidField {
                reason: Reason::SecretKeyMissing,
                field: format!("{field}.key"),
                message: format!("the Secret {name} has no key {key}: add it, or name another"),
            }),
            Some(facts) => {
                let problem = facts.url_problems.get(key).filter(|_| *is_url)?;
                Some(InvalidField {
                    reason: Reason::AddressInvalid,
                    field: field.clone(),
                    message: format!("the URL in the Secret {name} {problem}"),
                })
            }
        }
    };
    references.iter().filter_map(invalid).collect()
}
