//! Where the servers of a cluster are, and how their connections are protected.

use super::parse::{self, CaFile};
use super::{InvalidSettings, Switch, invalid, problem};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum, value_parser};
use model::Partitions;
use model::endpoint::{
    Endpoint, IndexLayout, JournalLimits, Numbering, Servers, Trust, check_syntax, complete_url,
};
use secrecy::{ExposeSecret, SecretString};
use std::fmt;

/// The settings of the servers behind `chat-api` and `chat-worker`.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Servers")]
pub struct ServerSettings {
    /// The database: MySQL 8.0.17 or later, MariaDB 10.6 or later, or Vitess. Required. If several
    /// of its nodes accept writes, the address must lead to only one of them, because each node has
    /// its own locks.
    #[arg(long = "mysql-url-file", env = "CHAT_MYSQL_URL_FILE", value_name = "PATH",
          default_value = "$CHAT_MYSQL_URL", value_parser = parse::url)]
    mysql_url: SecretString,
    /// The most connections that one process opens to the database. Idle ones are closed after a
    /// few seconds. 4 to 1000.
    #[arg(long, env = "CHAT_MYSQL_CONNECTIONS", default_value = "16", value_parser = value_parser!(u32).range(4..=1_000))]
    mysql_connections: u32,
    /// The broker, RabbitMQ 3.10 or later; the path is the virtual host. Required. Can have several
    /// hosts, separated by commas, which are tried in turn.
    #[arg(long = "rabbitmq-url-file", env = "CHAT_RABBITMQ_URL_FILE", value_name = "PATH",
          default_value = "$CHAT_RABBITMQ_URL", value_parser = parse::url)]
    rabbitmq_url: SecretString,
    /// The broker's management API, which shows whether the queues are replicated. Can have
    /// several hosts. Unset: that is not checked, and an existing journal keeps its limits.
    #[arg(long = "rabbitmq-management-url-file", env = "CHAT_RABBITMQ_MANAGEMENT_URL_FILE", value_name = "PATH",
          default_value = "$CHAT_RABBITMQ_MANAGEMENT_URL", value_parser = parse::management_url)]
    rabbitmq_management_url: SecretString,
    /// Redis 7 or later, or Valkey: numbers, idempotency keys, rate limits. One server, nodes in
    /// cluster mode, or Sentinels with ?sentinel_master=NAME. Required unless CHAT_NUMBERING=mysql.
    /// Its data can be deleted at any time.
    #[arg(long = "redis-url-file", env = "CHAT_REDIS_URL_FILE", value_name = "PATH",
          default_value = "$CHAT_REDIS_URL", value_parser = parse::url)]
    redis_url: SecretString,
    /// The search engine, Elasticsearch 8 or 9, or OpenSearch 3. Required.
    #[arg(long = "elasticsearch-url-file", env = "CHAT_ELASTICSEARCH_URL_FILE", value_name = "PATH",
          default_value = "$CHAT_ELASTICSEARCH_URL", value_parser = parse::url)]
    elasticsearch_url: SecretString,
    /// The bucket for files, in S3 or a compatible server:
    /// https://ACCESS_KEY:SECRET_KEY@HOST/BUCKET?region=REGION. Without keys, AWS's variables and roles
    /// apply. Unset: uploads are refused.
    #[arg(long = "s3-url-file", env = "CHAT_S3_URL_FILE", value_name = "PATH",
        default_value = "$CHAT_S3_URL", value_parser = parse::url)]
    s3_url: SecretString,
    /// The OpenTelemetry collector for traces, by OTLP over HTTP with protobuf; /v1/traces is
    /// appended. Unset: no traces. Needs a build with the feature otlp.
    #[arg(long = "otlp-endpoint-file", env = "CHAT_OTLP_ENDPOINT_FILE", value_name = "PATH",
          default_value = "$CHAT_OTLP_ENDPOINT", value_parser = parse::secret)]
    otlp_endpoint: SecretString,
    /// PEM file with the certificate authorities to trust, for all servers. Unset: those of the
    /// system.
    #[arg(long, env = "CHAT_TLS_CA_FILE", value_name = "/etc/chat/ca.pem", value_parser = parse::ca_file)]
    tls_ca_file: Option<CaFile>,
    /// The same for the database only. Unset: CHAT_TLS_CA_FILE applies.
    #[arg(long, env = "CHAT_MYSQL_CA_FILE", value_name = "/etc/chat/mysql-ca.pem", value_parser = parse::ca_file)]
    mysql_ca_file: Option<CaFile>,
    /// The same for the broker and its management API only. Unset: CHAT_TLS_CA_FILE applies.
    #[arg(long, env = "CHAT_RABBITMQ_CA_FILE", value_name = "/etc/chat/rabbitmq-ca.pem", value_parser = parse::ca_file)]
    rabbitmq_ca_file: Option<CaFile>,
    /// The same for Redis only. Unset: CHAT_TLS_CA_FILE applies.
    #[arg(long, env = "CHAT_REDIS_CA_FILE", value_name = "/etc/chat/redis-ca.pem", value_parser = parse::ca_file)]
    redis_ca_file: Option<CaFile>,
    /// The same for the search engine only. Unset: CHAT_TLS_CA_FILE applies.
    #[arg(long, env = "CHAT_ELASTICSEARCH_CA_FILE", value_name = "/etc/chat/elasticsearch-ca.pem",
          value_parser = parse::ca_file)]
    elasticsearch_ca_file: Option<CaFile>,
    /// The same for the bucket only. Unset: CHAT_TLS_CA_FILE applies.
    #[arg(long, env = "CHAT_S3_CA_FILE", value_name = "/etc/chat/s3-ca.pem", value_parser = parse::ca_file)]
    s3_ca_file: Option<CaFile>,
    /// Servers that can be used without TLS, which exposes passwords and messages to the network:
    /// mysql, rabbitmq, redis, elasticsearch, s3, otlp, separated by commas. Unset: none.
    #[arg(
        long,
        env = "CHAT_TLS_INSECURE",
        value_delimiter = ',',
        value_name = "mysql"
    )]
    pub tls_insecure: Vec<Server>,
    /// Prefix of this system's keys in Redis and of its search index. 1 to 40 characters: a-z, 0-9
    /// and hyphen, starting with a letter.
    #[arg(long, env = "CHAT_KEY_PREFIX", default_value = "chat", value_parser = parse::key_prefix)]
    key_prefix: String,
    /// Where numbers are allocated: redis (fast), or mysql (one write per number, no Redis needed).
    /// Must be equal in all processes.
    #[arg(long, env = "CHAT_NUMBERING", default_value = "redis", value_parser = numbering())]
    numbering: Numbering,
    /// The number of partitions: groups of applications that have their own queues and are stored
    /// in parallel. 1, 2, 4, 8, 16, 32 or 64. Can be raised while the system runs, workers first,
    /// and never lowered.
    #[arg(long, env = "CHAT_PARTITIONS", default_value = "8", value_parser = parse::partitions)]
    partitions: Partitions,
    /// Shards of a new search index; `chat-worker reindex` applies a change. 1 to 1024.
    #[arg(long, env = "CHAT_INDEX_SHARDS", default_value = "4", value_parser = value_parser!(u32).range(1..=1_024))]
    index_shards: u32,
    /// Replicas of each of these shards, as far as there are nodes for them. 0 to 10.
    #[arg(long, env = "CHAT_INDEX_REPLICAS", default_value = "1", value_parser = value_parser!(u32).range(0..=10))]
    index_replicas: u32,
    /// The journal in RabbitMQ, from which workers store again what the database loses: on or off.
    /// Must be equal in all processes.
    #[arg(long, env = "CHAT_JOURNAL", default_value = "on")]
    journal: Switch,
    /// How long the journal keeps what was accepted. Choose more than the time between two backups.
    /// 60 to 31536000.
    #[arg(long, env = "CHAT_JOURNAL_MAX_AGE_SECONDS", default_value = "90000",
          value_parser = value_parser!(u64).range(60..=31_536_000))]
    journal_max_age_seconds: u64,
    /// How much disk the journal may use on each node of RabbitMQ. At least 1048576.
    #[arg(long, env = "CHAT_JOURNAL_MAX_BYTES", default_value = "2147483648",
          value_parser = value_parser!(u64).range(1 << 20..1 << 63))]
    journal_max_bytes: u64,
}

