//! `holdfast completions`: prints the completion script of a shell.

use anyhow::Result;
use clap::{Args, CommandFactory as _, ValueEnum};

use crate::cli::Cli;

/// Options of `holdfast completions`.
#[derive(Args, Debug)]
pub struct CompletionOptions {
    /// The shell that the script is for.
    shell: Shell,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// Writes the script to standard output.
pub fn run(options: &CompletionOptions) -> Result<()> {
    base::outln!("{}", String::from_utf8(script(options.shell))?.trim_end());
    Ok(())
}

/// The script is made in memory, because the generators panic if a write fails.
fn script(shell: Shell) -> Vec<u8> {
    let generator = match shell {
        Shell::Bash => clap_complete::Shell::Bash,
        Shell::Zsh => clap_complete::Shell::Zsh,
        Shell::Fish => clap_complete::Shell::Fish,
    };
    let mut script = Vec::new();
    clap_complete::generate(generator, &mut Cli::command(), "holdfast", &mut script);
    script
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shell_completes_commands_and_flags() {
        for shell in Shell::value_variants() {
            let script = String::from_utf8(script(*shell)).unwrap();
            assert!(script.contains("decommission") && script.contains("bootstrap-expect"), "{shell:?}");
        }
    }
}
