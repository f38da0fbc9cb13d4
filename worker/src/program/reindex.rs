//! `chat-worker reindex`: builds a new search index next to the one in use, and shows the progress.

use adapters::Cluster;
use anyhow::Result;
use indicatif::{ProgressBar, ProgressStyle};
use model::clock;
use ops::index::INDEXING_TIMEOUT;
use ops::reindex::{Progress, Step, rebuild};

const TEMPLATE: &str = "{msg:<10} [{bar:40}] {human_pos}/{human_len} messages, {eta} left";

pub(crate) async fn reindex(cluster: &Cluster) -> Result<()> {
    let bar = ProgressBar::new(0).with_style(ProgressStyle::with_template(TEMPLATE)?);
    let mut step = None;
    let mut show = |progress: Progress| {
        if step != Some(progress.step) {
            step = Some(progress.step);
            let name = name(progress.step);
            // The progress bar is shown only on a terminal, so each step is also logged.
            tracing::info!(step = name, "rebuilding the search index");
            bar.set_message(name);
            bar.reset_eta();
        }
        bar.set_length(progress.of.max(progress.messages));
        bar.set_position(progress.messages);
    };
    let rebuilt = rebuild(
        &*cluster.worker_ports.store,
        &cluster.index,
        INDEXING_TIMEOUT,
        clock::now(),
        &mut show,
    )
    .await?;
    bar.finish_and_clear();
    process::print(&format!(
        "The search index {} is now in use and equals the database: {} messages in {} chats, {} rows written\n",
        rebuilt.name, rebuilt.messages, rebuilt.chats, rebuilt.rows_written
    ))
}

fn name(step: Step) -> &'static str {
    match step {
        Step::Waiting(_) => "waiting",
        Step::Copying => "copying",
        Step::Verifying => "verifying",
    }
}
