//! An operator inside the test process, in its own runtime, so that it can be killed at any moment.

use crate::control_plane::client_config;
use crate::interceptor::{Action, Interceptor, InterceptorLayer, Operation};
use crate::namespace::TestNamespace;
use kube::Client;
use kube::client::ClientBuilder;
use operator::controller::{self, StartupCheck};
use operator::run::API_SERVER_TIMEOUT;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tower::timeout::TimeoutLayer;

/// Request timeout of an operator with an `Interceptor`, which may leave requests unanswered.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// NetworkPolicies name it.
pub(crate) const OPERATOR_NAMESPACE: &str = "chat-operator";

/// A running operator. Dropping it kills the operator.
pub(crate) struct EmbeddedOperator {
    runtime: Option<Runtime>,
    watch: Arc<OnceLock<StartupCheck>>,
    layer: InterceptorLayer,
    last_write_executed: Arc<Notify>,
}

/// Lets an operator write up to this write, counted from 1. The API server executes it, but the
/// operator gets no response.
struct LastWrite {
    number: usize,
    executed: Arc<Notify>,
}

impl EmbeddedOperator {
    pub(crate) fn start(namespace: &TestNamespace) -> Self {
        Self::start_until_write(namespace, usize::MAX)
    }

    /// Starts an operator that is to be killed after this write, counted from 1.
    pub(crate) fn start_until_write(namespace: &TestNamespace, number: usize) -> Self {
        let executed = Arc::new(Notify::new());
        let last_write = LastWrite {
            number,
            executed: executed.clone(),
        };
        let layer = InterceptorLayer::new(Arc::new(last_write));
        let mut operator = Self::run(namespace, layer, API_SERVER_TIMEOUT);
        operator.last_write_executed = executed;
        operator
    }

    pub(crate) fn start_with_interceptor(
        namespace: &TestNamespace,
        interceptor: Arc<dyn Interceptor>,
    ) -> Self {
        Self::run(namespace, InterceptorLayer::new(interceptor), SHORT_TIMEOUT)
    }

    fn run(namespace: &TestNamespace, layer: InterceptorLayer, timeout: Duration) -> Self {
        let runtime = Runtime::new().unwrap();
        let watch = Arc::new(OnceLock::new());
        let (kubeconfig, namespace) = (namespace.kubeconfig.clone(), namespace.name.clone());
        let (client_layer, started_watch) = (layer.clone(), watch.clone());
        runtime.spawn(async move {
            // The client is created here, because its connections end with the runtime that opened
            // them.
            let config = client_config(&kubeconfig, "operator").await;
            let client: Client = ClientBuilder::try_from(config)
                .unwrap()
                .with_layer(&client_layer)
                .with_layer(&TimeoutLayer::new(timeout))
                .build();
            let stop = CancellationToken::new();
            let slots = Arc::default();
            let controller =
                controller::start(&client, OPERATOR_NAMESPACE, Some(&namespace), &slots, &stop);
            let (startup_check, running) = controller.unwrap();
            let _ = started_watch.set(startup_check);
            running.await;
        });
        Self {
            runtime: Some(runtime),
            watch,
            layer,
            last_write_executed: Arc::default(),
        }
    }

    /// Number of write requests so far.
    pub(crate) fn writes(&self) -> usize {
        self.layer.writes()
    }

    /// Number of requests so far, writes included.
    pub(crate) fn requests(&self) -> usize {
        self.layer.requests()
    }

    /// Why the operator is not ready yet; `None` if it is.
    pub(crate) fn not_ready_reason(&self) -> Option<String> {
        match self.watch.get() {
            Some(watch) => watch.waits_for(),
            None => Some("starting".to_owned()),
        }
    }

    /// Waits until the API server has executed the last write. It is never answered; the caller has
    /// to drop the `EmbeddedOperator`.
    pub(crate) async fn wait_for_last_write(&self) {
        self.last_write_executed.notified().await;
    }
}

impl Interceptor for LastWrite {
    fn action(&self, operation: Operation, _: &str) -> Action {
        match operation {
            Operation::Write(number) if number == self.number => Action::DropResponse,
            // A killed process writes nothing more.
            Operation::Write(number) if number > self.number => Action::DropRequest,
            _ => Action::Forward,
        }
    }

    fn response_dropped(&self) {
        self.executed.notify_one();
    }
}

impl Drop for EmbeddedOperator {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
