//! `chat-worker reconcile` in a large system: a pass over idle chats, and the purge of a long one.

use super::progress;
use super::rows::Database;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::results::Results;
use anyhow::Result;
use std::time::Instant;
use testkit::cluster::Role;

/// There are `rows` idle chats, and as many messages in the deleted one. Returns the versions of
/// the servers.
pub(crate) async fn measure(
    workload: &Workload,
    rows: u64,
    results: &mut Results,
) -> Result<String> {
    let mut system = System::start(&[]).await?;
    system.stop(Role::Upkeep).await?;
    system.stop(Role::Indexing).await?;
    let application = Application::create(system.api()?, ADMIN_KEY, 1).await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, "messages").await?;
    database.wait_for_rows(1, "chats").await?;
    let app = database.app_id(&application.token).await?;
    progress("upkeep: filling");
    database.execute(format!(
        "SET cte_max_recursion_depth = {rows}; \
         CREATE TABLE n WITH RECURSIVE up (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < {rows}) SELECT n FROM up; \
         INSERT INTO sequences (app_id, kind, chat_number, hi) SELECT {app}, 1, n + 1, 256 FROM n; \
         INSERT INTO gap_watermarks (app_id, kind, chat_number, explained) SELECT {app}, 1, n + 1, 9 FROM n; \
         INSERT INTO messages (app_id, chat_number, number, uid, content, content_rev, metadata_rev, state, rev, \
             created_at, accepted_at, stored_at, updated_at) \
             SELECT {app}, 1, n, UNHEX(LPAD(HEX(n), 32, '0')), REPEAT('x', 100), 0, 0, 0, 0, 0, 0, 0, 0 FROM n; \
         INSERT INTO counts VALUES (1, {app}, 1, {rows}, 100 * {rows})"
    )).await?;
    for _ in 0..workload.rounds {
        let start = Instant::now();
        system.cluster.run(&["reconcile"]).await;
        results.add("idle pass", "s", start.elapsed().as_secs_f64());
    }
    progress("upkeep: purging");
    let delete = format!("UPDATE chats SET state = 1; INSERT INTO purges VALUES ({app}, 1, 0, 0)");
    database.execute(delete).await?;
    let start = Instant::now();
    while database
        .query_number("SELECT COUNT(*) FROM purges".to_owned())
        .await?
        > 0
    {
        system.cluster.run(&["reconcile"]).await;
    }
    results.add("purge", "s", start.elapsed().as_secs_f64());
    Ok(versions(&system).await)
}
