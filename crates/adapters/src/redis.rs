//! `Numbers`, `Limiter` and a cache of applications on Redis or Valkey.
//!
//! Redis holds only disposable data. If it is deleted or replaced by an older copy, some numbers
//! become gaps and the store is read more often, but no number is assigned twice. The data is
//! accessed by scripts, and each runs on one node: a single server, the primary that Sentinels
//! name, or the primary of a shard in cluster mode.

mod applications;
mod connection;
mod discovery;
mod errors;
mod limiter;
mod numbers;
mod primaries;
mod readiness;
mod routing;
mod script;
mod sentinels;
mod tags;
mod topology;
mod url;

pub use applications::CachedApplications;
pub use limiter::RedisLimiter;
pub use numbers::RedisNumbers;

use crate::identity::Identity;
use connection::Request;
use futures::future::try_join_all;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use model::{InvalidValue, Scope};
use primaries::Primaries;
use routing::Repeat;
use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tags::Tag;
use url::RedisUrl;

/// The name of this server in errors and readiness reports.
const PART: &str = "redis";
const KEYS_PER_SCAN: u32 = 1_000;

/// Redis with all its nodes, and the prefix of this program's keys. Clones share the connections.
#[derive(Clone)]
pub struct RedisServer {
    primaries: Arc<Primaries>,
    prefix: Arc<str>,
    identity: Option<Identity>,
    permissions_checked: Arc<AtomicBool>,
}

impl RedisServer {
    /// Connects on first use, and reconnects after a loss. All keys start with `prefix` and a
    /// colon. `Invalid` for an unusable address, for one without TLS unless `trust.plaintext`
    /// allows it, and for a prefix that is empty or contains spaces, braces or wildcards.
    pub fn open(endpoint: &Endpoint, prefix: &str) -> Result<Self> {
        let valid = !prefix.is_empty()
            && prefix
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && !br"{}*?[\".contains(&byte));
        if !valid {
            return Err(Error::invalid(
                "prefix of the keys in Redis",
                InvalidValue::new(
                    "it is empty or contains spaces, braces or wildcards",
                    "use letters and digits",
                ),
            ));
        }
        let url = RedisUrl::parse(endpoint);
        let url = url.map_err(|problem| Error::invalid("CHAT_REDIS_URL", problem))?;
        Ok(Self {
            primaries: Primaries::new(url),
            prefix: prefix.into(),
            identity: None,
            permissions_checked: Arc::default(),
        })
    }

    /// Adds the id of the system to the prefix. Nothing is sent until the id is known.
    #[must_use]
    pub fn of_system(self, identity: Identity) -> Self {
        let identity = Some(identity);
        Self { identity, ..self }
    }

    /// Deletes all keys with the prefix, on all primaries. Keys that are written or moved meanwhile
    /// may remain.
    pub async fn delete_keys(&self) -> Result<()> {
        let prefix = self.key_prefix()?;
        self.primaries.discover().await;
        let topology = self.primaries.topology().await?;
        for primary in topology.primaries() {
            let mut cursor = 0_u64;
            loop {
                let mut scan = ::redis::cmd("SCAN");
                scan.arg(cursor).arg("COUNT").arg(KEYS_PER_SCAN);
                scan.arg("MATCH").arg(format!("{prefix}*"));
                let page = primary.read(&scan).await;
                let failed = |error| Error::unavailable(PART, errors::describe(primary, &error));
                let (next, keys): (u64, Vec<String>) = page.map_err(failed)?;
                let keys = keys.iter().filter_map(|key| key.strip_prefix(&prefix));
                let deletions: Vec<_> = keys.map(|key| self.delete(key)).collect();
                try_join_all(deletions).await?;
                if next == 0 {
                    break;
                }
                cursor = next;
            }
        }
        Ok(())
    }

    async fn delete(&self, key: &str) -> Result<()> {
        let mut command = ::redis::cmd("DEL");
        let request = Request::new(command.arg(self.key_prefix()? + key));
        routing::send(&self.primaries, key, request, Repeat::Once).await
    }

    /// What all keys start with, including the last colon. The functions that name keys leave it
    /// out.
    fn key_prefix(&self) -> Result<String> {
        Ok(match &self.identity {
            Some(identity) => format!("{}:{}:", self.prefix, identity.get()?),
            None => format!("{}:", self.prefix),
        })
    }

    /// The key of the current number block of `scope`. The same record also contains whether the
    /// chat exists.
    fn sequence_key(&self, scope: Scope) -> String {
        format!("seq:{}:{}", Tag::of_scope(scope), parent(scope))
    }

    /// All claims of an application share a key, so that they can be counted.
    fn claims_key(&self, scope: Scope) -> String {
        format!("claims:{}:{}", Tag::of_scope(scope), scope.app().get())
    }

    /// The buckets of one `key` have the same tag.
    fn bucket_key(&self, key: &str, name: &str) -> String {
        format!("limit:{}:{key}:{name}", Tag::of_name(key))
    }

    /// `name` identifies an application. It is not the token, which can be a secret.
    fn application_key(&self, name: &str) -> String {
        format!("application:{}:{name}", Tag::of_name(name))
    }
}

/// The application or the chat of a scope.
fn parent(scope: Scope) -> impl Display {
    fmt::from_fn(move |f| match scope {
        Scope::Chats(app) => write!(f, "{}", app.get()),
        Scope::Messages(chat) | Scope::Revs(chat) => {
            write!(f, "{}:{}", chat.app.get(), chat.number)
        }
    })
}
