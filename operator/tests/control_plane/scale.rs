//! Scaling: of the workers, by the backlog that a fake management API reports, and of the API.

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::{with_a_running_system, with_an_operator};
use crate::interceptor::{Action, Interceptor, Operation};
use crate::namespace::{TestNamespace, is_ready};
use crate::rollout::migrations;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures::StreamExt;
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::batch::v1::CronJob;
use kube::api::{DeleteParams, ListParams, PostParams, WatchEvent, WatchParams};
use operator::crd::{ApiAutoscaling, TlsMode};
use operator::names::Component;
use serde_json::{Value, json};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// A fake RabbitMQ management API. It reports a backlog in `chat.messages.0`, and that the other
/// queues are empty.
#[derive(Clone)]
pub(crate) struct FakeManagementApi {
    /// The number of ready messages. If it is negative, the API answers 503.
    backlog: Arc<AtomicI64>,
    requests: Arc<AtomicUsize>,
    backlog_reported_at: Arc<Mutex<Option<Instant>>>,
}

impl FakeManagementApi {
    /// Starts the server as one of `tasks`, and returns its URL. It ends when `tasks` is dropped.
    pub(crate) async fn start(tasks: &mut JoinSet<()>) -> (Self, String) {
        let management = Self {
            backlog: Arc::default(),
            requests: Arc::default(),
            backlog_reported_at: Arc::default(),
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://chat:secret@{}", listener.local_addr().unwrap());
        let router = Router::new()
            .route("/api/queues/{vhost}", get(list_queues))
            .with_state(management.clone());
        tasks.spawn(async move { axum::serve(listener, router).await.unwrap() });
        (management, url)
    }

    pub(crate) fn set_backlog(&self, messages: i64) {
        self.backlog.store(messages, Ordering::Relaxed);
    }

    fn set_unavailable(&self) {
        self.backlog.store(-1, Ordering::Relaxed);
    }

    /// When a response reported a backlog for the first time.
    pub(crate) fn backlog_reported_at(&self) -> Option<Instant> {
        *self.backlog_reported_at.lock().unwrap()
    }

    /// Waits for `count` further requests.
    async fn wait_for_requests(&self, count: usize) {
        let before = self.requests.load(Ordering::Relaxed);
        let expected = format!("the management API gets {count} requests");
        eventually(&expected, async || {
            (self.requests.load(Ordering::Relaxed) >= before + count).then_some(())
        })
        .await;
    }
}

async fn list_queues(
    State(management): State<FakeManagementApi>,
    Path(vhost): Path<String>,
) -> Response {
    management.requests.fetch_add(1, Ordering::Relaxed);
    let backlog = management.backlog.load(Ordering::Relaxed);
    if backlog < 0 || vhost != "chat" {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }
    if backlog > 0 {
        management
            .backlog_reported_at
            .lock()
            .unwrap()
            .get_or_insert_with(Instant::now);
    }
    let names = [
        "chat.chats",
        "chat.messages.0",
        "chat.messages.0.bulk",
        "chat.suspect",
        "chat.unrouted",
        "chat.indexing",
        "chat.indexing.bulk",
        "chat.dead",
    ];
    let queues: Vec<Value> = names
        .iter()
        .map(|name| {
            let ready = if *name == "chat.messages.0" { backlog } else { 0 };
            json!({ "name": name, "state": "running", "messages_ready": ready, "messages_unacknowledged": 0 })
        })
        .collect();
    axum::Json(queues).into_response()
}

async fn install(namespace: &TestNamespace, management_url: &str) {
    namespace
        .put_rabbitmq_secret("amqp://chat:secret@127.0.0.1:1/chat", management_url)
        .await;
    namespace
        .install(|system| system.spec.rabbitmq.tls.mode = TlsMode::Plaintext)
        .await;
    namespace.wait_until_ready().await;
    namespace
        .wait_for_reason("QueueMetricsAvailable", "SampleComplete")
        .await;
}

/// How often the operator has scaled the workers for messages.
fn times_scaled(namespace: &TestNamespace) -> usize {
    let requests = namespace.requests();
    let scaled = requests.iter().filter(|request| {
        request.is_write()
            && request.resource == "deployments/scale"
            && request.name == "acme-worker-messages"
            && request.code == 200
    });
    scaled.count()
}

#[test]
fn workers_scale_with_the_backlog_and_stay_while_it_is_unknown() {
    with_an_operator(async |namespace, _| {
        let mut tasks = JoinSet::new();
        let (management, url) = FakeManagementApi::start(&mut tasks).await;
        install(&namespace, &url).await;
        // Without stabilization, a wrong decision to scale down would take effect at once.
        let autoscaling = json!({ "scaleDownStabilizationSeconds": 0 });
        namespace
            .patch(json!({ "spec": { "workers": { "messages": { "autoscaling": autoscaling } } } }))
            .await;
        namespace.wait_for_message_workers(1).await;

        management.set_backlog(18_000);
        namespace.wait_for_message_workers(4).await;
        let status = eventually("the status contains the backlog", async || {
            let status = namespace.system().await.status?;
            (status.backlog == Some(18_000)).then_some(status)
        })
        .await;
        let messages = status
            .workers
            .iter()
            .find(|workers| workers.role.name() == "messages");
        assert_eq!(messages.unwrap().desired_replicas, 4);

        management.set_unavailable();
        namespace
            .wait_for_reason("QueueMetricsAvailable", "ManagementUnreachable")
            .await;
        // The operator decides after each response, and every five seconds in between.
        management.wait_for_requests(2).await;
        namespace.trigger_reconcile().await;
        namespace
            .wait_for_reason("QueueMetricsAvailable", "ManagementUnreachable")
            .await;
        assert_eq!(
            times_scaled(&namespace),
            1,
            "the workers are only scaled up"
        );
        namespace.wait_for_message_workers(4).await;
    });
}

/// Answers every write of the status with a conflict, as if another client had always written it
/// before.
struct StatusConflicts;

impl Interceptor for StatusConflicts {
    fn action(&self, operation: Operation, path: &str) -> Action {
        match operation {
            Operation::Write(_) if path.ends_with("/chatsystems/acme/status") => {
                Action::RespondError(409)
            }
            _ => Action::Forward,
        }
    }
}

#[test]
fn a_status_that_cannot_be_written_does_not_shorten_the_cooldown() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let mut tasks = JoinSet::new();
        let (management, url) = FakeManagementApi::start(&mut tasks).await;
        let operator = EmbeddedOperator::start(&namespace);
        install(&namespace, &url).await;
        let autoscaling = json!({ "maxReplicas": 1000, "backlogPerReplica": 1 });
        namespace
            .patch(json!({ "spec": { "workers": { "messages": { "autoscaling": autoscaling } } } }))
            .await;
        namespace.wait_until_ready().await;
        drop(operator);

