//! Changes of an application as they happen: a stream of server-sent events
//! (<https://html.spec.whatwg.org/multipage/server-sent-events.html>), or page by page, where a
//! proxy buffers streams.

use super::Route;
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::auth::{CallerRequest, TenantRequest, verify};
use crate::request::long_request::LongRequest;
use crate::request::prefer::{WAIT, WaitPreference};
use crate::request::query::{Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::json;
use crate::state::ApiState;
use crate::streams::StreamPermit;
use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::stream;
use http::request::Parts;
use http::{HeaderMap, HeaderName, StatusCode, header};
use model::error::Error;
use model::{EventId, InvalidValue, Signal};
use ops::live::{self, Listener, Next};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, Interval, interval_at, timeout};
use tokio_util::sync::CancellationToken;
use wire::{Event, EventPage, signal_event};

const LAST_EVENT_ID: &str = "Last-Event-ID";
/// Many proxies close a connection on which nothing is sent for 30 or 60 seconds.
const HEARTBEAT: Duration = Duration::from_secs(25);
/// After its key was revoked or its token has expired, a client gets events for at most this long.
const AUTHENTICATED_FOR: Duration = Duration::from_secs(5);

pub(super) fn routes() -> Vec<Route> {
    routes!("events": follow_events)
}

/// Follow the changes of an application.
///
/// With `Accept: text/event-stream`, the response is a stream of server-sent events that does not end. Otherwise it is one
/// page. Users get the events of their chats, from the time at which they joined.
#[utoipa::path(
    get,
    path = "/applications/{token}/events",
    responses((status = 200, description = "The events, or a stream of them.", body = EventPage)),
)]
async fn follow_events(
    State(api): State<Arc<ApiState>>,
    CallerRequest(tenant): CallerRequest,
    ParsedQuery(EventsQuery { after }): ParsedQuery<EventsQuery>,
    headers: EventHeaders,
    request: LongRequest,
) -> Result<Response, HttpProblem> {
    let after = headers.last_event_id.or(after);
    let user = tenant.user.clone();
    let listener = api.ops.listen(tenant.id, user, after).await?;
    if !headers.accepts_stream {
        return page(&api, &tenant, listener, after, headers.wait, &request).await;
    }
    let permit = request.acquire_stream_permit(&api, &tenant)?;
    let events = EventStream {
        token: tenant.token,
        credentials: headers.credentials,
        authenticated_at: Instant::now(),
        heartbeats: interval_at(Instant::now() + HEARTBEAT, HEARTBEAT),
        shutdown: request.shutdown(),
        listener: listener.with_signals(),
        api,
        _permit: permit,
    };
    Ok(events.into_response())
}

struct EventsQuery {
    after: Option<EventId>,
}

impl RequestQuery for EventsQuery {
    fn read(query: &mut QueryString) -> Self {
        let about = "The id of the last event that is known, to get those that follow. \
            Without it: those from now on.";
        Self {
            after: query.optional("after", about),
        }
    }
}

impl Parameter for EventId {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let fix = "send the id of the last event that you received, or leave it out";
        Self::parse(text).ok_or_else(|| InvalidValue::new("is not the id of an event", fix))
    }
}

struct EventHeaders {
    last_event_id: Option<EventId>,
    wait: WaitPreference,
    accepts_stream: bool,
    /// Only the header `Authorization`.
    credentials: HeaderMap,
}

impl<S: Sync> FromRequestParts<S> for EventHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let key = parts.headers.get(header::AUTHORIZATION).cloned();
        Ok(Self {
            last_event_id: last_event_id(&parts.headers)?,
            wait: WaitPreference::of(&parts.headers),
            accepts_stream: accepts_stream(&parts.headers),
            credentials: HeaderMap::from_iter(key.map(|key| (header::AUTHORIZATION, key))),
        })
    }
}

impl Describe for EventHeaders {
    fn describe(route: &mut RouteDescription) {
        route.add_header(LAST_EVENT_ID, "Like `after`, which it replaces.", None);
        WaitPreference::describe(route, &format!("if there is no event, {WAIT} for one"));
        route.stream_schema = Some("StreamEvent");
    }
}

/// The header with which browsers continue a stream. Empty means that they have received no id.
fn last_event_id(headers: &HeaderMap) -> Result<Option<EventId>, HttpProblem> {
    let Some(value) = headers.get(LAST_EVENT_ID).filter(|value| !value.is_empty()) else {
        return Ok(None);
    };
    EventId::from_text(value.to_str().unwrap_or_default())
        .map(Some)
        .map_err(|invalid| HttpProblem::invalid_value(LAST_EVENT_ID, invalid))
}

/// Generated clients may accept both media types of this route. The higher weight counts (RFC 9110,
/// 12.4.2), and then the order.
fn accepts_stream(headers: &HeaderMap) -> bool {
    let values = headers.get_all(header::ACCEPT).iter();
    let ranges = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    let (mut highest, mut is_stream) = (0.0, false);
    for range in ranges.map(str::to_ascii_lowercase) {
        let mut parts = range.split(';').map(str::trim);
        let media = parts.next().unwrap_or_default();
        let weight = parts
            .find_map(|part| part.strip_prefix("q=")?.parse().ok())
            .unwrap_or(1.0_f32);
        if matches!(media, "text/event-stream" | "application/json") && weight > highest {
            (highest, is_stream) = (weight, media == "text/event-stream");
        }
    }
    is_stream
}

