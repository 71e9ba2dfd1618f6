//! The snapshot of a transaction as SQL shows it: as a timestamp, or as the identifier of an exported snapshot.

use std::sync::atomic::Ordering;

use base::Timestamp;
use datum::datetime::Interval;
use datum::{Datum, Error, Result, Type};

use super::StatementSession;
use crate::basics::error::from_txn;
use crate::basics::time::{snapshot_identifier, to_numeric, to_postgres};
use crate::services::job_rows::int8;
use crate::session::SessionShared;
use crate::session::last_read::LastRead;
use crate::transaction::kv::SharedSnapshot;

impl StatementSession {
    /// pg_export_snapshot()
    pub(crate) fn export_snapshot(&self) -> Result<Datum> {
        let snapshot =
            self.snapshot.as_ref().ok_or_else(|| Error::unsupported("exporting a snapshot in this place"))?;
        snapshot.only_reads.store(self.only_reads, Ordering::Relaxed);
        snapshot.is_exported.store(true, Ordering::Relaxed);
        Ok(Datum::text(snapshot_identifier(show(snapshot))))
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
        Ok(to_numeric(at))
    }

    /// A timestamp in the recent past that most followers can already serve. It is never before `read_after` (G2).
    pub(crate) fn follower_read_timestamp(&self) -> Datum {
        let lag = i64::try_from(proto::FOLLOWER_READ_LAG.as_micros()).unwrap_or(i64::MAX);
        let usual = self.statement_ts.saturating_sub(lag);
        // The next microsecond, because a token is more exact than that.
        let after_token = self.shared.read_after().map(|token| to_postgres(token.wall) + 1);
        Datum::TimestampTz(after_token.map_or(usual, |after| after.max(usual)))
    }

    /// holdfast_last_read(). A replay gets the same rows, although it has read again.
    pub(crate) fn last_read(&self) -> Datum {
        self.recorded.last_read(|| self.shared.last_read.lock().rows())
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

impl LastRead {
    /// No row, or one.
    fn rows(&self) -> Datum {
        let (read_ts, replicas) = (self.sources.read_ts(), self.sources.replicas());
        if replicas.is_empty() {
            return Datum::array(Type::Record, Vec::new());
        }
        let micros = (self.ended.saturating_sub(read_ts.wall) / 1000).cast_signed();
        let fields = vec![
            to_numeric(read_ts),
            Datum::Interval(Interval { months: 0, days: 0, micros }),
            Datum::array(Type::Int8, replicas.iter().map(|(range, _)| int8(range.0)).collect()),
            Datum::array(Type::Int8, replicas.iter().map(|(_, node)| int8(node.0)).collect()),
        ];
        let ids = Type::Array(&Type::Int8);
        let row = Datum::record(fields, vec![Type::Numeric, Type::Interval, ids, ids]);
        Datum::array(Type::Record, vec![row])
    }
}
