//! Changes the version of a system, and follows the rollout of its Deployments and their pods.

use super::{CONDITION_MET, Installer, SOON, System};
use crate::eventually::eventually;
use crate::repository::repository;

/// One for the API, and one for each of the four worker roles.
pub const DEPLOYMENTS: usize = 5;

impl System {
    /// Sets the version of a system that is managed by the operator. Returns immediately.
    pub fn set_version(&self, version: &str) {
        self.patch(&format!(r#"{{"spec":{{"version":"{version}"}}}}"#));
    }

    /// Upgrades or downgrades the system, and sets the number of API pods. Returns immediately.
    pub fn change_to(&self, version: &str, api_replicas: &str) {
        match self.installer {
            Installer::Chart => {
                let values = format!("image.tag={version},api.replicas={api_replicas}");
                let chart = repository("charts/chat-system");
                self.helm(&[
                    "upgrade",
                    "acme",
                    &chart,
                    "--reuse-values",
                    "--set",
                    &values,
                ]);
            }
            Installer::Operator => self.patch(&format!(
                r#"{{"spec":{{"version":"{version}","api":{{"replicas":{api_replicas}}}}}}}"#
            )),
        }
    }

    /// Returns once every Deployment is of this version and ready.
    pub async fn wait_for_version(&self, version: &str) {
        let is_complete = |count: &Result<usize, String>| *count == Ok(DEPLOYMENTS);
        eventually(
            SOON,
            async || self.deployments_of_version(version),
            is_complete,
        )
        .await
        .expect(CONDITION_MET);
        self.wait_until_ready().await;
    }

    pub fn deployments_of_version(&self, version: &str) -> Result<usize, String> {
        let images = self.get_deployments("{.items[*].spec.template.spec.containers[*].image}")?;
        let tag = format!(":{version}");
        let of_version = |image: &&str| image.ends_with(&tag);
        Ok(images.split_whitespace().filter(of_version).count())
    }

    /// The revision of a Deployment. It changes when the pods are replaced.
    pub fn revision(&self, deployment: &str) -> String {
        let path = r"jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}";
        self.kubectl(&["get", "deployment", deployment, "--output", path])
    }

    /// Returns once the Deployment has another revision than this one, so its pods are being
    /// replaced.
    pub async fn wait_for_rollout(&self, deployment: &str, revision: &str) {
        let differs = |now: &String| now != revision;
        eventually(SOON, async || self.revision(deployment), differs).await;
    }

    /// Returns once the Deployment has exactly this number of pods, and all of them are ready.
    pub async fn wait_for_replicas(&self, deployment: &str, replicas: &str) {
        let path = "jsonpath={.spec.replicas} {.status.readyReplicas} {.status.replicas}";
        let get = ["get", "deployment", deployment, "--output", path];
        let expected = format!("{replicas} {replicas} {replicas}");
        self.wait_for_output(&get, |now| *now == expected).await;
    }

    /// Returns once the operator has applied the last specification and every pod is ready.
    pub async fn wait_until_ready(&self) {
        if self.installer == Installer::Operator {
            let path = "jsonpath={.metadata.generation}/{.status.observedGeneration}/\
                        {.status.conditions[?(@.type==\"Ready\")].status}";
            let get = ["get", "chatsystem/acme", "--output", path];
            let is_ready = |now: &String| {
                let fields: Vec<_> = now.split('/').collect();
                matches!(fields[..], [generation, observed, "True"] if generation == observed)
            };
            self.wait_for_output(&get, is_ready).await;
        }
        // For each Deployment: its generation and the generation that was observed; then the
        // numbers of desired, updated, ready and existing pods. The numbers of each group must be
        // equal.
        let path = "{range .items[*]}{.metadata.generation},{.status.observedGeneration} \
                    {.spec.replicas},{.status.updatedReplicas},{.status.readyReplicas},{.status.replicas} {end}";
        let all_equal = |now: &Result<String, String>| {
            let Ok(now) = now else { return false };
            let equal = |numbers: &str| {
                let mut counts = numbers.split(',');
                let first = counts.next();
                counts.all(|count| Some(count) == first)
            };
            !now.is_empty() && now.split_whitespace().all(equal)
        };
        eventually(SOON, async || self.get_deployments(path), all_equal)
            .await
            .expect(CONDITION_MET);
    }

    /// The number of ready pods of a Deployment.
    pub fn ready_replicas(&self, deployment: &str) -> Result<u32, String> {
        let path = "jsonpath={.status.readyReplicas}";
        let ready = self.try_kubectl(&["get", "deployment", deployment, "--output", path])?;
        // The field does not exist while no pod is ready.
        Ok(ready.parse().unwrap_or(0))
    }

    /// The names of the pods of all Deployments.
    pub fn pods(&self) -> Vec<String> {
        let components = "app.kubernetes.io/component in (api, worker-chats, worker-indexing, worker-messages, worker-webhooks)";
        let pods = self.kubectl(&["get", "pods", "--selector", components, "--output=name"]);
        pods.lines().map(str::to_owned).collect()
    }

    /// Returns once none of these pods exists, not even a terminating one.
    pub async fn wait_until_deleted(&self, pods: &[String]) {
        let are_deleted = |now: &Vec<String>| !now.iter().any(|pod| pods.contains(pod));
        eventually(SOON, async || self.pods(), are_deleted).await;
    }

    /// The number of ready pods of all Deployments.
    pub fn ready_pods(&self) -> Result<usize, String> {
        let counts = self.get_deployments("{.items[*].status.readyReplicas}")?;
        let counts = counts.split_whitespace();
        Ok(counts.filter_map(|count| count.parse::<usize>().ok()).sum())
    }

    fn get_deployments(&self, path: &str) -> Result<String, String> {
        let output = format!("jsonpath={path}");
        let selector = "--selector=app.kubernetes.io/instance=acme";
        self.try_kubectl(&["get", "deployments", selector, "--output", &output])
    }
}
