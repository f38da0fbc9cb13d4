//! The hub, its feeds and readers, on a log in memory and with simulated time.

use super::event::{Event, EventObject, Events};
use super::hub::Hub;
use super::memberships::Memberships;
use super::window::Window;
use super::{Listener, Next};
use async_trait::async_trait;
use futures::future::join_all;
use model::error::{Error, Result};
use model::{
    AppId, Change, ChangeKind, ChangedObject, Content, ContentRevs, DeletedObject, EventId,
    FieldRevs, FixedFields, LoggedChange, Member, MemberEdit, Membership, Message, MessageCounts,
    Millis, Number, Page, Profiles, Rev, Signal, SignalKind, Subject, TenantId, Uid, User,
};
use ports::{
    ChangeLog, ChangeNotifier, ChangedObjects, MemberCheck, MemberLimits, Members, Notification,
};
use std::collections::{HashMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

const NOW: Millis = Millis::new(1_700_000_000_000);

fn app() -> AppId {
    AppId::from_stored(7)
}

fn number(n: u64) -> Number {
    Number::new(n).unwrap()
}

fn message(n: u64, text: &str) -> ChangedObject {
    ChangedObject::Message(Message {
        number: number(n),
        uid: Uid::from_digest([1; 16]),
        chat: number(1),
        content: Content::parse(text).unwrap(),
        metadata: None,
        fixed: FixedFields::default(),
        counts: MessageCounts::default(),
        rev: Rev::CREATED,
        field_revs: FieldRevs::default(),
        content_revs: ContentRevs::default(),
        created_at: NOW,
        stored_at: NOW,
        accepted_at: NOW,
        updated_at: NOW,
    })
}

fn id(position: u64, mark: u32) -> EventId {
    EventId { position, mark }
}

/// The log of one application, in which the change at each position creates the message with that
/// number.
#[derive(Default)]
struct MemoryLog {
    /// The mark of each change. Empty: the application is deleted.
    marks: Mutex<Option<Vec<u32>>>,
    reads: AtomicUsize,
    is_closed: AtomicBool,
    /// Before objects are read the next time, the log loses all changes but this many.
    goes_back_to: Mutex<Option<usize>>,
}

impl MemoryLog {
    fn change(&self, change: impl FnOnce(&mut Vec<u32>)) {
        change(self.marks.lock().unwrap().get_or_insert_default());
    }

    fn ids(&self) -> Vec<EventId> {
        let marks = self.marks.lock().unwrap().clone().unwrap_or_default();
        (1..).zip(marks).map(|(n, mark)| id(n, mark)).collect()
    }
}

#[async_trait]
impl ChangeLog for MemoryLog {
    async fn last_change(&self, _: AppId) -> Result<EventId> {
        Ok(self.ids().last().copied().unwrap_or(EventId::START))
    }

    async fn last_changes(&self, apps: &[AppId]) -> Result<HashMap<AppId, EventId>> {
        if self.is_closed.load(Ordering::Relaxed) {
            return Err(Error::unavailable("database", "closed"));
        }
        if self.marks.lock().unwrap().is_none() {
            return Ok(HashMap::new());
        }
        let last = self.last_change(app()).await?;
        Ok(apps.iter().map(|app| (*app, last)).collect())
    }

    async fn changes_after(
        &self,
        _: AppId,
        after: EventId,
        limit: usize,
    ) -> Result<Option<Vec<LoggedChange>>> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        let ids = self.ids();
        if after != EventId::START && !ids.contains(&after) {
            return Ok(None);
        }
        let following = ids.into_iter().filter(|id| id.position > after.position);
        let changes = following.map(|id| LoggedChange {
            id,
            change: Change {
                kind: ChangeKind::Created,
                chat: number(1),
                subject: Subject::Message(number(id.position)),
            },
            noted_at: NOW,
        });
        Ok(Some(changes.take(limit).collect()))
    }

    async fn changed_objects(&self, _: AppId, changes: &[Change]) -> Result<ChangedObjects> {
        if let Some(length) = self.goes_back_to.lock().unwrap().take() {
            self.change(|marks| marks.truncate(length));
        }
        let stored = self.ids().len() as u64;
        let numbers = changes.iter().filter_map(|change| match change.subject {
            Subject::Message(number) => Some(number),
            _ => None,
        });
        let numbers = numbers.filter(|number| number.get() <= stored);
        Ok(ChangedObjects {
            objects: numbers.map(|n| message(n.get(), "text")).collect(),
            ..ChangedObjects::default()
        })
    }
}

