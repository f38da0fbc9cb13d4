//! Messages of a chat.

use super::Route;
use super::search;
use crate::error::HttpProblem;
use crate::paths::BASE_PATH;
use crate::request::auth::{ChatRequest, TenantRequest, UnauthenticatedRequest};
use crate::request::body::{EditBody, NoBody, ParsedBody};
use crate::request::conditions::EntityTag;
use crate::request::fields::{Field, Fields, RequestBody, array};
use crate::request::headers::{CreateHeaders, DeleteHeaders, EditHeaders, ReadHeaders};
use crate::request::path::{ChatNumber, MessageNumbers};
use crate::request::prefer::WaitPreference;
use crate::request::query::{NoQuery, Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::{ListResponse, done_or_accepted, json, not_yet_stored, result_or_accepted};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::{Content, Emoji, Files, FixedFields, InvalidValue, Number, TenantId, Uid};
use ops::{Action, MaybeStored, MessageEdit, NewMessage, SearchInput};
use ports::Window;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::{Accepted, Message, MessageList, MessageStatus, NotYetStored, Status};

pub(super) fn routes() -> Vec<Route> {
    routes!("messages":
        list_messages, create_message, create_addressed_message, show_message, edit_message,
        delete_message, show_message_status
    )
}

impl RequestBody for NewMessage {
    const NAME: &'static str = "MessageBody";
    const ABOUT: &'static str = "A message needs text, metadata or files.";
    const WRAPPERS: &'static [&'static str] = &["message"];
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        accept_aliases_of_content(fields);
        // Errors list the fields in the order in which they are read.
        let content = fields.optional("content").unwrap_or_else(Content::none);
        let author = fields.optional("author");
        let message = Self {
            content,
            metadata: fields.optional("metadata"),
            fixed: FixedFields {
                author,
                reply_to: fields
                    .about("The number of a message of this chat; the message need not exist.")
                    .optional("reply_to"),
                files: None,
            },
            files: fields
                .optional("files")
                .map(|FileIds(ids)| ids)
                .unwrap_or_default(),
            sender: None,
            created_at: fields
                .about("For imports. At most five minutes in the future, which becomes the current time.")
                .optional("created_at"),
        };
        if message.files.is_empty()
            && model::Message::would_be_empty(&message.content, message.metadata.as_ref())
        {
            let fix = "send text that can be seen, metadata or files";
            fields.refuse("content", InvalidValue::new("is empty", fix));
        }
        message
    }
}

struct FileIds(Vec<Uid>);

impl Field for FileIds {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let fix = "send a list of up to 10 different ids from POST ../files";
        let (items, mut ids) = (array(value, fix)?, Vec::new());
        if items.len() > Files::MAX {
            return Err(InvalidValue::new(format!("has {} items", items.len()), fix));
        }
        for (place, item) in (1..).zip(items) {
            match String::from_json(item).ok().and_then(|id| Uid::parse(&id)) {
                Some(id) if !ids.contains(&id) => ids.push(id),
                Some(_) => {
                    return Err(InvalidValue::new(
                        format!("item {place} repeats an id"),
                        fix,
                    ));
                }
                None => return Err(InvalidValue::new(format!("item {place} is not an id"), fix)),
            }
        }
        Ok(Self(ids))
    }

    fn schema() -> Value {
        let about =
            "The ids of files that the sender has uploaded to this chat. Each can be sent once.";
        json!({ "type": "array", "maxItems": Files::MAX, "uniqueItems": true, "items": { "type": "string", "format": "uuid" }, "description": about })
    }
}

struct AddressedMessage {
    token: String,
    chat: Number,
    message: NewMessage,
}

impl RequestBody for AddressedMessage {
    const NAME: &'static str = "AddressedMessageBody";
    const ABOUT: &'static str = "A message together with its application and chat.";
    const WRAPPERS: &'static [&'static str] = NewMessage::WRAPPERS;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            token: fields.required("application_token").unwrap_or_default(),
            chat: fields.required("chat_number").unwrap_or(Number::MAX),
            message: NewMessage::read(fields),
        }
    }
}

