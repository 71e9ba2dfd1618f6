//! The greatest size of one value.
//!
//! Functions build their results without a reservation of memory. So a process with little memory lowers this limit.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::error::{Error, sqlstate};

/// 1 GiB, as in PostgreSQL.
const DEFAULT: usize = 0x3fff_ffff;

static BYTES_MAX: AtomicUsize = AtomicUsize::new(DEFAULT);

/// Lowers the limit for the whole process.
pub fn lower(bytes: usize) {
    BYTES_MAX.fetch_min(bytes, Ordering::Relaxed);
}

/// The limit, if it was lowered: the process has little memory.
pub fn lowered() -> Option<usize> {
    Some(value_bytes_max()).filter(|bytes| *bytes < DEFAULT)
}

/// Bytes that one value may have.
pub(crate) fn value_bytes_max() -> usize {
    BYTES_MAX.load(Ordering::Relaxed)
}

/// The error for a result beyond the limit: 54000, or 53200 if the limit was lowered.
#[cold]
pub(crate) fn too_large() -> Error {
    match lowered() {
        None => Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "requested length too large"),
        Some(bytes) => {
            Error::new(sqlstate::OUT_OF_MEMORY, format!("out of memory: a value is limited to {bytes} bytes"))
        }
    }
}
