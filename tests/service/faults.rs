//! Failures of the backends, as a client sees them.

#![expect(clippy::disallowed_types, reason = "no callers share these semaphores")]

use crate::system::{ADMIN_KEY, TIMEOUT, advance_clock, client_of, without_keys};
use adapters::memory::limiter::MemoryLimiter;
use adapters::memory::notifier::MemoryNotifier;
use adapters::memory::numbers::MemoryNumbers;
use adapters::sql::{SqlStore, open_sqlite};
use api::ApiSettings;
use async_trait::async_trait;
use futures::poll;
use http::Method;
use model::command::{Command, CreateChat, DeleteChat, Envelope, Origin};
use model::error::{Error, Result};
use model::{ChatKey, Content, FixedFields, GapCause, Number, Scope, State, Token, Uid};
use ops::persist::{self, CommandResult};
use ops::{Credential, NewMessage, Ops};
use ports::{ApplicationRecord, ApplicationRecords, Numbers, Ports, Publisher, Slot};
use process::settings::Auth;
use serde_json::json;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testkit::client::{Call, Client};
use testkit::eventually::eventually;
use testkit::memory_search::MemorySearch;
use testkit::response::Response;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

/// A queue in which every publish fails with the error that the test has set.
#[derive(Clone)]
struct FailingQueue(Arc<Mutex<fn() -> Error>>);

#[async_trait]
impl Publisher for FailingQueue {
    async fn slot(&self) -> Result<Box<dyn Slot>> {
        Ok(Box::new(self.clone()))
    }

    async fn ready(&self) -> Result<()> {
        Ok(())
    }
}

#[async_trait]
impl Slot for FailingQueue {
    async fn publish(self: Box<Self>, _: Envelope) -> Result<()> {
        let error = *self.0.lock().unwrap();
        Err(error())
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    None,
    Panic,
    Hang,
}

/// Fails to find applications, in the way that the test has set.
struct FailingRecords {
    store: SqlStore,
    fault: Arc<Mutex<Fault>>,
}

#[async_trait]
impl ApplicationRecords for FailingRecords {
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
        let fault = *self.fault.lock().unwrap();
        match fault {
            Fault::None => self.store.find(token).await,
            Fault::Panic => panic!("an internal secret"),
            Fault::Hang => std::future::pending().await,
        }
    }
}

struct FailingSystem {
    client: Client,
    ports: Ports,
    store: SqlStore,
    /// A chat that accepts messages, although it is not stored.
    chat: ChatKey,
    token: String,
    queue: FailingQueue,
    fault: Arc<Mutex<Fault>>,
    /// The path of an application with a chat that accepts messages.
    application: String,
    _dir: tempfile::TempDir,
}

async fn start_failing_system(settings: ApiSettings) -> FailingSystem {
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let queue = FailingQueue(Arc::new(Mutex::new(|| Error::Unroutable)));
    let fault = Arc::new(Mutex::new(Fault::None));
    let port = Arc::new(store.clone());
    let numbers = Arc::new(MemoryNumbers::new(port.clone(), 10));
    let ports = Ports {
        files: Default::default(),
        store: port,
        application_records: Arc::new(FailingRecords {
            store: store.clone(),
            fault: fault.clone(),
        }),
        numbers: numbers.clone(),
        publisher: Arc::new(queue.clone()),
        search: Arc::new(MemorySearch::default()),
        notifier: Arc::new(MemoryNotifier::default()),
    };
    let ops = Ops::new(ports.clone());
    let client = client_of(api::router(
        ops,
        Arc::new(MemoryLimiter::default()),
        settings,
    ));
    let created = client
        .call(Method::POST, "/api/v1/applications")
        .key(ADMIN_KEY)
        .json(json!({ "name": "a" }));
    let created = created.send().await.expect(201);
    let application = created.location();
    let token = created.string("token").to_owned();
    let tenant = store.find(Token::parse(&token).unwrap()).await.unwrap();
    let app = tenant.unwrap().app;
    let chat = ChatKey {
        app,
        number: Number::new(1).unwrap(),
    };
    numbers.mark(chat, State::Live).await;
    FailingSystem {
        client,
        ports,
        store,
        chat,
        token,
        queue,
        fault,
        application,
        _dir: dir,
    }
}

impl FailingSystem {
    /// Stores a command as a worker does.
    async fn store_command(&self, command: Command) {
        let (results, _) = persist::store(&self.store, command.queue(), &[command]).await;
        assert!(
            matches!(results[..], [CommandResult::Done(_)]),
            "{results:?}"
        );
    }

