//! `cargo xtask upgrade-test BINARY`: a rolling upgrade of real nodes (`tests/upgrade.py`).

use std::process::Command;

use anyhow::{Result, bail};

use crate::demo::build;
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// The one argument is the binary of an older release.
pub fn run(args: &[String]) -> Result<()> {
    let [old] = args else { bail!("usage: cargo xtask upgrade-test BINARY") };
    setup::test_tools()?;
    let (new, python) = (build()?, test::python()?);
    run_command(Command::new(python).arg(root().join("tests/upgrade.py")).arg(old).arg(new))
}
