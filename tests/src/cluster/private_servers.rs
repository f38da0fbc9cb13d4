//! Servers that belong to a single test, which may kill, pause, wipe and restart them.

use super::servers::Servers;
use crate::private_server::PrivateServer;
use crate::servers::{ELASTICSEARCH, MYSQL, RABBITMQ, RABBITMQ_MANAGEMENT, REDIS};
use std::time::Duration;

/// Timeout for connecting to Redis, and for each of its answers.
const TIMEOUT: Duration = Duration::from_secs(60);

/// One server of each kind.
pub struct PrivateServers {
    pub mysql: PrivateServer,
    pub redis: PrivateServer,
    pub rabbitmq: PrivateServer,
    pub elasticsearch: PrivateServer,
}

impl PrivateServers {
    /// `None`, with a printed notice, if tests have no servers.
    pub async fn start() -> Option<Self> {
        let (mysql, redis, rabbitmq, elasticsearch) = tokio::join!(
            PrivateServer::start(MYSQL),
            PrivateServer::start(REDIS),
            PrivateServer::start(RABBITMQ),
            PrivateServer::start(ELASTICSEARCH),
        );
        Some(Self {
            mysql: mysql?,
            redis: redis?,
            rabbitmq: rabbitmq?,
            elasticsearch: elasticsearch?,
        })
    }

    pub fn addresses(&self) -> Servers {
        Servers {
            database: self.mysql.address(MYSQL),
            redis: self.redis.address(REDIS),
            rabbitmq: self.rabbitmq.address(RABBITMQ),
            management: self.rabbitmq.address(RABBITMQ_MANAGEMENT),
            elasticsearch: self.elasticsearch.address(ELASTICSEARCH),
            s3: None,
        }
    }

    /// Deletes all search indices directly. Returns their number.
    pub async fn delete_indices(&self) -> usize {
        let deleted = self.addresses().remove_indices("*").await;
        deleted.expect("the indices can be deleted")
    }

    /// Sends a command to Redis.
    pub async fn send_to_redis(&self, words: &[&str]) -> redis::RedisResult<redis::Value> {
        let client = redis::Client::open(self.redis.address(REDIS))?;
        // The default timeout of half a second is too short for a busy machine.
        let config = redis::AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT));
        let connecting = client.get_multiplexed_async_connection_with_config(&config);
        let mut connection = connecting.await?;
        let mut command = redis::cmd(words[0]);
        command.arg(&words[1..]).query_async(&mut connection).await
    }
}
