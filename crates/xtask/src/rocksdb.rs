//! The RocksDB library.
//!
//! It is installed or compiled once per machine, outside every target directory. `.cargo/rocksdb-VERSION.toml`, which git ignores,
//! tells cargo and editors where it is; `.cargo/config.toml` includes that file if it is there.

mod compile;
mod conda_forge;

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

/// Provides a library for the tests and the demo: one that this machine has compiled, or else that of conda-forge.
/// Without either it compiles the unoptimised variant. Returns its folder.
pub fn library() -> Result<PathBuf> {
    for variant in [Variant::Optimised, Variant::Development] {
        if variant.dir()?.join(LIBRARY).is_file() {
            return provide(variant);
        }
    }
    match conda_forge::library(versions().1) {
        Ok(Some(dir)) => return tell_cargo(dir, Linkage::Shared),
        Ok(None) => {}
        // The package does not exist for each processor, and the channel may be out of reach.
        Err(error) => eprintln!("conda-forge's RocksDB cannot be installed: {error:#}"),
    }
    provide(Variant::Development)
}

/// Compiles this variant if it is not there yet, and tells cargo where it is. Returns its folder.
pub fn provide(variant: Variant) -> Result<PathBuf> {
    let dir = variant.dir()?;
    if !dir.join(LIBRARY).is_file() {
        // It may lead cargo to a library that is gone.
        let _ = std::fs::remove_file(config_path());
        eprintln!("compiling RocksDB once, into {}; this takes several minutes", dir.display());
        compile::run(variant, &dir)?;
    }
    tell_cargo(dir, Linkage::Static)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Linkage {
    Static,
    Shared,
}

/// Writes the file that leads cargo to the library in this folder, and returns the folder.
fn tell_cargo(dir: PathBuf, linkage: Linkage) -> Result<PathBuf> {
    let file = config_path();
    let text = config(&dir, linkage)?;
    if std::fs::read_to_string(&file).ok().as_ref() != Some(&text) {
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(dir)
}

/// The file that `.cargo/config.toml` includes.
pub fn config_file() -> String {
    format!("rocksdb-{}.toml", versions().1)
}

fn config_path() -> PathBuf {
    root().join(".cargo").join(config_file())
}

/// What cargo sets for build scripts, unless the environment has these variables already.
fn config(dir: &Path, linkage: Linkage) -> Result<String> {
    let dir = dir.to_str().with_context(|| format!("{} is not UTF-8", dir.display()))?;
    // A string of JSON is one of TOML.
    let dir = serde_json::to_string(dir)?;
    let is_static = if linkage == Linkage::Static { "ROCKSDB_STATIC = \"1\"\n" } else { "" };
    Ok(format!("[env]\nROCKSDB_LIB_DIR = {dir}\n{is_static}"))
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
        let text = config(Path::new("/home/a \"b\"/.cache"), Linkage::Static).unwrap();
        assert_eq!(text, "[env]\nROCKSDB_LIB_DIR = \"/home/a \\\"b\\\"/.cache\"\nROCKSDB_STATIC = \"1\"\n");
        let text = config(Path::new("/lib"), Linkage::Shared).unwrap();
        assert_eq!(text, "[env]\nROCKSDB_LIB_DIR = \"/lib\"\n");
    }
}
