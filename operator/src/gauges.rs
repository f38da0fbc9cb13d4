//! The gauges of each system. They are stored as plain numbers and formatted when Prometheus
//! requests them.
//!
//! Gauges of the `prometheus` crate would each store name, help and labels, thirty times as much as
//! is stored here. The gauges of a deleted system are removed. A value that is unknown is absent.

use crate::crd::Role;
use crate::names::Component;
use crate::observe::child_state::CronJobFacts;
use crate::observe::rollout::Rollout;
use crate::status::Observation;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::LazyLock;

/// The gauges of each system, by namespace and name.
type Systems = BTreeMap<(String, String), Gauges>;

static SYSTEMS: LazyLock<Mutex<Systems>> = LazyLock::new(Mutex::default);

/// The gauges of one system. `None`: unknown.
#[derive(Default)]
struct Gauges {
    /// In the order of `Role::ALL`.
    backlogs: [Option<u64>; Role::ALL.len()],
    stalled_seconds: [Option<i64>; Role::ALL.len()],
    /// In the order of `Component::WITH_DEPLOYMENT`.
    pods: [Option<Pods>; Component::WITH_DEPLOYMENT.len()],
    /// In the order of `CONDITIONS`.
    conditions: [Option<i8>; CONDITIONS.len()],
    /// In seconds since 1970, like the other times below.
    last_reconciliation: Option<i64>,
    reconciliation_due: Option<i64>,
    last_audit: Option<i64>,
    audit_due: Option<i64>,
    audit_failed: Option<bool>,
}

#[derive(Clone, Copy)]
struct Pods {
    desired: i32,
    existing: i32,
    ready: i32,
}

const CONDITIONS: [&str; 9] = [
    "Ready",
    "Available",
    "Progressing",
    "MigrationsApplied",
    "BackendsReady",
    "QueueMetricsAvailable",
    "DeadLetters",
    "DatabaseWentBack",
    "QueuesReplicated",
];

/// Records the current state of a system.
pub fn record_observation(
    namespace: &str,
    name: &str,
    observed: &Observation,
    conditions: &[Condition],
) {
    let workers = |role: Role| observed.workers.iter().find(|workers| workers.role == role);
    let rollout = |component: Component| match component {
        Component::Worker(role) => workers(role).map(|workers| &workers.rollout),
        _ => observed.api.as_ref(),
    };
    let workers = Role::ALL.map(workers);
    let mut systems = SYSTEMS.lock();
    let gauges = systems
        .entry((namespace.to_owned(), name.to_owned()))
        .or_default();
    gauges.backlogs = workers.map(|workers| workers?.backlog);
    gauges.stalled_seconds = workers.map(|workers| workers?.stalled_seconds);
    gauges.pods = Component::WITH_DEPLOYMENT.map(|component| rollout(component).map(Pods::from));
    gauges.conditions = CONDITIONS.map(|type_| condition_value(conditions, type_));
}

/// The value of the condition `type_`: 1 True, 0 False, -1 Unknown.
fn condition_value(conditions: &[Condition], type_: &str) -> Option<i8> {
    let condition = conditions
        .iter()
        .find(|condition| condition.type_ == type_)?;
    // The system was paused before anything was created, or is hibernating. That is intended and
    // must not cause an alert.
    if matches!(type_, "Available" | "Ready")
        && matches!(condition.reason.as_str(), "Paused" | "Hibernating")
    {
        return None;
    }
    Some(match condition.status.as_str() {
        "True" => 1,
        "False" => 0,
        _ => -1,
    })
}

/// Records the state of the two CronJobs.
pub fn record_cron_jobs(
    namespace: &str,
    name: &str,
    reconciliation: CronJobFacts,
    audit: CronJobFacts,
) {
    let mut systems = SYSTEMS.lock();
    let gauges = systems.entry((namespace.to_owned(), name.to_owned()));
    let gauges = gauges.or_default();
    let seconds = |time: Timestamp| time.as_second();
    gauges.last_reconciliation = reconciliation.last_success.map(seconds);
    gauges.reconciliation_due = reconciliation.due.map(seconds);
    gauges.last_audit = audit.last_success.map(seconds);
    gauges.audit_due = audit.due.map(seconds);
    gauges.audit_failed = Some(audit.has_failed);
}

/// Removes the gauges of a deleted system.
pub fn remove_system(namespace: &str, name: &str) {
    SYSTEMS
        .lock()
        .remove(&(namespace.to_owned(), name.to_owned()));
}

