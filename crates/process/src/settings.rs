//! The settings of the programs. clap derives a flag and an environment variable from each field,
//! and their help from its comment. `command_line` reads the settings, and prints them for the
//! command `config` and for the tables in the documentation.
//!
//! clap checks each value alone. `Serving::auth` and `ServerSettings::endpoints` check values that
//! depend on each other.

mod parse;
mod servers;

pub use clap::Error as InvalidSettings;
pub use servers::ServerSettings;

use clap::error::ErrorKind;
use clap::{Args, ValueEnum, value_parser};
use model::rates::Rates;
use model::user_tokens::SigningKeys;
use model::{Lifetimes, Network};
use secrecy::{ExposeSecret, SecretString};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// The settings of `chat-standalone`.
#[derive(Args, Clone, Debug)]
pub struct Standalone {
    #[command(flatten)]
    pub serving: Serving,
    /// The web page at /, on which people use the chat: on or off.
    #[arg(long, env = "CHAT_PAGE", default_value = "on", help_heading = "API")]
    pub page: Switch,
    /// Directory of the database, the index and the files, created if missing. For one process at a
    /// time.
    #[arg(
        long,
        env = "CHAT_DATA_DIR",
        default_value = "data",
        help_heading = "Data"
    )]
    pub data_dir: PathBuf,
    /// Milliseconds between two runs that fold the ledger into the stored counts. Counts are always
    /// exact. 10 to 3600000.
    #[arg(long, env = "CHAT_FOLD_INTERVAL_MS", default_value = "1000", help_heading = "Data",
          value_parser = value_parser!(u64).range(10..=3_600_000))]
    pub fold_interval_ms: u64,
    #[command(flatten)]
    pub deletion: Deletion,
    #[command(flatten)]
    pub webhooks: Webhooks,
    #[command(flatten)]
    pub process: Process,
}

/// The settings of `chat-api`.
#[derive(Args, Clone, Debug)]
pub struct Api {
    #[command(flatten)]
    pub serving: Serving,
    /// The web page at /, on which people use the chat: on or off.
    #[arg(long, env = "CHAT_PAGE", default_value = "off", help_heading = "API")]
    pub page: Switch,
    /// Number of chat-api processes: while Redis is unavailable, each allows its share of the rate
    /// limits. 1 to 1000.
    #[arg(long, env = "CHAT_EXPECTED_REPLICAS", default_value = "1", help_heading = "API",
          value_parser = value_parser!(u32).range(1..=1_000))]
    pub expected_replicas: u32,
    /// Fraction of requests to trace, 0 to 1, unless the caller's traceparent decides it.
    #[arg(long, env = "CHAT_OTLP_SAMPLE", default_value = "0.01", help_heading = "API", value_parser = parse::fraction)]
    pub otlp_sample: f64,
    #[command(flatten)]
    pub servers: ServerSettings,
    #[command(flatten)]
    pub webhooks: Webhooks,
    #[command(flatten)]
    pub process: Process,
}

/// The settings of `chat-worker`.
#[derive(Args, Clone, Debug)]
pub struct Worker {
    #[command(flatten)]
    pub servers: ServerSettings,
    #[command(flatten)]
    pub deletion: Deletion,
    #[command(flatten)]
    pub webhooks: Webhooks,
    #[command(flatten)]
    pub process: Process,
}

/// The settings of the programs that send webhooks, and of `chat-api`, which checks their URLs.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Webhooks")]
pub struct Webhooks {
    /// Internal networks that webhooks may reach, also by http, separated by commas. Unset: none,
    /// so only public addresses by https.
    #[arg(long = "webhook-networks", env = "CHAT_WEBHOOK_NETWORKS", value_delimiter = ',', value_name = "10.0.0.0/8",
          value_parser = Network::parse)]
    pub networks: Vec<Network>,
}

/// The settings of the programs that remove deleted data.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Deleted data")]
pub struct Deletion {
    /// How long events stay in the log, with the names of users. A client or webhook that is
    /// further behind gets a reset. 1 to 604800.
    #[arg(long, env = "CHAT_EVENTS_MAX_AGE_SECONDS", default_value = "604800", value_parser = value_parser!(u64).range(1..=604_800))]
    events_max_age_seconds: u64,
    /// How often deleted texts are removed from the files of the search index, and from the log of
    /// SQLite. That can rewrite the whole index. 1 to 31536000.
    #[arg(long, env = "CHAT_EXPUNGE_INTERVAL_SECONDS", default_value = "604800", value_parser = value_parser!(u64).range(1..=31_536_000))]
    expunge_interval_seconds: u64,
}

