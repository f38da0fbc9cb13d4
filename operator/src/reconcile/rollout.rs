//! The step that decides whether the Deployments may change now.
//!
//! A new operator may build other pods for the same specification. It then changes one system after
//! the other, each in its maintenance window. Changes by users never wait.

use super::context::Reconcile;
use super::plan::Plan;
use crate::apply::slots::{has_other_secrets, has_outdated_deployments};
use crate::clock::now;
use crate::observe::child_state::ChildStates;
use crate::status::{Observation, is_migrating};
use crate::validate::Observed;

/// Whether a system may roll out. Once it may, it always may until the operator ends.
#[derive(Default)]
pub(super) struct Permission {
    may_roll_out: bool,
    /// What the last complete reconcile read.
    secrets: Option<Observed>,
}

impl Permission {
    /// Lets the system roll out if a user has changed a Secret or a ConfigMap.
    pub(super) fn update_secrets(&mut self, read: &Observed) {
        let before = self.secrets.replace(read.clone());
        self.may_roll_out |= before.is_some_and(|before| before != *read);
    }

    /// Whether the Deployments have to stay as they are for now.
    pub(super) fn holds_deployments(
        &mut self,
        run: &Reconcile<'_>,
        plan: &Plan,
        children: &ChildStates,
    ) -> bool {
        let spec = &plan.system.spec;
        if spec.paused || spec.is_hibernating() {
            return true;
        }
        let slots = &run.context.rollout_slots;
        let window = spec.maintenance_window.as_ref();
        let is_in_window = window.is_none_or(|window| window.contains(now()));
        self.may_roll_out = self.may_roll_out
            || is_changed_by_user(run)
            || !has_outdated_deployments(&plan.objects, children, &spec.version)
            // An old password may stop working before the window begins.
            || ((is_in_window || has_other_secrets(&plan.objects, children))
                && slots.acquire(&run.uid, slots.systems(), now()));
        !self.may_roll_out
    }
}

fn is_changed_by_user(run: &Reconcile<'_>) -> bool {
    // An earlier process may have been stopped while a change by a user waited for its migration.
    let has_begun = !run.has_written_status && is_migrating(&run.before);
    has_begun || run.before.observed_generation != run.resource.metadata.generation
}

/// Lets other systems roll out once this one has finished.
pub(super) fn release_slot_if_complete(run: &Reconcile<'_>, observed: &Observation) {
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let is_complete = workers.chain(&observed.api).all(|rollout| rollout.complete);
    if is_complete && !observed.is_rolling_out {
        run.context.rollout_slots.release(&run.uid);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validate::{SecretFacts, Secrets};
    use std::collections::BTreeMap;

    #[test]
    fn a_system_may_roll_out_once_a_secret_has_changed() {
        let secrets = |checksum: &str| {
            let facts = SecretFacts {
                checksums: [("url".to_owned(), checksum.to_owned())].into(),
                url_problems: BTreeMap::new(),
            };
            Observed {
                secrets: Secrets::Read([("acme-mysql".to_owned(), facts)].into()),
                config_maps: BTreeMap::new(),
                operator_namespace: String::new(),
            }
        };
        let mut permission = Permission::default();
        let may_roll_out = |checksum: &str| {
            permission.update_secrets(&secrets(checksum));
            permission.may_roll_out
        };
        let allowed = ["1", "1", "2", "2"].map(may_roll_out);
        assert_eq!(allowed, [false, false, true, true]);
    }
}
