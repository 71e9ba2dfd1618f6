//! `cargo xtask bench`: throughput and CPU time beside PostgreSQL (`tests/bench`).
//! `cargo xtask budgets`: counts of the work in one small transaction (`tests/budgets`).
//! `cargo xtask capacity`: throughput by the number of nodes (`tests/capacity`).

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::binary::Binary;
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// `bench [--release | --binary PATH]`, and whatever else `tests/bench` takes.
pub fn run(args: &[String]) -> Result<()> {
    run_program("bench", setup::bench_tools, Binary::parse(args)?)
}

/// `budgets [--release | --binary PATH]`, and whatever else `tests/budgets` takes.
pub fn budgets(args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    // Only line tables show the allocations that link-time optimisation has inlined.
    let binary = if binary == Binary::Release { Binary::ReleaseWithSymbols } else { binary };
    run_program("budgets", setup::budget_tools, (binary, rest))
}

/// `capacity [--release | --binary PATH]`, and whatever else `tests/capacity` takes.
pub fn capacity(args: &[String]) -> Result<()> {
    run_program("capacity", setup::test_tools, Binary::parse(args)?)
}

/// Runs a program of `tests` on a binary, with these other arguments.
fn run_program(
    module: &str,
    install_tools: fn() -> Result<()>,
    (binary, rest): (Binary, Vec<&str>),
) -> Result<()> {
    install_tools()?;
    run_on(module, || binary.build(), &rest).map(drop)
}

/// Runs a program of `tests` on the binary from `build`. Returns false if it has only printed its help, which needs no binary.
pub fn run_on(module: &str, build: impl FnOnce() -> Result<PathBuf>, args: &[&str]) -> Result<bool> {
    let mut command = Command::new(test::python()?);
    // The working directory stays, so that relative paths in the arguments are right.
    command.env("PYTHONPATH", root().join("tests")).args(["-m", module]);
    let works = !args.iter().any(|arg| matches!(*arg, "--help" | "-h"));
    if works {
        command.arg(build()?);
    }
    run_command(command.args(args))?;
    Ok(works)
}
