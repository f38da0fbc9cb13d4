//! Takes numbers from blocks that are reserved in SQL and handed out by scripts inside Redis
//! (tests/models/fenced_numbers.rs). Only SQL decides which numbers are free. Each record in Redis
//! contains the `fencing_token` with which it was written (`Script::fenced`), and a record with
//! another one is not trusted.

mod answer;

use super::script::{Call, Script};
use super::tags::{Tag, TagBatcher};
use super::{PART, RedisServer};
use crate::batcher::group;
use crate::reserver::Reserver;
use answer::{Answer, Lease};
use async_trait::async_trait;
use backon::Retryable;
use model::error::{Error, Result};
use model::{ChatKey, Number, Scope, State, Uid, clock};
use ports::retry::PAUSES;
use ports::turns::Turns;
use ports::{BlockRequest, IdempotencyClaim, NumberGrant, Numbers, Sequences};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use telemetry::metrics;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::task::TaskTracker;

/// How long `take` may wait for a block.
const TAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The first and the longest pause before asking again while another caller reserves a block.
const RETRY_PAUSE: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(10));
/// How long `close` waits for reservations and settlements in progress.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long Redis may take to record how publishes ended, retries included. `close` waits long
/// enough for the calls in progress and the next ones.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a caller has the exclusive right to reserve the next block, in milliseconds.
const LEASE_MS: u32 = 1_000;
/// How long claims are kept, in milliseconds. After that, retries are recognized by the stored
/// rows.
const KEEP_CLAIMS_MS: u32 = 24 * 60 * 60 * 1_000;
/// How long deleted chats are remembered, in milliseconds. After that, the store is asked.
const KEEP_DELETED_MS: u32 = 7 * 24 * 60 * 60 * 1_000;
/// Redis does nothing else during a script. This many take about a millisecond.
const SCOPES_PER_CALL: usize = 500;

static ALLOCATE: LazyLock<Script> =
    LazyLock::new(|| Script::fenced(include_str!("numbers/allocate.lua")));
static INSTALL: LazyLock<Script> =
    LazyLock::new(|| Script::fenced(include_str!("numbers/install.lua")));
static LAST: LazyLock<Script> = LazyLock::new(|| Script::fenced(include_str!("numbers/last.lua")));
static SETTLE: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("numbers/settle.lua")));
static IS_CLAIMED: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("numbers/is_claimed.lua")));
static MARK: LazyLock<Script> = LazyLock::new(|| Script::fenced(include_str!("numbers/mark.lua")));

/// Numbers shared by any number of processes. The age of claims and reservations is measured only
/// by Redis's clock; `IdempotencyClaim::now` is ignored.
pub struct RedisNumbers {
    shared: Arc<Shared>,
    allocations: TagBatcher<(Scope, Option<IdempotencyClaim>), Result<Answer>>,
    /// Records how the publishes of claims ended.
    settlements: TagBatcher<ClaimOutcome, ()>,
    /// Reservations and settlements in progress.
    tasks: TaskTracker,
    turns: Turns<Scope>,
}

struct ClaimOutcome {
    scope: Scope,
    uid: Uid,
    /// As `settle.lua` names it.
    state: &'static str,
    number: Number,
}

struct Shared {
    server: RedisServer,
    sequences: Arc<dyn Sequences>,
    reserver: Reserver,
    block: u32,
    publish_deadline_ms: u64,
}

impl RedisNumbers {
    /// How many claims of one application are kept.
    pub const MAX_CLAIMS: u32 = 50_000;

