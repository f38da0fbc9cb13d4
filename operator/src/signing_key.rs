//! The key that signs the tokens of users. If the specification names no Secret with it, the
//! operator creates one.
//!
//! That Secret is not a child like the others: a new key would make all tokens invalid. So it is
//! never written again, and it has no owner: like the data, it stays when the ChatSystem is
//! deleted, and the next one with this name uses it.

use crate::build::{common_metadata, system_labels};
use crate::crd::{ChatSystem, SecretKey};
use crate::names::default_signing_key;
use crate::validate::{SecretFacts, Secrets};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::PostParams;
use kube::{Api, Client, ResourceExt};
use model::clock;
use std::collections::BTreeMap;

/// Whether the operator has to create the Secret. A hibernating system does not need it yet.
pub fn is_missing(resource: &ChatSystem, secrets: &Secrets) -> bool {
    let spec = &resource.spec;
    let is_needed = spec.api.auth.signing_key_secret_ref.is_none() && !spec.is_hibernating();
    let name = default_signing_key(&resource.name_any()).name;
    match secrets {
        Secrets::Read(found) => is_needed && !found.contains_key(&name),
        Secrets::NotRead => false,
    }
}

/// Adds the Secret that the operator would create to those that exist.
pub fn expect_created(resource: &ChatSystem, secrets: &mut Secrets) {
    if is_missing(resource, secrets)
        && let Secrets::Read(found) = secrets
    {
        let SecretKey { name, key } = default_signing_key(&resource.name_any());
        let facts = SecretFacts {
            checksums: [(key, String::new())].into(),
            url_problems: BTreeMap::new(),
        };
        found.insert(name, facts);
    }
}

pub async fn create(client: &Client, resource: &ChatSystem) -> Result<(), kube::Error> {
    let labels = system_labels(&resource.name_any())
        .map(|(label, value)| (label.to_owned(), value.to_owned()));
    let SecretKey { name, key } = default_signing_key(&resource.name_any());
    let value = clock::random_bytes::<32>();
    let value: String = value.iter().map(|byte| format!("{byte:02x}")).collect();
    let secret = Secret {
        metadata: ObjectMeta {
            name: Some(name),
            ..common_metadata(&resource.spec, labels.into())
        },
        string_data: Some([(key, value)].into()),
        ..Secret::default()
    };
    let namespace = resource.namespace().unwrap_or_default();
    let secrets: Api<Secret> = Api::namespaced(client.clone(), &namespace);
    match secrets.create(&PostParams::default(), &secret).await {
        // Another operator has created it meanwhile.
        Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
        created => created.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ten_lines;
    use crate::validate::complete_spec;

    #[test]
    fn a_secret_is_created_only_if_pods_need_it_and_the_specification_names_none() {
        let mut resource = ten_lines();
        let facts = SecretFacts {
            checksums: BTreeMap::new(),
            url_problems: BTreeMap::new(),
        };
        let existing = Secrets::Read([("acme-signing-key".to_owned(), facts)].into());
        let none = Secrets::Read(BTreeMap::new());
        assert!(is_missing(&resource, &none));
        assert!(!is_missing(&resource, &existing));
        assert!(!is_missing(&resource, &Secrets::NotRead));
        resource.spec.hibernate = true;
        assert!(!is_missing(&resource, &none));
        resource.spec.hibernate = false;

        let named = SecretKey {
            name: "other".to_owned(),
            key: "key".to_owned(),
        };
        resource.spec.api.auth.signing_key_secret_ref = Some(named.clone());
        assert!(!is_missing(&resource, &none));
        let completed = complete_spec(&resource).api.auth.signing_key_secret_ref;
        assert_eq!(completed, Some(named));
    }
}
