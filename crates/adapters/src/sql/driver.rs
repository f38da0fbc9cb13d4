//! Pools, connections and rows of either driver of sqlx, behind the same types.
//!
//! sqlx has its `Any` driver for this. But that sets an SQL mode which Vitess refuses, and converts
//! every value that it reads.

use futures::FutureExt;
use futures::future::BoxFuture;
#[cfg(feature = "cluster")]
use sqlx::mysql::{MySql, MySqlRow};
use sqlx::pool::PoolConnection;
use sqlx::sqlite::{Sqlite, SqliteRow};
use sqlx::{AssertSqlSafe, Executor, Row as _};

#[derive(Clone)]
pub(super) enum Pool {
    Sqlite(sqlx::Pool<Sqlite>),
    #[cfg(feature = "cluster")]
    Mysql(sqlx::Pool<MySql>),
}

pub(super) enum Connection {
    Sqlite(PoolConnection<Sqlite>),
    #[cfg(feature = "cluster")]
    Mysql(PoolConnection<MySql>),
}

pub(super) enum Row {
    Sqlite(SqliteRow),
    #[cfg(feature = "cluster")]
    Mysql(MySqlRow),
}

/// Evaluates an expression with what a variant of one of these enums contains.
macro_rules! with_driver {
    ($enum:ident, $value:expr, $inner:ident => $expression:expr) => {
        match $value {
            $enum::Sqlite($inner) => $expression,
            #[cfg(feature = "cluster")]
            $enum::Mysql($inner) => $expression,
        }
    };
}

/// Implements `From` for the types of the variants.
macro_rules! variants {
    ($($(#[$attribute:meta])* $enum:ident::$variant:ident($type:ty);)*) => {$(
        $(#[$attribute])*
        impl From<$type> for $enum {
            fn from(value: $type) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

variants! {
    Connection::Sqlite(PoolConnection<Sqlite>);
    #[cfg(feature = "cluster")]
    Connection::Mysql(PoolConnection<MySql>);
    Row::Sqlite(SqliteRow);
    #[cfg(feature = "cluster")]
    Row::Mysql(MySqlRow);
    Value::Integer(i64);
    Value::Integer(Option<i64>);
    Value::Text(String);
    Value::Text(Option<String>);
    Value::Bytes(Vec<u8>);
    Value::Bytes(Option<Vec<u8>>);
}

/// What a column can contain. `None` is NULL.
#[derive(Clone)]
pub(super) enum Value {
    Integer(Option<i64>),
    Text(Option<String>),
    Bytes(Option<Vec<u8>>),
}

/// The values for the placeholders of a statement, in their order.
#[derive(Clone, Default)]
pub(super) struct Parameters(pub(super) Vec<Value>);

impl Parameters {
    pub(super) fn bind(mut self, value: impl Into<Value>) -> Self {
        self.0.push(value.into());
        self
    }
}

/// A query of sqlx, for whichever driver executes it.
macro_rules! query {
    ($sql:expr, $parameters:expr) => {{
        let values = $parameters.0.into_iter();
        values.fold(
            sqlx::query(AssertSqlSafe($sql)),
            |query, value| match value {
                Value::Integer(integer) => query.bind(integer),
                Value::Text(text) => query.bind(text),
                Value::Bytes(bytes) => query.bind(bytes),
            },
        )
    }};
}

impl Pool {
    pub(super) async fn acquire(&self) -> sqlx::Result<Connection> {
        with_driver!(Self, self, pool => pool.acquire().await.map(Connection::from))
    }

    pub(super) fn max_connections(&self) -> u32 {
        with_driver!(Self, self, pool => pool.options().get_max_connections())
    }

    pub(super) async fn close(&self) {
        with_driver!(Self, self, pool => pool.close().await);
    }
}

impl Connection {
    pub(super) async fn fetch_all(
        &mut self,
        sql: String,
        parameters: Parameters,
    ) -> sqlx::Result<Vec<Row>> {
        with_driver!(Self, self, conn => {
            let rows = query!(sql, parameters).fetch_all(&mut **conn).await?;
            Ok(rows.into_iter().map(Row::from).collect())
        })
    }

    pub(super) async fn fetch_optional(
        &mut self,
        sql: String,
        parameters: Parameters,
    ) -> sqlx::Result<Option<Row>> {
        with_driver!(Self, self, conn => {
            let row = query!(sql, parameters).fetch_optional(&mut **conn).await?;
            Ok(row.map(Row::from))
        })
    }

    /// Returns how many rows the statement has found.
    pub(super) async fn run(&mut self, sql: String, parameters: Parameters) -> sqlx::Result<u64> {
        with_driver!(Self, self, conn => {
            Ok(query!(sql, parameters).execute(&mut **conn).await?.rows_affected())
        })
    }

    /// Executes one or more statements without preparing them.
    pub(super) async fn run_unprepared(&mut self, sql: &'static str) -> sqlx::Result<()> {
        with_driver!(Self, self, conn => conn.execute(sql).await.map(drop))
    }

    pub(super) fn close_on_drop(&mut self) {
        with_driver!(Self, self, conn => conn.close_on_drop());
    }

    /// Dropping the future closes the connection.
    pub(super) fn return_to_pool(&mut self) -> BoxFuture<'static, ()> {
        with_driver!(Self, self, conn => conn.return_to_pool().boxed())
    }
}

/// A type that a column can be read as.
pub(super) trait Column: Sized {
    fn read(row: &Row, index: usize) -> sqlx::Result<Self>;
}

macro_rules! columns {
    ($($type:ty),*) => {$(
        impl Column for Option<$type> {
            fn read(row: &Row, index: usize) -> sqlx::Result<Self> {
                with_driver!(Row, row, row => row.try_get(index))
            }
        }

        impl Column for $type {
            fn read(row: &Row, index: usize) -> sqlx::Result<Self> {
                // The driver of SQLite would read NULL as 0 or as an empty text.
                let is_null = || sqlx::Error::Decode(sqlx::error::UnexpectedNullError.into());
                Option::<$type>::read(row, index)?.ok_or_else(is_null)
            }
        }
    )*};
}

columns!(i64, String, Vec<u8>);

impl Row {
    /// All columns, whatever their types are.
    pub(super) fn values(&self) -> sqlx::Result<Parameters> {
        let value = |index| {
            let integer = Column::read(self, index).map(Value::Integer);
            let text = integer.or_else(|_| Column::read(self, index).map(Value::Text));
            text.or_else(|_| Column::read(self, index).map(Value::Bytes))
        };
        let columns = with_driver!(Self, self, row => row.len());
        let values: sqlx::Result<_> = (0..columns).map(value).collect();
        values.map(Parameters)
    }
}
