//! Simulates the control loop: a queue that fills, workers that take time to start, and a decision
//! every 5 s based only on queue metrics that are a few seconds old.

use super::*;
use std::collections::VecDeque;

/// Seconds between two decisions.
const DECISION_INTERVAL: i64 = 5;
/// The age of the queue metrics, in seconds.
const METRICS_AGE: usize = 5;
/// The time from scaling up until the new worker is ready.
const START_SECONDS: i64 = 8;
const HOUR: i64 = 3_600;

/// The environment of a simulated role. The functions take the current second.
struct Environment<'a> {
    policy: QueueScaling,
    /// Commands published in this second.
    arrival: &'a dyn Fn(i64) -> f64,
    /// Commands per second that one worker handles. Takes the number of ready workers.
    capacity: &'a dyn Fn(i32) -> f64,
    /// Whether the queue metrics are unavailable.
    has_no_metrics: &'a dyn Fn(i64) -> bool,
    /// Whether all workers are unready.
    are_unready: &'a dyn Fn(i64) -> bool,
}

fn environment<'a>(
    arrival: &'a dyn Fn(i64) -> f64,
    capacity: &'a dyn Fn(i32) -> f64,
) -> Environment<'a> {
    Environment {
        policy: POLICY,
        arrival,
        capacity,
        has_no_metrics: &|_| false,
        are_unready: &|_| false,
    }
}

/// What happened in a simulation.
#[derive(Debug, Default)]
struct Recording {
    /// The second and the new number of replicas of each change.
    changes: Vec<(i64, i32)>,
    /// The backlog in each second.
    backlog: Vec<f64>,
    /// The number of replicas in each second.
    replicas: Vec<i32>,
}

impl Recording {
    /// How often scaling changed its direction after the second `from`.
    fn reversals(&self, from: i64) -> usize {
        let replicas = |second: i64| self.replicas[usize::try_from(second).unwrap()];
        let mut last = replicas(from);
        let mut directions = Vec::new();
        for (_, replicas) in self.changes.iter().filter(|(second, _)| *second > from) {
            directions.push(*replicas > last);
            last = *replicas;
        }
        directions
            .windows(2)
            .filter(|pair| pair[0] != pair[1])
            .count()
    }

    fn max_backlog(&self, from: i64) -> f64 {
        let from = usize::try_from(from).unwrap();
        self.backlog[from..].iter().copied().fold(0.0, f64::max)
    }

    fn replicas_at(&self, second: i64) -> i32 {
        self.replicas[usize::try_from(second).unwrap()]
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a simulated queue holds far fewer than 2^52 commands"
)]
fn simulate(environment: &Environment<'_>, seconds: i64) -> Recording {
    let mut recording = Recording::default();
    let mut noise = Noise(1);
    let (mut queue, mut published, mut acked) = (0.0_f64, 0.0_f64, 0.0_f64);
    let mut replicas = environment.policy.min_replicas.max(1);
    let mut starting: Vec<i64> = Vec::new();
    let mut broker_metrics = VecDeque::new();
    let (mut history, mut previous, mut unavailable_since) =
        (ScalingHistory::default(), None, None);
    for second in 0..seconds {
        let arrived = (environment.arrival)(second) * noise.about_one();
        starting.retain(|ready| *ready > second);
        starting.truncate(usize::try_from(replicas).unwrap());
        let ready = if (environment.are_unready)(second) {
            0
        } else {
            replicas - i32::try_from(starting.len()).unwrap()
        };
        queue += arrived;
        published += arrived;
        let done = queue.min((environment.capacity)(ready) * f64::from(ready));
        queue -= done;
        acked += done;
        recording.backlog.push(queue);
        recording.replicas.push(replicas);
        broker_metrics.push_back((second, queue, published, acked));
        if broker_metrics.len() > METRICS_AGE + 1 {
            broker_metrics.pop_front();
        }
        if second % DECISION_INTERVAL != 0 {
            continue;
        }
        let metrics = if (environment.has_no_metrics)(second) {
            previous = None;
            QueueMetrics::Unavailable {
                since: at(*unavailable_since.get_or_insert(second)),
            }
        } else {
            unavailable_since = None;
            let (read, backlog, published, acked) = broker_metrics[0];
            let counters = Counters {
                read: at(read),
                published: published as u64,
                acked: acked as u64,
            };
            let rates = previous
                .replace(counters)
                .and_then(|previous| Rates::between(previous, counters));
            QueueMetrics::Available {
                backlog: backlog as u64,
                rates,
            }
        };
        let decision = decide(
            &environment.policy,
            metrics,
            history,
            PodCounts { replicas, ready },
            at(second),
        );
        history = decision.history;
        if decision.replicas != replicas {
            for _ in replicas..decision.replicas {
                starting.push(second + START_SECONDS);
            }
            replicas = decision.replicas;
            recording.changes.push((second, replicas));
        }
    }
    recording
}

