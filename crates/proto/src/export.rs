//! The messages of an export: the versions that were committed between two timestamps. docs/internals/export.md has its
//! invariants B1 to B4. Since cluster version 6.

use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Asks for one page of the versions in `(after, upto]`. It goes to the range of its first key, and the page ends with
/// that range at the latest.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExportRequest {
    /// Where the page begins.
    pub from: ExportPosition,
    /// The first key that is not wanted.
    pub end: Key,
    /// Versions at or below this are left out. It must not lie below the GC threshold (B3).
    pub after: Timestamp,
    /// Versions above this are left out. The sender's clock has passed it.
    pub upto: Timestamp,
    /// If not, only the newest version of each key in the interval.
    pub all_versions: bool,
    /// The page ends with the version that reaches this size.
    pub bytes_max: u64,
}

/// A place in the order of an export: keys ascend, and the versions of a key descend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportPosition {
    /// Smaller keys lie before it.
    pub key: Key,
    /// So do the versions of `key` at or above this.
    pub below: Timestamp,
}

/// One page of an export. It may be empty although more follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportResponse {
    /// All wanted versions from [`ExportRequest::from`] to `next`, in order.
    pub versions: Vec<ExportedVersion>,
    /// Where the next page begins. After the last page its key is [`ExportRequest::end`].
    pub next: ExportPosition,
}

/// A committed version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportedVersion {
    /// The key.
    pub key: Key,
    /// The commit timestamp.
    pub commit_ts: Timestamp,
    /// The transaction that wrote it.
    pub txn: TxnId,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
}

impl ExportRequest {
    /// The keys that are left.
    pub fn span(&self) -> Span {
        Span::new(self.from.key.clone(), self.end.clone())
    }

    /// Whether no key is left.
    pub fn is_done(&self) -> bool {
        self.from.key >= self.end
    }
}

impl ExportPosition {
    /// The place before all versions of this key.
    pub fn start_of(key: Key) -> ExportPosition {
        ExportPosition { key, below: Timestamp::MAX }
    }
}

impl ExportedVersion {
    /// Its size in memory, which counts for the size of a page.
    pub fn bytes(&self) -> u64 {
        let value = self.value.as_ref().map_or(0, Bytes::len);
        (size_of::<ExportedVersion>() + self.key.as_bytes().len() + value) as u64
    }
}
