//! Estimates the longest time between two starts of a CronJob, without calculating the exact
//! starts.

use k8s_openapi::jiff::SignedDuration;

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const MONTH: i64 = 31 * DAY;

/// For each field of a schedule: the seconds between two consecutive values, and the number of
/// values.
const FIELDS: [(i64, i64); 5] = [(MINUTE, 60), (HOUR, 24), (DAY, 31), (MONTH, 12), (DAY, 7)];

/// The longest time between two starts of a CronJob with this schedule.
///
/// The result is too long if a field lists several values, because a list counts as one value. It
/// is too short only for days that not every month has.
pub(super) fn longest_gap(schedule: &str) -> SignedDuration {
    let fields = match schedule {
        "@hourly" => "0 * * * *",
        "@daily" | "@midnight" => "0 0 * * *",
        "@weekly" => "0 0 * * 0",
        "@monthly" => "0 0 1 * *",
        "@yearly" | "@annually" => "0 0 1 1 *",
        fields => fields,
    };
    let gaps = fields
        .split(' ')
        .zip(FIELDS)
        .filter_map(|(field, (seconds, values))| {
            let step = match field {
                "*" | "?" => 1,
                _ => step(field).map_or(values, |step| step.min(values)),
            };
            (step > 1).then_some(seconds * step)
        });
    SignedDuration::from_secs(gaps.max().unwrap_or(MINUTE))
}

/// The step of a field such as `*/5`. `None` for any other field.
fn step(field: &str) -> Option<i64> {
    let step = field
        .strip_prefix("*/")
        .or_else(|| field.strip_prefix("?/"))?;
    step.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_gap_follows_from_the_field_that_changes_least_often() {
        for (schedule, gap) in [
            ("* * * * *", MINUTE),
            ("? ? ? ? ?", MINUTE),
            ("*/1 */1 * * *", MINUTE),
            ("*/5 * * * *", 5 * MINUTE),
            ("*/90 * * * *", HOUR),
            ("7 * * * *", HOUR),
            ("0,30 * * * *", HOUR),
            ("*/20,50 * * * *", HOUR),
            ("0 */6 * * *", 6 * HOUR),
            ("23 3 * * *", DAY),
            ("* 1-5 * * *", DAY),
            ("0 0 */2 * *", 2 * DAY),
            ("*/5 9 * * mon", 7 * DAY),
            ("0 3 1 * *", MONTH),
            ("0 3 1 */3 *", 3 * MONTH),
            ("0 3 * jan 1", 12 * MONTH),
            ("@hourly", HOUR),
            ("@daily", DAY),
            ("@midnight", DAY),
            ("@weekly", 7 * DAY),
            ("@monthly", MONTH),
            ("@yearly", 12 * MONTH),
            ("@annually", 12 * MONTH),
        ] {
            assert_eq!(longest_gap(schedule).as_secs(), gap, "{schedule}");
        }
    }
}
