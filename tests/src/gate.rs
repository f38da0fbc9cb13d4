//! Stops a program in the middle of a transaction, so that it can be killed there: the test locks a
//! row that the program's next statement needs. Only for MySQL.

use crate::eventually::eventually;
use sqlx::mysql::MySqlRow;
use sqlx::{AssertSqlSafe, Connection, Executor, MySqlConnection, Row};
use std::time::Duration;

/// A point at which a transaction can be stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// A worker has begun its transaction, but has not read anything yet.
    Begun,
    /// A worker has planned its batch, and is about to insert the first message.
    Inserting,
    /// A worker is about to insert the message whose content is `POISON`.
    InsertingPoison,
    /// A worker has written its rows, and has not committed yet.
    Written,
    /// A worker has logged its changes, which blocks all other writers of these applications, and
    /// has not committed yet.
    Logged,
    /// A fold has added to the counts, and is about to delete the ledger rows that are now
    /// included.
    Added,
    /// A `chat-api` is about to reserve numbers.
    Reserving,
}

impl Gate {
    /// The event and the condition of the trigger that reads a row of `gates`. `None`: the gate has
    /// no trigger, but locks rows that the program itself uses.
    fn trigger(self) -> Option<(&'static str, String)> {
        let always = "TRUE".to_owned();
        match self {
            Self::Begun | Self::Reserving => None,
            Self::Inserting => Some(("BEFORE INSERT ON messages", always)),
            Self::InsertingPoison => {
                let condition = format!("NEW.content = '{POISON}'");
                Some(("BEFORE INSERT ON messages", condition))
            }
            Self::Written => Some(("AFTER INSERT ON count_ledger", always)),
            Self::Logged => Some(("AFTER INSERT ON changes", always)),
            Self::Added => Some(("BEFORE DELETE ON count_ledger", always)),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Begun => "begun",
            Self::Inserting => "inserting",
            Self::InsertingPoison => "poison",
            Self::Written => "written",
            Self::Logged => "logged",
            Self::Added => "added",
            Self::Reserving => "reserving",
        }
    }

    /// The table with the locked rows.
    fn table(self) -> &'static str {
        match self {
            Self::Begun => "applications",
            Self::Reserving => "sequences",
            _ => "gates",
        }
    }

    fn lock(self) -> String {
        match self {
            Self::Begun => "SELECT app_id FROM applications FOR UPDATE".to_owned(),
            Self::Reserving => "SELECT app_id FROM sequences FOR UPDATE".to_owned(),
            _ => format!(
                "SELECT place FROM gates WHERE place = '{}' FOR UPDATE",
                self.name()
            ),
        }
    }
}

const WITH_TRIGGERS: [Gate; 5] = [
    Gate::Inserting,
    Gate::InsertingPoison,
    Gate::Written,
    Gate::Logged,
    Gate::Added,
];
/// The content of a message at which a worker can be stopped.
pub const POISON: &str = "a poison message";

/// All gates in one database.
pub struct Gates {
    locker: MySqlConnection,
    observer: MySqlConnection,
}

impl Gates {
    /// `url` is a database with the tables of the chat.
    pub async fn build(url: &str) -> Self {
        let connect = async || MySqlConnection::connect(url).await.expect(DATABASE_WORKS);
        let mut gates = Self {
            locker: connect().await,
            observer: connect().await,
        };
        gates
            .execute("CREATE TABLE gates (place VARCHAR(16) PRIMARY KEY)")
            .await;
        for gate in WITH_TRIGGERS {
            let name = gate.name();
            let (event, condition) = gate.trigger().expect("the gate has a trigger");
            gates
                .execute(&format!("INSERT INTO gates VALUES ('{name}')"))
                .await;
            let trigger = format!(
                "CREATE TRIGGER gate_{name} {event} FOR EACH ROW IF {condition} THEN \
                 SET @passed = (SELECT place FROM gates WHERE place = '{name}' LOCK IN SHARE MODE); END IF"
            );
            gates.execute(&trigger).await;
        }
        gates
    }

