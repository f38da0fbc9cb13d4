//! The connection between the operator and the API server fails in every way, again and again. The
//! result must equal a new system that was installed without faults.

use crate::control_plane::{eventually, with_control_plane};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::interceptor::{Action, Interceptor, Operation};
use crate::namespace::TestNamespace;
use crate::random::shuffle;
use crate::rollout::migrations;
use crate::state::{State, delete_system, state, wait_for_state};
use operator::build::CHECKSUM;
use operator::crd::ChatSystem;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Maximum number of rounds until every fault has happened. Each round makes a change and undoes
/// it.
const MAX_ROUNDS: usize = 20;
/// Requests that the operator may make per round, and in addition per fault.
const MAX_REQUESTS_PER_ROUND: usize = 100;
const MAX_REQUESTS_PER_FAULT: usize = 10;

const SEED: u64 = 0x0c4a_7000_5eed_0000;

const CONFLICT: Action = Action::RespondError(409);
const GONE: Action = Action::RespondError(410);
const TOO_MANY_REQUESTS: Action = Action::RespondError(429);
const SERVER_ERROR: Action = Action::RespondError(500);

/// The faults for reads, writes, new watches, and events on watches. Each group has its own
/// frequency; the order depends on a seed.
struct FaultSchedule(Mutex<BTreeMap<&'static str, FaultGroup>>);

struct FaultGroup {
    /// Every `every`-th operation gets a fault.
    every: usize,
    operations: usize,
    remaining: Vec<Action>,
    happened: usize,
}

impl FaultSchedule {
    fn new(seed: u64) -> Self {
        use Action::{BreakConnection, DropRequest, DropResponse};
        let mut random = SEED + seed;
        let mut group = |every, faults: &[Action]| {
            let mut remaining = faults.to_vec();
            shuffle(&mut remaining, &mut random);
            FaultGroup {
                every,
                operations: 0,
                remaining,
                happened: 0,
            }
        };
        let reads = [
            GONE,
            TOO_MANY_REQUESTS,
            SERVER_ERROR,
            BreakConnection,
            DropRequest,
            DropResponse,
        ];
        let writes = [
            CONFLICT,
            GONE,
            TOO_MANY_REQUESTS,
            SERVER_ERROR,
            BreakConnection,
            DropRequest,
            DropResponse,
        ];
        let watches = [
            TOO_MANY_REQUESTS,
            SERVER_ERROR,
            BreakConnection,
            DropRequest,
            DropResponse,
        ];
        // These replace an event. After GONE the watch restarts with a list and does not repeat the
        // event.
        let events = [GONE, BreakConnection, GONE, BreakConnection];
        let groups = [
            ("read", group(11, &reads)),
            ("write", group(5, &writes)),
            ("watch", group(2, &watches)),
            ("event", group(11, &events)),
        ];
        Self(Mutex::new(groups.into()))
    }

    /// How many faults have not happened yet.
    fn remaining(&self) -> usize {
        let groups = self.0.lock().unwrap();
        groups.values().map(|group| group.remaining.len()).sum()
    }

    fn happened(&self) -> usize {
        let groups = self.0.lock().unwrap();
        groups.values().map(|group| group.happened).sum()
    }
}

impl Interceptor for FaultSchedule {
    fn action(&self, operation: Operation, _: &str) -> Action {
        let name = match operation {
            Operation::Read => "read",
            Operation::Write(_) => "write",
            Operation::Watch => "watch",
            Operation::WatchEvent => "event",
        };
        let mut groups = self.0.lock().unwrap();
        let group = groups.get_mut(name).unwrap();
        group.operations += 1;
        if !group.operations.is_multiple_of(group.every) {
            return Action::Forward;
        }
        let Some(fault) = group.remaining.pop() else {
            return Action::Forward;
        };
        group.happened += 1;
        fault
    }
}

/// Calls `change` and `undo` in turns until every fault has happened. After each `change`, which
/// gets the number of the round, the system must equal one that was installed with `specify` and
/// without faults.
fn test_with_faults(
    seed: u64,
    specify: fn(&mut ChatSystem),
    change: impl AsyncFn(&TestNamespace, usize),
    undo: impl AsyncFn(&TestNamespace),
) {
    with_control_plane(async |control_plane| {
        let expected = control_plane
            .in_a_namespace(|namespace| install_without_faults(namespace, specify))
            .await;
        let with_faults = async |namespace: TestNamespace| {
            let _kubelet = FakeKubelet::start(&namespace);
            let faults = Arc::new(FaultSchedule::new(seed));
            let all = faults.remaining();
            let operator = EmbeddedOperator::start_with_interceptor(&namespace, faults.clone());
            for round in 1..=MAX_ROUNDS {
                change(&namespace, round).await;
                namespace.wait_until_rolled_out().await;
                eventually("there is one migration", async || {
                    (migrations(&namespace).await.len() == 1).then_some(())
                })
                .await;
                let context = format!("round {round}");
                wait_for_state(&namespace, &expected, |state| state, &context).await;
                let (requests, happened) = (operator.requests(), faults.happened());
                let max_requests =
                    MAX_REQUESTS_PER_ROUND * round + MAX_REQUESTS_PER_FAULT * happened;
                assert!(
                    requests < max_requests,
                    "{requests} requests, {round} rounds, {happened} faults"
                );
                if faults.remaining() == 0 {
                    break;
                }
                undo(&namespace).await;
            }
            assert_eq!((faults.happened(), faults.remaining()), (all, 0));
        };
        control_plane.in_a_namespace(with_faults).await;
    });
}

async fn install_without_faults(namespace: TestNamespace, specify: fn(&mut ChatSystem)) -> State {
    let _kubelet = FakeKubelet::start(&namespace);
    let _operator = EmbeddedOperator::start(&namespace);
    namespace.install(specify).await;
    namespace.wait_until_rolled_out().await;
    state(&namespace).await
}

#[test]
fn an_installation_with_faults_ends_like_one_without() {
    test_with_faults(
        1,
        |_| (),
        async |namespace, _| drop(namespace.install(|_| ()).await),
        delete_system,
    );
}

#[test]
fn an_upgrade_with_faults_ends_like_a_new_installation() {
    let version = |version: &str| json!({ "spec": { "version": version } });
    test_with_faults(
        2,
        |system| system.spec.version = "0.2.0".to_owned(),
        async |namespace, round| patch(namespace, round, version("0.2.0")).await,
        async |namespace| patch(namespace, 0, version("0.1.0")).await,
    );
}

#[test]
fn scaling_with_faults_ends_like_a_new_installation() {
    let replicas = |replicas: i32| {
        let autoscaling = json!({ "minReplicas": replicas, "maxReplicas": replicas });
        let workers = json!({ "messages": { "autoscaling": autoscaling } });
        json!({ "spec": { "workers": workers, "api": { "replicas": replicas } } })
    };
    test_with_faults(
        3,
        |system| {
            system.spec.api.replicas = 3;
            let messages = &mut system.spec.workers.messages.autoscaling;
            (messages.min_replicas, messages.max_replicas) = (3, 3);
        },
        async |namespace, round| patch(namespace, round, replicas(3)).await,
        async |namespace| patch(namespace, 0, replicas(2)).await,
    );
}

#[test]
fn a_password_rotation_with_faults_ends_like_a_new_installation() {
    test_with_faults(
        4,
        |_| (),
        async |namespace, round| {
            if round == 1 {
                namespace.install(|_| ()).await;
                namespace.wait_until_rolled_out().await;
            }
            let before = namespace.pod_annotation("acme-api", CHECKSUM).await;
            namespace
                .put_secret("acme-mysql", &format!("password-{round}"))
                .await;
            namespace.trigger_reconcile().await;
            namespace
                .wait_until_rolled_out_after(&before, CHECKSUM)
                .await;
        },
        async |_| (),
    );
}

/// Applies a merge patch to the system, which is installed first in round 1.
async fn patch(namespace: &TestNamespace, round: usize, patch: Value) {
    if round == 1 {
        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
    }
    namespace.patch(patch).await;
    namespace.wait_until_rolled_out().await;
}
