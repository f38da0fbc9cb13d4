//! A Redis server for one test, with the calls that tests of the adapters need.

use super::endpoint;
use adapters::redis::RedisServer;
use std::ops::{Deref, DerefMut};
use testkit::private_server::PrivateServer;
use testkit::servers::REDIS;

pub(crate) struct PrivateRedis(PrivateServer);

impl PrivateRedis {
    pub(crate) async fn start() -> Option<Self> {
        PrivateServer::start(REDIS).await.map(Self)
    }

    pub(crate) async fn start_with(arguments: &'static [&'static str]) -> Option<Self> {
        let server = PrivateServer::start_with(REDIS, arguments).await;
        server.map(Self)
    }

    pub(crate) fn command(&self, words: &[&str]) -> redis::RedisResult<redis::Value> {
        let mut connection = redis::Client::open(self.url())?.get_connection()?;
        let mut command = redis::cmd(words[0]);
        command.arg(&words[1..]).query(&mut connection)
    }

    pub(crate) fn open(&self) -> RedisServer {
        RedisServer::open(&endpoint(&self.url()), "test").expect("the address is valid")
    }

    pub(crate) fn url(&self) -> String {
        self.address(REDIS)
    }
}

impl Deref for PrivateRedis {
    type Target = PrivateServer;

    fn deref(&self) -> &PrivateServer {
        &self.0
    }
}

impl DerefMut for PrivateRedis {
    fn deref_mut(&mut self) -> &mut PrivateServer {
        &mut self.0
    }
}
