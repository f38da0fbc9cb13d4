//! The Secrets and ConfigMaps that users give to pods through Kubernetes' own fields: variables,
//! further containers and volumes. Programs read them only when they start, so a change has to
//! replace the pods.

use super::{InvalidField, Observed, Reason, Secrets};
use crate::crd::ChatSystemSpec;
use crate::names::Component;
use k8s_openapi::api::core::v1::{EnvFromSource, EnvVar, KeyToPath, Volume};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    Secret,
    ConfigMap,
}

/// A reference to a Secret or a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Source {
    kind: SourceKind,
    name: String,
    /// The path of its field.
    field: String,
    /// The keys that the pods read. Empty: all.
    keys: Vec<String>,
    /// Whether pods start without it.
    is_optional: bool,
}

/// The names of the sources of this kind. A name that is missing in its field is left out, because
/// it cannot be read.
pub fn source_names(spec: &ChatSystemSpec, kind: SourceKind) -> BTreeSet<String> {
    let sources = sources(spec).into_iter();
    let named = sources.filter(|source| source.kind == kind && !source.name.is_empty());
    named.map(|source| source.name).collect()
}

/// The sources of all pods, each once.
fn sources(spec: &ChatSystemSpec) -> Vec<Source> {
    let mut all = of_all_pods(spec, &[]);
    for component in Component::WITH_DEPLOYMENT {
        let (field, env) = own_variables(spec, component);
        all.extend(of_variables(&field, env));
    }
    all
}

/// The checksums of the values that the pods of a component read.
pub(super) fn checksums(
    spec: &ChatSystemSpec,
    component: Component,
    observed: &Observed,
) -> Vec<BTreeMap<String, String>> {
    let (field, env) = own_variables(spec, component);
    let mut sources = of_all_pods(spec, env);
    sources.extend(of_variables(&field, env));
    let read = |source: &Source| {
        let mut checksums = source.find(observed).cloned().unwrap_or_default();
        checksums.retain(|key, _| source.keys.is_empty() || source.keys.contains(key));
        checksums
    };
    sources.iter().map(read).collect()
}

/// The sources without which new pods could not start. `own_config_map` does not exist before the
/// first installation.
pub(super) fn missing_sources(
    spec: &ChatSystemSpec,
    own_config_map: &str,
    observed: &Observed,
) -> Vec<InvalidField> {
    if observed.secrets == Secrets::NotRead {
        return Vec::new();
    }
    let is_own =
        |source: &Source| source.kind == SourceKind::ConfigMap && source.name == own_config_map;
    let required = sources(spec)
        .into_iter()
        .filter(|source| !source.is_optional && !is_own(source));
    required
        .filter_map(|source| source.missing(observed))
        .collect()
}

impl Source {
    fn new(kind: SourceKind, field: String, name: &str, optional: Option<bool>) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            field,
            keys: Vec::new(),
            is_optional: optional.unwrap_or_default(),
        }
    }

    fn with_key(mut self, key: &str) -> Self {
        self.keys.push(key.to_owned());
        self
    }

    fn with_items(mut self, items: Option<&[KeyToPath]>) -> Self {
        let items = items.unwrap_or_default().iter();
        self.keys.extend(items.map(|item| item.key.clone()));
        self
    }

    /// The keys of the object, each with the checksum of its value. `None` if it does not exist.
    fn find<'a>(&self, observed: &'a Observed) -> Option<&'a BTreeMap<String, String>> {
        match (self.kind, &observed.secrets) {
            (SourceKind::ConfigMap, _) => observed.config_maps.get(&self.name),
            (SourceKind::Secret, Secrets::Read(secrets)) => {
                Some(&secrets.get(&self.name)?.checksums)
            }
            (SourceKind::Secret, Secrets::NotRead) => None,
        }
    }

    fn missing(&self, observed: &Observed) -> Option<InvalidField> {
        let (kind, not_found, key_missing) = match self.kind {
            SourceKind::Secret => ("Secret", Reason::SecretNotFound, Reason::SecretKeyMissing),
            SourceKind::ConfigMap => (
                "ConfigMap",
                Reason::ConfigMapNotFound,
                Reason::ConfigMapKeyMissing,
            ),
        };
        let (reason, problem) = match self.find(observed) {
            None => (not_found, "does not exist: create it".to_owned()),
            Some(found) => {
                let key = self.keys.iter().find(|key| !found.contains_key(*key))?;
                (key_missing, format!("has no key {key}: add it"))
            }
        };
        Some(InvalidField {
            reason,
            field: self.field.clone(),
            message: format!("the {kind} {} {problem}, or set optional: true", self.name),
        })
    }
}

