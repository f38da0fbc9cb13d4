//! Conformance tests of `Numbers`, `Limiter` and `Applications` on Redis, and tests of what happens
//! when Redis fails.

mod applications;
mod bounds;
mod campaigns;
mod cluster;
mod faults;
mod limiter;
mod numbers;
mod private_redis;
mod replica;
mod requirements;
mod sentinel;
mod server;
mod takers;

use adapters::redis::RedisServer;
use model::endpoint::{Endpoint, Trust};
use testkit::servers;

/// The shared server, with a key prefix that only one test uses. Dropping this deletes the keys
/// with this prefix.
struct Shared {
    url: String,
    prefix: String,
}

impl Shared {
    /// Prints `SKIPPED` and returns `None` if there is no server.
    fn new() -> Option<Self> {
        let url = servers::address(servers::REDIS)?;
        let prefix = format!("test-{:032x}", rand::random::<u128>());
        Some(Self { url, prefix })
    }

    fn open(&self) -> RedisServer {
        RedisServer::open(&endpoint(&self.url), &self.prefix)
            .expect("the address of the shared server is valid")
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        delete_keys(&self.url, &self.prefix).expect("the keys of the test can be deleted");
    }
}

fn delete_keys(url: &str, prefix: &str) -> redis::RedisResult<()> {
    let mut connection = redis::Client::open(url)?.get_connection()?;
    let keys: Vec<String> = redis::cmd("KEYS")
        .arg(format!("{prefix}:*"))
        .query(&mut connection)?;
    for key in keys {
        redis::cmd("DEL").arg(key).exec(&mut connection)?;
    }
    Ok(())
}

fn endpoint(url: &str) -> Endpoint {
    Endpoint {
        url: url.to_owned().into(),
        trust: Trust {
            ca_pem: None,
            plaintext: true,
        },
    }
}
