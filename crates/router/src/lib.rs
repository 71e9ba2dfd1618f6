//! Finds the range and the node for each request: the leaseholder of its keys.
//!
//! ```text
//!   txn ── Request ──► Router ── split by range (reads) ──► guess the leaseholder ──► RangeSender
//!                        ▲  │                                   │ NotLeader{hint}: try the hint
//!                        │  └── join the answers in key order   │ RangeChanged{newer}: update the cache, split again
//!                        │                                      ▼
//!                   DescriptorCache ◄── DescriptorSource (the replicas, or a list)
//! ```
//!
//! The router never returns `NotLeader`, and for requests that it can split never `RangeChanged`. It repeats a write
//! only after an answer which says that the write was not evaluated. An unknown outcome is left to the transaction
//! (T9). The router knows ranges and nodes, but neither transactions nor SQL.

mod cache;
mod lookups;
mod router;
mod search;
mod settings;
mod source;
#[cfg(test)]
mod tests;

pub use cache::DescriptorCache;
pub use router::Router;
pub use settings::Settings;
pub use source::{DescriptorSource, ListedRanges, Seek};
