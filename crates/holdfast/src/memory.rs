//! [`Shares`]: how a node divides the memory of its container.

use crate::machine::Machine;
use crate::options::StartOptions;

/// Below this limit, memory is scarcer than CPU time.
const SMALL_BYTES: u64 = 2 << 30;
/// From this limit on, the fixed costs of a node leave room for a larger cache.
const LARGE_BYTES: u64 = 4 << 30;
/// A process with a limit has at most one thread for this much memory.
const THREAD_BYTES: u64 = 256 << 20;

/// The sizes that follow from the memory limit, unless a flag sets them.
#[derive(Debug, PartialEq, Eq)]
pub struct Shares {
    /// The limit of the whole process.
    pub process_bytes: Option<u64>,
    /// For the queries and write buffers of all sessions.
    pub query_bytes: u64,
    /// The greatest message of a client. Its syntax tree and plan are many times larger.
    pub statement_bytes: usize,
    /// For the block cache.
    pub cache_bytes: u64,
    /// The limit, or else the memory of the machine.
    pub usable_bytes: u64,
    /// The number of cores.
    pub cores: usize,
}

impl Shares {
    /// The sizes for these options on this machine.
    pub fn of(options: &StartOptions, machine: Machine) -> Shares {
        let small_machine = Some(machine.memory_bytes).filter(|bytes| *bytes < SMALL_BYTES);
        let limit = options.process_bytes.or(machine.cgroup_bytes).or(small_machine);
        let usable_bytes = limit.unwrap_or(machine.memory_bytes);
        // Without a limit, other nodes or programs may share the machine.
        let cache_parts = if limit.is_some_and(|bytes| bytes >= LARGE_BYTES) { 4 } else { 8 };
        let share = |parts: u64, unlimited: u64| limit.map_or(unlimited, |bytes| bytes / parts);
        let statement_bytes = share(64, u64::MAX).clamp(1 << 20, 128 << 20) as usize;
        Shares {
            process_bytes: limit,
            query_bytes: options.memory_bytes.unwrap_or(share(5, 2 << 30)),
            statement_bytes: options.max_statement_bytes.unwrap_or(statement_bytes).min(1 << 30),
            cache_bytes: options.cache_bytes.unwrap_or(usable_bytes / cache_parts),
            usable_bytes,
            cores: machine.cores,
        }
    }

    /// The number of workers. Long computations on a few threads must not keep the node from answering
    /// the other nodes. And each thread may hold a few values that no account knows.
    pub fn threads(&self) -> usize {
        self.cores.min(size(self.process_bytes.unwrap_or(u64::MAX) / THREAD_BYTES)).max(4)
    }

    /// Limits the size of a value in this process, and logs the sizes.
    pub fn apply(&self, threads: usize) {
        // Each has a thread. Half of tokio's 512 stay for other blocking work.
        storage_rocks::limit_disk_reads(size(self.usable_bytes / (32 << 20)).clamp(8, 256));
        // A function needs its argument and its result at once. The default leaves PostgreSQL's limit of 1 GiB.
        datum::value_limit::lower(size(self.query_bytes / 2));
        datum::value_limit::limit_builds(self.query_bytes);
        base::heap::limit_process(self.usable_bytes);
        if self.process_bytes.is_some_and(|bytes| bytes < SMALL_BYTES) {
            crate::heap::return_freed_memory();
        } else {
            crate::heap::return_large_buffers();
        }
        let Shares { process_bytes: Some(process_bytes), query_bytes, cache_bytes, .. } = *self else {
            return;
        };
        datum::value_limit::lower(size(process_bytes) / (threads * 8));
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

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_follow_the_limit_unless_a_flag_sets_them() {
        let machine = |cores, cgroup_bytes| Machine { cores, memory_bytes: 64 << 30, cgroup_bytes };
        let sizes = |options: &StartOptions, limit| {
            let shares = Shares::of(options, machine(2, limit));
            [size(shares.query_bytes), size(shares.cache_bytes), shares.statement_bytes]
                .map(|bytes| bytes >> 20)
        };
        let none = StartOptions::default();
        assert_eq!(sizes(&none, None), [2048, 8192, 128]);
        assert_eq!(sizes(&none, Some(512 << 20)), [102, 64, 8]);
        assert_eq!(sizes(&none, Some(40 << 30)), [8192, 10_240, 128]);
        let small = Machine { memory_bytes: 1 << 30, ..machine(2, None) };
        assert_eq!(Shares::of(&none, small).process_bytes, Some(1 << 30));
        let threads = |cpus, limit| Shares::of(&none, machine(cpus, limit)).threads();
        assert_eq!(
            [threads(1, None), threads(64, None), threads(6, Some(2 << 30)), threads(64, Some(2 << 30))],
            [4, 64, 6, 8]
        );
        let flags = StartOptions { memory_bytes: Some(7 << 20), process_bytes: Some(1 << 30), ..none };
        assert_eq!(sizes(&flags, Some(512 << 20)), [7, 128, 16]);
    }
}
