//! Reads all that a place contains, without the API.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::files::open_bucket;
use futures::{StreamExt, TryStreamExt};
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::{AMQPValue, FieldTable};
use model::clock;
use model::journal::Entry;
use ports::FileStore;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Executor, Row};
use std::fs;
use std::path::Path;
use testkit::cluster::Cluster;
use testkit::queues::JOURNAL;
use testkit::servers::connect_to_database;

/// All files below it. One that is removed meanwhile is empty.
pub(super) fn directory(path: &Path) -> Vec<u8> {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flatten()
            .flat_map(|entry| directory(&entry.path()))
            .collect(),
        Err(_) => fs::read(path).unwrap_or_default(),
    }
}

/// The terms in the files of all segments, also of deleted documents and of replaced segments.
pub(super) fn embedded_index(path: &Path) -> Vec<u8> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries
            .flatten()
            .flat_map(|entry| embedded_index(&entry.path()))
            .collect();
    }
    let read = || {
        let mut terms = Vec::new();
        let index = tantivy::Index::open_in_dir(path.parent()?).ok()?;
        let id = tantivy::index::SegmentId::from_uuid_string(path.file_stem()?.to_str()?).ok()?;
        let segment =
            tantivy::SegmentReader::open(&index.segment(index.new_segment_meta(id, 0))).ok()?;
        for (field, _) in index
            .schema()
            .fields()
            .filter(|(_, field)| field.is_indexed())
        {
            let inverted = segment.inverted_index(field).ok()?;
            let mut stream = inverted.terms().stream().ok()?;
            while stream.advance() {
                terms.extend(stream.key());
            }
        }
        Some(terms)
    };
    // Only a segment that is being written or removed cannot be read.
    path.extension()
        .filter(|it| *it == "term")
        .and_then(|_| read())
        .unwrap_or_default()
}

/// Without the copies that `Cluster::copy_database` has made.
pub(super) async fn tables(cluster: &Cluster) -> Vec<u8> {
    let (mut database, mut all) = (
        connect_to_database(cluster.setting("CHAT_MYSQL_URL"))
            .await
            .unwrap(),
        Vec::new(),
    );
    for table in database.fetch_all("SHOW TABLES").await.unwrap() {
        let table: String = table.get_unchecked(0);
        if table.starts_with("copy_of_") {
            continue;
        }
        for row in database
            .fetch_all(sqlx::raw_sql(AssertSqlSafe(format!(
                "SELECT * FROM {table}"
            ))))
            .await
            .unwrap()
        {
            for column in 0..row.len() {
                let value = row
                    .get_unchecked::<Option<Vec<u8>>, _>(column)
                    .unwrap_or_default();
                // The log of changes has users in base64.
                let in_log = value.windows(13).any(|part| part == b"bWFya2VkdXNlc");
                all.extend(if in_log { super::USER.into() } else { value });
            }
        }
    }
    all
}

/// The name, if the only shard has it as a term. The statistics of terms include deleted documents.
pub(super) async fn author_in_index(cluster: &Cluster, author: &str) -> Vec<u8> {
    let (server, prefix) = (
        cluster.setting("CHAT_ELASTICSEARCH_URL"),
        cluster.settings().1,
    );
    let (http, mut found) = (testkit::http::http(), Vec::new());
    let indices: Value = http
        .get(format!("{server}/{prefix}-*"))
        .send()
        .await
        .unwrap()
        .json()
        .await
        .unwrap();
    for index in indices.as_object().unwrap().keys() {
        let asked = http
            .post(format!("{server}/{index}/_termvectors?routing=1"))
            .json(&json!({ "doc": { "author": author }, "term_statistics": true }));
        let terms: Value = asked
            .send()
            .await
            .unwrap()
            .error_for_status()
            .unwrap()
            .json()
            .await
            .unwrap();
        if terms["term_vectors"]["author"]["terms"][author]["doc_freq"].as_u64() > Some(0) {
            found.extend(author.bytes());
        }
    }
    found
}

pub(super) async fn redis(cluster: &Cluster) -> Vec<u8> {
    const READ_ALL: &str = "local all = {} for _, key in ipairs(redis.call('KEYS', ARGV[1])) do \
                            local kind = redis.call('TYPE', key).ok \
                            local values = kind == 'hash' and redis.call('HGETALL', key) or {redis.call('GET', key)} \
                            all[#all + 1] = key .. table.concat(values) end return table.concat(all)";
    let client = redis::Client::open(cluster.setting("CHAT_REDIS_URL")).unwrap();
    let config = redis::AsyncConnectionConfig::new()
        .set_connection_timeout(None)
        .set_response_timeout(None);
    let mut connection = client
        .get_multiplexed_async_connection_with_config(&config)
        .await
        .unwrap();
    let keys = format!("{}:*", cluster.settings().1);
    redis::cmd("EVAL")
        .arg(READ_ALL)
        .arg(0)
        .arg(keys)
        .query_async(&mut connection)
        .await
        .unwrap()
}

pub(super) async fn dead_letters(cluster: &Cluster) -> Vec<u8> {
    let letters: Vec<Value> =
        serde_json::from_str(&cluster.run(&["dlq", "ls", "--json"]).await).unwrap();
    let mut all = String::new();
    for letter in letters {
        all += &cluster
            .run(&["dlq", "show", letter["id"].as_str().unwrap()])
            .await;
    }
    all.into()
}

/// From its first entry up to the next heartbeat.
pub(super) async fn journal(cluster: &Cluster) -> Vec<u8> {
    let (now, mut all) = (clock::now(), Vec::new());
    let connection = lapin::Connection::connect(
        cluster.setting("CHAT_RABBITMQ_URL"),
        lapin::ConnectionProperties::default(),
    )
    .await
    .unwrap();
    let channel = connection.create_channel().await.unwrap();
    channel
        .basic_qos(100, BasicQosOptions::default())
        .await
        .unwrap();
    let mut from_first = FieldTable::default();
    from_first.insert(
        "x-stream-offset".into(),
        AMQPValue::LongString("first".into()),
    );
    let mut entries = channel
        .basic_consume(
            JOURNAL.into(),
            "".into(),
            BasicConsumeOptions::default(),
            from_first,
        )
        .await
        .unwrap();
    loop {
        let entry = entries.next().await.unwrap().unwrap();
        entry.ack(BasicAckOptions::default()).await.unwrap();
        all.extend(&entry.data);
        if Entry::decode(entry.data).unwrap().written_at >= now {
            connection.close(200, "done".into()).await.ok();
            return all;
        }
    }
}

pub(super) async fn bucket(cluster: &Cluster) -> Vec<u8> {
    let (bucket, mut all) = (open_bucket(cluster).await, Vec::new());
    for (file, size) in bucket.list().try_collect::<Vec<_>>().await.unwrap() {
        // It may be removed meanwhile.
        if let Ok(chunks) = bucket.get(file, 0..size).await {
            all.extend(chunks.try_collect::<Vec<_>>().await.unwrap().concat());
        }
    }
    all
}
