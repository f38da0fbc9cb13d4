//! Finds out which optional kinds are installed in the cluster, and lists the children of these
//! kinds. Each complete reconcile lists them again, because these kinds are not watched.

use super::child_state::{self, ChildId, ChildState, ChildStates, Facts};
use crate::build::system_objects_selector;
use crate::kinds::Kind;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::{DynamicObject, ListParams};
use kube::{Api, Client};
use std::collections::BTreeSet;
use tokio::sync::Mutex;

/// How long the result of a discovery is cached. Installing or removing a kind is noticed after
/// this time.
const CACHE_TIME: SignedDuration = SignedDuration::from_secs(60);

/// The cached set of optional kinds that are installed in the cluster.
#[derive(Default)]
pub struct Discovery(Mutex<Option<(Timestamp, BTreeSet<Kind>)>>);

impl Discovery {
    pub async fn installed_kinds(
        &self,
        client: &Client,
        now: Timestamp,
    ) -> Result<BTreeSet<Kind>, kube::Error> {
        let mut cache = self.0.lock().await;
        if let Some((read_at, kinds)) = &*cache
            && now.duration_since(*read_at) < CACHE_TIME
        {
            return Ok(kinds.clone());
        }
        let mut kinds = BTreeSet::new();
        for kind in Kind::OPTIONAL {
            if is_installed(client, kind).await? {
                kinds.insert(kind);
            }
        }
        *cache = Some((now, kinds.clone()));
        Ok(kinds)
    }
}

async fn is_installed(client: &Client, kind: Kind) -> Result<bool, kube::Error> {
    match client.list_api_group_resources(&kind.api_version()).await {
        Ok(list) => Ok(list
            .resources
            .iter()
            .any(|resource| resource.kind == kind.name())),
        // The API server answers 404 in plain text for an API group that is not installed. `kube`
        // turns this into a `Status`, too.
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        Err(error) => Err(error),
    }
}

/// Lists the children of these kinds that the ChatSystem with this name and uid owns. Kinds that
/// the cluster does not know are removed from `kinds`: they may have been uninstalled since the
/// last discovery.
pub async fn list_children(
    client: &Client,
    kinds: &mut BTreeSet<Kind>,
    namespace: &str,
    name: &str,
    uid: &str,
) -> Result<ChildStates, kube::Error> {
    let params = ListParams::default().labels(&system_objects_selector(name));
    let mut children = ChildStates::new();
    for kind in kinds.clone() {
        let api: Api<DynamicObject> =
            Api::namespaced_with(client.clone(), namespace, &kind.resource());
        let objects = match api.list_metadata(&params).await {
            Err(kube::Error::Api(status)) if status.code == 404 => {
                kinds.remove(&kind);
                continue;
            }
            objects => objects?,
        };
        for object in objects {
            let meta = object.metadata;
            if child_state::owner(&meta).is_some_and(|owner| owner.uid == uid) {
                let name = meta.name.clone().unwrap_or_default();
                children.insert(ChildId { kind, name }, ChildState::new(&meta, Facts::None));
            }
        }
    }
    Ok(children)
}
