//! A virtual host belongs to one system, and so does every message in it.

use super::commands::{ack_until, consume, message, publish};
use super::poison::wait_for_dead_letters;
use super::virtual_host::{SYSTEM, TIMEOUT, VirtualHost, in_virtual_host, wait_until_ready};
use adapters::identity::{Identity, NOT_KNOWN_YET};
use adapters::rabbitmq::{DeadLetterFilter, RabbitQueue, RabbitSettings};
use model::command::Queue;
use model::error::Error;
use model::{AppId, SystemId};
use ports::{ChangeNotifier, Notification, Publisher};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;
use testkit::eventually::eventually;
use tokio::time::timeout;

const OTHER: SystemId = SystemId::from_random(2);

fn open(host: &VirtualHost, identity: Identity) -> RabbitQueue {
    let settings = RabbitSettings {
        identity,
        ..host.settings()
    };
    RabbitQueue::open(settings).unwrap()
}

async fn wait_until_refused(queue: &RabbitQueue, owner: SystemId) {
    let ready = async || queue.ready().await.map_err(|error| error.to_string());
    let command = format!("chat-worker topology --take-over-from {owner}");
    let names_owner =
        |ready: &Result<(), String>| ready.as_ref().is_err_and(|why| why.contains(&command));
    eventually(TIMEOUT, ready, names_owner).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_system_that_knows_its_id_keeps_the_virtual_host() {
    in_virtual_host(|host| async move {
        let identity = Identity::default();
        let late = open(&host, identity.clone());
        let _consumer = consume(&late, Queue::Messages).await;
        let owner = host.ready().await;
        let waiting = late.ready().await.unwrap_err().to_string();
        assert!(waiting.contains(NOT_KNOWN_YET), "{waiting}");

        identity.observe(OTHER);
        wait_until_refused(&late, SYSTEM).await;
        assert!(matches!(late.slot().await, Err(Error::Busy(_))));
        let mut deliveries = consume(&owner, Queue::Messages).await;
        for n in 1..=10 {
            publish(&owner, message(n)).await.unwrap();
        }
        ack_until(&mut *deliveries, (1..=10).collect()).await;

        for (named, refusal) in [
            (SystemId::from_random(3), "does not belong to"),
            (SYSTEM, "is in use by"),
        ] {
            let refused = late.take_over_from(named).await.unwrap_err().to_string();
            assert!(refused.contains(refusal), "{refused}");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_takeover_commands_are_dead_letters_that_only_their_own_system_redrives() {
    in_virtual_host(|host| async move {
        let previous = host.ready().await;
        publish(&previous, message(1)).await.unwrap();
        let next = open(&host, Identity::known(OTHER));
        assert!(next.take_over_from(SYSTEM).await.unwrap());
        assert!(!next.take_over_from(SYSTEM).await.unwrap());
        wait_until_refused(&previous, OTHER).await;

        wait_until_ready(&next).await;
        let mut deliveries = consume(&next, Queue::Messages).await;
        let letter = wait_for_dead_letters(&next, 1).await.remove(0);
        assert_eq!(
            (&*letter.reason, letter.envelope),
            ("other_system", Ok(message(1)))
        );
        assert_eq!(next.redrive(&DeadLetterFilter::All).await.unwrap(), 0);
        deliveries.cancel().await;
        assert!(deliveries.next().await.is_none());

        assert!(previous.take_over_from(OTHER).await.unwrap());
        wait_until_ready(&previous).await;
        assert_eq!(previous.redrive(&DeadLetterFilter::All).await.unwrap(), 1);
        let mut deliveries = consume(&previous, Queue::Messages).await;
        ack_until(&mut *deliveries, [1].into()).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_of_another_system_is_ignored() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        let [foreign, own] = [1, 2].map(AppId::from_stored);
        // Notifications before the process listens are lost.
        let listens = async || {
            queue.notify(Notification::from_iter([AppId::from_stored(3)]));
            timeout(Duration::from_millis(100), queue.notified())
                .await
                .is_ok()
        };
        eventually(TIMEOUT, listens, |listens| *listens).await;
        for (system, app) in [(OTHER, foreign), (SYSTEM, own)] {
            let message = json!({
                "properties": { "headers": { "system": system.to_string() } },
                "routing_key": "",
                "payload": json!(Notification::from_iter([app])).to_string(),
                "payload_encoding": "string",
            });
            let path = format!("exchanges/{}/chat.live/publish", host.vhost);
            host.call(Method::POST, &path, Some(message)).await;
        }
        loop {
            let apps = timeout(TIMEOUT, queue.notified()).await.unwrap().apps;
            assert!(!apps.contains(&foreign));
            if apps.contains(&own) {
                return;
            }
        }
    })
    .await;
}
