//! An idle operator writes nothing, and never lists or watches Secrets.

use crate::fixtures::with_a_running_system;
use crate::namespace::Request;
use std::time::Duration;

/// Timeout for the two complete reconciles that the test waits for. They are at most a minute
/// apart.
const TIMEOUT: Duration = Duration::from_secs(230);

#[test]
fn an_idle_operator_writes_nothing() {
    with_a_running_system(async |namespace, _| {
        // The management API does not exist. The operator writes this to the status after its first
        // queries.
        namespace
            .wait_for_reason("QueueMetricsAvailable", "ManagementUnreachable")
            .await;
        // Every complete reconcile reads this Secret.
        let is_reconcile =
            |request: &&Request| request.resource == "secrets" && request.name == "acme-mysql";
        let reconciles = || namespace.requests().iter().filter(is_reconcile).count();
        let wait_for_reconciles = async |count: usize| {
            while reconciles() < count {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        let two_reconciles = async {
            // When the first one begins, all effects of the last change have ended.
            wait_for_reconciles(reconciles() + 1).await;
            let before = namespace.requests().len();
            wait_for_reconciles(reconciles() + 1).await;
            before
        };
        let before = tokio::time::timeout(TIMEOUT, two_reconciles).await.unwrap();
        let requests = namespace.requests();
        let writes: Vec<_> = requests[before..]
            .iter()
            .filter(|request| request.is_write())
            .collect();
        assert!(writes.is_empty(), "{writes:?}");
        let mut for_secrets = requests
            .iter()
            .filter(|request| request.resource == "secrets");
        assert!(for_secrets.all(|request| matches!(request.verb.as_str(), "get" | "create")));
    });
}
