//! pg_export_snapshot and SET TRANSACTION SNAPSHOT: several transactions share one snapshot, as the workers
//! of `pg_dump --jobs` do.
//!
//! The identifier of a snapshot is its timestamp, so it is valid on every node and nothing is stored. The importing
//! transaction begins AS OF SYSTEM TIME there. Under snapshot isolation it can then become one that writes.
//! The snapshot of the exporting transaction no longer moves.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::time::parse_snapshot_identifier;
use exec_state::node::tokens::is_in_future;
use exec_state::transaction::Tx;

use crate::session::Session;

impl Session {
    /// SET TRANSACTION SNAPSHOT. Except under snapshot isolation, the transaction becomes read-only.
    pub(in crate::session) fn import_snapshot(&mut self, name: &str) -> Result<()> {
        let invalid = || {
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("invalid snapshot identifier: \"{name}\""))
        };
        let at = parse_snapshot_identifier(name)
            .filter(|at| !is_in_future(&self.node, *at))
            .ok_or_else(invalid)?;
        self.leave_present("SET TRANSACTION SNAPSHOT must be called before any query")?;
        self.read_at = Some(at);
        *self.shared.imported.lock() = Some((at, self.shared.began()));
        if !self.shared.rules().keeps_snapshot() {
            self.shared.set_read_only(true);
        }
        Ok(())
    }

    /// Lets a new transaction that has imported its snapshot write, or else makes it read-only.
    ///
    /// A writer has the privileges of its catalog, and a client can name any timestamp. So that catalog must still be
    /// the present one.
    pub(in crate::session) async fn adopt_imported_snapshot(&mut self, tx: &mut Tx) -> Result<()> {
        let may_write = self.shared.rules().keeps_snapshot()
            && self.shared.imported_snapshot() == self.read_at
            && self.shared.temporary_commits.are_in(&tx.catalog);
        if may_write && tx.has_present_catalog().await? {
            tx.keep_fixed_snapshot();
            self.read_at = None;
            // A replay would meet the same conflict at the same snapshot.
            self.log.bar("an imported snapshot");
        } else {
            self.shared.set_read_only(true);
        }
        Ok(())
    }
}
