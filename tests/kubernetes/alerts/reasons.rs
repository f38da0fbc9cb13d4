//! The reasons for alerts: each function creates some, waits for their alerts, and removes them
//! again.

use super::AlertTest;
use crate::prometheus::install_operator;
use crate::restore::{PAGE, documented_commands, run};
use serde_json::{Value, json};
use testkit::eventually::eventually;
use testkit::http::http;
use testkit::kubernetes::{NODES, SOON, VERSION, docker};
use testkit::queues::{DEAD, Message};
use testkit::response::Response;

const WORKER: &str = "--selector=app.kubernetes.io/component=worker-chats";
const OF_SYSTEM: &str = "--selector=app.kubernetes.io/instance=acme";

impl AlertTest {
    /// After two minutes without a database, reconciliation is late. Meanwhile this blocks the
    /// management API of RabbitMQ and the metrics of the pods.
    pub(super) async fn stop_database_and_block_metrics(&mut self) {
        let scale = ["scale", "statefulset/chat-mysql"];
        self.system.kubectl(&[scale[0], scale[1], "--replicas=0"]);
        let clients = self.start_clients(4, 2);
        self.wait_until_firing(&[
            "ChatBatchesFail",
            "ChatJournalNotChecked",
            "ChatReplicasMissing",
            "ChatRequestsFail",
            "ChatServerUnreachable",
            "ChatSystemNotReady",
        ])
        .await;
        drop(clients);
        self.management_api("stop");
        self.block_metrics().await;
        self.wait_until_firing(&[
            "ChatAutoscalerBlind",
            "ChatMetricsMissing",
            "ChatReconciliationStale",
        ])
        .await;
        self.system.patch(r#"{"spec": {"networkPolicy": null}}"#);
        self.management_api("start");
        self.system.kubectl(&[scale[0], scale[1], "--replicas=1"]);
        self.wait_until_no_alert_fires().await;
    }

    /// Only new connections are certain to be refused, so the API pods are replaced.
    async fn block_metrics(&self) {
        let no_pod =
            r#"{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "missing"}}}"#;
        self.system.patch(&format!(
            r#"{{"spec": {{"networkPolicy": {{"metricsFrom": [{no_pod}]}}}}}}"#
        ));
        let policies = async || {
            self.system
                .kubectl(&["get", "networkpolicies", "--output=json"])
        };
        eventually(SOON, policies, |policies| policies.contains("\"missing\"")).await;
        self.system.kill_pods("api");
    }

    fn management_api(&self, command: &str) {
        let command = format!("application:{command}(rabbitmq_management).");
        self.system.kubectl(&[
            "exec",
            "chat-rabbitmq-0",
            "--",
            "rabbitmqctl",
            "eval",
            &command,
        ]);
    }

    /// Damages data in a queue, in the index and in the database, limits the open files of a
    /// process, and refuses the streams that the clients open.
    pub(super) async fn damage_data_and_allow_no_streams(&mut self) {
        let queues = self
            .system
            .addresses()
            .queues
            .clone()
            .expect("a cluster has queues");
        let invalid = Message {
            routing_key: "chat.messages.0".to_owned(),
            properties: json!({}),
            payload: "not a command".to_owned(),
        };
        queues.put(&invalid).await;
        self.set_index_pipeline(&json!("missing")).await;
        self.limit_open_files().await;
        self.system.sql(
            "INSERT INTO count_ledger (id, kind, app_id, chat_number, n, bytes) \
             SELECT 1, 1, app_id, chat_number, 7, 0 FROM messages LIMIT 1",
        );
        let api = json!({ "env": [{ "name": "CHAT_MAX_STREAMS", "value": "0" }] });
        let spec = json!({ "api": api, "audit": { "schedule": "* * * * *" } });
        self.system.patch(&json!({ "spec": spec }).to_string());
        self.wait_until_firing(&[
            "ChatAuditFails",
            "ChatCommandsFail",
            "ChatDeadLetters",
            "ChatFilesRunOut",
            "ChatIndexRefuses",
            "ChatStreamsRefused",
        ])
        .await;
        self.system.patch(r#"{"spec": {"api": {"env": null}}}"#);
        queues.take_all(DEAD).await;
        self.set_index_pipeline(&Value::Null).await;
        // The repair also indexes the refused messages. It fails because it has found differences,
        // although it repairs them.
        let repair = [
            "exec",
            "deployment/acme-worker-messages",
            "--",
            "chat-worker",
            "audit",
            "--repair",
        ];
        self.system
            .try_kubectl(&repair)
            .expect_err("the count was wrong");
        self.system.kill_pods("worker-chats");
        // The next audit has to succeed.
        self.wait_until_no_alert_fires().await;
        self.system
            .patch(r#"{"spec": {"audit": {"schedule": null}}}"#);
    }

    /// Elasticsearch refuses documents for a pipeline that does not exist.
    async fn set_index_pipeline(&self, name: &Value) {
        let server = json!({ "app.kubernetes.io/name": "chat-trial", "app.kubernetes.io/component": "elasticsearch" });
        let address = self.system.node_port("e2e-search", &server, "http").await;
        let password = self.system.secret_value("chat-elasticsearch", "password");
        let http = http();
        let settings = http.put(format!("http://{address}/chat-*-messages/_settings"));
        let settings = settings
            .basic_auth("elastic", Some(password))
            .json(&json!({ "index.final_pipeline": name }));
        let response = settings.send().await.expect("Elasticsearch answers");
        response
            .error_for_status()
            .expect("the index accepts settings");
    }

    /// Limits a worker to few more files than it has open. Only the user of a process may limit it.
    async fn limit_open_files(&self) {
        let open = self
            .prometheus
            .values("max(process_open_fds{component=\"worker-chats\"})")
            .await;
        let open = open.expect("Prometheus answers")[0];
        let (node, process) = self.worker().await;
        let limit = format!("--nofile={:.0}:", open * 1.15 + 1.0);
        docker(&[
            "exec",
            "--user=65532:65532",
            &node,
            "prlimit",
            "--pid",
            &process,
            &limit,
        ]);
    }

    /// The node and the process id of the worker for chats, once it runs.
    async fn worker(&self) -> (String, String) {
        let path = "--output=jsonpath={.items[0].spec.nodeName} {.items[0].status.containerStatuses[0].containerID}";
        let worker = async || {
            let found = self.system.kubectl(&["get", "pods", WORKER, path]);
            let (node, container) = found.split_once(" containerd://")?;
            let find = format!(
                "ctr --namespace k8s.io tasks list | awk '$1 == \"{container}\" {{ print $2 }}'"
            );
            let process = docker(&["exec", node, "bash", "-c", &find]);
            (!process.is_empty()).then(|| (node.to_owned(), process))
        };
        let worker = eventually(SOON, worker, Option::is_some).await;
        worker.expect("only a running process is accepted")
    }

    /// The API still accepts messages, but they wait in the queue.
    pub(super) async fn lock_table(&mut self) {
        let system = self.system.clone();
        // The named lock identifies the connection. Reading the process list fails while a
        // statement in it has binary values.
        let lock = "DO GET_LOCK('alerts', 0); LOCK TABLES messages WRITE; SELECT SLEEP(900)";
        let lock = tokio::spawn(async move { system.sql(lock) });
        let clients = self.start_clients(6, 2);
        self.wait_until_firing(&["ChatCommandsWait", "ChatRequestsSlow"])
            .await;
        drop(clients);
        let found = self.system.sql("SELECT IS_USED_LOCK('alerts')");
        let id = found.lines().last().expect("the table is locked");
        self.system.sql(&format!("KILL QUERY {id}"));
        lock.await
            .expect("the client of the database does not panic");
        self.wait_until_no_alert_fires().await;
    }

    /// Uses a wrong password for the account of the migration, adds webhooks that cannot be
    /// reached, and kills a worker repeatedly. These alerts take longest to clear, so they do it at
    /// the same time.
    pub(super) async fn fail_migration_and_webhooks_and_restart_worker(&mut self) {
        let system = self.system.clone();
        let url = system.secret_value("chat-mysql", "migrationUrl");
        let set_url = |url: &str| {
            system.set_secret("chat-mysql", &[("migrationUrl", url)]);
            system.trigger_reconcile();
        };
        set_url(&url.replace("chat_migrate:", "chat_migrate:not-"));
        let webhooks = self.add_unreachable_webhooks().await;
        self.restart_worker().await;
        self.wait_until_firing(&[
            "ChatMigrationFails",
            "ChatProcessRestarts",
            "ChatWebhooksFail",
        ])
        .await;
        for webhook in webhooks {
            self.client.delete(&webhook).await.expect(204);
        }
        set_url(&url);
        self.wait_until_no_alert_fires().await;
    }

    /// Adds webhooks and a message for them. Returns the paths of the webhooks.
    async fn add_unreachable_webhooks(&self) -> Vec<String> {
        let webhooks = self.messages.replace("/chats/1/messages", "/webhooks");
        let mut created = Vec::new();
        for _ in 0..10 {
            let body = json!({ "url": "https://localhost/" });
            let webhook = self.client.post(&webhooks, body).await.expect(201);
            created.push(webhook.location());
        }
        let body = json!({ "content": "for the webhooks" });
        self.client.post(&self.messages, body).await.expect(201);
        created
    }

    /// Kills the process three times. Prometheus must have seen each restart before the next one.
    async fn restart_worker(&self) {
        let pod = self.system.kubectl(&[
            "get",
            "pods",
            WORKER,
            "--output=jsonpath={.items[0].metadata.name}",
        ]);
        for count in 1..=3 {
            let (node, process) = self.worker().await;
            docker(&["exec", &node, "kill", "-KILL", &process]);
            let restarts =
                format!("changes(process_start_time_seconds{{pod=\"{pod}\"}}[5m]) >= {count}");
            let seen = async || self.prometheus.values(&restarts).await;
            eventually(SOON, seen, |seen| {
                seen.as_ref().is_ok_and(|seen| !seen.is_empty())
            })
            .await
            .expect("only a successful result is accepted");
        }
    }

    pub(super) async fn revoke_rights_of_operator_and_stop_it(&mut self) {
        let budgets = ["poddisruptionbudgets", OF_SYSTEM];
        self.system
            .kubectl(&["delete", "clusterrolebinding/chat-operator"]);
        // The operator has to create them again.
        self.system.kubectl(&["delete", budgets[0], budgets[1]]);
        self.wait_until_firing(&["ChatOperatorFails"]).await;
        let stop = ["scale", "deployment/chat-operator", "--replicas=0"];
        self.system.kubectl(&stop);
        self.wait_until_firing(&["ChatOperatorDown"]).await;
        // This restores both the rights and the number of pods.
        install_operator(&self.system, &[]);
        let found = async || self.system.list(&budgets);
        eventually(SOON, found, |found| !found.is_empty()).await;
        self.wait_until_no_alert_fires().await;
    }

    /// Rolls out a version that has an image of the workers, but none of the API, which follows the
    /// workers.
    pub(super) async fn block_rollout(&mut self) {
        let (start, end) = VERSION.split_at(VERSION.len() - 1);
        let other = format!("{start}{}", if end == "9" { 8 } else { 9 });
        let copy = format!("version={VERSION} other={other}\n{OTHER_WORKER}");
        for node in &NODES[1..] {
            docker(&["exec", node, "bash", "-euo", "pipefail", "-c", &copy]);
        }
        self.system.set_version(&other);
        self.wait_until_firing(&["ChatVersionsMixed"]).await;
        self.system.set_version(VERSION);
        self.wait_until_no_alert_fires().await;
    }

    /// Restores a copy that lacks the last message.
    pub(super) async fn restore_database(&mut self) {
        let [copy, restore] = documented_commands(PAGE, "## Backing up the database");
        let [stop, start] = documented_commands(PAGE, "### With the operator");
        let dir = tempfile::tempdir().expect("a directory can be created");
        let run = |commands: &str| tokio::task::block_in_place(|| run(commands, dir.path()));
        run(&copy);
        let body = json!({ "content": "after the copy" });
        let created = self.client.post(&self.messages, body).await.expect(201);
        let stored = created.location();
        let is_stored = |read: &Response| read.status == 200;
        self.client.get_until(&stored, is_stored).await;
        for commands in [stop, restore, start] {
            run(&commands);
        }
        self.wait_until_firing(&["ChatDatabaseWentBack"]).await;
        self.wait_until_no_alert_fires().await;
    }
}

/// Makes an image of chat-worker on a node that differs only in the version that the program
/// reports. The other version has the same length, so it can be replaced in the program.
const OTHER_WORKER: &str = r#"
image=ghcr.io/chatsystem/chat-worker
cd "$(mktemp -d)"
mkdir image files
ctr --namespace k8s.io images mount $image:$version image > /dev/null
cp --archive image/. files
ctr --namespace k8s.io images unmount --rm image > /dev/null
LC_ALL=C sed -i "s/${version//./\\.}/$other/g" files/usr/local/bin/chat-worker
tar --create --file layer.tar --directory files .
digest=$(sha256sum layer.tar | cut -d' ' -f1)
cat > config.json << END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]},
 "config": {"User": "65532:65532", "WorkingDir": "/", "Entrypoint": ["/usr/local/bin/chat-worker"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["'$image:$other'"], "Layers": ["layer.tar"]}]' > manifest.json
tar --create manifest.json config.json layer.tar | ctr --namespace k8s.io images import - > /dev/null
rm -r "$PWD"
"#;
