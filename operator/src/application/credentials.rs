//! The Secret with the token and the key of an application, and the URLs of its API.

use super::chat_api::Key;
use super::namespace;
use crate::build::service_url;
use crate::crd::{ChatApplication, ChatSystem};
use crate::status::external_url;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};

/// A new value of this annotation on a ChatApplication replaces the key. The Secret has the value
/// for which it was replaced last.
pub const ROTATE_KEY: &str = "chatsystem.io/rotate-key";

/// The annotation of the Secret with the namespace and the name of its ChatApplication. A restore
/// keeps it, unlike the owner reference, which it removes or leaves with an old uid.
const APPLICATION: &str = "chatsystem.io/application";

const TOKEN: &str = "token";
const KEY: &str = "key";
const URL: &str = "url";
const EXTERNAL_URL: &str = "externalUrl";

/// What the Secret contains. Without `Debug`, so that it cannot be logged.
#[derive(PartialEq, Eq)]
pub(super) struct Credentials {
    pub(super) token: String,
    pub(super) key: String,
}

/// The name of the Secret.
pub fn secret_name(resource: &ChatApplication) -> String {
    format!("{}-credentials", resource.name_any())
}

/// Whether the operator has written this Secret for a resource with this namespace and name, and
/// nothing else controls it.
pub(super) fn belongs_to(secret: &Secret, resource: &ChatApplication) -> bool {
    let is_marked = secret.annotations().get(APPLICATION) == Some(&full_name(resource));
    let mut owners = secret.owner_references().iter();
    match owners.find(|owner| owner.controller == Some(true)) {
        Some(owner) if Some(&owner.uid) == resource.metadata.uid.as_ref() => true,
        Some(owner) => is_marked && has_name_of(owner, resource),
        None => is_marked,
    }
}

/// Reads the Secret. `None` if it does not contain what the operator has written, for example
/// because someone has changed it.
pub(super) fn read(secret: &Secret) -> Option<Credentials> {
    let data = secret.data.as_ref()?;
    let text = |name: &str| {
        let text = std::str::from_utf8(&data.get(name)?.0).ok()?;
        let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
        (!text.is_empty() && text.bytes().all(is_valid)).then(|| text.to_owned())
    };
    Some(Credentials {
        token: text(TOKEN)?,
        key: text(KEY)?,
    })
}

/// Like `read`, but also `None` if the key is to be replaced.
pub(super) fn kept(resource: &ChatApplication, secret: &Secret) -> Option<Credentials> {
    read(secret).filter(|_| !is_rotation_due(resource, secret))
}

/// Whether the annotation asks for another key than the one in the Secret.
fn is_rotation_due(resource: &ChatApplication, secret: &Secret) -> bool {
    let requested = resource.annotations().get(ROTATE_KEY);
    requested.is_some() && requested != secret.annotations().get(ROTATE_KEY)
}

/// Builds the Secret. Everything that others have added to the existing one stays.
pub(super) fn build(
    resource: &ChatApplication,
    system: &ChatSystem,
    existing: Option<Secret>,
    credentials: Credentials,
) -> Secret {
    let mut secret = existing.unwrap_or_default();
    secret.metadata.name = Some(secret_name(resource));
    if let Some(own) = resource.controller_owner_ref(&())
        && !secret.owner_references().contains(&own)
    {
        let owners = secret.owner_references_mut();
        owners.retain(|owner| !has_name_of(owner, resource));
        owners.push(own);
    }
    for (label, value) in system.spec.common_labels.clone() {
        secret.labels_mut().insert(label, value);
    }
    let annotations = secret.annotations_mut();
    annotations.extend(system.spec.common_annotations.clone());
    annotations.insert(APPLICATION.to_owned(), full_name(resource));
    if let Some(rotation) = resource.annotations().get(ROTATE_KEY) {
        annotations.insert(ROTATE_KEY.to_owned(), rotation.clone());
    }
    let Credentials { token, key } = credentials;
    let data = secret.data.get_or_insert_default();
    for (name, value) in [
        (TOKEN, Some(token)),
        (KEY, Some(key)),
        (URL, Some(service_url(system))),
        (EXTERNAL_URL, external_url(system)),
    ] {
        match value {
            Some(value) => data.insert(name.to_owned(), ByteString(value.into_bytes())),
            None => data.remove(name),
        };
    }
    secret
}

