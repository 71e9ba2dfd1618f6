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
//! After `#![stoppable]`, a cancel ends the functions at any [checkpoint](datum::interrupt::checkpoint).

pub(crate) mod arithmetic;
pub mod array;
pub mod assign;
pub(crate) mod bytes;
pub mod compare;
pub(crate) mod datetime;
pub(crate) mod declare;
pub mod encoding;
pub mod enums;
pub mod event_triggers;

pub(crate) mod internal;
pub(crate) mod introspection;
pub(crate) mod json;
pub(crate) mod json_build;
pub(crate) mod json_text;
pub(crate) mod large_objects;
mod locales;
pub(crate) mod math;
pub(crate) mod misc;
pub(crate) mod pattern;
pub mod populate;
pub mod postgres18;
pub mod record_image;
pub(crate) mod regexp;
pub mod registry;
pub mod series;
pub mod session;
pub(crate) mod sets;
pub mod text;
pub(crate) mod type_io;
pub mod zoned;

use datum::FormatSettings;
use datum::error::{Error, Result};
use datum::semantics::Semantics;
use datum::text::objects;
use datum::types::{ColumnType, Type};
use datum::value::Datum;
use datum::value_limit::{
    BuildMemory, check_bytes, check_quoting, collect_values, too_large, value_bytes_max,
};

use crate::expr::{EvalContext, Session};

/// Defines scalar functions, each with the code that unpacks its arguments and converts its result.
macro_rules! scalars {
    (#![stoppable] $($name:ident $([$ctx:ident])? ($($arg:ident : $get:ident),*) => $body:expr;)*) => {
        $crate::functions::scalars! { $(
            $name $([$ctx])? ($($arg: $get),*) => datum::interrupt::stoppable(|| datum::answer::Answer::answer($body));
        )* }
    };
    ($($name:ident $([$ctx:ident])? ($($arg:ident : $get:ident),*) => $body:expr;)*) => { $(
        #[allow(unused_variables, clippy::redundant_closure_call)]
        pub(crate) fn $name(
            args: &[datum::value::Datum],
            context: &$crate::expr::EvalContext<'_>,
        ) -> datum::error::Result<datum::value::Datum> {
            let [$($arg),*] = args else { return Err($crate::functions::arity(stringify!($name))) };
            $(let $arg = datum::get::$get($arg)?;)*
            $(let $ctx = context;)?
            datum::answer::Answer::answer($body)
        }
    )* };
}
pub(crate) use scalars;

#[cold]
pub(crate) fn arity(name: &str) -> Error {
    Error::internal(format!("wrong number of arguments for {name}"))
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

/// The input function of a type. The session finds the objects that `regclass` and its relatives name.
///
/// # Errors
/// If the text is invalid, or an object does not exist.
pub fn read_value(
    text: &str,
    ty: ColumnType,
    settings: &FormatSettings,
    session: &dyn Session,
) -> Result<Datum> {
    objects::from_text(text, ty, settings, &|name, ty| object_named(name, ty, session))
}

/// The value of `regclass` or one of its relatives for a name. What text search has built in needs no session.
///
/// # Errors
/// If the object does not exist.
pub fn object_named(name: &str, ty: Type, session: &dyn Session) -> Result<Datum> {
    let in_catalog = || session.call(object_in(ty), &[Datum::text(name)]);
    match datum::search::names::object_oid(ty, name) {
        Some(Ok(oid)) => Ok(Datum::Oid(oid)),
        Some(Err(missing)) => in_catalog().map_err(|error| match error.code() {
            datum::error::sqlstate::INSUFFICIENT_PRIVILEGE => error,
            _ => missing,
        }),
        None => in_catalog(),
    }
}

/// The text of a value as its type's output function gives it. Object names need the session.
pub(crate) fn to_text(value: &Datum, ty: Type, ctx: &EvalContext<'_>) -> Result<String> {
    match value {
        Datum::Text(s) => return Ok(s.to_string()),
        _ => check_quoting(value)?,
    }
    if objects::value_has_names(value, ty) {
        let name = |oid: u32, ty: Type| ctx.session.call(object_out(ty), &[Datum::Oid(oid)]);
        return Ok(datum::text::to_string(&objects::with_names(value, ty, &name)?, ty, ctx.settings()));
    }
    Ok(datum::text::to_string(value, type_of(value, ty), ctx.settings()))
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
        Datum::Apart(_) => Type::Unknown,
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
    if let (Datum::Array(array), Type::Array(source), Type::Array(target)) = (&value, from, to.ty)
        && (source.is_textual() && objects::reads_names(*target)
            || target.is_textual() && (objects::has_names(*source) || *source == Type::Record))
    {
        let element = ColumnType::with_typmod(*target, to.typmod);
        let items = array.items.iter().map(|item| cast_value(item.clone(), *source, element, explicit, ctx));
        return Datum::from(array.with_items(*target, collect_values(items)?)).bounded();
    }
    if from.is_textual()
        && matches!(to.ty, Type::RegConfig | Type::RegDictionary)
        && let Some(name) = value.as_str()
    {
        return object_named(name, to.ty, ctx.session);
    }
    if to.ty.is_object() && from.is_textual() {
        if let Datum::Text(s) = &value
            && let Ok(oid) = s.parse::<u32>()
        {
            return Ok(Datum::Oid(oid));
        }
        return ctx.session.call(object_in(to.ty), &[value]);
    }
    if from.is_textual()
        && objects::reads_names(to.ty)
        && let Some(text) = value.as_str()
    {
        return read_value(text, to, ctx.settings(), ctx.session);
    }
    if to.ty.is_textual() && objects::value_has_names(&value, from) {
        let value = Datum::text(to_text(&value, from, ctx)?);
        return datum::cast::cast(value, Type::Text, to, explicit, ctx.settings());
    }
    if from.innermost().is_textual() && ctx.session.semantics() == Semantics::Legacy {
        return Semantics::Legacy.scope(|| datum::cast::cast(value, from, to, explicit, ctx.settings()));
    }
    // These casts make a value that is larger than their operand.
    let adds_escapes = matches!(value, Datum::Record(_) | Datum::Array(_) | Datum::Bytea(_))
        && to.ty.innermost().is_textual();
    let parses_long_text = value.as_str().is_some_and(|text| text.len() > datum::json::LONG_TEXT_BYTES);
    if adds_escapes {
        check_quoting(&value)?;
    }
    let result = datum::cast::cast(value, from, to, explicit, ctx.settings())?;
    if adds_escapes {
        check_bytes(result.memory_size())?;
    }
    if parses_long_text { result.bounded() } else { Ok(result) }
}

#[cfg(test)]
mod tests {
    use datum::error::sqlstate;

    use super::*;

    #[test]
    fn items_beyond_the_limit_are_not_gathered() {
        assert_eq!(gather_up_to(3, 0..3), Ok(vec![0, 1, 2]));
        assert_eq!(gather_up_to(3, 0..).map_err(|e| e.code()), Err(sqlstate::PROGRAM_LIMIT_EXCEEDED));
    }
}
