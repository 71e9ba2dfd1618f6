//! [`SmallFiles`]: chooses compactions that join the small files of the last level.
//!
//! Each block of a load becomes a file there, which RocksDB has no reason to compact. But each flush and each ingestion
//! takes time for each file of the instance. Joining writes the data once more, so it begins only when files are many.

use std::sync::atomic::{AtomicU64, Ordering};

use rocksdb::LiveFile;
use storage::{Result, Space};

use crate::engine::Shared;

base::threshold! {
    /// With more table files than this in the last level, a node joins the small ones.
    FILES_MAX: u64 = 16_384, Count "storage.unjoined_files", drawn 4..=64;
}

const LAST_LEVEL: i32 = 6;
/// A file is small if this many of them fit into one that a compaction writes.
const SMALL_ONE_OF: usize = 4;
/// The most files of one compaction.
const RUN_FILES_MAX: usize = 64;

/// Finds runs of small files in [`Space::Mvcc`].
pub(crate) struct SmallFiles {
    /// The size of the files that compactions write.
    file_bytes: usize,
    /// The number of files at the last search. The next one is of use only when that has changed.
    searched_at: AtomicU64,
}

impl SmallFiles {
    pub fn new(file_bytes: usize) -> SmallFiles {
        SmallFiles { file_bytes, searched_at: AtomicU64::new(0) }
    }

    /// The first and the last key of the files that should be joined next.
    pub fn next(&self, shared: &Shared) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        let count = shared.property(Space::Mvcc, &format!("rocksdb.num-files-at-level{LAST_LEVEL}"));
        if count <= FILES_MAX.get() || self.searched_at.swap(count, Ordering::Relaxed) == count {
            return Ok(None);
        }
        let mut files = shared.db.live_files().map_err(|e| shared.error(&e))?;
        files.retain(|file| file.level == LAST_LEVEL && file.column_family_name == Space::Mvcc.name());
        files.sort_by(|a, b| a.start_key.cmp(&b.start_key));
        let is_large = |file: &LiveFile| file.size > self.file_bytes / SMALL_ONE_OF;
        let Some(run) = files.split(is_large).find(|run| run.len() >= SMALL_ONE_OF) else { return Ok(None) };
        let last = &run[run.len().min(RUN_FILES_MAX) - 1];
        Ok(run[0].start_key.clone().zip(last.end_key.clone()))
    }
}
