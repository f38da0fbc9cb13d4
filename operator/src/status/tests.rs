//! Tests the status and the Events of systems in different states.

use super::*;
use crate::crd::{ChatSystemSpec, HttpRoute, ParentReference};
use crate::failure::SCHEMA_MISSING;
use crate::fixtures::ten_lines;
use crate::observe::child_state::DeploymentFacts;
use crate::scaling::ScalingReason;
use crate::validate::{self, InvalidField};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn resource(change: impl FnOnce(&mut ChatSystemSpec)) -> ChatSystem {
    let mut resource = ten_lines();
    resource.metadata.generation = Some(3);
    change(&mut resource.spec);
    resource
}

fn rollout(desired: i32, ready: i32) -> Rollout {
    Rollout {
        desired,
        replicas: desired,
        ready,
        is_updated: true,
        complete: ready == desired,
        version: Some("0.1.0".to_owned()),
    }
}

fn workers(role: Role, desired: i32, ready: i32) -> RoleWorkers {
    let decision = ScalingDecision {
        replicas: desired,
        reason: ScalingReason::Steady,
        history: ScalingHistory::default(),
    };
    RoleWorkers {
        role,
        rollout: rollout(desired, ready),
        decision,
        backlog: Some(617),
        stalled_seconds: Some(0),
    }
}

/// The new status, based on the one that the resource has.
fn computed(resource: &ChatSystem, observed: &Observation, now: Timestamp) -> ChatSystemStatus {
    let before = resource.status.clone().unwrap_or_default();
    compute(resource, &before, observed, now)
}

fn failure(reason: &str) -> Failure {
    Failure {
        reason: reason.to_owned(),
        message: format!("message of {reason}"),
    }
}

/// A system in which everything works.
fn healthy() -> Observation {
    Observation {
        invalid: None,
        failed: None,
        missing_kinds: BTreeSet::new(),
        migration: Migration::Complete("The schema has version 7 already.\n".to_owned()),
        migrating_since: None,
        is_rolling_out: false,
        waits_for_window: false,
        lacks_address: false,
        api: Some(rollout(2, 2)),
        api_selector: "a=b".to_owned(),
        workers: Role::ALL.map(|role| workers(role, 1, 1)).into(),
        backends: Some(Ok(())),
        queue_metrics: Some(Ok(())),
        dead_letters: Some(0),
        worker_gauges: WorkerGauges::default(),
    }
}

fn invalid() -> InvalidFields {
    InvalidFields(vec![InvalidField {
        reason: validate::Reason::SecretNotFound,
        field: "spec.redis.urlSecretRef.name".to_owned(),
        message: "the Secret acme-redis does not exist".to_owned(),
    }])
}

/// Status, reason and message of a condition.
fn condition(status: &ChatSystemStatus, type_: &str) -> (String, String, String) {
    let found = status
        .conditions
        .iter()
        .find(|found| found.type_ == type_)
        .unwrap();
    (
        found.status.clone(),
        found.reason.clone(),
        found.message.clone(),
    )
}

fn computed_condition(observed: &Observation, type_: &str) -> (String, String, String) {
    condition(&computed(&resource(|_| ()), observed, at(0)), type_)
}

fn text(status: &str, reason: &str, message: &str) -> (String, String, String) {
    (status.to_owned(), reason.to_owned(), message.to_owned())
}

#[test]
fn a_healthy_system_has_a_complete_status() {
    let status = computed(&resource(|_| ()), &healthy(), at(0));
    assert_eq!(
        condition(&status, "Ready"),
        text("True", "AllReady", "API 2/2, workers 4/4")
    );
    assert_eq!(
        condition(&status, "Available"),
        text("True", "MinimumReplicasAvailable", "API 2/2, workers 4/4")
    );
    assert_eq!(
        condition(&status, "Progressing"),
        text("False", "RolloutComplete", "")
    );
    let migrated = text("True", "JobSucceeded", "The schema has version 7 already.");
    assert_eq!(condition(&status, "MigrationsApplied"), migrated);
    assert_eq!(
        condition(&status, "DeadLetters"),
        text("False", "NoDeadLetters", "")
    );
    assert_eq!(status.version.as_deref(), Some("0.1.0"));
    assert_eq!(status.url.as_deref(), Some("http://chat.example.com"));
    assert_eq!(status.backlog, Some(2_400));
    assert_eq!(status.worker_replicas, Some(4));
    assert_eq!(status.api.as_ref().unwrap().ready_replicas, 2);
    assert_eq!(status.workers.len(), 4);
    assert_eq!(status.workers[0].backlog, Some(610));
}

