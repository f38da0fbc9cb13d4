//! etcd is restored from a backup, as the documentation of Kubernetes and of etcd describes it. The
//! API server then does not know the changes after the backup, while the nodes still run their
//! result. Clients use the system all the time.

use crate::load_test::{CREATES_PER_EVENT, LoadTest};
use serde_json::{Value, json};
use std::time::Duration;
use testkit::checker::{Invocation, Operation, OperationResult};
use testkit::eventually::eventually;
use testkit::kubernetes::{Children, NEXT_VERSION, NODES, SOON, System, VERSION, docker, fetched};

const BACKUP: &str = "/var/lib/chatsystem-backup.db";
/// The kubelet runs the control plane as long as its manifests are in `MANIFESTS`.
const MANIFESTS: &str = "/etc/kubernetes/manifests";
const STOPPED_MANIFESTS: &str = "/var/lib/chatsystem-manifests";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn a_cluster_that_is_restored_from_a_backup_breaks_no_promise() {
    let run = LoadTest::start().await;
    let before = Snapshot::of(&run.system);
    back_up_etcd();
    run.print_progress("etcd is backed up");
    run.change_system().await;

    let control_plane = StoppedControlPlane::stop().await;
    let from = run.position();
    run.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
    run.assert_few_failures(from);
    run.print_progress("the API server is stopped, and clients are not affected");
    restore_etcd();
    control_plane.start(&run.system).await;
    run.print_progress("the API server runs with the restored etcd");

    before.wait_until_restored(&run.system).await;
    run.print_progress("the system is as it was when the backup was made");
    run.check_operator().await;
    run.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
    let (failed, all) = run.failures_since(from);
    let history = run.history_since(from);
    let found = format!(
        "{} creates, {} of {all} requests failed since the API server stopped, with at most {:.1?} between accepted creates",
        run.writers.load.accepted(),
        failed.len(),
        longest_pause(&history),
    );
    run.finish().await.check_history().await;
    println!("found: {found}");
}

impl LoadTest {
    /// Changes what the backup will contradict: the version, the settings, and the number of pods.
    async fn change_system(&self) {
        let change = json!({ "spec": {
            "version": NEXT_VERSION,
            "logLevel": "Debug",
            "api": { "replicas": 3 },
            "workers": { "chats": { "autoscaling": { "minReplicas": 2 } } },
        }});
        self.system.patch(&change.to_string());
        self.system.wait_for_version(NEXT_VERSION).await;
        self.system.wait_for_replicas("acme-api", "3").await;
        self.system
            .wait_for_replicas("acme-worker-chats", "2")
            .await;
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.print_progress("the system was upgraded, scaled and configured differently");
    }

    /// Checks that the operator still restores child objects and applies changes of the
    /// specification.
    async fn check_operator(&self) {
        let ingress = ["ingress/acme-api", "--output=name"];
        self.system.kubectl(&["delete", ingress[0]]);
        self.system.wait_for(&["get", ingress[0], ingress[1]]).await;
        for level in ["Warn", "Info"] {
            let patch = json!({ "spec": { "logLevel": level } });
            self.system.patch(&patch.to_string());
            self.system.wait_until_ready().await;
        }
        self.print_progress("the operator restores child objects and applies changes");
    }
}

/// The specification of a system, and its child objects, at some moment.
struct Snapshot {
    spec: Value,
    children: Children,
}

impl Snapshot {
    fn of(system: &System) -> Self {
        let get = ["get", "chatsystem/acme", "--output=json"];
        let resource: Value =
            serde_json::from_str(&system.kubectl(&get)).expect("kubectl prints JSON");
        Self {
            spec: resource["spec"].clone(),
            children: system.children().expect("the API server answers"),
        }
    }

    /// Returns once the system is in this state again, in the API server and on the nodes. The
    /// nodes must be asked too, because at first the API server reports the state that it had at
    /// the time of the backup.
    async fn wait_until_restored(&self, system: &System) {
        wait_until_nodes_agree(system).await;
        system.wait_until_ready().await;
        system.wait_for_version(VERSION).await;
        let same = |now: &Result<Children, String>| now.as_ref() == Ok(&self.children);
        eventually(SOON, async || system.children(), same)
            .await
            .expect("only a successful result is accepted");
        assert_eq!(Self::of(system).spec, self.spec);
        wait_until_nodes_agree(system).await;
    }
}

