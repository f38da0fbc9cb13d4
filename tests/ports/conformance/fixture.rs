//! Fixtures for the store's conformance tests: new applications, and helpers that write and read
//! their rows.
//!
//! Every test creates its own applications and looks only at their rows, so the tests also pass on
//! a store that is in use. Commands are executed through `persist::store`, as in a worker.

use model::command::{
    Command, CreateChat, CreateMessage, DeleteChat, DeleteMessage, EditMessage, Queue,
};
use model::error::{Error, Result};
use model::rows::CommandOutcome;
use model::testing::text_message;
use model::{
    Access, AppId, ChatKey, Content, Fingerprint, IfMatch, KeyId, KeyRecord, Message, MessageKey,
    Millis, Name, Number, Rev, TenantId, Token, Uid, Usage,
};
use ops::persist::{self, CommandResult};
use ports::{
    ApplicationRecords, Applications, ChangeLog, Creation, GlobalReader, Inboxes, Lookup, Members,
    NewApplication, ProfileStore, Reactions, Reader, Sequences, Upkeep, Webhooks, Writer,
};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a test waits for something that happens in the background.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// The current time in all these tests.
pub(crate) const NOW: Millis = Millis::new(1_700_000_000_000);

/// All ports of one store, independent of the adapter.
#[derive(Clone)]
pub(crate) struct Store {
    /// What `Ops` gets.
    pub(crate) all: Arc<dyn ports::Store>,
    /// What `chat-worker reconcile` gets.
    pub(crate) reconcile: Arc<dyn ports::Store>,
    pub(crate) applications: Arc<dyn Applications>,
    pub(crate) records: Arc<dyn ApplicationRecords>,
    pub(crate) members: Arc<dyn Members>,
    pub(crate) inboxes: Arc<dyn Inboxes>,
    pub(crate) reactions: Arc<dyn Reactions>,
    pub(crate) profiles: Arc<dyn ProfileStore>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) global_reader: Arc<dyn GlobalReader>,
    pub(crate) writer: Arc<dyn Writer>,
    pub(crate) change_log: Arc<dyn ChangeLog>,
    pub(crate) sequences: Arc<dyn Sequences>,
    pub(crate) upkeep: Arc<dyn Upkeep>,
    pub(crate) webhooks: Arc<dyn Webhooks>,
}

impl Store {
    /// The token of a new application.
    pub(crate) async fn new_token(&self) -> Token {
        Tenant::new(self).await.token
    }

    pub(crate) fn of(store: impl ports::Store + ApplicationRecords + Writer + 'static) -> Self {
        let store = Arc::new(store);
        Self {
            all: store.clone(),
            reconcile: store.clone(),
            applications: store.clone(),
            records: store.clone(),
            members: store.clone(),
            inboxes: store.clone(),
            reactions: store.clone(),
            profiles: store.clone(),
            reader: store.clone(),
            global_reader: store.clone(),
            writer: store.clone(),
            change_log: store.clone(),
            sequences: store.clone(),
            upkeep: store.clone(),
            webhooks: store,
        }
    }

    pub(super) async fn create(&self, new: &NewApplication) -> Creation {
        retry(|| self.applications.create_application(new.clone())).await
    }

    /// Executes the commands as a worker does, and returns the outcome of each.
    pub(super) async fn execute(&self, commands: &[Command]) -> Vec<CommandOutcome> {
        let (results, _) = persist::store(&*self.writer, Queue::Messages, commands).await;
        let outcomes = results.into_iter().map(|result| match result {
            CommandResult::Done(outcome) => outcome,
            other => panic!("the command was not executed: {other:?}"),
        });
        outcomes.collect()
    }

    pub(super) async fn fold(&self) {
        while retry(|| self.upkeep.fold(7)).await > 0 {}
    }

    /// Folds the whole ledger in one transaction.
    pub(super) async fn fold_in_one_transaction(&self) {
        retry(|| self.upkeep.fold(5_000)).await;
    }
}