/// The gauges in the text format of Prometheus.
pub fn render() -> String {
    format_gauges(&SYSTEMS.lock())
}

impl From<&Rollout> for Pods {
    fn from(rollout: &Rollout) -> Self {
        Self {
            desired: rollout.desired,
            existing: rollout.replicas,
            ready: rollout.ready,
        }
    }
}

fn format_gauges(systems: &Systems) -> String {
    let roles = || Role::ALL.map(|role| role.name().to_owned());
    let components = || Component::WITH_DEPLOYMENT.map(Component::name);
    let mut text = Text {
        systems,
        lines: String::new(),
    };
    text.gauge(
        "chat_operator_backlog",
        "Commands waiting in the queues of a worker role, estimated from their size.",
        "role",
        roles(),
        |gauges, role| gauges.backlogs[role],
    );
    text.gauge(
        "chat_operator_stalled_seconds",
        "How long commands of a worker role have been waiting without any being acknowledged.",
        "role",
        roles(),
        |gauges, role| gauges.stalled_seconds[role],
    );
    text.gauge(
        "chat_operator_desired_replicas",
        "Desired pods.",
        "component",
        components(),
        |gauges, component| gauges.pods[component].map(|pods| pods.desired),
    );
    text.gauge(
        "chat_operator_replicas",
        "Existing pods.",
        "component",
        components(),
        |gauges, component| gauges.pods[component].map(|pods| pods.existing),
    );
    text.gauge(
        "chat_operator_ready_replicas",
        "Ready pods.",
        "component",
        components(),
        |gauges, component| gauges.pods[component].map(|pods| pods.ready),
    );
    text.gauge(
        "chat_operator_condition",
        "The conditions of a ChatSystem: 1 True, 0 False, -1 Unknown.",
        "type",
        CONDITIONS.map(str::to_owned),
        |gauges, condition| gauges.conditions[condition],
    );
    text.gauge(
        "chat_operator_reconciliation_last_success_timestamp_seconds",
        "When reconciliation last succeeded.",
        "",
        [String::new()],
        |gauges, _| gauges.last_reconciliation,
    );
    text.gauge(
        "chat_operator_reconciliation_due_timestamp_seconds",
        "When reconciliation will have missed two runs unless one succeeds before. Absent while it is suspended.",
        "",
        [String::new()],
        |gauges, _| gauges.reconciliation_due,
    );
    text.gauge(
        "chat_operator_audit_last_success_timestamp_seconds",
        "When an audit last succeeded.",
        "",
        [String::new()],
        |gauges, _| gauges.last_audit,
    );
    text.gauge(
        "chat_operator_audit_due_timestamp_seconds",
        "When audits will have missed two runs unless one succeeds before. Absent while they are suspended.",
        "",
        [String::new()],
        |gauges, _| gauges.audit_due,
    );
    text.gauge(
        "chat_operator_audit_failed",
        "1 if the last audit failed.",
        "",
        [String::new()],
        |gauges, _| gauges.audit_failed.map(u8::from),
    );
    text.lines
}

struct Text<'a> {
    systems: &'a Systems,
    lines: String,
}

