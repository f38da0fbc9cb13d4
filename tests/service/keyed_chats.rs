//! Chats that are created with a key and with their members.

use crate::roles::{listen, next};
use crate::system::start_system;
use crate::users::user;
use futures::future::join_all;
use http::Method;
use serde_json::json;
use std::time::Duration;

/// Binds the key `k` to number 7, like a request that fails before it publishes.
const BIND_KEY: &str = "INSERT INTO chats (app_id, number, external_key, name_rev, metadata_rev, state, rev, created_at, updated_at) \
             SELECT app_id, 7, 'k', 0, 0, 0, 0, 0, 0 FROM applications";

#[tokio::test]
async fn concurrent_requests_with_one_key_get_one_chat_until_it_is_deleted() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    let create =
        |name: u8| system.post(&chats, json!({ "key": "a/b c", "name": name.to_string() }));

    let responses = join_all((0..16).map(create)).await;

    let created = Vec::from_iter(responses.iter().filter(|it| it.status == 201));
    assert_eq!(created.len(), 1);
    assert!(responses.iter().all(|it| it.body == created[0].body));
    let by_key = format!("{chats}?key=a%2Fb+c");
    assert_eq!(system.list(&by_key).await, [created[0].body.clone()]);

    system.delete(&created[0].location()).await.expect(202);
    assert_eq!(system.list(&by_key).await.len(), 0);
    let second = create(0).await.expect(201);
    // No number was wasted.
    assert_eq!(second.body["number"], 2);
    assert_ne!(second.body["id"], created[0].body["id"]);
}

#[tokio::test]
async fn a_key_whose_first_request_has_failed_gets_its_chat_from_the_next() {
    let system = start_system().await;
    let application = system.create_application().await;
    system.execute(BIND_KEY).await;
    let chats = format!("{application}/chats");
    assert_eq!(system.list(&format!("{chats}?key=k")).await.len(), 0);

    let found = system
        .post(&chats, json!({ "key": "k", "members": ["ada"] }))
        .await
        .expect(200);

    assert_eq!(
        (&found.body["number"], &found.body["members_count"]),
        (&json!(7), &json!(1))
    );
}

#[tokio::test]
async fn a_request_whose_chat_is_deleted_while_it_waits_gets_a_new_one() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    system.execute(BIND_KEY).await;
    let delete = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        system.execute("UPDATE chats SET state = 1, external_key = NULL, uid = randomblob(16) WHERE number = 7").await;
    };

    let (created, ()) = tokio::join!(system.post(&chats, json!({ "key": "k" })), delete);

    assert_ne!(created.expect(201).number(), 7);
}

#[tokio::test]
async fn an_idempotency_key_repeats_the_create_of_a_chat_with_a_key_and_creates_no_second() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    let create = |key: &str| {
        system
            .call(Method::POST, &chats)
            .idempotency_key("once")
            .json(json!({ "key": key }))
            .send()
    };
    let first = create("k").await.expect(201);
    let again = create("k").await.expect(201);
    assert!(again.replayed() && again.body == first.body);
    create("other")
        .await
        .expect_problem(422, "idempotency-mismatch");
    system.delete(&first.location()).await.expect(202);
    create("k").await.expect_problem(410, "gone");
}

#[tokio::test]
async fn first_members_get_their_own_join_and_then_the_messages() {
    let system = start_system().await;
    let application = system.create_application().await;
    let mut stream = listen(&system, &application, "ada").await;
    let members = json!(["ada", "ada", { "user": "max", "role": "moderator" }]);

    let created = system
        .post(
            &format!("{application}/chats"),
            json!({ "members": members }),
        )
        .await
        .expect(201);

    assert_eq!(created.body["members_count"], 2);
    user(&system, &application, "max")
        .await
        .create_message(&created.location(), "a")
        .await;
    let (name, data) = next(&mut stream).await;
    assert_eq!(
        (name.as_str(), &data["user"]),
        ("member.joined", &json!("ada"))
    );
    assert_eq!(next(&mut stream).await.0, "message.created");
}

#[tokio::test]
async fn an_error_in_the_members_names_its_item() {
    let system = start_system().await;
    let chats = format!("{}/chats", system.create_application().await);
    for (members, detail) in [
        (json!("ada"), "is a string"),
        (json!(["ada", 7]), "item 2 is a number"),
        (json!([{ "name": "ada" }]), "item 1 needs 'user'"),
        (
            json!([{ "user": "ada", "role": "owner" }]),
            "item 1 is not a role",
        ),
        (
            json!(["ada", { "user": "ada", "role": "reader" }]),
            "item 2 gives a user a second role",
        ),
        (json!(vec!["ada"; 101]), "has 101 items"),
    ] {
        let refused = system.post(&chats, json!({ "members": members })).await;
        refused.expect_invalid(&["members"]).expect_detail(detail);
    }
}
