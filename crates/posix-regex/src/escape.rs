//! Reads what follows a backslash.

use crate::parse::Parser;
use crate::syntax::Constraint;
use crate::{Error, Result};

/// The largest code that an escape may name.
const CODE_MAX: u32 = 0x7fff_fffe;

pub(crate) enum Escape {
    Char(u32),
    /// `\d`, `\s`, `\w` or their complements, by the letter.
    Shorthand(char),
    Constraint(Constraint),
    BackReference(usize),
}

impl<'p> Parser<'p> {
    /// An escape of an advanced or an extended expression, after its backslash.
    pub fn escape(&mut self) -> Result<Escape> {
        let whole = self.rest;
        let letter = self.next().ok_or(Error::Escape)?;
        if !self.is_advanced() || !letter.is_ascii_alphanumeric() {
            return Ok(Escape::Char(letter.into()));
        }
        Ok(match letter {
            'a' => Escape::Char(0x07),
            'b' => Escape::Char(0x08),
            'B' => Escape::Char('\\'.into()),
            'c' => Escape::Char(u32::from(self.next().ok_or(Error::Escape)?) & 0x1f),
            'e' => Escape::Char(0x1b),
            'f' => Escape::Char(0x0c),
            'n' => Escape::Char(0x0a),
            'r' => Escape::Char(0x0d),
            't' => Escape::Char(0x09),
            'v' => Escape::Char(0x0b),
            'u' => Escape::Char(self.number(16, 4, 4)?),
            'U' => Escape::Char(self.number(16, 8, 8)?),
            'x' => Escape::Char(self.number(16, 1, 255)?),
            'd' | 'D' | 's' | 'S' | 'w' | 'W' => Escape::Shorthand(letter),
            'A' => Escape::Constraint(Constraint::TextStart),
            'Z' => Escape::Constraint(Constraint::TextEnd),
            'm' => Escape::Constraint(Constraint::WordStart),
            'M' => Escape::Constraint(Constraint::WordEnd),
            'y' => Escape::Constraint(Constraint::WordBoundary),
            'Y' => Escape::Constraint(Constraint::NoWordBoundary),
            '0'..='9' => self.numbered(whole)?,
            _ => return Err(Error::Escape),
        })
    }

    /// Digits are a back reference if there is only one, or if that many groups precede them. Otherwise they are the
    /// octal code of a byte.
    fn numbered(&mut self, digits: &'p str) -> Result<Escape> {
        self.rest = digits;
        if !digits.starts_with('0')
            && let Ok(number) = self.number(10, 1, 255)
            && (number <= 9 || number as usize <= self.is_closed.len())
        {
            return Ok(Escape::BackReference(number as usize));
        }
        self.rest = digits;
        let digits_max = if digits.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
        self.number(8, 1, digits_max).map(Escape::Char)
    }

    fn number(&mut self, radix: u32, digits_min: usize, digits_max: usize) -> Result<u32> {
        let count = self.rest.chars().take(digits_max).take_while(|c| c.is_digit(radix)).count();
        let (digits, rest) = self.rest.split_at(count);
        self.rest = rest;
        let number = u32::from_str_radix(digits, radix).ok();
        number.filter(|number| count >= digits_min && *number <= CODE_MAX).ok_or(Error::Escape)
    }
}
