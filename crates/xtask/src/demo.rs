//! `cargo xtask demo`: from a checkout to a running database in one command.

use std::process::Command;

use anyhow::Result;

use crate::binary::{self, Binary};
use crate::setup;
use crate::shell::run as run_command;

/// Builds the binary of the tests, or with `--release` a release. Then runs `holdfast demo` with the other arguments.
pub fn run(args: &[String]) -> Result<()> {
    let (release, args): (Vec<&String>, Vec<&String>) = args.iter().partition(|arg| *arg == "--release");
    let holdfast = if release.is_empty() {
        setup::build_tools()?;
        let holdfast = binary::for_tests("holdfast")?;
        eprintln!("\nThis is the build of the tests, which is not fully optimised.");
        eprintln!("To judge Holdfast's speed, use `cargo xtask demo --release`.\n");
        holdfast
    } else {
        Binary::Release.build()?
    };
    run_command(Command::new(holdfast).arg("demo").args(args))
}
