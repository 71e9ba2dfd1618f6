//! Maps errors of lower layers to SQL errors. Those of a transaction get their SQLSTATE in [`txn::sql_error`].

use datum::error::sqlstate as code;
use datum::{Error, Result};
use proto::{KvError, LockOptions, LockWait};
use txn::sql_error::NOT_OBTAINED;

pub use catalog::corrupt;
pub use txn::sql_error::{from_commit, from_txn, out_of_memory};

/// The error 42501.
pub fn denied(message: impl Into<String>) -> Error {
    Error::new(code::INSUFFICIENT_PRIVILEGE, message)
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

/// The client's connection broke: no client reads this error.
pub fn client_gone(_: crate::basics::api::ClientGone) -> Error {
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

/// The result of an operation with locks. A failed wait is a lock timeout.
pub(crate) fn after_wait<T>(result: txn::Result<T>, lock: Option<LockOptions>) -> Result<T> {
    match (result, lock.map(|lock| lock.wait)) {
        (Err(txn::Error::Locked { .. }), Some(LockWait::Wait(_))) => Err(lock_timeout()),
        (result, _) => Ok(result?),
    }
}
