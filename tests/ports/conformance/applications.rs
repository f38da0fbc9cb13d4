//! Conformance tests for every implementation of `Applications` and `ApplicationRecords`, one
//! function per promise.

use super::fixture::{NOW, Store, Tenant, new_application, new_key, retry};
use futures::future::join_all;
use model::error::Error;
use model::rates::Rates;
use model::{Access, Application, Fingerprint, KeyRecord, Name, Number, Quota, Token, Usage};
use ports::{
    ApplicationRecord as StoredTenant, ApplicationsStart, Creation, MAX_ENDED_KEYS, NewApplication,
};

pub(crate) async fn a_new_application_is_found_by_its_token(store: Store) {
    let new = new_application();
    assert_eq!(store.create(&new).await, Creation::Created);
    let found = store.records.find(new.token).await.expect("find");
    let NewApplication {
        app,
        token,
        name,
        idem_salt,
        key,
        idem_key: _,
    } = new;
    let now = key.created_at;
    let expected = StoredTenant {
        erased_at: model::Millis::new(0),
        rate_limit: Rates::OFF,
        app,
        token,
        idem_salt,
        keys: vec![key],
        quota: Quota::default(),
        used: Usage::default(),
    };
    assert_eq!(found, Some(expected));
    let shown = store
        .applications
        .application(model::testing::tenant(app))
        .await;
    let expected = Application {
        retention_days: None,
        rate_limit: Rates::OFF,
        token,
        name,
        chats_count: 0,
        quota: Quota::default(),
        used: Usage::default(),
        created_at: now,
        updated_at: now,
    };
    assert_eq!(shown.expect("show"), Some(expected));
}

pub(crate) async fn an_unknown_token_finds_no_application(store: Store) {
    let token = Token::from_random(rand::random());
    assert_eq!(store.records.find(token).await.expect("find"), None);
}

pub(crate) async fn an_idempotency_key_creates_one_application(store: Store) {
    let key = format!("{:032x}", rand::random::<u128>());
    let first = NewApplication {
        idem_key: Some((key.clone(), Fingerprint::of(&[b"first"]))),
        ..new_application()
    };
    let second = NewApplication {
        idem_key: Some((key, Fingerprint::of(&[b"second"]))),
        ..new_application()
    };
    assert_eq!(store.create(&first).await, Creation::Created);
    let existing = Creation::Existing {
        token: first.token,
        fingerprint: Fingerprint::of(&[b"first"]),
    };
    assert_eq!(store.create(&second).await, existing);
    assert_eq!(store.create(&first).await, existing);
    assert_eq!(store.records.find(second.token).await.expect("find"), None);
}

pub(crate) async fn the_idempotency_key_of_a_deleted_application_creates_no_other(store: Store) {
    let key = format!("{:032x}", rand::random::<u128>());
    let [first, second] = [(); 2].map(|()| NewApplication {
        idem_key: Some((key.clone(), Fingerprint::of(&[b"same"]))),
        ..new_application()
    });
    let earlier = || store.applications.earlier_creation(&key);
    assert_eq!(retry(earlier).await, None);
    store.create(&first).await;
    assert_eq!(retry(earlier).await, Some(store.create(&second).await));
    let tenant = model::testing::tenant(first.app);
    assert!(retry(|| store.applications.delete_application(tenant, NOW)).await);
    assert_eq!(retry(earlier).await, Some(Creation::Deleted));
    assert_eq!(store.create(&second).await, Creation::Deleted);
}

pub(crate) async fn an_idempotency_key_used_concurrently_creates_one_application(store: Store) {
    let key = format!("{:032x}", rand::random::<u128>());
    let fingerprint = Fingerprint::of(&[b"same"]);
    let news: Vec<NewApplication> = (0..8)
        .map(|_| NewApplication {
            app: new_application().app.for_idempotency_key(&key),
            idem_key: Some((key.clone(), fingerprint)),
            ..new_application()
        })
        .collect();
    let outcomes = join_all(news.iter().map(|new| store.create(new))).await;
    let created: Vec<Token> = news
        .iter()
        .zip(&outcomes)
        .filter(|(_, outcome)| **outcome == Creation::Created)
        .map(|(new, _)| new.token)
        .collect();
    let [token] = created[..] else {
        panic!("exactly one request creates the application: {outcomes:?}");
    };
    let existing = Creation::Existing { token, fingerprint };
    let others = outcomes
        .iter()
        .filter(|outcome| **outcome != Creation::Created);
    assert!(others.clone().all(|outcome| *outcome == existing));
    assert_eq!(others.count(), 7);
}

