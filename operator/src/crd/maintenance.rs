//! The specification of the maintenance window.

use k8s_openapi::jiff::Timestamp;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

const HOURS_PER_DAY: i64 = 24;

/// When new versions are rolled out, in UTC.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct MaintenanceWindow {
    /// Days on which it begins. Empty: every day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 7))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub days: Vec<Weekday>,
    /// Hour at which it begins.
    #[schemars(range(min = 0, max = 23))]
    pub start_hour: i32,
    /// Length in hours. It can end on the next day.
    #[schemars(range(min = 1, max = 24))]
    pub duration_hours: i32,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, VariantArray)]
pub enum Weekday {
    Sunday,
    Monday,
    Tuesday,
    Wednesday,
    Thursday,
    Friday,
    Saturday,
}

impl Weekday {
    /// The hours from the beginning of the week to that of this day.
    fn hours(self) -> i64 {
        self as i64 * HOURS_PER_DAY
    }
}

impl MaintenanceWindow {
    /// Whether new versions may be rolled out at this time.
    pub fn contains(&self, time: Timestamp) -> bool {
        // 1970 began on a Thursday.
        let hour = time.as_second().div_euclid(60 * 60) + Weekday::Thursday.hours();
        let days: &[Weekday] = match &self.days[..] {
            [] => Weekday::VARIANTS,
            days => days,
        };
        days.iter().any(|day| {
            let hours_since_start = hour - day.hours() - i64::from(self.start_hour);
            hours_since_start.rem_euclid(7 * HOURS_PER_DAY) < i64::from(self.duration_hours)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_begins_on_its_days_and_can_end_on_the_next_one() {
        let window = |days: &[Weekday]| MaintenanceWindow {
            days: days.into(),
            start_hour: 22,
            duration_hours: 4,
        };
        let on_saturdays = window(&[Weekday::Saturday]);
        let every_day = window(&[]);
        for (time, on_saturday, on_any_day) in [
            ("2026-12-19T21:59:59Z", false, false),
            ("2026-12-19T22:00:00Z", true, true),
            // A new week.
            ("2026-12-20T01:59:59Z", true, true),
            ("2026-12-20T02:00:00Z", false, false),
            ("2026-12-20T23:00:00Z", false, true),
        ] {
            let time: Timestamp = time.parse().unwrap();
            let contains = (on_saturdays.contains(time), every_day.contains(time));
            assert_eq!(contains, (on_saturday, on_any_day), "{time}");
        }
    }
}
