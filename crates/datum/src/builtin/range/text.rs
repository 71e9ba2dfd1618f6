//! The text and binary formats of ranges and multiranges.

use super::{Cut, Shape, Span, Spans};
use crate::Datum;
use crate::binary::{from_binary, to_binary};
use crate::builtin::{at_end, is_space, take, too_short};
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::text::{from_text, to_string};

const EMPTY: u8 = 1;
const LOWER_INCLUSIVE: u8 = 2;
const UPPER_INCLUSIVE: u8 = 4;
const NO_LOWER: u8 = 8;
const NO_UPPER: u8 = 16;

fn malformed(what: &str, text: &str, detail: &str) -> Error {
    Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, format!("malformed {what} literal: \"{text}\""))
        .detail(detail)
}

fn after_empty(text: &str) -> Option<&str> {
    text.split_at_checked(5).filter(|(word, _)| word.eq_ignore_ascii_case("empty")).map(|(_, rest)| rest)
}

/// Reads a value of the type.
pub(super) fn parse(text: &str, shape: Shape, settings: &FormatSettings) -> Result<Spans> {
    if shape.is_range() {
        return Ok(Spans::new(shape, parse_range(text, shape, settings)?.into_iter().collect()));
    }
    let bad = |detail: &str| malformed("multirange", text, detail);
    let inside =
        text.trim_start_matches(is_space).strip_prefix('{').ok_or_else(|| bad("Missing left brace."))?;
    let mut rest = inside.trim_start_matches(is_space);
    let mut list = Vec::new();
    let mut more = !rest.starts_with('}');
    while more {
        rest = rest.trim_start_matches(is_space);
        rest = match (after_empty(rest), rest.chars().next()) {
            (Some(after), _) => after,
            (_, None) => return Err(bad("Unexpected end of input.")),
            (_, Some('[' | '(')) => {
                let (_, from_end) =
                    bound(rest, &[']', ')']).ok_or_else(|| bad("Unexpected end of input."))?;
                let (range, after) = rest.split_at(rest.len() - from_end.len() + 1);
                list.extend(parse_range(range, shape, settings)?);
                after
            }
            _ => return Err(bad("Expected range start.")),
        };
        rest = rest.trim_start_matches(is_space);
        match rest.chars().next() {
            Some(',') => rest = &rest[1..],
            Some('}') => more = false,
            Some(_) => return Err(bad("Expected comma or end of multirange.")),
            None => return Err(bad("Unexpected end of input.")),
        }
    }
    if !rest[1..].chars().all(is_space) {
        return Err(bad("Junk after closing right brace."));
    }
    Ok(Spans::new(shape, list))
}

/// The text before the first of `ends` that is not quoted, without its quotes, and the rest from that character on.
fn bound<'t>(text: &'t str, ends: &[char]) -> Option<(String, &'t str)> {
    let (mut value, mut quoted) = (String::new(), false);
    let mut chars = text.char_indices().peekable();
    loop {
        match chars.next()? {
            (at, c) if !quoted && ends.contains(&c) => return Some((value, &text[at..])),
            (_, '\\') => value.push(chars.next()?.1),
            (_, '"') if quoted && chars.next_if(|(_, c)| *c == '"').is_some() => value.push('"'),
            (_, '"') => quoted = !quoted,
            (_, c) => value.push(c),
        }
    }
}

fn parse_range(text: &str, shape: Shape, settings: &FormatSettings) -> Result<Option<Span>> {
    const ENDS: &[char] = &[',', ']', ')'];
    let bad = |detail: &str| malformed("range", text, detail);
    let start = text.trim_start_matches(is_space);
    if let Some(rest) = after_empty(start) {
        return if rest.chars().all(is_space) {
            Ok(None)
        } else {
            Err(bad("Junk after \"empty\" key word."))
        };
    }
    let first = start.strip_prefix(['[', '(']).ok_or_else(|| bad("Missing left parenthesis or bracket."))?;
    let (lower, rest) = bound(first, ENDS).ok_or_else(|| bad("Unexpected end of input."))?;
    let second = rest.strip_prefix(',').ok_or_else(|| bad("Missing comma after lower bound."))?;
    let (upper, end) = bound(second, ENDS).ok_or_else(|| bad("Unexpected end of input."))?;
    let rest = end.strip_prefix([']', ')']).ok_or_else(|| bad("Too many commas."))?;
    if !rest.chars().all(is_space) {
        return Err(bad("Junk after right parenthesis or bracket."));
    }
    let value = |written: &str, text: &str| match written.starts_with(ENDS) {
        true => Ok(Datum::Null),
        false => from_text(text, shape.element.into(), settings),
    };
    Span::new(
        shape,
        (value(first, &lower)?, start.starts_with('[')),
        (value(second, &upper)?, end.starts_with(']')),
    )
}

