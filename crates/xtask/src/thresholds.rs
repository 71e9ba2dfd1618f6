//! `cargo xtask thresholds`: tests with thresholds that are drawn from seeds (`tests/thresholds`).

use std::process::Command;

use anyhow::Result;

use crate::binary::{self, Binary};
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// `thresholds [--release | --binary PATH]`, and whatever else `tests/thresholds` takes.
pub fn run(args: &[String]) -> Result<()> {
    let (chosen, rest) = Binary::parse(args)?;
    setup::build_tools()?;
    setup::test_tools()?;
    // The default is the debug build, which has more assertions and the planted bugs.
    let holdfast = match chosen {
        Binary::Release | Binary::Given(_) => chosen.build()?,
        _ => binary::for_tests("holdfast")?,
    };
    run_command(
        Command::new(test::python()?)
            .current_dir(root().join("tests"))
            .args(["-m", "thresholds"])
            .args(rest)
            .env("HOLDFAST_BIN", holdfast),
    )
}