impl RequestBody for MessageEdit {
    const NAME: &'static str = "MessageEditBody";
    const ABOUT: &'static str =
        "At least one field is required. Null clears a field; a missing field is not changed.";
    const WRAPPERS: &'static [&'static str] = NewMessage::WRAPPERS;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        accept_aliases_of_content(fields);
        Self {
            by_author: false,
            content: fields
                .change("content")
                .map(|content: Option<Content>| content.unwrap_or_else(Content::none)),
            metadata: fields.change("metadata"),
        }
    }
}

fn accept_aliases_of_content(fields: &mut Fields<'_>) {
    fields.alias("body", "content");
    if fields.is_form() {
        fields.alias("name", "content");
    }
}

enum MessagesQuery {
    List {
        reply_to: Option<Number>,
        window: Window,
        limit: u32,
    },
    /// An alias of `../messages/search`.
    Search(SearchInput),
}

impl RequestQuery for MessagesQuery {
    fn read(query: &mut QueryString) -> Self {
        if query.has("query") || query.has("q") {
            return Self::Search(SearchInput::read(query));
        }
        let about = "The next numbers above this one; cannot be combined with before.";
        let after = query.after(about);
        let about = "The nearest numbers below this one; cannot be combined with after.";
        let before = query.number("before", about, 1..=Number::MAX.get());
        if after.is_some() && before.is_some() {
            query.refuse_with_after("before");
        }
        let order = query.optional("order", "`newest` starts at the end of the chat.");
        if after.is_some() && order.is_some() {
            query.refuse_with_after("order");
        }
        let end = order.map(|Newest| Number::MAX);
        let window = match before.and_then(Number::new).or(end) {
            Some(before) => Window::Before(before),
            None => Window::After(after.unwrap_or(0)),
        };
        let limit = query.limit();
        let about = "Only the replies to this message. `complete_through` then does not advance.";
        let reply_to = query
            .number("reply_to", about, 1..=Number::MAX.get())
            .and_then(Number::new);
        Self::List {
            reply_to,
            window,
            limit,
        }
    }
}

/// The only value of `order`.
struct Newest;

impl Parameter for Newest {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let invalid = || InvalidValue::new("is not an order", "send 'newest', or leave it out");
        (text == "newest").then_some(Self).ok_or_else(invalid)
    }

    fn schema() -> Value {
        json!({ "type": "string", "enum": ["newest"] })
    }
}

/// What was accepted, or with `Prefer: wait` the stored message.
#[derive(ToSchema)]
#[serde(untagged)]
#[expect(
    dead_code,
    reason = "only its schema is used: each variant is serialized by its own function"
)]
enum AcceptedOrMessage {
    Accepted(Accepted),
    Message(Message),
}

/// Send a message.
///
/// After a 201 the message cannot be lost. Without an Idempotency-Key, repeating the request creates another message. If a
/// user sends it, the user is its author.
#[utoipa::path(
    post,
    path = "/applications/{token}/chats/{chat_number}/messages",
    responses((status = 201, description = "Accepted.", body = AcceptedOrMessage)),
)]
async fn create_message(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    CreateHeaders(key, wait): CreateHeaders,
    ParsedBody(message): ParsedBody<NewMessage>,
) -> Result<Response, HttpProblem> {
    let message = message.sent_by(tenant.actor())?;
    let (key, origin) = (tenant.own_key(key), tenant.origin());
    let message = api
        .ops
        .create_message(tenant.id, chat, message, key, origin)
        .await?;
    let location = format!("{}/{}", tenant.uri.path(), message.number);
    Ok(created(&api, tenant.id, chat, message, &location, wait).await)
}

