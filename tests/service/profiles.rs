//! Profiles: where they are shown, and to whom.

use crate::roles::{listen, next};
use crate::system::start_system;
use crate::users::{join, user};
use serde_json::json;
use testkit::client::application_of;

#[tokio::test]
async fn pages_and_events_have_the_current_profiles_of_their_authors_and_no_others() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    for (name, shown) in [("ada", "Ada"), ("stranger", "Stranger")] {
        let profile = json!({ "name": shown, "image": "a.png", "metadata": { "a": 1 } });
        system
            .put(&format!("{application}/users/{name}"), profile)
            .await
            .expect(200);
    }
    join(&system, &chat, "ada").await;
    join(&system, &chat, "bob").await;
    let mut stream = listen(&system, &chat, "bob").await;
    let (ada, bob) = (
        user(&system, application, "ada").await,
        user(&system, application, "bob").await,
    );

    let message = ada.create_message(&chat, "walrus").await;
    let users = |name: &str| json!({ "ada": { "name": name, "image": "a.png" } });
    assert_eq!(next(&mut stream).await.1["users"], users("Ada"));

    system
        .put(
            &format!("{application}/users/ada"),
            json!({ "name": "Countess" }),
        )
        .await
        .expect(200);
    system.wait_until_searchable(&message).await;
    for page in ["messages", "messages/search?query=walrus"] {
        assert_eq!(
            bob.get(&format!("{chat}/{page}")).await.body["users"],
            users("Countess")
        );
    }
    let expected = json!({
        "user": "ada", "role": "member", "read_through": 0, "muted": null,
        "name": "Countess", "image": "a.png", "metadata": { "a": 1 },
    });
    assert_eq!(bob.list(&format!("{chat}/members")).await[0], expected);
    assert_eq!(
        system
            .list(&format!("{application}/users?limit=1"))
            .await
            .len(),
        2
    );
}
