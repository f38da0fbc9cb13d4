//! Identifiers, numbers, revisions and times.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;
use strum::{IntoStaticStr, VariantNames};
use time::format_description::well_known::Rfc3339;
use uuid::Uuid;

/// The internal id of an application: a random number of 63 bits that never leaves the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AppId(i64);

impl AppId {
    /// `bits` must be random. An id is never negative, so that every SQL dialect sorts ids alike.
    pub fn from_random(bits: u64) -> Self {
        Self((bits >> 1).cast_signed())
    }

    pub fn from_stored(value: i64) -> Self {
        Self(value)
    }

    pub fn get(self) -> i64 {
        self.0
    }

    pub fn chat(self, number: Number) -> ChatKey {
        ChatKey { app: self, number }
    }
}

/// Proof that a caller may read and write one application. Only authentication creates it
/// (`clippy.toml` forbids it elsewhere), so a query that requires a `TenantId` cannot be called
/// with an id from a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TenantId(AppId);

impl TenantId {
    pub fn authenticated(app: AppId) -> Self {
        Self(app)
    }

    pub fn app(self) -> AppId {
        self.0
    }
}

/// The public identifier of an application: 16 random bytes as 26 characters of Crockford's base32
/// (<https://www.crockford.com/base32.html>). Case-sensitive: only the canonical upper case is
/// valid.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Token([u8; 26]);

const CROCKFORD: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

impl Token {
    pub fn from_random(bytes: [u8; 16]) -> Self {
        let bits = u128::from_be_bytes(bytes);
        let mut text = [0; 26];
        for (place, character) in text.iter_mut().enumerate() {
            let shift = 5 * (25 - place);
            *character = CROCKFORD[((bits >> shift) & 31) as usize];
        }
        Self(text)
    }

    /// `None` unless `text` is a token in its canonical form.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes: [u8; 26] = text.as_bytes().try_into().ok()?;
        let known = bytes.iter().all(|byte| CROCKFORD.contains(byte));
        // 26 characters hold 130 bits: the first one carries only three.
        (known && bytes[0] <= b'7').then_some(Self(bytes))
    }

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("a token is made of ASCII characters only")
    }
}

impl TryFrom<String> for Token {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or("not a token")
    }
}

impl From<Token> for String {
    fn from(token: Token) -> Self {
        token.as_str().to_owned()
    }
}

impl fmt::Debug for Token {
    /// A token can be the only secret of a tenant: it does not appear in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(..)")
    }
}

/// Stands for a user in logs and limits, without revealing the name: the first 16 hexadecimal
/// digits of the SHA-256 of `TOKEN:NAME`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct UserId(u64);

impl UserId {
    /// `token` is that of the application.
    pub fn of(token: &str, name: &str) -> Self {
        let digest = Sha256::new().chain_update(token).chain_update(":");
        let digest: [u8; 32] = digest.chain_update(name).finalize().into();
        Self(u64::from_be_bytes(std::array::from_fn(|at| digest[at])))
    }
}

impl fmt::Display for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The public part of an API key: a random number, shown as 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KeyId(u64);

impl KeyId {
    pub fn from_random(bits: u64) -> Self {
        Self(bits)
    }