    /// `block`: how many numbers are reserved at a time, the same in all processes.
    /// `publish_deadline`: the time after which the publish of a claimed number has certainly
    /// ended.
    pub fn new(
        server: RedisServer,
        sequences: Arc<dyn Sequences>,
        block: u32,
        publish_deadline: Duration,
    ) -> Self {
        let deadline = publish_deadline.as_millis();
        let shared = Arc::new(Shared {
            server: server.clone(),
            reserver: Reserver::new(sequences.clone()),
            sequences,
            block,
            publish_deadline_ms: u64::try_from(deadline).unwrap_or(u64::MAX),
        });
        let (allocating, settling) = (shared.clone(), shared.clone());
        Self {
            shared,
            allocations: TagBatcher::new(server.clone(), move |requests| {
                let shared = allocating.clone();
                async move { shared.allocate(requests).await }
            }),
            settlements: TagBatcher::new(server, move |settlements| {
                let shared = settling.clone();
                async move { shared.settle(settlements).await }
            }),
            tasks: TaskTracker::new(),
            turns: Turns::default(),
        }
    }

    async fn allocate(&self, scope: Scope, claim: Option<IdempotencyClaim>) -> Result<Answer> {
        let answer = self
            .allocations
            .submit(Tag::of_scope(scope), (scope, claim))
            .await;
        answer.unwrap_or_else(|| {
            Err(Error::internal(
                "the call that takes numbers ended without a result",
            ))
        })
    }

    /// Settles a claim in a task, which callers need not wait for.
    fn settle_claim(
        &self,
        scope: Scope,
        uid: Uid,
        number: Number,
        state: &'static str,
    ) -> JoinHandle<()> {
        let settlement = ClaimOutcome {
            scope,
            uid,
            state,
            number,
        };
        let settlements = self.settlements.clone();
        self.tasks.spawn(async move {
            // Without a result, the task that settles has logged the reason.
            let _ = settlements.submit(Tag::of_scope(scope), settlement).await;
        })
    }

    /// Reserves a block in a separate task. Otherwise a caller that gives up would leave a lease
    /// behind that others wait for.
    async fn refill(&self, scope: Scope, lease: Lease) -> Result<()> {
        let shared = self.shared.clone();
        let task = self
            .tasks
            .spawn(async move { shared.refill(scope, lease).await });
        task.await.map_err(Error::internal)?
    }

    fn refill_early(&self, scope: Scope, lease: Lease) {
        let shared = self.shared.clone();
        self.tasks.spawn(async move {
            if let Err(error) = shared.refill(scope, lease).await {
                tracing::warn!(scope = scope.key(), %error, "the next numbers could not be reserved early");
            }
        });
    }
}

impl Shared {
    /// Takes numbers for all requests in one call. Returns an answer for each, in their order.
    async fn allocate(
        &self,
        requests: Vec<(Scope, Option<IdempotencyClaim>)>,
    ) -> Vec<Result<Answer>> {
        // Requests without a claim for the same scope share an entry in the call, because their
        // numbers are consecutive.
        let entry = |(index, (scope, claim)): (usize, &(Scope, Option<IdempotencyClaim>))| {
            (*scope, claim.is_some().then_some(index))
        };
        let (entries, entry_of) = group(requests.iter().enumerate().map(entry).collect());
        let mut call = ALLOCATE
            .call()
            .arg(format!("{:016x}", clock::random_u64()))
            .arg(self.block)
            .arg(LEASE_MS)
            .arg(self.publish_deadline_ms)
            .arg(KEEP_CLAIMS_MS)
            .arg(RedisNumbers::MAX_CLAIMS);
        for ((scope, claimed), count) in &entries {
            let claim = claimed.and_then(|index| requests[index].1);
            call = call
                .key(&self.server.sequence_key(*scope))
                .arg(kind(*scope))
                .arg(*count);
            call = match claim {
                None => call.arg("").arg(""),
                Some(claim) => {
                    let fingerprint = u128::from_be_bytes(*claim.fingerprint.as_bytes());
                    call.key(&self.server.claims_key(*scope))
                        .arg(claim.uid.to_string())
                        .arg(format!("{fingerprint:032x}"))
                }
            };
        }
        // `run` may send the script twice. Then a claim gets the number of the first run again;
        // other numbers are wasted.
        let answers: Vec<String> = match call.run(&self.server).await {
            Ok(answers) => answers,
            Err(error) => {
                let errors = requests
                    .iter()
                    .map(|_| Err(error.copy_for_another_caller()));
                return errors.collect();
            }
        };
        let parsed = answers.iter().zip(&entries);
        let mut answers: Vec<_> = parsed
            .map(|(answer, (_, count))| {
                let answers = Answer::parse(answer).map(|answer| answer.among(*count));
                answers.map(Vec::into_iter)
            })
            .collect();
        let answer = |entry: usize| match answers.get_mut(entry) {
            // If the block had fewer numbers than were requested, the rest of the requests ask
            // again.
            Some(Some(answers)) => Ok(answers.next().unwrap_or(Answer::Wait)),
            Some(None) | None => Err(Error::internal("redis did not return a number")),
        };
        entry_of.into_iter().map(answer).collect()
    }

