//! A marketplace: its backend has the application's key, and its users have tokens.

use super::TIMEOUT;
use crate::webhooks::{Fault, Receiver};
use futures::future::join_all;
use futures::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};
use testkit::client::Client;
use testkit::contract::webhook_faults;
use testkit::eventually::eventually;

const TICKETS: usize = 2_000;

struct Marketplace {
    backend: Client,
    /// The path of the application.
    application: String,
}

pub(super) async fn a_marketplace_has_all_that_it_needs(admin: &Client) {
    let created = admin
        .post("/api/v1/applications", json!({ "name": "marketplace" }))
        .await
        .expect(201);
    let marketplace = Marketplace {
        backend: admin.with_key(created.string("api_key")),
        application: created.location(),
    };
    marketplace.buyer_and_seller_meet_in_one_chat().await;
    marketplace
        .a_moderator_removes_a_message_and_silences_its_author()
        .await;
    marketplace
        .only_who_has_not_read_causes_a_notification()
        .await;
    marketplace.the_support_desk_finds_the_newest_ticket().await;
}

impl Marketplace {
    async fn buyer_and_seller_meet_in_one_chat(&self) {
        let Self {
            backend,
            application,
        } = self;
        for (user, name) in [("buyer", "Ada"), ("seller", "Grace")] {
            let profile = format!("{application}/users/{user}");
            backend
                .put(&profile, json!({ "name": name }))
                .await
                .expect(200);
        }
        let chats = format!("{application}/chats");
        let sides = [["buyer", "seller"], ["seller", "buyer"]].repeat(8);
        let open = |members| {
            backend.post(
                &chats,
                json!({ "key": "listing-77:buyer:seller", "members": members }),
            )
        };
        let opened = join_all(sides.into_iter().map(open)).await;
        let mut statuses: Vec<u16> = opened.iter().map(|opened| opened.status).collect();
        statuses.sort_unstable();
        assert_eq!(statuses, [vec![200; 15], vec![201]].concat(), "{opened:?}");
        assert!(opened.iter().all(|it| it.id() == opened[0].id()));
        assert_eq!(backend.list(&chats).await.len(), 1);

        let chat = format!("{chats}/{}", opened[0].number());
        let (buyer, seller) = (self.sign_in("buyer").await, self.sign_in("seller").await);
        let question = send(&buyer, &chat, "Is it still for sale?").await;
        let inbox = format!("{application}/users/seller/chats?order=activity");
        let inbox = seller.get(&inbox).await.expect(200).body;
        assert_eq!(inbox["data"][0]["others"], json!(["buyer"]));
        assert_eq!(inbox["data"][0]["unread"], 1);
        assert_eq!(inbox["users"]["buyer"]["name"], "Ada");

        read(&seller, &chat, question).await;
        let answer = send(&seller, &chat, "Yes").await;
        read(&buyer, &chat, answer).await;
        for (client, other, name, position) in [
            (&buyer, "seller", "Grace", question),
            (&seller, "buyer", "Ada", answer),
        ] {
            let members = client.list(&format!("{chat}/members")).await;
            let member = members.iter().find(|member| member["user"] == other);
            let member = member.expect("both are members");
            assert_eq!(member["name"], name, "{member}");
            assert_eq!(member["read_through"], position, "{member}");
        }
        let stranger = self.sign_in("stranger").await;
        stranger.get(&format!("{chat}/members")).await.expect(404);
    }

    async fn a_moderator_removes_a_message_and_silences_its_author(&self) {
        let members = json!(["buyer", "spammer", { "user": "warden", "role": "moderator" }]);
        let chat = self.open("forum", members).await;
        let (buyer, spammer) = (self.sign_in("buyer").await, self.sign_in("spammer").await);
        let spam = format!(
            "{chat}/messages/{}",
            send(&spammer, &chat, "Buy gold").await
        );
        let (membership, silenced) = (
            format!("{chat}/members/spammer"),
            json!({ "role": "reader" }),
        );
        buyer.delete(&spam).await.expect(403);
        buyer.put(&membership, silenced.clone()).await.expect(403);

        let warden = self.sign_in("warden").await;
        warden.delete(&spam).await.expect(202);
        warden.put(&membership, silenced).await.expect(204);
        buyer.wait_until_deleted(&spam).await;
        let messages = format!("{chat}/messages");
        // Consecutive requests go to different processes.
        for _ in 0..2 {
            spammer
                .post(&messages, json!({ "content": "Buy more" }))
                .await
                .expect(403);
        }
        spammer
            .put(&membership, json!({ "role": "member" }))
            .await
            .expect(403);
        assert!(spammer.list(&messages).await.is_empty());
    }

