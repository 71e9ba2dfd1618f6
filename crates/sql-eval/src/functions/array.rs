//! Functions and operators of arrays.

use std::sync::Arc;

use datum::arrays::{Dimension, item_count, subscript_error};
use datum::error::{Error, Result, invalid, sqlstate};
use datum::get;
use datum::interrupt::{checkpoint, stoppable};
use datum::types::Type;
use datum::value::{Array, Datum};
use datum::value_limit::{collect_rows, too_large, value_bytes_max};

use crate::expr::EvalContext;
use crate::functions::{gather, scalars, to_text};

scalars! {
    arraycontains(a: arr, b: arr) => stoppable(|| contains(a, b));
    arraycontained(a: arr, b: arr) => stoppable(|| contains(b, a));
    arrayoverlap(a: arr, b: arr) => stoppable(|| overlaps(a, b));
    array_length(a: arr, n: i4) => dimension(a, n.into()).map(|d| d.len as i32);
    array_lower(a: arr, n: i4) => dimension(a, n.into()).map(|d| d.lower);
    array_upper(a: arr, n: i4) => dimension(a, n.into()).map(Dimension::upper);
    array_ndims(a: arr) => (!a.items.is_empty()).then(|| a.inner.len() as i32 + 1);
    array_dims(a: arr) => (!a.items.is_empty()).then(|| a.dimensions().iter().map(|d| format!("[{}:{}]", d.lower, d.upper())).collect::<String>());
    array_cardinality(a: arr) => a.items.len() as i32;
    array_remove(a: any, item: any) => remove(a, item);
    array_replace(a: any, from: any, to: any) => replace(a, from, to);
    array_position(a: any, item: any) => position(a, item, &Datum::Null);
    array_position_start(a: any, item: any, start: any) => start_position(a, item, start);
    array_positions(a: any, item: any) => positions(a, item);
    trim_array(a: arr, n: i4) => trim(a, n);
    text_to_array(s: any, delimiter: any) => split(s, delimiter, &Datum::Null);
    text_to_array_null(s: any, delimiter: any, null: any) => split(s, delimiter, null);
}

/// A dimension by its number, from 1.
fn dimension(a: &Array, number: i64) -> Option<Dimension> {
    a.dimensions().get(usize::try_from(number - 1).ok()?).copied()
}

/// The array in a value. 0A000 if it has several dimensions.
fn flat<'a>(a: &'a Datum, action: &str) -> Result<&'a Array> {
    let array = get::arr(a)?;
    if array.inner.is_empty() {
        return Ok(array);
    }
    Err(Error::new(
        sqlstate::FEATURE_NOT_SUPPORTED,
        format!("{action} multidimensional arrays is not supported"),
    ))
}

/// Returns 22000 if an element cannot be added to an array.
fn check_growth(array: &Array) -> Result<()> {
    if !array.inner.is_empty() {
        return Err(Error::new(sqlstate::DATA_EXCEPTION, "argument must be empty or one-dimensional array"));
    }
    item_count(&[Dimension { lower: array.lower, len: array.items.len() + 1 }]).map(|_| ())
}

fn contains(a: &Array, b: &Array) -> bool {
    b.items.iter().all(|item| has(a, item))
}

fn overlaps(a: &Array, b: &Array) -> bool {
    a.items.iter().any(|item| has(b, item))
}

/// NULLs are equal to nothing here.
fn has(array: &Array, item: &Datum) -> bool {
    checkpoint();
    !item.is_null() && array.items.contains(item)
}

fn remove(a: &Datum, item: &Datum) -> Result<Datum> {
    if a.is_null() {
        return Ok(Datum::Null);
    }
    let array = flat(a, "removing elements from")?;
    let items: Vec<Datum> = array.items.iter().filter(|x| *x != item).cloned().collect();
    if items.len() == array.items.len() {
        return Ok(a.clone());
    }
    Ok(array.with_items(array.element, items).into())
}

fn replace(a: &Datum, from: &Datum, to: &Datum) -> Result<Datum> {
    if a.is_null() {
        return Ok(Datum::Null);
    }
    let array = get::arr(a)?;
    let items = array.items.iter().map(|x| if x == from { to.clone() } else { x.clone() }).collect();
    Ok(array.with_items(array.element, items).into())
}

fn start_position(a: &Datum, item: &Datum, start: &Datum) -> Result<Datum> {
    if !a.is_null() && start.is_null() {
        return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "initial position must not be null"));
    }
    position(a, item, start)
}

