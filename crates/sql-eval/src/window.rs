//! The window functions, the clauses of a frame, and the arithmetic of its offsets. The gateway and the leaseholders of
//! shards compute them with [`Values`], each over its own [`PartitionRows`].

mod call;
mod partition;
mod values;

use std::cmp::Ordering;

use datum::error::{Error, Result};
use datum::numeric::Numeric;
use datum::value::Datum;

pub use self::call::{WindowCall, WindowFunctionKind};
pub use self::partition::{Partition, PartitionRows, Pending};
pub use self::values::Values;
use crate::expr::EvalContext;
use crate::function::{ArgType, ReturnType};
pub use crate::functions::registry::WINDOW_FUNCTIONS;

/// One overload of a window function.
#[derive(Debug)]
pub struct WindowFunction {
    /// Name in lower case.
    pub name: &'static str,
    /// pg_proc OID.
    pub oid: u32,
    /// Parameters.
    pub args: &'static [ArgType],
    /// Result.
    pub ret: ReturnType,
    /// Which.
    pub kind: WindowKind,
}

/// The window functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum WindowKind {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
}

/// Unit of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    /// ROWS
    Rows,
    /// RANGE
    Range,
    /// GROUPS
    Groups,
}

impl FrameUnit {
    /// Its key word.
    pub fn name(self) -> &'static str {
        match self {
            FrameUnit::Rows => "ROWS",
            FrameUnit::Range => "RANGE",
            FrameUnit::Groups => "GROUPS",
        }
    }
}

/// One end of a frame. The offset is a value here, and an expression before it is evaluated.
#[derive(Clone, Debug)]
pub enum FrameBound<T = Datum> {
    /// UNBOUNDED PRECEDING
    UnboundedPreceding,
    /// n PRECEDING
    Preceding(T),
    /// CURRENT ROW
    CurrentRow,
    /// n FOLLOWING
    Following(T),
    /// UNBOUNDED FOLLOWING
    UnboundedFollowing,
}

impl<T> FrameBound<T> {
    /// Its offset, if it has one.
    pub fn offset(&self) -> Option<&T> {
        match self {
            FrameBound::Preceding(offset) | FrameBound::Following(offset) => Some(offset),
            _ => None,
        }
    }

    /// The same, mutable.
    pub fn offset_mut(&mut self) -> Option<&mut T> {
        match self {
            FrameBound::Preceding(offset) | FrameBound::Following(offset) => Some(offset),
            _ => None,
        }
    }

    /// The same bound with an offset made from the old one.
    ///
    /// # Errors
    /// Those of `f`.
    pub fn try_map<U>(&self, f: impl FnOnce(&T) -> Result<U>) -> Result<FrameBound<U>> {
        Ok(match self {
            FrameBound::UnboundedPreceding => FrameBound::UnboundedPreceding,
            FrameBound::Preceding(offset) => FrameBound::Preceding(f(offset)?),
            FrameBound::CurrentRow => FrameBound::CurrentRow,
            FrameBound::Following(offset) => FrameBound::Following(f(offset)?),
            FrameBound::UnboundedFollowing => FrameBound::UnboundedFollowing,
        })
    }
}

/// The rows that a frame excludes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameExclude {
    /// Nothing.
    NoOthers,
    /// CURRENT ROW
    CurrentRow,
    /// GROUP
    Group,
    /// TIES
    Ties,
}

/// A window frame.
#[derive(Clone, Debug)]
pub struct Frame<T = Datum> {
    /// Unit.
    pub unit: FrameUnit,
    /// Start.
    pub start: FrameBound<T>,
    /// End.
    pub end: FrameBound<T>,
    /// Exclusion.
    pub exclude: FrameExclude,
}

impl<T> Frame<T> {
    /// The same frame with offsets made from the old ones.
    ///
    /// # Errors
    /// Those of `f`.
    pub fn try_map<U>(&self, mut f: impl FnMut(&T) -> Result<U>) -> Result<Frame<U>> {
        let (start, end) = (self.start.try_map(&mut f)?, self.end.try_map(&mut f)?);
        Ok(Frame { unit: self.unit, start, end, exclude: self.exclude })
    }
}

impl<T> Default for Frame<T> {
    /// RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW
    fn default() -> Frame<T> {
        Frame {
            unit: FrameUnit::Range,
            start: FrameBound::UnboundedPreceding,
            end: FrameBound::CurrentRow,
            exclude: FrameExclude::NoOthers,
        }
    }
}

/// The row or group of peers at which a frame of ROWS or GROUPS starts, or ends (exclusive). It may lie outside of the
/// partition.
///
/// # Errors
/// 22013 for a negative offset.
fn row_offset(current: i64, offset: &Datum, forward: bool, is_start: bool) -> Result<i64> {
    let offset = offset.as_i64().ok_or_else(|| Error::internal("a frame offset is not an integer"))?;
    if offset < 0 {
        let end = if is_start { "starting" } else { "ending" };
        return Err(Error::new("22013", format!("frame {end} offset must not be negative")));
    }
    Ok(current.saturating_add(if forward { offset } else { -offset }).saturating_add(i64::from(!is_start)))
}

