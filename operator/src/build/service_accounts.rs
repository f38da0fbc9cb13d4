//! The ServiceAccounts of the pods. They get no token and no rights, and exist only to assign cloud
//! roles.

use super::meta;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::core::v1::ServiceAccount;

pub(super) fn build(system: &System) -> Vec<ServiceAccount> {
    let annotations = &system.spec.service_account.annotations;
    let account = |name: String| {
        let mut metadata = meta::of_system(system, name);
        meta::extend(&mut metadata.annotations, annotations);
        ServiceAccount {
            metadata,
            automount_service_account_token: Some(false),
            ..ServiceAccount::default()
        }
    };
    [Component::Api, Component::Audit]
        .map(|component| account(name(system, component)))
        .into()
}

/// One account is for the API, the other for everything that runs `chat-worker`.
pub(super) fn name(system: &System, component: Component) -> String {
    match component {
        Component::Api => format!("{}-api", system.name),
        _ => format!("{}-worker", system.name),
    }
}
