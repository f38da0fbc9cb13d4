//! One cluster's part of the shared servers: a database, a virtual host, a key prefix and search
//! indices. It is removed when the `Namespace` is dropped.
//!
//! Names contain the PID of the test, so that the next test can find and remove the namespaces of a
//! killed one.

use super::servers::{self, Database, Servers};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::OnceCell;

/// Provides the settings of `chat-api` and `chat-worker`, and gives tests direct access to the
/// servers.
pub(super) struct Namespace {
    servers: Servers,
    /// Also the prefix of keys and indices.
    name: String,
    /// The servers that other tests use, too, so that the namespace must be removed from them.
    shared: Option<Servers>,
}

impl Namespace {
    /// `None`, with a printed notice, if there are no servers and none are required.
    pub(super) async fn new(database: Database) -> Option<Self> {
        static CLEANED: OnceCell<()> = OnceCell::const_new();
        static CREATED: AtomicU32 = AtomicU32::new(0);
        let servers = Servers::of_this_run(database)?;
        CLEANED.get_or_init(|| remove_orphans(&servers)).await;
        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let name = format!("e2e-{}-{number}", std::process::id());
        // From here on `Drop` removes the namespace, even if creating it fails halfway.
        Some(Self::create(servers, name, true).await)
    }

    /// A namespace on servers that end with the test, so it does not have to be removed.
    pub(super) async fn on(servers: Servers) -> Self {
        Self::create(servers, "e2e".to_owned(), false).await
    }

    async fn create(servers: Servers, name: String, is_shared: bool) -> Self {
        let namespace = Self {
            shared: is_shared.then(|| servers.clone()),
            servers,
            name,
        };
        let created = namespace.servers.create(&namespace.name).await;
        created.unwrap_or_else(|error| panic!("cannot create {}: {error:#}", namespace.name));
        namespace
    }

    /// Moves the namespace from some of the shared servers to ones that end with the test.
    pub(super) async fn replace_servers(&mut self, replace: impl FnOnce(&mut Servers)) {
        let before = self.servers.clone();
        replace(&mut self.servers);
        let created = async {
            if self.servers.database != before.database {
                self.servers.create_database(&self.name).await?;
            }
            self.servers.create_vhost(&self.name).await
        };
        let created = created.await;
        created.unwrap_or_else(|error| panic!("cannot create {}: {error:#}", self.name));
    }

    /// The settings that every program of the cluster needs.
    pub(super) fn settings(&self) -> Vec<(&'static str, String)> {
        let Servers {
            database: _,
            redis,
            rabbitmq,
            management,
            elasticsearch,
            s3,
        } = &self.servers;
        let name = &self.name;
        let mut settings = vec![
            ("CHAT_MYSQL_URL", self.servers.database_url(name)),
            ("CHAT_REDIS_URL", redis.clone()),
            ("CHAT_RABBITMQ_URL", servers::with_path(rabbitmq, name)),
            ("CHAT_RABBITMQ_MANAGEMENT_URL", management.clone()),
            ("CHAT_ELASTICSEARCH_URL", elasticsearch.clone()),
            // Each has two queues, which take a while to declare.
            ("CHAT_PARTITIONS", "2".to_owned()),
            ("CHAT_KEY_PREFIX", name.clone()),
            (
                "CHAT_TLS_INSECURE",
                "mysql,rabbitmq,redis,elasticsearch,s3".to_owned(),
            ),
        ];
        settings.extend(s3.clone().map(|url| ("CHAT_S3_URL", url)));
        settings
    }

    pub(super) fn vhost(&self) -> &str {
        &self.name
    }

    pub(super) fn management(&self) -> String {
        self.servers.management_api()
    }

    /// Ends the grace period of all numbers that still wait for an explanation. Returns the number
    /// of scopes with such numbers.
    pub(super) async fn end_grace(&self) -> u64 {
        let ended = self.servers.end_grace(&self.name).await;
        ended.unwrap_or_else(|error| panic!("cannot change {}: {error:#}", self.name))
    }

    pub(super) async fn change_database(&self, sql: &str) {
        let changed = self.servers.change(&self.name, sql).await;
        changed.unwrap_or_else(|error| panic!("cannot change {}: {error:#}", self.name));
    }

    pub(super) async fn publish(&self, queue: &str, body: &str) {
        let published = self.servers.publish(&self.name, queue, body).await;
        published.unwrap_or_else(|error| panic!("cannot publish to {queue}: {error:#}"));
    }

    pub(super) async fn copy_database(&self) {
        let copied = self.servers.copy_tables(&self.name).await;
        copied.unwrap_or_else(|error| panic!("cannot copy {}: {error:#}", self.name));
    }

    pub(super) async fn restore_database(&self) {
        let restored = self.servers.restore_tables(&self.name).await;
        restored.unwrap_or_else(|error| panic!("cannot restore {}: {error:#}", self.name));
    }

    pub(super) async fn wipe_redis(&self) {
        let wiped = self.servers.remove_keys(&self.name).await;
        wiped.unwrap_or_else(|error| panic!("cannot wipe {}: {error:#}", self.name));
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        let Some(servers) = self.shared.take() else {
            return;
        };
        let name = self.name.clone();
        // A thread with its own runtime, because `drop` cannot wait on the runtime of the test.
        let removed = std::thread::spawn(move || {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            runtime
                .enable_all()
                .build()?
                .block_on(servers.remove(&name))
        });
        match removed.join() {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn(&format!("cannot remove {}: {error:#}", self.name)),
            Err(_) => warn(&format!("removing {} panicked", self.name)),
        }
    }
}

/// Removes the namespaces of processes that no longer run.
async fn remove_orphans(servers: &Servers) {
    let names = match servers.names().await {
        Ok(names) => names,
        Err(error) => panic!("cannot list the namespaces: {error:#}"),
    };
    for name in names.iter().filter(|name| is_orphan(name)) {
        if let Err(error) = servers.remove(name).await {
            warn(&format!(
                "cannot remove {name} of an earlier run: {error:#}"
            ));
        }
    }
}

fn is_orphan(name: &str) -> bool {
    let rest = name
        .strip_prefix("e2e-")
        .and_then(|rest| rest.split_once('-'));
    rest.is_some_and(|(pid, _)| !Path::new("/proc").join(pid).exists())
}

#[expect(clippy::print_stderr, reason = "only tests call this")]
fn warn(message: &str) {
    eprintln!("{message}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dropped_namespace_is_removed() {
        let Some(namespace) = Namespace::new(Database::Mysql).await else {
            return;
        };
        let (servers, name) = (namespace.servers.clone(), namespace.name.clone());
        assert!(servers.names().await.unwrap().contains(&name));
        assert!(
            servers.create(&name).await.is_err(),
            "the namespace exists already"
        );
        drop(namespace);
        assert!(!servers.names().await.unwrap().contains(&name));
    }

    #[tokio::test]
    async fn the_namespace_of_a_killed_process_is_removed() {
        let Some(servers) = Servers::of_this_run(Database::Mariadb) else {
            return;
        };
        let mut ended = std::process::Command::new("true").spawn().unwrap();
        ended.wait().unwrap();
        let orphan = format!("e2e-{}-7", ended.id());
        let own = format!("e2e-{}-own", std::process::id());
        servers.create(&orphan).await.unwrap();
        servers.create(&own).await.unwrap();
        remove_orphans(&servers).await;
        let names = servers.names().await.unwrap();
        servers.remove(&own).await.unwrap();
        assert!(
            !names.contains(&orphan) && names.contains(&own),
            "{names:?}"
        );
    }
}