        let started = Instant::now();
        management.set_backlog(1_000);
        let conflicts = Arc::new(StatusConflicts);
        let _operator = EmbeddedOperator::start_with_interceptor(&namespace, conflicts);
        eventually("there are more workers", async || {
            (times_scaled(&namespace) > 0).then_some(())
        })
        .await;
        for _ in 0..3 {
            namespace.trigger_reconcile().await;
            management.wait_for_requests(1).await;
        }
        let (times, seconds) = (times_scaled(&namespace), started.elapsed().as_secs());
        let max_times = 1 + usize::try_from(seconds / 15).unwrap();
        assert!(times <= max_times, "{times} times in {seconds} s");
    });
}

#[test]
fn a_missing_url_of_the_management_api_is_reported() {
    with_an_operator(async |namespace, _| {
        let mut tasks = JoinSet::new();
        let (_, url) = FakeManagementApi::start(&mut tasks).await;
        install(&namespace, &url).await;
        namespace.delete_secret("acme-rabbitmq").await;
        namespace.trigger_reconcile().await;
        namespace
            .wait_for_reason("QueueMetricsAvailable", "AddressMissing")
            .await;
    });
}

#[test]
fn enabling_autoscaling_starts_an_api_that_had_zero_replicas() {
    with_an_operator(async |namespace, _| {
        let api = |api: Value| json!({ "spec": { "api": api } });
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        namespace.patch(api(json!({ "replicas": 0 }))).await;
        namespace.wait_for_replicas("acme-api", 0).await;
        let autoscaling = json!({ "minReplicas": 2, "maxReplicas": 4 });
        namespace
            .patch(api(json!({ "autoscaling": autoscaling })))
            .await;
        namespace.wait_for_replicas("acme-api", 2).await;
    });
}

