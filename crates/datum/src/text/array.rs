//! Text formats of arrays, int2vector and oidvector, and of rows.

use super::scalar::{is_space, trim};
use super::{PartReader, to_text};
use crate::arrays::{Dimension, check_dimensions, item_count};
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::value::{Array, Record};
use crate::value_limit::BuildMemory;
use crate::{ColumnType, Datum, Type};

/// An array: `{a,"b c",NULL}` or `{{1,2},{3,4}}`, with bounds before it if they are unusual: `[0:1]={a,b}`.
pub(super) fn parse(text: &str, element: ColumnType, read: &PartReader<'_>) -> Result<Datum> {
    let mut parser = Parser { text, bytes: text.as_bytes(), at: 0 };
    parser.blanks();
    let bounds = parser.bounds()?;
    // The whole has to be well formed before any element is looked at.
    let start = parser.at;
    let lengths = parser.list(1, &mut |_| Ok(()))?;
    parser.end()?;
    let dimensions = match bounds {
        Some(bounds) if bounds.iter().map(|d| d.len).eq(lengths.iter().copied()) => bounds,
        Some(_) => return Err(parser.malformed("Specified array dimensions do not match array contents.")),
        None => lengths.into_iter().map(|len| Dimension { lower: 1, len }).collect(),
    };
    parser.at = start;
    let mut items = Vec::with_capacity(item_count(&dimensions)?);
    let mut memory = BuildMemory::default();
    parser.list(1, &mut |item| {
        items.push(match item {
            Some(bytes) => memory.counted(read(as_str(bytes)?, element)?)?,
            None => Datum::Null,
        });
        Ok(())
    })?;
    Ok(Array::shaped(element.ty, &dimensions, items).into())
}

/// Takes an element without its quotes; `None` is NULL.
type ElementVisitor<'f> = dyn FnMut(Option<&[u8]>) -> Result<()> + 'f;

struct Parser<'a> {
    text: &'a str,
    bytes: &'a [u8],
    at: usize,
}

