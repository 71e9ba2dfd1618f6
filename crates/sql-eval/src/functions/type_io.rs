//! The input, output and send functions of types, such as `uuid_in` and `int4out`, with PostgreSQL's OIDs.

use datum::binary::{check_text, to_binary};
use datum::builtin::{Builtin, cstring};
use datum::error::{Result, invalid};
use datum::volatility::Volatility::{self, Immutable, Stable};
use datum::{ColumnType, Datum, Type, get};

use super::declare::{INT, f};
use super::{arity, read_value, to_text, type_of};
use crate::builtin::Part;
use crate::expr::EvalContext;
use crate::function::ArgType::{self, Exact};
use crate::function::Function;

/// What this file adds to the registry.
pub(crate) static PART: Part = Part { functions: FUNCTIONS, operators: &[], sets: &[], aggregates: &[] };

pub(crate) const PLAIN: &[ArgType] = &[Exact(cstring::TYPE)];
/// The text, an OID that has no effect, and the modifier.
const MODIFIED: &[ArgType] = &[Exact(cstring::TYPE), Exact(Type::Oid), INT];

/// The code of a function cannot capture its result type, so each input function gets code of its own.
macro_rules! input {
    ($name:literal, $oid:literal, $args:expr, $ty:expr, $volatility:expr) => {
        f($name, $oid, $args, Exact($ty), $volatility, |args, ctx| read(args, $ty, ctx))
    };
}

pub(crate) const fn output(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    volatility: Volatility,
) -> Function {
    let plain = f(name, oid, args, Exact(cstring::TYPE), volatility, |args, ctx| {
        write_text(args, &[Type::Unknown], ctx)
    });
    Function { typed: Some(write_text), ..plain }
}

pub(crate) const fn send(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    volatility: Volatility,
) -> Function {
    let plain = f(name, oid, args, Exact(Type::Bytea), volatility, |args, ctx| {
        write_binary(args, &[Type::Unknown], ctx)
    });
    Function { typed: Some(write_binary), ..plain }
}

pub(crate) fn read(args: &[Datum], ty: Type, ctx: &EvalContext<'_>) -> Result<Datum> {
    let [text, ..] = args else { return Err(arity("an input function")) };
    let typmod = args.get(2).map_or(Ok(-1), get::i4)?;
    let value = read_value(check_text(get::packed(text)?)?, ty.into(), ctx.settings(), ctx.session)?;
    if typmod < 0 {
        return Ok(value);
    }
    if !is_modifier(ty, typmod) {
        return Err(invalid(format!("invalid modifier {typmod} for type {ty}")));
    }
    datum::cast::apply_typmod(value, ColumnType::with_typmod(ty, typmod), false)
}

/// Whether the name of a type could have given this modifier. The code that applies one trusts it.
fn is_modifier(ty: Type, typmod: i32) -> bool {
    const LENGTH_MAX: i32 = 10 << 20;
    match ty {
        Type::Bpchar | Type::Varchar => (1..=LENGTH_MAX).contains(&(typmod - 4)),
        Type::Numeric => (1..=1000).contains(&((typmod - 4) >> 16)) && (typmod - 4) & 0xffff <= 1000,
        Type::Interval => typmod >> 16 == 0x7fff && typmod & 0xffff <= 6,
        Type::Builtin(_) => (1..=LENGTH_MAX).contains(&typmod),
        _ => typmod <= 6,
    }
}

fn write_text(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([value], [ty]) = (args, types) else { return Err(arity("an output function")) };
    Builtin::CString.value(to_text(value, *ty, ctx)?).bounded()
}

fn write_binary(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let ([value], [ty]) = (args, types) else { return Err(arity("a send function")) };
    let mut bytes = Vec::new();
    to_binary(value, type_of(value, *ty), &mut bytes)?;
    datum::answer::Answer::answer(bytes)
}

