//! Conformance tests for `ApplicationRecords` that are cached, one function per promise.
//!
//! Each test takes `wrap`, which puts the cache of another process in front of a store.

#![expect(clippy::disallowed_types, reason = "no callers share these semaphores")]

use super::fixture::{Store, eventually};
use adapters::memory::notifier::MemoryNotifier;
use adapters::memory::numbers::MemoryNumbers;
use adapters::memory::queue::MemoryQueue;
use async_trait::async_trait;
use model::command::Origin;
use model::error::{Error, Result};
use model::{Access, Content, FixedFields, Name, Number, Quota, TenantId, Token};
use ops::{Credential, NewMessage, Ops};
use ports::{ApplicationRecord, ApplicationRecords, Ports};
use secrecy::{ExposeSecret, SecretString};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use testkit::memory_search::MemorySearch;
use tokio::sync::Semaphore;

type Wrap = Box<dyn Fn(Arc<dyn ApplicationRecords>) -> Arc<dyn ApplicationRecords> + Send + Sync>;

/// Counts calls, and delays their return.
struct SlowRecords {
    inner: Arc<dyn ApplicationRecords>,
    calls: AtomicUsize,
    /// One permit for each call that may return.
    may_return: Semaphore,
}

impl SlowRecords {
    fn new(inner: Arc<dyn ApplicationRecords>, may_return: usize) -> Arc<Self> {
        Arc::new(Self {
            inner,
            calls: AtomicUsize::new(0),
            may_return: Semaphore::new(may_return),
        })
    }

    fn calls(&self) -> usize {
        self.calls.load(Ordering::SeqCst)
    }

    async fn delay_return(&self) {
        self.calls.fetch_add(1, Ordering::SeqCst);
        let permit = self.may_return.acquire().await;
        permit.expect("it is never closed").forget();
    }
}

#[async_trait]
impl ApplicationRecords for SlowRecords {
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
        let found = self.inner.find(token).await;
        self.delay_return().await;
        found
    }

    async fn invalidate(&self, token: Token) -> Result<()> {
        let invalidated = self.inner.invalidate(token).await;
        self.delay_return().await;
        invalidated
    }
}

/// A process that reads applications from `records`.
fn process(store: &Store, records: Arc<dyn ApplicationRecords>) -> Ops {
    Ops::new(Ports {
        files: Default::default(),
        store: store.all.clone(),
        application_records: records,
        numbers: Arc::new(MemoryNumbers::new(store.sequences.clone(), 1)),
        publisher: Arc::new(MemoryQueue::default()),
        search: Arc::new(MemorySearch::default()),
        notifier: Arc::new(MemoryNotifier::default()),
    })
}

/// A new application and its only key.
#[derive(Clone)]
struct TestApplication {
    token: Token,
    key: SecretString,
    tenant: TenantId,
    key_id: String,
}

impl TestApplication {
    async fn new(store: &Store) -> Self {
        let uncached = process(store, store.records.clone());
        let name = Name::parse("cached").expect("the name is valid");
        let created = uncached.create_application(name, None).await;
        let created = created.expect("create_application");
        let (token, key) = (created.application.token, created.api_key);
        let key = key.expect("a new application has a key");
        let credential = Credential::Key(key.expose_secret());
        let caller = uncached.authenticate(token.as_str(), credential).await;
        let caller = caller.expect("the key is valid");
        Self {
            token,
            tenant: caller.tenant,
            key_id: caller.key.expect("a key was sent").to_string(),
            key,
        }
    }

    async fn accepts(&self, process: &Ops, key: &SecretString) -> bool {
        let credential = Credential::Key(key.expose_secret());
        match process.authenticate(self.token.as_str(), credential).await {
            Ok(_) => true,
            Err(Error::Unauthenticated) => false,
            Err(other) => panic!("unexpected error: {other}"),
        }
    }

    async fn accepts_its_key(&self, process: &Ops) -> bool {
        self.accepts(process, &self.key).await
    }

    async fn revoke_key(&self, process: &Ops) -> Result<()> {
        process.revoke_key(self.tenant, &self.key_id).await
    }
}

pub(crate) async fn a_tenant_that_was_found_is_cached(store: Store, wrap: Wrap) {
    let application = TestApplication::new(&store).await;
    let records = SlowRecords::new(store.records.clone(), 1);
    for _ in 0..4 {
        let process = process(&store, wrap(records.clone()));
        assert!(application.accepts_its_key(&process).await);
    }
    assert_eq!(records.calls(), 1);
}