// -------------------------------------------------------------------------------------------- page

async fn page(
    api: &ApiState,
    tenant: &TenantRequest,
    mut listener: Listener,
    after: Option<EventId>,
    wait: WaitPreference,
    request: &LongRequest,
) -> Result<Response, HttpProblem> {
    let mut next = None;
    // The first request only gets a position, after which the client reads the lists.
    if after.is_some() {
        // A user may have to be looked for in thousands of changes.
        let permit = match &tenant.user {
            Some(_) => Some(request.acquire_stream_permit(api, tenant)?),
            None => None,
        };
        let time_left = wait.time_left().filter(|time_left| !time_left.is_zero());
        next = listener.next_ready(time_left.is_none()).await?;
        if let (None, Some(time_left)) = (&next, time_left) {
            let _permit = match permit {
                Some(permit) => permit,
                None => request.acquire_stream_permit(api, tenant)?,
            };
            let shutdown = request.shutdown();
            next = tokio::select! {
                next = timeout(time_left, listener.next()) => next.ok(),
                () = shutdown.cancelled() => None,
            };
        }
    }
    let (events, reset) = match next {
        None | Some(Next::Signals(_)) => (Vec::new(), false),
        Some(Next::Events(events)) => (events, false),
        Some(Next::Reset) => (Vec::new(), true),
        Some(Next::Deleted) => return Err(Error::Gone.into()),
    };
    let page = EventPage {
        data: events.iter().map(Event::from).collect(),
        next: listener.last().to_string(),
        reset,
    };
    Ok(wait.add_to(json(StatusCode::OK, &page)))
}

// ------------------------------------------------------------------------------------------ stream

struct EventStream {
    api: Arc<ApiState>,
    listener: Listener,
    token: String,
    /// The header `Authorization` of the request. Its key may be revoked, or its token expire,
    /// while the stream is open.
    credentials: HeaderMap,
    authenticated_at: Instant,
    heartbeats: Interval,
    shutdown: CancellationToken,
    _permit: StreamPermit,
}

impl IntoResponse for EventStream {
    fn into_response(self) -> Response {
        // The client knows a position before any event, so that it can read the lists now and loses
        // no event if the connection breaks at once.
        let first = self.without_object("position");
        let chunks = stream::unfold((Some(first), self), |(first, mut events)| async move {
            let chunk = match first {
                Some(first) => first,
                None => events.next().await?,
            };
            Some((Ok::<_, Infallible>(Bytes::from(chunk)), (None, events)))
        });
        let headers = [
            (header::CONTENT_TYPE, "text/event-stream"),
            (header::CACHE_CONTROL, "no-cache, no-transform"),
            // nginx buffers responses without it.
            (HeaderName::from_static("x-accel-buffering"), "no"),
        ];
        (headers, Body::from_stream(chunks)).into_response()
    }
}

impl EventStream {
    /// The next part of the stream. `None`: it ends.
    async fn next(&mut self) -> Option<String> {
        if self.shutdown.is_cancelled() {
            return None;
        }
        let next = tokio::select! {
            biased;
            // Not all clients return at the same time.
            () = self.shutdown.cancelled() => {
                let pause_s = self.api.streams.reconnect_pause_s();
                return Some(format!("retry: {pause_s}000\n{}", self.without_object("position")));
            }
            _ = self.heartbeats.tick() => None,
            next = self.listener.next() => Some(next),
        };
        if !self.is_authenticated().await {
            return None;
        }
        match next {
            None => Some(self.without_object("position")),
            Some(Next::Events(events)) => Some(events.iter().map(format_event).collect()),
            Some(Next::Signals(signals)) => Some(signals.iter().map(format_signal).collect()),
            Some(Next::Reset) => Some(self.without_object("reset")),
            Some(Next::Deleted) => None,
        }
    }

    /// An event that tells the client up to which id it knows everything.
    fn without_object(&self, name: &str) -> String {
        block(Some(self.listener.last()), name, "{}")
    }

    /// Whether the credentials of the request are still valid. They stay valid while that cannot be
    /// checked.
    async fn is_authenticated(&mut self) -> bool {
        if self.authenticated_at.elapsed() < AUTHENTICATED_FOR {
            return true;
        }
        self.authenticated_at = Instant::now();
        let verified = verify(&self.api, &self.credentials, &self.token).await;
        !matches!(
            verified,
            Err(Error::Unauthenticated
                | Error::InvalidUserToken(_)
                | Error::NotFound
                | Error::Gone)
        )
    }
}

/// Every block of a stream has a name and data: some libraries ignore the id of a block without
/// data, others fail on it. JSON has no line feeds, so `data` is one line.
fn block(id: Option<EventId>, name: &str, data: &str) -> String {
    match id {
        Some(id) => format!("id: {id}\nevent: {name}\ndata: {data}\n\n"),
        None => format!("event: {name}\ndata: {data}\n\n"),
    }
}

fn format_event(event: &live::Event) -> String {
    block(Some(event.id), event.name(), event.data().as_str())
}

/// Without an id, because a client cannot continue after it.
fn format_signal(signal: &Signal) -> String {
    let (name, data) = signal_event(signal);
    block(None, name, data.as_str())
}
