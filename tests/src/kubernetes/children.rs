//! The child objects of a `ChatSystem`: the existing ones, and those that the operator would create from scratch.
//! To make both comparable, fields that differ each time an object is created are removed.

use super::{System, parse_json, run};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

const KINDS: &str = "serviceaccounts,configmaps,networkpolicies,services,poddisruptionbudgets,jobs,deployments,\
                     horizontalpodautoscalers,cronjobs,ingresses";

/// Identities, times, checksums of Secrets, field managers and status. The number of replicas differs
/// too, because within its bounds it depends on earlier load.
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

/// Migrations are compared by their specification, not by name, because earlier ones may still exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Children {
    /// All objects except migrations, by kind and name.
    pub others: BTreeMap<String, Value>,
    pub migrations: Vec<Value>,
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

    /// These objects, in YAML, with the defaults of the API server. The flags are those of `kubectl apply`, which does
    /// not store the objects.
    pub fn completed(objects: &str, flags: &[&str]) -> Self {
        let apply =
            "apply --server-side --dry-run=server --force-conflicts --filename=- --output=json";
        let mut kubectl = Command::new("kubectl");
        let completed = run(kubectl.args(apply.split(' ')).args(flags), objects);
        let completed = completed.unwrap_or_else(|error| panic!("{error}\n{objects}"));
        // kubectl prints a list, or the object if there is only one.
        let mut completed = parse_json(&completed);
        match completed["items"].take() {
            Value::Array(objects) => Self::of(objects),
            _ => Self::of([completed]),
        }
    }

    /// The same objects without these fields.
    pub fn without(mut self, fields: &[&str]) -> Self {
        let objects = self.others.values_mut().chain(&mut self.migrations);
        objects.for_each(|object| strip(object, fields));
        self
    }

    /// Every difference from the expected objects, one line each. More than three migrations are a difference
    /// too, because the operator keeps three at most.
    pub fn differences(&self, expected: &Self) -> Vec<String> {
        let (expected_leaves, leaves) = (leaves_of(&expected.others), leaves_of(&self.others));
        let paths: BTreeSet<_> = expected_leaves.keys().chain(leaves.keys()).collect();
        let differs = |path: &&&String| expected_leaves.get(**path) != leaves.get(**path);
        let describe = |path: &String| {
            let (actual, expected) = (leaves.get(path), expected_leaves.get(path));
            format!("{path} is {actual:?}, not {expected:?}")
        };
        let mut differences: Vec<_> = paths
            .iter()
            .filter(differs)
            .map(|path| describe(path))
            .collect();
        if !expected
            .migrations
            .iter()
            .all(|job| self.migrations.contains(job))
        {
            differences.push(format!(
                "there is no migration {:?}, only {:?}",
                expected.migrations, self.migrations
            ));
        }
        if self.migrations.len() > 3 {
            differences.push(format!("there are {} migrations", self.migrations.len()));
        }
        differences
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

fn leaves_of(objects: &BTreeMap<String, Value>) -> BTreeMap<String, Value> {
    let mut leaves = BTreeMap::new();
    for (name, object) in objects {
        collect_leaves(name, object, &mut leaves);
    }
    leaves
}

fn collect_leaves(path: &str, value: &Value, leaves: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                collect_leaves(&format!("{path}.{key}"), value, leaves);
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                collect_leaves(&format!("{path}[{index}]"), value, leaves);
            }
        }
        leaf => {
            leaves.insert(path.to_owned(), leaf.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(port: u16, uid: &str) -> Value {
        json!({
            "kind": "Service",
            "metadata": { "name": "acme-api", "uid": uid, "annotations": { "chatsystem.io/applied-hash": uid } },
            "spec": { "ports": [{ "port": port }], "clusterIP": uid },
            "status": {},
        })
    }

    fn migration(image: &str) -> Value {
        json!({ "kind": "Job", "metadata": { "name": image }, "spec": { "image": image } })
    }

    #[test]
    fn equal_objects_that_were_created_twice_have_no_differences() {
        let actual = Children::of([service(80, "a"), migration("old"), migration("new")]);
        let expected = Children::of([service(80, "b"), migration("new")]);
        assert_eq!(actual.differences(&expected), Vec::<String>::new());
    }

    #[test]
    fn changed_superfluous_and_missing_objects_are_reported() {
        let actual = Children::of([
            service(81, "a"),
            json!({ "kind": "ConfigMap", "metadata": { "name": "old" } }),
        ]);
        let expected = Children::of([service(80, "a"), migration("new")]);
        let differences = actual.differences(&expected).join("\n");
        for part in [
            "Service acme-api.spec.ports[0].port",
            "ConfigMap old",
            "migration",
        ] {
            assert!(differences.contains(part), "{differences}");
        }
    }
}
