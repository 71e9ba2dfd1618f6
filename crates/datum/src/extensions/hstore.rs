//! hstore: a set of keys with values, which are text. A value is stored in PostgreSQL's binary format.

use std::iter::Peekable;
use std::str::Chars;

use crate::answer::Answer;
use crate::builtin::{Builtin, Cast, Definition, Order, facts, send_as_stored};
use crate::cast::CastContext::Explicit;
use crate::error::{Error, Result, sqlstate};
use crate::get;
use crate::json::{Jsonb, compare_keys, write_string};
use crate::search::types::malformed;
use crate::search::vector::take;
use crate::types::Type;
use crate::value::{Array, Datum};
use crate::value_limit::BuildMemory;

const TYPE: Type = Type::Builtin(Builtin::Hstore);

pub(crate) static HSTORE: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((14_597, 14_596, "btree_hstore_ops", "btree_hstore_ops")),
    casts: &[
        Cast {
            from: Type::Array(&Type::Text),
            to: TYPE,
            context: Explicit,
            convert: |v, _, _| of_list(get::arr(v)?),
        },
        Cast { from: TYPE, to: Type::Json, context: Explicit, convert: |v, _, _| json(&pairs(v)?, false) },
        Cast { from: TYPE, to: Type::Jsonb, context: Explicit, convert: |v, _, _| jsonb(&pairs(v)?, false) },
    ],
    ..Definition::new(
        facts(
            Builtin::Hstore,
            "hstore",
            14_598,
            14_599,
            'U',
            ["hstore_in", "hstore_out", "hstore_recv", "hstore_send"],
        ),
        |text, _| {
            Ok(pack(parse(text)?.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect()))
        },
        |bytes, _, out| read(bytes).map(|pairs| write(&pairs, out)),
        |bytes| read(bytes).map(pack),
        send_as_stored,
    )
};

/// A key and its value, which may be NULL.
pub type Pair<'a> = (&'a str, Option<&'a str>);

/// An hstore as a JSON object, which is what to_json makes of it.
pub fn object_text(h: &Datum) -> Result<String> {
    Ok(json_text(&pairs(h)?, false))
}

pub fn pairs(h: &Datum) -> Result<Vec<Pair<'_>>> {
    read(get::packed(h)?)
}

/// Reads the number of pairs, and each text with its length. NULL has the length -1.
fn read(mut bytes: &[u8]) -> Result<Vec<Pair<'_>>> {
    fn text<'a>(input: &mut &'a [u8]) -> Option<Option<&'a str>> {
        let Ok(length) = usize::try_from(i32::from_be_bytes(take(input)?)) else { return Some(None) };
        std::str::from_utf8(input.split_off(..length)?).ok().filter(|text| !text.contains('\0')).map(Some)
    }
    let count = take(&mut bytes).map(u32::from_be_bytes);
    let pairs =
        count.and_then(|count| (0..count).map(|_| Some((text(&mut bytes)??, text(&mut bytes)?))).collect());
    pairs.filter(|_| bytes.is_empty()).ok_or_else(|| malformed("hstore"))
}

/// Of pairs with the same key, the first one stays.
fn pack(mut pairs: Vec<Pair<'_>>) -> Vec<u8> {
    pairs.sort_by(|a, b| compare_keys(a.0, b.0));
    pairs.dedup_by_key(|pair| pair.0);
    let mut out = (pairs.len() as u32).to_be_bytes().to_vec();
    for text in pairs.into_iter().flat_map(|(key, value)| [Some(key), value]) {
        out.extend(text.map_or(-1, |text| text.len() as i32).to_be_bytes());
        out.extend(text.unwrap_or_default().bytes());
    }
    out
}

pub fn value(pairs: Vec<Pair<'_>>) -> Datum {
    Builtin::Hstore.value(pack(pairs))
}

pub fn texts(array: &Array) -> impl Iterator<Item = Option<&str>> {
    array.items.iter().map(Datum::as_str)
}

pub fn pair<'a>(key: &'a Datum, value: &'a Datum) -> Result<Pair<'a>> {
    let null = || Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "null value not allowed for hstore key");
    Ok((key.as_str().ok_or_else(null)?, value.as_str()))
}

