//! Finds the reason why pods are not created or not ready: in the words of Kubernetes, or else in
//! the readiness reports of the pods.

use super::child_state::{ChildStates, Facts, JobFacts, without_pod_name};
use super::exit_message::{exit_message, without_account};
use super::migration::{self, Migration};
use super::rollout::Rollout;
use super::schema::schema_failure;
use super::virtual_host::virtual_host_failure;
use super::{RequestTimer, read_body};
use crate::build::{ADMIN_PORT, COMPONENT, system_objects_selector};
use crate::crd::ChatSystem;
use crate::failure::Failure;
use crate::names::Component;
use futures::future::join_all;
use k8s_openapi::api::core::v1::{ContainerStatus, Event, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use reqwest::StatusCode;
use std::time::Duration;

/// The timeout of a request to a pod. It is longer than the timeout after which a pod reports that
/// one of its servers does not respond.
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_BYTES: usize = 16 << 10;
/// The reason that Kubernetes uses if a pod cannot be created.
const FAILED_CREATE: &str = "FailedCreate";
/// The reason that Kubernetes uses if a container keeps failing.
const CRASH_LOOP: &str = "CrashLoopBackOff";
/// The maximum number of pods that are queried. Others would report the same.
const MAX_PODS: usize = 4;
/// How long a pod normally takes to start, and a program to connect to its servers.
const START_TIME: Duration = Duration::from_secs(20);

/// What the pods of a system last reported about their servers.
#[derive(Default)]
pub struct PodObservation {
    /// The content of the condition BackendsReady.
    pub backends: Option<Result<(), Failure>>,
    /// The generation of the specification, the name of the migration Job, and its state, at the
    /// last check.
    version: (Option<i64>, String, Migration),
    timer: RequestTimer,
}

impl PodObservation {
    /// Checks whether the pods can use their servers, if the next check is due.
    pub async fn update(
        &mut self,
        client: &Client,
        http: &reqwest::Client,
        system: &ChatSystem,
        children: &ChildStates,
        migration_job: &str,
        now: Timestamp,
    ) {
        let migration = migration::state(children, migration_job);
        let is_migrating = migration == Migration::Running;
        let version = (
            system.metadata.generation,
            migration_job.to_owned(),
            migration,
        );
        if self.version != version {
            // The change may have removed the cause of an earlier failure.
            *self = Self {
                backends: self.backends.take().filter(Result::is_ok),
                version,
                ..Self::default()
            };
        }
        let rollouts: Vec<(bool, bool)> = children
            .values()
            .filter_map(|child| match &child.facts {
                Facts::Deployment(facts) => Some((
                    facts.available >= facts.desired,
                    Rollout::from(facts).complete,
                )),
                _ => None,
            })
            .collect();
        if (rollouts.is_empty() && !is_migrating) || !self.timer.is_due() {
            return;
        }
        if rollouts.is_empty() {
            // Only the migration can have failed to start, and it may have started since.
            self.backends = None;
        }
        let is_available =
            !rollouts.is_empty() && rollouts.iter().all(|(is_available, _)| *is_available);
        let is_complete = !is_migrating && rollouts.iter().all(|(_, is_complete)| *is_complete);
        let failure = if is_available && is_complete {
            None
        } else {
            // While enough pods are available, new ones get time to start.
            let latest = if is_available {
                now - START_TIME
            } else {
                Timestamp::MAX
            };
            let (namespace, name) = (system.namespace().unwrap_or_default(), system.name_any());
            let failure = match refused_pods(client, &namespace, children, migration_job).await {
                Ok(None) => {
                    find_failure(
                        client,
                        http,
                        system,
                        migration_job,
                        is_migrating,
                        latest,
                        now,
                    )
                    .await
                }
                refused => refused,
            };
            match failure {
                Ok(failure) => failure,
                Err(error) => {
                    tracing::warn!(namespace, name, %error, "cannot find out why pods are not ready");
                    return;
                }
            }
        };
        self.record(failure, is_available);
    }

    /// Stores the result of a check. An earlier failure is kept if pods are unavailable for an
    /// unknown reason, because a pod that crashes repeatedly cannot report between two starts. An
    /// earlier `Ok` is dropped: it only meant that enough pods were available.
    fn record(&mut self, failure: Option<Failure>, is_available: bool) {
        let previous_failure = self.backends.take().filter(Result::is_err);
        self.backends = match failure {
            Some(failure) => Some(Err(failure)),
            None if is_available => Some(Ok(())),
            None => previous_failure,
        };
        self.timer.restart(self.backends != Some(Ok(())));
    }
}

/// Finds the first known reason why pods of a system are not ready. Ignores pods that were created
/// after `latest`, and the reports of programs that have just started.
async fn find_failure(
    client: &Client,
    http: &reqwest::Client,
    system: &ChatSystem,
    migration_job: &str,
    is_migrating: bool,
    latest: Timestamp,
    now: Timestamp,
) -> Result<Option<Failure>, kube::Error> {
    let namespace = system.namespace().unwrap_or_default();
    let labels = system_objects_selector(&system.name_any());
    let pods: Api<Pod> = Api::namespaced(client.clone(), &namespace);
    let pods = pods.list(&ListParams::default().labels(&labels)).await?;
    let unready: Vec<_> = pods
        .items
        .iter()
        .filter(|pod| is_active(pod) && !is_ready(pod) && existed_at(pod, latest))
        .filter(|pod| !is_outdated(pod, migration_job))
        .collect();
    if let Some(failure) = unready.iter().find_map(|pod| start_failure(pod)) {
        return Ok(Some(failure));
    }
    if is_migrating && let Some(failure) = migration_failure(&pods.items, migration_job, now) {
        return Ok(Some(failure));
    }
    // All at once, because scaling waits for them.
    let started = unready.into_iter().filter(|pod| has_started(pod, now));
    let pods = started.take(MAX_PODS);
    let reports = join_all(pods.map(|pod| read_readiness(http, pod))).await;
    let mut reports = reports.iter().flatten();
    // A running migration is about to create the tables.
    Ok(
        reports.find_map(|report| match schema_failure(system, report) {
            Some(failure) => (!is_migrating).then_some(failure),
            None => virtual_host_failure(system, report).or_else(|| first_failed_check(report)),
        }),
    )
}

/// Why the last pod of a migration failed. Kubernetes starts another one after a pause. Once that
/// has been running for a while, the failure no longer counts, because the new pod may succeed.
fn migration_failure(pods: &[Pod], migration_job: &str, now: Timestamp) -> Option<Failure> {
    let pods = pods
        .iter()
        .filter(|pod| job_name(pod) == Some(migration_job));
    if pods.clone().any(|pod| has_started(pod, now)) {
        None
    } else {
        migration::last_failure(pods)
    }
}

/// Finds pods of Deployments and of the migration that Kubernetes refuses to create, for example
/// because of a quota.
async fn refused_pods(
    client: &Client,
    namespace: &str,
    children: &ChildStates,
    migration_job: &str,
) -> Result<Option<Failure>, kube::Error> {
    let failure = |owner: &str, refusal: &str| Failure {
        reason: FAILED_CREATE.to_owned(),
        message: format!("pods of {owner} cannot be created: {refusal}"),
    };
    for (child, state) in children {
        match &state.facts {
            Facts::Deployment(facts) => {
                if let Some(refusal) = &facts.refusal {
                    return Ok(Some(failure(&child.name, refusal)));
                }
            }
            Facts::Job(JobFacts::Unfinished { has_pod: false, .. })
                if child.name == migration_job =>
            {
                if let Some(refusal) = job_refusal(client, namespace, migration_job).await? {
                    return Ok(Some(failure(migration_job, &refusal)));
                }
            }
            _ => {}
        }
    }
    Ok(None)
}

/// Why Kubernetes refuses to create the pods of a Job. Only Events contain this.
async fn job_refusal(
    client: &Client,
    namespace: &str,
    job: &str,
) -> Result<Option<String>, kube::Error> {
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let selector =
        format!("involvedObject.kind=Job,involvedObject.name={job},reason={FAILED_CREATE}");
    let params = ListParams::default().fields(&selector);
    let events = events.list(&params).await?.items;
    let time = |event: &Event| event.last_timestamp.as_ref().map(|time| time.0);
    let last = events.into_iter().max_by_key(time);
    let message = last.and_then(|event| event.message);
    Ok(message.map(|message| without_pod_name(&message).to_owned()))
}

/// The Job that the pod belongs to.
fn job_name(pod: &Pod) -> Option<&str> {
    let labels = pod.metadata.labels.as_ref()?;
    labels
        .get("batch.kubernetes.io/job-name")
        .map(String::as_str)
}

/// Whether the pod belongs to a migration that another one has replaced.
fn is_outdated(pod: &Pod, migration_job: &str) -> bool {
    let component = pod
        .metadata
        .labels
        .as_ref()
        .and_then(|labels| labels.get(COMPONENT));
    component == Some(&Component::Migrate.name())
        && job_name(pod).is_some_and(|job| job != migration_job)
}

/// Whether the pod has not ended, as the pods of Jobs do, and is not being deleted.
pub(super) fn is_active(pod: &Pod) -> bool {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    pod.metadata.deletion_timestamp.is_none() && !matches!(phase, Some("Succeeded" | "Failed"))
}

fn existed_at(pod: &Pod, latest: Timestamp) -> bool {
    let created = pod.metadata.creation_timestamp.as_ref();
    created.is_some_and(|created| created.0 <= latest)
}

/// Whether the program in the pod runs and has had enough time to connect to its servers.
fn has_started(pod: &Pod, now: Timestamp) -> bool {
    let statuses = pod
        .status
        .iter()
        .flat_map(|status| &status.container_statuses);
    let states = statuses
        .flatten()
        .filter_map(|container| container.state.as_ref());
    let mut running = states.filter_map(|state| state.running.as_ref()?.started_at.as_ref());
    running.any(|started| started.0 <= now - START_TIME)
}

pub(super) fn is_ready(pod: &Pod) -> bool {
    condition(pod, "Ready").is_some_and(|(status, ..)| status == "True")
}

/// Status, reason and message of the condition `type_`.
fn condition<'a>(pod: &'a Pod, type_: &str) -> Option<(&'a str, &'a str, &'a str)> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let found = conditions
        .iter()
        .find(|condition| condition.type_ == type_)?;
    let text = |text: &'a Option<String>| text.as_deref().unwrap_or_default();
    Some((&found.status, text(&found.reason), text(&found.message)))
}

