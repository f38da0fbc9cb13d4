//! Full-text search of messages, in a chat or in a whole application.

use crate::error::HttpProblem;
use crate::request::auth::{ChatRequest, TenantRequest};
use crate::request::fields::parse_time;
use crate::request::path::ChatNumber;
use crate::request::query::Query;
use crate::responses::{json, set_next_link};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::{Author, InvalidValue, Millis, Number};
use ops::SearchInput;
use ports::{Position, Sort};
use std::sync::Arc;
use utoipa::IntoParams;
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;
use wire::{FoundMessage, SearchResult};

/// Paging ends after this many results, and the total is exact up to this number.
const MAX_DEPTH: u64 = 1_000;

pub(crate) fn routes() -> Vec<UtoipaMethodRouter<Arc<ApiState>>> {
    vec![routes!(search_chat), routes!(search_application)]
}

/// The parameters in the OpenAPI document. Requests are parsed into `SearchInput`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "only its schema is used")]
struct SearchParameters {
    /// Any text.
    query: String,
    /// Starts at 1; page times per_page is at most 1000.
    #[param(minimum = 1, maximum = 1000)]
    page: Option<u64>,
    /// Default: 20.
    #[param(minimum = 1, maximum = 100)]
    per_page: Option<u64>,
    /// `relevance` (default), `newest` or `number`.
    sort: Option<String>,
    /// `next` of the previous page, with `sort=newest`. Has no limit in depth.
    after: Option<String>,
    /// Only messages by this author.
    #[param(min_length = 1, max_length = 200)]
    author: Option<String>,
    /// Only messages created at or after this time (RFC 3339).
    since: Option<String>,
    /// Only messages created before this time (RFC 3339).
    until: Option<String>,
}

/// Search a chat.
///
/// All words must match. The last one may be unfinished, and long ones may have typos. `"two words"` is a phrase,
/// `-word` excludes.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages/search",
    tag = "search",
    operation_id = "search_chat",
    security(("user_token" = [])),
    params(SearchParameters),
    responses((status = 200, description = "Search results.", body = SearchResult)),
)]
async fn search_chat(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    query: Query,
) -> Result<Response, HttpProblem> {
    search(&api, &tenant, Some(chat), query).await
}

/// Search an application.
///
/// Like a chat search, but in all chats.
#[utoipa::path(
    get,
    path = "/applications/{token}/messages/search",
    tag = "search",
    operation_id = "search_application",
    params(SearchParameters),
    responses((status = 200, description = "Search results.", body = SearchResult)),
)]
async fn search_application(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    query: Query,
) -> Result<Response, HttpProblem> {
    search(&api, &tenant, None, query).await
}

pub(crate) async fn search(
    api: &ApiState,
    tenant: &TenantRequest,
    chat: Option<Number>,
    mut query: Query,
) -> Result<Response, HttpProblem> {
    let input = parse(&mut query);
    query.finish()?;
    let (page, per_page) = (u64::from(input.page), u64::from(input.per_page));
    let is_newest = matches!(input.sort, Sort::Newest { .. });
    let found = api.ops.search(tenant.id, chat, input).await?;
    let total_pages = found.total.min(MAX_DEPTH).div_ceil(per_page);
    let messages = found.messages.into_iter().map(|hit| FoundMessage {
        message_number: hit.message.number.get(),
        message: hit.message.into(),
        score: tenant.user.is_none().then_some(hit.score),
        highlight: hit.highlight,
    });
    let result = SearchResult {
        query_truncated: found.query_truncated,
        total: found.total,
        total_capped: found.total_capped,
        total_pages,
        page,
        per_page,
        messages: messages.collect(),
        next: found.next.map(cursor),
    };
    let mut response = json(StatusCode::OK, &result);
    if let Some(next) = &result.next {
        set_page_link(&mut response, tenant, ("after", next));
    } else if !is_newest && page < total_pages && (page + 1) * per_page <= MAX_DEPTH {
        set_page_link(&mut response, tenant, ("page", &(page + 1).to_string()));
    }
    Ok(response)
}

/// Adds a `Link` to another page of the same search. All other parameters stay as they were sent.
fn set_page_link(response: &mut Response, tenant: &TenantRequest, page: (&str, &str)) {
    let sent = Query::parse(tenant.uri.query().unwrap_or_default()).into_pairs();
    let kept = sent
        .iter()
        .filter(|(name, _)| name != "page" && name != "after")
        .map(|(name, value)| (name.as_str(), value.as_str()));
    let parameters: Vec<(&str, &str)> = kept.chain([page]).collect();
    set_next_link(response, tenant.uri.path(), &parameters);
}

fn parse(query: &mut Query) -> SearchInput {
    query.alias("q", "query");
    let text = query.required("query", "add the words to search for");
    let (page, per_page) = query.page(MAX_DEPTH);
    let to_u32 = |number: u64| u32::try_from(number).expect("pages are at most 1000");
    let mut sort = query
        .take_parsed("sort", parse_sort)
        .unwrap_or(Sort::Relevance);
    if let Some(position) = query.take_parsed("after", parse_cursor) {
        match &mut sort {
            Sort::Newest { after } if page == 1 => *after = Some(position),
            _ => query.add_error(
                "after",
                InvalidValue::new(
                    "needs sort=newest, without page",
                    "change the other parameters",
                ),
            ),
        }
    }
    let author = query.take_parsed("author", |text| Author::parse(text));
    SearchInput {
        query: text,
        page: to_u32(page),
        per_page: to_u32(per_page),
        sort,
        author: author.map(String::from),
        since: query.take_parsed("since", parse_time),
        until: query.take_parsed("until", parse_time),
    }
}

fn parse_sort(text: &str) -> Result<Sort, InvalidValue> {
    match text {
        "relevance" => Ok(Sort::Relevance),
        "newest" => Ok(Sort::Newest { after: None }),
        "number" => Ok(Sort::Number),
        _ => Err(InvalidValue::new(
            "is not an order",
            "send 'relevance', 'newest' or 'number'",
        )),
    }
}

fn cursor(position: Position) -> String {
    let Position {
        created_at,
        chat,
        number,
    } = position;
    format!("{}-{chat}-{number}", created_at.get())
}

fn parse_cursor(text: &str) -> Result<Position, InvalidValue> {
    // From the end, because a time before 1970 begins with the same character.
    let mut parts = text.rsplitn(3, '-');
    let mut number = || parts.next()?.parse().ok().and_then(Number::new);
    let (last, chat) = (number(), number());
    let created_at = parts.next().and_then(|millis| millis.parse().ok());
    match (created_at, chat, last) {
        (Some(created_at), Some(chat), Some(number)) => Ok(Position {
            created_at: Millis::new(created_at),
            chat,
            number,
        }),
        _ => Err(InvalidValue::new(
            "is not a cursor of this search",
            "send 'next' of the previous page unchanged, or leave it out",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_parses_to_its_position() {
        for created_at in [-1, 1_766_000_000_000] {
            let position = Position {
                created_at: Millis::new(created_at),
                chat: Number::MAX,
                number: Number::new(7).unwrap(),
            };
            assert_eq!(parse_cursor(&cursor(position)), Ok(position));
        }
        for text in ["", "1", "1-2", "1-2-0", "1-2-3-", "x-2-3"] {
            assert!(parse_cursor(text).is_err(), "{text}");
        }
    }
}