fn position(a: &Datum, item: &Datum, start: &Datum) -> Result<Datum> {
    if a.is_null() {
        return Ok(Datum::Null);
    }
    let array = flat(a, "searching for elements in")?;
    let first = start.as_i64().map_or(0, |s| (s - i64::from(array.lower)).max(0) as usize);
    let found = array.items.iter().enumerate().skip(first).find(|(_, x)| *x == item);
    Ok(found.map_or(Datum::Null, |(i, _)| Datum::Int4(array.lower.saturating_add(i as i32))))
}

fn positions(a: &Datum, item: &Datum) -> Result<Datum> {
    if a.is_null() {
        return Ok(Datum::Null);
    }
    let array = flat(a, "searching for elements in")?;
    let found = array.items.iter().enumerate().filter(|(_, x)| *x == item);
    Ok(Datum::array(
        Type::Int4,
        found.map(|(i, _)| Datum::Int4(array.lower.saturating_add(i as i32))).collect(),
    ))
}

fn trim(a: &Array, n: i32) -> Result<Datum> {
    let first = dimension(a, 1).unwrap_or(Dimension { lower: 1, len: 0 });
    if n < 0 || n as usize > first.len {
        return Err(Error::new(
            sqlstate::ARRAY_SUBSCRIPT_ERROR,
            format!("number of elements to trim must be between 0 and {}", first.len),
        ));
    }
    Ok(a.slice(&[(first.lower, first.upper().saturating_sub(n))]).into())
}

/// The element type of an array parameter: that of the value, else that of the declared type.
fn element_type(types: &[Type], array_at: usize, item_at: usize) -> Type {
    types.get(array_at).and_then(|t| t.element()).or(types.get(item_at).copied()).unwrap_or(Type::Text)
}

/// array_append(anyarray, anyelement): NULL counts as an empty array.
pub(crate) fn array_append(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let [array, item] = args else { return Err(super::arity("array_append")) };
    let mut array = match array {
        Datum::Null => Array::new(element_type(types, 0, 1), Vec::new()),
        other => (**get::arr(other)?).clone(),
    };
    check_growth(&array)?;
    array.items.push(item.clone());
    Ok(Datum::Array(Arc::new(array)))
}

/// array_prepend(anyelement, anyarray)
pub(crate) fn array_prepend(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let [item, array] = args else { return Err(super::arity("array_prepend")) };
    let mut array = match array {
        Datum::Null => Array::new(element_type(types, 1, 0), Vec::new()),
        other => (**get::arr(other)?).clone(),
    };
    check_growth(&array)?;
    array.items.insert(0, item.clone());
    Ok(Datum::Array(Arc::new(array)))
}

/// array_cat(anyarray, anyarray)
pub(crate) fn array_cat(args: &[Datum], _: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let [a, b] = args else { return Err(super::arity("array_cat")) };
    if a.is_null() {
        return Ok(b.clone());
    }
    if b.is_null() {
        return Ok(a.clone());
    }
    let (left, right) = (get::arr(a)?, get::arr(b)?);
    if left.items.is_empty() {
        return Ok(b.clone());
    }
    if right.items.is_empty() {
        return Ok(a.clone());
    }
    // The result has the bounds of the array with more dimensions. The other one can be a single member.
    let (outer, other) = if right.inner.len() > left.inner.len() { (right, left) } else { (left, right) };
    let (mut dimensions, added) = (outer.dimensions(), other.dimensions());
    let problem = match dimensions.len() - added.len() {
        0 if other.inner == outer.inner => None,
        1 if added == outer.inner => None,
        0 => {
            Some("Arrays with differing element dimensions are not compatible for concatenation.".to_owned())
        }
        1 => Some("Arrays with differing dimensions are not compatible for concatenation.".to_owned()),
        _ => Some(format!(
            "Arrays of {} and {} dimensions are not compatible for concatenation.",
            left.inner.len() + 1,
            right.inner.len() + 1
        )),
    };
    if let Some(detail) = problem {
        return Err(subscript_error("cannot concatenate incompatible arrays").detail(detail));
    }
    if let Some(first) = dimensions.first_mut() {
        first.len += other.items.len() / outer.stride();
    }
    item_count(&dimensions)?;
    Ok(Array::shaped(left.element, &dimensions, left.items.iter().chain(&right.items).cloned().collect())
        .into())
}

