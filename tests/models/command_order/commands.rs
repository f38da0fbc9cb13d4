//! The commands of the model, and the rows that they must lead to.

use super::rows::{NOW, Row};
use model::command::{
    Command, CreateChat, CreateMessage, DeleteChat, DeleteMessage, EditChat, EditMessage,
};
use model::testing::text_message;
use model::{
    AppId, ChatKey, Content, FieldRevs, IfMatch, MessageKey, Metadata, Name, Number, Rev, Uid,
};
use std::collections::BTreeMap;

/// The field an edit sets: the text is a chat's name or a message's content.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Field {
    Text,
    Metadata,
}

/// The value that a create sets; an edit sets a value derived from its rev.
const CREATED: u8 = 1;

pub(super) fn create_chat() -> Command {
    Command::CreateChat(CreateChat {
        retention_days: None,
        key: chat(),
        uid: uid(1),
        fingerprint: None,
        name: Some(name(CREATED)),
        metadata: Some(metadata(CREATED)),
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: NOW,
    })
}

pub(super) fn edit_chat(rev: u8, field: Field) -> Command {
    Command::EditChat(EditChat {
        retention_days: None,
        key: chat(),
        rev: Rev::from_stored(rev.into()),
        name: (field == Field::Text).then(|| Some(name(edited_value(rev)))),
        metadata: (field == Field::Metadata).then(|| Some(metadata(edited_value(rev)))),
        accepted_at: NOW,
        if_match: None,
    })
}

pub(super) fn delete_chat(rev: u8) -> Command {
    Command::DeleteChat(DeleteChat {
        key: chat(),
        rev: Rev::from_stored(rev.into()),
        accepted_at: NOW,
        if_match: None,
    })
}

/// Always the same message, whatever its number.
pub(super) fn create_message(number: u8) -> Command {
    Command::CreateMessage(CreateMessage {
        metadata: Some(metadata(CREATED)),
        content: content(CREATED),
        ..text_message(message(number), uid(2), "-", NOW)
    })
}

pub(super) fn edit_message(number: u8, rev: u8, field: Field) -> Command {
    Command::EditMessage(EditMessage {
        key: message(number),
        rev: Rev::from_stored(rev.into()),
        by_author: false,
        content: (field == Field::Text).then(|| content(edited_value(rev))),
        metadata: (field == Field::Metadata).then(|| Some(metadata(edited_value(rev)))),
        accepted_at: NOW,
        if_match: None,
    })
}

/// Sets the content if nothing was edited before.
pub(super) fn edit_created_message(number: u8, rev: u8) -> Command {
    let condition = IfMatch::OneOf(vec![FieldRevs::default()]);
    Command::EditMessage(EditMessage {
        key: message(number),
        rev: Rev::from_stored(rev.into()),
        by_author: false,
        content: Some(content(edited_value(rev))),
        metadata: None,
        accepted_at: NOW,
        if_match: Some(condition),
    })
}

pub(super) fn delete_message(number: u8, rev: u8) -> Command {
    let rev = Rev::from_stored(rev.into());
    Command::DeleteMessage(DeleteMessage {
        key: message(number),
        rev,
        accepted_at: NOW,
        if_match: None,
    })
}

/// The expected chat and message after all commands, computed without the planner: each field has
/// the value with the highest rev, and a deleted row has no values.
pub(super) fn expected_rows(commands: &[Command]) -> (Row, Row) {
    let (mut chat, mut message) = (Row::default(), Row::default());
    for command in commands {
        match command {
            Command::CreateChat(_) => chat = created(chat),
            Command::CreateMessage(_) => message = created(message),
            Command::EditChat(edit) => apply_edit(
                &mut chat,
                edit.rev,
                edit.name.is_some(),
                edit.metadata.is_some(),
            ),
            Command::EditMessage(edit) => apply_edit(
                &mut message,
                edit.rev,
                edit.content.is_some(),
                edit.metadata.is_some(),
            ),
            Command::DeleteChat(delete) => {
                apply_edit(&mut chat, delete.rev, false, false);
                chat.deleted = true;
                message.deleted = true;
            }
            Command::DeleteMessage(delete) => {
                apply_edit(&mut message, delete.rev, false, false);
                message.deleted = true;
            }
            Command::SetReaction(_) | Command::IndexRows(_) => {}
        }
    }
    for row in [&mut chat, &mut message] {
        if row.deleted {
            (row.text, row.metadata) = (0, 0);
        }
    }
    (chat, message)
}

fn created(row: Row) -> Row {
    let text = if row.text_rev == 0 { CREATED } else { row.text };
    let metadata = if row.metadata_rev == 0 {
        CREATED
    } else {
        row.metadata
    };
    Row {
        created: true,
        text,
        metadata,
        ..row
    }
}

fn apply_edit(row: &mut Row, rev: Rev, text: bool, metadata: bool) {
    let rev = to_u8(rev);
    if text && rev > row.text_rev {
        (row.text, row.text_rev) = (edited_value(rev), rev);
    }
    if metadata && rev > row.metadata_rev {
        (row.metadata, row.metadata_rev) = (edited_value(rev), rev);
    }
    row.rev = row.rev.max(rev);
}

// --------------------------------------------------------------------------- conversions of values

fn edited_value(rev: u8) -> u8 {
    10 + rev
}

pub(super) fn chat() -> ChatKey {
    ChatKey {
        app: AppId::from_stored(1),
        number: number(1),
    }
}

pub(super) fn message(place: u8) -> MessageKey {
    chat().message(number(place))
}

pub(super) fn number(value: u8) -> Number {
    Number::new(value.into()).expect("numbers here are small and above 0")
}

pub(super) fn uid(byte: u8) -> Uid {
    Uid::from_digest([byte; 16])
}

pub(super) fn name(value: u8) -> Name {
    Name::parse(value.to_string()).expect("digits are a name")
}

pub(super) fn content(value: u8) -> Content {
    Content::parse(value.to_string()).expect("digits are content")
}

pub(super) fn metadata(value: u8) -> Metadata {
    Metadata::parse(format!("{{\"value\":{value}}}")).expect("this is a JSON object")
}

pub(super) fn value_of(metadata: &Metadata) -> u8 {
    let digits: String = metadata
        .as_str()
        .chars()
        .filter(char::is_ascii_digit)
        .collect();
    digits.parse().expect("metadata was made from a value")
}

pub(super) fn to_u8(rev: Rev) -> u8 {
    rev.get().try_into().expect("revs here are small")
}
