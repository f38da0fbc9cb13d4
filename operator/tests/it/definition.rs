//! The resource definitions: they must equal the committed file, be small enough, describe every
//! field, and accept the samples.

use crate::samples::{FULL, HIGH_AVAILABILITY};
use kube::CustomResourceExt;
use operator::crd::{ChatApplication, ChatSystem};
use operator::manifest;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const DEFINITIONS: &str = include_str!("../../../crds/chatsystem.yaml");
const SAMPLES: [(&str, &str); 5] = [
    (
        "ten lines",
        include_str!("../../../examples/ten-lines.yaml"),
    ),
    ("trial", include_str!("../../../examples/trial.yaml")),
    (
        "own servers",
        include_str!("../../../examples/own-servers.yaml"),
    ),
    ("full", include_str!("../../../examples/full.yaml")),
    ("high availability", HIGH_AVAILABILITY),
];
const APPLICATION: &str = include_str!("../../../examples/application.yaml");

fn definition() -> Value {
    serde_json::to_value(ChatSystem::crd()).unwrap()
}

fn application_definition() -> Value {
    serde_json::to_value(ChatApplication::crd()).unwrap()
}

/// The schema of the whole resource `ChatSystem`.
fn schema() -> Value {
    schema_of(&definition())
}

fn schema_of(definition: &Value) -> Value {
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone()
}

#[test]
fn the_committed_definitions_equal_the_output_of_the_program() {
    assert!(
        DEFINITIONS == manifest::definitions(),
        "crds/chatsystem.yaml differs from the output of `chat-operator crd`: run `make generated`"
    );
}

#[test]
fn the_definitions_are_the_same_after_a_round_trip_through_yaml() {
    let read: Vec<Value> = serde_saphyr::from_multiple(DEFINITIONS).unwrap();
    assert_eq!(read, [definition(), application_definition()]);
}

#[test]
fn the_definition_fits_into_the_annotation_of_kubectl_apply() {
    // `kubectl apply` keeps the definition in an annotation of at most 256 KiB.
    let size = definition().to_string().len();
    assert!(size < 200_000, "{size} bytes");
}

#[test]
fn every_field_has_a_description() {
    fn walk(path: &str, schema: &Value, undescribed: &mut Vec<String>) {
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            let description = field["description"].as_str().unwrap_or_default();
            if !description.ends_with('.') {
                undescribed.push(path.clone());
            }
            walk(&path, field, undescribed);
            walk(&format!("{path}[]"), &field["items"], undescribed);
        }
    }
    let mut undescribed = Vec::new();
    for schema in [schema(), schema_of(&application_definition())] {
        for part in ["spec", "status"] {
            walk(part, &schema["properties"][part], &mut undescribed);
        }
    }
    // Kubernetes' own types describe themselves, not always in sentences.
    let of_kubernetes = [
        ".affinity.",
        ".behavior.",
        "From",
        ".initContainers[]",
        ".resources.",
        ".pullSecrets[]",
        ".securityContext.",
        ".tolerations[]",
        ".topologySpreadConstraints[]",
        ".volumeMounts[]",
        ".volumes[]",
    ];
    undescribed.retain(|path| !of_kubernetes.iter().any(|part| path.contains(part)));
    assert_eq!(undescribed, Vec::<String>::new());
}

#[test]
fn only_the_version_and_the_four_servers_are_required() {
    let required = &schema()["properties"]["spec"]["required"];
    let expected = json!(["elasticsearch", "mysql", "rabbitmq", "redis", "version"]);
    assert_eq!(required, &expected);
}

#[test]
fn every_sample_is_valid_by_the_schema() {
    for (name, sample) in SAMPLES {
        assert_eq!(manifest::read(sample).unwrap().len(), 1);
        let sample = serde_saphyr::from_str(sample).unwrap();
        assert_eq!(errors(schema(), &sample), Vec::<String>::new(), "{name}");
    }
    let sample: Value = serde_saphyr::from_str(APPLICATION).unwrap();
    let schema = schema_of(&application_definition());
    assert_eq!(errors(schema, &sample), Vec::<String>::new());
    let read: ChatApplication = serde_json::from_value(sample.clone()).unwrap();
    let spec = serde_json::to_value(read.spec).unwrap();
    assert_eq!(spec, sample["spec"], "the sample contains every field");
}

/// What is wrong with a sample. A structural schema does not forbid unknown fields, but the API
/// server's strict validation does.
fn errors(mut schema: Value, sample: &Value) -> Vec<String> {
    forbid_unknown_fields(&mut schema);
    for name in ["apiVersion", "kind", "metadata"] {
        schema["properties"][name] = json!({});
    }
    let validator = jsonschema::validator_for(&schema).unwrap();
    let errors = validator.iter_errors(sample);
    errors
        .map(|error| format!("{} {error}", error.instance_path()))
        .collect()
}

#[test]
fn a_disruption_budget_always_allows_an_eviction() {
    let fields = &schema()["properties"]["spec"]["properties"]["podDisruptionBudget"]["properties"];
    let validator = jsonschema::validator_for(&fields["maxUnavailable"]).unwrap();
    for valid in [
        json!(1),
        json!(20),
        json!("1%"),
        json!("25%"),
        json!("100%"),
    ] {
        assert!(validator.is_valid(&valid), "{valid}");
    }
    for invalid in [json!(0), json!(-1), json!("0%"), json!("1"), json!("101%")] {
        assert!(!validator.is_valid(&invalid), "{invalid}");
    }
}

