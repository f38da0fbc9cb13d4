//! `message.unread`: tells a webhook who has not read a message after its delay.
//!
//! An app in the background keeps its connection, so only the read position says who is absent.
//! The log is read in steps. A step begins with a new message and lasts as long as the delay. It is
//! sent when its newest message is as old as the delay, with one event for each chat. So a burst
//! causes one event, between one and two delays after its first message.

use super::next::Next;
use crate::live::{EVENT_OVERHEAD_BYTES, EventPage, PageSize};
use model::error::Result;
use model::{
    AppId, Change, ChangeKind, ChangedObject, EventId, EventName, InboxEntry, LoggedChange,
    MessageHead, Millis, Number, Subject, UnreadInChat, User, WebhookState, clock,
};
use ports::Store;
use std::collections::{BTreeMap, BTreeSet};
use wire::{Json, MessageWithUsers, UnreadMember, UnreadMessage, WebhookPayloadKind};

/// A step ends early after this many changes.
const MAX_CHANGES: usize = 10_000;
/// Larger chats cause no event.
const MAX_MEMBERS: u32 = 1_000;

#[derive(Debug, PartialEq, Eq)]
struct Step {
    /// Its last change.
    last: EventId,
    due_at: Millis,
    /// In the order of their ids.
    chats: Vec<NewMessages>,
}

/// The messages of one chat in a step.
#[derive(Debug, PartialEq, Eq)]
struct NewMessages {
    /// That of the last one in the log.
    id: EventId,
    chat: Number,
    numbers: BTreeSet<Number>,
}

/// `None`: the change at which the step begins is not in the log.
pub(super) async fn next(
    store: &dyn Store,
    app: AppId,
    state: &WebhookState,
    after_seconds: u32,
    size: PageSize,
) -> Result<Option<Next>> {
    let Some(changes) = store.changes_after(app, state.last, MAX_CHANGES).await? else {
        return Ok(None);
    };
    let step = first_step(state.last, &changes, i64::from(after_seconds) * 1_000);
    if clock::now() < step.due_at {
        return Ok(Some(Next::Wait(step.due_at)));
    }
    let sent = step
        .chats
        .partition_point(|chat| chat.id.position <= state.sent_through);
    let open = &step.chats[sent..];
    let (mut events, mut bytes, mut examined) = (Vec::new(), 0, 0);
    for chat in open.iter().take(size.events) {
        if let Some(event) = event_of(store, app, chat).await? {
            bytes += EVENT_OVERHEAD_BYTES + event.data.as_str().len();
            if bytes > size.bytes && !events.is_empty() {
                break;
            }
            events.push(event);
        }
        examined += 1;
    }
    let (last, progress) = match &open[..examined] {
        [.., chat] if examined < open.len() => (chat.id, (state.last, chat.id.position)),
        _ => (step.last, (step.last, 0)),
    };
    let is_full = changes.len() == MAX_CHANGES || changes.last().is_some_and(|it| it.id != last);
    let page = EventPage {
        events,
        last,
        is_full,
    };
    Ok(Some(Next::Send {
        kind: WebhookPayloadKind::Events,
        page,
        progress,
    }))
}

/// The step with which these changes begin, which follow the change `after`.
fn first_step(after: EventId, changes: &[LoggedChange], delay_ms: i64) -> Step {
    let mut step = Step {
        last: after,
        due_at: Millis::new(0),
        chats: Vec::new(),
    };
    let (mut chats, mut end) = (BTreeMap::new(), None);
    for LoggedChange {
        id,
        change,
        noted_at,
    } in changes
    {
        if end.is_some_and(|end| *noted_at > end) {
            break;
        }
        step.last = *id;
        if let (ChangeKind::Created, Subject::Message(number)) = (change.kind, &change.subject) {
            end.get_or_insert(noted_at.plus(delay_ms));
            step.due_at = step.due_at.max(noted_at.plus(delay_ms));
            let new = chats.entry(change.chat).or_insert(NewMessages {
                id: *id,
                chat: change.chat,
                numbers: BTreeSet::new(),
            });
            new.id = *id;
            new.numbers.insert(*number);
        }
    }
    step.chats = chats.into_values().collect();
    step.chats.sort_by_key(|chat| chat.id.position);
    step
}