/// Why Kubernetes cannot schedule or start the pod.
fn start_failure(pod: &Pod) -> Option<Failure> {
    if let Some(("False", "Unschedulable", message)) = condition(pod, "PodScheduled") {
        return Some(pod_failure(pod, "Unschedulable", message));
    }
    let status = pod.status.as_ref()?;
    let containers = [&status.init_container_statuses, &status.container_statuses];
    containers
        .into_iter()
        .flatten()
        .flatten()
        .find_map(|container| {
            if let Some(crash) = crash(pod, container) {
                return Some(pod_failure(pod, CRASH_LOOP, &crash));
            }
            let waiting = container.state.as_ref()?.waiting.as_ref()?;
            let reason = match waiting.reason.as_deref()? {
                // The pod is starting normally.
                "ContainerCreating" | "PodInitializing" => return None,
                // Kubernetes alternates between these two reasons.
                "ErrImagePull" => "ImagePullBackOff",
                other => other,
            };
            let message = waiting.message.as_deref().unwrap_or_default();
            Some(pod_failure(pod, reason, message))
        })
}

/// How a container ended that fails again and again. The output of containers that users have added
/// is not quoted, because it is not known what they print.
fn crash(pod: &Pod, container: &ContainerStatus) -> Option<String> {
    let state = container.state.as_ref()?;
    let waits_for = state
        .waiting
        .as_ref()
        .and_then(|waiting| waiting.reason.as_deref());
    let ended = match &state.terminated {
        // Kubernetes can show this state for most of the time until the next start.
        Some(ended) if container.restart_count > 0 && ended.exit_code != 0 => ended,
        None if waits_for == Some(CRASH_LOOP) => {
            container.last_state.as_ref()?.terminated.as_ref()?
        }
        _ => return None,
    };
    let name = &container.name;
    let is_program = pod.labels().get(COMPONENT) == Some(name);
    let cause = match ended.reason.as_deref() {
        Some("OOMKilled") => Some("out of memory; raise its resources.limits.memory".to_owned()),
        _ => exit_message(ended).filter(|_| is_program),
    };
    let cause = cause.map_or_else(String::new, |cause| format!(": {cause}"));
    Some(format!(
        "the container {name} ended with exit code {}{cause}",
        ended.exit_code
    ))
}

