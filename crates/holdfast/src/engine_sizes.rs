//! The threads, memtables and files of RocksDB, from the cores and the memory of a node.

use std::ops::RangeInclusive;

use anyhow::Result;

use crate::memory::Shares;
use crate::options::{StartOptions, WrongOption};

/// The options of RocksDB, for a process that has `descriptors` for its data files.
///
/// # Errors
/// [`WrongOption`] for a flag outside of its range.
pub fn options(flags: &StartOptions, memory: &Shares, descriptors: usize) -> Result<storage_rocks::Options> {
    let cores = memory.threads().min(memory.cores) as u64;
    // All memtables together take up to 6.75 times this. More cores fill them faster. The size of a range
    // counts only files, so a memtable that is larger than a range would delay its split.
    let wanted =
        (cores * (16 << 20)).min(flags.range_max_bytes.unwrap_or(u64::MAX)).clamp(32 << 20, 256 << 20);
    let memtable = within("memtable-bytes", flags.memtable_bytes, 1 << 20..=1 << 30)?
        .unwrap_or(wanted.min(memory.usable_bytes / 64).max(2 << 20));
    // With one thread, the files of level 0 would pile up behind each long compaction.
    let threads = within("compaction-threads", flags.compaction_threads.map(u64::from), 1..=256)?
        .unwrap_or((cores / 2).clamp(2, 32));
    // An open file keeps some kilobytes of memory.
    let files = within("max-open-files", flags.max_open_files.map(u64::from), 32..=100_000)?
        .unwrap_or(memory.usable_bytes / (128 << 10));
    Ok(storage_rocks::Options {
        cache_bytes: usize::try_from(memory.cache_bytes)?,
        data_memtable_bytes: usize::try_from(memtable)?,
        log_memtable_bytes: usize::try_from(memtable / 2)?,
        compaction_threads: u16::try_from(threads)?,
        max_open_files: i32::try_from(files.min(descriptors as u64))?,
        ..storage_rocks::Options::default()
    })
}

/// Tells the operator what was chosen.
pub fn log(options: &storage_rocks::Options) {
    tracing::info!(
        cache_bytes = options.cache_bytes,
        memtable_bytes = options.data_memtable_bytes,
        compaction_threads = options.compaction_threads,
        max_open_files = options.max_open_files,
        "the sizes of the storage engine"
    );
}

fn within(flag: &str, value: Option<u64>, allowed: RangeInclusive<u64>) -> Result<Option<u64>> {
    if value.is_some_and(|value| !allowed.contains(&value)) {
        return Err(
            WrongOption(format!("--{flag} must be from {} to {}", allowed.start(), allowed.end())).into()
        );
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Machine;

    #[test]
    fn the_engine_follows_cores_and_memory() {
        let flags = StartOptions::default();
        let sizes = |cores: usize, gibibytes: u64| {
            let machine = Machine { cores, memory_bytes: 1 << 40, cgroup_bytes: Some(gibibytes << 30) };
            let engine = options(&flags, &Shares::of(&flags, machine), 100_000).unwrap();
            (engine.data_memtable_bytes >> 20, engine.compaction_threads, engine.max_open_files)
        };
        assert_eq!(sizes(64, 1), (16, 2, 8_192));
        assert_eq!(sizes(2, 8), (32, 2, 65_536));
        assert_eq!(sizes(8, 32), (128, 4, 100_000));
        assert_eq!(sizes(32, 128), (256, 16, 100_000));
    }
}
