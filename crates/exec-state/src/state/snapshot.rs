//! The snapshot of a transaction as SQL shows it: as a timestamp, or as the identifier of an exported snapshot.

use std::sync::atomic::Ordering;

use base::Timestamp;
use datum::{Datum, Error, Result};

use super::{SessionShared, StatementSession};
use crate::error::from_txn;
use crate::kv::SharedSnapshot;

impl StatementSession {
    /// pg_export_snapshot()
    pub(crate) fn export_snapshot(&self) -> Result<Datum> {
        let snapshot =
            self.snapshot.as_ref().ok_or_else(|| Error::unsupported("exporting a snapshot in this place"))?;
        snapshot.only_reads.store(self.only_reads, Ordering::Relaxed);
        snapshot.is_exported.store(true, Ordering::Relaxed);
        Ok(Datum::text(identifier(show(snapshot))))
    }

    /// See [`txn::SharedView::note_present`].
    pub(crate) fn note_present(&self) {
        self.snapshot.iter().for_each(|snapshot| snapshot.note_present());
    }

    /// The read timestamp, in the format that AS OF SYSTEM TIME takes.
    pub(crate) fn logical_timestamp(&self) -> Result<Datum> {
        let at = match &self.snapshot {
            Some(snapshot) => show(snapshot),
            None => self.node.coordinator.clock().now().map_err(|error| from_txn(&error.into()))?,
        };
        // The client may begin a changefeed there, or restore to that time.
        self.node.coordinator.fence_local_commits(at);
        Ok(crate::time::to_numeric(at))
    }

    /// A timestamp in the recent past that most followers can already serve. It is never before `read_after` (G2).
    pub(crate) fn follower_read_timestamp(&self) -> Datum {
        let lag = i64::try_from(proto::FOLLOWER_READ_LAG.as_micros()).unwrap_or(i64::MAX);
        let usual = self.statement_ts.saturating_sub(lag);
        // The next microsecond, because a token is more exact than that.
        let after_token = self.shared.read_after().map(|token| crate::time::to_postgres(token.wall) + 1);
        Datum::TimestampTz(after_token.map_or(usual, |after| after.max(usual)))
    }
}

impl SessionShared {
    /// The timestamp that SET TRANSACTION SNAPSHOT has given to the open transaction.
    pub fn imported_snapshot(&self) -> Option<Timestamp> {
        let (read_ts, began) = (*self.imported.lock())?;
        (began == self.began() && self.busy_since().is_some()).then_some(read_ts)
    }
}

/// The read timestamp, for the result of the current statement.
fn show(snapshot: &SharedSnapshot) -> Timestamp {
    snapshot.is_shown.store(true, Ordering::Relaxed);
    snapshot.read_ts()
}

/// What SET TRANSACTION SNAPSHOT takes for a timestamp.
pub fn identifier(at: Timestamp) -> String {
    format!("{:016X}-{:08X}-1", at.wall, at.logical)
}

/// The timestamp of an exported snapshot, if this is the identifier of one.
pub fn parse_identifier(name: &str) -> Option<Timestamp> {
    let (wall, logical) = name.strip_suffix("-1")?.split_once('-')?;
    let at = Timestamp::new(u64::from_str_radix(wall, 16).ok()?, u32::from_str_radix(logical, 16).ok()?);
    (identifier(at) == name).then_some(at)
}
