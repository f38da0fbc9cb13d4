//! A cluster on the shared servers with one process of each kind, which can be controlled and
//! measured.

use super::broker::Broker;
use crate::application::ADMIN_KEY;
use crate::connection::{Connection, get};
use crate::machine;
use crate::server::Metrics;
use anyhow::{Context, Result};
use model::Partitions;
use std::net::SocketAddr;
use testkit::cluster::{Cluster, Role, Size};

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
/// Settings that require keys and enable rate limits. The limits are too high to be reached.
pub(crate) const KEYS_AND_RATE_LIMITS: [(&str, &str); 3] = [
    ("CHAT_AUTH_MODE", "keys"),
    ("CHAT_ADMIN_KEY", ADMIN_KEY),
    ("CHAT_RATE_LIMIT", "key=100000/s"),
];

/// Dropping it kills its processes and removes its data from the servers.
pub(crate) struct System {
    pub(crate) cluster: Cluster,
}

impl System {
    /// `api_settings` are additional settings of `chat-api`. Returns once every process is ready.
    pub(crate) async fn start(api_settings: &[(&str, &str)]) -> Result<Self> {
        Self::start_with(&[], api_settings).await
    }

    /// `settings` are additional settings of all programs.
    pub(crate) async fn start_with(
        settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Result<Self> {
        Self::start_sized(ONE_OF_EACH, settings, api_settings).await
    }

    pub(crate) async fn start_sized(
        size: Size,
        settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Result<Self> {
        // Tests have fewer than the default.
        let partitions = Partitions::DEFAULT.count().to_string();
        let settings = [&[("CHAT_PARTITIONS", &*partitions)], settings].concat();
        let cluster = Cluster::start_replacing(|_| {}, size, &settings, api_settings).await;
        let cluster = cluster.context("no servers are running: run `make bench-stack`")?;
        Ok(Self { cluster })
    }

    pub(crate) fn api(&self) -> Result<SocketAddr> {
        Ok(self.cluster.addresses().api_host().parse()?)
    }

    /// A setting that all programs of the cluster share.
    pub(crate) fn setting(&self, name: &str) -> Result<&str> {
        let (settings, _) = self.cluster.settings();
        let found = settings.iter().rev().find(|(known, _)| known == name);
        let (_, value) = found.with_context(|| format!("{name} is not set"))?;
        Ok(value)
    }

    pub(crate) async fn broker(&self) -> Result<Broker> {
        Broker::connect(self.setting("CHAT_RABBITMQ_URL")?).await
    }

    fn member(&self, role: Role) -> Result<usize> {
        let members = self.cluster.members(&[role]);
        members
            .first()
            .copied()
            .context("the cluster has a process of each role")
    }

    /// Stops everything except the API, so that it does not influence the measurement.
    pub(crate) async fn stop_workers(&mut self) -> Result<()> {
        for role in [Role::Upkeep, Role::Chats, Role::Messages, Role::Indexing] {
            self.stop(role).await?;
        }
        Ok(())
    }

    pub(crate) async fn stop(&mut self, role: Role) -> Result<()> {
        let members = self.cluster.members(&[role]);
        self.cluster.stop_members(&members).await;
        Ok(())
    }

    /// Starts a stopped process; returns once it is ready.
    pub(crate) async fn start_again(&mut self, role: Role) -> Result<()> {
        let member = self.member(role)?;
        self.cluster.start_again(&[member]).await;
        Ok(())
    }

    pub(crate) async fn restart(&mut self, role: Role) -> Result<()> {
        self.stop(role).await?;
        self.start_again(role).await
    }

    /// Restarts the API with this setting.
    pub(crate) async fn set_api(&mut self, name: &str, value: &str) -> Result<()> {
        let member = self.member(Role::Api)?;
        self.cluster.set(member, name, value);
        self.restart(Role::Api).await
    }

    /// Seconds of processor time the process of this role has used.
    pub(crate) fn cpu_seconds(&self, role: Role) -> Result<f64> {
        machine::cpu_seconds(self.cluster.process_id(self.member(role)?))
    }

    pub(crate) fn memory(&self, role: Role) -> Result<machine::Memory> {
        machine::memory(self.cluster.process_id(self.member(role)?))
    }

    pub(crate) async fn metrics(&self, role: Role) -> Result<Metrics> {
        let member = self.member(role)?;
        let all_admins = self.cluster.addresses().admins;
        let others = self.cluster.addresses_without(member).admins;
        let admin = all_admins.iter().find(|admin| !others.contains(admin));
        let admin = admin.context("the process is not running")?;
        let address = admin.trim_start_matches("http://").parse()?;
        let mut connection = Connection::open(address).await?;
        Metrics::parse(connection.request(&get("/metrics"), 200).await?)
    }
}
