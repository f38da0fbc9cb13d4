//! Decides how commands change the existing rows. The result is a `Plan`.

use super::writes::Writes;
use crate::requests::edited_revs;
use model::command::{
    Command, CreateChat, CreateMessage, DeleteChat, DeleteMessage, EditChat, EditMessage,
    SetReaction,
};
use model::rows::{
    ChatRow, CommandOutcome, ExistingRows, Keys, MessageRow, Plan, Precondition, ReactionRow,
    RowToIndex,
};
use model::{
    AppId, ChatKey, Content, ContentRevs, ExternalKey, Message, MessageKey, Metadata, Millis,
    ReactionKey, RetentionDays, Rev, Role, State, Uid, User,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// What must be read before `plan` can decide on these commands, whatever is stored already.
pub fn keys(commands: &[Command]) -> Keys {
    keys_of(commands, false)
}

/// Like `keys`, but assumes that every message is new. This saves
/// looking up each number and uid. If a message is not new, the plan inserts a row whose number or
/// uid exists: a `Conflict`.
pub fn keys_if_new(commands: &[Command]) -> Keys {
    keys_of(commands, true)
}

fn keys_of(commands: &[Command], are_new: bool) -> Keys {
    let mut keys = Keys::default();
    for command in commands {
        keys.apps.extend(command.app());
        for user in command
            .app()
            .into_iter()
            .flat_map(|app| command.users().into_iter().map(move |user| (app, user)))
        {
            let oldest = keys.users.entry(user).or_insert(command.accepted_at());
            *oldest = command.accepted_at().min(*oldest);
        }

        let condition = command.condition();
        keys.preconditions
            .extend(condition.map(|(chat, rev, _)| (chat, rev)));
        match command {
            Command::CreateMessage(create) => {
                keys.parents.insert(create.key.chat);
                if create.late {
                    keys.late.insert(create.key);
                }
                if !are_new {
                    keys.messages.insert(create.key);
                    keys.uids.insert((create.key.chat.app, create.uid));
                }
            }
            Command::EditMessage(EditMessage { key, .. })
            | Command::DeleteMessage(DeleteMessage { key, .. }) => {
                keys.parents.insert(key.chat);
                keys.messages.insert(*key);
            }
            Command::SetReaction(set) => {
                keys.parents.insert(set.key.chat);
                keys.messages.insert(set.key);
                keys.reactions.insert((set.key, set.reaction.clone()));
            }
            Command::CreateChat(create) => {
                keys.chats.insert(create.key);
                let external_key = create.external_key.clone();
                keys.external_keys
                    .extend(external_key.map(|key| (create.key.app, key)));
                let members = create.members.keys();
                keys.members
                    .extend(members.map(|user| (create.key, user.clone())));
            }
            Command::EditChat(EditChat { key, .. })
            | Command::DeleteChat(DeleteChat { key, .. }) => {
                keys.chats.insert(*key);
            }
            Command::IndexRows(_) => {}
        }
    }
    keys.parents.retain(|chat| !keys.chats.contains(chat));
    keys
}

/// Applies `commands`, in order, to the rows in `existing`. Index commands do not concern the
/// store; their outcome is `Unchanged`.
pub fn plan(commands: &[Command], existing: &ExistingRows, now: Millis) -> Plan {
    let mut copy = WorkingCopy::of(existing, now);
    let outcomes = commands
        .iter()
        .map(|command| copy.apply_command(command))
        .collect();
    let aliases = commands.iter().filter_map(|command| match command {
        Command::CreateMessage(create) => Some((create.key, copy.message(create.key)?.alias_of?)),
        _ => None,
    });
    Plan {
        aliases: aliases.collect(),
        ..copy.into_plan(outcomes)
    }
}

/// The rows after the commands applied so far. The maps are sorted, so that the same batch gives
/// the same plan.
struct WorkingCopy<'a> {
    before: &'a ExistingRows,
    now: Millis,
    chats: BTreeMap<ChatKey, ChatRow>,
    new_members: BTreeMap<(ChatKey, User), Role>,
    messages: BTreeMap<MessageKey, MessageRow>,
    reactions: BTreeMap<ReactionKey, ReactionRow>,
    by_uid: HashMap<(AppId, Uid), MessageKey>,
    /// The conditions checked in this batch, and whether they held.
    preconditions: BTreeMap<(ChatKey, Rev), bool>,
    index: BTreeSet<MessageKey>,
}

