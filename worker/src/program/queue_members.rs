//! Reports queues that would not survive the loss of a node. A queue that was declared while
//! RabbitMQ's cluster was forming keeps its one member, and RabbitMQ does not warn of that.

use adapters::rabbitmq::RabbitQueue;
use std::time::Duration;
use telemetry::metrics;

const INTERVAL: Duration = Duration::from_secs(15);

/// Updates `chat_queue_missing_members` for ever. While RabbitMQ does not answer, it keeps its
/// values.
pub(crate) async fn report(queue: RabbitQueue) {
    let mut reported = None;
    loop {
        let problem = match queue.missing_members().await {
            Ok(mut queues) => {
                metrics::queue_missing_members(&queues);
                queues.retain(|_, missing| *missing > 0);
                let names: Vec<_> = queues.into_keys().collect();
                (!names.is_empty()).then(|| {
                    format!(
                        "{} have too few members to survive the loss of a node; add them with `rabbitmq-queues grow` and `rabbitmq-streams add_replica`",
                        names.join(", ")
                    )
                })
            }
            Err(error) => Some(format!("their members are unknown: {error}")),
        };
        // Each problem is logged once.
        if let Some(problem) = problem.as_ref().filter(|_| problem != reported) {
            tracing::warn!(problem, "the queues may not be replicated");
        }
        reported = problem;
        tokio::time::sleep(INTERVAL).await;
    }
}
