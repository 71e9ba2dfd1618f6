//! [`RoundsAhead`]: [reads and locks ahead](super) for a loop of PL/pgSQL. A round is a call, and the value of the loop's
//! variable is its row. What they share ends with the loop, however that is left (W8, W9).

use datum::{Datum, Result};
use exec_state::transaction::Tx;

use super::{CallsAhead, QUERIES_MAX};
use crate::{BATCH_ROWS, Cx};

base::threshold! {
    /// The rounds of a loop's first window. It may exit long before its last round.
    FIRST_ROUNDS: usize = 128, Count "read_ahead.first_rounds", drawn 1..=8;
}

/// The state of one loop. A procedure may begin another transaction between any two calls of its methods.
pub struct RoundsAhead {
    calls: CallsAhead,
    has_worked_ahead: bool,
    /// What the transaction had before the loop.
    had_guessed_keys: bool,
    had_checks: bool,
}

impl RoundsAhead {
    /// `None` if no read goes to another node.
    pub fn begin(tx: &Tx) -> Option<Box<RoundsAhead>> {
        if !tx.may_batch_far_reads() {
            return None;
        }
        // A short loop leaves its queries to an outer statement or loop, whose window is larger.
        let is_inner =
            tx.reads.watched.is_some() || tx.txn().has_locks_ahead() || tx.txn().has_shared_snapshot();
        let due = if is_inner { QUERIES_MAX.get() } else { 0 };
        Some(Box::new(RoundsAhead {
            calls: CallsAhead { due, rows_max: Some(FIRST_ROUNDS.get()), ..CallsAhead::default() },
            has_worked_ahead: false,
            had_guessed_keys: tx.reads.has_guessed_keys,
            had_checks: tx.checks_before_reading(),
        }))
    }

    /// Returns whether the round is watched, or is the last of its window.
    pub fn before_round(&mut self, has_later: bool, tx: &mut Tx) -> bool {
        if self.has_worked_ahead {
            tx.end_row_of_calls();
        }
        self.calls.before_row(usize::from(has_later), tx);
        self.calls.is_watching() || self.calls.window.is_some() && self.calls.rows >= self.calls.due
    }

    /// After such a round: for how many later ones to call [`RoundsAhead::read_ahead`], if at all.
    pub async fn rounds_wanted(&mut self, tx: &mut Tx) -> Option<usize> {
        if !self.calls.is_watching() {
            tx.end_locks_ahead().await;
            return None;
        }
        if tx.reads.watched.as_ref().is_some_and(|watched| !watched.is_empty()) {
            return Some(BATCH_ROWS.get().min(self.calls.rows_max.unwrap_or(usize::MAX)));
        }
        self.calls.end_watch(tx);
        None
    }

    /// Reads and locks for the later rounds. Under READ COMMITTED, `cx` has another snapshot than the statements of a
    /// volatile routine have had.
    pub async fn read_ahead(&mut self, row: &[Datum], later: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
        // Only the checks of earlier rounds may outlast the snapshot of a statement (W4).
        if std::mem::take(&mut self.had_checks) {
            cx.tx.settle_checks().await?;
        }
        self.calls.read_ahead(row, later, cx).await;
        self.has_worked_ahead |= cx.state.calls.has_worked_ahead;
        Ok(())
    }

    /// The loop has ended. After an error the scope of its checks frees the locks, or the rollback does.
    pub async fn end(&mut self, has_failed: bool, tx: &mut Tx) {
        self.calls.end_watch(tx);
        if self.has_worked_ahead {
            tx.reads.has_guessed_keys = self.had_guessed_keys;
            tx.end_shared_snapshot();
            if !has_failed {
                tx.end_locks_ahead().await;
            }
        }
    }
}
