//! Moves the sync of the directory after a flush to a place where it stops no reader.
//!
//! The name of a new table file must be durable before the manifest refers to it. An atomic flush syncs the directory
//! for that while it holds the mutex of the instance, which each new snapshot needs. So all threads of a node would
//! wait for the disk. `directory_syncs.cc` postpones that sync until the next write to the manifest, which runs without
//! the mutex.
//!
//! Only the data instance flushes atomically. Compactions, ingestions and the flushes of the log instance sync the
//! directory without the mutex.

use librocksdb_sys::rocksdb_env_t;

unsafe extern "C" {
    /// Takes over `inner`, and returns a new environment that nothing else owns.
    pub(crate) fn holdfast_postponing_env(inner: *mut rocksdb_env_t) -> *mut rocksdb_env_t;
}
