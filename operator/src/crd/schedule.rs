//! The schedules that Kubernetes accepts for a CronJob: five fields of numbers, ranges and steps,
//! or one word.

use schemars::Schema;
use serde_json::json;

const MESSAGE: &str = "schedule is not valid for a CronJob: minute 0-59, hour 0-23, day 1-31, month 1-12 or jan-dec, weekday 0-6 or sun-sat, with one space between them; or @hourly, @daily, @weekly, @monthly, @yearly";
const MINUTE: &str = "[0-5]?[0-9]";
const HOUR: &str = "[01]?[0-9]|2[0-3]";
const DAY: &str = "0?[1-9]|[12][0-9]|3[01]";
const MONTH: &str = "0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)";
const WEEKDAY: &str = "0?[0-6]|(?i:sun|mon|tue|wed|thu|fri|sat)";
const WORD: &str = "@(hourly|daily|midnight|weekly|monthly|yearly|annually)";

/// Adds the rule for a schedule. It accepts ranges whose end is before their start; Kubernetes
/// refuses those when the CronJob is applied.
pub(super) fn restrict_schedule(schema: &mut Schema) {
    let fields = [MINUTE, HOUR, DAY, MONTH, WEEKDAY].map(field).join(" ");
    let rule = format!("self.matches('^({WORD}|{fields})$')");
    schema.insert("maxLength".to_owned(), 100.into());
    schema.insert(
        "x-kubernetes-validations".to_owned(),
        json!([{ "rule": rule, "message": MESSAGE }]),
    );
}

/// A regular expression for a field whose single values match `value`: `*`, a value or a range,
/// each with an optional step, or a list of these.
fn field(value: &str) -> String {
    let range = format!("([*?]|({value})(-({value}))?)(/0*[1-9][0-9]*)?");
    format!("{range}(,{range})*")
}