/// The keys to revoke so that another one can be added: all but `current`, because whoever has
/// stolen a key can add one of any kind. If the Secret was lost, clients probably use the newest
/// key of the kind that the operator adds.
pub(super) fn replaced_keys<'a>(keys: &'a [Key], current: Option<&Credentials>) -> Vec<&'a Key> {
    let mut keys: Vec<&Key> = keys.iter().filter(|key| key.revoked_at.is_none()).collect();
    let is_own = |key: &&&Key| key.access == "write" && key.expires_at.is_none();
    let kept = match current {
        // `cs_<id>_<secret>`
        Some(current) => current.key.split('_').nth(1),
        None => keys.iter().rfind(is_own).map(|key| key.id.as_str()),
    };
    keys.retain(|key| Some(key.id.as_str()) != kept);
    keys
}

fn full_name(resource: &ChatApplication) -> String {
    format!("{}/{}", namespace(resource), resource.name_any())
}

/// Whether the owner is this resource, or an earlier one with its name.
fn has_name_of(owner: &OwnerReference, resource: &ChatApplication) -> bool {
    owner.api_version == ChatApplication::api_version(&())
        && owner.kind == ChatApplication::kind(&())
        && owner.name == resource.name_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ten_lines;
    use serde_json::json;

    fn build(resource: &ChatApplication, existing: Option<Secret>, new: Credentials) -> Secret {
        let system = ten_lines();
        super::build(resource, &system, existing, new)
    }

    fn resource(rotation: Option<&str>) -> ChatApplication {
        let resource = json!({
            "apiVersion": "chatsystem.io/v1alpha1",
            "kind": "ChatApplication",
            "metadata": { "namespace": "chat", "name": "billing", "uid": "1" },
            "spec": { "chatSystemName": "acme" },
        });
        let mut resource: ChatApplication = serde_json::from_value(resource).unwrap();
        if let Some(rotation) = rotation {
            let annotations = resource.annotations_mut();
            annotations.insert(ROTATE_KEY.to_owned(), rotation.to_owned());
        }
        resource
    }

    fn new_credentials(key: &str) -> Credentials {
        Credentials {
            token: "01TOKEN".to_owned(),
            key: key.to_owned(),
        }
    }

    #[test]
    fn a_secret_has_the_common_labels_and_annotations_of_its_system() {
        let sample = include_str!("../../../examples/full.yaml");
        let system = crate::manifest::read(sample).unwrap().remove(0);
        let credentials = new_credentials("cs_a_secret");
        let secret = super::build(&resource(None), &system, None, credentials);
        assert_eq!(secret.labels()["app.kubernetes.io/part-of"], "shop");
        assert_eq!(secret.annotations()["example.com/owner"], "messaging");
    }

    #[test]
    fn only_a_new_value_of_the_annotation_replaces_the_key() {
        for (in_secret, requested, expected) in [
            (None, None, false),
            (None, Some("1"), true),
            (Some("1"), Some("1"), false),
            (Some("1"), Some("2"), true),
            (Some("1"), None, false),
        ] {
            let secret = build(&resource(in_secret), None, new_credentials("cs_a_secret"));
            let is_due = is_rotation_due(&resource(requested), &secret);
            assert_eq!(is_due, expected, "{in_secret:?} {requested:?}");
        }
    }

    #[test]
    fn a_secret_keeps_what_others_have_added() {
        let mut secret = build(&resource(None), None, new_credentials("cs_a_secret"));
        let labels = secret.labels_mut();
        labels.insert("team".to_owned(), "billing".to_owned());
        let region = ByteString(b"north".to_vec());
        let data = secret.data.as_mut().unwrap();
        data.insert("region".to_owned(), region.clone());
        let changed = build(
            &resource(Some("1")),
            Some(secret),
            new_credentials("cs_b_secret"),
        );
        assert_eq!(changed.labels()["team"], "billing");
        assert_eq!(changed.data.as_ref().unwrap()["region"], region);
        assert!(read(&changed) == Some(new_credentials("cs_b_secret")));
        assert_eq!(changed.owner_references()[0].uid, "1");
    }

    #[test]
    fn a_secret_belongs_only_to_the_namespace_and_name_for_which_it_was_written() {
        let application = "ChatApplication";
        for (annotation, controller, expected) in [
            (None, Some((application, "billing", "1")), true),
            // It was restored, without its owner reference or with the old one.
            (Some("chat/billing"), None, true),
            (
                Some("chat/billing"),
                Some((application, "billing", "0")),
                true,
            ),
            (None, None, false),
            (Some("other/billing"), None, false),
            (
                Some("other/billing"),
                Some((application, "billing", "0")),
                false,
            ),
            (Some("chat/shop"), None, false),
            (
                Some("chat/billing"),
                Some((application, "shop", "0")),
                false,
            ),
            (
                Some("chat/billing"),
                Some(("SealedSecret", "billing", "0")),
                false,
            ),
        ] {
            let annotations = annotation.map(|value| json!({ APPLICATION: value }));
            let owners = controller.map(|(kind, name, uid)| {
                json!([{ "apiVersion": "chatsystem.io/v1alpha1", "kind": kind, "name": name, "uid": uid, "controller": true }])
            });
            let metadata = json!({ "annotations": annotations, "ownerReferences": owners });
            let secret: Secret = serde_json::from_value(json!({ "metadata": metadata })).unwrap();
            let resource = resource(None);
            assert_eq!(belongs_to(&secret, &resource), expected, "{metadata}");
            if expected {
                let adopted = build(&resource, Some(secret), new_credentials("cs_a_secret"));
                let own = resource.controller_owner_ref(&()).unwrap();
                assert_eq!(adopted.owner_references(), [own]);
            }
        }
    }

    #[test]
    fn a_secret_without_a_usable_key_contains_no_credentials() {
        for key in ["", "cs_a_secret\n", "../x"] {
            let secret = build(&resource(None), None, new_credentials(key));
            assert!(read(&secret).is_none(), "{key:?}");
        }
        assert!(read(&Secret::default()).is_none());
    }

    #[test]
    fn every_key_but_the_current_one_makes_room_for_a_new_one() {
        let key = |id: &str, access: &str, expires: bool, revoked: bool| Key {
            id: id.to_owned(),
            access: access.to_owned(),
            expires_at: expires.then(|| "2030-01-01T00:00:00Z".to_owned()),
            revoked_at: revoked.then(|| "2020-01-01T00:00:00Z".to_owned()),
        };
        let own = |id: &str| key(id, "write", false, false);
        let revoked = key("r", "write", false, true);
        let foreign = [
            key("f", "read", false, false),
            key("g", "write", true, false),
        ];
        let current = new_credentials("cs_b_secret");
        for (keys, current, expected) in [
            (vec![revoked, own("a"), own("b")], Some(&current), Some("a")),
            // The operator was killed before it wrote the key `c` into the Secret.
            (vec![own("b"), own("c")], Some(&current), Some("c")),
            // The Secret was deleted.
            (vec![own("a"), own("b")], None, Some("a")),
            (
                vec![own("b"), foreign[0].clone()],
                Some(&current),
                Some("f"),
            ),
            (
                vec![own("b"), foreign[1].clone()],
                Some(&current),
                Some("g"),
            ),
        ] {
            let replaced = replaced_keys(&keys, current).into_iter();
            assert!(replaced.map(|key| key.id.as_str()).eq(expected), "{keys:?}");
        }
    }
}