#[test]
fn every_quantity_is_checked() {
    fn walk(name: &str, schema: &Value, checked: &mut BTreeSet<String>) {
        if schema["x-kubernetes-int-or-string"] == true {
            let validator = jsonschema::validator_for(schema).unwrap();
            let valid = ["1", "0.5", "100m", "1G", "1.5Gi", "1e3"];
            let invalid = ["1GB", "1gi", "1 Gi", "-1", ""];
            let accepts = |text: &&str| validator.is_valid(&json!(text));
            if valid.iter().all(accepts) && !invalid.iter().any(accepts) {
                checked.insert(name.to_owned());
            } else {
                assert!(["port", "maxUnavailable"].contains(&name), "{name}");
            }
        }
        for (inner, schema) in schema.as_object().into_iter().flatten() {
            let is_value_of_map = inner == "additionalProperties";
            walk(if is_value_of_map { name } else { inner }, schema, checked);
        }
    }
    let mut checked = BTreeSet::new();
    walk("", &schema(), &mut checked);
    let quantities = ["divisor", "limits", "requests", "sizeLimit", "tolerance"];
    assert_eq!(Vec::from_iter(checked), quantities);
}

fn forbid_unknown_fields(schema: &mut Value) {
    if schema.get("properties").is_some() {
        schema["additionalProperties"] = json!(false);
    }
    match schema {
        Value::Object(fields) => fields.values_mut().for_each(forbid_unknown_fields),
        Value::Array(items) => items.iter_mut().for_each(forbid_unknown_fields),
        _ => {}
    }
}

#[test]
fn the_full_sample_contains_every_field_of_the_specification() {
    // Alternatives to fields that the sample contains.
    const ALTERNATIVES: [&str; 7] = [
        "api.affinity",
        "api.nodeSelector",
        "api.tolerations",
        "api.topologySpreadConstraints",
        "exposure.httpRoute",
        "image.digests",
        "podTemplate.topologySpreadConstraints",
    ];
    const OF_KUBERNETES: [&str; 4] = ["affinity", "behavior", "resources", "securityContext"];
    fn walk(path: &str, schema: &Value, sample: &Value, missing: &mut Vec<String>) {
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}{name}");
            match sample.get(name) {
                None => missing.push(path),
                // The sample need not contain every field of Kubernetes' own types.
                Some(_) if OF_KUBERNETES.iter().any(|name| path.ends_with(name)) => {}
                Some(value) => walk(&format!("{path}."), field, value, missing),
            }
        }
    }
    let sample: Value = serde_saphyr::from_str(FULL).unwrap();
    let mut missing = Vec::new();
    walk(
        "",
        &schema()["properties"]["spec"],
        &sample["spec"],
        &mut missing,
    );
    missing.retain(|path| {
        let of_another_role = path.starts_with("workers.");
        let key_of_a_secret = path.ends_with("SecretRef.key");
        let optional_secret = ["caSecretRef", "passwordSecretRef", "PasswordSecretRef"];
        let optional_secret = optional_secret.iter().any(|name| path.ends_with(name));
        !of_another_role
            && !key_of_a_secret
            && !optional_secret
            && !ALTERNATIVES.contains(&path.as_str())
    });
    assert_eq!(missing, Vec::<String>::new());
}

#[test]
fn the_operator_and_the_api_server_fill_in_the_same_defaults() {
    let sample: Value = serde_saphyr::from_str(SAMPLES[0].1).unwrap();
    let mut filled = sample["spec"].clone();
    fill_in_defaults(&schema()["properties"]["spec"], &mut filled);
    let read = serde_json::to_value(&manifest::read(SAMPLES[0].1).unwrap()[0].spec).unwrap();
    assert_eq!(read, filled);
}

/// Fills in the defaults of the schema, as apiextensions-apiserver does.
fn fill_in_defaults(schema: &Value, value: &mut Value) {
    let (Some(fields), Some(object)) = (schema["properties"].as_object(), value.as_object_mut())
    else {
        return;
    };
    for (name, field) in fields {
        if let (None, Some(default)) = (object.get(name), field.get("default")) {
            object.insert(name.clone(), default.clone());
        }
        if let Some(value) = object.get_mut(name) {
            fill_in_defaults(field, value);
        }
    }
}

#[test]
fn both_kinds_have_a_short_name() {
    for definition in [definition(), application_definition()] {
        // The API server removes an empty list, which Argo CD would report as a difference forever.
        let names = &definition["spec"]["names"]["shortNames"];
        assert_ne!(names, &json!([]), "{}", definition["metadata"]["name"]);
    }
}

#[test]
fn kubectl_get_shows_the_most_important_columns() {
    let columns = &definition()["spec"]["versions"][0]["additionalPrinterColumns"];
    let names: Vec<_> = columns
        .as_array()
        .unwrap()
        .iter()
        .map(|column| column["name"].as_str().unwrap())
        .collect();
    assert_eq!(
        names,
        [
            "Available",
            "Ready",
            "Reason",
            "Version",
            "API",
            "Workers",
            "Backlog",
            "URL",
            "Age"
        ]
    );
}

#[test]
fn kubectl_scale_scales_the_api() {
    let expected = json!({
        "status": {},
        "scale": {
            "specReplicasPath": ".spec.api.replicas",
            "statusReplicasPath": ".status.api.replicas",
            "labelSelectorPath": ".status.api.selector",
        },
    });
    assert_eq!(
        definition()["spec"]["versions"][0]["subresources"],
        expected
    );
}

#[test]
fn a_resource_of_another_kind_is_refused() {
    let refused = manifest::read("apiVersion: v1\nkind: Pod\n").unwrap_err();
    assert_eq!(
        refused.to_string(),
        "apiVersion is \"v1\", not chatsystem.io/v1alpha1"
    );
}
