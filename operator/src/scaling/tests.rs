//! Tests each rule with an example, invariants with properties, and the whole control loop in
//! `simulation`.

mod simulation;

use super::*;
use proptest::prelude::*;

const POLICY: QueueScaling = QueueScaling {
    min_replicas: 1,
    max_replicas: 20,
    backlog_per_replica: 5_000,
    target_delay_seconds: None,
    scale_down_stabilization_seconds: 300,
};
const FROM_ZERO: QueueScaling = QueueScaling {
    min_replicas: 0,
    ..POLICY
};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

/// Queue metrics without rates.
fn waiting(backlog: u64) -> QueueMetrics {
    QueueMetrics::Available {
        backlog,
        rates: None,
    }
}

fn waiting_with_rates(backlog: u64, publish: f64, ack: f64) -> QueueMetrics {
    QueueMetrics::Available {
        backlog,
        rates: Some(Rates { publish, ack }),
    }
}

/// All replicas are ready.
fn ready_pods(replicas: i32) -> PodCounts {
    PodCounts {
        replicas,
        ready: replicas,
    }
}

/// The last change was long ago.
fn long_unchanged() -> ScalingHistory {
    ScalingHistory {
        last_scale: Some(at(-10_000)),
        ..ScalingHistory::default()
    }
}

fn with_low_demand(since: i64, peak: i32) -> ScalingHistory {
    ScalingHistory {
        low_demand: Some(LowDemand {
            since: at(since),
            peak,
        }),
        ..long_unchanged()
    }
}

fn with_ack_rate(history: ScalingHistory, per_replica: i32, measured: i64) -> ScalingHistory {
    ScalingHistory {
        ack_rate: Some(AckRate {
            per_replica,
            measured: at(measured),
        }),
        ..history
    }
}

fn decided(
    policy: &QueueScaling,
    metrics: QueueMetrics,
    history: ScalingHistory,
    pods: PodCounts,
) -> (i32, ScalingReason) {
    let decision = decide(policy, metrics, history, pods, at(0));
    (decision.replicas, decision.reason)
}

#[test]
fn a_backlog_scales_up_to_what_it_needs_but_at_most_to_double_or_plus_four() {
    for (backlog, replicas, expected) in [
        (10_000, 1, 2),
        (25_000, 1, 5),
        (100_000, 1, 5),
        (100_000, 5, 10),
        (1_000_000, 15, 20),
    ] {
        let decided = decided(
            &POLICY,
            waiting(backlog),
            long_unchanged(),
            ready_pods(replicas),
        );
        assert_eq!(
            decided,
            (expected, ScalingReason::ScaledUp),
            "{backlog} {replicas}"
        );
    }
}

#[test]
fn with_a_target_delay_the_speed_of_a_replica_decides_how_much_may_wait() {
    let policy = QueueScaling {
        target_delay_seconds: Some(10),
        ..POLICY
    };
    let fast = with_ack_rate(long_unchanged(), 10_000, -60);
    let slow = with_ack_rate(long_unchanged(), 100, -60);
    for (history, backlog, expected) in [
        (fast, 100_000, (1, ScalingReason::AtMinimum)),
        (fast, 150_000, (2, ScalingReason::ScaledUp)),
        (slow, 3_000, (3, ScalingReason::ScaledUp)),
        // The speed is unknown.
        (long_unchanged(), 5_000, (1, ScalingReason::AtMinimum)),
        (long_unchanged(), 15_000, (3, ScalingReason::ScaledUp)),
    ] {
        let decided = decided(&policy, waiting(backlog), history, ready_pods(1));
        assert_eq!(decided, expected, "{backlog}");
    }
}

#[test]
fn a_backlog_up_to_a_tenth_above_the_target_does_not_scale_up() {
    let two = ready_pods(2);
    assert_eq!(
        decided(&POLICY, waiting(11_000), long_unchanged(), two),
        (2, ScalingReason::Steady)
    );
    assert_eq!(
        decided(&POLICY, waiting(11_001), long_unchanged(), two),
        (3, ScalingReason::ScaledUp)
    );
}