#[test]
fn every_status_and_condition_names_its_generation() {
    let mut refused = healthy();
    refused.invalid = Some(invalid());
    let mut failed = healthy();
    failed.migration = Migration::Failed(failure("DowngradeRefused"));
    for observed in [healthy(), refused, failed] {
        let status = computed(&resource(|_| ()), &observed, at(0));
        assert_eq!(status.observed_generation, Some(3));
        assert_eq!(status.conditions.len(), 11);
        for condition in status.conditions {
            assert_eq!(condition.observed_generation, Some(3));
        }
    }
}

#[test]
fn an_invalid_specification_is_reported_with_its_field_and_running_pods_are_kept() {
    let mut observed = healthy();
    observed.invalid = Some(invalid());
    let message = "spec.redis.urlSecretRef.name: the Secret acme-redis does not exist";
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("False", "SecretNotFound", message)
    );
    let kept = text("False", "InvalidSpec", "running pods are kept");
    assert_eq!(computed_condition(&observed, "Progressing"), kept);
    assert_eq!(computed_condition(&observed, "Available").0, "True");
}

#[test]
fn a_system_that_needs_a_person_is_stalled_and_any_other_unready_one_is_reconciling() {
    type Change = fn(&mut Observation);
    let cases: [(Change, [&str; 2]); 7] = [
        (|_| (), ["False", "False"]),
        // Scaling does not make a system unready.
        (
            |observed| observed.workers[1].rollout.complete = false,
            ["False", "False"],
        ),
        (
            |observed| observed.migration = Migration::Running,
            ["True", "False"],
        ),
        // The missing Secret may be created soon.
        (
            |observed| observed.invalid = Some(invalid()),
            ["True", "False"],
        ),
        (
            |observed| {
                let mut invalid = invalid();
                invalid.0[0].reason = validate::Reason::InvalidSpec;
                observed.invalid = Some(invalid);
            },
            ["False", "True"],
        ),
        (
            |observed| observed.failed = Some(failure("Forbidden")),
            ["False", "True"],
        ),
        (
            |observed| observed.migration = Migration::Failed(failure("MigrationFailed")),
            ["False", "True"],
        ),
    ];
    for (change, expected) in cases {
        let mut observed = healthy();
        change(&mut observed);
        let status = computed(&resource(|_| ()), &observed, at(0));
        let found = ["Reconciling", "Stalled"].map(|type_| condition(&status, type_).0);
        assert_eq!(found, expected, "{:?}", condition(&status, "Ready"));
    }
}

#[test]
fn a_system_is_stalled_only_if_the_reason_of_ready_needs_a_person() {
    let reason_and_stalled = |change: fn(&mut ChatSystemSpec), observed: &Observation| {
        let status = computed(&resource(change), observed, at(0));
        let (is_stalled, reason, _) = condition(&status, "Stalled");
        assert_eq!(condition(&status, "Ready").1, reason);
        (reason, is_stalled == "True")
    };
    let mut migration_failed = healthy();
    migration_failed.migration = Migration::Failed(failure("MigrationFailed"));
    // The pods of a hibernating system stop, whatever its last migration did.
    let hibernating = reason_and_stalled(|spec| spec.hibernate = true, &migration_failed);
    assert_eq!(hibernating, ("Hibernating".to_owned(), false));
    let not_installed = Observation::default();
    let paused = reason_and_stalled(|spec| spec.paused = true, &not_installed);
    assert_eq!(paused, ("Paused".to_owned(), true));
    let mut wrong_url = healthy();
    wrong_url.invalid = Some(invalid());
    wrong_url.invalid.as_mut().unwrap().0[0].reason = validate::Reason::AddressInvalid;
    let wrong_url = reason_and_stalled(|_| (), &wrong_url);
    assert_eq!(wrong_url, ("AddressInvalid".to_owned(), true));
}

