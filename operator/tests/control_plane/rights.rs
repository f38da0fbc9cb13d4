//! Every right that the chart grants must be needed. All other tests find missing rights: they fail
//! if the API server forbids any request of the operator.

pub(crate) mod granted;

use crate::control_plane::required_env;
use crate::namespace::complete_lines;
use granted::{RIGHTS, Right, granted_rights};
use serde_json::Value;
use std::collections::BTreeSet;

/// The rights that no request in the audit log shows: the API server checks them when an owner
/// reference is written.
const NOT_LOGGED: [(&str, &str, &str); 2] = [
    ("chatsystem.io", "chatsystems/finalizers", "update"),
    ("", "secrets", "delete"),
];

/// The rights that the operator needed for the request in this entry of the audit log. An apply
/// that creates an object needs `create` as well as `patch`.
fn used_rights(entry: &Value) -> Vec<Right> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (object, code) = (&entry["objectRef"], &entry["responseStatus"]["code"]);
    if entry["user"]["username"] != "operator" || code == 403 {
        return Vec::new();
    }
    let parts = [text(&object["resource"]), text(&object["subresource"])];
    let resource = parts.join("/").trim_end_matches('/').to_owned();
    let verb = text(&entry["verb"]);
    let creates = verb == "patch" && code == 201;
    let created = creates.then(|| "create".to_owned());
    let verbs = created.into_iter().chain([verb]);
    verbs
        .map(|verb| (text(&object["apiGroup"]), resource.clone(), verb))
        .collect()
}

#[test]
#[ignore = "it reads the audit log of the other tests: `make test-control-plane`"]
fn every_right_was_used() {
    let log = std::fs::File::open(required_env("CONTROL_PLANE_AUDIT")).unwrap();
    let entries = complete_lines(log).map(|line| serde_json::from_str(&line).unwrap());
    let used: BTreeSet<_> = entries
        .flat_map(|entry: Value| used_rights(&entry))
        .collect();
    let rules: Value = serde_saphyr::from_str(RIGHTS).unwrap();
    let mut unused = granted_rights(&rules);
    for (group, resource, verb) in NOT_LOGGED {
        let not_logged = (group.to_owned(), resource.to_owned(), verb.to_owned());
        assert!(unused.remove(&not_logged));
    }
    unused.retain(|right| !used.contains(right));
    assert!(unused.is_empty(), "granted but not needed: {unused:#?}");
}