/// Passes each notification on, in order.
#[derive(Default)]
struct Notifier {
    waiting: Mutex<VecDeque<Notification>>,
    added: Notify,
}

#[async_trait]
impl ChangeNotifier for Notifier {
    fn notify(&self, notification: Notification) {
        self.waiting.lock().unwrap().push_back(notification);
        self.added.notify_one();
    }

    async fn notified(&self) -> Notification {
        loop {
            if let Some(notification) = self.waiting.lock().unwrap().pop_front() {
                return notification;
            }
            self.added.notified().await;
        }
    }
}

struct Fixture {
    log: Arc<MemoryLog>,
    notifier: Arc<Notifier>,
    hub: Arc<Hub>,
}

impl Fixture {
    fn new() -> Self {
        let (log, notifier) = (
            Arc::new(MemoryLog::default()),
            Arc::new(Notifier::default()),
        );
        log.change(|_| {});
        Self {
            hub: Hub::new(log.clone(), notifier.clone()),
            log,
            notifier,
        }
    }

    /// Writes this many changes with this mark, without a notification.
    fn write(&self, changes: usize, mark: u32) {
        self.log.change(|marks| marks.extend(vec![mark; changes]));
    }

    async fn listen(&self, after: Option<EventId>) -> Listener {
        Listener::open(&self.hub, app(), after).await.unwrap()
    }
}

/// Reads events until the one at `end`, and checks that their positions are consecutive.
async fn read(listener: &mut Listener, positions: RangeInclusive<u64>) {
    let mut expected = positions.clone();
    while !expected.is_empty() {
        let next = timeout(Duration::from_secs(60), listener.next()).await;
        let Ok(Next::Events(events)) = next else {
            panic!("expected events, got {next:?}");
        };
        for event in events {
            assert_eq!(Some(event.id.position), expected.next());
        }
    }
    assert_eq!(listener.last().position, *positions.end());
}

async fn expect_reset(listener: &mut Listener) {
    let next = timeout(Duration::from_secs(60), listener.next()).await;
    assert!(matches!(next, Ok(Next::Reset)), "{next:?}");
}

