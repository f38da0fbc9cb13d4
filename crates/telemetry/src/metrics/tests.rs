//! Tests of the text that the metrics render.

use super::*;
use model::Millis;
use model::command::{DeadLetterReason, Queue};
use model::rows::CommandOutcome;

fn assert_has_lines_starting_with(starts: &[&str]) {
    let text = render();
    for start in starts {
        let is_there = text.contains(&format!("\n{start}"));
        assert!(is_there, "{start} is missing in\n{text}");
    }
}

#[test]
fn every_metric_exists_before_the_first_event() {
    assert_has_lines_starting_with(&[
        "chat_queue_messages{queue=\"chat.messages\",state=\"waiting\"}",
        "chat_batches_total{outcome=\"committed\",queue=\"chat.chats\"}",
        "chat_command_age_seconds_count{queue=\"chat.indexing\"}",
        "chat_commands_failed_total{queue=\"chat.indexing\",reason=\"decode\"}",
        "chat_commands_total{outcome=\"collision\"}",
        "chat_fold_rows_total",
        "chat_index_dirty_keys",
        "chat_numbers_given_total{scope=\"revs\"}",
        "chat_number_gaps_total{cause=\"block_lost\"}",
        "chat_count_drift_total",
        "chat_damaged_rows_total",
        "chat_build_info{version=\"",
    ]);
    #[cfg(target_os = "linux")]
    assert_has_lines_starting_with(&["process_resident_memory_bytes"]);
}

#[test]
fn commands_are_counted_by_the_time_since_they_were_accepted() {
    let accepted = [0, 299_000, 400_000].map(Millis::new);
    command_ages(Queue::Chats, &accepted, Millis::new(300_000));
    assert_has_lines_starting_with(&[
        "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"0.01\"} 1\n",
        "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"1\"} 2\n",
        "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"100\"} 2\n",
        "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"300\"} 3\n",
    ]);
}

#[test]
fn a_request_is_counted_by_route_and_status() {
    http_request("GET", "/a-route/{of}/this-test", 204, 0.003);
    http_request("BREW", "/a-route/{of}/this-test", 405, 0.003);
    assert_has_lines_starting_with(&[
        "chat_http_requests_total{method=\"GET\",route=\"/a-route/{of}/this-test\",status=\"204\"} 1\n",
        "chat_http_requests_total{method=\"other\",route=\"/a-route/{of}/this-test\",status=\"405\"} 1\n",
        "chat_http_request_duration_seconds_count{method=\"GET\",route=\"/a-route/{of}/this-test\"} 1\n",
    ]);
}

/// <https://prometheus.io/docs/practices/naming/>
#[test]
fn metric_names_follow_the_conventions_of_prometheus() {
    http_request("GET", "/", 200, 0.0);
    outcomes(&[CommandOutcome::New]);
    dead_lettered(Queue::Messages, DeadLetterReason::Decode);
    component_ready("store", true);
    for family in REGISTRY.gather() {
        let name = family.name();
        assert!(
            name.starts_with("chat_") || name.starts_with("process_"),
            "{name}"
        );
        let counts = family.get_field_type() == prometheus::proto::MetricType::COUNTER;
        assert_eq!(name.ends_with("_total"), counts, "{name}");
        assert!(family.help().ends_with('.'), "{name} has no help");
    }
}

#[test]
fn the_time_of_the_last_reconciliation_is_absent_until_one_succeeds() {
    let name = "chat_reconciliation_last_success_timestamp_seconds";
    assert!(!render().contains(name));
    reconciled(Millis::new(5_000));
    assert_has_lines_starting_with(&[&format!("{name} 5\n")]);
}
