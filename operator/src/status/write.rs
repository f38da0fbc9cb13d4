//! Writes statuses and Events. A status is written in one request, which fails if the resource has
//! changed since it was read.

use super::events::SystemEvent;
use crate::build::MANAGER;
use crate::crd::{ChatSystem, ChatSystemStatus};
use kube::api::PostParams;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::{Api, Client, Resource, ResourceExt};

/// A status that was written, and the version of the resource it was based on.
#[derive(Clone, Debug, PartialEq)]
pub struct WrittenStatus {
    /// The resourceVersion of the resource before the write. While this is the newest version that
    /// the watch has delivered, `status` is newer than the status in that resource.
    pub based_on: String,
    pub status: ChatSystemStatus,
}

/// Writes statuses and Events.
pub struct StatusWriter {
    client: Client,
    reporter: Reporter,
}

impl StatusWriter {
    pub fn new(client: Client) -> Self {
        Self {
            client,
            // This adds the name of the host, which is that of the pod.
            reporter: format!("chatsystem.io/{MANAGER}").as_str().into(),
        }
    }

    /// Replaces the status. `None`: the resource was changed or deleted since it was read. The next
    /// reconcile computes the status again.
    pub async fn write_status(
        &self,
        resource: &ChatSystem,
        status: ChatSystemStatus,
    ) -> Result<Option<WrittenStatus>, kube::Error> {
        let namespace = resource.namespace().unwrap_or_default();
        let api: Api<ChatSystem> = Api::namespaced(self.client.clone(), &namespace);
        let mut updated = resource.clone();
        updated.metadata.managed_fields = None;
        updated.status = Some(status.clone());
        let result = api
            .replace_status(&resource.name_any(), &PostParams::default(), &updated)
            .await;
        match result {
            Ok(_) => Ok(Some(WrittenStatus {
                based_on: resource.resource_version().unwrap_or_default(),
                status,
            })),
            Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Publishes an Event. A failure is logged and not retried.
    pub async fn publish_event(
        &self,
        resource: &impl Resource<DynamicType = ()>,
        event: SystemEvent,
    ) {
        let kubernetes_event = Event {
            type_: if event.is_warning {
                EventType::Warning
            } else {
                EventType::Normal
            },
            reason: event.reason,
            // The API server refuses longer notes.
            note: Some(event.note.chars().take(1_000).collect()),
            action: "Reconcile".to_owned(),
            secondary: None,
        };
        let reference = resource.object_ref(&());
        // A Recorder merges Events with the same reason into a series for some minutes, and keeps
        // only the first note. The notes differ, so each Event gets a new Recorder.
        let recorder = Recorder::new(self.client.clone(), self.reporter.clone());
        if let Err(error) = recorder.publish(&kubernetes_event, &reference).await {
            tracing::warn!(name = resource.name_any(), %error, "cannot publish an Event");
        }
    }
}
