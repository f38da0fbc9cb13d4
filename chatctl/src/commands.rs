//! What each command does, one file for each group.

pub(crate) mod app;
pub(crate) mod chat;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod member;
pub(crate) mod message;
pub(crate) mod search;
pub(crate) mod tail;
pub(crate) mod watch;

use crate::args::PageArguments;
use crate::error::Result;
use crate::output::Output;
use crate::render::Painter;
use serde::Serialize;
use wire::List;

/// For requests that only this process retries.
fn random_idempotency_key() -> String {
    format!("chatctl-{:032x}", rand::random::<u128>())
}

/// Prints one page, or with `--all` every page from there on. `read` gets `after` and `limit`.
async fn print_pages<T: Serialize>(
    output: &Output,
    page: &PageArguments,
    read: impl AsyncFn(u64, u64) -> Result<List<T>>,
    text: fn(&Painter, &T) -> String,
) -> Result<()> {
    let limit = if page.all { 200 } else { page.limit };
    let mut after = page.after;
    loop {
        let list = read(after, limit).await?;
        output.print_all(&list.data, text)?;
        match list.next {
            Some(next) if page.all => after = next,
            Some(next) => {
                output.print_note(&format!("There are more: continue with --after {next}"));
                return Ok(());
            }
            None => return Ok(()),
        }
    }
}