async fn event_of(store: &dyn Store, app: AppId, new: &NewMessages) -> Result<Option<wire::Event>> {
    let through = *new
        .numbers
        .last()
        .expect("a chat is in a step because of a message");
    let unread = store
        .unread_in_chat(app.chat(new.chat), through, MAX_MEMBERS)
        .await?;
    let Some((newest, members)) = unread_members(&unread, &new.numbers) else {
        return Ok(None);
    };
    let change = Change {
        kind: ChangeKind::Created,
        chat: new.chat,
        subject: Subject::Message(newest),
    };
    let mut found = store.changed_objects(app, &[change]).await?;
    let Some(ChangedObject::Message(message)) = found.objects.pop() else {
        return Ok(None);
    };
    let data = UnreadMessage {
        chat_number: new.chat.get(),
        message: MessageWithUsers {
            message: message.into(),
            users: found.profiles.into_iter().collect(),
        },
        members,
    };
    Ok(Some(wire::Event {
        id: new.id.to_string(),
        event: EventName::MessageUnread.as_str().to_owned(),
        data: Json::of(&data),
    }))
}

/// The newest of the `new` messages, and the members who have not read one of them that another
/// user has written. `None` if there are no such members.
fn unread_members(
    unread: &UnreadInChat,
    new: &BTreeSet<Number>,
) -> Option<(Number, Vec<UnreadMember>)> {
    let is_news = |message: &&MessageHead| new.contains(&message.number) && !message.is_imported;
    let newest = unread.messages.iter().find(is_news)?.number;
    let absent = |(user, read_through): &(User, u64)| {
        let above = unread
            .messages
            .iter()
            .take_while(|it| it.number.get() > *read_through);
        let of_others = above.filter(|it| it.author.as_ref() != Some(user));
        of_others.clone().find(is_news)?;
        let count = (0..InboxEntry::MAX_UNREAD).zip(of_others).count();
        Some(UnreadMember {
            user: user.as_str().to_owned(),
            unread: count as u64,
        })
    };
    let users: Vec<UnreadMember> = unread.members.iter().filter_map(absent).collect();
    (!users.is_empty()).then_some((newest, users))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(n: u64) -> Number {
        Number::new(n).unwrap()
    }

    fn id(position: u64) -> EventId {
        EventId { position, mark: 1 }
    }

    /// Each change is a time, a chat and a message, or 0 for a change of the chat.
    fn step_of(changes: &[(i64, u64, u64)]) -> Step {
        let logged = |(position, (at, chat, message)): (u64, &(i64, u64, u64))| LoggedChange {
            id: id(position),
            change: Change {
                kind: ChangeKind::Created,
                chat: number(*chat),
                subject: Number::new(*message).map_or(Subject::Chat, Subject::Message),
            },
            noted_at: Millis::new(*at),
        };
        first_step(
            EventId::START,
            &Vec::from_iter((1..).zip(changes).map(logged)),
            10,
        )
    }

    #[test]
    fn a_step_lasts_a_delay_from_its_first_message_and_is_due_a_delay_after_its_last() {
        let step = step_of(&[
            (0, 1, 0),
            (50, 1, 1),
            (52, 2, 1),
            (57, 1, 2),
            (60, 3, 0),
            (61, 2, 2),
        ]);
        let new = |position, chat, numbers: &[u64]| NewMessages {
            id: id(position),
            chat: number(chat),
            numbers: numbers.iter().copied().map(number).collect(),
        };
        let chats = vec![new(3, 2, &[1]), new(4, 1, &[1, 2])];
        assert_eq!(
            step,
            Step {
                last: id(5),
                due_at: Millis::new(67),
                chats
            }
        );
    }

    #[test]
    fn changes_without_a_message_are_passed_at_once() {
        let step = step_of(&[(5, 1, 0), (500, 2, 0)]);
        assert_eq!((step.last, step.due_at), (id(2), Millis::new(0)));
    }

    #[test]
    fn a_member_is_absent_only_for_a_new_message_of_somebody_else() {
        let user = |name: &str| User::parse(name).unwrap();
        let head = |(n, author, is_imported)| MessageHead {
            number: number(n),
            author: Some(user(author)),
            is_imported,
        };
        let unread = UnreadInChat {
            members: vec![(user("ada"), 0), (user("bob"), 0), (user("eve"), 2)],
            messages: [(3, "bob", true), (2, "ada", false), (1, "bob", false)]
                .map(head)
                .into(),
        };
        let (newest, users) = unread_members(&unread, &[2, 3].map(number).into()).unwrap();
        let users = Vec::from_iter(users.iter().map(|it| (it.user.as_str(), it.unread)));
        assert_eq!((newest, users), (number(2), vec![("bob", 1)]));
        assert!(unread_members(&unread, &[number(3)].into()).is_none());
    }
}
