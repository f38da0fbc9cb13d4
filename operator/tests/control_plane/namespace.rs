//! The namespace of a test: functions to create and change its objects, to read the operator's
//! requests, and to wait for a state.

use crate::control_plane::{
    client_config, eventually, install_definition, install_prerequisites, object_meta,
};
use crate::rights::granted::RIGHTS;
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use k8s_openapi::api::events::v1::Event;
use kube::api::{DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams};
use kube::core::ApiResource;
use kube::{Api, Client};
use operator::crd::{ChatSystem, Role};
use operator::manifest;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::sync::atomic::{AtomicUsize, Ordering};

pub(crate) const TEN_LINES: &str = include_str!("../../../examples/ten-lines.yaml");

/// The namespace of a test, and access to it.
#[derive(Clone)]
pub(crate) struct TestNamespace {
    /// A client with all rights.
    pub(crate) admin: Client,
    pub(crate) kubeconfig: String,
    pub(crate) name: String,
    /// The file to which the API server logs every request of an operator.
    audit_log: String,
    /// The length of that file when the namespace was created.
    audit_log_start: u64,
}

/// A request of the operator, as recorded in the API server's audit log.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) verb: String,
    /// Resource and subresource, such as `deployments/scale`.
    pub(crate) resource: String,
    /// The name of the object.
    pub(crate) name: String,
    /// The status code of the response.
    pub(crate) code: u64,
}

impl Request {
    pub(crate) fn is_write(&self) -> bool {
        !matches!(self.verb.as_str(), "get" | "list" | "watch")
    }
}

impl TestNamespace {
    pub(crate) async fn new(kubeconfig: &str, audit_log: &str) -> Self {
        static CREATED: AtomicUsize = AtomicUsize::new(0);
        let _ = rustls::crypto::ring::default_provider().install_default();
        let admin = Client::try_from(client_config(kubeconfig, "admin").await).unwrap();
        install_prerequisites(&admin).await;
        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let name = format!("test-{}-{number}", std::process::id());
        let namespaces: Api<Namespace> = Api::all(admin.clone());
        let object = Namespace {
            metadata: object_meta(&name),
            ..Namespace::default()
        };
        namespaces
            .create(&PostParams::default(), &object)
            .await
            .unwrap();
        let namespace = Self {
            admin,
            kubeconfig: kubeconfig.to_owned(),
            name,
            audit_log: audit_log.to_owned(),
            audit_log_start: std::fs::metadata(audit_log).unwrap().len(),
        };
        namespace.grant_rights().await;
        namespace.put_secrets("1").await;
        namespace
    }

