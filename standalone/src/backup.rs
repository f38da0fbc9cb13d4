//! `chat-standalone backup FILE`: copies the database to a file that can be restored, and its
//! files to `FILE.files`.
//!
//! The index is not copied: it is rebuilt from the database.

use adapters::directory::FileDirectory;
use adapters::{database_file, sql};
use anyhow::{Context, Result, bail, ensure};
use ops::files::upkeep;
use std::path::Path;
use std::time::{Duration, Instant};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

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
    let (files, copies) = (
        FileDirectory::path_beside(&database),
        FileDirectory::path_beside(file),
    );
    let needed = sql::files_of(file).await?;
    let mut text = format!("Copied {from} to {to}.\n");
    if !needed.is_empty() {
        let (source, target) = (
            FileDirectory::new(files.clone()),
            FileDirectory::new(copies.clone()),
        );
        let mut logged = Instant::now();
        let mut progress = |done| {
            if logged.elapsed() >= PROGRESS_INTERVAL {
                logged = Instant::now();
                let _ = process::print(&format!("{done} of {} files\n", needed.len()));
            }
        };
        let missing = match upkeep::copy(&needed, &source, &target, &mut progress).await {
            Ok(missing) => missing,
            Err(error) => {
                // Otherwise it would look like a whole backup.
                let _ = std::fs::remove_file(file);
                bail!("cannot copy the files to {}: {error}", copies.display());
            }
        };
        text += &format!(
            "Copied {} files to {}; restore that directory as files beside chat.db.\n",
            needed.len() - missing.len(),
            copies.display()
        );
        if !missing.is_empty() {
            let mut live = sql::files_of(&database).await?;
            live.retain(|(file, _)| missing.binary_search(file).is_ok());
            ensure!(
                live.is_empty(),
                "{to} was written, but the bytes of {} files are missing in {}; put them back from an earlier backup",
                live.len(),
                files.display()
            );
            text += &format!(
                "{} files were deleted during the backup; their messages still list them.\n",
                missing.len()
            );
        }
    }
    Ok(text
        + "To restore it, save it as chat.db in an empty directory, and start chat-standalone with\n\
         --data-dir set to that directory. The index is rebuilt while the chat serves requests. New\n\
         numbers start far above those in the copy, so that no number is used twice.\n")
}
