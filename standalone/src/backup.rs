//! `chat-standalone backup FILE`: copies the database to a file that can be restored.
//!
//! The index is not copied: it is rebuilt from the database.

use adapters::database_file;
use anyhow::{Context, Result, bail};
use std::path::Path;

/// Returns the text to print. Takes no lock, because the chat may be running.
pub(crate) async fn backup(data_dir: &Path, file: &Path) -> Result<String> {
    let data_dir = std::path::absolute(data_dir)?;
    let database = database_file(&data_dir);
    let (from, to) = (database.display(), file.display());
    if !database.exists() {
        bail!(
            "{from} does not exist; set --data-dir or CHAT_DATA_DIR to the chat's data directory"
        );
    }
    adapters::backup(&data_dir, file)
        .await
        .with_context(|| format!("cannot copy {from} to {to}"))?;
    Ok(format!(
        "Copied {from} to {to}.\n\
         To restore it, save it as chat.db in an empty directory, and start chat-standalone with\n\
         --data-dir set to that directory. The index is rebuilt while the chat serves requests. New\n\
         numbers start far above those in the copy, so that no number is used twice.\n"
    ))
}
