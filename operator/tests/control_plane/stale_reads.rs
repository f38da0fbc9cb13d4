//! An operator that starts and reads an outdated state, as from an API server that lags behind. It
//! acts on this state, and must correct the result once it sees the current one.

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::interceptor::{Action, Interceptor, Operation};
use crate::rollout::migrations;
use crate::state::{state, wait_for_state};
use axum::body::Bytes;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// Records the API server's first response to each list request.
#[derive(Default)]
struct RecordedLists(Mutex<BTreeMap<String, Bytes>>);

impl Interceptor for RecordedLists {
    fn action(&self, operation: Operation, path: &str) -> Action {
        let is_recorded = self.0.lock().unwrap().contains_key(path);
        if operation == Operation::Read && is_list(path) && !is_recorded {
            Action::ForwardAndRecord
        } else {
            Action::Forward
        }
    }

    fn record(&self, path: &str, response: Bytes) {
        self.0.lock().unwrap().insert(path.to_owned(), response);
    }
}

/// Whether the path names all objects of a kind in a namespace, not a single object.
fn is_list(path: &str) -> bool {
    let inside = path.split_once("/namespaces/").map(|(_, inside)| inside);
    inside.is_some_and(|inside| inside.split('/').count() == 2)
}

/// Answers the first list request for each kind from `recorded`, and refuses watches until
/// `is_current` is set.
struct StaleLists {
    recorded: Arc<RecordedLists>,
    is_current: AtomicBool,
}

impl Interceptor for StaleLists {
    fn action(&self, operation: Operation, path: &str) -> Action {
        match operation {
            Operation::Read => match self.recorded.0.lock().unwrap().remove(path) {
                Some(list) => Action::Respond(list),
                None => Action::Forward,
            },
            Operation::Watch if !self.is_current.load(Ordering::Relaxed) => {
                Action::RespondError(500)
            }
            _ => Action::Forward,
        }
    }
}

#[test]
fn an_operator_that_has_read_stale_lists_corrects_what_it_wrote() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        {
            let _operator = EmbeddedOperator::start(&namespace);
            namespace.install(|_| ()).await;
            namespace.wait_until_rolled_out().await;
        }
        let recorded = Arc::new(RecordedLists::default());
        {
            let operator = EmbeddedOperator::start_with_interceptor(&namespace, recorded.clone());
            eventually("the operator has read all objects", async || {
                operator.not_ready_reason().is_none().then_some(())
            })
            .await;
            namespace
                .patch(json!({ "spec": { "version": "0.2.0" } }))
                .await;
            namespace.wait_until_rolled_out().await;
        }
        let current = state(&namespace).await;

        let stale = Arc::new(StaleLists {
            recorded,
            is_current: AtomicBool::new(false),
        });
        let operator = EmbeddedOperator::start_with_interceptor(&namespace, stale.clone());
        eventually("the operator has applied the outdated state", async || {
            let has_old_migration = migrations(&namespace).await.len() == 2;
            (has_old_migration && operator.writes() >= current.len()).then_some(())
        })
        .await;
        stale.is_current.store(true, Ordering::Relaxed);
        wait_for_state(&namespace, &current, |state| state, "the current state").await;
        eventually("there is one migration", async || {
            (migrations(&namespace).await.len() == 1).then_some(())
        })
        .await;
        namespace.wait_until_rolled_out().await;
    });
}
