//! Webhooks: the addresses to which the changes of an application are sent.

use crate::{AllowedAddresses, EventId, EventName, InvalidValue, Millis, Network, Uid};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use secrecy::SecretString;
use std::collections::BTreeSet;
use std::fmt;
use url::Url;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Webhook {
    pub id: Uid,
    pub url: WebhookUrl,
    pub subscription: Subscription,
    pub state: WebhookState,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// Which events a webhook gets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Subscription {
    /// Every change, also of kinds that later versions add.
    #[default]
    All,
    Events(BTreeSet<EventName>),
    /// Only `message.unread`, for messages that are still unread after this time.
    Unread {
        after_seconds: u32,
    },
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default)]
pub struct SubscriptionEdit {
    pub events: Option<Option<BTreeSet<EventName>>>,
    pub unread_after_seconds: Option<Option<u32>>,
}

impl Subscription {
    pub const MAX_UNREAD_AFTER_SECONDS: u32 = 86_400;

    pub fn includes(&self, name: EventName) -> bool {
        match self {
            Self::All => name != EventName::MessageUnread,
            Self::Events(names) => names.contains(&name),
            Self::Unread { .. } => name == EventName::MessageUnread,
        }
    }

    /// The filter of changes, and the delay of `Unread`.
    pub fn fields(&self) -> (Option<BTreeSet<EventName>>, Option<u32>) {
        match self {
            Self::All => (None, None),
            Self::Events(names) => (Some(names.clone()), None),
            Self::Unread { after_seconds } => (None, Some(*after_seconds)),
        }
    }

    /// The error is about the field `events`.
    pub fn edited(&self, edit: SubscriptionEdit) -> Result<Self, InvalidValue> {
        let (events, after_seconds) = self.fields();
        let only_unread = BTreeSet::from([EventName::MessageUnread]);
        match (
            edit.events.unwrap_or(events),
            edit.unread_after_seconds.unwrap_or(after_seconds),
        ) {
            (None, None) => Ok(Self::All),
            (Some(names), None) if names.is_disjoint(&only_unread) => Ok(Self::Events(names)),
            (Some(_), None) => Err(InvalidValue::new(
                "has 'message.unread', which needs a delay",
                "create another webhook with 'unread_after_seconds'",
            )),
            (Some(names), Some(_)) if names != only_unread => Err(InvalidValue::new(
                "cannot be combined with 'unread_after_seconds'",
                "send null for one of the two; to get both, create two webhooks",
            )),
            (_, Some(after_seconds)) => Ok(Self::Unread { after_seconds }),
        }
    }
}

/// What was sent to a webhook, and whether that works.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookState {
    /// The last change that the receiver has accepted.
    pub last: EventId,
    /// With `Subscription::Unread`, `last` is where a step begins. This is the position up to which
    /// that step is sent, or 0.
    pub sent_through: u64,
    pub enabled: bool,
    /// The next request is a test.
    pub test_requested: bool,
    /// Failed requests since the last success, or since the webhook was changed.
    pub failures: u32,
    /// When the first of them failed.
    pub failing_since: Option<Millis>,
    /// No request is sent before this time.
    pub next_attempt_at: Millis,
    pub last_success_at: Option<Millis>,
    /// Why the last request failed, in words for the owner of the webhook.
    pub last_error: Option<String>,
}

/// A change that the owner of a webhook makes.
#[derive(Clone, Debug)]
pub enum WebhookChange {
    Url(WebhookUrl),
    Enabled(bool),
    Subscription(Subscription),
    /// Requests are also signed with the old secret until this time.
    Secret {
        new: WebhookSecret,
        keep_old_until: Millis,
    },
    /// Sends a test before anything else.
    Test,
}

/// An `http` or `https` URL without a user name and a fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookUrl(String);

impl WebhookUrl {
    pub const MAX_LENGTH: usize = 2_000;

    /// Letters outside of ASCII are encoded, as browsers do.
    pub fn parse(mut text: String) -> Result<Self, InvalidValue> {
        let refuse = |problem: &str, fix: &str| Err(InvalidValue::new(problem, fix));
        let example = "send for example https://example.com/webhooks";
        let Some(authority) = authority_of(&text) else {
            return refuse("does not begin with https:// or http://", example);
        };
        if text.contains(|c: char| c.is_whitespace() || c.is_control() || c == '\\') {
            let problem = "contains white space, a control character or a backslash";
            return refuse(problem, "remove it, or percent-encode it");
        }
        if authority.contains('@') {
            let fix = "remove it, and check the signature of each request instead";
            return refuse("contains a user name or password", fix);
        }
        if text.contains('#') {
            return refuse("has a fragment", "remove the # and what follows it");
        }
        // The time to encode a host grows with the square of its length.
        if !text.is_ascii() && !authority.is_empty() && text.len() <= Self::MAX_LENGTH {
            text = Url::parse(&text).map_or(text, String::from);
        }
        if text.len() > Self::MAX_LENGTH {
            let problem = format!("is longer than {} bytes", Self::MAX_LENGTH);
            return refuse(&problem, "send a shorter URL");
        }
        if !authority_of(&text).is_some_and(is_host_with_port) {
            return refuse("has an invalid host or port", example);
        }
        Ok(Self(text))
    }

