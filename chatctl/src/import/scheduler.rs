//! Decides which line of an import is sent next. The lines of a chat are sent in order and one at a
//! time, while many chats progress in parallel.
//!
//! Chats are created one after another, in the order in which the file first names them, so that
//! their new numbers have that order too. This module is pure: the caller sends the requests and
//! reports their results.

use super::item::Place;
use super::line::{Addition, ChatId, ChatOfLine, MessageOfLine, parse};
use super::renumber::Renumbering;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use wire::NewChat;

/// Reading pauses while the waiting lines take at least this many bytes together.
const MAX_WAITING_BYTES: u64 = 32 << 20;
/// Memory that a waiting line takes besides its text, in bytes.
const LINE_OVERHEAD: u64 = 256;
/// How many runs of numbers (see `Renumbering`) are remembered over all chats.
const MAX_RUNS: usize = 10_000_000;

/// Identifies the queue of one chat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct QueueId(usize);

pub(crate) struct Scheduler {
    queues: Vec<ChatQueue>,
    by_chat: HashMap<Arc<ChatId>, QueueId>,
    /// In the order of the file.
    chats_to_create: VecDeque<(QueueId, NewChat)>,
    /// Queues that have a line to send and no message in flight.
    ready: VecDeque<QueueId>,
    waiting_bytes: u64,
    runs: usize,
}

/// The lines of one chat.
struct ChatQueue {
    chat: Arc<ChatId>,
    state: ChatState,
    waiting: VecDeque<WaitingLine>,
    has_line_in_flight: bool,
    /// Whether the queue is in `ready`.
    is_ready: bool,
    numbers: Renumbering,
}

enum ChatState {
    NotCreated,
    /// With the number that the server gave to the chat.
    Created(u64),
    Refused(Arc<str>),
}

/// A line that is kept as text, because it could take many times the memory once parsed.
#[derive(Debug)]
struct WaitingLine {
    place: Place,
    bytes: u64,
    text: Vec<u8>,
}

/// What to do with the next line.
#[derive(Debug)]
pub(crate) enum Step {
    /// Send this message, then call `line_finished`.
    Send(OutgoingMessage),
    /// Send this, then call `line_finished` without numbers.
    Add(OutgoingAddition),
    /// The line cannot be sent. Do not call `line_finished`.
    Refuse {
        place: Place,
        bytes: u64,
        reason: String,
    },
    /// The line contains only its chat. Do not call `line_finished`.
    Skip { bytes: u64 },
}

#[derive(Debug)]
pub(crate) struct OutgoingMessage {
    pub(crate) queue: QueueId,
    pub(crate) place: Place,
    pub(crate) bytes: u64,
    pub(crate) chat: Arc<ChatId>,
    /// The number that the server gave to the chat.
    pub(crate) chat_number: u64,
    /// The message as it is in the file.
    pub(crate) message: MessageOfLine,
    /// The new number of the message that this one replies to. `None` if that was not imported
    /// before this line.
    pub(crate) reply_to: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct OutgoingAddition {
    pub(crate) queue: QueueId,
    pub(crate) place: Place,
    pub(crate) bytes: u64,
    pub(crate) chat_number: u64,
    /// With the numbers that the server gave to the messages.
    pub(crate) addition: Addition,
}

impl Scheduler {
    pub(crate) fn new() -> Self {
        Self {
            queues: Vec::new(),
            by_chat: HashMap::new(),
            chats_to_create: VecDeque::new(),
            ready: VecDeque::new(),
            waiting_bytes: 0,
            runs: 0,
        }
    }

    /// Whether another line may be read.
    pub(crate) fn has_room(&self) -> bool {
        self.waiting_bytes < MAX_WAITING_BYTES
    }

    /// Adds a line to the queue of its chat, or returns why the line is invalid. `bytes` is its
    /// length in the input.
    pub(crate) fn add(&mut self, place: Place, bytes: u64, text: Vec<u8>) -> Result<(), String> {
        let id = self.queue_of(parse(&text)?.chat);
        self.waiting_bytes += text.len() as u64 + LINE_OVERHEAD;
        self.queues[id.0]
            .waiting
            .push_back(WaitingLine { place, bytes, text });
        self.update_ready(id);
        Ok(())
    }

