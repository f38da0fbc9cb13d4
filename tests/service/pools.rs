//! An aggressor takes all that it can get of each pool, and a victim beside it is still served.

use crate::events::EventStream;
use crate::system::{ADMIN_KEY, System, TIMEOUT, with_keys};
use crate::users::{issue_token, join};
use admission::{Requester, Work};
use api::ApiSettings;
use async_trait::async_trait;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, FuturesUnordered};
use futures::{FutureExt, StreamExt, poll};
use http::{Method, Request};
use model::{AppId, Number, PoolKind, Scope, Token};
use ops::Ops;
use ports::{WebhookClient, WebhookFailure, WebhookRequest};
use serde_json::json;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;
use strum::VariantArray;
use testkit::client::{Client, token_of};
use testkit::eventually::eventually;
use tokio::sync::watch;
use tokio::task::{JoinSet, unconstrained};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// More requests than any pool can hold.
const TOO_MANY: usize = 1_100;
/// That of the aggressor.
const ADDRESS: &str = "192.0.2.66";

#[tokio::test]
async fn no_caller_can_keep_another_one_out_of_any_pool() {
    for kind in PoolKind::VARIANTS {
        println!("{kind:?}");
        let system = System::with(ApiSettings {
            trusted_proxies: 1,
            ..with_keys()
        })
        .await;
        let aggressor = &Tenant::create(&system).await;
        let victim = &Tenant::create(&system).await;
        match kind {
            PoolKind::Authentications => look_ups(aggressor, victim).await,
            PoolKind::AnonymousBodies => bodies_without_a_key(aggressor, victim).await,
            PoolKind::Requests => unfinished_bodies(aggressor, victim, 1).await,
            PoolKind::BodyBytes => unfinished_bodies(aggressor, victim, 250_000).await,
            PoolKind::ResponseBytes => unread_responses(aggressor, victim).await,
            PoolKind::Streams => streams(aggressor, victim).await,
            PoolKind::Deliveries => fan_out(aggressor, victim).await,
            PoolKind::Waiters => waiting_reads(aggressor, victim).await,
            PoolKind::Commands => unconfirmed_commands(aggressor, victim).await,
            PoolKind::DatabaseConnections => lists(aggressor, victim).await,
            PoolKind::Searches => searches(aggressor, victim, "page=9&query=a.a.a.a.a.a").await,
            PoolKind::Computations => searches(aggressor, victim, "query=a").await,
            PoolKind::CatchUps => old_events(aggressor, victim).await,
            PoolKind::UploadParts => unfinished_uploads(aggressor, victim).await,
            PoolKind::FileWrites => many_uploads(aggressor, victim).await,
            PoolKind::Downloads => unread_downloads(aggressor, victim).await,
            PoolKind::Webhooks => hanging_webhooks(victim).await,
        }
    }
}

#[tokio::test]
async fn a_stolen_key_cannot_prevent_its_revocation_and_then_takes_nothing_from_its_application() {
    let system = System::with(with_keys()).await;
    let (thief, admin) = (Tenant::create(&system).await, system.with_key(ADMIN_KEY));
    // This route learns its application only from the body.
    let unfinished = || thief.unfinished(thief.request(Method::POST, "/api/v1/messages"), 1);
    let held = hold_until_refused(unfinished).await;
    let keys = format!("{}/keys", thief.application);
    let new = admin.post(&keys, json!({})).await.expect(201);
    let stolen = format!("{keys}/{}", thief.key.split('_').nth(1).unwrap());
    admin.delete(&stolen).await.expect(204);
    drop(held);
    let owner = system.with_key(new.string("api_key"));
    owner.get(&thief.messages).await.expect(200);
    let _held = hold_until_refused(unfinished).await;
    owner.get(&thief.messages).await.expect(200);
}

#[tokio::test]
async fn users_who_do_not_read_leave_room_for_the_largest_pages_of_their_application() {
    let system = System::with(with_keys()).await;
    let tenant = Tenant::create(&system).await;
    for _ in 0..30 {
        tenant.send(&"😀".repeat(10_000)).await;
    }
    let (chat, page) = (
        tenant.messages.trim_end_matches("/messages"),
        &tenant.messages,
    );
    let mut unread = Vec::new();
    for name in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        join(&tenant.client, chat, name).await;
        let token = issue_token(&tenant.client, &tenant.application, name).await;
        let request = || Request::get(page).header("authorization", format!("Bearer {token}"));
        unread.push(keep_until_refused(|| tenant.begin(request().body(Body::empty()))).await);
    }
    assert!(unread.iter().all(|pages| !pages.is_empty()));
    tenant.client.get(page).await.expect(200);
}

