//! The lease of a range's leader (T7a): until when, and up to which timestamps, it may serve.
//!
//! ```text
//!   leader    ──M,W──────────────────────────────────────────► time
//!               │ heartbeat                          ▲ M + 0.9 L: stops serving
//!               ▼                                    │
//!   follower    ●─────── votes for no other node for L ────────►
//! ```
//!
//! M and W are the monotonic clock and the wall clock, read together when a message is *sent*. Once a quorum has
//! acknowledged messages that are at least as new, the lease runs from M and W. Neither is ever computed from the
//! other: one of the clocks stops while a machine is suspended. A leader that is the only voter needs no
//! acknowledgements, and reads both clocks now.
//!
//! W is never above the hybrid clock, which the message carries. So the follower has compared W with its own clock
//! (T12), and a leader whose wall clock has jumped ahead gets no lease for that time.
//!
//! A follower acknowledges a message of Raft, or a heartbeat between nodes ([`crate::node_heartbeat`]). After the first,
//! openraft declines votes. After the second, the [`Promise`] in the follower's own [`Lease`] does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::env::PhysicalClock;
use base::{NodeId, Timestamp};
use hybrid_clock::Clock;
use parking_lot::{Mutex, RwLock};
use smallvec::SmallVec;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::planted::{Bug, Bugs};
use crate::promise::Promise;

/// Both clocks, read together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stamp {
    /// M.
    pub(crate) monotonic: Duration,
    /// W, in nanoseconds since the Unix epoch.
    pub(crate) wall: u64,
}

/// The lease of a range's leader, which the acknowledgements of a quorum renew.
pub(crate) struct Lease {
    clock: Arc<dyn PhysicalClock>,
    hybrid: Clock,
    node: NodeId,
    length: Duration,
    state: RwLock<State>,
    /// Changes with every acknowledgement of a follower.
    acknowledged: watch::Sender<()>,
    /// What this replica has promised to the leader, which may be itself.
    promise: Mutex<Promise>,
}

#[derive(Default)]
struct State {
    /// The term of the acknowledgements.
    term: u64,
    /// One set of voters, or two during a joint configuration.
    configs: Vec<BTreeSet<NodeId>>,
    /// Voters of a configuration that may take effect at any moment.
    upcoming: Option<BTreeSet<NodeId>>,
    /// For each other member: when the newest message that it acknowledged was sent.
    acked: BTreeMap<NodeId, Stamp>,
    basis: Basis,
    /// LP5: the followers whose next heartbeat from openraft is answered on this node.
    local_answers: Vec<NodeId>,
}

/// What the lease runs from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Basis {
    /// No quorum has acknowledged a message.
    #[default]
    None,
    /// This node is the only voter.
    Now,
    /// When the newest message that a quorum acknowledged was sent.
    Since(Stamp),
}

impl Lease {
    /// A lease of this length for a replica on `node`. It covers nothing yet.
    pub(crate) fn new(clock: Arc<dyn PhysicalClock>, hybrid: Clock, node: NodeId, length: Duration) -> Lease {
        Lease {
            clock,
            hybrid,
            node,
            length,
            state: RwLock::default(),
            acknowledged: watch::Sender::new(()),
            promise: Mutex::default(),
        }
    }

    /// L.
    pub(crate) fn length(&self) -> Duration {
        self.length
    }

    /// Both clocks now. Read them before a message is sent, so that the lease never starts too late.
    pub(crate) fn stamp(&self) -> Stamp {
        let (monotonic, wall) = (self.clock.monotonic(), self.clock.wall());
        // After a jump of the wall clock, the hybrid clock stays behind until its next bound is stored.
        let shown = self.hybrid.now().unwrap_or_else(|_| self.hybrid.last());
        Stamp { monotonic, wall: wall.min(shown.wall) }
    }

    /// This node leads in `term`, with these voters. Acknowledgements of other terms do not count.
    pub(crate) fn begin(&self, term: u64, configs: Vec<BTreeSet<NodeId>>) {
        let mut state = self.state.write();
        if state.term != term {
            state.acked.clear();
            // `configs` includes the result of changes in earlier terms.
            state.upcoming = None;
            state.term = term;
        }
        if state.upcoming.as_ref().is_some_and(|upcoming| configs == std::slice::from_ref(upcoming)) {
            state.upcoming = None;
        }
        state.configs = configs;
        state.basis = self.basis(&state);
    }

