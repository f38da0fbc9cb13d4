//! A condition as it is computed, and how it becomes one of a status.

use crate::failure::Failure;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

/// A condition without its generation and transition time.
#[derive(Clone)]
pub(crate) struct NewCondition {
    pub(super) type_: &'static str,
    pub(super) status: &'static str,
    pub(super) reason: String,
    pub(super) message: String,
}

pub(crate) fn condition(
    type_: &'static str,
    status: &'static str,
    reason: &str,
    message: impl Into<String>,
) -> NewCondition {
    NewCondition {
        type_,
        status,
        reason: reason.to_owned(),
        message: message.into(),
    }
}

/// A condition that is False because of a failure.
pub(crate) fn failed(type_: &'static str, failure: &Failure) -> NewCondition {
    condition(type_, "False", &failure.reason, failure.message.clone())
}

impl NewCondition {
    /// Adds the generation and the transition time, which stays the same if the status did not
    /// change.
    pub(crate) fn complete(
        self,
        generation: Option<i64>,
        before: &[Condition],
        now: Timestamp,
    ) -> Condition {
        let unchanged = before
            .iter()
            .find(|before| before.type_ == self.type_ && before.status == self.status);
        Condition {
            type_: self.type_.to_owned(),
            status: self.status.to_owned(),
            reason: self.reason,
            message: self.message,
            observed_generation: generation,
            last_transition_time: unchanged
                .map_or(Time(now), |before| before.last_transition_time.clone()),
        }
    }
}
