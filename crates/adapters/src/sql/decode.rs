//! Decodes result rows into the types of `rows` and `model`.

use super::driver::{Column, Row};
use model::error::{Error, Result};
use model::rates::Rates;
use model::rows::{Count, CountKey};
use model::{
    AppId, ChatKey, Emoji, EventId, FileKey, Files, Fingerprint, Gap, GapCause, MessageKey,
    Metadata, Millis, Number, Quota, Reaction, RetentionDays, Rev, Role, Scope, State, Token, Uid,
    User,
};
use ports::StoredRequest;

pub(super) const LIVE: i64 = 0;
pub(super) const DELETED: i64 = 1;
/// The state of a deleted application once its other rows are removed.
pub(super) const REMOVED: i64 = 2;
pub(super) const KIND_CHATS: i64 = 0;
pub(super) const KIND_MESSAGES: i64 = 1;
pub(super) const KIND_TOTAL: i64 = 2;
pub(super) const KIND_MEMBERS: i64 = 3;
/// Only scopes have this kind.
pub(super) const SCOPE_KIND_REVS: i64 = 2;

/// `m.app_id, m.chat_number, ..`
pub(super) fn prefixed(prefix: &str, columns: &[&str]) -> String {
    columns
        .iter()
        .map(|column| format!("{prefix}.{column}"))
        .collect::<Vec<_>>()
        .join(", ")
}

pub(super) fn state_code(state: State) -> i64 {
    match state {
        State::Live => LIVE,
        State::Deleted => DELETED,
    }
}

/// The columns `kind`, `app_id` and `chat_number` that identify a count in `counts` and
/// `count_ledger`.
pub(super) fn counted_columns(counted: CountKey) -> (i64, i64, i64) {
    match counted {
        CountKey::ChatsOf(app) => (KIND_CHATS, app.get(), 0),
        CountKey::MessagesOf(chat) => (KIND_MESSAGES, chat.app.get(), chat.number.as_i64()),
        CountKey::TotalOf(app) => (KIND_TOTAL, app.get(), 0),
    }
}

/// The columns `app_id`, `kind` and `chat_number` that identify a scope.
pub(super) fn scope_columns(scope: Scope) -> [i64; 3] {
    match scope {
        Scope::Chats(app) => [app.get(), KIND_CHATS, 0],
        Scope::Messages(chat) => [chat.app.get(), KIND_MESSAGES, chat.number.as_i64()],
        Scope::Revs(chat) => [chat.app.get(), SCOPE_KIND_REVS, chat.number.as_i64()],
    }
}

/// Reads the columns of a row one after the other, in the order of the SELECT.
pub(super) struct ColumnReader<'r> {
    row: &'r Row,
    column: usize,
}

impl<'r> ColumnReader<'r> {
    pub(super) fn over(row: &'r Row) -> Self {
        Self { row, column: 0 }
    }

    pub(super) fn get<T: Column>(&mut self) -> Result<T> {
        let column = self.column;
        self.column += 1;
        T::read(self.row, column).map_err(|error| damaged(&format!("column {column}: {error}")))
    }

    pub(super) fn app(&mut self) -> Result<AppId> {
        self.get().map(AppId::from_stored)
    }

    pub(super) fn number(&mut self) -> Result<Number> {
        let value: i64 = self.get()?;
        u64::try_from(value)
            .ok()
            .and_then(Number::new)
            .ok_or_else(|| damaged("a number out of range"))
    }

    pub(super) fn optional_number(&mut self) -> Result<Option<Number>> {
        let value: Option<i64> = self.get()?;
        Ok(value
            .and_then(|value| u64::try_from(value).ok())
            .and_then(Number::new))
    }

    /// Reads `n` and `bytes`.
    pub(super) fn n_and_bytes(&mut self) -> Result<Count> {
        Ok(Count {
            n: self.get()?,
            bytes: self.get()?,
        })
    }

    pub(super) fn count(&mut self) -> Result<u64> {
        let value: i64 = self.get()?;
        Ok(u64::try_from(value).unwrap_or(0))
    }

    /// Reads `quota_chats`, `quota_messages` and `quota_bytes`.
    pub(super) fn quota(&mut self) -> Result<Quota> {
        let mut limit = || Ok::<_, Error>(self.get::<Option<i64>>()?.map(i64::cast_unsigned));
        Ok(Quota {
            chats: limit()?,
            messages: limit()?,
            bytes: limit()?,
        })
    }

    pub(super) fn retention_days(&mut self) -> Result<Option<RetentionDays>> {
        let days = |days: i64| {
            RetentionDays::new(days.cast_unsigned()).ok_or_else(|| damaged("a retention"))
        };
        self.get::<Option<i64>>()?.map(days).transpose()
    }

    pub(super) fn rates(&mut self) -> Result<Rates> {
        Rates::parse(&self.get::<String>()?).map_err(|_| damaged("a rate limit"))
    }

    /// Reads the position and the mark of a change.
    pub(super) fn event_id(&mut self) -> Result<EventId> {
        Ok(EventId {
            position: self.count()?,
            mark: u32::try_from(self.get::<i64>()?).map_err(|_| damaged("the mark of a change"))?,
        })
    }

    pub(super) fn rev(&mut self) -> Result<Rev> {
        self.get().map(Rev::from_stored)
    }

    pub(super) fn millis(&mut self) -> Result<Millis> {
        self.get().map(Millis::new)
    }

