//! Builds requests that write many documents at once, and reads the result of each document.
//!
//! A bulk request is answered with 200 even if documents failed: only the status of each item
//! counts.

use super::schema::{document, routing};
use model::error::{Error, Result};
use ports::IndexWrite;
use serde::Deserialize;
use serde_json::json;
use std::ops::Range;

/// The maximum size of a request, unless a single document is larger. A server refuses 100 MB.
const MAX_BYTES: usize = 5 << 20;

/// A range of consecutive writes, and the body of the request for them.
pub(super) struct Bulk {
    pub(super) writes: Range<usize>,
    pub(super) body: Vec<u8>,
}

/// Requests for all writes, in order.
pub(super) fn bulks(writes: &[IndexWrite]) -> Vec<Bulk> {
    let mut bulks: Vec<Bulk> = Vec::new();
    for (position, write) in writes.iter().enumerate() {
        let lines = lines(write);
        match bulks.last_mut() {
            Some(bulk) if bulk.body.len() + lines.len() <= MAX_BYTES => {
                bulk.writes.end = position + 1;
                bulk.body.extend(lines);
            }
            _ => bulks.push(Bulk {
                writes: position..position + 1,
                body: lines,
            }),
        }
    }
    bulks
}

fn lines(write: &IndexWrite) -> Vec<u8> {
    let entry = write.entry();
    if let IndexWrite::Forget(_) = write {
        // With a version, the server would create an index that is missing.
        let action =
            json!({ "delete": { "_id": entry.uid, "routing": routing(entry.key.chat.app) } });
        return format!("{action}\n").into_bytes();
    }
    let action = json!({ "index": {
        "_id": entry.uid,
        "routing": routing(entry.key.chat.app),
        "version_type": "external_gte",
        "version": write.stored_order(),
    }});
    format!("{action}\n{}\n", document(write)).into_bytes()
}

/// Limits the response to what is needed. Otherwise it would be as long as the request.
pub(super) const FILTER: &[&str] = &["items.*.status", "items.*.error.type"];

#[derive(Deserialize)]
pub(super) struct BulkResponse {
    #[serde(default)]
    pub(super) items: Vec<Item>,
}

#[derive(Deserialize)]
pub(super) struct Item {
    #[serde(alias = "delete")]
    index: ItemResult,
}

#[derive(Deserialize)]
struct ItemResult {
    status: u16,
    error: Option<ItemError>,
}

#[derive(Deserialize)]
struct ItemError {
    #[serde(rename = "type")]
    kind: String,
}

impl Item {
    /// Whether the alias pointed to no index.
    pub(super) fn has_no_index(&self) -> bool {
        self.index.status == 404 && self.index.error.is_some()
    }

    pub(super) fn result(&self) -> Result<()> {
        let ItemResult { status, error } = &self.index;
        let kind = error.as_ref().map_or("", |error| error.kind.as_str());
        match status {
            200..300 => Ok(()),
            // A version conflict: the index already has a higher version.
            409 => Ok(()),
            // A document to delete does not exist.
            404 if error.is_none() => Ok(()),
            400 => Err(refused(kind)),
            // A server with a full disk also responds with 403 or 429, so a retry may succeed.
            _ => Err(Error::Busy(format!(
                "the index responded with status {status} {kind} for one document"
            ))),
        }
    }
}

pub(super) fn refused(kind: &str) -> Error {
    Error::Refused(format!(
        "{kind}; check the mapping of the index, or rebuild the index"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AppId, Millis, Number, Uid};
    use ports::{IndexDocument, IndexEntry};

    fn put(bytes: usize) -> IndexWrite {
        let number = Number::new(1).unwrap();
        let chat = AppId::from_stored(1).chat(number);
        let entry = IndexEntry {
            key: chat.message(number),
            uid: Uid::from_digest([7; 16]),
            version: 3,
        };
        IndexWrite::Put(IndexDocument {
            entry,
            words: "x".repeat(bytes),
            author: None,
            created_at: Millis::new(0),
        })
    }

    #[test]
    fn a_request_has_a_maximum_size_unless_a_single_document_is_larger() {
        let writes = [
            put(3 << 20),
            put(1 << 20),
            put(1 << 20),
            put(9 << 20),
            put(1),
        ];
        let ranges: Vec<_> = bulks(&writes).into_iter().map(|bulk| bulk.writes).collect();
        assert_eq!(ranges, [0..1, 1..3, 3..4, 4..5]);
        assert!(bulks(&[]).is_empty());
    }

    #[test]
    fn a_removal_is_an_empty_document_with_a_version() {
        let removal = IndexWrite::Remove(*put(1).entry());
        let text = String::from_utf8(lines(&removal)).unwrap();
        let (action, document) = text.split_once('\n').unwrap();
        assert!(action.contains("\"version\":7"), "{action}");
        assert_eq!(document, "{}\n");
    }

    #[test]
    fn the_status_of_an_item_decides_its_result() {
        let result = |status: u16| {
            let text = format!(r#"{{"index":{{"status":{status},"error":{{"type":"why"}}}}}}"#);
            serde_json::from_str::<Item>(&text).unwrap().result()
        };
        assert!(result(200).is_ok() && result(201).is_ok() && result(409).is_ok());
        for status in [403, 429, 500, 503] {
            assert!(matches!(result(status), Err(Error::Busy(_))), "{status}");
        }
        assert!(matches!(result(400), Err(Error::Refused(_))));
    }
}