/// array_fill(anyelement, integer[] [, integer[]])
pub(crate) fn array_fill(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let null = |what: &str| Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, what.to_string());
    let (item, sizes, lowers) = match args {
        [item, sizes] => (item, sizes, None),
        [item, sizes, lowers] => (item, sizes, Some(lowers)),
        _ => return Err(super::arity("array_fill")),
    };
    if sizes.is_null() || lowers.is_some_and(Datum::is_null) {
        return Err(null("dimension array or low bound array cannot be null"));
    }
    let wrong = |detail: &str| subscript_error("wrong number of array subscripts").detail(detail);
    let numbers = |list: &Datum| -> Result<Vec<i32>> {
        let list = get::arr(list)?;
        if !list.inner.is_empty() {
            return Err(wrong("Dimension array must be one dimensional."));
        }
        list.items.iter().map(|n| get::i4(n).map_err(|_| null("dimension values cannot be null"))).collect()
    };
    let sizes = numbers(sizes)?;
    let lowers = lowers.map_or_else(|| Ok(vec![1; sizes.len()]), numbers)?;
    if lowers.len() != sizes.len() {
        return Err(wrong("Low bound array has different size than dimensions array."));
    }
    let element = types.first().copied().unwrap_or(Type::Text);
    if let Type::Array(_) = element {
        let message = format!("could not find array type for data type {element}");
        return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
    }
    // A negative size is too large.
    let dimensions: Vec<Dimension> = sizes
        .into_iter()
        .zip(lowers)
        .map(|(len, lower)| Dimension { lower, len: len as u32 as usize })
        .collect();
    Ok(Array::shaped(element, &dimensions, vec![item.clone(); item_count(&dimensions)?]).into())
}

/// The parts of a text, as string_to_array and string_to_table return them.
pub(crate) fn pieces(s: &str, delimiter: &Datum, null: &Datum) -> Result<Vec<Datum>> {
    let text = |piece: &str| match null {
        Datum::Text(null) if null == piece => Datum::Null,
        _ => Datum::text(piece),
    };
    if s.is_empty() {
        return Ok(Vec::new());
    }
    match delimiter {
        Datum::Null => gather(s.char_indices().map(|(at, c)| text(&s[at..at + c.len_utf8()]))),
        Datum::Text(d) if d.is_empty() => Ok(vec![text(s)]),
        other => gather(s.split(get::txt(other)?).map(text)),
    }
}

fn split(s: &Datum, delimiter: &Datum, null: &Datum) -> Result<Datum> {
    match s {
        Datum::Null => Ok(Datum::Null),
        s => Ok(Datum::array(Type::Text, pieces(get::txt(s)?, delimiter, null)?)),
    }
}

/// array_to_string(anyarray, text [, text])
pub(crate) fn array_to_string(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let (array, delimiter, null) = match args {
        [array, delimiter] => (array, delimiter, None),
        [array, delimiter, null] => (array, delimiter, null.as_str()),
        _ => return Err(super::arity("array_to_string")),
    };
    if array.is_null() || delimiter.is_null() {
        return Ok(Datum::Null);
    }
    let (array, delimiter) = (get::arr(array)?, get::txt(delimiter)?);
    let element = types.first().and_then(|t| t.element()).unwrap_or(array.element);
    let mut out = String::new();
    let mut first = true;
    for item in &array.items {
        let shown = match (item, null) {
            (Datum::Null, None) => continue,
            (Datum::Null, Some(null)) => null.to_string(),
            (item, _) => to_text(item, element, ctx)?,
        };
        if !first {
            out.push_str(delimiter);
        }
        first = false;
        out.push_str(&shown);
        if out.len() > value_bytes_max() {
            return Err(too_large());
        }
    }
    Ok(Datum::text(out))
}

/// generate_subscripts
pub(crate) fn subscripts(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let Some((array, rest)) = args.split_first() else { return Err(invalid("no array")) };
    let array = get::arr(array)?;
    let Some(found) = rest.first().and_then(|n| dimension(array, n.as_i64()?)) else { return Ok(Vec::new()) };
    let reverse = rest.get(1).and_then(Datum::as_bool) == Some(true);
    let all = (found.lower..=found.upper()).map(|i| Ok(vec![Datum::Int4(i)]));
    if reverse { collect_rows(all.rev()) } else { collect_rows(all) }
}
