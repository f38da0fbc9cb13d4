//! Sends the next changes to a webhook, and stores the result.

use super::next::Next;
use super::schedule::{after_failure, after_success, page_size};
use super::signature::signatures;
use super::unread;
use crate::live::{self, EventPage};
use admission::{Requester, Work};
use model::error::Result;
use model::{AppId, Millis, Subscription, Webhook, WebhookState, clock};
use ports::retry::retry;
use ports::{LeasedWebhook, Store, WebhookClient, WebhookRequest};
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use wire::{WebhookPayload, WebhookPayloadKind as Kind};

/// Longer than a request takes. Another worker continues after this time if one was killed.
const LEASE_MS: i64 = 60_000;
/// How long a request may still take when the process stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// What a worker needs to send to webhooks.
#[derive(Clone)]
pub struct WebhookSender {
    store: Arc<dyn Store>,
    client: Arc<dyn WebhookClient>,
}

/// What a request has achieved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// More changes wait already, and can be sent at once.
    Full,
    /// The receiver has accepted it.
    Accepted,
    /// It failed, or was not sent.
    Nothing,
}

impl WebhookSender {
    pub(super) fn new(store: Arc<dyn Store>, client: Arc<dyn WebhookClient>) -> Self {
        Self { store, client }
    }

    /// Up to `limit` webhooks whose next request is due, but none of the applications `except`.
    /// Each must be passed to `send` or `release_lease`.
    pub async fn lease_due(&self, limit: u32, except: &[AppId]) -> Result<Vec<LeasedWebhook>> {
        let now = clock::now();
        let until = now.plus(LEASE_MS);
        self.store.lease_webhooks(now, until, limit, except).await
    }

    /// Ends a lease without a request.
    pub async fn release_lease(&self, leased: &LeasedWebhook) -> Result<Sent> {
        retry(|| self.store.end_lease(leased, &leased.webhook.state)).await?;
        Ok(Sent::Nothing)
    }

    /// Sends one request, and stores the result.
    pub async fn send(&self, leased: &LeasedWebhook, stop: &CancellationToken) -> Result<Sent> {
        let before = &leased.webhook.state;
        let work = Work::of(Requester::of(leased.app, None));
        let sent = work.run(self.send_next(leased, stop)).await;
        // The lease also ends if nothing was sent, so that the next worker does not have to wait.
        let state = sent.as_ref().map_or(before, |(state, _)| state);
        retry(|| self.store.end_lease(leased, state)).await?;
        sent.map(|(_, sent)| sent)
    }

    /// Also returns the state after the request.
    async fn send_next(
        &self,
        leased: &LeasedWebhook,
        stop: &CancellationToken,
    ) -> Result<(WebhookState, Sent)> {
        let state = &leased.webhook.state;
        let (kind, page, (last, sent_through)) = match self.next(leased).await? {
            Next::Send {
                kind,
                page,
                progress,
            } => (kind, page, progress),
            Next::Wait(next_attempt_at) => {
                return Ok((
                    WebhookState {
                        next_attempt_at,
                        ..state.clone()
                    },
                    Sent::Nothing,
                ));
            }
        };
        let advanced = WebhookState {
            last,
            sent_through,
            ..state.clone()
        };
        let accepted = if page.is_full {
            Sent::Full
        } else {
            Sent::Accepted
        };
        if kind == Kind::Events && page.events.is_empty() {
            // These changes are not for this webhook, or their rows are damaged.
            return Ok((advanced, accepted));
        }
        let events = page.events.len();
        let request = self.request(leased, kind, page, clock::now());
        let sent = tokio::select! {
            sent = self.client.send(request) => sent,
            () = stop_timeout(stop) => return Ok((state.clone(), Sent::Nothing)),
        };
        let now = clock::now();
        metrics::webhook_request(sent.is_ok());
        Ok(match sent {
            Ok(()) => (after_success(&advanced, last, now), accepted),
            Err(failure) => {
                let delay_percent = i64::from(clock::random_bytes::<1>()[0] % 11);
                let mut after = after_failure(state, &failure, now, delay_percent);
                tracing::info!(
                    webhook = %leased.webhook.id,
                    error = failure.error,
                    failures = after.failures,
                    enabled = after.enabled,
                    "a request to a webhook failed"
                );
                if failure.is_too_large && events > 1 {
                    // A smaller request needs no pause.
                    after.next_attempt_at = now;
                    (after, Sent::Full)
                } else {
                    (after, Sent::Nothing)
                }
            }
        })
    }

    async fn next(&self, leased: &LeasedWebhook) -> Result<Next> {
        let Webhook {
            state,
            subscription,
            ..
        } = &leased.webhook;
        let without_events = |kind, last, sent_through| Next::Send {
            kind,
            page: EventPage {
                events: Vec::new(),
                last,
                is_full: false,
            },
            progress: (last, sent_through),
        };
        if state.test_requested {
            return Ok(without_events(Kind::Test, state.last, state.sent_through));
        }
        let (store, app, size) = (&*self.store, leased.app, page_size(state));
        let next = match subscription {
            Subscription::Unread { after_seconds } => {
                unread::next(store, app, state, *after_seconds, size).await?
            }
            _ => {
                let page = live::events_after(store, app, state.last, subscription, size).await?;
                page.map(|page| Next::Send {
                    kind: Kind::Events,
                    progress: (page.last, 0),
                    page,
                })
            }
        };
        match next {
            Some(next) => Ok(next),
            None => Ok(without_events(
                Kind::Reset,
                store.last_change(app).await?,
                0,
            )),
        }
    }

    fn request(
        &self,
        leased: &LeasedWebhook,
        kind: Kind,
        page: EventPage,
        now: Millis,
    ) -> WebhookRequest {
        let (webhook, next) = (&leased.webhook, page.last);
        // Receivers may drop a request whose id they know. So it names the last event: a retry can
        // contain more events.
        let id = match kind {
            Kind::Events => format!("{}_{next}", webhook.id),
            Kind::Reset => format!("{}_reset_{next}", webhook.id),
            Kind::Test => format!("{}_test_{}", webhook.id, webhook.updated_at.get()),
        };
        let payload = WebhookPayload {
            kind,
            timestamp: now.to_rfc3339(),
            data: page.events,
            next: next.to_string(),
        };
        let body = serde_json::to_string(&payload).expect("it has only strings and JSON");
        let timestamp_s = now.get() / 1_000;
        WebhookRequest {
            url: webhook.url.as_str().to_owned(),
            signature: signatures(&leased.secrets, &id, timestamp_s, &body),
            id,
            timestamp_s,
            body,
        }
    }
}

/// Returns some time after the process was asked to stop.
async fn stop_timeout(stop: &CancellationToken) {
    stop.cancelled().await;
    sleep(STOP_TIMEOUT).await;
}
