//! Access to the control plane that `tests/scripts/offline/control-plane` starts, and a separate
//! namespace for each test.

use crate::namespace::TestNamespace;
use futures::FutureExt;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::networking::v1::IngressClass;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{DeleteParams, ObjectMeta, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Api, Client, Config};
use serde_json::json;
use std::future::Future;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::str::FromStr;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// The definition of ChatSystem, followed by that of ChatApplication.
pub(crate) const DEFINITIONS: &str = include_str!("../../../crds/chatsystem.yaml");

/// Timeout for everything that a test waits for. The operator retries after at most a minute, and
/// the first retry may fail too.
const TIMEOUT: Duration = Duration::from_secs(150);
/// The shortest and the longest pause between two polls. Within these bounds, the pause is
/// `PAUSE_FACTOR` times as long as the last poll took, so that tests that wait leave the API server
/// to the others.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
const PAUSE_FACTOR: u32 = 3;

/// Runs a test in its own namespace, which is deleted afterwards.
pub(crate) fn in_a_namespace<F: Future<Output = ()>>(test: impl FnOnce(TestNamespace) -> F) {
    with_control_plane(async |control_plane| control_plane.in_a_namespace(test).await);
}

/// Like `in_a_namespace`, but the test creates its namespaces itself, with
/// `ControlPlane::in_a_namespace`.
pub(crate) fn with_control_plane(test: impl AsyncFnOnce(ControlPlane)) {
    // The first test in the process initializes logging; the error in all others is ignored.
    let _ = process::logging::init(&log_filter(), process::settings::LogFormat::Human);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(test(ControlPlane {
        kubeconfig: required_env("CONTROL_PLANE_KUBECONFIG"),
        audit_log: required_env("CONTROL_PLANE_AUDIT"),
    }));
}

/// The log filter of the operators in the tests: CONTROL_PLANE_LOG, or `off`.
pub(crate) fn log_filter() -> String {
    env_or("CONTROL_PLANE_LOG", "off".to_owned())
}

/// The value of an environment variable, or `default` if it is not set. Panics on an invalid value.
#[expect(
    clippy::disallowed_methods,
    reason = "it reads no settings of a program"
)]
pub(crate) fn env_or<T: FromStr>(name: &str, default: T) -> T {
    match std::env::var(name).ok().map(|text| text.parse()) {
        Some(Ok(value)) => value,
        Some(Err(_)) => panic!("{name} has an invalid value"),
        None => default,
    }
}

pub(crate) struct ControlPlane {
    kubeconfig: String,
    /// The file to which the API server logs every request of an operator.
    audit_log: String,
}

impl ControlPlane {
    /// Runs `test` in a new namespace and deletes the namespace afterwards. Panics if the API
    /// server has forbidden any request of the operator there.
    pub(crate) async fn in_a_namespace<T, F: Future<Output = T>>(
        &self,
        test: impl FnOnce(TestNamespace) -> F,
    ) -> T {
        let namespace = TestNamespace::new(&self.kubeconfig, &self.audit_log).await;
        let result = AssertUnwindSafe(test(namespace.clone()))
            .catch_unwind()
            .await;
        // Read the requests before deleting the namespace: the API server also forbids creating
        // objects in a namespace that is being deleted.
        let mut forbidden = namespace.requests();
        forbidden.retain(|request| request.code == 403);
        let namespaces: Api<Namespace> = Api::all(namespace.admin.clone());
        namespaces
            .delete(&namespace.name, &DeleteParams::default())
            .await
            .unwrap();
        match result {
            Err(panic) => resume_unwind(panic),
            Ok(result) => {
                assert!(forbidden.is_empty(), "{forbidden:?}");
                result
            }
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "it reads no settings of a program"
)]
pub(crate) fn required_env(name: &str) -> String {
    let value = std::env::var(name).ok().filter(|text| !text.is_empty());
    value.unwrap_or_else(|| panic!("{name} is not set; `make test-control-plane` sets it"))
}

/// Calls `probe` until it returns a value. Panics after `TIMEOUT`; `expected` says what did not
/// happen.
pub(crate) async fn eventually<T>(expected: &str, probe: impl AsyncFn() -> Option<T>) -> T {
    let value = poll(probe).await;
    value.unwrap_or_else(|| panic!("not within {TIMEOUT:?}: {expected}"))
}

/// Like `eventually`, but returns `None` after `TIMEOUT`.
pub(crate) async fn poll<T>(probe: impl AsyncFn() -> Option<T>) -> Option<T> {
    let polling = async {
        loop {
            let start = Instant::now();
            if let Some(value) = probe().await {
                return value;
            }
            tokio::time::sleep((start.elapsed() * PAUSE_FACTOR).clamp(PAUSE.0, PAUSE.1)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, polling).await.ok()
}

pub(crate) async fn client_config(kubeconfig: &str, context: &str) -> Config {
    let config = Kubeconfig::read_from(kubeconfig).unwrap();
    let options = KubeConfigOptions {
        context: Some(context.to_owned()),
        ..KubeConfigOptions::default()
    };
    Config::from_custom_kubeconfig(config, &options)
        .await
        .unwrap()
}

/// The class that the cluster assigns to an Ingress without one. Most clusters have such a default.
pub(crate) const DEFAULT_INGRESS_CLASS: &str = "default";

/// Installs the resource definitions and a default class for Ingresses, once per process.
pub(crate) async fn install_prerequisites(admin: &Client) {
    static INSTALLED: Mutex<bool> = Mutex::const_new(false);
    let mut installed = INSTALLED.lock().await;
    if *installed {
        return;
    }
    for definition in serde_saphyr::from_multiple(DEFINITIONS).unwrap() {
        install_definition(admin, definition).await;
    }
    let class = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IngressClass",
        "metadata": { "name": DEFAULT_INGRESS_CLASS, "annotations": { "ingressclass.kubernetes.io/is-default-class": "true" } },
        "spec": { "controller": "example.com/none" },
    });
    let params = PatchParams::apply("test").force();
    Api::<IngressClass>::all(admin.clone())
        .patch(DEFAULT_INGRESS_CLASS, &params, &Patch::Apply(&class))
        .await
        .unwrap();
    *installed = true;
}

pub(crate) async fn install_definition(admin: &Client, definition: CustomResourceDefinition) {
    let api: Api<CustomResourceDefinition> = Api::all(admin.clone());
    let name = definition.metadata.name.clone().unwrap();
    let params = PatchParams::apply("test").force();
    api.patch(&name, &params, &Patch::Apply(&definition))
        .await
        .unwrap();
    let established = await_condition(api, &name, conditions::is_crd_established());
    tokio::time::timeout(TIMEOUT, established)
        .await
        .unwrap()
        .unwrap();
}

pub(crate) fn object_meta(name: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        ..ObjectMeta::default()
    }
}
