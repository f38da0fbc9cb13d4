//! The URL of a server with its credentials, and which certificates are trusted.

use crate::InvalidValue;
use crate::Partitions;
use secrecy::{ExposeSecret, SecretString};
use std::net::Ipv6Addr;

/// The servers behind `chat-api` and `chat-worker`.
#[derive(Clone, Debug)]
pub struct Servers {
    pub mysql: Endpoint,
    /// The most that one process opens.
    pub mysql_connections: u32,
    pub rabbitmq: Endpoint,
    pub rabbitmq_management: Option<Endpoint>,
    /// Always set when `numbering` is `Redis`.
    pub redis: Option<Endpoint>,
    pub elasticsearch: Endpoint,
    /// The bucket for files; `None` if they are refused.
    pub s3: Option<Endpoint>,
    /// The collector of traces; `None` when nothing is traced.
    pub otlp: Option<Endpoint>,
    /// The prefix of all keys in Redis and of the names of search indices.
    pub key_prefix: String,
    pub numbering: Numbering,
    pub partitions: Partitions,
    pub index_layout: IndexLayout,
    /// `None` if the journal is off.
    pub journal: Option<JournalLimits>,
    /// The file from which the `Trust::ca_pem` of `mysql` was read. The MySQL driver reads the file
    /// itself.
    pub mysql_ca_file: Option<String>,
}

/// How a new search index is spread over the nodes of Elasticsearch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexLayout {
    /// All documents of an application are in one of them.
    pub shards: u32,
    /// Further copies of each shard, as far as there are nodes for them.
    pub replicas: u32,
}

impl IndexLayout {
    /// Enough for several hundred million messages.
    pub const DEFAULT: Self = Self {
        shards: 4,
        replicas: 1,
    };
}

/// How much the journal keeps. Its oldest entries go when either limit is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalLimits {
    pub max_age_seconds: u64,
    pub max_bytes: u64,
}

/// Where numbers are assigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Numbering {
    Redis,
    Mysql,
}

/// How to connect to a server. The URL contains a password, so `Debug` hides it, and logs and
/// errors contain only the address without credentials.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// `scheme://user:password@host:port/path`.
    pub url: SecretString,
    pub trust: Trust,
}

#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// Certificate authorities (PEM) that may sign the server's certificate. `None`: those of the
    /// system.
    pub ca_pem: Option<Vec<u8>>,
    /// Whether connections without TLS are allowed. If they are, the URL decides whether TLS is
    /// used.
    pub plaintext: bool,
}

impl Endpoint {
    /// The address of the server without credentials and parameters, for logs and errors.
    pub fn address(&self) -> String {
        let url = self.url.expose_secret();
        let Some((scheme, rest)) = url.split_once("://") else {
            return "the address".to_owned();
        };
        // If the password is not encoded, it can contain any character, but the host follows the
        // last @.
        let rest = rest.rsplit_once('@').map_or(rest, |(_, rest)| rest);
        let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
        format!("{scheme}://{host}")
    }

    /// Whether connections use TLS. `tls` is the scheme of a URL with TLS; without its last letter
    /// it is that of one without TLS, which `Trust::plaintext` has to allow. Any other URL is not
    /// valid.
    pub fn uses_tls(&self, tls: &str) -> Result<bool, InvalidValue> {
        let (scheme, _) = self
            .url
            .expose_secret()
            .split_once("://")
            .unwrap_or_default();
        let address = self.address();
        if scheme == tls {
            Ok(true)
        } else if tls.strip_suffix('s') != Some(scheme) {
            Err(InvalidValue::new(
                format!("{address} does not start with {tls}://"),
                format!("write {tls}://USER:PASSWORD@HOST:PORT"),
            ))
        } else if self.trust.plaintext {
            Ok(false)
        } else {
            Err(InvalidValue::new(
                format!("{address} sends passwords and data unencrypted"),
                format!("use {tls}://, or allow it with CHAT_TLS_INSECURE"),
            ))
        }
    }
}

/// Fails for the mistakes by which a part of a URL would be taken for another one.
pub fn check_syntax(url: &str) -> Result<(), &'static str> {
    let rest = url.split_once("://").map_or("", |(_, rest)| rest);
    check_single(rest).and_then(|()| check_credentials(rest))
}

/// Fails if further URLs follow. `rest` is the text after the first scheme.
fn check_single(rest: &str) -> Result<(), &'static str> {
    let before_query = rest.split('?').next().unwrap_or_default();
    let has_second_path = |(_, after): (&str, &str)| after.contains('/');
    let (_, only_path) = before_query.split_once('/').unwrap_or_default();
    if before_query.contains("://") || only_path.split_once(',').is_some_and(has_second_path) {
        return Err("contains several URLs: write one, with all hosts, such as \
                    SCHEME://USER:PASSWORD@FIRST:PORT,SECOND:PORT/PATH");
    }
    Ok(())
}

