//! Invalid resources: which fields `validate` reports, and with which message.

use crate::samples::{FULL, TEN_LINES, sample, secrets, with_secrets, without_cluster};
use k8s_openapi::api::core::v1::{EnvVar, Volume};
use operator::crd::{ChatSystem, ExposureType};
use operator::validate::{InvalidField, InvalidFields, Observed, Reason, validate};

/// The fields that `validate` reports for the full sample, modified by `change`.
fn invalid_fields(observed: &Observed, change: impl FnOnce(&mut ChatSystem)) -> Vec<InvalidField> {
    let mut resource = sample(FULL);
    change(&mut resource);
    match validate(&resource, observed) {
        Err(InvalidFields(fields)) => fields,
        Ok(_) => panic!("the resource is valid"),
    }
}

/// The expected result if only this field of the specification is invalid.
fn only(field: &str, message: &str) -> Vec<InvalidField> {
    vec![InvalidField {
        reason: Reason::InvalidSpec,
        field: field.to_owned(),
        message: message.to_owned(),
    }]
}

fn env(name: &str, value: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        value_from: None,
    }
}

#[test]
fn the_samples_are_valid() {
    for text in [TEN_LINES, FULL] {
        assert!(validate(&sample(text), &without_cluster()).is_ok());
        assert!(validate(&sample(text), &with_secrets(secrets())).is_ok());
    }
}

#[test]
fn a_setting_that_the_operator_sets_itself_is_refused() {
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.api.env.push(env("CHAT_LISTEN", "0.0.0.0:80"));
    });
    let message = "CHAT_LISTEN is set by the operator, from the Service";
    assert_eq!(found, only("spec.api.env[1].name", message));

    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.workers.messages.env = vec![env("CHAT_MYSQL_URL_FILE", "/tmp/url")];
    });
    let message = "CHAT_MYSQL_URL_FILE is set by the operator, from spec.mysql.urlSecretRef";
    assert_eq!(found, only("spec.workers.messages.env[0].name", message));

    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.pod_template.env = vec![env("CHAT_REDIS_CA_FILE", "/tmp/ca")];
    });
    let message = "CHAT_REDIS_CA_FILE is set by the operator, from spec.redis.tls.caSecretRef";
    assert_eq!(found, only("spec.podTemplate.env[0].name", message));
}

#[test]
fn the_journal_needs_a_worker_that_checks_it() {
    let mut resource = sample(FULL);
    resource.spec.workers.messages.autoscaling.min_replicas = 0;
    let field = "spec.workers.messages.autoscaling.minReplicas";
    let expected = only(field, "must be at least 1 while the journal is enabled");
    let found = validate(&resource, &without_cluster());
    assert_eq!(found, Err(InvalidFields(expected)));
    resource.spec.journal.enabled = false;
    assert!(validate(&resource, &without_cluster()).is_ok());
}

#[test]
fn a_password_in_a_setting_is_refused_and_not_printed() {
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.pod_template.env = vec![env("CHAT_OTLP_ENDPOINT", "https://me:canary@host")];
    });
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].field, "spec.podTemplate.env[0].value");
    assert!(!found[0].to_string().contains("canary"));
}

#[test]
fn labels_and_annotations_of_the_operator_are_reserved() {
    let found = invalid_fields(&without_cluster(), |resource| {
        let labels = &mut resource.spec.pod_template.labels;
        labels.insert("app.kubernetes.io/component".into(), "mine".into());
    });
    let message = "app.kubernetes.io/component is reserved: use another name";
    assert_eq!(found, only("spec.podTemplate.labels", message));

    let found = invalid_fields(&without_cluster(), |resource| {
        let annotations = &mut resource.spec.service.annotations;
        annotations.insert("chatsystem.io/applied-hash".into(), "mine".into());
    });
    let message = "chatsystem.io/applied-hash is reserved: use another name";
    assert_eq!(found, only("spec.service.annotations", message));

    let found = invalid_fields(&without_cluster(), |resource| {
        let annotations = &mut resource.spec.service_account.annotations;
        annotations.insert("chatsystem.io/applied-hash".into(), "mine".into());
    });
    let message = "chatsystem.io/applied-hash is reserved: use another name";
    assert_eq!(found, only("spec.serviceAccount.annotations", message));
}