/// Output that follows `bytea_output` or `extra_float_digits` is stable here, so that no index depends on a session.
#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    input!("bit_in", 1564, MODIFIED, Type::Builtin(Builtin::Bit), Immutable),
    output("bit_out", 1565, &[Exact(Type::Builtin(Builtin::Bit))], Immutable),
    send("bit_send", 2457, &[Exact(Type::Builtin(Builtin::Bit))], Immutable),
    input!("boolin", 1242, PLAIN, Type::Bool, Immutable),
    output("boolout", 1243, &[Exact(Type::Bool)], Immutable),
    input!("box_in", 123, PLAIN, Type::Builtin(Builtin::Box), Immutable),
    output("box_out", 124, &[Exact(Type::Builtin(Builtin::Box))], Stable),
    send("box_send", 2485, &[Exact(Type::Builtin(Builtin::Box))], Immutable),
    input!("bpcharin", 1044, MODIFIED, Type::Bpchar, Immutable),
    output("bpcharout", 1045, &[Exact(Type::Bpchar)], Immutable),
    send("bpcharsend", 2431, &[Exact(Type::Bpchar)], Stable),
    input!("byteain", 1244, PLAIN, Type::Bytea, Immutable),
    output("byteaout", 31, &[Exact(Type::Bytea)], Stable),
    send("byteasend", 2413, &[Exact(Type::Bytea)], Immutable),
    input!("charin", 1245, PLAIN, Type::Char, Immutable),
    output("charout", 33, &[Exact(Type::Char)], Immutable),
    send("charsend", 2435, &[Exact(Type::Char)], Immutable),
    input!("cidr_in", 1267, PLAIN, Type::Builtin(Builtin::Cidr), Immutable),
    output("cidr_out", 1427, &[Exact(Type::Builtin(Builtin::Cidr))], Immutable),
    send("cidr_send", 2499, &[Exact(Type::Builtin(Builtin::Cidr))], Immutable),
    input!("circle_in", 1450, PLAIN, Type::Builtin(Builtin::Circle), Immutable),
    output("circle_out", 1451, &[Exact(Type::Builtin(Builtin::Circle))], Stable),
    send("circle_send", 2491, &[Exact(Type::Builtin(Builtin::Circle))], Immutable),
    input!("cstring_in", 2292, PLAIN, Type::Builtin(Builtin::CString), Immutable),
    output("cstring_out", 2293, &[Exact(Type::Builtin(Builtin::CString))], Immutable),
    send("cstring_send", 2501, &[Exact(Type::Builtin(Builtin::CString))], Stable),
    input!("date_in", 1084, PLAIN, Type::Date, Stable),
    output("date_out", 1085, &[Exact(Type::Date)], Stable),
    input!("float4in", 200, PLAIN, Type::Float4, Immutable),
    output("float4out", 201, &[Exact(Type::Float4)], Stable),
    input!("float8in", 214, PLAIN, Type::Float8, Immutable),
    output("float8out", 215, &[Exact(Type::Float8)], Stable),
    input!("inet_in", 910, PLAIN, Type::Builtin(Builtin::Inet), Immutable),
    output("inet_out", 911, &[Exact(Type::Builtin(Builtin::Inet))], Immutable),
    send("inet_send", 2497, &[Exact(Type::Builtin(Builtin::Inet))], Immutable),
    input!("int2in", 38, PLAIN, Type::Int2, Immutable),
    output("int2out", 39, &[Exact(Type::Int2)], Immutable),
    input!("int2vectorin", 40, PLAIN, Type::Int2Vector, Immutable),
    output("int2vectorout", 41, &[Exact(Type::Int2Vector)], Immutable),
    send("int2vectorsend", 2411, &[Exact(Type::Int2Vector)], Immutable),
    input!("int4in", 42, PLAIN, Type::Int4, Immutable),
    output("int4out", 43, &[Exact(Type::Int4)], Immutable),
    input!("int8in", 460, PLAIN, Type::Int8, Immutable),
    output("int8out", 461, &[Exact(Type::Int8)], Immutable),
    input!("interval_in", 1160, MODIFIED, Type::Interval, Stable),
    output("interval_out", 1161, &[Exact(Type::Interval)], Stable),
    input!("json_in", 321, PLAIN, Type::Json, Immutable),
    output("json_out", 322, &[Exact(Type::Json)], Immutable),
    send("json_send", 324, &[Exact(Type::Json)], Immutable),
    input!("jsonb_in", 3806, PLAIN, Type::Jsonb, Immutable),
    output("jsonb_out", 3804, &[Exact(Type::Jsonb)], Immutable),
    send("jsonb_send", 3803, &[Exact(Type::Jsonb)], Immutable),
    input!("jsonpath_in", 4001, PLAIN, Type::Builtin(Builtin::JsonPath), Immutable),
    output("jsonpath_out", 4003, &[Exact(Type::Builtin(Builtin::JsonPath))], Immutable),
    send("jsonpath_send", 4004, &[Exact(Type::Builtin(Builtin::JsonPath))], Immutable),
    input!("line_in", 1490, PLAIN, Type::Builtin(Builtin::Line), Immutable),
    output("line_out", 1491, &[Exact(Type::Builtin(Builtin::Line))], Stable),
    send("line_send", 2489, &[Exact(Type::Builtin(Builtin::Line))], Immutable),
    input!("lseg_in", 119, PLAIN, Type::Builtin(Builtin::Lseg), Immutable),
    output("lseg_out", 120, &[Exact(Type::Builtin(Builtin::Lseg))], Stable),
    send("lseg_send", 2481, &[Exact(Type::Builtin(Builtin::Lseg))], Immutable),
    input!("macaddr_in", 436, PLAIN, Type::Builtin(Builtin::Macaddr), Immutable),
    output("macaddr_out", 437, &[Exact(Type::Builtin(Builtin::Macaddr))], Immutable),
    send("macaddr_send", 2495, &[Exact(Type::Builtin(Builtin::Macaddr))], Immutable),
    input!("macaddr8_in", 4110, PLAIN, Type::Builtin(Builtin::Macaddr8), Immutable),
    output("macaddr8_out", 4111, &[Exact(Type::Builtin(Builtin::Macaddr8))], Immutable),
    send("macaddr8_send", 3447, &[Exact(Type::Builtin(Builtin::Macaddr8))], Immutable),
    input!("cash_in", 886, PLAIN, Type::Builtin(Builtin::Money), Stable),
    output("cash_out", 887, &[Exact(Type::Builtin(Builtin::Money))], Stable),
    send("cash_send", 2493, &[Exact(Type::Builtin(Builtin::Money))], Immutable),
    input!("namein", 34, PLAIN, Type::Name, Immutable),
    output("nameout", 35, &[Exact(Type::Name)], Immutable),
    send("namesend", 2423, &[Exact(Type::Name)], Stable),
    input!("numeric_in", 1701, MODIFIED, Type::Numeric, Immutable),
    output("numeric_out", 1702, &[Exact(Type::Numeric)], Immutable),
    input!("oidin", 1798, PLAIN, Type::Oid, Immutable),
    output("oidout", 1799, &[Exact(Type::Oid)], Immutable),
    input!("oidvectorin", 54, PLAIN, Type::OidVector, Immutable),
    output("oidvectorout", 55, &[Exact(Type::OidVector)], Immutable),
    send("oidvectorsend", 2421, &[Exact(Type::OidVector)], Immutable),
    input!("path_in", 121, PLAIN, Type::Builtin(Builtin::Path), Immutable),
    output("path_out", 122, &[Exact(Type::Builtin(Builtin::Path))], Stable),
    send("path_send", 2483, &[Exact(Type::Builtin(Builtin::Path))], Immutable),
    input!("pg_lsn_in", 3229, PLAIN, Type::Builtin(Builtin::Lsn), Immutable),
    output("pg_lsn_out", 3230, &[Exact(Type::Builtin(Builtin::Lsn))], Immutable),
    send("pg_lsn_send", 3239, &[Exact(Type::Builtin(Builtin::Lsn))], Immutable),
    input!("point_in", 117, PLAIN, Type::Builtin(Builtin::Point), Immutable),
    output("point_out", 118, &[Exact(Type::Builtin(Builtin::Point))], Stable),
    send("point_send", 2429, &[Exact(Type::Builtin(Builtin::Point))], Immutable),
    input!("poly_in", 347, PLAIN, Type::Builtin(Builtin::Polygon), Immutable),
    output("poly_out", 348, &[Exact(Type::Builtin(Builtin::Polygon))], Stable),
    send("poly_send", 2487, &[Exact(Type::Builtin(Builtin::Polygon))], Immutable),
    input!("regclassin", 2218, PLAIN, Type::RegClass, Stable),
    output("regclassout", 2219, &[Exact(Type::RegClass)], Stable),
    send("regclasssend", 2453, &[Exact(Type::RegClass)], Immutable),
    input!("regconfigin", 3736, PLAIN, Type::RegConfig, Stable),
    output("regconfigout", 3737, &[Exact(Type::RegConfig)], Stable),
    send("regconfigsend", 3739, &[Exact(Type::RegConfig)], Immutable),
    input!("regnamespacein", 4084, PLAIN, Type::RegNamespace, Stable),
    output("regnamespaceout", 4085, &[Exact(Type::RegNamespace)], Stable),
    send("regnamespacesend", 4088, &[Exact(Type::RegNamespace)], Immutable),
    input!("regprocin", 44, PLAIN, Type::RegProc, Stable),
    output("regprocout", 45, &[Exact(Type::RegProc)], Stable),
    send("regprocsend", 2445, &[Exact(Type::RegProc)], Immutable),
    input!("regprocedurein", 2212, PLAIN, Type::RegProcedure, Stable),
    output("regprocedureout", 2213, &[Exact(Type::RegProcedure)], Stable),
    send("regproceduresend", 2447, &[Exact(Type::RegProcedure)], Immutable),
    input!("regrolein", 4098, PLAIN, Type::RegRole, Stable),
    output("regroleout", 4092, &[Exact(Type::RegRole)], Stable),
    send("regrolesend", 4095, &[Exact(Type::RegRole)], Immutable),
    input!("regtypein", 2220, PLAIN, Type::RegType, Stable),
    output("regtypeout", 2221, &[Exact(Type::RegType)], Stable),
    send("regtypesend", 2455, &[Exact(Type::RegType)], Immutable),
    input!("textin", 46, PLAIN, Type::Text, Immutable),
    output("textout", 47, &[Exact(Type::Text)], Immutable),
    send("textsend", 2415, &[Exact(Type::Text)], Stable),
    input!("time_in", 1143, MODIFIED, Type::Time, Stable),
    output("time_out", 1144, &[Exact(Type::Time)], Immutable),
    input!("timestamp_in", 1312, MODIFIED, Type::Timestamp, Stable),
    output("timestamp_out", 1313, &[Exact(Type::Timestamp)], Stable),
    input!("timestamptz_in", 1150, MODIFIED, Type::TimestampTz, Stable),
    output("timestamptz_out", 1151, &[Exact(Type::TimestampTz)], Stable),
    input!("timetz_in", 1350, MODIFIED, Type::TimeTz, Stable),
    output("timetz_out", 1351, &[Exact(Type::TimeTz)], Immutable),
    send("timetz_send", 2473, &[Exact(Type::TimeTz)], Immutable),
    input!("tsqueryin", 3612, PLAIN, Type::Builtin(Builtin::TsQuery), Immutable),
    output("tsqueryout", 3613, &[Exact(Type::Builtin(Builtin::TsQuery))], Immutable),
    send("tsquerysend", 3640, &[Exact(Type::Builtin(Builtin::TsQuery))], Immutable),
    input!("tsvectorin", 3610, PLAIN, Type::Builtin(Builtin::TsVector), Immutable),
    output("tsvectorout", 3611, &[Exact(Type::Builtin(Builtin::TsVector))], Immutable),
    send("tsvectorsend", 3638, &[Exact(Type::Builtin(Builtin::TsVector))], Immutable),
    input!("uuid_in", 2952, PLAIN, Type::Uuid, Immutable),
    output("uuid_out", 2953, &[Exact(Type::Uuid)], Immutable),
    input!("varbit_in", 1579, MODIFIED, Type::Builtin(Builtin::Varbit), Immutable),
    output("varbit_out", 1580, &[Exact(Type::Builtin(Builtin::Varbit))], Immutable),
    send("varbit_send", 2459, &[Exact(Type::Builtin(Builtin::Varbit))], Immutable),
    input!("varcharin", 1046, MODIFIED, Type::Varchar, Immutable),
    output("varcharout", 1047, &[Exact(Type::Varchar)], Immutable),
    send("varcharsend", 2433, &[Exact(Type::Varchar)], Stable),
    input!("xidin", 50, PLAIN, Type::Xid, Immutable),
    output("xidout", 51, &[Exact(Type::Xid)], Immutable),
    send("xidsend", 2441, &[Exact(Type::Xid)], Immutable),
    input!("xid8in", 5070, PLAIN, Type::Builtin(Builtin::Xid8), Immutable),
    output("xid8out", 5081, &[Exact(Type::Builtin(Builtin::Xid8))], Immutable),
    send("xid8send", 5083, &[Exact(Type::Builtin(Builtin::Xid8))], Immutable),
    input!("xml_in", 2893, PLAIN, Type::Builtin(Builtin::Xml), Stable),
    output("xml_out", 2894, &[Exact(Type::Builtin(Builtin::Xml))], Immutable),
    send("xml_send", 2899, &[Exact(Type::Builtin(Builtin::Xml))], Stable),
    output("array_out", 751, &[ArgType::AnyArray], Stable),
    send("array_send", 2401, &[ArgType::AnyArray], Stable),
    output("enum_out", 3507, &[ArgType::AnyEnum], Stable),
    send("enum_send", 3533, &[ArgType::AnyEnum], Stable),
    output("multirange_out", 4232, &[ArgType::AnyMultirange], Stable),
    send("multirange_send", 4234, &[ArgType::AnyMultirange], Stable),
    output("range_out", 3835, &[ArgType::AnyRange], Stable),
    send("range_send", 3837, &[ArgType::AnyRange], Stable),
    output("record_out", 2291, &[Exact(Type::Record)], Stable),
    send("record_send", 2403, &[Exact(Type::Record)], Stable),
];
