//! Creates the objects that a test needs, and waits until the system has processed them.

use super::Client;
use crate::response::Response;
use reqwest::Method;
use serde_json::{Value, json};

impl Client {
    /// Returns the path of the new application.
    pub async fn create_application(&self) -> String {
        let body = json!({ "name": "an application" });
        self.create("/api/v1/applications", body).await
    }

    /// Creates a chat in a new application, and returns its path.
    pub async fn create_chat(&self) -> String {
        self.create_chat_in(&self.create_application().await).await
    }

    /// Returns the path of the new chat.
    pub async fn create_chat_in(&self, application: &str) -> String {
        let chats = format!("{application}/chats");
        self.create(&chats, json!({})).await
    }

    /// Returns the path of the new message.
    pub async fn create_message(&self, chat: &str, content: &str) -> String {
        let messages = format!("{chat}/messages");
        self.create(&messages, json!({ "content": content })).await
    }

    pub async fn upload(&self, chat: &str, name: &str, bytes: impl Into<Vec<u8>>) -> Response {
        let call = self.call(Method::POST, &format!("{chat}/files?name={name}"));
        call.raw("application/octet-stream", bytes).send().await
    }

    /// Sends a message with one file, and returns the paths of both.
    pub async fn send_file(
        &self,
        chat: &str,
        name: &str,
        bytes: impl Into<Vec<u8>>,
    ) -> (String, String) {
        let file = self.upload(chat, name, bytes).await.expect(201);
        let (messages, body) = (format!("{chat}/messages"), json!({ "files": [file.id()] }));
        (self.create(&messages, body).await, file.location())
    }

    /// The bytes of the first file of a message, once that is stored.
    pub async fn download_from(&self, message: &str) -> Vec<u8> {
        let message = self.read_when_stored(message).await;
        let url = message["files"][0]["url"].as_str().expect("it has a file");
        self.without_key().get(url).await.expect(200).bytes
    }

    /// Adds an object to a list, and returns its path.
    pub async fn create(&self, list: &str, body: Value) -> String {
        self.post(list, body).await.expect(201).location()
    }

    /// Waits until an accepted object is stored, and returns it. Panics if it is ever missing.
    pub async fn read_when_stored(&self, path: &str) -> Value {
        let read = self.get_until(path, |read| read.status != 202).await;
        read.expect(200).body
    }

    /// Waits until the object has this revision, and returns it.
    pub async fn read_revision(&self, path: &str, rev: &Value) -> Value {
        let read = self.get_until(path, |read| read.body["rev"] == *rev).await;
        read.expect(200).body
    }

    /// Waits until the index contains the message as it is now. Returns the status of the message.
    pub async fn wait_until_searchable(&self, message: &str) -> Value {
        let path = format!("{message}/status");
        let status = self.get_until(&path, |status| status.body["searchable"] == true);
        status.await.expect(200).body
    }

    pub async fn wait_until_deleted(&self, path: &str) {
        let read = self.get_until(path, |read| read.status == 410).await;
        read.expect_problem(410, "gone");
    }
}

/// The path of the application that contains the chat or message at this path.
pub fn application_of(path: &str) -> &str {
    path.split("/chats/").next().unwrap_or(path)
}

/// The token in the path of an application, a chat or a message.
pub fn token_of(path: &str) -> &str {
    application_of(path).rsplit('/').next().unwrap_or(path)
}
