//! Clients that create, edit, delete, read and count concurrently, and record the results.
//!
//! While the system is down, clients wait. A request in flight when it goes down has an unknown
//! result, and a create with an idempotency key is retried until its result is certain.

use crate::checker::{Invocation, Operation, OperationResult, Scope};
use crate::client::{Call, Client};
use crate::eventually::eventually;
use crate::response::Response;
use futures::future::join_all;
use rand::RngExt;
use rand::rngs::SmallRng;
use reqwest::Method;
use serde_json::json;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

/// The `Client` to use at the moment. `None` while the system is down.
pub type CurrentClient = watch::Receiver<Option<Client>>;

/// The fraction of requests that create a chat.
const NEW_CHATS: f64 = 0.02;

/// The state that all clients share.
pub struct Load {
    /// The chats that the clients write to, created by `prepare`.
    pub chats: Vec<Scope>,
    /// The clients stop when this many creates were accepted.
    target: u64,
    /// The fraction of requests that clients abandon in flight.
    hang_ups: f64,
    /// How long each client waits between two requests.
    pause: Duration,
    alone: bool,
    ended: AtomicBool,
    accepted: AtomicU64,
    unsent: AtomicU64,
    start: Instant,
    history: Mutex<Vec<Operation>>,
}

impl Load {
    pub fn new(target: u64) -> Self {
        Self {
            chats: Vec::new(),
            target,
            hang_ups: 0.0,
            pause: Duration::ZERO,
            alone: false,
            ended: AtomicBool::new(false),
            accepted: AtomicU64::new(0),
            unsent: AtomicU64::new(0),
            start: Instant::now(),
            history: Mutex::default(),
        }
    }

    /// Clients abort this fraction of their requests in flight.
    pub fn with_hang_ups(self, hang_ups: f64) -> Self {
        Self { hang_ups, ..self }
    }

    /// Clients wait this long between two requests. Without a pause they use all available CPU
    /// time.
    pub fn with_pause(self, pause: Duration) -> Self {
        Self { pause, ..self }
    }

    /// No other test has writers meanwhile. This is for tests in which no request may time out.
    pub fn alone(self) -> Self {
        Self {
            alone: true,
            ..self
        }
    }

    pub fn is_alone(&self) -> bool {
        self.alone
    }

    /// The number of creates that were accepted so far.
    pub fn accepted(&self) -> u64 {
        self.accepted.load(Ordering::Relaxed)
    }

    /// The number of requests so far that were not sent, because the connection failed.
    pub fn unsent(&self) -> u64 {
        self.unsent.load(Ordering::Relaxed)
    }

    pub fn is_over(&self) -> bool {
        self.accepted() >= self.target || self.ended.load(Ordering::Relaxed)
    }

    /// Tells the clients to stop after their current operation.
    pub fn end(&self) {
        self.ended.store(true, Ordering::Relaxed);
    }

    /// All operations so far, in the order in which they ended.
    pub fn history(&self) -> Vec<Operation> {
        self.history.lock().expect(NO_PANIC).clone()
    }

    /// Creates applications with chats for the clients.
    pub async fn prepare(&mut self, client: &Client, applications: usize, chats_each: usize) {
        for application in 0..applications {
            let name = json!({ "name": format!("application {application}") });
            let create = || client.post("/api/v1/applications", name.clone());
            let created =
                eventually(PREPARE_TIMEOUT, create, |created| created.status == 201).await;
            let scope = Scope {
                app: created.string("token").to_owned(),
                chat: None,
            };
            let (load, scope) = (&*self, &scope);
            let created = (0..chats_each).map(async |chat| {
                let content = format!("chat{chat} of application{application}");
                let create = || load.create_chat(client, scope, &content);
                let chat = eventually(PREPARE_TIMEOUT, create, Result::is_ok).await;
                let (app, chat) = (scope.app.clone(), chat.ok());
                Scope { app, chat }
            });
            let mut chats = join_all(created).await;
            chats.sort();
            self.chats.extend(chats);
        }
    }