fn pod_failure(pod: &Pod, reason: &str, message: &str) -> Failure {
    let labels = pod.metadata.labels.as_ref();
    let component = labels.and_then(|labels| labels.get(COMPONENT));
    Failure {
        reason: reason.to_owned(),
        message: format!(
            "pods of {}: {message}",
            component.map_or("this system", String::as_str)
        ),
    }
}

/// Like `pod_url`, for the port with this name.
pub(super) fn named_port_url(pod: &Pod, name: &str) -> Option<String> {
    let containers = pod.spec.as_ref()?.containers.iter();
    let mut ports = containers.flat_map(|container| container.ports.iter().flatten());
    let port = ports.find(|port| port.name.as_deref() == Some(name))?;
    pod_url(pod, port.container_port)
}

/// The URL of a port of the pod. `None` before the pod has an address.
fn pod_url(pod: &Pod, port: i32) -> Option<String> {
    let address = pod.status.as_ref()?.pod_ip.as_ref()?;
    let host = if address.contains(':') {
        format!("[{address}]")
    } else {
        address.clone()
    };
    Some(format!("http://{host}:{port}"))
}

/// Reads the pod's report from `/readyz?verbose`. `None` unless the pod reports that it is not
/// ready.
async fn read_readiness(http: &reqwest::Client, pod: &Pod) -> Option<String> {
    let url = format!("{}/readyz?verbose", pod_url(pod, ADMIN_PORT)?);
    let response = http.get(url).timeout(TIMEOUT).send().await.ok()?;
    if response.status() != StatusCode::SERVICE_UNAVAILABLE {
        return None;
    }
    let mut body = read_body(response, MAX_BYTES).await.ok()?;
    body.truncate(MAX_BYTES);
    Some(String::from_utf8_lossy(&body).into_owned())
}