/// Fails if the user or the password contains a character that has to be percent-encoded.
fn check_credentials(rest: &str) -> Result<(), &'static str> {
    let end = rest.find(['/', '?', '#', '\\']).unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    let credentials = authority.rsplit_once('@').map_or("", |(text, _)| text);
    let is_encoded = |text: &str| {
        let digits = text.as_bytes().get(..2);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    if !path.contains('@') && credentials.split('%').skip(1).all(is_encoded) {
        Ok(())
    } else {
        Err(
            "contains a user or a password that is not percent-encoded: \
             write % as %25, / as %2F, ? as %3F, # as %23, @ as %40 and \\ as %5C",
        )
    }
}

/// One URL for each host of a URL such as `amqps://user:password@first:5671,second:5671/vhost`.
/// There is always at least one.
pub fn urls_of_hosts(url: &str) -> Vec<String> {
    let (before, hosts, after) = split_at_hosts(url);
    let urls = hosts.split(',');
    urls.map(|host| format!("{before}{host}{after}")).collect()
}

/// The text before the hosts of a URL, the hosts with their ports, and the text after them.
fn split_at_hosts(url: &str) -> (&str, &str, &str) {
    let authority = url.find("//").map_or(0, |slashes| slashes + 2);
    let length = url[authority..].find(['/', '?', '#']);
    let (start, after) = url.split_at(length.map_or(url.len(), |length| authority + length));
    let credentials = start[authority..].rfind('@').map_or(0, |at| at + 1);
    let (before, hosts) = start.split_at(authority + credentials);
    (before, hosts, after)
}

/// Adds the port to each of these hosts, separated by commas, that has none.
fn with_port(hosts: &str, port: &str) -> String {
    let complete = |host: &str| {
        if port.is_empty() || host.contains(':') && !host.ends_with(']') {
            host.to_owned()
        } else {
            format!("{host}:{port}")
        }
    };
    hosts.split(',').map(complete).collect::<Vec<_>>().join(",")
}

/// The keys of a Secret, or the files in a directory, that can replace a URL. Operators of servers
/// write Secrets with these keys:
/// https://servicebinding.io/spec/core/1.1.0/#well-known-secret-entries
pub const URL_PARTS: [&str; 7] = [
    "host", "port", "username", "password", "database", "vhost", "bucket",
];

/// The keys of RabbitMQ's Secret that also describe its management API, which has another port and
/// no path.
pub const MANAGEMENT_URL_PARTS: [&str; 3] = ["host", "username", "password"];

/// The end of the error if the database does not answer. `chat-operator` adds what the program does
/// not know.
pub const CHECK_ADDRESS: &str = "check that the server runs and that the address is right";
/// The end of the error if tables are missing or too old. It tells `chat-operator` that the
/// database is reachable.
pub const RUN_MIGRATE: &str = "run chat-worker migrate";
/// The end of the error if the server has no database with this name.
pub const CHECK_DATABASE: &str = "check the name of the database in the address";
/// Part of the error if the virtual host belongs to another system.
pub const USE_OWN_VIRTUAL_HOST: &str = "give each system its own virtual host";
/// The command that takes over a virtual host. The id of its owner follows.
pub const TAKE_OVER: &str = "chat-worker topology --take-over-from";

/// Joins the values of `URL_PARTS` to a URL without a scheme:
/// `//username:password@host:port/database`. `None` without a host.
pub fn join_url(part: impl Fn(&str) -> Option<String>) -> Option<String> {
    let text = |name: &str| part(name).map_or(String::new(), |text| text.trim().to_owned());
    let encoded = |name: &str| percent_encode(&text(name));
    let host = match text("host") {
        host if host.is_empty() => return None,
        host if host.parse::<Ipv6Addr>().is_ok() => format!("[{host}]"),
        host => host,
    };
    let credentials = match (encoded("username"), encoded("password")) {
        (user, password) if user.is_empty() && password.is_empty() => String::new(),
        (user, password) => format!("{user}:{password}@"),
    };
    let hosts = with_port(&host, &text("port"));
    let path = encoded("database") + &encoded("vhost") + &encoded("bucket");
    let slash = if path.is_empty() { "" } else { "/" };
    Some(format!("//{credentials}{hosts}{slash}{path}"))
}

/// Adds the scheme to a URL from `join_url`, and the port to each host that has none. Any other URL
/// stays as it is.
pub fn complete_url(url: &str, scheme: &str, port: u16) -> String {
    if !url.starts_with("//") {
        return url.to_owned();
    }
    let (before, hosts, after) = split_at_hosts(url);
    let hosts = with_port(hosts, &port.to_string());
    format!("{scheme}:{before}{hosts}{after}")
}

/// The URL with this password instead of its own, if it has one. Operators of servers often write
/// Secrets that contain only a password.
pub fn with_password(url: &str, password: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };
    let (credentials, address) = rest.rsplit_once('@').unwrap_or(("", rest));
    let user = credentials.split(':').next().unwrap_or_default();
    format!("{scheme}://{user}:{}@{address}", percent_encode(password))
}

