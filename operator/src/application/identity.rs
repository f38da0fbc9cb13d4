//! Which application belongs to a ChatApplication. This follows from its namespace and its name,
//! and from nothing that a user can write or that a restore changes.
//!
//! The API creates one application for each idempotency key, and refuses the key after that
//! application was deleted. The key therefore contains a generation, and the application of a name
//! is the first generation that was not deleted.
//!
//! A resource that has an application never creates another one. If the API does not know it, the
//! database has gone back, and the journal may be about to bring it back.

use super::chat_api::{Application, ChatApi, ChatApiError, Found};
use super::{known_identity, namespace};
use crate::build::checksum;
use crate::crd::{ApplicationIdentity, ChatApplication};
use crate::failure::Failure;
use crate::status::SystemEvent;
use kube::ResourceExt;
use sha2::{Digest, Sha256};

/// Each deleted generation costs one request.
const MAX_GENERATIONS: i32 = 1_000;

/// The reason if the application was deleted through the API.
pub(super) const DELETED: &str = "ApplicationDeleted";

/// Finds the application of a resource, or creates it if the resource has had none yet. The inner
/// error says that it was deleted or is missing.
pub(super) async fn find(
    api: &ChatApi,
    resource: &ChatApplication,
) -> Result<Result<(Application, ApplicationIdentity), Failure>, ChatApiError> {
    let (namespace, name) = (namespace(resource), resource.name_any());
    let known = known_identity(resource).map(|known| known.generation);
    for generation in known.map_or(1..=MAX_GENERATIONS, |known| known..=known) {
        let key = idempotency_key(&namespace, &name, generation);
        // The API refuses the same key with another name, so the application has the name of the
        // resource.
        match api.application(&name, &key, known.is_none()).await? {
            Found::Live(application) => {
                let identity = ApplicationIdentity {
                    generation,
                    token_checksum: checksum(&application.token),
                };
                return Ok(Ok((application, identity)));
            }
            Found::Deleted => {}
            Found::Unknown => {
                let message = "the database does not contain the application. After a failover or a restore, the \
                    journal brings it back; if it is lost for good, delete this ChatApplication, and create it again for a new one";
                return Ok(Err(Failure::new("ApplicationMissing", message)));
            }
        }
    }
    let message = match known {
        Some(_) => "the application was deleted: delete this ChatApplication, and create it again for a new one".to_owned(),
        None => format!("{MAX_GENERATIONS} applications with this name were deleted: choose another metadata.name"),
    };
    Ok(Err(Failure::new(DELETED, message)))
}

/// The Event if the resource gets an application that existed before, or another one than it had.
pub(super) fn event(resource: &ChatApplication, found: &Application) -> Option<SystemEvent> {
    match known_identity(resource) {
        None if found.api_key.is_none() => Some(SystemEvent {
            is_warning: false,
            reason: "ApplicationAdopted".to_owned(),
            note: "an application for this namespace and name exists already; this resource takes it over with its data"
                .to_owned(),
        }),
        Some(known) if known.token_checksum != checksum(&found.token) => Some(SystemEvent {
            is_warning: true,
            reason: "ApplicationReplaced".to_owned(),
            note: "the database contains another application for this namespace and name; clients need the new token and key from the Secret"
                .to_owned(),
        }),
        _ => None,
    }
}

/// A hash, because the namespace and the name together can be longer than an idempotency key.
fn idempotency_key(namespace: &str, name: &str, generation: i32) -> String {
    let digest = Sha256::digest(format!("{namespace}/{name}"));
    let digest: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("chatapplication-{digest}-{generation}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With other keys, a new version of the operator would give every resource an empty
    /// application.
    #[test]
    fn the_idempotency_key_never_changes() {
        assert_eq!(
            idempotency_key("chat", "billing", 1),
            "chatapplication-11935102d7a415cd787cef647f12abc8bc642213c2befd0829f80877fded7e26-1"
        );
    }
}
