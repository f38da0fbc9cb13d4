//! Limits how many systems roll out at the same time after an upgrade of the operator, which may
//! build other pods for the same specification. Changes by users never wait.

use super::child::DesiredChild;
use crate::build::{CHECKSUM, Objects};
use crate::observe::child_state::{ChildStates, Facts};
use crate::observe::children::Children;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use std::collections::HashMap;

/// One of this number of systems rolls out at a time, or one system if there are fewer.
const SYSTEMS_PER_SLOT: usize = 20;
/// A system that has not finished its rollout after this time no longer delays others.
const SLOT_TIME: SignedDuration = SignedDuration::from_mins(10);

/// The systems that may roll out now. All controllers of an operator share them.
#[derive(Default)]
pub struct RolloutSlots {
    /// By uid, and since when.
    taken: Mutex<HashMap<String, Timestamp>>,
    /// The children that each controller watches.
    watched: Mutex<Vec<Children>>,
}

impl RolloutSlots {
    /// Includes the systems of another controller in `systems`.
    pub fn add_controller(&self, children: &Children) {
        self.watched.lock().push(children.clone());
    }

    /// The number of systems of all controllers.
    pub fn systems(&self) -> usize {
        self.watched.lock().iter().map(Children::systems).sum()
    }

    /// Takes a slot for the system with this uid. Returns whether one was free. `systems` is the
    /// number of all systems.
    pub fn acquire(&self, uid: &str, systems: usize, now: Timestamp) -> bool {
        let mut taken = self.taken.lock();
        taken.retain(|_, since| now.duration_since(*since) < SLOT_TIME);
        let is_free = taken.len() < (systems / SYSTEMS_PER_SLOT).max(1);
        if is_free {
            taken.insert(uid.to_owned(), now);
        }
        is_free
    }

    pub fn release(&self, uid: &str) {
        self.taken.lock().remove(uid);
    }
}

/// Whether all Deployments exist with this version, and another document was applied to one of them
/// last.
pub fn has_outdated_deployments(objects: &Objects, children: &ChildStates, version: &str) -> bool {
    let deployments = &objects.deployments;
    let workers = deployments.workers.iter().map(|(_, worker)| worker);
    let mut is_outdated = false;
    for deployment in workers.chain([&deployments.api]) {
        let desired = DesiredChild::new(deployment);
        let Some(current) = children.get(&desired.id) else {
            return false;
        };
        if matches!(&current.facts, Facts::Deployment(facts) if facts.version() != Some(version)) {
            // An upgrade by a user has begun, perhaps before the operator was restarted.
            return false;
        }
        is_outdated |= !desired.is_last_applied(current);
    }
    is_outdated
}

/// Whether pods have been started with other Secrets. A reconcile notices when one changes, but not
/// if that happened before the operator was started. This is also true if a new operator gives more
/// Secrets to the pods.
pub fn has_other_secrets(objects: &Objects, children: &ChildStates) -> bool {
    let deployments = &objects.deployments;
    let workers = deployments.workers.iter().map(|(_, worker)| worker);
    workers.chain([&deployments.api]).any(|deployment| {
        let desired = DesiredChild::new(deployment);
        let current = children.get(&desired.id).map(|child| &child.facts);
        let Some(Facts::Deployment(current)) = current else {
            return false;
        };
        let annotations = &desired.document["spec"]["template"]["metadata"]["annotations"];
        current.checksum.as_deref() != annotations[CHECKSUM].as_str()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::build;
    use crate::fixtures::{ten_lines, validated};
    use crate::kinds::Kind;
    use crate::observe::child_state::{ChildId, DeploymentFacts};
    use std::collections::BTreeMap;

    #[test]
    fn deployments_are_outdated_if_another_document_was_applied_last() {
        let objects = build(&validated(&ten_lines()));
        let mut children = BTreeMap::new();
        for document in objects.documents() {
            let desired = DesiredChild::new(&document);
            let state = desired.applied_state();
            children.insert(desired.id, state);
        }
        let is_outdated =
            |children: &ChildStates| has_outdated_deployments(&objects, children, "0.1.0");
        assert!(!is_outdated(&children));
        let api = ChildId {
            kind: Kind::Deployment,
            name: "acme-api".to_owned(),
        };
        children.get_mut(&api).unwrap().applied_hash = Some("older".to_owned());
        assert!(is_outdated(&children));
        // An upgrade that has begun and a missing Deployment do not wait.
        let mut upgraded = children.clone();
        upgraded.get_mut(&api).unwrap().facts = Facts::Deployment(DeploymentFacts {
            image: "registry:5000/chat-api:0.0.9".to_owned(),
            ..DeploymentFacts::default()
        });
        assert!(!is_outdated(&upgraded));
        children.remove(&api);
        assert!(!is_outdated(&children));
    }

    #[test]
    fn a_twentieth_of_the_systems_and_at_least_one_roll_out_at_a_time() {
        let at = |minute: i64| Timestamp::from_second(60 * minute).unwrap();
        let slots = RolloutSlots::default();
        assert!(slots.acquire("a", 3, at(0)));
        assert!(!slots.acquire("b", 3, at(1)));
        assert!(slots.acquire("b", 40, at(1)));
        assert!(!slots.acquire("c", 40, at(1)));
        slots.release("a");
        assert!(slots.acquire("c", 40, at(1)));
        // The rollouts have not finished, perhaps because a server is unavailable.
        assert!(!slots.acquire("d", 40, at(10)));
        assert!(slots.acquire("d", 40, at(11)));
    }
}
