//! Text search in the values of json and jsonb.

use std::borrow::Cow;

use datum::error::{Result, invalid};
use datum::get;
use datum::json::{Jsonb, write_string};
use datum::search::vector::{Builder, TsVector};
use datum::value::Datum;
use datum::value_limit::{too_large, value_bytes_max};

use super::config::Config;
use crate::functions::json_text::unescape;

/// A kind of token in a JSON text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Key,
    String,
    Numeric,
    Boolean,
    Other,
}

/// The parts that json_to_tsvector is to index: a name, or an array of names.
pub(crate) fn wanted(filter: &Jsonb) -> Result<Vec<Part>> {
    const HINT: &str = "Possible values are: \"string\", \"numeric\", \"boolean\", \"key\", and \"all\".";
    let names = match filter {
        Jsonb::Array(names) => names.as_slice(),
        Jsonb::Object(_) => return Err(invalid("wrong flag type, only arrays and scalars are allowed")),
        one => std::slice::from_ref(one),
    };
    let mut parts = Vec::new();
    for name in names {
        let Jsonb::String(name) = name else {
            return Err(invalid("flag array element is not a string").hint(HINT));
        };
        parts.extend_from_slice(match name.to_ascii_lowercase().as_str() {
            "all" => &[Part::Key, Part::String, Part::Numeric, Part::Boolean],
            "key" => &[Part::Key],
            "string" => &[Part::String],
            "numeric" => &[Part::Numeric],
            "boolean" => &[Part::Boolean],
            _ => return Err(invalid(format!("wrong flag in flag array: \"{name}\"")).hint(HINT)),
        });
    }
    Ok(parts)
}

/// to_tsvector of the wanted parts of a document.
pub(crate) fn vector(config: &Config, document: &Datum, wanted: &[Part]) -> Result<TsVector> {
    let mut builder = Builder::default();
    for (part, token) in tokens(&text(document)?).filter(|(part, _)| wanted.contains(part)) {
        match part {
            Part::Key | Part::String => config.add_text(&mut builder, &unescape(token)?)?,
            _ => config.add_text(&mut builder, token)?,
        }
    }
    Ok(builder.done())
}

/// A document with other string values.
pub(crate) fn map_strings(document: &Datum, map: impl Fn(&str) -> Result<String>) -> Result<Datum> {
    let mut out = Vec::new();
    for (part, token) in tokens(&text(document)?) {
        match part {
            Part::String => write_string(&map(&unescape(token)?)?, &mut out),
            Part::Key => write_string(&unescape(token)?, &mut out),
            _ => out.extend_from_slice(token.as_bytes()),
        }
        if out.len() > value_bytes_max() {
            return Err(too_large());
        }
    }
    let out = String::from_utf8_lossy(&out);
    Ok(match document {
        Datum::Jsonb(_) => Datum::Jsonb(Jsonb::parse(&out)?.into()),
        _ => Datum::Json(out.as_ref().into()),
    })
}

fn text(document: &Datum) -> Result<Cow<'_, str>> {
    let Datum::Jsonb(value) = document else { return get::json(document).map(Cow::Borrowed) };
    let mut out = Vec::new();
    value.write(&mut out);
    Ok(String::from_utf8_lossy(&out).into_owned().into())
}

/// The tokens of a valid JSON text. Strings keep their quotes.
fn tokens(mut text: &str) -> impl Iterator<Item = (Part, &str)> {
    std::iter::from_fn(move || {
        text = text.trim_start();
        let first = *text.as_bytes().first()?;
        let length = match first {
            b'"' => {
                let mut is_escaped = false;
                let is_end = |byte: u8| {
                    let was_escaped = is_escaped;
                    is_escaped = byte == b'\\' && !was_escaped;
                    byte == b'"' && !was_escaped
                };
                text.bytes().skip(1).position(is_end)? + 2
            }
            _ => text
                .bytes()
                .take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte))
                .count()
                .max(1),
        };
        let token;
        (token, text) = text.split_at_checked(length)?;
        let part = match first {
            b'"' if text.trim_start().starts_with(':') => Part::Key,
            b'"' => Part::String,
            b'-' | b'0'..=b'9' => Part::Numeric,
            b't' | b'f' => Part::Boolean,
            _ => Part::Other,
        };
        Some((part, token))
    })
}