    /// `None` unless `text` is an id as it is shown.
    pub fn parse(text: &str) -> Option<Self> {
        let id = u64::from_str_radix(text, 16).ok().map(Self);
        id.filter(|id| id.to_string() == text)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The number of a chat in its application or of a message in its chat: 1 to 2^53-1, so that it is
/// exact in a JSON number (RFC 8259, 6) and in a Lua double.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Number(i64);

impl Number {
    pub const MAX: Self = Self((1 << 53) - 1);

    pub fn new(value: u64) -> Option<Self> {
        let value = i64::try_from(value).ok()?;
        (1..=Self::MAX.0).contains(&value).then_some(Self(value))
    }

    pub fn get(self) -> u64 {
        self.0.cast_unsigned()
    }

    /// As SQL stores it.
    pub fn as_i64(self) -> i64 {
        self.0
    }
}

impl TryFrom<u64> for Number {
    type Error = String;

    fn try_from(value: u64) -> Result<Self, String> {
        Self::new(value).ok_or_else(|| format!("{value} is not between 1 and 2^53-1"))
    }
}

impl From<Number> for u64 {
    fn from(number: Number) -> u64 {
        number.get()
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The revision of a row: 0 when created, then the highest revision of the changes applied to it.
/// Revisions are unique and rising within one chat.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Rev(i64);

impl Rev {
    pub const CREATED: Self = Self(0);

    pub fn from_stored(value: i64) -> Self {
        Self(value)
    }

    pub fn as_i64(self) -> i64 {
        self.0
    }

    pub fn get(self) -> u64 {
        self.0.cast_unsigned()
    }

    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl From<Number> for Rev {
    /// `Numbers` also assigns revisions, from a separate scope.
    fn from(number: Number) -> Self {
        Self(number.0)
    }
}

/// The revisions of the fields of a chat or message. Together they identify its state. Its `Rev`
/// does not: an edit of one field may be applied after a newer edit of the other, and then the
/// highest revision stays the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldRevs {
    /// The revision of a chat's name, or `ContentRevs::sum` of a message.
    pub text: Rev,
    pub metadata: Rev,
}

impl FieldRevs {
    /// Whether each field has at least its revision in `other`.
    pub fn include(self, other: Self) -> bool {
        self.text >= other.text && self.metadata >= other.metadata
    }
}

/// The highest revisions with which its author and the backend have set the text of a message. A
/// text of the backend wins over every text of the author, so a redacted text cannot be put back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContentRevs {
    pub author: Rev,
    pub backend: Rev,
}

impl ContentRevs {
    /// Those of one edit of the text.
    pub fn of_edit(rev: Rev, by_author: bool) -> Self {
        let rev_if = |is_set| if is_set { rev } else { Rev::CREATED };
        Self {
            author: rev_if(by_author),
            backend: rev_if(!by_author),
        }
    }

    /// Identifies the text in the index and in the `ETag`. It rises whenever the text changes,
    /// which the higher of the two does not.
    pub fn sum(self) -> Rev {
        Rev(self.author.0.saturating_add(self.backend.0))
    }

    pub fn is_set_by_backend(self) -> bool {
        self.backend > Rev::CREATED
    }

    pub fn wins_over(self, other: Self) -> bool {
        if self.is_set_by_backend() || other.is_set_by_backend() {
            self.backend > other.backend
        } else {
            self.author > other.author
        }
    }

    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        Self {
            author: self.author.max(other.author),
            backend: self.backend.max(other.backend),
        }
    }
}

/// The condition of an edit or delete, `If-Match` in HTTP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IfMatch {
    /// The object exists.
    Any,
    /// The object is in one of these states.
    OneOf(Vec<FieldRevs>),
}

impl IfMatch {
    /// Whether an edit or delete with revision `rev` is applied to an object in this state. One
    /// whose `current` revision is higher never matches: the edit would be ignored there. This can
    /// only happen while two Redis masters are active.
    pub fn matches(&self, rev: Rev, state: FieldRevs, current: Rev) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(states) => states.contains(&state) && current < rev,
        }
    }
}

/// The id of a chat or message, `id` in JSON. It is chosen before the create is queued, so that a
/// create that is delivered twice is recognized as the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Uid(Uuid);

impl Uid {
    /// For a create without an idempotency key: UUIDv7 (RFC 9562, 5.7), so ids rise with time.
    pub fn from_time(now: Millis, random: u128) -> Self {
        let mut bytes = [0; 10];
        bytes.copy_from_slice(&random.to_be_bytes()[..10]);
        let millis = u64::try_from(now.0).unwrap_or(0);
        Self(uuid::Builder::from_unix_timestamp_millis(millis, &bytes).into_uuid())
    }

    /// For a create with an idempotency key: the first 16 bytes of its HMAC with the bits of UUIDv8
    /// set (RFC 9562, 5.8), so the same key always gives the same id.
    pub fn from_digest(bytes: [u8; 16]) -> Self {
        Self(uuid::Builder::from_custom_bytes(bytes).into_uuid())
    }

    pub fn from_stored(bytes: &[u8]) -> Option<Self> {
        Uuid::from_slice(bytes).ok().map(Self)
    }

    pub fn parse(text: &str) -> Option<Self> {
        Uuid::try_parse(text).ok().map(Self)
    }

    pub fn as_bytes(&self) -> &[u8; 16] {
        self.0.as_bytes()
    }
}

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.hyphenated().fmt(f)
    }
}

/// Distinguishes requests with the same idempotency key: SHA-256 over the parsed request, truncated
/// to 16 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Fingerprint([u8; 16]);

