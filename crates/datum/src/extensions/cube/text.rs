//! The text format of cube: `1, 2`, `(1, 2)`, `(1, 2),(3, 4)` or `[(1, 2),(3, 4)]`.

use super::{Cube, DIMENSIONS_MAX, Side, TOO_MANY_DIMENSIONS};
use crate::builtin::is_space;
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::text::{parse_f64, write_f64};

pub(super) fn parse(text: &str) -> Result<Cube> {
    let mut reader = Reader(text);
    let has_brackets = reader.eat('[');
    let has_parentheses = has_brackets || reader.rest().starts_with('(');
    let first = if has_parentheses { reader.corner()? } else { reader.numbers()? };
    if has_brackets && !reader.rest().starts_with(',') {
        return Err(reader.unexpected());
    }
    let second = if reader.eat(',') { Some(reader.corner()?) } else { None };
    if has_brackets {
        reader.expect(']')?;
    }
    let values =
        |numbers: &[&str]| numbers.iter().map(|number| parse_f64(number)).collect::<Result<Vec<_>>>();
    let cube = match second {
        None => Ok(Cube::point(values(&first)?)),
        Some(second) if second.len() == first.len() => {
            Ok(Cube::new(values(&first)?.into_iter().zip(values(&second)?).map(|(a, b)| Side(a, b))))
        }
        Some(second) => Err(invalid(format!(
            "Different point dimensions in ({}) and ({}).",
            first.join(","),
            second.join(",")
        ))),
    }?;
    if reader.rest().is_empty() { Ok(cube) } else { Err(reader.unexpected()) }
}

pub(super) fn write(bytes: &[u8], settings: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let cube = Cube::read(bytes)?;
    let corner = |coordinate: fn(&Side) -> f64, out: &mut Vec<u8>| {
        out.push(b'(');
        for (at, side) in cube.sides().iter().enumerate() {
            if at > 0 {
                out.extend_from_slice(b", ");
            }
            write_f64(coordinate(side), settings.extra_float_digits, out);
        }
        out.push(b')');
    };
    corner(|side| side.0, out);
    if !cube.is_point() {
        out.push(b',');
        corner(|side| side.1, out);
    }
    Ok(())
}

fn invalid(detail: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, "invalid input syntax for cube").detail(detail)
}

/// The text that is left.
struct Reader<'t>(&'t str);

impl<'t> Reader<'t> {
    fn rest(&mut self) -> &'t str {
        self.0 = self.0.trim_start_matches(is_space);
        self.0
    }

    fn eat(&mut self, c: char) -> bool {
        self.rest().strip_prefix(c).map(|after| self.0 = after).is_some()
    }

    fn expect(&mut self, c: char) -> Result<()> {
        if self.eat(c) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn unexpected(&mut self) -> Error {
        let rest = self.rest();
        let token = match (number_length(rest.as_bytes()), rest.chars().next()) {
            (_, None) => return invalid("syntax error at end of input"),
            (Some(length), _) => &rest[..length],
            (None, Some(other)) => &rest[..other.len_utf8()],
        };
        invalid(format!("syntax error at or near \"{token}\""))
    }

    fn corner(&mut self) -> Result<Vec<&'t str>> {
        self.expect('(')?;
        if self.eat(')') {
            return Ok(Vec::new());
        }
        let numbers = self.numbers()?;
        self.expect(')')?;
        Ok(numbers)
    }

    fn numbers(&mut self) -> Result<Vec<&'t str>> {
        let mut numbers = Vec::new();
        loop {
            let rest = self.rest();
            let Some(length) = number_length(rest.as_bytes()) else { return Err(self.unexpected()) };
            if numbers.len() == DIMENSIONS_MAX {
                return Err(invalid(TOO_MANY_DIMENSIONS));
            }
            numbers.push(&rest[..length]);
            self.0 = &rest[length..];
            if !self.eat(',') {
                return Ok(numbers);
            }
        }
    }
}

/// The length of the number that a text begins with.
fn number_length(text: &[u8]) -> Option<usize> {
    let sign = |at: usize| at + usize::from(matches!(text.get(at), Some(b'+' | b'-')));
    let digits = |at: usize| at + text.iter().skip(at).take_while(|byte| byte.is_ascii_digit()).count();
    let word = |at: usize, word: &str| {
        let end = at + word.len();
        text.get(at..end).is_some_and(|found| found.eq_ignore_ascii_case(word.as_bytes())).then_some(end)
    };
    let start = sign(0);
    if let Some(end) = word(0, "nan").or(word(start, "infinity")).or(word(start, "inf")) {
        return Some(end);
    }
    let whole = digits(start);
    let end = if text.get(whole) == Some(&b'.') { digits(whole + 1) } else { whole };
    if whole == start && end <= whole + 1 {
        return None;
    }
    let exponent = word(end, "e").map(sign).filter(|at| digits(*at) > *at);
    Some(exponent.map_or(end, digits))
}