impl Text<'_> {
    /// Writes one line for each system and each value of `label`, except where the gauge is
    /// unknown. If `label` is empty, the gauge has no such label.
    fn gauge<const VALUES: usize, N: std::fmt::Display>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: [String; VALUES],
        gauge: fn(&Gauges, usize) -> Option<N>,
    ) {
        // Names in Kubernetes contain no characters that need to be escaped.
        let labels = values.map(|value| match label {
            "" => String::new(),
            label => format!(",{label}=\"{value}\""),
        });
        let mut is_first = true;
        for ((namespace, system), gauges) in self.systems {
            for (index, label) in labels.iter().enumerate() {
                let Some(value) = gauge(gauges, index) else {
                    continue;
                };
                if std::mem::take(&mut is_first) {
                    self.line(format_args!("# HELP {name} {help}"));
                    self.line(format_args!("# TYPE {name} gauge"));
                }
                self.line(format_args!(
                    "{name}{{chatsystem=\"{system}\",namespace=\"{namespace}\"{label}}} {value}"
                ));
            }
        }
    }

    fn line(&mut self, line: std::fmt::Arguments<'_>) {
        writeln!(self.lines, "{line}").expect("writing to a String cannot fail");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

    #[test]
    fn only_known_gauges_are_written() {
        let mut gauges = Gauges {
            last_reconciliation: Some(1_700_000_000),
            reconciliation_due: Some(1_700_000_120),
            last_audit: Some(1_600_000_000),
            audit_due: Some(1_600_172_800),
            audit_failed: Some(true),
            ..Gauges::default()
        };
        gauges.backlogs[1] = Some(7);
        gauges.stalled_seconds[1] = Some(65);
        gauges.conditions[0] = Some(-1);
        gauges.pods[0] = Some(Pods {
            desired: 3,
            existing: 2,
            ready: 1,
        });
        let system = ("space".to_owned(), "acme".to_owned());
        let expected = "\
# HELP chat_operator_backlog Commands waiting in the queues of a worker role, estimated from their size.
# TYPE chat_operator_backlog gauge
chat_operator_backlog{chatsystem=\"acme\",namespace=\"space\",role=\"messages\"} 7
# HELP chat_operator_stalled_seconds How long commands of a worker role have been waiting without any being acknowledged.
# TYPE chat_operator_stalled_seconds gauge
chat_operator_stalled_seconds{chatsystem=\"acme\",namespace=\"space\",role=\"messages\"} 65
# HELP chat_operator_desired_replicas Desired pods.
# TYPE chat_operator_desired_replicas gauge
chat_operator_desired_replicas{chatsystem=\"acme\",namespace=\"space\",component=\"api\"} 3
# HELP chat_operator_replicas Existing pods.
# TYPE chat_operator_replicas gauge
chat_operator_replicas{chatsystem=\"acme\",namespace=\"space\",component=\"api\"} 2
# HELP chat_operator_ready_replicas Ready pods.
# TYPE chat_operator_ready_replicas gauge
chat_operator_ready_replicas{chatsystem=\"acme\",namespace=\"space\",component=\"api\"} 1
# HELP chat_operator_condition The conditions of a ChatSystem: 1 True, 0 False, -1 Unknown.
# TYPE chat_operator_condition gauge
chat_operator_condition{chatsystem=\"acme\",namespace=\"space\",type=\"Ready\"} -1
# HELP chat_operator_reconciliation_last_success_timestamp_seconds When reconciliation last succeeded.
# TYPE chat_operator_reconciliation_last_success_timestamp_seconds gauge
chat_operator_reconciliation_last_success_timestamp_seconds{chatsystem=\"acme\",namespace=\"space\"} 1700000000
# HELP chat_operator_reconciliation_due_timestamp_seconds When reconciliation will have missed two runs unless one succeeds before. Absent while it is suspended.
# TYPE chat_operator_reconciliation_due_timestamp_seconds gauge
chat_operator_reconciliation_due_timestamp_seconds{chatsystem=\"acme\",namespace=\"space\"} 1700000120
# HELP chat_operator_audit_last_success_timestamp_seconds When an audit last succeeded.
# TYPE chat_operator_audit_last_success_timestamp_seconds gauge
chat_operator_audit_last_success_timestamp_seconds{chatsystem=\"acme\",namespace=\"space\"} 1600000000
# HELP chat_operator_audit_due_timestamp_seconds When audits will have missed two runs unless one succeeds before. Absent while they are suspended.
# TYPE chat_operator_audit_due_timestamp_seconds gauge
chat_operator_audit_due_timestamp_seconds{chatsystem=\"acme\",namespace=\"space\"} 1600172800
# HELP chat_operator_audit_failed 1 if the last audit failed.
# TYPE chat_operator_audit_failed gauge
chat_operator_audit_failed{chatsystem=\"acme\",namespace=\"space\"} 1
";
        assert_eq!(format_gauges(&Systems::from([(system, gauges)])), expected);
        assert_eq!(format_gauges(&Systems::default()), "");
    }

    #[test]
    fn a_system_that_was_paused_before_its_creation_has_no_ready_gauge() {
        let ready = |reason: &str| {
            let condition = Condition {
                type_: "Ready".to_owned(),
                status: "False".to_owned(),
                reason: reason.to_owned(),
                message: String::new(),
                observed_generation: None,
                last_transition_time: Time(Timestamp::UNIX_EPOCH),
            };
            condition_value(&[condition], "Ready")
        };
        assert_eq!(ready("PodsNotReady"), Some(0));
        assert_eq!(ready("Paused"), None);
    }
}
