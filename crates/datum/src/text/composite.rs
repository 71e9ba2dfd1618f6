//! The input function of composite types: `(1,"a b",)`.

use super::PartReader;
use super::scalar::is_space;
use crate::Datum;
use crate::composite::CompositeType;
use crate::error::{Error, Result, sqlstate};

/// Reads a value of a composite type. A field without any text is NULL.
pub(super) fn parse(text: &str, ty: &'static CompositeType, read: &PartReader<'_>) -> Result<Datum> {
    let malformed = |detail: &str| {
        Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, format!("malformed record literal: \"{text}\""))
            .detail(detail)
    };
    let blank = |c: char| c.is_ascii() && is_space(c as u8);
    let mut rest = text.trim_start_matches(blank).chars().peekable();
    if rest.next() != Some('(') {
        return Err(malformed("Missing left parenthesis."));
    }
    let mut fields = Vec::with_capacity(ty.fields().len());
    for field in ty.fields() {
        if !fields.is_empty() && rest.next() != Some(',') {
            return Err(malformed("Too few columns."));
        }
        if matches!(rest.peek(), Some(',' | ')')) {
            fields.push(Datum::Null);
            continue;
        }
        let (mut written, mut quoted) = (String::new(), false);
        while quoted || !matches!(rest.peek(), Some(',' | ')')) {
            let next = match rest.next() {
                Some('\\') => rest.next(),
                Some('"') if quoted && rest.peek() == Some(&'"') => rest.next(),
                Some('"') => {
                    quoted = !quoted;
                    continue;
                }
                other => other,
            };
            written.push(next.ok_or_else(|| malformed("Unexpected end of input."))?);
        }
        fields.push(read(&written, field.ty)?);
    }
    if rest.next() != Some(')') {
        return Err(malformed("Too many columns."));
    }
    if !rest.all(blank) {
        return Err(malformed("Junk after right parenthesis."));
    }
    Ok(ty.value(fields))
}
