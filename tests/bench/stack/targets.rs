//! The rows that `make bench-stack` reports, with their targets.

use super::accept::CONNECTIONS;
use super::{fold, steady};
use crate::report::format_number;
use crate::results::Results;
use crate::row::Row;
use crate::targets::{growth, large_beside_small, live};

pub(crate) fn rows(results: &Results) -> Vec<Row> {
    let parts = [
        accept(results),
        drain(results),
        journal(results),
        fold(results),
        growth(results),
        vec![large_beside_small(results, "store one", "mean").at_most(1.3)],
        idle(results),
        steady(results),
        live(results, 20.0, 100.0),
    ];
    parts.into_iter().flatten().collect()
}

fn accept(results: &Results) -> Vec<Row> {
    let rows = CONNECTIONS.into_iter().flat_map(|connections| {
        let row = |variant, column| {
            let name = format!("accept {connections}{variant}");
            results.compare_column(&name, &format!("unsafe {connections}"), column)
        };
        [
            row("", "rate").at_least(0.8),
            row("", "p50"),
            row("", "p99").at_most(1.3),
            row(" keyed", "rate"),
            row(" keyed", "p99"),
        ]
    });
    let logged = results.compare_column("accept 64 with access log", "unsafe 64", "rate");
    rows.chain([logged]).collect()
}

fn drain(results: &Results) -> Vec<Row> {
    let log_share = |of| {
        let row = results.row(&format!("drain, {of} for the log"));
        row.titled(format!("drain, share of the {of} for the log of changes"))
    };
    vec![
        results.compare("drain", "drain plain").at_least(0.8),
        // 5 % more than without the log.
        log_share("time").at_most(100.0 * 0.05 / 1.05),
        log_share("statements"),
    ]
}

fn journal(results: &Results) -> Vec<Row> {
    vec![
        results
            .compare_column("accept, journal on", "accept, journal off", "rate")
            .at_least(0.95),
        results
            .compare("drain, journal on", "drain, journal off")
            .at_least(0.8),
        results.compare("drain cpu, journal on", "drain cpu, journal off"),
    ]
}

fn fold(results: &Results) -> Vec<Row> {
    let rows = fold::CHATS.map(|chats| {
        let title = format!("fold, ledger of {} chats", format_number(chats as f64));
        let row = results.row(&format!("fold {chats}"));
        row.titled(title).at_least(100_000.0)
    });
    rows.into()
}

fn idle(results: &Results) -> Vec<Row> {
    let row = |name, title| results.row(name).titled(title);
    vec![
        row("idle none", "chat-api at rest"),
        row("idle", "chat-api with 10,000 idle connections").at_most(350.0),
        row("idle alive", "of them still there"),
    ]
}

fn steady(results: &Results) -> Vec<Row> {
    let rate = format_number(steady::RATE);
    let rows = ["rate", "p50", "p99", "indexed", "lag p50", "lag max"].map(|column| {
        let row = results.row(&format!("steady {column}"));
        row.titled(format!("{rate} messages/s: {column}"))
    });
    rows.into()
}
