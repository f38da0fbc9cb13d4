//! Files that messages carry, their signed URLs, and which uploads are allowed.

use crate::{AppId, FileName, Millis, Uid};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::time::Duration;

/// A URL stays the same for this time, so that browsers can cache its file, and lasts twice as
/// long.
const URL_PERIOD_S: i64 = 60 * 60;

/// Identifies a file across all applications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileKey {
    pub app: AppId,
    pub id: Uid,
}

/// An uploaded file. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    pub id: Uid,
    pub name: FileName,
    /// As its first bytes show it.
    pub media_type: String,
    /// In bytes.
    pub size: u64,
    /// The width and height of an image, in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dimensions: Option<(u32, u32)>,
    /// Signs its URLs. It is stored with the message, so signing needs no look-up.
    pub secret: [u8; 16],
}

impl File {
    /// An upload has to end within this time.
    pub const UPLOAD_TIMEOUT: Duration = Duration::from_secs(10 * 60);

    /// When the URLs of this moment expire, in seconds since 1970.
    pub fn url_expiry(now: Millis) -> i64 {
        (now.get().div_euclid(1_000 * URL_PERIOD_S) + 2) * URL_PERIOD_S
    }

    pub fn signature(&self, expires: i64) -> String {
        URL_SAFE_NO_PAD.encode(self.mac(expires).finalize().into_bytes())
    }

    /// Compares in constant time.
    pub fn has_signature(&self, expires: i64, sent: &str) -> bool {
        let sent = URL_SAFE_NO_PAD.decode(sent);
        sent.is_ok_and(|sent| self.mac(expires).verify_slice(&sent).is_ok())
    }

    fn mac(&self, expires: i64) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(&self.secret);
        mac.expect("HMAC takes keys of any length")
            .chain_update(expires.to_be_bytes())
    }
}

/// The files of a message, kept as the JSON that its row and its command contain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Files(String);

impl Files {
    pub const MAX: usize = 10;

    pub fn new(files: &[File]) -> Self {
        Self(serde_json::to_string(files).expect("a file has a JSON form"))
    }

    pub fn list(&self) -> Vec<File> {
        serde_json::from_str(&self.0).expect("it was checked when it was made")
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Files {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_valid = serde_json::from_str::<Vec<File>>(&text).is_ok();
        is_valid.then_some(Self(text)).ok_or("not a list of files")
    }
}

impl From<Files> for String {
    fn from(files: Files) -> Self {
        files.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadLimits {
    pub max_bytes: u64,
    /// Such as `application/pdf` or `image/*`. Empty: all.
    pub media_types: Vec<String>,
}

impl UploadLimits {
    pub fn allow(&self, media_type: &str) -> bool {
        let matches = |allowed: &String| match allowed.strip_suffix('*') {
            Some(start) => media_type.starts_with(start),
            None => allowed == media_type,
        };
        self.media_types.is_empty() || self.media_types.iter().any(matches)
    }
}
