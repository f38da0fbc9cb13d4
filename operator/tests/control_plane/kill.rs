//! An operator is killed after a write, before it gets the response. The next operator must reach
//! the same state as one that was never killed. Two operators that run at the same time must reach
//! it too.
//!
//! By default, there is a kill after every third write. `make test-long` sets KILL_EVERY=1: a kill
//! after each one.
//!
//! A kill before a write is the same as one after the previous write, because an operator writes
//! one object after the other.

use crate::control_plane::{env_or, in_a_namespace, with_control_plane};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::namespace::TestNamespace;
use crate::state::{State, delete_system, differences, state, wait_for_state};
use futures::StreamExt;
use kube::api::DeleteParams;
use operator::build::CHECKSUM;
use serde_json::{Value, json};

/// Installations that run concurrently.
const CONCURRENCY: usize = 6;

/// The writes after which an operator is killed, if it makes this many.
fn kills(writes: usize) -> impl Iterator<Item = usize> {
    (1..=writes).step_by(env_or("KILL_EVERY", 3))
}

async fn wait_for(namespace: &TestNamespace, expected: &State, context: &str) {
    namespace.wait_until_ready().await;
    wait_for_state(namespace, expected, |state| state, context).await;
}

/// Installs a system with an operator that is killed after `last_write`, and lets a second operator
/// finish. Returns the final state, and how many writes the first operator made.
async fn install(namespace: TestNamespace, last_write: usize) -> (State, usize) {
    let _kubelet = FakeKubelet::start(&namespace);
    let first = EmbeddedOperator::start_until_write(&namespace, last_write);
    namespace.install(|_| ()).await;
    let is_killed = tokio::select! {
        () = first.wait_for_last_write() => true,
        () = namespace.wait_until_rolled_out() => false,
    };
    let writes = first.writes();
    drop(first);
    let _second = is_killed.then(|| EmbeddedOperator::start(&namespace));
    namespace.wait_until_rolled_out().await;
    (state(&namespace).await, writes)
}

#[test]
fn an_installation_completes_after_the_operator_is_killed_after_a_write() {
    with_control_plane(async |control_plane| {
        let (expected, writes) = control_plane
            .in_a_namespace(|namespace| install(namespace, usize::MAX))
            .await;
        assert!(
            writes > expected.len(),
            "every child is a write, and the status is another one"
        );
        let runs = futures::stream::iter(kills(writes)).map(|last_write| {
            let control_plane = &control_plane;
            async move {
                let (state, _) = control_plane
                    .in_a_namespace(|namespace| install(namespace, last_write))
                    .await;
                (last_write, state)
            }
        });
        let states: Vec<_> = runs.buffer_unordered(CONCURRENCY).collect().await;
        for (last_write, state) in states {
            assert_eq!(
                differences(&expected, &state),
                Vec::<String>::new(),
                "killed after write {last_write}"
            );
        }
    });
}

/// Deletes a system whose operator was killed after `last_write`, creates it again at once, waits
/// until a second operator has reached `expected`, and deletes it again.
async fn delete(namespace: TestNamespace, last_write: usize, expected: &State) {
    let _kubelet = FakeKubelet::start(&namespace);
    let first = EmbeddedOperator::start_until_write(&namespace, last_write);
    namespace.install(|_| ()).await;
    tokio::select! {
        () = first.wait_for_last_write() => (),
        () = namespace.wait_until_rolled_out() => (),
    }
    namespace
        .systems()
        .delete("acme", &DeleteParams::default())
        .await
        .unwrap();
    drop(first);
    let _second = EmbeddedOperator::start(&namespace);
    namespace.install(|_| ()).await;
    let context = format!("killed after write {last_write}");
    wait_for(&namespace, expected, &context).await;
    delete_system(&namespace).await;
}

#[test]
fn a_deletion_completes_after_the_operator_is_killed_after_a_write() {
    with_control_plane(async |control_plane| {
        let (expected, writes) = control_plane
            .in_a_namespace(|namespace| install(namespace, usize::MAX))
            .await;
        let runs = futures::stream::iter(kills(writes)).map(|last_write| {
            let (control_plane, expected) = (&control_plane, &expected);
            async move {
                control_plane
                    .in_a_namespace(|namespace| delete(namespace, last_write, expected))
                    .await
            }
        });
        let runs: Vec<()> = runs.buffer_unordered(CONCURRENCY).collect().await;
        assert_eq!(runs.len(), kills(writes).count());
    });
}