    /// Retries, because until this is recorded, a repetition of the request is refused as in
    /// flight.
    async fn settle(&self, settlements: Vec<ClaimOutcome>) -> Vec<()> {
        let call = settlements.iter().fold(SETTLE.call(), |call, claim| {
            let call = call.key(&self.server.claims_key(claim.scope));
            call.arg(claim.uid.to_string())
                .arg(claim.state)
                .arg(claim.number.get())
        });
        let attempt = || call.run::<()>(&self.server);
        let recorded = timeout(SETTLE_TIMEOUT, attempt.retry(PAUSES)).await;
        let recorded = recorded.unwrap_or_else(|late| Err(Error::unavailable(PART, late)));
        log_failure("how publishes with an idempotency key ended", recorded);
        vec![(); settlements.len()]
    }

    async fn refill(&self, scope: Scope, lease: Lease) -> Result<()> {
        let want = BlockRequest {
            scope,
            size: self.block,
            expected_lo: lease.is_trusted.then_some(lease.hi),
            at_least: lease.hi,
        };
        let block = self.reserver.reserve(want).await?;
        metrics::number_block_reserved(scope);
        let install = INSTALL
            .call()
            .key(&self.server.sequence_key(scope))
            .arg(kind(scope))
            .arg(block.lo)
            .arg(block.hi)
            .arg(lease.fencing_token);
        // If the block is not installed, it becomes a gap that the next reservation marks.
        install.run_once::<bool>(&self.server).await.map(drop)
    }
}

#[async_trait]
impl Numbers for RedisNumbers {
    async fn take(&self, scope: Scope, claim: Option<IdempotencyClaim>) -> Result<NumberGrant> {
        let deadline = Instant::now() + TAKE_TIMEOUT;
        let late = |_| {
            let scope = scope.key();
            Error::Busy(format!("no numbers could be reserved in time for {scope}"))
        };
        let (mut pause, longest_pause) = RETRY_PAUSE;
        let mut turn = None;
        loop {
            match self.allocate(scope, claim).await? {
                Answer::Given {
                    first: number,
                    early,
                    ..
                } => {
                    metrics::number_assigned(scope);
                    if let Some(lease) = early {
                        self.refill_early(scope, lease);
                    }
                    return Ok(NumberGrant::Given(number));
                }
                Answer::Other(taken) => return Ok(taken),
                Answer::Need(lease) => {
                    timeout_at(deadline, self.refill(scope, lease))
                        .await
                        .map_err(late)??;
                }
                // In each process, one caller per scope asks again. The others wait in line behind
                // it.
                Answer::Wait if turn.is_none() => {
                    turn = Some(
                        timeout_at(deadline, self.turns.wait(scope))
                            .await
                            .map_err(late)?,
                    );
                }
                Answer::Wait => {
                    timeout_at(deadline, sleep(pause)).await.map_err(late)?;
                    pause = longest_pause.min(pause * 2);
                }
            }
        }
    }

    fn settle(&self, scope: Scope, uid: Uid, number: Number) {
        self.settle_claim(scope, uid, number, "A");
    }

