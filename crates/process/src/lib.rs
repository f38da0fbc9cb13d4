//! What the server programs share: settings, logging, signals, and how they start and exit.

mod command_line;
pub mod logging;
mod run;
pub mod settings;
pub mod shutdown;

pub use command_line::is_known;
pub use run::{
    bind, block_on, block_on_one_thread, print, run, start_logging, start_traces, warn_of_plaintext,
};
