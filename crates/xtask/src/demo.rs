//! `cargo xtask demo`: from a checkout to a running database in one command.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell::{cargo, output, root, run as run_command};
use crate::{rocksdb, setup};

/// Builds a binary that is quick to compile, and runs `holdfast demo` with these arguments.
pub fn run(args: &[String]) -> Result<()> {
    let binary = build_as("demo")?;
    run_command(Command::new(binary).arg("demo").args(args))
}

/// Builds the release binary; its path.
pub fn build() -> Result<PathBuf> {
    build_as("release")
}

/// Builds the binary with this profile; its path.
pub fn build_as(profile: &str) -> Result<PathBuf> {
    setup::build_tools()?;
    run_command(rocksdb::cargo_with_rocksdb()?.args([
        "build",
        "--profile",
        profile,
        "--package",
        "holdfast",
    ]))?;
    Ok(target_dir()?.join(profile).join("holdfast"))
}

/// Where cargo puts what it builds.
pub fn target_dir() -> Result<PathBuf> {
    let text = output(cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
    let metadata: serde_json::Value = serde_json::from_str(&text)?;
    let dir = metadata["target_directory"].as_str().context("cargo metadata names no target directory")?;
    Ok(root().join(dir))
}
