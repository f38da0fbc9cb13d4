//! Optional kinds (HTTPRoute, PodMonitor), which not every cluster knows: a system before and after
//! their definitions are installed, and when one has been removed.

use crate::control_plane::{ControlPlane, eventually, with_control_plane};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::interceptor::{Action, Interceptor, Operation};
use crate::namespace::TestNamespace;
use kube::api::ListParams;
use operator::kinds::Kind;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// Installs the definitions of the optional kinds, once per process. They cannot be removed again
/// while other tests use them, so the first test that needs them also checks how a system behaves
/// without them.
pub(crate) async fn install_optional_kinds(control_plane: &ControlPlane) {
    static INSTALLED: OnceCell<()> = OnceCell::const_new();
    let test_and_install = async || control_plane.in_a_namespace(test_before_and_after).await;
    INSTALLED.get_or_init(test_and_install).await;
}

#[test]
fn an_optional_kind_is_left_out_until_its_definition_is_installed() {
    with_control_plane(async |control_plane| install_optional_kinds(&control_plane).await);
}

async fn test_before_and_after(namespace: TestNamespace) {
    let _kubelet = FakeKubelet::start(&namespace);
    {
        let _operator = EmbeddedOperator::start(&namespace);
        let route = json!({
            "type": "HTTPRoute",
            "host": "chat.example.com",
            "httpRoute": { "parentRefs": [{ "name": "public" }] },
        });
        namespace
            .install(|system| {
                system.spec.monitoring.pod_monitor.enabled = true;
                system.spec.exposure = serde_json::from_value(route).unwrap();
            })
            .await;
        namespace.wait_until_ready().await;
        let status = namespace.system().await.status.unwrap();
        let ready = status
            .conditions
            .iter()
            .find(|found| found.type_ == "Ready");
        let message = &ready.unwrap().message;
        assert!(message.contains("does not know HTTPRoute"), "{message}");
        assert!(message.contains("does not know PodMonitor"), "{message}");
    }
    let kinds = Kind::OPTIONAL.map(|kind| kind.resource());
    for kind in &kinds {
        namespace
            .install_kind(&kind.group, &kind.kind, &kind.plural)
            .await;
    }
    // The kind of each existing object of an optional kind.
    let existing = async || {
        let mut existing = Vec::new();
        for kind in &kinds {
            let api = namespace.dynamic_api(&kind.api_version, &kind.kind, &kind.plural);
            // A kind that was just defined may not be served yet.
            let found = api.list(&ListParams::default()).await;
            existing.extend(found.into_iter().flatten().map(|_| kind.kind.as_str()));
        }
        existing
    };
    // A new operator checks at once which kinds the cluster knows; a running one repeats the check
    // only after a minute.
    let _operator = EmbeddedOperator::start(&namespace);
    eventually("there are an HTTPRoute and a PodMonitor", async || {
        (existing().await == ["HTTPRoute", "PodMonitor"]).then_some(())
    })
    .await;
    let disabled = json!({
        "exposure": { "type": "None", "host": null, "httpRoute": null },
        "monitoring": { "podMonitor": { "enabled": false } },
    });
    namespace.patch(json!({ "spec": disabled })).await;
    eventually("the HTTPRoute and the PodMonitor are deleted", async || {
        existing().await.is_empty().then_some(())
    })
    .await;
}

/// Answers requests for PodMonitors as if the kind had been removed after the operator looked which
/// kinds there are.
struct WithoutPodMonitors;

impl Interceptor for WithoutPodMonitors {
    fn action(&self, _: Operation, path: &str) -> Action {
        if path.contains("/podmonitors") {
            Action::RespondError(404)
        } else {
            Action::Forward
        }
    }
}

#[test]
fn a_system_is_reconciled_after_an_optional_kind_was_removed() {
    with_control_plane(async |control_plane| {
        install_optional_kinds(&control_plane).await;
        let test = async |namespace: TestNamespace| {
            let _kubelet = FakeKubelet::start(&namespace);
            let removed = Arc::new(WithoutPodMonitors);
            let _operator = EmbeddedOperator::start_with_interceptor(&namespace, removed);
            namespace
                .install(|system| system.spec.monitoring.pod_monitor.enabled = true)
                .await;
            namespace.wait_until_ready().await;
        };
        control_plane.in_a_namespace(test).await;
    });
}
