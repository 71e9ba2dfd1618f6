//! The operators and functions of ranges and multiranges. Each serves all types and all combinations of the two.

use datum::answer::Answer;
use datum::builtin::Builtin;
use datum::builtin::range::{Cut, Shape, Span, Spans, data_exception, spans};
use datum::error::{Error, Result, sqlstate};
use datum::{Datum, get};

use crate::expr::EvalContext;
use crate::functions::{arity, scalars};

scalars! {
    range_lower(a: spans) => a.lower().and_then(|cut| a.shape.bound(cut));
    range_upper(a: spans) => a.upper().and_then(|cut| a.shape.bound(cut));
    range_empty(a: spans) => a.list.is_empty();
    range_lower_inc(a: spans) => matches!(a.lower(), Some(Cut::At(_, false)));
    range_upper_inc(a: spans) => matches!(a.upper(), Some(Cut::At(_, true)));
    range_lower_inf(a: spans) => matches!(a.lower(), Some(Cut::First));
    range_upper_inf(a: spans) => matches!(a.upper(), Some(Cut::Last));
    range_contains_elem(a: spans, x: any) => has(&a, x);
    elem_contained_by_range(x: any, a: spans) => has(&a, x);
    range_contains(a: spans, b: spans) => minus(&b, &a).is_empty();
    range_contained_by(a: spans, b: spans) => minus(&a, &b).is_empty();
    range_overlaps(a: spans, b: spans) => !intersection(&a, &b).is_empty();
    range_before(a: spans, b: spans) => in_order(a.upper(), b.lower());
    range_after(a: spans, b: spans) => in_order(b.upper(), a.lower());
    range_overleft(a: spans, b: spans) => in_order(a.upper(), b.upper());
    range_overright(a: spans, b: spans) => in_order(b.lower(), a.lower());
    range_adjacent(a: spans, b: spans) => !a.list.is_empty() && (a.upper() == b.lower() || a.lower() == b.upper());
    range_union(a: spans, b: spans) => contiguous(a.shape, [a.list, b.list].concat(), "union");
    range_minus(a: spans, b: spans) => contiguous(a.shape, minus(&a, &b), "difference");
    range_intersect(a: spans, b: spans) => Spans::new(a.shape, intersection(&a, &b));
    range_merge(a: spans, b: spans) => hull(Spans::new(a.shape, [a.list, b.list].concat()));
    range_merge_from_range(a: spans) => hull(a);
    range_as_multirange(a: spans) => a.as_multirange();
}

macro_rules! constructors {
    ($($name:ident => $ty:ident;)*) => { $(
        pub(crate) fn $name(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
            make(Shape::built_in(Builtin::$ty)?, args)
        }
    )* };
}

constructors! {
    make_int4range => Int4Range;
    make_int8range => Int8Range;
    make_numrange => NumRange;
    make_daterange => DateRange;
    make_tsrange => TsRange;
    make_tstzrange => TstzRange;
    make_int4multirange => Int4Multirange;
    make_int8multirange => Int8Multirange;
    make_nummultirange => NumMultirange;
    make_datemultirange => DateMultirange;
    make_tsmultirange => TsMultirange;
    make_tstzmultirange => TstzMultirange;
}

/// `unnest`: the ranges of a multirange.
pub(crate) fn range_unnest(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let [value] = args else { return Err(arity("unnest")) };
    let Spans { shape, list } = spans(value)?;
    list.into_iter()
        .map(|span| Ok(vec![Spans { shape: shape.range(), list: vec![span] }.answer()?]))
        .collect()
}

/// `range_agg`: the union of ranges or multiranges, of which none is NULL.
pub(crate) fn union_of(values: &[Datum]) -> Result<Datum> {
    match values.first() {
        Some(first) => make(spans(first)?.shape.multirange(), values),
        None => Ok(Datum::Null),
    }
}

/// One step of `range_intersect_agg`.
pub(crate) fn intersection_of(a: &Datum, b: &Datum) -> Result<Datum> {
    let (a, b) = (spans(a)?, spans(b)?);
    Spans::new(a.shape, intersection(&a, &b)).answer()
}

/// The constructor of a type: from two bounds and perhaps flags, or from any number of ranges.
pub(super) fn make(shape: Shape, args: &[Datum]) -> Result<Datum> {
    if !shape.is_range() {
        let mut all = Vec::new();
        for range in args {
            if range.is_null() {
                let message = "multirange values cannot contain null members";
                return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
            }
            all.append(&mut spans(range)?.list);
        }
        return Spans::new(shape, all).answer();
    }
    let (lower, upper, flags) = match args {
        [lower, upper] => (lower, upper, "[)"),
        [_, _, Datum::Null] => {
            return Err(data_exception("range constructor flags argument must not be null"));
        }
        [lower, upper, flags] => (lower, upper, get::txt(flags)?),
        _ => return Err(arity("a range constructor")),
    };
    let [open @ (b'[' | b'('), close @ (b']' | b')')] = flags.as_bytes() else {
        return Err(Error::new(sqlstate::SYNTAX_ERROR, "invalid range bound flags")
            .hint("Valid values are \"[]\", \"[)\", \"(]\", and \"()\"."));
    };
    let span = Span::new(shape, (lower.clone(), *open == b'['), (upper.clone(), *close == b']'))?;
    Spans::new(shape, span.into_iter().collect()).answer()
}

fn has(a: &Spans, value: &Datum) -> Result<bool> {
    let before = Cut::At(a.shape.compared(value.clone())?, false);
    Ok(a.list.iter().any(|span| span.lower <= before && before < span.upper))
}

/// False if one of the values is empty.
fn in_order(first: Option<&Cut>, second: Option<&Cut>) -> bool {
    first.zip(second).is_some_and(|(first, second)| first <= second)
}

/// The smallest range that contains the value.
fn hull(a: Spans) -> Spans {
    let span = a.lower().zip(a.upper()).and_then(|(lower, upper)| Span::between(lower, upper));
    Spans { shape: a.shape.range(), list: span.into_iter().collect() }
}

/// A result of the type, which has no gaps if it is a range type.
fn contiguous(shape: Shape, list: Vec<Span>, operation: &str) -> Result<Spans> {
    let result = Spans::new(shape, list);
    if shape.is_range() && result.list.len() > 1 {
        return Err(data_exception(&format!("result of range {operation} would not be contiguous")));
    }
    Ok(result)
}

/// The spans of a value that overlap a span.
fn overlapping<'a>(all: &'a Spans, span: &'a Span) -> impl Iterator<Item = &'a Span> {
    let first = all.list.partition_point(|other| other.upper <= span.lower);
    all.list[first..].iter().take_while(|other| other.lower < span.upper)
}

fn intersection(a: &Spans, b: &Spans) -> Vec<Span> {
    let mut out = Vec::new();
    for x in &a.list {
        let common = |y: &Span| Span::between((&y.lower).max(&x.lower), (&x.upper).min(&y.upper));
        out.extend(overlapping(b, x).filter_map(common));
    }
    out
}

fn minus(a: &Spans, b: &Spans) -> Vec<Span> {
    let mut out = Vec::new();
    for span in &a.list {
        let mut from = &span.lower;
        for hole in overlapping(b, span) {
            out.extend(Span::between(from, &hole.lower));
            from = &hole.upper;
        }
        out.extend(Span::between(from, &span.upper));
    }
    out
}
