//! Conformance tests for every implementation of `Webhooks`, one function per promise.

use super::fixture::{NOW, Store, Tenant, new_key, retry};
use futures::future::join_all;
use model::{
    EventId, KeyRecord, Millis, Subscription, Uid, Webhook, WebhookChange, WebhookSecret,
    WebhookState, WebhookUrl, clock,
};
use ports::LeasedWebhook;

const URL: &str = "https://example.com/webhooks";

fn url(text: &str) -> WebhookUrl {
    WebhookUrl::parse(text.to_owned()).expect("the URL is valid")
}

fn secret(byte: u8) -> WebhookSecret {
    WebhookSecret::from_bytes([byte; 32])
}

fn new_webhook() -> Webhook {
    Webhook {
        id: Uid::from_time(NOW, u128::from_be_bytes(clock::random_bytes())),
        url: url(URL),
        subscription: Subscription::All,
        state: WebhookState {
            last: EventId::START,
            sent_through: 0,
            enabled: true,
            test_requested: false,
            failures: 0,
            failing_since: None,
            next_attempt_at: NOW,
            last_success_at: None,
            last_error: None,
        },
        created_at: NOW,
        updated_at: NOW,
    }
}

/// An application with one chat, and a webhook that has not been told about it.
async fn tenant_with_webhook(store: &Store) -> (Tenant, Webhook) {
    let (tenant, webhook) = (Tenant::with_chats(store, 1).await, new_webhook());
    assert!(create(&tenant, &webhook, 1).await);
    (tenant, webhook)
}

async fn create(tenant: &Tenant, webhook: &Webhook, limit: u32) -> bool {
    let (webhooks, secret) = (&tenant.store.webhooks, secret(1));
    retry(|| webhooks.create_webhook(tenant.id, None, webhook, &secret, limit)).await
}

async fn change(tenant: &Tenant, id: Uid, changes: &[WebhookChange]) -> bool {
    let webhooks = &tenant.store.webhooks;
    retry(|| webhooks.change_webhook(tenant.id, None, id, changes, NOW)).await
}

async fn webhooks(tenant: &Tenant) -> Vec<Webhook> {
    let webhooks = tenant.store.webhooks.webhooks(tenant.id).await;
    webhooks.expect("webhooks")
}

/// Leases what is due at `now` for a second. Other tests may have due webhooks, too.
async fn lease(tenant: &Tenant, now: Millis) -> Option<LeasedWebhook> {
    let webhooks = &tenant.store.webhooks;
    let leased = retry(|| webhooks.lease_webhooks(now, now.plus(1_000), 100, &[])).await;
    let mut own = leased.into_iter().filter(|due| due.app == tenant.app());
    own.next()
}

pub(crate) async fn a_webhook_is_due_while_changes_or_a_test_wait_for_it(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let leased = lease(&tenant, NOW).await.expect("the chat is new");
    assert_eq!(leased.webhook, webhook);
    assert_eq!(leased.secrets, [secret(1)]);
    let last = store.change_log.last_change(tenant.app()).await;
    let last = last.expect("last_change");
    let before_a_failover = WebhookState {
        last: EventId {
            mark: !last.mark,
            ..last
        },
        ..webhook.state.clone()
    };
    assert!(retry(|| store.webhooks.end_lease(&leased, &before_a_failover)).await);
    let leased = lease(&tenant, NOW).await;
    let leased = leased.expect("another change is at the last position");
    let state = WebhookState {
        last,
        failures: 3,
        failing_since: Some(NOW.plus(-9)),
        next_attempt_at: NOW.plus(5),
        last_success_at: Some(NOW.plus(-10)),
        last_error: Some("it says \"né\"".to_owned()),
        ..webhook.state
    };
    assert!(retry(|| store.webhooks.end_lease(&leased, &state)).await);
    assert_eq!(webhooks(&tenant).await[0].state, state);
    assert!(
        lease(&tenant, NOW.plus(5)).await.is_none(),
        "it has everything"
    );

    let rotated = WebhookChange::Secret {
        new: secret(2),
        keep_old_until: NOW.plus(1),
    };
    assert!(change(&tenant, webhook.id, &[WebhookChange::Test, rotated]).await);
    let leased = lease(&tenant, NOW).await.expect("a test is requested");
    assert_eq!(leased.secrets, [secret(2), secret(1)]);
    let later = lease(&tenant, NOW.plus(1_000)).await.expect("as before");
    assert_eq!(later.secrets, [secret(2)]);
    assert_eq!(
        (later.webhook.state.failures, later.webhook.state.last_error),
        (0, None)
    );

    assert!(change(&tenant, webhook.id, &[WebhookChange::Enabled(false)]).await);
    let later = NOW.plus(2_000);
    assert!(lease(&tenant, later).await.is_none(), "it is disabled");
    assert!(change(&tenant, webhook.id, &[WebhookChange::Enabled(true)]).await);
    tenant.delete().await;
    assert!(
        lease(&tenant, later).await.is_none(),
        "the application is deleted"
    );
}

pub(crate) async fn a_webhook_has_one_lease_at_a_time(store: Store) {
    let (tenant, _) = tenant_with_webhook(&store).await;
    for now in [NOW, NOW.plus(1_000)] {
        let leases = join_all((0..4).map(|_| lease(&tenant, now))).await;
        assert_eq!(leases.iter().flatten().count(), 1);
        assert!(lease(&tenant, now.plus(999)).await.is_none());
    }
}

