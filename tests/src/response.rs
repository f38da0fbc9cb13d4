//! A response of the API, and what tests expect of it.

use reqwest::header::HeaderMap;
use serde_json::Value;

#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    /// `Null` if the body is not JSON.
    pub body: Value,
    pub text: String,
    /// The body of a file; otherwise empty.
    pub bytes: Vec<u8>,
}

impl Response {
    pub fn new(status: u16, headers: HeaderMap, body: impl Into<Vec<u8>>) -> Self {
        let (text, bytes) = if headers.contains_key("content-disposition") {
            (String::new(), body.into())
        } else {
            (
                String::from_utf8(body.into()).expect("the body is text"),
                Vec::new(),
            )
        };
        Self {
            status,
            headers,
            body: serde_json::from_str(&text).unwrap_or_default(),
            text,
            bytes,
        }
    }

    /// Panics on another status.
    #[track_caller]
    pub fn expect(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{self:?}");
        self
    }

    /// Panics unless these are problem details of the type that ends in `slug`.
    #[track_caller]
    pub fn expect_problem(self, status: u16, slug: &str) -> Self {
        let response = self.expect(status);
        assert_eq!(response.problem_slug(), Some(slug), "{response:?}");
        response
    }

    /// Panics unless this is a 400 whose errors name exactly these fields.
    #[track_caller]
    pub fn expect_invalid(self, fields: &[&str]) -> Self {
        let response = self.expect_problem(400, "invalid-request");
        let errors = response.body["errors"].as_array();
        let invalid: Vec<&str> = errors
            .expect("problem details have errors")
            .iter()
            .filter_map(|error| error["field"].as_str())
            .collect();
        assert_eq!(invalid, fields, "{response:?}");
        response
    }

    /// Panics unless the detail of the problem contains this text.
    #[track_caller]
    pub fn expect_detail(self, part: &str) -> Self {
        let detail = self.body["detail"].as_str().unwrap_or_default();
        assert!(detail.contains(part), "{part:?} is not in {self:?}");
        self
    }

    /// The type of the problem details, without its prefix. `None` if the response has no problem
    /// details.
    pub fn problem_slug(&self) -> Option<&str> {
        let problem_type = self.body["type"].as_str()?;
        problem_type.strip_prefix("urn:chatsystem:problem:")
    }

    /// The value of a header. Empty if the response does not have it.
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name);
        value.map_or("", |value| value.to_str().unwrap_or("(not text)"))
    }

    #[track_caller]
    pub fn location(&self) -> String {
        assert_ne!(self.header("location"), "", "{self:?}");
        self.header("location").to_owned()
    }

    pub fn replayed(&self) -> bool {
        self.header("idempotent-replayed") == "true"
    }

    /// Path and query of the next page.
    pub fn next_link(&self) -> Option<String> {
        let target = self.header("link").strip_prefix('<')?;
        target.strip_suffix(">; rel=\"next\"").map(str::to_owned)
    }

    #[track_caller]
    pub fn number(&self) -> u64 {
        self.body["number"]
            .as_u64()
            .expect("the response has a number")
    }

    #[track_caller]
    pub fn id(&self) -> &str {
        self.string("id")
    }

    /// Panics unless this field of the body is a string.
    #[track_caller]
    pub fn string(&self, field: &str) -> &str {
        let value = self.body[field].as_str();
        value.unwrap_or_else(|| panic!("{field} is not a string in {self:?}"))
    }

    /// The numbers of the chats or messages in a page of a list or of a search.
    #[track_caller]
    pub fn numbers(&self) -> Vec<u64> {
        let list = self.body.get("data").unwrap_or(&self.body["messages"]);
        let objects = list.as_array().expect("the response is a page").iter();
        let numbers: Option<_> = objects.map(|object| object["number"].as_u64()).collect();
        numbers.expect("every object has a number")
    }
}
