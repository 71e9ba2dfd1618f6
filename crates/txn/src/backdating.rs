//! Limits for commits that are dated back to the last statement of their transaction (T1a).
//!
//! Such a commit gets a timestamp from before its COMMIT was sent. Readers of its rows are safe, because their reads
//! push it up (T1). But a replication slot or a changefeed begins at a timestamp without reading anything, and would
//! never see a commit that arrives below it. So these first set a *fence*:
//!
//! ```text
//!   writer   last statement ─────────────────────────── COMMIT: a fence is newer, so it is not dated back
//!   slot                      position ── fence ── answer
//! ```
//! A fence is a deletion of one system key. So it stores no value, needs only a majority, and outlasts its node.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Timestamp};

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::planted::{self, Bug};
use crate::transaction::{Transaction, TxnOptions};

/// The key of the fences. `catalog::keys` lists it among the system keys.
const FENCE_KEY: &[u8] = b"\x02ab";
/// A commit may begin at the end of its last statement if at most its time to the deadline, divided by this, has passed
/// since. The deadline then counts from there, so a longer pause would leave too little time.
const PAUSE_DIVISOR: u32 = 5;

impl Coordinator {
    /// No COMMIT that begins after this call, at any node, is dated back below the present time of this node.
    ///
    /// It costs one small commit. If that fails, for example on a full disk, it waits until the present lies further
    /// back than any commit can be dated.
    pub async fn fence_commits(self: &Arc<Self>) {
        let written =
            self.run(TxnOptions::default(), |txn| Box::pin(async move { txn.delete(Key::from(FENCE_KEY)) }));
        tokio::select! {
            biased;
            Ok(()) = written => {}
            () = tokio::time::sleep(self.backdating_max() + 2 * self.clock.max_offset()) => {}
        }
    }

    /// No later COMMIT at this node is dated back to `shown_ts` or below. This costs no message.
    pub fn fence_local_commits(&self, shown_ts: Timestamp) {
        let mut fence_ts = self.local_fence_ts.lock();
        *fence_ts = shown_ts.max(*fence_ts);
    }

    /// How far a commit can be dated back.
    pub(crate) fn backdating_max(&self) -> Duration {
        self.settings.commit_deadline / PAUSE_DIVISOR
    }
}

impl Transaction {
    /// Whether the commit may begin again at the end of the last statement.
    pub(crate) async fn may_be_dated_back(&mut self) -> bool {
        let Some(paused_at) = self.paused_at else { return false };
        // No commit goes before a change of the catalog: DDL and barriers count from when they were acknowledged.
        self.is_leased_key_unchanged().await
            && (planted::on(Bug::DateBelowFence) || self.is_fenced(paused_at).await == Ok(false))
    }

    async fn is_fenced(&mut self, commit_ts: Timestamp) -> Result<bool, Error> {
        let local_fence_ts = *self.coordinator.local_fence_ts.lock();
        Ok(commit_ts <= local_fence_ts
            || self.is_any_written_above(&[Key::from(FENCE_KEY)], commit_ts.prev()).await?)
    }
}
