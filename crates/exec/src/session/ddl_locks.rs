//! Takes the table locks of a DDL statement between its binding and its run.

use datum::Result;
use sql::Statement;

use super::Session;
use super::portal::Bound;
use crate::table_locks::{Fence, Wait};

impl Session {
    /// Locks what a statement names, if it is DDL. Returns whether the catalog has changed meanwhile: then the caller
    /// binds the statement again, and calls this again.
    pub(super) async fn lock_for(&mut self, bound: &Bound) -> Result<bool> {
        // A statement that is going to be refused must not wait first.
        let Some(statement) = bound.statement.as_ref().filter(|_| bound.denied.is_none()) else {
            return Ok(false);
        };
        if self.tx.is_none() || self.shared.is_read_only() || self.check_outside_block(statement).is_err() {
            return Ok(false);
        }
        let mut locks = crate::ddl::named_locks(statement, &self.statement_session());
        if !locks.is_empty() || matches!(statement, Statement::Reindex(_)) || self.has_online_changes() {
            self.choose_way(statement, &mut locks).await?;
        }
        if locks.is_empty() {
            return Ok(false);
        }
        self.locker()?.lock(&locks, Wait::Block, Fence::Never).await?;
        Ok(self.versions().version != bound.versions.version)
    }
}
