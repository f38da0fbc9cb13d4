//! Files while programs are killed and stores fail, in a backup, and in a browser.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::standalone::backup::back_up;
use adapters::identity::Identity;
use adapters::s3::Bucket;
use futures::TryStreamExt;
use model::endpoint::{Endpoint, Trust};
use model::{FileKey, Uid};
use ports::{FileStore, PART_BYTES};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;
use testkit::browser::Chromium;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::eventually::eventually;
use testkit::metrics::Metrics;
use testkit::program::{Program, command};
use testkit::proxy::{ACK, Hold, PUBLISH, Proxy, host_and_port};
use testkit::servers::connect_to_database;
use testkit::skip::require_success;

const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) async fn open_bucket(cluster: &Cluster) -> Bucket {
    let mut database = connect_to_database(cluster.setting("CHAT_MYSQL_URL"))
        .await
        .unwrap();
    let id: String =
        sqlx::query_scalar("SELECT CONCAT(id COLLATE ascii_general_ci) FROM system_id")
            .fetch_one(&mut database)
            .await
            .unwrap();
    let endpoint = Endpoint {
        url: cluster.setting("CHAT_S3_URL").into(),
        trust: Trust {
            ca_pem: None,
            plaintext: true,
        },
    };
    Bucket::open(&endpoint, Identity::known(id.parse().unwrap())).unwrap()
}

