//! Builds the programs that the other commands run.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::shell::{cargo, output, root, run, wrap};
use crate::{profile, rocksdb, setup};

/// As flags of rustc, not as a setting of cargo: that would change the symbols by which the [`profile`] names functions.
const LINE_TABLES: [&str; 2] = ["-Cdebuginfo=line-tables-only", "-Cstrip=none"];

/// The binary that a command runs.
#[derive(Debug, PartialEq)]
pub enum Binary {
    /// The build for measuring: each crate is optimised on its own, so that a change compiles quickly.
    Measure,
    /// Optimised as a whole program and by the stored [`profile`], which takes much longer.
    Release,
    /// The same with line tables, which cost the build time and memory.
    ReleaseWithSymbols,
    /// One that exists already.
    Given(PathBuf),
}

impl Binary {
    /// Takes `--release` and `--binary PATH` from the arguments of a command; also returns the others.
    pub fn parse(args: &[String]) -> Result<(Binary, Vec<&str>)> {
        let (mut binary, mut rest) = (Binary::Measure, Vec::new());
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
        match self {
            Binary::Measure => for_measuring(),
            Binary::Release => release(&[]),
            Binary::ReleaseWithSymbols => release(&LINE_TABLES),
            Binary::Given(path) => Ok(std::path::absolute(path)?),
        }
    }
}

/// `cargo xtask build [--measure]`
pub fn build(args: &[String]) -> Result<()> {
    let binary = match args {
        [] => Binary::Release,
        [flag] if flag == "--measure" => Binary::Measure,
        _ => bail!("usage: cargo xtask build [--measure]"),
    };
    println!("{}", binary.build()?.display());
    Ok(())
}

/// Builds the release binary with these further flags of rustc; its path.
fn release(flags: &[&str]) -> Result<PathBuf> {
    let mut cargo = optimised_build("release")?;
    profile::guide(&mut cargo, flags)?;
    run(&mut cargo)?;
    Ok(target_dir()?.join("release/holdfast"))
}

/// Builds in a copy of the checkout that all clones share, so that a new clone compiles only what differs.
/// Returns the path of this checkout's own copy of the binary.
fn for_measuring() -> Result<PathBuf> {
    // One command: after it, another checkout may build there.
    const BUILD_AND_KEEP: &str = r#""$@" && install -D "$CARGO_TARGET_DIR/measure/holdfast" "$0""#;
    let binary = target_dir()?.join("measure/holdfast");
    let cargo = optimised_build("measure")?;
    let mut command = Command::new(root().join(".ci/in-copy"));
    command.args(["measure", "sh", "-c", BUILD_AND_KEEP]).arg(&binary);
    run(wrap(&mut command, &cargo))?;
    Ok(binary)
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
            ("--pairs 3", Binary::Measure),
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
