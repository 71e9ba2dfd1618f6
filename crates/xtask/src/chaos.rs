//! `cargo xtask chaos`: real nodes, broken on purpose (`tests/chaos`).
//! `cargo xtask soak`: the same for hours, beside backups, streams and migrations (`tests/soak`).

use std::process::Command;

use anyhow::Result;

use crate::binary::{Binary, target_dir};
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// `chaos [--release | --binary PATH] [--minutes N] [--faults kill,pause,…] [--seed N]`, and whatever else `tests/chaos` takes.
pub fn run(args: &[String]) -> Result<()> {
    run_program("chaos", args)
}

/// `soak [--release | --binary PATH] [--minutes N] [--rate N] [--seed N]`, and whatever else `tests/soak` takes.
pub fn soak(args: &[String]) -> Result<()> {
    run_program("soak", args)
}

fn run_program(module: &str, args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    setup::test_tools()?;
    let mut command = Command::new(test::python()?);
    // The working directory stays, so that relative paths in the arguments are right.
    command.env("PYTHONPATH", root().join("tests"));
    command.args(["-m", module, "--out"]).arg(target_dir()?.join(module));
    if !rest.iter().any(|arg| matches!(*arg, "--help" | "-h" | "--report")) {
        command.env("HOLDFAST_BIN", binary.build()?);
    }
    run_command(command.args(rest))
}
