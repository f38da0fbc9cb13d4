//! `chat-worker audit`: compares counts with rows and the search index and the bucket with the
//! database, and finds overdue gaps.

use crate::args::AuditArguments;
use adapters::Cluster;
use anyhow::{Result, bail};
use model::rows::CountKey;
use model::{FileKey, clock};
use ops::files::upkeep::{self, FileAudit};
use ops::index::{self, INDEXING_TIMEOUT, IndexAudit};
use ops::{counts, gaps};
use ports::Drift;
use serde_json::json;
use std::fmt::Write;

struct Report {
    counts: u64,
    drifts: Vec<Drift>,
    index: IndexAudit,
    rows_written: u64,
    overdue: u64,
    /// `None` without a store for files.
    files: Option<FileAudit>,
}

/// Fails if anything differs, even if it was repaired.
pub(crate) async fn audit(cluster: &Cluster, arguments: AuditArguments) -> Result<()> {
    let ports = &cluster.worker_ports;
    let (counts, drifts) = counts::audit(&*ports.store, arguments.repair).await?;
    let (global_reader, search) = (&*ports.store, &*ports.search);
    let index = index::audit(INDEXING_TIMEOUT, global_reader, search, &mut |_| {}).await?;
    let rows_written = if arguments.repair && index.differing > 0 {
        index::repair(global_reader, search).await?.rows_written
    } else {
        0
    };
    let files = match &ports.files {
        Some(store) => Some(upkeep::audit(&*ports.store, &**store).await?),
        None => None,
    };
    for orphan in files
        .iter()
        .flat_map(|files| &files.orphans)
        .filter(|_| arguments.repair)
    {
        // Its bytes stay as long as the journal, whose replay may still attach it.
        ports.store.remove_file(*orphan, clock::now()).await?;
    }
    let report = Report {
        files,
        counts,
        drifts,
        index,
        rows_written,
        overdue: gaps::overdue(&*ports.store, clock::now()).await?,
    };
    let text = if arguments.json {
        format!("{:#}\n", to_json(&report, arguments.repair))
    } else {
        table(&report)?
    };
    process::print(&text)?;
    let files = report
        .files
        .as_ref()
        .map_or(0, |files| files.missing.len() + files.orphans.len());
    let differing = (report.drifts.len() + files) as u64 + report.index.differing + report.overdue;
    match (differing, arguments.repair) {
        (0, _) => Ok(()),
        (_, true) => bail!("found {differing} differences; counts and index are repaired"),
        (_, false) => bail!("found {differing} differences; --repair repairs counts and index"),
    }
}

fn kind_and_ids(counted: CountKey) -> (&'static str, i64, Option<u64>) {
    match counted {
        CountKey::ChatsOf(app) => ("chats", app.get(), None),
        CountKey::MessagesOf(chat) => ("messages", chat.app.get(), Some(chat.number.get())),
        CountKey::TotalOf(app) => ("total", app.get(), None),
    }
}

fn table(report: &Report) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    writeln!(text, "{:<28} {:>12} {:>12}", "", "checked", "differing")?;
    let drifts = report.drifts.len();
    writeln!(text, "{:<28} {:>12} {drifts:>12}", "counts", report.counts)?;
    let IndexAudit {
        chats, differing, ..
    } = &report.index;
    writeln!(
        text,
        "{:<28} {chats:>12} {differing:>12}",
        "chats in the index"
    )?;
    writeln!(
        text,
        "{:<28} {:>12} {:>12}",
        "scopes with unexplained numbers", "", report.overdue
    )?;
    if let Some(FileAudit {
        rows,
        missing,
        orphans,
    }) = &report.files
    {
        writeln!(
            text,
            "{:<28} {rows:>12} {:>12}",
            "files",
            missing.len() + orphans.len()
        )?;
        for (files, problem) in [
            (missing, "bytes are missing in the bucket"),
            (
                orphans,
                "it is in the bucket, but has no row; --repair marks it for deletion",
            ),
        ] {
            for file in files {
                writeln!(
                    text,
                    "  file {} of application {}: {problem}",
                    file.id,
                    file.app.get()
                )?;
            }
        }
    }
    for drift in &report.drifts {
        let (kind, app, chat) = kind_and_ids(drift.counted);
        let chat = chat
            .map(|chat| format!(", chat {chat}"))
            .unwrap_or_default();
        let Drift { recorded, rows, .. } = drift;
        writeln!(
            text,
            "  {kind} of application {app}{chat}: the stored count is {}, the correct one is {}; in bytes {} and {}",
            recorded.n, rows.n, recorded.bytes, rows.bytes
        )?;
    }
    Ok(text)
}

fn to_json(report: &Report, repaired: bool) -> serde_json::Value {
    let drifts = report.drifts.iter().map(|drift| {
        let (kind, app, chat) = kind_and_ids(drift.counted);
        let Drift { recorded, rows, .. } = drift;
        json!({
            "kind": kind, "app": app, "chat": chat, "counted": recorded.n, "rows": rows.n,
            "counted_bytes": recorded.bytes, "bytes": rows.bytes,
        })
    });
    let keys = |files: &[FileKey]| {
        Vec::from_iter(
            files
                .iter()
                .map(|file| json!({ "app": file.app, "id": file.id })),
        )
    };
    let files = report.files.as_ref().map(|files| json!({ "checked": files.rows, "missing": keys(&files.missing), "orphans": keys(&files.orphans) }));
    json!({
        "counts": { "checked": report.counts, "differing": drifts.collect::<Vec<_>>() },
        "index": {
            "chats": report.index.chats,
            "messages": report.index.messages,
            "differing": report.index.differing,
            "rows_written": report.rows_written,
        },
        "files": files,
        "gaps": { "overdue_scopes": report.overdue },
        "repaired": repaired,
    })
}
