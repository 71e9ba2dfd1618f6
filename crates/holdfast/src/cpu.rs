//! Stops the program with a message on a CPU that is older than x86-64-v2.
//!
//! RocksDB is compiled for SSE 4.2. On such a CPU the process would die of SIGILL, at any time and without a word.

/// RocksDB has constructors that run before `main`. This entry comes before them, because theirs have no priority.
#[used]
#[unsafe(link_section = ".init_array.00101")]
static CHECK: extern "C" fn() = check;

extern "C" fn check() {
    const MESSAGE: &str = "holdfast: this CPU lacks SSE 4.2 or POPCNT; Holdfast needs x86-64-v2 \
                           (in a virtual machine, choose that CPU type or `host`)\n";
    // Only the library of `cargo xtask` needs them. `cargo install` compiles RocksDB for any x86-64.
    let is_needed = option_env!("ROCKSDB_LIB_DIR").is_some();
    if is_needed && !(is_x86_feature_detected!("sse4.2") && is_x86_feature_detected!("popcnt")) {
        // SAFETY: plain system calls, with a buffer of this length. Neither needs the runtime of Rust.
        unsafe {
            libc::write(libc::STDERR_FILENO, MESSAGE.as_ptr().cast(), MESSAGE.len());
            libc::_exit(1);
        }
    }
}
