//! Asks Sentinels for the address of the primary.
//!
//! The driver's client for Sentinel is not used: it asks them one after the other, and believes the
//! first one, even if that is cut off together with an old primary.

use super::connection::Connection;
use super::errors::{describe, is_login_refused, summarize};
use super::url::{Address, RedisUrl, SentinelSettings};
use ::redis::{ErrorKind, RedisError, RedisResult, ServerErrorKind};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::collections::{BTreeSet, HashMap};

pub(super) struct Sentinels {
    master: String,
    all: Vec<Sentinel>,
}

struct Sentinel {
    connection: Connection,
    /// Logs in like to the primary. Used if the Sentinel wants a password, and the URL has no other
    /// one.
    fallback: Connection,
}

/// The epoch of a configuration, which rises with each failover, and its primary.
type Configuration = (u64, Address);

impl Sentinels {
    pub(super) fn new(url: &RedisUrl, settings: &SentinelSettings) -> Self {
        let account = url.login.redis_settings().clone().set_db(0);
        let fallback = url.login.clone().set_redis_settings(account);
        let sentinel = |host: &Address| Sentinel {
            connection: Connection::new(&settings.login, host.clone()),
            fallback: Connection::new(&fallback, host.clone()),
        };
        Self {
            master: settings.master.clone(),
            all: url.hosts.iter().map(sentinel).collect(),
        }
    }

    /// The primary of the newest configuration among a majority, or among all that answer.
    pub(super) async fn primary(&self) -> Result<Address, String> {
        let mut answers = FuturesUnordered::new();
        for sentinel in &self.all {
            answers.push(sentinel.configuration(&self.master));
        }
        let (mut configurations, mut errors) = (Vec::new(), BTreeSet::new());
        while configurations.len() <= self.all.len() / 2
            && let Some(answer) = answers.next().await
        {
            match answer {
                Ok(configuration) => configurations.push(configuration),
                Err(error) => errors.extend([error]),
            }
        }
        let newest = configurations.into_iter().max();
        newest
            .map(|(_, primary)| primary)
            .ok_or_else(|| summarize(errors))
    }
}

impl Sentinel {
    async fn configuration(&self, master: &str) -> Result<Configuration, String> {
        let answer = match ask(&self.connection, master).await {
            Err(error) if error.code() == Some("NOAUTH") => ask(&self.fallback, master).await,
            answer => answer,
        };
        answer.map_err(|error| self.describe(&error))
    }

    fn describe(&self, error: &RedisError) -> String {
        let advice = if is_login_refused(error) {
            "check sentinel_username and sentinel_password in CHAT_REDIS_URL"
        } else if error.kind() == ErrorKind::Server(ServerErrorKind::ResponseError) {
            "check that this is a Sentinel, and that it monitors the sentinel_master of CHAT_REDIS_URL"
        } else {
            return describe(&self.connection, error);
        };
        format!("{}: {error}; {advice}", self.connection)
    }
}

async fn ask(sentinel: &Connection, master: &str) -> RedisResult<Configuration> {
    let question = |name| ::redis::cmd("SENTINEL").arg(name).arg(master).clone();
    let fields: HashMap<String, String> = sentinel.read(&question("MASTER")).await?;
    let epoch = fields
        .get("config-epoch")
        .and_then(|epoch| epoch.parse().ok());
    // During a failover, the fields have the new epoch and still the old address.
    let primary = sentinel.read(&question("GET-MASTER-ADDR-BY-NAME")).await?;
    Ok((epoch.unwrap_or(0), primary))
}
