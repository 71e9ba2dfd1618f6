//! The functions and operators of hstore. The values are defined in [`datum::extensions::hstore`].

use std::cmp::Ordering;

use datum::error::{Error, Result, sqlstate};
use datum::extensions::hstore::{Pair, json, jsonb, of_list, pair, pairs, texts, value};
use datum::json::compare_keys;
use datum::types::Type;
use datum::value::{Array, Datum};
use datum::value_limit::collect_rows;

use crate::expr::EvalContext;
use crate::functions::{arity, cast_value, gather, scalars, to_text};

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
    let field = |(at, field): (usize, &datum::composite::Field)| {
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
        if items.is_empty() { Vec::new() } else { vec![datum::arrays::Dimension { lower: 1, len: 2 }] };
    Ok(Datum::Array(Array { inner, ..Array::new(Type::Text, items) }.into()))
}

fn values_of(pairs: &[Pair<'_>], keys: &Array) -> Result<Datum> {
    array(texts(keys).map(|key| find(pairs, key?)?))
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