#[test]
fn a_network_that_the_programs_would_refuse_is_reported_with_its_field() {
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.webhook_networks.push("10.0.0.0/99".into());
    });
    let message = "10.0.0.0/99 is not a network such as 10.0.0.0/8 or fd00::/8";
    assert_eq!(found, only("spec.webhookNetworks[1]", message));
}

#[test]
fn the_volume_of_the_operator_is_reserved() {
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.pod_template.volumes.push(Volume {
            name: "secrets".to_owned(),
            ..Volume::default()
        });
    });
    let message = "secrets is the operator's own volume: use another name";
    assert_eq!(found, only("spec.podTemplate.volumes[1].name", message));
}

#[test]
fn a_file_is_checked_by_the_same_rules_as_a_resource_in_the_api_server() {
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.workers.chats.autoscaling.min_replicas = 9;
    });
    let message = "9 exceeds maxReplicas, 5";
    assert_eq!(
        found,
        only("spec.workers.chats.autoscaling.minReplicas", message)
    );
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.workers.chats.autoscaling.max_replicas = 0;
    });
    assert_eq!(
        found,
        only("spec.workers.chats.autoscaling.maxReplicas", "0 is below 1")
    );
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.exposure.host = None;
    });
    assert_eq!(
        found,
        only("spec.exposure.host", "is required unless type is None")
    );
    let found = invalid_fields(&without_cluster(), |resource| {
        resource.spec.exposure.type_ = ExposureType::HTTPRoute;
    });
    let message = "is required with type HTTPRoute and forbidden otherwise";
    assert_eq!(found, only("spec.exposure.httpRoute", message));
    for name in ["9lives", "Acme", "acme-", "a.b", "", &"a".repeat(41)] {
        let found = invalid_fields(&without_cluster(), |resource| {
            resource.metadata.name = Some(name.to_owned());
        });
        assert_eq!(found[0].field, "metadata.name", "{name}");
    }
}

#[test]
fn the_message_about_a_missing_secret_says_how_to_create_it() {
    let others = secrets()
        .into_iter()
        .filter(|(name, _)| *name != "acme-redis");
    let found = invalid_fields(&with_secrets(others.collect()), |_| ());
    let expected = InvalidField {
        reason: Reason::SecretNotFound,
        field: "spec.redis.urlSecretRef.name".to_owned(),
        message: "the Secret acme-redis does not exist: create it with the key url".to_owned(),
    };
    assert_eq!(found, [expected]);
}

#[test]
fn a_hibernating_system_needs_no_secrets() {
    let mut resource = sample(FULL);
    let no_secrets = with_secrets(Vec::new());
    assert!(validate(&resource, &no_secrets).is_err());
    resource.spec.hibernate = true;
    assert!(validate(&resource, &no_secrets).is_ok());
}

#[test]
fn the_message_about_a_missing_key_of_a_secret_says_how_to_fix_it() {
    let mut secrets = secrets();
    secrets[0].1.checksums.remove("migrationUrl");
    let found = invalid_fields(&with_secrets(secrets), |_| ());
    let expected = InvalidField {
        reason: Reason::SecretKeyMissing,
        field: "spec.mysql.migrationURLSecretRef.key".to_owned(),
        message: "the Secret acme-mysql has no key migrationUrl: add it, or name another"
            .to_owned(),
    };
    assert_eq!(found, [expected]);
}

#[test]
fn a_password_that_is_not_percent_encoded_is_reported_with_its_field() {
    let mut secrets = secrets();
    let problem = "contains a password that is not percent-encoded";
    for (_, facts) in &mut secrets {
        // The admin key is not a URL.
        facts.url_problems = [("url".to_owned(), problem), ("key".to_owned(), problem)].into();
    }
    let found = invalid_fields(&with_secrets(secrets), |_| ());
    assert_eq!(found.len(), 5, "{found:?}");
    let expected = InvalidField {
        reason: Reason::AddressInvalid,
        field: "spec.mysql.urlSecretRef".to_owned(),
        message: format!("the URL in the Secret acme-mysql {problem}"),
    };
    assert_eq!(found[0], expected);
}

#[test]
fn all_invalid_fields_are_reported_at_once() {
    let found = invalid_fields(&with_secrets(Vec::new()), |resource| {
        resource.spec.exposure.host = None;
    });
    let fields: Vec<_> = found.iter().map(|invalid| invalid.field.as_str()).collect();
    assert_eq!(fields[0], "spec.exposure.host");
    assert_eq!(fields.len(), 1 + 10, "{fields:?}");
}
