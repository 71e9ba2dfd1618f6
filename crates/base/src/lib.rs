//! Basic types that all other crates share: ids, keys, spans, order-preserving encoding, the environment a node
//! runs in, invariants, metrics, traces and memory accounting. Does not depend on SQL, Raft, protobuf or RocksDB.

pub mod backoff;
pub mod coverage;
pub mod duration;
pub mod encoding;
pub mod env;
pub mod exhaustive;
pub mod heap;
pub mod ids;
pub mod interrupt;
pub mod invariant;
pub mod key;
pub mod key_map;
pub mod long_polls;
pub mod map;
pub mod memory;
pub mod metrics;
pub mod output;
pub mod percent;
pub mod planted;
pub mod read_sources;
pub mod round_trips;
pub mod shards;
pub mod thresholds;
pub mod topology;
pub mod trace;
pub mod version;
pub mod volume;

pub use hybrid_clock::{Timestamp, Uptime};
pub use ids::{GroupId, NodeId, ProcessId, RangeId, TxnId};
/// For the macros that declare thresholds and planted bugs.
#[doc(hidden)]
pub use inventory;
pub use key::{Key, Span};
pub use unicode;