    /// The next chat to create. Call this again only after `chat_finished`.
    pub(crate) fn next_chat(&mut self) -> Option<(QueueId, Arc<ChatId>, NewChat)> {
        let (id, new) = self.chats_to_create.pop_front()?;
        Some((id, Arc::clone(&self.queues[id.0].chat), new))
    }

    /// Reports the result of creating a chat: its number, or why it was refused.
    pub(crate) fn chat_finished(&mut self, id: QueueId, result: Result<u64, String>) {
        self.queues[id.0].state = match result {
            Ok(number) => ChatState::Created(number),
            Err(reason) => ChatState::Refused(reason.into()),
        };
        self.update_ready(id);
    }

    pub(crate) fn next_step(&mut self) -> Option<Step> {
        let id = self.ready.pop_front()?;
        let queue = &mut self.queues[id.0];
        queue.is_ready = false;
        let line = queue.waiting.pop_front().expect("a ready queue has a line");
        self.waiting_bytes -= line.text.len() as u64 + LINE_OVERHEAD;
        if queue.waiting.is_empty() {
            // Free the buffer, because this may have been the last line of the chat.
            queue.waiting = VecDeque::new();
        }
        let step = queue.step(id, line);
        queue.has_line_in_flight = matches!(step, Step::Send(_) | Step::Add(_));
        self.update_ready(id);
        Some(step)
    }

    /// Reports the result of a message. `number` is its number in the file; `new_number` is the one
    /// given by the server, or `None` if the message was refused.
    pub(crate) fn line_finished(
        &mut self,
        id: QueueId,
        number: Option<u64>,
        new_number: Option<u64>,
    ) {
        let queue = &mut self.queues[id.0];
        queue.has_line_in_flight = false;
        if let (Some(number), Some(new_number)) = (number, new_number) {
            let needs_run = queue.numbers.needs_run(number, new_number);
            if !needs_run || self.runs < MAX_RUNS {
                queue.numbers.remember(number, new_number);
                self.runs += usize::from(needs_run);
            }
        }
        self.update_ready(id);
    }

    /// Finds the queue of a chat, or adds one and schedules the creation of the chat.
    fn queue_of(&mut self, chat: ChatOfLine) -> QueueId {
        if let Some(&id) = self.by_chat.get(&chat.id) {
            return id;
        }
        let id = QueueId(self.queues.len());
        let chat_id = Arc::new(chat.id);
        self.by_chat.insert(Arc::clone(&chat_id), id);
        let state = if *chat_id == ChatId::None {
            ChatState::Created(0)
        } else {
            self.chats_to_create.push_back((id, chat.new));
            ChatState::NotCreated
        };
        self.queues.push(ChatQueue {
            chat: chat_id,
            state,
            waiting: VecDeque::new(),
            has_line_in_flight: false,
            is_ready: false,
            numbers: Renumbering::default(),
        });
        id
    }

    /// Adds the queue to `ready` if it can send a line. Must be called after every change that may
    /// allow it to do so.
    fn update_ready(&mut self, id: QueueId) {
        let queue = &mut self.queues[id.0];
        let can_send = !matches!(queue.state, ChatState::NotCreated)
            && !queue.has_line_in_flight
            && !queue.waiting.is_empty();
        if can_send && !queue.is_ready {
            queue.is_ready = true;
            self.ready.push_back(id);
        }
    }
}

impl ChatQueue {
    fn renumbered(&self, mut addition: Addition) -> Result<Addition, String> {
        match &mut addition {
            Addition::Reaction(message, _) => {
                let missing = format!(
                    "reaction.message: {message} was not imported before this line; write the message first"
                );
                *message = self.numbers.new_number(*message).ok_or(missing)?;
            }
            Addition::Member(_, edit) => {
                edit.read_through = edit
                    .read_through
                    .map(|through| self.numbers.new_position(through))
            }
            Addition::Profile(..) => {}
        }
        Ok(addition)
    }

