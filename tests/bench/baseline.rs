//! Runs a baseline server, like the chat in its own process: a subcommand of this program.

use anyhow::{Context, Result};
use axum::serve::ListenerExt;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

/// Writes its address to standard output, then serves until the process is killed.
pub(crate) async fn serve(router: axum::Router) -> Result<()> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    writeln!(std::io::stdout(), "{}", listener.local_addr()?)?;
    let listener = listener.tap_io(|stream| {
        // An error is ignored: it does not occur on loopback, and would only make the baseline
        // slower.
        stream.set_nodelay(true).ok();
    });
    Ok(axum::serve(listener, router).await?)
}

/// The baseline's process, which is killed when this is dropped.
pub(crate) struct BaselineServer {
    child: Child,
    pub(crate) address: SocketAddr,
}

impl BaselineServer {
    /// `subcommand` of this program is the server.
    pub(crate) fn start<'a>(
        subcommand: &str,
        settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self> {
        let mut child = Command::new(std::env::current_exe()?)
            .arg(subcommand)
            .envs(settings)
            .stdout(Stdio::piped())
            .spawn()?;
        let stdout = child.stdout.take().context("standard output is piped")?;
        let mut line = String::new();
        BufReader::new(stdout).read_line(&mut line)?;
        let address = line.trim().parse();
        let address = address.with_context(|| format!("expected an address, got {line:?}"));
        Ok(Self {
            address: address.inspect_err(|_| {
                child.kill().ok();
            })?,
            child,
        })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for BaselineServer {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
