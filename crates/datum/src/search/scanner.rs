//! [`Scanner`]: reads the words in the text of a tsvector or a tsquery.

use std::fmt::{self, Write};

use crate::error::{Error, Result, sqlstate};

/// The characters that begin an operator of a tsquery, and parentheses.
pub const OPERATORS: &str = "!&|()<";

/// Which type is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Syntax {
    Vector,
    Query,
}

/// A position in a text.
pub struct Scanner<'t> {
    /// The whole text, for messages.
    pub text: &'t str,
    /// What has not been read.
    pub rest: &'t str,
    syntax: Syntax,
}

impl<'t> Scanner<'t> {
    pub fn new(text: &'t str, syntax: Syntax) -> Scanner<'t> {
        Scanner { text, rest: text, syntax }
    }

    pub fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    /// Reads this character if it comes next.
    pub fn eat(&mut self, c: char) -> bool {
        self.rest.strip_prefix(c).map(|rest| self.rest = rest).is_some()
    }

    /// Returns the next character that is not a space, without reading it.
    pub(crate) fn skip_spaces(&mut self) -> Option<char> {
        self.rest = self.rest.trim_start();
        self.peek()
    }

    /// Reads digits. A number that is too large becomes the greatest one.
    pub fn number(&mut self) -> Option<u32> {
        let (digits, rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        self.rest = rest;
        (!digits.is_empty()).then(|| digits.parse().unwrap_or(u32::MAX))
    }

    /// Reads a word, with or without quotes.
    pub fn word(&mut self) -> Result<String> {
        let (is_quoted, mut word) = (self.eat('\''), String::new());
        loop {
            let ends = |c: char| {
                c.is_whitespace()
                    || (c == ':' && !word.is_empty())
                    || (self.syntax == Syntax::Query && OPERATORS.contains(c))
            };
            let c = match self.peek() {
                None if is_quoted => return Err(self.error()),
                Some(c) if is_quoted || !ends(c) => c,
                _ => break,
            };
            self.eat(c);
            if c == '\\' {
                let escaped = self.peek().ok_or_else(|| {
                    let message = format!("there is no escaped character: \"{}\"", self.text);
                    Error::new(sqlstate::SYNTAX_ERROR, message)
                })?;
                self.eat(escaped);
                word.push(escaped);
            } else if is_quoted && c == '\'' && !self.eat('\'') {
                break;
            } else {
                word.push(c);
            }
        }
        if word.is_empty() { Err(self.error()) } else { Ok(word) }
    }

    /// 42601.
    pub fn error(&self) -> Error {
        let ty = if self.syntax == Syntax::Query { "tsquery" } else { "tsvector" };
        Error::new(sqlstate::SYNTAX_ERROR, format!("syntax error in {ty}: \"{}\"", self.text))
    }
}

/// Writes a lexeme in quotes.
pub(crate) fn write_quoted(lexeme: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_char('\'')?;
    for c in lexeme.chars() {
        if c == '\'' || c == '\\' {
            f.write_char(c)?;
        }
        f.write_char(c)?;
    }
    f.write_char('\'')
}
