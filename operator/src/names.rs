//! The components of a system, and the names of the objects that several steps refer to.

use crate::crd::{Role, SecretKey};

/// The part of a system that a pod belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    Api,
    Worker(Role),
    Migrate,
    Reconcile,
    Audit,
}

impl Component {
    /// The components with a Deployment.
    pub const WITH_DEPLOYMENT: [Self; 5] = [
        Self::Api,
        Self::Worker(Role::Chats),
        Self::Worker(Role::Messages),
        Self::Worker(Role::Indexing),
        Self::Worker(Role::Webhooks),
    ];

    /// The value of the label `COMPONENT`, and the suffix of the objects' names.
    pub fn name(self) -> String {
        match self {
            Self::Api => "api".to_owned(),
            Self::Worker(role) => format!("worker-{}", role.name()),
            Self::Migrate => "migrate".to_owned(),
            Self::Reconcile => "reconcile".to_owned(),
            Self::Audit => "audit".to_owned(),
        }
    }

    /// The name of this component's objects in the given system.
    pub fn object_name(self, system: &str) -> String {
        format!("{system}-{}", self.name())
    }
}

/// The name of the ConfigMap with the settings of a system.
pub fn config_map_name(system: &str) -> String {
    format!("{system}-config")
}

/// Where the operator keeps the signing key of a system whose specification names no Secret for it.
pub fn default_signing_key(system: &str) -> SecretKey {
    SecretKey {
        name: format!("{system}-signing-key"),
        key: "key".to_owned(),
    }
}
