//! The settings of a campaign, which the Makefile passes in the environment.

use crate::schedule::Fault;
use std::path::PathBuf;
use std::str::FromStr;

pub(crate) struct Settings {
    /// Contains the directories of all campaigns.
    campaigns: PathBuf,
    pub(crate) minutes: u64,
    pub(crate) seed: u64,
    pub(crate) rate: u32,
    pub(crate) has_journal: bool,
    /// The faults of each round, in this order. Empty: all, in a random order.
    pub(crate) only: Vec<Fault>,
    /// Only this round is run.
    pub(crate) round: Option<u64>,
}

impl Settings {
    pub(crate) fn of_this_run() -> Self {
        let only: String = optional("ONLY").unwrap_or_default();
        let journal: String = required("JOURNAL");
        assert!(["on", "off"].contains(&&*journal), "JOURNAL is on or off");
        Self {
            campaigns: required("DIR"),
            minutes: required("MINUTES"),
            seed: required("SEED"),
            rate: required("RATE"),
            has_journal: journal == "on",
            only: only.split_terminator(',').map(Fault::named).collect(),
            round: optional("ROUND"),
        }
    }

    pub(crate) fn journal(&self) -> &'static str {
        if self.has_journal { "on" } else { "off" }
    }

    /// The arguments of `make faults` that select this campaign.
    pub(crate) fn arguments(&self) -> String {
        let (seed, rate, journal) = (self.seed, self.rate, self.journal());
        let arguments = format!("SEED={seed} RATE={rate} JOURNAL={journal}");
        let only: Vec<String> = self.only.iter().map(|fault| fault.name()).collect();
        if only.is_empty() {
            arguments
        } else {
            format!("{arguments} ONLY={}", only.join(","))
        }
    }

    /// The directory of this campaign.
    pub(crate) fn dir(&self) -> PathBuf {
        let (seed, rate, journal) = (self.seed, self.rate, self.journal());
        let name = format!("seed-{seed}-rate-{rate}-journal-{journal}");
        // The names of many faults are too long for the name of a directory.
        let position = |fault| Fault::all().iter().position(|other| other == fault);
        let only = self.only.iter().filter_map(position);
        let only: String = only.map(|index| format!(".{index}")).collect();
        self.campaigns.join(name + &only)
    }
}

fn required<T: FromStr>(name: &str) -> T {
    optional(name).unwrap_or_else(|| panic!("{name} is not set: run `make faults`"))
}

#[expect(
    clippy::disallowed_methods,
    reason = "a campaign is set up in the environment"
)]
fn optional<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(format!("FAULTS_{name}")).ok();
    let text = text.filter(|text| !text.is_empty())?;
    let value = text.parse().ok();
    Some(value.unwrap_or_else(|| panic!("{name} must be a number, not {text:?}")))
}
