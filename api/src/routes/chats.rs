//! Chats of an application, and their gaps.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::{ChatRequest, TenantRequest};
use crate::request::body::{EditBody, NoBody, ParsedBody};
use crate::request::chat_order::{cursor, read_order};
use crate::request::conditions::EntityTag;
use crate::request::fields::{Field, Fields, RequestBody, array, json_type};
use crate::request::headers::{CreateHeaders, DeleteHeaders, EditHeaders, ReadHeaders};
use crate::request::path::ChatNumber;
use crate::request::query::{NoQuery, Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::{
    ListResponse, done_or_accepted, json, not_yet_stored, result_or_accepted, set_location,
};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::{ChatOrder, ExternalKey, InvalidValue, Name, Page, Role, User};
use ops::{ChatEdit, KeyedChat, MaybeStored, NewChat};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::{Accepted, Chat, Cursor, Gap, List, NotYetStored};

type ChatList = List<Chat, Cursor>;
type GapList = List<Gap>;

pub(super) fn routes() -> Vec<Route> {
    routes!("chats": list_chats, create_chat, show_chat, edit_chat, delete_chat, list_gaps)
}

impl RequestBody for NewChat {
    const NAME: &'static str = "ChatBody";
    const ABOUT: &'static str = "All fields and the request body are optional.";
    const WRAPPERS: &'static [&'static str] = &["chat"];
    const CAN_BE_EMPTY: bool = true;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        let about_hiding =
            "Whether only moderators see the other members. It cannot be changed. Default: false.";
        let about_key = "Any text of yours. If a chat has it already, that chat is returned and nothing is changed.";
        Self {
            name: fields.optional("name"),
            metadata: fields.optional("metadata"),
            hide_members: fields
                .about(about_hiding)
                .optional("hide_members")
                .unwrap_or(false),
            external_key: fields.about(about_key).optional("key"),
            retention_days: fields.optional("retention_days"),
            members: fields
                .optional("members")
                .map(|FirstMembers(members)| members)
                .unwrap_or_default(),
        }
    }
}

impl Field for ExternalKey {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        Name::schema()
    }
}

impl Parameter for ExternalKey {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        Self::parse(text)
    }

    fn schema() -> Value {
        <User as Parameter>::schema()
    }
}

/// The members of a new chat.
struct FirstMembers(BTreeMap<User, Role>);

impl Field for FirstMembers {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let example = r#"send for example ["ada", {"user": "grace", "role": "moderator"}]"#;
        let items = array(value, example)?;
        if items.len() > NewChat::MAX_MEMBERS {
            let fix = "send at most 100, and add the others with PUT ../members/{user}";
            return Err(InvalidValue::new(format!("has {} items", items.len()), fix));
        }
        let mut members = BTreeMap::new();
        for (place, item) in (1..).zip(items) {
            let in_item = |invalid: InvalidValue| InvalidValue {
                problem: format!("item {place} {}", invalid.problem),
                ..invalid
            };
            let (user, role) = first_member(item, example).map_err(in_item)?;
            if members
                .insert(user, role)
                .is_some_and(|other| other != role)
            {
                return Err(in_item(InvalidValue::new(
                    "gives a user a second role",
                    "send each user once",
                )));
            }
        }
        Ok(Self(members))
    }

    fn schema() -> Value {
        let user = <User as Field>::schema();
        let with_role = json!({
            "type": "object", "properties": { "user": user, "role": Option::<Role>::schema() },
            "required": ["user"], "additionalProperties": false,
        });
        json!({
            "type": "array", "maxItems": NewChat::MAX_MEMBERS, "items": { "anyOf": [user, with_role] },
            "description": "Users, or users with their roles.",
        })
    }
}

