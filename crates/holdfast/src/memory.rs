//! [`Shares`]: how a node divides the memory of its container.

use crate::options::StartOptions;

/// Below this limit, memory is scarcer than CPU time.
const SMALL_BYTES: u64 = 2 << 30;
/// A process with a limit has at most one thread for this much memory.
const THREAD_BYTES: u64 = 256 << 20;

/// The sizes that follow from the memory limit, unless a flag sets them. All are in bytes.
#[derive(Debug, PartialEq, Eq)]
pub struct Shares {
    /// The limit of the whole process.
    pub process_bytes: Option<u64>,
    /// For the queries and write buffers of all sessions.
    pub query_bytes: u64,
    /// The greatest message of a client. Its syntax tree and plan are many times larger.
    pub statement_bytes: usize,
    cache_bytes: u64,
}

impl Shares {
    /// The sizes for these options in a cgroup with this limit.
    pub fn of(options: &StartOptions, cgroup_bytes: Option<u64>) -> Shares {
        let limit = options.process_bytes.or(cgroup_bytes);
        let share = |parts: u64, unlimited: u64| limit.map_or(unlimited, |bytes| bytes / parts);
        let statement_bytes = share(64, u64::MAX).clamp(1 << 20, 128 << 20) as usize;
        Shares {
            process_bytes: limit,
            query_bytes: options.memory_bytes.unwrap_or(share(5, 2 << 30)),
            statement_bytes: options.max_statement_bytes.unwrap_or(statement_bytes).min(1 << 30),
            cache_bytes: options.cache_bytes.unwrap_or(share(8, 512 << 20)),
        }
    }

    /// The options of RocksDB. It has up to six memtables of the data's size.
    pub fn engine_options(&self) -> storage_rocks::Options {
        let default = storage_rocks::Options::default();
        let memtable = size(self.process_bytes.unwrap_or(u64::MAX) / 64).max(2 << 20);
        storage_rocks::Options {
            cache_bytes: size(self.cache_bytes),
            data_memtable_bytes: default.data_memtable_bytes.min(memtable),
            log_memtable_bytes: default.log_memtable_bytes.min(memtable / 2),
            ..default
        }
    }

    /// The number of threads for this many CPUs. Long computations on a few threads must not keep the node from answering
    /// the other nodes. And each thread may hold a few values that no account knows.
    pub fn threads(&self, cpus: usize) -> usize {
        cpus.min(size(self.process_bytes.unwrap_or(u64::MAX) / THREAD_BYTES)).max(4)
    }

    /// Limits the size of a value in this process, and logs the sizes.
    pub fn apply(&self, threads: usize) {
        // A function needs its argument and its result at once. The default leaves PostgreSQL's limit of 1 GiB.
        datum::value_limit::lower(size(self.query_bytes / 2));
        datum::value_limit::limit_builds(self.query_bytes);
        let Shares { process_bytes: Some(process_bytes), query_bytes, cache_bytes, .. } = *self else {
            return;
        };
        datum::value_limit::lower(size(process_bytes) / (threads * 8));
        if process_bytes < SMALL_BYTES {
            return_freed_memory();
        }
        tracing::info!(
            process_bytes,
            query_bytes,
            cache_bytes,
            threads,
            "the memory of this process is limited"
        );
        if query_bytes.saturating_add(cache_bytes) > process_bytes / 2 {
            tracing::warn!(
                "--memory-bytes and --cache-bytes are more than half of the limit; it is safer to omit them"
            );
        }
    }
}

/// Makes both allocators give freed memory back to the kernel at once. That costs page faults. But after a large
/// transaction they would keep more than 200 MB.
fn return_freed_memory() {
    /// `mi_option_purge_delay`, in milliseconds.
    const PURGE_DELAY: libc::c_int = 15;
    unsafe extern "C" {
        fn mi_option_set(option: libc::c_int, value: libc::c_long);
    }
    // SAFETY: these calls only set options, and may be made at any time.
    unsafe {
        mi_option_set(PURGE_DELAY, 0);
        // RocksDB uses the allocator of the C library.
        #[cfg(target_env = "gnu")]
        {
            libc::mallopt(libc::M_MMAP_THRESHOLD, 128 << 10);
            libc::mallopt(libc::M_ARENA_MAX, 2);
        }
    }
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_follow_the_limit_unless_a_flag_sets_them() {
        let sizes = |options: &StartOptions, limit| {
            let shares = Shares::of(options, limit);
            let engine = shares.engine_options();
            [size(shares.query_bytes), engine.cache_bytes, engine.data_memtable_bytes, shares.statement_bytes]
                .map(|bytes| bytes >> 20)
        };
        let none = StartOptions::default();
        assert_eq!(sizes(&none, None), [2048, 512, 32, 128]);
        assert_eq!(sizes(&none, Some(512 << 20)), [102, 64, 8, 8]);
        assert_eq!(sizes(&none, Some(40 << 30)), [8192, 5120, 32, 128]);
        let threads = |cpus, limit| Shares::of(&none, limit).threads(cpus);
        assert_eq!(
            [threads(1, None), threads(64, None), threads(6, Some(2 << 30)), threads(64, Some(2 << 30))],
            [4, 64, 6, 8]
        );
        let flags = StartOptions { memory_bytes: Some(7 << 20), process_bytes: Some(1 << 30), ..none };
        assert_eq!(sizes(&flags, Some(512 << 20)), [7, 128, 16, 16]);
    }
}
