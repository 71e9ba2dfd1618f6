//! Encodings of text: PostgreSQL's names for them, and the conversion of those with one byte for each character.
//!
//! Internally all text is UTF8. For a client with another encoding, text is converted when it is received and sent.
//! Clients with UTF8 need no [`Encoding`].

mod tables;

use std::borrow::Cow;

use crate::error::{Error, Result, sqlstate};
use crate::types::Type;

/// An encoding that PostgreSQL knows.
#[derive(Debug, PartialEq, Eq)]
pub struct Encoding {
    /// As PostgreSQL writes it.
    pub name: &'static str,
    /// PostgreSQL's number for it.
    pub number: i32,
    /// Bytes of a character at most.
    pub character_bytes_max: i32,
    form: Form,
}

#[derive(PartialEq, Eq)]
enum Form {
    /// The stored encoding: UTF8, and SQL_ASCII, which is not converted.
    Stored,
    /// One byte for each character, with the characters of the bytes from 0x80 on.
    Single(&'static [u16; 128]),
    /// Not supported: there is no conversion.
    Foreign,
}

impl std::fmt::Debug for Form {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Form::Stored => "Stored",
            Form::Single(_) => "Single",
            Form::Foreign => "Foreign",
        })
    }
}

const fn stored(name: &'static str, number: i32, character_bytes_max: i32) -> Encoding {
    Encoding { name, number, character_bytes_max, form: Form::Stored }
}

const fn single(name: &'static str, number: i32, high: &'static [u16; 128]) -> Encoding {
    Encoding { name, number, character_bytes_max: 1, form: Form::Single(high) }
}

const fn foreign(name: &'static str, number: i32, character_bytes_max: i32) -> Encoding {
    Encoding { name, number, character_bytes_max, form: Form::Foreign }
}

/// By number.
static ENCODINGS: [Encoding; 42] = [
    stored("SQL_ASCII", 0, 1),
    foreign("EUC_JP", 1, 3),
    foreign("EUC_CN", 2, 3),
    foreign("EUC_KR", 3, 3),
    foreign("EUC_TW", 4, 4),
    foreign("EUC_JIS_2004", 5, 3),
    stored("UTF8", 6, 4),
    foreign("MULE_INTERNAL", 7, 4),
    single("LATIN1", 8, &tables::LATIN1),
    single("LATIN2", 9, &tables::LATIN2),
    single("LATIN3", 10, &tables::LATIN3),
    single("LATIN4", 11, &tables::LATIN4),
    single("LATIN5", 12, &tables::LATIN5),
    single("LATIN6", 13, &tables::LATIN6),
    single("LATIN7", 14, &tables::LATIN7),
    single("LATIN8", 15, &tables::LATIN8),
    single("LATIN9", 16, &tables::LATIN9),
    single("LATIN10", 17, &tables::LATIN10),
    single("WIN1256", 18, &tables::WIN1256),
    single("WIN1258", 19, &tables::WIN1258),
    single("WIN866", 20, &tables::WIN866),
    single("WIN874", 21, &tables::WIN874),
    single("KOI8R", 22, &tables::KOI8R),
    single("WIN1251", 23, &tables::WIN1251),
    single("WIN1252", 24, &tables::WIN1252),
    single("ISO_8859_5", 25, &tables::ISO_8859_5),
    single("ISO_8859_6", 26, &tables::ISO_8859_6),
    single("ISO_8859_7", 27, &tables::ISO_8859_7),
    single("ISO_8859_8", 28, &tables::ISO_8859_8),
    single("WIN1250", 29, &tables::WIN1250),
    single("WIN1253", 30, &tables::WIN1253),
    single("WIN1254", 31, &tables::WIN1254),
    single("WIN1255", 32, &tables::WIN1255),
    single("WIN1257", 33, &tables::WIN1257),
    single("KOI8U", 34, &tables::KOI8U),
    foreign("SJIS", 35, 2),
    foreign("BIG5", 36, 2),
    foreign("GBK", 37, 2),
    foreign("UHC", 38, 2),
    foreign("GB18030", 39, 4),
    foreign("JOHAB", 40, 3),
    foreign("SHIFT_JIS_2004", 41, 2),
];

