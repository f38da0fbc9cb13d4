//! Sends changes to webhooks. Any number of processes can do this: each webhook is leased for one
//! request at a time.

use admission::{Pool, Requester};
use model::{AppId, PoolKind};
use ops::webhooks::{Sent, WebhookSender};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

/// How often this looks for webhooks that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The same after a receiver has accepted everything. Changes of this time share a request.
const SHORT_INTERVAL: Duration = Duration::from_millis(100);
/// Requests in progress. Each has less than 100 kB.
const MAX_REQUESTS: usize = 256;

/// Sends until `stop`, then waits up to some seconds for the requests in progress.
pub async fn send_webhooks(sender: WebhookSender, stop: CancellationToken) {
    let mut requests = JoinSet::new();
    let pool = Pool::new(PoolKind::Webhooks, MAX_REQUESTS);
    // Their webhooks are not leased, because they would only be given back.
    let mut over_share: Vec<AppId> = Vec::new();
    while !stop.is_cancelled() {
        over_share.retain(|app| !pool.has_room_for(Requester::of(*app, None)));
        let free = u32::try_from(MAX_REQUESTS - pool.in_use()).expect("it is small");
        match sender.lease_due(free, &over_share).await {
            Ok(due) => {
                for leased in due {
                    let permit = pool.try_acquire_for(Requester::of(leased.app, None), 1);
                    if permit.is_err() && !over_share.contains(&leased.app) {
                        over_share.push(leased.app);
                    }
                    let (sender, stop) = (sender.clone(), stop.clone());
                    requests.spawn(async move {
                        match permit {
                            Ok(_permit) => sender.send(&leased, &stop).await,
                            Err(_) => sender.release_lease(&leased).await,
                        }
                    });
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot look for webhooks that are due; trying again")
            }
        }
        let mut next_poll = Instant::now() + POLL_INTERVAL;
        loop {
            tokio::select! {
                // All requests that have ended make room, before others are leased.
                biased;
                () = stop.cancelled() => break,
                Some(sent) = next(&mut requests) => {
                    next_poll = next_poll.min(Instant::now() + pause_after(sent));
                }
                () = sleep_until(next_poll) => break,
            }
        }
    }
    while next(&mut requests).await.is_some() {}
}

fn pause_after(sent: Sent) -> Duration {
    match sent {
        Sent::Full => Duration::ZERO,
        Sent::Accepted => SHORT_INTERVAL,
        Sent::Nothing => POLL_INTERVAL,
    }
}

/// What the next request that ends has achieved. `None`: there is none.
async fn next(requests: &mut JoinSet<model::error::Result<Sent>>) -> Option<Sent> {
    let error = match requests.join_next().await? {
        Ok(Ok(sent)) => return Some(sent),
        Ok(Err(error)) => error.to_string(),
        Err(panic) => panic.to_string(),
    };
    tracing::warn!(
        error,
        "sending to a webhook was interrupted; it will be retried"
    );
    Some(Sent::Nothing)
}
