//! An application of a running chat, and requests to it.

use crate::connection::{Connection, get, post, put};
use crate::load::{Load, LoadModel, Measurement, Requests, Until, run};
use crate::text::TextGenerator;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;

/// The administrator's key, for servers that require keys.
pub(crate) const ADMIN_KEY: &str = "the-key-of-the-administrator";
/// The path for creating messages, as an axum route for the baselines.
pub(crate) const MESSAGES: &str = "/api/v1/applications/{token}/chats/{number}/messages";

#[derive(Clone)]
pub(crate) struct Application {
    /// The address of the API.
    pub(crate) address: SocketAddr,
    #[cfg_attr(
        not(feature = "stack"),
        expect(dead_code, reason = "only the cluster's benchmark names it elsewhere")
    )]
    pub(crate) token: String,
    pub(crate) path: String,
    /// The application's key. The API checks it only with `CHAT_AUTH_MODE=keys`.
    pub(crate) key: String,
    chats: u64,
}

impl Application {
    /// Creates an application with this number of chats.
    pub(crate) async fn create(address: SocketAddr, admin_key: &str, chats: u64) -> Result<Self> {
        let mut connection = Connection::open(address).await?;
        let name = json!({ "name": "benchmark" });
        let create = post("/api/v1/applications", admin_key, &name);
        let created: Value = serde_json::from_slice(connection.request(&create, 201).await?)?;
        let text = |field: &str| created[field].as_str().map(str::to_owned);
        let token = text("token").context("an application has a token")?;
        let key = text("api_key").context("an application has a key")?;
        let path = format!("/api/v1/applications/{token}");
        for _ in 0..chats {
            let create = post(&format!("{path}/chats"), &key, &json!({}));
            connection.request(&create, 201).await?;
        }
        Ok(Self {
            address,
            token,
            path,
            key,
            chats,
        })
    }

    /// An application that does not exist. Baselines do not check it.
    pub(crate) fn nonexistent(address: SocketAddr, chats: u64) -> Self {
        let token = "01jd8q0v6z3m5n7p9r1t3v5x7z".to_owned();
        Self {
            address,
            path: format!("/api/v1/applications/{token}"),
            token,
            key: ADMIN_KEY.to_owned(),
            chats,
        }
    }

    /// The same application at another address of the API.
    pub(crate) fn at(self, address: SocketAddr) -> Self {
        Self { address, ..self }
    }

    /// Makes new users members of a chat. Returns their tokens.
    pub(crate) async fn add_members(&self, chat: u64, count: usize) -> Result<Vec<String>> {
        let mut connection = Connection::open(self.address).await?;
        let mut tokens = Vec::with_capacity(count);
        for number in 1..=count {
            let user = format!("user-{number}");
            let add = put(
                &format!("{}/chats/{chat}/members/{user}", self.path),
                &self.key,
            );
            connection.request(&add, 204).await?;
            let issue = post(
                &format!("{}/tokens", self.path),
                &self.key,
                &json!({ "user": user }),
            );
            let issued: Value = serde_json::from_slice(connection.request(&issue, 200).await?)?;
            let token = issued["token"].as_str().context("a user has a token")?;
            tokens.push(token.to_owned());
        }
        Ok(tokens)
    }

    /// Requests that create messages, in each chat in turn.
    pub(crate) fn creates(&self, count: usize, text: &mut TextGenerator) -> Requests {
        let chats = (1..=self.chats).cycle().take(count);
        Arc::new(chats.map(|chat| self.create_in(chat, text)).collect())
    }

    /// Like `creates`, but each request has its own idempotency key, which starts with
    /// `key_prefix`.
    #[cfg(feature = "stack")]
    pub(crate) fn keyed_creates(
        &self,
        count: usize,
        key_prefix: &str,
        text: &mut TextGenerator,
    ) -> Requests {
        let chats = (1..=self.chats).cycle().take(count).enumerate();
        let keyed = chats.map(|(number, chat)| {
            let request = self.create_in(chat, text);
            let line = format!("Idempotency-Key: {key_prefix}-{number}\r\n");
            crate::connection::with_header(&request, &line)
        });
        Arc::new(keyed.collect())
    }

    /// A request that creates a message.
    pub(crate) fn create_in(&self, chat: u64, text: &mut TextGenerator) -> Vec<u8> {
        self.create_with(chat, &text.sentence())
    }

    pub(crate) fn create_with(&self, chat: u64, content: &str) -> Vec<u8> {
        let path = format!("{}/chats/{chat}/messages", self.path);
        post(&path, &self.key, &json!({ "content": content }))
    }

    pub(crate) async fn load(
        &self,
        connections: usize,
        requests: &Requests,
        status: u16,
        until: Until,
    ) -> Result<Measurement> {
        run(Load {
            address: self.address,
            connections,
            requests: requests.clone(),
            status: Some(status),
            until,
            model: LoadModel::Closed,
        })
        .await
    }

    /// The `messages_count` of a chat.
    pub(crate) async fn messages_count(&self, chat: u64) -> Result<u64> {
        let mut connection = Connection::open(self.address).await?;
        let request = get(&format!("{}/chats/{chat}", self.path));
        let chat: Value = serde_json::from_slice(connection.request(&request, 200).await?)?;
        chat["messages_count"]
            .as_u64()
            .context("a chat has a messages_count")
    }
}
