//! The addresses of a running system, regardless of who started it and how many processes it has.

use crate::queues::Queues;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses {
    /// Base URLs without a path, such as `http://127.0.0.1:8080`. Requests go to each in turn.
    pub apis: Vec<String>,
    /// Base URLs of the admin ports, on which every process serves health and metrics.
    pub admins: Vec<String>,
    /// `None`: the system runs without keys.
    pub admin_key: Option<String>,
    /// The queues between the processes. `None`: a single process, which stores everything before
    /// it responds.
    pub queues: Option<Queues>,
}

impl Addresses {
    /// Host and port of an API, for tests that use TCP directly.
    pub fn api_host(&self) -> &str {
        let api = self.apis.first().expect("a system has an API");
        api.trim_start_matches("http://")
    }
}
