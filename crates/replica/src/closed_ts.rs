//! Closed timestamps: up to which timestamp a follower may serve reads.
//!
//! ```text
//!   leaseholder:  close q ──► everything at or below q is applied ──► (q, applied index) ──► followers
//!   follower:                 a read at ts ≤ q is served once the index is applied here
//! ```
//! The leaseholder chooses q and checks that its lease covers q (T7a). From then on it accepts no write at or below q
//! (T1), and it waits for the writes that it has accepted. So q stays closed under every later leader: the next leader
//! writes above everything that this lease has covered (T7).

use base::{GroupId, Timestamp};
use parking_lot::Mutex;
use proto::wire::replication::LogId;
use serde::{Deserialize, Serialize};

/// What a leaseholder tells the other replicas of its range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closed {
    /// The Raft group.
    pub range: GroupId,
    /// The log after `applied` writes no version at or below this.
    pub ts: Timestamp,
    /// A replica must have applied the log up to here before it serves reads at `ts`.
    pub applied: LogId,
}

/// The closed timestamp of one replica.
#[derive(Default)]
pub(crate) struct ClosedTs(Mutex<State>);

#[derive(Default)]
struct State {
    /// The replica may serve reads up to this timestamp.
    ts: Timestamp,
    /// Once this log position is applied, the replica may serve reads up to this timestamp.
    next: Option<(LogId, Timestamp)>,
}

impl ClosedTs {
    /// Takes a message of the leaseholder. `applied`: how far the log is applied here.
    pub(crate) fn learn(&self, closed: &Closed, applied: Option<LogId>) {
        let mut state = self.0.lock();
        state.settle(applied);
        // Keep a timestamp that cannot be used yet. If newer ones replaced it, a busy range would never reach any.
        if closed.ts > state.ts && state.next.is_none() {
            state.next = Some((closed.applied, closed.ts));
            state.settle(applied);
        }
    }

    /// Up to which timestamp the replica may serve reads.
    pub(crate) fn ts(&self, applied: Option<LogId>) -> Timestamp {
        let mut state = self.0.lock();
        state.settle(applied);
        state.ts
    }
}

impl State {
    fn settle(&mut self, applied: Option<LogId>) {
        if let Some((_, ts)) =
            self.next.take_if(|(needed, _)| applied.is_some_and(|at| at.index >= needed.index))
        {
            self.ts = self.ts.max(ts);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_lags_behind_does_not_serve_reads_yet() {
        let closed_ts = ClosedTs::default();
        let at = |index| Some(LogId { term: 3, index });
        let closed = |ts, index| Closed {
            range: GroupId(1),
            ts: Timestamp::new(ts, 0),
            applied: LogId { term: 3, index },
        };
        closed_ts.learn(&closed(10, 5), at(4));
        assert_eq!(closed_ts.ts(at(4)), Timestamp::ZERO);
        closed_ts.learn(&closed(20, 9), at(4));
        assert_eq!(closed_ts.ts(at(5)), Timestamp::new(10, 0));
        closed_ts.learn(&closed(30, 12), at(12));
        assert_eq!(closed_ts.ts(at(12)), Timestamp::new(30, 0));
        closed_ts.learn(&closed(25, 12), at(12));
        assert_eq!(closed_ts.ts(at(12)), Timestamp::new(30, 0), "it never goes back");
    }
}
