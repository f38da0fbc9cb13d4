//! The child objects of a `ChatSystem`, without the fields that differ each time one is created.

use super::System;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

const KINDS: &str = "serviceaccounts,configmaps,networkpolicies,services,poddisruptionbudgets,jobs,deployments,\
                     horizontalpodautoscalers,cronjobs,ingresses";

/// Identities, times, checksums of Secrets, field managers and status. The number of replicas
/// differs too, because within its bounds it depends on earlier load.
const VOLATILE_FIELDS: [&str; 19] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "managedFields",
    "generation",
    "namespace",
    "ownerReferences",
    "status",
    "replicas",
    "chatsystem.io/checksum",
    "chatsystem.io/applied-hash",
    "deployment.kubernetes.io/revision",
    "batch.kubernetes.io/job-tracking",
    "controller-uid",
    "batch.kubernetes.io/controller-uid",
    "job-name",
    "batch.kubernetes.io/job-name",
    "clusterIP",
    "clusterIPs",
];

/// Migrations are compared by their specification, not by name, because earlier ones may still
/// exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Children {
    /// All objects except migrations, by kind and name.
    others: BTreeMap<String, Value>,
    migrations: Vec<Value>,
}

impl Children {
    fn of(objects: impl IntoIterator<Item = Value>) -> Self {
        let mut children = Self::default();
        for mut object in objects {
            let of = |field: &Value| field.as_str().unwrap_or_default().to_owned();
            let (kind, name) = (of(&object["kind"]), of(&object["metadata"]["name"]));
            strip(&mut object, &VOLATILE_FIELDS);
            if kind == "Job" {
                object["metadata"] = json!({});
                children.migrations.push(object);
            } else {
                children.others.insert(format!("{kind} {name}"), object);
            }
        }
        children
    }
}

impl System {
    /// The existing child objects.
    pub fn children(&self) -> Result<Children, String> {
        let items = self.try_list(&[KINDS])?;
        Ok(Children::of(items.into_iter().filter(is_child)))
    }
}

/// Whether the `ChatSystem` itself owns the object, not one of its children.
fn is_child(object: &Value) -> bool {
    object["metadata"]["ownerReferences"][0]["kind"] == "ChatSystem"
}

/// Removes these fields, and objects that become empty.
fn strip(value: &mut Value, fields: &[&str]) {
    match value {
        Value::Object(map) => {
            map.retain(|key, _| !fields.contains(&key.as_str()));
            map.values_mut().for_each(|value| strip(value, fields));
            let empty = |value: &Value| value.as_object().is_some_and(Map::is_empty);
            map.retain(|_, value| !empty(value));
        }
        Value::Array(list) => list.iter_mut().for_each(|value| strip(value, fields)),
        _ => {}
    }
}
