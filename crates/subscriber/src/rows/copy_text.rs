//! Reads a row as COPY TO writes it in the format `text`.

use bytes::Bytes;
use datum::Result;

use crate::client::violation;
use crate::pgoutput::{Tuple, Value};

/// The values of a line, which must have so many.
pub(crate) fn tuple(line: &Bytes, width: usize) -> Result<Tuple> {
    let content = line.strip_suffix(b"\n").ok_or_else(|| violation("a row of COPY without its end"))?;
    let mut fields = content.split(|byte| *byte == b'\t');
    let values: Tuple = fields.by_ref().take(width).map(|field| value(line, field)).collect();
    // A row without columns looks like one with an empty text.
    let has_more = fields.next().is_some() && !content.is_empty();
    if values.len() < width || has_more {
        return Err(violation("a row of COPY with other columns than its table"));
    }
    Ok(values)
}

fn value(line: &Bytes, field: &[u8]) -> Value {
    if field == b"\\N" {
        return Value::Null;
    }
    if !field.contains(&b'\\') {
        return Value::Text(line.slice_ref(field));
    }
    let (mut bytes, mut text) = (field.iter().copied(), Vec::with_capacity(field.len()));
    while let Some(byte) = bytes.next() {
        // COPY TO writes no octal and no hexadecimal escapes.
        text.push(match (byte == b'\\').then(|| bytes.next()).flatten() {
            Some(b'b') => 0x08,
            Some(b'f') => 0x0c,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'v') => 0x0b,
            Some(other) => other,
            None => byte,
        });
    }
    Value::Text(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_and_nulls_are_read() {
        let text = |text: &'static str| Value::Text(text.into());
        let line = Bytes::from("\t\\N\t\\\\N\ta\\tb\\n\n");
        assert_eq!(tuple(&line, 4).unwrap(), [text(""), Value::Null, text("\\N"), text("a\tb\n")]);
        assert!(tuple(&line, 3).is_err() && tuple(&line, 5).is_err());
        assert_eq!(tuple(&"\n".into(), 1).unwrap(), [text("")]);
        assert!(tuple(&"\n".into(), 0).unwrap().is_empty());
    }
}
