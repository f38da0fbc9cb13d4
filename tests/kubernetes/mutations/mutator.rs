//! Makes the changes one after the other, and remembers which state is expected.

use super::kills::{ChangeKind, PreparedKill, replace_pod};
use super::writes::{ObservedWrites, SYSTEMS, WriteWatcher};
use super::{Progress, changes};
use crate::load_test::LoadTest;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use testkit::kubernetes::{ApiServer, SOON};
use tokio::time::timeout;

const ACME: (&str, &str) = (SYSTEMS.0, "chatsystems/acme");
/// After half of the changes, the operator gets this much time to begin with them. The others follow while it
/// still applies the previous one.
const START_TIMEOUT: Duration = Duration::from_secs(2);
const REFUSED_SHARE: f64 = 0.1;

pub(super) struct Mutator<'a> {
    pub(super) run: &'a LoadTest,
    pub(super) progress: &'a mut Progress,
    random: SmallRng,
    pub(super) api: Arc<ApiServer>,
    pub(super) writes: WriteWatcher,
    /// The uid and generation of the `ChatSystem` after the last accepted change.
    pub(super) expected: (Value, Value),
    /// The uids of the pods at the last comparison, by Deployment.
    pub(super) pods: BTreeMap<String, BTreeSet<String>>,
    pub(super) changes: ChangeLog,
    _log: tempfile::TempDir,
}

/// The changes since the last comparison. They are printed if the test fails.
pub(super) struct ChangeLog(pub(super) Vec<Value>);

impl Drop for ChangeLog {
    #[expect(clippy::print_stdout, reason = "a failed test prints its changes")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("changes since the last comparison: {:#?}", self.0);
        }
    }
}

impl<'a> Mutator<'a> {
    pub(super) async fn new(
        run: &'a LoadTest,
        random: SmallRng,
        progress: &'a mut Progress,
    ) -> Self {
        let log = tempfile::tempdir().expect("a directory can be created");
        let namespace = run.system.namespace();
        let api = Arc::new(ApiServer::in_namespace(
            namespace,
            &log.path().join("proxy"),
        ));
        let writes = WriteWatcher::start(&api);
        let acme = api.get(ACME).await.expect("the system exists");
        let mut mutator = Self {
            expected: identity(&acme),
            pods: BTreeMap::new(),
            changes: ChangeLog(Vec::new()),
            run,
            progress,
            random,
            api,
            writes,
            _log: log,
        };
        mutator.wait_until_rolled_out().await;
        let all_deployments = mutator
            .writes
            .wait_until(ObservedWrites::has_all_deployments);
        timeout(SOON, all_deployments)
            .await
            .expect("all Deployments are watched");
        mutator.check_unchanged_pods();
        mutator
    }

    /// Reduces the API to one replica, and removes the small CPU limit that the messages workers have on this
    /// cluster.
    pub(super) async fn adapt_to_small_nodes(&mut self) {
        let small =
            json!({ "api": { "replicas": 1 }, "workers": { "messages": { "resources": null } } });
        self.apply(small).await;
    }

    pub(super) fn spec(&self) -> Value {
        self.writes.system()["spec"].clone()
    }

    /// Replaces the whole specification.
    pub(super) async fn replace_spec(&mut self, spec: &Value) {
        let acme = self.api.replace(ACME, "/spec", spec).await;
        self.expected = identity(&acme.expect("the specification was accepted before"));
        self.changes.0.push(spec.clone());
    }

    /// Makes a change that has to be accepted.
    async fn apply(&mut self, change: Value) {
        let acme = self.api.merge(ACME, &json!({ "spec": change })).await;
        let acme = acme.unwrap_or_else(|error| panic!("{change}: {error}"));
        self.expected = identity(&acme);
        self.changes.0.push(change);
    }

    /// Makes a random change, or one that has to be refused. Changes that replace pods are only made if
    /// `with_restarts` is true.
    pub(super) async fn change_randomly(&mut self, with_restarts: bool) {
        self.progress.changes += 1;
        if self.random.random_bool(REFUSED_SHARE) {
            return self.make_refused_change().await;
        }
        let mut possible = changes::without_restart();
        if with_restarts {
            possible.extend(changes::with_restart());
        }
        let change = self.choose(possible);
        let Ok(acme) = self.api.merge(ACME, &json!({ "spec": change })).await else {
            // The change may contradict an earlier one, and is then refused.
            return self.check_refused_change().await;
        };
        self.expected = identity(&acme);
        self.changes.0.push(change);
        if self.random.random_bool(0.5) {
            let expected = self.expected.clone();
            let has_begun = self.writes.wait_until(|observed| {
                identity(&observed.system) == expected && observed.is_observed()
            });
            timeout(START_TIMEOUT, has_begun).await.ok();
        }
    }

