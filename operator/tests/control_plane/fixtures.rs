//! What most tests start with. Each fixture has a namespace of its own, and runs until the test
//! ends.

use crate::control_plane::in_a_namespace;
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::namespace::TestNamespace;

/// Runs a test with an operator and a kubelet, but without a system.
pub(crate) fn with_an_operator(test: impl AsyncFnOnce(TestNamespace, &FakeKubelet)) {
    in_a_namespace(async |namespace| {
        let kubelet = FakeKubelet::start(&namespace);
        let _operator = EmbeddedOperator::start(&namespace);
        test(namespace, &kubelet).await;
    });
}

/// Like `with_an_operator`, after the ten-line sample was rolled out.
pub(crate) fn with_a_running_system(test: impl AsyncFnOnce(TestNamespace, &FakeKubelet)) {
    with_an_operator(async |namespace, kubelet| {
        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
        test(namespace, kubelet).await;
    });
}