impl<'a> WorkingCopy<'a> {
    fn of(before: &'a ExistingRows, now: Millis) -> Self {
        let by_uid = before
            .messages
            .values()
            .filter_map(|row| Some(((row.key.chat.app, row.uid?), row.key)))
            .collect();
        Self {
            before,
            now,
            chats: BTreeMap::new(),
            new_members: BTreeMap::new(),
            messages: BTreeMap::new(),
            reactions: BTreeMap::new(),
            by_uid,
            preconditions: BTreeMap::new(),
            index: BTreeSet::new(),
        }
    }

    fn apply_command(&mut self, command: &Command) -> CommandOutcome {
        if let Some(app) = command.app() {
            match self.before.apps.get(&app) {
                Some(State::Live) => {}
                Some(State::Deleted) => return CommandOutcome::ApplicationDeleted,
                None => return CommandOutcome::UnknownApplication,
            }
        }
        if !self.precondition_holds(command) {
            return CommandOutcome::PreconditionFailed;
        }
        if self.is_for_removed_message(command) {
            return CommandOutcome::Unchanged;
        }
        match command {
            Command::CreateChat(create) => self.create_chat(create),
            Command::EditChat(edit) => self.edit_chat(edit),
            Command::DeleteChat(delete) => self.delete_chat(delete),
            Command::CreateMessage(create) => self.create_message(create),
            Command::EditMessage(edit) => self.edit_message(edit),
            Command::DeleteMessage(delete) => self.delete_message(delete),
            Command::SetReaction(set) => self.set_reaction(set),
            Command::IndexRows(_) => CommandOutcome::Unchanged,
        }
    }

    /// Whether retention has removed the message. A create that is too young for that was repeated
    /// after its number became a gap, and gets another one.
    fn is_for_removed_message(&self, command: &Command) -> bool {
        let key = match command {
            Command::CreateMessage(create)
                if self.before.renumbered.contains_key(&create.key)
                    && RetentionDays::MIN.after(create.accepted_at) > self.now =>
            {
                return false;
            }
            Command::CreateMessage(CreateMessage { key, .. })
            | Command::EditMessage(EditMessage { key, .. })
            | Command::DeleteMessage(DeleteMessage { key, .. })
            | Command::SetReaction(SetReaction { key, .. }) => self.resolve(*key),
            _ => return false,
        };
        let of_row = self.chat(key.chat).map(|row| &row.truncated_through);
        of_row.or(self.before.parents.get(&key.chat)) >= Some(&key.number.get())
    }

    fn is_erased(&self, app: AppId, user: &User, accepted_at: Millis) -> bool {
        let erased = &self.before.erased;
        !erased.is_empty() && erased.get(&(app, user.clone())) >= Some(&accepted_at)
    }

    /// The message of an author who was erased since is stored as deleted.
    fn new_message(&self, key: MessageKey, create: &CreateMessage) -> MessageRow {
        let mut row = MessageRow {
            uid: Some(create.uid),
            fingerprint: create.fingerprint,
            content: Some(create.content.clone()),
            metadata: create.metadata.clone(),
            fixed: create.fixed.clone(),
            created_at: create.created_at,
            stored_at: self.now,
            ..MessageRow::stub(key, create.accepted_at)
        };
        if create
            .fixed
            .user()
            .is_some_and(|user| self.is_erased(key.chat.app, &user, create.accepted_at))
        {
            mark_deleted(&mut row);
        }
        row
    }

    /// Whether the condition of an edit or delete holds. It is checked only once: when the command
    /// is delivered again, the state of the object is another one, perhaps because of this command.
    fn precondition_holds(&mut self, command: &Command) -> bool {
        let Some((chat, rev, if_match)) = command.condition() else {
            return true;
        };
        let checked = self.preconditions.get(&(chat, rev));
        if let Some(held) = checked.or_else(|| self.before.preconditions.get(&(chat, rev))) {
            return *held;
        }
        let state = match command {
            Command::EditMessage(EditMessage { key, .. })
            | Command::DeleteMessage(DeleteMessage { key, .. }) => self
                .message(self.resolve(*key))
                .filter(|row| row.is_live())
                .map(|row| (row.field_revs(), row.rev)),
            _ => self
                .chat(chat)
                .filter(|row| row.is_live())
                .map(|row| (row.field_revs(), row.rev)),
        };
        let holds = state.is_some_and(|(state, current)| if_match.matches(rev, state, current));
        self.preconditions.insert((chat, rev), holds);
        holds
    }

    // --------------------------------------------------------------------------------------- chats

