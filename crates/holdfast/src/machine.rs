//! [`Machine`]: the cores and the memory that this process may use.

/// What the sizes of a node follow from.
#[derive(Clone, Copy, Debug)]
pub struct Machine {
    /// The cores, within the quota of the cgroup.
    pub cores: usize,
    /// All memory, which other processes may use too.
    pub memory_bytes: u64,
    /// The memory limit of the cgroup.
    pub cgroup_bytes: Option<u64>,
}

impl Machine {
    /// Asks the operating system.
    pub fn detect() -> Machine {
        // SAFETY: the call only returns a number, which is negative if it is unknown.
        let number = |name| u64::try_from(unsafe { libc::sysconf(name) }).ok();
        let pages = number(libc::_SC_PHYS_PAGES).zip(number(libc::_SC_PAGESIZE));
        Machine {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: pages.map_or(4 << 30, |(count, bytes)| count * bytes),
            cgroup_bytes: crate::cgroup::memory_limit(),
        }
    }
}
