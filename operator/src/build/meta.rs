//! Names, labels, annotations and owner references of the children.

use crate::crd::{ChatSystem, ChatSystemSpec};
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta, OwnerReference};
use kube::Resource;
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The label that marks the objects of this operator.
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of the label `MANAGED_BY`, and the field manager of server-side apply.
pub const MANAGER: &str = "chat-operator";
/// The annotation of pod templates that changes with the Secrets that the pods read, and so causes
/// a rollout. The migration Job has one that changes if it has to run again. `chat-operator render`
/// leaves it out, because it does not read Secrets: `kubectl diff` then ignores it.
pub const CHECKSUM: &str = "chatsystem.io/checksum";
/// The annotation of pod templates that changes with the settings, and so causes a rollout.
pub const SETTINGS_CHECKSUM: &str = "chatsystem.io/settings-checksum";
/// The annotation with the checksum of the document that was applied last, perhaps by another
/// operator. It is not part of a pod template, so it does not cause a rollout.
pub const APPLIED_HASH: &str = "chatsystem.io/applied-hash";

pub(super) const NAME: &str = "app.kubernetes.io/name";
const INSTANCE: &str = "app.kubernetes.io/instance";
pub const COMPONENT: &str = "app.kubernetes.io/component";

/// Metadata of a child that belongs to the whole system.
pub(super) fn of_system(system: &System, name: String) -> ObjectMeta {
    meta(system, name, labels(system, None))
}

/// Metadata of a child that belongs to one component.
pub(super) fn of_component(system: &System, component: Component) -> ObjectMeta {
    of_component_named(system, component, component.object_name(&system.name))
}

/// Like `of_component`, but with the given name.
pub(super) fn of_component_named(
    system: &System,
    component: Component,
    name: String,
) -> ObjectMeta {
    meta(system, name, labels(system, Some(component)))
}

fn meta(system: &System, name: String, labels: BTreeMap<String, String>) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: Some(system.namespace.clone()),
        owner_references: owner(system).map(|owner| vec![owner]),
        ..common(&system.spec, labels)
    }
}

/// Metadata of the template of a pod or a Job.
pub(super) fn of_template(system: &System, component: Component) -> ObjectMeta {
    common(&system.spec, labels(system, Some(component)))
}

/// Metadata with these labels, and the labels and annotations that the specification gives to every
/// object.
pub(crate) fn common(spec: &ChatSystemSpec, labels: BTreeMap<String, String>) -> ObjectMeta {
    let mut metadata = ObjectMeta::default();
    extend(&mut metadata.labels, &spec.common_labels);
    extend(&mut metadata.labels, &labels);
    extend(&mut metadata.annotations, &spec.common_annotations);
    metadata
}

/// Adds labels or annotations, which replace those with the same keys.
pub(super) fn extend(map: &mut Option<BTreeMap<String, String>>, added: &BTreeMap<String, String>) {
    if !added.is_empty() {
        map.get_or_insert_default().extend(added.clone());
    }
}

fn owner(system: &System) -> Option<OwnerReference> {
    Some(OwnerReference {
        api_version: ChatSystem::api_version(&()).into_owned(),
        kind: ChatSystem::kind(&()).into_owned(),
        name: system.name.clone(),
        uid: system.uid.clone()?,
        controller: Some(true),
        block_owner_deletion: Some(true),
    })
}

/// The operator's own labels of an object.
pub(super) fn labels(system: &System, component: Option<Component>) -> BTreeMap<String, String> {
    let mut labels = selector_labels(&system.name, component);
    labels.insert(MANAGED_BY.to_owned(), MANAGER.to_owned());
    labels
}

/// The labels that select the pods of a system or of one of its components.
fn selector_labels(system: &str, component: Option<Component>) -> BTreeMap<String, String> {
    let component = component.map(|component| (COMPONENT.to_owned(), component.name()));
    system_labels(system)
        .map(|(label, value)| (label.to_owned(), value.to_owned()))
        .into_iter()
        .chain(component)
        .collect()
}

/// The labels that every child of the system with this name has, including children created by the
/// chart `chat-system`.
pub fn system_labels(name: &str) -> [(&str, &str); 2] {
    [(NAME, "chatsystem"), (INSTANCE, name)]
}

/// Selects the pods of one component or of the whole system. The labels must never change, because
/// the selector of a Deployment is immutable.
pub(super) fn pod_selector(system: &System, component: Option<Component>) -> LabelSelector {
    LabelSelector {
        match_labels: Some(selector_labels(&system.name, component)),
        match_expressions: None,
    }
}

/// Selects the pods of a component, in the format of `kubectl get pods -l`.
pub fn selector(system: &str, component: Component) -> String {
    let labels = selector_labels(system, Some(component));
    let parts: Vec<_> = labels
        .into_iter()
        .map(|(label, value)| format!("{label}={value}"))
        .collect();
    parts.join(",")
}

/// Selects the objects that the operator created for any system, in the format of `kubectl get -l`.
pub fn all_objects_selector() -> String {
    format!("{MANAGED_BY}={MANAGER}")
}

/// Selects the objects that the operator created for the system of this name.
pub fn system_objects_selector(system: &str) -> String {
    format!("{},{INSTANCE}={system}", all_objects_selector())
}

/// Eight hexadecimal digits that change with the value.
pub(crate) fn checksum(value: &impl Serialize) -> String {
    let text = serde_json::to_vec(value).expect("the value has a JSON form");
    let digest = Sha256::digest(&text);
    digest[..4]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
