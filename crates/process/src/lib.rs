//! What the server programs share: settings, logging, signals, the HTTP server, the admin port,
//! and how they start and exit.

mod admin;
mod command_line;
pub mod logging;
mod open_files;
mod run;
mod serve;
pub mod settings;
pub mod shutdown;

pub use admin::{AdminServer, admin_router};
pub use command_line::is_known;
pub use logging::ACCESS_LOG;
pub use open_files::fit_to_open_files;
pub use run::{
    bind, block_on, block_on_one_thread, print, run, start_logging, start_traces, warn_of_plaintext,
};
pub use serve::{BODY_TIMEOUT, Connection, MAX_HEADERS, ServeLimits, StreamInProgress, serve};
