//! What each command does, one file for each group.

pub(crate) mod app;
pub(crate) mod chat;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod member;
pub(crate) mod message;
pub(crate) mod reaction;
pub(crate) mod search;
pub(crate) mod tail;
pub(crate) mod user;
pub(crate) mod watch;
pub(crate) mod webhook;

use crate::args::PageArguments;
use crate::client::{ApplicationClient, Query};
use crate::error::Result;
use crate::output::Output;
use crate::render::Painter;
use serde::Serialize;
use serde::de::DeserializeOwned;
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

/// Passes the items of the list at `path` to `each`: those of all pages, or with `limit` only of
/// the first. Returns whether there are more.
async fn read_list<T: DeserializeOwned>(
    application: &ApplicationClient<'_>,
    path: &[&str],
    query: &Query,
    limit: Option<u64>,
    mut each: impl FnMut(T) -> Result<()>,
) -> Result<bool> {
    let query = [query, &[("limit", limit.unwrap_or(200).to_string())]].concat();
    let mut after = None;
    loop {
        let List { data, next } = application.page(path, &query, after).await?;
        data.into_iter().try_for_each(&mut each)?;
        match next {
            Some(next) if limit.is_none() => after = Some(next.to_string()),
            next => return Ok(next.is_some()),
        }
    }
}

/// Prints what `read_list` reads.
async fn print_list<T: DeserializeOwned + Serialize>(
    application: &ApplicationClient<'_>,
    output: &Output,
    path: &[&str],
    query: &Query,
    limit: Option<u64>,
    text: fn(&Painter, &T) -> String,
) -> Result<()> {
    let print = |item: T| output.print(&item, |painter| text(painter, &item));
    if read_list(application, path, query, limit, print).await? {
        output.print_note("There are more: list them with --all");
    }
    Ok(())
}
