//! The table of the functions and aggregates that PostgreSQL 16 to 18 have added.

mod arrays;
pub(crate) mod numbers;
mod strings;
mod uuids;

use datum::builtin::Builtin;
use datum::value_limit::collect_rows;
use datum::volatility::Volatility::{Immutable, Stable, Volatile};
use datum::{Datum, Result, Type};

use super::declare::{BOOL, INT, JSON, JSONB, TEXT, f, lax, returns, set};
use super::series::Series;
use super::{arity, datetime, json, populate, session, text};
use crate::EvalContext;
use crate::aggregate::{AggregateFunction, AggregateKind, JsonOptions};
use crate::builtin::{Part, xml};
use crate::function::ArgType::{self, Any, AnyArray, AnyElement, Exact};
use crate::function::{Function, ReturnType};

const BIGINT: ArgType = Exact(Type::Int8);
const BYTEA: ArgType = Exact(Type::Bytea);
const DOUBLE: ArgType = Exact(Type::Float8);
const INTERVAL: ArgType = Exact(Type::Interval);
const NUMERIC: ArgType = Exact(Type::Numeric);
const RECORD: ArgType = Exact(Type::Record);
const REGTYPE: ArgType = Exact(Type::RegType);
const TIMESTAMP: ArgType = Exact(Type::Timestamp);
const TIMESTAMPTZ: ArgType = Exact(Type::TimestampTz);
const TIMETZ: ArgType = Exact(Type::TimeTz);
const UUID: ArgType = Exact(Type::Uuid);

const ERROR_COLUMNS: &[(&str, ReturnType)] = &[
    ("message", returns(TEXT)),
    ("detail", returns(TEXT)),
    ("hint", returns(TEXT)),
    ("sql_error_code", returns(TEXT)),
];

const ARRAY: JsonOptions =
    JsonOptions { is_jsonb: false, is_object: false, is_strict: true, is_unique: false };
const STRICT: JsonOptions = JsonOptions { is_object: true, ..ARRAY };
const UNIQUE_STRICT: JsonOptions = JsonOptions { is_unique: true, ..STRICT };
const UNIQUE: JsonOptions = JsonOptions { is_strict: false, ..UNIQUE_STRICT };

/// Whether PostgreSQL 15 lacks this function, so that its catalog must not show it.
pub fn contains(oid: u32) -> bool {
    PART.functions.iter().any(|f| f.oid == oid)
        || PART.sets.iter().any(|f| f.oid == oid)
        || PART.aggregates.iter().any(|f| f.oid == oid)
}

