//! What a session does for `read_after` (G2) and `commit_wait` (G1). See docs/internals/consistency.md.
//!
//! A token counts from the next statement on. A driver can pass it as a parameter only to `set_config`, which is a
//! query, so the transaction may have its snapshot by then.
//!
//! | the transaction reads | its snapshot is before the token |
//! |---|---|
//! | the present | it moves as after any uncertain read |
//! | a kept snapshot | a conflict, which a replay may settle |
//! | at `follower_read_timestamp()`, or under `default_transaction_use_follower_reads` | it moves unless a table was read |
//! | at an exact time | an error |
//! | the stale snapshot of a node that is cut off | each statement is refused (CO2) |

use std::sync::atomic::Ordering;

use base::Timestamp;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::tokens::{before_token, wait_for_token};
use exec_state::session::settings::LAST_COMMIT;

use crate::session::Session;

impl Session {
    /// The session's token, unless the transaction is known to read at or after it, or is stale.
    pub(in crate::session) fn unreached_token(&self) -> Option<Timestamp> {
        let token = self.shared.read_after()?;
        let Some(tx) = &self.tx else { return Some(token) };
        let is_within_statement = self.is_nested() || self.nesting.depth > 0 || self.suspended.is_some();
        let is_before = tx.txn().kept_ts().unwrap_or(tx.read_ts()) < token;
        // CO1: a stale snapshot never moves.
        (is_before && !is_within_statement && !tx.is_stale()).then_some(token)
    }

    /// Makes the transaction read at or after a token, whether or not it has begun.
    pub(in crate::session) async fn reach_token(&mut self, token: Timestamp) -> Result<()> {
        match self.read_at {
            Some(at) if at >= token => return Ok(()),
            Some(at) if self.read_at != self.follower_ts => return Err(before_token(at, token)),
            Some(_) if planted::on(Bug::FollowerIgnoresToken) => return Ok(()),
            _ => wait_for_token(&self.node, token).await?,
        }
        // Under READ COMMITTED the statement takes a new snapshot.
        if let Some(tx) =
            self.tx.as_mut().filter(|tx| tx.txn().rules().snapshot != txn::SnapshotRule::PerStatement)
        {
            let has_read = tx.has_used_a_table() || tx.reads.has_unlisted;
            if tx.is_as_of() && has_read || tx.snapshot.is_exported.load(Ordering::Relaxed) {
                let message = "read_after must be set before this transaction reads a table";
                return Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message)
                    .detail("The snapshot of the transaction is before the token, and cannot move."));
            }
            tx.move_to_token(token).await?;
        }
        if self.read_at.is_some() {
            (self.read_at, self.follower_ts, self.log.read_at) = (Some(token), Some(token), Some(token));
        }
        Ok(())
    }

    /// Before the client is told that something has committed at this timestamp, or before it.
    pub(in crate::session) async fn acknowledge_commit(&mut self, commit_ts: Timestamp) {
        self.note_commit(commit_ts);
        self.wait_out(commit_ts).await;
    }

    /// The timestamp becomes the session's token.
    pub(in crate::session) fn note_commit(&self, commit_ts: Timestamp) {
        *self.shared.last_commit.lock() = Some(commit_ts);
    }

    /// Under `commit_wait`: waits until the clocks of all nodes have passed a timestamp.
    pub(in crate::session) async fn wait_out(&mut self, at: Timestamp) {
        if self.waits_out_commits() {
            Box::pin(self.node.coordinator.wait_out(at)).await;
        }
    }

    pub(in crate::session) fn waits_out_commits(&self) -> bool {
        self.shared.rare_settings().commit_wait
    }

    /// SHOW of a setting. The statements of one query string are one transaction, which is easy to miss.
    pub(in crate::session) fn warn_of_early_token(&self, name: &str) {
        if name.eq_ignore_ascii_case(LAST_COMMIT) && self.tx.as_ref().is_some_and(|tx| !tx.changes_nothing())
        {
            let message = format!("{LAST_COMMIT} does not cover the current transaction");
            let warning = Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message).hint("Show it after COMMIT.");
            self.shared.notice(Severity::Warning, warning);
        }
    }
}
