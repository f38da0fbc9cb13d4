//! The ConfigMap `<name>-config` with all settings that the operator derives from the
//! specification, except addresses and keys: those are mounted as files (`pod/files.rs`).

use super::{meta, pod};
use crate::crd::{ChatSystemSpec, ExposureType, NumberingMode, RateLimit, TlsMode};
use crate::names::config_map_name;
use crate::validate::System;
use k8s_openapi::api::core::v1::{ConfigMap, EnvVar};
use std::collections::BTreeMap;

pub(super) fn build(system: &System) -> ConfigMap {
    ConfigMap {
        metadata: meta::of_system(system, config_map_name(&system.name)),
        data: Some(settings(&system.spec)),
        ..ConfigMap::default()
    }
}

/// The settings that cause a rollout when they change. `CHAT_EXPECTED_REPLICAS` is not one of them:
/// it matters only while Redis is unavailable, so new pods get the new value and running ones are
/// not restarted whenever the API is scaled.
pub(super) fn rollout_settings(config_map: &ConfigMap) -> BTreeMap<&str, &str> {
    let settings = config_map.data.iter().flatten();
    settings
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .filter(|(name, _)| *name != "CHAT_EXPECTED_REPLICAS")
        .collect()
}

fn settings(spec: &ChatSystemSpec) -> BTreeMap<String, String> {
    let mut settings: BTreeMap<&str, String> = BTreeMap::from([
        ("CHAT_LISTEN", format!("0.0.0.0:{}", pod::API_PORT)),
        ("CHAT_ADMIN_LISTEN", format!("0.0.0.0:{}", pod::ADMIN_PORT)),
        ("CHAT_KEY_PREFIX", spec.data_prefix.clone()),
        ("CHAT_NUMBERING", numbering(spec.numbering.mode).to_owned()),
        ("CHAT_PARTITIONS", spec.partitions.to_string()),
        ("CHAT_JOURNAL", switch(spec.journal.enabled)),
        (
            "CHAT_JOURNAL_MAX_AGE_SECONDS",
            spec.journal.max_age_seconds.to_string(),
        ),
        (
            "CHAT_JOURNAL_MAX_BYTES",
            spec.journal.max_size.bytes().to_string(),
        ),
        ("CHAT_AUTH_MODE", "keys".to_owned()),
        ("CHAT_TRUSTED_PROXIES", trusted_proxies(spec).to_string()),
        ("CHAT_PAGE", switch(spec.api.page)),
        ("CHAT_MAX_FILE_BYTES", spec.api.files.max_bytes.to_string()),
        ("CHAT_RATE_LIMIT", rate_limit(&spec.api.rate_limit)),
        (
            "CHAT_EXPECTED_REPLICAS",
            expected_replicas(spec).to_string(),
        ),
        ("CHAT_LOG", spec.log_level.to_string()),
    ]);
    let optional = [
        ("CHAT_TLS_INSECURE", plaintext_servers(spec).join(",")),
        (
            "CHAT_PATH_PREFIX",
            spec.exposure.path.clone().unwrap_or_default(),
        ),
        ("CHAT_CORS_ORIGINS", spec.api.cors_origins.join(",")),
        ("CHAT_FILE_TYPES", spec.api.files.types.join(",")),
        ("CHAT_WEBHOOK_NETWORKS", spec.webhook_networks.join(",")),
    ];
    settings.extend(optional.into_iter().filter(|(_, value)| !value.is_empty()));
    settings
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

fn switch(is_on: bool) -> String {
    if is_on { "on" } else { "off" }.to_owned()
}

fn trusted_proxies(spec: &ChatSystemSpec) -> i32 {
    let exposed = match spec.exposure.type_ {
        ExposureType::None => 0,
        ExposureType::Ingress | ExposureType::HTTPRoute => 1,
    };
    spec.api.trusted_proxies.unwrap_or(exposed)
}

fn numbering(mode: NumberingMode) -> &'static str {
    match mode {
        NumberingMode::Redis => "redis",
        NumberingMode::MySQL => "mysql",
    }
}

fn rate_limit(limit: &RateLimit) -> String {
    if limit.enabled {
        format!(
            "general={}/s,create={}/s,key={}/s,users={}/s",
            limit.requests_per_second,
            limit.creates_per_second,
            limit.key_requests_per_second,
            limit.users_requests_per_second
        )
    } else {
        "off".to_owned()
    }
}

/// The maximum number of API pods. While Redis is unavailable, each pod enforces its own share of
/// the rate limits. If this number is too high, the pods accept too few requests, but never too
/// many.
fn expected_replicas(spec: &ChatSystemSpec) -> i32 {
    let autoscaling = spec.api.autoscaling.as_ref();
    autoscaling
        .map_or(spec.api.replicas, |bounds| bounds.max_replicas)
        .max(1)
}

/// The servers that may be reached without TLS. The trace collector has no field of its own, so the
/// scheme of its address decides.
fn plaintext_servers(spec: &ChatSystemSpec) -> Vec<&'static str> {
    let servers = [
        ("mysql", &spec.mysql.tls),
        ("rabbitmq", &spec.rabbitmq.tls),
        ("redis", &spec.redis.tls),
        ("elasticsearch", &spec.elasticsearch.tls),
    ];
    let plaintext = servers
        .into_iter()
        .chain(spec.s3.as_ref().map(|s3| ("s3", &s3.tls)))
        .filter(|(_, tls)| tls.mode == TlsMode::Plaintext)
        .map(|(name, _)| name);
    let workers = &spec.workers;
    let mut user_settings = [
        &spec.pod_template.env,
        &spec.api.env,
        &workers.chats.env,
        &workers.messages.env,
        &workers.indexing.env,
        &workers.webhooks.env,
    ]
    .into_iter()
    .flatten();
    let is_plain_collector = |env: &EnvVar| {
        let value = env.value.as_deref().unwrap_or_default();
        env.name == "CHAT_OTLP_ENDPOINT" && value.starts_with("http://")
    };
    plaintext
        .chain(user_settings.any(is_plain_collector).then_some("otlp"))
        .collect()
}
