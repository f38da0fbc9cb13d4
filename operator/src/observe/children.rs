//! An index of the children of all systems, kept up to date by watches. After a relevant change,
//! the system that owns the child is reconciled.
//!
//! The index is grouped by owner, so that finding the children of one system does not depend on the
//! number of systems. It may lag behind the cluster, which does no harm: an object is read again
//! before it is deleted, and a needless apply changes nothing.

use super::child_state::{self, ChildId, ChildState, ChildStates, Facts};
use super::{Guarded, watched_api};
use crate::build::all_objects_selector;
use crate::kinds::Kind;
use crate::metrics;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::{NamespaceResourceScope, PartialObjectMeta};
use kube::runtime::WatchStreamExt;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Client, Resource, ResourceExt};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Debug;
use std::sync::Arc;
use strum::IntoEnumIterator;

/// The page size of the initial lists. It is small because a whole Deployment takes a hundred times
/// the memory of what is kept of it.
const PAGE: u32 = 100;

/// The index. Cheap to clone.
#[derive(Clone, Default)]
pub struct Children(Arc<Mutex<Index>>);

#[derive(Default)]
struct Index {
    /// By the uid of the owner.
    systems: HashMap<String, OwnedChildren>,
    /// The owner of each object.
    owners: HashMap<(Kind, ObjectName), Arc<Owner>>,
    /// The kinds whose initial list has been read.
    read: BTreeSet<Kind>,
    /// The number of relevant changes so far.
    changes: u64,
}

type ObjectName = (String, String);

/// The children of a system.
struct OwnedChildren {
    owner: Arc<Owner>,
    children: ChildStates,
    /// The number of the last relevant change.
    last_change: u64,
}

struct Owner {
    uid: String,
    name: String,
}

impl Children {
    /// The children of the system with this uid, as last seen by the watches.
    pub fn of(&self, uid: &str) -> ChildStates {
        let index = self.0.lock();
        let system = index.systems.get(uid);
        system.map_or_else(BTreeMap::new, |system| system.children.clone())
    }

    /// The number of systems that have children.
    pub fn systems(&self) -> usize {
        self.0.lock().systems.len()
    }

    /// A number that changes with the relevant state of the children of the system with this uid.
    pub fn last_change(&self, uid: &str) -> u64 {
        let index = self.0.lock();
        index
            .systems
            .get(uid)
            .map_or(0, |system| system.last_change)
    }

    /// The kinds whose initial list has not been read yet.
    pub fn unread(&self) -> Vec<Kind> {
        let index = self.0.lock();
        let is_unread = |kind: &Kind| !Kind::OPTIONAL.contains(kind) && !index.read.contains(kind);
        Kind::iter().filter(is_unread).collect()
    }

    /// Watches every kind that is not optional, in one namespace or in all of them. The streams
    /// return the systems that have to be reconciled, and never end.
    pub fn watch(
        &self,
        client: &Client,
        namespace: Option<&str>,
    ) -> Vec<BoxStream<'static, ObjectRef<Guarded>>> {
        let watcher = ChildWatcher {
            children: self,
            client,
            namespace,
        };
        vec![
            watcher.watch::<Deployment>(Kind::Deployment, child_state::deployment_facts),
            watcher.watch::<Job>(Kind::Job, child_state::job_facts),
            watcher.watch::<CronJob>(Kind::CronJob, child_state::cron_job_facts),
            watcher.watch::<Ingress>(Kind::Ingress, child_state::ingress_facts),
            watcher.watch_metadata::<ServiceAccount>(Kind::ServiceAccount),
            watcher.watch_metadata::<ConfigMap>(Kind::ConfigMap),
            watcher.watch_metadata::<NetworkPolicy>(Kind::NetworkPolicy),
            watcher.watch_metadata::<Service>(Kind::Service),
            watcher.watch_metadata::<PodDisruptionBudget>(Kind::PodDisruptionBudget),
            watcher.watch_metadata::<HorizontalPodAutoscaler>(Kind::HorizontalPodAutoscaler),
        ]
    }
}

struct ChildWatcher<'a> {
    children: &'a Children,
    client: &'a Client,
    namespace: Option<&'a str>,
}

