//! Changes that users make to a `ChatSystem` and to its child objects, including mistakes, while
//! clients use the system all the time.

use crate::load_test::{CREATES_PER_EVENT, LoadTest};
use testkit::kubernetes::{NEXT_VERSION, VERSION};

const ACCOUNT: &str = "chat";

impl LoadTest {
    /// Changes that cannot work are refused or reported, and the running system is not affected.
    pub(super) async fn make_mistakes(&self) {
        let from = self.position();
        self.set_invalid_specification();
        self.delete_secret().await;
        self.set_wrong_password().await;
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.assert_few_failures(from);
        self.print_progress(
            "an invalid specification, a missing Secret and a wrong password changed nothing",
        );
    }

    fn set_invalid_specification(&self) {
        let patch = r#"{"spec":{"workers":{"messages":{"autoscaling":{"minReplicas":9}}}}}"#;
        let refusal = self.system.try_patch(patch).expect_err("9 are more than 5");
        assert!(refusal.contains("spec.workers.messages"), "{refusal}");
    }

    async fn delete_secret(&self) {
        let secret = self.system.secret("chat-elasticsearch");
        self.system
            .kubectl(&["delete", "secret/chat-elasticsearch"]);
        self.system.trigger_reconcile();
        let message = self
            .system
            .wait_for_condition("Ready", "SecretNotFound")
            .await;
        assert!(
            message.contains("spec.elasticsearch.urlSecretRef"),
            "{message}"
        );
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.system.apply(&secret);
        self.system.wait_until_ready().await;
    }

    async fn set_wrong_password(&self) {
        let right = self.system.secret_value("chat-redis", "url");
        let password = self.system.secret_value("chat-redis", "password");
        let wrong = right.replace(&password, "wrong");
        self.system.set_secret("chat-redis", &[("url", &wrong)]);
        self.system.trigger_reconcile();
        let message = self
            .system
            .wait_for_condition("BackendsReady", "RedisAccessDenied")
            .await;
        assert!(message.contains("spec.redis.urlSecretRef"), "{message}");
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.system.set_secret("chat-redis", &[("url", &right)]);
        self.system.trigger_reconcile();
        self.system
            .wait_for_condition("BackendsReady", "AllReachable")
            .await;
        self.system.wait_until_ready().await;
    }

    /// A version is not rolled out until its migration succeeds. Here the migration lacks the
    /// permission to change tables. After the fix, `upgrade_and_downgrade` rolls out the same
    /// version.
    pub(super) async fn fail_migration(&self) {
        let from = self.position();
        let right = self.system.secret_value("chat-mysql", "migrationUrl");
        let without_rights = self.system.secret_value("chat-mysql", "url");
        let set = |url: &str| {
            self.system
                .set_secret("chat-mysql", &[("migrationUrl", url)])
        };
        set(&without_rights);
        self.system.set_version(NEXT_VERSION);
        let message = self
            .system
            .wait_for_condition("MigrationsApplied", "MigrationFailed")
            .await;
        assert!(message.to_lowercase().contains("denied"), "{message}");
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        assert_eq!(self.system.deployments_of_version(NEXT_VERSION), Ok(0));
        set(&right);
        self.assert_no_failures(from);
        self.print_progress("a migration failed, and its version was not rolled out");
    }

    /// The old password stays valid until all pods have the new one. The operator notices by itself
    /// that it has changed.
    pub(super) async fn rotate_password(&self) {
        let from = self.position();
        let old = self.system.secret_value("chat-mysql", "password");
        let url = self.system.secret_value("chat-mysql", "url");
        let new = format!("{}0", old.chars().rev().collect::<String>());
        let alter = |clause: &str| {
            self.system
                .sql(&format!("ALTER USER {ACCOUNT}@'%' {clause}"))
        };
        alter(&format!("IDENTIFIED BY '{new}' RETAIN CURRENT PASSWORD"));
        let (before, pods) = (self.system.revision("acme-api"), self.system.pods());
        let url = url.replace(&old, &new);
        self.system
            .set_secret("chat-mysql", &[("url", &url), ("password", &new)]);
        self.system.wait_for_rollout("acme-api", &before).await;
        self.system.wait_until_ready().await;
        self.system.wait_until_deleted(&pods).await;
        alter("DISCARD OLD PASSWORD");
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.assert_no_failures(from);
        // The new pods have to log in again.
        self.system.kill_pods("worker-messages");
        self.system.wait_until_ready().await;
        self.print_progress("the database's password was rotated");
    }

    /// Changes the child objects directly, and waits until the operator has restored them.
    pub(super) async fn change_children(&self) {
        let from = self.position();
        let kubectl = |arguments: &[&str]| self.system.kubectl(arguments);
        kubectl(&[
            "set",
            "image",
            "deployment/acme-api",
            "api=nowhere/nothing:1",
        ]);
        kubectl(&["scale", "deployment/acme-worker-chats", "--replicas=0"]);
        kubectl(&["delete", "deployment/acme-worker-indexing"]);
        self.system.wait_for_version(VERSION).await;
        self.system
            .wait_for_replicas("acme-worker-chats", "1")
            .await;
        kubectl(&["scale", "chatsystem/acme", "--replicas=3"]);
        self.system.wait_for_replicas("acme-api", "3").await;
        kubectl(&["scale", "chatsystem/acme", "--replicas=2"]);
        self.system.wait_for_replicas("acme-api", "2").await;
        self.system.wait_until_ready().await;
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        self.assert_no_failures(from);
        self.print_progress(
            "changed child objects were restored, and the API was scaled by its resource",
        );
    }

    /// Child objects that are changed during a pause are restored only after it.
    pub(super) async fn pause_system(&self) {
        let delete = ["delete", "cronjob/acme-audit"];
        let get = ["get", "cronjob/acme-audit", "--output=name"];
        self.system.patch(r#"{"spec":{"paused":true}}"#);
        self.system
            .wait_for_condition("Progressing", "Paused")
            .await;
        self.system.kubectl(&delete);
        self.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        let found = self.system.try_kubectl(&get);
        found.expect_err("a paused system is not changed");
        self.system.patch(r#"{"spec":{"paused":false}}"#);
        self.system.wait_for(&get).await;
        self.system.wait_until_ready().await;
        self.print_progress("a deleted CronJob was restored only after the pause");
    }
}
