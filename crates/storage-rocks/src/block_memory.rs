//! The blocks of the cache come from mimalloc, and not from the C library.
//!
//! glibc gives each thread an arena, and a freed block returns to the arena that it came from. When one thread's scan
//! evicts the blocks of another, the first arena grows and the second keeps its holes. So each arena can reach the
//! size of the whole cache. In mimalloc, any thread can use the freed memory.

use std::ffi::c_void;

use librocksdb_sys::rocksdb_lru_cache_options_t;
use mimalloc::sys::{mi_free, mi_malloc, mi_usable_size};
use rocksdb::LruCacheOptions;

/// `HeapFunctions` in `block_memory.cc`.
#[repr(C)]
struct HeapFunctions {
    allocate: unsafe extern "C" fn(usize) -> *mut c_void,
    deallocate: unsafe extern "C" fn(*mut c_void),
    usable_size: unsafe extern "C" fn(*const c_void) -> usize,
}

unsafe extern "C" {
    fn holdfast_set_block_memory(options: *mut rocksdb_lru_cache_options_t, heap: *const HeapFunctions);
}

/// The default options of a cache, with this allocator.
pub(crate) fn cache_options() -> LruCacheOptions {
    const { assert!(size_of::<LruCacheOptions>() == size_of::<*mut rocksdb_lru_cache_options_t>()) };
    let options = LruCacheOptions::default();
    let heap = HeapFunctions { allocate: mi_malloc, deallocate: mi_free, usable_size: mi_usable_size };
    // SAFETY: the crate has no setter for the allocator. Its options consist of this one pointer, as their size shows.
    // The function copies `heap`, whose functions may be called from any thread.
    unsafe {
        let raw = std::mem::transmute_copy::<LruCacheOptions, *mut rocksdb_lru_cache_options_t>(&options);
        holdfast_set_block_memory(raw, &heap);
    }
    options
}