#[test]
fn the_api_is_scaled_while_a_secret_is_missing() {
    with_a_running_system(async |namespace, _| {
        namespace.delete_secret("acme-redis").await;
        namespace
            .patch(json!({ "spec": { "api": { "replicas": 1 } } }))
            .await;
        namespace.wait_for_replicas("acme-api", 1).await;
        namespace.wait_for_reason("Ready", "SecretNotFound").await;
    });
}

/// Forbids requests whose path contains this text.
struct Forbidden(&'static str);

impl Interceptor for Forbidden {
    fn action(&self, _: Operation, path: &str) -> Action {
        if path.contains(self.0) {
            Action::RespondError(403)
        } else {
            Action::Forward
        }
    }
}

#[test]
fn a_missing_secret_is_reported_even_if_the_api_cannot_be_scaled() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        drop(operator);
        namespace.delete_secret("acme-redis").await;
        namespace
            .patch(json!({ "spec": { "api": { "replicas": 1 } } }))
            .await;
        let forbidden = Arc::new(Forbidden("/deployments/acme-api/scale"));
        let _operator = EmbeddedOperator::start_with_interceptor(&namespace, forbidden);
        namespace.wait_for_reason("Ready", "SecretNotFound").await;
    });
}

#[test]
fn a_hibernating_system_has_no_pods_until_it_wakes() {
    with_an_operator(async |namespace, _| {
        let autoscaling = json!({ "minReplicas": 2, "maxReplicas": 4 });
        let autoscaling: ApiAutoscaling = serde_json::from_value(autoscaling).unwrap();
        namespace
            .install(|system| system.spec.api.autoscaling = Some(autoscaling))
            .await;
        namespace.wait_until_ready().await;
        let jobs = migrations(&namespace).await;

        // Without pods, nothing needs the Secret. The new version is migrated when the system
        // wakes.
        namespace.delete_secret("acme-redis").await;
        let asleep = json!({ "hibernate": true, "version": "0.2.0" });
        namespace.patch(json!({ "spec": asleep })).await;
        namespace.wait_until_ready().await;
        for component in Component::WITH_DEPLOYMENT {
            let deployment = component.object_name("acme");
            namespace.wait_for_replicas(&deployment, 0).await;
        }
        assert_eq!(migrations(&namespace).await, jobs);
        let cron_jobs = namespace.api::<CronJob>();
        let cron_jobs = cron_jobs.list(&ListParams::default()).await.unwrap();
        assert!(cron_jobs.items.is_empty());

        // During a pause it stays without pods, whatever `hibernate` is.
        for hibernate in [true, false] {
            let paused = json!({ "paused": true, "hibernate": hibernate });
            namespace.patch(json!({ "spec": paused })).await;
            namespace.wait_for_reason("Progressing", "Paused").await;
            namespace.wait_for_message_workers(0).await;
        }

        namespace.put_secret("acme-redis", "1").await;
        namespace
            .patch(json!({ "spec": { "paused": false } }))
            .await;
        namespace.wait_until_rolled_out().await;
        namespace.wait_for_replicas("acme-api", 2).await;
    });
}

#[test]
fn a_system_is_scaled_and_hibernates_even_if_the_operator_may_not_read_secrets() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        drop(operator);
        let forbidden = Arc::new(Forbidden("/secrets/"));
        let _operator = EmbeddedOperator::start_with_interceptor(&namespace, forbidden);
        namespace
            .patch(json!({ "spec": { "api": { "replicas": 1 } } }))
            .await;
        namespace.wait_for_replicas("acme-api", 1).await;
        namespace.wait_for_reason("Ready", "Forbidden").await;
        namespace
            .patch(json!({ "spec": { "hibernate": true } }))
            .await;
        namespace.wait_until_ready().await;
        namespace.wait_for_replicas("acme-api", 0).await;
    });
}

