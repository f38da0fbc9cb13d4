//! The output of an import: a progress bar on a terminal, each refused line, and at the end what
//! was changed and a summary.

use super::item::Place;
use super::line::Addition;
use crate::error::Result;
use crate::output::Output;
use crate::render::{count, escape};
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;

/// How many changes are listed. All are counted.
const MAX_LISTED: usize = 1000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Counts {
    /// Lines read, blank ones not counted.
    pub(crate) lines: u64,
    /// Messages written by this run.
    pub(crate) imported: u64,
    /// Messages that an earlier run had written.
    pub(crate) already_there: u64,
    /// Differences between the input and what is there now, such as a text that was split.
    pub(crate) changed: u64,
    /// Lines that were not written; each was reported.
    pub(crate) refused: u64,
    pub(crate) chats_created: u64,
    pub(crate) chats_already_there: u64,
    /// The reactions, members and profiles that were set, by this run or again.
    #[serde(flatten)]
    additions: BTreeMap<&'static str, u64>,
}

pub(crate) struct Report {
    pub(crate) counts: Counts,
    /// The first `MAX_LISTED`.
    changes: Vec<(Place, String)>,
    bar: ProgressBar,
    json: bool,
}

impl Report {
    /// `total_bytes`: the length of the input, if it is known.
    pub(crate) fn new(total_bytes: Option<u64>, json: bool) -> Self {
        // Draws nothing unless standard error is a terminal.
        let (bar, template) = match total_bytes {
            Some(total) => (
                ProgressBar::new(total),
                "{bar:30} {percent:>3} %  {bytes} of {total_bytes}  {elapsed}, {eta} left  {msg}",
            ),
            None => (
                ProgressBar::no_length(),
                "{spinner} {bytes}  {elapsed}  {msg}",
            ),
        };
        let style = ProgressStyle::with_template(template).expect("the templates are valid");
        Self {
            counts: Counts::default(),
            changes: Vec::new(),
            bar: bar.with_style(style),
            json,
        }
    }

    /// Advances the progress bar by `bytes` of the input.
    pub(crate) fn advance(&self, bytes: u64) {
        self.bar.inc(bytes);
        let done = self.counts.imported + self.counts.already_there;
        if done.is_multiple_of(64) {
            self.bar.set_message(count(done, "message"));
        }
    }

    pub(crate) fn count(&mut self, addition: &Addition, bytes: u64) {
        let kind = match addition {
            Addition::Reaction(..) => "reactions",
            Addition::Member(..) => "members",
            Addition::Profile(..) => "profiles",
        };
        *self.counts.additions.entry(kind).or_default() += 1;
        self.advance(bytes);
    }

    pub(crate) fn refuse(&mut self, place: &Place, bytes: u64, reason: &str) {
        self.counts.refused += 1;
        let text = self.line(place, "reason", reason);
        self.bar.suspend(|| eprintln!("{text}"));
        self.advance(bytes);
    }

    /// Counts a difference between the input and what is imported, which is listed at the end.
    pub(crate) fn change(&mut self, place: Place, what: String) {
        self.counts.changed += 1;
        if self.changes.len() < MAX_LISTED {
            self.changes.push((place, what));
        }
    }

    /// Removes the progress bar, and prints the changes and the counts.
    pub(crate) fn finish(&self, output: &Output) -> Result<()> {
        self.bar.finish_and_clear();
        for (place, what) in &self.changes {
            eprintln!("{}", self.line(place, "change", what));
        }
        let others = self.counts.changed - self.changes.len() as u64;
        if others > 0 {
            output.print_note(&format!("and {} more", count(others, "change")));
        }
        output.print(&self.counts, |_| summary(&self.counts))
    }

    /// `kind` names `text` in JSON.
    fn line(&self, place: &Place, kind: &str, text: &str) -> String {
        if self.json {
            json!({ "file": place.file.as_deref(), "line": place.line, kind: text }).to_string()
        } else {
            escape(&format!("{place}: {text}"))
        }
    }
}

fn summary(counts: &Counts) -> String {
    let Counts {
        lines,
        imported,
        already_there,
        changed,
        refused,
        chats_created,
        chats_already_there,
        additions,
    } = counts;
    let addition =
        |(kind, n): (&&str, &u64)| format!("; {} set", count(*n, kind.trim_end_matches('s')));
    let additions: String = additions.iter().map(addition).collect();
    let lines = count(*lines, "line");
    let imported = count(*imported, "message");
    let created = count(*chats_created, "chat");
    format!(
        "{lines}: {imported} imported, {already_there} already there, {changed} changed, {refused} refused; \
         {created} created, {chats_already_there} already there{additions}"
    )
}
