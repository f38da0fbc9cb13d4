//! The rows that `make bench` reports, with their targets. The cluster shares some of them.

use crate::accept::{CONNECTIONS, VARIANTS};
use crate::growth::{REQUEST_KINDS, RequestKind};
use crate::isolation::AGGRESSORS;
use crate::report::format_number;
use crate::results::Results;
use crate::row::Row;

pub(crate) fn rows(results: &Results) -> Vec<Row> {
    let parts = [
        accept(results),
        inserts(results),
        growth(results),
        footprint(results),
        live(results, 5.0, 25.0),
        isolation(results),
        users(results),
        files(results),
    ];
    parts.into_iter().flatten().collect()
}

fn accept(results: &Results) -> Vec<Row> {
    let defaults = CONNECTIONS.map(|connections| (format!("accept {connections}"), connections));
    let variants = VARIANTS.map(|(variant, _)| (format!("accept 64 {variant}"), 64));
    let rows = defaults
        .into_iter()
        .chain(variants)
        .flat_map(|(name, connections)| {
            let bare = format!("bare {connections}");
            ["rate", "p50", "p99", "cpu"].map(|column| results.compare_column(&name, &bare, column))
        });
    rows.collect()
}

fn isolation(results: &Results) -> Vec<Row> {
    let idle = results.row("beside nobody p99");
    let bound = 3.0 * idle.measured + 50.0;
    let beside = AGGRESSORS.map(|name| results.row(&format!("beside {name} p99")).at_most(bound));
    [idle].into_iter().chain(beside).collect()
}

pub(crate) fn users(results: &Results) -> Vec<Row> {
    let compare = |name, baseline, title| results.compare(name, baseline).titled(title);
    let alone = results.median("beside no reactions p99");
    vec![
        compare(
            "inbox 10000 p50",
            "inbox 100 p50",
            "inbox by activity, 10,000 chats beside 100",
        )
        .at_most(10.0),
        results
            .row("inbox 10000 p50")
            .titled("inbox by activity, 10,000 chats")
            .at_most(30.0),
        compare(
            "members 10000 p50",
            "members 2 p50",
            "storing a message, 10,000 members beside 2",
        )
        .at_most(1.2),
        results
            .row("reactions counted")
            .titled("1,000 reactions at once, until all are counted"),
        results.row("beside no reactions p99"),
        results
            .row("beside reactions p99")
            .at_most(3.0 * alone + 50.0),
    ]
}

pub(crate) fn files(results: &Results) -> Vec<Row> {
    let row = |name, title| results.row(name).titled(title);
    let alone = results.median("beside no uploads p99");
    vec![
        row("uploads", "100 uploads of 25 MiB at once"),
        row("uploads memory", "memory that they add").at_most(100.0),
        results.row("beside no uploads p99"),
        results
            .row("beside uploads p99")
            .at_most(3.0 * alone + 50.0),
        results
            .compare("download p50", "ServeFile p50")
            .titled("a download of 25 MiB, beside ServeFile")
            .at_most(1.5),
    ]
}

fn inserts(results: &Results) -> Vec<Row> {
    let plain = "plain 64 rate";
    let compare = |name, title| results.compare(name, plain).titled(title);
    let bound = (results.median(plain) * 0.6).min(15_000.0);
    vec![
        compare("plain 1 rate", "plain inserts, 1 a transaction"),
        compare("plain 500 rate", "plain inserts, 500 a transaction"),
        compare("drain rate", "worker's step, batches of 500"),
        compare("accept 64 rate", "accept 64, beside plain inserts"),
        results
            .row("accept 64 rate")
            .titled("accept 64")
            .at_least(bound),
    ]
}

/// The latencies of the large system beside those of the small one.
pub(crate) fn growth(results: &Results) -> Vec<Row> {
    let rows = REQUEST_KINDS.into_iter().flat_map(|kind| {
        let row = |percentile| large_beside_small(results, kind.name(), percentile);
        let p50 = match kind {
            RequestKind::List | RequestKind::Read | RequestKind::Insert => row("p50").at_most(1.3),
            RequestKind::SearchChat => row("p50").at_most(2.0),
            RequestKind::SearchApplication => row("p50"),
        };
        [p50, row("p99")]
    });
    rows.collect()
}

pub(crate) fn large_beside_small(results: &Results, name: &str, column: &str) -> Row {
    let messages = format_number(results.median("growth rows"));
    let row = results.compare_column(&format!("{name} large"), &format!("{name} small"), column);
    row.titled(format!("{name}, {messages} messages, {column}"))
}

fn footprint(results: &Results) -> Vec<Row> {
    let row = |name, title| results.row(name).titled(title);
    vec![
        row("start", "start, fresh"),
        row("first answer", "first answer, fresh"),
        row("start large", "start, large"),
        row("first answer large", "first answer, large"),
        row("memory at rest", "memory at rest, fresh").at_most(60.0),
        row("memory at rest, anonymous", "of it anonymous"),
        row("memory large", "memory, large"),
        row("memory large, anonymous", "of it anonymous"),
        row("database large", "database, large"),
        row("index large", "index, large"),
        row("fill large rate", "filling with 256 connections, indexed"),
    ]
}

/// `p50_ms` and `p99_ms` are the targets for the time from a create to its event.
pub(crate) fn live(results: &Results, p50_ms: f64, p99_ms: f64) -> Vec<Row> {
    let row = |name, title| results.row(name).titled(title);
    vec![
        row("delivery rate", "events to one stream"),
        row("delivery p50", "create to event, 2,000 messages/s: p50").at_most(p50_ms),
        row("delivery p99", "create to event, 2,000 messages/s: p99").at_most(p99_ms),
        row("highest fan-out", "events to 1,000 streams").at_least(50_000.0),
        row("fan-out p50", "create to event, 1,000 streams: p50"),
        row("fan-out p99", "create to event, 1,000 streams: p99"),
        row("idle streams", "memory with 10,000 idle streams").at_most(400.0),
        row(
            "streams resumed",
            "10,000 streams continued after a restart",
        )
        .at_most(15.0),
    ]
}