fn first_member(item: &RawValue, example: &str) -> Result<(User, Role), InvalidValue> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct WithRole<'a> {
        #[serde(borrow)]
        user: &'a RawValue,
        role: Option<&'a RawValue>,
    }
    if json_type(item) != "an object" {
        return Ok((User::from_json(item)?, Role::default()));
    }
    let invalid = |_| InvalidValue::new("needs 'user', and can only have 'role' besides", example);
    let WithRole { user, role } = serde_json::from_str(item.get()).map_err(invalid)?;
    let role = role.map(Role::from_json).transpose()?;
    Ok((User::from_json(user)?, role.unwrap_or_default()))
}

impl RequestBody for ChatEdit {
    const NAME: &'static str = "ChatEditBody";
    const ABOUT: &'static str =
        "At least one field is required. Null clears a field; a missing field is not changed.";
    const WRAPPERS: &'static [&'static str] = NewChat::WRAPPERS;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            name: fields.change("name"),
            metadata: fields.change("metadata"),
            retention_days: fields.change("retention_days"),
        }
    }
}

/// The page of a list of gaps.
struct GapsQuery {
    after: u64,
    limit: u32,
}

impl RequestQuery for GapsQuery {
    fn read(query: &mut QueryString) -> Self {
        Self {
            after: query.after("Only numbers above this one.").unwrap_or(0),
            limit: query.limit(),
        }
    }
}

struct ChatsQuery {
    key: Option<ExternalKey>,
    order: ChatOrder,
    limit: u32,
}

impl RequestQuery for ChatsQuery {
    fn read(query: &mut QueryString) -> Self {
        if query.has("key") && query.has("after") {
            query.refuse_with_after("key");
        }
        Self {
            key: query.optional("key", "Only the chat with this key, if there is one."),
            order: read_order(query),
            limit: query.limit(),
        }
    }
}

/// What was accepted, or with `Prefer: wait` the stored chat.
#[derive(ToSchema)]
#[serde(untagged)]
#[expect(
    dead_code,
    reason = "only its schema is used: each variant is serialized by its own function"
)]
enum AcceptedOrChat {
    Accepted(Accepted),
    Chat(Chat),
}

/// Create a chat.
///
/// After a 201 the chat cannot be lost, and accepts messages. With `key`, the response waits until the chat is
/// stored, and contains it. All requests with the same `key` get the same chat, until it is deleted. With only `members`,
/// the response waits as with `Prefer: wait=10`.
#[utoipa::path(
    post,
    path = "/applications/{token}/chats",
    responses(
        (status = 201, description = "Accepted.", body = AcceptedOrChat),
        (status = 200, description = "The chat that has this key already.", body = Chat),
    ),
)]
async fn create_chat(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    CreateHeaders(key, wait): CreateHeaders,
    ParsedBody(new): ParsedBody<NewChat>,
) -> Result<Response, HttpProblem> {
    let (id, origin) = (tenant.id, tenant.origin());
    let location = |number| format!("{}/{number}", tenant.uri.path());
    if new.external_key.is_some() {
        let KeyedChat {
            chat,
            is_new,
            replayed,
        } = api.ops.create_keyed_chat(id, new, key, origin).await?;
        let (status, location) = (
            if is_new {
                StatusCode::CREATED
            } else {
                StatusCode::OK
            },
            location(chat.number),
        );
        let mut response = shown(status, chat);
        set_location(&mut response, &location, replayed);
        return Ok(wait.add_to(response));
    }
    // The members have no access before.
    let waiting = if new.members.is_empty() {
        wait
    } else {
        wait.or_longest()
    };
    let chat = api.ops.create_chat(id, new, key, origin).await?;
    let read = |wait| api.ops.chat_when_stored(id, chat.number, wait);
    let stored = waiting.for_created(read).await;
    let stored = stored.map(|stored| shown(StatusCode::CREATED, stored));
    let response = result_or_accepted(stored, StatusCode::CREATED, &location(chat.number), chat);
    Ok(wait.add_to(response))
}

/// The chat with its `ETag`.
fn shown(status: StatusCode, chat: model::Chat) -> Response {
    let tag = EntityTag::from(&chat);
    tag.add_to(json(status, &Chat::from(chat)))
}

