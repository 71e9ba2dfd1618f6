//! [`ElectionTimer`]: starts an election when the leader has been silent for one lease.
//!
//! ```text
//!   a message of the leader ──► heard ──┬── silent for L ───────────────────────► stand for election, one by one
//!                                       └── quiescent ──┬── its node is lost ───►
//!                                                       ├── asked, and silent ──►
//!                                                       └── silent for minutes ─►
//! ```
//! Correctness does not depend on this timer: votes are granted by the lease (T7a, LP2). The timer decides how long a
//! range stays without a leader, and what idle ranges cost.

use std::time::Duration;

use base::{GroupId, NodeId};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The leaders of quiescent ranges send heartbeats in rotation ([`crate::quiescence::HeartbeatRotation`]). After this
/// long without one, the leader has failed without a report.
pub(crate) const QUIESCENT_MAX: Duration = Duration::from_secs(300);
/// A quiescent leader that is asked for a heartbeat has so many leases to send it.
const ANSWER_LEASES: u32 = 2;
/// The delay between the candidacies of two followers: about the time of an election.
const STAGGER: Duration = Duration::from_millis(100);

/// Decides when a replica stands for election, by the time since it has heard its leader.
pub(crate) struct ElectionTimer {
    /// L.
    lease: Duration,
    heard: Mutex<LeaderContact>,
    /// Notified when the timeout has become shorter.
    timeout_changed: Notify,
    /// Notified when a node that can vote for this one is reachable again.
    retry_now: Notify,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LeaderContact {
    leader: Option<NodeId>,
    at: Instant,
    quiescent: bool,
    /// When the quiescent leader was asked for its next heartbeat.
    asked: Option<Instant>,
}

impl ElectionTimer {
    /// Starts now: the leader has L to send a message.
    pub(crate) fn new(lease: Duration) -> ElectionTimer {
        let heard = LeaderContact { leader: None, at: Instant::now(), quiescent: false, asked: None };
        ElectionTimer {
            lease,
            heard: Mutex::new(heard),
            timeout_changed: Notify::new(),
            retry_now: Notify::new(),
        }
    }

    /// Expires at once, in spite of T7a.
    pub(crate) fn expire(&self) {
        let mut heard = self.heard.lock();
        heard.at = heard.at.checked_sub(self.lease).unwrap_or(heard.at);
    }

    /// A message of the leader has arrived.
    pub(crate) fn heard(&self, leader: NodeId, quiescent: bool) {
        let heard = LeaderContact { leader: Some(leader), at: Instant::now(), quiescent, asked: None };
        let was = std::mem::replace(&mut *self.heard.lock(), heard);
        if was.quiescent && !quiescent {
            self.timeout_changed.notify_waiters();
        }
    }

    /// The leader's node has listed the range in its heartbeat. Returns whether the range is quiescent. That does not change
    /// here: the heartbeat may be older than the message that said so.
    pub(crate) fn heard_node(&self, leader: NodeId) -> bool {
        let mut heard = self.heard.lock();
        heard.leader = Some(leader);
        heard.at = Instant::now();
        heard.quiescent
    }

    /// Whether the quiescent leader was asked for a heartbeat of Raft, and has not sent it yet.
    pub(crate) fn expects_heartbeat(&self) -> bool {
        self.heard.lock().asked.is_some()
    }

    /// This node cannot reach `node` any more. If that node led a quiescent range, the range needs another leader.
    pub(crate) fn lost(&self, node: NodeId) {
        self.end_quiescence_if(|leader| leader == node);
    }

    /// The leader may send nothing more to this replica, so its silence is no longer taken for quiescence.
    pub(crate) fn doubt(&self) {
        self.end_quiescence_if(|_| true);
    }

    /// Expects a heartbeat of the quiescent leader soon. Returns the leader if the caller must ask it for one.
    pub(crate) fn expect_heartbeat(&self) -> Option<NodeId> {
        let mut heard = self.heard.lock();
        let leader = heard.leader.filter(|_| heard.quiescent && heard.asked.is_none())?;
        heard.asked = Some(Instant::now());
        drop(heard);
        self.timeout_changed.notify_waiters();
        Some(leader)
    }

    fn end_quiescence_if(&self, is_gone: impl FnOnce(NodeId) -> bool) {
        let mut heard = self.heard.lock();
        if heard.quiescent && heard.leader.is_some_and(is_gone) {
            heard.quiescent = false;
            drop(heard);
            self.timeout_changed.notify_waiters();
        }
    }

    /// Ends the pause between two candidacies.
    pub(crate) fn retry_now(&self) {
        self.retry_now.notify_one();
    }

    /// Waits for [`ElectionTimer::retry_now`].
    pub(crate) async fn retry_requested(&self) {
        self.retry_now.notified().await;
    }

    /// The leader, if the range is quiescent.
    pub(crate) fn quiescent_leader(&self) -> Option<NodeId> {
        let heard = self.heard.lock();
        heard.leader.filter(|_| heard.quiescent)
    }

