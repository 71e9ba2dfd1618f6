//! What the command prints.

use std::io::Write as _;

use anyhow::Result;

/// A step has found problems or differences, and has printed them.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unfit(pub(crate) String);

const SHOWN_CHARS_MAX: usize = 120;

/// Prints and counts the problems that prevent a move.
#[derive(Default)]
pub(crate) struct Problems {
    count: usize,
    /// `--skip-refused`
    skips_refused: bool,
}

impl Problems {
    pub fn new(skips_refused: bool) -> Problems {
        Problems { count: 0, skips_refused }
    }

    pub fn add(&mut self, text: &str) {
        say(&format!("problem: {text}"));
        self.count += 1;
    }

    /// Adds a statement of a routine or of the application that Holdfast refuses.
    pub fn add_refusal(&mut self, text: &str) {
        if self.skips_refused { warn(text) } else { self.add(text) }
    }

    pub fn require_none(&self) -> Result<()> {
        match self.count {
            0 => Ok(()),
            count => Err(Unfit(format!("found {}; nothing was copied", counted(count, "problem"))).into()),
        }
    }
}

/// A closed output does not interrupt a step. Names and statements of users cannot control the terminal.
pub(crate) fn say(line: &str) {
    drop(writeln!(std::io::stdout(), "{}", line.replace(char::is_control, " ")));
}

pub(crate) fn warn(text: &str) {
    say(&format!("warning: {text}"));
}

/// `1 table`, `2 tables`
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The beginning of a statement in one line. It ends before the first string, which may be a password.
pub(crate) fn shown(statement: &str) -> String {
    let is_parameter = |at: usize| statement.as_bytes().get(at + 1).is_some_and(u8::is_ascii_digit);
    let string = statement.char_indices().find(|(at, c)| *c == '\'' || *c == '$' && !is_parameter(*at));
    let code = &statement[..string.map_or(statement.len(), |(at, _)| at)];
    code.split_whitespace().collect::<Vec<&str>>().join(" ").chars().take(SHOWN_CHARS_MAX).collect()
}
