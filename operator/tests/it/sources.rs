//! Every field through which pods can read a Secret or a ConfigMap: a changed value replaces the
//! pods that read it, and a missing one is reported with its field.

use crate::samples::{TEN_LINES, pod_templates, sample, secrets, with_secrets};
use operator::build::build;
use operator::crd::ChatSystem;
use operator::validate::{Observed, SecretFacts, validate};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The path of a field, the part of the specification that contains it, and the number of
/// Deployments that read it. Each field refers to the key `read` of the object `mine`, or to all of
/// its keys.
fn references() -> Vec<(String, Value, usize)> {
    let mut references = Vec::new();
    for kind in ["secret", "configMap"] {
        let key_ref = format!("{kind}KeyRef");
        let env =
            json!([{ "name": "A", "valueFrom": { &key_ref: { "name": "mine", "key": "read" } } }]);
        let variable = format!("env[0].valueFrom.{key_ref}");
        let name = if kind == "secret" {
            "secretName"
        } else {
            "name"
        };
        let projection =
            json!({ kind: { "name": "mine", "items": [{ "key": "read", "path": "a" }] } });
        let env_from = json!([{ format!("{kind}Ref"): { "name": "mine" } }]);
        for (field, template) in [
            (variable.clone(), json!({ "env": env })),
            (
                format!("initContainers[0].{variable}"),
                json!({ "initContainers": [{ "name": "a", "env": env }] }),
            ),
            (
                format!("initContainers[0].envFrom[0].{kind}Ref"),
                json!({ "initContainers": [{ "name": "a", "envFrom": env_from }] }),
            ),
            (
                format!("volumes[0].{kind}"),
                json!({ "volumes": [{ "name": "a", kind: { name: "mine" } }] }),
            ),
            (
                format!("volumes[0].projected.sources[0].{kind}"),
                json!({ "volumes": [{ "name": "a", "projected": { "sources": [projection] } }] }),
            ),
        ] {
            references.push((
                format!("spec.podTemplate.{field}"),
                json!({ "podTemplate": template }),
                5,
            ));
        }
        references.push((
            format!("spec.api.{variable}"),
            json!({ "api": { "env": env } }),
            1,
        ));
        for role in ["chats", "messages", "indexing", "webhooks"] {
            let spec = json!({ "workers": { role: { "env": env } } });
            references.push((format!("spec.workers.{role}.{variable}"), spec, 1));
        }
        let overriding = json!({ "env": [{ "name": "A", "value": "own" }] });
        let spec = json!({ "podTemplate": { "env": env }, "api": overriding });
        references.push((format!("spec.podTemplate.{variable}"), spec, 4));
    }
    references
}

/// The ten-line sample with these fields of its specification.
fn resource(fields: &Value) -> ChatSystem {
    let mut resource = serde_json::to_value(sample(TEN_LINES)).unwrap();
    for (name, value) in fields.as_object().unwrap() {
        resource["spec"][name] = value.clone();
    }
    serde_json::from_value(resource).unwrap()
}

/// A cluster with a Secret and a ConfigMap `mine`, which have these keys and checksums.
fn observed(keys: &[(&str, &str)]) -> Observed {
    let keys = keys
        .iter()
        .map(|&(key, checksum)| (key.to_owned(), checksum.to_owned()));
    let checksums: BTreeMap<_, _> = keys.collect();
    let facts = SecretFacts {
        checksums: checksums.clone(),
        url_problems: BTreeMap::new(),
    };
    Observed {
        config_maps: [("mine".to_owned(), checksums)].into(),
        ..with_secrets([secrets(), vec![("mine", facts)]].concat())
    }
}

#[test]
fn a_changed_value_replaces_the_pods_that_read_it() {
    for (field, spec, readers) in references() {
        let objects = |keys| build(&validate(&resource(&spec), &observed(keys)).unwrap());
        let before = objects(&[("read", "1"), ("other", "1")]);
        let replaced = |keys| {
            let after = objects(keys);
            let pairs = pod_templates(&before)
                .into_iter()
                .zip(pod_templates(&after));
            pairs.filter(|(before, after)| before != after).count()
        };
        assert_eq!(
            replaced(&[("read", "2"), ("other", "1")]),
            readers,
            "{field}"
        );
        let reads_all_keys = !spec.to_string().contains("\"read\"");
        let expected = if reads_all_keys { readers } else { 0 };
        assert_eq!(
            replaced(&[("read", "1"), ("other", "2")]),
            expected,
            "{field}"
        );
    }
}

#[test]
fn a_missing_object_is_reported_with_its_field_unless_it_is_optional() {
    let without_mine = with_secrets(secrets());
    for (field, spec, _) in references() {
        let invalid = validate(&resource(&spec), &without_mine).unwrap_err();
        let fields: Vec<_> = invalid.0.iter().map(|invalid| &invalid.field).collect();
        assert_eq!(fields, [&field]);
        let optional = spec
            .to_string()
            .replace(r#""mine""#, r#""mine","optional":true"#);
        let optional = resource(&serde_json::from_str(&optional).unwrap());
        assert!(validate(&optional, &without_mine).is_ok(), "{field}");
    }
}

#[test]
fn a_missing_key_is_reported_with_its_name() {
    let (field, spec, _) = references().remove(0);
    let invalid = validate(&resource(&spec), &observed(&[])).unwrap_err();
    let message = "the Secret mine has no key read: add it, or set optional: true";
    assert_eq!(invalid.to_string(), format!("{field}: {message}"));
}
