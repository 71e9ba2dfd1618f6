//! COMMIT tells a client that has only locked rows whether its locks have held (K3a).

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::conflict::RETRY_HINT;
use exec_state::basics::error::from_txn;

use crate::session::run::cancellable;
use crate::session::{Block, Session};

impl Session {
    /// Whether the client has had row locks between its statements, and no write will validate anything.
    pub(in crate::session) fn must_check_row_locks(&self) -> bool {
        self.tx.as_ref().is_some_and(|tx| {
            (self.block == Block::Explicit || tx.statements > 1) && tx.txn().has_only_holds()
        })
    }

    /// Returns 40001 if one of these locks was lost.
    pub(in crate::session) async fn check_row_locks(&mut self) -> Result<()> {
        let cancel = self.shared.cancel.clone();
        let deadline = self.statement_deadline();
        let Some(tx) = &mut self.tx else { return Ok(()) };
        let checking = async { Ok::<_, Error>(tx.for_commit().check_holds().await) };
        let checked = cancellable(&cancel, deadline, Box::pin(checking)).await?;
        match checked {
            Err(txn::Error::Conflict { .. }) => {
                // A replay would take the locks again, and hide that others could have them in between.
                self.log.bar("a lost row lock");
                let message = "could not serialize access because a row lock was lost";
                Err(Error::new(sqlstate::SERIALIZATION_FAILURE, message)
                    .detail("A node has failed or was cut off. Other transactions may have locked or changed the row.")
                    .hint(RETRY_HINT))
            }
            checked => checked.map_err(|error| from_txn(&error)),
        }
    }
}
