//! Compares the changed system with a new one.

use super::mutator::{Mutator, identity};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use testkit::eventually::eventually;
use testkit::kubernetes::{Children, SOON};
use tokio::time::timeout;

const APP: &str = "app.kubernetes.io";

impl Mutator<'_> {
    /// Waits until the last accepted change is rolled out.
    pub(super) async fn wait_until_rolled_out(&self) {
        let expected = &self.expected;
        let rolled_out = self.writes.wait_until(|observed| {
            identity(&observed.system) == *expected && observed.is_rolled_out()
        });
        if timeout(SOON, rolled_out).await.is_err() {
            panic!(
                "the last change is not rolled out: {:#}",
                self.writes.system()["status"]
            );
        }
    }

    /// Checks that the system is ready and equal to a new one with the same specification, and that no pod
    /// was replaced without a reason.
    pub(super) async fn compare_with_new_system(&mut self) {
        self.wait_until_rolled_out().await;
        let system = &self.run.system;
        system.wait_until_ready().await;
        let expected = Children::rendered(&self.spec());
        let differences = async || match system.children() {
            Ok(children) => children.differences(&expected),
            Err(error) => vec![error],
        };
        eventually(SOON, differences, Vec::is_empty).await;
        self.check_unchanged_pods();
        self.progress.comparisons += 1;
        self.changes.0.clear();
    }

    /// Checks that pods were not replaced if the template of their Deployment did not change.
    pub(super) fn check_unchanged_pods(&mut self) {
        let unchanged = self.writes.take_unchanged_deployments();
        let now = self.pods();
        for (deployment, fewest) in unchanged {
            let Some(before) = self.pods.get(&deployment) else {
                continue;
            };
            let kept = now
                .get(&deployment)
                .map_or(0, |now| now.intersection(before).count());
            let fewest = usize::try_from(fewest)
                .expect("the number of pods is small")
                .min(before.len());
            assert!(
                kept >= fewest,
                "at least {fewest} of the pods {before:?} must still exist, but there are {now:?}"
            );
        }
        self.pods = now;
    }

    fn pods(&self) -> BTreeMap<String, BTreeSet<String>> {
        let selector = format!("--selector={APP}/instance=acme");
        let list = self
            .run
            .system
            .kubectl(&["get", "pods", &selector, "--output=json"]);
        let list: Value = serde_json::from_str(&list).expect("kubectl prints JSON");
        let mut pods: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for pod in list["items"].as_array().into_iter().flatten() {
            let metadata = &pod["metadata"];
            if !metadata["deletionTimestamp"].is_null() {
                continue;
            }
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            let component = text(&metadata["labels"][format!("{APP}/component")]);
            pods.entry(format!("acme-{component}"))
                .or_default()
                .insert(text(&metadata["uid"]));
        }
        pods
    }
}
