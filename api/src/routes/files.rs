//! Uploading files, and getting their URLs.

use super::Route;
use crate::error::{HttpProblem, WHOLE_BODY};
use crate::request::auth::ChatRequest;
use crate::request::path::{ChatNumber, FileId};
use crate::request::query::{NoQuery, ParsedQuery, QueryString, RequestQuery};
use crate::request::upload::FileBody;
use crate::responses::{json, set_location};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::FileName;
use ops::files::FileContent;
use std::sync::Arc;
use wire::{File, ProblemType};

pub(super) fn routes() -> Vec<Route> {
    routes!("files": upload_file, show_file)
}

struct UploadQuery(FileName);

impl RequestQuery for UploadQuery {
    fn read(query: &mut QueryString) -> Self {
        let name = query.required(
            "name",
            "The name of the file, 1 to 200 characters.",
            "add it to the URL: ?name=photo.jpg",
        );
        Self(FileName::parse(name).unwrap_or_else(|invalid| {
            query.refuse("name", invalid);
            FileName::from_stored(String::new())
        }))
    }
}

/// Upload a file.
///
/// The body is the file itself, by default at most 25 MiB. Send its `id` in `files` of a message to the same chat, within a day.
#[utoipa::path(
    post,
    path = "/applications/{token}/chats/{chat_number}/files",
    responses((status = 201, description = "Stored.", body = File)),
)]
async fn upload_file(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(UploadQuery(name)): ParsedQuery<UploadQuery>,
    mut body: FileBody,
) -> Result<Response, HttpProblem> {
    api.ops
        .check_upload(tenant.id, tenant.actor(), chat, body.min_size())
        .await?;
    let mut next = body.next_part().await?;
    let Some((start, _)) = &next else {
        return Err(HttpProblem::invalid_field(
            WHOLE_BODY,
            "is empty",
            "send the bytes of the file",
        ));
    };
    let (content, limits) = (FileContent::of(start), &api.settings.uploads);
    if !limits.allow(content.media_type) {
        let detail = format!(
            "the bytes of this file show the type {}; send one of {}",
            content.media_type,
            limits.media_types.join(", ")
        );
        return Err(HttpProblem::new(ProblemType::UnsupportedMediaType, detail));
    }
    let mut upload = api
        .ops
        .begin_upload(tenant.id, tenant.actor(), chat, name, content)
        .await?;
    while let Some((part, permit)) = next {
        upload.add(part).await?;
        drop(permit);
        next = body.next_part().await?;
    }
    let file = File::from(upload.end().await?);
    let mut response = json(StatusCode::CREATED, &file);
    set_location(
        &mut response,
        &format!("{}/{}", tenant.uri.path(), file.id),
        false,
    );
    Ok(response)
}

/// Show a file, with a new URL.
///
/// Until it is sent with a message, no other user sees it.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/files/{file_id}",
    responses((status = 200, description = "The file.", body = File)),
)]
async fn show_file(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    FileId(id): FileId,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let file = api.ops.file(tenant.id, tenant.actor(), chat, id).await?;
    Ok(json(StatusCode::OK, &File::from(file)))
}
