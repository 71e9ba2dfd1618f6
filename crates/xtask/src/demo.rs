//! `cargo xtask demo`: from a checkout to a running database in one command.

use std::process::Command;

use anyhow::Result;

use crate::binary::Binary;
use crate::shell::run as run_command;

/// Builds a binary that is quick to compile, and runs `holdfast demo` with these arguments.
pub fn run(args: &[String]) -> Result<()> {
    run_command(Command::new(Binary::Demo.build()?).arg("demo").args(args))
}
