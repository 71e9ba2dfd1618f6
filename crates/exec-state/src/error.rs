//! Maps errors of lower layers to SQL errors: the only place where a transaction's error gets its SQLSTATE.

use base::Timestamp;
use base::memory::OutOfMemory;
use datum::Error;
use datum::error::sqlstate as code;
use proto::KvError;

pub use catalog::corrupt;

/// The error 42501.
pub fn denied(message: impl Into<String>) -> Error {
    Error::new(code::INSUFFICIENT_PRIVILEGE, message)
}

/// The message of 40003. [`crate::commit_handle`] adds the handle.
pub(crate) const UNKNOWN_COMMIT: &str = "the outcome of the commit is unknown";

/// The SQL error for an error of the transaction layer. [`crate::conflict::explain`] adds the key of a conflict.
pub fn from_txn(error: &txn::Error) -> Error {
    match error {
        txn::Error::Conflict { .. } => crate::conflict::serialization_failure(),
        txn::Error::Unknown { .. } => {
            Error::new(code::STATEMENT_COMPLETION_UNKNOWN, UNKNOWN_COMMIT).detail(error.to_string())
        }
        txn::Error::Locked { .. } => Error::new(code::LOCK_NOT_AVAILABLE, NOT_OBTAINED),
        txn::Error::Deadlock { .. } => Error::new(code::DEADLOCK_DETECTED, "deadlock detected"),
        txn::Error::Unavailable { waited, why } => {
            let message = match waited.is_zero() {
                true => format!("no answer from the cluster: {why}"),
                false => format!("no answer from the cluster within {:.1} s: {why}", waited.as_secs_f64()),
            };
            Error::new(code::CANNOT_CONNECT_NOW, message)
        }
        txn::Error::BelowGc { threshold, .. } => snapshot_too_old(*threshold),
        txn::Error::User(error) => error.clone(),
        txn::Error::TooLarge { .. } => Error::new(code::PROGRAM_LIMIT_EXCEEDED, error.to_string()),
        txn::Error::OutOfMemory(error) => out_of_memory(error.clone()),
        txn::Error::DiskFull => Error::new(code::DISK_FULL, "could not write: no space left on device"),
        txn::Error::Io(_) => Error::new(code::IO_ERROR, error.to_string()),
        txn::Error::Corrupt(_) => Error::new(code::DATA_CORRUPTED, error.to_string()),
        txn::Error::ReadOnly => {
            Error::new(code::READ_ONLY_SQL_TRANSACTION, "cannot write in a read-only transaction")
        }
    }
}

/// The same for an operation of a transaction. A conflict stays in the error, see [`conflict_of`].
pub fn from_operation(error: txn::Error) -> Error {
    if error.is_retryable() { from_commit(error) } else { from_txn(&error) }
}

/// The same for a commit. Each error stays as the cause, so that an unknown outcome can get its handle.
pub fn from_commit(error: txn::Error) -> Error {
    from_txn(&error).caused_by(error)
}

/// The same as [`from_txn`] for work outside of the client's transaction that can simply be asked for again. Its conflicts and unknown
/// commits say nothing about the client's transaction.
pub fn from_repeatable(error: &txn::Error) -> Error {
    match error.class() {
        txn::Class::Unknown | txn::Class::RetryTransaction => {
            from_txn(&txn::Error::Unavailable { waited: std::time::Duration::ZERO, why: error.to_string() })
        }
        _ => from_txn(error),
    }
}

/// The SQL error for an error of an operation on ranges.
pub fn from_kv(error: &KvError) -> Error {
    match error {
        KvError::DiskFull => from_txn(&txn::Error::DiskFull),
        KvError::Corrupt(why) => corrupt(why.clone()),
        _ => Error::new(code::CANNOT_CONNECT_NOW, error.to_string()),
    }
}

/// `since` is the oldest timestamp that can still be read.
fn snapshot_too_old(since: Timestamp) -> Error {
    // Rounded up to the next microsecond, so that this timestamp can be read.
    let since = datum::Datum::TimestampTz(crate::time::to_postgres(since.wall.saturating_add(999)));
    let since = datum::text::to_string(&since, datum::Type::TimestampTz, datum::settings::default_settings());
    Error::new(code::SNAPSHOT_TOO_OLD, "snapshot too old")
        .detail(format!("Versions from before {since} have been removed."))
        .hint("The option --gc-ttl of the nodes sets how long old versions are kept.")
}

const NOT_OBTAINED: &str = "could not obtain lock on row";

/// A wait for a lock has lasted longer than lock_timeout.
pub fn lock_timeout() -> Error {
    Error::new(code::LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")
}

/// Adds the relation's name to the error of NOWAIT or a lock timeout on a row.
pub fn not_obtained_in(mut error: Error, relation: &str) -> Error {
    if error.code() == code::LOCK_NOT_AVAILABLE && error.fields().message == NOT_OBTAINED {
        error.fields_mut().message = format!("{NOT_OBTAINED} in relation \"{relation}\"");
    }
    error
}

/// The same for the lock of a whole relation.
pub fn relation_not_obtained(mut error: Error, relation: &str) -> Error {
    if error.code() == code::LOCK_NOT_AVAILABLE && error.fields().message == NOT_OBTAINED {
        error.fields_mut().message = format!("could not obtain lock on relation \"{relation}\"");
    }
    error
}

/// A memory budget is used up.
pub fn out_of_memory(error: OutOfMemory) -> Error {
    Error::new(code::OUT_OF_MEMORY, "out of memory").detail(error.to_string())
}

/// The client's connection broke: no client reads this error.
pub fn client_gone(_: crate::api::ClientGone) -> Error {
    Error::new(code::CONNECTION_FAILURE, "connection to client lost")
}

/// Whether a retry of the transaction may succeed.
pub fn is_retryable(error: &Error) -> bool {
    matches!(error.code(), code::SERIALIZATION_FAILURE | code::DEADLOCK_DETECTED) && !error.fields().is_raised
}

/// The conflict or the deadlock that has caused an error. A retry first waits for the other transaction.
pub fn conflict_of(error: &Error) -> Option<&txn::Error> {
    error.cause_as::<txn::Error>().filter(|cause| cause.is_retryable() && is_retryable(error))
}
