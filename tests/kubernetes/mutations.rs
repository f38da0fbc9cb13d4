//! Thousands of random changes of a `ChatSystem` on real nodes. The operator is killed after each of its writes.
//! Again and again the system is compared with a new one, which has the same specification and must be equal.
//!
//! The changes are made in rounds. After each round the checker checks the recorded history, and the progress is
//! saved, so that an interrupted run continues from there.

mod changes;
mod checks;
mod kills;
mod mutator;
mod writes;

use crate::load_test::LoadTest;
use kills::{CHANGE_KINDS, ChangeKind};
use mutator::Mutator;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use testkit::kubernetes::System;
use testkit::seed::Seed;
use testkit::writers::Writers;

const CHANGES_PER_ROUND: u32 = 500;
/// Changes between two comparisons with a new system.
const CHANGES_PER_COMPARISON: u32 = 50;
/// During so many of these changes the operator is killed.
const KILLS_PER_COMPARISON: u32 = 2;
/// A mistake counts as two changes: one that cannot work, and its reversal.
const CHANGES_PER_MISTAKE: u32 = 2;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn a_system_that_was_changed_many_times_equals_a_new_one() {
    let changes = setting("MUTATIONS").map_or(2_000, |text| text.parse().unwrap());
    let saved = setting("RESUME_DIR").map(|dir| PathBuf::from(dir).join("mutations"));
    let saved = saved.as_deref();
    let mut progress = saved.and_then(Progress::read).unwrap_or_else(|| Progress {
        seed: Seed::of_this_run().number(),
        ..Progress::default()
    });
    println!(
        "E2E_SEED={}, {} changes were made before",
        progress.seed, progress.changes
    );
    while progress.changes < changes {
        run_round(changes, &mut progress).await;
        saved.inspect(|file| progress.save(file));
    }
    // The run is complete, so the next one starts from the beginning.
    saved.map(std::fs::remove_file);
    println!("found: {}", progress.summary());
}

/// `MUTATIONS` is how many changes to make, and `RESUME_DIR` a directory for the progress of a run that may be
/// interrupted, see tests/scripts/resumable.
#[expect(
    clippy::disallowed_methods,
    reason = "users choose the number of changes"
)]
fn setting(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Progress {
    seed: u64,
    changes: u32,
    refused: u32,
    comparisons: u32,
    creates: u64,
    kills: BTreeMap<ChangeKind, Kills>,
}

/// How the operator was killed during one kind of change.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Kills {
    count: usize,
    /// The number of writes after which it is killed next time.
    next: usize,
    /// The highest number of writes after which it was killed.
    max: usize,
}

impl Progress {
    /// `None`: there is nothing to continue.
    fn read(file: &Path) -> Option<Self> {
        let saved = std::fs::read(file).ok()?;
        Some(serde_json::from_slice(&saved).expect("it was saved by this test"))
    }

    /// Saves the progress, completely or not at all.
    fn save(&self, file: &Path) {
        let new = file.with_extension("new");
        let text = serde_json::to_vec(self).expect("it has a JSON form");
        std::fs::write(&new, text).expect("a file can be written");
        std::fs::rename(&new, file).expect("a file can be renamed");
    }

    fn kills(&self) -> usize {
        self.kills.values().map(|kills| kills.count).sum()
    }

    fn summary(&self) -> String {
        let kills = CHANGE_KINDS.iter().filter_map(|kind| {
            let kills = self.kills.get(kind)?;
            Some(format!(
                "{} during {kind:?} after 1 to {} writes",
                kills.count, kills.max
            ))
        });
        format!(
            "{} changes, {} of them refused; {} comparisons with a new system; the operator was killed: {}; {} creates checked",
            self.changes,
            self.refused,
            self.comparisons,
            kills.collect::<Vec<_>>().join(", "),
            self.creates,
        )
    }
}

/// Runs one round. In the end the system has the specification that it had at the beginning.
async fn run_round(changes: u32, progress: &mut Progress) {
    let seed = Seed::of(progress.seed);
    let until = changes.min(progress.changes + CHANGES_PER_ROUND);
    let system = System::installed().await;
    let run = LoadTest::start_on(
        system.clone(),
        Seed::of(progress.seed.wrapping_add(progress.changes.into())),
    )
    .await;
    // The clients write only during `create_messages`, to leave processor time for everything else.
    run.writers.set_client(None);
    let mut mutator = Mutator::new(&run, seed.rng(progress.changes.into()), progress).await;
    let original = mutator.spec();
    mutator.adapt_to_small_nodes().await;
    while mutator.progress.changes < until {
        let with_restarts = (mutator.progress.changes / CHANGES_PER_COMPARISON).is_multiple_of(2);
        for number in 1..=CHANGES_PER_COMPARISON - KILLS_PER_COMPARISON - CHANGES_PER_MISTAKE {
            mutator.change_randomly(with_restarts).await;
            if number % 5 == 0 {
                mutator.create_messages().await;
            }
        }
        mutator.compare_with_new_system().await;
        mutator.make_mistake().await;
        for _ in 0..KILLS_PER_COMPARISON {
            let kind = CHANGE_KINDS[mutator.progress.kills() % CHANGE_KINDS.len()];
            mutator.kill_operator_during(kind).await;
        }
        mutator.create_messages().await;
        run.print_progress(&mutator.progress.summary());
    }
    mutator.replace_spec(&original).await;
    mutator.compare_with_new_system().await;
    drop(mutator);
    run.writers.set_client(Some(run.client.clone()));
    progress.creates += run.writers.load.accepted();
    run.finish().await.check_history().await;
    system.run_audit();
}

impl Mutator<'_> {
    /// Lets the clients create some messages, in whatever state the system is.
    async fn create_messages(&self) {
        let writers: &Writers = &self.run.writers;
        writers.set_client(Some(self.run.client.clone()));
        writers.wait_for_more_creates(20).await;
        writers.set_client(None);
    }
}
