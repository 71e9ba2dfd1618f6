//! pg_locks: the locks on tables and rows, and the advisory locks, of all nodes.

use catalog::system_tables::pg_catalog::PG_LOCKS;
use datum::{Batch, Datum, Result};

use super::rows::{Rows, oid, text};
use super::{LockTarget, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_LOCKS, locks)];

fn locks(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_LOCKS);
    let absent = ["relation", "page", "tuple", "transactionid", "classid", "objid", "objsubid"];
    for lock in ctx.report.locks.iter() {
        // Virtual transactions have no number, so only the process id is shown.
        let transaction = text(format!("{}/0", lock.pid));
        let target = match lock.target {
            LockTarget::Transaction => [
                ("locktype", text("virtualxid")),
                ("virtualxid", transaction.clone()),
                ("database", Datum::Null),
                ("fastpath", Datum::Bool(true)),
            ],
            LockTarget::Advisory(class, object, sub) => [
                ("locktype", text("advisory")),
                ("classid", Datum::Oid(class)),
                ("objid", Datum::Oid(object)),
                ("objsubid", Datum::Int2(sub)),
            ],
            LockTarget::Relation(table) => [
                ("locktype", text("relation")),
                ("relation", oid(table)),
                ("page", Datum::Null),
                ("tuple", Datum::Null),
            ],
            // Queries find the holder of a waiter's lock by comparing all these columns.
            LockTarget::Row(table, number) => [
                ("locktype", text("tuple")),
                ("relation", oid(table)),
                ("page", Datum::Int4((number >> 15) as i32)),
                ("tuple", Datum::Int2((number & 0x7fff) as i16)),
            ],
        };
        let nulls = absent.into_iter().map(|name| (name, Datum::Null));
        rows.push(nulls.chain([("database", oid(lock.database))]).chain(target).chain([
            ("virtualtransaction", transaction),
            ("pid", Datum::Int4(lock.pid)),
            ("mode", text(lock.mode)),
            ("granted", Datum::Bool(lock.granted)),
            ("waitstart", lock.waits_since.map_or(Datum::Null, Datum::TimestampTz)),
        ]));
    }
    Ok(rows.done())
}
