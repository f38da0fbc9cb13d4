//! Files: uploading, sending, downloading, and when they leave.

use crate::access::send_slowly;
use crate::system::{System, TIMEOUT, advance_clock, client_of, start_system, without_keys};
use crate::users::{issue_token, join, leave, user};
use adapters::memory::limiter::MemoryLimiter;
use api::ApiSettings;
use axum::body::Body;
use futures::{StreamExt, stream};
use http::{Method, Request};
use model::{File, Uid, UploadLimits, clock};
use ports::{PART_BYTES, Ports};
use serde_json::json;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use testkit::client::application_of;
use testkit::eventually::eventually;
use tower::ServiceExt;

const GIF: &[u8] = b"GIF89a\x03\x00\x02\x00\x00\x00\x00;";

async fn expect_no_bytes(system: &System) {
    eventually(TIMEOUT, || system.files_after(0), |files| *files == 0).await;
}

#[tokio::test]
async fn a_file_is_sent_once_and_downloaded_whole_or_in_part() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let bytes = [GIF, &[7; PART_BYTES]].concat();
    let file = system
        .upload(&chat, "caf%C3%A9%22.txt", bytes.clone())
        .await
        .expect(201);
    let shown = ["name", "type", "size", "width", "height"].map(|field| file.body[field].clone());
    assert_eq!(
        json!(shown),
        json!(["café\".txt", "image/gif", bytes.len(), 3, 2])
    );

    let (messages, body) = (format!("{chat}/messages"), json!({ "files": [file.id()] }));
    let send = |key: &str| {
        system
            .call(Method::POST, &messages)
            .idempotency_key(key)
            .json(&body)
            .send()
    };
    let message = send("first").await.expect(201).location();
    assert!(send("first").await.expect(201).replayed());
    send("second")
        .await
        .expect_invalid(&["files"])
        .expect_detail("belongs to another message");
    assert!(system.download_from(&message).await == bytes);
    system
        .patch(&message, json!({ "content": "" }))
        .await
        .expect(202);

    let range = |range: &str| {
        system
            .call(Method::GET, file.string("url"))
            .header("range", range)
            .send()
    };
    let part = range("bytes=1-2").await.expect(206);
    assert_eq!(
        (&*part.bytes, part.header("content-range")),
        (&b"IF"[..], "bytes 1-2/1048590")
    );
    assert_eq!(
        part.header("content-disposition"),
        "inline; filename*=UTF-8''caf%C3%A9%22.txt"
    );
    assert_eq!(range("bytes=-3").await.expect(206).bytes, [7; 3]);
    assert_eq!(range("bytes=1048589-9999999").await.expect(206).bytes, [7]);
    range("lines=1-2").await.expect(200);
    let outside = range("bytes=1048590-")
        .await
        .expect_problem(416, "range-not-satisfiable");
    assert_eq!(outside.header("content-range"), "bytes */1048590");
}

#[tokio::test]
async fn only_members_get_a_url_and_a_changed_or_expired_one_gets_nothing() {
    let system = start_system().await;
    let (chat, foreign) = (system.create_chat().await, system.create_chat().await);
    let application = application_of(&chat);
    let (ada, bob) = (
        user(&system, application, "ada").await,
        user(&system, application, "bob").await,
    );
    ada.upload(&chat, "a", GIF)
        .await
        .expect_problem(404, "not-found");
    for name in ["ada", "bob"] {
        join(&system, &chat, name).await;
    }
    let file = ada.upload(&chat, "a", GIF).await.expect(201);
    let (path, messages, body) = (
        file.location(),
        format!("{chat}/messages"),
        json!({ "files": [file.id()] }),
    );
    bob.get(&path).await.expect(404);
    bob.post(&messages, body.clone())
        .await
        .expect_invalid(&["files"]);
    ada.post(&messages, body.clone()).await.expect(201);
    bob.get(&path).await.expect(200);
    leave(&system, &chat, "bob").await;
    bob.get(&path).await.expect(404);
    for other in [foreign, system.create_chat_in(application).await] {
        system.get(&path.replace(&chat, &other)).await.expect(404);
        system
            .post(&format!("{other}/messages"), body.clone())
            .await
            .expect_invalid(&["files"]);
    }

    let row = system
        .embedded
        .ports
        .store
        .file(Uid::parse(file.id()).unwrap())
        .await
        .unwrap()
        .unwrap();
    let url = |id: &str, expires: i64, signed: i64| {
        format!(
            "/api/v1/files/{id}?expires={expires}&signature={}",
            row.file.signature(signed)
        )
    };
    let (now, other) = (clock::now(), ada.upload(&chat, "b", GIF).await);
    let (valid, past) = (File::url_expiry(now), now.get() / 1_000);
    system.get(&url(file.id(), valid, valid)).await.expect(200);
    for refused in [
        url(file.id(), valid + 1, valid),
        url(file.id(), past, past),
        url(other.id(), valid, valid),
        url(file.id(), valid, valid) + "A",
    ] {
        system.get(&refused).await.expect_problem(404, "not-found");
    }
}

