//! The functions and operators of intarray. The OIDs from 16,090 on belong to its operator classes and its type.
//!
//! All but `icount` refuse an array with a NULL. They take the elements in their stored order, whatever the dimensions.

use std::sync::Arc;

use datum::arrays::Dimension;
use datum::builtin::Builtin;
use datum::error::{Error, Result, invalid, sqlstate};
use datum::extensions::condition::Condition;
use datum::extensions::query_int;
use datum::value::Array;
use datum::value_limit::collect_values;
use datum::volatility::Volatility::Immutable;
use datum::{Datum, Type, get};

use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::Function;
use crate::functions::declare::{BOOL, INT, TEXT, behind, f};
use crate::functions::registry::{OperatorRow, o};
use crate::functions::scalars;
use crate::functions::type_io::{PLAIN, output, read};

/// What intarray adds to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: &[], aggregates: &[] };

const INTS: ArgType = Exact(Type::Array(&Type::Int4));
const QUERY: ArgType = Exact(Type::Builtin(Builtin::QueryInt));

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    f("bqarr_in", 16000, PLAIN, QUERY, Immutable, |args, ctx| read(args, Type::Builtin(Builtin::QueryInt), ctx)),
    output("bqarr_out", 16001, &[QUERY], Immutable),
    f("querytree", 16002, &[QUERY], TEXT, Immutable, |_, _| Err(Error::internal("querytree is no longer implemented"))),
    behind("@@", f("boolop", 16003, &[INTS, QUERY], BOOL, Immutable, satisfies)),
    behind("~~", f("rboolop", 16004, &[QUERY, INTS], BOOL, Immutable, is_satisfied)),
    behind("@>", f("_int_contains", 16005, &[INTS, INTS], BOOL, Immutable, contains)),
    behind("<@", f("_int_contained", 16006, &[INTS, INTS], BOOL, Immutable, is_contained)),
    behind("&&", f("_int_overlap", 16007, &[INTS, INTS], BOOL, Immutable, overlaps)),
    f("_int_same", 16008, &[INTS, INTS], BOOL, Immutable, is_same),
    f("_int_different", 16009, &[INTS, INTS], BOOL, Immutable, is_different),
    behind("|", f("_int_union", 16010, &[INTS, INTS], INTS, Immutable, union_of)),
    behind("&", f("_int_inter", 16011, &[INTS, INTS], INTS, Immutable, intersection)),
    f("intset", 16012, &[INT], INTS, Immutable, singleton),
    behind("#", f("icount", 16013, &[INTS], INT, Immutable, count)),
    f("sort", 16014, &[INTS, TEXT], INTS, Immutable, sort_by_direction),
    f("sort", 16015, &[INTS], INTS, Immutable, sort_ascending),
    f("sort_asc", 16016, &[INTS], INTS, Immutable, sort_ascending),
    f("sort_desc", 16017, &[INTS], INTS, Immutable, sort_descending),
    f("uniq", 16018, &[INTS], INTS, Immutable, uniq),
    behind("#", f("idx", 16019, &[INTS, INT], INT, Immutable, position)),
    f("subarray", 16020, &[INTS, INT, INT], INTS, Immutable, subarray),
    f("subarray", 16021, &[INTS, INT], INTS, Immutable, subarray_to_end),
    behind("+", f("intarray_push_elem", 16022, &[INTS, INT], INTS, Immutable, append)),
    behind("+", f("intarray_push_array", 16023, &[INTS, INTS], INTS, Immutable, concat)),
    behind("-", f("intarray_del_elem", 16024, &[INTS, INT], INTS, Immutable, remove)),
    behind("|", f("intset_union_elem", 16025, &[INTS, INT], INTS, Immutable, insert)),
    behind("-", f("intset_subtract", 16026, &[INTS, INTS], INTS, Immutable, difference)),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("@@", 16050, 16003, "~~", ""),
    o("~~", 16051, 16004, "@@", ""),
    o("@>", 16052, 16005, "<@", ""),
    o("<@", 16053, 16006, "@>", ""),
    o("&&", 16054, 16007, "&&", ""),
    o("|", 16055, 16010, "|", ""),
    o("&", 16056, 16011, "&", ""),
    o("#", 16057, 16013, "", ""),
    o("#", 16058, 16019, "", ""),
    o("+", 16059, 16022, "", ""),
    o("+", 16060, 16023, "+", ""),
    o("-", 16061, 16024, "", ""),
    o("|", 16062, 16025, "", ""),
    o("-", 16063, 16026, "", ""),
];