/// Random factors between 0.9 and 1.1, the same in every run.
struct Noise(u64);

impl Noise {
    fn about_one(&mut self) -> f64 {
        // Knuth's constants of a linear congruential generator.
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let high = u32::try_from(self.0 >> 32).unwrap();
        0.9 + 0.2 * f64::from(high) / f64::from(u32::MAX)
    }
}

/// The rate of a worker if the database is fast enough.
fn full_speed(_: i32) -> f64 {
    10_000.0
}

#[expect(clippy::cast_precision_loss, reason = "seconds of a few hours")]
fn to_float(second: i64) -> f64 {
    second as f64
}

#[test]
fn a_constant_load_leads_to_a_constant_number_of_workers() {
    // The workers must handle the load, with at most a fifth to spare and room for the noise.
    for (arrival, rate, bounds) in [
        (25_000.0, 10_000.0, 3..=4),
        (2_500.0, 1_000.0, 3..=4),
        (12_000.0, 10_000.0, 2..=2),
        (100.0, 10_000.0, 1..=1),
    ] {
        let recording = simulate(&environment(&|_| arrival, &|_| rate), 6 * HOUR);
        assert_eq!(
            recording.reversals(HOUR),
            0,
            "{arrival}: {:?}",
            recording.changes
        );
        let last = recording.replicas_at(6 * HOUR - 1);
        assert!(bounds.contains(&last), "{arrival}: {last}");
        assert!(recording.max_backlog(HOUR) < 15_000.0, "{arrival}");
    }
}

#[test]
fn the_number_of_workers_follows_a_slow_rise_and_fall_of_the_load() {
    let ramp = |second: i64| 30_000.0 * (1.0 - (to_float(second) / 7_200.0 - 1.0).abs());
    let recording = simulate(&environment(&ramp, &|_| 5_000.0), 4 * HOUR + 1_800);
    assert!(
        recording.replicas_at(2 * HOUR) >= 6,
        "{:?}",
        recording.changes
    );
    assert_eq!(
        recording.replicas_at(4 * HOUR + 1_799),
        1,
        "{:?}",
        recording.changes
    );
    assert!(recording.max_backlog(0) < 60_000.0);
}

#[test]
fn repeated_peaks_cause_few_changes_of_direction() {
    let saw = |second: i64| 1_000.0 + 29_000.0 * to_float(second % 600) / 600.0;
    let recording = simulate(&environment(&saw, &full_speed), 6 * HOUR);
    // In the worst case one scale-up before each peak and one scale-down after it.
    assert!(recording.reversals(HOUR) <= 60, "{:?}", recording.changes);
    assert!(
        recording.max_backlog(HOUR) < 60_000.0,
        "{}",
        recording.max_backlog(HOUR)
    );
}

