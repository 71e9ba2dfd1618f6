//! pg_locks: the advisory locks of this node's sessions. Row locks are not listed, because the leaseholders keep them.
//! Tables are not locked by the statements that use them.

use catalog::system_tables::pg_catalog::PG_LOCKS;
use datum::{Batch, Datum, Result};

use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_LOCKS, locks)];

fn locks(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_LOCKS);
    for lock in ctx.session.advisory_locks() {
        let (class, object, sub) = lock.key;
        rows.push([
            ("locktype", text("advisory")),
            ("database", oid(lock.database)),
            ("relation", Datum::Null),
            ("page", Datum::Null),
            ("tuple", Datum::Null),
            ("transactionid", Datum::Null),
            ("classid", Datum::Oid(class)),
            ("objid", Datum::Oid(object)),
            ("objsubid", Datum::Int2(sub)),
            // Virtual transactions have no number, so only the process id is shown.
            ("virtualtransaction", text(format!("{}/0", lock.pid))),
            ("pid", Datum::Int4(lock.pid)),
            ("mode", text(lock.mode)),
            ("granted", Datum::Bool(lock.waits_since.is_none())),
            ("fastpath", Datum::Bool(false)),
            ("waitstart", lock.waits_since.map_or(Datum::Null, Datum::TimestampTz)),
        ]);
    }
    Ok(rows.done())
}