    pub fn from_stored(text: String) -> Self {
        Self(text)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Refuses a URL to which no request can ever be sent, if webhooks may reach these internal
    /// networks. What the name of a host resolves to is checked with each request.
    pub fn check_host(&self, networks: &[Network]) -> Result<(), InvalidValue> {
        let may_allow =
            |url: Url| AllowedAddresses::of_webhooks(url.scheme(), networks).may_allow(&url);
        if Url::parse(&self.0).is_ok_and(may_allow) {
            return Ok(());
        }
        let (problem, fix) = if self.0.starts_with("https:") {
            ("has no public host", "send the URL of a public host")
        } else {
            ("is not https", "send an https URL")
        };
        let fix = format!("{fix}, or add the network of the host to CHAT_WEBHOOK_NETWORKS");
        Err(InvalidValue::new(problem, fix))
    }
}

/// `None` unless the scheme is `https` or `http`.
fn authority_of(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("https://").or(url.strip_prefix("http://"));
    rest?.split(['/', '?', '#']).next()
}

fn is_host_with_port(authority: &str) -> bool {
    let (host, is_port_valid) = match authority.rsplit_once(':') {
        // The last colon of `[::1]` is part of the address.
        Some((host, port)) if !port.ends_with(']') => (host, port.parse::<u16>().is_ok()),
        _ => (authority, true),
    };
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    is_port_valid && !host.is_empty() && host.bytes().all(is_allowed)
}

/// The key with which the requests to one webhook are signed.
#[derive(Clone, PartialEq, Eq)]
pub struct WebhookSecret([u8; 32]);

impl WebhookSecret {
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// In the format of Standard Webhooks, as its libraries expect it.
    pub fn to_text(&self) -> SecretString {
        format!("whsec_{}", STANDARD.encode(self.0)).into()
    }
}

impl fmt::Debug for WebhookSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WebhookSecret(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_http_url_with_a_host_is_the_url_of_a_webhook() {
        for valid in [
            "https://example.com",
            "https://example.com?key=value",
            "http://chat-receiver.internal:8080/webhooks/1?a=b",
            "https://192.0.2.1/",
            "https://[2001:db8::1]:8443/",
            "https://[2001:db8::1]",
        ] {
            assert!(WebhookUrl::parse(valid.to_owned()).is_ok(), "{valid}");
        }
        let encoded = WebhookUrl::parse("https://bücher.example/büro".to_owned()).unwrap();
        assert_eq!(encoded.as_str(), "https://xn--bcher-kva.example/b%C3%BCro");
    }

    #[test]
    fn the_error_names_the_part_of_a_url_that_is_wrong() {
        for (invalid, problem) in [
            ("", "does not begin with"),
            ("example.com", "does not begin with"),
            ("ftp://example.com", "does not begin with"),
            ("HTTPS//example.com", "does not begin with"),
            ("https://", "host or port"),
            ("https:///path", "host or port"),
            ("https:///büro", "host or port"),
            ("https://:443/", "host or port"),
            ("https://example.com:65536/", "host or port"),
            ("https://bücher.example:http/", "host or port"),
            ("https://ada:pw@host/büro", "password"),
            ("https://user@example.com/", "user name"),
            ("https://example.com/#part", "fragment"),
            // Encoding would remove the soft hyphens, but so long a URL is not encoded.
            (
                &format!("https://example{}.com/", "\u{ad}".repeat(1_000)),
                "longer",
            ),
            ("https://example.com/a b", "white space"),
            ("https://example.com\\@internal/", "backslash"),
            (
                &format!("https://example.com/{}", "ü".repeat(400)),
                "longer",
            ),
        ] {
            let refused = WebhookUrl::parse(invalid.to_owned()).unwrap_err();
            assert!(refused.problem.contains(problem), "{invalid}: {refused:?}");
        }
    }

    #[test]
    fn a_url_is_refused_if_no_address_of_its_host_can_be_allowed() {
        let network = Network::parse("10.1.0.0/16").unwrap();
        // Whether it is accepted without an internal network, and with this one.
        for (url, without, with) in [
            ("https://example.com/", true, true),
            ("https://1.1.1.1/", true, true),
            ("https://[2606:4700::1111]:8443/", true, true),
            ("https://10.1.2.3/", false, true),
            ("https://10.2.0.0/", false, false),
            ("https://[::1]/", false, false),
            ("https://[::ffff:10.1.2.3]/", false, true),
            // The same address as 127.0.0.1.
            ("https://2130706433/", false, false),
            ("https://0x7f.1/", false, false),
            ("https://999.1.1.1/", false, false),
            ("http://example.com/", false, true),
            ("http://1.1.1.1/", false, false),
            ("http://10.1.2.3/", false, true),
        ] {
            let parsed = WebhookUrl::parse(url.to_owned()).unwrap();
            assert_eq!(parsed.check_host(&[]).is_ok(), without, "{url}");
            assert_eq!(parsed.check_host(&[network]).is_ok(), with, "{url}");
        }
    }
}
