//! The versions of the measured servers, for the report. A server whose version cannot be read is
//! left out, and so is RabbitMQ, because its client does not pass on the broker's version.

use super::system::System;
use crate::connection::{Connection, get};
use anyhow::{Context, Result};
use serde_json::Value;
use sqlx::{Connection as _, MySqlConnection, Row};

pub(crate) async fn versions(system: &System) -> String {
    let versions = [
        ("MySQL", mysql(system).await),
        ("Redis", redis(system).await),
        ("Elasticsearch", elasticsearch(system).await),
    ];
    let known = versions
        .into_iter()
        .filter_map(|(server, version)| Some(format!("{server} {}", version.ok()?)));
    known.collect::<Vec<_>>().join(", ")
}

async fn mysql(system: &System) -> Result<String> {
    let mut database = MySqlConnection::connect(system.setting("CHAT_MYSQL_URL")?).await?;
    let row = sqlx::query("SELECT VERSION()").fetch_one(&mut database);
    Ok(row.await?.try_get(0)?)
}

async fn redis(system: &System) -> Result<String> {
    let client = redis::Client::open(system.setting("CHAT_REDIS_URL")?)?;
    let mut connection = client.get_multiplexed_async_connection().await?;
    let mut info = redis::cmd("INFO");
    let info: String = info.arg("server").query_async(&mut connection).await?;
    let version = info
        .lines()
        .find_map(|line| line.strip_prefix("redis_version:"));
    Ok(version
        .context("the server reports no version")?
        .trim()
        .to_owned())
}

async fn elasticsearch(system: &System) -> Result<String> {
    let address = system.setting("CHAT_ELASTICSEARCH_URL")?;
    let address = address.trim_start_matches("http://").trim_end_matches('/');
    let mut connection = Connection::open(address.parse()?).await?;
    let request = get("/_nodes?filter_path=nodes.*.version");
    let response: Value = serde_json::from_slice(connection.request(&request, 200).await?)?;
    let nodes = response["nodes"]
        .as_object()
        .context("the response has no nodes")?;
    let version = nodes
        .values()
        .next()
        .and_then(|node| node["version"].as_str());
    Ok(version.context("the server reports no version")?.to_owned())
}
