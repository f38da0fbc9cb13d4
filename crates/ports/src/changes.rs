//! Reading the logs of changes, and learning that there are new ones.

use async_trait::async_trait;
use model::error::Result;
use model::{
    AppId, Change, ChangedObject, Emoji, EventId, LoggedChange, MessageKey, Profiles, Signal,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};

/// The log of each application: every change of a chat, a message or a member, in the order of the
/// commits. `Writer` and `Members` write a change to it in the transaction that makes the change.
/// The position of each change is one higher than that of the previous one.
#[async_trait]
pub trait ChangeLog: Send + Sync {
    /// The id of the last change; `EventId::START` if nothing has changed yet.
    async fn last_change(&self, app: AppId) -> Result<EventId>;
    /// The same for each of these applications, except for deleted ones. An unknown application
    /// may come back, so it has `EventId::START`.
    async fn last_changes(&self, apps: &[AppId]) -> Result<HashMap<AppId, EventId>>;
    /// The next `limit` changes after `id`; fewer only if there are no more. `None`: the change
    /// `id` is not in the log. It is too old, or it was lost in a restore or a failover of the
    /// database.
    async fn changes_after(
        &self,
        app: AppId,
        id: EventId,
        limit: usize,
    ) -> Result<Option<Vec<LoggedChange>>>;
    /// What the events of these changes show, as it is now.
    async fn changed_objects(&self, app: AppId, changes: &[Change]) -> Result<ChangedObjects>;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedObjects {
    /// The chats and messages, each once and in no particular order.
    pub objects: Vec<ChangedObject>,
    /// Those of the authors and members.
    pub profiles: Profiles,
    /// By message and emoji, for the reactions. Those of 0 are missing.
    pub reaction_counts: HashMap<(MessageKey, Emoji), u64>,
}

/// Notifies the processes that serve readers. A notification can be lost, so readers also look for
/// changes without one.
#[async_trait]
pub trait ChangeNotifier: Send + Sync {
    /// Does not wait.
    fn notify(&self, notification: Notification);
    /// Waits for notifications, and returns all of them as one. Only one task of each process may
    /// call this.
    async fn notified(&self) -> Notification;
}

/// What has happened since the last notification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// The applications whose logs have new entries.
    pub apps: BTreeSet<AppId>,
    pub signals: Vec<Signal>,
}

impl FromIterator<AppId> for Notification {
    fn from_iter<I: IntoIterator<Item = AppId>>(apps: I) -> Self {
        Self {
            apps: apps.into_iter().collect(),
            signals: Vec::new(),
        }
    }
}

impl From<Signal> for Notification {
    fn from(signal: Signal) -> Self {
        Self {
            apps: BTreeSet::new(),
            signals: vec![signal],
        }
    }
}