impl Deletion {
    pub fn lifetimes(&self) -> Lifetimes {
        Lifetimes {
            events: Duration::from_secs(self.events_max_age_seconds),
            expunge_interval: Duration::from_secs(self.expunge_interval_seconds),
        }
    }
}

/// The settings that every program has.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Monitoring")]
pub struct Process {
    /// Address of /livez, /readyz and /metrics. Do not expose it publicly.
    #[arg(long, env = "CHAT_ADMIN_LISTEN", default_value = "127.0.0.1:8081", value_parser = parse::address)]
    pub admin_listen: SocketAddr,
    /// Log filter: a level (error, warn, info, debug, trace), or target=level pairs separated by
    /// commas.
    #[arg(long, env = "CHAT_LOG", default_value = "info,tantivy=warn", value_parser = parse::log_filter)]
    pub log: String,
    /// human or json; one line per event on standard error.
    #[arg(long, env = "CHAT_LOG_FORMAT", default_value = "human")]
    pub log_format: LogFormat,
}

/// The settings of the programs that serve the API.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "API")]
pub struct Serving {
    /// Address of the API. Port 0 selects a free port.
    #[arg(long, env = "CHAT_LISTEN", default_value = "127.0.0.1:8080", value_parser = parse::address)]
    pub listen: SocketAddr,
    /// none: no authentication; loopback addresses only. keys: every request needs an application's
    /// key or the admin key. none-on-any-address: like none, for a container whose port is
    /// published only on loopback.
    #[arg(long, env = "CHAT_AUTH_MODE", default_value = "none")]
    auth_mode: AuthMode,
    /// The key for creating and listing applications. Without it, chat-api allows neither, and
    /// chat-standalone keeps one in its data directory. 16 to 255 printable ASCII characters, no
    /// comma. To replace it without an interruption, set the old and the new key, separated by a
    /// comma.
    #[arg(long = "admin-key-file", env = "CHAT_ADMIN_KEY_FILE", value_name = "PATH",
          default_value = "$CHAT_ADMIN_KEY", value_parser = parse::secret)]
    admin_key: SecretString,
    /// The key that signs the tokens of users. Without it, chat-api issues none, and
    /// chat-standalone keeps one in its data directory. 32 to 255 printable ASCII characters, no
    /// comma. To replace it without an interruption, set "old,new", then "new,old", and a day later
    /// "new".
    #[arg(long = "signing-key-file", env = "CHAT_SIGNING_KEY_FILE", value_name = "PATH",
          default_value = "$CHAT_SIGNING_KEY", value_parser = parse::secret)]
    signing_key: SecretString,
    /// Number of proxies in front of the API that append to X-Forwarded-For. 0: the header is
    /// ignored. 0 to 10.
    #[arg(long, env = "CHAT_TRUSTED_PROXIES", default_value = "0", value_parser = value_parser!(u8).range(0..=10))]
    pub trusted_proxies: u8,
    /// A path prefix, for a proxy that does not remove it. Paths without it also work. Unset: none.
    #[arg(long, env = "CHAT_PATH_PREFIX", value_name = "/chat", value_parser = parse::path_prefix)]
    pub path_prefix: Option<String>,
    /// Origins whose pages may call the API, separated by commas. Unset: none.
    #[arg(long, env = "CHAT_CORS_ORIGINS", value_delimiter = ',', value_name = "https://app.example.com",
          value_parser = parse::origin)]
    pub cors_origins: Vec<String>,
    /// Requests per second: off, or any of these rates: for each user (general), for the POST
    /// requests of each user (create), for each key (key), and for all users of an application
    /// (users). Bursts can be twice the rate. Rates that are left out are off without keys,
    /// otherwise general=100/s,create=50/s,key=5000/s,users=5000/s.
    #[arg(long, env = "CHAT_RATE_LIMIT", value_name = "general=100/s,create=50/s", value_parser = Rates::parse)]
    rate_limit: Option<Rates>,
    /// Maximum connections to the API. When all are in use, a new one replaces the one that has
    /// been idle longest. Without trusted proxies, one remote address gets at most half. 1 to
    /// 100000.
    #[arg(long, env = "CHAT_MAX_CONNECTIONS", default_value = "1000", value_parser = value_parser!(u32).range(1..=100_000))]
    pub max_connections: u32,
    /// Maximum streams of events and waiting polls. Each needs a connection, which does not count
    /// as one of CHAT_MAX_CONNECTIONS, and an open file. Both settings are lowered if the limit of
    /// open files is too low. 0 to 100000.
    #[arg(long, env = "CHAT_MAX_STREAMS", default_value = "10000", value_parser = value_parser!(u32).range(0..=100_000))]
    pub max_streams: u32,
    /// Maximum size of a file, in bytes. 1 to 1073741824.
    #[arg(long, env = "CHAT_MAX_FILE_BYTES", default_value = "26214400", value_parser = value_parser!(u64).range(1..=1 << 30))]
    pub max_file_bytes: u64,
    /// The media types that files may have, as their bytes show them, separated by commas. Unset:
    /// all.
    #[arg(long, env = "CHAT_FILE_TYPES", value_delimiter = ',', value_name = "image/*,application/pdf", value_parser = parse::media_type)]
    pub file_types: Vec<String>,
    /// Numbers reserved at once per chat; a killed process leaves at most this many unused. 1 to
    /// 100000.
    #[arg(long, env = "CHAT_NUMBER_BLOCK", default_value = "256", value_parser = value_parser!(u32).range(1..=100_000))]
    pub number_block: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    On,
    Off,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum AuthMode {
    None,
    Keys,
    NoneOnAnyAddress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    Human,
    Json,
}

