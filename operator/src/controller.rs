//! Decides when systems are reconciled: soon after a change, every five seconds to scale the
//! workers, and at least once a minute completely. `application::controller` does this for
//! applications.
//!
//! `kube::runtime::Controller::owns` is not used: it would reconcile a system after every change of
//! its children, even an irrelevant one, and would not keep their state. The watches of `Children`
//! trigger reconciles instead.
//!
//! # Two operators at the same time
//!
//! The operator has one replica, and the old one stops before the new one starts (`Recreate`). Two
//! can still overlap, for example after a forced deletion of the pod. Leader election is not
//! needed, because this does no harm:
//!
//! - Children are written by server-side apply with one field manager, so writing the same document
//!   twice changes nothing. If the other operator wrote an outdated one, `build::APPLIED_HASH`
//!   differs, and the next complete reconcile corrects it.
//! - A child is only deleted with the uid and the resourceVersion that were just read.
//! - The number of pods and the status are replaced with the resourceVersion that was read, so one
//!   of two concurrent writes fails and is decided again. A role may be scaled twice within the
//!   cooldown, but never beyond what its queues need.
//! - An Event can appear twice.

use crate::application;
use crate::apply::slots::RolloutSlots;
use crate::crd::ChatSystem;
use crate::gauges;
use crate::metrics::{self, Outcome};
use crate::observe::Guarded;
use crate::observe::children::Children;
use crate::reconcile::{Context, State, reconcile};
use crate::sample::PERIOD;
use crate::watch::{DEBOUNCE, MAX_CONCURRENT, report_unreadable, version, watch};
use futures::future::{BoxFuture, join, ready};
use futures::stream::select_all;
use futures::{FutureExt, StreamExt};
use kube::runtime::controller::{Action, Config, Error, applier};
use kube::runtime::reflector::{ObjectRef, Store, store};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// The maximum time between two complete reconciles. Changed Secrets are only noticed this way,
/// because the operator may read Secrets by name, but not watch them.
const RESYNC: Duration = Duration::from_secs(60);
/// The shortest and the longest time between two attempts after failures.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

struct Controller {
    context: Context,
    systems: Mutex<HashMap<ObjectRef<Guarded>, ManagedSystem>>,
}

/// What is kept of a system between two reconciles.
#[derive(Default)]
struct ManagedSystem {
    uid: Option<String>,
    state: State,
    /// The versions of the resource and of its children at the last complete reconcile.
    versions: (Option<u64>, u64),
    /// The number of consecutive complete reconciles that failed.
    failures: u32,
    /// When the next complete reconcile is due, even if nothing changes.
    next_resync: Option<Instant>,
}

/// Reports whether a controller has read everything it needs.
pub struct StartupCheck {
    systems: Store<Guarded>,
    children: Children,
}

impl StartupCheck {
    /// What the controller is still waiting for. `None` once it reconciles systems.
    pub fn waits_for(&self) -> Option<String> {
        if self.systems.wait_until_ready().now_or_never().is_none() {
            return Some("cannot read ChatSystems: install crds/chatsystem.yaml".to_owned());
        }
        let unread = self.children.unread();
        let names: Vec<_> = unread.into_iter().map(|kind| kind.name()).collect();
        (!names.is_empty()).then(|| format!("not read yet: {}", names.join(", ")))
    }
}

/// Creates a controller for the systems and applications of one namespace, or of all if `namespace`
/// is `None`. The future runs it: after `stop` is cancelled, it waits for the running reconciles
/// and ends.
pub fn start(
    client: &Client,
    operator_namespace: &str,
    namespace: Option<&str>,
    rollout_slots: &Arc<RolloutSlots>,
    stop: &CancellationToken,
) -> reqwest::Result<(StartupCheck, BoxFuture<'static, ()>)> {
    let (systems, writer) = store();
    let controller = Arc::new(Controller {
        context: Context::new(client, operator_namespace, rollout_slots.clone())?,
        systems: Mutex::default(),
    });
    let children = &controller.context.children;
    let check = StartupCheck {
        systems: systems.clone(),
        children: children.clone(),
    };
    let mut changes = children.watch(client, namespace);
    changes.push(watch(client, namespace, writer));
    let changes = select_all(changes)
        .map(Ok::<_, Infallible>)
        .take_until(stop.clone().cancelled_owned());
    let config = Config::default()
        .debounce(DEBOUNCE)
        .concurrency(MAX_CONCURRENT);
    let reconcile = |system: Arc<Guarded>, controller: Arc<Controller>| {
        async move { Ok::<_, Infallible>(controller.reconcile(&system).await) }.boxed()
    };
    let retry =
        |_: Arc<Guarded>, never: &Infallible, _: Arc<Controller>| -> Action { match *never {} };
    let http = controller.context.http.clone();
    let applications =
        application::controller::start(client, http, namespace, systems.clone(), stop);
    let context = controller.clone();
    let reconciles = applier(reconcile, retry, context, systems, changes, config);
    let running = reconciles.for_each(move |result| {
        if let Err(Error::ObjectNotFound(deleted)) = result {
            controller.forget(&deleted.into_kind_unchecked(()));
        }
        ready(())
    });
    Ok((check, join(running, applications).map(drop).boxed()))
}

