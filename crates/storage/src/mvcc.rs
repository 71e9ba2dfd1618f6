//! Versions and intents on top of an engine.
//!
//! ```text
//!            newest first →
//!  key a     [intent t7]  @9 "x"  @4 ✕  @2 "w"
//!  key b                  @5 "y"
//!
//!  read at 6, uncertain up to 8    a: @9 is above 8, @4 is a tombstone → no value
//!                                   if the intent was prepared at or below 8 → Intents
//!                                b: "y"
//! ```
//!
//! The value of a version is `[format and kind (1 byte)][transaction id (16)][bytes]`. Every version has the id of
//! the transaction that wrote it (T9). A deletion is a version too, a *tombstone*. A key has at most one intent. It
//! comes before all versions of the key, so a search for the newest version finds it first. A mark in another space
//! ([`crate::keys::intent_mark_key`]) makes it possible to find undecided intents without scanning the data.
//!
//! Readers use one [`Snapshot`](crate::Snapshot) and decide nothing. An intent or an uncertain version that blocks
//! the read is returned as a [`ReadError`]. Intents with a known decision ([`Decided`]) do not block.

pub mod bulk;
mod dead_spans;
mod decided;
mod dense_heads;
mod export;
mod garbage;
mod gc;
mod intent_index;
pub mod load;
pub mod packed;
mod reader;
mod scanner;
mod shared_cursor;
mod version;
mod walk;
pub mod write;

use base::{GroupId, Key, Timestamp, TxnId};
use proto::{Intent, KvError};

pub use dead_spans::{DeadSpans, ScanReview, Survey, check_whole_dead_spans};
pub use decided::Decided;
pub use export::ExportStep;
pub use garbage::Garbage;
pub use gc::{Collected, collect};
pub use intent_index::LeftoverPage;
pub use reader::{Head, History, Reader, ValidationConflict, Version};
pub use scanner::{Row, Scanner};
pub use version::{VersionMeta, decode_version};

use crate::error::Error;

/// The timestamps and the transaction of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadAt {
    /// The snapshot: versions at or below this are visible.
    pub read_ts: Timestamp,
    /// The end of the uncertainty interval, inclusive. Equal to `read_ts` if there is none.
    pub uncertainty_limit: Timestamp,
    /// The end of the uncertainty interval for intents that were prepared at or below `uncertainty_limit` and
    /// committed above it. Not less than `uncertainty_limit`.
    pub moved_limit: Timestamp,
    /// The reading transaction. Its own intents do not block it, since it sees its writes in its buffer.
    pub own: Option<TxnId>,
}

impl ReadAt {
    /// A read with this uncertainty interval and without a transaction.
    pub fn up_to(read_ts: Timestamp, uncertainty_limit: Timestamp) -> ReadAt {
        ReadAt { read_ts, uncertainty_limit, moved_limit: uncertainty_limit, own: None }
    }

    /// A read without uncertainty and without a transaction.
    pub fn exactly(read_ts: Timestamp) -> ReadAt {
        ReadAt::up_to(read_ts, read_ts)
    }
}

/// Why a read has failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ReadError {
    /// The engine has failed, or stored bytes are damaged.
    #[error(transparent)]
    Engine(#[from] Error),
    /// A version lies in the uncertainty interval.
    #[error("a version at {at} lies in the uncertainty interval of the read")]
    Uncertain {
        /// The key of the version.
        key: Key,
        /// The newest such version of the key. The read must move to it or above.
        at: Timestamp,
    },
    /// Intents of other transactions, prepared at or below the uncertainty limit. Never empty. A scan collects
    /// several.
    #[error("{} intents of other transactions", .0.len())]
    Intents(Vec<(Key, Intent)>),
}

impl ReadError {
    /// Converts the error for the callers of a range.
    pub fn into_kv(self, group: GroupId) -> KvError {
        match self {
            ReadError::Engine(e) => e.into_kv(group),
            ReadError::Uncertain { key, at } => KvError::Uncertain { key, at },
            ReadError::Intents(intents) => KvError::Intents(intents),
        }
    }
}

impl From<base::encoding::DecodeError> for ReadError {
    fn from(e: base::encoding::DecodeError) -> ReadError {
        ReadError::Engine(e.into())
    }
}

base::threshold! {
    /// An intent with a larger value is reported without it to the requests that it blocks.
    VALUE_BYTES_MAX: usize = 4 << 10, Bytes "storage.reported_intent_bytes", drawn 1..=64;
}

/// An intent as it is reported to a request that it blocks: a wide value is replaced by an empty one. The sender only
/// needs to know whom to wait for, and thousands of wide rows would not fit into an answer.
pub fn blocker(intent: Intent) -> Intent {
    let is_wide = intent.value.as_ref().is_some_and(|value| value.len() > VALUE_BYTES_MAX.get());
    if is_wide { Intent { value: Some(bytes::Bytes::new()), ..intent } } else { intent }
}