/// Delays the next event of a Deployment after the API was scaled, by breaking the connection of
/// its watch.
#[derive(Default)]
struct LateEvent {
    is_due: AtomicBool,
}

impl Interceptor for LateEvent {
    fn action(&self, operation: Operation, path: &str) -> Action {
        match operation {
            Operation::Write(_) if path.ends_with("/deployments/acme-api/scale") => {
                self.is_due.store(true, Ordering::SeqCst);
                Action::Forward
            }
            Operation::WatchEvent
                if path.ends_with("/deployments") && self.is_due.swap(false, Ordering::SeqCst) =>
            {
                Action::BreakConnection
            }
            _ => Action::Forward,
        }
    }
}

#[test]
fn a_rollout_is_complete_only_when_the_api_has_its_new_number_of_pods() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let late_event = Arc::new(LateEvent::default());
        let _operator = EmbeddedOperator::start_with_interceptor(&namespace, late_event);
        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
        let before = namespace.system().await.metadata.resource_version.unwrap();
        let change = json!({ "spec": { "api": { "replicas": 3 } } });
        let generation = namespace.patch(change).await.metadata.generation;

        let systems = namespace.systems();
        let versions = systems.watch(&WatchParams::default(), &before).await;
        let complete = versions.unwrap().filter_map(async |event| {
            let WatchEvent::Modified(system) = event.unwrap() else {
                return None;
            };
            (system.metadata.generation == generation && is_ready(&system)).then_some(system)
        });
        let first = pin!(complete).next().await.expect("the watch ended");
        assert_eq!(first.status.unwrap().api.unwrap().ready_replicas, 3);
    });
}

#[test]
fn deployments_with_a_foreign_autoscaler_are_not_scaled() {
    with_an_operator(async |namespace, _| {
        let mut tasks = JoinSet::new();
        let (management, url) = FakeManagementApi::start(&mut tasks).await;
        install(&namespace, &url).await;
        let autoscalers = namespace.api::<HorizontalPodAutoscaler>();
        let targets = ["acme-worker-messages", "acme-api"];
        for target in targets {
            // `kubectl autoscale` names the autoscaler after the Deployment too.
            let foreign = json!({
                "metadata": { "name": target },
                "spec": {
                    "maxReplicas": 3,
                    "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": target },
                },
            });
            let foreign: HorizontalPodAutoscaler = serde_json::from_value(foreign).unwrap();
            let created = autoscalers.create(&PostParams::default(), &foreign).await;
            created.unwrap();
        }

        management.set_backlog(18_000);
        namespace
            .patch(json!({ "spec": { "api": { "replicas": 3 } } }))
            .await;
        eventually("both foreign autoscalers are reported", async || {
            (namespace.events("ForeignAutoscaler").await.len() == 2).then_some(())
        })
        .await;
        namespace.wait_for_message_workers(1).await;
        namespace.wait_for_replicas("acme-api", 2).await;
        for target in targets {
            let deleted = autoscalers.delete(target, &DeleteParams::default()).await;
            deleted.unwrap();
        }
        namespace.wait_for_message_workers(4).await;
        namespace.trigger_reconcile().await;
        namespace.wait_for_replicas("acme-api", 3).await;
    });
}

#[test]
fn a_role_that_cannot_be_scaled_does_not_block_the_others() {
    with_a_running_system(async |namespace, _| {
        let scaling_of_chats = json!({
            "rules": [{ "apiGroups": ["apps"], "apiVersions": ["v1"],
                "operations": ["UPDATE"], "resources": ["deployments/scale"] }],
            "matchConditions": [{ "name": "chats", "expression": "request.name == 'acme-worker-chats'" }],
        });
        namespace.install_broken_webhook(scaling_of_chats).await;
        let two_replicas = json!({ "autoscaling": { "minReplicas": 2 } });
        let workers = json!({ "chats": two_replicas, "messages": two_replicas });
        namespace
            .patch(json!({ "spec": { "workers": workers } }))
            .await;
        namespace.wait_for_replicas("acme-worker-messages", 2).await;
        namespace.remove_webhook().await;
        namespace.wait_for_replicas("acme-worker-chats", 2).await;
        namespace.wait_until_ready().await;
    });
}
