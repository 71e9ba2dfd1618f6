//! [`EntryTrace`]: when an entry passes the steps of Raft at its leader, for the statements that are recorded.
//!
//! It stays in the memory of the leader. Nothing that is stored, sent or applied depends on it.

use std::fmt;
use std::sync::OnceLock;

use base::trace::{Context, Kind};
use tokio::time::Instant;

/// The times at which an entry was appended, synced and committed at its leader.
pub struct EntryTrace {
    /// The proposals of the entry's recorded commands.
    proposals: Vec<Context>,
    appended: OnceLock<Instant>,
    synced: OnceLock<Instant>,
    committed: OnceLock<Instant>,
}

impl EntryTrace {
    pub(crate) fn new(proposals: Vec<Context>) -> EntryTrace {
        EntryTrace {
            proposals,
            appended: OnceLock::new(),
            synced: OnceLock::new(),
            committed: OnceLock::new(),
        }
    }

    /// The entry has reached the leader's log, and may be sent to the followers.
    pub(super) fn appended(&self) {
        self.appended.get_or_init(Instant::now);
    }

    /// The entry is durable at the leader.
    pub(super) fn synced(&self) {
        self.synced.get_or_init(Instant::now);
    }

    /// The entry has reached the state machine.
    pub(super) fn committed(&self) {
        self.committed.get_or_init(Instant::now);
    }

    /// The outcome is known: adds the steps that the entry has reached to the recordings.
    pub(crate) fn report(&self) {
        let Some(&appended) = self.appended.get() else { return };
        let now = Instant::now();
        let committed = self.committed.get().copied();
        // Followers can form a quorum without the leader. The rest of its sync then delays nothing.
        let waited_to = committed.unwrap_or(now);
        let synced = self.synced.get().map_or(waited_to, |synced| waited_to.min(*synced));
        for proposal in &self.proposals {
            proposal.add(Kind::LogSync, appended, synced);
            proposal.add(Kind::Quorum, appended, waited_to);
            if let Some(committed) = committed {
                proposal.add(Kind::Apply, committed, now);
            }
        }
    }
}

impl fmt::Debug for EntryTrace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EntryTrace").finish_non_exhaustive()
    }
}
