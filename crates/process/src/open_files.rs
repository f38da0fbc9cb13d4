//! Fits the number of connections to the number of files that the process may open.

use crate::settings::Serving;

/// For the database, the index, webhooks, the admin port, and connections that are ending.
const RESERVE: u64 = 640;

/// Raises the limit of open files as far as it is allowed, and returns settings that keep to it.
/// containerd 2 starts processes with a limit of 1,024.
pub fn fit_to_open_files(settings: &Serving) -> Serving {
    let mut fitted = settings.clone();
    let open_files = match rlimit::increase_nofile_limit(u64::MAX) {
        Ok(open_files) => open_files,
        Err(error) => {
            tracing::warn!(%error, "cannot raise the limit of open files");
            return fitted;
        }
    };
    let wanted = (settings.max_connections, settings.max_streams);
    let (max_connections, max_streams) = fit(wanted, open_files);
    if (max_connections, max_streams) == wanted {
        tracing::info!(
            open_files,
            max_connections,
            max_streams,
            "limits of this process"
        );
    } else {
        tracing::warn!(
            open_files,
            max_connections,
            max_streams,
            needed_files = RESERVE + u64::from(wanted.0 + wanted.1),
            "CHAT_MAX_CONNECTIONS and CHAT_MAX_STREAMS were lowered; raise the hard limit of open files"
        );
    }
    (fitted.max_connections, fitted.max_streams) = (max_connections, max_streams);
    fitted
}

/// Connections and streams can each use at least half of the remaining files.
fn fit((connections, streams): (u32, u32), open_files: u64) -> (u32, u32) {
    let left = u32::try_from(open_files - RESERVE.min(open_files / 2)).unwrap_or(u32::MAX);
    let streams = streams.min(left.saturating_sub(connections).max(left / 2));
    (connections.min(left - streams), streams)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_and_streams_leave_a_reserve_of_files() {
        for (wanted, open_files, expected) in [
            ((1_000, 10_000), u64::MAX, (1_000, 10_000)),
            ((1_000, 10_000), 4_096, (1_000, 2_456)),
            ((1_000, 10_000), 1_024, (256, 256)),
            ((1_000, 0), 1_024, (512, 0)),
        ] {
            assert_eq!(fit(wanted, open_files), expected);
        }
    }
}