    /// Records one attempt to create a chat. Returns its number, or the response that refused it.
    async fn create_chat(&self, client: &Client, scope: &Scope, name: &str) -> Result<u64, String> {
        let invocation = Invocation::Create {
            key: Some(name.to_owned()),
            content: name.to_owned(),
        };
        let invoked_at = self.now();
        let response = request(client, scope, None, &invocation).send().await;
        let result = result_of(&invocation, &response);
        self.record(
            u32::MAX,
            scope,
            invocation,
            invoked_at,
            result.clone(),
            None,
        );
        match result {
            OperationResult::Ok { number, .. } => Ok(number),
            _ => Err(response.text),
        }
    }

    fn now(&self) -> u64 {
        self.time_of(Instant::now())
    }

    /// This moment as a time of the history.
    pub fn time_of(&self, moment: Instant) -> u64 {
        u64::try_from((moment - self.start).as_nanos()).expect("the run is shorter than 500 years")
    }

    fn record(
        &self,
        client: u32,
        scope: &Scope,
        invocation: Invocation,
        invoked_at: u64,
        result: OperationResult,
        reason: Option<String>,
    ) {
        if matches!(
            (&invocation, &result),
            (Invocation::Create { .. }, OperationResult::Ok { .. })
        ) {
            self.accepted.fetch_add(1, Ordering::Relaxed);
        }
        let op = Operation {
            client,
            scope: scope.clone(),
            invocation,
            invoked_at,
            completed_at: self.now(),
            result,
            reason,
        };
        self.history.lock().expect(NO_PANIC).push(op);
    }
}

/// Time for a system to accept what `prepare` creates, shortly after a fault.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client that cannot connect waits for `current_client` to change.
const DOWN_NOTICE_TIMEOUT: Duration = Duration::from_millis(50);
const NO_PANIC: &str = "nothing panics while holding this lock";

/// How long a client waits at least before it retries a refused request.
const BUSY_PAUSE: Duration = Duration::from_millis(50);
/// The `reason` of an operation that the client aborted.
pub const HUNG_UP: &str = "the client hung up";

/// One client, with its own random numbers and its own list of the objects that it created.
pub struct Writer {
    pub load: Arc<Load>,
    pub current_client: CurrentClient,
    pub client: u32,
    pub rng: SmallRng,
    /// How long the last request took that was not aborted. The next one is aborted within this
    /// time, if at all.
    last_duration: Duration,
    /// How long it waits before it continues after a refusal.
    busy_pause: Duration,
    written: u64,
    /// Messages of this client that were accepted.
    messages: Vec<(Scope, u64)>,
    /// Chats that this client created. No other client writes to them.
    own_chats: Vec<(Scope, u64)>,
}

impl Writer {
    pub fn new(load: Arc<Load>, current_client: CurrentClient, client: u32, rng: SmallRng) -> Self {
        Self {
            busy_pause: BUSY_PAUSE.max(load.pause),
            load,
            current_client,
            client,
            rng,
            last_duration: Duration::ZERO,
            written: 0,
            messages: Vec::new(),
            own_chats: Vec::new(),
        }
    }

    /// Sends random requests until enough creates were accepted.
    pub async fn run(mut self) {
        while !self.load.is_over() {
            match self.rng.random_range(0..100) {
                _ if self.rng.random_bool(NEW_CHATS) => self.create_chat().await,
                0..72 => self.create_message().await,
                72..80 => self.edit().await,
                80..84 => self.delete().await,
                84..95 => self.read().await,
                _ => self.count().await,
            }
            if !self.load.pause.is_zero() {
                tokio::time::sleep(self.load.pause).await;
            }
        }
    }

    /// Only creates messages: `per_second` in each second, until there are `total`. Clients that
    /// start together send together, so the servers can write in batches.
    pub async fn run_at_rate(mut self, per_second: u32, total: usize) {
        self.busy_pause = Duration::from_secs(1);
        let mut seconds = tokio::time::interval(self.busy_pause);
        seconds.set_missed_tick_behavior(MissedTickBehavior::Skip);
        while !self.load.is_over() && self.messages.len() < total {
            seconds.tick().await;
            for _ in 0..per_second {
                self.create_message().await;
            }
        }
    }

    async fn create_message(&mut self) {
        let scope = if self.rng.random_bool(0.1) {
            self.own_chat()
        } else {
            None
        };
        let scope = scope.unwrap_or_else(|| {
            let chat = self.rng.random_range(0..self.load.chats.len());
            self.load.chats[chat].clone()
        });
        if let Some(number) = self.create(&scope).await {
            self.messages.push((scope, number));
        }
    }

