//! What the command prints.

use std::io::Write as _;

use anyhow::Result;

/// A step has found problems or differences, and has printed them.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unfit(pub(crate) String);

/// Prints and counts the problems that prevent a move.
#[derive(Default)]
pub(crate) struct Problems(usize);

impl Problems {
    pub fn add(&mut self, text: &str) {
        say(&format!("problem: {text}"));
        self.0 += 1;
    }

    pub fn require_none(&self) -> Result<()> {
        match self.0 {
            0 => Ok(()),
            count => Err(Unfit(format!("found {}; nothing was copied", counted(count, "problem"))).into()),
        }
    }
}

/// A closed output does not interrupt a step.
pub(crate) fn say(line: &str) {
    drop(writeln!(std::io::stdout(), "{line}"));
}

pub(crate) fn warn(text: &str) {
    say(&format!("warning: {text}"));
}

/// `1 table`, `2 tables`
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