impl Controller {
    /// Reconciles a system, unless that is impossible, and returns when to do it again.
    async fn reconcile(&self, resource: &Guarded) -> Action {
        match &resource.0 {
            // Until all children have been read, existing ones would seem to be missing.
            Ok(_) if !self.context.children.unread().is_empty() => Action::requeue(DEBOUNCE),
            Ok(system) if system.metadata.deletion_timestamp.is_some() => Action::requeue(PERIOD),
            Ok(system) => Action::requeue(self.reconcile_system(system).await),
            Err(invalid) => {
                report_unreadable(&self.context.status_writer, resource, invalid).await;
                Action::await_change()
            }
        }
    }

    /// Reconciles a system, completely if something has changed or if this is due. Returns the time
    /// until the next reconcile.
    async fn reconcile_system(&self, resource: &ChatSystem) -> Duration {
        let (namespace, name) = (
            resource.namespace().unwrap_or_default(),
            resource.name_any(),
        );
        let reference = ObjectRef::new(&name).within(&namespace);
        // The state is not in the map meanwhile. That is fine, because a system has only one
        // reconcile at a time.
        let mut system = self.systems.lock().remove(&reference).unwrap_or_default();
        if system.uid != resource.uid() {
            // The system was deleted and created again.
            system = ManagedSystem {
                uid: resource.uid(),
                ..ManagedSystem::default()
            };
        }
        let started = Instant::now();
        let uid = system.uid.as_deref().unwrap_or_default();
        let versions = (version(resource), self.context.children.last_change(uid));
        let is_complete =
            system.versions != versions || system.next_resync.is_none_or(|next| next <= started);
        let result = reconcile(&self.context, resource, &mut system.state, is_complete).await;
        let outcome = result.unwrap_or_else(|error| {
            metrics::count_error(&error);
            tracing::warn!(namespace, name, %error, "cannot reconcile the ChatSystem; trying again");
            Outcome::Failed
        });
        let ended = Instant::now();
        if is_complete {
            metrics::record_reconcile(outcome, (ended - started).as_secs_f64());
            system.versions = versions;
            system.failures = match outcome {
                Outcome::Failed => system.failures + 1,
                _ => 0,
            };
            system.next_resync = Some(ended + resync_delay(outcome, system.failures));
        }
        let next = system.next_resync.unwrap_or(ended);
        self.systems.lock().insert(reference, system);
        next.saturating_duration_since(ended).min(PERIOD)
    }

    /// Drops the state and the metrics of a deleted system.
    fn forget(&self, system: &ObjectRef<Guarded>) {
        self.systems.lock().remove(system);
        let namespace = system.namespace.as_deref().unwrap_or_default();
        gauges::remove_system(namespace, &system.name);
    }
}

/// The time until the next complete reconcile, after this many consecutive failures.
fn resync_delay(outcome: Outcome, failures: u32) -> Duration {
    match outcome {
        Outcome::Done => RESYNC,
        // Often a Secret is missing, which may be created soon.
        Outcome::Refused => PERIOD,
        Outcome::Failed => {
            let doubled = MIN_RETRY_DELAY * 2_u32.saturating_pow(failures.saturating_sub(1).min(8));
            doubled.min(MAX_RETRY_DELAY)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_retry_delay_doubles_up_to_a_minute() {
        let seconds =
            [0, 1, 2, 3, 7, 99].map(|failures| resync_delay(Outcome::Failed, failures).as_secs());
        assert_eq!(seconds, [1, 1, 2, 4, 60, 60]);
    }
}