#[test]
fn a_failed_migration_is_the_reason_for_not_ready() {
    let mut observed = healthy();
    observed.migration = Migration::Failed(failure("DowngradeRefused"));
    let expected = text("False", "DowngradeRefused", "message of DowngradeRefused");
    assert_eq!(computed_condition(&observed, "Ready"), expected);
    assert_eq!(computed_condition(&observed, "MigrationsApplied"), expected);
    assert_eq!(
        computed_condition(&observed, "Progressing").1,
        "MigrationFailed"
    );
}

#[test]
fn an_object_that_the_api_server_refuses_is_the_reason_for_not_ready() {
    let mut observed = healthy();
    observed.failed = Some(failure("Forbidden"));
    let expected = text("False", "Forbidden", "message of Forbidden");
    assert_eq!(computed_condition(&observed, "Ready"), expected);
    assert_eq!(computed_condition(&observed, "Progressing"), expected);
}

#[test]
fn a_kind_that_is_not_installed_is_named_in_ready() {
    let mut observed = healthy();
    observed.missing_kinds = [Kind::PodMonitor].into();
    let message = "API 2/2, workers 4/4. The cluster does not know PodMonitor (monitoring.coreos.com/v1), so none was created";
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("True", "AllReady", message)
    );
}

#[test]
fn an_ingress_without_an_address_is_mentioned_in_ready_unless_something_else_is_missing() {
    let mut observed = healthy();
    observed.lacks_address = true;
    let message = "API 2/2, workers 4/4. No ingress controller has reported an address for the Ingress yet; \
                   spec.exposure.ingress.className selects the controller";
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("True", "AllReady", message)
    );
    observed.migration = Migration::Running;
    let migrating = text("False", "Migrating", "waiting for the database migration");
    assert_eq!(computed_condition(&observed, "Ready"), migrating);
}

#[test]
fn a_rollout_is_complete_when_all_pods_have_the_newest_template_and_are_available() {
    let done = DeploymentFacts {
        desired: 2,
        replicas: 2,
        updated: 2,
        ready: 2,
        available: 2,
        is_observed: true,
        image: "registry:5000/chat-api:0.1.0".to_owned(),
        checksum: None,
        refusal: None,
    };
    let complete = |change: &dyn Fn(&mut DeploymentFacts)| {
        let mut facts = done.clone();
        change(&mut facts);
        Rollout::from(&facts).complete
    };
    assert_eq!(Rollout::from(&done), rollout(2, 2));
    assert!(!complete(&|facts| facts.is_observed = false));
    assert!(!complete(&|facts| facts.replicas = 3), "an old pod is left");
    assert!(!complete(&|facts| facts.updated = 1));
    assert!(!complete(&|facts| facts.available = 1));
    assert_eq!(
        Rollout::from(&DeploymentFacts { updated: 1, ..done }).version,
        None
    );
}

#[test]
fn a_system_is_ready_while_a_new_version_waits_for_its_window() {
    let mut observed = healthy();
    observed.waits_for_window = true;
    let waiting = "Version 0.1.0 waits for spec.maintenanceWindow";
    let message = format!("API 2/2, workers 4/4. {waiting}");
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("True", "AllReady", &message)
    );
    assert_eq!(
        computed_condition(&observed, "Progressing"),
        text("False", "MaintenanceWindow", waiting)
    );
}

#[test]
fn the_version_is_the_tag_of_the_image() {
    for image in [
        "registry:5000/chat-api:0.1.0",
        "registry:5000/chat-api:0.1.0@sha256:1",
    ] {
        let facts = DeploymentFacts {
            image: image.to_owned(),
            ..DeploymentFacts::default()
        };
        assert_eq!(facts.version(), Some("0.1.0"), "{image}");
    }
}

