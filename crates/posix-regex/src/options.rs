//! [`Options`]: the flags of a function, and the options at the beginning of a pattern.

use crate::{Error, Result};

/// How a pattern is read.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub(crate) flavor: Flavor,
    pub(crate) ignores_case: bool,
    /// `.` and `[^…]` do not match a newline.
    pub(crate) stops_at_newline: bool,
    /// `^` and `$` match at each line.
    pub(crate) anchors_at_lines: bool,
    /// White space and comments are ignored.
    pub(crate) is_expanded: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Flavor {
    #[default]
    Advanced,
    Extended,
    Basic,
    Literal,
}

impl Options {
    /// The options of these flags of a function.
    ///
    /// # Errors
    /// The first letter that is no flag.
    pub fn of_flags(flags: &str) -> std::result::Result<Options, char> {
        let mut options = Options::default();
        // In PostgreSQL only the embedded option `e` selects extended expressions. The flag selects basic ones.
        match flags.chars().find(|flag| !options.set(if *flag == 'e' { 'b' } else { *flag })) {
            Some(unknown) => Err(unknown),
            None => Ok(options),
        }
    }

    fn set(&mut self, letter: char) -> bool {
        match letter {
            'b' => self.flavor = Flavor::Basic,
            'e' => self.flavor = Flavor::Extended,
            'q' => self.flavor = Flavor::Literal,
            'c' | 'i' => self.ignores_case = letter == 'i',
            't' | 'x' => self.is_expanded = letter == 'x',
            'm' | 'n' => (self.stops_at_newline, self.anchors_at_lines) = (true, true),
            'p' => (self.stops_at_newline, self.anchors_at_lines) = (true, false),
            's' => (self.stops_at_newline, self.anchors_at_lines) = (false, false),
            'w' => (self.stops_at_newline, self.anchors_at_lines) = (false, true),
            _ => return false,
        }
        true
    }

    /// Applies `***=`, `***:` and `(?letters)` at the beginning of a pattern. Returns the rest.
    pub(crate) fn take_prefixes<'p>(&mut self, mut pattern: &'p str) -> Result<&'p str> {
        if self.flavor == Flavor::Literal {
            let conflicts = self.is_expanded || self.stops_at_newline || self.anchors_at_lines;
            return if conflicts { Err(Error::Options) } else { Ok(pattern) };
        }
        if let Some(rest) = pattern.strip_prefix("***").filter(|rest| !rest.is_empty()) {
            self.flavor = match rest.as_bytes()[0] {
                b'=' => Flavor::Literal,
                b':' => Flavor::Advanced,
                b'?' => return Err(Error::Director),
                _ => return Err(Error::Quantifier),
            };
            pattern = &rest[1..];
        }
        match pattern.strip_prefix("(?") {
            Some(rest) if self.flavor == Flavor::Advanced && rest.starts_with(unicode::is_alphabetic) => {
                let (letters, rest) = rest.split_once(')').ok_or(Error::EmbeddedOption)?;
                if letters.chars().all(|letter| self.set(letter)) {
                    Ok(rest)
                } else {
                    Err(Error::EmbeddedOption)
                }
            }
            _ => Ok(pattern),
        }
    }
}
