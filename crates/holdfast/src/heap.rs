//! Shows the bytes that the program has allocated, and makes both allocators return what it has freed.
//!
//! Rust's values and the blocks of the cache come from mimalloc. The rest of RocksDB uses the C library.

use std::time::Duration;

use base::metrics::Registry;

/// The time between two updates of the gauges. It is also the time for which mimalloc keeps freed pages.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Sets the gauges of the heap and of the tasks. The future keeps them up to date, and returns freed pages.
pub fn watch(metrics: &Registry) -> impl Future<Output = !> + use<> {
    let help = "Memory that the node has allocated and not freed, without that of the storage engine.";
    let heap = metrics.gauge("memory_heap_bytes", &[], help);
    let tasks = metrics.gauge("tasks", &[], "Asynchronous tasks that have not ended.");
    let update = move || {
        heap.set(base::heap::process_bytes() as i64);
        tasks.set(tokio::runtime::Handle::current().metrics().num_alive_tasks() as i64);
    };
    update();
    async move {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            update();
            // By itself mimalloc returns pages only while it is busy, so an idle node would keep them.
            mimalloc::collect(false);
        }
    }
}

/// Gives the blocks of memtables, which have 1 MiB, and larger buffers mappings of their own. glibc would raise its
/// threshold for that up to 32 MiB, and the arena of each thread would then keep the most that it ever had.
pub fn return_large_buffers() {
    // By default mimalloc keeps the pages of its arenas four times as long as `LOOK_EVERY`.
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_mult, 1);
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
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 0);
    #[cfg(target_env = "gnu")]
    // SAFETY: these calls only set options, and may be made at any time.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 128 << 10);
        libc::mallopt(libc::M_ARENA_MAX, 2);
    }
}
