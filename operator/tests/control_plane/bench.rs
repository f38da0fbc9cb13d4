//! `make bench-operator`: measures what many systems cost `chat-operator run`. It is not a test: it
//! fails if something does not work, not if something is slow.

#![expect(clippy::print_stderr, reason = "progress goes to standard error")]

use crate::control_plane::{eventually, in_a_namespace, required_env};
use crate::fake_kubelet::FakeKubelet;
use crate::machine;
use crate::namespace::{Request, TestNamespace, is_ready};
use crate::operator_process::OperatorProcess;
use crate::scale::FakeManagementApi;
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use kube::runtime::{WatchStreamExt, watcher};
use operator::crd::TlsMode;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Systems that are created concurrently.
const CONCURRENCY: usize = 16;
/// The benchmark fails if no further system becomes ready within this time.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Time for the effects of the last change to end.
const SETTLING_TIME: Duration = Duration::from_secs(15);
/// How long the idle operator is measured. Every system has at least one complete reconcile in this
/// time.
const IDLE_TIME: Duration = Duration::from_secs(60);

/// The operator's counters at one moment.
struct Counters {
    at: Instant,
    cpu_seconds: f64,
    reconciles: f64,
    requests: f64,
}

/// What this number of systems costs.
#[derive(Debug)]
struct Measurement {
    systems: usize,
    seconds: f64,
    resident_mb: f64,
    /// Without file-backed pages.
    anonymous_mb: f64,
    reconciles_per_system: f64,
    requests_per_system: f64,
    requests_per_reconcile: f64,
    idle_requests_per_reconcile: f64,
    /// Share of one core.
    idle_cpu: f64,
}

#[test]
#[ignore = "it takes minutes; `make bench-operator`"]
fn many_systems() {
    let program = required_env("BENCH_OPERATOR_PROGRAM");
    let count: usize = required_env("BENCH_OPERATOR_COUNT").parse().unwrap();
    let mut steps: Vec<usize> = [1, 100, count]
        .into_iter()
        .filter(|step| *step <= count)
        .collect();
    steps.sort_unstable();
    steps.dedup();
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let mut tasks = JoinSet::new();
        let (management, url) = FakeManagementApi::start(&mut tasks).await;
        namespace
            .put_rabbitmq_secret("amqp://chat:secret@127.0.0.1:1/chat", &url)
            .await;
        let operator = OperatorProcess::start_executable(&program, &namespace, "bench");
        operator.wait_for_response("/readyz", "ready").await;
        let mut measurements = Vec::new();
        let (mut existing, mut scale_up_seconds) = (0, 0.0);
        for step in steps {
            let measurement = measure(&namespace, &operator, existing..step).await;
            eprintln!("bench: {measurement:?}");
            measurements.push(measurement);
            existing = step;
            if step == 1 {
                scale_up_seconds = measure_scale_up(&namespace, &management).await;
            }
        }
        drop(operator);
        let start_mb = measure_start(&namespace, &program).await;
        println!("{}", report(&measurements, scale_up_seconds, start_mb));
    });
}

/// Adds systems to the existing ones, and measures the operator until all are ready, and then while
/// it is idle.
async fn measure(
    namespace: &TestNamespace,
    operator: &OperatorProcess,
    new: Range<usize>,
) -> Measurement {
    let (systems, added) = (new.end, new.len() as f64);
    eprintln!("bench: {systems} systems, {added} of them new");
    let before = counters(namespace, operator).await;
    let started = Instant::now();
    install(namespace, new).await;
    wait_until_ready(namespace, systems).await;
    let seconds = started.elapsed().as_secs_f64();
    let memory = machine::memory(operator.id()).unwrap();
    eprintln!("bench: ready after {seconds:.1} s; now idle");
    let after = counters(namespace, operator).await;
    tokio::time::sleep(SETTLING_TIME).await;
    let idle = counters(namespace, operator).await;
    tokio::time::sleep(IDLE_TIME).await;
    let end = counters(namespace, operator).await;
    let idle_memory = machine::memory(operator.id()).unwrap();
    let reconciles = after.reconciles - before.reconciles;
    let requests = after.requests - before.requests;
    Measurement {
        systems,
        seconds,
        resident_mb: memory.resident_mb.max(idle_memory.resident_mb),
        anonymous_mb: memory.anonymous_mb.max(idle_memory.anonymous_mb),
        reconciles_per_system: reconciles / added,
        requests_per_system: requests / added,
        requests_per_reconcile: requests / reconciles,
        idle_requests_per_reconcile: (end.requests - idle.requests)
            / (end.reconciles - idle.reconciles),
        idle_cpu: (end.cpu_seconds - idle.cpu_seconds) / (end.at - idle.at).as_secs_f64(),
    }
}

/// Seconds from the management API's first response with a backlog until the only system has more
/// workers.
async fn measure_scale_up(namespace: &TestNamespace, management: &FakeManagementApi) -> f64 {
    eprintln!("bench: scaling up");
    management.set_backlog(18_000);
    let deployments = namespace.api::<Deployment>();
    eventually("there are more workers", async || {
        let messages = deployments.get("chat-0-worker-messages").await.unwrap();
        (messages.spec?.replicas? > 1).then_some(())
    })
    .await;
    let reported_at = management.backlog_reported_at().unwrap();
    let seconds = reported_at.elapsed().as_secs_f64();
    management.set_backlog(0);
    seconds
}

