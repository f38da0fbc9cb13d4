//! Full-text search of messages, in a chat or in a whole application.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::{CallerRequest, ChatRequest, TenantRequest};
use crate::request::path::ChatNumber;
use crate::request::query::{Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::ListResponse;
use crate::state::ApiState;
use axum::extract::State;
use model::{Author, InvalidValue, Millis, Number};
use ops::{Action, SearchInput};
use ports::{Position, Sort};
use serde_json::{Value, json};
use std::sync::Arc;
use wire::{FoundMessage, SearchResult};

/// Paging ends after this many results, and the total is exact up to this number.
const MAX_DEPTH: u64 = 1_000;

pub(super) fn routes() -> Vec<Route> {
    routes!("search": search_chat, search_application)
}

/// Search a chat.
///
/// All words must match. The last one may be unfinished, and long ones may have typos. `"two words"` is a phrase,
/// `-word` excludes.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages/search",
    responses((status = 200, description = "Search results.", body = SearchResult)),
)]
async fn search_chat(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(input): ParsedQuery<SearchInput>,
) -> Result<ListResponse, HttpProblem> {
    search(&api, &tenant, Some(chat), input).await
}

/// Search an application.
///
/// Like a chat search, but in all chats. With the token of a user: in all chats of that user.
#[utoipa::path(
    get,
    path = "/applications/{token}/messages/search",
    responses((status = 200, description = "Search results.", body = SearchResult)),
)]
async fn search_application(
    State(api): State<Arc<ApiState>>,
    CallerRequest(tenant): CallerRequest,
    ParsedQuery(input): ParsedQuery<SearchInput>,
) -> Result<ListResponse, HttpProblem> {
    search(&api, &tenant, None, input).await
}

pub(super) async fn search(
    api: &ApiState,
    tenant: &TenantRequest,
    chat: Option<Number>,
    input: SearchInput,
) -> Result<ListResponse, HttpProblem> {
    let (page, per_page) = (u64::from(input.page), u64::from(input.per_page));
    let is_newest = matches!(input.sort, Sort::Newest { .. });
    let found = api
        .ops
        .search(tenant.id, tenant.actor(), chat, input)
        .await?;
    let authors = found.messages.iter().filter_map(|hit| hit.message.author());
    let profiles = api.ops.profiles_of(tenant.id, authors.collect()).await?;
    let total_pages = found.total.min(MAX_DEPTH).div_ceil(per_page);
    let messages = found.messages.into_iter().map(|hit| FoundMessage {
        message_number: hit.message.number.get(),
        message: hit.message.into(),
        score: tenant.actor().may(Action::SeeScores).then_some(hit.score),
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
        users: profiles.into_iter().collect(),
        next: found.next.map(cursor),
    };
    let mut response = ListResponse::new(&result);
    if let Some(next) = &result.next {
        response.link_next(&tenant.uri, &[("after", next)]);
    } else if !is_newest && page < total_pages && (page + 1) * per_page <= MAX_DEPTH {
        response.link_next(&tenant.uri, &[("page", &(page + 1).to_string())]);
    }
    Ok(response)
}

impl RequestQuery for SearchInput {
    fn read(query: &mut QueryString) -> Self {
        query.alias("q", "query");
        let text = query.required("query", "Any text.", "add the words to search for");
        let about = "Starts at 1; page times per_page is at most 1000.";
        let (page, per_page) = query.page(about, MAX_DEPTH);
        let to_u32 = |number: u64| u32::try_from(number).expect("pages are at most 1000");
        let about = "`relevance` (default), `newest` or `number`.";
        let mut sort = query.optional("sort", about).unwrap_or(Sort::Relevance);
        let about = "`next` of the previous page, with `sort=newest`. Has no limit in depth.";
        if let Some(position) = query.optional("after", about) {
            let (problem, fix) = (
                "needs sort=newest, without page",
                "change the other parameters",
            );
            match &mut sort {
                Sort::Newest { after } if page == 1 => *after = Some(position),
                _ => query.add_error("after", InvalidValue::new(problem, fix)),
            }
        }
        let author = query.optional::<Author>("author", "Only messages by this author.");
        Self {
            query: text,
            page: to_u32(page),
            per_page: to_u32(per_page),
            sort,
            author: author.map(String::from),
            since: query.optional(
                "since",
                "Only messages created at or after this time (RFC 3339).",
            ),
            until: query.optional(
                "until",
                "Only messages created before this time (RFC 3339).",
            ),
        }
    }
}

impl Parameter for Sort {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        match text {
            "relevance" => Ok(Self::Relevance),
            "newest" => Ok(Self::Newest { after: None }),
            "number" => Ok(Self::Number),
            _ => Err(InvalidValue::new(
                "is not an order",
                "send 'relevance', 'newest' or 'number'",
            )),
        }
    }

    fn schema() -> Value {
        json!({ "type": "string", "enum": ["relevance", "newest", "number"] })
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

impl Parameter for Position {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        // From the end, because a time before 1970 begins with the same character.
        let mut parts = text.rsplitn(3, '-');
        let mut number = || parts.next()?.parse().ok().and_then(Number::new);
        let (last, chat) = (number(), number());
        let created_at = parts.next().and_then(|millis| millis.parse().ok());
        match (created_at, chat, last) {
            (Some(created_at), Some(chat), Some(number)) => Ok(Self {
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
            assert_eq!(Position::from_text(&cursor(position)), Ok(position));
        }
        for text in ["", "1", "1-2", "1-2-0", "1-2-3-", "x-2-3"] {
            assert!(Position::from_text(text).is_err(), "{text}");
        }
    }
}
