//! Tests of the engine on RocksDB.

mod conformance;
mod directory;
mod encryption;
mod ingest;
mod loads;
mod reclaim;
mod retained;
mod shared_snapshots;
mod sizes;
