//! [`Scanner`]: reads the parts that the text formats of ltree, lquery and ltxtquery share.

use std::sync::LazyLock;

use base::unicode;

use crate::error::{Error, Result, sqlstate};

/// The most characters of a label.
const LABEL_CHARS_MAX: usize = 1000;

/// A place in a text.
#[derive(Clone, Copy)]
pub(super) struct Scanner<'a> {
    /// The name of the type, for errors.
    ty: &'static str,
    text: &'a str,
    rest: &'a str,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(ty: &'static str, text: &'a str) -> Scanner<'a> {
        Scanner { ty, text, rest: text }
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    /// Skips the next character if it is this one.
    pub(super) fn eat(&mut self, wanted: char) -> bool {
        let Some(rest) = self.rest.strip_prefix(wanted) else { return false };
        self.rest = rest;
        true
    }

    /// Reads the characters that pass the test.
    pub(super) fn run(&mut self, test: impl Fn(char) -> bool) -> &'a str {
        let (run, rest) = self.rest.split_at(self.rest.find(|c: char| !test(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        run
    }

    pub(super) fn label(&mut self) -> Result<&'a str> {
        let label = self.run(is_label_char);
        match label.chars().count() {
            0 => Err(self.unexpected()),
            1..=LABEL_CHARS_MAX => Ok(label),
            length => Err(Error::new(sqlstate::NAME_TOO_LONG, "label string is too long").detail(format!(
                "Label length is {length}, must be at most {LABEL_CHARS_MAX}, at character {}.",
                self.position()
            ))),
        }
    }

    /// Skips the dot before another level. False at the end of the text.
    pub(super) fn next_level(&mut self) -> Result<bool> {
        match self.peek() {
            None => Ok(false),
            Some('.') => Ok(self.eat('.')),
            Some(_) => Err(self.unexpected()),
        }
    }

    /// The number of the next character, from 1.
    pub(super) fn position(&self) -> usize {
        self.text.chars().count() - self.rest.chars().count() + 1
    }

    /// The error for the next character, or for the end.
    pub(super) fn unexpected(&self) -> Error {
        if self.rest.is_empty() {
            let message = format!("{} syntax error", self.ty);
            return Error::new(sqlstate::SYNTAX_ERROR, message).detail("Unexpected end of input.");
        }
        self.error_here()
    }

    pub(super) fn error_here(&self) -> Error {
        let message = format!("{} syntax error at character {}", self.ty, self.position());
        Error::new(sqlstate::SYNTAX_ERROR, message)
    }
}

/// Letters and decimal digits of any script, `_` and `-`.
pub(super) fn is_label_char(c: char) -> bool {
    // `char::is_numeric` also holds for `½` and `²`.
    static DIGIT: LazyLock<Option<regex::Regex>> = LazyLock::new(|| regex::Regex::new(r"\d").ok());
    if c.is_ascii() {
        return c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    }
    unicode::is_alphabetic(c)
        || DIGIT.as_ref().is_some_and(|digit| digit.is_match(c.encode_utf8(&mut [0; 4])))
}
