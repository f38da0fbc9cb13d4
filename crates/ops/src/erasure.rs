//! A user's data: listing it, and erasing it.
//!
//! A request only records the erasure. Once its time has passed, `run_pass` removes what is stored.
//! Messages and reactions go by ordinary commands, so counts, events and the index follow as usual.

use crate::Ops;
use futures::{StreamExt, TryStreamExt, stream};
use model::command::{Command, Envelope, Origin, VERSION};
use model::error::Result;
use model::{
    Emoji, Erasure, ErasureStatus, Message, MessageKey, Millis, Page, TenantId, User, clock,
};
use ports::retry::{retry, retry_conflicts};
use ports::{IndexWrite, Notification, WorkerPorts};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Memberships removed in one transaction.
const ROWS: u32 = 100;
/// Commands that wait for workers at a time, so that other messages get their turn.
const COMMANDS: u32 = 250;
/// If workers do not apply them within this time, the next pass sends them again.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Ops {
    pub async fn messages_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<Message, MessageKey>> {
        self.ports
            .store
            .messages_of(tenant, user, after, limit)
            .await
    }

    pub async fn reactions_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<(MessageKey, Emoji)>,
        limit: u32,
    ) -> Result<Page<(MessageKey, Emoji), (MessageKey, Emoji)>> {
        self.ports
            .store
            .reactions_of(tenant, user, after, limit)
            .await
    }

    /// From its return on, the tokens of the user are refused.
    pub async fn erase_user(&self, tenant: TenantId, user: User) -> Result<ErasureStatus> {
        let token = self.application(tenant).await?.token;
        let erased_at = clock::now().plus(Erasure::DELAY_MS);
        let erasure = Erasure {
            app: tenant.app(),
            token,
            user,
            erased_at,
        };
        self.change_application(token, async move |store| {
            retry_conflicts(|| store.begin_erasure(&erasure))
                .await
                .map(|()| true)
        })
        .await?;
        Ok(ErasureStatus {
            erased_at,
            done_at: None,
        })
    }

    pub async fn erasure(&self, tenant: TenantId, user: &User) -> Result<Option<ErasureStatus>> {
        self.ports.store.erasure(tenant, user).await
    }
}

/// Continues the erasures that are due, in turn, for about `budget`. Returns the removed rows.
pub async fn run_pass(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    let (started, mut rows) = (Instant::now(), 0);
    let mut stalled = Vec::new();
    loop {
        let mut due = retry(|| ports.store.due_erasures(now)).await?;
        due.retain(|erasure| !stalled.contains(erasure));
        if due.is_empty() {
            return Ok(rows);
        }
        for erasure in due {
            match step(ports, &erasure, now).await? {
                Some(removed) => rows += u64::from(removed),
                None => stalled.push(erasure),
            }
            if started.elapsed() >= budget {
                return Ok(rows);
            }
        }
    }
}

/// Removes some rows, or ends the erasure if none is left. `None` if workers are behind.
async fn step(ports: &WorkerPorts, erasure: &Erasure, now: Millis) -> Result<Option<u32>> {
    let store = &ports.store;
    // Read first: a removed reaction leaves a row, which `erase_rows` has to find.
    let accepted_at = clock::now().max(erasure.erased_at.plus(1));
    let left = |limit| retry(move || store.erasing_commands(erasure, limit, accepted_at));
    let commands = left(COMMANDS).await?;
    let rows = retry(|| store.erase_rows(erasure, ROWS, now)).await?;
    ports
        .notifier
        .notify(Notification::from_iter([erasure.app]));
    if commands.is_empty() {
        if rows == 0 {
            drop_dead_letters(ports, erasure).await?;
            retry(|| store.end_erasure(erasure, now)).await?;
            tracing::info!(app.id = erasure.app.get(), "a user was erased");
        }
        return Ok(Some(rows));
    }
    let publish = |command| async move {
        let envelope = Envelope {
            version: VERSION,
            command,
            origin: Origin::default(),
        };
        ports.publisher.slot().await?.publish(envelope).await
    };
    stream::iter(commands.clone())
        .map(publish)
        .buffer_unordered(commands.len())
        .try_collect::<()>()
        .await?;
    let deadline = Instant::now() + STORE_TIMEOUT;
    while left(1).await?.iter().any(|next| commands.contains(next)) {
        if Instant::now() > deadline {
            return Ok(None);
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(Some(
        rows + u32::try_from(commands.len()).expect("at most `COMMANDS`"),
    ))
}

/// Those of the user's messages and reactions, and all edits of messages that are deleted.
async fn drop_dead_letters(ports: &WorkerPorts, erasure: &Erasure) -> Result<()> {
    let mut ids = BTreeSet::new();
    for (id, command) in ports.subscriber.dead_commands().await? {
        let is_erased = match &command {
            _ if command.app() != Some(erasure.app) => false,
            Command::EditMessage(edit) => matches!(
                ports.store.index_writes(&[edit.key]).await?[..],
                [IndexWrite::Remove(_)]
            ),
            // It belongs to its other members, too. It is stored without the user.
            Command::CreateChat(_) => false,
            _ => {
                command.accepted_at() <= erasure.erased_at
                    && command.users().contains(&erasure.user)
            }
        };
        ids.extend(is_erased.then_some(id));
    }
    if ids.is_empty() {
        return Ok(());
    }
    ports.subscriber.drop_dead_commands(ids).await
}