#[test]
fn a_role_scales_up_at_most_every_fifteen_seconds() {
    let scaled = |second| ScalingHistory {
        last_scale: Some(at(second)),
        ..ScalingHistory::default()
    };
    let two = ready_pods(2);
    assert_eq!(
        decided(&POLICY, waiting(20_000), scaled(-14), two),
        (2, ScalingReason::Cooldown)
    );
    assert_eq!(
        decided(&POLICY, waiting(20_000), scaled(-15), two),
        (4, ScalingReason::ScaledUp)
    );
}

#[test]
fn a_role_without_history_counts_as_just_scaled() {
    let decision = decide(
        &POLICY,
        waiting(20_000),
        ScalingHistory::default(),
        ready_pods(2),
        at(0),
    );
    assert_eq!(
        (decision.replicas, decision.reason),
        (2, ScalingReason::Cooldown)
    );
    assert_eq!(decision.history.last_scale, Some(at(0)));
    let later = decide(
        &POLICY,
        waiting(20_000),
        decision.history,
        ready_pods(2),
        at(15),
    );
    assert_eq!(later.reason, ScalingReason::ScaledUp);
}

#[test]
fn a_role_without_a_ready_replica_does_not_scale_up() {
    let unready = PodCounts {
        replicas: 2,
        ready: 0,
    };
    let expected = (2, ScalingReason::NoReplicaReady);
    assert_eq!(
        decided(&POLICY, waiting(90_000), long_unchanged(), unready),
        expected
    );
}

#[test]
fn one_ready_replica_is_enough_to_scale_up() {
    let one_ready = PodCounts {
        replicas: 2,
        ready: 1,
    };
    assert_eq!(
        decided(&POLICY, waiting(90_000), long_unchanged(), one_ready),
        (6, ScalingReason::ScaledUp)
    );
}

#[test]
fn a_role_at_zero_scales_up_with_the_first_command() {
    assert_eq!(
        decided(&FROM_ZERO, waiting(1), long_unchanged(), ready_pods(0)),
        (1, ScalingReason::ScaledUp)
    );
    assert_eq!(
        decided(&FROM_ZERO, waiting(0), long_unchanged(), ready_pods(0)),
        (0, ScalingReason::AtMinimum)
    );
}

#[test]
fn a_role_at_zero_gets_one_worker_after_a_minute_without_metrics() {
    let unavailable = |second| QueueMetrics::Unavailable { since: at(second) };
    assert_eq!(
        decided(
            &FROM_ZERO,
            unavailable(-59),
            long_unchanged(),
            ready_pods(0)
        ),
        (0, ScalingReason::MetricsUnavailable)
    );
    assert_eq!(
        decided(
            &FROM_ZERO,
            unavailable(-60),
            long_unchanged(),
            ready_pods(0)
        ),
        (1, ScalingReason::MetricsUnavailable)
    );
}

#[test]
fn without_metrics_the_number_stays_and_low_demand_is_forgotten() {
    let unavailable = QueueMetrics::Unavailable { since: at(-5_000) };
    let decision = decide(
        &POLICY,
        unavailable,
        with_low_demand(-299, 1),
        ready_pods(7),
        at(0),
    );
    assert_eq!(
        (decision.replicas, decision.reason),
        (7, ScalingReason::MetricsUnavailable)
    );
    assert_eq!(decision.history.low_demand, None);
}

