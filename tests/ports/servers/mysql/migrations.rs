//! `migrate`, and how the programs check the schema, on both servers.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use adapters::sql::{DatabaseOwner, Migrated, migrate, migrate_for};
use model::error::Error;

async fn a_database_belongs_to_one_system_until_another_adopts_it(server: &str) {
    let Some(database) = Database::empty(server).await else {
        return;
    };
    let settings = database.settings();
    let migrated = async |name: &str, adopts: bool| {
        let name = name.to_owned();
        migrate_for(&settings, Some(&DatabaseOwner { name, adopts })).await
    };
    for _ in 0..2 {
        migrated("chat/acme", false).await.unwrap();
    }
    let refused = migrated("chat/beta", false).await.unwrap_err();
    assert!(refused.to_string().contains("chat/acme"), "{refused}");
    migrated("chat/beta", true).await.unwrap();
    migrated("chat/beta", false).await.unwrap();
    migrated("chat/acme", false).await.unwrap_err();
    migrate(&settings).await.unwrap();
}

super::on_both!(
    a_database_belongs_to_one_system_until_another_adopts_it,
    a_new_schema_is_ready_and_migrating_again_changes_nothing,
    concurrent_migrations_create_one_schema,
    a_migration_that_was_killed_after_any_statement_can_be_repeated,
    the_schema_of_a_newer_program_is_refused_and_not_changed,
    a_newer_schema_that_supports_this_program_is_used,
    the_error_for_a_missing_schema_names_the_command_to_run,
);

async fn a_new_schema_is_ready_and_migrating_again_changes_nothing(server: &str) {
    let Some(database) = Database::empty(server).await else {
        return;
    };
    let created = migrate(&database.settings()).await.unwrap();
    assert_eq!(created.before, 0);
    assert!(created.after > 0);
    database.store().schema_ready().await.unwrap();
    let again = migrate(&database.settings()).await.unwrap();
    let unchanged = Migrated {
        before: created.after,
        after: created.after,
    };
    assert_eq!(again, unchanged);
}

async fn concurrent_migrations_create_one_schema(server: &str) {
    let Some(database) = Database::empty(server).await else {
        return;
    };
    let settings = database.settings();
    let concurrent = (0..4).map(|_| migrate(&settings));
    let done = futures::future::join_all(concurrent).await;
    let done: Vec<Migrated> = done.into_iter().map(Result::unwrap).collect();
    let created = done.iter().filter(|migrated| migrated.before == 0);
    assert_eq!(created.count(), 1, "{done:?}");
    database.store().schema_ready().await.unwrap();
}

/// The statements of one migration, in order.
fn statements(migration: &str) -> Vec<String> {
    let code: Vec<&str> = migration
        .lines()
        .filter(|line| !line.trim_start().starts_with("--"))
        .collect();
    let code = code.join("\n");
    let statements = code.split(';').map(str::trim);
    statements
        .filter(|statement| !statement.is_empty())
        .map(str::to_owned)
        .collect()
}

const MIGRATIONS: [(i64, &str); 2] = [
    (
        1,
        include_str!("../../../../migrations/mysql/0001_initial.sql"),
    ),
    (
        2,
        include_str!("../../../../migrations/mysql/0002_schema_info.sql"),
    ),
];

async fn a_migration_that_was_killed_after_any_statement_can_be_repeated(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    let expected = database.columns().await;
    for (version, text) in MIGRATIONS {
        let later = MIGRATIONS.iter().filter(|(other, _)| *other > version);
        let later: Vec<String> = later.flat_map(|(_, text)| statements(text)).collect();
        let statements = statements(text);
        for killed_after in 0..=statements.len() {
            let (executed, missing) = statements.split_at(killed_after);
            let creates = |sql: Option<&String>| sql.is_some_and(|sql| table_of(sql).is_some());
            // A repeated migration creates missing tables and leaves the others. A point between
            // two new tables shows nothing more, but takes a second.
            if creates(executed.last()) && creates(missing.first()) {
                continue;
            }
            // Turn the complete schema into what a killed migration leaves: the tables and rows of
            // its first statements, and a version that is marked as unfinished.
            let mut sql = format!(
                "DELETE FROM _sqlx_migrations WHERE version > {version}; \
                 UPDATE _sqlx_migrations SET success = FALSE WHERE version = {version};"
            );
            for table in missing.iter().chain(&later).filter_map(|sql| table_of(sql)) {
                sql += &format!("DROP TABLE {table};");
            }
            for table in executed.iter().filter_map(|sql| table_of(sql)) {
                sql += &format!("DELETE FROM {table};");
            }
            database.execute(sql + &executed.join(";")).await;
            assert!(database.store().schema_ready().await.is_err() || version == 2);
            migrate(&database.settings()).await.unwrap();
            database.store().schema_ready().await.unwrap();
            assert_eq!(database.columns().await, expected);
        }
    }
}

fn table_of(statement: &str) -> Option<&str> {
    let rest = statement.strip_prefix("CREATE TABLE IF NOT EXISTS ")?;
    rest.split_whitespace().next()
}

async fn the_schema_of_a_newer_program_is_refused_and_not_changed(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    database
        .execute("UPDATE schema_info SET version = 9999, readable_from = 9000")
        .await;
    let before = database.columns().await;
    for refused in [
        migrate(&database.settings()).await.map(drop),
        database.store().schema_ready().await,
    ] {
        let Err(error @ Error::SchemaTooNew { schema: 9999, .. }) = refused else {
            panic!("not refused: {refused:?}");
        };
        let text = error.to_string();
        assert!(text.contains("use the release that migrated it"), "{text}");
    }
    assert_eq!(database.columns().await, before);
}

async fn a_newer_schema_that_supports_this_program_is_used(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    database
        .execute("UPDATE schema_info SET version = 9999")
        .await;
    database.store().schema_ready().await.unwrap();
}

async fn the_error_for_a_missing_schema_names_the_command_to_run(server: &str) {
    let Some(database) = Database::empty(server).await else {
        return;
    };
    let refused = database.store().schema_ready().await;
    let Err(error @ Error::Unavailable { .. }) = refused else {
        panic!("ready without a schema: {refused:?}");
    };
    let text = error.to_string();
    for part in ["run chat-worker migrate", "mysql://127.0.0.1:"] {
        assert!(text.contains(part), "{text}");
    }
}
