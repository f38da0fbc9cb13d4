//! Recognizes in the readiness report of a pod that the database answers, but does not have the
//! tables that the program needs. Waiting does not help then.

use crate::build::selector;
use crate::crd::ChatSystem;
use crate::failure::{Failure, SCHEMA_MISSING, SCHEMA_TOO_NEW};
use crate::names::Component;
use kube::ResourceExt;
use model::endpoint::{CHECK_DATABASE, RUN_MIGRATE};
use model::error::USE_LATER_RELEASE;

/// `None` if the report says nothing about the tables.
pub(super) fn schema_failure(system: &ChatSystem, report: &str) -> Option<Failure> {
    let error = report
        .lines()
        .find_map(|line| line.strip_prefix("[-] mysql: "))?;
    if error.contains(USE_LATER_RELEASE) {
        let message = "a newer version has migrated the database: set spec.version to that version or a later one";
        return Some(Failure::new(SCHEMA_TOO_NEW, message));
    }
    let (problem, preparation) = if error.contains(RUN_MIGRATE) {
        (
            "the tables of the database are missing, or an older copy has replaced them",
            "",
        )
    } else if error.contains(CHECK_DATABASE) {
        (
            "the database in spec.mysql.urlSecretRef no longer exists",
            "create the database and ",
        )
    } else {
        return None;
    };
    let message = format!(
        "{problem}, so data has been lost. Restore a backup as docs/cluster.md describes. \
         To migrate a restored copy, or to start empty as a new system that has to take over the virtual host, {preparation}run: {}",
        migrate_again(system)
    );
    Some(Failure::new(SCHEMA_MISSING, message))
}

/// The command that lets the operator create the tables. They get a new system id, so the pods
/// start again, and then report how to take over the virtual host.
fn migrate_again(system: &ChatSystem) -> String {
    let namespace = system.namespace().unwrap_or_default();
    let jobs = selector(&system.name_any(), Component::Migrate);
    format!("kubectl --namespace {namespace} delete jobs --selector {jobs}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ten_lines;
    use model::error::Error;

    #[test]
    fn a_database_that_answers_without_the_right_tables_has_its_own_reasons() {
        let system = ten_lines();
        let too_new = Error::SchemaTooNew {
            schema: 9,
            program: 2,
        };
        for (error, expected) in [
            (
                format!("Table 'chat.schema_info' doesn't exist; {RUN_MIGRATE}"),
                Some(SCHEMA_MISSING),
            ),
            (
                format!("Unknown database 'chat'; {CHECK_DATABASE}"),
                Some(SCHEMA_MISSING),
            ),
            (too_new.to_string(), Some(SCHEMA_TOO_NEW)),
            ("connection refused".to_owned(), None),
        ] {
            let report = format!("[-] redis: timed out\n[-] mysql: {error}\nnot ready\n");
            let reason = schema_failure(&system, &report).map(|failure| failure.reason);
            assert_eq!(reason.as_deref(), expected, "{error}");
        }
    }
}
