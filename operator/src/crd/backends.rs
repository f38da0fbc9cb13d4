//! The specification of the servers that a system uses: addresses and TLS. The addresses are in
//! Secrets, because they contain passwords.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The database.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.migrationURLSecretRef) || !has(self.migrationPasswordSecretRef)")
    .message("migrationPasswordSecretRef requires migrationURLSecretRef")
    .field_path(".migrationPasswordSecretRef"))]
pub struct Mysql {
    /// Address with user, password and database: mysql://user:password@host:3306/database. Instead of the key url, the Secret can have the keys host, port, username, password and database.
    pub url_secret_ref: SecretKey,
    /// Password for the address in urlSecretRef, if another Secret contains it. Not percent-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKey>,
    /// Address with an account that can change tables, used only by the migration. Absent: urlSecretRef.
    #[serde(
        rename = "migrationURLSecretRef",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    pub migration_url_secret_ref: Option<SecretKey>,
    /// Password for the address in migrationURLSecretRef, if another Secret contains it. Not percent-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration_password_secret_ref: Option<SecretKey>,
    /// Seconds that a migration may take before it is stopped. A change also applies to a running migration.
    #[serde(default = "migration_deadline_seconds")]
    #[schemars(range(min = 60, max = 2_592_000))]
    pub migration_deadline_seconds: i32,
    /// Encryption of the connection.
    #[serde(default)]
    pub tls: Tls,
}

impl Mysql {
    /// The address of the programs, and its password if another Secret contains it.
    pub fn account(&self) -> (&SecretKey, Option<&SecretKey>) {
        (&self.url_secret_ref, self.password_secret_ref.as_ref())
    }

    /// The same for the migration.
    pub fn migration_account(&self) -> (&SecretKey, Option<&SecretKey>) {
        match &self.migration_url_secret_ref {
            Some(url) => (url, self.migration_password_secret_ref.as_ref()),
            None => self.account(),
        }
    }
}

/// A day, because changing a large table can take hours.
fn migration_deadline_seconds() -> i32 {
    24 * 60 * 60
}

/// Numbers, idempotency keys and rate limits. Its data may be lost.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Redis {
    /// Address with password: rediss://user:password@host:6379. Instead of the key url, the Secret can have the keys host, port, username and password.
    pub url_secret_ref: SecretKey,
    /// Password for the address in urlSecretRef, if another Secret contains it. Not percent-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKey>,
    /// Encryption of the connection.
    #[serde(default)]
    pub tls: Tls,
}

/// The queue between the API and the workers.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Rabbitmq {
    /// Address with user, password and virtual host: amqps://user:password@host:5671/vhost. Instead of the key url, the Secret can have the keys host, port, username, password and vhost.
    pub url_secret_ref: SecretKey,
    /// Address of the management API, with a user tagged monitoring: https://user:password@host:15671. The operator reads the queue lengths, workers whether they lack members. Instead of the key url, the Secret can have the keys host, username and password.
    #[serde(rename = "managementURLSecretRef")]
    pub management_url_secret_ref: SecretKey,
    /// Encryption of the connections.
    #[serde(default)]
    pub tls: Tls,
}

/// The search engine.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Elasticsearch {
    /// Address with user and password: https://user:password@host:9200. Instead of the key url, the Secret can have the keys host, port, username and password.
    pub url_secret_ref: SecretKey,
    /// Password for the address in urlSecretRef, if another Secret contains it. Not percent-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKey>,
    /// Encryption of the connection.
    #[serde(default)]
    pub tls: Tls,
}

/// The bucket for files. It must exist.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct S3 {
    /// Address with keys and bucket: https://ACCESS_KEY:SECRET_KEY@host/bucket?region=eu-central-1. Without keys, the cloud role of the pod is used. Instead of the key url, the Secret can have the keys host, port, username, password and bucket.
    pub url_secret_ref: SecretKey,
    /// Secret key for the address in urlSecretRef, if another Secret contains it. Not percent-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKey>,
    /// Encryption of the connection.
    #[serde(default)]
    pub tls: Tls,
}

/// A key of a Secret in the namespace of the ChatSystem.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash,
)]
#[serde(rename_all = "camelCase")]
pub struct SecretKey {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key in the Secret.
    #[serde(default = "url_key")]
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[-._a-zA-Z0-9]+$"))]
    pub key: String,
}

impl SecretKey {
    /// Whether other keys (`model::endpoint::URL_PARTS`) can replace this one if it does not exist.
    /// They cannot if the user has named it.
    pub fn is_default(&self) -> bool {
        self.key == url_key()
    }
}

fn url_key() -> String {
    "url".to_owned()
}

/// How a connection is protected.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.mode == 'Verify' || !has(self.caSecretRef)")
    .message("caSecretRef requires mode Verify")
    .field_path(".caSecretRef"))]
pub struct Tls {
    /// Verify: TLS with verified certificate and host name. Plaintext: TLS is optional, which can expose passwords and messages to the network.
    #[serde(default)]
    pub mode: TlsMode,
    /// Certificate authorities (PEM) to trust for this server. Absent: those of the system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKey>,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TlsMode {
    #[default]
    Verify,
    Plaintext,
}

/// How numbers are allocated.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Numbering {
    /// Redis: fast. MySQL: one write per number, works while Redis is down. Cannot be changed.
    #[serde(default)]
    #[x_kube(validation = Rule::new("self == oldSelf").message("numbering.mode is immutable: blocks of the other mode may still be in use"))]
    pub mode: NumberingMode,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NumberingMode {
    #[default]
    Redis,
    MySQL,
}
