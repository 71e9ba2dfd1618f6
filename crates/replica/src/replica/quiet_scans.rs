//! A scan of thousands of idle ranges, such as a full backup, must not wake them all. Their heartbeats would come late, and
//! their followers would hold elections.

use base::Timestamp;
use proto::Request;

use super::Replica;

base::threshold! {
    /// On a node that leads more awake ranges, a single scan leaves a range quiescent.
    AWAKE_MAX: usize = 256, Count "raft.awake_ranges_for_scans", drawn 0..=8;
}

impl Replica {
    /// Whether this request should leave the range quiescent. The next one within its lease wakes the range.
    pub(super) fn is_passing_scan(&self, request: &Request) -> bool {
        let now = || Timestamp::new(self.shared.clock.physical(), 0);
        matches!(request, Request::Scan(_))
            && self.is_quiescent()
            && !request.is_locking_read()
            && self.shared.active.lock().len() > AWAKE_MAX.get()
            && self.incarnation().is_some_and(|leader| !self.lease.covers(leader.term, now()))
    }

    /// Gets a lease with one round of heartbeats, which say that the range stays quiescent. `false` without a quorum.
    pub(super) async fn renew_quietly(&self) -> bool {
        let has_quorum = self.has_quorum().await;
        if has_quorum {
            self.quorum.reset();
        }
        has_quorum
    }
}
