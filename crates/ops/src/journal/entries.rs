//! Stores a batch, and turns it into entries of the journal.

use crate::persist::{self, CommandResult};
use async_trait::async_trait;
use model::command::{Command, CreateMessage, Queue};
use model::error::{Error, Result};
use model::journal::{Entry, EntryKind};
use model::rows::{CommandOutcome, ExistingRows, Keys, Plan, Precondition, RowToIndex};
use model::{AppId, MessageKey, Number, Partitions, Uid, clock};
use parking_lot::Mutex;
use ports::{JournalPorts, Planner, Writer};
use std::collections::HashMap;

/// By how much the clocks of two processes may differ.
const MAX_CLOCK_SKEW_MS: i64 = 5_000;

/// A `Writer` for one batch. It gives each transaction an id, and remembers what the journal needs.
pub(super) struct JournalingWriter<'a> {
    writer: &'a dyn Writer,
    committed: Mutex<Committed>,
}

#[derive(Default)]
struct Committed {
    commits: Vec<Uid>,
    aliases: HashMap<MessageKey, Number>,
}

#[async_trait]
impl Writer for JournalingWriter<'_> {
    fn partitions(&self) -> Partitions {
        self.writer.partitions()
    }

    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        let commit = clock::new_uid();
        let with_commit = |existing: &ExistingRows| Plan {
            commit: Some(commit),
            ..plan(existing)
        };
        let plan = self.writer.apply(keys, &with_commit).await?;
        let mut committed = self.committed.lock();
        committed.commits.push(commit);
        committed.aliases.extend(&plan.aliases);
        Ok(plan)
    }
}

impl<'a> JournalingWriter<'a> {
    pub(super) fn new(writer: &'a dyn Writer) -> Self {
        Self {
            writer,
            committed: Mutex::default(),
        }
    }

    pub(super) fn into_commits(self) -> Vec<Uid> {
        self.committed.into_inner().commits
    }
}

/// Like `persist::store`. Also returns what must be in the journal before a command that is done
/// may be acknowledged.
pub async fn store(
    writer: &dyn Writer,
    ports: &JournalPorts,
    queue: Queue,
    commands: Vec<Command>,
) -> (Vec<CommandResult>, Vec<RowToIndex>, Vec<Entry>) {
    let writer = JournalingWriter::new(writer);
    let (mut results, rows) = persist::store(&writer, queue, &commands).await;
    defer_unknown_applications(ports, &commands, &mut results).await;
    let Committed { commits, aliases } = writer.committed.into_inner();
    let (mut journaled, mut checked) = (Vec::with_capacity(commands.len()), Vec::new());
    for (command, result) in commands.into_iter().zip(&results) {
        if let CommandResult::Done(outcome) = result {
            checked.extend(precondition(&command, *outcome));
            add(&mut journaled, command, *outcome, &aliases);
        }
    }
    let now = clock::now();
    let mut entries = Entry::of_commands(&commits, now, journaled);
    if !checked.is_empty() {
        entries.push(Entry::new(&commits, now, EntryKind::Preconditions(checked)));
    }
    (results, rows, entries)
}

/// An application without a row may be about to come back. It was journaled before any of its
/// commands was accepted, so they wait until the journal was checked up to then.
async fn defer_unknown_applications(
    ports: &JournalPorts,
    commands: &[Command],
    results: &mut [CommandResult],
) {
    let mut places: HashMap<AppId, Vec<usize>> = HashMap::new();
    for (place, command) in commands.iter().enumerate() {
        if let (CommandResult::Done(CommandOutcome::UnknownApplication), Some(app)) =
            (&results[place], command.app())
        {
            places.entry(app).or_default().push(place);
        }
    }
    for (app, places) in places {
        let accepted = places.iter().map(|place| commands[*place].accepted_at());
        let moment = accepted
            .max()
            .expect("there is a place")
            .plus(MAX_CLOCK_SKEW_MS);
        if !matches!(ports.commits.is_unknown(app, moment).await, Ok(true)) {
            for place in places {
                let why =
                    "the database does not contain an application; the journal may bring it back";
                results[place] = CommandResult::NotDone(Error::Busy(why.into()));
            }
        }
    }
}

/// Returns when all entries are in the journal.
pub async fn append(ports: &JournalPorts, entries: &[Entry]) -> Result<()> {
    for entry in entries {
        ports.journal.append(entry).await?;
    }
    Ok(())
}

/// Whether the condition of a command held, if it was checked. A request that repeats the command
/// waits for this.
fn precondition(command: &Command, outcome: CommandOutcome) -> Option<Precondition> {
    let (chat, rev, _) = command.condition()?;
    let held = match outcome {
        CommandOutcome::ApplicationDeleted | CommandOutcome::UnknownApplication => return None,
        outcome => outcome != CommandOutcome::PreconditionFailed,
    };
    Some(Precondition {
        chat,
        rev,
        held,
        // So that an omission covers both the command and this, or neither.
        checked_at: command.accepted_at(),
    })
}

/// Adds commands that have the same effect as `command` had, whatever is stored when they are
/// replayed. Duplicates are added too: the worker that stored the original may have died before it
/// journaled it.
fn add(
    journaled: &mut Vec<Command>,
    command: Command,
    outcome: CommandOutcome,
    aliases: &HashMap<MessageKey, Number>,
) {
    use CommandOutcome as Outcome;
    match (outcome, command) {
        (Outcome::PreconditionFailed | Outcome::Collision | Outcome::UnknownApplication, _) => {}
        // Its condition was not checked. It has an effect if the delete is omitted from a replay.
        (Outcome::ApplicationDeleted, command) => journaled.push(command),
        (_, Command::CreateMessage(mut create)) => {
            // Whether it needs another number is decided.
            create.late = false;
            if let Some(number) = aliases.get(&create.key) {
                journaled.push(Command::CreateMessage(CreateMessage {
                    key: create.key.chat.message(*number),
                    ..create.clone()
                }));
            }
            journaled.push(Command::CreateMessage(create));
        }
        (_, command) => journaled.push(command.without_condition()),
    }
}
