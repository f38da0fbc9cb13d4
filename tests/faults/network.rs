//! The network of a round: partitions, and the one address of the database. Both are rules of
//! nftables, in a network namespace that has only the loopback interface.
//!
//! A node is known by the group id of its process. Each packet marks its connection with a bit for
//! its sender, so a partition can drop the packets of all connections that have the bits of both
//! sides. Neither side gets an error.

use crate::schedule::Failure;
use std::process::Command;
use testkit::private_server::PrivateServer;
use testkit::proxy::host_and_port;
use testkit::servers::MYSQL;

/// As with a Service of Kubernetes, new connections to this port lead to the primary, and open ones
/// stay where they are.
const DATABASE_PORT: u16 = 3306;
/// The bit of all processes that are no nodes: the programs and the test.
const PROGRAMS: u32 = 1;

pub(crate) struct Network {
    /// The group ids of all nodes.
    groups: Vec<u32>,
}

impl Network {
    /// Brings the loopback interface up. Panics if there is another one, because the rules would
    /// then apply to the machine.
    pub(crate) fn start_loopback() {
        let interfaces = run("ip", &["-oneline", "address"]);
        assert_eq!(interfaces, "", "this is no new network: run `make faults`");
        run("ip", &["link", "set", "lo", "up"]);
    }

    pub(crate) fn of<'a>(nodes: impl Iterator<Item = &'a PrivateServer>) -> Self {
        let network = Self {
            groups: nodes.map(PrivateServer::group).collect(),
        };
        let (mut nodes, mut programs) = (String::new(), String::new());
        for group in &network.groups {
            let bit = network.bit(*group);
            nodes += &format!("meta skgid {group} ct mark set ct mark or {bit};");
            programs += &format!("meta skgid != {group} ");
        }
        nft(&format!(
            "table ip faults {{
                chain senders {{
                    type filter hook output priority 0;
                    {nodes} {programs} ct mark set ct mark or {PROGRAMS};
                }}
                chain partition {{ type filter hook input priority 0; }}
                chain database {{ type nat hook output priority -100; }}
            }}"
        ));
        // Otherwise some retransmitted packets belong to no connection, and escape the rules.
        let liberal = std::fs::write("/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal", "1");
        liberal.expect("the kernel tracks connections");
        network
    }

    /// The URL of this node of MySQL, with the one address of the database instead of its own.
    pub(crate) fn database_url(node: &PrivateServer) -> String {
        let url = node.address(MYSQL);
        url.replace(host_and_port(&url), &format!("127.0.0.1:{DATABASE_PORT}"))
    }

    /// Leads new connections to the database to this node. `None`: they are refused.
    pub(crate) fn route_database(&self, primary: Option<&PrivateServer>) {
        let rule = primary.map(|primary| {
            let port = port_of(primary, MYSQL);
            format!("add rule ip faults database tcp dport {DATABASE_PORT} redirect to :{port}")
        });
        let rule = rule.unwrap_or_default();
        nft(&format!("flush chain ip faults database; {rule}"));
    }

    /// Causes the failure of one node.
    pub(crate) fn fail(&self, node: &mut PrivateServer, failure: Failure) {
        let own = self.bit(node.group());
        let others = match failure {
            Failure::Killed => return node.kill(),
            Failure::Suspended => return node.pause(),
            Failure::CutOff => !own,
            Failure::CutFromPeers => !(own | PROGRAMS),
            Failure::CutFromPrograms => PROGRAMS,
        };
        nft(&format!(
            "add rule ip faults partition ct mark and {own} != 0 ct mark and {others} != 0 drop"
        ));
    }

    /// Ends the failure of a node.
    pub(crate) async fn heal(&self, node: &mut PrivateServer) {
        self.end_partition();
        if node.is_running() {
            node.resume();
        } else {
            node.start_again().await;
        }
    }

    pub(crate) fn end_partition(&self) {
        nft("flush chain ip faults partition");
    }

    fn bit(&self, group: u32) -> u32 {
        let index = self.groups.iter().position(|other| *other == group);
        2 << index.expect("the node is in the network")
    }
}

/// The number of connections that a node has accepted at the address `name`.
pub(crate) fn connections(node: &PrivateServer, name: &str) -> usize {
    let port = format!(":{}", port_of(node, name));
    let sockets = run("ss", &["-Htn", "state", "established", "sport", "=", &port]);
    sockets.lines().count()
}

fn port_of(node: &PrivateServer, name: &str) -> u16 {
    let url = reqwest::Url::parse(&node.address(name)).ok();
    url.and_then(|url| url.port())
        .expect("an address has a port")
}

fn nft(rules: &str) {
    run("nft", &[rules]);
}

fn run(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let output = output.unwrap_or_else(|error| panic!("cannot run {program}: {error}"));
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