/// An application with a chat.
struct Tenant<'a> {
    system: &'a System,
    client: Client,
    key: String,
    application: String,
    messages: String,
}

type InProgress = BoxFuture<'static, Response>;

impl<'a> Tenant<'a> {
    async fn create(system: &'a System) -> Self {
        let created = system.create_application_with_key().await;
        let (application, key) = (created.location(), created.string("api_key").to_owned());
        let client = system.with_key(&key);
        let messages = format!("{}/messages", client.create_chat_in(&application).await);
        Self {
            system,
            client,
            key,
            application,
            messages,
        }
    }

    async fn id(&self) -> AppId {
        let token = Token::parse(token_of(&self.application)).unwrap();
        let found = self.system.embedded.ports.application_records.find(token);
        found.await.unwrap().unwrap().app
    }

    /// Returns the path of the message.
    async fn send(&self, content: &str) -> String {
        let body = json!({ "content": content });
        self.client.create(&self.messages, body).await
    }

    fn request(&self, method: Method, path: &str) -> http::request::Builder {
        let request = Request::builder().method(method).uri(path);
        request
            .header("authorization", format!("Bearer {}", self.key))
            .header("x-forwarded-for", ADDRESS)
            .header("content-type", "application/json")
    }

    fn begin(&self, request: http::Result<Request<Body>>) -> InProgress {
        let response = self.system.router.clone().oneshot(request.unwrap());
        unconstrained(response.map(Result::unwrap)).boxed()
    }

    fn get(&self, path: &str) -> InProgress {
        self.begin(self.request(Method::GET, path).body(Body::empty()))
    }

    /// Opens a stream, with a header of this length.
    fn follow(&self, padding: usize) -> InProgress {
        let request = self.request(Method::GET, &format!("{}/events", self.application));
        let request = request.header("accept", "text/event-stream");
        self.begin(
            request
                .header("x-padding", "x".repeat(padding))
                .body(Body::empty()),
        )
    }

    /// A request whose body stops after some bytes.
    fn unfinished(&self, request: http::request::Builder, bytes: usize) -> InProgress {
        let beginning = stream::iter([Ok::<_, Infallible>(Bytes::from(vec![b' '; bytes]))]);
        self.begin(request.body(Body::from_stream(beginning.chain(stream::pending()))))
    }
}

/// Begins requests until one is refused, and returns the others. They stand still at their first
/// wait, and keep what they have.
async fn hold_until_refused(begin: impl Fn() -> InProgress) -> Vec<InProgress> {
    let mut held = Vec::new();
    for _ in 0..TOO_MANY {
        let mut request = begin();
        match poll!(&mut request) {
            Poll::Pending => held.push(request),
            Poll::Ready(response) if response.status() == 429 => {
                assert!(held.len() > 10, "only {} were admitted", held.len());
                return held;
            }
            // The threads of SQLite can answer before the request waits for them.
            Poll::Ready(_) => {}
        }
    }
    panic!("no request was refused");
}

/// Like `hold_until_refused`, but returns responses whose bodies are not read.
async fn keep_until_refused(begin: impl Fn() -> InProgress) -> Vec<Response> {
    let mut kept = Vec::new();
    while kept.len() < TOO_MANY {
        let response = begin().await;
        if response.status() == 429 {
            return kept;
        }
        assert_eq!(response.status(), 200);
        kept.push(response);
    }
    panic!("no request was refused");
}

/// The victim asks last, when the first of many requests is answered. It must not be served last.
async fn expect_to_overtake(victim: InProgress, begin: impl Fn() -> InProgress) {
    const QUEUED: usize = 200;
    let (count, mut served) = watch::channel(0);
    let mut queued = JoinSet::new();
    for _ in 0..QUEUED {
        let (request, count) = (begin(), count.clone());
        queued.spawn(async move {
            if request.await.status().is_success() {
                count.send_modify(|count| *count += 1);
            }
        });
    }
    // In a task, because the runtime polls the test itself only now and then.
    let overtaking = tokio::spawn(async move {
        served.changed().await.unwrap();
        assert!(victim.await.status().is_success());
        *served.borrow()
    });
    let served = timeout(TIMEOUT, overtaking).await.unwrap().unwrap();
    assert!(
        served < QUEUED / 2,
        "{served} were served before the victim"
    );
}