    /// Waits until the leader has been silent for too long. Returns when it was last heard.
    pub(crate) async fn expired(&self) -> Instant {
        loop {
            let timeout_changed = self.timeout_changed.notified();
            tokio::pin!(timeout_changed);
            // From here on no notification is missed.
            timeout_changed.as_mut().enable();
            let deadline = {
                let mut heard = self.heard.lock();
                let deadline = self.deadline(&heard);
                if Instant::now() >= deadline {
                    // While this replica calls the range quiescent, it declines every candidate.
                    heard.quiescent = false;
                    return heard.at;
                }
                deadline
            };
            tokio::select! {
                biased;
                () = timeout_changed => {}
                () = tokio::time::sleep_until(deadline) => {}
            }
        }
    }

    /// Whether the last message of the leader is recent enough.
    pub(crate) fn is_led(&self) -> bool {
        let heard = *self.heard.lock();
        heard.leader.is_some() && Instant::now() < self.deadline(&heard)
    }

    /// Whether the replica has heard no leader for longer than elections take.
    pub(crate) fn is_expired(&self) -> bool {
        !self.is_led() && self.heard.lock().at.elapsed() >= self.lease * 3
    }

    /// When the next message of the leader is due.
    fn deadline(&self, heard: &LeaderContact) -> Instant {
        match (heard.quiescent, heard.asked) {
            (false, _) => heard.at + self.lease,
            (true, None) => heard.at + QUIESCENT_MAX,
            (true, Some(asked)) => asked + self.lease * ANSWER_LEASES,
        }
    }

    /// Whether no leader has been heard since then.
    pub(crate) fn silent_since(&self, since: Instant) -> bool {
        self.heard.lock().at <= since
    }

    /// How long this node waits before it stands, so that two candidates do not split the votes. `voters` are sorted.
    pub(crate) fn election_delay(&self, group: GroupId, here: NodeId, voters: &[NodeId]) -> Duration {
        let leader = self.heard.lock().leader;
        let followers: Vec<NodeId> = voters.iter().copied().filter(|node| Some(*node) != leader).collect();
        let Some(place) = followers.iter().position(|node| *node == here) else { return STAGGER };
        // Each range of a lost leader prefers another node.
        let first = (group.0 % followers.len() as u64) as usize;
        STAGGER * ((place + followers.len() - first) % followers.len()) as u32
    }
}

/// An [`ElectionTimer::election_delay`] for voters that are a round trip apart. The request of one candidate must reach
/// the next before that stands too.
pub(crate) fn stretched(delay: Duration, round_trip: Duration) -> Duration {
    delay + round_trip * 3 / 4 * (delay.as_millis() / STAGGER.as_millis()) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const L: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn the_timeout_runs_from_the_last_message() {
        let election_timer = ElectionTimer::new(L);
        let begun = Instant::now();
        election_timer.heard(NodeId(1), false);
        tokio::time::sleep(L / 2).await;
        election_timer.heard(NodeId(1), false);
        let since = election_timer.expired().await;
        assert_eq!(begun.elapsed(), L * 3 / 2);
        assert!(election_timer.silent_since(since));
        election_timer.heard(NodeId(2), false);
        assert!(!election_timer.silent_since(since));
    }

    #[tokio::test(start_paused = true)]
    async fn a_quiescent_range_needs_a_leader_once_its_leaders_node_is_lost() {
        let election_timer = ElectionTimer::new(L);
        election_timer.heard(NodeId(1), true);
        assert_eq!(election_timer.quiescent_leader(), Some(NodeId(1)));
        let waiting = tokio::time::timeout(L * 10, election_timer.expired());
        assert!(waiting.await.is_err(), "a quiescent leader may be silent");
        election_timer.lost(NodeId(2));
        assert_eq!(election_timer.quiescent_leader(), Some(NodeId(1)));
        let losing = async {
            tokio::time::sleep(L / 10).await;
            election_timer.lost(NodeId(1));
        };
        let begun = Instant::now();
        tokio::join!(election_timer.expired(), losing);
        assert_eq!(begun.elapsed(), L / 10);
        election_timer.heard(NodeId(2), true);
        let begun = Instant::now();
        election_timer.expired().await;
        assert_eq!(begun.elapsed(), QUIESCENT_MAX);
        assert_eq!(election_timer.quiescent_leader(), None, "other candidates are not declined");
    }

    #[tokio::test(start_paused = true)]
    async fn followers_stand_one_after_another() {
        let election_timer = ElectionTimer::new(L);
        let voters = [NodeId(1), NodeId(2), NodeId(3)];
        election_timer.heard(NodeId(2), false);
        let turns = |range| voters.map(|node| election_timer.election_delay(GroupId(range), node, &voters));
        assert_eq!(turns(4), [Duration::ZERO, STAGGER, STAGGER]);
        assert_eq!(turns(5), [STAGGER, STAGGER, Duration::ZERO]);
    }
}