/// The bucket of a row, if a partition of `len` rows is divided into so many buckets.
///
/// # Errors
/// 22014 unless there is at least one bucket.
fn ntile(buckets: &Datum, row: usize, len: usize) -> Result<Datum> {
    let Some(buckets) = buckets.as_i64() else { return Ok(Datum::Null) };
    if buckets <= 0 {
        return Err(Error::new("22014", "argument of ntile must be greater than zero"));
    }
    let (small, larger) = (len / buckets as usize, len % buckets as usize);
    let bucket = match row.checked_sub(larger * (small + 1)) {
        None => row / (small + 1),
        Some(rest) => larger + rest / small.max(1),
    };
    Ok(Datum::Int4(bucket as i32 + 1))
}

/// One end of a frame of RANGE with an offset.
struct RangeLimit(Limit);

impl RangeLimit {
    /// The current row's key plus (`up`) or minus the offset.
    ///
    /// # Errors
    /// 22013 for a negative offset.
    fn new(key: &Datum, offset: &Datum, up: bool, ctx: &EvalContext<'_>) -> Result<RangeLimit> {
        Ok(RangeLimit(match shifted(key, offset, up, ctx)? {
            Limit::Value(limit) if is_nan(&limit) && !is_nan(key) => Limit::Anywhere,
            limit => limit,
        }))
    }

    /// Whether another row's key is below or above it.
    fn place_of(&self, key: &Datum) -> Ordering {
        against(key, &self.0)
    }
}

/// A key plus or minus an offset. If the result is out of range, it is below or above all values.
enum Limit {
    Value(Datum),
    Below,
    Above,
    /// Infinity minus infinity. As in PostgreSQL, it reaches all values except NaN.
    Anywhere,
}

fn is_nan(value: &Datum) -> bool {
    value.as_numeric().is_some_and(Numeric::is_nan) || value.as_f64().is_some_and(f64::is_nan)
}

fn against(value: &Datum, limit: &Limit) -> Ordering {
    match limit {
        Limit::Below => Ordering::Greater,
        Limit::Above => Ordering::Less,
        Limit::Anywhere if is_nan(value) => Ordering::Greater,
        Limit::Anywhere => Ordering::Equal,
        Limit::Value(Datum::Timestamp(t)) => match value {
            // Dates move by intervals, which makes timestamps of them.
            Datum::Date(d) => match datum::datetime::date_to_timestamp(*d) {
                Ok(at) => at.cmp(t),
                Err(_) => d.cmp(&0),
            },
            other => other.compare(&Datum::Timestamp(*t)),
        },
        Limit::Value(limit) => value.compare(limit),
    }
}

fn shifted(value: &Datum, offset: &Datum, up: bool, ctx: &EvalContext<'_>) -> Result<Limit> {
    let negative = || Error::new("22013", "invalid preceding or following size in window function");
    let edge = if up { Limit::Above } else { Limit::Below };
    Ok(match (value, offset) {
        (Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_), offset) => {
            let (Some(value), Some(offset)) = (value.as_i64(), offset.as_i64()) else {
                return Err(negative());
            };
            if offset < 0 {
                return Err(negative());
            }
            let moved = if up { value.checked_add(offset) } else { value.checked_sub(offset) };
            moved.map_or(edge, |v| Limit::Value(Datum::Int8(v)))
        }
        (Datum::Float4(_) | Datum::Float8(_), offset) => {
            let (Some(value), Some(offset)) = (value.as_f64(), offset.as_f64()) else {
                return Err(negative());
            };
            if offset < 0.0 || offset.is_nan() {
                return Err(negative());
            }
            Limit::Value(Datum::Float8(if value.is_nan() {
                value
            } else if up {
                value + offset
            } else {
                value - offset
            }))
        }
        (Datum::Numeric(value), Datum::Numeric(offset)) => {
            if offset.is_nan() || offset < &Numeric::ZERO {
                return Err(negative());
            }
            Limit::Value(Datum::Numeric(if up { value.add(offset)? } else { value.sub(offset)? }))
        }
        (value, Datum::Interval(offset)) => {
            if offset < &datum::datetime::Interval::default() {
                return Err(negative());
            }
            if offset.is_infinite() {
                return Ok(edge);
            }
            let step = if up { *offset } else { offset.neg()? };
            match value {
                Datum::Date(i32::MIN | i32::MAX) => {
                    Limit::Value(Datum::Timestamp(if matches!(value, Datum::Date(i32::MIN)) {
                        i64::MIN
                    } else {
                        i64::MAX
                    }))
                }
                Datum::Date(d) => datum::datetime::date_to_timestamp(*d)
                    .and_then(|t| datum::datetime::timestamp_plus_interval(t, step))
                    .map_or(edge, |t| Limit::Value(Datum::Timestamp(t))),
                Datum::Timestamp(t) => datum::datetime::timestamp_plus_interval(*t, step)
                    .map_or(edge, |t| Limit::Value(Datum::Timestamp(t))),
                Datum::TimestampTz(t) => {
                    datum::datetime::timestamptz_plus_interval(*t, step, &ctx.settings().timezone)
                        .map_or(edge, |t| Limit::Value(Datum::TimestampTz(t)))
                }
                Datum::Interval(i) => i.add(step).map_or(edge, |i| Limit::Value(Datum::Interval(i))),
                Datum::Time(t) => match t.checked_add(step.micros) {
                    Some(t) => Limit::Value(Datum::Time(t)),
                    None => edge,
                },
                Datum::TimeTz(t, zone) => match t.checked_add(step.micros) {
                    Some(t) => Limit::Value(Datum::TimeTz(t, *zone)),
                    None => edge,
                },
                _ => return Err(Error::internal("RANGE does not support this type")),
            }
        }
        _ => return Err(Error::internal("RANGE does not support this type")),
    })
}