impl ChildWatcher<'_> {
    /// Watches only the metadata of a kind.
    fn watch_metadata<K>(&self, kind: Kind) -> BoxStream<'static, ObjectRef<Guarded>>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + Send
            + Sync
            + 'static,
    {
        self.watch::<PartialObjectMeta<K>>(kind, |_| Facts::None)
    }

    fn watch<K>(&self, kind: Kind, facts: fn(&K) -> Facts) -> BoxStream<'static, ObjectRef<Guarded>>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned
            + Send
            + Sync
            + 'static,
    {
        let config = watcher::Config::default()
            .labels(&all_objects_selector())
            .page_size(PAGE);
        let api = watched_api::<K>(self.client, self.namespace);
        let (children, mut listed) = (self.children.clone(), BTreeSet::new());
        let changed_systems = move |event: watcher::Result<Event<K>>| match event {
            Ok(event) => children.update(kind, event, facts, &mut listed),
            Err(error) => {
                metrics::count_watch_error(&error);
                tracing::warn!(kind = kind.name(), %error, "cannot watch; trying again");
                Vec::new()
            }
        };
        let events = watcher(api, config).default_backoff();
        events.map(changed_systems).flat_map(stream::iter).boxed()
    }
}

impl Children {
    /// Applies a watch event to the index. Returns the systems that have to be reconciled.
    fn update<K: Resource<DynamicType = ()>>(
        &self,
        kind: Kind,
        event: Event<K>,
        facts: fn(&K) -> Facts,
        listed: &mut BTreeSet<ObjectName>,
    ) -> Vec<ObjectRef<Guarded>> {
        let mut index = self.0.lock();
        match event {
            Event::Init => {
                listed.clear();
                Vec::new()
            }
            Event::InitApply(object) => {
                listed.insert(object_name(&object));
                index.insert(kind, &object, facts)
            }
            Event::Apply(object) => index.insert(kind, &object, facts),
            Event::Delete(object) => index
                .remove(kind, &object_name(&object))
                .into_iter()
                .collect(),
            Event::InitDone => {
                let indexed = index.owners.keys();
                let deleted: Vec<_> = indexed
                    .filter(|(of, name)| *of == kind && !listed.contains(name))
                    .map(|(_, name)| name.clone())
                    .collect();
                listed.clear();
                let owners = deleted.iter().filter_map(|name| index.remove(kind, name));
                let owners = owners.collect();
                index.read.insert(kind);
                owners
            }
        }
    }
}

impl Index {
    /// Adds or updates an object. Returns its owner if the change is relevant, and its previous
    /// owner if that was another one.
    fn insert<K: Resource<DynamicType = ()>>(
        &mut self,
        kind: Kind,
        object: &K,
        facts: fn(&K) -> Facts,
    ) -> Vec<ObjectRef<Guarded>> {
        let (namespace, name) = object_name(object);
        let Some(owner) = child_state::owner(object.meta()) else {
            return self.remove(kind, &(namespace, name)).into_iter().collect();
        };
        let key = (kind, (namespace.clone(), name.clone()));
        let mut changed_systems = Vec::new();
        if self
            .owners
            .get(&key)
            .is_some_and(|before| before.uid != owner.uid)
        {
            changed_systems.extend(self.remove(kind, &key.1));
        }
        let state = ChildState::new(object.meta(), facts(object));
        let new_system = || OwnedChildren {
            owner: Arc::new(Owner {
                uid: owner.uid.clone(),
                name: owner.name.clone(),
            }),
            children: BTreeMap::new(),
            last_change: 0,
        };
        let system = self
            .systems
            .entry(owner.uid.clone())
            .or_insert_with(new_system);
        let child = ChildId { kind, name };
        let before = system.children.insert(child, state.clone());
        if before.is_none_or(|before| state.needs_reconcile(&before)) {
            self.changes += 1;
            system.last_change = self.changes;
            changed_systems.push(reference(&namespace, &system.owner));
        }
        self.owners.insert(key, system.owner.clone());
        changed_systems
    }

    fn remove(&mut self, kind: Kind, name: &ObjectName) -> Option<ObjectRef<Guarded>> {
        let owner = self.owners.remove(&(kind, name.clone()))?;
        let child = ChildId {
            kind,
            name: name.1.clone(),
        };
        if let Some(system) = self.systems.get_mut(&owner.uid) {
            system.children.remove(&child);
            self.changes += 1;
            system.last_change = self.changes;
            if system.children.is_empty() {
                self.systems.remove(&owner.uid);
            }
        }
        Some(reference(&name.0, &owner))
    }
}

fn reference(namespace: &str, owner: &Owner) -> ObjectRef<Guarded> {
    ObjectRef::new(&owner.name).within(namespace)
}

fn object_name<K: Resource<DynamicType = ()>>(object: &K) -> ObjectName {
    (object.namespace().unwrap_or_default(), object.name_any())
}