#[tokio::test(start_paused = true)]
async fn events_arrive_with_a_notification_or_a_second_later() {
    let fixture = Fixture::new();
    fixture.write(5, 1);
    let mut listener = fixture.listen(None).await;
    sleep(Duration::from_millis(1_500)).await;
    fixture.write(3, 2);
    fixture.notifier.notify(Notification::from_iter([app()]));
    let start = Instant::now();
    read(&mut listener, 6..=8).await;
    assert_eq!(start.elapsed(), Duration::ZERO);
    fixture.write(1, 3);
    read(&mut listener, 9..=9).await;
    assert!(start.elapsed() <= Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_is_reported_only_if_there_are_readers() {
    let fixture = Fixture::new();
    let reader = fixture.listen(None).await;
    fixture.log.is_closed.store(true, Ordering::Relaxed);
    assert!(fixture.hub.poll_once().await.is_err());
    drop(reader);
    assert!(fixture.hub.poll_once().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn the_log_is_read_once_for_all_readers() {
    let fixture = Fixture::new();
    let mut listeners = Vec::new();
    for _ in 0..50 {
        listeners.push(fixture.listen(None).await);
    }
    let reads = fixture.log.reads.load(Ordering::Relaxed);
    assert_eq!(
        reads, 0,
        "nothing is missing between the last change and now"
    );
    for round in 0..3 {
        fixture.write(2, 1);
        fixture.notifier.notify(Notification::from_iter([app()]));
        for listener in &mut listeners {
            read(listener, round * 2 + 1..=round * 2 + 2).await;
        }
    }
    let reads = fixture.log.reads.load(Ordering::Relaxed);
    assert!(reads < 7, "{reads} reads for 50 readers");
}

#[tokio::test(start_paused = true)]
async fn a_reader_continues_after_its_last_event_or_starts_again() {
    let fixture = Fixture::new();
    fixture.write(100, 1);
    fixture.write(20, 2);
    // The first reader continues, so its feed starts at this position.
    read(&mut fixture.listen(Some(id(90, 1))).await, 91..=120).await;
    // An earlier one needs changes from before that.
    read(&mut fixture.listen(Some(EventId::START)).await, 1..=120).await;
    read(&mut fixture.listen(Some(id(119, 2))).await, 120..=120).await;
    for unknown in [id(119, 1), id(121, 2), id(0, 1)] {
        let mut listener = fixture.listen(Some(unknown)).await;
        expect_reset(&mut listener).await;
        assert_eq!(listener.last(), id(120, 2));
    }
    fixture.write(10_000, 3);
    sleep(Duration::from_secs(2)).await;
    expect_reset(&mut fixture.listen(Some(id(119, 2))).await).await;
    read(&mut fixture.listen(Some(id(120, 2))).await, 121..=10_120).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_reader_gets_nothing_old_although_another_one_is_behind() {
    let fixture = Fixture::new();
    fixture.write(100, 1);
    let _behind = fixture.listen(Some(EventId::START)).await;
    let mut new = fixture.listen(None).await;
    assert_eq!(new.last(), id(100, 1));
    fixture.write(1, 1);
    read(&mut new, 101..=101).await;
}

#[tokio::test(start_paused = true)]
async fn signals_of_a_short_time_arrive_together_and_the_highest_position_counts() {
    let fixture = Fixture::new();
    let mut listener = fixture.listen(None).await.with_signals();
    let signal = |through| Signal {
        app: app(),
        chat: number(1),
        user: User::parse("ada").unwrap(),
        kind: SignalKind::Read {
            through: number(through),
        },
        is_private: false,
    };
    for through in [2, 9, 5] {
        fixture.notifier.notify(signal(through).into());
    }
    let next = timeout(Duration::from_secs(1), listener.next()).await;
    let Ok(Next::Signals(signals)) = next else {
        panic!("expected signals, got {next:?}");
    };
    assert_eq!(signals, [signal(9)]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_reads_the_log_by_itself() {
    let fixture = Fixture::new();
    let (mut quick, mut slow) = (fixture.listen(None).await, fixture.listen(None).await);
    for round in 0..4 {
        fixture.write(100, 1);
        read(&mut quick, round * 100 + 1..=round * 100 + 100).await;
        sleep(Duration::from_secs(20)).await;
    }
    let before = fixture.log.reads.load(Ordering::Relaxed);
    read(&mut slow, 1..=400).await;
    let reads = fixture.log.reads.load(Ordering::Relaxed) - before;
    assert!((4..8).contains(&reads), "{reads} reads");
}

#[tokio::test(start_paused = true)]
async fn after_a_restore_every_reader_starts_again() {
    // With two changes, the log ends at the same position as before.
    for (changes, last) in [(2, 10), (4, 12)] {
        let fixture = Fixture::new();
        fixture.write(10, 1);
        let mut listener = fixture.listen(None).await;
        // The feed has read the log, and waits.
        sleep(Duration::from_millis(1_500)).await;
        fixture.log.change(|marks| marks.truncate(8));
        fixture.write(changes, 2);
        expect_reset(&mut listener).await;
        assert_eq!(listener.last(), id(last, 2));
        fixture.write(1, 2);
        read(&mut listener, last + 1..=last + 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn changes_that_are_lost_while_they_are_read_are_not_skipped_silently() {
    let fixture = Fixture::new();
    fixture.write(13, 1);
    *fixture.log.goes_back_to.lock().unwrap() = Some(11);
    let events = super::event::read(&*fixture.log, app(), id(10, 1), 100).await;
    assert!(matches!(events, Ok(None)), "{events:?}");
}

#[derive(Default)]
struct OneUser {
    /// Each with the position at which the user joined.
    chats: Mutex<HashMap<Number, u64>>,
    readers: AtomicUsize,
    most_readers: AtomicUsize,
}

impl OneUser {
    fn memberships(self: &Arc<Self>, hub: &Hub) -> Memberships {
        let tenant = model::testing::tenant(app());
        let user = User::parse("ada").unwrap();
        Memberships::new(self.clone(), hub.catching_up.clone(), tenant, user)
    }
}

#[async_trait]
impl Members for OneUser {
    async fn set_member(
        &self,
        _: TenantId,
        _: Number,
        _: &User,
        _: MemberEdit,
        _: MemberLimits,
        _: &MemberCheck<'_>,
    ) -> Result<Option<Number>> {
        unreachable!("readers do not call this")
    }

    async fn remove_member(
        &self,
        _: TenantId,
        _: Number,
        _: &User,
        _: &MemberCheck<'_>,
    ) -> Result<()> {
        unreachable!("readers do not call this")
    }

    async fn check_new_members(&self, _: TenantId, _: &[User], _: MemberLimits) -> Result<()> {
        unreachable!("readers do not call this")
    }

    async fn member(&self, _: TenantId, _: Number, _: &User) -> Result<Option<Member>> {
        unreachable!("readers do not call this")
    }

    async fn membership(&self, _: TenantId, _: Number, _: &User) -> Result<Option<Membership>> {
        unreachable!("readers do not call this")
    }

    async fn members_count(&self, _: TenantId, _: Number) -> Result<u64> {
        unreachable!("readers do not call this")
    }

    async fn members(
        &self,
        _: TenantId,
        _: Number,
        _: Option<&User>,
        _: u32,
    ) -> Result<Page<Member, User>> {
        unreachable!("readers do not call this")
    }

    async fn memberships(&self, _: TenantId, _: &User) -> Result<HashMap<Number, Membership>> {
        let readers = self.readers.fetch_add(1, Ordering::Relaxed) + 1;
        self.most_readers.fetch_max(readers, Ordering::Relaxed);
        sleep(Duration::from_millis(1)).await;
        self.readers.fetch_sub(1, Ordering::Relaxed);
        let membership = |(chat, since)| {
            (
                chat,
                Membership {
                    since,
                    ..Membership::default()
                },
            )
        };
        Ok(self
            .chats
            .lock()
            .unwrap()
            .clone()
            .into_iter()
            .map(membership)
            .collect())
    }

    async fn raise_read_through(
        &self,
        _: TenantId,
        _: Number,
        _: &User,
        _: Number,
    ) -> Result<Option<Number>> {
        unreachable!("readers do not call this")
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_loses_access_although_the_event_of_its_removal_is_far_ahead() {
    let fixture = Fixture::new();
    fixture.write(5, 1);
    let members = Arc::new(OneUser::default());
    members.chats.lock().unwrap().insert(number(1), 3);
    let listener = fixture.listen(Some(EventId::START)).await;
    let mut listener = listener.of_user(members.memberships(&fixture.hub));
    read(&mut listener, 4..=5).await;
    members.chats.lock().unwrap().clear();
    fixture.write(500, 1);
    sleep(Duration::from_secs(5)).await;
    let next = listener.next_ready(false).await;
    assert!(matches!(next, Ok(None)), "{next:?}");
    assert_eq!(listener.last().position, 505);
}

#[tokio::test(start_paused = true)]
async fn a_user_who_is_far_behind_costs_little() {
    let fixture = Fixture::new();
    let _keeps_the_feed = fixture.listen(None).await;
    fixture.write(5_000, 1);
    // The events are not in memory any more.
    sleep(Duration::from_secs(40)).await;
    let members = Arc::new(OneUser::default());
    let listener = fixture.listen(Some(EventId::START)).await;
    let mut listener = listener.of_user(members.memberships(&fixture.hub));
    let before = fixture.log.reads.load(Ordering::Relaxed);
    let next = listener.next_ready(false).await;
    assert!(matches!(next, Ok(None)), "{next:?}");
    assert_eq!(listener.last().position, 5_000);
    let reads = fixture.log.reads.load(Ordering::Relaxed) - before;
    assert!(reads < 10, "{reads} reads");
}

#[tokio::test(start_paused = true)]
async fn a_user_who_is_far_behind_gets_every_event() {
    let fixture = Fixture::new();
    let _keeps_the_feed = fixture.listen(None).await;
    fixture.write(3_000, 1);
    // The events are not in memory any more.
    sleep(Duration::from_secs(40)).await;
    let members = Arc::new(OneUser::default());
    members.chats.lock().unwrap().insert(number(1), 500);
    let listener = fixture.listen(Some(EventId::START)).await;
    let mut listener = listener.of_user(members.memberships(&fixture.hub));
    read(&mut listener, 501..=3_000).await;
}

#[tokio::test(start_paused = true)]
async fn a_user_whose_removal_is_among_lost_events_gets_nothing_more_of_the_chat() {
    let fixture = Fixture::new();
    fixture.write(5, 1);
    let members = Arc::new(OneUser::default());
    members.chats.lock().unwrap().insert(number(1), 0);
    let listener = fixture.listen(Some(EventId::START)).await;
    let mut listener = listener.of_user(members.memberships(&fixture.hub));
    read(&mut listener, 1..=5).await;
    members.chats.lock().unwrap().clear();
    fixture.log.change(|marks| marks.truncate(3));
    fixture.write(4, 2);
    expect_reset(&mut listener).await;
    fixture.write(1, 2);
    sleep(Duration::from_secs(2)).await;
    let next = listener.next_ready(false).await;
    assert!(matches!(next, Ok(None)), "{next:?}");
    assert_eq!(listener.last(), id(8, 2));
}

#[tokio::test(start_paused = true)]
async fn few_users_read_their_chats_at_the_same_time() {
    let fixture = Fixture::new();
    fixture.write(5, 1);
    let members = Arc::new(OneUser::default());
    let mut readers = Vec::new();
    for _ in 0..50 {
        let listener = fixture.listen(Some(EventId::START)).await;
        readers.push(listener.of_user(members.memberships(&fixture.hub)));
    }
    // The feed reads the events.
    sleep(Duration::from_millis(1)).await;
    join_all(readers.iter_mut().map(|reader| reader.next_ready(false))).await;
    let most = members.most_readers.load(Ordering::Relaxed);
    assert!((2..=8).contains(&most), "{most} at the same time");
}

#[tokio::test(start_paused = true)]
async fn readers_learn_that_their_application_was_deleted() {
    let fixture = Fixture::new();
    let mut listener = fixture.listen(None).await;
    *fixture.log.marks.lock().unwrap() = None;
    let next = timeout(Duration::from_secs(2), listener.next()).await;
    assert!(matches!(next, Ok(Next::Deleted)), "{next:?}");
}

fn events(kind: ChangeKind, first: u64, objects: Vec<ChangedObject>) -> Events {
    let events = (first..).zip(objects);
    let events = events
        .map(|(n, object)| Event::new(id(n, 1), kind, EventObject::new(object, &Profiles::new())));
    let events: Vec<Event> = events.collect();
    Events {
        last: events.last().unwrap().id,
        events,
    }
}

fn deleted(message: Option<u64>) -> ChangedObject {
    ChangedObject::Deleted(DeletedObject {
        chat: number(1),
        message: message.map(number),
        uid: Uid::from_digest([1; 16]),
        rev: Rev::CREATED,
    })
}

#[tokio::test(start_paused = true)]
async fn what_was_replaced_or_deleted_is_not_sent_again() {
    let (mut window, now) = (Window::new(EventId::START), Instant::now());
    let objects = |window: &Window| -> Vec<ChangedObject> {
        let events = window.after(EventId::START).unwrap().events;
        events
            .iter()
            .map(|event| event.object.object.clone())
            .collect()
    };
    let created = vec![message(1, "old"), message(2, "secret"), message(3, "text")];
    window.push(events(ChangeKind::Created, 1, created), now);
    window.push(events(ChangeKind::Edited, 4, vec![message(1, "new")]), now);
    window.push(events(ChangeKind::Deleted, 5, vec![deleted(Some(2))]), now);
    let (edited, removed) = (message(1, "new"), deleted(Some(2)));
    let expected = [&edited, &removed, &message(3, "text"), &edited, &removed];
    assert_eq!(objects(&window).iter().collect::<Vec<_>>(), expected);
    let kinds: Vec<ChangeKind> = window.after(EventId::START).unwrap().events[..2]
        .iter()
        .map(|event| event.kind)
        .collect();
    assert_eq!(kinds, [ChangeKind::Created, ChangeKind::Deleted]);

    window.push(events(ChangeKind::Deleted, 6, vec![deleted(None)]), now);
    let is_deleted = |object: &ChangedObject| matches!(object, ChangedObject::Deleted(_));
    assert!(objects(&window).iter().all(is_deleted));
}

#[tokio::test(start_paused = true)]
async fn the_window_and_each_answer_are_limited() {
    let (mut window, now) = (Window::new(EventId::START), Instant::now());
    let text = "x".repeat(10_000);
    for first in (0..20).map(|batch| batch * 100 + 1) {
        let messages = (first..first + 100).map(|n| message(n, &text)).collect();
        window.push(events(ChangeKind::Created, first, messages), now);
    }
    assert!(
        window.after(EventId::START).is_none(),
        "8 MB are 400 such messages"
    );
    let answer = window.after(id(1_900, 1)).unwrap();
    assert_eq!((answer.events.len(), answer.last), (3, id(1_903, 1)));
    assert!(window.after(id(1_990, 1)).is_some());
    window.trim(now, 50_000);
    assert!(window.after(id(1_990, 1)).is_none());
    assert!(window.after(id(1_999, 1)).is_some());
    window.trim(now + Duration::from_secs(31), usize::MAX);
    assert!(window.after(id(1_999, 1)).is_none());
    assert!(window.after(id(2_000, 1)).unwrap().events.is_empty());
}

#[test]
fn the_size_of_an_event_includes_the_escapes_in_its_json() {
    let object = EventObject::new(
        message(1, &format!("x{}", "\u{1}".repeat(9_000))),
        &Profiles::new(),
    );
    assert!(Event::new(id(1, 1), ChangeKind::Created, object).size() > 7 * 9_000);
}