/// Other names, reduced to letters and digits.
#[rustfmt::skip]
const ALIASES: &[(&str, &str)] = &[
    ("alt", "WIN866"), ("iso88591", "LATIN1"), ("iso88592", "LATIN2"), ("iso88593", "LATIN3"),
    ("iso88594", "LATIN4"), ("iso88599", "LATIN5"), ("iso885910", "LATIN6"), ("iso885913", "LATIN7"),
    ("iso885914", "LATIN8"), ("iso885915", "LATIN9"), ("iso885916", "LATIN10"), ("koi8", "KOI8R"),
    ("mskanji", "SJIS"), ("shiftjis", "SJIS"), ("tcvn", "WIN1258"), ("tcvn5712", "WIN1258"),
    ("unicode", "UTF8"), ("vscii", "WIN1258"), ("win", "WIN1251"), ("win932", "SJIS"), ("win936", "GBK"),
    ("win949", "UHC"), ("win950", "BIG5"),
];

fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

impl Encoding {
    /// The encoding with this name, in any spelling that PostgreSQL accepts.
    pub fn named(name: &str) -> Option<&'static Encoding> {
        let mut wanted = plain(name);
        if let Some(page) = wanted.strip_prefix("windows").filter(|page| !page.is_empty()) {
            wanted = format!("win{page}");
        }
        if let Some((_, name)) = ALIASES.iter().find(|(alias, _)| *alias == wanted) {
            wanted = plain(name);
        }
        ENCODINGS.iter().find(|encoding| plain(encoding.name) == wanted)
    }

    /// The encoding with this number.
    pub fn numbered(number: i32) -> Option<&'static Encoding> {
        ENCODINGS.get(usize::try_from(number).ok()?)
    }

    /// Whether text can be converted from and to this encoding.
    pub fn is_supported(&self) -> bool {
        self.form != Form::Foreign
    }

    /// The encoding, if text in it must be converted.
    pub fn converting(&'static self) -> Option<&'static Encoding> {
        (self.form != Form::Stored).then_some(self)
    }

    /// Text of these bytes.
    ///
    /// # Errors
    /// 22021 for a zero byte, 22P05 for one that means nothing.
    pub fn decode<'b>(&self, bytes: &'b [u8]) -> Result<Cow<'b, str>> {
        if bytes.contains(&0) {
            return Err(Error::new(
                sqlstate::CHARACTER_NOT_IN_REPERTOIRE,
                format!("invalid byte sequence for encoding \"{}\": 0x00", self.name),
            ));
        }
        let Form::Single(high) = self.form else {
            return crate::binary::check_text(bytes).map(Cow::Borrowed);
        };
        if let Some(text) = std::str::from_utf8(bytes).ok().filter(|text| text.is_ascii()) {
            return Ok(Cow::Borrowed(text));
        }
        let mut text = String::with_capacity(bytes.len() + bytes.len() / 2);
        for byte in bytes {
            let code = match byte.checked_sub(0x80) {
                None => u32::from(*byte),
                Some(at) => u32::from(high[usize::from(at)]),
            };
            match char::from_u32(code).filter(|_| code != 0) {
                Some(c) => text.push(c),
                None => return Err(no_equivalent(&[*byte], self.name, "UTF8")),
            }
        }
        Ok(Cow::Owned(text))
    }

    /// The bytes of a text.
    ///
    /// # Errors
    /// 22P05 for a character that it does not have.
    pub fn encode<'t>(&self, text: &'t str) -> Result<Cow<'t, [u8]>> {
        if text.is_ascii() || !matches!(self.form, Form::Single(_)) {
            return Ok(Cow::Borrowed(text.as_bytes()));
        }
        let byte = |c: char| {
            self.byte(c)
                .ok_or_else(|| no_equivalent(c.encode_utf8(&mut [0; 4]).as_bytes(), "UTF8", self.name))
        };
        text.chars().map(byte).collect::<Result<Vec<u8>>>().map(Cow::Owned)
    }

    /// The bytes of a text, with `?` for each character that it does not have.
    pub fn encode_lossy(&self, text: &str) -> Vec<u8> {
        match self.form {
            Form::Single(_) => text.chars().map(|c| self.byte(c).unwrap_or(b'?')).collect(),
            _ => text.as_bytes().to_vec(),
        }
    }

    /// The byte of a character, in an encoding that has one for each.
    fn byte(&self, c: char) -> Option<u8> {
        if c.is_ascii() {
            return Some(c as u8);
        }
        let Form::Single(high) = self.form else { return None };
        let code = u16::try_from(u32::from(c)).ok()?;
        high.iter().position(|high| *high == code).map(|at| 0x80 | at as u8)
    }

    /// A value in binary format, with its text converted from this encoding. Invalid input is returned unchanged: the
    /// receive function reports it.
    ///
    /// # Errors
    /// As [`Encoding::decode`].
    pub fn decode_binary<'b>(&self, ty: Type, bytes: &'b [u8]) -> Result<Cow<'b, [u8]>> {
        convert_binary(ty, bytes, &|text| {
            Ok(match self.decode(text)? {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            })
        })
    }

    /// A value in binary format, with its text converted to this encoding.
    ///
    /// # Errors
    /// As [`Encoding::encode`].
    pub fn encode_binary<'b>(&self, ty: Type, bytes: &'b [u8]) -> Result<Cow<'b, [u8]>> {
        convert_binary(ty, bytes, &|text| match std::str::from_utf8(text) {
            Ok(text) => self.encode(text),
            Err(_) => Ok(Cow::Borrowed(text)),
        })
    }
}

