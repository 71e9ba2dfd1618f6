//! pg_export_snapshot and SET TRANSACTION SNAPSHOT: several transactions share one snapshot, as the workers
//! of `pg_dump --jobs` do.
//!
//! The identifier of a snapshot is its timestamp, so it is valid on every node and nothing is stored. The importing
//! transaction reads AS OF SYSTEM TIME there. The snapshot of the exporting transaction no longer moves.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::state::snapshot::parse_identifier;
use exec_state::state::tokens::is_in_future;

use super::Session;

impl Session {
    /// SET TRANSACTION SNAPSHOT. The transaction becomes read-only.
    pub(super) fn import_snapshot(&mut self, name: &str) -> Result<()> {
        let invalid = || {
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("invalid snapshot identifier: \"{name}\""))
        };
        let at = parse_identifier(name).filter(|at| !is_in_future(&self.node, *at)).ok_or_else(invalid)?;
        self.leave_present("SET TRANSACTION SNAPSHOT must be called before any query")?;
        self.read_at = Some(at);
        *self.shared.imported.lock() = Some((at, self.shared.began()));
        self.shared.set_read_only(true);
        Ok(())
    }
}
