//! The code of scalar and set-returning functions, one file per family, and the table of them in [`registry`].
//!
//! Functions carry the names of PostgreSQL's C functions (`pg_proc.prosrc`): `int4pl`, `text_substr`. The table is
//! made by `testdata/catalog.py` from a PostgreSQL's catalog: an overload is there if a function of that name is.
//!
//! [`scalars!`] spares each function the unpacking of its arguments:
//!
//! ```text
//!     int4pl(a: i4, b: i4) => a.checked_add(b).ok_or_else(int4_range);
//!     ^name  ^argument and how to get it      ^anything that implements `Answer`
//!     now[ctx]() => …                         with the context by this name
//! ```

pub mod arithmetic;
pub mod array;
pub mod assign;
pub mod bytes;
pub mod compare;
pub mod datetime;
pub(crate) mod declare;
pub mod encoding;
pub mod enums;
pub(crate) mod get;
pub(crate) mod internal;
pub mod json;
pub mod json_build;
pub mod json_text;
pub(crate) mod large_objects;
pub mod math;
pub mod misc;
pub mod pattern;
pub mod populate;
pub(crate) mod record_image;
pub mod regexp;
pub(crate) mod regexp_engine;
mod regexp_legacy;
pub mod registry;
pub mod series;
pub mod session;
pub mod sets;
pub mod text;

use smol_str::SmolStr;

use crate::datetime::Interval;
use crate::error::{Error, Result, sqlstate};
use crate::expr::EvalContext;
use crate::numeric::Numeric;
use crate::semantics::Semantics;
use crate::types::{ColumnType, Type};
use crate::value::Datum;
use crate::value_limit::{BuildMemory, check_bytes, check_quoting};
pub(crate) use crate::value_limit::{too_large, value_bytes_max};

/// Defines scalar functions, each with the code that unpacks its arguments and converts its result.
macro_rules! scalars {
    ($($name:ident $([$ctx:ident])? ($($arg:ident : $get:ident),*) => $body:expr;)*) => { $(
        #[allow(unused_variables, clippy::redundant_closure_call)]
        pub(crate) fn $name(
            args: &[$crate::value::Datum],
            context: &$crate::expr::EvalContext<'_>,
        ) -> $crate::error::Result<$crate::value::Datum> {
            let [$($arg),*] = args else { return Err($crate::functions::arity(stringify!($name))) };
            $(let $arg = $crate::functions::get::$get($arg)?;)*
            $(let $ctx = context;)?
            $crate::functions::Answer::answer($body)
        }
    )* };
}
pub(crate) use scalars;

#[cold]
pub(crate) fn arity(name: &str) -> Error {
    Error::internal(format!("wrong number of arguments for {name}"))
}

/// The results that a function's body may have: a value, an `Option` of it (`None` is NULL), or a `Result` of these.
pub(crate) trait Answer {
    fn answer(self) -> Result<Datum>;
}

macro_rules! answers {
    ($($ty:ty: $value:ident => $datum:expr;)*) => { $(
        impl Answer for $ty {
            #[inline]
            fn answer(self) -> Result<Datum> {
                let $value = self;
                Ok($datum)
            }
        }
    )* };
}

answers! {
    bool: x => Datum::Bool(x);
    i16: x => Datum::Int2(x);
    i32: x => Datum::Int4(x);
    i64: x => Datum::Int8(x);
    f32: x => Datum::Float4(x);
    f64: x => Datum::Float8(x);
    Numeric: x => Datum::Numeric(x);
    Interval: x => Datum::Interval(x);
    String: x => { check_bytes(x.len())?; Datum::Text(SmolStr::from(x)) };
    SmolStr: x => Datum::Text(x);
    &str: x => Datum::Text(SmolStr::new(x));
    Vec<u8>: x => { check_bytes(x.len())?; Datum::Bytea(x.into()) };
    Datum: x => x;
}

impl<T: Answer> Answer for Option<T> {
    #[inline]
    fn answer(self) -> Result<Datum> {
        match self {
            Some(x) => x.answer(),
            None => Ok(Datum::Null),
        }
    }
}

impl<T: Answer> Answer for Result<T> {
    #[inline]
    fn answer(self) -> Result<Datum> {
        self?.answer()
    }
}

/// 22003 for a type, with PostgreSQL's message: `integer out of range`.
#[cold]
pub(crate) fn out_of_range(ty: &str) -> Error {
    Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, format!("{ty} out of range"))
}

/// 22012
#[cold]
pub(crate) fn division_by_zero() -> Error {
    Error::new(sqlstate::DIVISION_BY_ZERO, "division by zero")
}

/// 22023
#[cold]
pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

/// The parts that a text is split into. Each needs more memory than its text. Together they may use as much as one
/// value.
pub(crate) fn gather<T>(items: impl Iterator<Item = T>) -> Result<Vec<T>> {
    gather_up_to(value_bytes_max() / size_of::<T>(), items)
}