    fn step(&self, id: QueueId, line: WaitingLine) -> Step {
        let WaitingLine { place, bytes, text } = line;
        let refuse = |place, reason| Step::Refuse {
            place,
            bytes,
            reason,
        };
        let chat_number = match &self.state {
            ChatState::Created(number) => *number,
            ChatState::Refused(reason) => {
                return refuse(place, format!("its chat was refused: {reason}"));
            }
            ChatState::NotCreated => {
                unreachable!("a queue is ready only after its chat was created or refused")
            }
        };
        let parsed = parse(&text).expect("the line was parsed when it was added");
        if let Some(addition) = parsed.addition {
            return match self.renumbered(addition) {
                Ok(addition) => Step::Add(OutgoingAddition {
                    queue: id,
                    place,
                    bytes,
                    chat_number,
                    addition,
                }),
                Err(reason) => refuse(place, reason),
            };
        }
        let Some(message) = parsed.message else {
            return Step::Skip { bytes };
        };
        let new_number = |number| self.numbers.new_number(number);
        if let Some(number) = message
            .number
            .filter(|&number| new_number(number).is_some())
        {
            let reason = format!(
                "number: {number} is already used by an earlier line of this chat; leave it out, or make it unique"
            );
            return refuse(place, reason);
        }
        Step::Send(OutgoingMessage {
            queue: id,
            place,
            bytes,
            chat: Arc::clone(&self.chat),
            chat_number,
            reply_to: message.new.reply_to.and_then(new_number),
            message,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scheduler(lines: &[&str]) -> Scheduler {
        let mut scheduler = Scheduler::new();
        for (index, line) in lines.iter().enumerate() {
            scheduler
                .add(
                    Place::line(index as u64 + 1),
                    line.len() as u64,
                    line.as_bytes().to_vec(),
                )
                .unwrap();
        }
        scheduler
    }

    fn create_chats(scheduler: &mut Scheduler) {
        let mut number = 100;
        while let Some((id, _, _)) = scheduler.next_chat() {
            number += 1;
            scheduler.chat_finished(id, Ok(number));
        }
    }

    /// Line, chat number, `reply_to`.
    type ReceivedMessage = (u64, u64, Option<u64>);

    /// Sends all lines, one at a time, to a simulated server that refuses the content "bad".
    /// Returns the messages that the server received, and the lines that were refused without being
    /// sent.
    fn send_all(scheduler: &mut Scheduler) -> (Vec<ReceivedMessage>, Vec<(u64, String)>) {
        let (mut received, mut refused, mut next) = (vec![], vec![], 0);
        while let Some(step) = scheduler.next_step() {
            match step {
                Step::Send(outgoing) => {
                    let new_number = (outgoing.message.new.content != "bad").then(|| {
                        next += 1;
                        next
                    });
                    received.push((outgoing.place.line, outgoing.chat_number, outgoing.reply_to));
                    scheduler.line_finished(outgoing.queue, outgoing.message.number, new_number);
                }
                Step::Refuse { place, reason, .. } => refused.push((place.line, reason)),
                Step::Skip { .. } | Step::Add(_) => {}
            }
        }
        (received, refused)
    }

    /// The line of the next message to send.
    fn next_line(scheduler: &mut Scheduler) -> Option<u64> {
        match scheduler.next_step() {
            Some(Step::Send(outgoing)) => Some(outgoing.place.line),
            _ => None,
        }
    }

    #[test]
    fn lines_wait_for_their_chat_and_chats_are_created_in_order() {
        let mut scheduler = scheduler(&[
            r#"{"chat":{"name":"b"},"content":"1"}"#,
            r#"{"chat":{"name":"a"},"content":"2"}"#,
            r#"{"chat":{"name":"b"},"content":"3"}"#,
        ]);
        assert!(scheduler.next_step().is_none());
        let (first, chat, new) = scheduler.next_chat().unwrap();
        assert_eq!(
            (chat.as_ref(), new.name.as_deref()),
            (&ChatId::Name("b".into()), Some("b"))
        );
        scheduler.chat_finished(first, Ok(1));
        assert_eq!(next_line(&mut scheduler), Some(1));
        assert!(
            scheduler.next_step().is_none(),
            "one line of a chat at a time"
        );
        let (second, _, _) = scheduler.next_chat().unwrap();
        scheduler.chat_finished(second, Ok(2));
        assert_eq!(next_line(&mut scheduler), Some(2));
        scheduler.line_finished(first, None, Some(1));
        assert_eq!(next_line(&mut scheduler), Some(3));
        assert!(scheduler.next_chat().is_none());
    }

    #[test]
    fn a_reply_refers_to_the_new_number_of_its_target() {
        let mut scheduler = scheduler(&[
            r#"{"chat":{"number":1},"number":70,"content":"x"}"#,
            r#"{"chat":{"number":1},"number":71,"content":"x","reply_to":70}"#,
            r#"{"chat":{"number":2},"number":70,"content":"x"}"#,
            r#"{"chat":{"number":2},"number":71,"content":"x","reply_to":70}"#,
        ]);
        create_chats(&mut scheduler);
        let (mut received, refused) = send_all(&mut scheduler);
        received.sort_unstable();
        assert_eq!(refused, []);
        assert_eq!(
            received,
            [
                (1, 101, None),
                (2, 101, Some(1)),
                (3, 102, None),
                (4, 102, Some(2))
            ]
        );
    }

    #[test]
    fn a_reply_to_a_message_that_was_not_imported_has_no_new_number() {
        let mut scheduler = scheduler(&[
            r#"{"chat":{"number":1},"number":1,"content":"bad"}"#,
            r#"{"chat":{"number":1},"number":2,"content":"x","reply_to":1}"#,
            r#"{"chat":{"number":1},"number":3,"content":"x","reply_to":4}"#,
            r#"{"chat":{"number":1},"number":4,"content":"x"}"#,
        ]);
        create_chats(&mut scheduler);
        let (received, refused) = send_all(&mut scheduler);
        let expected = [1, 2, 3, 4].map(|line| (line, 101, None));
        assert_eq!(
            (received.as_slice(), refused.as_slice()),
            (&expected[..], &[][..])
        );
    }

    #[test]
    fn a_number_is_used_once_per_chat_unless_its_first_line_was_refused() {
        let mut scheduler = scheduler(&[
            r#"{"chat":{"number":1},"number":1,"content":"bad"}"#,
            r#"{"chat":{"number":1},"number":1,"content":"good"}"#,
            r#"{"chat":{"number":1},"number":1,"content":"again"}"#,
        ]);
        create_chats(&mut scheduler);
        let (received, refused) = send_all(&mut scheduler);
        assert_eq!(received.len(), 2);
        assert_eq!(refused.len(), 1);
        assert_eq!(refused[0].0, 3);
    }

    #[test]
    fn every_line_of_a_refused_chat_is_refused_with_the_reason() {
        let mut scheduler = scheduler(&[
            r#"{"chat":{"name":" "},"content":"x"}"#,
            r#"{"chat":{"name":" "}}"#,
            r#"{"chat":{"name":"b"},"content":"x"}"#,
        ]);
        let (id, _, _) = scheduler.next_chat().unwrap();
        scheduler.chat_finished(id, Err("name: is blank".into()));
        create_chats(&mut scheduler);
        let (received, refused) = send_all(&mut scheduler);
        assert_eq!(received.len(), 1);
        let reason = "its chat was refused: name: is blank".to_owned();
        assert_eq!(refused, [(1, reason.clone()), (2, reason)]);
    }

    #[test]
    fn reading_pauses_while_too_many_bytes_are_waiting() {
        let mut scheduler = Scheduler::new();
        let line = br#"{"chat":{"number":1},"content":"x"}"#;
        let mut count = 0;
        while scheduler.has_room() {
            count += 1;
            scheduler.add(Place::line(count), 0, line.to_vec()).unwrap();
        }
        assert_eq!(
            count,
            MAX_WAITING_BYTES.div_ceil(line.len() as u64 + LINE_OVERHEAD)
        );
        create_chats(&mut scheduler);
        send_all(&mut scheduler);
        assert!(scheduler.has_room());
        assert_eq!(scheduler.waiting_bytes, 0);
    }
}
