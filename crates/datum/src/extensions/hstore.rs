//! hstore: a set of keys with values, which are text. A value is stored in PostgreSQL's binary format.

use std::cmp::Ordering;
use std::iter::Peekable;
use std::str::Chars;

use crate::builtin::{Builtin, Cast, Definition, Order, facts, send_as_stored};
use crate::cast::CastContext::Explicit;
use crate::error::{Error, Result, sqlstate};
use crate::expr::EvalContext;
use crate::functions::{Answer, arity, cast_value, gather, get, scalars, to_text};
use crate::json::{Jsonb, compare_keys, write_string};
use crate::search::types::malformed;
use crate::search::vector::take;
use crate::types::Type;
use crate::value::{Array, Datum};
use crate::value_limit::{BuildMemory, collect_rows};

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
type Pair<'a> = (&'a str, Option<&'a str>);

scalars! {
    fetch(h: any, key: txt) => find(&pairs(h)?, key).flatten();
    fetch_all(h: any, keys: arr) => values_of(&pairs(h)?, keys);
    slice(h: any, keys: arr) => filtered(h, among(keys));
    exists(h: any, key: txt) => find(&pairs(h)?, key).is_some();
    exists_any(h: any, keys: arr) => pairs(h)?.iter().any(among(keys));
    exists_all(h: any, keys: arr) => pairs(h).map(|pairs| texts(keys).flatten().all(|key| find(&pairs, key).is_some()));
    is_defined(h: any, key: txt) => find(&pairs(h)?, key).flatten().is_some();
    delete_key(h: any, key: txt) => filtered(h, |pair| pair.0 != key);
    delete_keys(h: any, keys: arr) => filtered(h, not(among(keys)));
    delete_pairs(h: any, other: any) => filtered(h, not(within(pairs(other)?)));
    concat(a: any, b: any) => value([pairs(b)?, pairs(a)?].concat());
    contains(a: any, b: any) => pairs(b)?.iter().all(within(pairs(a)?));
    is_contained(a: any, b: any) => pairs(a)?.iter().all(within(pairs(b)?));
    of_pair(key: any, text: any) => key.as_str().map(|key| value(vec![(key, text.as_str())]));
    of_arrays(keys: any, values: any) => zipped(keys, values);
    of_array(list: arr) => of_list(list);
    keys(h: any) => array(pairs(h)?.into_iter().map(|pair| Some(pair.0)));
    values(h: any) => array(pairs(h)?.into_iter().map(|pair| pair.1));
    to_array(h: any) => array(pairs(h)?.into_iter().flat_map(|(key, value)| [Some(key), value]));
    to_matrix(h: any) => matrix(&pairs(h)?);
    to_json(h: any) => json(&pairs(h)?, false);
    to_json_loose(h: any) => json(&pairs(h)?, true);
    to_jsonb(h: any) => jsonb(&pairs(h)?, false);
    to_jsonb_loose(h: any) => jsonb(&pairs(h)?, true);
}

/// The keys of an hstore, for an inverted index. NULL has none.
pub(crate) fn key_terms(h: &Datum) -> Vec<String> {
    pairs(h).unwrap_or_default().into_iter().map(|(key, _)| key.to_owned()).collect()
}

/// An hstore as a JSON object, which is what to_json makes of it.
pub(crate) fn object_text(h: &Datum) -> Result<String> {
    Ok(json_text(&pairs(h)?, false))
}

/// hstore(record)
pub(crate) fn of_record(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let [Datum::Record(record)] = args else { return Ok(Datum::Null) };
    let mut fields = Vec::with_capacity(record.fields.len());
    for (i, (field, ty)) in record.fields.iter().zip(&record.types).enumerate() {
        let text = if field.is_null() { None } else { Some(to_text(field, *ty, ctx)?) };
        let name = record.names.as_ref().and_then(|names| names.get(i));
        fields.push((name.map_or_else(|| format!("f{}", i + 1), ToString::to_string), text));
    }
    Ok(value(fields.iter().map(|(name, text)| (name.as_str(), text.as_deref())).collect()))
}

/// populate_record and `#=`: a row in which the fields that the hstore has are replaced.
pub(crate) fn populate_record(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let [row, h] = args else { return Err(arity("populate_record")) };
    let ty = match types.first() {
        Some(Type::Record) => return Err(Error::unsupported("populate_record of an anonymous record")),
        ty => ty.and_then(|ty| ty.composite()),
    };
    let ty = ty.ok_or_else(|| Error::new(sqlstate::DATATYPE_MISMATCH, "first argument must be a rowtype"))?;
    if h.is_null() {
        return Ok(row.clone());
    }
    let pairs = pairs(h)?;
    let field = |(at, field): (usize, &crate::composite::Field)| {
        let value = match (find(&pairs, &field.name), row) {
            (None, Datum::Record(row)) => return Ok(row.fields.get(at).cloned().unwrap_or(Datum::Null)),
            (text, _) => cast_value(nullable(text.flatten()), Type::Text, field.ty, false, ctx)?,
        };
        crate::domains::checked(value, field.ty, false, ctx)
    };
    Ok(ty.value(ty.fields().iter().enumerate().map(field).collect::<Result<_>>()?))
}

