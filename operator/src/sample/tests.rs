//! Parses responses in the format of RabbitMQ 4.0, complete ones and ones with missing numbers.

use super::*;
use model::testing::mutated;
use proptest::prelude::*;
use serde_json::{Value, json};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn queue(name: &str, ready: u64, unacked: u64) -> Value {
    json!({
        "name": name,
        "state": "running",
        "messages_ready": ready,
        "messages_unacknowledged": unacked,
        "message_stats": { "publish": 100, "ack": 40 },
    })
}

/// The queues of a complete response.
fn response() -> Vec<Value> {
    vec![
        queue("chat.unrouted", 1, 0),
        queue("chat.chats", 7, 2),
        queue("chat.messages.0", 600, 200),
        queue("chat.messages.0.bulk", 100, 0),
        queue("chat.messages.5.bulk", 300, 0),
        queue("chat.indexing", 0, 0),
        queue("chat.indexing.bulk", 0, 0),
        queue("chat.suspect", 30, 4),
        queue("chat.dead", 3, 0),
        queue("other.application", 9, 9),
    ]
}

fn parsed(response: &[Value]) -> Sample {
    parse(json!(response).to_string().as_bytes(), at(0)).unwrap()
}

/// The sample from `response` after `change` was applied to the queue `name`.
fn parsed_with(name: &str, change: impl FnOnce(&mut Value)) -> Sample {
    let mut response = response();
    change(
        response
            .iter_mut()
            .find(|queue| queue["name"] == name)
            .unwrap(),
    );
    parsed(&response)
}

#[test]
fn the_metrics_of_a_role_are_the_sums_over_its_queues() {
    let sample = parsed(&response());
    let metrics = |backlog, published, acked| {
        Ok(RoleMetrics {
            backlog,
            messages: backlog,
            counters: Counters {
                read: at(0),
                published,
                acked,
            },
        })
    };
    let expected = [
        (Role::Chats, metrics(9, 100, 40)),
        (Role::Messages, metrics(1_235, 500, 200)),
        (Role::Indexing, metrics(0, 200, 80)),
        (Role::Webhooks, metrics(0, 0, 0)),
    ];
    assert_eq!(sample.roles, BTreeMap::from(expected));
    assert_eq!(sample.dead_letters, Some(3));
}

#[test]
fn a_missing_queue_length_is_unknown_and_never_0() {
    for field in ["messages_ready", "messages_unacknowledged", "state"] {
        let sample = parsed_with("chat.suspect", |queue| {
            queue.as_object_mut().unwrap().remove(field);
        });
        let unknown = Err(QueueMetricsError::QueueLengthUnknown("chat.suspect"));
        assert_eq!(sample.roles[&Role::Messages], unknown, "{field}");
        assert!(sample.roles[&Role::Chats].is_ok(), "{field}");
    }
    let sample = parsed_with("chat.dead", |queue| queue["messages_ready"] = Value::Null);
    assert_eq!(sample.dead_letters, None);
}

#[test]
fn the_error_names_a_queue_that_is_missing_or_not_running() {
    let sample = parsed_with("chat.indexing", |queue| queue["name"] = json!("another"));
    let error = sample.roles[&Role::Indexing].as_ref().unwrap_err();
    assert_eq!(error.reason(), "QueueMissing");
    assert!(error.to_string().contains("chat.indexing"));
    let sample = parsed_with("chat.chats", |queue| queue["state"] = json!("minority"));
    let error = sample.roles[&Role::Chats].as_ref().unwrap_err();
    assert_eq!(
        error.to_string(),
        "the queue chat.chats is minority, not running"
    );
}

#[test]
fn lengths_suffice_if_statistics_are_turned_off() {
    let mut response = response();
    for queue in &mut response {
        queue.as_object_mut().unwrap().remove("message_stats");
    }
    let sample = parsed(&response);
    let backlogs = Role::ALL.map(|role| sample.roles[&role].as_ref().unwrap().backlog);
    assert_eq!(backlogs, [9, 1_235, 0, 0]);
}

#[test]
fn missing_counters_of_a_queue_are_0() {
    let sample = parsed_with("chat.chats", |queue| {
        queue.as_object_mut().unwrap().remove("message_stats");
    });
    let metrics = sample.roles[&Role::Chats].as_ref().unwrap();
    assert_eq!((metrics.counters.published, metrics.counters.acked), (0, 0));
}

#[test]
fn a_body_that_is_no_list_of_queues_is_refused() {
    for body in [
        "",
        "{}",
        "<html>",
        r#"{"error":"not_authorised"}"#,
        r#"[{"state":"running"}]"#,
    ] {
        let error = parse(body.as_bytes(), at(0)).unwrap_err();
        assert_eq!(error.reason(), "InvalidResponse", "{body}");
    }
}

