//! Builds the programs that the other commands run.

use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::shell::{cargo, output, root, run};
use crate::{rocksdb, setup};

/// The binary that a command runs.
#[derive(Debug, PartialEq)]
pub enum Binary {
    /// Optimised, and quick to compile.
    Demo,
    /// Optimised as a whole program, which takes ten minutes more.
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
        let profile = match self {
            Binary::Demo => "demo",
            Binary::Release => "release",
            Binary::Given(path) => return Ok(std::path::absolute(path)?),
        };
        setup::build_tools()?;
        rocksdb::provide(rocksdb::Variant::Optimised)?;
        run(rocksdb::cargo_with_rocksdb()?.args(["build", "--profile", profile, "--package", "holdfast"]))?;
        Ok(target_dir()?.join(profile).join("holdfast"))
    }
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