pub(crate) async fn a_taken_token_or_id_is_a_conflict_and_stores_nothing(store: Store) {
    let first = new_application();
    store.create(&first).await;
    let same_token = NewApplication {
        // In the same partition, because a shard knows only its own tokens.
        app: model::AppId::from_stored(first.app.get() ^ 1 << 20),
        token: first.token,
        ..new_application()
    };
    let same_id = NewApplication {
        app: first.app,
        ..new_application()
    };
    for duplicate in [&same_token, &same_id] {
        let refused = store
            .applications
            .create_application(duplicate.clone())
            .await;
        assert!(matches!(refused, Err(Error::Conflict)), "{refused:?}");
    }
    assert_eq!(store.records.find(same_id.token).await.expect("find"), None);
    let unknown = model::testing::tenant(same_token.app);
    assert_eq!(
        store.applications.application(unknown).await.expect("show"),
        None
    );
    let found = store.records.find(first.token).await.expect("find");
    assert_eq!(found.expect("the first stays").keys, [first.key]);
}

pub(crate) async fn applications_are_listed_oldest_first(store: Store) {
    let mut created = Vec::new();
    // The newest application is stored first.
    for age in [0, 1, 2] {
        let mut new = new_application();
        new.key.created_at = NOW.plus(-age);
        store.create(&new).await;
        created.push(new.token);
    }
    created.reverse();
    let (mut listed, mut start) = (Vec::new(), Some(ApplicationsStart::Offset(0)));
    while let Some(from) = start {
        let (page, total) = store
            .applications
            .applications(from, 2)
            .await
            .expect("list");
        assert!(
            !page.data.is_empty() && page.data.len() <= 2,
            "a page of two"
        );
        listed.extend(page.data);
        start = page.next.map(ApplicationsStart::After);
        if start.is_none() {
            assert_eq!(
                listed.len() as u64,
                total,
                "the total counts every listed application"
            );
        }
    }
    let offset = ApplicationsStart::Offset(1);
    let (page, _) = store
        .applications
        .applications(offset, 1)
        .await
        .expect("list");
    assert_eq!(page.data, listed[1..2], "a page also starts at an offset");
    assert!(listed.is_sorted_by_key(|application| application.created_at));
    let own: Vec<Token> = listed
        .iter()
        .map(|application| application.token)
        .filter(|token| created.contains(token))
        .collect();
    assert_eq!(own, created);
}

pub(crate) async fn a_deletion_between_two_pages_hides_no_application(store: Store) {
    let (first, second) = (Tenant::new(&store).await, Tenant::new(&store).await);
    let (listed, _) = store
        .applications
        .applications(ApplicationsStart::Offset(0), 1_000)
        .await
        .expect("list");
    let tokens: Vec<Token> = listed.data.iter().map(|listed| listed.token).collect();
    let positions =
        [first.token, second.token].map(|token| tokens.iter().position(|t| *t == token));
    let (earlier, later) = if positions[0] < positions[1] {
        (first, second)
    } else {
        (second, first)
    };
    earlier.delete().await;
    let (rest, _) = store
        .applications
        .applications(ApplicationsStart::After(earlier.token), 1_000)
        .await
        .expect("list");
    assert!(rest.data.iter().any(|listed| listed.token == later.token));
}

pub(crate) async fn a_renamed_application_shows_its_new_name(store: Store) {
    let tenant = Tenant::new(&store).await;
    let name = Name::parse("new name").expect("the name is valid");
    let later = NOW.plus(5);
    assert!(
        retry(|| store
            .applications
            .rename_application(tenant.id, &name, later))
        .await
    );
    let shown = store
        .applications
        .application(tenant.id)
        .await
        .expect("show");
    let shown = shown.expect("it is live");
    assert_eq!((shown.name, shown.updated_at), (name, later));
    assert_eq!(shown.created_at, NOW);
}

pub(crate) async fn a_quota_can_be_changed_and_removed(store: Store) {
    let tenant = Tenant::new(&store).await;
    let limits = [
        (Some(0), Some(Number::MAX.get())),
        (None, Some(7)),
        (None, None),
    ];
    for (messages, bytes) in limits {
        let quota = Quota {
            chats: bytes,
            messages,
            bytes,
        };
        assert!(retry(|| store.applications.set_quota(tenant.id, quota, NOW)).await);
        let shown = store
            .applications
            .application(tenant.id)
            .await
            .expect("show");
        let found = store.records.find(tenant.token).await.expect("find");
        let quotas = (
            shown.map(|shown| shown.quota),
            found.map(|found| found.quota),
        );
        assert_eq!(quotas, (Some(quota), Some(quota)));
    }
}