/// Applies two patches in turns, each time with an operator that is killed after another write.
/// Both patches change the same fields, so it makes the same writes for both.
async fn alternate(namespace: &TestNamespace, first: Value, second: Value) {
    let patches = [first, second];
    let _kubelet = FakeKubelet::start(namespace);
    let mut states = Vec::new();
    let mut max_writes = 0;
    {
        let operator = EmbeddedOperator::start(namespace);
        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
        for patch in &patches {
            let before = operator.writes();
            namespace.patch(patch.clone()).await;
            namespace.wait_until_rolled_out().await;
            max_writes = max_writes.max(operator.writes() - before);
            states.push(state(namespace).await);
        }
    }
    assert_ne!(
        differences(&states[0], &states[1]),
        Vec::<String>::new(),
        "the patches change something"
    );
    assert!(max_writes > 0);
    // After its start an operator applies every child once. This changes nothing, but these are
    // writes too.
    let writes = max_writes + states[1].len();
    for (number, last_write) in kills(writes).enumerate() {
        let (patch, expected) = (&patches[number % 2], &states[number % 2]);
        let first = EmbeddedOperator::start_until_write(namespace, last_write);
        namespace.patch(patch.clone()).await;
        tokio::select! {
            () = first.wait_for_last_write() => (),
            () = namespace.wait_until_rolled_out() => (),
        }
        drop(first);
        let _second = EmbeddedOperator::start(namespace);
        let context = format!("killed after write {last_write} of {patch}");
        wait_for(namespace, expected, &context).await;
    }
}

#[test]
fn an_upgrade_completes_after_the_operator_is_killed_after_a_write() {
    in_a_namespace(async |namespace| {
        let version = |version: &str| json!({ "spec": { "version": version } });
        alternate(&namespace, version("0.2.0"), version("0.1.0")).await;
    });
}

#[test]
fn scaling_and_new_settings_complete_after_the_operator_is_killed_after_a_write() {
    in_a_namespace(async |namespace| {
        let spec = |replicas: i32, proxies: i32| {
            let workers = json!({ "messages": { "autoscaling": { "minReplicas": replicas } } });
            let api = json!({ "replicas": replicas, "trustedProxies": proxies });
            json!({ "spec": { "workers": workers, "api": api } })
        };
        alternate(&namespace, spec(3, 1), spec(2, 0)).await;
    });
}

#[test]
fn a_password_rotation_completes_after_the_operator_is_killed_after_a_write() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let (expected, writes) = {
            let operator = EmbeddedOperator::start(&namespace);
            namespace.install(|_| ()).await;
            namespace.wait_until_rolled_out().await;
            let before = operator.writes();
            rotate_password(&namespace).await;
            (state(&namespace).await, operator.writes() - before)
        };
        for last_write in kills(writes + expected.len()) {
            let first = EmbeddedOperator::start_until_write(&namespace, last_write);
            let before = checksum(&namespace).await;
            namespace
                .put_secret("acme-mysql", &format!("password-{last_write}"))
                .await;
            namespace.trigger_reconcile().await;
            tokio::select! {
                () = first.wait_for_last_write() => (),
                () = namespace.wait_until_rolled_out_after(&before, CHECKSUM) => (),
            }
            drop(first);
            let _second = EmbeddedOperator::start(&namespace);
            namespace
                .wait_until_rolled_out_after(&before, CHECKSUM)
                .await;
            let context = format!("killed after write {last_write}");
            wait_for(&namespace, &expected, &context).await;
        }
    });
}

async fn rotate_password(namespace: &TestNamespace) {
    let before = checksum(namespace).await;
    namespace.put_secret("acme-mysql", "rotated").await;
    namespace.trigger_reconcile().await;
    namespace
        .wait_until_rolled_out_after(&before, CHECKSUM)
        .await;
}

async fn checksum(namespace: &TestNamespace) -> String {
    namespace.pod_annotation("acme-api", CHECKSUM).await
}

#[test]
fn two_concurrent_operators_reach_the_same_state_as_one() {
    with_control_plane(async |control_plane| {
        let (expected, _) = control_plane
            .in_a_namespace(|namespace| install(namespace, usize::MAX))
            .await;
        let with_two_operators = async |namespace: TestNamespace| {
            let _kubelet = FakeKubelet::start(&namespace);
            let _first = EmbeddedOperator::start(&namespace);
            let _second = EmbeddedOperator::start(&namespace);
            namespace.install(|_| ()).await;
            wait_for(&namespace, &expected, "after the installation").await;
            namespace
                .patch(json!({ "spec": { "version": "0.2.0" } }))
                .await;
            namespace.wait_until_rolled_out().await;
            namespace
                .patch(json!({ "spec": { "version": "0.1.0" } }))
                .await;
            wait_for(&namespace, &expected, "after the downgrade").await;
            delete_system(&namespace).await;
        };
        control_plane.in_a_namespace(with_two_operators).await;
    });
}