    /// From now on, every transaction that reaches this gate waits there until `open` is called.
    pub async fn close(&mut self, gate: Gate) {
        let locker = &mut self.locker;
        for _ in 0..CLOSE_ATTEMPTS {
            locker.execute("BEGIN").await.expect(DATABASE_WORKS);
            let lock = sqlx::raw_sql(AssertSqlSafe(gate.lock()));
            match locker.execute(lock).await {
                Ok(_) => return,
                // A deadlock: this connection and a program waited for each other.
                Err(_) => locker.execute("ROLLBACK").await.expect(DATABASE_WORKS),
            };
        }
        panic!("the gate {gate:?} cannot be closed");
    }

    pub async fn open(&mut self) {
        self.locker.execute("ROLLBACK").await.expect(DATABASE_WORKS);
    }

    /// Returns once a transaction waits at this gate.
    pub async fn wait(&mut self, gate: Gate, timeout: Duration) {
        let observer = tokio::sync::Mutex::new(&mut self.observer);
        let poll = async || waiting_connections(*observer.lock().await, gate).await;
        eventually(timeout, poll, |waiting| !waiting.is_empty()).await;
    }

    /// Whether a transaction waits at this gate.
    pub async fn is_reached(&mut self, gate: Gate) -> bool {
        !waiting_connections(&mut self.observer, gate)
            .await
            .is_empty()
    }

    /// Closes all connections that wait at this gate. This is for killed programs: MySQL does not
    /// notice that a client has disconnected while its statement waits for a lock.
    pub async fn kill_waiting_connections(&mut self, gate: Gate) {
        for connection in waiting_connections(&mut self.observer, gate).await {
            // The connection may have ended by itself.
            let kill = sqlx::raw_sql(AssertSqlSafe(format!("KILL {connection}")));
            self.observer.execute(kill).await.ok();
        }
    }

    /// Repeats a query for one number until `condition` accepts the result.
    pub async fn until(
        &mut self,
        sql: &'static str,
        condition: impl Fn(i64) -> bool,
        timeout: Duration,
    ) {
        let observer = tokio::sync::Mutex::new(&mut self.observer);
        let poll = async || {
            let mut observer = observer.lock().await;
            number(&mut observer, sql).await
        };
        eventually(timeout, poll, |number| condition(*number)).await;
    }

    pub async fn ask(&mut self, sql: &'static str) -> i64 {
        number(&mut self.observer, sql).await
    }

    pub async fn execute(&mut self, sql: &str) {
        let sql = sqlx::raw_sql(AssertSqlSafe(sql.to_owned()));
        self.observer.execute(sql).await.expect(DATABASE_WORKS);
    }
}

/// `close` is repeated after a deadlock.
const CLOSE_ATTEMPTS: u32 = 20;
const DATABASE_WORKS: &str = "the database executes the statement";

/// The ids of the connections that wait for a locked row in the table of the gate.
async fn waiting_connections(database: &mut MySqlConnection, gate: Gate) -> Vec<u64> {
    const QUERY: &str = "SELECT DISTINCT t.processlist_id FROM performance_schema.data_lock_waits w \
        JOIN performance_schema.data_locks l ON l.engine_lock_id = w.requesting_engine_lock_id \
        JOIN performance_schema.threads t ON t.thread_id = w.requesting_thread_id \
        WHERE l.object_schema = DATABASE() AND l.object_name = ?";
    let query = sqlx::query(QUERY).bind(gate.table());
    let rows = query.fetch_all(database).await.expect(DATABASE_WORKS);
    let connection = |row: &MySqlRow| row.try_get(0).expect("the column is a number");
    rows.iter().map(connection).collect()
}

async fn number(database: &mut MySqlConnection, sql: &'static str) -> i64 {
    let row = database.fetch_one(sql).await.expect(DATABASE_WORKS);
    row.try_get(0).expect("the column is a number")
}