    /// Grants the operator what its chart grants in a watched namespace.
    async fn grant_rights(&self) {
        let rules: Value = serde_saphyr::from_str(RIGHTS).unwrap();
        let role = json!({ "metadata": { "name": "operator" }, "rules": rules });
        let binding = json!({
            "metadata": { "name": "operator" },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "operator" },
            "subjects": [{ "apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "operator" }],
        });
        self.create("rbac.authorization.k8s.io/v1", "Role", "roles", role)
            .await;
        self.create(
            "rbac.authorization.k8s.io/v1",
            "RoleBinding",
            "rolebindings",
            binding,
        )
        .await;
    }

    async fn create(&self, api_version: &str, kind: &str, plural: &str, object: Value) {
        let api = self.dynamic_api(api_version, kind, plural);
        let object: DynamicObject = serde_json::from_value(object).unwrap();
        api.create(&PostParams::default(), &object).await.unwrap();
    }

    /// Access to objects of a kind for which there is no Rust type.
    pub(crate) fn dynamic_api(
        &self,
        api_version: &str,
        kind: &str,
        plural: &str,
    ) -> Api<DynamicObject> {
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let resource = ApiResource {
            group: group.to_owned(),
            version: version.to_owned(),
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            plural: plural.to_owned(),
        };
        Api::namespaced_with(self.admin.clone(), &self.name, &resource)
    }

    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>,
    {
        Api::namespaced(self.admin.clone(), &self.name)
    }

    pub(crate) fn systems(&self) -> Api<ChatSystem> {
        self.api()
    }

    /// Writes the Secrets that the sample refers to.
    pub(crate) async fn put_secrets(&self, password: &str) {
        for name in [
            "acme-mysql",
            "acme-redis",
            "acme-rabbitmq",
            "acme-elasticsearch",
        ] {
            self.put_secret(name, password).await;
        }
    }

    pub(crate) async fn put_secret(&self, name: &str, password: &str) {
        // Nothing listens on port 1.
        let url = format!("amqps://chat:{password}@127.0.0.1:1/chat");
        let management = format!("https://chat:{password}@127.0.0.1:1");
        self.put_urls(name, &url, &management).await;
    }

    pub(crate) async fn delete_secret(&self, name: &str) {
        let secrets: Api<Secret> = self.api();
        secrets
            .delete(name, &DeleteParams::default())
            .await
            .unwrap();
    }

    /// Writes the Secret with the URLs of RabbitMQ and its management API.
    pub(crate) async fn put_rabbitmq_secret(&self, url: &str, management: &str) {
        self.put_urls("acme-rabbitmq", url, management).await;
    }

    async fn put_urls(&self, name: &str, url: &str, management: &str) {
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": name },
            "stringData": { "url": url, "managementUrl": management },
        });
        let secrets: Api<Secret> = self.api();
        let params = PatchParams::apply("test").force();
        let patch = Patch::Apply(&secret);
        secrets.patch(name, &params, &patch).await.unwrap();
    }

    /// Creates the ten-line sample, modified by `change`.
    pub(crate) async fn install(&self, change: impl FnOnce(&mut ChatSystem)) -> ChatSystem {
        let mut system = self.sample();
        change(&mut system);
        self.systems()
            .create(&PostParams::default(), &system)
            .await
            .unwrap()
    }

    pub(crate) fn sample(&self) -> ChatSystem {
        let mut system = manifest::read(TEN_LINES).unwrap().remove(0);
        system.metadata.namespace = Some(self.name.clone());
        system
    }

    pub(crate) async fn system(&self) -> ChatSystem {
        self.systems().get("acme").await.unwrap()
    }

    pub(crate) async fn patch(&self, patch: Value) -> ChatSystem {
        self.try_patch(patch).await.unwrap()
    }

    pub(crate) async fn try_patch(&self, patch: Value) -> Result<ChatSystem, kube::Error> {
        let params = PatchParams::default();
        self.systems()
            .patch("acme", &params, &Patch::Merge(&patch))
            .await
    }

    /// Installs a resource definition for a kind, which accepts any content.
    pub(crate) async fn install_kind(&self, group: &str, kind: &str, plural: &str) {
        let anything = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {
                "name": format!("{plural}.{group}"),
                // Required for the API groups of Kubernetes, such as gateway.networking.k8s.io.
                "annotations": { "api-approved.kubernetes.io": "unapproved, of a test" },
            },
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": { "kind": kind, "plural": plural },
                "versions": [{
                    "name": "v1",
                    "served": true,
                    "storage": true,
                    "schema": { "openAPIV3Schema": anything },
                }],
            },
        });
        install_definition(&self.admin, serde_json::from_value(definition).unwrap()).await;
    }

    /// Makes the operator reconcile the system completely, by changing an annotation.
    pub(crate) async fn trigger_reconcile(&self) {
        static TRIGGERED: AtomicUsize = AtomicUsize::new(0);
        let number = TRIGGERED.fetch_add(1, Ordering::Relaxed).to_string();
        self.patch(json!({ "metadata": { "annotations": { "test/reconcile": number } } }))
            .await;
    }

    /// Changes an annotation of every Deployment, so that a `FakeKubelet` updates their status.
    pub(crate) async fn touch_deployments(&self) {
        let deployments = self.api::<Deployment>();
        let touch = Patch::Merge(json!({ "metadata": { "annotations": { "test/touched": "1" } } }));
        for deployment in deployments.list(&ListParams::default()).await.unwrap() {
            let name = deployment.metadata.name.unwrap();
            deployments
                .patch(&name, &PatchParams::default(), &touch)
                .await
                .unwrap();
        }
    }

    /// Status and reason of a condition. `None` while the status does not cover the newest
    /// specification.
    pub(crate) async fn condition(&self, type_: &str) -> Option<(String, String)> {
        condition(&self.systems().get_opt("acme").await.unwrap()?, type_)
    }

    /// All requests of the operator in this namespace so far.
    pub(crate) fn requests(&self) -> Vec<Request> {
        let mut log = File::open(&self.audit_log).unwrap();
        log.seek(SeekFrom::Start(self.audit_log_start)).unwrap();
        let in_namespace = format!("\"namespace\":\"{}\"", self.name);
        let lines = complete_lines(log).filter(|line| line.contains(&in_namespace));
        let entries = lines.map(|line| serde_json::from_str::<Value>(&line).unwrap());
        let by_operator = entries.filter(|entry| entry["user"]["username"] == "operator");
        by_operator
            .map(|entry| {
                let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
                let object = &entry["objectRef"];
                let parts = [text(&object["resource"]), text(&object["subresource"])];
                Request {
                    verb: text(&entry["verb"]),
                    resource: parts.join("/").trim_end_matches('/').to_owned(),
                    name: text(&object["name"]),
                    code: entry["responseStatus"]["code"].as_u64().unwrap_or(0),
                }
            })
            .collect()
    }

    /// Waits until the system is ready, with the requested version and number of replicas
    /// everywhere.
    pub(crate) async fn wait_until_rolled_out(&self) {
        self.wait_until_ready().await;
        eventually(
            "all Deployments have the requested version and replicas",
            async || {
                let spec = self.system().await.spec;
                let deployments = self
                    .api::<Deployment>()
                    .list(&ListParams::default())
                    .await
                    .unwrap();
                let rolled_out = deployments.iter().all(|deployment| {
                    let name = deployment.metadata.name.as_deref().unwrap();
                    let deployed = deployment.spec.as_ref().unwrap();
                    let pod = deployed.template.spec.as_ref().unwrap();
                    let image = pod.containers[0].image.as_deref().unwrap();
                    let has_version = image.ends_with(&format!(":{}", spec.version));
                    let bounds = |role| {
                        let bounds = &spec.workers.role(role).autoscaling;
                        bounds.min_replicas..=bounds.max_replicas
                    };
                    // No controller acts on HorizontalPodAutoscalers here, so any number above 0 is
                    // accepted.
                    let replicas = match name.strip_prefix("acme-worker-") {
                        None if spec.api.autoscaling.is_some() => 1..=i32::MAX,
                        None => spec.api.replicas..=spec.api.replicas,
                        Some("chats") => bounds(Role::Chats),
                        Some("messages") => bounds(Role::Messages),
                        Some("indexing") => bounds(Role::Indexing),
                        Some(_) => bounds(Role::Webhooks),
                    };
                    has_version && replicas.contains(&deployed.replicas.unwrap())
                });
                (rolled_out && deployments.items.len() == 5).then_some(())
            },
        )
        .await;
        self.wait_until_ready().await;
    }

    /// Like `wait_until_rolled_out`, but first waits until this annotation of the API's pods
    /// differs from `before`.
    pub(crate) async fn wait_until_rolled_out_after(&self, before: &str, annotation: &str) {
        eventually("the pods of the API are replaced", async || {
            (self.pod_annotation("acme-api", annotation).await != before).then_some(())
        })
        .await;
        self.wait_until_rolled_out().await;
    }

    /// The value of an annotation in the pod template of a Deployment.
    pub(crate) async fn pod_annotation(&self, deployment: &str, annotation: &str) -> String {
        let deployment = self.api::<Deployment>().get(deployment).await.unwrap();
        let pods = deployment.spec.unwrap().template.metadata.unwrap();
        pods.annotations.unwrap()[annotation].clone()
    }

    /// Waits until the system is ready and no rollout is in progress.
    pub(crate) async fn wait_until_ready(&self) {
        eventually(
            "the system is ready and no rollout is in progress",
            async || {
                let system = self.systems().get_opt("acme").await.unwrap()?;
                is_ready(&system).then_some(())
            },
        )
        .await;
    }

    pub(crate) async fn wait_for_message_workers(&self, replicas: i32) {
        self.wait_for_replicas("acme-worker-messages", replicas)
            .await;
    }

    /// Waits until the specification of a Deployment has this number of replicas.
    pub(crate) async fn wait_for_replicas(&self, deployment: &str, replicas: i32) {
        eventually(
            &format!("{deployment} has {replicas} replicas"),
            async || {
                let found = self.api::<Deployment>().get(deployment).await.unwrap();
                (found.spec?.replicas == Some(replicas)).then_some(())
            },
        )
        .await;
    }

    /// Installs an admission webhook that never answers, so that the API server refuses the
    /// requests that it selects in this namespace. `selection` contains its `rules` and
    /// `matchConditions`.
    pub(crate) async fn install_broken_webhook(&self, selection: Value) {
        let mut webhook = json!({
            "name": "broken.example.com",
            // Nothing listens on this port.
            "clientConfig": { "url": "https://127.0.0.1:1" },
            "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": self.name } },
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        });
        let selection = selection.as_object().unwrap().clone();
        webhook.as_object_mut().unwrap().extend(selection);
        let configuration: ValidatingWebhookConfiguration = serde_json::from_value(json!({
            "metadata": { "name": self.name },
            "webhooks": [webhook],
        }))
        .unwrap();
        let webhooks: Api<ValidatingWebhookConfiguration> = Api::all(self.admin.clone());
        webhooks
            .create(&PostParams::default(), &configuration)
            .await
            .unwrap();
    }

    pub(crate) async fn remove_webhook(&self) {
        let webhooks: Api<ValidatingWebhookConfiguration> = Api::all(self.admin.clone());
        webhooks
            .delete(&self.name, &DeleteParams::default())
            .await
            .unwrap();
    }

    /// Waits for an event with this reason and returns the first one.
    pub(crate) async fn wait_for_event(&self, reason: &str) -> Event {
        eventually(
            &format!("there is an event with the reason {reason}"),
            async || self.events(reason).await.into_iter().next(),
        )
        .await
    }

    pub(crate) async fn events(&self, reason: &str) -> Vec<Event> {
        let events = self.api::<Event>();
        let events = events.list(&ListParams::default()).await.unwrap().items;
        let has_reason = |event: &Event| event.reason.as_deref() == Some(reason);
        events.into_iter().filter(has_reason).collect()
    }

    /// Waits until the condition of this type has this reason.
    pub(crate) async fn wait_for_reason(&self, condition: &str, reason: &str) {
        let expected = format!("the condition {condition} has the reason {reason}");
        eventually(&expected, async || {
            let (_, found) = self.condition(condition).await?;
            (found == reason).then_some(())
        })
        .await;
    }
}

