//! Recognizes in the readiness report of a pod that its virtual host belongs to another system.
//! Waiting does not help then.

use crate::crd::ChatSystem;
use crate::failure::Failure;
use kube::ResourceExt;
use model::SystemId;
use model::endpoint::{TAKE_OVER, USE_OWN_VIRTUAL_HOST};

/// `None` if the report says nothing about the owner.
pub(super) fn virtual_host_failure(system: &ChatSystem, report: &str) -> Option<Failure> {
    let error = report
        .lines()
        .find_map(|line| line.strip_prefix("[-] rabbitmq: "))?;
    let (_, owner) = error.split_once(TAKE_OVER)?;
    // Only an id may become part of a command.
    let owner = owner.split('`').next()?.trim().parse::<SystemId>();
    let owner = owner.map_or_else(|_| "ID".to_owned(), |id| id.to_string());
    let (namespace, name) = (system.namespace().unwrap_or_default(), system.name_any());
    let message = format!(
        "the virtual host in spec.rabbitmq.urlSecretRef belongs to the system {owner}, which has another database: \
         {USE_OWN_VIRTUAL_HOST}. Only if that database is lost for good, run: \
         kubectl --namespace {namespace} exec deployment/{name}-worker-messages -- {TAKE_OVER} {owner}"
    );
    Some(Failure::new("VirtualHostTaken", message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ten_lines;

    #[test]
    fn a_virtual_host_of_another_system_is_reported_with_the_command_that_takes_it_over() {
        let failure = |error: &str| {
            let report = format!("[+] mysql: ok\n[-] rabbitmq: {error}\nnot ready\n");
            virtual_host_failure(&ten_lines(), &report)
        };
        assert_eq!(failure("connection refused"), None);
        for (named, expected) in [("0000000000000403", "0000000000000403"), ("; rm", "ID")] {
            let failure = failure(&format!("run `{TAKE_OVER} {named}`; check")).unwrap();
            assert_eq!(failure.reason, "VirtualHostTaken");
            let command = format!("-worker-messages -- {TAKE_OVER} {expected}");
            assert!(failure.message.ends_with(&command), "{failure:?}");
        }
    }
}