/// Keys and values in turns, or in two columns.
pub fn of_list(list: &Array) -> Result<Datum> {
    if !matches!(list.inner.as_slice(), [] | [crate::arrays::Dimension { len: 2, .. }]) {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array must have two columns"));
    }
    if list.items.len() % 2 == 1 {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array must have even number of elements"));
    }
    list.items.as_chunks().0.iter().map(|[key, text]| pair(key, text)).collect::<Result<_>>().map(value)
}

/// With `is_loose`, values that look like numbers or booleans become these.
fn json_text(pairs: &[Pair<'_>], is_loose: bool) -> String {
    let is_number = |text: &str| {
        text.starts_with(|c: char| c == '-' || c.is_ascii_digit())
            && text.ends_with(|c: char| c.is_ascii_digit())
            && Jsonb::parse(text).is_ok()
    };
    let mut out = vec![b'{'];
    for (i, (key, value)) in pairs.iter().enumerate() {
        out.extend(if i > 0 { ", " } else { "" }.bytes());
        write_string(key, &mut out);
        out.extend(b": ");
        match *value {
            None => out.extend(b"null"),
            Some("t") if is_loose => out.extend(b"true"),
            Some("f") if is_loose => out.extend(b"false"),
            Some(text) if is_loose && is_number(text) => out.extend(text.bytes()),
            Some(text) => write_string(text, &mut out),
        }
    }
    out.push(b'}');
    String::from_utf8_lossy(&out).into_owned()
}

pub fn json(pairs: &[Pair<'_>], is_loose: bool) -> Result<Datum> {
    Datum::Json(json_text(pairs, is_loose).as_str().into()).answer()
}

pub fn jsonb(pairs: &[Pair<'_>], is_loose: bool) -> Result<Datum> {
    Ok(Datum::Jsonb(Jsonb::parse(&json_text(pairs, is_loose))?.into()))
}

/// Writes `"a"=>"1", "b"=>NULL`.
fn write(pairs: &[Pair<'_>], out: &mut Vec<u8>) {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    for (i, (key, value)) in pairs.iter().enumerate() {
        let separator = if i > 0 { ", " } else { "" };
        out.extend(
            format!("{separator}{}=>{}", quoted(key), value.map_or("NULL".to_owned(), quoted)).bytes(),
        );
    }
}

/// Reads `a => 1, "b c" => NULL`.
fn parse(text: &str) -> Result<Vec<(String, Option<String>)>> {
    let (mut chars, mut pairs) = (text.chars().peekable(), Vec::new());
    let mut next_pair = |chars: &mut Peekable<Chars<'_>>| {
        let (key, _) = word(chars, '=')?;
        skip_spaces(chars);
        chars.next_if_eq(&'=').and_then(|_| chars.next_if_eq(&'>'))?;
        let (value, is_quoted) = word(chars, ',')?;
        pairs.push((key, Some(value).filter(|value| is_quoted || !value.eq_ignore_ascii_case("null"))));
        (skip_spaces(chars).is_none() || chars.next_if_eq(&',').is_some()).then_some(())
    };
    let mut memory = BuildMemory::default();
    while skip_spaces(&mut chars).is_some() {
        // Two short strings need as much again for their allocations and for the list of `pack`.
        memory.grow(2 * size_of::<(String, Option<String>)>())?;
        if next_pair(&mut chars).is_none() {
            let place = chars.peek().map_or("at the end".to_owned(), |c| format!("near \"{c}\""));
            return Err(Error::new(sqlstate::SYNTAX_ERROR, format!("syntax error in hstore {place}")));
        }
    }
    Ok(pairs)
}

fn skip_spaces(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    while chars.next_if(char::is_ascii_whitespace).is_some() {}
    chars.peek().copied()
}

/// A key or a value, and whether it had quotes. Without them it ends at a space or at `end`.
fn word(chars: &mut Peekable<Chars<'_>>, end: char) -> Option<(String, bool)> {
    skip_spaces(chars).filter(|first| *first != '=' || end != '=')?;
    let (is_quoted, mut word) = (chars.next_if_eq(&'"').is_some(), String::new());
    while let Some(c) =
        chars.next_if(|c| is_quoted || word.is_empty() || !(*c == end || c.is_ascii_whitespace()))
    {
        match c {
            '"' if is_quoted => return Some((word, true)),
            '\\' => word.push(chars.next()?),
            c => word.push(c),
        }
    }
    (!is_quoted).then_some((word, false))
}
