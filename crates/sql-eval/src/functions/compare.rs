//! Comparison operators. Most types compare as [`Datum::compare`] says; character(n) leaves out its padding, and
//! dates compare with timestamps (those with time zone by way of the session's zone).

use std::cmp::Ordering;

use datum::datetime;
use datum::error::Result;
use datum::value::Datum;

use crate::expr::EvalContext;
use crate::functions::scalars;

scalars! {
    eq(a: any, b: any) => a.compare(b).is_eq();
    ne(a: any, b: any) => a.compare(b).is_ne();
    lt(a: any, b: any) => a.compare(b).is_lt();
    le(a: any, b: any) => a.compare(b).is_le();
    gt(a: any, b: any) => a.compare(b).is_gt();
    ge(a: any, b: any) => a.compare(b).is_ge();
    padded_eq(a: bp, b: bp) => a == b;
    padded_ne(a: bp, b: bp) => a != b;
    padded_lt(a: bp, b: bp) => a < b;
    padded_le(a: bp, b: bp) => a <= b;
    padded_gt(a: bp, b: bp) => a > b;
    padded_ge(a: bp, b: bp) => a >= b;
    moment_eq[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_eq);
    moment_ne[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_ne);
    moment_lt[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_lt);
    moment_le[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_le);
    moment_gt[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_gt);
    moment_ge[ctx](a: any, b: any) => moments(a, b, ctx).map(Ordering::is_ge);
    text_pattern_lt(a: txt, b: txt) => a < b;
    text_pattern_le(a: txt, b: txt) => a <= b;
    text_pattern_gt(a: txt, b: txt) => a > b;
    text_pattern_ge(a: txt, b: txt) => a >= b;
}

/// Compares a date, timestamp or timestamptz with another one.
fn moments(a: &Datum, b: &Datum, ctx: &EvalContext<'_>) -> Result<Ordering> {
    let with_zone = matches!(a, Datum::TimestampTz(_)) || matches!(b, Datum::TimestampTz(_));
    let zone = with_zone.then(|| &ctx.settings().timezone);
    let of = |d: &Datum| {
        moment(d, zone).ok_or_else(|| datum::Error::internal(format!("not a date or timestamp: {d:?}")))
    };
    Ok(of(a)?.cmp(&of(b)?))
}

/// The microseconds by which a date, timestamp or timestamptz is compared; with a zone, in UTC. Beyond the range of
/// timestamps a value compares as the infinity on its side, just inside of the real one.
pub(crate) fn moment(value: &Datum, zone: Option<&datetime::TimeZone>) -> Option<i64> {
    let beyond = |is_early: bool| if is_early { i64::MIN + 1 } else { i64::MAX - 1 };
    Some(match (value, zone) {
        (Datum::Date(date), None) => datetime::date_to_timestamp(*date).unwrap_or(beyond(*date < 0)),
        (Datum::Date(date), Some(zone)) => {
            datetime::date_to_timestamptz(*date, zone).unwrap_or(beyond(*date < 0))
        }
        (Datum::Timestamp(t), Some(zone)) => zone.to_utc(*t).unwrap_or(beyond(*t < 0)),
        (Datum::Timestamp(t) | Datum::TimestampTz(t), _) => *t,
        _ => return None,
    })
}
