//! Functions on replication slots and on positions in change streams. The session passes most of them to the publisher.

use catalog::streams::Lsn;
use datum::volatility::Volatility;
use datum::{Datum, Result, Type};
use sql_eval::EvalContext;
use sql_eval::function::{ArgType, Function, ReturnType, ScalarFn, SetFunction};

/// The name under which the session gets these calls. The first argument is the name of the function. The result of a
/// set-returning one is an array of rows.
pub const PUBLISHER_CALL: &str = "call of the publisher";
/// The function that stands for all that give the present position.
pub const CURRENT_LSN: &str = "pg_current_wal_lsn";

const BOOL: ArgType = ArgType::Exact(Type::Bool);
const INT: ArgType = ArgType::Exact(Type::Int4);
const LSN: ArgType = ArgType::Exact(Lsn::TYPE);
const NAME: ArgType = ArgType::Exact(Type::Name);
const TEXT: ArgType = ArgType::Exact(Type::Text);
const TEXTS: ArgType = ArgType::Exact(Type::Array(&Type::Text));

type Columns = &'static [(&'static str, ReturnType)];

const SLOT_NAME: (&str, ReturnType) = ("slot_name", ReturnType::Exact(Type::Name));
const POSITION: (&str, ReturnType) = ("lsn", ReturnType::Exact(Lsn::TYPE));
const XID: (&str, ReturnType) = ("xid", ReturnType::Exact(Type::Xid));
const SLOT: Columns = &[SLOT_NAME, POSITION];
const ADVANCED: Columns = &[SLOT_NAME, ("end_lsn", ReturnType::Exact(Lsn::TYPE))];
const CHANGES: Columns = &[POSITION, XID, ("data", ReturnType::Exact(Type::Text))];
const BINARY_CHANGES: Columns = &[POSITION, XID, ("data", ReturnType::Exact(Type::Bytea))];

const fn scalar(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    ret: Type,
    eval: ScalarFn,
) -> Function {
    Function {
        name,
        oid,
        args,
        variadic: false,
        ret: ReturnType::Exact(ret),
        strict: true,
        volatility: Volatility::Volatile,
        eval,
        typed: None,
        comparison: None,
        operator: None,
    }
}

/// The scalar functions, with PostgreSQL's OIDs.
pub static REPLICATION_FUNCTIONS: &[Function] = &[
    scalar("pg_current_wal_flush_lsn", 3330, &[], Lsn::TYPE, current_lsn),
    scalar("pg_current_wal_insert_lsn", 2852, &[], Lsn::TYPE, current_lsn),
    scalar(CURRENT_LSN, 2849, &[], Lsn::TYPE, current_lsn),
    scalar("pg_drop_replication_slot", 3780, &[NAME], Type::Void, |args, context| {
        call("pg_drop_replication_slot", args, context)
    }),
    scalar("pg_last_wal_receive_lsn", 3820, &[], Lsn::TYPE, no_standby),
    scalar("pg_last_wal_replay_lsn", 3821, &[], Lsn::TYPE, no_standby),
    scalar("pg_last_xact_replay_timestamp", 3830, &[], Type::TimestampTz, no_standby),
    Function {
        strict: false,
        ..scalar("pg_stat_reset_replication_slot", 6170, &[TEXT], Type::Void, |args, context| {
            call("pg_stat_reset_replication_slot", args, context)
        })
    },
    scalar("pg_switch_wal", 2848, &[], Lsn::TYPE, |args, context| call("pg_switch_wal", args, context)),
    scalar("pg_walfile_name", 2851, &[LSN], Type::Text, pg_walfile_name),
];

macro_rules! sets {
    ($($name:ident($($arg:ident),*) -> $columns:ident = $oid:literal, $variadic:literal, $strict:literal;)*) => {
        &[$(SetFunction {
            name: stringify!($name),
            oid: $oid,
            args: &[$($arg),*],
            variadic: $variadic,
            columns: $columns,
            strict: $strict,
            volatility: Volatility::Volatile,
            eval: |args, context| rows(stringify!($name), args, context),
        }),*]
    };
}

