//! Finds out what applying a system would change, without changing it.

use super::child::DesiredChild;
use super::prune::superfluous;
use crate::build::{MANAGER, build};
use crate::kinds::Kind;
use crate::observe::child_state::ChildId;
use crate::observe::migration;
use crate::observe::optional::{Discovery, list_children};
use crate::validate::System;
use k8s_openapi::jiff::Timestamp;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::{Api, Client};
use std::collections::BTreeSet;
use strum::IntoEnumIterator;

/// What applying a system would change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// Whether a migration of the database runs first.
    pub migrates: bool,
    /// Deployments whose pods are replaced.
    pub restarts: Vec<ChildId>,
    pub creates: Vec<ChildId>,
    /// Children that change without replacing pods.
    pub changes: Vec<ChildId>,
    pub deletes: Vec<ChildId>,
}

impl Preview {
    /// A line for each sort of change. Empty if nothing changes.
    pub fn lines(&self) -> Vec<String> {
        let Self {
            migrates,
            restarts,
            creates,
            changes,
            deletes,
        } = self;
        let migration = migrates.then(|| "migrates the database".to_owned());
        let changes = [
            ("restarts the pods of", restarts),
            ("creates", creates),
            ("changes", changes),
            ("deletes", deletes),
        ];
        let name = |child: &ChildId| format!("{} {}", child.kind.name(), child.name);
        let changes = changes
            .into_iter()
            .filter(|(_, children)| !children.is_empty())
            .map(|(verb, children)| {
                let names: Vec<_> = children.iter().map(name).collect();
                format!("{verb} {}", names.join(", "))
            });
        migration.into_iter().chain(changes).collect()
    }
}

/// Compares the children that an existing system would get with those that it has.
pub async fn preview(
    client: &Client,
    system: &System,
    now: Timestamp,
) -> Result<Preview, kube::Error> {
    let objects = build(system);
    let uid = system.uid.as_deref().unwrap_or_default();
    let installed = Discovery::default().installed_kinds(client, now).await?;
    let is_known = |kind: &Kind| !Kind::OPTIONAL.contains(kind) || installed.contains(kind);
    let mut kinds: BTreeSet<_> = Kind::iter().filter(is_known).collect();
    // The only Jobs are migrations.
    kinds.remove(&Kind::Job);
    let (namespace, name) = (&system.namespace, &system.name);
    let children = list_children(client, &mut kinds, namespace, name, uid).await?;
    let jobs = migration::list_jobs(client, namespace, name, uid).await?;

    let is_hibernating = system.spec.is_hibernating();
    let mut preview = Preview {
        migrates: !is_hibernating && migration::is_due(&jobs, &objects.migration, now),
        ..Preview::default()
    };
    let (mut desired_children, mut missing_kinds) = (BTreeSet::new(), BTreeSet::new());
    for document in objects.documents() {
        let desired = DesiredChild::new(&document);
        let id = desired.id.clone();
        desired_children.insert(id.clone());
        match children.get(&id) {
            _ if id.kind == Kind::Job => {}
            // Deployments change when the system wakes.
            _ if id.kind == Kind::Deployment && is_hibernating => {}
            _ if !kinds.contains(&id.kind) => {
                missing_kinds.insert(id.kind);
            }
            None => preview.creates.push(id),
            Some(current) if desired.is_last_applied(current) => {}
            Some(_) => {
                if replaces_pods(client, namespace, &desired).await? {
                    preview.restarts.push(id)
                } else {
                    preview.changes.push(id)
                }
            }
        }
    }
    preview.deletes = superfluous(&children, &desired_children, &missing_kinds);
    Ok(preview)
}

/// Whether applying this child would change the pods of a Deployment. The API server calculates the
/// result and does not store it.
async fn replaces_pods(
    client: &Client,
    namespace: &str,
    desired: &DesiredChild,
) -> Result<bool, kube::Error> {
    let ChildId { kind, name } = &desired.id;
    if *kind != Kind::Deployment {
        return Ok(false);
    }
    let deployments: Api<DynamicObject> =
        Api::namespaced_with(client.clone(), namespace, &kind.resource());
    let before = deployments.get(name).await?;
    let params = PatchParams::apply(MANAGER).force().dry_run();
    let patch = Patch::Apply(&desired.document);
    let after = deployments.patch(name, &params, &patch).await?;
    let template = |deployment: &DynamicObject| deployment.data["spec"]["template"].clone();
    Ok(template(&before) != template(&after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sort_of_change_has_a_line() {
        let child = |kind: Kind, name: &str| ChildId {
            kind,
            name: name.to_owned(),
        };
        let preview = Preview {
            migrates: true,
            restarts: vec![
                child(Kind::Deployment, "acme-worker-chats"),
                child(Kind::Deployment, "acme-api"),
            ],
            deletes: vec![child(Kind::Ingress, "acme-api")],
            ..Preview::default()
        };
        let expected = [
            "migrates the database",
            "restarts the pods of Deployment acme-worker-chats, Deployment acme-api",
            "deletes Ingress acme-api",
        ];
        assert_eq!(preview.lines(), expected);
        assert_eq!(Preview::default().lines(), [""; 0]);
    }
}
