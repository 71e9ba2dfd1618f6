//! [`CommitNotifier`]: tells followers the commit index without a message for each commit.
//!
//! openraft's leader sends the commit index as soon as an entry is committed. No client waits for that message: it
//! only lets the follower apply the entry a little earlier. Later entries carry the same index. So the message is
//! deferred, and mostly never sent.
//!
//! ```text
//!   entries 7 ──────────────────► follower       "7 is committed" ─┐ deferred
//!   entries 8 ──────────────────► follower ◄──── is dropped here ──┘
//!   entries 9, 8 is committed ──► follower       if no entries follow, it is sent after [`DEFER_FOR`]
//! ```
//!
//! Entries carry a new commit index only once in [`DEFER_FOR`], so the follower applies many entries in one batch.
//!
//! openraft sees a deferred message as successful. That claims only what the follower has acknowledged before: that it
//! has every entry up to the one that the message names. It renews no lease.

use std::sync::Arc;
use std::time::Duration;

use openraft::entry::RaftEntry as _;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::types::{RaftLogId, RaftVote, Types};

base::threshold! {
    /// A follower learns of a commit within twice this time. Reads at closed timestamps are seconds behind anyway.
    DEFER_FOR: Duration = Duration::from_millis(20), Time "raft.commit_notice_delay",
        drawn Duration::from_millis(2)..=Duration::from_millis(10);
}

/// The deferred message for one follower. Clones share it.
#[derive(Clone, Default)]
pub(super) struct CommitNotifier(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The last entry that the follower has accepted, and from which leader.
    taken: Option<(RaftVote, RaftLogId)>,
    waiting: Option<AppendEntriesRequest<Types>>,
    /// The last commit index that was sent with entries, and since when.
    told: Option<(Option<RaftLogId>, Instant)>,
    /// A task will send the deferred message.
    timed: bool,
}

/// What to do with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestAction {
    /// Send it: it contains something new.
    Send,
    /// It is deferred, and the caller must start a task that calls [`CommitNotifier::next`].
    Defer,
    /// It is deferred, and a task exists.
    Nothing,
}

impl CommitNotifier {
    /// Decides whether a request is sent now, and with which commit index.
    pub(super) fn judge(&self, request: &mut AppendEntriesRequest<Types>) -> RequestAction {
        let mut state = self.0.lock();
        let known = state
            .taken
            .as_ref()
            .is_some_and(|(vote, last)| *vote == request.vote && request.prev_log_id.as_ref() == Some(last));
        if !known || !request.entries.is_empty() {
            // It contains the commit index too, or openraft sends another request when its entries are committed.
            state.waiting = None;
            let is_open = request.entries.last().map(|entry| entry.log_id()) > request.leader_commit;
            match state.told {
                Some((told, since)) if known && is_open && since.elapsed() < DEFER_FOR.get() => {
                    request.leader_commit = told;
                }
                _ => state.told = Some((request.leader_commit, Instant::now())),
            }
            return RequestAction::Send;
        }
        state.waiting = Some(request.clone());
        if std::mem::replace(&mut state.timed, true) { RequestAction::Nothing } else { RequestAction::Defer }
    }

    /// The last entry of a request, to be handed to [`CommitNotifier::answered`].
    pub(super) fn last_of(request: &AppendEntriesRequest<Types>) -> Option<(RaftVote, RaftLogId)> {
        request.entries.last().map(|entry| (request.vote, entry.log_id()))
    }

    /// A request has ended. `taken` is its last entry if the follower has accepted all of it.
    pub(super) fn answered(&self, taken: Option<(RaftVote, RaftLogId)>) {
        self.0.lock().taken = taken;
    }

    /// The deferred message, after [`DEFER_FOR`]. Call this until it returns `None`.
    pub(super) async fn next(&self) -> Option<AppendEntriesRequest<Types>> {
        tokio::time::sleep(DEFER_FOR.get()).await;
        let mut state = self.0.lock();
        let next = state.waiting.take();
        state.timed = next.is_some();
        next
    }
}

#[cfg(test)]
mod tests {
    use openraft::Entry;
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
    async fn the_commit_index_is_sent_with_the_next_entries_or_a_moment_later() {
        let commit_notifier = CommitNotifier::default();
        assert_eq!(
            commit_notifier.judge(&mut request(1, 4, 0, 4)),
            RequestAction::Send,
            "the follower's log is not known yet"
        );
        let mut entries = request(1, 4, 1, 4);
        assert_eq!(commit_notifier.judge(&mut entries), RequestAction::Send);
        commit_notifier.answered(CommitNotifier::last_of(&entries));
        assert_eq!(commit_notifier.judge(&mut request(1, 5, 0, 5)), RequestAction::Defer);
        let mut entries = request(1, 5, 2, 5);
        assert_eq!(
            commit_notifier.judge(&mut entries),
            RequestAction::Send,
            "it replaces the deferred message"
        );
        commit_notifier.answered(CommitNotifier::last_of(&entries));
        assert_eq!(
            commit_notifier.judge(&mut request(1, 7, 0, 6)),
            RequestAction::Nothing,
            "a task exists already"
        );
        assert_eq!(commit_notifier.judge(&mut request(1, 7, 0, 7)), RequestAction::Nothing);
        assert_eq!(commit_notifier.next().await.and_then(|notice| notice.leader_commit), Some(id(7)));
        assert!(commit_notifier.next().await.is_none());
        assert_eq!(commit_notifier.judge(&mut request(1, 7, 0, 7)), RequestAction::Defer);
        assert_eq!(
            commit_notifier.judge(&mut request(2, 7, 0, 7)),
            RequestAction::Send,
            "the follower must hear of a new leader"
        );
        commit_notifier.answered(None);
        assert_eq!(
            commit_notifier.judge(&mut request(1, 7, 0, 7)),
            RequestAction::Send,
            "the follower may be unreachable"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn entries_carry_a_new_commit_index_only_now_and_then() {
        let commit_notifier = CommitNotifier::default();
        let send = |prev, committed| {
            let mut entries = request(1, prev, 1, committed);
            assert_eq!(commit_notifier.judge(&mut entries), RequestAction::Send);
            commit_notifier.answered(CommitNotifier::last_of(&entries));
            entries.leader_commit.map(|id| id.index)
        };
        assert_eq!([send(4, 4), send(5, 5), send(6, 6)], [Some(4); 3]);
        tokio::time::advance(DEFER_FOR.get()).await;
        assert_eq!([send(7, 7), send(8, 8)], [Some(7); 2]);
        assert_eq!(send(9, 10), Some(10), "no other request follows entries that are committed already");
    }
}