/// The functions that return rows: OID, whether it is variadic, whether it is strict. Overloads are neighbours. Those
/// with one OID stand for defaults, and for VARIADIC with an array; pg_proc shows the first.
pub static REPLICATION_SET_FUNCTIONS: &[SetFunction] = sets! {
    pg_copy_logical_replication_slot(NAME, NAME, BOOL, NAME) -> SLOT = 4222, false, true;
    pg_copy_logical_replication_slot(NAME, NAME, BOOL) -> SLOT = 4223, false, true;
    pg_copy_logical_replication_slot(NAME, NAME) -> SLOT = 4224, false, true;
    pg_create_logical_replication_slot(NAME, NAME, BOOL, BOOL) -> SLOT = 3786, false, true;
    pg_create_logical_replication_slot(NAME, NAME, BOOL, BOOL, BOOL) -> SLOT = 3786, false, true;
    pg_create_logical_replication_slot(NAME, NAME, BOOL) -> SLOT = 3786, false, true;
    pg_create_logical_replication_slot(NAME, NAME) -> SLOT = 3786, false, true;
    pg_create_physical_replication_slot(NAME, BOOL, BOOL) -> SLOT = 3779, false, true;
    pg_create_physical_replication_slot(NAME, BOOL) -> SLOT = 3779, false, true;
    pg_create_physical_replication_slot(NAME) -> SLOT = 3779, false, true;
    pg_logical_slot_get_binary_changes(NAME, LSN, INT, TEXT) -> BINARY_CHANGES = 3783, true, false;
    pg_logical_slot_get_binary_changes(NAME, LSN, INT, TEXTS) -> BINARY_CHANGES = 3783, false, false;
    pg_logical_slot_get_changes(NAME, LSN, INT, TEXT) -> CHANGES = 3782, true, false;
    pg_logical_slot_get_changes(NAME, LSN, INT, TEXTS) -> CHANGES = 3782, false, false;
    pg_logical_slot_peek_binary_changes(NAME, LSN, INT, TEXT) -> BINARY_CHANGES = 3785, true, false;
    pg_logical_slot_peek_binary_changes(NAME, LSN, INT, TEXTS) -> BINARY_CHANGES = 3785, false, false;
    pg_logical_slot_peek_changes(NAME, LSN, INT, TEXT) -> CHANGES = 3784, true, false;
    pg_logical_slot_peek_changes(NAME, LSN, INT, TEXTS) -> CHANGES = 3784, false, false;
    pg_replication_slot_advance(NAME, LSN) -> ADVANCED = 3878, false, true;
};

/// The scalar functions of this name.
pub(super) fn functions(name: &str) -> &'static [Function] {
    REPLICATION_FUNCTIONS.iter().find(|function| function.name == name).map_or(&[], std::slice::from_ref)
}

fn call(name: &str, args: &[Datum], context: &EvalContext<'_>) -> Result<Datum> {
    let call: Vec<Datum> = [Datum::text(name)].into_iter().chain(args.iter().cloned()).collect();
    context.session.call(PUBLISHER_CALL, &call)
}

fn rows(name: &str, args: &[Datum], context: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let fields = |row: &Datum| match row {
        Datum::Record(record) => record.fields.clone(),
        other => vec![other.clone()],
    };
    let result = call(name, args, context)?;
    Ok(result.as_array().map(|rows| rows.items.iter().map(fields).collect()).unwrap_or_default())
}

fn current_lsn(args: &[Datum], context: &EvalContext<'_>) -> Result<Datum> {
    call(CURRENT_LSN, args, context)
}

/// As in PostgreSQL, unless it is a standby.
fn no_standby(_: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    Ok(Datum::Null)
}

/// The file of 16 MiB in which PostgreSQL has the byte before a position.
fn pg_walfile_name(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let byte = args.first().and_then(Lsn::from_datum).unwrap_or_default().0.wrapping_sub(1);
    Ok(Datum::text(format!("00000001{:08X}{:08X}", byte >> 32, (byte >> 24) & 0xff)))
}
