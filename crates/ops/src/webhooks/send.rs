//! Sends the next changes to a webhook, and stores the result.

use super::schedule::{after_failure, after_success, page_size};
use super::signature::signatures;
use crate::live::{self, EventPage};
use admission::{Requester, Work};
use model::error::Result;
use model::{AppId, Millis, WebhookState, clock};
use ports::retry::retry;
use ports::{ChangeLog, LeasedWebhook, WebhookClient, WebhookRequest, Webhooks};
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use wire::{Event, WebhookPayload, WebhookPayloadKind as Kind};

/// Longer than a request takes. Another worker continues after this time if one was killed.
const LEASE_MS: i64 = 60_000;
/// How long a request may still take when the process stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// What a worker needs to send to webhooks.
#[derive(Clone)]
pub struct WebhookSender {
    webhooks: Arc<dyn Webhooks>,
    log: Arc<dyn ChangeLog>,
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
    Failed,
}

impl WebhookSender {
    pub(super) fn new(
        webhooks: Arc<dyn Webhooks>,
        log: Arc<dyn ChangeLog>,
        client: Arc<dyn WebhookClient>,
    ) -> Self {
        Self {
            webhooks,
            log,
            client,
        }
    }

    /// Up to `limit` webhooks whose next request is due, but none of the applications `except`.
    /// Each must be passed to `send` or `release_lease`.
    pub async fn lease_due(&self, limit: u32, except: &[AppId]) -> Result<Vec<LeasedWebhook>> {
        let now = clock::now();
        let until = now.plus(LEASE_MS);
        self.webhooks
            .lease_webhooks(now, until, limit, except)
            .await
    }

    /// Ends a lease without a request.
    pub async fn release_lease(&self, leased: &LeasedWebhook) -> Result<Sent> {
        retry(|| self.webhooks.end_lease(leased, &leased.webhook.state)).await?;
        Ok(Sent::Failed)
    }

    /// Sends one request, and stores the result.
    pub async fn send(&self, leased: &LeasedWebhook, stop: &CancellationToken) -> Result<Sent> {
        let before = &leased.webhook.state;
        let work = Work::of(Requester::of(leased.app, None));
        let sent = work.run(self.send_next(leased, stop)).await;
        // The lease also ends if nothing was sent, so that the next worker does not have to wait.
        let state = sent.as_ref().map_or(before, |(state, _)| state);
        retry(|| self.webhooks.end_lease(leased, state)).await?;
        sent.map(|(_, sent)| sent)
    }

    /// Also returns the state after the request.
    async fn send_next(
        &self,
        leased: &LeasedWebhook,
        stop: &CancellationToken,
    ) -> Result<(WebhookState, Sent)> {
        let state = &leased.webhook.state;
        let (kind, page) = self.next_page(leased).await?;
        let accepted = if page.is_full {
            Sent::Full
        } else {
            Sent::Accepted
        };
        let last = page.last;
        if kind == Kind::Events && page.events.is_empty() {
            // The only changes are those of damaged rows.
            let state = WebhookState {
                last,
                ..state.clone()
            };
            return Ok((state, accepted));
        }
        let request = self.request(leased, kind, &page, clock::now());
        let sent = tokio::select! {
            sent = self.client.send(request) => sent,
            () = stop_timeout(stop) => return Ok((state.clone(), Sent::Failed)),
        };
        let now = clock::now();
        metrics::webhook_request(sent.is_ok());
        Ok(match sent {
            Ok(()) => (after_success(state, last, now), accepted),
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
                if failure.is_too_large && page.events.len() > 1 {
                    // A smaller request needs no pause.
                    after.next_attempt_at = now;
                    (after, Sent::Full)
                } else {
                    (after, Sent::Failed)
                }
            }
        })
    }

    async fn next_page(&self, leased: &LeasedWebhook) -> Result<(Kind, EventPage)> {
        let state = &leased.webhook.state;
        let without_events = |last| EventPage {
            events: Vec::new(),
            last,
            is_full: false,
        };
        if state.test_requested {
            return Ok((Kind::Test, without_events(state.last)));
        }
        let size = page_size(state);
        if let Some(page) = live::events_after(&*self.log, leased.app, state.last, size).await? {
            return Ok((Kind::Events, page));
        }
        let last = self.log.last_change(leased.app).await?;
        Ok((Kind::Reset, without_events(last)))
    }

    fn request(
        &self,
        leased: &LeasedWebhook,
        kind: Kind,
        page: &EventPage,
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
            data: page.events.iter().map(Event::from).collect(),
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
