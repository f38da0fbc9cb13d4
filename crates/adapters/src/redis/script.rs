//! Lua scripts that run inside Redis, and how they are called.

use super::RedisServer;
use super::connection::Request;
use super::routing::{Repeat, send};
use ::redis::{FromRedisValue, ToRedisArgs};
use model::error::Result;

pub(super) struct Script {
    code: String,
    hash: String,
}

impl Script {
    pub(super) fn new(code: &str) -> Self {
        Self {
            code: code.to_owned(),
            hash: ::redis::Script::new(code).get_hash().to_owned(),
        }
    }

    /// A script with the variable `fencing_token`.
    pub(super) fn fenced(code: &str) -> Self {
        Self::new(&[include_str!("fencing_token.lua"), code].concat())
    }

    pub(super) fn call(&self) -> Call<'_> {
        Call {
            script: self,
            keys: Vec::new(),
            arguments: Vec::new(),
        }
    }
}

/// A script with its keys and arguments. It runs on the primary of its first key.
pub(super) struct Call<'a> {
    script: &'a Script,
    /// Without the prefix, which has no influence on their slot.
    keys: Vec<String>,
    arguments: Vec<Vec<u8>>,
}

impl Call<'_> {
    pub(super) fn key(mut self, key: &str) -> Self {
        self.keys.push(key.to_owned());
        self
    }

    pub(super) fn arg(mut self, argument: impl ToRedisArgs) -> Self {
        argument.write_redis_args(&mut self.arguments);
        self
    }

    /// Runs the script, and repeats it once if the connection was lost, so that a restart of Redis
    /// causes no error. Only for scripts that may take effect twice.
    pub(super) async fn run<T: FromRedisValue>(&self, server: &RedisServer) -> Result<T> {
        self.send(server, Repeat::Once).await
    }

    /// Runs the script at most once.
    pub(super) async fn run_once<T: FromRedisValue>(&self, server: &RedisServer) -> Result<T> {
        self.send(server, Repeat::Never).await
    }

    /// Like `run`, for optional calls. `None` if the node is unavailable, without a delay if that
    /// is already known.
    pub(super) async fn try_run<T: FromRedisValue>(&self, server: &RedisServer) -> Option<T> {
        if server.primaries.allows_optional_call(self.first_key()) {
            self.run(server).await.ok()
        } else {
            None
        }
    }

    async fn send<T: FromRedisValue>(&self, server: &RedisServer, repeat: Repeat) -> Result<T> {
        let mut command = ::redis::cmd("EVALSHA");
        command.arg(&self.script.hash).arg(self.keys.len());
        let prefix = server.key_prefix()?;
        for key in &self.keys {
            command.arg([prefix.as_str(), key].concat());
        }
        command.arg(&self.arguments);
        let request = Request {
            script: Some(&self.script.code),
            ..Request::new(&command)
        };
        send(&server.primaries, self.first_key(), request, repeat).await
    }

    fn first_key(&self) -> &str {
        self.keys.first().map_or("", String::as_str)
    }
}
