//! An old client reads what a later version of the server sends.

use crate::{Accepted, Event, FoundMessage, Key, List, Problem, ProblemType};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Reads `json` with one more field, and expects to write the same without that field.
fn read_with_unknown_field<T: DeserializeOwned + Serialize>(json: &str) -> T {
    let json: String = json.split_whitespace().collect();
    let read: T = serde_json::from_str(&json.replacen('{', r#"{"later":[1],"#, 1)).unwrap();
    assert_eq!(serde_json::to_string(&read).unwrap(), json);
    read
}

#[test]
fn unknown_fields_are_ignored_and_metadata_keeps_its_digits() {
    let json = r#"{"later":[1],"number":1,"id":"u","chat_number":2,"content":"hi",
        "metadata":{"a":1.10},"rev":0,"created_at":"t","updated_at":"t",
        "message_number":1,"score":0.1,"highlight":"hi"}"#;
    let found: FoundMessage = serde_json::from_str(json).unwrap();
    let written = serde_json::to_string(&found).unwrap();
    for kept in [
        r#"{"number":1,"id":"u","chat_number":2,"content":"hi","#,
        r#""metadata":{"a":1.10},"#,
        r#""message_number":1,"score":0.1,"highlight":"hi"}"#,
    ] {
        assert!(written.contains(kept), "{written}");
    }
}

#[test]
fn unknown_values_of_enums_are_kept() {
    read_with_unknown_field::<Accepted>(r#"{"number":1,"id":"u","rev":0,"status":"later"}"#);
    read_with_unknown_field::<Event>(r#"{"id":"1-a","event":"chat.later","data":{"a":1}}"#);
    let keys: List<Key> = read_with_unknown_field(
        r#"{"data":[
            {"id":"a","access":"read","created_at":"t","expires_at":null,"revoked_at":null},
            {"id":"b","access":"later","created_at":"t","expires_at":null,"revoked_at":null}
        ],"next":null}"#,
    );
    let access = Vec::from_iter(keys.data.iter().map(|key| key.access.as_str()));
    assert_eq!(access, ["read", "later"]);
}

#[test]
fn a_problem_may_have_an_unknown_type_and_cause() {
    let problem: Problem = read_with_unknown_field(
        r#"{"type":"urn:chatsystem:problem:long-gone","title":"Later","status":410,"detail":"d",
            "instance":"i","errors":[],"cause":"later"}"#,
    );
    assert!(!problem.is(ProblemType::Gone));
}
