//! What must hold of every error and of every value, wherever they come from.

use datum::builtin::Builtin;
use datum::{Datum, Error, FormatSettings, Type, binary, codec, text};

/// Values beyond this are not written out and read again: that takes time, and finds nothing that small ones do not.
const BYTES_MAX: usize = 1 << 16;
/// PostgreSQL has no better code than XX000 for these.
const INTERNAL_IN_POSTGRESQL: &[&str] = &[
    "unsupported jsonb version number",
    "unsupported jsonpath version number",
    "unsupported ltree version number",
    "unsupported lquery version number",
    "unsupported ltxtquery version number",
    "unrecognized pgoutput option",
    "querytree is no longer implemented",
];

/// Text as it can come from a client: UTF-8 without zero bytes.
pub fn text_of(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'))
}

/// An error of class XX says that something is wrong with us, not with the input: as bad as a panic.
pub fn judge(error: &Error) {
    let message = &error.fields().message;
    let exempt = INTERNAL_IN_POSTGRESQL.iter().any(|start| message.starts_with(start));
    assert!(!error.code().starts_with("XX") || exempt, "{}: {message}", error.code());
}

/// A value can be written as text, in binary and for the disk, and each comes back as it was.
pub fn comes_back(value: &Datum, ty: Type) {
    if value.is_null() || value.memory_size() > BYTES_MAX || matches!(ty, Type::Void) {
        return;
    }
    let settings = FormatSettings::default();
    let written = text::to_string(value, ty, &settings);
    let same = |back: datum::Result<Datum>, way: &str| match back {
        Ok(back) => assert_eq!(text::to_string(&back, ty, &settings), written, "{ty} {way}"),
        Err(error) => panic!("{ty} {way} {written:?}: {error}"),
    };
    let mut stored = Vec::new();
    codec::put_datum(&mut stored, value);
    same(codec::take_datum(&mut stored.as_slice(), ty), "on disk");
    // There is no input for these, or it needs a catalog.
    if matches!(ty, Type::Record | Type::Array(&Type::Record) | Type::NodeTree) || ty.is_object() {
        return;
    }
    if is_unreadable_in_postgresql(&written, ty) {
        return;
    }
    same(text::from_text(&written, ty.into(), &settings), "as text");
    // Only a session can give each tid a binary form.
    if ty.innermost() == Type::Builtin(Builtin::Tid) {
        return;
    }
    let mut sent = Vec::new();
    binary::to_binary(value, ty, &mut sent).unwrap_or_else(|error| panic!("{ty} {written:?}: {error}"));
    same(binary::from_binary(&sent, ty), "in binary");
}

/// PostgreSQL can make these values too, and refuses their text, or reads it as another value.
fn is_unreadable_in_postgresql(written: &str, ty: Type) -> bool {
    match ty.innermost() {
        // The last timestamp, rounded up.
        Type::Timestamp | Type::TimestampTz => written.contains("294277-01-01 00:00:00"),
        // A zone of 16 hours or more from `AT TIME ZONE`.
        Type::TimeTz => written.split(['+', '-']).skip(1).any(|zone| {
            let hours = zone.split(|c: char| !c.is_ascii_digit()).next();
            hours.and_then(|hours| hours.parse::<u32>().ok()).is_some_and(|hours| hours >= 16)
        }),
        // A negative radius from `circle(point, -1)`.
        Type::Builtin(Builtin::Circle) => written.contains("),-"),
        // The position 0 from the binary format.
        Type::Builtin(Builtin::TsVector) => written.contains("':0"),
        // `xmlcomment` does not check its characters. And each output leaves out one leading line feed.
        Type::Builtin(Builtin::Xml) => {
            let is_forbidden = |c: char| matches!(c, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}');
            written.contains("<!--") && written.contains(is_forbidden)
                || written.starts_with('\n')
                || ty != ty.innermost() && written.contains("\"\n")
        }
        _ => false,
    }
}
