//! The RBAC rules of the operator in the tests, `control_plane/rights.yaml`, and the rights that
//! rules grant.

use serde_json::Value;
use std::collections::BTreeSet;

pub(crate) const RIGHTS: &str = include_str!("../rights.yaml");

/// API group, resource with subresource, and verb.
pub(crate) type Right = (String, String, String);

/// The rights that `rules` grant, which have the form of the `rules` of a Role.
pub(crate) fn granted_rights(rules: &Value) -> BTreeSet<Right> {
    let texts = |value: &Value| -> Vec<String> {
        let list = value.as_array().unwrap().iter();
        list.map(|text| text.as_str().unwrap().to_owned()).collect()
    };
    let mut rights = BTreeSet::new();
    for rule in rules.as_array().unwrap() {
        for group in texts(&rule["apiGroups"]) {
            for resource in texts(&rule["resources"]) {
                for verb in texts(&rule["verbs"]) {
                    rights.insert((group.clone(), resource.clone(), verb));
                }
            }
        }
    }
    rights
}
