//! Compiles the four file systems and the allocator of blocks, which extend classes of RocksDB.
//!
//! `librocksdb-sys` has the headers, also when it links the library of `cargo xtask setup`. All builds of the library
//! have C++20, RTTI and no assertions, and so have these files.

mod run_path;

use std::env;
use std::path::PathBuf;

const SOURCES: [&str; 5] = [
    "src/encryption/file_system.cc",
    "src/device_syncs.cc",
    "src/directory_syncs.cc",
    "src/disk_reads.cc",
    "src/block_memory.cc",
];

fn main() {
    refuse_release_with_test_library();
    run_path::add_for_shared_rocksdb();
    for source in SOURCES {
        println!("cargo::rerun-if-changed={source}");
    }
    let package = env::var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys says where it is");
    // `librocksdb-sys` reads the same variable, for a library of the system.
    println!("cargo::rerun-if-env-changed=ROCKSDB_INCLUDE_DIR");
    let headers = env::var_os("ROCKSDB_INCLUDE_DIR").unwrap_or_else(|| "rocksdb/include".into());
    cc::Build::new()
        .cpp(true)
        .std("c++20")
        .define("NDEBUG", "1")
        .flag("-isystem")
        .flag(PathBuf::from(package).join(headers))
        // The linker may prefer this file's copy of an inline function to that of the library.
        .opt_level(3)
        .debug(false)
        .files(SOURCES)
        .compile("holdfast_file_system");
}

/// A plain `cargo build --release` must not silently link a library of the tests: it is slow, or lies outside the binary.
fn refuse_release_with_test_library() {
    let is_for_tests = env::var("ROCKSDB_LIB_DIR")
        .is_ok_and(|dir| dir.ends_with("-unoptimised") || dir.ends_with("-conda-forge/lib"));
    if is_for_tests && env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        println!("cargo::error=this RocksDB is for tests only; `cargo xtask build` compiles it for releases");
    }
}
