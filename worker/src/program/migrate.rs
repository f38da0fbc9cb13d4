//! `chat-worker migrate`: updates the database schema. After a restore, it also raises all numbers
//! above those that may have been given out since the backup, and can end the replay at a time.

use crate::args::MigrateArguments;
use adapters::mysql_settings;
use adapters::sql::{self, DatabaseOwner, RaisedSequences, SeparatedCopy};
use anyhow::{Result, bail};
use model::endpoint::Servers;
use model::{Millis, clock};
use ops::journal;
use ports::retry::retry;

pub(crate) async fn migrate(servers: &Servers, arguments: MigrateArguments) -> Result<()> {
    let mysql = mysql_settings(servers);
    let owner = arguments.owner.map(|name| DatabaseOwner {
        name,
        adopts: arguments.adopt,
    });
    let migrated = retry(|| sql::migrate_for(&mysql, owner.as_ref())).await?;
    let mut text = if migrated.before == migrated.after {
        format!("The schema has version {} already.\n", migrated.after)
    } else {
        format!(
            "The schema was migrated from version {} to {}.\n",
            migrated.before, migrated.after
        )
    };
    if arguments.new_system_id {
        if migrated.before == 0 {
            bail!("--new-system-id is for a copy, but the database was empty: load the copy first");
        }
        let SeparatedCopy {
            previous,
            id,
            disabled_webhooks,
        } = sql::open_mysql(&mysql)?.separate_copy().await?;
        text.push_str(&format!(
            "The database now has the system id {id} instead of {previous}. {disabled_webhooks} webhooks were disabled.\n"
        ));
    }
    if let Some(until) = arguments.replay_until {
        omit_after(servers, until).await?;
        text.push_str(&format!(
            "What was accepted after {} is omitted from the journal.\n",
            until.to_rfc3339()
        ));
    }
    if arguments.after_restore {
        let RaisedSequences { scopes, by } = sql::after_restore(&mysql).await?;
        let next = match arguments.replay_until {
            Some(_) => "start the workers, which replay the journal, and then the API",
            None => "start the workers, then the API, and run `chat-worker reindex`",
        };
        text.push_str(&format!(
            "{scopes} number sequences now continue at least {by} higher. `../gaps` will list the skipped numbers as `block_lost`.\n\
             Keys that were revoked and members that were removed since the backup are back: revoke and remove them again.\n\
             Next: {next}.\n"
        ));
    }
    process::print(&text)
}

/// Redis and the index know what is omitted, such as a deleted chat, so they start again.
async fn omit_after(servers: &Servers, until: Millis) -> Result<()> {
    let cluster = crate::identified(servers, false).await?;
    let Some(ports) = &cluster.worker_ports.journal else {
        bail!("--replay-until needs the journal, but CHAT_JOURNAL is off");
    };
    cluster.queue.check().await?;
    if cluster.queue.has_consumers().await? {
        bail!(
            "--replay-until changes the journal for good, but workers are running: stop them \
             first, and never try it on a copy that has the virtual host of the original"
        );
    }
    journal::omit_after(ports, until, clock::now()).await?;
    Ok(cluster.discard_derived_data().await?)
}