#[test]
fn a_target_delay_is_kept_whether_workers_are_fast_or_slow() {
    for rate in [100.0, 1_000.0, 10_000.0] {
        let saw = |second: i64| rate * (1.0 + 9.0 * to_float(second % 1_800) / 1_800.0);
        let speed = |_: i32| rate;
        let environment = Environment {
            policy: QueueScaling {
                target_delay_seconds: Some(20),
                ..POLICY
            },
            ..environment(&saw, &speed)
        };
        let recording = simulate(&environment, 4 * HOUR);
        let states = recording.backlog.iter().zip(&recording.replicas);
        // The rate is known after the first hour.
        let delays = states
            .skip(3_600)
            .map(|(backlog, replicas)| backlog / (rate * f64::from(*replicas)));
        let longest = delays.fold(0.0, f64::max);
        // The operator notices a longer queue after 5 to 10 s.
        assert!((15.0..30.0).contains(&longest), "{rate}: {longest}");
    }
}

#[test]
fn a_sudden_load_scales_up_with_the_first_sample_that_shows_it() {
    for begins in 1_000..1_000 + DECISION_INTERVAL {
        let step = |second: i64| if second < begins { 0.0 } else { 20_000.0 };
        let recording = simulate(&environment(&step, &|_| 5_000.0), 2_000);
        let (first, replicas) = recording.changes[0];
        // Samples are taken every 5 s, of queue metrics that are 5 s old.
        let shown = begins + i64::try_from(METRICS_AGE).unwrap();
        assert_eq!(
            first,
            shown + (DECISION_INTERVAL - shown % DECISION_INTERVAL) % DECISION_INTERVAL
        );
        assert!(replicas > 1);
    }
}

#[test]
fn a_role_scales_up_from_zero_for_a_burst_and_back_to_zero_after_it() {
    let bursts = |second: i64| if second % 1_800 < 1_500 { 0.0 } else { 3_000.0 };
    let environment = Environment {
        policy: FROM_ZERO,
        ..environment(&bursts, &full_speed)
    };
    let recording = simulate(&environment, 3 * HOUR);
    assert_eq!(recording.replicas_at(1_499), 0);
    assert!(recording.replicas_at(1_530) >= 1);
    assert!(recording.max_backlog(0) < 100_000.0);
    assert_eq!(recording.replicas_at(3_299), 0, "{:?}", recording.changes);
}

#[test]
fn a_slow_database_does_not_make_the_number_of_workers_oscillate() {
    let shared = |ready: i32| (40_000.0 / f64::from(ready.max(1))).min(10_000.0);
    let load = |second: i64| if second < HOUR { 25_000.0 } else { 8_000.0 };
    let recording = simulate(&environment(&load, &shared), 6 * HOUR);
    assert_eq!(recording.reversals(2 * HOUR), 0, "{:?}", recording.changes);
}

#[test]
fn a_role_does_not_scale_up_while_no_worker_is_ready() {
    let is_down = |second: i64| (1_800..2_400).contains(&second);
    let environment = Environment {
        are_unready: &is_down,
        ..environment(&|_| 2_000.0, &full_speed)
    };
    let recording = simulate(&environment, 2 * HOUR);
    assert_eq!(
        recording.replicas_at(2_399),
        recording.replicas_at(1_799),
        "{:?}",
        recording.changes
    );
    assert!(
        recording.max_backlog(HOUR) < 20_000.0,
        "the backlog is processed afterwards"
    );
}

#[test]
fn the_number_of_workers_stays_while_metrics_are_unavailable() {
    let is_unavailable = |second: i64| (1_000..2_200).contains(&second);
    let load = |second: i64| if second < 1_500 { 25_000.0 } else { 0.0 };
    let environment = Environment {
        has_no_metrics: &is_unavailable,
        ..environment(&load, &full_speed)
    };
    let recording = simulate(&environment, 2 * HOUR);
    let changes = recording
        .changes
        .iter()
        .filter(|(second, _)| is_unavailable(*second));
    assert_eq!(changes.count(), 0, "{:?}", recording.changes);
    assert!(recording.replicas_at(999) >= 3);
    assert_eq!(
        recording.replicas_at(2 * HOUR - 1),
        1,
        "it scales down with new metrics"
    );
}