/// Finds the first failed check that is required for readiness, in lines such as
/// `[-] redis: Password authentication failed`.
fn first_failed_check(report: &str) -> Option<Failure> {
    let line = report.lines().find_map(|line| line.strip_prefix("[-] "))?;
    let (check, detail) = line.split_once(": ")?;
    let (server, field) = match check {
        "mysql" => ("MySQL", "spec.mysql.urlSecretRef"),
        "redis" => ("Redis", "spec.redis.urlSecretRef"),
        "rabbitmq" => ("RabbitMQ", "spec.rabbitmq.urlSecretRef"),
        "elasticsearch" => ("Elasticsearch", "spec.elasticsearch.urlSecretRef"),
        _ => return None,
    };
    // A host or port can contain one of the words, so addresses are left out.
    let has_port = |word: &str| {
        let port = word.split_once(':').map(|(_, port)| port);
        port.is_some_and(|port| port.starts_with(|c: char| c.is_ascii_digit()))
    };
    let is_address = |word: &str| word.contains("://") || has_port(word);
    let words = detail.split_whitespace().filter(|word| !is_address(word));
    let text = words.collect::<Vec<_>>().join(" ").to_ascii_lowercase();
    let mentions = |words: &[&str]| words.iter().any(|word| text.contains(word));
    let reason = if mentions(&[
        "denied",
        "wrongpass",
        "noauth",
        "authentication",
        "access_refused",
        "403",
        "401",
    ]) {
        "AccessDenied"
    } else if mentions(&["certificate", "tls", "handshake"]) {
        "CertificateRefused"
    } else {
        "Unreachable"
    };
    let (detail, fix) = (without_account(detail), fix(reason, field));
    Some(Failure {
        reason: format!("{server}{reason}"),
        message: format!("pods cannot use {server}: {detail}; {fix}"),
    })
}

