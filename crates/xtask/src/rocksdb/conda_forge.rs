//! Installs the shared RocksDB library of conda-forge, which takes seconds where compiling takes minutes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::shell::{cache_dir, has, output};

/// The folder of the library of this version, which is installed if it is missing. `None` without an installer.
pub(super) fn library(version: &str) -> Result<Option<PathBuf>> {
    // By this suffix, the build script of `storage-rocks` keeps the library out of a release.
    let prefix = cache_dir()?.join(format!("rocksdb-{version}-conda-forge"));
    let installed = prefix.join("installed");
    if !installed.is_file() {
        let Some(installer) = ["micromamba", "mamba", "conda"].into_iter().find(|program| has(program))
        else {
            return Ok(None);
        };
        fs::create_dir_all(cache_dir()?)?;
        let lock = fs::File::create(prefix.with_added_extension("lock"))?;
        lock.lock()?;
        if !installed.is_file() {
            install(installer, version, &prefix)?;
            fs::write(installed, "")?;
        }
    }
    Ok(Some(prefix.join("lib")))
}

fn install(installer: &str, version: &str, prefix: &Path) -> Result<()> {
    eprintln!("installing conda-forge's RocksDB into {}", prefix.display());
    // An installation may have been interrupted.
    if prefix.exists() {
        fs::remove_dir_all(prefix)?;
    }
    let mut create = Command::new(installer);
    create.args(["create", "-y", "-q", "--override-channels", "-c", "conda-forge", "-p"]).arg(prefix);
    // The other build of the package replaces `malloc` with jemalloc.
    output(create.arg(format!("rocksdb={version}=*_default"))).map(drop)
}
