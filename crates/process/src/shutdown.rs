//! Graceful shutdown: SIGTERM or SIGINT cancels one token that every part of the process listens
//! to.
//!
//! A second signal ends the process at once. That is safe: everything that was answered is stored
//! durably, and the next start recovers the rest.

use std::io;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// A token that is cancelled by the first SIGTERM or SIGINT. Must be called inside a runtime; fails
/// only where the process may not install signal handlers.
pub fn on_signal() -> io::Result<CancellationToken> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let token = CancellationToken::new();
    let stop = token.clone();
    tokio::spawn(async move {
        let mut next_signal = async || {
            tokio::select! {
                _ = terminate.recv() => "SIGTERM",
                _ = interrupt.recv() => "SIGINT",
            }
        };
        let name = next_signal().await;
        tracing::info!(signal = name, "stopping; a second signal stops at once");
        stop.cancel();
        let name = next_signal().await;
        tracing::warn!(signal = name, "stopping at once");
        #[expect(
            clippy::disallowed_methods,
            reason = "a second signal asks for an exit without destructors"
        )]
        std::process::exit(1);
    });
    Ok(token)
}
