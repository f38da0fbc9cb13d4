//! Checks the settings that users add to pods: they must not override the operator's own settings,
//! nor contain passwords.

use super::{InvalidField, invalid_field};
use crate::crd::{ChatSystemSpec, OPERATOR_SETTINGS, Role};
use k8s_openapi::api::core::v1::EnvVar;

pub(super) fn invalid_settings(spec: &ChatSystemSpec) -> Vec<InvalidField> {
    let workers = Role::ALL.into_iter().map(|role| {
        let field = format!("spec.workers.{}.env", role.name());
        (field, &spec.workers.role(role).env)
    });
    [
        ("spec.podTemplate.env".to_owned(), &spec.pod_template.env),
        ("spec.api.env".to_owned(), &spec.api.env),
    ]
    .into_iter()
    .chain(workers)
    .flat_map(|(field, list)| {
        let each = list.iter().enumerate();
        each.filter_map(move |(index, env)| invalid_setting(&format!("{field}[{index}]"), env))
    })
    .collect()
}

fn invalid_setting(field: &str, env: &EnvVar) -> Option<InvalidField> {
    let name = env.name.strip_suffix("_FILE").unwrap_or(&env.name);
    let reserved = OPERATOR_SETTINGS
        .iter()
        .find(|(setting, _)| *setting == env.name || *setting == name);
    if let Some((_, source)) = reserved {
        let message = format!("{} is set by the operator, from {source}", env.name);
        return Some(invalid_field(format!("{field}.name"), message));
    }
    let value = env.value.as_deref().unwrap_or_default();
    contains_password(value).then(|| {
        let message = format!(
            "{} contains a password, visible to all readers of this resource: \
             put it into a Secret and refer to it by valueFrom.secretKeyRef",
            env.name
        );
        invalid_field(format!("{field}.value"), message)
    })
}

/// Whether the value contains an address like `scheme://user:password@host`.
fn contains_password(value: &str) -> bool {
    value.match_indices("://").any(|(start, separator)| {
        let rest = &value[start + separator.len()..];
        let authority = rest
            .split(['/', '?', '#', ' ', ','])
            .next()
            .unwrap_or_default();
        let user = authority.rsplit_once('@').map(|(user, _)| user);
        user.is_some_and(|user| user.contains(':'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_with_user_and_password_contains_a_password() {
        for (value, expected) in [
            ("https://user:secret@host/path", true),
            ("a=1,https://user:secret@host", true),
            ("https://user@host", false),
            ("https://host:4318/@:", false),
            ("user:secret@host", false),
            ("info,chat=debug", false),
        ] {
            assert_eq!(contains_password(value), expected, "{value}");
        }
    }
}