pub(crate) async fn a_result_is_stored_only_while_its_lease_lasts(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let first = lease(&tenant, NOW).await.expect("it is due");
    let second = lease(&tenant, NOW.plus(1_000))
        .await
        .expect("it is due again");
    let failed = WebhookState {
        failures: 1,
        ..webhook.state.clone()
    };
    let end =
        async |leased: &LeasedWebhook| retry(|| store.webhooks.end_lease(leased, &failed)).await;
    assert!(!end(&first).await, "another worker sends now");
    assert!(lease(&tenant, NOW.plus(1_001)).await.is_none());
    assert!(end(&second).await);
    assert!(!end(&second).await, "it has ended");

    let third = lease(&tenant, NOW).await.expect("it is due");
    let moved = WebhookChange::Url(url("https://example.com/moved"));
    assert!(change(&tenant, webhook.id, &[moved]).await);
    let during_request = lease(&tenant, NOW.plus(999)).await;
    assert!(during_request.is_none(), "no second request beside it");
    assert!(!end(&third).await, "the old receiver was asked");
    let fourth = lease(&tenant, NOW.plus(1)).await.expect("it has ended");
    assert_eq!(fourth.webhook.url.as_str(), "https://example.com/moved");
    assert_eq!(fourth.webhook.state, webhook.state);
}

pub(crate) async fn an_application_has_at_most_as_many_webhooks_as_allowed(store: Store) {
    let tenant = Tenant::new(&store).await;
    let new: Vec<Webhook> = (0..6).map(|_| new_webhook()).collect();
    let created = join_all(new.iter().map(|webhook| create(&tenant, webhook, 3))).await;
    assert_eq!(created.iter().filter(|created| **created).count(), 3);
    let listed = webhooks(&tenant).await;
    assert_eq!(listed.len(), 3);
    let id = listed[0].id;
    assert!(retry(|| store.webhooks.delete_webhook(tenant.id, id)).await);
    assert!(create(&tenant, &new_webhook(), 3).await);
    tenant.delete().await;
    assert!(!create(&tenant, &new_webhook(), 9).await);
}

pub(crate) async fn a_tenant_cannot_change_the_webhooks_of_another(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let other = Tenant::new(&store).await;
    assert_eq!(webhooks(&other).await, []);
    assert!(!change(&other, webhook.id, &[WebhookChange::Enabled(false)]).await);
    assert!(!retry(|| store.webhooks.delete_webhook(other.id, webhook.id)).await);
    assert_eq!(webhooks(&tenant).await, [webhook]);
}

pub(crate) async fn a_clock_that_is_set_back_does_not_stop_a_webhook(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let an_hour_ago = NOW.plus(-3_600_000);
    lease(&tenant, NOW).await.expect("it is due");
    let leased = lease(&tenant, an_hour_ago)
        .await
        .expect("the lease is over");
    let failed = WebhookState {
        failures: 1,
        failing_since: Some(NOW),
        next_attempt_at: NOW.plus(5_000),
        ..webhook.state
    };
    assert!(retry(|| store.webhooks.end_lease(&leased, &failed)).await);
    assert!(lease(&tenant, NOW.plus(4_999)).await.is_none());
    assert!(lease(&tenant, an_hour_ago).await.is_some());
}

pub(crate) async fn only_a_live_key_adds_a_key_or_a_webhook_or_changes_one(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let (applications, webhooks, id) = (&store.applications, &store.webhooks, tenant.id);
    let expired = KeyRecord {
        expires_at: Some(NOW),
        ..new_key()
    };
    let (live, revoked) = (new_key(), new_key());
    for key in [&live, &revoked, &expired] {
        assert!(retry(|| applications.add_key(id, None, key.clone(), 9)).await);
    }
    assert!(retry(|| applications.revoke_key(id, revoked.id, NOW)).await);
    let changes = [WebhookChange::Enabled(true)];
    for key in [&live, &revoked, &expired, &new_key()] {
        let (by, new) = (Some(key.id), new_webhook());
        let results = [
            applications.add_key(id, by, new_key(), 9).await,
            webhooks.create_webhook(id, by, &new, &secret(1), 9).await,
            webhooks
                .change_webhook(id, by, webhook.id, &changes, NOW)
                .await,
        ];
        let expected = if *key == live {
            Ok(true)
        } else {
            Err("unauthenticated")
        };
        assert_eq!(
            results.map(|it| it.map_err(|error| error.kind())),
            [expected; 3]
        );
    }
}

pub(crate) async fn a_webhook_for_unread_messages_is_not_due_before_its_step(store: Store) {
    let (tenant, webhook) = tenant_with_webhook(&store).await;
    let subscription = Subscription::Unread { after_seconds: 60 };
    change(
        &tenant,
        webhook.id,
        &[WebhookChange::Subscription(subscription.clone())],
    )
    .await;
    let leased = lease(&tenant, NOW).await.expect("the chat is new");
    let state = WebhookState {
        sent_through: 7,
        next_attempt_at: NOW.plus(60_000),
        ..webhook.state
    };
    assert!(retry(|| store.webhooks.end_lease(&leased, &state)).await);

    assert!(lease(&tenant, NOW.plus(59_999)).await.is_none());
    let due = lease(&tenant, NOW.plus(60_000))
        .await
        .expect("the step is due")
        .webhook;
    assert_eq!((due.subscription, due.state), (subscription, state));
}