    /// `voters` are about to become the voters. From now on a quorum of them must acknowledge as well: they may elect
    /// another leader before this node hears of the change.
    pub(crate) fn expect_voters(&self, voters: BTreeSet<NodeId>) {
        let mut state = self.state.write();
        state.upcoming = Some(voters);
        state.basis = self.basis(&state);
    }

    /// The expected change of voters has failed.
    pub(crate) fn clear_expected_voters(&self) {
        let mut state = self.state.write();
        state.upcoming = None;
        state.basis = self.basis(&state);
    }

    /// The voters of the leader of `term`, unless they are being changed.
    pub(crate) fn settled_voters(&self, term: u64) -> Option<Vec<NodeId>> {
        let state = self.state.read();
        let [voters] = state.configs.as_slice() else { return None };
        (state.term == term && state.upcoming.is_none()).then(|| voters.iter().copied().collect())
    }

    /// A member has acknowledged, in `term`, a message sent at `sent`.
    pub(crate) fn acknowledged(&self, term: u64, by: NodeId, sent: Stamp) {
        let mut state = self.state.write();
        if state.term > term {
            return;
        }
        if state.term < term {
            // `begin` was not called for this term yet, so its voters are not known.
            *state = State { term, ..State::default() };
        }
        let acked = state.acked.entry(by).or_insert(sent);
        *acked = (*acked).max(sent);
        state.basis = self.basis(&state);
        drop(state);
        let _nobody_waits = self.acknowledged.send(());
    }

    /// Promises the leader of `term` not to vote for L. `false` if this replica may have voted in a later term.
    pub(crate) fn promise(&self, term: u64) -> bool {
        self.promise.lock().give(term, Instant::now() + self.length)
    }

    /// LP2: whether this replica may vote in `term`, for another or for itself. If so, earlier terms get no more promises.
    /// `is_transfer`: the leader of the term before has sent the candidate.
    pub(crate) fn may_vote(&self, term: u64, is_transfer: bool) -> bool {
        if is_transfer {
            self.release_promise(term);
        }
        self.promise.lock().vote(term, Instant::now())
    }

    /// See [`Promise::release`].
    pub(crate) fn release_promise(&self, term: u64) {
        self.promise.lock().release(term);
    }

    /// Whether a promise of this replica is in force.
    pub(crate) fn is_promised(&self) -> bool {
        self.promise.lock().binds(Instant::now())
    }

    /// LP5: this node answers the next heartbeat of openraft for each follower whose acknowledgement still counts. `false` if
    /// there is none, or the leader needs none.
    pub(crate) fn offer_local_answers(&self) -> bool {
        let state = &mut *self.state.write();
        if state.basis == Basis::Now {
            return false;
        }
        let recent = state.acked.iter().filter(|(_, sent)| self.is_recent(**sent));
        state.local_answers = recent.map(|(node, _)| *node).collect();
        !state.local_answers.is_empty()
    }

    /// Whether this node answers a heartbeat of openraft for `follower`, in place of sending it.
    pub(crate) fn take_local_answer(&self, follower: NodeId) -> bool {
        let mut state = self.state.write();
        let is_offered = state.local_answers.contains(&follower);
        state.local_answers.retain(|node| *node != follower);
        is_offered
    }

    /// The next heartbeat of openraft must reach the followers.
    pub(crate) fn withdraw_local_answers(&self) {
        self.state.write().local_answers.clear();
    }