impl Fingerprint {
    /// Each part is hashed with its length, so that `ab`, `c` and `a`, `bc` have different
    /// fingerprints.
    pub fn of(parts: &[&[u8]]) -> Self {
        let mut hash = Sha256::new();
        for part in parts {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        let mut first = [0; 16];
        first.copy_from_slice(&hash.finalize()[..16]);
        Self(first)
    }

    pub fn from_stored(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    pub fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

/// A moment: milliseconds since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Millis(i64);

impl Millis {
    pub const fn new(millis: i64) -> Self {
        Self(millis)
    }

    pub const fn get(self) -> i64 {
        self.0
    }

    pub const fn plus(self, millis: i64) -> Self {
        Self(self.0 + millis)
    }

    pub fn minus(self, duration: std::time::Duration) -> Self {
        Self(self.0 - i64::try_from(duration.as_millis()).unwrap_or(self.0))
    }

    /// Parses an RFC 3339 time and truncates it to milliseconds. `None` if it is malformed, before
    /// 1970 or after 9999.
    pub fn parse_rfc3339(text: &str) -> Option<Self> {
        let moment = time::OffsetDateTime::parse(text, &Rfc3339).ok()?;
        let millis = i64::try_from(moment.unix_timestamp_nanos().div_euclid(1_000_000)).ok()?;
        (millis >= 0).then_some(Self(millis))
    }

    /// UTC with exactly three places for milliseconds: `2026-01-02T03:04:05.678Z`.
    pub fn to_rfc3339(self) -> String {
        let moment =
            time::OffsetDateTime::from_unix_timestamp_nanos(i128::from(self.0) * 1_000_000)
                .unwrap_or(time::OffsetDateTime::UNIX_EPOCH);
        format!(
            "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z",
            moment.year(),
            u8::from(moment.month()),
            moment.day(),
            moment.hour(),
            moment.minute(),
            moment.second(),
            moment.millisecond()
        )
    }
}

/// Identifies a chat across all applications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ChatKey {
    pub app: AppId,
    pub number: Number,
}

/// Identifies a message across all applications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageKey {
    pub chat: ChatKey,
    pub number: Number,
}

impl ChatKey {
    pub fn message(self, number: Number) -> MessageKey {
        MessageKey { chat: self, number }
    }
}

/// A sequence of numbers. Each scope is numbered independently of the others.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    IntoStaticStr,
    VariantNames,
    Serialize,
    Deserialize,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Scope {
    /// The chats of an application.
    Chats(AppId),
    /// The messages of a chat.
    Messages(ChatKey),
    /// The revisions in a chat. The gap ledger does not cover them.
    Revs(ChatKey),
}

impl Scope {
    /// For logs: `<app>:c`, `<app>:m:<chat>`, `<app>:r:<chat>`.
    pub fn key(self) -> String {
        match self {
            Self::Chats(app) => format!("{}:c", app.0),
            Self::Messages(chat) => format!("{}:m:{}", chat.app.0, chat.number),
            Self::Revs(chat) => format!("{}:r:{}", chat.app.0, chat.number),
        }
    }

    pub fn app(self) -> AppId {
        match self {
            Self::Chats(app) => app,
            Self::Messages(chat) | Self::Revs(chat) => chat.app,
        }
    }

    /// What is numbered, for logs and metrics.
    pub fn kind(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_26_crockford_characters_and_parses_back() {
        for bytes in [[0; 16], [255; 16], *b"0123456789abcdef"] {
            let token = Token::from_random(bytes);
            assert_eq!(Token::parse(token.as_str()), Some(token));
        }
        assert_eq!(
            Token::from_random([255; 16]).as_str(),
            "7ZZZZZZZZZZZZZZZZZZZZZZZZZ"
        );
    }

    #[test]
    fn an_invalid_token_does_not_parse() {
        for text in [
            "",
            "7ZZZZZZZZZZZZZZZZZZZZZZZZz",
            "8ZZZZZZZZZZZZZZZZZZZZZZZZZ",
            "7ZZZZZZZZZZZZZZZZZZZZZZZZU",
            "0",
        ] {
            assert_eq!(Token::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_number_is_above_zero_and_exact_as_a_double() {
        assert_eq!(Number::new(0), None);
        assert_eq!(Number::new(1).map(Number::get), Some(1));
        assert_eq!(Number::new((1 << 53) - 1), Some(Number::MAX));
        assert_eq!(Number::new(1 << 53), None);
    }

    #[test]
    fn times_are_utc_with_milliseconds() {
        let moment = Millis::parse_rfc3339("2026-01-02T04:04:05.6789+01:00").unwrap();
        assert_eq!(moment.to_rfc3339(), "2026-01-02T03:04:05.678Z");
        assert_eq!(Millis::parse_rfc3339("1969-12-31T23:59:59Z"), None);
        assert_eq!(Millis::parse_rfc3339("yesterday"), None);
    }

    #[test]
    fn a_fingerprint_depends_on_where_each_part_ends() {
        assert_ne!(
            Fingerprint::of(&[b"ab", b"c"]),
            Fingerprint::of(&[b"a", b"bc"])
        );
    }
}