#[rustfmt::skip]
pub(crate) static PART: Part = Part {
    functions: &[
        f("array_reverse", 6381, &[AnyArray], AnyArray, Immutable, arrays::reverse),
        f("array_sample", 6216, &[AnyArray, INT], AnyArray, Volatile, arrays::sample),
        f("array_shuffle", 6215, &[AnyArray], AnyArray, Volatile, arrays::shuffle),
        f("array_sort", 6388, &[AnyArray], AnyArray, Immutable, arrays::sort),
        f("array_sort", 6389, &[AnyArray, BOOL], AnyArray, Immutable, arrays::sort_in_order),
        f("array_sort", 6390, &[AnyArray, BOOL, BOOL], AnyArray, Immutable, arrays::sort_with_nulls),
        // As in PostgreSQL, only a collation of ICU has a folding that differs from the lower case.
        f("casefold", 6412, &[TEXT], TEXT, Immutable, text::lower),
        f("crc32", 6364, &[BYTEA], BIGINT, Immutable, strings::crc32),
        f("crc32c", 6365, &[BYTEA], BIGINT, Immutable, strings::crc32_castagnoli),
        f("date_add", 6221, &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, Stable, datetime::timestamptz_pl_interval),
        f("date_add", 6222, &[TIMESTAMPTZ, INTERVAL, TEXT], TIMESTAMPTZ, Immutable, datetime::timestamptz_pl_interval_at_zone),
        f("date_subtract", 6223, &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, Stable, datetime::timestamptz_mi_interval),
        f("date_subtract", 6273, &[TIMESTAMPTZ, INTERVAL, TEXT], TIMESTAMPTZ, Immutable, datetime::timestamptz_mi_interval_at_zone),
        f("erf", 6219, &[DOUBLE], DOUBLE, Immutable, numbers::derf),
        f("erfc", 6220, &[DOUBLE], DOUBLE, Immutable, numbers::derfc),
        f("gamma", 6383, &[DOUBLE], DOUBLE, Immutable, numbers::dgamma),
        // PostgreSQL has added a parameter with a default. Own OIDs tell these two from those of version 0.3.0.
        f("json_strip_nulls", 9970, &[JSON, BOOL], JSON, Immutable, json::json_strip_nulls_in),
        f("jsonb_strip_nulls", 9971, &[JSONB, BOOL], JSONB, Immutable, json::jsonb_strip_nulls_in),
        Function {
            typed: Some(populate::jsonb_populate_record_valid),
            ..lax(f("jsonb_populate_record_valid", 6338, &[AnyElement, JSONB], BOOL, Stable, without_types))
        },
        f("lgamma", 6384, &[DOUBLE], DOUBLE, Immutable, numbers::dlgamma),
        f("pg_basetype", 6315, &[REGTYPE], REGTYPE, Stable, session::pg_basetype),
        f("pg_input_is_valid", 6210, &[TEXT, TEXT], BOOL, Stable, input_is_valid),
        f("random", 6339, &[INT, INT], INT, Volatile, numbers::int4random),
        f("random", 6340, &[BIGINT, BIGINT], BIGINT, Volatile, numbers::int8random),
        f("random", 6341, &[NUMERIC, NUMERIC], NUMERIC, Volatile, numbers::numeric_random),
        f("random_normal", 6212, &[DOUBLE, DOUBLE], DOUBLE, Volatile, numbers::random_normal),
        f("random_normal", 6212, &[DOUBLE], DOUBLE, Volatile, numbers::random_normal),
        f("random_normal", 6212, &[], DOUBLE, Volatile, numbers::random_normal),
        f("reverse", 6382, &[BYTEA], BYTEA, Immutable, strings::bytea_reverse),
        f("system_user", 6311, &[], TEXT, Stable, session::system_user),
        f("timezone", 6334, &[TIMESTAMPTZ], TIMESTAMP, Stable, datetime::timestamptz_at_local),
        f("timezone", 6335, &[TIMESTAMP], TIMESTAMPTZ, Stable, datetime::timestamp_at_local),
        f("timezone", 6336, &[TIMETZ], TIMETZ, Stable, datetime::timetz_at_local),
        f("to_bin", 6330, &[INT], TEXT, Immutable, strings::to_bin32),
        f("to_bin", 6331, &[BIGINT], TEXT, Immutable, strings::to_bin64),
        f("to_oct", 6332, &[INT], TEXT, Immutable, strings::to_oct32),
        f("to_oct", 6333, &[BIGINT], TEXT, Immutable, strings::to_oct64),
        f("to_regtypemod", 6317, &[TEXT], INT, Stable, session::to_regtypemod),
        f("unicode_assigned", 6105, &[TEXT], BOOL, Immutable, strings::unicode_assigned),
        f("unicode_version", 4549, &[], TEXT, Immutable, strings::unicode_version),
        f("uuid_extract_timestamp", 6342, &[UUID], TIMESTAMPTZ, Immutable, uuids::extract_timestamp),
        f("uuid_extract_version", 6343, &[UUID], Exact(Type::Int2), Immutable, uuids::extract_version),
        f("uuidv4", 6428, &[], UUID, Volatile, uuids::uuidv4),
        f("uuidv7", 6429, &[], UUID, Volatile, uuids::uuidv7),
        f("uuidv7", 6430, &[INTERVAL], UUID, Volatile, uuids::uuidv7_shifted),
        f("xmltext", 3813, &[TEXT], Exact(Type::Builtin(Builtin::Xml)), Immutable, xml::xmltext),
    ],
    operators: &[],
    sets: &[
        set(
            "generate_series", 6274, &[TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL, TEXT],
            &[("generate_series", ReturnType::Exact(Type::TimestampTz))], Immutable, series_in_zone,
        ),
        set("pg_input_error_info", 6211, &[TEXT, TEXT], ERROR_COLUMNS, Stable, input_error_info),
    ],
    aggregates: &[
        picking("any_value", 6291, &[AnyElement], AggregateKind::AnyValue),
        picking("max", 6373, &[RECORD], AggregateKind::Max),
        picking("max", 6395, &[BYTEA], AggregateKind::Max),
        picking("min", 6374, &[RECORD], AggregateKind::Min),
        picking("min", 6396, &[BYTEA], AggregateKind::Min),
        json_aggregate("json_agg_strict", 6276, Type::Json, ARRAY),
        json_aggregate("json_object_agg_strict", 6280, Type::Json, STRICT),
        json_aggregate("json_object_agg_unique", 6281, Type::Json, UNIQUE),
        json_aggregate("json_object_agg_unique_strict", 6282, Type::Json, UNIQUE_STRICT),
        json_aggregate("jsonb_agg_strict", 6284, Type::Jsonb, ARRAY),
        json_aggregate("jsonb_object_agg_strict", 6288, Type::Jsonb, STRICT),
        json_aggregate("jsonb_object_agg_unique", 6289, Type::Jsonb, UNIQUE),
        json_aggregate("jsonb_object_agg_unique_strict", 6290, Type::Jsonb, UNIQUE_STRICT),
    ],
};

/// An aggregate that returns one of its inputs.
const fn picking(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    kind: AggregateKind,
) -> AggregateFunction {
    AggregateFunction { name, oid, args, ret: returns(args[0]), partial: true, kind }
}

const fn json_aggregate(name: &'static str, oid: u32, ty: Type, options: JsonOptions) -> AggregateFunction {
    let args: &[ArgType] = if options.is_object { &[Any, Any] } else { &[AnyElement] };
    let kind = AggregateKind::JsonWith(JsonOptions { is_jsonb: matches!(ty, Type::Jsonb), ..options });
    AggregateFunction { name, oid, args, ret: ReturnType::Exact(ty), partial: false, kind }
}

fn without_types(_: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    Err(arity("a function that needs the types of its arguments"))
}

fn series_in_zone(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let mut series = Series::new(args, ctx)?;
    collect_rows(std::iter::from_fn(|| series.next().transpose()).map(|value| value.map(|value| vec![value])))
}

/// The session returns the fields of the error as an array, or NULL for a valid input.
fn input_error_info(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let error = session::pg_input_error_info(args, ctx)?;
    Ok(vec![
        error
            .as_array()
            .map_or_else(|| vec![Datum::Null; ERROR_COLUMNS.len()], |fields| fields.items.clone()),
    ])
}

fn input_is_valid(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    Ok(Datum::Bool(session::pg_input_error_info(args, ctx)?.is_null()))
}
