//! One function for each request to the server, named after what it does.

use super::{Client, Request, Response};
use crate::error::{Error, Result};
use bytes::Bytes;
use reqwest::{Method, StatusCode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;
use wire::{
    Accepted, Application, ApplicationList, ApplicationWithKey, Chat, Cursor, Erasure, EventPage,
    File, Json, Key, List, MemberEdit, Message, MessageEdit, MessageList, NewChat, NewKey,
    NewMessage, NewUserToken, ProblemType, Profile, ProfileEdit, Quota, RateLimit, SearchResult,
    Unread, UserToken, WebhookEdit,
};

/// One application on one server.
pub(crate) struct ApplicationClient<'a> {
    client: &'a Client,
    token: String,
}

pub(crate) type Query = [(&'static str, String)];

/// An object that is stored, or one that is accepted but not stored yet.
#[derive(Debug)]
pub(crate) enum MaybeStored<T> {
    Stored(T),
    Processing,
}

impl Client {
    pub(crate) fn application(&self, token: &str) -> ApplicationClient<'_> {
        ApplicationClient {
            client: self,
            token: token.to_owned(),
        }
    }

    pub(crate) async fn create_application(
        &self,
        name: &str,
        key: &str,
    ) -> Result<Response<ApplicationWithKey>> {
        let request = create(path(["applications"]), &json!({ "name": name }), key);
        self.send(&request).await
    }

    pub(crate) async fn applications(&self, page: u64, per_page: u64) -> Result<ApplicationList> {
        let query = vec![
            ("page", page.to_string()),
            ("per_page", per_page.to_string()),
        ];
        self.get(path(["applications"]), query).await
    }

    async fn get<T: DeserializeOwned>(
        &self,
        path: Vec<String>,
        query: Vec<(&'static str, String)>,
    ) -> Result<T> {
        let request = Request {
            path,
            query,
            ..Request::default()
        };
        Ok(self.send(&request).await?.body)
    }

    async fn change<T: DeserializeOwned>(
        &self,
        method: Method,
        path: Vec<String>,
        body: Option<Json>,
    ) -> Result<T> {
        let request = Request {
            method,
            path,
            body,
            ..Request::default()
        };
        Ok(self.send(&request).await?.body)
    }
}

impl ApplicationClient<'_> {
    /// How long a request is retried while the server is unavailable or busy.
    pub(crate) fn retry_for(&self) -> Duration {
        self.client.retry_for
    }

    pub(crate) async fn show(&self) -> Result<Application> {
        self.client.get(self.path(&[]), vec![]).await
    }

    /// Uses PUT, which sets a final state and can therefore be retried.
    pub(crate) async fn rename(&self, name: &str) -> Result<Application> {
        self.client
            .change(
                Method::PUT,
                self.path(&[]),
                Some(Json::of(&json!({ "name": name }))),
            )
            .await
    }

    pub(crate) async fn set_rate_limit(&self, rates: &RateLimit) -> Result<Application> {
        let (path, body) = (self.path(&["rate_limit"]), Some(Json::of(rates)));
        self.client.change(Method::PUT, path, body).await
    }

    pub(crate) async fn set_quota(&self, quota: &Quota) -> Result<Application> {
        let body = Some(Json::of(quota));
        self.client
            .change(Method::PUT, self.path(&["quota"]), body)
            .await
    }

    pub(crate) async fn set_retention(&self, days: Option<u32>) -> Result<Application> {
        let body = Some(Json::of(&json!({ "retention_days": days })));
        self.client
            .change(Method::PUT, self.path(&["retention"]), body)
            .await
    }

    pub(crate) async fn delete(&self) -> Result<Value> {
        self.client
            .change(Method::DELETE, self.path(&[]), None)
            .await
    }

    pub(crate) async fn rotate_key(&self, new: &NewKey) -> Result<ApplicationWithKey> {
        self.client
            .change(Method::POST, self.path(&["keys"]), Some(Json::of(new)))
            .await
    }

    pub(crate) async fn keys(&self) -> Result<List<Key>> {
        self.client.get(self.path(&["keys"]), vec![]).await
    }

    pub(crate) async fn revoke_key(&self, id: &str) -> Result<Value> {
        self.client
            .change(Method::DELETE, self.path(&["keys", id]), None)
            .await
    }

    /// Also returns the number. The body is the chat, or that it was accepted.
    pub(crate) async fn create_chat(
        &self,
        new: &NewChat,
        key: &str,
    ) -> Result<(u64, Response<Json>)> {
        #[derive(Deserialize)]
        struct Created {
            number: u64,
        }
        let response: Response<Json> = self
            .client
            .send(&create(self.path(&["chats"]), new, key))
            .await?;
        let Created { number } = self
            .client
            .decode(response.status, response.body.as_str().as_bytes())?;
        Ok((number, response))
    }

    /// A page of the list at this path of the application.
    pub(crate) async fn page<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &Query,
        after: Option<String>,
    ) -> Result<List<T, Cursor>> {
        let after = after.map(|after| ("after", after));
        self.client
            .get(
                self.path(path),
                query.iter().cloned().chain(after).collect(),
            )
            .await
    }

    /// Ascending by number, starting after `after`.
    pub(crate) async fn chats(&self, after: u64, limit: u64) -> Result<List<Chat>> {
        let query = vec![("after", after.to_string()), ("limit", limit.to_string())];
        self.client.get(self.path(&["chats"]), query).await
    }

    pub(crate) async fn chat(&self, number: u64) -> Result<MaybeStored<Chat>> {
        self.get_stored(self.chat_path(number, &[])).await
    }

    pub(crate) async fn delete_chat(&self, number: u64) -> Result<Accepted> {
        self.client
            .change(Method::DELETE, self.chat_path(number, &[]), None)
            .await
    }

    pub(crate) async fn issue_token(&self, new: &NewUserToken) -> Result<UserToken> {
        self.client
            .change(Method::POST, self.path(&["tokens"]), Some(Json::of(new)))
            .await
    }

    pub(crate) async fn set_member(
        &self,
        chat: u64,
        user: &str,
        edit: &MemberEdit,
    ) -> Result<Value> {
        let path = self.chat_path(chat, &["members", user]);
        self.client
            .change(Method::PUT, path, Some(Json::of(edit)))
            .await
    }

    pub(crate) async fn remove_member(&self, chat: u64, user: &str) -> Result<Value> {
        let path = self.chat_path(chat, &["members", user]);
        self.client.change(Method::DELETE, path, None).await
    }

    pub(crate) async fn profile(&self, user: &str) -> Result<Profile> {
        self.client.get(self.path(&["users", user]), vec![]).await
    }

    pub(crate) async fn edit_profile(&self, user: &str, edit: &ProfileEdit) -> Result<Profile> {
        self.client
            .change(
                Method::PUT,
                self.path(&["users", user]),
                Some(Json::of(edit)),
            )
            .await
    }

    pub(crate) async fn erase_user(&self, user: &str) -> Result<Erasure> {
        self.client
            .change(Method::DELETE, self.path(&["users", user]), None)
            .await
    }

    pub(crate) async fn erasure(&self, user: &str) -> Result<Erasure> {
        self.client
            .get(self.path(&["users", user, "erasure"]), vec![])
            .await
    }

    pub(crate) async fn unread(&self, user: &str) -> Result<Unread> {
        self.client
            .get(self.path(&["users", user, "unread"]), vec![])
            .await
    }

    /// PUT adds a reaction, DELETE removes it.
    pub(crate) async fn set_reaction(
        &self,
        method: Method,
        (chat, message): (u64, u64),
        emoji: &str,
        user: Option<&str>,
    ) -> Result<Accepted> {
        let request = Request {
            method,
            path: self.chat_path(
                chat,
                &["messages", &message.to_string(), "reactions", emoji],
            ),
            query: Vec::from_iter(user.map(|user| ("user", user.to_owned()))),
            ..Request::default()
        };
        Ok(self.client.send(&request).await?.body)
    }

    /// Any request for the webhooks, or with more of the path for one.
    pub(crate) async fn webhooks<T: DeserializeOwned>(
        &self,
        method: Method,
        rest: &[&str],
        body: Option<&WebhookEdit>,
    ) -> Result<T> {
        let path = self.path(&[&["webhooks"], rest].concat());
        self.client.change(method, path, body.map(Json::of)).await
    }

    pub(crate) async fn upload(&self, chat: u64, name: &str, bytes: Vec<u8>) -> Result<File> {
        let request = |bytes: Vec<u8>| Request {
            method: Method::POST,
            path: self.chat_path(chat, &["files"]),
            query: vec![("name", name.to_owned())],
            file: Some(bytes.into()),
            ..Request::default()
        };
        let size = bytes.len();
        match self.client.send(&request(bytes)).await {
            // The server closes the connection to refuse a large body. It answers an empty one.
            Err(Error::Unreachable { .. }) => {
                match self.client.send::<File>(&request(Vec::new())).await {
                    Err(Error::Refused(refusal)) if refusal.is(ProblemType::InvalidRequest) => {
                        Err(Error::Incomplete(format!(
                            "the server closed the connection during the upload of {name:?}; check that it accepts this type, and {size} bytes"
                        )))
                    }
                    refused => refused.map(|response| response.body),
                }
            }
            uploaded => uploaded.map(|response| response.body),
        }
    }

    /// `None` if it was removed.
    pub(crate) async fn file(&self, chat: u64, id: &str) -> Result<Option<File>> {
        match self
            .client
            .get(self.chat_path(chat, &["files", id]), vec![])
            .await
        {
            Err(Error::Refused(refusal)) if refusal.is(ProblemType::NotFound) => Ok(None),
            file => file.map(Some),
        }
    }

    /// With a new URL, because an export can take hours. `None` if the file or its bytes are gone.
    pub(crate) async fn download(&self, chat: u64, id: &str) -> Result<Option<Bytes>> {
        match self.file(chat, id).await? {
            Some(file) => self.client.download(&file).await,
            None => Ok(None),
        }
    }

    pub(crate) async fn create_message(
        &self,
        chat: u64,
        new: &NewMessage,
        key: &str,
    ) -> Result<Response<Accepted>> {
        let request = create(self.chat_path(chat, &["messages"]), new, key);
        self.client.send(&request).await
    }

    pub(crate) async fn replies(
        &self,
        chat: u64,
        to: u64,
        after: u64,
        limit: u64,
    ) -> Result<MessageList> {
        let query = [("reply_to", to), ("after", after), ("limit", limit)]
            .map(|(name, value)| (name, value.to_string()));
        self.client
            .get(self.chat_path(chat, &["messages"]), query.into())
            .await
    }

    /// Ascending by number, starting after `after`.
    pub(crate) async fn messages(&self, chat: u64, after: u64, limit: u64) -> Result<MessageList> {
        let query = vec![("after", after.to_string()), ("limit", limit.to_string())];
        self.client
            .get(self.chat_path(chat, &["messages"]), query)
            .await
    }

    /// The last `limit` messages below `before`, ascending by number.
    pub(crate) async fn messages_before(
        &self,
        chat: u64,
        before: u64,
        limit: u64,
    ) -> Result<MessageList> {
        let query = vec![("before", before.to_string()), ("limit", limit.to_string())];
        self.client
            .get(self.chat_path(chat, &["messages"]), query)
            .await
    }

    pub(crate) async fn message(&self, chat: u64, number: u64) -> Result<MaybeStored<Message>> {
        self.get_stored(self.message_path(chat, number)).await
    }

    /// `change` contains the fields to change. `key` is the idempotency key, without which the edit
    /// could not be retried.
    pub(crate) async fn edit_message(
        &self,
        chat: u64,
        number: u64,
        change: &MessageEdit,
        key: &str,
    ) -> Result<Accepted> {
        let mut request = create(self.message_path(chat, number), change, key);
        request.method = Method::PATCH;
        Ok(self.client.send(&request).await?.body)
    }

    pub(crate) async fn delete_message(&self, chat: u64, number: u64) -> Result<Accepted> {
        self.client
            .change(Method::DELETE, self.message_path(chat, number), None)
            .await
    }

    pub(crate) async fn search(
        &self,
        chat: Option<u64>,
        query: Vec<(&'static str, String)>,
    ) -> Result<SearchResult> {
        let path = match chat {
            Some(chat) => self.chat_path(chat, &["messages", "search"]),
            None => self.path(&["messages", "search"]),
        };
        self.client.get(path, query).await
    }

    /// The changes after an event. If there is none, the server waits for one. Without `after`:
    /// only the position.
    pub(crate) async fn events(&self, after: Option<String>) -> Result<EventPage> {
        let request = Request {
            path: self.path(&["events"]),
            query: after.map(|id| ("after", id)).into_iter().collect(),
            wait_seconds: Some(10),
            ..Request::default()
        };
        Ok(self.client.send(&request).await?.body)
    }

    /// Reads an object. If it is accepted but not stored yet, the server waits for it for up to
    /// five seconds.
    async fn get_stored<T: DeserializeOwned>(&self, path: Vec<String>) -> Result<MaybeStored<T>> {
        let request = Request {
            path,
            wait_seconds: Some(5),
            ..Request::default()
        };
        let Response::<Json> { status, body, .. } = self.client.send(&request).await?;
        if status == StatusCode::ACCEPTED {
            return Ok(MaybeStored::Processing);
        }
        let stored = self.client.decode(status, body.as_str().as_bytes())?;
        Ok(MaybeStored::Stored(stored))
    }

    fn path(&self, rest: &[&str]) -> Vec<String> {
        ["applications", &self.token]
            .iter()
            .chain(rest)
            .map(|&part| part.to_owned())
            .collect()
    }

    fn chat_path(&self, chat: u64, rest: &[&str]) -> Vec<String> {
        let mut path = self.path(&["chats", &chat.to_string()]);
        path.extend(rest.iter().map(|&part| part.to_owned()));
        path
    }

    fn message_path(&self, chat: u64, number: u64) -> Vec<String> {
        self.chat_path(chat, &["messages", &number.to_string()])
    }
}

fn path<const N: usize>(parts: [&str; N]) -> Vec<String> {
    parts.map(str::to_owned).to_vec()
}

fn create(path: Vec<String>, body: &impl Serialize, key: &str) -> Request {
    Request {
        method: Method::POST,
        path,
        body: Some(Json::of(body)),
        idempotency_key: Some(key.to_owned()),
        ..Request::default()
    }
}
