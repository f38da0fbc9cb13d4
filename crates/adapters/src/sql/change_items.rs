//! The text in which an entry of the log keeps its changes.
//!
//! `c7 e7.12 d7@YWRh,reader,0,0`: chat 7 was created, its message 12 was edited, and a member has
//! left it. A user is in base64, here followed by the role, `muted` and `is_private`. A
//! reaction is a message, a user and an emoji in base64: `c7.12@YWRh,8J-RjQ`. `d7.1.90`: retention
//! has removed the messages 1 to 90.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::{Change, ChangeKind, ChangedMember, Emoji, Number, Reaction, Subject, User};

pub(super) fn encode_items(changes: &[Change]) -> String {
    changes.iter().map(encode).collect::<Vec<_>>().join(" ")
}

pub(super) fn decode_items(items: &str) -> Option<Vec<Change>> {
    items.split(' ').map(decode).collect()
}

fn encode(change: &Change) -> String {
    let (kind, chat) = (code(change.kind), change.chat);
    match &change.subject {
        Subject::Chat => format!("{kind}{chat}"),
        Subject::Message(message) => format!("{kind}{chat}.{message}"),
        Subject::Truncation(through) => format!("{kind}{chat}.1.{through}"),
        Subject::Member(member) => {
            let (user, role) = (
                URL_SAFE_NO_PAD.encode(member.user.as_str()),
                member.role.as_str(),
            );
            let [muted, is_private] = [member.muted, member.is_private].map(u8::from);
            format!("{kind}{chat}@{user},{role},{muted},{is_private}")
        }
        Subject::Reaction(message, Reaction { emoji, user }) => {
            let [user, emoji] =
                [user.as_str(), emoji.as_str()].map(|it| URL_SAFE_NO_PAD.encode(it));
            format!("{kind}{chat}.{message}@{user},{emoji}")
        }
    }
}

fn decode(item: &str) -> Option<Change> {
    let kinds = [ChangeKind::Created, ChangeKind::Edited, ChangeKind::Deleted];
    let kind = kinds
        .into_iter()
        .find(|kind| item.starts_with(code(*kind)))?;
    let (numbers, details) = item[1..].split_once('@').unwrap_or((&item[1..], ""));
    let number = |text: &str| Number::new(text.parse().ok()?);
    let numbers: Vec<Number> = numbers.split('.').map(number).collect::<Option<_>>()?;
    let details: Vec<&str> = details.split_terminator(',').collect();
    let subject = match (&numbers[1..], &details[..]) {
        ([], []) => Subject::Chat,
        ([message], []) => Subject::Message(*message),
        ([_, through], []) => Subject::Truncation(*through),
        ([], [user, role, muted, is_private]) => Subject::Member(ChangedMember {
            user: User::from_stored(decode_text(user)?),
            role: role.parse().ok()?,
            muted: *muted == "1",
            is_private: *is_private == "1",
        }),
        ([message], [user, emoji]) => Subject::Reaction(
            *message,
            Reaction {
                user: User::from_stored(decode_text(user)?),
                emoji: Emoji::from_stored(decode_text(emoji)?),
            },
        ),
        _ => return None,
    };
    Some(Change {
        kind,
        chat: numbers[0],
        subject,
    })
}

fn decode_text(encoded: &str) -> Option<String> {
    String::from_utf8(URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
}

fn code(kind: ChangeKind) -> char {
    match kind {
        ChangeKind::Created => 'c',
        ChangeKind::Edited => 'e',
        ChangeKind::Deleted => 'd',
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Role;

    #[test]
    fn items_are_read_as_they_were_written() {
        let items = "c7 e7.12 d7@YSBALg,moderator,1,0";
        let changes = decode_items(items).unwrap();
        let subjects = Vec::from_iter(changes.iter().map(|change| change.subject.clone()));
        let member = ChangedMember {
            user: User::parse("a @.").unwrap(),
            role: Role::Moderator,
            muted: true,
            is_private: false,
        };
        let message = Subject::Message(Number::new(12).unwrap());
        assert_eq!(subjects, [Subject::Chat, message, Subject::Member(member)]);
        assert_eq!(encode_items(&changes), items);
    }

    #[test]
    fn damaged_items_are_refused() {
        for damaged in [
            "",
            "x7",
            "c",
            "c0",
            "c7.",
            "c7.x",
            "c7  c8",
            "é7",
            "c7@!,reader,0,0",
            "c7@YQ",
        ] {
            assert_eq!(decode_items(damaged), None, "{damaged}");
        }
    }
}
