//! Test data: an application and the command that creates its first chat; and two ways to apply a
//! command.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use adapters::sql::SqlStore;
use model::command::{Command, CreateChat, Queue};
use model::error::Result;
use model::rows::{CommandOutcome, ExistingRows, Plan};
use model::{Access, AppId, ChatKey, KeyId, KeyRecord, Millis, Name, Number, Token, Uid, clock};
use ops::persist::{self, CommandResult};
use ports::{Applications, NewApplication, Writer};

pub(super) fn application() -> NewApplication {
    NewApplication {
        app: AppId::from_random(rand::random()),
        token: Token::from_random(rand::random()),
        name: Name::parse("name").unwrap(),
        idem_salt: rand::random(),
        idem_key: None,
        key: KeyRecord {
            id: KeyId::from_random(rand::random()),
            hash: rand::random(),
            access: Access::Write,
            created_at: Millis::new(0),
            expires_at: None,
            revoked_at: None,
        },
    }
}

/// Creates an application, and returns the command that creates its first chat.
pub(super) async fn create_chat(store: &SqlStore) -> Command {
    let application = application();
    let key = ChatKey {
        app: application.app,
        number: Number::new(1).unwrap(),
    };
    store.create_application(application).await.unwrap();
    Command::CreateChat(CreateChat {
        retention_days: None,
        key,
        uid: Uid::from_digest(rand::random()),
        fingerprint: None,
        name: None,
        metadata: None,
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: Millis::new(0),
    })
}

/// Applies the command once, without retries.
pub(super) async fn apply(store: &SqlStore, command: &Command) -> Result<Plan> {
    let commands = std::slice::from_ref(command);
    let plan = |existing: &ExistingRows| persist::plan(commands, existing, clock::now());
    store.apply(&persist::keys(commands), &plan).await
}

/// Applies the command as a worker does, with retries.
pub(super) async fn apply_with_retries(store: &SqlStore, command: &Command) -> CommandOutcome {
    let commands = std::slice::from_ref(command);
    let (mut results, _) = persist::store(store, Queue::Chats, commands).await;
    match results.pop() {
        Some(CommandResult::Done(outcome)) => outcome,
        other => panic!("the command was not applied: {other:?}"),
    }
}
use std::collections::BTreeMap;
