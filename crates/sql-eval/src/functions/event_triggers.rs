//! The functions with which an event trigger learns what a statement has done. The session has the answers.

use datum::error::Result;
use datum::volatility::Volatility::Stable;
use datum::{Datum, Type};

use super::declare::*;
use crate::builtin::Part;
use crate::expr::EvalContext;
use crate::function::{ArgType, Function, ReturnType, SetFunction};

/// The commands of a statement.
pub const COMMANDS: &str = "pg_event_trigger_ddl_commands";
/// The objects that it has dropped.
pub const DROPPED: &str = "pg_event_trigger_dropped_objects";
/// The table that it is about to rewrite.
pub const REWRITE_OID: &str = "pg_event_trigger_table_rewrite_oid";
/// Why it does that.
pub const REWRITE_REASON: &str = "pg_event_trigger_table_rewrite_reason";

pub(super) const SESSION_NAMES: [&str; 4] = [COMMANDS, DROPPED, REWRITE_OID, REWRITE_REASON];

/// What this file adds to the registry.
pub(crate) static PART: Part = Part { functions: FUNCTIONS, operators: &[], sets: SETS, aggregates: &[] };

const OID: ArgType = ArgType::Exact(Type::Oid);

static FUNCTIONS: &[Function] = &[
    f(REWRITE_OID, 4566, &[], OID, Stable, |args, ctx| ctx.session.call(REWRITE_OID, args)),
    f(REWRITE_REASON, 4567, &[], INT, Stable, |args, ctx| ctx.session.call(REWRITE_REASON, args)),
];

static SETS: &[SetFunction] = &[
    set(COMMANDS, 4568, &[], COMMAND_COLUMNS, Stable, |args, ctx| rows(COMMANDS, args, ctx)),
    set(DROPPED, 3566, &[], DROPPED_COLUMNS, Stable, |args, ctx| rows(DROPPED, args, ctx)),
];

#[rustfmt::skip]
const COMMAND_COLUMNS: &[(&str, ReturnType)] = &[
    ("classid", returns(OID)), ("objid", returns(OID)), ("objsubid", returns(INT)), ("command_tag", returns(TEXT)),
    ("object_type", returns(TEXT)), ("schema_name", returns(TEXT)), ("object_identity", returns(TEXT)),
    ("in_extension", returns(BOOL)), ("command", returns(TEXT)),
];

#[rustfmt::skip]
const DROPPED_COLUMNS: &[(&str, ReturnType)] = &[
    ("classid", returns(OID)), ("objid", returns(OID)), ("objsubid", returns(INT)), ("original", returns(BOOL)),
    ("normal", returns(BOOL)), ("is_temporary", returns(BOOL)), ("object_type", returns(TEXT)),
    ("schema_name", returns(TEXT)), ("object_name", returns(TEXT)), ("object_identity", returns(TEXT)),
    ("address_names", returns(TEXTS)), ("address_args", returns(TEXTS)),
];

/// Rows as the session returns them: an array of records.
pub fn as_records(rows: Vec<Vec<Datum>>) -> Datum {
    let record = |fields: Vec<Datum>| {
        let types = fields.iter().map(super::natural_type).collect();
        Datum::record(fields, types)
    };
    Datum::array(Type::Record, rows.into_iter().map(record).collect())
}

pub(super) fn rows(name: &str, args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let records = ctx.session.call(name, args)?;
    let fields =
        |item: &Datum| if let Datum::Record(record) = item { Some(record.fields.clone()) } else { None };
    Ok(datum::get::arr(&records)?.items.iter().filter_map(fields).collect())
}
