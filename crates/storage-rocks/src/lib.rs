//! [`storage::Engine`] on RocksDB. The only crate that links C++.
//!
//! ```text
//! data directory
//! ├── FORMAT     the version of the layout; read before the engines are opened
//! ├── KEYS       in an encrypted directory: the keys of the files in `data/` and `log/`
//! ├── LOCK       held while the engines are in use
//! ├── data/      spaces Mvcc, Local and Past. No write-ahead log: the Raft logs replay what was not flushed (T13).
//! │              All column families are flushed together, so the files are always consistent.
//! │              `incoming/` has the files of snapshots that are being received.
//! └── log/       space Log: Raft logs and votes, and the state of the node. The write-ahead log is synced per batch.
//! ```
//!
//! There are two instances, because in a single one the application of commands would wait for every sync of the log
//! (docs/internals/decisions/0003-storage-layout.md has the measurements).
//!
//! This crate stores bytes and does not know versions. It only knows where the user key ends in a key of Mvcc or
//! Past, for the bloom filters.

mod backlog;
mod block_memory;
mod cursor;
mod device_syncs;
mod directory_syncs;
mod disk_reads;
mod disk_space;
mod encryption;
mod engine;
mod error;
mod iterator;
mod log_tail;
mod newest;
mod open;
mod options;
mod reclaim;
pub mod replacement;
mod small_files;
mod sorted_files;

pub use disk_reads::{limit_disk_reads, watch_block_reads};
pub use encryption::{Progress, Rotation, StoreKeys};
pub use engine::{Durability, RocksEngine};
pub use error::{KeyError, OpenError};
pub use open::{RocksEngines, check_keys, open, read_node_state};
pub use options::Options;