#[test]
fn a_system_stays_available_during_an_upgrade_and_is_ready_at_its_end() {
    let conditions = |observed: &Observation| {
        let (available, ..) = computed_condition(observed, "Available");
        let (ready, reason, _) = computed_condition(observed, "Ready");
        (available == "True", ready == "True", reason)
    };
    let mut observed = healthy();
    observed.migration = Migration::Running;
    let migrating = "Migrating".to_owned();
    assert_eq!(conditions(&observed), (true, false, migrating.clone()));
    observed.migration = healthy().migration;
    observed.workers[0].rollout.is_updated = false;
    let rolling_out = "RollingOut".to_owned();
    assert_eq!(conditions(&observed), (true, false, rolling_out));
    // The first installation.
    observed.migration = Migration::Running;
    observed.api = None;
    observed.workers.clear();
    assert_eq!(conditions(&observed), (false, false, migrating));
    // The migration waits for something that a person can correct.
    observed.backends = Some(Err(failure("ImagePullBackOff")));
    let missing_image = "ImagePullBackOff".to_owned();
    assert_eq!(conditions(&observed), (false, false, missing_image));
}

#[test]
fn a_running_migration_is_reported_with_its_start_and_is_no_failure() {
    let mut observed = healthy();
    observed.migration = Migration::Running;
    assert_eq!(
        computed_condition(&observed, "MigrationsApplied"),
        text("False", "JobPending", "no pod of the migration is running")
    );
    observed.migrating_since = Some(at(0));
    let message =
        "running since 2027-01-15T08:00:00Z; spec.mysql.migrationDeadlineSeconds allows 86400 s";
    assert_eq!(
        computed_condition(&observed, "MigrationsApplied"),
        text("Unknown", "JobRunning", message)
    );
}

#[test]
fn an_unusable_server_is_the_reason_for_unready_pods() {
    let mut observed = healthy();
    observed.api = Some(rollout(2, 0));
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("False", "PodsNotReady", "api: 0 of 2 ready")
    );
    observed.backends = Some(Err(failure("RedisAccessDenied")));
    assert_eq!(
        computed_condition(&observed, "Ready").1,
        "RedisAccessDenied"
    );
    assert_eq!(
        computed_condition(&observed, "BackendsReady").1,
        "RedisAccessDenied"
    );
    assert_eq!(computed_condition(&observed, "Available").0, "False");
    // One of two pods is enough for users.
    observed.api = Some(rollout(2, 1));
    assert_eq!(computed_condition(&observed, "Available").0, "True");
}

#[test]
fn a_system_is_ready_with_as_many_pods_as_specified() {
    let mut observed = healthy();
    observed.api = Some(rollout(2, 1));
    observed.workers[1] = workers(Role::Messages, 5, 0);
    let missing = "api: 1 of 2 ready; messages: 0 of 5 ready";
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("False", "PodsNotReady", missing)
    );
    // The operator is scaling this role up, but one worker is enough for the specification.
    observed.api = Some(rollout(2, 2));
    observed.workers[1] = workers(Role::Messages, 5, 1);
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("True", "AllReady", "API 2/2, workers 4/8")
    );
}

#[test]
fn a_changed_number_of_ready_pods_causes_no_event() {
    let resource = resource(|_| ());
    let reasons = |before: &ChatSystemStatus, after: &ChatSystemStatus| {
        let events = events(&before.conditions, &after.conditions).into_iter();
        events.map(|event| event.reason).collect::<Vec<_>>()
    };
    let mut observed = healthy();
    observed.workers[1] = workers(Role::Messages, 5, 1);
    let (all, some) = (
        computed(&resource, &healthy(), at(0)),
        computed(&resource, &observed, at(0)),
    );
    observed.workers[1] = workers(Role::Messages, 5, 0);
    let none = computed(&resource, &observed, at(0));
    assert_eq!(reasons(&all, &some), [""; 0]);
    assert_eq!(reasons(&some, &all), [""; 0]);
    assert_eq!(reasons(&none, &some), ["AllReady"]);
    assert_eq!(reasons(&some, &none), ["PodsNotReady"]);
}

#[test]
fn a_role_scaled_to_zero_is_ready() {
    let mut observed = healthy();
    observed.workers[2] = workers(Role::Indexing, 0, 0);
    assert_eq!(
        computed_condition(&observed, "Ready"),
        text("True", "AllReady", "API 2/2, workers 3/3")
    );
}

