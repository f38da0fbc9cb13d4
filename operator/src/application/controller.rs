//! Decides when ChatApplications are reconciled: after a change, and every ten seconds.
//!
//! Most of what an application depends on cannot be watched: the operator may read Secrets only by
//! name, and the API does not report a revoked key. So each reconcile checks all of it, including
//! the ChatSystem, and writes only what differs.

use super::Context;
use crate::crd::ChatApplication;
use crate::metrics;
use crate::observe::Guarded;
use crate::status::StatusWriter;
use crate::watch::{DEBOUNCE, MAX_CONCURRENT, report_unreadable, watch};
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt};
use kube::core::DeserializeGuard;
use kube::runtime::controller::{Action, Config, applier};
use kube::runtime::reflector::{Store, store};
use kube::{Client, ResourceExt};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The time between two reconciles if nothing changes, and after a failure.
const PERIOD: Duration = Duration::from_secs(10);
/// How many applications that are ready are reconciled in one `PERIOD`. More take longer, which
/// limits the load on the API server.
const READY_PER_PERIOD: u32 = 100;
/// The time until the next attempt if an object has changed since it was read.
const CONFLICT_DELAY: Duration = Duration::from_secs(1);

/// A ChatApplication, or the error if the stored resource cannot be parsed.
pub(super) type GuardedApplication = DeserializeGuard<ChatApplication>;

/// Runs a controller for the applications of one namespace, or of all if `namespace` is `None`.
/// After `stop` is cancelled, the future waits for the running reconciles and ends.
pub fn start(
    client: &Client,
    http: reqwest::Client,
    namespace: Option<&str>,
    systems: Store<Guarded>,
    stop: &CancellationToken,
) -> BoxFuture<'static, ()> {
    let (applications, writer) = store();
    let changes = watch::<GuardedApplication>(client, namespace, writer)
        .map(Ok::<_, Infallible>)
        .take_until(stop.clone().cancelled_owned());
    let context = Arc::new(Context {
        client: client.clone(),
        http,
        systems,
        applications: applications.clone(),
        status_writer: StatusWriter::new(client.clone()),
    });
    let config = Config::default()
        .debounce(DEBOUNCE)
        .concurrency(MAX_CONCURRENT);
    let reconciler = |application: Arc<GuardedApplication>, context: Arc<Context>| {
        async move { Ok::<_, Infallible>(reconcile(&context, &application).await) }.boxed()
    };
    let retry = |_: Arc<GuardedApplication>, never: &Infallible, _: Arc<Context>| -> Action {
        match *never {}
    };
    let reconciles = applier(reconciler, retry, context, applications, changes, config);
    reconciles.for_each(|_| ready(())).boxed()
}

/// Reconciles an application, and returns when to do it again.
async fn reconcile(context: &Context, application: &GuardedApplication) -> Action {
    // Until the ChatSystems have been read, existing ones would seem to be missing.
    if context.systems.wait_until_ready().now_or_never().is_none() {
        return Action::requeue(DEBOUNCE);
    }
    let application = match &application.0 {
        Ok(application) => application,
        Err(invalid) => {
            report_unreadable(&context.status_writer, application, invalid).await;
            return Action::await_change();
        }
    };
    match context.reconcile(application).await {
        Ok(true) => Action::requeue(resync_delay(context.applications.len())),
        Ok(false) => Action::requeue(PERIOD),
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {
            Action::requeue(CONFLICT_DELAY)
        }
        Err(error) => {
            metrics::count_error(&error);
            let namespace = application.namespace().unwrap_or_default();
            let name = application.name_any();
            tracing::warn!(namespace, name, %error, "cannot reconcile the ChatApplication; trying again");
            Action::requeue(PERIOD)
        }
    }
}

/// The time until an application that is ready is reconciled again, if there are this many.
fn resync_delay(applications: usize) -> Duration {
    let applications = u32::try_from(applications).unwrap_or(u32::MAX);
    PERIOD.max(PERIOD / READY_PER_PERIOD * applications)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_ten_ready_applications_are_reconciled_per_second() {
        let seconds = [1, 100, 1_000].map(|count| resync_delay(count).as_secs());
        assert_eq!(seconds, [10, 10, 100]);
    }
}
