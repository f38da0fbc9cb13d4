//! An operator that starts before the resource definition of ChatSystem is installed waits for it.

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::interceptor::{Action, Interceptor, Operation};
use crate::state::{State, state};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Answers requests for ChatSystems with 404 until `is_installed` is set, as if the definition were
/// missing.
#[derive(Default)]
struct MissingDefinition {
    refused: AtomicUsize,
    is_installed: AtomicBool,
}

impl Interceptor for MissingDefinition {
    fn action(&self, operation: Operation, path: &str) -> Action {
        let is_for_systems = operation != Operation::WatchEvent && path.ends_with("/chatsystems");
        if !is_for_systems || self.is_installed.load(Ordering::Relaxed) {
            return Action::Forward;
        }
        self.refused.fetch_add(1, Ordering::Relaxed);
        Action::RespondError(404)
    }
}

#[test]
fn an_operator_waits_until_its_resource_definition_is_installed() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let definition = Arc::new(MissingDefinition::default());
        let operator = EmbeddedOperator::start_with_interceptor(&namespace, definition.clone());
        namespace.install(|_| ()).await;
        eventually(
            "the operator retries and reports what is missing",
            async || {
                let reason = operator.not_ready_reason()?;
                let has_retried = definition.refused.load(Ordering::Relaxed) > 1;
                (reason.contains("install crds/chatsystem.yaml") && has_retried).then_some(())
            },
        )
        .await;
        assert_eq!(state(&namespace).await, State::new());
        definition.is_installed.store(true, Ordering::Relaxed);
        namespace.wait_until_rolled_out().await;
        assert_eq!(operator.not_ready_reason(), None);
    });
}