impl Parser<'_> {
    fn malformed(&self, detail: &str) -> Error {
        Error::new(
            sqlstate::INVALID_TEXT_REPRESENTATION,
            format!("malformed array literal: \"{}\"", self.text),
        )
        .detail(detail)
    }

    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    fn blanks(&mut self) {
        while self.peek().is_some_and(is_space) {
            self.at += 1;
        }
    }

    fn number(&mut self) -> Option<i32> {
        let start = self.at;
        if matches!(self.peek(), Some(b'-' | b'+')) {
            self.at += 1;
        }
        while self.peek().is_some_and(|b| b.is_ascii_digit()) {
            self.at += 1;
        }
        self.text[start..self.at].parse().ok()
    }

    fn bounds(&mut self) -> Result<Option<Vec<Dimension>>> {
        if self.peek() != Some(b'[') {
            if self.peek() != Some(b'{') {
                return Err(self.malformed("Array value must start with \"{\" or dimension information."));
            }
            return Ok(None);
        }
        let mut dimensions = Vec::new();
        while self.peek() == Some(b'[') {
            check_dimensions(dimensions.len() + 1)?;
            dimensions.push(self.dimension()?);
            self.blanks();
        }
        if self.peek() != Some(b'=') {
            return Err(self.malformed("Missing \"=\" after array dimensions."));
        }
        self.at += 1;
        self.blanks();
        if self.peek() != Some(b'{') {
            return Err(self.malformed("Array contents must start with \"{\"."));
        }
        Ok(Some(dimensions))
    }

    fn dimension(&mut self) -> Result<Dimension> {
        self.at += 1;
        let Some(first) = self.number() else {
            return Err(self.malformed("\"[\" must introduce explicitly-specified array dimensions."));
        };
        let (lower, upper) = if self.peek() == Some(b':') {
            self.at += 1;
            match self.number() {
                Some(upper) => (first, upper),
                None => return Err(self.malformed("Missing array dimension value.")),
            }
        } else {
            (1, first)
        };
        if self.peek() != Some(b']') {
            return Err(self.malformed("Missing \"]\" after array dimensions."));
        }
        self.at += 1;
        if upper < lower {
            return Err(Error::new(
                sqlstate::ARRAY_SUBSCRIPT_ERROR,
                "upper bound cannot be less than lower bound",
            ));
        }
        Ok(Dimension::between(lower, upper))
    }

    /// Reads a list in braces at this level, from 1. Returns the lengths of its dimensions.
    fn list(&mut self, level: usize, found: &mut ElementVisitor<'_>) -> Result<Vec<usize>> {
        check_dimensions(level)?;
        self.at += 1;
        self.blanks();
        if level == 1 && self.peek() == Some(b'}') {
            self.at += 1;
            return Ok(Vec::new());
        }
        let is_nested = self.peek() == Some(b'{');
        let (mut lengths, mut unescaped) = (vec![0], Vec::new());
        loop {
            self.blanks();
            lengths[0] += 1;
            match self.peek() {
                Some(b'{') if is_nested => {
                    let inner = self.list(level + 1, found)?;
                    if lengths.len() == 1 {
                        lengths.extend(inner);
                    } else if lengths[1..] != inner {
                        return Err(self.malformed(
                            "Multidimensional arrays must have sub-arrays with matching dimensions.",
                        ));
                    }
                }
                next => {
                    let null = if next == Some(b'"') {
                        self.quoted(&mut unescaped).map(|()| false)?
                    } else {
                        self.bare(&mut unescaped)?
                    };
                    if is_nested {
                        return Err(self.malformed("Unexpected array element."));
                    }
                    found(if null { None } else { Some(&unescaped) })?;
                }
            }
            self.blanks();
            match self.peek() {
                Some(b',') => self.at += 1,
                Some(b'}') => {
                    self.at += 1;
                    return Ok(lengths);
                }
                Some(b'"') => return Err(self.malformed("Unexpected array element.")),
                Some(b'{') => return Err(self.malformed("Unexpected \"{\" character.")),
                None => return Err(self.malformed("Unexpected end of input.")),
                Some(_) => return Err(self.malformed("Unexpected array element.")),
            }
        }
    }

    fn end(&mut self) -> Result<()> {
        self.blanks();
        if self.at < self.bytes.len() {
            return Err(self.malformed("Junk after closing right brace."));
        }
        Ok(())
    }

    fn quoted(&mut self, out: &mut Vec<u8>) -> Result<()> {
        out.clear();
        self.at += 1;
        loop {
            match self.peek() {
                None => return Err(self.malformed("Unexpected end of input.")),
                Some(b'"') => {
                    self.at += 1;
                    return Ok(());
                }
                Some(b'\\') => {
                    let Some(next) = self.bytes.get(self.at + 1) else {
                        return Err(self.malformed("Unexpected end of input."));
                    };
                    out.push(*next);
                    self.at += 2;
                }
                Some(other) => {
                    out.push(other);
                    self.at += 1;
                }
            }
        }
    }

    /// An element without quotes, up to the next comma or brace; whether it is NULL.
    fn bare(&mut self, out: &mut Vec<u8>) -> Result<bool> {
        out.clear();
        let mut escaped = false;
        // Blanks at the end do not count unless a backslash is before them.
        let mut keep = 0;
        loop {
            match self.peek() {
                None => return Err(self.malformed("Unexpected end of input.")),
                Some(b',' | b'}') => break,
                Some(b'"') => return Err(self.malformed("Unexpected array element.")),
                Some(b'{') => return Err(self.malformed("Unexpected \"{\" character.")),
                Some(b'\\') => {
                    let Some(next) = self.bytes.get(self.at + 1) else {
                        return Err(self.malformed("Unexpected end of input."));
                    };
                    out.push(*next);
                    escaped = true;
                    keep = out.len();
                    self.at += 2;
                }
                Some(other) => {
                    out.push(other);
                    if !is_space(other) {
                        keep = out.len();
                    }
                    self.at += 1;
                }
            }
        }
        out.truncate(keep);
        if out.is_empty() {
            let found = if self.peek() == Some(b',') {
                "Unexpected \",\" character."
            } else {
                "Unexpected \"}\" character."
            };
            return Err(self.malformed(found));
        }
        Ok(!escaped && out.eq_ignore_ascii_case(b"null"))
    }
}

