//! The objects in a namespace, without the fields that differ from one installation to the next:
//! uids, times, checksums of Secrets and managed fields.

use crate::control_plane::{eventually, poll};
use crate::namespace::TestNamespace;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams};
use operator::kinds::Kind;
use serde_json::{Map, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;
use strum::IntoEnumIterator;

/// Objects by kind and name, such as `Ingress acme-api`.
pub(crate) type State = BTreeMap<String, Value>;

/// All objects of the children's kinds, also those of other owners. The names of migration Jobs
/// contain a hash that differs between installations, so they share the entry `Job migration`; it
/// holds the last one listed.
pub(crate) async fn state(namespace: &TestNamespace) -> State {
    let mut state = State::new();
    for kind in Kind::iter() {
        let resource = kind.resource();
        let api = namespace.dynamic_api(&resource.api_version, &resource.kind, &resource.plural);
        let objects = match api.list(&ListParams::default()).await {
            // The cluster does not know the kind.
            Err(kube::Error::Api(status)) if status.code == 404 => continue,
            objects => objects.unwrap(),
        };
        for object in objects {
            // Kubernetes creates these in every namespace.
            if ["default", "kube-root-ca.crt"].contains(&object.name_any().as_str()) {
                continue;
            }
            let name = match kind {
                Kind::Job => "migration".to_owned(),
                _ => object.name_any(),
            };
            let value = serde_json::to_value(&object).unwrap();
            let text = value.to_string().replace(&namespace.name, "NAMESPACE");
            let mut value: Value = serde_json::from_str(&text).unwrap();
            remove_fields(&mut value, &DIFFERING_FIELDS);
            if kind == Kind::Job {
                value["metadata"].as_object_mut().unwrap().remove("name");
            }
            state.insert(format!("{} {name}", kind.name()), value);
        }
    }
    state
}

/// Fields, labels and annotations that differ from one installation to the next.
pub(crate) const DIFFERING_FIELDS: [&str; 21] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "managedFields",
    "generation",
    "generateName",
    "observedGeneration",
    "chatsystem.io/checksum",
    "chatsystem.io/applied-hash",
    "deployment.kubernetes.io/revision",
    "lastTransitionTime",
    "lastUpdateTime",
    "lastProbeTime",
    "startTime",
    "completionTime",
    "controller-uid",
    "batch.kubernetes.io/controller-uid",
    "job-name",
    "batch.kubernetes.io/job-name",
    "clusterIP",
    "clusterIPs",
];

/// Removes the fields with these names at any depth.
pub(crate) fn remove_fields(value: &mut Value, names: &[&str]) {
    match value {
        Value::Object(map) => {
            map.retain(|key, _| !names.contains(&key.as_str()));
            map.values_mut()
                .for_each(|value| remove_fields(value, names));
            // Remove objects that are empty, perhaps only because their fields were removed.
            let is_empty = |value: &Value| value.as_object().is_some_and(Map::is_empty);
            map.retain(|_, value| !is_empty(value));
        }
        Value::Array(list) => list
            .iter_mut()
            .for_each(|value| remove_fields(value, names)),
        _ => {}
    }
}

/// Deletes the system and waits until all its children are gone.
pub(crate) async fn delete_system(namespace: &TestNamespace) {
    let params = DeleteParams::default();
    namespace.systems().delete("acme", &params).await.unwrap();
    eventually("all children are deleted", async || {
        state(namespace).await.is_empty().then_some(())
    })
    .await;
}

/// Waits until the state of the namespace, after `view`, equals `expected`. Panics with the
/// differences after the timeout.
pub(crate) async fn wait_for_state(
    namespace: &TestNamespace,
    expected: &State,
    view: impl Fn(State) -> State,
    context: &str,
) {
    let last = RefCell::new(Vec::new());
    let is_equal = async || {
        let now = view(state(namespace).await);
        *last.borrow_mut() = differences(expected, &now);
        last.borrow().is_empty().then_some(())
    };
    if poll(is_equal).await.is_none() {
        panic!("{context}: {:#?}", last.borrow());
    }
}

/// One line for each difference between two states.
pub(crate) fn differences(expected: &State, found: &State) -> Vec<String> {
    let mut differences = Vec::new();
    for key in expected
        .keys()
        .chain(found.keys().filter(|key| !expected.contains_key(*key)))
    {
        match (expected.get(key), found.get(key)) {
            (Some(expected), Some(found)) => compare(key, expected, found, &mut differences),
            (Some(_), None) => differences.push(format!("{key} is missing")),
            (None, _) => differences.push(format!("{key} is unexpected")),
        }
    }
    differences
}

fn compare(path: &str, expected: &Value, found: &Value, differences: &mut Vec<String>) {
    match (expected, found) {
        (Value::Object(expected), Value::Object(found)) => {
            for key in expected
                .keys()
                .chain(found.keys().filter(|key| !expected.contains_key(*key)))
            {
                let at = |map: &Map<String, Value>| map.get(key).cloned().unwrap_or_default();
                compare(
                    &format!("{path}.{key}"),
                    &at(expected),
                    &at(found),
                    differences,
                );
            }
        }
        (Value::Array(expected), Value::Array(found)) if expected.len() == found.len() => {
            for (index, (expected, found)) in expected.iter().zip(found).enumerate() {
                compare(&format!("{path}[{index}]"), expected, found, differences);
            }
        }
        _ if expected == found => {}
        _ => differences.push(format!("{path} is {found}, not {expected}")),
    }
}
