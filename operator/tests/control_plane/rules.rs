//! The validation rules in the definition of ChatSystem, which the API server checks. Each rule
//! must refuse an invalid resource, with the name of the field, and accept a valid one.

mod schedules;
mod text;

use crate::control_plane::{DEFINITIONS, in_a_namespace};
use crate::namespace::TestNamespace;
use kube::api::{DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

struct Rule {
    /// Merge patches for the ten-line sample. The rule refuses the first result and accepts the
    /// second.
    refused: Value,
    accepted: Value,
    /// The patch for a resource that is created first and then updated with `refused` and
    /// `accepted`. `None`: the rule is tested on new resources.
    before: Option<Value>,
    /// The field and the message of the error.
    field: String,
    message: &'static str,
}

/// A rule that is tested on new resources.
fn on_create(
    field: impl Into<String>,
    message: &'static str,
    refused: Value,
    accepted: Value,
) -> Rule {
    Rule {
        refused,
        accepted,
        before: None,
        field: field.into(),
        message,
    }
}

/// A rule that is tested on a resource that exists with the patch `before`.
fn on_update(
    field: &'static str,
    message: &'static str,
    before: Value,
    refused: Value,
    accepted: Value,
) -> Rule {
    Rule {
        before: Some(before),
        ..on_create(field, message, refused, accepted)
    }
}

fn rules() -> Vec<Rule> {
    let spec = |spec: Value| json!({ "spec": spec });
    let api = |api: Value| spec(json!({ "api": api }));
    let exposure = |exposure: Value| spec(json!({ "exposure": exposure }));
    let digests = |digit: &str| {
        let digest = format!("sha256:{}", digit.repeat(64));
        json!({ "digests": { "api": digest, "worker": digest } })
    };
    let nothing = json!({});
    let secret = json!({ "name": "other" });
    let no_workers = json!({ "messages": { "autoscaling": { "minReplicas": 0 } } });
    let host = "chat.example.com";
    let route = json!({ "parentRefs": [{ "name": "public" }] });
    let mut rules = vec![
        on_create(
            "<root>",
            "metadata.name must be a DNS label of at most 40 characters",
            json!({ "metadata": { "name": "1acme" } }),
            json!({ "metadata": { "name": "a".repeat(40) } }),
        ),
        on_update(
            "spec.image.digests",
            "image.digests are those of the previous version",
            spec(json!({ "image": digests("1") })),
            spec(json!({ "version": "0.2.0" })),
            spec(json!({ "version": "0.2.0", "image": digests("2") })),
        ),
        on_update(
            "spec.dataPrefix",
            "dataPrefix is immutable",
            spec(json!({ "dataPrefix": "one" })),
            spec(json!({ "dataPrefix": "two" })),
            spec(json!({ "dataPrefix": "one" })),
        ),
        on_update(
            "spec.partitions",
            "partitions cannot be lowered",
            nothing.clone(),
            spec(json!({ "partitions": 4 })),
            spec(json!({ "partitions": 16 })),
        ),
        on_create(
            "spec.partitions",
            "partitions must be 1, 2, 4",
            spec(json!({ "partitions": 6 })),
            spec(json!({ "partitions": 64 })),
        ),
        on_update(
            "spec.numbering.mode",
            "numbering.mode is immutable",
            nothing.clone(),
            spec(json!({ "numbering": { "mode": "MySQL" } })),
            spec(json!({ "numbering": { "mode": "Redis" } })),
        ),
        on_create(
            "spec.workers.messages.autoscaling.minReplicas",
            "minReplicas must be at least 1 while the journal is enabled",
            spec(json!({ "workers": no_workers })),
            spec(json!({ "workers": no_workers, "journal": { "enabled": false } })),
        ),
        on_create(
            "spec.mysql.migrationPasswordSecretRef",
            "migrationPasswordSecretRef requires migrationURLSecretRef",
            spec(json!({ "mysql": { "migrationPasswordSecretRef": secret } })),
            spec(
                json!({ "mysql": { "migrationPasswordSecretRef": secret, "migrationURLSecretRef": secret } }),
            ),
        ),
        on_update(
            "spec.api.replicas",
            "replicas has no effect while autoscaling is set",
            api(json!({ "autoscaling": { "maxReplicas": 5 } })),
            api(json!({ "replicas": 4 })),
            api(json!({ "replicas": 4, "autoscaling": null })),
        ),
        on_create(
            "spec.api.resources",
            "resources needs requests.cpu with autoscaling",
            api(
                json!({ "autoscaling": { "maxReplicas": 5 }, "resources": { "requests": { "memory": "1Gi" } } }),
            ),
            api(
                json!({ "autoscaling": { "maxReplicas": 5 }, "resources": { "limits": { "cpu": "1" } } }),
            ),
        ),
        on_create(
            "spec.api.autoscaling.minReplicas",
            "minReplicas must not exceed maxReplicas",
            api(json!({ "autoscaling": { "minReplicas": 3, "maxReplicas": 2 } })),
            api(json!({ "autoscaling": { "minReplicas": 3, "maxReplicas": 3 } })),
        ),
        on_create(
            "spec.exposure.host",
            "host is required unless type is None",
            exposure(json!({ "host": null })),
            exposure(json!({ "type": "None", "host": null })),
        ),
        on_create(
            "spec.exposure.ingress",
            "ingress is only allowed with type Ingress",
            exposure(json!({ "type": "None", "host": host, "ingress": {} })),
            exposure(json!({ "type": "Ingress", "host": host, "ingress": {} })),
        ),
        on_create(
            "spec.exposure.httpRoute",
            "httpRoute is required with type HTTPRoute and forbidden otherwise",
            exposure(json!({ "type": "HTTPRoute", "host": host })),
            exposure(json!({ "type": "HTTPRoute", "host": host, "httpRoute": route })),
        ),
    ];
    for role in ["chats", "messages", "indexing", "webhooks"] {
        let bounds = |min: i32| {
            let autoscaling = json!({ "minReplicas": min, "maxReplicas": 4 });
            spec(json!({ "workers": { role: { "autoscaling": autoscaling } } }))
        };
        rules.push(on_create(
            format!("spec.workers.{role}.autoscaling.minReplicas"),
            "minReplicas must not exceed maxReplicas",
            bounds(5),
            bounds(4),
        ));
    }
    for server in ["mysql", "redis", "rabbitmq", "elasticsearch", "s3"] {
        let tls = |mode: &str| {
            let tls = json!({ "mode": mode, "caSecretRef": { "name": "ca" } });
            spec(json!({ server: { "urlSecretRef": secret, "tls": tls } }))
        };
        let message = "caSecretRef requires mode Verify";
        let field = format!("spec.{server}.tls.caSecretRef");
        rules.push(on_create(field, message, tls("Plaintext"), tls("Verify")));
    }
    rules.extend(text::rules());
    rules
}

#[test]
fn every_rule_refuses_an_invalid_resource_and_accepts_a_valid_one() {
    in_a_namespace(async |namespace| {
        for rule in rules() {
            check(&namespace, &rule).await;
        }
    });
}

#[test]
fn a_wrong_quantity_is_refused_with_the_name_of_its_field() {
    let memory = |memory: Value| json!({ "spec": { "api": { "resources": { "limits": { "memory": memory } } } } });
    in_a_namespace(async |namespace| {
        for valid in [json!("1Gi"), json!(1_000_000_000)] {
            let field = "spec.api.resources.limits.memory";
            let rule = on_create(field, "should match", memory(json!("1GB")), memory(valid));
            check(&namespace, &rule).await;
        }
    });
}

async fn check(namespace: &TestNamespace, rule: &Rule) {
    let systems = namespace.dynamic_api("chatsystem.io/v1alpha1", "ChatSystem", "chatsystems");
    let sample = serde_json::to_value(namespace.sample()).unwrap();
    let object = |change: &Value| -> DynamicObject {
        let mut object = sample.clone();
        merge(&mut object, change);
        serde_json::from_value(object).unwrap()
    };
    let create = async |change: &Value| {
        let created = systems
            .create(&PostParams::default(), &object(change))
            .await?;
        let name = created.metadata.name.clone().unwrap();
        Ok::<_, kube::Error>(name)
    };
    let delete = async |name: &str| {
        systems
            .delete(name, &DeleteParams::default())
            .await
            .unwrap();
    };
    let refused = match &rule.before {
        None => {
            let refused = create(&rule.refused).await.map(drop);
            let name = create(&rule.accepted).await.unwrap();
            delete(&name).await;
            refused
        }
        Some(before) => {
            let name = create(before).await.unwrap();
            let change = async |change: &Value| {
                let patch = Patch::Merge(change);
                systems
                    .patch(&name, &PatchParams::default(), &patch)
                    .await
                    .map(drop)
            };
            let refused = change(&rule.refused).await;
            change(&rule.accepted).await.unwrap();
            delete(&name).await;
            refused
        }
    };
    let Err(kube::Error::Api(status)) = refused else {
        panic!("the API server does not refuse {}", rule.refused);
    };
    assert_eq!(status.code, 422, "{status:?}");
    let message = &status.message;
    assert!(message.contains(rule.message), "{message}");
    assert!(
        rule.field == "<root>" || message.contains(&format!("{}:", rule.field)),
        "{message}"
    );
}

/// Applies a merge patch like `kubectl patch --type=merge`.
pub(crate) fn merge(value: &mut Value, change: &Value) {
    let Value::Object(change) = change else {
        *value = change.clone();
        return;
    };
    if !value.is_object() {
        *value = json!({});
    }
    for (key, change) in change {
        match change {
            Value::Null => drop(value.as_object_mut().unwrap().remove(key)),
            _ => merge(&mut value[key], change),
        }
    }
}

#[test]
fn every_rule_of_the_definition_is_tested() {
    let definitions: Vec<Value> = serde_saphyr::from_multiple(DEFINITIONS).unwrap();
    let schema = &definitions[0]["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let mut messages = Vec::new();
    collect_messages(schema, &mut messages);
    let tested = rules();
    assert_eq!(messages.len(), tested.len(), "{messages:?}");
    for message in messages {
        assert!(
            tested.iter().any(|rule| message.starts_with(rule.message)),
            "{message}"
        );
    }
}

/// Collects the messages of all validation rules in the schema.
fn collect_messages(schema: &Value, messages: &mut Vec<String>) {
    for rule in schema["x-kubernetes-validations"]
        .as_array()
        .into_iter()
        .flatten()
    {
        messages.push(rule["message"].as_str().unwrap().to_owned());
    }
    for field in schema["properties"].as_object().into_iter().flatten() {
        collect_messages(field.1, messages);
    }
    if let Some(items) = schema.get("items") {
        collect_messages(items, messages);
    }
}