    pub(super) fn optional_millis(&mut self) -> Result<Option<Millis>> {
        let value: Option<i64> = self.get()?;
        Ok(value.map(Millis::new))
    }

    pub(super) fn state(&mut self) -> Result<State> {
        let value: i64 = self.get()?;
        Ok(if value == LIVE {
            State::Live
        } else {
            State::Deleted
        })
    }

    /// Reads the states of a chat and of its application. A chat is deleted if its application is.
    pub(super) fn state_of_chat(&mut self) -> Result<State> {
        Ok(match (self.state()?, self.state()?) {
            (State::Live, State::Live) => State::Live,
            _ => State::Deleted,
        })
    }

    pub(super) fn flag(&mut self) -> Result<bool> {
        let value: i64 = self.get()?;
        Ok(value != 0)
    }

    pub(super) fn uid(&mut self) -> Result<Option<Uid>> {
        let bytes: Option<Vec<u8>> = self.get()?;
        bytes
            .map(|bytes| Uid::from_stored(&bytes).ok_or_else(|| damaged("a uid")))
            .transpose()
    }

    pub(super) fn fingerprint(&mut self) -> Result<Option<Fingerprint>> {
        let bytes: Option<Vec<u8>> = self.get()?;
        bytes
            .map(|bytes| Fingerprint::from_stored(&bytes).ok_or_else(|| damaged("a fingerprint")))
            .transpose()
    }

    pub(super) fn text<T>(&mut self, from_stored: fn(String) -> T) -> Result<Option<T>> {
        let text: Option<String> = self.get()?;
        Ok(text.map(from_stored))
    }

    pub(super) fn user(&mut self) -> Result<User> {
        self.get().map(User::from_stored)
    }

    /// Reads `user` and `emoji`.
    pub(super) fn reaction(&mut self) -> Result<Reaction> {
        Ok(Reaction {
            user: self.user()?,
            emoji: self.get().map(Emoji::from_stored)?,
        })
    }

    pub(super) fn role(&mut self) -> Result<Role> {
        self.get::<String>()?.parse().map_err(|_| damaged("a role"))
    }

    pub(super) fn metadata(&mut self) -> Result<Option<Metadata>> {
        let text: Option<String> = self.get()?;
        text.map(|text| Metadata::from_stored(&text).ok_or_else(|| damaged("metadata")))
            .transpose()
    }

    pub(super) fn files(&mut self) -> Result<Option<Files>> {
        let text: Option<String> = self.get()?;
        text.map(|text| Files::try_from(text).map_err(damaged))
            .transpose()
    }

    /// Reads `app_id` and `id`.
    pub(super) fn file_key(&mut self) -> Result<FileKey> {
        Ok(FileKey {
            app: self.app()?,
            id: self.uid()?.ok_or_else(|| damaged("a file without an id"))?,
        })
    }

    pub(super) fn salt(&mut self) -> Result<[u8; 32]> {
        let salt: Vec<u8> = self.get()?;
        salt.try_into().map_err(|_| damaged("an idempotency salt"))
    }

    pub(super) fn token(&mut self) -> Result<Token> {
        let text: String = self.get()?;
        Token::parse(&text).ok_or_else(|| damaged("a token"))
    }

    /// Reads `app_id`, `kind` and `chat_number`.
    pub(super) fn scope(&mut self) -> Result<Scope> {
        match (self.app()?, self.get()?, self.optional_number()?) {
            (app, KIND_CHATS, None) => Ok(Scope::Chats(app)),
            (app, KIND_MESSAGES, Some(chat)) => Ok(Scope::Messages(app.chat(chat))),
            (app, SCOPE_KIND_REVS, Some(chat)) => Ok(Scope::Revs(app.chat(chat))),
            _ => Err(damaged("a scope")),
        }
    }

    pub(super) fn integers<const N: usize>(&mut self) -> Result<[i64; N]> {
        let mut integers = [0; N];
        for integer in &mut integers {
            *integer = self.get()?;
        }
        Ok(integers)
    }

    pub(super) fn cause(&mut self) -> Result<GapCause> {
        let text: String = self.get()?;
        text.parse().map_err(|_| damaged("a cause of a gap"))
    }

    /// Reads `lo`, `hi`, `cause` and `noted_at`.
    pub(super) fn gap(&mut self) -> Result<Gap> {
        Ok(Gap {
            from: self.number()?,
            to: self.number()?,
            cause: self.cause()?,
            noted_at: self.millis()?,
        })
    }

    /// Reads `app_id` and `number`.
    pub(super) fn chat_key(&mut self) -> Result<ChatKey> {
        Ok(self.app()?.chat(self.number()?))
    }

    /// Reads `app_id`, `chat_number` and `number`.
    pub(super) fn message_key(&mut self) -> Result<MessageKey> {
        let chat = self.chat_key()?;
        Ok(chat.message(self.number()?))
    }
}

pub(super) fn damaged(what: &str) -> Error {
    Error::internal(format!("invalid value in the database: {what}"))
}

/// Reads the numbers of the chat and of the object, and the fingerprint.
pub(super) fn stored_request(row: &mut ColumnReader<'_>) -> Result<StoredRequest> {
    let (chat, number) = (row.number()?, row.number()?);
    let fingerprint = row.fingerprint()?;
    Ok(StoredRequest {
        chat,
        number,
        fingerprint,
    })
}