fn gather_up_to<T>(max: usize, items: impl Iterator<Item = T>) -> Result<Vec<T>> {
    let mut out = Vec::new();
    let mut memory = BuildMemory::default();
    for item in items {
        if out.len() >= max {
            return Err(too_large());
        }
        memory.grow(size_of::<T>())?;
        out.push(item);
    }
    Ok(out)
}

/// The text of a value as its type's output function gives it. Object names need the session.
pub(crate) fn to_text(value: &Datum, ty: Type, ctx: &EvalContext<'_>) -> Result<String> {
    match value {
        Datum::Text(s) => return Ok(s.to_string()),
        Datum::Oid(_) if ty.is_object() => {
            if let Datum::Text(s) = ctx.session.call(object_out(ty), std::slice::from_ref(value))? {
                return Ok(s.to_string());
            }
        }
        _ => check_quoting(value)?,
    }
    Ok(crate::text::to_string(value, type_of(value, ty), ctx.settings()))
}

/// The type of a value: the declared one, unless it is unknown.
pub(crate) fn type_of(value: &Datum, declared: Type) -> Type {
    match (value, declared) {
        (Datum::Array(a), Type::Array(_)) => a.element.array_of().unwrap_or(declared),
        (_, Type::Unknown) => natural_type(value),
        _ => declared,
    }
}

/// The type that a value has by itself.
pub(crate) fn natural_type(value: &Datum) -> Type {
    match value {
        Datum::Null | Datum::Text(_) => Type::Text,
        Datum::Bool(_) => Type::Bool,
        Datum::Int2(_) => Type::Int2,
        Datum::Int4(_) => Type::Int4,
        Datum::Int8(_) => Type::Int8,
        Datum::Float4(_) => Type::Float4,
        Datum::Float8(_) => Type::Float8,
        Datum::Numeric(_) => Type::Numeric,
        Datum::Bytea(_) => Type::Bytea,
        Datum::Packed(ty, _) => Type::Builtin(*ty),
        Datum::Date(_) => Type::Date,
        Datum::Time(_) => Type::Time,
        Datum::TimeTz(..) => Type::TimeTz,
        Datum::Timestamp(_) => Type::Timestamp,
        Datum::TimestampTz(_) => Type::TimestampTz,
        Datum::Interval(_) => Type::Interval,
        Datum::Uuid(_) => Type::Uuid,
        Datum::Json(_) => Type::Json,
        Datum::Jsonb(_) => Type::Jsonb,
        Datum::Oid(_) => Type::Oid,
        Datum::Array(a) => a.element.array_of().unwrap_or(Type::Text),
        Datum::Record(record) => record.composite.map_or(Type::Record, Type::Composite),
    }
}

/// The function that gives a name for an OID: `regclassout`.
fn object_out(ty: Type) -> &'static str {
    ty.facts().functions[1]
}

/// The function that gives the OID for a name: `regclassin`.
fn object_in(ty: Type) -> &'static str {
    ty.facts().functions[0]
}

/// A cast. Casts between text and names of objects call the session (`regclassin(text)`, `regclassout(oid)` and their
/// like).
pub(crate) fn cast_value(
    value: Datum,
    from: Type,
    to: ColumnType,
    explicit: bool,
    ctx: &EvalContext<'_>,
) -> Result<Datum> {
    if matches!(value, Datum::Null) {
        return Ok(Datum::Null);
    }
    if from == to.ty && to.typmod < 0 {
        return Ok(value);
    }
    if from.is_textual()
        && let Some(oid) = value.as_str().and_then(|name| crate::search::config::object_oid(to.ty, name))
    {
        return oid.map(Datum::Oid);
    }
    if to.ty.is_object() && from.is_textual() {
        if let Datum::Text(s) = &value
            && let Ok(oid) = s.parse::<u32>()
        {
            return Ok(Datum::Oid(oid));
        }
        return ctx.session.call(object_in(to.ty), &[value]);
    }
    if from.is_object() && to.ty.is_textual() {
        let value = ctx.session.call(object_out(from), &[value])?;
        return crate::cast::cast(value, Type::Text, to, explicit, ctx.settings());
    }
    if from.innermost().is_textual() && ctx.session.semantics() == Semantics::Legacy {
        return Semantics::Legacy.scope(|| crate::cast::cast(value, from, to, explicit, ctx.settings()));
    }
    // These casts make a value that is larger than their operand.
    let adds_escapes = matches!(value, Datum::Record(_) | Datum::Array(_) | Datum::Bytea(_))
        && to.ty.innermost().is_textual();
    let parses_long_text = value.as_str().is_some_and(|text| text.len() > crate::json::LONG_TEXT_BYTES);
    if adds_escapes {
        check_quoting(&value)?;
    }
    let result = crate::cast::cast(value, from, to, explicit, ctx.settings())?;
    if adds_escapes {
        check_bytes(result.memory_size())?;
    }
    if parses_long_text { result.bounded() } else { Ok(result) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_beyond_the_limit_are_not_gathered() {
        assert_eq!(gather_up_to(3, 0..3), Ok(vec![0, 1, 2]));
        assert_eq!(gather_up_to(3, 0..).map_err(|e| e.code()), Err(sqlstate::PROGRAM_LIMIT_EXCEEDED));
    }
}
