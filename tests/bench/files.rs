//! Many large uploads at once, and downloads beside tower-http's `ServeFile`.

use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::connection::{Connection, get};
use crate::load::Until;
use crate::machine::memory;
use crate::results::Results;
use crate::server::Server;
use crate::users::{SETTINGS, measure_other};
use anyhow::{Context, Result};
use axum::serve::ListenerExt;
use serde_json::Value;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use tower_http::services::ServeFile;

const UPLOADS: usize = 100;
const FILE_BYTES: usize = 25 << 20;

pub(crate) async fn measure_standalone(
    dir: &Path,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let server = Server::start(&dir.join("files"), SETTINGS)?;
    measure_uploads(server.api, server.id(), workload, results).await?;

    let (application, bytes) = (
        Application::create(server.api, ADMIN_KEY, 1).await?,
        random_file(),
    );
    let mut connection = Connection::open(server.api).await?;
    let file: Value = serde_json::from_slice(
        connection
            .request(&upload(&application, &application.key, &bytes), 201)
            .await?,
    )?;
    let download = Arc::new(vec![get(file["url"]
        .as_str()
        .context("a file has a URL")?)]);

    std::fs::write(dir.join("served"), bytes)?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let baseline = Application::nonexistent(listener.local_addr()?, 0);
    let router = axum::Router::new().fallback_service(ServeFile::new(dir.join("served")));
    let serving = tokio::spawn(
        axum::serve(
            listener.tap_io(|socket| drop(socket.set_nodelay(true))),
            router,
        )
        .into_future(),
    );
    for _ in 0..workload.rounds {
        for (name, server) in [("download", &application), ("ServeFile", &baseline)] {
            server
                .load(1, &download, 200, Until::Count(40))
                .await?
                .record(name, results);
        }
    }
    serving.abort();
    Ok(())
}

/// Fails if an upload is refused. `process` is that of the API.
pub(crate) async fn measure_uploads(
    api: SocketAddr,
    process: u32,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let other = Application::create(api, ADMIN_KEY, 1).await?;
    let application = Application::create(api, ADMIN_KEY, 1).await?;
    let (tokens, bytes) = (application.add_members(1, UPLOADS).await?, random_file());
    let uploads = Arc::new(Vec::from_iter(
        tokens
            .iter()
            .map(|token| upload(&application, token, &bytes)),
    ));
    // The messages of the other application need memory, too. It is read only once, because a
    // process keeps the memory of an earlier round.
    measure_other(&other).await?;
    let before = memory(process)?.resident_mb;
    for _ in 0..workload.rounds {
        measure_other(&other)
            .await?
            .record("beside no uploads", results);
        let started = Instant::now();
        let watch = async {
            loop {
                measure_other(&other)
                    .await?
                    .record("beside uploads", results);
            }
        };
        tokio::select! {
        uploaded = application.load(UPLOADS, &uploads, 201, Until::Count(UPLOADS)) => uploaded?,
        failed = watch => return failed,
        };
        results.add("uploads", "s", started.elapsed().as_secs_f64());
        results.add("uploads memory", "MB", memory(process)?.peak_mb - before);
    }
    Ok(())
}

fn random_file() -> Vec<u8> {
    let mut bytes = vec![0; FILE_BYTES];
    rand::fill(&mut bytes[..]);
    bytes
}

fn upload(application: &Application, key: &str, bytes: &[u8]) -> Vec<u8> {
    let (path, length) = (&application.path, bytes.len());
    let head = format!(
        "POST {path}/chats/1/files?name=a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {key}\r\nContent-Length: {length}\r\n\r\n"
    );
    [head.as_bytes(), bytes].concat()
}