/// Status and reason of a condition. `None` while the status does not cover the newest
/// specification.
fn condition(system: &ChatSystem, type_: &str) -> Option<(String, String)> {
    let status = system.status.as_ref()?;
    if status.observed_generation != system.metadata.generation {
        return None;
    }
    let mut conditions = status.conditions.iter();
    let found = conditions.find(|found| found.type_ == type_)?;
    Some((found.status.clone(), found.reason.clone()))
}

/// Whether the system is ready and no rollout is in progress.
pub(crate) fn is_ready(system: &ChatSystem) -> bool {
    let has_status = |type_: &str, expected: &str| {
        condition(system, type_).is_some_and(|(status, _)| status == expected)
    };
    has_status("Ready", "True") && has_status("Progressing", "False")
}

/// The lines of a log that is still written. A reader can see the first part of a write, so a last
/// line without its end is left out.
pub(crate) fn complete_lines(log: impl Read) -> impl Iterator<Item = String> {
    let mut log = BufReader::new(log);
    std::iter::from_fn(move || {
        let mut line = Vec::new();
        log.read_until(b'\n', &mut line).unwrap();
        (line.pop() == Some(b'\n')).then(|| String::from_utf8(line).unwrap())
    })
}

#[test]
fn a_line_that_is_being_written_is_not_read() {
    let lines: Vec<_> = complete_lines(&b"{}\n{\"a\":\"\xc3"[..]).collect();
    assert_eq!(lines, ["{}"]);
}
