//! `cargo xtask fuzz sequences`: see `fuzz::sequences`.
#![no_main]

use std::alloc::{GlobalAlloc, Layout, System};

use fuzz::findings;
use libfuzzer_sys::{Corpus, fuzz_target};

/// Statements must fail before the process has this much. The fuzzer reports one that reaches 4 GB.
const PROCESS_BYTES: u64 = 2 << 30;

/// Counts bytes as the allocator of a node does.
struct Counted;

#[global_allocator]
static ALLOCATOR: Counted = Counted;

// SAFETY: each call is passed on unchanged.
unsafe impl GlobalAlloc for Counted {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        base::heap::count(layout.size() as isize);
        // SAFETY: the caller has the same duties.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        base::heap::count(-(layout.size() as isize));
        // SAFETY: the caller has the same duties.
        unsafe { System.dealloc(block, layout) }
    }
}

fn prepare() {
    findings::prepare();
    base::heap::limit_process(PROCESS_BYTES);
}

fuzz_target!(init: prepare(), |data: &[u8]| -> Corpus { findings::watch(data, fuzz::sequences::run) });
