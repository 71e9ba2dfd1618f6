//! Builds the programs that the other commands run.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell::{cargo, output, root, run};
use crate::{profile, rocksdb, setup};

/// The binary that a command runs.
#[derive(Debug, PartialEq)]
pub enum Binary {
    /// Optimised, and quick to compile.
    Demo,
    /// Optimised as a whole program and by the stored [`profile`], which takes much longer.
    Release,
    /// One that exists already.
    Given(PathBuf),
}

impl Binary {
    /// Takes `--release` and `--binary PATH` from the arguments of a command; also returns the others.
    pub fn parse(args: &[String]) -> Result<(Binary, Vec<&str>)> {
        let (mut binary, mut rest) = (Binary::Demo, Vec::new());
        let mut args = args.iter().map(String::as_str);
        while let Some(arg) = args.next() {
            if arg == "--release" {
                binary = Binary::Release;
            } else if arg == "--binary" {
                binary = Binary::Given(args.next().context("--binary needs a path")?.into());
            } else if let Some(path) = arg.strip_prefix("--binary=") {
                binary = Binary::Given(path.into());
            } else {
                rest.push(arg);
            }
        }
        Ok((binary, rest))
    }

    /// Builds it; its absolute path.
    pub fn build(self) -> Result<PathBuf> {
        let name = match self {
            Binary::Demo => "demo",
            Binary::Release => "release",
            Binary::Given(path) => return Ok(std::path::absolute(path)?),
        };
        let mut cargo = optimised_build(name)?;
        if self == Binary::Release {
            profile::guide(&mut cargo)?;
        }
        run(&mut cargo)?;
        Ok(target_dir()?.join(name).join("holdfast"))
    }
}

/// The command that builds `holdfast` with this profile of cargo and the optimised RocksDB.
pub fn optimised_build(name: &str) -> Result<Command> {
    setup::build_tools()?;
    rocksdb::provide(rocksdb::Variant::Optimised)?;
    let mut cargo = rocksdb::cargo_with_rocksdb()?;
    cargo.args(["build", "--profile", name, "--package", "holdfast"]);
    Ok(cargo)
}

/// Builds the program of a crate as the tests do, so that nothing is compiled twice; its path.
pub fn for_tests(name: &str) -> Result<PathBuf> {
    let mut cargo = rocksdb::cargo_for(&[name.to_owned()])?;
    run(cargo.args(["build", "--package", name, "--package", "workspace-hack"]))?;
    Ok(target_dir()?.join("debug").join(name))
}

/// Builds the simulator for long searches; its path.
pub fn optimised_sim() -> Result<PathBuf> {
    run(cargo().args(["build", "--profile", "sim", "--package", "sim"]))?;
    Ok(target_dir()?.join("sim/sim"))
}

/// Where cargo puts what it builds.
pub fn target_dir() -> Result<PathBuf> {
    let text = output(cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
    let metadata: serde_json::Value = serde_json::from_str(&text)?;
    let dir = metadata["target_directory"].as_str().context("cargo metadata names no target directory")?;
    Ok(root().join(dir))
}

#[cfg(test)]
mod tests {
    use super::Binary;

    #[test]
    fn own_arguments_are_not_passed_on() {
        for (line, binary) in [
            ("--pairs 3", Binary::Demo),
            ("--pairs 3 --release", Binary::Release),
            ("--binary old --pairs 3", Binary::Given("old".into())),
            ("--pairs 3 --binary=old", Binary::Given("old".into())),
        ] {
            let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(Binary::parse(&args).unwrap(), (binary, vec!["--pairs", "3"]), "{line}");
        }
        assert!(Binary::parse(&["--binary".to_owned()]).is_err());
    }
}
