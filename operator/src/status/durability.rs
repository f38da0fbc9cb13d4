//! The conditions DatabaseWentBack and QueuesReplicated. They do not affect Ready, because the
//! system serves its users meanwhile.

use super::new_condition::{NewCondition, condition};
use crate::crd::Journal;
use crate::observe::worker_gauges::WorkerGauges;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// How long a loss is reported.
const REPORTED_FOR: SignedDuration = SignedDuration::from_hours(24);
/// What a replay does not repair.
const NOT_REPLAYED: &str = "Changes of keys, members and webhooks are not replayed: revoked keys \
                            and removed members are back, so revoke and remove them again";

/// Reports a problem when it is True.
pub(super) fn database_went_back(
    journal: &Journal,
    gauges: &WorkerGauges,
    now: Timestamp,
) -> NewCondition {
    let type_ = "DatabaseWentBack";
    if !journal.enabled {
        let message = "spec.journal.enabled is false, so a loss is neither noticed nor repaired";
        return condition(type_, "Unknown", "JournalDisabled", message);
    }
    let is_recent = |time: &Timestamp| now.duration_since(*time) < REPORTED_FOR;
    let went_back = |reason: &str, what: &str| {
        condition(type_, "True", reason, format!("{what}. {NOT_REPLAYED}"))
    };
    if let Some(time) = gauges.journal_too_short.filter(is_recent) {
        let what = format!(
            "at {time} the journal did not reach far enough back, so accepted messages may be \
             missing. Restore a later backup if there is one, and raise the limits in spec.journal"
        );
        went_back("JournalTooShort", &what)
    } else if gauges.database_went_back > gauges.journal_checked {
        let what = "the database has lost commits, and workers are replaying them from the journal";
        went_back("Replaying", what)
    } else if let Some(time) = gauges.database_went_back.filter(is_recent) {
        let what =
            format!("commits that were missing at {time} have been replayed from the journal");
        went_back("Replayed", &what)
    } else if gauges.journal_checked.is_some() {
        condition(type_, "False", "NoRecentLoss", "")
    } else {
        let message = "no worker has reported a check of the journal yet";
        condition(type_, "Unknown", "NotRead", message)
    }
}

pub(super) fn queues_replicated(gauges: &WorkerGauges) -> NewCondition {
    let type_ = "QueuesReplicated";
    let queues = gauges.missing_members.iter();
    let incomplete: Vec<_> = queues
        .filter(|(_, missing)| **missing > 0)
        .map(|(queue, missing)| format!("{queue} ({missing} missing)"))
        .collect();
    if gauges.missing_members.is_empty() {
        condition(type_, "Unknown", "NotRead", "")
    } else if incomplete.is_empty() {
        let message = "each queue has as many members as the cluster can give it";
        condition(type_, "True", "AllMembersPresent", message)
    } else {
        let message = format!(
            "these queues have fewer members than the cluster could give them: {}. Add members \
             with `rabbitmq-queues grow`, and to chat.journal with `rabbitmq-streams add_replica`",
            incomplete.join(", ")
        );
        condition(type_, "False", "MembersMissing", message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::events;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

    const DAY: i64 = 24 * 60 * 60;
    const NOW: i64 = 10 * DAY;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// The condition for these times, of which 0 means never.
    fn loss(checked: i64, went_back: i64, too_short: i64) -> Condition {
        let time = |second: i64| (second > 0).then(|| at(second));
        let gauges = WorkerGauges {
            journal_checked: time(checked),
            database_went_back: time(went_back),
            journal_too_short: time(too_short),
            ..WorkerGauges::default()
        };
        database_went_back(&Journal::default(), &gauges, at(NOW)).complete(None, &[], at(NOW))
    }

    #[test]
    fn a_loss_is_reported_until_it_is_replayed_and_a_day_old() {
        for (found, expected) in [
            (loss(0, 0, 0), "Unknown NotRead"),
            (loss(NOW, 0, 0), "False NoRecentLoss"),
            (loss(NOW - 9, NOW, 0), "True Replaying"),
            (loss(0, NOW, 0), "True Replaying"),
            (loss(DAY, 2 * DAY, 0), "True Replaying"),
            (loss(NOW, NOW - DAY + 1, 0), "True Replayed"),
            (loss(NOW, NOW - DAY, 0), "False NoRecentLoss"),
            (loss(NOW, NOW - 9, NOW - 9), "True JournalTooShort"),
            (loss(NOW, NOW - 9, NOW - DAY), "True Replayed"),
        ] {
            assert_eq!(format!("{} {}", found.status, found.reason), expected);
            let names_keys = found.message.contains("revoked keys and removed members");
            assert_eq!(names_keys, found.status == "True");
        }
    }

    #[test]
    fn without_the_journal_a_loss_is_unknown() {
        let journal = Journal {
            enabled: false,
            ..Journal::default()
        };
        let found = database_went_back(&journal, &WorkerGauges::default(), at(NOW));
        assert_eq!(
            (found.status, &*found.reason),
            ("Unknown", "JournalDisabled")
        );
    }

    #[test]
    fn every_loss_causes_warnings_even_if_it_is_replayed_before_it_is_read() {
        let warnings = |before: Condition, after: Condition| {
            let events = events(&[before], &[after]).into_iter();
            let warnings = events.filter(|event| event.is_warning);
            warnings.map(|event| event.reason).collect::<String>()
        };
        for (before, after, expected) in [
            (loss(9, 0, 0), loss(9, NOW - 9, 0), "Replaying"),
            (loss(9, NOW - 9, 0), loss(99, NOW - 5, 0), ""),
            (loss(9, NOW - 9, 0), loss(NOW, NOW - 9, 0), "Replayed"),
            (loss(NOW - 1, NOW - 9, 0), loss(NOW, NOW - 9, 0), ""),
            (loss(NOW - 1, NOW - 9, 0), loss(NOW, NOW, 0), "Replayed"),
            (loss(NOW, NOW - 9, 0), loss(NOW, DAY, 0), ""),
        ] {
            assert_eq!(warnings(before, after), expected);
        }
    }

    #[test]
    fn only_queues_that_lack_members_are_named() {
        let with_missing = |queues: &[(&str, u32)]| {
            let queues = queues.iter().map(|&(queue, count)| (queue.into(), count));
            queues_replicated(&WorkerGauges {
                missing_members: queues.collect(),
                ..WorkerGauges::default()
            })
        };
        assert_eq!(with_missing(&[]).status, "Unknown");
        assert_eq!(with_missing(&[("chat.chats", 0)]).status, "True");
        let found = with_missing(&[("chat.chats", 0), ("chat.messages", 2)]);
        assert_eq!((found.status, &*found.reason), ("False", "MembersMissing"));
        assert!(found.message.contains("them: chat.messages (2 missing)."));
    }
}
