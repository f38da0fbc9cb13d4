//! Changes of an application as they happen: a stream of server-sent events
//! (<https://html.spec.whatwg.org/multipage/server-sent-events.html>), or page by page, where a
//! proxy buffers streams.

use super::Route;
use crate::credentials::{AccessCheck, MAX_LOOK_UP_AGE};
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::auth::CallerRequest;
use crate::request::long_request::LongRequest;
use crate::request::prefer::{WAIT, WaitPreference};
use crate::request::query::{Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::json;
use crate::state::ApiState;
use crate::streams::{StreamPermit, reconnect_pause_s, wait_for_turn};
use crate::unsent::with_permit;
use admission::Work;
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
use tokio::time::{Instant, Interval, interval_at, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use wire::{Event, EventPage, signal_event};

const LAST_EVENT_ID: &str = "Last-Event-ID";
/// Many proxies close a connection on which nothing is sent for 30 or 60 seconds.
const HEARTBEAT: Duration = Duration::from_secs(25);
/// How often a stream checks its credential.
const ACCESS_INTERVAL: Duration = Duration::from_secs(4);
/// The pause of a stream whose caller has too much that is not sent yet.
const UNSENT_PAUSE: Duration = Duration::from_millis(500);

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
        return page(&api, listener, after, headers.wait, &request).await;
    }
    let permit = request.acquire_stream_permit(&api)?;
    let events = EventStream {
        access_check: tenant.into_access_check(),
        next_check: Instant::now() + ACCESS_INTERVAL,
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
}

impl<S: Sync> FromRequestParts<S> for EventHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        Ok(Self {
            last_event_id: last_event_id(&parts.headers)?,
            wait: WaitPreference::of(&parts.headers),
            accepts_stream: accepts_stream(&parts.headers),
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
    mut listener: Listener,
    after: Option<EventId>,
    wait: WaitPreference,
    request: &LongRequest,
) -> Result<Response, HttpProblem> {
    let mut next = None;
    // The first request only gets a position, after which the client reads the lists.
    if after.is_some() {
        let time_left = wait.time_left().filter(|time_left| !time_left.is_zero());
        next = listener.next_ready(time_left.is_none()).await?;
        if let (None, Some(time_left)) = (&next, time_left) {
            let _permit = request.acquire_stream_permit(api)?;
            let shutdown = request.shutdown();
            next = tokio::select! {
                next = timeout(time_left, listener.next()) => next.ok(),
                () = shutdown.cancelled() => None,
            };
            wait_for_turn(api).await;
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
    access_check: AccessCheck,
    next_check: Instant,
    heartbeats: Interval,
    shutdown: CancellationToken,
    _permit: StreamPermit,
}

impl IntoResponse for EventStream {
    fn into_response(self) -> Response {
        // The client knows a position before any event, so that it can read the lists now and loses
        // no event if the connection breaks at once.
        let first = self.without_object("position");
        let work = Work::current();
        let chunks = stream::unfold((Some(first), self), move |(first, mut events)| {
            work.clone().run(async move {
                let chunk = match first {
                    Some(first) => Bytes::from(first),
                    None => events.next().await?,
                };
                Some((Ok::<_, Infallible>(chunk), (None, events)))
            })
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
    async fn next(&mut self) -> Option<Bytes> {
        if self.shutdown.is_cancelled() {
            return None;
        }
        let next = tokio::select! {
            biased;
            // Not all clients return at the same time.
            () = self.shutdown.cancelled() => {
                let pause_s = reconnect_pause_s(&self.api);
                return Some(format!("retry: {pause_s}000\n{}", self.without_object("position")).into());
            }
            () = end_of_access(&self.api, &self.access_check, &mut self.next_check) => return None,
            _ = self.heartbeats.tick() => None,
            next = self.listener.next() => Some(next),
        };
        loop {
            wait_for_turn(&self.api).await;
            if self.next_check <= Instant::now() {
                self.access_check
                    .check(&self.api, MAX_LOOK_UP_AGE)
                    .await
                    .ok()?;
                self.next_check = Instant::now() + ACCESS_INTERVAL;
            }
            let text = match &next {
                None => self.without_object("position"),
                Some(Next::Events(events)) => events.iter().map(format_event).collect(),
                Some(Next::Signals(signals)) => signals.iter().map(format_signal).collect(),
                Some(Next::Reset) => self.without_object("reset"),
                Some(Next::Deleted) => return None,
            };
            if let Ok(permit) = self.api.pools.response_bytes.try_acquire(text.len()) {
                return Some(with_permit(text.into(), permit));
            }
            drop(text);
            self.shutdown
                .run_until_cancelled(sleep(UNSENT_PAUSE))
                .await?;
        }
    }

    /// An event that tells the client up to which id it knows everything.
    fn without_object(&self, name: &str) -> String {
        block(Some(self.listener.last()), name, "{}")
    }
}

/// Checks the access at `next_check` and at intervals, and returns when it has ended.
async fn end_of_access(api: &ApiState, access_check: &AccessCheck, next_check: &mut Instant) {
    loop {
        sleep_until(*next_check).await;
        if access_check.check(api, MAX_LOOK_UP_AGE).await.is_err() {
            return;
        }
        *next_check = Instant::now() + ACCESS_INTERVAL;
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