async fn files_in(bucket: &Bucket) -> BTreeSet<FileKey> {
    bucket
        .list()
        .map_ok(|(file, _)| file)
        .try_collect()
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_kill_at_any_step_each_message_has_its_file_and_all_other_bytes_are_removed() {
    let Some(mut cluster) = Cluster::start(
        Database::Mysql,
        Size {
            apis: 1,
            workers: 1,
        },
    )
    .await
    else {
        return;
    };
    let (api, bucket) = (
        cluster.members(&[Role::Api])[0],
        open_bucket(&cluster).await,
    );
    let mut proxies = Vec::new();
    for name in ["CHAT_S3_URL", "CHAT_RABBITMQ_URL"] {
        let proxy = Proxy::before(host_and_port(cluster.setting(name))).await;
        cluster.set(api, name, &proxy.instead_of(cluster.setting(name)));
        proxies.push(proxy);
    }
    let (s3, rabbitmq) = (&proxies[0], &proxies[1]);
    cluster.kill(api);
    cluster.start_again(&[api]).await;
    let mut client = Client::new(&cluster.addresses()).await;
    let (chat, bytes) = (client.create_chat().await, vec![7; PART_BYTES + 1]);
    let (messages, files) = (format!("{chat}/messages"), format!("{chat}/files?name=a"));

    // Before and after a part is stored, and before and after the message is queued.
    for (proxy, hold, held) in [
        (s3, Hold::ToServer, &b"PUT "[..]),
        (s3, Hold::ToClient, b"HTTP/1.1 200"),
        (rabbitmq, Hold::ToServer, PUBLISH),
        (rabbitmq, Hold::ToClient, ACK),
    ] {
        client.create_message(&chat, "opens the channel").await;
        let request = if std::ptr::eq(proxy, s3) {
            client
                .call(Method::POST, &files)
                .raw("application/octet-stream", bytes.clone())
        } else {
            let file = client.upload(&chat, "a", bytes.clone()).await.expect(201);
            client
                .call(Method::POST, &messages)
                .json(json!({ "files": [file.id()] }))
        };
        proxy.hold(hold);
        let request = tokio::spawn(request.try_send());
        proxy.wait_until_held(held, TIMEOUT).await;
        cluster.kill(api);
        proxy.cut();
        assert!(request.await.unwrap().is_err());
        cluster.start_again(&[api]).await;
        client = client.at(&cluster.addresses());
    }
    assert_eq!(files_in(&bucket).await.len(), 3);
    let with_file = |page: &Value| {
        page["data"]
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["files"] != json!([]))
            .cloned()
    };
    let page = client
        .get_until(&messages, |page| with_file(&page.body).is_some())
        .await;
    let message = format!("{messages}/{}", with_file(&page.body).unwrap()["number"]);
    let two_days_later = async || {
        cluster
            .change_database("UPDATE files SET changed_at = changed_at - 172800000")
            .await;
        files_in(&bucket).await
    };
    let kept = eventually(TIMEOUT, two_days_later, |files| files.len() == 1)
        .await
        .pop_first()
        .unwrap();
    assert!(client.download_from(&message).await == bytes);

    // The store is away.
    s3.forward_to("127.0.0.1:1");
    s3.cut();
    client
        .upload(&chat, "a", "a")
        .await
        .expect_problem(503, "unavailable");
    client
        .read_when_stored(&client.create_message(&chat, "goes on").await)
        .await;
    assert!(
        Metrics::of(&client)
            .await
            .sum("chat_file_store_errors_total")
            > 0.0
    );

    // The audit finds bytes without a row, and a row without bytes.
    cluster.run(&["audit"]).await;
    let orphan = FileKey {
        id: Uid::from_digest([1; 16]),
        ..kept
    };
    bucket.put(orphan, 0, "a".into()).await.unwrap();
    bucket.remove(kept).await.unwrap();
    let (code, output, _) = cluster
        .exit_code_of(&["audit", "--json", "--repair"], &[])
        .await;
    let found = &serde_json::from_str::<Value>(&output).unwrap()["files"];
    assert_eq!(
        json!([code, found["orphans"][0]["id"], found["missing"][0]["id"]]),
        json!([1, orphan.id, kept.id])
    );
    eventually(TIMEOUT, two_days_later, BTreeSet::is_empty).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_backup_has_the_files_and_the_bytes_of_a_killed_upload_are_deleted() {
    use sqlx::{Connection, Executor};
    use tokio::io::AsyncWriteExt;

    let dir = tempfile::tempdir().unwrap();
    let [data, restored, copy] = ["data", "restored", "copy.db"].map(|name| dir.path().join(name));
    let mut program = Program::start(&data).await;
    let client = Client::new(&program.addresses).await;
    let (chat, bytes) = (client.create_chat().await, vec![7; PART_BYTES + 1]);
    let (message, _) = client.send_file(&chat, "a", bytes.clone()).await;
    let mut upload = tokio::net::TcpStream::connect(program.addresses.api_host())
        .await
        .unwrap();
    let head = format!(
        "POST {chat}/files?name=a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000000\r\n\r\n"
    );
    upload
        .write_all(&[head.as_bytes(), &bytes].concat())
        .await
        .unwrap();
    let directory = adapters::directory::FileDirectory::new(data.join("files"));
    let count = async || {
        directory
            .list()
            .try_collect::<Vec<_>>()
            .await
            .unwrap()
            .len()
    };
    eventually(TIMEOUT, count, |files| *files == 2).await;
    back_up(&data, &copy).await.expect(0);
    program.kill();

    let mut database = sqlx::SqliteConnection::connect(data.join("chat.db").to_str().unwrap())
        .await
        .unwrap();
    database
        .execute("UPDATE files SET changed_at = changed_at - 172800000")
        .await
        .unwrap();
    database.close().await.unwrap();
    let _restarted = Program::start(&data).await;
    eventually(TIMEOUT, count, |files| *files == 1).await;

    fs::create_dir(&restored).unwrap();
    fs::rename(&copy, restored.join("chat.db")).unwrap();
    fs::rename(dir.path().join("copy.db.files"), restored.join("files")).unwrap();
    let program = Program::start(&restored).await;
    assert!(client.at(&program.addresses).download_from(&message).await == bytes);
}

#[tokio::test]
async fn on_a_full_disk_an_upload_fails_and_gives_its_space_back() {
    const MOUNT: &str = r#"mount -t tmpfs -o size=4m tmpfs "$0" && exec "$@""#;
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    fs::create_dir_all(data.join("files")).unwrap();
    let on_small_disk = |program: &Command| {
        let mut mounting = Command::new("unshare");
        mounting
            .args(["--mount", "sh", "-c", MOUNT])
            .arg(data.join("files"))
            .arg(program.get_program());
        mounting.envs(
            program
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        mounting
    };
    if !require_success(
        "root, to mount a small disk",
        &mut on_small_disk(&Command::new("true")),
    ) {
        return;
    }
    let program = Program::start_by(on_small_disk(&command(&data, &[])), &data).await;
    let client = Client::new(&program.addresses).await;
    let chat = client.create_chat().await;
    client
        .upload(&chat, "a", vec![7; 4 << 20])
        .await
        .expect_problem(503, "unavailable");
    client.create_message(&chat, "goes on").await;
    eventually(
        TIMEOUT,
        async || client.upload(&chat, "a", vec![7; 3 << 20]).await.status,
        |status| *status == 201,
    )
    .await;
    assert!(program.log().contains("the disk is almost full"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browser_shows_an_uploaded_image_and_runs_no_uploaded_page() {
    const SCRIPT: &str = "<script>localStorage.setItem('ran', 'yes')</script>";
    const PIXEL: &[u8] =
        b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";
    /// Opens the URL in a frame of the API's origin. A download fires no event, so a fetch of the
    /// same URL that begins later has to end instead.
    const OPEN: &str = "const frame = document.body.appendChild(document.createElement('iframe')); frame.src = arguments[0]; \
                        return Promise.race([new Promise((done) => (frame.onload = done)), \
                          fetch(arguments[0]).then(() => new Promise((done) => setTimeout(done, 500)))]) \
                        .then(() => localStorage.getItem('ran'))";
    let Some(chromium) = Chromium::start().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let chat = client.create_chat().await;
    let browser = chromium
        .open(&format!("{}/docs/", program.addresses.apis[0]))
        .await;

    let svg = format!(r#"<svg xmlns="http://www.w3.org/2000/svg">{SCRIPT}</svg>"#);
    for (name, bytes) in [
        ("a.html", format!("<html>{SCRIPT}").into_bytes()),
        ("a.svg", svg.clone().into()),
        ("b.svg", format!("<?xml version=\"1.0\"?>{svg}").into()),
        ("b.html", [PIXEL, SCRIPT.as_bytes()].concat()),
    ] {
        let file = client.upload(&chat, name, bytes).await.expect(201);
        assert_eq!(
            browser.run(OPEN, &[file.string("url")]).await,
            Value::Null,
            "{name}"
        );
        let sent = client.get(file.string("url")).await;
        assert!(
            sent.header("content-security-policy")
                .starts_with("sandbox;")
        );
        assert_eq!(
            sent.header("content-disposition").starts_with("inline"),
            name == "b.html"
        );
    }
    let image = client.upload(&chat, "a.gif", PIXEL).await;
    let show = "const image = new Image(); image.src = arguments[0]; return image.decode().then(() => image.naturalWidth)";
    assert_eq!(browser.run(show, &[image.string("url")]).await, 1);

    // The same page runs if the browser takes it for one.
    let page = browser
        .run(
            "return URL.createObjectURL(new Blob([arguments[0]], { type: 'text/html' }))",
            &[SCRIPT],
        )
        .await;
    eventually(
        TIMEOUT,
        async || browser.run(OPEN, &[page.as_str().unwrap()]).await,
        |ran| ran == "yes",
    )
    .await;
}
