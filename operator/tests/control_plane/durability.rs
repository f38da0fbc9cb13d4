//! What the workers report about the database and the queues appears in conditions and Events.

use crate::fake_kubelet::create_ready_pod;
use crate::fixtures::with_an_operator;
use axum::Router;
use axum::routing::get;
use operator::crd::Role;
use operator::names::Component;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

#[test]
fn a_replay_and_missing_members_are_reported_while_the_system_stays_ready() {
    with_an_operator(async |namespace, _| {
        let now = model::clock::now().get() / 1_000;
        let metrics = format!(
            "chat_journal_checked_timestamp_seconds {now}\n\
             chat_database_went_back_timestamp_seconds {now}\n\
             chat_queue_missing_members{{queue=\"chat.messages\"}} 2\n"
        );
        let router = Router::new().route("/metrics", get(metrics));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut tasks = JoinSet::new();
        tasks.spawn(axum::serve(listener, router).into_future());
        create_ready_pod(&namespace, Component::Worker(Role::Messages), "admin", port).await;

        namespace.install(|_| ()).await;
        for (type_, reason) in [
            ("DatabaseWentBack", "Replayed"),
            ("QueuesReplicated", "MembersMissing"),
        ] {
            namespace.wait_for_reason(type_, reason).await;
            let event = namespace.wait_for_event(reason).await;
            assert_eq!(event.type_.as_deref(), Some("Warning"));
        }
        namespace.wait_until_ready().await;
    });
}
