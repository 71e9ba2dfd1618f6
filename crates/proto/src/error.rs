//! [`KvError`]: why the KV layer could not serve a request.

use base::{GroupId, Key, NodeId, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::records::{Intent, RangeDescriptor, TxnRecord};

/// Why a request was not served. The router handles `RangeChanged` and `NotLeader`. Crate `txn` handles conflicts,
/// uncertainty and intents, as far as it can.
#[derive(Clone, Debug, PartialEq, thiserror::Error, Serialize, Deserialize)]
pub enum KvError {
    // -- for the router ------------------------------------------------------------------------------------
    /// Some keys of the request do not lie in this range, or not any more. Nothing was written.
    #[error("{}", range_changed(newer))]
    RangeChanged {
        /// The ranges that the replica knows to have these keys now.
        newer: Vec<RangeDescriptor>,
    },
    /// This replica is not the leaseholder.
    #[error("this node is not the leaseholder of {range}")]
    NotLeader {
        /// The Raft group.
        range: GroupId,
        /// The node that may be the leaseholder.
        hint: Option<NodeId>,
    },
    /// There is no leaseholder or no quorum, or the node is stopping. The request was not evaluated.
    #[error("{range} is unavailable: {why}")]
    Unavailable {
        /// The Raft group.
        range: GroupId,
        /// The reason, for people.
        why: String,
    },

    // -- for the transaction -------------------------------------------------------------------------------
    /// A read or validation has found a version of another transaction, or a write may not happen at its timestamp.
    #[error("conflict with another transaction at {at}")]
    Conflict {
        /// The key of the conflict.
        key: Key,
        /// The timestamp of the conflict. The transaction must move above it.
        at: Timestamp,
    },
    /// A read met a committed version inside its uncertainty interval.
    #[error("a version at {at} lies in the uncertainty interval of the read")]
    Uncertain {
        /// The key of the version.
        key: Key,
        /// The timestamp of the version. The read must move to it or above.
        at: Timestamp,
    },
    /// Intents of other transactions block the request. The caller pushes these transactions.
    #[error("{} intents of other transactions", .0.len())]
    Intents(Vec<(Key, Intent)>),
    /// NOWAIT, or the wait for the lock timed out.
    #[error("another transaction holds a lock on the row")]
    LockNotAvailable {
        /// The locked key.
        key: Key,
        /// The holder of the lock.
        holder: TxnId,
    },
    /// Waiting would close a cycle of transactions that wait for each other.
    #[error("transactions wait for row locks of each other")]
    Deadlock {
        /// The key whose lock would have closed the cycle.
        key: Key,
    },
    /// An earlier send of this commit command took effect at this timestamp (T9).
    #[error("already committed at {0}")]
    AlreadyCommitted(Timestamp),
    /// The compare-and-set of a record has found another value, and has not changed it (T5).
    #[error("the transaction record has changed")]
    RecordMismatch(Option<TxnRecord>),
    /// A record with this birth may not be created any more (T5a).
    #[error("the commit is older than the record threshold {0}")]
    RecordThreshold(Timestamp),
    /// The command came after its deadline, or would commit above the catalog's `max_ts`. It did nothing.
    #[error("the deadline {deadline} has passed")]
    DeadlinePassed {
        /// The deadline.
        deadline: Timestamp,
    },
    /// The command was sent, and it is not known whether it took or will take effect (T9).
    #[error("outcome unknown: {0}")]
    Unknown(String),

    // -- for the user --------------------------------------------------------------------------------------
    /// The versions at that timestamp were garbage-collected (T8).
    #[error("timestamp {read_ts} is below the garbage collection threshold {threshold}")]
    BelowGcThreshold {
        /// The span that was read.
        span: Span,
        /// The requested timestamp.
        read_ts: Timestamp,
        /// The oldest timestamp that can be read.
        threshold: Timestamp,
    },
    /// A pushed-down expression has failed: the user's error.
    #[error(transparent)]
    Eval(
        #[from]
        #[serde(with = "crate::wire::message::own")]
        datum::Error,
    ),
    /// The command is too large.
    #[error("a command of {bytes} bytes is larger than the limit of {bytes_max} bytes")]
    TooLarge {
        /// Its size.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// The disk is full. Writes are refused, reads still work.
    #[error("disk full")]
    DiskFull,
    /// Stored bytes are damaged, or an invariant is violated.
    #[error("data corrupted: {0}")]
    Corrupt(String),

    // -- for the transaction, from cluster version 6 ---------------------------------------------------------
    /// A locking read has waited, and holds its locks now. Its rows are unchanged, but the last holder may have
    /// committed others. The reader moves its snapshot if it can, and sends the read again.
    #[error("the read has waited for a lock until {at}")]
    Waited {
        /// The leaseholder's clock after the wait.
        at: Timestamp,
    },
}

fn range_changed(newer: &[RangeDescriptor]) -> String {
    match newer.first() {
        Some(range) => format!("the keys do not lie in {} any more", range.id),
        None => "the node does not have the range of the keys".into(),
    }
}

/// What a caller can do about an error. Callers use the class; people read the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Send the request again, perhaps to another node.
    RetryHere,
    /// Run the transaction again, under a new id.
    RetryTransaction,
    /// The request may have taken effect.
    Unknown,
    /// The user's request is not possible.
    User,
    /// The request is not possible now.
    Unavailable,
    /// An operator must look at it.
    Corrupt,
}

impl KvError {
    /// The class of this error.
    pub fn class(&self) -> Class {
        match self {
            KvError::RangeChanged { .. } | KvError::NotLeader { .. } => Class::RetryHere,
            KvError::Conflict { .. }
            | KvError::Uncertain { .. }
            | KvError::Waited { .. }
            | KvError::Intents(_)
            | KvError::RecordMismatch(_)
            | KvError::RecordThreshold(_)
            | KvError::DeadlinePassed { .. } => Class::RetryTransaction,
            KvError::AlreadyCommitted(_) | KvError::Unknown(_) => Class::Unknown,
            KvError::LockNotAvailable { .. }
            | KvError::Deadlock { .. }
            | KvError::BelowGcThreshold { .. }
            | KvError::Eval(_)
            | KvError::TooLarge { .. } => Class::User,
            KvError::Unavailable { .. } | KvError::DiskFull => Class::Unavailable,
            KvError::Corrupt(_) => Class::Corrupt,
        }
    }
}
