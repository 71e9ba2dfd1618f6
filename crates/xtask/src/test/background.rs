//! [`Background`]: a command that gets only the processor time that other commands leave.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::shell::wrap;

/// A command that runs at the lowest priority. Its output goes to a file, so that it does not mix with that of others.
pub struct Background {
    child: Child,
    log: PathBuf,
}

impl Background {
    /// Starts the command. The file `log` is replaced.
    pub fn start(command: &Command, log: PathBuf) -> Result<Background> {
        let file = File::create(&log).with_context(|| format!("cannot create {}", log.display()))?;
        let mut nice = Command::new("nice");
        wrap(nice.args(["-n", "19"]), command);
        nice.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        Ok(Background { child: nice.spawn().context("cannot run nice")?, log })
    }

    /// Waits for the command and prints its output. Fails if the command has failed.
    pub fn finish(mut self) -> Result<()> {
        println!("waiting for the command that writes {}", self.log.display());
        let status = self.child.wait()?;
        print!("{}", String::from_utf8_lossy(&std::fs::read(&self.log)?));
        ensure!(status.success(), "the command failed: {status}");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_keeps_its_environment_its_output_and_its_failure() {
        let log = std::env::temp_dir().join(format!("holdfast-background-{}", std::process::id()));
        for status in ["0", "3"] {
            let mut command = Command::new("sh");
            command.args(["-c", "pwd; echo error >&2; exit $STATUS"]).env("STATUS", status).current_dir("/");
            let ended = Background::start(&command, log.clone()).unwrap().finish();
            assert_eq!(ended.is_ok(), status == "0");
            assert_eq!(std::fs::read_to_string(&log).unwrap(), "/\nerror\n");
        }
        std::fs::remove_file(log).unwrap();
    }
}