fn fix(reason: &str, field: &str) -> String {
    match reason {
        "AccessDenied" => format!("check the user and the password (percent-encoded) in {field}"),
        "Unreachable" => format!(
            "its address is in {field}, and spec.networkPolicy.egressPorts must contain its port"
        ),
        _ => format!("its address is in {field}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn reason(report: &str) -> String {
        first_failed_check(report).map_or_else(String::new, |failure| failure.reason)
    }

    #[test]
    fn a_program_that_has_just_started_is_not_asked_for_failures() {
        let pod = |state: Value| -> Pod {
            let container = json!({
                "name": "api", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state,
            });
            let status = json!({ "containerStatuses": [container] });
            serde_json::from_value(json!({ "status": status })).unwrap()
        };
        let now: Timestamp = "2026-01-01T00:01:00Z".parse().unwrap();
        for (started, expected) in [
            ("2026-01-01T00:00:40Z", true),
            ("2026-01-01T00:00:41Z", false),
        ] {
            let pod = pod(json!({ "running": { "startedAt": started } }));
            assert_eq!(has_started(&pod, now), expected);
        }
        assert!(!has_started(&pod(json!({})), now));
    }

    #[test]
    fn a_failure_to_start_is_reported_for_every_container() {
        let container = |reason: &str| {
            let waiting = json!({ "reason": reason, "message": "not found" });
            json!([{
                "name": "", "image": "", "imageID": "", "ready": false, "restartCount": 0,
                "state": { "waiting": waiting },
            }])
        };
        for (further, program, expected) in [
            ("ErrImagePull", "PodInitializing", Some("ImagePullBackOff")),
            (
                "PodInitializing",
                "CrashLoopBackOff",
                Some("CrashLoopBackOff"),
            ),
            ("PodInitializing", "PodInitializing", None),
        ] {
            let pod = json!({ "status": {
                "initContainerStatuses": container(further),
                "containerStatuses": container(program),
            } });
            let failure = start_failure(&serde_json::from_value(pod).unwrap());
            let reason = failure.as_ref().map(|failure| failure.reason.as_str());
            assert_eq!(reason, expected);
        }
    }

    #[test]
    fn a_crash_loop_is_reported_with_the_error_of_the_program() {
        let ended = |exit_code: i32, reason: &str| {
            let message = "starting\ncannot listen\n";
            json!({ "terminated": { "exitCode": exit_code, "reason": reason, "message": message } })
        };
        let waiting = json!({ "waiting": { "reason": CRASH_LOOP, "message": "back-off 10s" } });
        let out_of_memory = "137: out of memory; raise its resources.limits.memory";
        for (name, state, last_state, expected) in [
            (
                "api",
                waiting.clone(),
                ended(1, "Error"),
                "1: cannot listen",
            ),
            ("api", ended(1, "Error"), json!({}), "1: cannot listen"),
            (
                "api",
                waiting.clone(),
                ended(137, "OOMKilled"),
                out_of_memory,
            ),
            ("sidecar", waiting, ended(1, "Error"), "1"),
        ] {
            let container = json!({
                "name": name, "image": "", "imageID": "", "ready": false, "restartCount": 2,
                "state": state, "lastState": last_state,
            });
            let pod = json!({
                "metadata": { "labels": { COMPONENT: "api" } },
                "status": { "containerStatuses": [container] },
            });
            let message =
                format!("pods of api: the container {name} ended with exit code {expected}");
            let failure = start_failure(&serde_json::from_value(pod).unwrap());
            assert_eq!(failure, Some(Failure::new(CRASH_LOOP, message)));
        }
    }

    #[test]
    fn the_first_failed_required_check_is_reported() {
        let report = "[+] mysql: ok\n[!] elasticsearch: connection refused\n[-] redis: Password authentication failed - AuthenticationFailed\n[-] rabbitmq: x\nnot ready\n";
        let failure = first_failed_check(report).unwrap();
        assert_eq!(failure.reason, "RedisAccessDenied");
        assert!(failure.message.contains("spec.redis.urlSecretRef"));
        let denied = "[-] mysql: Access denied for user 'canary'@'10.0.0.7'\n";
        let message = first_failed_check(denied).unwrap().message;
        assert!(!message.contains("canary"), "{message}");
        let unreachable = first_failed_check("[-] redis: timed out\n").unwrap();
        let port = "spec.networkPolicy.egressPorts must contain its port";
        assert!(unreachable.message.ends_with(port));
        assert_eq!(reason("[+] mysql: ok\nready\n"), "");
        assert_eq!(
            reason("[-] mysql: connection refused\n"),
            "MySQLUnreachable"
        );
        assert_eq!(
            reason("[-] mysql: Access denied for user\n"),
            "MySQLAccessDenied"
        );
        assert_eq!(
            reason("[-] rabbitmq: invalid peer certificate\n"),
            "RabbitMQCertificateRefused"
        );
        assert_eq!(
            reason("[-] redis: rediss://tls-cache:4010: connection refused\n"),
            "RedisUnreachable"
        );
        assert_eq!(reason("something else"), "");
    }
}
