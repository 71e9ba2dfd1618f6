//! The storage of a node: engines, and the encoding of versions, intents and transaction records in them.
//!
//! ```text
//!   range, replica          use user keys and timestamps
//!        │
//!   mvcc::{Reader, Scanner, write, gc}      versions, intents, records
//!        │
//!   keys                                    encoding of keys
//!        │
//!   Engine · Snapshot · Cursor · WriteBatch ordered bytes; atomic; durable after `sync`
//!        │
//!   MemEngine (tests, simulation)           RocksEngine (crate `storage-rocks`)
//! ```
//!
//! A node opens two engines ([`Engines`]). `data` has the applied state, and is seldom synced because the Raft log
//! can replay it. `log` has everything that must be durable before it is acknowledged.
//!
//! This crate knows no ranges, leases, clocks or threads, and nothing in it is async.

pub mod batch;
pub mod conformance;
pub mod engine;
pub mod error;
pub mod fault;
pub mod head_cache;
pub mod intent_blocks;
pub mod keys;
pub mod mem;
mod merge;
pub mod mvcc;
pub mod overlay;
pub mod planted;
pub mod retained;
pub mod size;
pub mod sorted;
pub mod split_key;
pub mod stripes;
pub mod sweeps;

pub use batch::{Op, WriteBatch};
pub use engine::{Cursor, CursorOptions, Engine, EngineStats, Engines, Health, Snapshot, Space};
pub use error::{Error, Result};
pub use head_cache::HeadCache;
pub use intent_blocks::{BlockLimits, IntentBlocks};
pub use mem::MemEngine;
pub use mvcc::{ReadAt, ReadError, Reader, Scanner};
pub use sweeps::SweptEngine;
