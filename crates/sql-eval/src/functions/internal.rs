//! Functions that PostgreSQL has for its own use, and that applications also call: `hashtext` for the key of an
//! advisory lock, `uuid_send` and `int8send` to build a UUID. They return the same values as in PostgreSQL.

use datum::error::{Error, Result};
use datum::volatility::Volatility::Immutable;
use datum::{Datum, Type, binary, partition_hash};

use super::declare::{INT, f};
use super::{natural_type, scalars};
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};

const BIGINT: ArgType = Exact(Type::Int8);
const BYTEA: ArgType = Exact(Type::Bytea);

#[rustfmt::skip]
pub(crate) static PART: Part = Part {
    functions: &[
        f("hashfloat4", 451, &[Exact(Type::Float4)], INT, Immutable, hash),
        f("hashfloat8", 452, &[Exact(Type::Float8)], INT, Immutable, hash),
        f("hashint2", 449, &[Exact(Type::Int2)], INT, Immutable, hash),
        f("hashint4", 450, &[Exact(Type::Int4)], INT, Immutable, hash),
        f("hashint8", 949, &[Exact(Type::Int8)], INT, Immutable, hash),
        f("hashname", 455, &[Exact(Type::Name)], INT, Immutable, hash),
        f("hashoid", 453, &[Exact(Type::Oid)], INT, Immutable, hash),
        f("hashtext", 400, &[Exact(Type::Text)], INT, Immutable, hash),
        f("time_hash", 1688, &[Exact(Type::Time)], INT, Immutable, hash),
        f("timestamp_hash", 2039, &[Exact(Type::Timestamp)], INT, Immutable, hash),
        f("uuid_hash", 2963, &[Exact(Type::Uuid)], INT, Immutable, hash),
        f("hashfloat4extended", 443, &[Exact(Type::Float4), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashfloat8extended", 444, &[Exact(Type::Float8), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashint2extended", 441, &[Exact(Type::Int2), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashint4extended", 425, &[Exact(Type::Int4), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashint8extended", 442, &[Exact(Type::Int8), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashnameextended", 447, &[Exact(Type::Name), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashoidextended", 445, &[Exact(Type::Oid), BIGINT], BIGINT, Immutable, hash_extended),
        f("hashtextextended", 448, &[Exact(Type::Text), BIGINT], BIGINT, Immutable, hash_extended),
        f("time_hash_extended", 3409, &[Exact(Type::Time), BIGINT], BIGINT, Immutable, hash_extended),
        f("timestamp_hash_extended", 3411, &[Exact(Type::Timestamp), BIGINT], BIGINT, Immutable, hash_extended),
        f("uuid_hash_extended", 3412, &[Exact(Type::Uuid), BIGINT], BIGINT, Immutable, hash_extended),
        f("boolsend", 2437, &[Exact(Type::Bool)], BYTEA, Immutable, send),
        f("date_send", 2469, &[Exact(Type::Date)], BYTEA, Immutable, send),
        f("float4send", 2425, &[Exact(Type::Float4)], BYTEA, Immutable, send),
        f("float8send", 2427, &[Exact(Type::Float8)], BYTEA, Immutable, send),
        f("int2send", 2405, &[Exact(Type::Int2)], BYTEA, Immutable, send),
        f("int4send", 2407, &[Exact(Type::Int4)], BYTEA, Immutable, send),
        f("int8send", 2409, &[Exact(Type::Int8)], BYTEA, Immutable, send),
        f("interval_send", 2479, &[Exact(Type::Interval)], BYTEA, Immutable, send),
        f("numeric_send", 2461, &[Exact(Type::Numeric)], BYTEA, Immutable, send),
        f("oidsend", 2419, &[Exact(Type::Oid)], BYTEA, Immutable, send),
        f("time_send", 2471, &[Exact(Type::Time)], BYTEA, Immutable, send),
        f("timestamp_send", 2475, &[Exact(Type::Timestamp)], BYTEA, Immutable, send),
        f("timestamptz_send", 2477, &[Exact(Type::TimestampTz)], BYTEA, Immutable, send),
        f("uuid_send", 2962, &[Exact(Type::Uuid)], BYTEA, Immutable, send),
    ],
    operators: &[],
    sets: &[],
    aggregates: &[],
};

scalars! {
    hash(value: any) => hashed(value, 0).map(|hash| hash as i32);
    hash_extended(value: any, seed: i8) => hashed(value, seed);
    send(value: any) => binary_format(value);
}

fn hashed(value: &Datum, seed: i64) -> Result<i64> {
    let hash = partition_hash::of_value(value, seed as u64);
    hash.map(|hash| hash as i64).ok_or_else(|| Error::internal("an argument has no hash function"))
}

fn binary_format(value: &Datum) -> Result<Datum> {
    let mut bytes = Vec::new();
    binary::to_binary(value, natural_type(value), &mut bytes)?;
    Ok(Datum::bytea(bytes))
}