/// Who may use the API.
#[derive(Clone, Debug)]
pub enum Auth {
    /// Everyone who can connect, except for pages of other websites.
    None,
    Keys {
        /// The keys for creating and listing applications: two while one replaces the other.
        /// Without any, neither is possible.
        admin_keys: Vec<SecretString>,
    },
}

impl Serving {
    /// Fails if an admin key is not valid, or if everyone on the network could use the API.
    pub fn auth(&self) -> Result<Auth, InvalidSettings> {
        let admin_keys = parse::keys(self.admin_key.expose_secret(), 16).map_err(|text| {
            invalid(&[problem(
                "CHAT_ADMIN_KEY",
                &text,
                "at-least-16-random-characters",
            )])
        })?;
        match self.auth_mode {
            AuthMode::Keys => Ok(Auth::Keys { admin_keys }),
            AuthMode::NoneOnAnyAddress => Ok(Auth::None),
            AuthMode::None if is_local(self.listen) => Ok(Auth::None),
            AuthMode::None => {
                let text = format!(
                    "none allows everyone who reaches {} to read and change all data: \
                     set CHAT_AUTH_MODE=keys and CHAT_ADMIN_KEY, or listen on 127.0.0.1",
                    self.listen
                );
                Err(invalid(&[problem("CHAT_AUTH_MODE", &text, "keys")]))
            }
        }
    }

    /// The keys for the tokens of users. Fails if one is not valid.
    pub fn signing_keys(&self) -> Result<SigningKeys, InvalidSettings> {
        let keys = parse::keys(self.signing_key.expose_secret(), 32).map_err(|text| {
            let example = "at-least-32-characters-that-are-random";
            invalid(&[problem("CHAT_SIGNING_KEY", &text, example)])
        })?;
        Ok(SigningKeys::new(keys))
    }

    pub fn rates(&self) -> Rates {
        let defaults = Rates::parse(default_rate_limit(self.auth_mode));
        match self.rate_limit {
            Some(Rates::OFF) => Rates::OFF,
            set => set
                .unwrap_or_default()
                .or(defaults.expect("both defaults are rates")),
        }
    }
}

/// The value of `CHAT_RATE_LIMIT` when it is not set.
pub(crate) fn default_rate_limit(mode: AuthMode) -> &'static str {
    match mode {
        AuthMode::Keys => "general=100/s,create=50/s,key=5000/s,users=5000/s",
        AuthMode::None | AuthMode::NoneOnAnyAddress => "off",
    }
}

/// Whether this address can be reached from this machine only.
fn is_local(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// What is wrong with a variable, and a value that is valid.
pub fn problem(variable: &str, text: &str, example: &str) -> String {
    format!("{variable}: {text}\n      for example {variable}={example}")
}

/// The error for these problems. It must not contain secrets.
pub fn invalid(problems: &[String]) -> InvalidSettings {
    let text = format!("invalid settings\n  {}\n", problems.join("\n  "));
    InvalidSettings::raw(ErrorKind::ValueValidation, text)
}

#[cfg(test)]
mod tests;
