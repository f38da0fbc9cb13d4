//! Failures and changes of a system on Kubernetes, while clients use it all the time. Then the
//! checker checks the recorded history.

mod user_changes;

use crate::load_test::{CREATES_PER_EVENT, LoadTest};
use crate::passwords::{assert_absent, passwords};
use testkit::eventually::eventually;
use testkit::kubernetes::{
    DEPLOYMENTS, Installer, NEXT_VERSION, NODES, SOON, System, VERSION, docker,
};
use testkit::seed::Seed;

const NODE_WITHOUT_SERVERS: &str = NODES[2];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn failures_and_changes_on_kubernetes_break_no_promise() {
    test_failures_and_changes(Installer::Operator).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn failures_of_a_system_installed_by_the_chart_break_no_promise() {
    test_failures_and_changes(Installer::Chart).await;
}

async fn test_failures_and_changes(installer: Installer) {
    let run = LoadTest::start_on(System::installed_by(installer).await, Seed::of_this_run()).await;
    let mut secrets = passwords(&run.system);
    run.kill_pods().await;
    run.wipe_redis().await;
    if installer == Installer::Operator {
        run.make_mistakes().await;
        run.rotate_password().await;
        run.change_children().await;
        run.pause_system().await;
        run.fail_migration().await;
    }
    run.upgrade_and_downgrade().await;
    run.restart_api_server().await;
    run.kill_node().await;
    // One password was rotated.
    secrets.append(&mut passwords(&run.system));
    assert_absent(&run.system, &secrets);

    let finished = run.finish().await;
    finished.system.recreate().await;
    println!("the system was deleted and installed again");
    finished.check_history().await;
}

impl LoadTest {
    async fn kill_pods(&self) {
        for component in ["worker-messages", "worker-chats", "worker-indexing", "api"] {
            self.system.kill_pods(component);
            self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        }
        self.system.wait_until_ready().await;
        self.print_progress("all pods were killed");
    }

    /// Redis contains no data that must not be lost.
    async fn wipe_redis(&self) {
        self.system.wipe_redis();
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.print_progress("all data in Redis was deleted");
    }

    /// Upgrades and downgrades the system together with a changed setting. An operator that does
    /// this is killed each time.
    async fn upgrade_and_downgrade(&self) {
        let from = self.position();
        for (version, api_replicas) in [(NEXT_VERSION, "3"), (VERSION, "2")] {
            match self.system.installer {
                Installer::Chart => self.system.change_to(version, api_replicas),
                Installer::Operator => {
                    self.change_version_and_kill_operator(version, api_replicas)
                        .await
                }
            }
            self.system.wait_for_version(version).await;
            self.system
                .wait_for_replicas("acme-api", api_replicas)
                .await;
            self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
            self.print_progress(&format!("version {version} runs"));
        }
        self.assert_no_failures(from);
    }

    /// The API is upgraded last, after all workers. One of these is held back until the operator
    /// has been killed, so the upgrade cannot be complete before.
    async fn change_version_and_kill_operator(&self, version: &str, api_replicas: &str) {
        let kubectl = |arguments: &[&str]| self.system.kubectl(arguments);
        let worker = "deployment/acme-worker-chats";
        kubectl(&["rollout", "pause", worker]);
        self.system.change_to(version, api_replicas);
        let has_begun = |of_version: &Result<usize, String>| matches!(of_version, Ok(1..));
        let of_version = async || self.system.deployments_of_version(version);
        let of_version = eventually(SOON, of_version, has_begun).await;
        of_version.expect("the upgrade has begun");
        kubectl(&[
            "delete",
            "pod",
            "--selector=app.kubernetes.io/name=chat-operator",
            "--grace-period=0",
            "--force",
        ]);
        let of_version = self.system.deployments_of_version(version);
        assert!(
            of_version.as_ref().is_ok_and(|count| *count < DEPLOYMENTS),
            "{of_version:?} Deployments were of version {version} when the operator was killed"
        );
        kubectl(&["rollout", "resume", worker]);
        self.print_progress("the operator was killed during an upgrade");
    }

    /// Clients of the chat hardly notice, because the programs do not need the API server.
    async fn restart_api_server(&self) {
        let from = self.position();
        docker(&["exec", NODES[0], "pkill", "-KILL", "kube-apiserver"]);
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.system.wait_until_ready().await;
        self.assert_few_failures(from);
        self.print_progress("the API server was restarted");
    }

    async fn kill_node(&self) {
        let node = format!("node/{NODE_WITHOUT_SERVERS}");
        let unknown = "--for=condition=Ready=Unknown";
        docker(&["kill", NODE_WITHOUT_SERVERS]);
        self.system
            .kubectl(&["wait", &node, unknown, "--timeout=180s"]);
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.print_progress("a node was killed, and messages are accepted");
        self.system.wait_until_ready().await;
        self.print_progress("the pods of the killed node run on another one");
        docker(&["start", NODE_WITHOUT_SERVERS]);
        self.system
            .kubectl(&["wait", &node, "--for=condition=Ready", "--timeout=180s"]);
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.system.wait_until_ready().await;
        self.print_progress("the node runs again");
    }
}