/// Starts another operator when all systems exist. Returns its peak resident memory in MB at the
/// start.
async fn measure_start(namespace: &TestNamespace, program: &str) -> f64 {
    eprintln!("bench: starting another operator");
    let operator = OperatorProcess::start_executable(program, namespace, "restarted");
    operator.wait_for_response("/livez", "ok").await;
    eventually("the operator has finished a reconcile", async || {
        (reconciles(&operator).await > 0.0).then_some(())
    })
    .await;
    let status = std::fs::read_to_string(format!("/proc/{}/status", operator.id())).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib: f64 = peak.unwrap().trim_end_matches("kB").trim().parse().unwrap();
    kib / 1_024.0
}

async fn install(namespace: &TestNamespace, new: Range<usize>) {
    let create = async |number| {
        namespace
            .install(|system| {
                system.metadata.name = Some(format!("chat-{number}"));
                system.spec.rabbitmq.tls.mode = TlsMode::Plaintext;
            })
            .await;
    };
    stream::iter(new)
        .for_each_concurrent(CONCURRENCY, create)
        .await;
}

async fn wait_until_ready(namespace: &TestNamespace, systems: usize) {
    let mut changes = watcher(namespace.systems(), watcher::Config::default())
        .default_backoff()
        .applied_objects()
        .boxed();
    let mut ready = BTreeSet::new();
    let (mut max_ready, mut since) = (0, Instant::now());
    while ready.len() < systems {
        let deadline = (since + TIMEOUT).into();
        let Ok(next) = tokio::time::timeout_at(deadline, changes.try_next()).await else {
            let help = "CONTROL_PLANE_LOG=info shows the log of the operator";
            panic!("{max_ready} of {systems} are ready, and no other within {TIMEOUT:?}: {help}");
        };
        // The watch has failed and is retried.
        let Ok(Some(system)) = next else { continue };
        if is_ready(&system) {
            ready.insert(system.name_any())
        } else {
            ready.remove(&system.name_any())
        };
        if ready.len() > max_ready {
            (max_ready, since) = (ready.len(), Instant::now());
            if max_ready % 100 == 0 {
                eprintln!("bench: {max_ready} are ready");
            }
        }
    }
}

async fn counters(namespace: &TestNamespace, operator: &OperatorProcess) -> Counters {
    let cpu_seconds = machine::cpu_seconds(operator.id()).unwrap();
    let at = Instant::now();
    let reconciles = reconciles(operator).await;
    // Leave out watches, which stay open.
    let is_counted = |request: &&Request| request.verb != "watch";
    let requests = namespace.requests().iter().filter(is_counted).count() as f64;
    Counters {
        at,
        cpu_seconds,
        reconciles,
        requests,
    }
}

async fn reconciles(operator: &OperatorProcess) -> f64 {
    let (_, metrics) = operator.get("/metrics").await.unwrap();
    metrics
        .lines()
        .filter(|line| line.starts_with("chat_operator_reconciles_total{"))
        .map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
        .sum()
}

/// The results as a Markdown table.
fn report(measurements: &[Measurement], scale_up_seconds: f64, start_mb: f64) -> String {
    let mut lines = vec![
        format!(
            "\nChatSystem {} on {}\n",
            machine::commit(),
            machine::describe()
        ),
        "| systems | | measured | target | |".to_owned(),
        "|---|---|---|---|---|".to_owned(),
    ];
    let mut seconds = 0.0;
    for step in measurements {
        let systems = step.systems;
        let mut row = |what: &str, measured: String, target: Option<(f64, f64, &str)>| {
            let target = target.map_or("|".to_owned(), |(measured, limit, unit)| {
                let met = if measured <= limit {
                    "met"
                } else {
                    "**short**"
                };
                format!("at most {limit}{unit} | {met}")
            });
            lines.push(format!("| {systems} | {what} | {measured} | {target} |"));
        };
        seconds += step.seconds;
        row("all ready, from nothing", format!("{seconds:.1} s"), None);
        row(
            "reconciles until ready, each",
            format!("{:.1}", step.reconciles_per_system),
            None,
        );
        row(
            "requests until ready, each",
            format!("{:.1}", step.requests_per_system),
            None,
        );
        row(
            "requests a reconcile until ready",
            format!("{:.1}", step.requests_per_reconcile),
            None,
        );
        row(
            "requests a reconcile at rest",
            format!("{:.1}", step.idle_requests_per_reconcile),
            None,
        );
        let limit = [(1, 25.0), (1_000, 60.0)]
            .into_iter()
            .find(|(of, _)| *of == systems);
        let target = limit.map(|(_, limit)| (step.resident_mb, limit, " MB"));
        row(
            "resident memory",
            format!("{:.1} MB", step.resident_mb),
            target,
        );
        row(
            "of it anonymous",
            format!("{:.1} MB", step.anonymous_mb),
            None,
        );
        let percent = step.idle_cpu * 100.0;
        let target = (systems == 100).then_some((percent, 1.0, " %"));
        row("of a core at rest", format!("{percent:.2} %"), target);
    }
    let systems = measurements.last().map_or(0, |step| step.systems);
    let met = if scale_up_seconds <= 6.0 {
        "met"
    } else {
        "**short**"
    };
    lines.push(format!(
        "| 1 | from a sample that shows a backlog to more workers | {scale_up_seconds:.2} s | at most 6 s | {met} |"
    ));
    lines.push(format!(
        "| {systems} | resident memory at a start, at most | {start_mb:.1} MB | | |"
    ));
    lines.join("\n")
}
