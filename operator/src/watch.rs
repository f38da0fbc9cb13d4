//! What the controllers of systems and of applications share: how they watch their resources.

use crate::metrics;
use crate::observe::watched_api;
use crate::status::{StatusWriter, SystemEvent};
use futures::StreamExt;
use futures::stream::BoxStream;
use kube::core::NamespaceResourceScope;
use kube::core::error_boundary::InvalidObject;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::{self, watcher};
use kube::runtime::{Predicate, PredicateConfig, WatchStreamExt, predicates};
use kube::{Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::time::Duration;

/// Changes of a resource within this time are handled by one reconcile.
pub(crate) const DEBOUNCE: Duration = Duration::from_millis(100);
/// The maximum number of concurrent reconciles. They mostly wait for the API server, RabbitMQ and
/// pods.
pub(crate) const MAX_CONCURRENT: u16 = 50;

/// Keeps the store of a kind up to date. Returns each object that is new or changed, except in its
/// status.
pub(crate) fn watch<K>(
    client: &Client,
    namespace: Option<&str>,
    writer: Writer<K>,
) -> BoxStream<'static, ObjectRef<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static,
{
    let api = watched_api::<K>(client, namespace);
    let changes = watcher(api, watcher::Config::default())
        .default_backoff()
        // Managed fields are large and not needed here.
        .modify(|object| object.meta_mut().managed_fields = None)
        .reflect(writer)
        .applied_objects()
        .predicate_filter(version, PredicateConfig::default());
    let changed_object = async |change: watcher::Result<K>| match change {
        Ok(object) => Some(ObjectRef::from_obj(&object)),
        Err(error) => {
            metrics::count_watch_error(&error);
            tracing::warn!(kind = %K::kind(&()), %error, "cannot watch; trying again");
            None
        }
    };
    changes.filter_map(changed_object).boxed()
}

/// Reports a stored resource that this version of the operator cannot parse.
pub(crate) async fn report_unreadable<K: Resource<DynamicType = ()>>(
    status_writer: &StatusWriter,
    resource: &K,
    invalid: &InvalidObject,
) {
    let (kind, name) = (K::kind(&()), resource.name_any());
    tracing::warn!(%kind, name, %invalid, "cannot parse a resource");
    let event = SystemEvent {
        is_warning: true,
        reason: "Unreadable".to_owned(),
        note: format!("this version of the operator cannot parse the {kind}: {invalid}"),
    };
    status_writer.publish_event(resource, event).await;
}

/// Changes with the specification, the labels and the annotations of a system, but not with its
/// status.
pub(crate) fn version<K: Resource>(system: &K) -> Option<u64> {
    predicates::generation
        .combine(predicates::labels)
        .combine(predicates::annotations)
        .hash_property(system)
}
