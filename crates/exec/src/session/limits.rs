//! Time limits of a session: statement_timeout, idle_in_transaction_session_timeout, idle_session_timeout.
//! (transaction_timeout is in `cancel.rs`, lock_timeout where locks are taken.)
//!
//! A limit stops a statement, but never a commit that is under way: the commit runs to its end, and the client gets
//! its outcome.

use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::TxnStatus;
use tokio::time::Instant;

use super::{Block, Session};

impl Session {
    /// The deadline of a statement that begins now.
    pub(crate) fn statement_deadline(&self) -> Option<Instant> {
        let limit = self.shared.rare_settings().statement_timeout;
        limit.map(|limit| Instant::now() + limit)
    }

    /// Runs a computation that can be stopped like a statement, even if none runs: Parse and Describe plan too.
    pub(super) fn cancellable<T>(&self, compute: impl FnOnce() -> Result<T>) -> Result<T> {
        let cancel = &self.shared.cancel;
        if cancel.is_running() {
            return compute();
        }
        let deadline = self.statement_deadline();
        cancel.begin();
        let (result, interrupt) = base::interrupt::watching(&|| cancel.interrupt(deadline), compute);
        cancel.end();
        interrupt.map_or(result, |interrupt| Err(cancel.error_for(interrupt)))
    }

    /// Waits until the locks of an ended transaction or savepoint are released: when the client gets the answer, others can take
    /// them.
    pub(super) async fn wait_for_unlock(&mut self) {
        if self.shared.table_locks.is_releasing() {
            Box::pin(self.shared.table_locks.released()).await;
        }
        if self.shared.builds.is_used() {
            Box::pin(self.shared.builds.ended()).await;
        }
        if self.tx.as_mut().is_none_or(|tx| std::mem::take(&mut tx.row_locks.is_unlocking))
            && let Some(txn) = self.shared.txn()
        {
            self.node.coordinator.unlocked(txn).await;
        }
    }

    /// How long the gateway may wait for the next message, and the error with which it then ends the session. A
    /// session in a COPY, or in a pipeline before its Sync, is not idle.
    pub fn idle_limit(&self) -> Option<(Duration, Error)> {
        if self.copy.is_some() || self.block == Block::Implicit {
            return None;
        }
        let settings = self.shared.rare_settings();
        let (limit, code, what) = match self.status() {
            TxnStatus::Idle => {
                (settings.idle_session_timeout, sqlstate::IDLE_SESSION_TIMEOUT, "idle-session timeout")
            }
            TxnStatus::InTransaction | TxnStatus::Failed => (
                settings.idle_in_transaction_timeout,
                sqlstate::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
                "idle-in-transaction timeout",
            ),
        };
        Some((limit?, Error::new(code, format!("terminating connection due to {what}"))))
    }
}
