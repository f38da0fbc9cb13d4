//! Rules for free text in a ChatSystem: settings, labels, annotations, volumes, schedules.

use super::{Rule, on_create};
use serde_json::{Value, json};

pub(super) fn rules() -> Vec<Rule> {
    let mut rules = Vec::new();
    for part in [
        "podTemplate",
        "api",
        "workers.chats",
        "workers.messages",
        "workers.indexing",
        "workers.webhooks",
    ] {
        let list = format!("spec.{part}.env");
        let env = |name: &str, value: &str| {
            let valid = json!({ "name": "CHAT_LOG_FORMAT", "value": "json" });
            object(&list, json!([valid, { "name": name, "value": value }]))
        };
        rules.push(on_create(
            format!("{list}[1].name"),
            "name is a setting that the operator sets itself",
            env("CHAT_REDIS_URL_FILE", "/tmp/url"),
            env("CHAT_REDIS_URL_FILES", "/tmp/url"),
        ));
        rules.push(on_create(
            format!("{list}[1].value"),
            "value contains a password, visible to all readers of this resource",
            env("CHAT_OTLP_ENDPOINT", "a=1,https://me:secret@collector:4318"),
            env("CHAT_OTLP_ENDPOINT", "https://me@collector:4318/@:"),
        ));
    }
    for field in [
        "spec.commonLabels",
        "spec.commonAnnotations",
        "spec.podTemplate.labels",
        "spec.podTemplate.annotations",
        "spec.service.annotations",
        "spec.serviceAccount.annotations",
    ] {
        rules.push(on_create(
            field,
            "keys are reserved if they start with one of app.kubernetes.io/name",
            object(
                field,
                json!({ "team": "a", "app.kubernetes.io/instance": "mine" }),
            ),
            object(
                field,
                json!({ "team": "a", "app.kubernetes.io/part-of": "mine" }),
            ),
        ));
    }
    let volume = |name: &str| {
        let volumes = json!([{ "name": name, "emptyDir": {} }]);
        object("spec.podTemplate.volumes", volumes)
    };
    rules.push(on_create(
        "spec.podTemplate.volumes[0].name",
        "secrets is the operator's own volume",
        volume("secrets"),
        volume("scratch"),
    ));
    for field in ["spec.reconciliation.schedule", "spec.audit.schedule"] {
        rules.push(on_create(
            field,
            "schedule is not valid for a CronJob",
            object(field, json!("99 99 * * *")),
            object(field, json!("59 23 * * *")),
        ));
    }
    rules
}

/// An object that contains only the field with this path, such as `spec.api.env`.
fn object(field: &str, value: Value) -> Value {
    let names = field.rsplit('.');
    names.fold(value, |inner, name| json!({ name: inner }))
}