/// A new application that only one test uses.
#[derive(Clone)]
pub(crate) struct Tenant {
    pub(super) store: Store,
    pub(super) id: TenantId,
    pub(super) token: Token,
}

impl Tenant {
    pub(super) async fn new(store: &Store) -> Self {
        let new = new_application();
        assert_eq!(store.create(&new).await, Creation::Created);
        Self {
            store: store.clone(),
            id: model::testing::tenant(new.app),
            token: new.token,
        }
    }

    /// A new application with chats 1 to `chats`.
    pub(crate) async fn with_chats(store: &Store, chats: u64) -> Self {
        let tenant = Self::new(store).await;
        let commands: Vec<Command> = (1..=chats)
            .map(|n| Command::CreateChat(create_chat(tenant.chat(n))))
            .collect();
        tenant.store.execute(&commands).await;
        tenant
    }

    pub(crate) fn app(&self) -> AppId {
        self.id.app()
    }

    pub(crate) fn chat(&self, chat: u64) -> ChatKey {
        self.app().chat(number(chat))
    }

    pub(super) fn message(&self, chat: u64, message: u64) -> MessageKey {
        self.chat(chat).message(number(message))
    }

    pub(crate) async fn execute(
        &self,
        commands: impl IntoIterator<Item = Command>,
    ) -> Vec<CommandOutcome> {
        let commands: Vec<Command> = commands.into_iter().collect();
        self.store.execute(&commands).await
    }

    /// Stores messages with these numbers. The content of each message contains its number.
    pub(crate) async fn create_messages(
        &self,
        chat: u64,
        numbers: impl IntoIterator<Item = u64>,
    ) -> Vec<CreateMessage> {
        let creates: Vec<CreateMessage> = numbers
            .into_iter()
            .map(|n| create_message(self.message(chat, n), &format!("message {n}")))
            .collect();
        self.execute(creates.iter().cloned().map(Command::CreateMessage))
            .await;
        creates
    }

    /// Deletes these messages, with consecutive revs that start with `rev`.
    pub(super) async fn delete_messages(
        &self,
        chat: u64,
        rev: i64,
        numbers: impl IntoIterator<Item = u64>,
    ) {
        let deletes = numbers
            .into_iter()
            .zip(rev..)
            .map(|(n, rev)| delete_message(self.message(chat, n), rev));
        self.execute(deletes).await;
    }

    pub(super) async fn read(&self, chat: u64, message: u64) -> Lookup<Message> {
        let message = self
            .store
            .reader
            .message(self.id, number(chat), number(message));
        message.await.expect("message")
    }

    /// Whether the condition of the edit or delete with this rev held.
    pub(super) async fn precondition(&self, chat: u64, rev: i64) -> Option<bool> {
        let rev = Rev::from_stored(rev);
        let held = self.store.reader.precondition(self.id, number(chat), rev);
        held.await.expect("precondition")
    }

    /// The `messages_count` of a chat.
    pub(super) async fn messages_count(&self, chat: u64) -> u64 {
        match self.store.reader.chat(self.id, number(chat)).await {
            Ok(Lookup::Live(chat)) => chat.messages_count,
            other => panic!("chat {chat} is live: {other:?}"),
        }
    }

    /// The `chats_count` of the application.
    pub(super) async fn chats_count(&self) -> u64 {
        let application = self.store.applications.application(self.id).await;
        application
            .expect("show")
            .expect("the application is live")
            .chats_count
    }

    /// What the application uses of its quota, as of the last fold.
    pub(super) async fn used(&self) -> Usage {
        let application = self.store.applications.application(self.id).await;
        application
            .expect("show")
            .expect("the application is live")
            .used
    }

    pub(super) async fn delete(&self) {
        let deleted = retry(|| self.store.applications.delete_application(self.id, NOW)).await;
        assert!(deleted, "a live application can be deleted");
    }
}

