//! The RocksDB library.
//!
//! It is compiled once per machine, outside every target directory. `.cargo/rocksdb-VERSION.toml`, which git ignores,
//! tells cargo and editors where it is; `.cargo/config.toml` includes that file if it is there.

mod compile;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell::{cache_dir, cargo, root};
use crate::tidy::ROCKS;

/// Must match `librocksdb-sys` in Cargo.lock; [`crate::tidy`] holds it against that.
pub const ROCKSDB_SYS: &str = "0.19.0+11.8.1";

const LIBRARY: &str = "librocksdb.a";

/// Part of the name of the library's folder. Raise it when the flags change, so that machines compile the library again.
const BUILD: u32 = 4;

/// How the library is compiled. Both variants have the same features, and write the same files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    /// Quick to compile, for the tests and the demo.
    Development,
    /// For releases and measurements.
    Optimised,
}

impl Variant {
    fn dir(self) -> Result<PathBuf> {
        // By this suffix, the build script of `storage-rocks` keeps the library out of a release.
        let suffix = if self == Variant::Development { "-unoptimised" } else { "" };
        Ok(cache_dir()?.join(format!("rocksdb-{}-{BUILD}{suffix}", versions().1)))
    }
}

/// A command of cargo that finds the library.
pub fn cargo_with_rocksdb() -> Result<Command> {
    library()?;
    let mut command = cargo();
    // These would take precedence over the file.
    command.env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    Ok(command)
}

/// A command of cargo for these crates, which finds the library if one of them links it.
pub fn cargo_for(crates: &[String]) -> Result<Command> {
    if crates.iter().any(|name| ROCKS.contains(&name.as_str())) { cargo_with_rocksdb() } else { Ok(cargo()) }
}

/// Provides a library for the tests and the demo: the optimised one if this machine has it. Returns its folder.
pub fn library() -> Result<PathBuf> {
    let has_optimised = Variant::Optimised.dir()?.join(LIBRARY).is_file();
    provide(if has_optimised { Variant::Optimised } else { Variant::Development })
}

/// Compiles this variant if it is not there yet, and tells cargo where it is. Returns its folder.
pub fn provide(variant: Variant) -> Result<PathBuf> {
    let dir = variant.dir()?;
    let file = root().join(".cargo").join(config_file());
    if !dir.join(LIBRARY).is_file() {
        // It may lead cargo to a library that is gone.
        let _ = std::fs::remove_file(&file);
        eprintln!("compiling RocksDB once, into {}; this takes several minutes", dir.display());
        compile::run(variant, &dir)?;
    }
    let text = config(&dir)?;
    if std::fs::read_to_string(&file).ok().as_ref() != Some(&text) {
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(dir)
}

/// The file that `.cargo/config.toml` includes.
pub fn config_file() -> String {
    format!("rocksdb-{}.toml", versions().1)
}

/// What cargo sets for build scripts, unless the environment has these variables already.
fn config(dir: &Path) -> Result<String> {
    let dir = dir.to_str().with_context(|| format!("{} is not UTF-8", dir.display()))?;
    // A string of JSON is one of TOML.
    let dir = serde_json::to_string(dir)?;
    Ok(format!("[env]\nROCKSDB_LIB_DIR = {dir}\nROCKSDB_STATIC = \"1\"\n"))
}

/// Of the crate, and of the RocksDB in it.
fn versions() -> (&'static str, &'static str) {
    ROCKSDB_SYS.split_once('+').unwrap_or((ROCKSDB_SYS, ROCKSDB_SYS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_is_told_where_the_library_is() {
        let text = config(Path::new("/home/a \"b\"/.cache")).unwrap();
        assert_eq!(text, "[env]\nROCKSDB_LIB_DIR = \"/home/a \\\"b\\\"/.cache\"\nROCKSDB_STATIC = \"1\"\n");
    }
}