#[test]
fn a_paused_system_is_always_reported_as_paused() {
    let resource = resource(|spec| spec.paused = true);
    let paused =
        |observed: &Observation, type_| condition(&computed(&resource, observed, at(0)), type_);
    let ready = text("True", "AllReady", "Paused. API 2/2, workers 4/4");
    assert_eq!(paused(&healthy(), "Ready"), ready);
    assert_eq!(paused(&healthy(), "Progressing").1, "Paused");
    let mut refused = healthy();
    refused.invalid = Some(invalid());
    let (_, reason, message) = paused(&refused, "Ready");
    assert_eq!(reason, "SecretNotFound");
    assert!(message.starts_with("Paused. spec.redis"));
    // Paused before the first installation.
    let not_installed = Observation {
        migration: Migration::None,
        api: None,
        workers: Vec::new(),
        backends: None,
        ..healthy()
    };
    assert_eq!(paused(&not_installed, "Ready").1, "Paused");
    assert_eq!(paused(&not_installed, "Progressing").1, "Paused");
}

#[test]
fn a_hibernating_system_is_ready_once_no_pod_is_left() {
    let resource = resource(|spec| spec.hibernate = true);
    let hibernating = |observed: &Observation| {
        let status = computed(&resource, observed, at(0));
        ["Available", "Ready", "Progressing"].map(|type_| {
            let (status, reason, _) = condition(&status, type_);
            assert_eq!(reason, "Hibernating");
            status
        })
    };
    let mut observed = healthy();
    assert_eq!(hibernating(&observed), ["False", "False", "True"]);
    observed.api = Some(rollout(0, 0));
    observed.workers = Role::ALL.map(|role| workers(role, 0, 0)).into();
    assert_eq!(hibernating(&observed), ["False", "True", "False"]);
    // A new version is migrated when the system wakes.
    observed.migration = Migration::None;
    assert_eq!(hibernating(&observed), ["False", "True", "False"]);
}

#[test]
fn a_system_that_is_paused_while_it_is_hibernating_is_not_available() {
    let mut observed = healthy();
    observed.api = Some(rollout(0, 0));
    observed.workers = Role::ALL.map(|role| workers(role, 0, 0)).into();
    let paused = |hibernate: bool| {
        let resource = resource(|spec| (spec.paused, spec.hibernate) = (true, hibernate));
        let status = computed(&resource, &observed, at(0));
        ["Available", "Ready"].map(|type_| {
            let (status, reason, _) = condition(&status, type_);
            format!("{status}: {reason}")
        })
    };
    assert_eq!(paused(true), ["False: Hibernating", "True: Hibernating"]);
    // Its pods start after the pause.
    assert_eq!(paused(false), ["False: Paused", "False: Paused"]);
}

#[test]
fn dead_letters_are_reported_with_the_command_that_lists_them() {
    let mut observed = healthy();
    observed.dead_letters = Some(2);
    let (status, reason, message) = computed_condition(&observed, "DeadLetters");
    assert_eq!(
        (status.as_str(), reason.as_str()),
        ("True", "DeadLettersFound")
    );
    assert!(message.contains("chat-worker dlq ls"));
    observed.dead_letters = None;
    assert_eq!(computed_condition(&observed, "DeadLetters").0, "Unknown");
}

#[test]
fn a_condition_with_an_unchanged_status_keeps_its_transition_time() {
    let mut resource = resource(|_| ());
    resource.status = Some(computed(&resource, &healthy(), at(0)));
    let mut observed = healthy();
    observed.backends = Some(Err(failure("MySQLUnreachable")));
    let status = computed(&resource, &observed, at(60));
    for condition in status.conditions {
        let expected = if condition.type_ == "BackendsReady" {
            60
        } else {
            0
        };
        assert_eq!(
            condition.last_transition_time,
            Time(at(expected)),
            "{}",
            condition.type_
        );
    }
}

#[test]
fn unknown_values_keep_those_of_the_previous_status() {
    let mut resource = resource(|_| ());
    resource.status = Some(computed(&resource, &healthy(), at(0)));
    let mut observed = healthy();
    observed.api = None;
    observed.workers.clear();
    let status = computed(&resource, &observed, at(60));
    assert_eq!(status.version.as_deref(), Some("0.1.0"));
    assert!(status.api.is_some());
    assert_eq!(status.workers.len(), 4);
}