pub(crate) async fn a_deleted_application_cannot_be_found_or_changed(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    tenant.delete().await;
    assert_eq!(store.records.find(tenant.token).await.expect("find"), None);
    assert_eq!(
        store
            .applications
            .application(tenant.id)
            .await
            .expect("show"),
        None
    );
    let name = Name::parse("too late").expect("the name is valid");
    assert!(!retry(|| store.applications.rename_application(tenant.id, &name, NOW)).await);
    assert!(
        !retry(|| store
            .applications
            .set_quota(tenant.id, Quota::default(), NOW))
        .await
    );
    assert!(!retry(|| store.applications.delete_application(tenant.id, NOW)).await);
    assert!(!retry(|| store.applications.add_key(tenant.id, None, new_key(), 9)).await);
    let (listed, _) = store
        .applications
        .applications(ApplicationsStart::Offset(0), 1_000)
        .await
        .expect("list");
    assert!(
        listed
            .data
            .iter()
            .all(|listed| listed.token != tenant.token)
    );
}

pub(crate) async fn concurrent_requests_do_not_exceed_the_limit_of_keys(store: Store) {
    let tenant = Tenant::new(&store).await;
    let keys: Vec<_> = (0..8).map(|_| new_key()).collect();
    let added = join_all(
        keys.iter()
            .map(|key| retry(|| store.applications.add_key(tenant.id, None, key.clone(), 3))),
    )
    .await;
    assert_eq!(added.iter().filter(|added| **added).count(), 2);
    let found = store.records.find(tenant.token).await.expect("find");
    assert_eq!(found.expect("it is live").keys.len(), 3);
}

pub(crate) async fn a_revoked_key_stays_listed_and_does_not_count_towards_the_limit(store: Store) {
    let tenant = Tenant::new(&store).await;
    let (first, second) = (new_key(), new_key());
    assert!(
        retry(|| store
            .applications
            .add_key(tenant.id, None, first.clone(), 2))
        .await
    );
    assert!(
        !retry(|| store
            .applications
            .add_key(tenant.id, None, second.clone(), 2))
        .await
    );
    assert!(
        retry(|| store
            .applications
            .revoke_key(tenant.id, first.id, NOW.plus(1)))
        .await
    );
    assert!(
        !retry(|| store
            .applications
            .revoke_key(tenant.id, first.id, NOW.plus(2)))
        .await
    );
    assert!(
        retry(|| store
            .applications
            .add_key(tenant.id, None, second.clone(), 2))
        .await
    );
    let found = store.records.find(tenant.token).await.expect("find");
    let keys = found.expect("it is live").keys;
    let revoked: Vec<_> = keys.iter().filter(|key| key.revoked_at.is_some()).collect();
    assert_eq!(revoked.len(), 1);
    assert_eq!(revoked[0].id, first.id);
    assert_eq!(revoked[0].revoked_at, Some(NOW.plus(1)));
    assert!(keys.contains(&second));
}

pub(crate) async fn an_expired_key_stays_listed_and_does_not_count_towards_the_limit(store: Store) {
    let tenant = Tenant::new(&store).await;
    let expiring = KeyRecord {
        access: Access::Read,
        expires_at: Some(NOW.plus(10)),
        ..new_key()
    };
    let later = |millis| KeyRecord {
        created_at: NOW.plus(millis),
        ..new_key()
    };
    let add = async |key: KeyRecord| {
        retry(|| store.applications.add_key(tenant.id, None, key.clone(), 2)).await
    };
    assert!(add(expiring.clone()).await);
    assert!(!add(later(9)).await, "it has not expired yet");
    assert!(add(later(10)).await);
    assert!(!add(later(11)).await, "two others are live");
    let found = store.records.find(tenant.token).await.expect("find");
    let keys = found.expect("it is live").keys;
    assert_eq!(keys.len(), 3);
    assert!(keys.contains(&expiring), "as it was written: {keys:?}");
}

pub(crate) async fn a_tenant_cannot_revoke_the_key_of_another(store: Store) {
    let (own, other) = (Tenant::new(&store).await, Tenant::new(&store).await);
    let key = new_key();
    assert!(retry(|| store.applications.add_key(own.id, None, key.clone(), 2)).await);
    assert!(!retry(|| store.applications.revoke_key(other.id, key.id, NOW)).await);
    let found = store.records.find(own.token).await.expect("find");
    assert!(found.expect("it is live").keys.contains(&key));
}

pub(crate) async fn only_the_keys_that_ended_last_are_kept(store: Store) {
    let tenant = Tenant::new(&store).await;
    let keys: Vec<_> = (0..MAX_ENDED_KEYS + 3).map(|_| new_key()).collect();
    for (key, at) in keys.iter().zip(1..) {
        let applications = &store.applications;
        assert!(retry(|| applications.add_key(tenant.id, None, key.clone(), 2)).await);
        assert!(retry(|| applications.revoke_key(tenant.id, key.id, NOW.plus(at))).await);
    }
    let found = store.records.find(tenant.token).await.expect("find");
    let kept = found.expect("it is live").keys;
    let is_removed = |key: &&KeyRecord| kept.iter().all(|kept| kept.id != key.id);
    assert!(keys.iter().filter(is_removed).eq(&keys[..2]));
}
