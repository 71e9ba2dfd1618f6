//! pg_export_snapshot and SET TRANSACTION SNAPSHOT: several read-only transactions share one snapshot, as the workers
//! of `pg_dump --jobs` do.
//!
//! The identifier of a snapshot is its timestamp, so it is valid on every node and nothing is stored. The importing
//! transaction reads AS OF SYSTEM TIME there. The snapshot of the exporting transaction no longer moves.

use std::sync::atomic::Ordering;

use base::Timestamp;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};

use super::{Session, StatementSession};
use crate::error::from_txn;

impl StatementSession {
    /// pg_export_snapshot()
    pub(super) fn export_snapshot(&self) -> Result<Datum> {
        let Some(snapshot) = self.snapshot.as_ref().filter(|_| self.may_export) else {
            return Err(Error::unsupported("exporting the snapshot of a read-write transaction")
                .hint("Start the transaction with BEGIN READ ONLY."));
        };
        snapshot.is_exported.store(true, Ordering::Relaxed);
        Ok(Datum::text(identifier(*snapshot.read_ts.lock())))
    }
}

impl Session {
    /// SET TRANSACTION SNAPSHOT. The transaction becomes read-only.
    pub(super) fn import_snapshot(&mut self, name: &str) -> Result<()> {
        let invalid = || {
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("invalid snapshot identifier: \"{name}\""))
        };
        let at = timestamp(name).ok_or_else(invalid)?;
        if !self.has_passed(at).map_err(|error| from_txn(&error))? {
            return Err(invalid());
        }
        self.leave_present("SET TRANSACTION SNAPSHOT must be called before any query")?;
        (self.read_at, self.read_only) = (Some(at), true);
        Ok(())
    }
}

fn identifier(at: Timestamp) -> String {
    format!("{:016X}-{:08X}-1", at.wall, at.logical)
}

fn timestamp(name: &str) -> Option<Timestamp> {
    let (wall, logical) = name.strip_suffix("-1")?.split_once('-')?;
    let at = Timestamp::new(u64::from_str_radix(wall, 16).ok()?, u32::from_str_radix(logical, 16).ok()?);
    (identifier(at) == name).then_some(at)
}