#[test]
fn rates_are_known_only_with_a_previous_sample() {
    let first = parsed(&response());
    let mut later = first.clone();
    later.roles.insert(
        Role::Chats,
        Ok(RoleMetrics {
            backlog: 5,
            messages: 5,
            counters: Counters {
                read: at(5),
                published: 150,
                acked: 140,
            },
        }),
    );
    let available = |rates| QueueMetrics::Available { backlog: 5, rates };
    let rates = Rates {
        publish: 10.0,
        ack: 20.0,
    };
    let metrics = |previous| queue_metrics(Role::Chats, Some(&later), previous, at(-9));
    assert_eq!(metrics(Some(&first)), available(Some(rates)));
    assert_eq!(metrics(None), available(None));
}

#[test]
fn commands_are_estimated_from_bytes_because_a_message_can_contain_many() {
    let sample = |ready: u64, bytes: u64, second: i64| {
        let mut response = response();
        response[1]["messages_ready"] = json!(ready);
        response[1]["messages_unacknowledged"] = json!(0);
        response[1]["message_bytes"] = json!(bytes);
        response[1]["message_stats"] = json!({ "publish": second, "ack": second });
        parse(json!(response).to_string().as_bytes(), at(second)).unwrap()
    };
    let loaded = [0, 5].map(|second| sample(10, 500_000, second));
    let idle = [5, 10].map(|second| sample(0, 0, second));
    let available = |backlog, rate| QueueMetrics::Available {
        backlog,
        rates: Some(Rates {
            publish: rate,
            ack: rate,
        }),
    };
    let metrics =
        |sample, previous| queue_metrics(Role::Chats, Some(sample), Some(previous), at(0));
    // Each of the ten messages has about 100 commands, and one message per second arrives.
    assert_eq!(metrics(&loaded[1], &loaded[0]), available(1_000, 100.0));
    assert_eq!(metrics(&idle[0], &loaded[0]), available(0, 100.0));
    assert_eq!(metrics(&idle[1], &idle[0]), available(0, 1.0));
}

#[test]
fn workers_are_stalled_while_messages_wait_and_none_is_acknowledged() {
    let mut progress = None;
    for (second, messages, acked, stalled_seconds) in [
        (0, 0, 10, 0),
        (5, 0, 10, 0),
        // A message waits for five minutes.
        (10, 1, 10, 0),
        (15, 1, 10, 5),
        (310, 900, 10, 300),
        // Workers make progress, although more and more messages wait.
        (315, 950, 11, 0),
        (320, 990, 12, 0),
        // The broker was away and has reset its counters.
        (620, 990, 0, 0),
        (625, 990, 0, 5),
        // RabbitMQ can be configured not to count acknowledgements.
        (630, 980, 0, 0),
        (635, 0, 0, 0),
    ] {
        let metrics = RoleMetrics {
            backlog: messages,
            messages,
            counters: Counters {
                read: at(second),
                published: 0,
                acked,
            },
        };
        let latest = Progress::new(progress.as_ref(), metrics);
        assert_eq!(latest.stalled_seconds(), stalled_seconds, "{second}");
        progress = Some(latest);
    }
}

#[test]
fn queue_metrics_are_unavailable_without_a_complete_sample() {
    let metrics = |role, sample| queue_metrics(role, sample, sample, at(-9));
    let unavailable = QueueMetrics::Unavailable { since: at(-9) };
    assert_eq!(metrics(Role::Chats, None), unavailable);
    let incomplete = parsed_with("chat.chats", |queue| queue["messages_ready"] = Value::Null);
    assert_eq!(metrics(Role::Chats, Some(&incomplete)), unavailable);
    assert_ne!(metrics(Role::Messages, Some(&incomplete)), unavailable);
}

#[test]
fn the_delay_grows_with_consecutive_failures() {
    let seconds = [0, 1, 2, 3, 4, 99].map(|failures| retry_delay(failures).as_secs());
    assert_eq!(seconds, [5, 5, 10, 20, 30, 30]);
}

proptest! {
    #[test]
    fn any_response_is_parsed_or_refused_without_a_panic(
        bodies in proptest::collection::vec(mutated(vec![json!(response()).to_string().into()]), 2)
    ) {
        let samples: Vec<Option<Sample>> =
            (0..).step_by(5).zip(&bodies).map(|(second, body)| parse(body, at(second)).ok()).collect();
        for role in Role::ALL {
            let metrics = queue_metrics(role, samples[1].as_ref(), samples[0].as_ref(), at(0));
            let usable = samples[1].as_ref().is_some_and(|sample| sample.roles[&role].is_ok());
            prop_assert_eq!(matches!(metrics, QueueMetrics::Available { .. }), usable);
        }
    }
}