    async fn store_chat(&self, uid: Uid) {
        let create = CreateChat {
            retention_days: None,
            key: self.chat,
            uid,
            fingerprint: None,
            name: None,
            metadata: None,
            hide_members: false,
            external_key: None,
            members: BTreeMap::new(),
            accepted_at: model::clock::now(),
        };
        self.store_command(Command::CreateChat(create)).await;
    }

    /// A client of the same system with another queue.
    fn client_with(&self, queue: impl Publisher + 'static) -> Client {
        let ops = Ops::new(Ports {
            publisher: Arc::new(queue),
            ..self.ports.clone()
        });
        let limiter = Arc::new(MemoryLimiter::default());
        client_of(api::router(ops, limiter, without_keys()))
    }

    async fn send_message(&self) -> Response {
        let messages = format!("{}/chats/1/messages", self.application);
        self.client.post(&messages, json!({ "content": "x" })).await
    }
}

#[tokio::test]
async fn every_error_has_its_status_and_type() {
    let system = start_failing_system(without_keys()).await;
    type Row = (fn() -> Error, u16, &'static str);
    let table: [Row; 14] = [
        (|| Error::NotFound, 404, "not-found"),
        (|| Error::Gone, 410, "gone"),
        (|| Error::NotYetStored, 503, "not-yet-stored"),
        (
            || Error::Invalid {
                field: "content",
                problem: "p".into(),
                fix: "f".into(),
            },
            400,
            "invalid-request",
        ),
        (
            || Error::Refused("internal text".into()),
            400,
            "invalid-request",
        ),
        (|| Error::Unauthenticated, 401, "unauthenticated"),
        (
            || Error::QuotaExceeded {
                unit: "bytes",
                limit: 1,
                used: 1,
            },
            403,
            "quota-exceeded",
        ),
        (
            || Error::InFlight {
                retry_after_ms: 1_500,
            },
            409,
            "in-flight",
        ),
        (|| Error::IdempotencyMismatch, 422, "idempotency-mismatch"),
        (|| Error::Conflict, 503, "busy"),
        (|| Error::Busy("internal text".into()), 503, "busy"),
        (|| Error::Unroutable, 503, "unroutable"),
        (
            || Error::unavailable("store", "internal text"),
            503,
            "unavailable",
        ),
        (|| Error::internal("internal text"), 500, "internal"),
    ];
    for (error, status, slug) in table {
        *system.queue.0.lock().unwrap() = error;
        let response = system.send_message().await.expect_problem(status, slug);
        assert!(!response.text.contains("internal text"), "{response:?}");
        if status == 409 {
            assert_eq!(response.header("retry-after"), "2");
        }
    }
    *system.queue.0.lock().unwrap() = || Error::NeverStored {
        cause: GapCause::BlockLost,
    };
    assert_eq!(
        system
            .send_message()
            .await
            .expect_problem(404, "never-stored")
            .body["cause"],
        "block_lost"
    );
}

#[tokio::test]
async fn an_unknown_outcome_contains_the_number_and_id() {
    let system = start_failing_system(without_keys()).await;
    *system.queue.0.lock().unwrap() = || Error::OutcomeUnknown {
        number: None,
        uid: None,
    };
    let unknown = system
        .send_message()
        .await
        .expect_problem(503, "outcome-unknown");
    assert_eq!(unknown.body["number"], 1);
    assert_eq!(unknown.string("id").len(), 36);
    let path = format!("{}/chats/1/messages/1", system.application);
    system.client.get(&path).await.expect(202);

    let uid = Uid::from_digest([1; 16]);
    system.store_chat(uid).await;
    let chat = format!("{}/chats/1", system.application);
    let edit = system
        .client
        .call(Method::PATCH, &chat)
        .json(json!({ "name": "a" }));
    let unknown = edit.send().await.expect_problem(503, "outcome-unknown");
    assert_eq!(unknown.body["id"], uid.to_string());
}

#[tokio::test]
async fn a_chat_refuses_messages_after_a_deletion_whose_outcome_was_unknown() {
    let system = start_failing_system(without_keys()).await;
    system.store_chat(Uid::from_digest([1; 16])).await;
    *system.queue.0.lock().unwrap() = || Error::OutcomeUnknown {
        number: None,
        uid: None,
    };
    let chat = format!("{}/chats/1", system.application);
    let deleted = system.client.call(Method::DELETE, &chat).send().await;
    deleted.expect_problem(503, "outcome-unknown");
    // The queue has accepted the command, and a worker stores it later.
    let response = system.send_message().await;
    response.expect_problem(503, "outcome-unknown");
    let rev = Number::new(1).unwrap().into();
    let delete = DeleteChat {
        key: system.chat,
        rev,
        accepted_at: model::clock::now(),
        if_match: None,
    };
    system.store_command(Command::DeleteChat(delete)).await;
    let send = || system.send_message();
    eventually(TIMEOUT, send, |response| response.status == 410).await;
}

/// A queue that does not respond until the test notifies `confirm`. With `slots`, it has only
/// these.
#[derive(Clone, Default)]
struct SilentQueue {
    slots: Option<Arc<Semaphore>>,
    published: Arc<AtomicBool>,
    confirm: Arc<Notify>,
}

#[async_trait]
impl Publisher for SilentQueue {
    async fn slot(&self) -> Result<Box<dyn Slot>> {
        if let Some(slots) = &self.slots {
            slots.acquire().await.unwrap().forget();
        }
        Ok(Box::new(self.clone()))
    }

    async fn ready(&self) -> Result<()> {
        Ok(())
    }
}

#[async_trait]
impl Slot for SilentQueue {
    async fn publish(self: Box<Self>, _: Envelope) -> Result<()> {
        self.published.store(true, Ordering::SeqCst);
        self.confirm.notified().await;
        Ok(())
    }
}

#[tokio::test]
async fn a_create_that_times_out_reports_whether_it_may_be_stored() {
    let system = start_failing_system(without_keys()).await;
    let create = async |queue: &SilentQueue| {
        let ops = Ops::new(Ports {
            publisher: Arc::new(queue.clone()),
            ..system.ports.clone()
        });
        let tenant = ops.authenticate(&system.token, Credential::Open).await;
        let new = NewMessage {
            files: Default::default(),
            sender: None,
            content: Content::parse("x").unwrap(),
            metadata: None,
            fixed: FixedFields::default(),
            created_at: None,
        };
        let origin = Origin {
            deadline: Some(Instant::now() + Duration::from_millis(300)),
            ..Origin::default()
        };
        let chat = system.chat.number;
        let created = ops.create_message(tenant.unwrap().tenant, chat, new, None, origin);
        created.await.unwrap_err()
    };
    // Reserves a block of numbers, which may take longer than the deadline.
    let scope = Scope::Messages(system.chat);
    system.ports.numbers.take(scope, None).await.unwrap();
    let queue = SilentQueue::default();
    let error = create(&queue).await;
    let Error::OutcomeUnknown { number, uid } = error else {
        panic!("the message may be stored, but the error is {error:?}");
    };
    assert!(number.is_some() && uid.is_some());

    let slots = Arc::new(Semaphore::new(0));
    let queue = SilentQueue {
        slots: Some(slots.clone()),
        ..SilentQueue::default()
    };
    let error = create(&queue).await;
    assert!(matches!(error, Error::Busy(_)), "{error:?}");
    // The command could be published only now, and must not be.
    slots.add_permits(1);
    while Arc::strong_count(&queue.published) > 1 {
        tokio::task::yield_now().await;
    }
    assert!(!queue.published.load(Ordering::SeqCst));
}

#[tokio::test]
async fn a_repetition_waits_a_moment_until_the_first_request_is_confirmed() {
    let system = start_failing_system(without_keys()).await;
    // Reserves a block of numbers, so that taking one does not take time.
    let scope = Scope::Messages(system.chat);
    system.ports.numbers.take(scope, None).await.unwrap();
    let slots = Arc::new(Semaphore::new(1));
    let queue = SilentQueue {
        slots: Some(slots.clone()),
        ..SilentQueue::default()
    };
    let client = system.client_with(queue.clone());
    let messages = format!("{}/chats/1/messages", system.application);
    let create = || {
        let create = client.call(Method::POST, &messages).idempotency_key("key");
        tokio::spawn(create.json(json!({ "content": "a" })).send())
    };
    let until_no_slot_is_free = async || {
        while slots.available_permits() > 0 {
            tokio::task::yield_now().await;
        }
    };
    let first = create();
    until_no_slot_is_free().await;
    slots.add_permits(1);
    let repeated = create().await.unwrap();
    repeated.expect_problem(409, "in-flight");

    slots.add_permits(1);
    let repeated = create();
    until_no_slot_is_free().await;
    queue.confirm.notify_one();
    let first = first.await.unwrap().expect(201);
    let repeated = repeated.await.unwrap().expect(201);
    assert_eq!(repeated.text, first.text);
    assert!(repeated.replayed());
}

/// A queue without workers: it accepts every command, and the test stores it.
#[derive(Clone, Default)]
struct WaitingQueue(Arc<Mutex<Vec<Command>>>);

#[async_trait]
impl Publisher for WaitingQueue {
    async fn slot(&self) -> Result<Box<dyn Slot>> {
        Ok(Box::new(self.clone()))
    }

    async fn ready(&self) -> Result<()> {
        Ok(())
    }
}

#[async_trait]
impl Slot for WaitingQueue {
    async fn publish(self: Box<Self>, envelope: Envelope) -> Result<()> {
        self.0.lock().unwrap().push(envelope.command);
        Ok(())
    }
}

#[tokio::test]
async fn a_write_that_is_not_applied_in_time_is_accepted_or_its_outcome_is_unknown() {
    let system = start_failing_system(without_keys()).await;
    let queue = WaitingQueue::default();
    let client = system.client_with(queue.clone());
    let store_commands = async || {
        let commands = std::mem::take(&mut *queue.0.lock().unwrap());
        for command in commands {
            system.store_command(command).await;
        }
    };
    // No worker applies what this request writes while it waits, which is at most 10 seconds.
    let send_without_workers = async |request: Call| {
        let queued = || queue.0.lock().unwrap().len();
        let before = queued();
        let response = tokio::spawn(request.send());
        while queued() == before {
            tokio::task::yield_now().await;
        }
        advance_clock(Duration::from_secs(10)).await;
        response.await.unwrap()
    };
    let request = |method, path: &str| client.call(method, path).wait(1);
    let messages = format!("{}/chats/1/messages", system.application);
    let create = request(Method::POST, &messages).json(json!({ "content": "a" }));
    let created = send_without_workers(create).await.expect(201);
    assert_eq!(created.body["status"], "processing");
    assert_eq!(created.header("preference-applied"), "wait=1");
    store_commands().await;

    let message = created.location();
    let edit = |text: &str| {
        let edit = request(Method::PATCH, &message).header("if-match", "\"0-0\"");
        let edit = edit.idempotency_key(text);
        edit.json(json!({ "content": text }))
    };
    let unknown = send_without_workers(edit("b")).await;
    let unknown = unknown.expect_problem(503, "outcome-unknown");
    assert_eq!(unknown.body["number"], 1);
    let unknown = send_without_workers(edit("c")).await;
    unknown.expect_problem(503, "outcome-unknown");
    let delete = request(Method::DELETE, &message);
    let deleted = send_without_workers(delete).await.expect(202);
    assert_eq!(deleted.body["status"], "processing");
    // The workers return. The commands are delivered in another order, and the delete is still
    // missing.
    queue.0.lock().unwrap().truncate(2);
    queue.0.lock().unwrap().reverse();
    store_commands().await;
    let applied = edit("c").send().await.expect(200);
    assert!(applied.replayed());
    assert_eq!(applied.body["content"], "c");
    let refused = edit("b").send().await;
    refused.expect_problem(412, "precondition-failed");
}

#[tokio::test]
async fn a_panic_becomes_an_internal_error_without_its_message() {
    let system = start_failing_system(without_keys()).await;
    *system.fault.lock().unwrap() = Fault::Panic;
    let response = system
        .client
        .get(&system.application)
        .await
        .expect_problem(500, "internal");
    assert!(!response.text.contains("secret"), "{response:?}");
    *system.fault.lock().unwrap() = Fault::None;
    system.client.get(&system.application).await.expect(200);
}

#[tokio::test]
async fn no_request_runs_longer_than_15_seconds() {
    let system = start_failing_system(without_keys()).await;
    *system.fault.lock().unwrap() = Fault::Hang;
    let call = |method| system.client.call(method, &system.application);
    let mut read = pin!(call(Method::GET).send());
    let mut edit = pin!(call(Method::PATCH).json(json!({ "name": "new" })).send());
    assert!(poll!(&mut read).is_pending() && poll!(&mut edit).is_pending());
    advance_clock(Duration::from_secs(15)).await;
    read.await.expect_problem(504, "timeout");
    edit.await.expect_problem(503, "outcome-unknown");
}

#[tokio::test]
async fn a_panic_during_authentication_grants_no_access() {
    let keys = Auth::Keys {
        admin_keys: vec![ADMIN_KEY.into()],
    };
    let system = start_failing_system(ApiSettings {
        auth: keys,
        ..without_keys()
    })
    .await;
    *system.fault.lock().unwrap() = Fault::Panic;
    system
        .client
        .call(Method::GET, &system.application)
        .key("cs_x")
        .send()
        .await
        .expect_problem(500, "internal");
}
use std::collections::BTreeMap;
