//! Counts the bytes that the program has allocated, and makes both allocators return what it has freed.
//!
//! Rust's values and the blocks of the cache come from mimalloc. The rest of RocksDB uses the C library.

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::atomic::{AtomicIsize, Ordering::Relaxed};
use std::time::Duration;

use base::metrics::Registry;

/// A thread adds to the shared count in steps of this size, so that threads seldom touch it.
const STEP_BYTES: usize = 64 << 10;
/// The time between two updates of the gauges. It is also the time for which mimalloc keeps freed pages.
const LOOK_EVERY: Duration = Duration::from_secs(1);

static ALLOCATED_BYTES: AtomicIsize = AtomicIsize::new(0);

thread_local! {
    /// Constant and without a destructor, so that its use allocates nothing.
    static UNREPORTED_BYTES: Cell<isize> = const { Cell::new(0) };
}

unsafe extern "C" {
    fn mi_option_set(option: libc::c_int, value: libc::c_long);
    fn mi_collect(force: bool);
}

/// Counts bytes that this thread has allocated, or with a negative number, freed.
#[inline]
pub fn count(bytes: isize) {
    let unreported = UNREPORTED_BYTES.get().wrapping_add(bytes);
    UNREPORTED_BYTES.set(unreported);
    if unreported.unsigned_abs() >= STEP_BYTES {
        report();
    }
}

/// Adds the count of this thread to that of the process. A thread calls it before it ends.
pub fn report() {
    ALLOCATED_BYTES.fetch_add(UNREPORTED_BYTES.replace(0), Relaxed);
}

/// Sets the gauges of the heap and of the tasks. The future keeps them up to date, and returns freed pages.
pub fn watch(metrics: &Registry) -> impl Future<Output = Infallible> + use<> {
    let help = "Memory that the node has allocated and not freed, without that of the storage engine.";
    let heap = metrics.gauge("memory_heap_bytes", &[], help);
    let tasks = metrics.gauge("tasks", &[], "Asynchronous tasks that have not ended.");
    let update = move || {
        heap.set(ALLOCATED_BYTES.load(Relaxed) as i64);
        tasks.set(tokio::runtime::Handle::current().metrics().num_alive_tasks() as i64);
    };
    update();
    async move {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            update();
            // By itself mimalloc returns pages only while it is busy, so an idle node would keep them.
            // SAFETY: any thread may call it at any time.
            unsafe { mi_collect(false) };
        }
    }
}

/// Gives the blocks of memtables, which have 1 MiB, and larger buffers mappings of their own. glibc would raise its
/// threshold for that up to 32 MiB, and the arena of each thread would then keep the most that it ever had.
pub fn return_large_buffers() {
    #[cfg(target_env = "gnu")]
    // SAFETY: these calls only set options, and may be made at any time.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 1 << 20);
        // Otherwise it stays at 128 KiB, and each smaller buffer costs page faults too.
        libc::mallopt(libc::M_TRIM_THRESHOLD, 4 << 20);
    }
}

/// Makes both allocators give freed memory back to the kernel at once. That costs page faults. But after a large
/// transaction they would keep more than 200 MB.
pub fn return_freed_memory() {
    /// `mi_option_purge_delay`, in milliseconds.
    const PURGE_DELAY: libc::c_int = 15;
    // SAFETY: these calls only set options, and may be made at any time.
    unsafe {
        mi_option_set(PURGE_DELAY, 0);
        #[cfg(target_env = "gnu")]
        {
            libc::mallopt(libc::M_MMAP_THRESHOLD, 128 << 10);
            libc::mallopt(libc::M_ARENA_MAX, 2);
        }
    }
}