    async fn only_who_has_not_read_causes_a_notification(&self) {
        let receiver = Receiver::start(Fault::Slow).await;
        let webhook = json!({ "url": receiver.url(), "unread_after_seconds": 5 });
        let webhook = self
            .backend
            .create(&format!("{}/webhooks", self.application), webhook)
            .await;
        let read_chat = self.open("listing-78", json!(["present", "seller"])).await;
        let unread_chat = self.open("listing-79", json!(["away", "seller"])).await;
        let (seller, present) = (self.sign_in("seller").await, self.sign_in("present").await);
        read(
            &present,
            &read_chat,
            send(&seller, &read_chat, "It is shipped").await,
        )
        .await;
        send(&seller, &unread_chat, "It is yours").await;

        let notified = async || {
            let accepted = receiver.accepted();
            let events = accepted
                .iter()
                .flat_map(|body| body["data"].as_array())
                .flatten();
            events
                .map(|event| event["data"]["members"].clone())
                .collect::<Vec<Value>>()
        };
        eventually(TIMEOUT, notified, |users| !users.is_empty()).await;
        // Events keep their order, so a further one for the chats above would come before this one.
        let last_chat = self.open("listing-80", json!(["last", "seller"])).await;
        send(&seller, &last_chat, "Hello").await;
        let expected = ["away", "last"].map(|user| json!([{ "user": user, "unread": 1 }]));
        let has_last = |users: &Vec<Value>| users.contains(&expected[1]);
        assert_eq!(eventually(TIMEOUT, notified, has_last).await, expected);
        let document = self.backend.document().await;
        assert_eq!(webhook_faults(&document, &receiver.accepted()[0]), [""; 0]);
        self.backend.delete(&webhook).await.expect(204);
    }

    async fn the_support_desk_finds_the_newest_ticket(&self) {
        let open = async |ticket| {
            let members = json!(["desk", format!("customer-{ticket}")]);
            self.open(&format!("ticket-{ticket}"), members).await
        };
        let tickets: Vec<String> = stream::iter(0..TICKETS)
            .map(open)
            .buffered(32)
            .collect()
            .await;
        send(
            &self.sign_in("customer-700").await,
            &tickets[700],
            "It is broken again",
        )
        .await;

        let desk = self.sign_in("desk").await;
        let inbox = format!(
            "{}/users/desk/chats?order=activity&limit=1",
            self.application
        );
        let newest = &desk.get(&inbox).await.expect(200).body["data"][0];
        assert_eq!(newest["key"], "ticket-700", "{newest}");
        assert_eq!(newest["last_message"]["content"], "It is broken again");
        let badge = desk
            .get(&format!("{}/users/desk/unread", self.application))
            .await;
        assert_eq!(badge.expect(200).body, json!({ "chats": 1, "messages": 1 }));
    }

    async fn sign_in(&self, user: &str) -> Client {
        let tokens = format!("{}/tokens", self.application);
        let issued = self.backend.post(&tokens, json!({ "user": user })).await;
        self.backend.with_key(issued.expect(200).string("token"))
    }

    /// Returns the path of the new chat.
    async fn open(&self, key: &str, members: Value) -> String {
        let chats = format!("{}/chats", self.application);
        self.backend
            .create(&chats, json!({ "key": key, "members": members }))
            .await
    }
}

/// Returns the number of the message, once it is stored.
async fn send(user: &Client, chat: &str, content: &str) -> u64 {
    let call = user.call(Method::POST, &format!("{chat}/messages"));
    let sent = call
        .json(json!({ "content": content }))
        .wait(5)
        .send()
        .await
        .expect(201);
    user.read_when_stored(&sent.location()).await;
    sent.number()
}

async fn read(user: &Client, chat: &str, through: u64) {
    user.put(&format!("{chat}/read"), json!({ "through": through }))
        .await
        .expect(204);
}
