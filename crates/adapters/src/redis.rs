//! `Numbers`, `Limiter` and a cache of applications on Redis or Valkey.
//!
//! Redis holds only disposable data. If it is deleted or replaced by an older copy, some numbers
//! become gaps and the store is read more often, but no number is assigned twice. The data is
//! accessed by scripts, and all keys of a script share a hash tag, so that a script runs on one
//! node.

mod applications;
mod connection;
mod limiter;
mod numbers;
mod script;

pub use applications::CachedApplications;
pub use limiter::RedisLimiter;
pub use numbers::RedisNumbers;

use crate::identity::Identity;
use connection::Connection;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use model::{InvalidValue, Scope, Uid};
use script::Script;
use std::fmt::{self, Display};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

/// A Redis server, and the prefix of the keys that this program uses. Clones share the connection.
#[derive(Clone)]
pub struct RedisServer {
    connection: Arc<Connection>,
    prefix: Arc<str>,
    identity: Option<Identity>,
    permissions_checked: Arc<AtomicBool>,
}

impl RedisServer {
    /// Connects on first use, and reconnects after a loss. All keys start with `prefix` and a
    /// colon. `Invalid` for an unusable address, for one without TLS unless `trust.plaintext`
    /// allows it, and for a prefix that is empty or contains braces or spaces.
    pub fn open(endpoint: &Endpoint, prefix: &str) -> Result<Self> {
        let valid = !prefix.is_empty()
            && prefix
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && !b"{}".contains(&byte));
        if !valid {
            return Err(Error::invalid(
                "prefix of the keys in Redis",
                InvalidValue::new(
                    "it is empty or contains spaces or braces",
                    "use letters and digits",
                ),
            ));
        }
        Ok(Self {
            connection: Arc::new(Connection::new(endpoint)?),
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

    /// What all keys start with, including the last colon. The functions that name keys leave it
    /// out.
    fn key_prefix(&self) -> Result<String> {
        Ok(match &self.identity {
            Some(identity) => format!("{}:{}:", self.prefix, identity.get()?),
            None => format!("{}:", self.prefix),
        })
    }

    /// `Ok` if this server can assign numbers: it responds, does not evict keys when its memory is
    /// full, and allows scripts to read its `run_id`.
    pub async fn ready(&self) -> Result<()> {
        const EVICTS: &str =
            "it evicts keys when its memory is full; set its maxmemory-policy to noeviction";
        const NO_RUN_ID: &str = "scripts cannot read its run_id with INFO; allow this account to run INFO, or set \
                                 CHAT_NUMBERING=mysql";
        self.key_prefix()?;
        let mut info = ::redis::cmd("INFO");
        let memory: String = self.connection.read(info.arg("memory")).await?;
        let policy = memory
            .lines()
            .find_map(|line| line.strip_prefix("maxmemory_policy:"));
        if policy.is_some_and(|policy| policy.trim() != "noeviction") {
            return Err(self.unavailable(EVICTS));
        }
        if let Err(error) = FENCING_TOKEN.call().run::<String>(self).await {
            return Err(self.unavailable(&format!("{NO_RUN_ID} ({error})")));
        }
        if !self.permissions_checked.swap(true, Ordering::Relaxed) && self.may_flush().await {
            tracing::warn!(
                server = self.connection.address(),
                "this account may run FLUSHALL, which would leave gaps in the numbers; revoke this permission"
            );
        }
        Ok(())
    }

    /// Whether this account may run FLUSHALL; `false` if that is unknown.
    async fn may_flush(&self) -> bool {
        let mut whoami = ::redis::cmd("ACL");
        let Ok(account) = self.connection.read::<String>(whoami.arg("WHOAMI")).await else {
            return false;
        };
        let mut dry_run = ::redis::cmd("ACL");
        dry_run.arg("DRYRUN").arg(account).arg("FLUSHALL");
        let result = self.connection.read::<String>(&dry_run).await;
        result.is_ok_and(|result| result == "OK")
    }

    fn unavailable(&self, why: &str) -> Error {
        Error::unavailable(PART, format!("{}: {why}", self.connection.address()))
    }

    /// The key of the current number block of `scope`. The same record also contains whether the
    /// chat exists.
    fn sequence_key(&self, scope: Scope) -> String {
        format!("seq:{{{}}}", tag(scope))
    }

    fn claim_key(&self, scope: Scope, uid: Uid) -> String {
        format!("claim:{{{}}}:{uid}", tag(scope))
    }

    /// The buckets of one `key` are in one slot of a cluster.
    fn bucket_key(&self, key: &str, name: &str) -> String {
        format!("limit:{{{key}}}:{name}")
    }

    /// `name` identifies an application. It is not the token, which can be a secret.
    fn application_key(&self, name: &str) -> String {
        format!("application:{name}")
    }
}

/// The name of this server in errors and readiness reports.
const PART: &str = "redis";

static FENCING_TOKEN: LazyLock<Script> = LazyLock::new(|| Script::fenced("return fencing_token"));

/// The hash tag that all keys of one script share, so that they are on one node of a Redis cluster.
fn tag(scope: Scope) -> impl Display {
    fmt::from_fn(move |f| match scope {
        Scope::Chats(app) => write!(f, "{}", app.get()),
        Scope::Messages(chat) | Scope::Revs(chat) => {
            write!(f, "{}:{}", chat.app.get(), chat.number)
        }
    })
}
