//! [`Error`]: why a transaction has failed. Routing is hidden: ranges appear in texts only.

use std::time::Duration;

use base::memory::OutOfMemory;
use base::{GroupId, Key, Timestamp, TxnId};
use proto::KvError;
use proto::error::Class;

use crate::settle::SentCommit;

/// Why a transaction has failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Error {
    /// Another transaction has made a conflicting change. Run the transaction again at a new snapshot, under a new id
    /// (40001).
    #[error("another transaction changed a row after {read_ts}")]
    Conflict {
        /// The key of the conflict.
        key: Key,
        /// The snapshot that is no longer valid.
        read_ts: Timestamp,
        /// The transaction that a retry should wait for before it begins.
        blocker: Option<TxnId>,
    },
    /// COMMIT was sent, and it is not known whether it took effect (40003).
    #[error("the outcome of transaction {txn} is unknown: {why}")]
    Unknown {
        /// The id of this attempt.
        txn: TxnId,
        /// The reason, for people.
        why: String,
        /// For [`crate::Coordinator::settle`].
        sent: Option<Box<SentCommit>>,
    },
    /// NOWAIT, or the wait for a lock timed out (55P03).
    #[error("another transaction holds a lock on the row")]
    Locked {
        /// The locked key.
        key: Key,
        /// The holder of the lock.
        holder: TxnId,
    },
    /// Waiting would close a cycle (40P01).
    #[error("transactions wait for row locks of each other")]
    Deadlock {
        /// The key whose lock would have closed the cycle.
        key: Key,
    },
    /// The cluster cannot serve the request now (57P03).
    #[error("{}: {why}", unavailable_for(*waited))]
    Unavailable {
        /// How long the request was repeated.
        waited: Duration,
        /// The reason, for people.
        why: String,
    },
    /// The versions at that timestamp were garbage-collected (72000).
    #[error("timestamp {read_ts} is below the garbage collection threshold {threshold}")]
    BelowGc {
        /// The requested timestamp.
        read_ts: Timestamp,
        /// The oldest timestamp that can be read.
        threshold: Timestamp,
    },
    /// A pushed-down expression has failed: the user's error, unchanged.
    #[error(transparent)]
    User(datum::Error),
    /// A value or command is too large to be stored (54000).
    #[error("write of {bytes} bytes is larger than {bytes_max}")]
    TooLarge {
        /// Its size in bytes.
        bytes: u64,
        /// The limit in bytes.
        bytes_max: u64,
    },
    /// A memory budget is exhausted, and nothing could be written to temporary files (53200).
    #[error(transparent)]
    OutOfMemory(#[from] OutOfMemory),
    /// The disk is full: writes are refused (53100).
    #[error("disk full")]
    DiskFull,
    /// Temporary files could not be written or read (58030).
    #[error("temporary file: {0}")]
    Io(String),
    /// Stored bytes are damaged, or a response is not valid (XX001).
    #[error("data corrupted: {0}")]
    Corrupt(String),
    /// The transaction has a fixed snapshot (AS OF SYSTEM TIME) or is read-only, and was asked to write (25006).
    #[error("transaction is read-only")]
    ReadOnly,
}

/// The beginning of the message of [`Error::Unavailable`].
fn unavailable_for(waited: Duration) -> String {
    match waited.as_millis() {
        0 => "the cluster cannot serve the request".into(),
        _ => format!("no answer from the cluster within {:.1} s", waited.as_secs_f64()),
    }
}

impl From<hybrid_clock::Error> for Error {
    /// The clock can give no timestamp (T12): the node is about to stop.
    fn from(error: hybrid_clock::Error) -> Error {
        Error::Unavailable { waited: Duration::ZERO, why: error.to_string() }
    }
}

impl Error {
    /// [`Error::Unknown`]. The code that hands it to the client adds what was sent.
    pub(crate) fn unknown(txn: TxnId, why: impl Into<String>) -> Error {
        Error::Unknown { txn, why: why.into(), sent: None }
    }

    /// [`Error::Unknown`] for a statement that has committed, and whose rows cannot be returned.
    pub(crate) fn lost_result(txn: TxnId, commit_ts: Timestamp) -> Error {
        Error::unknown(txn, format!("it committed at {commit_ts}, but its result is lost"))
    }

    /// What a caller can do about the error.
    pub fn class(&self) -> Class {
        match self {
            Error::Conflict { .. } | Error::Deadlock { .. } => Class::RetryTransaction,
            Error::Unknown { .. } => Class::Unknown,
            Error::Locked { .. }
            | Error::BelowGc { .. }
            | Error::User(_)
            | Error::TooLarge { .. }
            | Error::ReadOnly => Class::User,
            Error::Unavailable { .. } | Error::OutOfMemory(_) | Error::DiskFull | Error::Io(_) => {
                Class::Unavailable
            }
            Error::Corrupt(_) => Class::Corrupt,
        }
    }

    /// Whether it can help to run the whole transaction again, under a new id.
    pub fn is_retryable(&self) -> bool {
        self.class() == Class::RetryTransaction
    }

    /// Converts an error of the KV layer that `txn` could not handle. `waited` is the time spent on retries.
    pub(crate) fn from_kv(error: KvError, txn: TxnId, read_ts: Timestamp, waited: Duration) -> Error {
        match error {
            KvError::RangeChanged { .. } | KvError::NotLeader { .. } => {
                Error::Unavailable { waited, why: "the ranges of the keys keep changing".into() }
            }
            KvError::Unavailable { range: GroupId(0), why } => Error::Unavailable { waited, why },
            KvError::Unavailable { range, why } => {
                Error::Unavailable { waited, why: format!("range {}: {why}", range.0) }
            }
            KvError::Conflict { key, .. } | KvError::Uncertain { key, .. } => {
                Error::Conflict { key, read_ts, blocker: None }
            }
            KvError::Waited { .. } => Error::Conflict { key: Key::MIN, read_ts, blocker: None },
            KvError::Intents(intents) => match intents.into_iter().next() {
                Some((key, intent)) => Error::Conflict { key, read_ts, blocker: Some(intent.txn.id) },
                None => Error::Corrupt("a response reports intents and contains none".into()),
            },
            KvError::LockNotAvailable { key, holder } => Error::Locked { key, holder },
            KvError::Deadlock { key } => Error::Deadlock { key },
            KvError::RecordMismatch(_) | KvError::RecordThreshold(_) | KvError::DeadlinePassed { .. } => {
                Error::Conflict { key: Key::MIN, read_ts, blocker: None }
            }
            KvError::AlreadyCommitted(at) => Error::lost_result(txn, at),
            KvError::Unknown(why) => Error::unknown(txn, why),
            KvError::BelowGcThreshold { read_ts, threshold, .. } => Error::BelowGc { read_ts, threshold },
            KvError::Eval(error) => Error::User(error),
            KvError::TooLarge { bytes, bytes_max } => Error::TooLarge { bytes, bytes_max },
            KvError::DiskFull => Error::DiskFull,
            KvError::Corrupt(why) => Error::Corrupt(why),
        }
    }
}
