//! Runs a cluster as child processes on shared servers: `chat-api`, workers of each role, and
//! upkeep.
//!
//! Each cluster has its own namespace on the servers, which is removed with it. If a test fails,
//! the logs are kept and their directory is printed.

mod member;
mod namespace;
mod private_servers;
mod servers;

use crate::addresses::Addresses;
use crate::collector;
use crate::eventually::eventually;
use crate::http::http;
use crate::process::{Process, built};
use crate::program::{ADMIN_KEY, WEBHOOKS_TO_LOOPBACK};
use crate::queues::Queues;
use futures::future::join_all;
use member::Member;
pub use member::Role;
use namespace::Namespace;
pub use private_servers::PrivateServers;
pub use servers::{Database, Servers};
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The number of processes of each kind, besides one for upkeep.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    pub apis: usize,
    /// Workers per role.
    pub workers: usize,
}

/// How long a process may take to stop. A worker first finishes what was delivered to it.
const STOP_DEADLINE: Duration = Duration::from_secs(30);
/// Time until all accepted commands are stored and all missing numbers are explained. On a busy
/// machine, RabbitMQ's statistics can be more than a minute old.
const EXPLAIN_DEADLINE: Duration = Duration::from_secs(300);

/// Killed when dropped.
pub struct Cluster {
    settings: Vec<(String, String)>,
    admin_key: Option<String>,
    members: Vec<Member>,
    // Declared after `members`, so that it is dropped after the processes that use it.
    namespace: Namespace,
    logs: Option<TempDir>,
}

impl Cluster {
    /// Starts a cluster without authentication. Returns once every process is ready. `None`, with a
    /// printed notice, if there are no servers.
    pub async fn start(database: Database, size: Size) -> Option<Self> {
        Self::start_with(database, size, &[]).await
    }

    /// Like `start`, but every request needs a key, and a worker sends webhooks, also to loopback.
    pub async fn start_with_keys(database: Database, size: Size) -> Option<Self> {
        let keys = [
            ("CHAT_AUTH_MODE", "keys"),
            ("CHAT_ADMIN_KEY", ADMIN_KEY),
            ("CHAT_SIGNING_KEY", "the-key-that-signs-the-tokens-of-users"),
        ];
        let mut cluster = Self::start_as(database, size, &[WEBHOOKS_TO_LOOPBACK], &keys).await?;
        cluster.admin_key = Some(ADMIN_KEY.to_owned());
        let log = cluster.log_dir().join("webhooks-1.log");
        let mut webhooks = Member::new(Role::Webhooks, cluster.settings.clone(), log);
        webhooks.launch();
        webhooks.wait_until_ready().await;
        cluster.members.push(webhooks);
        Some(cluster)
    }

    /// Every request needs a key. APIs export traces to the collector `api_collector`, all other
    /// processes to `worker_collector`. Only the `traceparent` of a request decides whether it is
    /// traced.
    pub async fn start_traced(
        database: Database,
        size: Size,
        api_collector: &str,
        worker_collector: &str,
    ) -> Option<Self> {
        let settings = [
            ("CHAT_OTLP_ENDPOINT", worker_collector),
            ("OTEL_EXPORTER_OTLP_HEADERS", collector::KEY),
            (
                "CHAT_TLS_INSECURE",
                "mysql,rabbitmq,redis,elasticsearch,s3,otlp",
            ),
        ];
        let api_settings = [
            ("CHAT_OTLP_ENDPOINT", api_collector),
            ("CHAT_OTLP_SAMPLE", "0"),
            ("CHAT_AUTH_MODE", "keys"),
            ("CHAT_ADMIN_KEY", ADMIN_KEY),
        ];
        let mut cluster = Self::start_as(database, size, &settings, &api_settings).await?;
        cluster.admin_key = Some(ADMIN_KEY.to_owned());
        Some(cluster)
    }

    /// `api_settings` are additional settings of `chat-api`.
    pub async fn start_with(
        database: Database,
        size: Size,
        api_settings: &[(&str, &str)],
    ) -> Option<Self> {
        Self::start_as(database, size, &[], api_settings).await
    }