#[test]
fn changed_bounds_apply_at_once_even_without_metrics() {
    let unavailable = QueueMetrics::Unavailable { since: at(0) };
    for metrics in [unavailable, waiting(0), waiting(90_000)] {
        assert_eq!(
            decided(&POLICY, metrics, long_unchanged(), ready_pods(30)),
            (20, ScalingReason::BoundsChanged)
        );
        assert_eq!(
            decided(&POLICY, metrics, long_unchanged(), ready_pods(0)),
            (1, ScalingReason::BoundsChanged)
        );
    }
    let fixed = QueueScaling {
        min_replicas: 3,
        max_replicas: 3,
        ..POLICY
    };
    assert_eq!(
        decided(&fixed, unavailable, long_unchanged(), ready_pods(8)).0,
        3
    );
    assert_eq!(
        decided(&fixed, waiting(90_000), long_unchanged(), ready_pods(3)),
        (3, ScalingReason::AtMaximum)
    );
}

#[test]
fn a_role_scales_down_only_after_fewer_sufficed_for_the_whole_stabilization_time() {
    let ten = ready_pods(10);
    let first = decide(&POLICY, waiting(7_000), long_unchanged(), ten, at(0));
    assert_eq!(
        (first.replicas, first.reason),
        (10, ScalingReason::Stabilizing)
    );
    let expected = Some(LowDemand {
        since: at(0),
        peak: 2,
    });
    assert_eq!(first.history.low_demand, expected);
    let peak = decide(&POLICY, waiting(34_000), first.history, ten, at(100));
    let almost = decide(&POLICY, waiting(0), peak.history, ten, at(299));
    assert_eq!(almost.reason, ScalingReason::Stabilizing);
    let then = decide(&POLICY, waiting(0), almost.history, ten, at(300));
    // The most replicas that were needed in the meantime.
    assert_eq!((then.replicas, then.reason), (7, ScalingReason::ScaledDown));
    let restarted = LowDemand {
        since: at(300),
        peak: 1,
    };
    assert_eq!(then.history.low_demand, Some(restarted));
    assert_eq!(then.history.last_scale, Some(at(300)));
}

#[test]
fn a_role_scales_down_by_at_most_half_at_once() {
    for (replicas, expected) in [(20, 10), (7, 3), (3, 1), (2, 1)] {
        let decided = decided(
            &POLICY,
            waiting(0),
            with_low_demand(-300, 1),
            ready_pods(replicas),
        );
        assert_eq!(decided, (expected, ScalingReason::ScaledDown));
    }
    let last = decided(
        &FROM_ZERO,
        waiting(0),
        with_low_demand(-300, 0),
        ready_pods(1),
    );
    assert_eq!(last, (0, ScalingReason::ScaledDown));
}

#[test]
fn the_stabilization_time_restarts_when_all_replicas_are_needed() {
    let decision = decide(
        &POLICY,
        waiting(50_000),
        with_low_demand(-200, 1),
        ready_pods(10),
        at(0),
    );
    assert_eq!(
        (decision.reason, decision.history.low_demand),
        (ScalingReason::Steady, None)
    );
}

#[test]
fn a_role_keeps_as_many_replicas_as_the_arrival_rate_needs() {
    // 25,000 commands arrive per second; one replica handles 10,000 and is to be 80 % busy.
    let history = with_ack_rate(with_low_demand(-300, 1), 10_000, -60);
    let busy = waiting_with_rates(0, 25_000.0, 25_000.0);
    assert_eq!(
        decided(&POLICY, busy, history, ready_pods(8)),
        (4, ScalingReason::ScaledDown)
    );
    assert_eq!(
        decided(&POLICY, busy, history, ready_pods(4)),
        (4, ScalingReason::NeededForArrivals)
    );
    let idle = waiting_with_rates(0, 0.0, 0.0);
    assert_eq!(
        decided(&POLICY, idle, history, ready_pods(4)),
        (2, ScalingReason::ScaledDown)
    );
}