fn no_equivalent(bytes: &[u8], from: &str, to: &str) -> Error {
    let shown: Vec<String> = bytes.iter().map(|byte| format!("0x{byte:02x}")).collect();
    let shown = shown.join(" ");
    Error::new(
        sqlstate::UNTRANSLATABLE_CHARACTER,
        format!(
            "character with byte sequence {shown} in encoding \"{from}\" has no equivalent in encoding \"{to}\""
        ),
    )
}

type Convert<'c> = &'c dyn for<'t> Fn(&'t [u8]) -> Result<Cow<'t, [u8]>>;

fn convert_binary<'b>(ty: Type, bytes: &'b [u8], convert: Convert<'_>) -> Result<Cow<'b, [u8]>> {
    match ty {
        Type::Text
        | Type::Varchar
        | Type::Bpchar
        | Type::Name
        | Type::RefCursor
        | Type::Json
        | Type::Unknown
        | Type::Enum(_) => convert(bytes),
        Type::Builtin(found) => {
            let parts = found.definition().binary_text_at.and_then(|at| bytes.split_at_checked(at));
            let Some((head, text)) = parts else { return Ok(Cow::Borrowed(bytes)) };
            Ok(Cow::Owned([head, &convert(text)?].concat()))
        }
        // A version, then text.
        Type::Jsonb => {
            let Some((version, text)) = bytes.split_first() else { return Ok(Cow::Borrowed(bytes)) };
            Ok(match convert(text)? {
                Cow::Borrowed(_) => Cow::Borrowed(bytes),
                Cow::Owned(text) => Cow::Owned([&[*version][..], &text].concat()),
            })
        }
        Type::Array(element) => convert_parts(bytes, convert, |reader| {
            // Dimensions, flags, type; the length and lower bound of each dimension; items.
            let dimensions = usize::try_from(reader.i32()?).ok()?;
            reader.take(8 + dimensions.checked_mul(8)?)?;
            Some(Parts::Of(*element))
        }),
        Type::Composite(composite) => convert_parts(bytes, convert, |reader| {
            reader.i32()?;
            Some(Parts::Fields(composite.fields()))
        }),
        // The number of ranges, or the flags of one range.
        Type::Range(found) => {
            convert_parts(bytes, convert, |reader| match found.definition().is_multirange {
                true => reader.i32().map(|_| Parts::Of(found.partner())),
                false => reader.take(1).map(|_| Parts::Of(found.definition().subtype)),
            })
        }
        Type::Record => convert_parts(bytes, convert, |reader| {
            reader.i32()?;
            Some(Parts::Typed)
        }),
        _ => Ok(Cow::Borrowed(bytes)),
    }
}

/// The parts of a composite value, after its head.
enum Parts {
    /// Values of one type.
    Of(Type),
    /// Values, each behind the OID of its type.
    Typed,
    /// Values of these fields, each behind the OID of its type.
    Fields(&'static [crate::composite::Field]),
}

struct Reader<'b> {
    bytes: &'b [u8],
    at: usize,
}

impl<'b> Reader<'b> {
    fn take(&mut self, n: usize) -> Option<&'b [u8]> {
        let taken = self.bytes.get(self.at..self.at.checked_add(n)?)?;
        self.at += n;
        Some(taken)
    }

    fn i32(&mut self) -> Option<i32> {
        Some(i32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }
}