async fn look_ups(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let unknown = format!("/api/v1/applications/{}", "0".repeat(26));
    let _held = hold_until_refused(|| aggressor.get(&unknown)).await;
    // Its application is not cached yet.
    Tenant::create(victim.system).await.send("hello").await;
    // Valid credentials from the address of the aggressor.
    let user = issue_token(&victim.client, &victim.application, "ada").await;
    for key in [&user, &victim.key, ADMIN_KEY] {
        let call = victim
            .system
            .call(Method::GET, &format!("{}/events", victim.application));
        let call = call.key(key).header("x-forwarded-for", ADDRESS);
        call.send().await.expect(200);
    }
}

async fn bodies_without_a_key(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let request = || {
        let request = Request::post("/api/v1/messages").header("authorization", "Bearer guess");
        aggressor.unfinished(request.header("x-forwarded-for", ADDRESS), 1)
    };
    let _held = hold_until_refused(request).await;
    let token = token_of(&victim.application);
    let body = json!({ "application_token": token, "chat_number": 1, "content": "hello" });
    victim.client.create("/api/v1/messages", body).await;
}

async fn unfinished_bodies(aggressor: &Tenant<'_>, victim: &Tenant<'_>, bytes: usize) {
    let request = || aggressor.request(Method::POST, &aggressor.messages);
    let _held = hold_until_refused(|| aggressor.unfinished(request(), bytes)).await;
    victim.send(&"😀".repeat(10_000)).await;
}

async fn unfinished_uploads(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let (files, read) = (
        format!("{}/chats/1/files?name=a", aggressor.application),
        Arc::new(AtomicUsize::new(0)),
    );
    let mut uploads = JoinSet::new();
    for _ in 0..60 {
        let read = read.clone();
        let first = stream::once(async move {
            read.fetch_add(1, Ordering::SeqCst);
            Ok::<_, Infallible>("a")
        });
        uploads.spawn(
            aggressor.begin(
                aggressor
                    .request(Method::POST, &files)
                    .body(Body::from_stream(first.chain(stream::pending()))),
            ),
        );
    }
    eventually(
        TIMEOUT,
        async || read.load(Ordering::SeqCst),
        |read| *read == 60,
    )
    .await;
    victim
        .client
        .upload(&format!("{}/chats/1", victim.application), "a", "a")
        .await
        .expect(201);
}

async fn many_uploads(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let upload = |tenant: &Tenant<'_>| {
        let request = tenant.request(
            Method::POST,
            &format!("{}/chats/1/files?name=a", tenant.application),
        );
        tenant.begin(request.body(Body::from("a")))
    };
    expect_to_overtake(upload(victim), || upload(aggressor)).await;
}

async fn unread_downloads(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let upload = async |tenant: &Tenant<'_>| {
        tenant
            .client
            .upload(&format!("{}/chats/1", tenant.application), "a", "a")
            .await
    };
    let (large, mut kept) = (upload(aggressor).await, Vec::new());
    // From many addresses, until one has to wait.
    for address in 0..TOO_MANY {
        let request = Request::get(large.string("url"))
            .header("x-forwarded-for", format!("192.0.2.{}", address % 100));
        let download = aggressor.begin(request.body(Body::empty()));
        match timeout(Duration::from_secs(1), download).await {
            Ok(response) => kept.push(response),
            Err(_) => break,
        }
    }
    assert!(kept.len() < 256, "{} were admitted", kept.len());
    victim
        .client
        .get(upload(victim).await.string("url"))
        .await
        .expect(200);
}

async fn unread_responses(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    for _ in 0..20 {
        aggressor.send(&"😀".repeat(10_000)).await;
    }
    let _kept = keep_until_refused(|| aggressor.get(&aggressor.messages)).await;
    let message = victim.send(&"😀".repeat(10_000)).await;
    victim.client.get(&message).await.expect(200);
}

async fn streams(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let mut open = Vec::new();
    for padding in [30_000, 0] {
        let kept = keep_until_refused(|| aggressor.follow(padding)).await;
        assert_eq!(victim.follow(0).await.status(), 200);
        open.push(kept.len());
    }
    assert!(open[0] < open[1] / 3, "large heads count more: {open:?}");
}

/// Streams that stand still when they are about to send an event.
async fn fan_out(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let kept = keep_until_refused(|| aggressor.follow(0)).await.into_iter();
    let mut streams: Vec<_> = kept
        .map(|open| open.into_body().into_data_stream())
        .collect();
    for stream in &mut streams {
        stream.next().await.unwrap().unwrap();
    }
    aggressor.send("hello").await;
    streams[0].next().await.unwrap().unwrap();
    for stream in &mut streams[1..] {
        assert!(poll!(stream.next()).is_pending());
    }
    // The last one has no turn yet.
    assert!(poll!(streams.last_mut().unwrap().next()).is_pending());
    let events = format!("{}/events", victim.application);
    let mut stream = EventStream::open(victim.system, &events, &victim.key, "").await;
    stream.next().await.unwrap();
    victim.send("hello").await;
    assert_eq!(stream.next().await.unwrap()[1], "message.created");
}