    fn chat(&self, key: ChatKey) -> Option<&ChatRow> {
        self.chats.get(&key).or_else(|| self.before.chats.get(&key))
    }

    fn create_chat(&mut self, create: &CreateChat) -> CommandOutcome {
        let stub = match self.chat(create.key) {
            Some(row) if row.uid == Some(create.uid) => return CommandOutcome::Same,
            Some(row) if row.uid.is_some() => return CommandOutcome::Collision,
            stub => stub.cloned(),
        };
        let outcome = if stub.is_some() {
            CommandOutcome::Filled
        } else {
            CommandOutcome::New
        };
        let mut row = stub.unwrap_or_else(|| ChatRow::stub(create.key, create.accepted_at));
        row.uid = Some(create.uid);

        row.hide_members = create.hide_members;
        row.created_at = create.accepted_at;
        if row.rev == Rev::CREATED {
            row.fingerprint = create.fingerprint;
            row.updated_at = create.accepted_at;
        }
        if row.retention_rev == Rev::CREATED {
            row.retention_days = create.retention_days;
        }
        if row.state == State::Live {
            if row.name_rev == Rev::CREATED {
                row.name.clone_from(&create.name);
            }
            if row.metadata_rev == Rev::CREATED {
                row.metadata.clone_from(&create.metadata);
            }
            let is_free = |key: &ExternalKey| !self.has_other_chat(create.key, key);
            row.external_key = create.external_key.clone().filter(is_free);
            for (user, role) in &create.members {
                let member = (create.key, user.clone());
                if !self.before.members.contains(&member)
                    && !self.is_erased(create.key.app, user, create.accepted_at)
                {
                    self.new_members.insert(member, *role);
                }
            }
        }
        self.chats.insert(row.key, row);
        outcome
    }

    /// Whether another chat of the same application has this key.
    fn has_other_chat(&self, own: ChatKey, key: &ExternalKey) -> bool {
        let chats = self.chats.keys().chain(self.before.chats.keys());
        let others = chats.filter(|chat| chat.app == own.app && **chat != own);
        others
            .filter_map(|chat| self.chat(*chat))
            .any(|row| row.external_key.as_ref() == Some(key))
    }

    fn edit_chat(&mut self, edit: &EditChat) -> CommandOutcome {
        self.change_chat(edit.key, edit.rev, edit.accepted_at, |row| {
            let live = row.state == State::Live;
            if let Some(days) = &edit.retention_days {
                set_field(
                    &mut row.retention_days,
                    &mut row.retention_rev,
                    edit.rev,
                    days,
                    true,
                );
            }
            if let Some(name) = &edit.name {
                set_field(&mut row.name, &mut row.name_rev, edit.rev, name, live);
            }
            if let Some(metadata) = &edit.metadata {
                set_field(
                    &mut row.metadata,
                    &mut row.metadata_rev,
                    edit.rev,
                    metadata,
                    live,
                );
            }
        })
    }

    fn delete_chat(&mut self, delete: &DeleteChat) -> CommandOutcome {
        self.change_chat(delete.key, delete.rev, delete.accepted_at, |row| {
            row.state = State::Deleted;
            row.name = None;
            row.external_key = None;
            row.metadata = None;
        })
    }

    fn change_chat(
        &mut self,
        key: ChatKey,
        rev: Rev,
        at: Millis,
        change: impl FnOnce(&mut ChatRow),
    ) -> CommandOutcome {
        let before = self.chat(key).cloned();
        let mut row = before.clone().unwrap_or_else(|| ChatRow::stub(key, at));
        change(&mut row);
        row.fingerprint = None;
        if rev > row.rev {
            row.rev = rev;
            row.updated_at = at;
        }
        if before.as_ref() == Some(&row) {
            return CommandOutcome::Unchanged;
        }
        self.chats.insert(key, row);
        CommandOutcome::Applied
    }

    /// A message may arrive before its chat. The chat then gets a stub, which can have messages but
    /// is not counted.
    fn ensure_chat(&mut self, key: ChatKey, at: Millis) {
        if self.chat(key).is_none() && !self.before.parents.contains_key(&key) {
            self.chats.insert(key, ChatRow::stub(key, at));
        }
    }

    // ------------------------------------------------------------------------------------ messages

    fn message(&self, key: MessageKey) -> Option<&MessageRow> {
        self.messages
            .get(&key)
            .or_else(|| self.before.messages.get(&key))
    }

