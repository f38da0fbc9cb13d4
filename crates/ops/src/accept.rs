//! Accepts commands: takes a number, publishes the command, and returns only when it cannot be lost
//! any more.
//!
//! Each command is accepted in a task of its own, so that a client that disconnects cannot
//! interrupt it halfway.

use crate::requests::{Modification, NewObject, ObjectChange, Target};
use crate::take_number::{EarlierRequest, NumberRequest};
use crate::{NewChat, Ops};
use admission::Work;
use model::command::{Command, Envelope, Origin, VERSION};
use model::error::{Error, Result};
use model::{Accepted, Millis, Number, Rev, Scope, State, clock};
use ports::Slot;
use ports::retry::retry_conflicts;
use std::sync::{Arc, OnceLock};

impl Ops {
    /// Takes a number for a new chat or message, publishes its create and waits for the confirm.
    pub(crate) async fn accept_create(
        &self,
        request: NumberRequest,
        new: NewObject,
        origin: Origin,
    ) -> Result<Accepted> {
        let attempt = Attempt::new(self, request, origin);
        attempt.spawn(|attempt| attempt.create(new)).await
    }

    /// Publishes the create of a chat with a `key`, under the number `bound` or else a new one.
    /// `replayed`: another request has just bound the key, so nothing was published.
    pub(crate) async fn accept_keyed_chat(
        &self,
        request: NumberRequest,
        new: NewChat,
        bound: Option<Number>,
        origin: Origin,
    ) -> Result<Accepted> {
        let attempt = Attempt::new(self, request, origin);
        attempt
            .spawn(|attempt| attempt.keyed_chat(new, bound))
            .await
    }

    /// Takes a revision for an edit or delete, publishes its command and waits for the confirm.
    pub(crate) async fn accept_change(
        &self,
        request: NumberRequest,
        change: ObjectChange,
        origin: Origin,
    ) -> Result<Accepted> {
        let attempt = Attempt::new(self, request, origin);
        attempt.spawn(|attempt| attempt.change(change)).await
    }
}

/// One request on its way to the queue.
struct Attempt {
    ops: Ops,
    request: NumberRequest,
    origin: Origin,
    accepted_at: Millis,
    /// Set only once: to the result of the command that is being published, or to `None` if its
    /// caller has stopped waiting before. In the second case, nothing is published.
    publishing: Arc<OnceLock<Option<Accepted>>>,
}

/// What a request needs before it can publish.
struct Reservation {
    slot: Box<dyn Slot>,
    /// The number that `Numbers` knows the request by.
    taken: Number,
    earlier: EarlierRequest,
}

impl Attempt {
    fn new(ops: &Ops, request: NumberRequest, origin: Origin) -> Self {
        Self {
            ops: ops.clone(),
            request,
            origin,
            accepted_at: clock::now(),
            publishing: Arc::default(),
        }
    }

    /// Runs `steps` in a task of its own, and waits for it until the deadline of the request.
    async fn spawn<F>(self, steps: impl FnOnce(Self) -> F) -> Result<Accepted>
    where
        F: Future<Output = Result<Accepted>> + Send + 'static,
    {
        let (deadline, publishing) = (self.origin.deadline, self.publishing.clone());
        let task = tokio::spawn(Work::current().run(steps(self)));
        let Some(deadline) = deadline else {
            return task.await.map_err(Error::internal)?;
        };
        match tokio::time::timeout_at(deadline, task).await {
            Ok(accepted) => accepted.map_err(Error::internal)?,
            Err(_) => Err(publishing
                .get_or_init(|| None)
                .map_or_else(too_late, outcome_unknown)),
        }
    }

    async fn create(mut self, new: NewObject) -> Result<Accepted> {
        let NumberRequest {
            uid,
            fingerprint,
            scope,
            ..
        } = self.request;
        let Reservation {
            slot,
            taken,
            earlier,
        } = self.reserve().await?;
        let accepted = Accepted {
            number: self.ops.bind_if_chat(&self.request, taken).await?,
            uid,
            rev: Rev::CREATED,
            replayed: earlier == EarlierRequest::Confirmed,
        };
        if accepted.replayed {
            return Ok(accepted);
        }
        let late = earlier == EarlierRequest::Unconfirmed;
        let command = new.into_command(accepted, fingerprint, late, self.accepted_at);
        self.publish(slot, taken, accepted, command).await?;
        if let Scope::Chats(app) = scope {
            // Before the response, because the client may send a message to the chat at once.
            let chat = app.chat(accepted.number);
            self.ops.ports.numbers.mark(chat, State::Live).await;
        }
        self.settle(taken);
        Ok(accepted)
    }