    async fn release(&self, scope: Scope, uid: Uid, number: Number) {
        let _ = self.settle_claim(scope, uid, number, "P").await;
    }

    async fn is_claimed(&self, scope: Scope, uid: Uid) -> Result<bool> {
        let server = &self.shared.server;
        let call = IS_CLAIMED.call().key(&server.claims_key(scope));
        call.arg(uid.to_string()).run(server).await
    }

    async fn mark(&self, chat: ChatKey, state: State) {
        let scope = Scope::Messages(chat);
        let state = match state {
            State::Live => "1",
            State::Deleted => "d",
        };
        let sequence = self.shared.server.sequence_key(scope);
        let call = MARK.call().key(&sequence).arg(state).arg(KEEP_DELETED_MS);
        let recorded = call.run(&self.shared.server).await;
        log_failure("whether a chat exists", recorded);
    }

    async fn begin_deletion(&self, chat: ChatKey) -> Result<()> {
        let sequence = self.shared.server.sequence_key(Scope::Messages(chat));
        let call = MARK.call().key(&sequence).arg("?").arg(KEEP_DELETED_MS);
        call.run(&self.shared.server).await
    }

    async fn last_assigned(&self, scope: Scope) -> Result<u64> {
        let server = &self.shared.server;
        let last: Option<Vec<Option<u64>>> =
            last_call(server, &[scope], false).try_run(server).await;
        match last.as_deref() {
            Some([Some(last)]) => Ok(*last),
            // Redis has no block or is unavailable. No number beyond the last reserved block was
            // given.
            _ => self.shared.sequences.high(scope).await,
        }
    }

    /// Fails while Redis is unavailable, because it may go on with its blocks afterwards.
    async fn last_assigned_in(&self, scopes: &[Scope]) -> Result<Vec<Option<u64>>> {
        let server = &self.shared.server;
        let is_unsharded = server.primaries.is_unsharded();
        let mut by_tag: HashMap<Option<Tag>, Vec<Scope>> = HashMap::new();
        for scope in scopes {
            let tag = (!is_unsharded).then(|| Tag::of_scope(*scope));
            by_tag.entry(tag).or_default().push(*scope);
        }
        let mut last: HashMap<Scope, Option<u64>> = HashMap::new();
        let calls: Vec<&[Scope]> = by_tag
            .values()
            .flat_map(|all| all.chunks(SCOPES_PER_CALL))
            .collect();
        for scopes in calls {
            let found: Vec<Option<u64>> = last_call(server, scopes, true).run(server).await?;
            last.extend(scopes.iter().copied().zip(found));
        }
        Ok(scopes
            .iter()
            .map(|scope| last.get(scope).copied().flatten())
            .collect())
    }

    /// Waits for reservations and settlements in progress, for five seconds at most; a block that
    /// is not installed becomes a gap. Unused numbers are not given back, because other processes
    /// take numbers from the same block.
    async fn close(&self) -> Result<()> {
        self.tasks.close();
        if timeout(CLOSE_TIMEOUT, self.tasks.wait()).await.is_err() {
            tracing::warn!(
                "stopping before redis has answered; numbers that are being reserved become a gap"
            );
        }
        Ok(())
    }
}

/// All scopes must be on the same node.
fn last_call(server: &RedisServer, scopes: &[Scope], is_for_gaps: bool) -> Call<'static> {
    scopes
        .iter()
        .fold(LAST.call().arg(u8::from(is_for_gaps)), |call, scope| {
            call.key(&server.sequence_key(*scope)).arg(kind(*scope))
        })
}

fn log_failure(what: &str, recorded: Result<()>) {
    if let Err(error) = recorded {
        tracing::warn!(%error, "redis could not record {what}");
    }
}

/// The prefix of the fields of a scope, because the messages and revs of a chat share a key.
fn kind(scope: Scope) -> &'static str {
    match scope {
        Scope::Chats(_) => "c",
        Scope::Messages(_) => "m",
        Scope::Revs(_) => "r",
    }
}