async fn waiting_reads(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    for tenant in [aggressor, victim] {
        // The message is never stored.
        let chat = tenant.id().await.chat(Number::new(1).unwrap());
        let numbers = &tenant.system.embedded.ports.numbers;
        numbers.take(Scope::Messages(chat), None).await.unwrap();
    }
    let wait = |tenant: &Tenant<'_>, seconds: u8| {
        let request = tenant.request(Method::GET, &format!("{}/1", tenant.messages));
        let request = request.header("prefer", format!("wait={seconds}"));
        tenant.begin(request.body(Body::empty()))
    };
    let mut waiting: FuturesUnordered<_> = (0..300)
        .map(|_| tokio::spawn(wait(aggressor, 10)))
        .collect();
    // Those beyond its share are answered without waiting.
    assert_eq!(waiting.next().await.unwrap().unwrap().status(), 202);
    let started = Instant::now();
    assert_eq!(wait(victim, 1).await.status(), 202);
    assert!(started.elapsed() >= Duration::from_secs(1));
    waiting.iter().for_each(|request| request.abort());
}

async fn unconfirmed_commands(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let publisher = &aggressor.system.embedded.ports.publisher;
    let work = Work::of(Requester::of(aggressor.id().await, None));
    let take = || work.clone().run(publisher.slot()).now_or_never();
    let slots: Vec<_> = std::iter::from_fn(take).take(TOO_MANY).collect();
    assert!(slots.len() < TOO_MANY);
    victim.send("hello").await;
}

async fn lists(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let _held = hold_until_refused(|| aggressor.get(&aggressor.messages)).await;
    victim.client.get(&victim.messages).await.expect(200);
}

async fn searches(aggressor: &Tenant<'_>, victim: &Tenant<'_>, query: &str) {
    let mut last = String::new();
    for tenant in [victim, aggressor, aggressor] {
        last = tenant.send(&"a ".repeat(2_000)).await;
    }
    aggressor.client.wait_until_searchable(&last).await;
    let search = |tenant: &Tenant<'_>| {
        tenant.get(&format!("{}/messages/search?{query}", tenant.application))
    };
    expect_to_overtake(search(victim), || search(aggressor)).await;
}

async fn old_events(aggressor: &Tenant<'_>, victim: &Tenant<'_>) {
    let events = |tenant: &Tenant<'_>| format!("{}/events", tenant.application);
    for _ in 0..50 {
        aggressor.send("hello").await;
    }
    // The process keeps only the events that follow these requests.
    for tenant in [aggressor, victim] {
        tenant.client.get(&events(tenant)).await.expect(200);
    }
    let all = |tenant: &Tenant<'_>| tenant.get(&format!("{}?after=0-00000000", events(tenant)));
    expect_to_overtake(all(victim), || all(aggressor)).await;
}

/// Counts requests, and answers only those of the victim.
#[derive(Default)]
struct Receivers {
    hanging: AtomicUsize,
    answered: AtomicUsize,
}

#[async_trait]
impl WebhookClient for Receivers {
    async fn send(&self, request: WebhookRequest) -> Result<(), WebhookFailure> {
        if !request.url.ends_with("victim") {
            self.hanging.fetch_add(1, Ordering::SeqCst);
            pending::<()>().await;
        }
        self.answered.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
}

/// An application has at most ten webhooks, so it takes many aggressors.
async fn hanging_webhooks(victim: &Tenant<'_>) {
    let notify = async |tenant: &Tenant<'_>, name: &str, count: usize| {
        let webhooks = format!("{}/webhooks", tenant.application);
        for _ in 0..count {
            let body = json!({ "url": format!("https://example.com/{name}") });
            tenant.client.create(&webhooks, body).await;
        }
        tenant.send("hello").await;
    };
    for _ in 0..26 {
        notify(&Tenant::create(victim.system).await, "aggressor", 10).await;
    }
    let (receivers, stop) = (Arc::new(Receivers::default()), CancellationToken::new());
    let sender = Ops::new(victim.system.embedded.ports.clone()).webhook_sender(receivers.clone());
    let worker = tokio::spawn(worker::send_webhooks(sender, stop));
    let count = async |requests: &AtomicUsize| requests.load(Ordering::SeqCst);
    eventually(TIMEOUT, || count(&receivers.hanging), |count| *count > 200).await;
    notify(victim, "victim", 1).await;
    eventually(TIMEOUT, || count(&receivers.answered), |count| *count > 0).await;
    worker.abort();
}
