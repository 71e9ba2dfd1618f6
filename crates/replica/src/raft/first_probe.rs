//! [`FirstProbe`]: lets a new leader find the end of a follower's log with one small message.
//!
//! openraft bisects the log, and each of its probes carries entries. So a follower that has the whole log gets half of it
//! again, and the range serves nothing meanwhile. Here the leader first asks whether the follower has the last entry of
//! earlier terms. If so, the probes up to there need no message.

use openraft::raft::AppendEntriesRequest;

use super::types::{RaftLogId, Types};

/// What one leader knows of one follower.
#[derive(Clone, Copy, Default)]
pub(super) enum FirstProbe {
    #[default]
    NotAsked,
    /// The follower has just confirmed the log up to this entry.
    Has(RaftLogId),
    /// Requests are sent as they are.
    Over,
}

impl FirstProbe {
    /// The question to send before this request, if there is one. `inherited` is the last entry of earlier terms.
    pub(super) fn question(
        &mut self,
        request: &AppendEntriesRequest<Types>,
        inherited: impl FnOnce() -> Option<RaftLogId>,
    ) -> Option<AppendEntriesRequest<Types>> {
        let first = request.entries.first().filter(|_| matches!(self, FirstProbe::NotAsked))?;
        *self = FirstProbe::Over;
        let prev_log_id = Some(inherited().filter(|last| first.log_id <= *last)?);
        let (vote, leader_commit) = (request.vote, request.leader_commit);
        Some(AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit })
    }

    /// Removes the entries that the follower has confirmed. Returns whether anything is left to send.
    pub(super) fn trim(&mut self, request: &mut AppendEntriesRequest<Types>) -> bool {
        let FirstProbe::Has(confirmed) = *self else { return true };
        let known = request.entries.partition_point(|entry| entry.log_id <= confirmed);
        let last_known = request.entries.drain(..known).next_back();
        if let Some(last) = last_known {
            request.prev_log_id = Some(last.log_id);
            if request.entries.is_empty() {
                return false;
            }
        }
        // A follower that loses its log later must be probed for real.
        *self = FirstProbe::Over;
        true
    }
}
