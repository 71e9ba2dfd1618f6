//! `cargo xtask upgrade-test OLD`: an upgrade of real nodes (`tests/upgrade`).

use std::process::Command;

use anyhow::{Result, bail};

use crate::binary::Binary;
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// `upgrade-test OLD [--release | --binary PATH]`, where OLD is the binary of an older release.
pub fn run(args: &[String]) -> Result<()> {
    let (new, rest) = Binary::parse(args)?;
    let [old] = rest[..] else { bail!("usage: cargo xtask upgrade-test OLD [--release | --binary PATH]") };
    setup::test_tools()?;
    let (new, python) = (new.build()?, test::python()?);
    let tests = root().join("tests");
    run_command(Command::new(python).env("PYTHONPATH", tests).args(["-m", "upgrade", old]).arg(new))
}