    fn choose(&mut self, mut changes: Vec<Value>) -> Value {
        changes.swap_remove(self.random.random_range(0..changes.len()))
    }

    async fn make_refused_change(&mut self) {
        let change = self.choose(changes::refused());
        let result = self.api.merge(ACME, &json!({ "spec": change })).await;
        result.expect_err("the API server refuses an invalid change");
        self.check_refused_change().await;
    }

    async fn check_refused_change(&mut self) {
        self.progress.refused += 1;
        let acme = self.api.get(ACME).await.expect("the system exists");
        assert_eq!(
            identity(&acme),
            self.expected,
            "a refused change has no effect"
        );
    }

    /// Makes a change that is accepted but cannot work. It must be reported, and leave all child objects as they
    /// were. Then undoes it.
    pub(super) async fn make_mistake(&mut self) {
        self.progress.changes += super::CHANGES_PER_MISTAKE;
        let before = self.run.system.children().expect("the API server answers");
        let spec = self.spec();
        let change = self.choose(changes::mistakes());
        let Ok(acme) = self.api.merge(ACME, &json!({ "spec": change })).await else {
            return self.check_refused_change().await;
        };
        self.expected = identity(&acme);
        let expected = self.expected.clone();
        let reported = self.writes.wait_until(|observed| {
            identity(&observed.system) == expected
                && observed.has_reason("Progressing", "InvalidSpec")
        });
        timeout(SOON, reported)
            .await
            .unwrap_or_else(|_| panic!("the status does not report {change}"));
        let after = self.run.system.children().expect("the API server answers");
        assert_eq!(after.differences(&before), Vec::<String>::new(), "{change}");
        self.replace_spec(&spec).await;
        self.wait_until_rolled_out().await;
    }

    /// Kills the operator during a change of this kind, one write later than the last time. The next operator has
    /// to complete the change.
    pub(super) async fn kill_operator_during(&mut self, kind: ChangeKind) {
        self.progress.changes += 1;
        let kill_after = self.progress.kills.entry(kind).or_default().next.max(1);
        let prepared = PreparedKill::new(&self.run.system);
        let before = match kind {
            ChangeKind::Install => self.reinstall().await,
            _ => {
                let before = self.writes.count();
                self.apply(kind.next_change(&self.spec())).await;
                before
            }
        };
        let kill_point = self
            .writes
            .wait_until(|observed| observed.count >= before + kill_after);
        let is_reached = tokio::select! {
            () = kill_point => true,
            () = self.wait_until_rolled_out() => false,
        };
        let kills = self.progress.kills.entry(kind).or_default();
        match is_reached {
            true => {
                prepared.kill();
                kills.count += 1;
                kills.next = kill_after + 1;
                kills.max = kills.max.max(kill_after);
            }
            // The change was complete before that many writes: the operator was killed after each of them, so
            // begin again with the first.
            false => kills.next = 1,
        }
        let all = self.progress.kills();
        if is_reached && all.is_multiple_of(2) {
            replace_pod(&self.run.system);
        }
        self.compare_with_new_system().await;
    }

    /// Deletes the system and installs it again. Returns how many writes there were before the installation.
    async fn reinstall(&mut self) -> usize {
        let acme = json!({
            "apiVersion": SYSTEMS.0,
            "kind": "ChatSystem",
            "metadata": { "name": "acme" },
            "spec": self.spec(),
        });
        self.run.system.kubectl(&[
            "delete",
            "chatsystem/acme",
            "--cascade=foreground",
            "--timeout=180s",
        ]);
        let no_children = self.writes.wait_until(ObservedWrites::has_no_children);
        timeout(SOON, no_children)
            .await
            .expect("the children are deleted with their system");
        let writes = self.writes.count();
        self.run.system.apply(&acme);
        self.changes.0.push(json!("installed"));
        self.expected = identity(&self.api.get(ACME).await.expect("the system exists"));
        writes
    }
}

/// The uid and generation of the `ChatSystem`.
pub(super) fn identity(acme: &Value) -> (Value, Value) {
    let metadata = &acme["metadata"];
    (metadata["uid"].clone(), metadata["generation"].clone())
}
