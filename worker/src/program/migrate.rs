//! `chat-worker migrate`: updates the database schema. After a restore, it also raises all numbers
//! above those that may have been given out since the backup.

use crate::args::MigrateArguments;
use adapters::mysql_settings;
use adapters::sql::{self, DatabaseOwner, RaisedSequences, SeparatedCopy};
use anyhow::Result;
use model::endpoint::Servers;
use ports::retry::retry;

pub(crate) async fn migrate(servers: &Servers, arguments: MigrateArguments) -> Result<()> {
    let mysql = mysql_settings(servers, 2);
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
        let SeparatedCopy {
            previous,
            id,
            disabled_webhooks,
        } = sql::open_mysql(&mysql)?.separate_copy().await?;
        text.push_str(&format!(
            "The database now has the system id {id} instead of {previous}. {disabled_webhooks} webhooks were disabled.\n"
        ));
    }
    if arguments.after_restore {
        let RaisedSequences { scopes, by } = sql::after_restore(&mysql).await?;
        text.push_str(&format!(
            "{scopes} number sequences now continue {by} higher. `../gaps` lists the skipped numbers as `block_lost`.\n\
             Next: start the workers, then the API, and run `chat-worker reindex`.\n"
        ));
    }
    process::print(&text)
}
