//! The rows that `make bench-stack` reports, with their targets.

use super::accept::APPLICATIONS;
use super::{fold, steady};
use crate::report::format_number;
use crate::results::Results;
use crate::row::Row;
use crate::targets::{growth, large_beside_small, live, users};

pub(crate) fn rows(results: &Results) -> Vec<Row> {
    let parts = [
        accept(results),
        drain(results),
        partitions(results),
        journal(results),
        fold(results),
        upkeep(results),
        growth(results),
        vec![large_beside_small(results, "store one", "mean").at_most(1.3)],
        idle(results),
        steady(results),
        vec![
            results
                .compare("quiet p50", "quiet create p50")
                .titled("create to event beside the create, 200 messages/s: p50")
                .at_most(3.5),
        ],
        live(results, 20.0, 100.0),
        users(results),
        crate::targets::files(results),
    ];
    parts.into_iter().flatten().collect()
}

fn accept(results: &Results) -> Vec<Row> {
    let row = |connections, variant, column| {
        let name = format!("accept {connections}{variant}");
        results.compare_column(&name, &format!("unsafe {connections}"), column)
    };
    let of_many = results.compare("accept 256 of many rate", "accept 256 rate");
    vec![
        row(64, "", "rate").at_least(1.1),
        row(64, "", "p99").at_most(1.3),
        row(64, " keyed", "rate"),
        row(256, "", "rate").at_least(1.1),
        row(256, "", "p99").at_most(1.3),
        row(256, " keyed", "rate").at_least(0.9),
        of_many
            .titled(format!(
                "accept 256, {APPLICATIONS} applications beside one"
            ))
            .at_least(0.8),
    ]
}

fn partitions(results: &Results) -> Vec<Row> {
    let title = "four workers, each COMMIT delayed by 300 ms";
    let beside_one = results.compare("workers 4", "workers 1");
    vec![
        results.row("workers 4").titled(title).at_least(3_400.0),
        beside_one
            .titled("the same, beside one worker")
            .at_least(1.0),
        results.row("behind backlog, stored").at_most(1.0),
        results.row("behind backlog, found").at_most(5.0),
    ]
}

fn upkeep(results: &Results) -> Vec<Row> {
    vec![
        results
            .row("idle pass")
            .titled("reconcile, all chats idle")
            .at_most(1.0),
        results
            .row("purge")
            .titled("purge of a long chat")
            .at_most(600.0),
    ]
}

fn drain(results: &Results) -> Vec<Row> {
    let log_share = |of| {
        let row = results.row(&format!("drain, {of} for the log"));
        row.titled(format!("drain, share of the {of} for the log of changes"))
    };
    vec![
        results.compare("drain", "drain plain").at_least(0.85),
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
        let title = format!("fold, ledger of {chats} chats");
        let row = results.row(&format!("fold {chats}"));
        row.titled(title).at_least(100_000.0)
    });
    rows.into()
}

fn idle(results: &Results) -> Vec<Row> {
    let row = |name, title| results.row(name).titled(title);
    vec![
        row("idle none", "chat-api at rest").at_most(25.0),
        row("at rest, Chats", "worker for chats at rest").at_most(25.0),
        row("at rest, Messages", "worker for messages at rest").at_most(25.0),
        row("at rest, Indexing", "worker for indexing at rest").at_most(25.0),
        row("at rest, Upkeep", "reconcile at rest").at_most(25.0),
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
