//! Receives a body that is a file, part by part.

use super::body::{SLOW_BODY, next_chunk};
use super::media_type::{MediaType, has_content_encoding};
use super::refuse_header;
use crate::context::RequestContext;
use crate::description::BodyDescription;
use crate::request::{Describe, HttpProblem, RouteDescription};
use crate::state::ApiState;
use admission::Permit;
use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use model::File;
use ports::PART_BYTES;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use wire::ProblemType;

/// How long a client may send nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a part waits for memory.
const TURN_TIMEOUT: Duration = Duration::from_secs(120);
/// An upload's last part has this time to be stored.
const STORE_TIME: Duration = Duration::from_secs(30);

pub(crate) struct FileBody {
    api: Arc<ApiState>,
    body: Body,
    /// What has arrived after the last part.
    rest: Bytes,
    received: u64,
    context: Arc<RequestContext>,
}

impl FromRequest<Arc<ApiState>> for FileBody {
    type Rejection = HttpProblem;

    async fn from_request(request: Request, api: &Arc<ApiState>) -> Result<Self, HttpProblem> {
        let (parts, body) = request.into_parts();
        let fix = "leave it out; a repeated upload only leaves a file that is removed after a day";
        refuse_header(
            &parts.headers,
            "Idempotency-Key",
            "is not supported for uploads",
            fix,
        )?;
        if MediaType::of(&parts.headers) == MediaType::Multipart
            || has_content_encoding(&parts.headers)
        {
            let detail = "send the bytes of the file as the body, without a form or a Content-Encoding: curl --data-binary @FILE";
            return Err(HttpProblem::new(ProblemType::UnsupportedMediaType, detail));
        }
        let context = RequestContext::of(&parts);
        context.record(|record| record.timeout = Some(File::UPLOAD_TIMEOUT));

        let body = Self {
            api: api.clone(),
            body,
            rest: Bytes::new(),
            received: 0,
            context,
        };
        body.check_size().map(|()| body)
    }
}

impl Describe for FileBody {
    fn describe(route: &mut RouteDescription) {
        let schema = json!({ "type": "string", "format": "binary", "minLength": 1, "description": "The bytes of the file." });
        route.body = Some(BodyDescription {
            name: "FileBody",
            media_type: "application/octet-stream",
            schema: serde_json::from_value(schema).expect("the schema is valid"),
            is_required: true,
        });
        route.add_problems(&[
            ProblemType::MalformedBody,
            ProblemType::BodyTimeout,
            ProblemType::BodyTooLarge,
            ProblemType::UnsupportedMediaType,
            ProblemType::QuotaExceeded,
        ]);
    }
}

impl FileBody {
    /// The size of the file, as far as it is known yet.
    pub(crate) fn min_size(&self) -> u64 {
        self.received.saturating_add(self.body.size_hint().lower())
    }

    /// The next part, and the permit for its memory. `None` after the last one.
    pub(crate) async fn next_part(&mut self) -> Result<Option<(Bytes, Permit)>, HttpProblem> {
        // The permit only afterwards, so that a client that sends nothing holds none.
        if !self.has_more().await? {
            if self.context.started.elapsed() > SLOW_BODY {
                self.context.check_access(&self.api, Duration::ZERO).await?;
            }
            return Ok(None);
        }
        let permit = self.api.pools.upload_parts.acquire(TURN_TIMEOUT).await?;
        let known = self
            .body
            .size_hint()
            .exact()
            .and_then(|left| usize::try_from(left).ok());
        let mut part = Vec::with_capacity(
            known.map_or(PART_BYTES, |left| PART_BYTES.min(left + self.rest.len())),
        );
        while part.len() < PART_BYTES && self.has_more().await? {
            let fitting = self.rest.len().min(PART_BYTES - part.len());
            part.extend_from_slice(&self.rest.split_to(fitting));
        }
        Ok(Some((part.into(), permit)))
    }

    /// Waits until `rest` is not empty, or the body has ended.
    async fn has_more(&mut self) -> Result<bool, HttpProblem> {
        while self.rest.is_empty() {
            let deadline = self.context.started + File::UPLOAD_TIMEOUT - STORE_TIME;
            let deadline = deadline.min(Instant::now() + IDLE_TIMEOUT);
            let chunk = timeout_at(deadline, next_chunk(&mut self.body)).await.map_err(|_| {
                let detail = "the file paused for 30 seconds, or took more than nine and a half minutes; nothing was stored";
                HttpProblem::new(ProblemType::BodyTimeout, detail)
            })?;
            let Some(chunk) = chunk? else {
                return Ok(false);
            };
            self.received += chunk.len() as u64;
            self.rest = chunk;
            self.check_size()?;
        }
        Ok(true)
    }

    fn check_size(&self) -> Result<(), HttpProblem> {
        let max_bytes = self.api.settings.uploads.max_bytes;
        if self.min_size() > max_bytes {
            return Err(HttpProblem::new(
                ProblemType::BodyTooLarge,
                format!("send a file of at most {max_bytes} bytes"),
            ));
        }
        Ok(())
    }
}