#[test]
fn a_system_is_rolling_out_until_every_deployment_has_the_newest_template() {
    let mut observed = healthy();
    observed.is_rolling_out = true;
    assert_eq!(computed_condition(&observed, "Progressing").1, "RollingOut");
    let status = computed(&resource(|_| ()), &observed, at(0));
    assert_eq!(
        status.version, None,
        "not all pods run the newest template yet"
    );
}

#[test]
fn the_version_is_absent_while_deployments_run_different_ones() {
    let mut observed = healthy();
    observed.workers[0].rollout.version = Some("0.2.0".to_owned());
    let status = computed(&resource(|_| ()), &observed, at(0));
    assert_eq!(status.version, None);
}

#[test]
fn missing_tables_stall_a_system_until_its_pods_work_or_a_migration_runs() {
    let with_backends = |backends| Observation {
        backends,
        workers: Role::ALL.map(|role| workers(role, 1, 0)).into(),
        ..healthy()
    };
    let mut resource = resource(|_| ());
    let lost = with_backends(Some(Err(failure(SCHEMA_MISSING))));
    let status = computed(&resource, &lost, at(0));
    let reported = |status| text(status, SCHEMA_MISSING, "message of SchemaMissing");
    assert_eq!(condition(&status, "Stalled"), reported("True"));
    assert_eq!(condition(&status, "MigrationsApplied"), reported("False"));
    assert_eq!(condition(&status, "Progressing").0, "False");

    resource.status = Some(status);
    let migrating = Observation {
        migration: Migration::Running,
        ..lost
    };
    for (observed, is_stalled) in [
        (with_backends(None), true),
        (with_backends(Some(Err(failure("MySQLUnreachable")))), true),
        (migrating, false),
        (healthy(), false),
    ] {
        let status = computed(&resource, &observed, at(1));
        assert_eq!(is_schema_missing(&status), is_stalled, "{observed:?}");
    }
}

#[test]
fn the_url_is_https_if_the_ingress_has_a_certificate() {
    let resource = resource(|spec| {
        let ingress = spec.exposure.ingress.get_or_insert_default();
        ingress.tls_secret_name = Some("certificate".to_owned());
    });
    let status = computed(&resource, &healthy(), at(0));
    assert_eq!(status.url.as_deref(), Some("https://chat.example.com"));
}

#[test]
fn the_url_is_https_with_an_http_route_unless_its_listener_is_named_http_or_web() {
    for (section_name, url) in [
        (None, "https://chat.example.com"),
        (Some("https"), "https://chat.example.com"),
        (Some("http"), "http://chat.example.com"),
        (Some("web"), "http://chat.example.com"),
    ] {
        let gateway = ParentReference {
            name: "public".to_owned(),
            namespace: None,
            section_name: section_name.map(str::to_owned),
        };
        let resource = resource(|spec| {
            spec.exposure.type_ = ExposureType::HTTPRoute;
            spec.exposure.http_route = Some(HttpRoute {
                keep_gateway_timeout: false,
                parent_refs: vec![gateway],
            });
        });
        let status = computed(&resource, &healthy(), at(0));
        assert_eq!(status.url.as_deref(), Some(url));
    }
}

#[test]
fn the_scaling_history_can_be_restored_from_the_status() {
    let history = ScalingHistory {
        last_scale: Some(at(1)),
        low_demand: Some(LowDemand {
            since: at(2),
            peak: 3,
        }),
        ack_rate: Some(AckRate {
            per_replica: 9_800,
            measured: at(4),
        }),
    };
    let mut observed = healthy();
    observed.workers[1].decision.history = history;
    let status = computed(&resource(|_| ()), &observed, at(60));
    // Serialize and parse it, as the API server does.
    let stored = serde_json::to_value(&status).unwrap();
    let status: ChatSystemStatus = serde_json::from_value(stored).unwrap();
    assert_eq!(scaling_history(&status, Role::Messages), history);
    assert_eq!(
        scaling_history(&status, Role::Chats),
        ScalingHistory::default()
    );
    assert_eq!(
        scaling_history(&ChatSystemStatus::default(), Role::Chats),
        ScalingHistory::default()
    );
}