fn percent_encode(text: &str) -> String {
    let encode = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_for_logs_contains_no_credentials() {
        for (url, address) in [
            ("mysql://chat:se@cret@db:3306/chat?x=y", "mysql://db:3306"),
            ("redis://127.0.0.1:6379", "redis://127.0.0.1:6379"),
            ("amqps://u:p@[::1]:5671/%2Fchat", "amqps://[::1]:5671"),
            ("mysql://chat:p@ss/w#rd@db:3306/chat", "mysql://db:3306"),
            ("p@ss", "the address"),
        ] {
            let endpoint = Endpoint {
                url: url.to_owned().into(),
                trust: Trust::default(),
            };
            assert_eq!(endpoint.address(), address);
            assert!(!format!("{endpoint:?}").contains("p@"));
        }
    }

    #[test]
    fn a_connection_without_tls_has_to_be_allowed() {
        let uses_tls = |url: &str, plaintext| {
            let endpoint = Endpoint {
                url: url.into(),
                trust: Trust {
                    plaintext,
                    ..Trust::default()
                },
            };
            endpoint.uses_tls("rediss").ok()
        };
        assert_eq!(uses_tls("rediss://redis", false), Some(true));
        assert_eq!(uses_tls("redis://redis", false), None);
        assert_eq!(uses_tls("redis://redis", true), Some(false));
        assert_eq!(uses_tls("redi://redis", true), None);
        assert_eq!(uses_tls("redis", true), None);
    }

    #[test]
    fn a_url_can_be_joined_from_its_parts() {
        for (parts, url) in [
            (
                "host=db username=chat password=p@ss/w%rd database=chat",
                "mysql://chat:p%40ss%2Fw%25rd@db:3306/chat",
            ),
            ("host=rabbit port=1 vhost=/", "mysql://rabbit:1/%2F"),
            ("host=a,b:2 port=1", "mysql://a:1,b:2"),
            ("host=a,b", "mysql://a:3306,b:3306"),
            ("host=::1 password=x", "mysql://:x@[::1]:3306"),
        ] {
            let part = |name: &str| {
                let mut parts = parts.split(' ').filter_map(|part| part.split_once('='));
                let (_, value) = parts.find(|(found, _)| *found == name)?;
                Some(format!("{value}\n"))
            };
            let joined = join_url(part).unwrap();
            assert_eq!(complete_url(&joined, "mysql", 3306), url);
            assert!(check_syntax(url).is_ok());
        }
        assert_eq!(join_url(|_| None), None);
        assert_eq!(complete_url("amqps://a", "mysql", 3306), "amqps://a");
    }

    #[test]
    fn each_host_of_a_url_gets_the_rest_of_the_url() {
        assert_eq!(
            urls_of_hosts("amqps://u:p,@w@a:1,[::1]/v,h?x=y"),
            ["amqps://u:p,@w@a:1/v,h?x=y", "amqps://u:p,@w@[::1]/v,h?x=y"]
        );
        for url in ["https://a", "a", "", "a@b//c"] {
            assert_eq!(urls_of_hosts(url), [url]);
        }
    }

    #[test]
    fn a_password_is_added_to_a_url_or_replaces_its_own() {
        for (url, expected) in [
            ("mysql://chat@db/chat", "mysql://chat:p%40%2F@db/chat"),
            ("mysql://chat:o@ld@db/chat", "mysql://chat:p%40%2F@db/chat"),
            ("rediss://redis:6379", "rediss://:p%40%2F@redis:6379"),
            ("no URL", "no URL"),
        ] {
            assert_eq!(with_password(url, "p@/"), expected);
        }
    }

    #[test]
    fn credentials_must_be_percent_encoded() {
        for (password, is_valid) in [
            ("plain", true),
            ("%40%2f%25", true),
            // The host follows the last @, so this is clear.
            ("p@ss", true),
            ("p/ss", false),
            ("p@ss/word", false),
            ("p?ss", false),
            ("p#ss", false),
            ("p\\ss", false),
            ("p%ss", false),
            ("p%", false),
        ] {
            for path in ["", "/chat?x=y"] {
                let url = format!("mysql://chat:{password}@db:3306{path}");
                assert_eq!(check_syntax(&url).is_ok(), is_valid, "{url}");
            }
        }
        assert!(check_syntax("redis://127.0.0.1:6379").is_ok());
    }

    #[test]
    fn a_list_of_urls_is_refused_with_the_right_form() {
        for url in ["a://u:p@a/v,a://u:p@b/v", "a://a,a://b", "a://u:p@a/v,b/v"] {
            assert!(check_syntax(url).unwrap_err().contains("several URLs"));
        }
        assert!(check_syntax("a://u:p@a,b/v,w?x=a://b,c/d").is_ok());
    }
}
