//! `chatctl search`: messages by their words, in one chat or in the whole application.

use crate::args::{SearchArguments, Sort};
use crate::client::ApplicationClient;
use crate::error::Result;
use crate::output::Output;
use crate::render;
use wire::SearchResult;

pub(crate) async fn search(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: SearchArguments,
) -> Result<()> {
    let SearchArguments {
        query,
        chat,
        author,
        since,
        until,
        sort,
        after,
        page,
        per_page,
    } = arguments;
    let sort = match sort {
        Sort::Relevance => "relevance",
        Sort::Newest => "newest",
        Sort::Number => "number",
    };
    let mut parameters = vec![
        ("query", query.join(" ")),
        ("sort", sort.to_owned()),
        ("page", page.to_string()),
        ("per_page", per_page.to_string()),
    ];
    let filters = [
        ("author", author),
        ("since", since),
        ("until", until),
        ("after", after),
    ];
    parameters.extend(
        filters
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    let results = application.search(chat, parameters).await?;
    if output.is_json() {
        return output.print_json(&results);
    }
    output.print_all(&results.messages, render::found_message)?;
    output.print_note(&summary(&results));
    Ok(())
}

fn summary(results: &SearchResult) -> String {
    let SearchResult {
        query_truncated,
        total,
        total_capped,
        total_pages,
        page,
        next,
        ..
    } = results;
    let count = render::count(*total, "message");
    let more = if *total_capped { "more than " } else { "" };
    let note = if *query_truncated {
        "; the query was too long, only its beginning was searched for"
    } else {
        ""
    };
    if *total == 0 {
        return format!("no messages found{note}");
    }
    match next {
        Some(next) => format!("{more}{count}; the next page: --after {next}{note}"),
        None => format!("{more}{count}, page {page} of {total_pages}{note}"),
    }
}
