//! How close an instance is to a write stall, so that a node can slow its writers before RocksDB stops them.

use storage::Space;

use crate::engine::Shared;

/// RocksDB delays writes from this many files in level 0 on.
pub(crate) const STALL_FILES: u64 = 40;
/// It also does so when compactions have this much to rewrite.
pub(crate) const STALL_DEBT_BYTES: u64 = 64 << 30;
/// An instance that keeps up has no more files in level 0.
const HARMLESS_FILES: u64 = 16;

/// See [`storage::Engine::backlog_percent`].
pub(crate) fn percent(shared: &Shared, space: Space) -> u8 {
    let files = shared.property(space, "rocksdb.num-files-at-level0");
    let debt_bytes = shared.property(space, "rocksdb.estimate-pending-compaction-bytes");
    share(files, HARMLESS_FILES..STALL_FILES).max(share(debt_bytes, STALL_DEBT_BYTES / 2..STALL_DEBT_BYTES))
}

fn share(value: u64, scale: std::ops::Range<u64>) -> u8 {
    ((value.clamp(scale.start, scale.end) - scale.start) * 100 / (scale.end - scale.start)) as u8
}
