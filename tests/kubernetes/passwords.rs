//! Passwords occur only in Secrets, not in logs, events or other objects.

use std::collections::BTreeSet;
use testkit::kubernetes::System;

const KINDS: &str = "chatsystems,chatapplications,pods,deployments,replicasets,jobs,cronjobs,statefulsets,services,\
                     configmaps,ingresses,networkpolicies,events";

/// The passwords and keys that are in use now.
pub(crate) fn passwords(system: &System) -> BTreeSet<String> {
    let secrets = [
        ("chat-mysql", "password"),
        ("chat-mysql", "migrationPassword"),
        ("chat-redis", "password"),
        ("chat-rabbitmq", "password"),
        ("chat-elasticsearch", "password"),
        ("chat-s3", "password"),
        ("chat-admin", "key"),
        ("acme-signing-key", "key"),
    ];
    let values = secrets.map(|(name, key)| system.secret_value(name, key));
    assert!(
        values.iter().all(|value| value.len() > 10),
        "every password is long enough to search for"
    );
    BTreeSet::from(values)
}

/// Panics if an object, an event or the log of a pod contains one of these passwords.
pub(crate) fn assert_absent(system: &System, passwords: &BTreeSet<String>) {
    let mut lines = 0;
    let mut search = |place: &str, text: &str| {
        let found = passwords.iter().any(|password| text.contains(password));
        assert!(!found, "{place} contains a password");
        lines += text.lines().count();
    };
    search(
        "an object",
        &system.kubectl(&["get", KINDS, "--output=yaml"]),
    );
    for pod in system.kubectl(&["get", "pods", "--output=name"]).lines() {
        // The second log is from before the last restart of a container.
        for previous in ["--previous=false", "--previous=true"] {
            let logs = ["logs", pod, "--all-containers", "--ignore-errors", previous];
            search(pod, &system.try_kubectl(&logs).unwrap_or_default());
        }
    }
    println!("no password in {lines} lines of objects, events and logs");
}