/// Send a message to the chat named in the body.
#[utoipa::path(
    post,
    path = "/messages",
    responses((status = 201, description = "Accepted.", body = AcceptedOrMessage)),
)]
async fn create_addressed_message(
    State(api): State<Arc<ApiState>>,
    request: UnauthenticatedRequest,
    _: NoQuery,
    CreateHeaders(key, wait): CreateHeaders,
    ParsedBody(body): ParsedBody<AddressedMessage>,
) -> Result<Response, HttpProblem> {
    let AddressedMessage {
        token,
        chat,
        message,
    } = body;
    let tenant = request.authenticate(&api, &token).await?;
    let message = api
        .ops
        .create_message(tenant.id, chat, message, key, tenant.origin())
        .await?;
    let number = message.number;
    let location = format!("{BASE_PATH}/applications/{token}/chats/{chat}/messages/{number}");
    Ok(created(&api, tenant.id, chat, message, &location, wait).await)
}

/// The response to an accepted message: with `Prefer: wait` the message itself, if it is stored in
/// time.
async fn created(
    api: &ApiState,
    tenant: TenantId,
    chat: Number,
    message: model::Accepted,
    location: &str,
    wait: WaitPreference,
) -> Response {
    let read = |wait| api.ops.message(tenant, chat, message.number, wait);
    let stored = wait.for_created(read).await;
    let stored = stored.map(|stored| shown(StatusCode::CREATED, stored));
    let response = result_or_accepted(stored, StatusCode::CREATED, location, message);
    wait.add_to(response)
}

/// The message with its `ETag`.
fn shown(status: StatusCode, message: model::Message) -> Response {
    let tag = EntityTag::from(&message);
    tag.add_to(json(status, &Message::from(message)))
}

/// List messages by number, ascending.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages",
    responses((status = 200, description = "A page.", body = MessageList)),
)]
async fn list_messages(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(query): ParsedQuery<MessagesQuery>,
) -> Result<ListResponse, HttpProblem> {
    let (reply_to, window, limit) = match query {
        MessagesQuery::List {
            reply_to,
            window,
            limit,
        } => (reply_to, window, limit),
        MessagesQuery::Search(input) => {
            return search::search(&api, &tenant, Some(chat), input).await;
        }
    };
    let name = match window {
        Window::Before(_) => "before",
        Window::After(_) => "after",
    };
    let page = api
        .ops
        .messages(tenant.id, chat, reply_to, window, limit)
        .await?;
    let my_reactions = my_reactions(&api, &tenant, chat, &page.data).await?;
    let authors = page.data.iter().filter_map(model::Message::author);
    let profiles = api.ops.profiles_of(tenant.id, authors.collect()).await?;
    let data = page.data.into_iter().map(Message::from).collect();
    let list = MessageList {
        data,
        next: page.next.map(Number::get),
        complete_through: page.complete_through,
        users: profiles.into_iter().collect(),
        my_reactions,
    };
    let mut response = ListResponse::new(&list);
    if let Some(next) = list.next {
        response.link_next(
            &tenant.uri,
            &[(name, &next.to_string()), ("limit", &limit.to_string())],
        );
    }
    Ok(response)
}

async fn my_reactions(
    api: &ApiState,
    tenant: &TenantRequest,
    chat: Number,
    messages: &[model::Message],
) -> Result<BTreeMap<String, Vec<String>>, HttpProblem> {
    let Some(user) = &tenant.user else {
        return Ok(BTreeMap::new());
    };
    let with_reactions = messages.iter().filter(|it| !it.counts.reactions.is_empty());
    let numbers: Vec<Number> = with_reactions.map(|message| message.number).collect();
    let own = api
        .ops
        .reactions_of_user(tenant.id, chat, &numbers, user)
        .await?;
    let texts = |emoji: Vec<Emoji>| emoji.iter().map(|it| it.as_str().to_owned()).collect();
    Ok(own
        .into_iter()
        .map(|(number, emoji)| (number.to_string(), texts(emoji)))
        .collect())
}

