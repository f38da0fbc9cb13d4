//! A short test of everything that runs on Kubernetes, in a few minutes: `make e2e`. The other
//! tests in this directory belong to `make e2e-long`.

use crate::load_test::{CREATES_PER_EVENT, LoadTest};
use serde_json::{Value, json};
use testkit::client::Client;
use testkit::http::http;
use testkit::kubernetes::{NEXT_VERSION, System};
use testkit::seed::Seed;
use testkit::tour;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e`"]
async fn a_system_from_ten_lines_scales_and_is_upgraded_without_a_failed_request() {
    let system = System::installed().await;
    println!("installed");
    let key = system.addresses().admin_key.as_deref();
    tour::run_at("http://localhost", key).await;
    println!("the README's tour works through the ingress");
    send_a_file(&system).await;
    println!("a file is uploaded and downloaded through the ingress");

    let run = LoadTest::start_on(system, Seed::of_this_run()).await;
    run.scale_up_workers().await;
    let from = run.position();
    run.system.set_version(NEXT_VERSION);
    run.system.wait_for_version(NEXT_VERSION).await;
    run.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
    run.assert_no_failures(from);
    run.print_progress("the next version runs");
}

/// The file has two parts in S3, and is larger than what some ingress controllers allow by default.
async fn send_a_file(system: &System) {
    let client = Client::new(system.addresses()).await;
    let chat = client.create_chat().await;
    client.read_when_stored(&chat).await;
    // The period is a prime, so that the parts differ.
    let bytes: Vec<u8> = (0..251).cycle().take(2 << 20).collect();
    let upload = http()
        .post(format!("http://localhost{chat}/files?name=a.bin"))
        .bearer_auth(system.secret_value("chat-admin", "key"))
        .header("Content-Type", "application/octet-stream")
        .body(bytes.clone());
    let uploaded = upload.send().await.expect("the ingress answers");
    let status = uploaded.status();
    let file: Value = uploaded.json().await.expect("the response is JSON");
    assert_eq!(status, 201, "{file}");

    let body = json!({ "files": [file["id"]] });
    let message = client.create(&format!("{chat}/messages"), body).await;
    let message = client.read_when_stored(&message).await;
    assert_eq!(message["files"][0]["id"], file["id"], "{message}");

    let url = file["url"].as_str().expect("a file has a URL");
    let download = http().get(format!("http://localhost{url}")).send().await;
    let download = download.expect("the ingress answers");
    assert_eq!(download.status(), 200);
    let downloaded = download.bytes().await.expect("the download is complete");
    assert!(downloaded == bytes, "the download differs from the upload");
}