    /// One of the chats that this client created. It may be deleted by now.
    fn own_chat(&mut self) -> Option<Scope> {
        if self.own_chats.is_empty() {
            return None;
        }
        let index = self.rng.random_range(0..self.own_chats.len());
        let (chats, number) = &self.own_chats[index];
        Some(Scope {
            app: chats.app.clone(),
            chat: Some(*number),
        })
    }

    async fn create_chat(&mut self) {
        let chat = self.rng.random_range(0..self.load.chats.len());
        let app = self.load.chats[chat].app.clone();
        let scope = Scope { app, chat: None };
        if let Some(number) = self.create(&scope).await {
            self.own_chats.push((scope, number));
        }
    }

    /// Half of all creates have an idempotency key, and are retried until their result is certain.
    async fn create(&mut self, scope: &Scope) -> Option<u64> {
        let content = self.next_content();
        let keyed = self.rng.random_bool(0.5);
        let key = keyed.then(|| format!("{content} {}", self.client));
        let invocation = Invocation::Create { key, content };
        let mut number = None;
        loop {
            match self.send(scope, None, invocation.clone()).await {
                Some(OperationResult::Ok { number: given, .. }) => {
                    number = Some(given);
                    // Some clients repeat a create although it was accepted.
                    if !keyed || self.rng.random_bool(0.9) {
                        return number;
                    }
                }
                // Not sent, unknown or temporarily refused: the create is retried with the same
                // key.
                None
                | Some(
                    OperationResult::Unknown
                    | OperationResult::Processing
                    | OperationResult::Fail { status: 409 | 503 },
                ) if keyed => {}
                _ => return number,
            }
        }
    }

    async fn edit(&mut self) {
        let Some((scope, number)) = self.random_object() else {
            return;
        };
        let content = self.next_content();
        self.send(&scope, Some(number), Invocation::Edit { number, content })
            .await;
    }

    async fn delete(&mut self) {
        if let Some((scope, number)) = self.random_object() {
            self.send(&scope, Some(number), Invocation::Delete { number })
                .await;
        }
    }

    async fn read(&mut self) {
        if let Some((scope, number)) = self.random_object() {
            self.send(&scope, Some(number), Invocation::Read { number })
                .await;
        }
    }

    async fn count(&mut self) {
        let chat = self.rng.random_range(0..self.load.chats.len());
        let mut scope = self.load.chats[chat].clone();
        if self.rng.random_bool(0.2) {
            scope.chat = None;
        }
        self.send(&scope, None, Invocation::Count).await;
    }

    /// One of the messages that this client created, or sometimes one of its chats.
    fn random_object(&mut self) -> Option<(Scope, u64)> {
        let objects = if self.rng.random_bool(0.1) {
            &self.own_chats
        } else {
            &self.messages
        };
        if objects.is_empty() {
            return None;
        }
        let index = self.rng.random_range(0..objects.len());
        Some(objects[index].clone())
    }

    /// Text that is unique in this run. Its last word is the name of this client.
    fn next_content(&mut self) -> String {
        self.written += 1;
        let (client, written) = (self.client, self.written);
        format!("u{client}x{written} writer{client}")
    }

    /// Waits until the system is up, sends a request and records its result. `None`: the request
    /// was never sent.
    async fn send(
        &mut self,
        scope: &Scope,
        number: Option<u64>,
        invocation: Invocation,
    ) -> Option<OperationResult> {
        let client = self.current_client.wait_for(Option::is_some).await;
        let client = client.expect("the sender outlives the load").clone();
        let client = client.expect("`wait_for` returns a client");
        let invoked_at = self.load.now();
        let request = request(&client, scope, number, &invocation).try_send();
        let response = if self.rng.random_bool(self.load.hang_ups) {
            let patience = self.last_duration.mul_f64(self.rng.random());
            tokio::time::timeout(patience, request).await
        } else {
            let response = request.await;
            self.last_duration = Duration::from_nanos(self.load.now() - invoked_at);
            Ok(response)
        };
        let (result, reason) = match response {
            Ok(Ok(response)) => {
                let result = result_of(&invocation, &response);
                let has_reason = matches!(
                    result,
                    OperationResult::Fail { .. } | OperationResult::Unknown
                );
                let reason = || format!("{} {}", response.status, response.text);
                (result, has_reason.then(reason))
            }
            Ok(Err(error)) if error.is_connect() => {
                self.load.unsent.fetch_add(1, Ordering::Relaxed);
                // The system went down, but `current_client` has not changed yet.
                tokio::time::timeout(DOWN_NOTICE_TIMEOUT, self.current_client.changed())
                    .await
                    .ok();
                return None;
            }
            // The debug format of an error includes its sources.
            Ok(Err(error)) => (OperationResult::Unknown, Some(format!("{error:?}"))),
            Err(_) => (OperationResult::Unknown, Some(HUNG_UP.to_owned())),
        };
        self.load.record(
            self.client,
            scope,
            invocation,
            invoked_at,
            result.clone(),
            reason,
        );
        if matches!(result, OperationResult::Fail { status: 409 | 503 }) {
            tokio::time::sleep(self.busy_pause).await;
        }
        Some(result)
    }
}