/// Waits until as many programs run on the nodes as the API server has ready pods.
async fn wait_until_nodes_agree(system: &System) {
    let counts = async || (running_programs(), system.ready_pods());
    let agree = |(running, ready): &(usize, Result<usize, String>)| Ok(*running) == *ready;
    let (_, ready) = eventually(SOON, counts, agree).await;
    ready.expect("only a successful result is accepted");
}

/// How many programs of ChatSystem run on the nodes, including those of pods that the API server
/// does not know.
fn running_programs() -> usize {
    let count = "pgrep --count --full '^/usr/local/bin/chat-(api$|worker run)' || true";
    let on = |node| docker(&["exec", node, "bash", "-c", count]);
    let counts = NODES.map(|node| on(node).parse::<usize>().expect("pgrep prints a number"));
    counts.iter().sum()
}

fn run_on_control_plane(script: &str) -> String {
    docker(&["exec", NODES[0], "bash", "-euc", script])
}

fn back_up_etcd() {
    let tools = fetched("tools");
    for tool in ["etcdctl", "etcdutl"] {
        let place = format!("{}:/usr/local/bin/{tool}", NODES[0]);
        docker(&["cp", &format!("{tools}/{tool}"), &place]);
    }
    run_on_control_plane(&format!(
        "pki=/etc/kubernetes/pki/etcd
        rm -f {BACKUP}
        etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt --key=$pki/server.key \
            snapshot save {BACKUP}"
    ));
}

/// Restores etcd from the backup. Its revisions continue far above all that were ever seen, and
/// earlier ones count as compacted. This makes every client that watches objects list them again.
fn restore_etcd() {
    run_on_control_plane(&format!(
        "flag() {{ sed -n \"s/^ *- --$1=//p\" {STOPPED_MANIFESTS}/etcd.yaml; }}
        rm -rf /var/lib/chatsystem-restored
        etcdutl snapshot restore {BACKUP} --data-dir /var/lib/chatsystem-restored --name \"$(flag name)\" \
            --initial-cluster \"$(flag initial-cluster)\" --initial-advertise-peer-urls \"$(flag initial-advertise-peer-urls)\" \
            --bump-revision 1000000000 --mark-compacted
        rm -rf /var/lib/etcd/member
        mv /var/lib/chatsystem-restored/member /var/lib/etcd/
        rm -r /var/lib/chatsystem-restored {BACKUP}"
    ));
}

/// Starts the control plane when dropped, even if the test fails.
struct StoppedControlPlane;

impl StoppedControlPlane {
    /// Stops the scheduler and the controllers too, because they must not continue with their
    /// caches.
    async fn stop() -> Self {
        run_on_control_plane(&format!(
            "mkdir -p {STOPPED_MANIFESTS} && mv {MANIFESTS}/*.yaml {STOPPED_MANIFESTS}"
        ));
        let stopped = Self;
        let find = "pgrep --full '^(etcd|kube-apiserver) ' || true";
        let running = async || run_on_control_plane(find);
        eventually(SOON, running, String::is_empty).await;
        stopped
    }

    /// Starts the control plane, and restarts the kubelets, which must drop their caches too.
    /// Running pods are not affected.
    async fn start(self, system: &System) {
        drop(self);
        let get = ["get", "--raw=/readyz"];
        eventually(SOON, async || system.try_kubectl(&get), Result::is_ok)
            .await
            .expect("only a successful result is accepted");
        for node in NODES {
            docker(&["exec", node, "systemctl", "restart", "kubelet"]);
        }
    }
}

impl Drop for StoppedControlPlane {
    fn drop(&mut self) {
        run_on_control_plane(&format!(
            "mv {STOPPED_MANIFESTS}/*.yaml {MANIFESTS} && rmdir {STOPPED_MANIFESTS} || true"
        ));
    }
}

/// The longest time between two accepted creates.
fn longest_pause(history: &[Operation]) -> Duration {
    let mut accepted: Vec<_> = history.iter().filter(|op| is_accepted(op)).collect();
    accepted.sort_by_key(|op| op.completed_at);
    let pause = |pair: &[&Operation]| pair[1].completed_at.saturating_sub(pair[0].completed_at);
    let longest = accepted.windows(2).map(pause).max();
    Duration::from_nanos(longest.unwrap_or_default())
}

fn is_accepted(op: &Operation) -> bool {
    matches!(
        (&op.invocation, &op.result),
        (Invocation::Create { .. }, OperationResult::Ok { .. })
    )
}
