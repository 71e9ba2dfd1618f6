//! `cargo xtask chaos`: real nodes, broken on purpose (`tests/chaos`).

use std::process::Command;

use anyhow::Result;

use crate::binary::{Binary, target_dir};
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// `chaos [--release | --binary PATH] [--minutes N] [--faults kill,pause,…] [--seed N]`, and whatever else `tests/chaos` takes.
pub fn run(args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    setup::test_tools()?;
    let (binary, python) = (binary.build()?, test::python()?);
    run_command(
        Command::new(python)
            .current_dir(root().join("tests"))
            .args(["-m", "chaos", "--out"])
            .arg(target_dir()?.join("chaos"))
            .args(rest)
            .env("HOLDFAST_BIN", binary),
    )
}