#[tokio::test]
async fn a_member_who_is_removed_during_an_upload_gets_no_file() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    join(&system, &chat, "ada").await;
    let (token, files) = (
        issue_token(&system, application_of(&chat), "ada").await,
        format!("{chat}/files?name=a"),
    );
    assert_eq!(
        send_slowly(
            &system,
            (Method::POST, &files, &token),
            "a",
            leave(&system, &chat, "ada")
        )
        .await,
        404
    );
    expect_no_bytes(&system).await;
}

#[tokio::test]
async fn a_refused_upload_says_why_and_leaves_no_bytes() {
    let uploads = UploadLimits {
        max_bytes: 2 << 20,
        media_types: vec!["image/*".to_owned()],
    };
    let system = System::with(ApiSettings {
        uploads,
        ..without_keys()
    })
    .await;
    let chat = system.create_chat().await;
    let (files, part) = (
        format!("{chat}/files?name=a"),
        [GIF, &[0; PART_BYTES]].concat(),
    );
    system
        .upload(&chat, "a", part.repeat(2))
        .await
        .expect_problem(413, "body-too-large")
        .expect_detail("2097152 bytes");
    system
        .upload(&chat, "a.gif", "<html>")
        .await
        .expect_problem(415, "unsupported-media-type")
        .expect_detail("text/html; send one of image/*");
    system
        .upload(&chat, "a", "")
        .await
        .expect_invalid(&["(body)"]);
    system
        .upload(&chat, "a%0Ab", GIF)
        .await
        .expect_invalid(&["name"]);
    let form = system
        .call(Method::POST, &files)
        .raw("multipart/form-data; boundary=a", GIF);
    form.send().await.expect(415).expect_detail("--data-binary");

    // These fail after their first part was stored.
    let (too_large, cut_off) = (
        stream::iter([Ok(part.clone())]),
        stream::iter([Err(io::Error::other("cut off"))]),
    );
    for (rest, status) in [
        (too_large.boxed(), 413),
        (cut_off.boxed(), 400),
        (stream::pending().boxed(), 408),
    ] {
        let body = Body::from_stream(stream::iter([Ok(part.clone())]).chain(rest));
        let upload = tokio::spawn(
            system
                .router
                .clone()
                .oneshot(Request::post(&files).body(body).unwrap()),
        );
        if status == 408 {
            eventually(TIMEOUT, || system.files_after(0), |files| *files == 1).await;
            while !upload.is_finished() {
                advance_clock(Duration::from_secs(1)).await;
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        assert_eq!(upload.await.unwrap().unwrap().status(), status);
        expect_no_bytes(&system).await;
    }
}

#[tokio::test]
async fn files_count_in_the_quota_and_those_of_a_refused_message_can_be_sent_again() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let set_quota = async |quota| {
        system
            .put(&format!("{application}/quota"), quota)
            .await
            .expect(200)
    };
    let file = system.upload(&chat, "a", [1; 5_000]).await.expect(201);
    system
        .get_until(application, |read| read.body["used"]["bytes"] == 5_000)
        .await;
    set_quota(json!({ "messages": 0, "bytes": 9_000 })).await;
    system
        .upload(&chat, "a", [1; 5_000])
        .await
        .expect_problem(403, "quota-exceeded");
    let (messages, body) = (format!("{chat}/messages"), json!({ "files": [file.id()] }));
    system
        .post(&messages, body.clone())
        .await
        .expect_problem(403, "quota-exceeded");
    set_quota(json!({ "messages": 1, "bytes": 9_000 })).await;
    system.post(&messages, body).await.expect(201);
}

#[tokio::test]
async fn bytes_are_deleted_with_their_message_or_chat_and_a_day_after_an_unused_upload() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let (message, file) = system.send_file(&chat, "a", GIF).await;
    system.send_file(&chat, "b", GIF).await;
    system.upload(&chat, "unused", GIF).await.expect(201);
    assert_eq!(system.files_after(23).await, 3);
    system.files_after(24).await;
    assert_eq!(system.files_after(25).await, 2);

    let url = system.get(&file).await.expect(200);
    system.delete(&message).await.expect(202);
    system.get(url.string("url")).await.expect(404);
    eventually(TIMEOUT, || system.files_after(0), |files| *files == 1).await;
    system.delete(&chat).await.expect(202);
    expect_no_bytes(&system).await;
    eventually(
        TIMEOUT,
        || system.count("SELECT COUNT(*) FROM files"),
        |rows| *rows == 0,
    )
    .await;
}

#[tokio::test]
async fn without_a_store_only_uploads_are_refused() {
    let system = start_system().await;
    let ops = ops::Ops::new(Ports {
        files: None,
        ..system.embedded.ports.clone()
    });
    let client = client_of(api::router(
        ops,
        Arc::new(MemoryLimiter::default()),
        without_keys(),
    ));
    let chat = client.create_chat().await;
    client
        .upload(&chat, "a", GIF)
        .await
        .expect_problem(403, "forbidden")
        .expect_detail("CHAT_S3_URL");
    client.create_message(&chat, "text").await;
}
