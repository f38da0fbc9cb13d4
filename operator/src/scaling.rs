//! Decides how many workers a role should have: a pure function of the queue metrics, the scaling
//! history and the time.
//!
//! The number stays the same while the queue metrics are unavailable. It grows fast, and shrinks
//! slowly and only as far as the remaining workers can handle the arrival rate. Scaling by the
//! backlog alone would flap: enough workers make the backlog disappear, so they would be removed,
//! and the backlog would return.
//!
//! The history is stored in the status of the resource, so a new operator continues where the old
//! one ended. `sample` reads the queue metrics, and `apply::replicas` writes the number of
//! replicas.

mod rates;

pub use rates::{Counters, Rates};

use crate::crd::QueueScaling;
use k8s_openapi::jiff::Timestamp;
use strum::IntoStaticStr;

/// The minimum time between a change and the next scale-up. The queue metrics are up to 8 s old, so
/// they do not show the effect of a change earlier.
const COOLING_SECONDS: i64 = 15;
/// After this time without queue metrics, a role with no workers gets one.
const UNAVAILABLE_SECONDS: i64 = 60;
/// How long a measured `AckRate` is used.
const ACK_RATE_SECONDS: i64 = 6 * 60 * 60;

/// The metrics of a role's queues.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum QueueMetrics {
    /// The metrics are unknown since this time.
    Unavailable { since: Timestamp },
    /// The metrics of a valid sample.
    Available {
        /// Ready and unacknowledged commands of all queues of the role, estimated.
        backlog: u64,
        /// Calculated from this sample and the previous one. `None` if there was no previous one,
        /// or if the broker has reset its counters.
        rates: Option<Rates>,
    },
}

/// The number of a role's pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodCounts {
    /// The number in the Deployment's specification.
    pub replicas: i32,
    /// Pods that are ready.
    pub ready: i32,
}

/// What a decision needs to know about earlier ones. The default means that nothing is known; the
/// role then counts as just scaled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScalingHistory {
    pub last_scale: Option<Timestamp>,
    /// Set while fewer replicas would suffice.
    pub low_demand: Option<LowDemand>,
    /// The highest rate that was measured for one ready replica under load.
    pub ack_rate: Option<AckRate>,
}

