//! The functions of pg_snapshot, and of its older form txid_snapshot, whose ids are bigints. The values are defined in
//! [`datum::builtin::snapshot`].

use datum::builtin::snapshot::IdSnapshot;
use datum::builtin::{Builtin, xid8};
use datum::error::Result;
use datum::volatility::Volatility::{Immutable, Stable, Volatile};
use datum::{Datum, Type};

use super::Part;
use crate::EvalContext;
use crate::function::ArgType::{self, Exact};
use crate::functions::declare::{BOOL, TEXT, f, returns, set};
use crate::functions::{arity, session};

const SNAPSHOT: ArgType = Exact(Type::Builtin(Builtin::PgSnapshot));
const TXID_SNAPSHOT: ArgType = Exact(Type::Builtin(Builtin::TxidSnapshot));
const XID8: ArgType = Exact(xid8::TYPE);
const TXID: ArgType = Exact(Type::Int8);

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f("pg_current_snapshot", 5061, &[], SNAPSHOT, Stable, session::pg_current_snapshot),
        f("pg_snapshot_xmin", 5062, &[SNAPSHOT], XID8, Immutable, |args, _| Ok(xid8::value(only(args)?.xmin))),
        f("pg_snapshot_xmax", 5063, &[SNAPSHOT], XID8, Immutable, |args, _| Ok(xid8::value(only(args)?.xmax))),
        f("pg_visible_in_snapshot", 5065, &[XID8, SNAPSHOT], BOOL, Immutable, is_visible),
        f("pg_xact_status", 5066, &[XID8], TEXT, Volatile, session::txid_status),
        f("txid_current_snapshot", 2944, &[], TXID_SNAPSHOT, Stable, session::txid_current_snapshot),
        f("txid_snapshot_xmin", 2945, &[TXID_SNAPSHOT], TXID, Immutable, |args, _| Ok(txid(only(args)?.xmin))),
        f("txid_snapshot_xmax", 2946, &[TXID_SNAPSHOT], TXID, Immutable, |args, _| Ok(txid(only(args)?.xmax))),
        f("txid_visible_in_snapshot", 2948, &[TXID, TXID_SNAPSHOT], BOOL, Immutable, is_visible),
    ],
    operators: &[],
    sets: &[
        set("pg_snapshot_xip", 5064, &[SNAPSHOT], &[("pg_snapshot_xip", returns(XID8))], Immutable, |args, _| running(args, xid8::value)),
        set("txid_snapshot_xip", 2947, &[TXID_SNAPSHOT], &[("txid_snapshot_xip", returns(TXID))], Immutable, |args, _| running(args, txid)),
    ],
    aggregates: &[],
};

fn txid(id: u64) -> Datum {
    Datum::Int8(id.cast_signed())
}

fn only(args: &[Datum]) -> Result<IdSnapshot> {
    IdSnapshot::of(args.first().ok_or_else(|| arity("pg_snapshot"))?)
}

fn is_visible(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let [id, snapshot] = args else { return Err(arity("pg_visible_in_snapshot")) };
    Ok(Datum::Bool(IdSnapshot::of(snapshot)?.sees(xid8::id_of(id)?)))
}

fn running(args: &[Datum], value: fn(u64) -> Datum) -> Result<Vec<Vec<Datum>>> {
    Ok(only(args)?.running.into_iter().map(|id| vec![value(id)]).collect())
}