fn rows(args: &[Datum], row: fn(Pair<'_>) -> Vec<Datum>) -> Result<Vec<Vec<Datum>>> {
    let [h] = args else { return Err(arity("each")) };
    collect_rows(pairs(h)?.into_iter().map(row).map(Ok))
}

pub(crate) fn each(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    rows(args, |(key, value)| vec![Datum::text(key), nullable(value)])
}

pub(crate) fn each_key(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    rows(args, |(key, _)| vec![Datum::text(key)])
}

pub(crate) fn each_value(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    rows(args, |(_, value)| vec![nullable(value)])
}

fn pairs(h: &Datum) -> Result<Vec<Pair<'_>>> {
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

fn value(pairs: Vec<Pair<'_>>) -> Datum {
    Builtin::Hstore.value(pack(pairs))
}

fn find<'a>(pairs: &[Pair<'a>], key: &str) -> Option<Option<&'a str>> {
    let at = pairs.partition_point(|pair| compare_keys(pair.0, key) == Ordering::Less);
    pairs.get(at).filter(|pair| pair.0 == key).map(|pair| pair.1)
}

fn filtered(h: &Datum, keep: impl Fn(&Pair<'_>) -> bool) -> Result<Datum> {
    Ok(value(pairs(h)?.into_iter().filter(keep).collect()))
}

fn among(keys: &Array) -> impl Fn(&Pair<'_>) -> bool {
    let keys: std::collections::BTreeSet<&str> = texts(keys).flatten().collect();
    move |pair| keys.contains(pair.0)
}

fn within(pairs: Vec<Pair<'_>>) -> impl Fn(&Pair<'_>) -> bool {
    move |pair| find(&pairs, pair.0) == Some(pair.1)
}

fn not(test: impl Fn(&Pair<'_>) -> bool) -> impl Fn(&Pair<'_>) -> bool {
    move |pair| !test(pair)
}

fn texts(array: &Array) -> impl Iterator<Item = Option<&str>> {
    array.items.iter().map(Datum::as_str)
}

fn nullable(text: Option<&str>) -> Datum {
    text.map_or(Datum::Null, Datum::text)
}

fn array<'a>(texts: impl Iterator<Item = Option<&'a str>>) -> Result<Datum> {
    Ok(Datum::array(Type::Text, gather(texts.map(nullable))?))
}

/// One row for each pair.
fn matrix(pairs: &[Pair<'_>]) -> Result<Datum> {
    let items = gather(pairs.iter().flat_map(|(key, value)| [Datum::text(key), nullable(*value)]))?;
    let inner =
        if items.is_empty() { Vec::new() } else { vec![crate::arrays::Dimension { lower: 1, len: 2 }] };
    Ok(Datum::Array(Array { inner, ..Array::new(Type::Text, items) }.into()))
}

fn values_of(pairs: &[Pair<'_>], keys: &Array) -> Result<Datum> {
    array(texts(keys).map(|key| find(pairs, key?)?))
}

fn pair<'a>(key: &'a Datum, value: &'a Datum) -> Result<Pair<'a>> {
    let null = || Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "null value not allowed for hstore key");
    Ok((key.as_str().ok_or_else(null)?, value.as_str()))
}

/// Keys and values in turns, or in two columns.
fn of_list(list: &Array) -> Result<Datum> {
    if !matches!(list.inner.as_slice(), [] | [crate::arrays::Dimension { len: 2, .. }]) {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array must have two columns"));
    }
    if list.items.len() % 2 == 1 {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array must have even number of elements"));
    }
    list.items.chunks_exact(2).map(|two| pair(&two[0], &two[1])).collect::<Result<_>>().map(value)
}

fn zipped(keys: &Datum, values: &Datum) -> Result<Datum> {
    let Some(keys) = keys.as_array() else { return Ok(Datum::Null) };
    if values.as_array().is_some_and(|values| values.items.len() != keys.items.len()) {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "arrays must have same bounds"));
    }
    let null = Datum::Null;
    let values =
        values.as_array().into_iter().flat_map(|values| &values.items).chain(std::iter::repeat(&null));
    keys.items.iter().zip(values).map(|(key, value)| pair(key, value)).collect::<Result<_>>().map(value)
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

fn json(pairs: &[Pair<'_>], is_loose: bool) -> Result<Datum> {
    Datum::Json(json_text(pairs, is_loose).as_str().into()).answer()
}

fn jsonb(pairs: &[Pair<'_>], is_loose: bool) -> Result<Datum> {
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
