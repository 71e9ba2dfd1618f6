//! The messages of an export: the versions that were committed between two timestamps. docs/internals/export.md has its
//! invariants B1 to B4.

use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use datum::Shards;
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

/// Chooses the same indexes in each shard of a group.
///
/// Its size does not depend on the number of shards. Each element is the eight bytes that follow the shard in a key: the
/// ids of a storage and of an index. They ascend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardFilter(Vec<u64>);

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

impl ShardFilter {
    /// The filter for these pairs of a storage and an index.
    pub fn new(indexes: impl IntoIterator<Item = (u32, u32)>) -> ShardFilter {
        let joined = |(storage, index): (u32, u32)| (u64::from(storage) << 32) | u64::from(index);
        let mut all: Vec<u64> = indexes.into_iter().map(joined).collect();
        all.sort_unstable();
        all.dedup();
        ShardFilter(all)
    }

    /// Whether a key of the group is chosen.
    pub fn contains(&self, key: &Key) -> bool {
        let ids = key.as_bytes().get(Shards::KEY_BYTES.end..).and_then(|rest| rest.first_chunk::<8>());
        ids.is_some_and(|ids| self.0.binary_search(&u64::from_be_bytes(*ids)).is_ok())
    }

    /// The keys of the first chosen index in a part of the group's span.
    pub fn first_in(&self, span: &Span) -> Option<Span> {
        let ids_at = Shards::KEY_BYTES.end;
        // A shorter key stands for the first index after it.
        let mut prefix = span.start.as_bytes().to_vec();
        prefix.resize(ids_at + size_of::<u64>(), 0);
        let from = u64::from_be_bytes(*prefix.last_chunk::<8>()?);
        let ids = match self.0.get(self.0.partition_point(|ids| *ids < from)) {
            Some(ids) => ids,
            None => {
                let shard = u16::from_be_bytes(*prefix[..ids_at].last_chunk::<2>()?).checked_add(1)?;
                prefix[Shards::KEY_BYTES].copy_from_slice(&shard.to_be_bytes());
                self.0.first()?
            }
        };
        prefix[ids_at..].copy_from_slice(&ids.to_be_bytes());
        Span::prefix(Key::from(prefix)).intersect(span)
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
