//! Ids. Each kind is a type of its own; none is passed around as a plain integer.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! id {
    ($(#[$doc:meta])* $name:ident, $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    };
}

id!(
    /// A node. The cluster assigns the id, and the data directory stores it.
    NodeId,
    "n"
);
id!(
    /// A range: a span of the keyspace. Users see this id. Requests, replicas and logs go by the [`GroupId`].
    RangeId,
    "r"
);
id!(
    /// A Raft group: one log and one lease for one or more ranges. It has the number of its home range, and is displayed
    /// like that range.
    GroupId,
    "r"
);
id!(
    /// One run of a node's process; each start has a new id. The state that an earlier run had in memory (locks, write
    /// buffers) is lost.
    ProcessId,
    "p"
);

impl RangeId {
    /// The Raft group that this range has founded. That group has ended if the range is now a guest of another, and a
    /// range that began as a guest has founded none. So only a descriptor says which group has the range today.
    pub fn founded_group(self) -> GroupId {
        GroupId(self.0)
    }
}

impl GroupId {
    /// The range that has founded this group. It stays in the group as long as that exists (RG1).
    pub fn home_range(self) -> RangeId {
        RangeId(self.0)
    }
}

/// A transaction. Every attempt and every replay has a new id (T5a).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct TxnId(pub u128);

impl TxnId {
    /// Big-endian bytes.
    pub fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    /// The inverse of [`TxnId::to_bytes`].
    pub fn from_bytes(bytes: [u8; 16]) -> TxnId {
        TxnId(u128::from_be_bytes(bytes))
    }
}

impl fmt::Display for TxnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{:032x}", self.0)
    }
}

impl fmt::Debug for TxnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The low 32 bits are enough to tell two transactions apart in a log line.
        write!(f, "t{:08x}", self.0 as u32)
    }
}