/// List chats by number or by activity, or find one by its key.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats",
    responses((status = 200, description = "A page.", body = ChatList)),
)]
async fn list_chats(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ParsedQuery(ChatsQuery { key, order, limit }): ParsedQuery<ChatsQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = match key {
        Some(key) => Page {
            data: Vec::from_iter(api.ops.chat_by_external_key(tenant.id, &key).await?),
            next: None,
        },
        None => api.ops.chats(tenant.id, order, limit).await?,
    };
    let next = page.next.map(|last| cursor(order, last));
    Ok(ListResponse::of::<Chat, _>(
        &tenant.uri,
        limit,
        page.data,
        next,
    ))
}

/// Show a chat.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}",
    responses(
        (status = 200, description = "The chat.", body = Chat),
        (status = 304, description = "The chat still has the state of If-None-Match."),
        (status = 202, description = "Accepted but not stored yet.", body = NotYetStored),
    ),
)]
async fn show_chat(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    ReadHeaders(wait, known): ReadHeaders,
) -> Result<Response, HttpProblem> {
    let max_wait = wait.time_left().unwrap_or_default();
    let response = match api.ops.chat_when_stored(tenant.id, chat, max_wait).await? {
        MaybeStored::Stored(chat) => {
            let tag = EntityTag::from(&chat);
            known.respond(&tag, || json(StatusCode::OK, &Chat::from(chat)))
        }
        MaybeStored::Processing => not_yet_stored(chat),
    };
    Ok(wait.add_to(response))
}

/// Change name, metadata or retention of a chat.
///
/// With If-Match or `Prefer: wait`, the response comes when the change was made, and contains the chat.
#[utoipa::path(
    method(patch, put),
    path = "/applications/{token}/chats/{chat_number}",
    responses(
        (status = 200, description = "The changed chat.", body = Chat),
        (status = 202, description = "Accepted.", body = Accepted),
    ),
)]
async fn edit_chat(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    EditHeaders(key, headers): EditHeaders,
    EditBody(edit): EditBody<ChatEdit>,
) -> Result<Response, HttpProblem> {
    let (wait, path) = (headers.wait, tenant.uri.path());
    let Some(edit) = edit else {
        let read = |wait| api.ops.chat_when_stored(tenant.id, chat, wait);
        let chat = headers.unchanged(read, |chat| chat.field_revs).await?;
        return Ok(wait.add_to(shown(StatusCode::OK, chat)));
    };
    let options = headers.into_options(tenant.origin());
    let change = api
        .ops
        .edit_chat(tenant.id, chat, edit, key, options)
        .await?;
    let result = change.result.map(|chat| shown(StatusCode::OK, chat));
    let response = result_or_accepted(result, StatusCode::ACCEPTED, path, change.accepted);
    Ok(wait.add_to(response))
}

/// Delete a chat and its messages.
///
/// With If-Match or `Prefer: wait`, the response comes when the chat was deleted.
#[utoipa::path(
    delete,
    path = "/applications/{token}/chats/{chat_number}",
    responses(
        (status = 202, description = "Accepted.", body = Accepted),
        (status = 204, description = "Deleted."),
    ),
)]
async fn delete_chat(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    DeleteHeaders(headers): DeleteHeaders,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let wait = headers.wait;
    let options = headers.into_options(tenant.origin());
    let deletion = api.ops.delete_chat(tenant.id, chat, options).await?;
    Ok(wait.add_to(done_or_accepted(tenant.uri.path(), deletion)))
}

/// List gaps: numbers that were taken but never stored.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/gaps",
    responses((status = 200, description = "A page.", body = GapList)),
)]
async fn list_gaps(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(GapsQuery { after, limit }): ParsedQuery<GapsQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = api.ops.gaps(tenant.id, chat, after, limit).await?;
    Ok(ListResponse::of::<Gap, _>(
        &tenant.uri,
        limit,
        page.data,
        page.next,
    ))
}
