//! Metrics of files.

use crate::declare::counter;
use crate::declare_metrics;
use prometheus::IntCounter;

declare_metrics!(
    static UPLOADED_BYTES: IntCounter = counter(
        "chat_uploaded_bytes_total",
        "Bytes of the files that were uploaded completely.",
    );
    static DOWNLOADED_BYTES: IntCounter = counter(
        "chat_downloaded_bytes_total",
        "Bytes of files that were read for clients.",
    );
    static REMOVED_FILES: IntCounter = counter(
        "chat_removed_files_total",
        "Files whose bytes were deleted.",
    );
    static STORE_ERRORS: IntCounter = counter(
        "chat_file_store_errors_total",
        "Calls to the store for files that failed.",
    );
);

pub fn uploaded(bytes: u64) {
    UPLOADED_BYTES.inc_by(bytes);
}

pub fn downloaded(bytes: u64) {
    DOWNLOADED_BYTES.inc_by(bytes);
}

pub fn file_removed() {
    REMOVED_FILES.inc();
}

pub fn file_store_error() {
    STORE_ERRORS.inc();
}
