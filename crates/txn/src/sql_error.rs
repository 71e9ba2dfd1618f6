//! The SQL errors for the errors of a transaction. This is the only place where they get their SQLSTATEs.

use base::Timestamp;
use base::memory::OutOfMemory;
use datum::Error;
use datum::datetime::timestamptz_from_epoch;
use datum::error::sqlstate as code;

/// The message of 40003. The session adds the handle of the commit.
pub const UNKNOWN_COMMIT: &str = "the outcome of the commit is unknown";

/// The hint of 40001 under SERIALIZABLE.
pub const SERIALIZABLE_HINT: &str = "Retry the transaction from its first statement. With isolation_levels = 'postgresql', transactions run as READ COMMITTED by default.";

/// The message of 55P03 for a row.
pub const NOT_OBTAINED: &str = "could not obtain lock on row";

impl From<crate::Error> for Error {
    /// A conflict or a deadlock stays in the error as its cause, because a retry first waits for the other transaction.
    fn from(error: crate::Error) -> Error {
        if error.is_retryable() { from_commit(error) } else { from_txn(&error) }
    }
}

/// The SQL error for an error of the transaction layer. It does not keep a conflict.
pub fn from_txn(error: &crate::Error) -> Error {
    match error {
        crate::Error::Conflict { .. } => serialization_failure(),
        crate::Error::Unknown { .. } => {
            Error::new(code::STATEMENT_COMPLETION_UNKNOWN, UNKNOWN_COMMIT).detail(error.to_string())
        }
        crate::Error::Locked { .. } => Error::new(code::LOCK_NOT_AVAILABLE, NOT_OBTAINED),
        crate::Error::Deadlock { .. } => Error::new(code::DEADLOCK_DETECTED, "deadlock detected"),
        crate::Error::Unavailable { waited, why } => {
            let message = match waited.is_zero() {
                true => format!("no answer from the cluster: {why}"),
                false => format!("no answer from the cluster within {:.1} s: {why}", waited.as_secs_f64()),
            };
            Error::new(code::CANNOT_CONNECT_NOW, message)
        }
        crate::Error::BelowGc { threshold, .. } => snapshot_too_old(*threshold),
        crate::Error::User(error) => error.clone(),
        crate::Error::TooLarge { .. } => Error::new(code::PROGRAM_LIMIT_EXCEEDED, error.to_string()),
        crate::Error::OutOfMemory(error) => out_of_memory(error.clone()),
        crate::Error::DiskFull => Error::new(code::DISK_FULL, "could not write: no space left on device"),
        crate::Error::Io(_) => Error::new(code::IO_ERROR, error.to_string()),
        crate::Error::Corrupt(_) => Error::new(code::DATA_CORRUPTED, error.to_string()),
        crate::Error::ReadOnly => {
            Error::new(code::READ_ONLY_SQL_TRANSACTION, "cannot write in a read-only transaction")
        }
    }
}

/// The same for a commit. Each error stays as the cause, so that an unknown outcome can get its handle.
pub fn from_commit(error: crate::Error) -> Error {
    from_txn(&error).caused_by(error)
}

/// The error 40001. The session may add which row it is about.
pub fn serialization_failure() -> Error {
    Error::new(
        code::SERIALIZATION_FAILURE,
        "could not serialize access due to read/write dependencies among transactions",
    )
    .hint(SERIALIZABLE_HINT)
}

/// A memory budget is used up, or a limit of a role or a database.
pub fn out_of_memory(error: OutOfMemory) -> Error {
    if let Some(limit) = &error.quota {
        return Error::new(code::CONFIGURATION_LIMIT_EXCEEDED, format!("{limit} is exceeded"));
    }
    Error::new(code::OUT_OF_MEMORY, "out of memory").detail(error.to_string())
}

/// `since` is the oldest timestamp that can still be read.
fn snapshot_too_old(since: Timestamp) -> Error {
    // Rounded up to the next microsecond, so that this timestamp can be read.
    let seconds = since.wall.div_ceil(1000) as f64 / 1e6;
    let since = datum::Datum::TimestampTz(timestamptz_from_epoch(seconds).unwrap_or(i64::MAX));
    let since = datum::text::to_string(&since, datum::Type::TimestampTz, datum::settings::default_settings());
    Error::new(code::SNAPSHOT_TOO_OLD, "snapshot too old")
        .detail(format!("Versions from before {since} have been removed."))
        .hint("The option --gc-ttl of the nodes sets how long old versions are kept.")
}
