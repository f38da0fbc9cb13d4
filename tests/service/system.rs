//! API and worker on the embedded backends, in a temporary directory, with a client.

use crate::operations::DOCUMENT;
use adapters::memory::limiter::MemoryLimiter;
use adapters::{Embedded, EmbeddedSettings, open_embedded};
use api::ApiSettings;
use axum::Router;
use futures::StreamExt;
use model::rates::Rates;
use model::user_tokens::SigningKeys;
use process::settings::Auth;
use serde_json::json;
use sqlx::{Connection, Executor, SqliteConnection};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use testkit::client::Client;
use testkit::contract::Contract;
use testkit::response::Response;
use worker::WorkerTasks;

pub(crate) const ADMIN_KEY: &str = "an-admin-key-of-some-length";
/// How long background tasks may take.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);
/// The path prefix of systems that have one. The OpenAPI document describes the paths below it.
pub(crate) const PATH_PREFIX: &str = "/team/chat";

pub(crate) fn without_keys() -> ApiSettings {
    ApiSettings {
        uploads: model::UploadLimits {
            max_bytes: 25 << 20,
            media_types: Vec::new(),
        },
        auth: Auth::None,
        signing_keys: SigningKeys::new(vec!["a-signing-key".into()]),
        rates: Rates::OFF,
        trusted_proxies: 0,
        path_prefix: None,
        cors_origins: Vec::new(),
        max_connections: 1_000,
        max_streams: 100,
        webhook_networks: Vec::new(),
        page: false,
    }
}

pub(crate) fn with_keys() -> ApiSettings {
    ApiSettings {
        auth: Auth::Keys {
            admin_keys: vec![ADMIN_KEY.into()],
        },
        ..without_keys()
    }
}

pub(crate) struct System {
    client: Client,
    pub(crate) router: Router,
    pub(crate) embedded: Embedded,
    _running: WorkerTasks,
    dir: tempfile::TempDir,
}

/// A system without keys and rate limits.
pub(crate) async fn start_system() -> System {
    System::with(without_keys()).await
}

impl System {
    pub(crate) async fn with(settings: ApiSettings) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let backends = EmbeddedSettings {
            data_dir: dir.path().to_owned(),
            number_block: 256,
            max_pages: None,
        };
        let embedded = open_embedded(&backends).await.unwrap();
        let running = worker::start(
            &embedded.worker_ports,
            embedded.take_overflow(),
            Duration::from_millis(100),
            model::Lifetimes::default(),
        )
        .await
        .unwrap();
        let router = api::router(
            ops::Ops::new(embedded.ports.clone()),
            Arc::new(MemoryLimiter::default()),
            settings,
        );
        Self {
            client: client_of(router.clone()),
            router,
            embedded,
            _running: running,
            dir,
        }
    }

    /// Executes a statement in the database directly, without the system.
    pub(crate) async fn execute(&self, sql: &'static str) {
        let mut conn = self.connect().await;
        let result = conn.execute(sql).await.unwrap();
        assert!(result.rows_affected() > 0, "{sql}");
        conn.close().await.unwrap();
    }

    /// Executes a `SELECT COUNT(*)` in the database directly.
    pub(crate) async fn count(&self, sql: &'static str) -> i64 {
        let mut conn = self.connect().await;
        let count = sqlx::query_scalar(sql).fetch_one(&mut conn).await.unwrap();
        conn.close().await.unwrap();
        count
    }

    /// Creates an application with the admin key. The response contains its first key.
    pub(crate) async fn create_application_with_key(&self) -> Response {
        let (admin, body) = (self.with_key(ADMIN_KEY), json!({ "name": "a" }));
        admin.post("/api/v1/applications", body).await.expect(201)
    }

    /// Removes what is due after this many hours, and returns the number of files that have bytes
    /// then.
    pub(crate) async fn files_after(&self, hours: i64) -> usize {
        let (ports, now) = (
            &self.embedded.worker_ports,
            model::clock::now().plus(hours * 3_600_000 + 1),
        );
        ops::removal::run_pass(ports, now, TIMEOUT).await.unwrap();
        ports.files.as_ref().unwrap().list().count().await
    }

    pub(crate) async fn rows_by_table(&self) -> BTreeMap<String, i64> {
        let (mut conn, mut rows) = (self.connect().await, BTreeMap::new());
        let tables =
            sqlx::query_scalar::<_, String>("SELECT name FROM sqlite_schema WHERE type = 'table'");
        for table in tables.fetch_all(&mut conn).await.unwrap() {
            let count =
                sqlx::query_scalar(sqlx::AssertSqlSafe(format!("SELECT COUNT(*) FROM {table}")));
            rows.insert(table, count.fetch_one(&mut conn).await.unwrap());
        }
        conn.close().await.unwrap();
        rows
    }

    async fn connect(&self) -> SqliteConnection {
        let url = format!("sqlite://{}", self.dir.path().join("chat.db").display());
        SqliteConnection::connect(&url).await.unwrap()
    }
}

impl Deref for System {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

/// A client without a key.
pub(crate) fn client_of(router: Router) -> Client {
    static CONTRACT: LazyLock<Arc<Contract>> =
        LazyLock::new(|| Arc::new(Contract::new(&DOCUMENT).with_prefix(PATH_PREFIX)));
    Client::of_router(router, CONTRACT.clone())
}

/// Moves the clock of the test's runtime forward, so that a timeout expires at once.
pub(crate) async fn advance_clock(duration: Duration) {
    tokio::time::pause();
    tokio::time::advance(duration).await;
    tokio::time::resume();
}
