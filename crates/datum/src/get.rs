//! Takes Rust values out of datums, for the arguments of functions and casts.
//!
//! A datum of another kind is a bug of the binder, and is reported as XX000.

use std::sync::Arc;

pub use crate::builtin::bit::bits;
pub use crate::builtin::geometry::shape;
pub use crate::builtin::inet::net;
pub use crate::builtin::lsn::lsn;
pub use crate::builtin::money::cents;
pub use crate::builtin::range::spans;
use crate::datetime::Interval;
use crate::error::{Error, Result};
use crate::json::Jsonb;
use crate::numeric::Numeric;
use crate::value::{Array, Datum};

#[cold]
fn wrong(wanted: &str, got: &Datum) -> Error {
    Error::internal(format!("an argument is not of type {wanted}: {got:?}"))
}

macro_rules! getters {
    ($($name:ident: $ty:ty = $($pattern:pat => $value:expr),+;)*) => { $(
        #[inline]
        pub fn $name(d: &Datum) -> Result<$ty> {
            match d {
                $($pattern => Ok($value),)+
                other => Err(wrong(stringify!($name), other)),
            }
        }
    )* };
}

getters! {
    boolean: bool = Datum::Bool(b) => *b;
    i2: i16 = Datum::Int2(i) => *i;
    i4: i32 = Datum::Int4(i) => *i;
    i8: i64 = Datum::Int8(i) => *i;
    int: i64 = Datum::Int2(i) => i64::from(*i), Datum::Int4(i) => i64::from(*i), Datum::Int8(i) => *i, Datum::Oid(i) => i64::from(*i);
    f4: f32 = Datum::Float4(f) => *f;
    f8: f64 = Datum::Float8(f) => *f, Datum::Float4(f) => f64::from(*f);
    oid: u32 = Datum::Oid(o) => *o;
    date: i32 = Datum::Date(x) => *x;
    time: i64 = Datum::Time(x) => *x;
    timetz: (i64, i32) = Datum::TimeTz(x, z) => (*x, *z);
    timestamp: i64 = Datum::Timestamp(x) => *x;
    timestamptz: i64 = Datum::TimestampTz(x) => *x;
    interval: Interval = Datum::Interval(x) => *x;
}

#[inline]
pub fn num(d: &Datum) -> Result<&Numeric> {
    d.as_numeric().ok_or_else(|| wrong("numeric", d))
}

#[inline]
pub fn txt(d: &Datum) -> Result<&str> {
    match d {
        Datum::Text(s) => Ok(s),
        other => Err(wrong("text", other)),
    }
}

/// character(n) without its padding.
#[inline]
pub fn bp(d: &Datum) -> Result<&str> {
    txt(d).map(|s| s.trim_end_matches(' '))
}

#[inline]
pub fn json(d: &Datum) -> Result<&str> {
    match d {
        Datum::Json(s) => Ok(s),
        other => Err(wrong("json", other)),
    }
}

#[inline]
pub fn jsonb(d: &Datum) -> Result<&Arc<Jsonb>> {
    match d {
        Datum::Jsonb(j) => Ok(j),
        other => Err(wrong("jsonb", other)),
    }
}

#[inline]
pub fn bin(d: &Datum) -> Result<&[u8]> {
    d.as_bytes().ok_or_else(|| wrong("bytea", d))
}

/// The bytes of a value of a type in [`crate::builtin`].
#[inline]
pub fn packed(d: &Datum) -> Result<&[u8]> {
    match d {
        Datum::Packed(_, bytes) => Ok(bytes.as_slice()),
        other => Err(wrong("packed", other)),
    }
}

#[inline]
pub fn arr(d: &Datum) -> Result<&Arc<Array>> {
    match d {
        Datum::Array(a) => Ok(a),
        other => Err(wrong("array", other)),
    }
}

#[inline]
pub fn any(d: &Datum) -> Result<&Datum> {
    Ok(d)
}
