//! `cargo xtask test`: everything that must pass.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::shell::{cache_dir, cargo, root, run};
use crate::{demo, lint, rocksdb, setup, tidy};

/// The simulator's tests look for mistakes that are compiled in.
const PLANTED_BUGS: [&str; 2] = ["--features", "sim/planted-bugs"];

/// Every test, or those of one crate.
pub fn run_tests(args: &[String]) -> Result<()> {
    match args {
        [] => all(),
        [name, rest @ ..] => one(name, rest),
    }
}

/// `cargo test` of one crate with these arguments, a filter for example.
fn one(name: &str, args: &[String]) -> Result<()> {
    setup::build_tools()?;
    let mut command = rocksdb::cargo_for(&[name.to_owned()])?;
    command.args(["test", "--package", name]);
    if name == "sim" {
        command.args(PLANTED_BUGS);
    }
    run(command.args(args))
}

/// Check, then every test: unit and integration tests of all crates, then the drivers against a running node.
fn all() -> Result<()> {
    setup::build_tools()?;
    setup::test_tools()?;
    check()?;
    run(rocksdb::cargo_with_rocksdb()?.args(["test", "--workspace", "--no-fail-fast"]).args(PLANTED_BUGS))?;
    end_to_end()
}

/// Format, lints and structure.
pub fn check() -> Result<()> {
    setup::build_tools()?;
    run(cargo().args(["fmt", "--all", "--check"]))?;
    run(cargo().args(["fmt", "--manifest-path", "tests/fuzz/Cargo.toml", "--check"]))?;
    tidy::run()?;
    lint::run()?;
    run(rocksdb::cargo_with_rocksdb()?.args([
        "clippy",
        "--workspace",
        "--all-targets",
        "--",
        "-D",
        "warnings",
    ]))
}

/// Tests that drive the binary from outside: psql, drivers, SQL files. They live in `tests/`.
fn end_to_end() -> Result<()> {
    let parallel = |nodes: &str, folders: &[&str]| {
        run(pytest_command()?.args(["-n", "2"]).args(folders).env("HOLDFAST_NODES", nodes))
    };
    parallel("1", &[])?;
    // The same again where every connection leads to another of three nodes.
    parallel("3", &["drivers", "programs", "suites", "psql/test_psql.py"])
}

/// `cargo xtask pytest`: some of the tests in `tests/`, chosen by pytest's arguments.
pub fn pytest(args: &[String]) -> Result<()> {
    setup::build_tools()?;
    setup::test_tools()?;
    run(pytest_command()?.args(args))
}

/// Builds the binary, and returns pytest with the environment that the tests need.
fn pytest_command() -> Result<Command> {
    setup::promtool()?;
    run(rocksdb::cargo_with_rocksdb()?.args(["build", "--package", "holdfast"]))?;
    let mut command = Command::new(python()?);
    command.current_dir(root().join("tests")).args(["-m", "pytest", "-q"]);
    command
        .env("HOLDFAST_BIN", demo::target_dir()?.join("debug/holdfast"))
        .env("HOLDFAST_CACHE", cache_dir()?);
    Ok(command)
}

/// A Python that has what `tests/requirements.txt` asks for.
pub fn python() -> Result<PathBuf> {
    let venv = cache_dir()?.join("venv");
    let python = venv.join("bin/python");
    if !python.is_file() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&venv))?;
    }
    let requirements = root().join("tests/requirements.txt");
    run(Command::new(&python).args(["-m", "pip", "install", "-q", "-r"]).arg(requirements))?;
    Ok(python)
}