fn as_str(bytes: &[u8]) -> Result<&str> {
    // Removing a backslash leaves valid text: it only stands before whole characters.
    std::str::from_utf8(bytes).map_err(|_| {
        Error::new(sqlstate::CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\"")
    })
}

/// int2vector and oidvector: numbers with blanks between.
pub(crate) fn parse_vector(text: &str, ty: Type) -> Result<Datum> {
    let mut items = Vec::new();
    for word in trim(text).split(|c: char| c.is_ascii() && is_space(c as u8)).filter(|word| !word.is_empty())
    {
        items.push(match ty {
            Type::Int2Vector => Datum::Int2(super::parse_i16(word)?),
            _ => Datum::Oid(super::parse_oid(word)?),
        });
    }
    let element = if ty == Type::Int2Vector { Type::Int2 } else { Type::Oid };
    Ok(Array { lower: 0, ..Array::new(element, items) }.into())
}

pub(super) fn write_vector(array: &Array, settings: &FormatSettings, out: &mut Vec<u8>) {
    for (i, item) in array.items.iter().enumerate() {
        if i > 0 {
            out.push(b' ');
        }
        to_text(item, array.element, settings, out);
    }
}

pub(super) fn write(array: &Array, settings: &FormatSettings, out: &mut Vec<u8>) {
    if array.lower != 1 && !array.items.is_empty() || array.inner.iter().any(|d| d.lower != 1) {
        for dimension in array.dimensions() {
            out.extend_from_slice(format!("[{}:{}]", dimension.lower, dimension.upper()).as_bytes());
        }
        out.push(b'=');
    }
    write_list(array, &array.items, &array.inner, settings, out);
}

/// Writes some elements of an array, whose members have the dimensions `inner`.
fn write_list(
    array: &Array,
    items: &[Datum],
    inner: &[Dimension],
    settings: &FormatSettings,
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    let stride = inner.iter().map(|d| d.len).product::<usize>().max(1);
    for (i, member) in items.chunks(stride).enumerate() {
        if i > 0 {
            out.push(b',');
        }
        let ([item], []) = (member, inner) else {
            write_list(array, member, inner.get(1..).unwrap_or_default(), settings, out);
            continue;
        };
        if item.is_null() {
            out.extend_from_slice(b"NULL");
            continue;
        }
        let start = out.len();
        to_text(item, array.element, settings, out);
        let written = &out[start..];
        let quote = written.is_empty()
            || written.iter().any(|b| matches!(b, b'"' | b'\\' | b'{' | b'}' | b',') || is_space(*b))
            || written.eq_ignore_ascii_case(b"null");
        if quote {
            requote(out, start, |b| if matches!(b, b'"' | b'\\') { Some(b'\\') } else { None });
        }
    }
    out.push(b'}');
}

/// A row: `(1,"a b",)`.
pub(super) fn write_record(record: &Record, settings: &FormatSettings, out: &mut Vec<u8>) {
    out.push(b'(');
    for (i, field) in record.fields.iter().enumerate() {
        if i > 0 {
            out.push(b',');
        }
        if field.is_null() {
            continue;
        }
        let start = out.len();
        to_text(field, record.types.get(i).copied().unwrap_or(Type::Unknown), settings, out);
        let written = &out[start..];
        let quote = written.is_empty()
            || written.iter().any(|b| matches!(b, b'"' | b'\\' | b'(' | b')' | b',') || is_space(*b));
        if quote {
            requote(out, start, |b| if matches!(b, b'"' | b'\\') { Some(b) } else { None });
        }
    }
    out.push(b')');
}

/// Puts quotes around the text from `start` on, and escapes the bytes that need it.
fn requote(out: &mut Vec<u8>, start: usize, mark: impl Fn(u8) -> Option<u8>) {
    let written = out.split_off(start);
    out.push(b'"');
    for byte in written {
        out.extend(mark(byte));
        out.push(byte);
    }
    out.push(b'"');
}
