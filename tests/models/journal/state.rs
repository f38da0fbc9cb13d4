//! The state of the model: the database and its copies, the journal, and the work in progress.

/// A set of commit ids, one bit for each.
pub(super) type Commits = u64;

/// Something that is committed and then appended to the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Write {
    /// The API creates it. Its response stands for the acknowledgement, and the client's retry for
    /// the redelivery.
    Application,
    /// A command of that application, accepted after the response.
    Message,
    /// A command that was accepted after the time of `--replay-until`.
    Mistake,
    /// A block of one number, which Redis gives at once.
    Reservation,
}

impl Write {
    pub(super) fn bit(self) -> u8 {
        1 << self as u8
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Progress {
    /// It is in a queue, or will be.
    Waiting,
    /// This entry is not appended yet.
    Committed(Entry),
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    pub(super) commit: Commits,
    pub(super) kind: EntryKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum EntryKind {
    Command(Write),
    Reservation { end: u8 },
    Heartbeat,
    Omission,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Database {
    pub(super) commits: Commits,
    /// The bits of the commands that are stored.
    pub(super) rows: u8,
    /// How many entries are checked.
    pub(super) cursor: usize,
    /// `checked_through` is later than the acceptance of the message.
    pub(super) checked_past_message: bool,
    /// `sequences.hi`.
    pub(super) end: u8,
    /// How far the sequence jumps when it is next used, for the losses that were recorded since.
    pub(super) jump: u8,
}

impl Database {
    pub(super) fn contains(&self, write: Write) -> bool {
        self.rows & write.bit() != 0
    }

    /// Returns whether the command is stored: one of an application without a row is not.
    pub(super) fn store(&mut self, command: Write) -> bool {
        let is_known = command == Write::Application || self.contains(Write::Application);
        if is_known {
            self.rows |= command.bit();
        }
        is_known
    }

    pub(super) fn raise_sequence(&mut self, at_least: u8) {
        self.end = (self.end + self.jump).max(at_least);
        self.jump = 0;
    }
}

/// What a running check has in its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Check {
    /// How many checks began before it.
    pub(super) number: u8,
    pub(super) cursor: usize,
    /// The length of the journal with its heartbeat; `None` until that is appended.
    pub(super) end: Option<usize>,
    pub(super) began_after_message: bool,
    /// The id of its latest transaction that has one.
    pub(super) last_commit: Commits,
    pub(super) recorded_loss: bool,
    pub(super) replay: Option<PageReplay>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct PageReplay {
    /// The ids of the entries that are still to be replayed.
    pub(super) missing: Commits,
    /// The ids that must be in the database when the cursor moves.
    pub(super) required: Commits,
    pub(super) has_dead_letter: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) database: Database,
    /// Backups and lagging replicas, sorted. The database can go back to each of them once.
    pub(super) copies: Vec<Database>,
    pub(super) journal: Vec<Entry>,
    /// For each write of the scenario.
    pub(super) progress: Vec<Progress>,
    pub(super) checks: Vec<Check>,
    /// The cursor of the variant that keeps it outside the database.
    pub(super) outside_cursor: usize,
    /// The end of the last block that Redis knows.
    pub(super) redis_end: u8,
    /// Bit n: the number n was given.
    pub(super) given: u64,
    /// The bits of the commands that were acknowledged.
    pub(super) acknowledged: u8,
    pub(super) checks_begun: u8,
    pub(super) losses: u8,
    pub(super) faults: u8,
    pub(super) mistake_is_omitted: bool,
    /// No loss was recorded since the database last went back.
    pub(super) loss_is_unrecorded: bool,
    /// The bits of the acknowledged commands that the database has lost since a loss was recorded.
    pub(super) lost_without_reset: u8,
    pub(super) dead_letter: bool,
    pub(super) duplicate: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Commit(Write),
    Append(Write),
    /// The process dies, or the broker does not take the entry.
    AppendFails(Write),
    EntryDuplicated {
        offset: usize,
    },
    CheckBegins,
    Check {
        number: u8,
        step: CheckStep,
    },
    DatabaseCopied,
    DatabaseGoesBack {
        copy: usize,
    },
    /// A restore with `--replay-until`.
    RestoredUntilMistake {
        copy: usize,
    },
    RedisLosesEverything,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckStep {
    AppendHeartbeat,
    ComparePage,
    RecordLoss,
    ReplayEntry,
    MoveCursor,
}

/// All but the last are judged after one more check, which nothing disturbs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// An acknowledged command is not stored.
    Lost,
    /// A command that `--replay-until` omitted is stored.
    MistakeReplayed,
    /// Positions of the log are used again, and webhooks get no `reset`.
    NoReset,
    /// The sequence is below a number that was given. Only Redis prevents a duplicate.
    SequenceBehind,
    /// The same, although the loss was recorded.
    JumpTooShort,
    /// A command of an application that was created became a dead letter.
    DeadLetter,
    /// A number was given twice.
    Duplicate,
}