#[test]
fn small_changes_of_numbers_are_not_significant() {
    let status = |change: &dyn Fn(&mut Observation)| {
        let mut observed = healthy();
        observed.workers[0].decision.history.ack_rate = Some(AckRate {
            per_replica: 1_000,
            measured: at(0),
        });
        change(&mut observed);
        let mut status = computed(&resource(|_| ()), &observed, at(0));
        // A changed transition time alone is significant, so it must not differ here. It is tested
        // above.
        for condition in &mut status.conditions {
            condition.last_transition_time = Time(at(0));
        }
        status
    };
    let before = status(&|_| ());
    let is_significant =
        |change: &dyn Fn(&mut Observation)| is_significant_change(&before, &status(change));
    let rate = |per_replica| AckRate {
        per_replica,
        measured: at(9),
    };
    assert!(!is_significant(&|_| ()));
    assert!(!is_significant(
        &|observed| observed.workers[0].backlog = Some(700)
    ));
    assert!(is_significant(
        &|observed| observed.workers[0].backlog = Some(760)
    ));
    assert!(is_significant(
        &|observed| observed.workers[0].backlog = Some(0)
    ));
    assert!(is_significant(
        &|observed| observed.workers[0].backlog = None
    ));
    assert!(!is_significant(&|observed| observed.workers[0]
        .decision
        .history
        .ack_rate =
        Some(rate(1_100))));
    assert!(is_significant(&|observed| observed.workers[0]
        .decision
        .history
        .ack_rate =
        Some(rate(1_101))));
    assert!(is_significant(&|observed| observed.workers[0]
        .decision
        .reason =
        ScalingReason::MetricsUnavailable));
    assert!(is_significant(&|observed| observed.workers[0]
        .decision
        .replicas = 2));
    assert!(is_significant(&|observed| observed.workers[0]
        .rollout
        .ready = 0));
    assert!(is_significant(&|observed| observed.dead_letters = Some(1)));
    let low_demand = |since| Some(LowDemand { since, peak: 1 });
    assert!(is_significant(&|observed| observed.workers[0]
        .decision
        .history
        .low_demand =
        low_demand(at(1))));
}

#[test]
fn a_new_problem_and_its_end_cause_one_event_each() {
    let status = |observed: &Observation| computed(&resource(|_| ()), observed, at(0));
    let mut broken = healthy();
    broken.backends = Some(Err(failure("RedisAccessDenied")));
    broken.api = Some(rollout(2, 0));
    let reasons = |before: &ChatSystemStatus, after: &ChatSystemStatus| {
        let events = events(&before.conditions, &after.conditions).into_iter();
        events
            .map(|event| (event.is_warning, event.reason))
            .collect::<Vec<_>>()
    };
    let (healthy, broken) = (status(&healthy()), status(&broken));
    assert_eq!(
        reasons(&ChatSystemStatus::default(), &healthy),
        [(false, "AllReady".to_owned())]
    );
    assert_eq!(reasons(&healthy, &healthy), []);
    assert_eq!(
        reasons(&healthy, &broken),
        [(true, "RedisAccessDenied".to_owned())]
    );
    assert_eq!(reasons(&broken, &broken), []);
    assert_eq!(reasons(&broken, &healthy), [(false, "AllReady".to_owned())]);
}

#[test]
fn a_change_of_the_backlog_alone_can_be_left_out() {
    let before = computed(&resource(|_| ()), &healthy(), at(0));
    let mut observed = healthy();
    observed.workers[0].backlog = Some(90_000);
    let after = computed(&resource(|_| ()), &observed, at(0));
    assert!(is_significant_change(&before, &after));
    assert!(!is_significant_change(
        &before,
        &with_backlog_of(&before, after)
    ));
}

#[test]
fn numbers_are_rounded_down_to_two_digits() {
    for (number, shown) in [
        (0, 0),
        (7, 7),
        (99, 99),
        (101, 100),
        (1_299, 1_200),
        (98_765, 98_000),
    ] {
        assert_eq!(round_down(number), shown);
    }
    assert!(round_down(u64::MAX) > 0);
}