/// A period in which fewer replicas would have sufficed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LowDemand {
    pub since: Timestamp,
    /// The most replicas that were needed since then.
    pub peak: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AckRate {
    /// Commands per second, at least 1.
    pub per_replica: i32,
    pub measured: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScalingDecision {
    /// Always within the bounds of the specification.
    pub replicas: i32,
    pub reason: ScalingReason,
    /// The history for the next decision.
    pub history: ScalingHistory,
}

/// Why a role has its current number of workers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
pub enum ScalingReason {
    /// The queue metrics are unavailable. The number stays, but a role without workers gets one
    /// after a minute.
    MetricsUnavailable,
    /// The number was outside the bounds of the specification.
    BoundsChanged,
    ScaledUp,
    /// More are needed, but the last change is too recent.
    Cooldown,
    /// More are needed, but no existing one is ready, so additional ones would not help.
    NoReplicaReady,
    /// The number is as needed.
    Steady,
    AtMinimum,
    /// More are needed than the specification allows.
    AtMaximum,
    /// Fewer would suffice, but not for long enough yet.
    Stabilizing,
    /// Fewer would suffice for the backlog, but not for the commands that keep arriving.
    NeededForArrivals,
    ScaledDown,
    Hibernating,
}

impl ScalingReason {
    /// The reason in the status.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Decides how many workers the role should have from now on. The bounds apply even while the queue
/// metrics are unavailable, because a user who changes them expects that.
pub fn decide(
    policy: &QueueScaling,
    metrics: QueueMetrics,
    history: ScalingHistory,
    pods: PodCounts,
    now: Timestamp,
) -> ScalingDecision {
    let mut history = ScalingHistory {
        last_scale: history.last_scale.or(Some(now)),
        ack_rate: history
            .ack_rate
            .filter(|rate| seconds(rate.measured, now) <= ACK_RATE_SECONDS),
        ..history
    };
    if let QueueMetrics::Available { backlog, rates } = metrics {
        history.ack_rate = best_ack_rate(policy, backlog, rates, &history, pods.ready, now);
    }
    let (replicas, reason, low_demand) = choose(policy, metrics, &history, pods, now);
    history.low_demand = low_demand;
    if replicas != pods.replicas {
        history.last_scale = Some(now);
    }
    ScalingDecision {
        replicas,
        reason,
        history,
    }
}

/// The decision for a hibernating system: no workers. Waiting commands stay in their queues.
pub fn hibernate(history: ScalingHistory) -> ScalingDecision {
    ScalingDecision {
        replicas: 0,
        reason: ScalingReason::Hibernating,
        history: ScalingHistory {
            low_demand: None,
            ..history
        },
    }
}

type Choice = (i32, ScalingReason, Option<LowDemand>);

fn choose(
    policy: &QueueScaling,
    metrics: QueueMetrics,
    history: &ScalingHistory,
    pods: PodCounts,
    now: Timestamp,
) -> Choice {
    let replicas = pods.replicas;
    // `clamp` panics if the maximum is below the minimum. The API server refuses such bounds, but
    // an older resource definition may have accepted them.
    let bounds = (
        policy.min_replicas,
        policy.max_replicas.max(policy.min_replicas),
    );
    let clamped = replicas.clamp(bounds.0, bounds.1);
    if clamped != replicas {
        return (clamped, ScalingReason::BoundsChanged, None);
    }
    match metrics {
        QueueMetrics::Unavailable { since }
            if replicas == 0 && seconds(since, now) >= UNAVAILABLE_SECONDS =>
        {
            (1, ScalingReason::MetricsUnavailable, None)
        }
        QueueMetrics::Unavailable { .. } => (replicas, ScalingReason::MetricsUnavailable, None),
        QueueMetrics::Available { backlog, rates } => {
            let per_replica = backlog_per_replica(policy, history.ack_rate);
            let needed = i32::try_from(backlog.div_ceil(per_replica)).unwrap_or(i32::MAX);
            let target = needed.clamp(bounds.0, bounds.1);
            if target > replicas {
                scale_up(per_replica, backlog, target, history, pods, now)
            } else if target < replicas {
                scale_down(policy, target, rates, history, replicas, now)
            } else if needed > bounds.1 {
                (replicas, ScalingReason::AtMaximum, None)
            } else if replicas == policy.min_replicas {
                (replicas, ScalingReason::AtMinimum, None)
            } else {
                (replicas, ScalingReason::Steady, None)
            }
        }
    }
}

/// How many commands may wait for each replica. With a target delay, these are as many as a replica
/// processes in this time.
fn backlog_per_replica(policy: &QueueScaling, ack_rate: Option<AckRate>) -> u64 {
    let in_target_delay = policy
        .target_delay_seconds
        .zip(ack_rate)
        .map(|(seconds, rate)| i64::from(seconds) * i64::from(rate.per_replica));
    let backlog = in_target_delay.unwrap_or_else(|| policy.backlog_per_replica.into());
    backlog.unsigned_abs().max(1)
}

fn scale_up(
    per_replica: u64,
    backlog: u64,
    target: i32,
    history: &ScalingHistory,
    pods: PodCounts,
    now: Timestamp,
) -> Choice {
    let PodCounts { replicas, ready } = pods;
    let target_backlog = i128::from(per_replica) * i128::from(replicas);
    // A backlog up to a tenth above the target is not worth a change.
    let is_clearly_more = i128::from(backlog) * 10 > target_backlog * 11;
    if !is_clearly_more {
        (replicas, ScalingReason::Steady, None)
    } else if replicas > 0 && ready == 0 {
        (replicas, ScalingReason::NoReplicaReady, None)
    } else if !is_cooldown_over(history, now) {
        (replicas, ScalingReason::Cooldown, None)
    } else {
        let limit = (2 * replicas).max(replicas + 4);
        (target.min(limit), ScalingReason::ScaledUp, None)
    }
}

fn scale_down(
    policy: &QueueScaling,
    target: i32,
    rates: Option<Rates>,
    history: &ScalingHistory,
    replicas: i32,
    now: Timestamp,
) -> Choice {
    let restarted = LowDemand {
        since: now,
        peak: target,
    };
    let low_demand = history
        .low_demand
        .map_or(restarted, |low_demand| LowDemand {
            peak: low_demand.peak.max(target),
            ..low_demand
        });
    if seconds(low_demand.since, now) < i64::from(policy.scale_down_stabilization_seconds) {
        return (replicas, ScalingReason::Stabilizing, Some(low_demand));
    }
    let Some(needed) = replicas_for_arrivals(rates, history.ack_rate) else {
        // The arrival rate is unknown until the next sample.
        return (replicas, ScalingReason::NeededForArrivals, Some(low_demand));
    };
    let fewer = low_demand.peak.max(replicas / 2).max(needed);
    if fewer < replicas {
        (fewer, ScalingReason::ScaledDown, Some(restarted))
    } else {
        (replicas, ScalingReason::NeededForArrivals, Some(restarted))
    }
}

fn is_cooldown_over(history: &ScalingHistory, now: Timestamp) -> bool {
    let waited = history.last_scale.map_or(0, |last| seconds(last, now));
    waited >= COOLING_SECONDS
}

/// How many replicas the arrival rate needs if each of them is 80 % busy; 0 if the rate of one
/// replica is unknown. `None` if the arrival rate is unknown.
fn replicas_for_arrivals(rates: Option<Rates>, ack_rate: Option<AckRate>) -> Option<i32> {
    let Some(ack_rate) = ack_rate else {
        return Some(0);
    };
    let needed = (rates?.publish / (0.8 * f64::from(ack_rate.per_replica))).ceil();
    Some(truncate(needed))
}

/// The highest measured rate of one ready replica, including this sample. Right after a change
/// nothing is measured: the queue metrics still belong to the previous number of replicas, and
/// after scaling down one replica would seem faster than it is.
fn best_ack_rate(
    policy: &QueueScaling,
    backlog: u64,
    rates: Option<Rates>,
    history: &ScalingHistory,
    ready: i32,
    now: Timestamp,
) -> Option<AckRate> {
    let best = history.ack_rate;
    let is_loaded = backlog >= u64::from(policy.backlog_per_replica.unsigned_abs());
    let (true, true, true, Some(rates)) =
        (is_loaded, ready > 0, is_cooldown_over(history, now), rates)
    else {
        return best;
    };
    let current = AckRate {
        per_replica: truncate(rates.ack / f64::from(ready)),
        measured: now,
    };
    let is_better = best.is_none_or(|best| current.per_replica > best.per_replica);
    if is_better && current.per_replica >= 1 {
        Some(current)
    } else {
        best
    }
}

/// Removes the fraction. Values that do not fit are limited to the range of `i32`.
#[expect(
    clippy::cast_possible_truncation,
    reason = "a cast of a float saturates, and rates are never so high"
)]
fn truncate(number: f64) -> i32 {
    number as i32
}

/// Seconds from `then` to `now`, or 0 if the clock was set back.
fn seconds(then: Timestamp, now: Timestamp) -> i64 {
    (now.as_second() - then.as_second()).max(0)
}

#[cfg(test)]
mod tests;