/// Show a message.
///
/// Until an accepted message is stored, the status is 202, never 404.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}",
    responses(
        (status = 200, description = "The message.", body = Message),
        (status = 304, description = "The message still has the state of If-None-Match."),
        (status = 202, description = "Accepted but not stored yet.", body = NotYetStored),
    ),
)]
async fn show_message(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    MessageNumbers(chat, number): MessageNumbers,
    _: NoQuery,
    ReadHeaders(wait, known): ReadHeaders,
) -> Result<Response, HttpProblem> {
    let max_wait = wait.time_left().unwrap_or_default();
    let response = match api.ops.message(tenant.id, chat, number, max_wait).await? {
        MaybeStored::Stored(message) => {
            let tag = EntityTag::from(&message);
            known.respond(&tag, || json(StatusCode::OK, &Message::from(message)))
        }
        MaybeStored::Processing => not_yet_stored(number),
    };
    Ok(wait.add_to(response))
}

/// Change content or metadata of a message.
///
/// With If-Match or `Prefer: wait`, the response comes when the change was made, and contains the message.
#[utoipa::path(
    method(patch, put),
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}",
    responses(
        (status = 200, description = "The changed message.", body = Message),
        (status = 202, description = "Accepted.", body = Accepted),
    ),
)]
async fn edit_message(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    MessageNumbers(chat, number): MessageNumbers,
    _: NoQuery,
    EditHeaders(key, headers): EditHeaders,
    EditBody(edit): EditBody<MessageEdit>,
) -> Result<Response, HttpProblem> {
    api.ops
        .authorize_change(tenant.id, tenant.actor(), chat, number, Action::EditMessage)
        .await?;
    let (key, wait, path) = (tenant.own_key(key), headers.wait, tenant.uri.path());
    let Some(mut edit) = edit else {
        let read = |wait| api.ops.message(tenant.id, chat, number, wait);
        let message = headers
            .unchanged(read, |message| message.field_revs)
            .await?;
        return Ok(wait.add_to(shown(StatusCode::OK, message)));
    };
    edit.by_author = tenant.user.is_some();
    let options = headers.into_options(tenant.origin());
    let change = api
        .ops
        .edit_message(tenant.id, chat, number, edit, key, options)
        .await?;
    let result = change.result.map(|message| shown(StatusCode::OK, message));
    let response = result_or_accepted(result, StatusCode::ACCEPTED, path, change.accepted);
    Ok(wait.add_to(response))
}

/// Delete a message.
///
/// With If-Match or `Prefer: wait`, the response comes when the message was deleted.
#[utoipa::path(
    delete,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}",
    responses(
        (status = 202, description = "Accepted.", body = Accepted),
        (status = 204, description = "Deleted."),
    ),
)]
async fn delete_message(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    MessageNumbers(chat, number): MessageNumbers,
    _: NoQuery,
    DeleteHeaders(headers): DeleteHeaders,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops
        .authorize_change(
            tenant.id,
            tenant.actor(),
            chat,
            number,
            Action::DeleteMessage,
        )
        .await?;
    let wait = headers.wait;
    let options = headers.into_options(tenant.origin());
    let deletion = api
        .ops
        .delete_message(tenant.id, chat, number, options)
        .await?;
    Ok(wait.add_to(done_or_accepted(tenant.uri.path(), deletion)))
}

/// Show the status of a message.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}/status",
    responses((status = 200, description = "The status.", body = MessageStatus)),
)]
async fn show_message_status(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    MessageNumbers(chat, number): MessageNumbers,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let status = api.ops.message_status(tenant.id, chat, number).await?;
    let body = MessageStatus {
        status: match status.status {
            ops::Status::Processing => Status::Processing,
            ops::Status::Stored => Status::Stored,
            ops::Status::Deleted => Status::Deleted,
            ops::Status::Voided => Status::Voided,
        },
        accepted_at: status.accepted_at.map(model::Millis::to_rfc3339),
        stored_at: status.stored_at.map(model::Millis::to_rfc3339),
        searchable: status.searchable,
        rev: status.rev.get(),
    };
    Ok(json(StatusCode::OK, &body))
}
