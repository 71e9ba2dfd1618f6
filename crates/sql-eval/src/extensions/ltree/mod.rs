//! The functions and operators of ltree. The values are defined in [`datum::extensions::ltree`].

pub mod bounds;
pub(crate) mod registry;

use datum::builtin::Builtin;
use datum::error::{Error, Result, invalid, sqlstate};
use datum::extensions::condition::Condition;
use datum::extensions::ltree::lquery::Pattern;
use datum::extensions::ltree::{Path, ltxtquery, parse};
use datum::{Datum, interrupt};

use crate::expr::EvalContext;
use crate::functions::scalars;

// Each side of these tests can be an array. Then the test holds if it does for some element.
scalars! {
    is_ancestor(a: any, b: any) => first(a, b, contains)?.is_some();
    is_descendant(a: any, b: any) => first(a, b, is_contained)?.is_some();
    matches(path: any, pattern: any) => first(path, pattern, fits)?.is_some();
    is_matched(pattern: any, path: any) => first(path, pattern, fits)?.is_some();
    satisfies(path: any, search: any) => first(path, search, is_found)?.is_some();
    is_satisfied(search: any, path: any) => first(path, search, is_found)?.is_some();
    first_ancestor(paths: any, other: any) => first(paths, other, contains)?.cloned();
    first_descendant(paths: any, other: any) => first(paths, other, is_contained)?.cloned();
    first_matching(paths: any, pattern: any) => first(paths, pattern, fits)?.cloned();
    first_satisfying(paths: any, search: any) => first(paths, search, is_found)?.cloned();
}

scalars! {
    order(a: any, b: any) => difference(Path::of(a)?, Path::of(b)?);
    concat(a: any, b: any) => Path::of(a)?.concat(Path::of(b)?);
    append_text(a: any, text: txt) => Path::of(a)?.concat(Path::of(&read(text)?)?);
    prepend_text(text: txt, b: any) => Path::of(&read(text)?)?.concat(Path::of(b)?);
    of_text(text: txt) => read(text);
    to_text(path: any) => Path::of(path)?.text();
    nlevel(path: any) => Path::of(path)?.levels() as i32;
    subltree(path: any, start: i4, end: i4) => between(Path::of(path)?, start, end);
    subpath(path: any, offset: i4, length: i4) => part(Path::of(path)?, offset, Some(length));
    subpath_to_end(path: any, offset: i4) => part(Path::of(path)?, offset, None);
    index(path: any, wanted: any) => position(Path::of(path)?, Path::of(wanted)?, 0);
    index_from(path: any, wanted: any, offset: i4) => position(Path::of(path)?, Path::of(wanted)?, offset);
    lca_of_array(paths: any) => common_ancestor(elements(paths)?);
}

pub(crate) fn lca(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    common_ancestor(args)
}

/// The elements of an array, or another value alone.
///
/// # Errors
/// 2202E for several dimensions, 22004 for an element that is NULL.
pub(crate) fn elements(value: &Datum) -> Result<&[Datum]> {
    let Some(array) = value.as_array() else { return Ok(std::slice::from_ref(value)) };
    if !array.inner.is_empty() {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array must be one-dimensional"));
    }
    if array.items.iter().any(Datum::is_null) {
        return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "array must not contain nulls"));
    }
    Ok(&array.items)
}

/// The first of the paths that passes the test with one of the operands.
fn first<'a>(
    paths: &'a Datum,
    operands: &Datum,
    test: fn(Path<'_>, &Datum) -> Result<bool>,
) -> Result<Option<&'a Datum>> {
    let (paths, operands) = (elements(paths)?, elements(operands)?);
    for path in paths {
        for operand in operands {
            if test(Path::of(path)?, operand)? {
                return Ok(Some(path));
            }
        }
    }
    Ok(None)
}

fn contains(path: Path<'_>, other: &Datum) -> Result<bool> {
    Ok(path.contains(Path::of(other)?))
}

fn is_contained(path: Path<'_>, other: &Datum) -> Result<bool> {
    Ok(Path::of(other)?.contains(path))
}

fn fits(path: Path<'_>, pattern: &Datum) -> Result<bool> {
    Pattern::of(pattern)?.matches(path)
}

fn is_found(path: Path<'_>, search: &Datum) -> Result<bool> {
    ltxtquery::matches(Condition::of(search)?, path)
}

fn read(text: &str) -> Result<Datum> {
    Ok(Builtin::Ltree.value(parse(text)?))
}

/// The difference of the first bytes that differ, of the lengths of such labels, or of the numbers of labels.
fn difference(a: Path<'_>, b: Path<'_>) -> i32 {
    let Some((left, right)) = a.labels().zip(b.labels()).find(|(left, right)| left != right) else {
        return a.levels() as i32 - b.levels() as i32;
    };
    let bytes = left.bytes().zip(right.bytes()).find(|(x, y)| x != y);
    bytes.map_or(left.len() as i32 - right.len() as i32, |(x, y)| i32::from(x) - i32::from(y))
}

fn between(path: Path<'_>, start: i32, end: i32) -> Result<Datum> {
    if start < 0 || start > end || start as usize >= path.levels() {
        return Err(invalid("invalid positions"));
    }
    Ok(path.slice(start as usize, end as usize).value())
}

/// A negative offset counts from the end, and a negative length leaves off so many labels.
fn part(path: Path<'_>, offset: i32, length: Option<i32>) -> Result<Datum> {
    let levels = path.levels() as i32;
    let from_end = |at: i32| if at < 0 { at + levels } else { at };
    // PostgreSQL goes around a second time for an offset that lies before the root.
    let start = from_end(from_end(offset));
    let end = match length {
        None => levels,
        Some(length) if length < 0 => levels + length,
        Some(length) => start.wrapping_add(length),
    };
    between(path, start, end)
}

/// Where the wanted labels first appear from an offset on, or -1. A negative offset counts from the end.
fn position(path: Path<'_>, wanted: Path<'_>, offset: i32) -> Result<i32> {
    // PostgreSQL finds nothing from the one offset that cannot be negated.
    if wanted.stored().is_empty() || offset == i32::MIN {
        return Ok(-1);
    }
    let start = if offset < 0 { (path.levels() as i32 + offset).max(0) } else { offset };
    for (at, before) in path.ancestors().enumerate().skip(start as usize) {
        interrupt::check()?;
        if path.stored()[before.stored().len()..].starts_with(wanted.stored()) {
            return Ok(at as i32);
        }
    }
    Ok(-1)
}

/// The longest path that is an ancestor of all, and equal to none. NULL if there is no such path.
fn common_ancestor(paths: &[Datum]) -> Result<Datum> {
    let Some(first) = paths.first() else { return Ok(Datum::Null) };
    let (first, mut shared) = (Path::of(first)?, usize::MAX);
    for path in paths {
        let path = Path::of(path)?;
        let Some(above) = path.levels().checked_sub(1) else { return Ok(Datum::Null) };
        shared = shared.min(above).min(first.labels().zip(path.labels()).take_while(|(a, b)| a == b).count());
    }
    Ok(first.slice(0, shared).value())
}
