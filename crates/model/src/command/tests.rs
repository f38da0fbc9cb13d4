//! Tests of encoding and decoding queued commands, including malformed ones.

use super::*;
use crate::testing::mutated;
use crate::{FieldRevs, Number};
use proptest::prelude::*;

fn edit(name: Option<Option<Name>>) -> Envelope {
    let key = AppId::from_stored(7).chat(Number::new(9).unwrap());
    let command = EditChat {
        retention_days: None,
        key,
        rev: Rev::from_stored(3),
        name,
        metadata: None,
        accepted_at: Millis::new(5),
        if_match: None,
    };
    Envelope {
        version: VERSION,
        command: Command::EditChat(command),
        origin: Origin::default(),
    }
}

#[test]
fn an_encoded_envelope_keeps_absent_and_null_apart() {
    for name in [None, Some(None), Some(Some(Name::parse("x").unwrap()))] {
        let envelope = edit(name);
        assert_eq!(decode(&encode(&envelope)), Ok(envelope));
    }
}

#[test]
fn an_encoded_envelope_keeps_its_condition() {
    let state = FieldRevs {
        text: Rev::from_stored(3),
        metadata: Rev::CREATED,
    };
    for condition in [
        None,
        Some(IfMatch::Any),
        Some(IfMatch::OneOf(vec![state])),
        Some(IfMatch::OneOf(Vec::new())),
    ] {
        let mut envelope = edit(None);
        if let Command::EditChat(edit) = &mut envelope.command {
            edit.if_match = condition;
        }
        assert_eq!(decode(&encode(&envelope)), Ok(envelope));
    }
}

#[test]
fn a_newer_version_and_malformed_bytes_are_different_errors() {
    assert_eq!(
        decode(br#"{"version":2,"command":{"dance":{}}}"#),
        Err(DecodeError::Newer(2))
    );
    for garbage in [
        &b"\xff"[..],
        b"{}",
        b"",
        br#"{"version":1,"command":{"dance":{}},"origin":{}}"#,
    ] {
        let Err(DecodeError::Malformed(why)) = decode(garbage) else {
            panic!("malformed bytes were decoded")
        };
        assert!(!why.contains("dance"), "{why}");
    }
}

/// One command of each kind, as it is queued.
fn queued() -> Vec<Vec<u8>> {
    const CHAT: &str = r#""key":{"app":7,"number":9}"#;
    const MESSAGE: &str = r#""key":{"chat":{"app":7,"number":9},"number":3}"#;
    const CREATED: &str = r#""uid":"01a29173-ea84-7522-9ec3-8e71872ad2c5","metadata":"{\"a\":1}""#;
    const KEYED: &str = r#""fingerprint":[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15]"#;
    let commands = [
        (
            "create_chat",
            format!(r#"{CHAT},{CREATED},{KEYED},"name":"x","accepted_at":5"#),
        ),
        (
            "edit_chat",
            format!(r#"{CHAT},"rev":1,"name":null,"metadata":"{{}}","accepted_at":5"#),
        ),
        (
            "delete_chat",
            format!(r#"{CHAT},"rev":2,"accepted_at":5,"if_match":"any""#),
        ),
        (
            "create_message",
            format!(
                r#"{MESSAGE},{CREATED},"content":"é","fixed":{{"author":"a","reply_to":2}},"created_at":4,"accepted_at":5,"late":true"#
            ),
        ),
        (
            "edit_message",
            format!(
                r#"{MESSAGE},"rev":4,"content":"y","metadata":null,"accepted_at":5,"if_match":{{"one_of":[{{"text":3,"metadata":0}}]}}"#
            ),
        ),
        (
            "delete_message",
            format!(r#"{MESSAGE},"rev":5,"accepted_at":5"#),
        ),
        (
            "index_rows",
            r#""rows":[{"chat":{"app":7,"number":9},"number":3}],"bytes":70,"is_bulk":false,"accepted_at":5"#.to_owned(),
        ),
    ];
    let envelope = |(kind, fields): (&str, String)| {
        format!(
            r#"{{"version":1,"command":{{"{kind}":{{{fields}}}}},"origin":{{"request_id":"r","traceparent":"t"}}}}"#
        )
    };
    commands
        .map(|command| envelope(command).into_bytes())
        .into()
}

#[test]
fn commands_of_every_kind_are_decoded() {
    for command in queued() {
        let text = String::from_utf8_lossy(&command).into_owned();
        let decoded = decode(&command);
        let accepted_at = decoded.map(|envelope| envelope.command.accepted_at());
        assert_eq!(accepted_at, Ok(Millis::new(5)), "{text}");
    }
}

proptest! {
    #[test]
    fn every_decoded_command_can_be_encoded_again(bytes in mutated(queued())) {
        if let Ok(envelope) = decode(&bytes) {
            prop_assert_eq!(decode(&encode(&envelope)), Ok(envelope));
        }
    }
}
