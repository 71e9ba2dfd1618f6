//! [`AppendOrder`]: a follower handles pipelined appends in the order of the log (AP2).
//!
//! A small message can overtake a large one on the connection, and one task can overtake another at the receiver.
//! Raft would refuse the early append, and the leader would send it again. So it waits here. The order saves work, and
//! safety does not depend on it: Raft still checks each append against the log.

use futures::FutureExt as _;
use openraft::raft::AppendEntriesRequest;
use proto::BoxFuture;
use tokio::sync::watch;

use super::network::Appended;
use super::types::{RaftLogId, Types};

/// The term of a leader, and an index in its log.
type Position = (u64, Option<u64>);

/// The part of a leader's log that an append contains.
#[derive(Clone, Copy)]
pub(super) struct Segment {
    after: Position,
    last: Position,
}

impl Segment {
    pub(super) fn of(request: &AppendEntriesRequest<Types>) -> Segment {
        let position = |id: Option<RaftLogId>| (request.vote.leader_id.term, id.map(|id| id.index));
        Segment { after: position(request.prev_log_id), last: position(request.last_log_id()) }
    }
}

/// Up to where the entries of the newest leader are in the log of this replica, or in Raft's queue.
#[derive(Default)]
pub(super) struct AppendOrder(watch::Sender<Position>);

impl AppendOrder {
    /// Waits until Raft has the entries before this segment, or those of a later leader. If they are lost, the leader
    /// cancels its call.
    pub(super) async fn wait_for_turn(&self, segment: Segment) {
        // `self` owns the sender, so this never fails.
        drop(self.0.subscribe().wait_for(|reached| *reached >= segment.after).await);
    }

    /// Runs `appending`, whose first poll puts the segment into Raft's queue. The next segment may follow from then on,
    /// and need not wait for the sync of this one.
    pub(super) async fn hand_over(
        &self,
        segment: Segment,
        mut appending: BoxFuture<'_, Option<Appended>>,
    ) -> Option<Appended> {
        // A leader that searches for the end of this log sends segments that do not fit.
        let fits = *self.0.borrow() >= segment.after;
        let at_once = tokio::task::unconstrained(appending.as_mut()).now_or_never();
        if fits {
            self.advance(segment.last);
        }
        let answer = match at_once {
            Some(answer) => answer,
            None => appending.await,
        };
        if !fits && answer == Some(Appended::Success) {
            self.advance(segment.last);
        }
        answer
    }

    fn advance(&self, to: Position) {
        self.0.send_if_modified(|reached| {
            let advances = to > *reached;
            *reached = to.max(*reached);
            advances
        });
    }
}
