//! Part of the build script of each package whose programs link RocksDB. Cargo passes no linker flag on to dependents.

/// Lets the programs of this package find a shared RocksDB library where it was when they were linked.
pub fn add_for_shared_rocksdb() {
    // `librocksdb-sys` chooses the library by these two variables.
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_STATIC");
    if let (Ok(dir), None) = (std::env::var("ROCKSDB_LIB_DIR"), std::env::var_os("ROCKSDB_STATIC")) {
        println!("cargo::rustc-link-arg=-Wl,-rpath,{dir}");
    }
}
