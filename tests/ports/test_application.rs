//! Test data: one application with two chats, and batches of messages in the first chat.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use adapters::sql::SqlStore;
use model::command::{Command, CreateChat, Queue};
use model::rows::CommandOutcome;
use model::testing::text_message;
use model::{Access, AppId, ChatKey, KeyId, KeyRecord, Millis, Name, Number, Token, Uid, clock};
use ops::persist::{self, CommandResult};
use ports::{Applications, NewApplication};

pub(crate) struct TestApplication {
    pub(crate) app: AppId,
    /// The number of stored messages.
    pub(crate) stored: u64,
    /// The last message number that was used, whether the message was stored or not.
    last_number: u64,
}

impl TestApplication {
    pub(crate) async fn with_chats(store: &SqlStore) -> Self {
        let app = Self::without_chats(store).await;
        let chats: Vec<Command> = [1, 2].map(|n| create_chat(chat(app, n))).into();
        let (results, _) = persist::store(store, Queue::Chats, &chats).await;
        assert!(results.iter().all(is_new), "{results:?}");
        Self {
            app,
            stored: 0,
            last_number: 0,
        }
    }

    /// Creates an application without chats.
    pub(crate) async fn without_chats(store: &SqlStore) -> AppId {
        let app = AppId::from_random(clock::random_u64());
        create_application(store, app).await;
        app
    }

    /// Stores a batch of new messages; panics unless all of them are stored.
    pub(crate) async fn store_messages(&mut self, store: &SqlStore, messages: u64) {
        let results = self.try_to_store_messages(store, messages, "text").await;
        assert!(results.iter().all(is_new), "{results:?}");
    }

    /// Tries to store a batch of new messages under unused numbers, and returns the result of each.
    pub(crate) async fn try_to_store_messages(
        &mut self,
        store: &SqlStore,
        messages: u64,
        text: &str,
    ) -> Vec<CommandResult> {
        let numbers = self.last_number + 1..=self.last_number + messages;
        self.last_number += messages;
        let commands: Vec<Command> = numbers
            .map(|n| create_message(chat(self.app, 1), n, text))
            .collect();
        let (results, _) = persist::store(store, Queue::Messages, &commands).await;
        self.stored += results.iter().filter(|result| is_new(result)).count() as u64;
        results
    }
}

/// Creates an application with this id.
pub(crate) async fn create_application(store: &SqlStore, app: AppId) {
    let new = NewApplication {
        app,
        token: Token::from_random(clock::random_bytes()),
        name: Name::parse("test").unwrap(),
        idem_salt: clock::random_bytes(),
        idem_key: None,
        key: KeyRecord {
            id: KeyId::from_random(clock::random_u64()),
            hash: clock::random_bytes(),
            access: Access::Write,
            created_at: Millis::new(0),
            expires_at: None,
            revoked_at: None,
        },
    };
    store.create_application(new).await.unwrap();
}

fn is_new(result: &CommandResult) -> bool {
    matches!(result, CommandResult::Done(CommandOutcome::New))
}

fn chat(app: AppId, number: u64) -> ChatKey {
    ChatKey {
        app,
        number: Number::new(number).unwrap(),
    }
}

fn create_chat(key: ChatKey) -> Command {
    Command::CreateChat(CreateChat {
        retention_days: None,
        key,
        uid: Uid::from_digest(clock::random_bytes()),
        fingerprint: None,
        name: None,
        metadata: None,
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: Millis::new(0),
    })
}

fn create_message(chat: ChatKey, number: u64, text: &str) -> Command {
    let key = chat.message(Number::new(number).unwrap());
    let uid = Uid::from_digest(clock::random_bytes());
    Command::CreateMessage(text_message(key, uid, text, Millis::new(0)))
}
use std::collections::BTreeMap;