scalars! {
    satisfies(array: arr, query: any) => holds(query, array);
    is_satisfied(query: any, array: arr) => holds(query, array);
    contains(a: arr, b: arr) => is_subset(&elements(b)?, &set_of(elements(a)?));
    is_contained(a: arr, b: arr) => is_subset(&elements(a)?, &set_of(elements(b)?));
    overlaps(a: arr, b: arr) => !sifted(a, b, true)?.is_empty();
    is_same(a: arr, b: arr) => sorted(elements(a)?) == sorted(elements(b)?);
    is_different(a: arr, b: arr) => sorted(elements(a)?) != sorted(elements(b)?);
    union_of(a: arr, b: arr) => list(set_of([elements(a)?, elements(b)?].concat()));
    intersection(a: arr, b: arr) => list(set_of(sifted(a, b, true)?));
    difference(a: arr, b: arr) => list(set_of(sifted(a, b, false)?));
    insert(array: arr, element: i4) => list(set_of([elements(array)?, vec![element]].concat()));
    singleton(element: i4) => list(vec![element]);
    count(array: arr) => array.items.len() as i32;
    position(array: arr, element: i4) => elements(array)?.iter().position(|it| *it == element).map_or(0, |at| at as i32 + 1);
    append(array: arr, element: i4) => list([elements(array)?, vec![element]].concat());
    concat(a: arr, b: arr) => list([elements(a)?, elements(b)?].concat());
    remove(array: arr, element: i4) => shortened(array, elements(array)?.into_iter().filter(|it| *it != element).collect());
    uniq(array: arr) => shortened(array, without_repeats(elements(array)?));
    sort_ascending(array: arr) => sort(array, "asc");
    sort_descending(array: arr) => sort(array, "desc");
    sort_by_direction(array: arr, direction: txt) => sort(array, direction);
    subarray(array: arr, start: i4, length: i4) => slice(array, start, length);
    subarray_to_end(array: arr, start: i4) => slice(array, start, 0);
}

/// The elements of an array. 22004 if one is NULL.
pub(crate) fn elements(array: &Array) -> Result<Vec<i32>> {
    let number = |item: &Datum| match item {
        Datum::Null => Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "array must not contain nulls")),
        other => get::i4(other),
    };
    array.items.iter().map(number).collect()
}

fn sorted(mut numbers: Vec<i32>) -> Vec<i32> {
    numbers.sort_unstable();
    numbers
}

fn without_repeats(mut numbers: Vec<i32>) -> Vec<i32> {
    numbers.dedup();
    numbers
}

fn set_of(numbers: Vec<i32>) -> Vec<i32> {
    without_repeats(sorted(numbers))
}

fn is_subset(numbers: &[i32], set: &[i32]) -> bool {
    numbers.iter().all(|number| set.binary_search(number).is_ok())
}

/// The elements of `a` that are in `b`, or those that are not.
fn sifted(a: &Array, b: &Array, is_in: bool) -> Result<Vec<i32>> {
    let (mut numbers, set) = (elements(a)?, set_of(elements(b)?));
    numbers.retain(|number| set.binary_search(number).is_ok() == is_in);
    Ok(numbers)
}

fn holds(query: &Datum, array: &Array) -> Result<bool> {
    let set = set_of(elements(array)?);
    Condition::of(query)?.holds(|word| Ok(set.binary_search(&query_int::number(word)?).is_ok()))
}

fn values(numbers: Vec<i32>) -> Result<Vec<Datum>> {
    collect_values(numbers.into_iter().map(|number| Ok(Datum::Int4(number))))
}

/// An array of one dimension that begins at 1.
fn list(numbers: Vec<i32>) -> Result<Datum> {
    Ok(Datum::array(Type::Int4, values(numbers)?))
}

/// An array with some elements of another. It keeps the lower bounds. Unless it has all elements, only its first
/// dimension is longer than 1.
fn shortened(array: &Array, numbers: Vec<i32>) -> Result<Datum> {
    if numbers.is_empty() {
        return list(numbers);
    }
    if numbers.len() == array.items.len() {
        return Ok(Datum::Array(Arc::new(array.clone())));
    }
    let inner = array.inner.iter().map(|dimension| Dimension { len: 1, ..*dimension }).collect();
    Ok(Datum::Array(Arc::new(Array {
        element: Type::Int4,
        lower: array.lower,
        inner,
        items: values(numbers)?,
    })))
}

/// The result has the same dimensions. As in PostgreSQL, the direction is checked only if there is something to sort.
fn sort(array: &Array, direction: &str) -> Result<Datum> {
    let mut numbers = sorted(elements(array)?);
    if direction.eq_ignore_ascii_case("desc") {
        numbers.reverse();
    } else if numbers.len() > 1 && !direction.eq_ignore_ascii_case("asc") {
        return Err(invalid("second parameter must be \"ASC\" or \"DESC\""));
    }
    Ok(Datum::Array(Arc::new(array.with_items(Type::Int4, values(numbers)?))))
}

/// A negative `start` counts from the end. A `length` of 0 or less says how many elements at the end are left out.
fn slice(array: &Array, start: i32, length: i32) -> Result<Datum> {
    let numbers = elements(array)?;
    let size = numbers.len() as i64;
    let first = if start < 0 { size + i64::from(start) } else { (i64::from(start) - 1).max(0) };
    let end = i64::from(length) + if length > 0 { first } else { size };
    let part = numbers.get(first.clamp(0, size) as usize..end.clamp(0, size) as usize);
    list(part.unwrap_or_default().to_vec())
}