fn request(client: &Client, scope: &Scope, number: Option<u64>, invocation: &Invocation) -> Call {
    let path = path_of(scope, number);
    match invocation {
        Invocation::Create { key, .. } => {
            let call = client
                .call(Method::POST, &path)
                .json(body_of(scope, invocation));
            match key {
                Some(key) => call.idempotency_key(key),
                None => call,
            }
        }
        Invocation::Edit { .. } => client
            .call(Method::PATCH, &path)
            .json(body_of(scope, invocation)),
        Invocation::Delete { .. } => client.call(Method::DELETE, &path),
        Invocation::Read { .. } => client.call(Method::GET, &path),
        Invocation::Count => client.call(Method::GET, &parent_of(scope)),
    }
}

/// The path of the application or chat that contains the objects of the scope.
pub fn parent_of(scope: &Scope) -> String {
    match scope.chat {
        Some(chat) => format!("/api/v1/applications/{}/chats/{chat}", scope.app),
        None => format!("/api/v1/applications/{}", scope.app),
    }
}

/// The path of the scope's list, or of one object in it.
pub fn path_of(scope: &Scope, number: Option<u64>) -> String {
    let list = if scope.chat.is_some() {
        "messages"
    } else {
        "chats"
    };
    let parent = parent_of(scope);
    match number {
        Some(number) => format!("{parent}/{list}/{number}"),
        None => format!("{parent}/{list}"),
    }
}

/// The JSON field that holds the text of a message or the name of a chat.
pub fn text_field(scope: &Scope) -> &'static str {
    if scope.chat.is_some() {
        "content"
    } else {
        "name"
    }
}

fn body_of(scope: &Scope, invocation: &Invocation) -> serde_json::Value {
    match invocation {
        Invocation::Create { content, .. } | Invocation::Edit { content, .. } => {
            json!({ text_field(scope): content })
        }
        Invocation::Delete { .. } | Invocation::Read { .. } | Invocation::Count => json!(null),
    }
}

fn result_of(invocation: &Invocation, response: &Response) -> OperationResult {
    let object = || {
        (
            response.number(),
            response.id().to_owned(),
            rev_of(response),
        )
    };
    match (invocation, response.status) {
        (Invocation::Count, 200) => {
            let counts = ["messages_count", "chats_count"].map(|name| &response.body[name]);
            let count = counts.into_iter().find_map(serde_json::Value::as_u64);
            OperationResult::Counted(
                count.expect("a chat has messages_count, and an application has chats_count"),
            )
        }
        (Invocation::Read { .. }, 200) => {
            let (number, id, rev) = object();
            OperationResult::Row { number, id, rev }
        }
        (Invocation::Read { .. } | Invocation::Count, 202) => OperationResult::Processing,
        (_, 503) if response.problem_slug() == Some("not-yet-stored") => {
            OperationResult::Processing
        }
        (_, 201 | 202) => {
            let (number, id, rev) = object();
            OperationResult::Ok { number, id, rev }
        }
        // These two problem types say that the request may have been executed.
        (_, 503 | 504)
            if matches!(response.problem_slug(), Some("outcome-unknown" | "timeout")) =>
        {
            OperationResult::Unknown
        }
        (_, status) => OperationResult::Fail { status },
    }
}

fn rev_of(response: &Response) -> u64 {
    response.body["rev"]
        .as_u64()
        .expect("the response has a rev")
}
