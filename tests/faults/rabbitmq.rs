//! The faults of a node of RabbitMQ. The other two elect new leaders by themselves.

use crate::network::connections;
use crate::note;
use crate::round::Effects;
use crate::schedule::Failure;
use crate::system::System;
use rand::RngExt;
use rand::rngs::SmallRng;
use std::time::Duration;
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::servers::RABBITMQ;
use tokio::time::sleep;

/// The queues that a message to a new chat needs.
const QUEUES: [&str; 3] = ["chat.chats", "chat.messages.0", "chat.messages.1"];
const ELECTION_TIMEOUT: Duration = Duration::from_secs(120);
/// How long an old leader runs beside the new one before it is restarted.
const TIME_TO_INTERFERE: Duration = Duration::from_secs(3);

pub(crate) async fn fail(system: &mut System, failure: Failure, rng: &mut SmallRng) -> Effects {
    let victim = choose_victim(system, failure, rng).await;
    note(&format!("rabbitmq-{victim} is {failure:?}"));
    let nodes = &mut system.rabbitmq.nodes;
    system.network.fail(&mut nodes[victim], failure);
    if failure != Failure::CutFromPrograms {
        let leaders = async || QUEUES.map(|queue| leader(nodes, queue));
        eventually(ELECTION_TIMEOUT, leaders, |leaders| {
            !leaders.contains(&victim)
        })
        .await;
        note("other nodes lead the queues");
    }
    let effects = Effects::of(system.probe.time_to_recover().await);
    system.network.heal(&mut nodes[victim]).await;
    // A node that returns before it has paused itself stays in a partition of its own:
    // https://www.rabbitmq.com/docs/partitions#suspend
    if ![Failure::Killed, Failure::CutFromPrograms].contains(&failure) {
        sleep(TIME_TO_INTERFERE).await;
        system.rabbitmq.nodes[victim].kill();
    }
    system.rabbitmq.start_killed_nodes().await;
    effects
}

/// The leader of a queue or of the journal. For a partition from the programs, the node that they
/// use most.
async fn choose_victim(system: &System, failure: Failure, rng: &mut SmallRng) -> usize {
    let nodes = &system.rabbitmq.nodes;
    if failure == Failure::CutFromPrograms {
        let most_used = (0..nodes.len()).max_by_key(|node| connections(&nodes[*node], RABBITMQ));
        return most_used.expect("there are nodes");
    }
    let (_, vhost) = system.cluster.settings();
    match rng.random_range(0..4) {
        0 if system.has_journal => system.rabbitmq.leader(vhost, "chat.journal").await,
        1 => leader(nodes, "chat.chats"),
        _ => leader(nodes, "chat.messages.0"),
    }
}

/// The node that has won the latest election of a quorum queue. The logs say it at once, while the
/// management API is seconds late, which would make recoveries look shorter.
fn leader(nodes: &[PrivateServer], queue: &str) -> usize {
    let latest_term = |node: &usize| {
        let log = std::fs::read(nodes[*node].dir().join("log")).expect("a node has a log");
        latest_won_term(&String::from_utf8_lossy(&log), queue)
    };
    let terms = (0..nodes.len()).filter_map(|node| Some((latest_term(&node)?, node)));
    let (_, leader) = terms.max().expect("a node has logged that it leads");
    leader
}

fn latest_won_term(log: &str, queue: &str) -> Option<u64> {
    let queue = format!("queue '{queue}' in vhost");
    log.rmatch_indices("candidate -> leader in term: ")
        .find_map(|(at, words)| {
            let line = log[..at].rsplit('\n').next()?;
            let term = log[at + words.len()..].split_whitespace().next()?;
            term.parse().ok().filter(|_| line.contains(&queue))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_tells_the_latest_election_that_a_node_has_won_for_a_queue() {
        let log = "\
            [notice] queue 'a' in vhost '/': candidate -> leader in term: 1 machine version: 5
            [notice] queue 'a' in vhost '/': candidate -> leader in term: 3 machine version: 5
            [notice] queue 'a' in vhost '/': leader -> follower in term: 4 machine version: 5
            [notice] queue 'b' in vhost '/': candidate -> leader in term: 7 machine version: 5";
        let terms = ["a", "b", "c"].map(|queue| latest_won_term(log, queue));
        assert_eq!(terms, [Some(3), Some(7), None]);
    }
}
