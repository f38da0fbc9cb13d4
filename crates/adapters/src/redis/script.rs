//! Lua scripts that run inside Redis, and how they are called.

use super::RedisServer;
use ::redis::{FromRedisValue, ScriptInvocation, ToRedisArgs};
use model::error::Result;

pub(super) struct Script(::redis::Script);

impl Script {
    pub(super) fn new(code: &str) -> Self {
        Self(::redis::Script::new(code))
    }

    /// A script with the variable `fencing_token`.
    pub(super) fn fenced(code: &str) -> Self {
        Self::new(&[include_str!("fencing_token.lua"), code].concat())
    }

    pub(super) fn call(&self) -> Call<'_> {
        Call {
            script: &self.0,
            keys: Vec::new(),
            arguments: Vec::new(),
        }
    }
}

/// A script with its keys and arguments.
pub(super) struct Call<'a> {
    script: &'a ::redis::Script,
    /// Without the prefix.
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
        server.connection.run(true, &self.invocation(server)?).await
    }

    /// Runs the script without ever sending it twice.
    pub(super) async fn run_once<T: FromRedisValue>(&self, server: &RedisServer) -> Result<T> {
        server
            .connection
            .run(false, &self.invocation(server)?)
            .await
    }

    /// Like `run`, for optional calls. `None` if Redis is unavailable, without a delay if that is
    /// already known.
    pub(super) async fn try_run<T: FromRedisValue>(&self, server: &RedisServer) -> Option<T> {
        if server.connection.allows_optional_call() {
            self.run(server).await.ok()
        } else {
            None
        }
    }

    fn invocation(&self, server: &RedisServer) -> Result<ScriptInvocation<'_>> {
        let prefix = server.key_prefix()?;
        let mut invocation = self.script.prepare_invoke();
        for key in &self.keys {
            invocation.key([prefix.as_str(), key].concat());
        }
        invocation.arg(&self.arguments);
        Ok(invocation)
    }
}