pub(crate) async fn every_process_sees_a_change_immediately(store: Store, wrap: Wrap) {
    let [one, other] = [(); 2].map(|()| process(&store, wrap(store.records.clone())));
    let application = TestApplication::new(&store).await;
    assert!(application.accepts_its_key(&one).await);
    application.revoke_key(&other).await.expect("revoke_key");
    assert!(!application.accepts_its_key(&one).await);
    let added = other.rotate_key(application.tenant, None, Access::Read, None);
    let (_, _, added) = added.await.expect("rotate_key");
    assert!(application.accepts(&one, &added).await);
    let deleted = other.delete_application(application.tenant).await;
    deleted.expect("delete_application");
    assert!(!application.accepts(&one, &added).await);
}

pub(crate) async fn a_new_quota_applies_to_the_next_request_in_every_process(
    store: Store,
    wrap: Wrap,
) {
    let [one, other] = [(); 2].map(|()| process(&store, wrap(store.records.clone())));
    let application = TestApplication::new(&store).await;
    let send = async || {
        assert!(application.accepts_its_key(&one).await);
        let message = NewMessage {
            files: Default::default(),
            sender: None,
            content: Content::parse("text").expect("the text is valid"),
            metadata: None,
            fixed: FixedFields::default(),
            created_at: None,
        };
        let (tenant, origin) = (application.tenant, Origin::default());
        let sent = one.create_message(tenant, Number::MAX, message, None, origin);
        sent.await.expect_err("the chat does not exist")
    };
    assert!(matches!(send().await, Error::NotFound));
    let quota = Quota {
        chats: Some(3),
        messages: Some(0),
        bytes: None,
    };
    let set = other.set_quota(application.tenant, quota).await;
    assert_eq!(set.expect("set_quota").quota, quota);
    assert!(matches!(send().await, Error::QuotaExceeded { .. }));
}

/// A `find` that reads the store before a change and returns after it must not leave old data in
/// the cache.
pub(crate) async fn a_read_that_began_before_a_change_is_not_cached_after_it(
    store: Store,
    wrap: Wrap,
) {
    let application = TestApplication::new(&store).await;
    let records = SlowRecords::new(store.records.clone(), 0);
    let [one, other] = [(); 2].map(|()| process(&store, wrap(records.clone())));
    let reading = tokio::spawn({
        let (application, one) = (application.clone(), one.clone());
        async move { application.accepts_its_key(&one).await }
    });
    eventually("the store was read", async || records.calls() == 1).await;
    application.revoke_key(&other).await.expect("revoke_key");
    records.may_return.add_permits(2);
    let accepted = reading.await.expect("it ends");
    assert!(accepted, "the read began before the change");
    assert!(!application.accepts_its_key(&one).await);
}

/// A client can disconnect while the change it asked for is carried out.
pub(crate) async fn a_change_whose_caller_disconnected_is_seen(store: Store, wrap: Wrap) {
    let application = TestApplication::new(&store).await;
    let records = SlowRecords::new(wrap(store.records.clone()), 0);
    let revoking = tokio::spawn({
        let (application, process) = (application.clone(), process(&store, records.clone()));
        async move { application.revoke_key(&process).await }
    });
    eventually("the change has begun", async || records.calls() == 1).await;
    revoking.abort();
    assert!(revoking.await.is_err(), "the caller disconnected");
    let other = process(&store, wrap(store.records.clone()));
    assert!(application.accepts_its_key(&other).await);
    records.may_return.add_permits(2);
    let is_seen = async || !application.accepts_its_key(&other).await;
    eventually("the key is revoked", is_seen).await;
}

/// `save` saves the current data of the cache, and `restore` restarts the cache with the saved
/// data.
pub(crate) async fn an_older_copy_of_the_cache_restores_no_revoked_key(
    store: Store,
    wrap: Wrap,
    save: impl AsyncFnOnce(),
    restore: impl AsyncFnOnce(),
) {
    let process = process(&store, wrap(store.records.clone()));
    let application = TestApplication::new(&store).await;
    assert!(application.accepts_its_key(&process).await);
    save().await;
    application.revoke_key(&process).await.expect("revoke_key");
    restore().await;
    assert!(!application.accepts_its_key(&process).await);
}

/// `wrap` returns caches whose server cannot be reached.
pub(crate) async fn without_the_cache_reads_succeed_and_keys_cannot_be_revoked(
    store: Store,
    wrap: Wrap,
) {
    let process = process(&store, wrap(store.records.clone()));
    let application = TestApplication::new(&store).await;
    assert!(application.accepts_its_key(&process).await);
    let refused = application.revoke_key(&process).await;
    assert!(
        matches!(refused, Err(Error::Unavailable { .. })),
        "{refused:?}"
    );
    assert!(application.accepts_its_key(&process).await);
    let name = Name::parse("renamed").expect("the name is valid");
    let renamed = process.rename_application(application.tenant, name).await;
    renamed.expect("rename_application");
}