#[test]
fn a_role_does_not_scale_down_while_the_arrival_rate_is_unknown() {
    let history = with_ack_rate(with_low_demand(-300, 1), 10_000, -60);
    let decision = decide(&POLICY, waiting(0), history, ready_pods(8), at(0));
    assert_eq!(
        (decision.replicas, decision.reason),
        (8, ScalingReason::NeededForArrivals)
    );
    assert_eq!(decision.history.low_demand, history.low_demand);
    // The arrival rate does not matter while the rate of one replica is unknown.
    assert_eq!(
        decided(&POLICY, waiting(0), with_low_demand(-300, 1), ready_pods(8)),
        (4, ScalingReason::ScaledDown)
    );
}

#[test]
fn a_hibernating_role_has_no_workers_and_wakes_with_its_minimum() {
    let history = with_ack_rate(with_low_demand(-9, 1), 10_000, -60);
    let asleep = hibernate(history);
    assert_eq!(
        (asleep.replicas, asleep.reason),
        (0, ScalingReason::Hibernating)
    );
    assert_eq!(asleep.history.ack_rate, history.ack_rate);
    let unavailable = QueueMetrics::Unavailable { since: at(0) };
    assert_eq!(
        decided(&POLICY, unavailable, asleep.history, ready_pods(0)),
        (1, ScalingReason::BoundsChanged)
    );
}

#[test]
fn the_best_rate_under_load_is_remembered_for_six_hours() {
    let ack_rate = |metrics, history, pods| {
        decide(&POLICY, metrics, history, pods, at(0))
            .history
            .ack_rate
    };
    let rate = |per_replica, measured| {
        Some(AckRate {
            per_replica,
            measured: at(measured),
        })
    };
    let busy = waiting_with_rates(6_000, 0.0, 3_000.0);
    assert_eq!(
        ack_rate(busy, long_unchanged(), ready_pods(2)),
        rate(1_500, 0)
    );
    assert_eq!(
        ack_rate(
            busy,
            with_ack_rate(long_unchanged(), 1_400, -9),
            ready_pods(2)
        ),
        rate(1_500, 0)
    );
    assert_eq!(
        ack_rate(
            busy,
            with_ack_rate(long_unchanged(), 1_600, -9),
            ready_pods(2)
        ),
        rate(1_600, -9)
    );
    assert_eq!(
        ack_rate(
            busy,
            with_ack_rate(long_unchanged(), 1_600, -21_600),
            ready_pods(2)
        ),
        rate(1_600, -21_600)
    );
    assert_eq!(
        ack_rate(
            busy,
            with_ack_rate(long_unchanged(), 1_600, -21_601),
            ready_pods(2)
        ),
        rate(1_500, 0)
    );
    // An idle queue, or no ready replica, says nothing about the rate of a replica.
    assert_eq!(
        ack_rate(
            waiting_with_rates(4_999, 0.0, 3_000.0),
            long_unchanged(),
            ready_pods(2)
        ),
        None
    );
    let unready = PodCounts {
        replicas: 2,
        ready: 0,
    };
    assert_eq!(ack_rate(busy, long_unchanged(), unready), None);
    // The queue metrics still belong to the replicas that existed before the change.
    let just_halved = ScalingHistory {
        last_scale: Some(at(-14)),
        ..ScalingHistory::default()
    };
    assert_eq!(ack_rate(busy, just_halved, ready_pods(1)), None);
}

prop_compose! {
    fn any_policy()(
        min in 0..30_i32,
        more in 0..30_i32,
        each in 1..20_000,
        delay in proptest::option::of(5..600),
        low_seconds in 0..600,
    ) -> QueueScaling {
        QueueScaling {
            min_replicas: min,
            max_replicas: (min + more).max(1),
            backlog_per_replica: each,
            target_delay_seconds: delay,
            scale_down_stabilization_seconds: low_seconds,
        }
    }
}

prop_compose! {
    fn any_history()(
        last in proptest::option::of(-1_000..10_i64),
        since in proptest::option::of(-1_000..10_i64),
        peak in 0..60,
        rate in proptest::option::of((1..50_000, -40_000..10_i64)),
    ) -> ScalingHistory {
        ScalingHistory {
            last_scale: last.map(at),
            low_demand: since.map(|since| LowDemand { since: at(since), peak }),
            ack_rate: rate.map(|(per_replica, measured)| AckRate { per_replica, measured: at(measured) }),
        }
    }
}