/// Appends the text of a value.
pub(super) fn write(value: &Spans, settings: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let shown = |cut: &Cut| {
        value
            .shape
            .bound(cut)
            .map(|bound| quoted(to_string(&bound, value.shape.element, settings)))
            .unwrap_or_default()
    };
    let ranges = value.list.iter().map(|span| {
        let open = if matches!(span.lower, Cut::At(_, false)) { '[' } else { '(' };
        let close = if matches!(span.upper, Cut::At(_, true)) { ']' } else { ')' };
        format!("{open}{},{}{close}", shown(&span.lower), shown(&span.upper))
    });
    let text = match ranges.collect::<Vec<_>>().join(",") {
        text if !value.shape.is_range() => format!("{{{text}}}"),
        text if text.is_empty() => "empty".to_owned(),
        text => text,
    };
    out.extend_from_slice(text.as_bytes());
    Ok(())
}

/// The text of a bound, in quotes if it needs them.
fn quoted(text: String) -> String {
    if !text.is_empty() && !text.contains(|c| is_space(c) || "\"\\()[],".contains(c)) {
        return text;
    }
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\"\""))
}

/// Reads the binary format.
pub(super) fn receive(mut bytes: &[u8], shape: Shape) -> Result<Spans> {
    if shape.is_range() {
        return Ok(Spans::new(shape, receive_range(bytes, shape)?.into_iter().collect()));
    }
    let mut list = Vec::new();
    for _ in 0..u32::from_be_bytes(take(&mut bytes)?) {
        list.extend(receive_range(take_sized(&mut bytes)?, shape)?);
    }
    at_end(bytes)?;
    Ok(Spans::new(shape, list))
}

fn take_sized<'b>(bytes: &mut &'b [u8]) -> Result<&'b [u8]> {
    let length = u32::from_be_bytes(take(bytes)?) as usize;
    bytes.split_off(..length).ok_or_else(too_short)
}

fn receive_range(mut bytes: &[u8], shape: Shape) -> Result<Option<Span>> {
    let [flags] = take(&mut bytes)?;
    if flags & EMPTY != 0 {
        return at_end(bytes).map(|()| None);
    }
    let mut value = |absent: u8| match flags & absent {
        0 => from_binary(take_sized(&mut bytes)?, shape.element),
        _ => Ok(Datum::Null),
    };
    let (lower, upper) = (value(NO_LOWER)?, value(NO_UPPER)?);
    at_end(bytes)?;
    Span::new(shape, (lower, flags & LOWER_INCLUSIVE != 0), (upper, flags & UPPER_INCLUSIVE != 0))
}

/// Appends the binary format.
pub(super) fn send(value: &Spans, out: &mut Vec<u8>) -> Result<()> {
    let put_sized = |bytes: &[u8], out: &mut Vec<u8>| {
        out.extend_from_slice(&(bytes.len() as u32).to_be_bytes());
        out.extend_from_slice(bytes);
    };
    if !value.shape.is_range() {
        out.extend_from_slice(&(value.list.len() as u32).to_be_bytes());
    } else if value.list.is_empty() {
        out.push(EMPTY);
    }
    for span in &value.list {
        let lower = match span.lower {
            Cut::At(_, after) => LOWER_INCLUSIVE * u8::from(!after),
            _ => NO_LOWER,
        };
        let upper = match span.upper {
            Cut::At(_, after) => UPPER_INCLUSIVE * u8::from(after),
            _ => NO_UPPER,
        };
        let mut range = vec![lower | upper];
        for bound in [&span.lower, &span.upper].into_iter().filter_map(|cut| value.shape.bound(cut)) {
            let mut bytes = Vec::new();
            to_binary(&bound, value.shape.element, &mut bytes)?;
            put_sized(&bytes, &mut range);
        }
        if value.shape.is_range() { out.append(&mut range) } else { put_sized(&range, out) }
    }
    Ok(())
}
