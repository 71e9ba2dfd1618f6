//! [`DescriptorSource`]: gives the descriptors that the cache does not have, or had wrong.

use base::{GroupId, Key, NodeId};
use parking_lot::RwLock;
use proto::{BoxFuture, KvError, RangeDescriptor};

/// A position in the keyspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Seek {
    /// The range that this key lies in.
    At(Key),
    /// The range of the keys just below this one: the next one for a reverse scan.
    Before(Key),
}

impl Seek {
    /// The key.
    pub fn key(&self) -> &Key {
        let (Seek::At(key) | Seek::Before(key)) = self;
        key
    }

    /// Whether this is the range at the position.
    pub fn finds(&self, range: &RangeDescriptor) -> bool {
        match self {
            Seek::At(key) => range.span.contains(key.as_bytes()),
            Seek::Before(key) => range.span.start < *key && *key <= range.span.end,
        }
    }

    /// The range at the position, if it is in the Raft group of this one.
    pub fn in_group_of(&self, range: &RangeDescriptor) -> Option<RangeDescriptor> {
        match self {
            Seek::At(key) => range.range_at(key),
            Seek::Before(key) => range.range_before(key),
        }
    }
}

/// Gives descriptors: those of the replicas in a cluster, or those of a list.
pub trait DescriptorSource: Send + Sync + 'static {
    /// As [`DescriptorSource::lookup`], if that needs no message.
    fn lookup_here(&self, _seek: &Seek) -> Option<Vec<RangeDescriptor>> {
        None
    }

    /// Returns the descriptor at the position. More descriptors in the result go into the cache too. The `likely` nodes
    /// have had a replica there, or next to it.
    fn lookup<'a>(
        &'a self,
        seek: &'a Seek,
        likely: Vec<NodeId>,
    ) -> BoxFuture<'a, Result<Vec<RangeDescriptor>, KvError>>;
}

/// A list in memory.
#[derive(Default)]
pub struct ListedRanges {
    ranges: RwLock<Vec<RangeDescriptor>>,
}

impl ListedRanges {
    /// A list of these ranges.
    pub fn new(ranges: Vec<RangeDescriptor>) -> ListedRanges {
        ListedRanges { ranges: RwLock::new(ranges) }
    }

    /// Replaces the list.
    pub fn set(&self, ranges: Vec<RangeDescriptor>) {
        *self.ranges.write() = ranges;
    }
}

impl DescriptorSource for ListedRanges {
    fn lookup<'a>(
        &'a self,
        _seek: &'a Seek,
        _likely: Vec<NodeId>,
    ) -> BoxFuture<'a, Result<Vec<RangeDescriptor>, KvError>> {
        Box::pin(async move { Ok(self.ranges.read().clone()) })
    }
}

/// The error for a position without a known range.
pub(crate) fn range_not_found() -> KvError {
    KvError::Unavailable { range: GroupId(0), why: "no range is known for a key of the request".into() }
}