fn convert_parts<'b>(
    bytes: &'b [u8],
    convert: Convert<'_>,
    head: impl FnOnce(&mut Reader<'b>) -> Option<Parts>,
) -> Result<Cow<'b, [u8]>> {
    let mut reader = Reader { bytes, at: 0 };
    let Some(mut parts) = head(&mut reader) else { return Ok(Cow::Borrowed(bytes)) };
    let mut out = bytes[..reader.at].to_vec();
    while reader.at < bytes.len() {
        let start = reader.at;
        let ty = match parts {
            Parts::Of(ty) => Some(ty),
            Parts::Typed => reader.i32().and_then(|oid| Type::from_oid(oid as u32)),
            Parts::Fields(fields) => {
                parts = Parts::Fields(fields.get(1..).unwrap_or_default());
                reader.i32().and(fields.first()).map(|field| field.ty.ty)
            }
        };
        let Some(length) = reader.i32() else { return Ok(Cow::Borrowed(bytes)) };
        let value = match usize::try_from(length) {
            Ok(length) => reader.take(length),
            // NULL
            Err(_) => {
                out.extend_from_slice(&bytes[start..reader.at]);
                continue;
            }
        };
        let Some(value) = value else { return Ok(Cow::Borrowed(bytes)) };
        let value = match ty {
            Some(ty) => convert_binary(ty, value, convert)?,
            None => Cow::Borrowed(value),
        };
        if !matches!(parts, Parts::Of(_)) {
            out.extend_from_slice(&bytes[start..start + 4]);
        }
        out.extend_from_slice(&(value.len() as i32).to_be_bytes());
        out.extend_from_slice(&value);
    }
    Ok(Cow::Owned(out))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Datum, binary};

    #[test]
    fn encodings_are_found_by_number_and_name() {
        for (number, encoding) in ENCODINGS.iter().enumerate() {
            assert_eq!(encoding.number, number as i32);
            assert_eq!(Encoding::named(encoding.name), Some(encoding));
        }
        for (name, found) in [
            ("ISO-8859-15", Some("LATIN9")),
            ("Windows-1252", Some("WIN1252")),
            ("windows932", Some("SJIS")),
            ("Unicode", Some("UTF8")),
            ("koi8", Some("KOI8R")),
            ("iso_8859-5", Some("ISO_8859_5")),
            ("cp1252", None),
            ("", None),
        ] {
            assert_eq!(Encoding::named(name).map(|e| e.name), found, "{name}");
        }
    }

    #[test]
    fn every_byte_comes_back() {
        for encoding in ENCODINGS.iter().filter(|e| matches!(e.form, Form::Single(_))) {
            let mut none = 0;
            for byte in 1..=255u8 {
                match encoding.decode(&[byte]) {
                    Ok(text) => {
                        assert_eq!(encoding.encode(&text).unwrap().as_ref(), [byte], "{}", encoding.name)
                    }
                    Err(error) => {
                        assert_eq!(error.code(), "22P05");
                        none += 1;
                    }
                }
            }
            assert!(none < 60, "{}: {none}", encoding.name);
        }
    }

    /// Bytes that the tables of web browsers map differently.
    #[test]
    fn bytes_without_meaning_are_refused() {
        let of = |name: &str, byte: u8| {
            Encoding::named(name).unwrap().decode(&[byte]).map(|text| text.into_owned()).map_err(|e| e.code())
        };
        assert_eq!(of("WIN1252", 0x80), Ok("€".into()));
        assert_eq!(of("WIN1252", 0x81), Err("22P05"));
        assert_eq!(of("LATIN1", 0x80), Ok("\u{80}".into()));
        assert_eq!(of("LATIN9", 0xa4), Ok("€".into()));
        assert_eq!(of("WIN874", 0x80), Ok("€".into()));
        assert_eq!(of("WIN874", 0xdb), Err("22P05"));
        assert_eq!(of("LATIN1", 0), Err("22021"));
    }

    #[test]
    fn text_inside_of_binary_values_is_converted() {
        let latin1 = Encoding::named("LATIN1").unwrap();
        let (text, number) = (Datum::text("ä"), Datum::Int4(0xe4));
        let array = Datum::array(Type::Text, vec![text.clone(), Datum::Null, Datum::text("b")]);
        let record = Datum::record(vec![text.clone(), number.clone()], vec![Type::Text, Type::Int4]);
        for (value, ty, grows) in [
            (text, Type::Text, 1),
            (number, Type::Int4, 0),
            (array, Type::Array(&Type::Text), 1),
            (record, Type::Record, 1),
        ] {
            let mut ours = Vec::new();
            binary::to_binary(&value, ty, &mut ours).unwrap();
            let theirs = latin1.encode_binary(ty, &ours).unwrap();
            assert_eq!(ours.len() - theirs.len(), grows, "{ty}");
            assert_eq!(latin1.decode_binary(ty, &theirs).unwrap(), ours, "{ty}");
            for cut in 0..theirs.len() {
                let _ = latin1.decode_binary(ty, &theirs[..cut]);
            }
        }
    }
}
