//! The OpenAPI document of this API, for tests that must hold for every operation in it.

use http::Method;
use serde_json::Value;
use std::sync::LazyLock;

pub(crate) static DOCUMENT: LazyLock<Value> = LazyLock::new(api::document);

pub(crate) const FILE_ID: &str = "019b7ca9-9a02-7d15-b3c8-5e1f07a94d26";

pub(crate) struct Operation {
    pub(crate) method: Method,
    /// The path with the names of its parameters.
    pub(crate) template: &'static str,
    pub(crate) description: &'static Value,
}

impl Operation {
    /// The path for the first chat and message of this application, and for the user `ada`.
    pub(crate) fn path(&self, token: &str) -> String {
        self.template
            .replace("{token}", token)
            .replace("{chat_number}", "1")
            .replace("{message_number}", "1")
            .replace("{key_id}", "0123456789abcdef")
            .replace("{webhook_id}", "0123456789abcdef")
            .replace("{file_id}", FILE_ID)
            .replace("{user}", "ada")
            .replace("{emoji}", "%F0%9F%91%8D")
            + match self.description["operationId"].as_str() {
                Some("upload_file") => "?name=a",
                Some("download_file") => "?expires=1&signature=a",
                _ => "",
            }
    }

    /// False for the download of a file, whose URL is signed instead.
    pub(crate) fn needs_credential(&self) -> bool {
        self.description["security"] != serde_json::json!([{}])
    }

    /// Such as `GET /api/v1/chats`.
    pub(crate) fn route(&self) -> String {
        format!("{} {}", self.method, self.template)
    }
}

pub(crate) fn operations() -> impl Iterator<Item = Operation> {
    let paths = DOCUMENT["paths"].as_object().unwrap().iter();
    paths.flat_map(|(template, methods)| {
        let methods = methods.as_object().unwrap().iter();
        methods.map(move |(method, description)| Operation {
            method: method.to_uppercase().parse().unwrap(),
            template,
            description,
        })
    })
}
