//! Settings, labels, annotations and volumes that users cannot set, because the operator sets them.
//! This file adds the CEL rules that the API server checks. `validate` checks the same for
//! resources from files.

use super::descriptions::remove_inner_descriptions;
use schemars::Schema;
use serde_json::json;

/// The settings that the operator sets, and the field that each is derived from. Users cannot set
/// them.
pub const OPERATOR_SETTINGS: [(&str, &str); 33] = [
    ("CHAT_LISTEN", "the Service"),
    ("CHAT_ADMIN_LISTEN", "the probes"),
    ("CHAT_MYSQL_URL", "spec.mysql.urlSecretRef"),
    ("CHAT_MYSQL_CA_FILE", "spec.mysql.tls.caSecretRef"),
    ("CHAT_REDIS_URL", "spec.redis.urlSecretRef"),
    ("CHAT_REDIS_CA_FILE", "spec.redis.tls.caSecretRef"),
    ("CHAT_RABBITMQ_URL", "spec.rabbitmq.urlSecretRef"),
    (
        "CHAT_RABBITMQ_MANAGEMENT_URL",
        "spec.rabbitmq.managementURLSecretRef",
    ),
    ("CHAT_RABBITMQ_CA_FILE", "spec.rabbitmq.tls.caSecretRef"),
    ("CHAT_ELASTICSEARCH_URL", "spec.elasticsearch.urlSecretRef"),
    (
        "CHAT_ELASTICSEARCH_CA_FILE",
        "spec.elasticsearch.tls.caSecretRef",
    ),
    ("CHAT_S3_URL", "spec.s3.urlSecretRef"),
    ("CHAT_S3_CA_FILE", "spec.s3.tls.caSecretRef"),
    ("CHAT_TLS_INSECURE", "the tls.mode of each server"),
    ("CHAT_KEY_PREFIX", "spec.dataPrefix"),
    ("CHAT_NUMBERING", "spec.numbering.mode"),
    ("CHAT_PARTITIONS", "spec.partitions"),
    ("CHAT_JOURNAL", "spec.journal.enabled"),
    ("CHAT_JOURNAL_MAX_AGE_SECONDS", "spec.journal.maxAgeSeconds"),
    ("CHAT_JOURNAL_MAX_BYTES", "spec.journal.maxSize"),
    ("CHAT_AUTH_MODE", "spec.api.auth.mode"),
    ("CHAT_ADMIN_KEY", "spec.api.auth.adminKeySecretRef"),
    ("CHAT_SIGNING_KEY", "spec.api.auth.signingKeySecretRef"),
    ("CHAT_TRUSTED_PROXIES", "spec.api.trustedProxies"),
    ("CHAT_PATH_PREFIX", "spec.exposure.path"),
    ("CHAT_PAGE", "spec.api.page"),
    ("CHAT_CORS_ORIGINS", "spec.api.corsOrigins"),
    ("CHAT_MAX_FILE_BYTES", "spec.api.files.maxBytes"),
    ("CHAT_FILE_TYPES", "spec.api.files.types"),
    ("CHAT_WEBHOOK_NETWORKS", "spec.webhookNetworks"),
    ("CHAT_RATE_LIMIT", "spec.api.rateLimit"),
    (
        "CHAT_EXPECTED_REPLICAS",
        "spec.api.replicas or spec.api.autoscaling.maxReplicas",
    ),
    ("CHAT_LOG", "spec.logLevel"),
];

/// The reserved prefixes of labels and annotations. Selectors use such labels, and a change of such
/// an annotation can cause a rollout. Other labels of `app.kubernetes.io`, such as `part-of`, are
/// free, because policies often require them.
pub const RESERVED_PREFIXES: [&str; 5] = [
    "app.kubernetes.io/name",
    "app.kubernetes.io/instance",
    "app.kubernetes.io/component",
    "app.kubernetes.io/managed-by",
    "chatsystem.io/",
];

/// The volume with the Secrets that the programs read.
pub const SECRETS_VOLUME: &str = "secrets";

/// A regular expression for `scheme://user:password@`.
const PASSWORD: &str = "://[^/?# ,]*:[^/?# ,]*@";

/// Adds the rules for a list of settings. Without the maximum lengths, the API server would refuse
/// the rules as too expensive.
pub(super) fn restrict_settings(schema: &mut Schema) {
    let names = OPERATOR_SETTINGS.map(|(name, _)| name).join("|");
    let rules = [
        (
            "name",
            253,
            format!("!self.matches('^({names})(_FILE)?$')"),
            "name is a setting that the operator sets itself",
        ),
        (
            "value",
            4_096,
            format!("!self.matches('{PASSWORD}')"),
            "value contains a password, visible to all readers of this resource; put it into a Secret and refer to it by valueFrom.secretKeyRef",
        ),
    ];
    for (property, max_length, rule, message) in rules {
        let property = schema
            .pointer_mut(&format!("/items/properties/{property}"))
            .expect("the schema of a setting has the properties name and value");
        property["maxLength"] = max_length.into();
        property["x-kubernetes-validations"] = json!([{ "rule": rule, "message": message }]);
    }
}

/// Adds the rule for a list of volumes.
pub(super) fn restrict_volumes(schema: &mut Schema) {
    remove_inner_descriptions(schema);
    let name = schema
        .pointer_mut("/items/properties/name")
        .expect("the schema of a volume has the property name");
    name["maxLength"] = 63.into();
    name["x-kubernetes-validations"] = json!([{
        "rule": format!("self != '{SECRETS_VOLUME}'"),
        "message": format!("{SECRETS_VOLUME} is the operator's own volume: use another name"),
    }]);
}

/// Adds the rules for labels or annotations.
pub(super) fn restrict_keys(schema: &mut Schema) {
    let conditions = RESERVED_PREFIXES.map(|prefix| format!("!key.startsWith('{prefix}')"));
    let rule = format!("self.all(key, {})", conditions.join(" && "));
    let message = format!(
        "keys are reserved if they start with one of {}",
        RESERVED_PREFIXES.join(", ")
    );
    schema.insert("maxProperties".to_owned(), 64.into());
    schema.insert(
        "x-kubernetes-validations".to_owned(),
        json!([{ "rule": rule, "message": message }]),
    );
}
