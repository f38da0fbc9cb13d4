//! The id of a system in its database, on both servers.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use adapters::sql::migrate;
use model::Token;
use ports::ApplicationRecords;

super::on_both!(
    each_database_gets_its_own_id_once,
    a_store_refuses_a_database_whose_id_has_changed,
);

async fn each_database_gets_its_own_id_once(server: &str) {
    let (Some(one), Some(other)) = (Database::new(server).await, Database::new(server).await)
    else {
        return;
    };
    let id = one.store().system_id().await.unwrap();
    assert_ne!(other.store().system_id().await.unwrap(), id);
    migrate(&one.settings()).await.unwrap();
    assert_eq!(one.store().system_id().await.unwrap(), id);
}

async fn a_store_refuses_a_database_whose_id_has_changed(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let (connected, unconnected) = (database.store(), database.store());
    let id = connected.system_id().await.unwrap();
    unconnected.identity().observe(id);
    let separated = database.store().separate_copy().await.unwrap();
    assert_eq!(separated.previous, id);

    // A new connection notices it before its first statement, an open one when it reads the id.
    connected.system_id().await.unwrap_err();
    for store in [connected, unconnected] {
        let refused = store.find(Token::from_random([1; 16])).await.unwrap_err();
        let expected = format!("now belongs to the system {}", separated.id);
        assert!(refused.to_string().contains(&expected), "{refused}");
    }
}
