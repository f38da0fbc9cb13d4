//! Checks that every primary can assign numbers.

use super::connection::Connection;
use super::script::Script;
use super::tags::Tag;
use super::{PART, RedisServer};
use futures::future::try_join_all;
use model::error::{Error, Result};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::sync::atomic::Ordering;

const EVICTS: &str =
    "it evicts keys when its memory is full; set its maxmemory-policy to noeviction";
const NO_RUN_ID: &str = "scripts cannot read its run_id with INFO; allow this account to run INFO, or set \
                         CHAT_NUMBERING=mysql";

static CHECK: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("readiness/check.lua")));
static FENCING_TOKEN: LazyLock<Script> = LazyLock::new(|| Script::fenced("return fencing_token"));

impl RedisServer {
    /// `Ok` if every primary can assign numbers: it responds, is no replica, does not evict keys
    /// when its memory is full, and allows scripts to read its `run_id`.
    pub async fn ready(&self) -> Result<()> {
        self.key_prefix()?;
        // A probe gives up before a call times out, and only that makes it leave a node that hangs.
        let check = tokio::spawn(self.clone().check_primaries());
        check.await.map_err(Error::internal)?
    }

    async fn check_primaries(self) -> Result<()> {
        let topology = self.primaries.topology().await?;
        let mut keys_by_primary = BTreeMap::new();
        for tag in Tag::all() {
            let key = format!("ready:{tag}");
            let primary = topology.primary_of(&key);
            let (_, keys) = keys_by_primary
                .entry(&primary.address)
                .or_insert((primary, Vec::new()));
            // A batch has keys of several tags only if there are no shards.
            if keys.is_empty() || self.primaries.is_unsharded() {
                keys.push(key);
            }
        }
        let mut checks = Vec::new();
        for (primary, keys) in keys_by_primary.values() {
            checks.push(self.check_primary(primary, keys));
        }
        try_join_all(checks).await?;
        let primary = topology.primary_of("");
        if !self.permissions_checked.swap(true, Ordering::Relaxed) && may_flush(primary).await {
            tracing::warn!(
                server = %primary,
                "this account may run FLUSHALL, which would leave gaps in the numbers; revoke this permission"
            );
        }
        Ok(())
    }

    async fn check_primary(&self, primary: &Connection, keys: &[String]) -> Result<()> {
        let check = keys.iter().fold(CHECK.call(), |call, key| call.key(key));
        let problem = match check.run::<String>(self).await?.as_str() {
            "evicts" => EVICTS,
            "no-run-id" => NO_RUN_ID,
            _ => {
                let fenced = FENCING_TOKEN.call().key(&keys[0]);
                return fenced.run::<String>(self).await.map(drop);
            }
        };
        Err(Error::unavailable(PART, format!("{primary}: {problem}")))
    }
}

/// Whether this account may run FLUSHALL; `false` if that is unknown.
async fn may_flush(primary: &Connection) -> bool {
    let mut whoami = ::redis::cmd("ACL");
    let Ok(account) = primary.read::<String>(whoami.arg("WHOAMI")).await else {
        return false;
    };
    let mut dry_run = ::redis::cmd("ACL");
    dry_run.arg("DRYRUN").arg(account).arg("FLUSHALL");
    let result = primary.read::<String>(&dry_run).await;
    result.is_ok_and(|result| result == "OK")
}
