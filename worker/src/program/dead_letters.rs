//! `chat-worker dlq`: lists, shows, redrives and drops dead letters.

use crate::args::{DeadLetterCommand, Selection};
use adapters::Cluster;
use adapters::rabbitmq::{DeadLetter, DeadLetterFilter};
use anyhow::{Result, bail};
use model::Millis;
use serde_json::{Value, json};
use std::fmt::Write;

/// Maximum number of dead letters that `ls` prints.
const LIST_LIMIT: usize = 1_000;

pub(crate) async fn run(cluster: &Cluster, command: DeadLetterCommand) -> Result<()> {
    let queue = &cluster.queue;
    let text = match command {
        DeadLetterCommand::Ls { json } => {
            let letters = queue.dead_letters(LIST_LIMIT).await?;
            if letters.len() == LIST_LIMIT {
                tracing::warn!("only {LIST_LIMIT} dead letters are listed; there may be more");
            }
            if json {
                format!(
                    "{:#}\n",
                    Value::Array(letters.iter().map(without_body).collect())
                )
            } else {
                table(&letters)?
            }
        }
        DeadLetterCommand::Show { id } => match queue.dead_letter(&id).await? {
            Some(letter) => format!("{:#}\n", with_body(&letter)),
            None => bail!("{}", unknown_id(&id)),
        },
        DeadLetterCommand::Redrive(selection) => {
            let sent = queue.redrive(&filter(&selection)).await?;
            if let (0, Some(id)) = (sent, selection.id) {
                bail!(
                    "dead letter {id} does not exist or is not a readable command of this system; `chat-worker dlq ls` lists all, \
                     `dlq drop` removes one"
                );
            }
            format!("{sent} dead letters were sent to their original queues\n")
        }
        DeadLetterCommand::Drop(selection) => {
            let dropped = queue.drop_dead_letters(&filter(&selection)).await?;
            if let (0, Some(id)) = (dropped, selection.id) {
                bail!("{}", unknown_id(&id));
            }
            format!("{dropped} dead letters were removed\n")
        }
    };
    process::print(&text)
}

fn unknown_id(id: &str) -> String {
    format!("dead letter {id} does not exist; `chat-worker dlq ls` lists all")
}

fn filter(selection: &Selection) -> DeadLetterFilter {
    match &selection.id {
        Some(id) if !selection.all => DeadLetterFilter::Id(id.clone()),
        _ => DeadLetterFilter::All,
    }
}

fn kind(letter: &DeadLetter) -> &'static str {
    match &letter.envelope {
        Ok(envelope) => envelope.command.kind(),
        Err(_) => "unreadable",
    }
}

fn table(letters: &[DeadLetter]) -> Result<String, std::fmt::Error> {
    if letters.is_empty() {
        return Ok("There are no dead letters.\n".to_owned());
    }
    let mut text = String::new();
    writeln!(
        text,
        "{:<36}  {:<19}  {:<14}  {:>8}  error",
        "id", "reason", "command", "attempts"
    )?;
    for letter in letters {
        let DeadLetter {
            id,
            reason,
            attempts,
            ..
        } = letter;
        let error = letter.error.as_deref().unwrap_or_default();
        writeln!(
            text,
            "{id:<36}  {reason:<19}  {:<14}  {attempts:>8}  {error}",
            kind(letter)
        )?;
    }
    Ok(text)
}

/// The body may contain messages.
fn without_body(letter: &DeadLetter) -> Value {
    let envelope = letter.envelope.as_ref().ok();
    let accepted_at = envelope.map(|envelope| envelope.command.accepted_at());
    json!({
        "id": letter.id,
        "reason": letter.reason,
        "error": letter.error,
        "command": kind(letter),
        "source": letter.source,
        "accepted_at_ms": accepted_at.map(Millis::get),
        "attempts": letter.attempts,
        "worker_version": letter.worker_version,
        "bytes": letter.bytes,
    })
}

fn with_body(letter: &DeadLetter) -> Value {
    let mut json = without_body(letter);
    json["body"] = match &letter.envelope {
        Ok(envelope) => json!(envelope),
        Err(error) => json!(error.to_string()),
    };
    json
}