/// The variables that only this component has, and the path of their field.
fn own_variables(spec: &ChatSystemSpec, component: Component) -> (String, &[EnvVar]) {
    match component {
        Component::Api => ("spec.api.env".to_owned(), &spec.api.env),
        Component::Worker(role) => (
            format!("spec.workers.{}.env", role.name()),
            &spec.workers.role(role).env,
        ),
        Component::Migrate | Component::Reconcile | Component::Audit => (String::new(), &[]),
    }
}

/// The sources in `spec.podTemplate`, except those of variables that are overridden.
fn of_all_pods(spec: &ChatSystemSpec, overriding: &[EnvVar]) -> Vec<Source> {
    let template = &spec.pod_template;
    let mut sources = Vec::new();
    for (index, env) in template.env.iter().enumerate() {
        if overriding.iter().all(|other| other.name != env.name) {
            sources.extend(of_variable(&format!("spec.podTemplate.env[{index}]"), env));
        }
    }
    for (index, container) in template.init_containers.iter().enumerate() {
        let field = format!("spec.podTemplate.initContainers[{index}]");
        let env = container.env.as_deref().unwrap_or_default();
        sources.extend(of_variables(&format!("{field}.env"), env));
        for (index, from) in container.env_from.iter().flatten().enumerate() {
            sources.extend(of_env_from(&format!("{field}.envFrom[{index}]"), from));
        }
    }
    for (index, volume) in template.volumes.iter().enumerate() {
        sources.extend(of_volume(
            &format!("spec.podTemplate.volumes[{index}]"),
            volume,
        ));
    }
    sources
}

fn of_variables(field: &str, variables: &[EnvVar]) -> Vec<Source> {
    let source = |(index, env)| of_variable(&format!("{field}[{index}]"), env);
    variables.iter().enumerate().filter_map(source).collect()
}

fn of_variable(field: &str, env: &EnvVar) -> Option<Source> {
    let from = env.value_from.as_ref()?;
    if let Some(secret) = &from.secret_key_ref {
        let field = format!("{field}.valueFrom.secretKeyRef");
        return Some(
            Source::new(SourceKind::Secret, field, &secret.name, secret.optional)
                .with_key(&secret.key),
        );
    }
    let map = from.config_map_key_ref.as_ref()?;
    let field = format!("{field}.valueFrom.configMapKeyRef");
    Some(Source::new(SourceKind::ConfigMap, field, &map.name, map.optional).with_key(&map.key))
}

fn of_env_from(field: &str, from: &EnvFromSource) -> Option<Source> {
    if let Some(secret) = &from.secret_ref {
        let field = format!("{field}.secretRef");
        return Some(Source::new(
            SourceKind::Secret,
            field,
            &secret.name,
            secret.optional,
        ));
    }
    let map = from.config_map_ref.as_ref()?;
    let field = format!("{field}.configMapRef");
    Some(Source::new(
        SourceKind::ConfigMap,
        field,
        &map.name,
        map.optional,
    ))
}

fn of_volume(field: &str, volume: &Volume) -> Vec<Source> {
    let mut sources = Vec::new();
    if let Some(secret) = &volume.secret {
        let name = secret.secret_name.as_deref().unwrap_or_default();
        let source = Source::new(
            SourceKind::Secret,
            format!("{field}.secret"),
            name,
            secret.optional,
        );
        sources.push(source.with_items(secret.items.as_deref()));
    }
    if let Some(map) = &volume.config_map {
        let source = Source::new(
            SourceKind::ConfigMap,
            format!("{field}.configMap"),
            &map.name,
            map.optional,
        );
        sources.push(source.with_items(map.items.as_deref()));
    }
    let projected = volume.projected.iter().flat_map(|volume| &volume.sources);
    for (index, projection) in projected.flatten().enumerate() {
        let field = format!("{field}.projected.sources[{index}]");
        if let Some(secret) = &projection.secret {
            let source = Source::new(
                SourceKind::Secret,
                format!("{field}.secret"),
                &secret.name,
                secret.optional,
            );
            sources.push(source.with_items(secret.items.as_deref()));
        }
        if let Some(map) = &projection.config_map {
            let source = Source::new(
                SourceKind::ConfigMap,
                format!("{field}.configMap"),
                &map.name,
                map.optional,
            );
            sources.push(source.with_items(map.items.as_deref()));
        }
    }
    sources
}