    /// The key under which the message is stored, if `key` is an alias; otherwise `key`.
    fn resolve(&self, key: MessageKey) -> MessageKey {
        let target = self.message(key).and_then(|row| row.alias_of);
        target.map_or(key, |number| key.chat.message(number))
    }

    fn create_message(&mut self, create: &CreateMessage) -> CommandOutcome {
        self.ensure_chat(create.key.chat, create.accepted_at);
        let uid = (create.key.chat.app, create.uid);
        if let Some(&stored_key) = self.by_uid.get(&uid) {
            if self.resolve(create.key) == stored_key {
                self.index.insert(stored_key);
                return CommandOutcome::Same;
            }
            return self.add_alias(create, stored_key);
        }
        let stub = match self.message(create.key) {
            Some(row) if !row.is_stub() => return CommandOutcome::Collision,
            stub => stub.cloned(),
        };
        if let Some(number) = self.before.renumbered.get(&create.key) {
            // The number was published as a gap, so no row may ever be stored under it.
            let stored_key = create.key.chat.message(*number);
            self.by_uid.insert(uid, stored_key);
            self.put_message(self.new_message(stored_key, create));
            self.add_alias(create, stored_key);
            return CommandOutcome::New;
        }
        let mut row = self.new_message(create.key, create);
        if let Some(stub) = &stub {
            merge(&mut row, stub);
        }
        self.by_uid.insert(uid, row.key);
        self.put_message(row);
        match stub {
            Some(_) => CommandOutcome::Filled,
            None => CommandOutcome::New,
        }
    }

    /// The message is already stored under `stored_key`, so the number of this create becomes an
    /// alias of it. If changes for this number arrived before, they are in a stub, which is merged
    /// into the stored row.
    fn add_alias(&mut self, create: &CreateMessage, stored_key: MessageKey) -> CommandOutcome {
        let stub = match self.message(create.key) {
            Some(row) if !row.is_stub() => return CommandOutcome::Collision,
            stub => stub.cloned(),
        };
        // The uid of a retried create is derived from its chat, so the same uid in another chat is
        // forged and means another message. An alias cannot resolve to another chat.
        if stored_key.chat != create.key.chat {
            return CommandOutcome::Collision;
        }
        if let Some(stub) = stub {
            let mut target = self
                .message(stored_key)
                .expect("by_uid holds keys of rows only")
                .clone();
            merge(&mut target, &stub);
            self.put_message(target);
        }
        self.put_message(MessageRow {
            alias_of: Some(stored_key.number),
            ..MessageRow::stub(create.key, create.accepted_at)
        });
        self.index.insert(stored_key);
        CommandOutcome::Aliased
    }

    fn edit_message(&mut self, edit: &EditMessage) -> CommandOutcome {
        let revs = edited_revs(edit.rev, edit.content.is_some(), edit.metadata.is_some());
        let content = (
            ContentRevs::of_edit(revs.text, edit.by_author),
            &edit.content,
        );
        let metadata = (revs.metadata, edit.metadata.as_ref().unwrap_or(&None));
        self.change_message(edit.key, edit.rev, edit.accepted_at, |row| {
            set_fields(row, content, metadata);
        })
    }

    fn delete_message(&mut self, delete: &DeleteMessage) -> CommandOutcome {
        self.change_message(delete.key, delete.rev, delete.accepted_at, mark_deleted)
    }

    fn change_message(
        &mut self,
        key: MessageKey,
        rev: Rev,
        at: Millis,
        change: impl FnOnce(&mut MessageRow),
    ) -> CommandOutcome {
        self.ensure_chat(key.chat, at);
        let key = self.resolve(key);
        let before = self.message(key).cloned();
        let mut row = before.clone().unwrap_or_else(|| MessageRow::stub(key, at));
        change(&mut row);
        row.fingerprint = None;
        if rev > row.rev {
            row.rev = rev;
            row.updated_at = at;
        }
        if before.as_ref() == Some(&row) {
            // A worker may have applied this command and crashed before it published the index
            // command.
            if row.uid.is_some() {
                self.index.insert(key);
            }
            return CommandOutcome::Unchanged;
        }
        self.put_message(row);
        CommandOutcome::Applied
    }