/// A server that a connection may reach without TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Server {
    Mysql,
    Rabbitmq,
    Redis,
    Elasticsearch,
    S3,
    Otlp,
}

fn numbering() -> impl TypedValueParser<Value = Numbering> {
    PossibleValuesParser::new(["redis", "mysql"]).map(|name| match name.as_str() {
        "redis" => Numbering::Redis,
        _ => Numbering::Mysql,
    })
}

impl ServerSettings {
    /// Fails if the address of a required server is missing, or if an address is not valid.
    pub fn endpoints(&self) -> Result<Servers, InvalidSettings> {
        let mut problems = Vec::new();
        // `tls` and `port` are the scheme and the usual port of connections with TLS.
        let mut endpoint = |variable: &str, url: &SecretString, server, tls: &str, port: u16| {
            let url = url.expose_secret();
            let required = match server {
                Server::Redis => self.numbering == Numbering::Redis,
                Server::S3 | Server::Otlp => false,
                _ => variable != "CHAT_RABBITMQ_MANAGEMENT_URL",
            };
            if url.is_empty() && !required {
                return None;
            }
            let trust = Trust {
                ca_pem: self.ca_file(server).map(|file| file.pem.clone()),
                plaintext: self.tls_insecure.contains(&server),
            };
            let (scheme, port) = match tls.strip_suffix('s') {
                Some(plain) if trust.plaintext => (
                    plain,
                    match server {
                        Server::Rabbitmq => port + 1,
                        Server::S3 => 80,
                        _ => port,
                    },
                ),
                _ => (tls, port),
            };
            let url = complete_url(url, scheme, port);
            let checked = if url.is_empty() {
                Err(format!("is not set; it or {variable}_FILE is required"))
            } else {
                check_url(&url, tls, server, trust.plaintext)
            };
            if let Err(text) = checked {
                let example = format!("{tls}://user:password@host:port");
                problems.push(problem(variable, &text, &example));
                return None;
            }
            let url = url.into();
            Some(Endpoint { url, trust })
        };
        let mysql = endpoint(
            "CHAT_MYSQL_URL",
            &self.mysql_url,
            Server::Mysql,
            "mysql",
            3306,
        );
        let rabbitmq = endpoint(
            "CHAT_RABBITMQ_URL",
            &self.rabbitmq_url,
            Server::Rabbitmq,
            "amqps",
            5671,
        );
        let rabbitmq_management = endpoint(
            "CHAT_RABBITMQ_MANAGEMENT_URL",
            &self.rabbitmq_management_url,
            Server::Rabbitmq,
            "https",
            15671,
        );
        let redis = endpoint(
            "CHAT_REDIS_URL",
            &self.redis_url,
            Server::Redis,
            "rediss",
            6379,
        );
        let elasticsearch = endpoint(
            "CHAT_ELASTICSEARCH_URL",
            &self.elasticsearch_url,
            Server::Elasticsearch,
            "https",
            9200,
        );
        let s3 = endpoint("CHAT_S3_URL", &self.s3_url, Server::S3, "https", 443);
        let otlp = endpoint(
            "CHAT_OTLP_ENDPOINT",
            &self.otlp_endpoint,
            Server::Otlp,
            "https",
            4318,
        );
        match (mysql, rabbitmq, elasticsearch) {
            (Some(mysql), Some(rabbitmq), Some(elasticsearch)) if problems.is_empty() => {
                Ok(Servers {
                    mysql,
                    rabbitmq,
                    rabbitmq_management,
                    redis,
                    elasticsearch,
                    s3,
                    otlp,
                    key_prefix: self.key_prefix.clone(),
                    mysql_connections: self.mysql_connections,
                    numbering: self.numbering,
                    partitions: self.partitions,
                    index_layout: IndexLayout {
                        shards: self.index_shards,
                        replicas: self.index_replicas,
                    },
                    journal: (self.journal == Switch::On).then_some(JournalLimits {
                        max_age_seconds: self.journal_max_age_seconds,
                        max_bytes: self.journal_max_bytes,
                    }),
                    mysql_ca_file: self.ca_file(Server::Mysql).map(|file| file.path.clone()),
                })
            }
            _ => Err(invalid(&problems)),
        }
    }