    async fn start_as(
        database: Database,
        size: Size,
        more_settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Option<Self> {
        let namespace = Namespace::new(database).await?;
        Some(Self::start_in(namespace, size, more_settings, api_settings).await)
    }

    /// Starts a cluster on servers that all end with the test. `settings` are additional settings
    /// of all programs.
    pub async fn start_on(
        servers: Servers,
        size: Size,
        settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Self {
        let namespace = Namespace::on(servers).await;
        Self::start_in(namespace, size, settings, api_settings).await
    }

    /// Like `start_on`, but on the shared servers, except those that `replace` replaces.
    pub async fn start_replacing(
        replace: impl FnOnce(&mut Servers),
        size: Size,
        settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Option<Self> {
        let mut namespace = Namespace::new(Database::Mysql).await?;
        namespace.replace_servers(replace).await;
        Some(Self::start_in(namespace, size, settings, api_settings).await)
    }

    async fn start_in(
        namespace: Namespace,
        size: Size,
        more_settings: &[(&str, &str)],
        api_settings: &[(&str, &str)],
    ) -> Self {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let settings = namespace.settings();
        let settings = settings.iter().map(|(name, value)| (*name, value.as_str()));
        let settings: Vec<_> = settings
            .chain([
                ("CHAT_ADMIN_LISTEN", "127.0.0.1:0"),
                // Access log lines would be most of what a test under load writes to the disk.
                (
                    "CHAT_LOG",
                    "info,chat::access=off,adapters::rabbitmq::consumer=debug",
                ),
                ("CHAT_LOG_FORMAT", "json"),
            ])
            .chain(more_settings.iter().copied())
            .collect();
        let logs = tempfile::Builder::new().prefix("chatsystem-e2e.").tempdir();
        let mut cluster = Self {
            settings: settings.iter().map(owned).collect(),
            admin_key: None,
            members: Vec::new(),
            namespace,
            logs: Some(logs.expect("a directory for logs can be created")),
        };
        cluster.run(&["migrate"]).await;
        cluster.run(&["topology"]).await;
        let listen = [("CHAT_LISTEN", "127.0.0.1:0")];
        let api_settings: Vec<_> = listen.iter().chain(api_settings).map(owned).collect();
        for (role, count) in [
            (Role::Api, size.apis),
            (Role::Chats, size.workers),
            (Role::Messages, size.workers),
            (Role::Indexing, size.workers),
            (Role::Upkeep, 1),
        ] {
            for number in 1..=count {
                let mut settings = cluster.settings.clone();
                if role == Role::Api {
                    settings.extend(api_settings.iter().cloned());
                }
                let log = cluster
                    .log_dir()
                    .join(format!("{}-{number}.log", role.name()));
                cluster.members.push(Member::new(role, settings, log));
            }
        }
        for member in &mut cluster.members {
            member.launch();
        }
        for member in &mut cluster.members {
            member.wait_until_ready().await;
        }
        cluster
    }

    /// The value of a setting that all processes share, such as `CHAT_MYSQL_URL`.
    pub fn setting(&self, name: &str) -> &str {
        let mut settings = self.settings.iter();
        let found = settings.find(|(setting, _)| setting == name);
        found.map(|(_, value)| value.as_str()).expect("it is set")
    }

    /// Changes a setting of one process, from its next start on.
    pub fn set(&mut self, member: usize, name: &str, value: &str) {
        self.members[member].set(name, value);
    }

    /// Changes a setting of later commands, such as `reconcile`.
    pub fn set_for_commands(&mut self, name: &str, value: &str) {
        self.settings.retain(|(known, _)| known != name);
        self.settings.push((name.to_owned(), value.to_owned()));
    }

    /// The addresses of all running APIs, of their admin ports, and of the queues.
    pub fn addresses(&self) -> Addresses {
        let running = || self.members.iter().filter(|member| member.is_running());
        Addresses {
            apis: running().filter_map(|member| member.api.clone()).collect(),
            admins: running()
                .filter_map(|member| member.admin.clone())
                .collect(),
            admin_key: self.admin_key.clone(),
            queues: Some(Queues::new(
                &self.namespace.management(),
                self.namespace.vhost(),
            )),
        }
    }

    /// The indices of all processes with these roles. A process keeps its index when it is
    /// restarted.
    pub fn members(&self, roles: &[Role]) -> Vec<usize> {
        let members = self.members.iter().enumerate();
        let of_roles = members.filter(|(_, member)| roles.contains(&member.role));
        of_roles.map(|(index, _)| index).collect()
    }

    /// The logs of all running processes with this role.
    pub fn log(&self, role: Role) -> String {
        let of_role = self.members.iter().filter(|member| member.role == role);
        let running = of_role.filter(|member| member.is_running());
        running.map(|member| member.process().log()).collect()
    }

    /// The settings that all programs share, and the name of the virtual host, which is also the
    /// prefix of Redis keys and search indices.
    pub fn settings(&self) -> (&[(String, String)], &str) {
        (&self.settings, self.namespace.vhost())
    }

    /// The PID of a process, which must be running.
    pub fn process_id(&self, member: usize) -> u32 {
        self.members[member].process().id()
    }

    /// Kills a process with SIGKILL, and returns once it has ended.
    pub fn kill(&mut self, member: usize) {
        self.members[member].kill();
    }

    /// Starts processes again after `kill` or `stop_members`. Returns once they are ready.
    pub async fn start_again(&mut self, members: &[usize]) {
        for member in members {
            self.members[*member].launch();
        }
        for member in members {
            self.members[*member].wait_until_ready().await;
        }
    }

    /// Waits until all APIs are ready. Panics if that takes too long.
    pub async fn wait_for_apis(&mut self) {
        let apis = self.members.iter_mut();
        for api in apis.filter(|member| member.role == Role::Api) {
            api.wait_until_ready().await;
        }
    }

    /// Like `addresses`, but without the addresses of one process.
    pub fn addresses_without(&self, member: usize) -> Addresses {
        let mut addresses = self.addresses();
        let Member { api, admin, .. } = &self.members[member];
        addresses.apis.retain(|other| Some(other) != api.as_ref());
        addresses
            .admins
            .retain(|other| Some(other) != admin.as_ref());
        addresses
    }

    /// Sends SIGTERM to these processes. Panics unless they end in time and with status 0.
    pub async fn stop_members(&mut self, members: &[usize]) {
        let all = self.members.iter_mut().enumerate();
        let stopped = all.filter(|(index, _)| members.contains(index));
        join_all(stopped.map(|(_, member)| member.stop(STOP_DEADLINE))).await;
    }

    /// Sends SIGTERM, and does not wait for the process to end.
    pub fn terminate_without_waiting(&self, member: usize) {
        self.members[member].process().terminate();
    }

    /// Suspends a process with SIGSTOP. It keeps its connections and deliveries.
    pub fn pause(&self, member: usize) {
        self.members[member].process().pause();
    }

    /// Resumes a process with SIGCONT, after `pause`.
    pub fn resume(&self, member: usize) {
        self.members[member].process().resume();
    }

    /// Explains every number that was given and never stored, without waiting for the grace
    /// period. The system must be at rest.
    pub async fn explain_numbers(&self) {
        let deadline = Instant::now() + EXPLAIN_DEADLINE;
        loop {
            // Each pass explains numbers up to the watermark of the previous pass, and sets a new
            // watermark.
            self.run(&["reconcile"]).await;
            let waiting = self.namespace.end_grace().await;
            if waiting == 0 {
                return;
            }
            assert!(
                Instant::now() < deadline,
                "{waiting} scopes still have unexplained numbers"
            );
        }
    }

    /// Copies the database, for `restore_database`.
    pub async fn copy_database(&self) {
        self.namespace.copy_database().await;
    }

    /// Replaces the contents of the database with the copy. No process of the cluster may run.
    pub async fn restore_database(&self) {
        self.namespace.restore_database().await;
    }

    /// Deletes everything that Redis holds for this cluster.
    pub async fn wipe_redis(&self) {
        self.namespace.wipe_redis().await;
    }

    /// The ids of all messages that workers have received, once for each time. Leaves out queues of
    /// which a batch was not processed completely because a server did not respond: a worker that
    /// stops then returns it.
    pub fn received(&self) -> Vec<String> {
        let logs = self.members.iter().map(|member| member.process().log());
        let logs: String = logs.collect();
        let lines: Vec<serde_json::Value> = logs
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect();
        let with_message = |message: &'static str| {
            let lines = lines.iter();
            lines.filter(move |line| line["message"] == message)
        };
        let interrupted: Vec<_> = with_message("a batch was not processed completely")
            .map(|line| &line["queue"])
            .collect();
        with_message("received")
            .filter(|line| !interrupted.contains(&&line["queue"]))
            .map(|line| line["message_id"].as_str().unwrap_or_default().to_owned())
            .collect()
    }

    /// Runs a command of `chat-worker` that ends by itself, and returns its output. Panics unless
    /// it succeeds.
    pub async fn run(&self, arguments: &[&str]) -> String {
        let (code, output, log) = self.exit_code_of(arguments, &[]).await;
        assert_eq!(code, Some(0), "{arguments:?}: {output}\n{log}");
        output
    }

    /// Like `run`, but with changed settings. Returns the exit code, the output, and the log,
    /// which includes earlier runs of the same command.
    pub async fn exit_code_of(
        &self,
        arguments: &[&str],
        changed_settings: &[(&str, &str)],
    ) -> (Option<i32>, String, String) {
        let mut command = Command::new(built("chat-worker"));
        command
            .env_clear()
            .envs(self.settings.iter().cloned())
            .envs(changed_settings.iter().copied())
            .args(arguments);
        let log = self.log_dir().join(format!("{}.log", arguments[0]));
        let (mut process, stdout) = Process::spawn(command, &log);
        let output = tokio::task::spawn_blocking(move || std::io::read_to_string(stdout));
        let output = output
            .await
            .expect("reading does not panic")
            .unwrap_or_default();
        let (status, _) = process.ended(STOP_DEADLINE).await;
        (status.code(), output, process.log())
    }

    /// Executes SQL directly in the database of the cluster.
    pub async fn change_database(&self, sql: &str) {
        self.namespace.change_database(sql).await;
    }

    /// Publishes a message with this body directly to a queue.
    pub async fn publish(&self, queue: &str, body: &str) {
        self.namespace.publish(queue, body).await;
    }

    /// Stops all processes with SIGTERM: the APIs first, then the workers.
    pub async fn stop(mut self) {
        let all = 0..self.members.len();
        let (apis, workers): (Vec<_>, Vec<_>) =
            all.partition(|member| self.members[*member].role == Role::Api);
        self.stop_members(&apis).await;
        self.stop_members(&workers).await;
    }

    fn log_dir(&self) -> &std::path::Path {
        self.logs
            .as_ref()
            .expect("only `drop` takes the logs")
            .path()
    }
}

impl Drop for Cluster {
    #[expect(clippy::print_stderr, reason = "the logs show why a test failed")]
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(logs) = self.logs.take()
        {
            eprintln!("the logs of the cluster are in {}", logs.keep().display());
        }
    }
}

/// Waits until the process with this admin address is ready. Panics after `timeout`.
pub(crate) async fn wait_until_ready(admin: &str, timeout: Duration) {
    let http = http();
    let readiness = async || {
        let response = http.get(format!("{admin}/readyz?verbose")).send().await;
        match response {
            Ok(response) => (
                response.status().as_u16(),
                response.text().await.unwrap_or_default(),
            ),
            Err(error) => (0, error.to_string()),
        }
    };
    eventually(timeout, readiness, |(status, _)| *status == 200).await;
}
