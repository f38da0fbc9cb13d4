//! After a database was restored from a backup, no number is given that may have been given before.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use adapters::sql::{RaisedSequences, after_restore};
use model::{AppId, ChatKey, Number, Scope, clock};
use ports::{BlockRequest, ChangeLog, Sequences, Upkeep, Webhooks};

/// How long ago the last row of the backup was written.
const AGE_S: i64 = 500;

async fn after_a_restore_every_sequence_jumps_even_if_the_backup_lacks_it(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let store = database.store();
    // The content of the backup: an application with a chat whose messages were first numbered
    // after the backup was made, so that their sequence is missing.
    let app = AppId::from_random(rand::random());
    let chat_with = |number| ChatKey {
        app,
        number: Number::new(number).unwrap(),
    };
    let chat = chat_with(1);
    let fill = format!(
        "INSERT INTO applications (app_id, token, name, idem_salt, state, created_at, updated_at) \
         VALUES ({0}, 'token', 'name', REPEAT('s', 32), 0, 0, {1}); \
         INSERT INTO chats (app_id, number, name_rev, metadata_rev, state, rev, created_at, updated_at) \
         VALUES ({0}, 1, 0, 0, 0, 0, 0, 0); \
         INSERT INTO webhooks (uid, app_id, url, secret, old_secret_until, last, mark, sent_through, enabled, test_requested, failures, \
         next_attempt_at, lease, leased_until, created_at, updated_at) \
         VALUES (REPEAT('u', 16), {0}, 'https://example.com/', REPEAT('s', 32), 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0)",
        app.get(),
        clock::now().get() - AGE_S * 1_000
    );
    database.execute(fill).await;
    let reserve = |scope, expected_lo| {
        let store = store.clone();
        let request = BlockRequest {
            scope,
            size: 256,
            expected_lo,
            at_least: 0,
        };
        async move { store.reserve(&[request]).await.unwrap()[0] }
    };
    let chats = Scope::Chats(app);
    assert_eq!(reserve(chats, None).await.hi, 256);
    let RaisedSequences { scopes, by } = after_restore(&database.settings()).await.unwrap();
    assert_eq!(scopes, 1);
    assert!(by > 1_000_000 + 1_000 * AGE_S.cast_unsigned(), "{by}");
    let now = clock::now();
    let webhook = store
        .lease_webhooks(now, now, 1, &[])
        .await
        .unwrap()
        .remove(0);
    let last = webhook.webhook.state.last;
    let known = store.changes_after(app, last, 1).await.unwrap();
    assert_eq!(known, None, "its receiver gets a reset");
    // A chat that was in a queue during the restore, and a new one.
    let create = |number, created_at| {
        format!(
            "INSERT INTO chats (app_id, number, name_rev, metadata_rev, state, rev, created_at, updated_at) \
             VALUES ({}, {number}, 0, 0, 0, 0, {created_at}, 0)",
            app.get()
        )
    };
    database.execute(create(2, 1)).await;
    database.execute(create(3, clock::now().get() + 1)).await;
    let new = Scope::Messages(chat_with(3));
    assert_eq!(reserve(new, None).await.lo, 0);
    for (scope, before) in [
        (chats, 256),
        (Scope::Messages(chat), 0),
        (Scope::Revs(chat), 0),
        (Scope::Messages(chat_with(2)), 0),
    ] {
        let block = reserve(scope, None).await;
        assert_eq!(block.lo, before + by, "{scope:?}");
        let jumps = store.jumps(scope, 0, block.hi).await.unwrap();
        assert_eq!(jumps, [before + by], "{scope:?}");
    }
    store.close().await;
}

super::on_both!(after_a_restore_every_sequence_jumps_even_if_the_backup_lacks_it,);
