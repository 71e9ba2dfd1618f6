//! Values as JSON, in CockroachDB's forms. They depend on no setting of a session.

use datum::json::write_string;
use datum::{Datum, FormatSettings, Type, text};

/// Appends a value. It takes one line.
pub(crate) fn write_value(value: &Datum, ty: Type, settings: &FormatSettings, out: &mut Vec<u8>) {
    let shown = || text::to_string(value, ty, settings);
    match value {
        Datum::Null => out.extend_from_slice(b"null"),
        Datum::Bool(true) => out.extend_from_slice(b"true"),
        Datum::Bool(false) => out.extend_from_slice(b"false"),
        Datum::Int8(_) if matches!(ty, Type::Enum(_)) => write_string(&shown(), out),
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) | Datum::Jsonb(_) => {
            text::to_text(value, ty, settings, out)
        }
        Datum::Float4(_) | Datum::Float8(_) | Datum::Numeric(_) => match shown() {
            number if number.ends_with(|c: char| c.is_ascii_digit()) => {
                out.extend_from_slice(number.as_bytes())
            }
            // NaN and the infinities are no numbers of JSON.
            word => write_string(&word, out),
        },
        Datum::Text(string) => write_string(string, out),
        Datum::Timestamp(_) => write_string(&shown().replacen(' ', "T", 1), out),
        Datum::TimestampTz(_) => write_string(&shown().replacen(' ', "T", 1).replacen("+00", "Z", 1), out),
        // A string of JSON has no raw end of a line, so each one is white space.
        Datum::Json(json) => {
            out.extend(json.bytes().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte }))
        }
        Datum::Array(array) => {
            write_array(array.members().iter().map(|member| (member, array.element)), settings, out);
        }
        Datum::Record(record) => {
            out.push(b'{');
            for (at, (field, ty)) in record.fields.iter().zip(&record.types).enumerate() {
                write_name(&record.name(at), out);
                write_value(field, *ty, settings, out);
            }
            out.push(b'}');
        }
        _ => write_string(&shown(), out),
    }
}

pub(crate) fn write_array<'a>(
    values: impl Iterator<Item = (&'a Datum, Type)>,
    settings: &FormatSettings,
    out: &mut Vec<u8>,
) {
    out.push(b'[');
    for (at, (value, ty)) in values.enumerate() {
        if at > 0 {
            out.extend_from_slice(b", ");
        }
        write_value(value, ty, settings, out);
    }
    out.push(b']');
}

/// Begins the next field of an open object.
pub(crate) fn write_name(name: &str, out: &mut Vec<u8>) {
    if out.last() != Some(&b'{') {
        out.extend_from_slice(b", ");
    }
    write_string(name, out);
    out.extend_from_slice(b": ");
}

/// Appends a field whose value is a string.
pub(crate) fn write_field(name: &str, value: &str, out: &mut Vec<u8>) {
    write_name(name, out);
    write_string(value, out);
}