pub(crate) fn number(value: u64) -> Number {
    Number::new(value).expect("the number is in range")
}

pub(super) fn new_uid() -> Uid {
    Uid::from_digest(rand::random())
}

pub(crate) fn new_application() -> NewApplication {
    NewApplication {
        app: AppId::from_random(rand::random()),
        token: Token::from_random(rand::random()),
        name: Name::parse("conformance").expect("the name is valid"),
        idem_salt: rand::random(),
        idem_key: None,
        key: new_key(),
    }
}

pub(super) fn new_key() -> KeyRecord {
    KeyRecord {
        id: KeyId::from_random(rand::random()),
        hash: rand::random(),
        access: Access::Write,
        created_at: NOW,
        expires_at: None,
        revoked_at: None,
    }
}

pub(super) fn content(text: &str) -> Content {
    Content::parse(text).expect("the content is valid")
}

pub(crate) fn create_chat(key: ChatKey) -> CreateChat {
    CreateChat {
        retention_days: None,
        key,
        uid: new_uid(),
        fingerprint: Some(Fingerprint::of(&[b"chat"])),
        name: Some(Name::parse(format!("chat {}", key.number)).expect("the name is valid")),
        metadata: None,
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: NOW,
    }
}

pub(crate) fn create_message(key: MessageKey, text: &str) -> CreateMessage {
    CreateMessage {
        fingerprint: Some(Fingerprint::of(&[text.as_bytes()])),
        ..text_message(key, new_uid(), text, NOW)
    }
}

pub(crate) fn edit_message(key: MessageKey, rev: i64, text: &str) -> Command {
    Command::EditMessage(EditMessage {
        key,
        rev: Rev::from_stored(rev),
        by_author: false,
        content: Some(content(text)),
        metadata: None,
        accepted_at: NOW.plus(rev),
        if_match: None,
    })
}

/// Like `edit_message`, but with a condition.
pub(crate) fn edit_message_if(
    condition: IfMatch,
    key: MessageKey,
    rev: i64,
    text: &str,
) -> Command {
    Command::EditMessage(EditMessage {
        key,
        rev: Rev::from_stored(rev),
        by_author: false,
        content: Some(content(text)),
        metadata: None,
        accepted_at: NOW.plus(rev),
        if_match: Some(condition),
    })
}

pub(crate) fn delete_message(key: MessageKey, rev: i64) -> Command {
    Command::DeleteMessage(DeleteMessage {
        key,
        rev: Rev::from_stored(rev),
        accepted_at: NOW.plus(rev),
        if_match: None,
    })
}

pub(crate) fn delete_chat(key: ChatKey, rev: i64) -> Command {
    Command::DeleteChat(DeleteChat {
        key,
        rev: Rev::from_stored(rev),
        accepted_at: NOW.plus(rev),
        if_match: None,
    })
}

/// Returns the object. Panics if it is deleted or does not exist.
pub(crate) fn expect_live<T: Debug>(lookup: Lookup<T>) -> T {
    match lookup {
        Lookup::Live(value) => value,
        other => panic!("expected a live object, got {other:?}"),
    }
}

/// Retries after `Conflict` and `Busy`, the errors that the ports define as temporary.
pub(super) async fn retry<T, F: Future<Output = Result<T>>>(mut attempt: impl FnMut() -> F) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt().await {
            Err(Error::Conflict | Error::Busy(_)) if Instant::now() < deadline => {
                tokio::task::yield_now().await;
            }
            result => return result.expect("the store works"),
        }
    }
}

/// Polls `probe` until it returns true, less and less often; panics after `TIMEOUT`.
pub(super) async fn eventually<F: Future<Output = bool>>(what: &str, mut probe: impl FnMut() -> F) {
    let deadline = Instant::now() + TIMEOUT;
    let mut pause = Duration::from_millis(1);
    while !probe().await {
        assert!(Instant::now() < deadline, "not within {TIMEOUT:?}: {what}");
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(Duration::from_millis(100));
    }
}
