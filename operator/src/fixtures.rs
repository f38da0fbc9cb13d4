//! Resources and children for unit tests.

use crate::crd::ChatSystem;
use crate::kinds::Kind;
use crate::manifest;
use crate::observe::child_state::{ChildId, ChildState, Facts};
use crate::validate::{Observed, Secrets, System, validate};

pub(crate) fn ten_lines() -> ChatSystem {
    let sample = include_str!("../../examples/ten-lines.yaml");
    manifest::read(sample).unwrap().remove(0)
}

/// The system of a resource whose Secrets were not read.
pub(crate) fn validated(resource: &ChatSystem) -> System {
    let observed = Observed {
        secrets: Secrets::NotRead,
        config_maps: [].into(),
        operator_namespace: "chat-operator".to_owned(),
    };
    validate(resource, &observed).unwrap()
}

pub(crate) fn child(kind: Kind, name: &str, facts: Facts) -> (ChildId, ChildState) {
    let name = name.to_owned();
    (ChildId { kind, name }, state(facts))
}

pub(crate) fn state(facts: Facts) -> ChildState {
    ChildState {
        resource_version: String::new(),
        managed_fields_hash: None,
        applied_hash: None,
        checksum: None,
        facts,
    }
}