prop_compose! {
    fn any_pods()(replicas in 0..60_i32, unready in 0..60_i32) -> PodCounts {
        PodCounts { replicas, ready: (replicas - unready).max(0) }
    }
}

fn any_metrics() -> impl Strategy<Value = QueueMetrics> {
    let rates = (0.0..1e6_f64, 0.0..1e6_f64).prop_map(|(publish, ack)| Rates { publish, ack });
    prop_oneof![
        (-1_000..10_i64).prop_map(|second| QueueMetrics::Unavailable { since: at(second) }),
        (0..2_000_000_u64, proptest::option::of(rates))
            .prop_map(|(backlog, rates)| QueueMetrics::Available { backlog, rates }),
        Just(QueueMetrics::Available {
            backlog: u64::MAX,
            rates: None
        }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn every_decision_is_within_the_bounds(
        policy in any_policy(), metrics in any_metrics(), history in any_history(), pods in any_pods(),
    ) {
        let decision = decide(&policy, metrics, history, pods, at(0));
        prop_assert!((policy.min_replicas..=policy.max_replicas).contains(&decision.replicas));
    }

    #[test]
    fn a_role_grows_at_most_to_double_or_plus_four_and_shrinks_at_most_to_half(
        policy in any_policy(), metrics in any_metrics(), history in any_history(), pods in any_pods(),
    ) {
        let decision = decide(&policy, metrics, history, pods, at(0));
        if decision.reason != ScalingReason::BoundsChanged {
            prop_assert!(decision.replicas <= (2 * pods.replicas).max(pods.replicas + 4));
            prop_assert!(decision.replicas >= pods.replicas / 2);
        }
    }

    #[test]
    fn a_longer_queue_never_means_fewer_workers(
        policy in any_policy(), history in any_history(), pods in any_pods(),
        backlog in 0..500_000_u64, more in 0..500_000_u64,
    ) {
        let short = decide(&policy, waiting_with_rates(backlog, 500.0, 0.0), history, pods, at(0));
        let long = decide(&policy, waiting_with_rates(backlog + more, 500.0, 0.0), history, pods, at(0));
        prop_assert!(short.replicas <= long.replicas);
    }

    #[test]
    fn the_number_changes_only_with_a_reason_for_a_change(
        policy in any_policy(), metrics in any_metrics(), history in any_history(), pods in any_pods(),
    ) {
        let decision = decide(&policy, metrics, history, pods, at(0));
        let changed = decision.replicas != pods.replicas;
        match decision.reason {
            ScalingReason::ScaledUp => prop_assert!(decision.replicas > pods.replicas),
            ScalingReason::ScaledDown => prop_assert!(decision.replicas < pods.replicas),
            ScalingReason::BoundsChanged => prop_assert!(changed),
            ScalingReason::MetricsUnavailable => prop_assert!(!changed || pods.replicas == 0),
            _ => prop_assert!(!changed),
        }
        if changed {
            prop_assert_eq!(decision.history.last_scale, Some(at(0)));
        }
    }

    #[test]
    fn a_second_decision_at_once_changes_nothing_more(
        policy in any_policy(), metrics in any_metrics(), history in any_history(), pods in any_pods(),
    ) {
        let first = decide(&policy, metrics, history, pods, at(0));
        // This operator wrote both the replicas and the status. One that dies between the two
        // writes loses the history of this decision.
        let scaled = PodCounts { replicas: first.replicas, ..pods };
        let second = decide(&policy, metrics, first.history, scaled, at(0));
        let has_no_delay = policy.scale_down_stabilization_seconds == 0;
        prop_assert!(has_no_delay || second.replicas <= first.replicas.max(1));
        prop_assert!(has_no_delay || second.replicas >= first.replicas);
    }
}