    fn ca_file(&self, server: Server) -> Option<&CaFile> {
        let own = match server {
            Server::Mysql => &self.mysql_ca_file,
            Server::Rabbitmq => &self.rabbitmq_ca_file,
            Server::Redis => &self.redis_ca_file,
            Server::Elasticsearch => &self.elasticsearch_ca_file,
            Server::S3 => &self.s3_ca_file,
            Server::Otlp => &None,
        };
        own.as_ref().or(self.tls_ca_file.as_ref())
    }
}

/// `tls` is the scheme of connections with TLS. Errors do not contain the URL, because it includes
/// a password.
fn check_url(url: &str, tls: &str, server: Server, may_be_plain: bool) -> Result<(), String> {
    check_syntax(url)?;
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    let is_plain = tls.strip_suffix('s') == Some(scheme);
    let is_missing = |host: &str| host.is_empty() || host.starts_with(':');
    if host.split(',').any(is_missing) || url.contains(char::is_whitespace) {
        Err("is not a URL with a host".to_owned())
    } else if host.contains(',') && !matches!(server, Server::Rabbitmq | Server::Redis) {
        Err("has several hosts: use one address, such as that of a load balancer".to_owned())
    } else if scheme != tls && !is_plain {
        Err(format!("does not start with {tls}://"))
    } else if is_plain && !may_be_plain {
        Err(format!(
            "{scheme}:// sends passwords and messages unencrypted: use {tls}://, or set CHAT_TLS_INSECURE={server}"
        ))
    } else {
        Ok(())
    }
}

/// As in `CHAT_TLS_INSECURE`.
impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("clap accepts every server");
        f.write_str(value.get_name())
    }
}

#[cfg(test)]
mod tests;