    /// Changes with every acknowledgement.
    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        self.acknowledged.subscribe()
    }

    /// Whether the lease of `term` covers `read_ts` at this moment.
    pub(crate) fn covers(&self, term: u64, read_ts: Timestamp) -> bool {
        self.end(term).is_some_and(|end| read_ts <= end)
    }

    /// The last timestamp that the lease of `term` covers at this moment.
    pub(crate) fn end(&self, term: u64) -> Option<Timestamp> {
        let basis = {
            let state = self.state.read();
            if state.term != term {
                return None;
            }
            state.basis
        };
        let wall = match basis {
            Basis::None => return None,
            Basis::Now => self.clock.wall(),
            Basis::Since(stamp) => {
                if !self.is_recent(stamp) {
                    return None;
                }
                stamp.wall
            }
        };
        let length = u64::try_from(self.length.as_nanos()).unwrap_or(u64::MAX);
        Some(Timestamp::new(wall.saturating_add(length), u32::MAX))
    }

    /// The other voters that have acknowledged no recent message, for an error message.
    pub(crate) fn silent_voters(&self) -> BTreeSet<NodeId> {
        // Longer than a renewal waits: a voter that answers during the renewal is not silent.
        let silent_after = self.length * 6 / 5;
        let (state, now) = (self.state.read(), self.clock.monotonic());
        let is_silent =
            |id: &NodeId| state.acked.get(id).is_none_or(|sent| now >= sent.monotonic + silent_after);
        let others = state.configs.iter().flatten().filter(|id| **id != self.node);
        others.copied().filter(is_silent).collect()
    }

    /// Whether less than 0.9 L have passed: the rates of monotonic clocks may differ by up to a tenth.
    fn is_recent(&self, sent: Stamp) -> bool {
        self.clock.monotonic() < sent.monotonic + self.length * 9 / 10
    }

    fn basis(&self, state: &State) -> Basis {
        let of_config = |config: &BTreeSet<NodeId>| {
            let needed = config.len() / 2 + 1 - usize::from(config.contains(&self.node));
            if needed == 0 {
                return Basis::Now;
            }
            let members = state.acked.keys().filter(|_| Bugs::default().has(Bug::LearnersRenewLease));
            let others = config.iter().filter(|id| **id != self.node).chain(members);
            let mut stamps: SmallVec<Stamp, 4> =
                others.filter_map(|id| state.acked.get(id).copied()).collect();
            stamps.sort_unstable_by(|a, b| b.cmp(a));
            stamps.get(needed - 1).map_or(Basis::None, |stamp| Basis::Since(*stamp))
        };
        // In a joint configuration both quorums must have acknowledged.
        let least = |a: Basis, b: Basis| match (a, b) {
            (Basis::None, _) | (_, Basis::None) => Basis::None,
            (Basis::Now, other) | (other, Basis::Now) => other,
            (Basis::Since(a), Basis::Since(b)) => Basis::Since(a.min(b)),
        };
        // Without configurations this node does not lead.
        let now = state.configs.iter().map(of_config).reduce(least).unwrap_or(Basis::None);
        state.upcoming.iter().map(of_config).fold(now, least)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::ManualClock;

    const L: Duration = Duration::from_secs(1);

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn lease() -> (Arc<ManualClock>, Lease) {
        let clock = Arc::new(ManualClock::default());
        let physical = clock.clone();
        let hybrid = Clock::in_memory(Arc::new(move || physical.wall()), Duration::ZERO);
        let lease = Lease::new(clock.clone(), hybrid, NodeId(1), L);
        (clock, lease)
    }

    fn at(clock: &ManualClock, ahead: Duration) -> Timestamp {
        Timestamp::new(clock.wall(), 0).add(ahead)
    }

    #[test]
    fn a_sole_voter_reads_both_clocks_now() {
        let (clock, lease) = lease();
        assert!(!lease.covers(1, at(&clock, Duration::ZERO)), "it does not lead yet");
        lease.begin(1, vec![nodes(&[1])]);
        for _ in 0..3 {
            assert!(lease.covers(1, at(&clock, L)));
            assert!(!lease.covers(1, at(&clock, L * 2)));
            assert!(!lease.covers(2, at(&clock, Duration::ZERO)));
            clock.advance(L * 100);
        }
    }

    #[test]
    fn with_three_voters_it_runs_from_when_the_acknowledged_message_was_sent() {
        let (clock, lease) = lease();
        lease.begin(5, vec![nodes(&[1, 2, 3])]);
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)));
        let sent = lease.stamp();
        clock.advance(L / 2);
        lease.acknowledged(5, NodeId(3), sent);
        assert!(lease.covers(5, at(&clock, Duration::ZERO)));
        assert!(!lease.covers(5, at(&clock, L)), "W + L is counted from when the message was sent");
        clock.advance(L * 4 / 10);
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)), "0.9 L have passed since the message was sent");
        lease.acknowledged(4, NodeId(2), lease.stamp());
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)), "an acknowledgement of an earlier term");
        lease.acknowledged(5, NodeId(9), lease.stamp());
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)), "a learner's acknowledgement");
    }

    #[test]
    fn a_suspended_monotonic_clock_does_not_extend_it() {
        let (clock, lease) = lease();
        lease.begin(5, vec![nodes(&[1, 2, 3])]);
        lease.acknowledged(5, NodeId(2), lease.stamp());
        clock.advance_wall(L * 60);
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)), "the wall clock says that a minute has passed");
    }

    #[test]
    fn it_covers_no_time_that_the_followers_have_not_seen() {
        let clock = Arc::new(ManualClock::default());
        let (physical, bound) = (clock.clone(), Arc::new(hybrid_clock::MemoryBound::default()));
        let hybrid = Clock::new(Arc::new(move || physical.wall()), bound, Default::default()).unwrap();
        hybrid.extend().unwrap();
        let before = hybrid.now().unwrap();
        let lease = Lease::new(clock.clone(), hybrid.clone(), NodeId(1), L);
        lease.begin(5, vec![nodes(&[1, 2, 3])]);
        // Beyond the stored bound: a message still carries the time before the jump, and is accepted.
        clock.advance_wall(L * 60);
        lease.acknowledged(5, NodeId(2), lease.stamp());
        assert_eq!(hybrid.last(), before);
        assert!(lease.covers(5, before));
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)));
        hybrid.extend().unwrap();
        lease.acknowledged(5, NodeId(2), lease.stamp());
        assert!(lease.covers(5, at(&clock, Duration::ZERO)));
    }

    #[test]
    fn voters_without_a_recent_acknowledgement_are_silent() {
        let (clock, lease) = lease();
        lease.begin(5, vec![nodes(&[1, 2, 3])]);
        lease.acknowledged(5, NodeId(2), lease.stamp());
        clock.advance(L);
        assert_eq!(lease.silent_voters(), nodes(&[3]));
        lease.acknowledged(5, NodeId(3), lease.stamp());
        clock.advance(L / 2);
        assert_eq!(lease.silent_voters(), nodes(&[2]));
    }

    #[test]
    fn both_quorums_of_a_joint_configuration_must_acknowledge() {
        let (clock, lease) = lease();
        lease.begin(5, vec![nodes(&[1]), nodes(&[1, 2, 3])]);
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)));
        lease.acknowledged(5, NodeId(2), lease.stamp());
        assert!(lease.covers(5, at(&clock, Duration::ZERO)));
        // A leader that is no longer a voter needs a majority of the voters.
        lease.begin(5, vec![nodes(&[2, 3, 4])]);
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)));
        lease.acknowledged(5, NodeId(4), lease.stamp());
        assert!(lease.covers(5, at(&clock, Duration::ZERO)));
    }

    #[test]
    fn expected_voters_must_acknowledge_already() {
        let (clock, lease) = lease();
        lease.begin(5, vec![nodes(&[1])]);
        assert!(lease.covers(5, at(&clock, L)));
        lease.expect_voters(nodes(&[1, 3, 4]));
        assert!(!lease.covers(5, at(&clock, Duration::ZERO)), "3 and 4 may have elected one of them");
        lease.acknowledged(5, NodeId(3), lease.stamp());
        assert!(lease.covers(5, at(&clock, Duration::ZERO)));
        lease.begin(5, vec![nodes(&[1, 3, 4])]);
        lease.begin(5, vec![nodes(&[1])]);
        assert!(lease.covers(5, at(&clock, L)), "the expected change has taken effect");
        lease.expect_voters(nodes(&[1, 3, 4]));
        lease.begin(6, vec![nodes(&[1])]);
        assert!(lease.covers(6, at(&clock, L)), "a new term has other voters");
        lease.expect_voters(nodes(&[1, 3, 4]));
        lease.clear_expected_voters();
        assert!(lease.covers(6, at(&clock, L)), "the change was refused");
    }
}
