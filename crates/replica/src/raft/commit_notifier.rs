//! [`CommitNotifier`]: tells a follower the commit index without a message for each commit.
//!
//! openraft's leader sends the commit index as soon as an entry is committed. No client waits for that notice: it
//! only lets the follower apply the entry a little earlier. Later entries carry the same index. So the notice is
//! deferred ([`super::follower_nodes`]), and in a busy range never sent.
//!
//! ```text
//!   entries 7 ──────────────────► follower       "7 is committed" ─┐ deferred
//!   entries 8 ──────────────────► follower ◄──── is dropped here ──┘
//!   entries 9, 8 is committed ──► follower
//! ```
//!
//! Entries carry a new commit index only once in [`DEFER_FOR`], so the follower applies many entries in one batch.
//!
//! openraft sees a deferred notice as successful. That claims only what the follower has acknowledged before: that it
//! has every entry up to the one that the notice names (AP1). It renews no lease.

use std::time::Duration;

use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::time::Instant;

use super::types::{RaftEntry, RaftLogId, RaftVote, Types};

base::threshold! {
    /// How long a commit index waits for the next entries of its range. Reads at closed timestamps are seconds behind anyway.
    pub(super) DEFER_FOR: Duration = Duration::from_millis(20), Time "raft.commit_notice_delay",
        drawn Duration::from_millis(2)..=Duration::from_millis(10);
}

/// What one follower has been told.
#[derive(Default)]
pub(super) struct CommitNotifier {
    /// The last entry that the follower has accepted, and from which leader. `None` while a request is in flight.
    taken: Option<(RaftVote, RaftLogId)>,
    /// The last commit index that was sent with entries, and since when.
    told: Option<(Option<RaftLogId>, Instant)>,
    /// The last entry that followers should apply soon, until later entries have told them to.
    awaited: Option<RaftLogId>,
}

impl CommitNotifier {
    /// Whether the follower has acknowledged all entries before this request. Only then may a notice be deferred.
    pub(super) fn is_caught_up(&self, request: &AppendEntriesRequest<Types>) -> bool {
        self.taken.is_some_and(|(vote, last)| vote == request.vote && request.prev_log_id == Some(last))
    }

    /// Whether something waits for the follower to get the next notice.
    pub(super) fn is_urgent(&self) -> bool {
        self.awaited.is_some()
    }

    /// A request is sent now. Decides which commit index it carries.
    pub(super) fn sends(&mut self, request: &mut AppendEntriesRequest<Types>) {
        // openraft sends another request when these entries are committed.
        let is_open = request.entries.last().map(|entry| entry.log_id) > request.leader_commit;
        match self.told {
            Some((told, since))
                if self.is_caught_up(request) && is_open && since.elapsed() < DEFER_FOR.get() =>
            {
                request.leader_commit = told;
            }
            _ => self.told = Some((request.leader_commit, Instant::now())),
        }
        let awaited = request.entries.iter().rfind(|entry| is_awaited(entry)).map(|entry| entry.log_id);
        self.awaited = awaited.or(self.awaited).filter(|id| Some(*id) > request.leader_commit);
        self.taken = None;
    }

    /// The last entry of a request, to be handed to [`CommitNotifier::answered`].
    pub(super) fn last_of(request: &AppendEntriesRequest<Types>) -> Option<(RaftVote, RaftLogId)> {
        request.entries.last().map(|entry| (request.vote, entry.log_id))
    }

    /// The follower has accepted all requests, up to this entry.
    pub(super) fn answered(&mut self, taken: Option<(RaftVote, RaftLogId)>) {
        self.taken = taken;
    }
}

/// Whether an entry does more than write keys. For example, a new range has no quorum until a follower applies its split.
fn is_awaited(entry: &RaftEntry) -> bool {
    let EntryPayload::Normal(proposal) = &entry.payload else { return true };
    proposal.0.transfer.is_some()
        || proposal.0.check.is_some()
        || proposal.0.commands.iter().any(|command| command.split.is_some() || command.merge.is_some())
}

#[cfg(test)]
mod tests {
    use openraft::Entry;
    use openraft::entry::RaftEntry as _;
    use proto::wire::replication::{LogId, Vote};

    use super::*;
    use crate::raft::codec::{log_id_to, vote_to};

    fn id(index: u64) -> RaftLogId {
        log_id_to(LogId { term: 1, index })
    }

    /// A request of the leader of this term, with `entries` entries after `prev` and the commit index `committed`.
    fn request(term: u64, prev: u64, entries: u64, committed: u64) -> AppendEntriesRequest<Types> {
        let vote = vote_to(Vote { term, node: base::NodeId(1), committed: true });
        AppendEntriesRequest {
            vote,
            prev_log_id: Some(id(prev)),
            entries: (prev + 1..=prev + entries).map(|index| Entry::new_blank(id(index))).collect(),
            leader_commit: Some(id(committed)),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_is_deferred_only_after_an_acknowledgement() {
        let mut notifier = CommitNotifier::default();
        assert!(!notifier.is_caught_up(&request(1, 4, 0, 4)), "the follower's log is not known yet");
        let mut entries = request(1, 4, 1, 4);
        notifier.sends(&mut entries);
        assert!(!notifier.is_caught_up(&request(1, 5, 0, 5)), "the entry is in flight");
        notifier.answered(CommitNotifier::last_of(&entries));
        assert!(notifier.is_caught_up(&request(1, 5, 0, 5)));
        assert!(notifier.is_urgent(), "it is the first entry of a leader");
        assert!(!notifier.is_caught_up(&request(2, 5, 0, 5)), "the follower must hear of a new leader");
        notifier.sends(&mut request(1, 5, 0, 5));
        assert!(!notifier.is_urgent());
        assert!(!notifier.is_caught_up(&request(1, 5, 0, 5)), "the follower may be unreachable");
    }

    #[tokio::test(start_paused = true)]
    async fn entries_carry_a_new_commit_index_only_now_and_then() {
        let mut notifier = CommitNotifier::default();
        let mut send = |prev, committed| {
            let mut entries = request(1, prev, 1, committed);
            notifier.sends(&mut entries);
            notifier.answered(CommitNotifier::last_of(&entries));
            entries.leader_commit.map(|id| id.index)
        };
        assert_eq!([send(4, 4), send(5, 5), send(6, 6)], [Some(4); 3]);
        tokio::time::advance(DEFER_FOR.get()).await;
        assert_eq!([send(7, 7), send(8, 8)], [Some(7); 2]);
        assert_eq!(send(9, 10), Some(10), "no other request follows entries that are committed already");
    }
}
