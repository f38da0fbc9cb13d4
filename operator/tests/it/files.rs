//! What uploads need: the settings and Secrets of S3, and a way through the ingress controller.

use crate::samples::{FULL, full, pod_spec, pod_templates, sample, secrets, with_secrets};
use operator::crd::{ChatSystemSpec, TlsMode};
use operator::names::Component;
use operator::validate::{InvalidFields, validate};
use serde_json::{from_value, json};

const NGINX: &str = "nginx.ingress.kubernetes.io/proxy-";

#[test]
fn the_limits_of_files_and_s3_without_tls_reach_their_settings() {
    let objects = full(|spec| spec.s3.as_mut().unwrap().tls.mode = TlsMode::Plaintext);
    let settings = objects.config_map.data.unwrap();
    let names = [
        "CHAT_MAX_FILE_BYTES",
        "CHAT_FILE_TYPES",
        "CHAT_TLS_INSECURE",
    ];
    let expected = ["52428800", "image/*,application/pdf", "s3"];
    assert_eq!(names.map(|name| &settings[name]), expected);
}

#[test]
fn the_settings_for_all_pods_reach_the_reconciliation() {
    let setting = json!({ "name": "CHAT_EXPUNGE_INTERVAL_SECONDS", "value": "3600" });
    let objects = full(|spec| spec.pod_template.env = from_value(json!([setting])).unwrap());
    let mut templates = pod_templates(&objects).into_iter();
    let (_, template) = templates
        .find(|(component, _)| *component == Component::Reconcile)
        .unwrap();
    let env = pod_spec(template).containers[0].env.as_ref().unwrap();
    assert_eq!(json!(env.last()), setting);
}

#[test]
fn every_missing_secret_of_s3_is_reported() {
    let missing = json!({ "name": "missing" });
    let s3 = json!({ "urlSecretRef": missing, "passwordSecretRef": missing, "tls": { "caSecretRef": missing } });
    let mut resource = sample(FULL);
    resource.spec.s3 = from_value(s3).unwrap();
    let InvalidFields(invalid) = validate(&resource, &with_secrets(secrets())).unwrap_err();
    let fields: Vec<_> = invalid.iter().map(|one| one.field.as_str()).collect();
    let expected = ["urlSecretRef", "passwordSecretRef", "tls.caSecretRef"];
    assert_eq!(
        fields,
        expected.map(|field| format!("spec.s3.{field}.name"))
    );
}

#[test]
fn the_ingress_allows_uploads_if_there_is_s3_and_users_can_override_it() {
    let annotations = |change: fn(&mut ChatSystemSpec)| {
        let all = full(change).ingress.unwrap().metadata.annotations.unwrap();
        let of_nginx = all
            .iter()
            .filter_map(|(name, value)| Some(format!("{}={value}", name.strip_prefix(NGINX)?)));
        of_nginx.collect::<Vec<_>>().join(" ")
    };
    let others = "read-timeout=600 request-buffering=off send-timeout=600";
    assert_eq!(annotations(|_| ()), format!("body-size=53477376 {others}"));
    assert_eq!(annotations(|spec| spec.s3 = None), "");
    let overridden = annotations(|spec| {
        let own = &mut spec.exposure.ingress.as_mut().unwrap().annotations;
        own.insert(format!("{NGINX}body-size"), "0".to_owned());
    });
    assert_eq!(overridden, format!("body-size=0 {others}"));
}

#[test]
fn a_route_with_s3_turns_off_the_timeout_unless_keep_gateway_timeout_is_set() {
    for (has_s3, keep, expected) in [
        (true, false, json!({ "request": "0s" })),
        (true, true, json!(null)),
        (false, false, json!(null)),
    ] {
        let route = json!({ "parentRefs": [{ "name": "public" }], "keepGatewayTimeout": keep });
        let exposure = json!({ "type": "HTTPRoute", "host": "example.com", "httpRoute": route });
        let objects = full(|spec| {
            spec.exposure = from_value(exposure).unwrap();
            spec.s3.take_if(|_| !has_s3);
        });
        let rule = &json!(objects.http_route)["spec"]["rules"][0];
        assert_eq!(rule["timeouts"], expected, "{has_s3} {keep}");
    }
}