    fn set_reaction(&mut self, set: &SetReaction) -> CommandOutcome {
        if self.is_erased(set.key.chat.app, &set.reaction.user, set.accepted_at) {
            return CommandOutcome::Unchanged;
        }
        self.ensure_chat(set.key.chat, set.accepted_at);
        let message = self.resolve(set.key);
        match self.message(message) {
            Some(row) if row.state == State::Deleted => return CommandOutcome::Unchanged,
            Some(_) => {}
            // Writers of the same reaction take turns by the lock of this row.
            None => self.put_message(MessageRow::stub(message, set.accepted_at)),
        }
        let key = (message, set.reaction.clone());
        let old = self.reactions.get(&key).or(self.before.reactions.get(&key));
        if old.is_some_and(|old| old.rev >= set.rev) {
            return CommandOutcome::Unchanged;
        }
        let removed_at = (set.state == State::Deleted).then_some(set.accepted_at);
        self.reactions.insert(
            key,
            ReactionRow {
                rev: set.rev,
                removed_at,
            },
        );
        CommandOutcome::Applied
    }

    fn put_message(&mut self, row: MessageRow) {
        if row.uid.is_some() {
            self.index.insert(row.key);
        }
        self.messages.insert(row.key, row);
    }

    // ------------------------------------------------------------------------------------ the plan

    fn into_plan(self, outcomes: Vec<CommandOutcome>) -> Plan {
        let rows = self.index.iter().filter_map(|key| self.message(*key));
        let index = rows.map(RowToIndex::of).collect();
        let Self {
            before,
            now,
            chats,
            new_members,
            messages,
            reactions,
            by_uid: _,
            preconditions,
            index: _,
        } = self;
        let preconditions = preconditions
            .into_iter()
            .map(|((chat, rev), held)| Precondition {
                chat,
                rev,
                held,
                checked_at: now,
            });
        let plan = Plan {
            outcomes,
            index,
            preconditions: preconditions.collect(),
            ..Plan::default()
        };
        let mut writes = Writes::new(before, plan);
        chats.into_values().for_each(|row| writes.add_chat(row));
        new_members
            .into_iter()
            .for_each(|(key, role)| writes.add_member(key, role));
        messages
            .into_values()
            .for_each(|row| writes.add_message(row));
        reactions
            .into_iter()
            .for_each(|(key, row)| writes.add_reaction(key, row));
        writes.into_plan()
    }
}

/// Sets a field only if `rev` is higher than the field's own revision. A deleted row keeps only the
/// revision.
fn set_field<T: Clone>(
    field: &mut Option<T>,
    field_rev: &mut Rev,
    rev: Rev,
    value: &Option<T>,
    live: bool,
) {
    if rev > *field_rev {
        *field_rev = rev;
        if live {
            field.clone_from(value);
        }
    }
}

fn mark_deleted(row: &mut MessageRow) {
    row.state = State::Deleted;
    row.fingerprint = None;
    row.content = None;
    row.metadata = None;
    row.fixed = row.fixed.without_texts();
}

/// Sets text and metadata, each only if its revision wins over that of the field.
///
/// An edit that would leave the message empty is refused when it is sent, but two edits sent at the
/// same time can do so together. Then the one that is applied last sets only the revisions: what it
/// would have removed stays.
fn set_fields(
    row: &mut MessageRow,
    (content_revs, content): (ContentRevs, &Option<Content>),
    (metadata_rev, metadata): (Rev, &Option<Metadata>),
) {
    let before = (row.content.clone(), row.metadata.clone());
    let live = row.state == State::Live;
    if live && content_revs.wins_over(row.content_revs()) {
        row.content.clone_from(content);
    }
    let merged = content_revs.merged(row.content_revs());
    (row.content_rev, row.backend_rev) = (merged.sum(), merged.backend);
    set_field(
        &mut row.metadata,
        &mut row.metadata_rev,
        metadata_rev,
        metadata,
        live,
    );
    let would_be_empty =
        |content: &Content| Message::would_be_empty(content, row.metadata.as_ref());
    if row.is_live()
        && row.fixed.files.is_none()
        && row.content.as_ref().is_some_and(would_be_empty)
    {
        (row.content, row.metadata) = before;
    }
}

/// Applies the changes that a stub has collected to the row that its number resolves to.
fn merge(target: &mut MessageRow, stub: &MessageRow) {
    set_fields(
        target,
        (stub.content_revs(), &stub.content),
        (stub.metadata_rev, &stub.metadata),
    );
    if stub.rev > Rev::CREATED {
        target.fingerprint = None;
    }
    if stub.rev > target.rev {
        target.rev = stub.rev;
        target.updated_at = stub.updated_at;
    }
    if stub.state == State::Deleted {
        mark_deleted(target);
    }
}