    async fn keyed_chat(mut self, new: NewChat, bound: Option<Number>) -> Result<Accepted> {
        let (ops, request) = (self.ops.clone(), self.request);
        let key = new
            .external_key
            .as_ref()
            .expect("only chats with a key come here");
        // The key takes the place of a claim.
        self.request.fingerprint = None;
        let (slot, taken, number) = match bound {
            Some(bound) => (ops.ports.publisher.slot().await?, bound, bound),
            None => {
                let Reservation { slot, taken, .. } = self.reserve().await?;
                let store = &ops.ports.store;
                let bind = || store.bind_external_key(request.tenant, key, taken);
                (slot, taken, retry_conflicts(bind).await?)
            }
        };
        let accepted = Accepted {
            number,
            uid: ops.uid_of_keyed_chat(request.tenant, number, key).await?,
            rev: Rev::CREATED,
            replayed: number != taken,
        };
        if accepted.replayed {
            return Ok(accepted);
        }
        ops.bind_if_chat(&request, number).await?;
        let chat = request.tenant.app().chat(number);
        let command =
            NewObject::Chat(chat.app, new).into_command(accepted, None, false, self.accepted_at);
        self.publish(slot, taken, accepted, command).await?;
        ops.ports.numbers.mark(chat, State::Live).await;
        Ok(accepted)
    }

    async fn change(mut self, change: ObjectChange) -> Result<Accepted> {
        let Target { chat, number, uid } = change.target;
        let Reservation {
            slot,
            taken,
            earlier,
        } = self.reserve().await?;
        let accepted = Accepted {
            number,
            uid,
            rev: taken.into(),
            replayed: earlier == EarlierRequest::Confirmed,
        };
        if accepted.replayed {
            return Ok(accepted);
        }
        let deletes_chat = change.modification == Modification::DeleteChat;
        if deletes_chat {
            self.ops.ports.numbers.begin_deletion(chat).await?;
        }
        let is_conditional = change.if_match.is_some();
        let command = change.into_command(accepted.rev, self.accepted_at);
        self.publish(slot, taken, accepted, command).await?;
        // Before the response, so that the client cannot send a message to a deleted chat. A delete
        // with a condition may be refused: `delete_chat` marks the chat once it is deleted.
        if deletes_chat && !is_conditional {
            self.ops.ports.numbers.mark(chat, State::Deleted).await;
        }
        self.settle(taken);
        Ok(accepted)
    }

    async fn reserve(&self) -> Result<Reservation> {
        self.ops.enforce_quota(&self.request).await?;
        // The slot first: when there is none, no number is wasted.
        let slot = self.ops.ports.publisher.slot().await?;
        let (taken, earlier) = self.ops.take_number(&self.request).await?;
        Ok(Reservation {
            slot,
            taken,
            earlier,
        })
    }

    /// Waits for the confirm. If the command is certainly not queued, a retry may follow at once.
    async fn publish(
        &mut self,
        slot: Box<dyn Slot>,
        taken: Number,
        accepted: Accepted,
        command: Command,
    ) -> Result<()> {
        let origin = std::mem::take(&mut self.origin);
        let published = match self.publishing.set(Some(accepted)) {
            Ok(()) => {
                slot.publish(Envelope {
                    version: VERSION,
                    command,
                    origin,
                })
                .await
            }
            Err(_) => Err(too_late()),
        };
        match published {
            Err(Error::OutcomeUnknown { .. }) => Err(outcome_unknown(accepted)),
            Err(error) if self.request.fingerprint.is_some() => {
                let NumberRequest { scope, uid, .. } = self.request;
                self.ops.ports.numbers.release(scope, uid, taken).await;
                Err(error)
            }
            published => published,
        }
    }

    /// Records that a request with an idempotency key was confirmed, without delaying the response.
    /// If the process dies before it is recorded, a repetition publishes the same command again, as
    /// after an unknown outcome, and gets the same number.
    fn settle(&self, taken: Number) {
        if self.request.fingerprint.is_some() {
            let NumberRequest { scope, uid, .. } = self.request;
            self.ops.ports.numbers.settle(scope, uid, taken);
        }
    }
}

fn too_late() -> Error {
    Error::Busy("the request could not be published in time".into())
}

pub(crate) fn outcome_unknown(accepted: Accepted) -> Error {
    Error::OutcomeUnknown {
        number: Some(accepted.number),
        uid: Some(accepted.uid),
    }
}
