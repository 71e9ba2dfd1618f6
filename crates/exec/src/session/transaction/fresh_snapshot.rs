//! While a transaction has read nothing, each of its statements takes a new snapshot.
//!
//! So a transaction that begins with SAVEPOINT, or with a wait of any kind, does not then read an old state.
//! A client that has asked for a level with one snapshot is spared such moves wherever it could notice them.

use datum::Result;
use txn::SnapshotRule;

use crate::session::Session;

impl Session {
    /// Before a statement of the client begins.
    pub(in crate::session) fn renew_snapshot(&mut self) -> Result<()> {
        let is_watched = self.is_snapshot_watched();
        self.tx.iter_mut().for_each(|tx| tx.reads.is_watched = is_watched);
        // READ COMMITTED takes a new one in any case.
        let Some(tx) =
            self.tx.as_ref().filter(|tx| tx.txn().read_set().is_empty() && tx.txn().rules().moves_snapshot())
        else {
            return Ok(());
        };
        let is_kept = match tx.statements {
            // The first statement has just taken it.
            0 => tx.savepoints.is_empty(),
            // Applications that ask for these levels fix their snapshot with any query, even SELECT 1.
            _ => self.asks_for_one_snapshot(),
        };
        // A cursor reads later, at the snapshot of its DECLARE.
        if is_kept || self.portals.values().any(|portal| portal.sees.is_some() || portal.has_begun()) {
            return Ok(());
        }
        self.tx.as_mut().map_or(Ok(()), |tx| tx.renew_if_unread())
    }

    /// Whether a snapshot that can move is that of an open cursor, or of pg_current_snapshot().
    fn is_snapshot_watched(&self) -> bool {
        self.tx.as_ref().is_some_and(|tx| {
            tx.statements > 0
                && tx.txn().rules().moves_snapshot()
                && (tx.has_shown_ids() || self.portals.values().any(|portal| portal.sees.is_some()))
                && self.asks_for_one_snapshot()
        })
    }

    fn asks_for_one_snapshot(&self) -> bool {
        self.asked_rules().is_some_and(|rules| rules.snapshot != SnapshotRule::PerStatement)
    }
}
