//! Elections: a range without a leader gets one, and idle ranges cost almost nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::{Replica, Status};
use crate::election_timer::stretched;
use crate::raft::{Leadership, Message, Reply};
use crate::store::Shared;

/// The pause between two attempts to be elected, while other voters may still be bound by the lease of the last leader
/// (T7a).
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// How many attempts follow at that pace. They take longer than any voter is bound by a lease. If none succeeds, there
/// is no quorum, and one attempt per L is enough.
const ATTEMPTS: u32 = 40;

/// How many replicas of a node stand for election at once. A lost node may have led thousands of ranges. If all stood
/// together, their messages would delay each other so much that no election would succeed.
const CANDIDATES_MAX: usize = 32;

/// Limits how many replicas of a node stand for election at once.
pub(crate) struct Candidates {
    /// For all ranges.
    any: Semaphore,
    /// A second limit, for ranges that have requests.
    requested: Semaphore,
}

impl Default for Candidates {
    fn default() -> Candidates {
        let [requested, any] = [(); 2].map(|()| Semaphore::new(CANDIDATES_MAX));
        Candidates { requested, any }
    }
}

impl Replica {
    /// Handles a message of another replica of the range.
    pub(crate) async fn receive(&self, message: Message) -> Option<Reply> {
        if let Some(node) = message.asks_which() {
            self.group.reset_follower(node);
            let mut range = self.known_descriptor().ok().flatten()?;
            // The node counts in quorums before the change that gives it a vote is applied.
            if let Some(asking) = range.replicas.iter_mut().find(|replica| replica.node == node) {
                asking.voter |= self.group.all_voters().contains(&node);
            }
            return Some(Reply::range(range));
        }
        if let Some(node) = message.says_here() {
            // A leader never sends this message. If that node led the range, its replica is in quarantine or new.
            self.election_timer.lost(node);
        }
        if message.asks_for_vote() && self.may_have_forgotten_entries() {
            return Some(self.group.decline());
        }
        let candidate = message.pre_vote_for();
        if let Some(candidate) = candidate
            && self.declines_pre_vote(candidate).await
        {
            return Some(self.group.decline());
        }
        let leader = message.from_leader();
        if let Some(committed) = message.committed() {
            self.progress.committed(committed);
        }
        let reply = self.group.receive(message).await;
        if let Some((leader, quiescent)) = leader
            && reply.as_ref().is_some_and(Reply::follows)
        {
            self.election_timer.heard(leader, quiescent);
        }
        if let Some(candidate) = candidate
            && reply.as_ref().is_some_and(Reply::grants)
            && self.stands_earlier(candidate)
        {
            self.group.defer_campaign();
        }
        if self.keeps_up() { reply } else { reply.map(Reply::unapplied) }
    }

    /// Whether this replica is empty, although its node may have acknowledged entries of the range: in a replica that was
    /// deleted, or on a disk that was replaced by an older copy. Its vote could elect a candidate that lacks them.
    fn may_have_forgotten_entries(&self) -> bool {
        let is_first = self.has_missed_split.load(Ordering::Acquire) && !self.group.has_vote_without_log();
        !is_first && matches!(self.known_descriptor(), Ok(None))
    }

    /// Whether `candidate` stands for election before this node.
    fn stands_earlier(&self, candidate: NodeId) -> bool {
        let voters = self.group.all_voters();
        let delay = |node| self.election_timer.election_delay(self.id, node, &voters);
        delay(candidate) < delay(self.shared.node)
    }

    /// Whether the range needs no other leader, so that a node that restarts does not replace the current one. If this
    /// replica leads, it sends the candidate a heartbeat, but stays quiescent: a node with thousands of replicas would
    /// otherwise wake all leaders. A follower asks its quiescent leader for a heartbeat, because the candidate may know
    /// better that the leader is gone.
    async fn declines_pre_vote(&self, candidate: NodeId) -> bool {
        if self.is_leading() || self.is_taking_over() {
            self.group.announce_leader(candidate).await;
            return true;
        }
        let declines = self.election_timer.quiescent_leader().is_some_and(|leader| leader != candidate);
        if declines && let Some(leader) = self.election_timer.expect_heartbeat() {
            self.ask_for_heartbeat(leader);
        }
        declines
    }

    /// Whether this replica was elected, and leads as soon as the first entry of its term is applied. It sends no regular
    /// heartbeats until then, and on a slow disk that takes longer than the followers wait.
    fn is_taking_over(&self) -> bool {
        let transferred = self.transferred_term.load(Ordering::Acquire);
        let is_following = matches!(*self.status.borrow(), Status::Following(_));
        let Leadership::Here(term) = self.group.leadership() else { return false };
        is_following && term > transferred && self.group.may_take_over(term)
    }

    fn ask_for_heartbeat(&self, leader: NodeId) {
        let Shared { transport, env, node, config, .. } = &*self.shared;
        let asking = transport.call(leader, self.id, Message::here(*node), config.lease);
        // The answer is the heartbeat.
        env.spawn("ask-leader", async move { drop(asking.await) });
    }

    /// Whether this replica leads, or has a leader that sends heartbeats.
    pub(crate) fn is_led(&self) -> bool {
        self.is_leading() || self.election_timer.is_led()
    }

    /// Whether this replica has had no leader for longer than elections take.
    pub(crate) fn is_expired(&self) -> bool {
        matches!(&*self.status.borrow(), Status::Following(_)) && self.election_timer.is_expired()
    }

    /// Whether this replica leads the range, and `node` is neither a member nor becomes one by a change in progress.
    pub(crate) async fn confirms_removal(&self, node: NodeId) -> bool {
        let is_removed = || {
            let applied = self.descriptor().is_ok_and(|range| range.replicas.iter().all(|r| r.node != node));
            applied && !self.group.members().contains(&node)
        };
        let Some(incarnation) = self.incarnation().filter(|_| is_removed()) else { return false };
        let Ok(now) = self.shared.clock.wait_now().await else { return false };
        // A leader with a lease knows the members.
        range::Proposer::renew_lease(&*incarnation.proposer, now).await && is_removed()
    }

    /// Whether this replica leads the range, and `node` has no vote there, so that nothing depends on the votes and
    /// acknowledgements of `node`.
    pub(crate) async fn has_no_vote(&self, node: NodeId) -> bool {
        let is_no_voter =
            || self.applied_index().is_some_and(|applied| self.group.has_no_vote(node, applied));
        let Some(incarnation) = self.incarnation().filter(|_| is_no_voter()) else { return false };
        let Ok(now) = self.shared.clock.now() else { return false };
        // A leader with a lease knows the members.
        range::Proposer::renew_lease(&*incarnation.proposer, now).await && is_no_voter()
    }

    /// Whether this replica leads the range, and a quorum has acknowledged it within the length of a lease.
    pub(crate) async fn has_quorum(&self) -> bool {
        let Some(incarnation) = self.incarnation() else { return false };
        let Ok(now) = self.shared.clock.wait_now().await else { return false };
        range::Proposer::renew_lease(&*incarnation.proposer, now).await
    }

    /// This node cannot reach `node` any more: the ranges that it led need another leader, quiescent or not.
    pub(crate) fn lost(&self, node: NodeId) {
        self.election_timer.lost(node);
    }

    /// See [`crate::Store::doubt_leader`].
    pub(crate) fn doubt_leader(&self) {
        self.election_timer.doubt();
        if self.is_leading() {
            // Its heartbeats show whether it has a quorum.
            self.wake();
        }
    }

    /// This node can reach `node` again.
    pub(crate) async fn found(&self, node: NodeId) {
        if self.is_leading() {
            self.group.has_returned(node);
            self.group.reset_backoff(node).await;
        } else if !self.is_led() {
            self.group.reset_campaign();
            self.election_timer.retry_now();
            if self.leaseholder() == Some(node) && self.group.is_leaving() {
                // A non-voter asks for no votes, so a quiescent leader would not learn that it is missed.
                self.ask_for_heartbeat(node);
            }
        }
    }

    /// Tells the other members that this node has a replica now.
    pub(crate) async fn announce(&self) {
        let here = self.shared.node;
        let members = self.group.members().into_iter().filter(|node| *node != here);
        let telling = members.map(|node| {
            self.shared.transport.call(node, self.id, Message::here(here), self.shared.config.lease)
        });
        // A leader that misses this message retries by itself later.
        drop(futures::future::join_all(telling).await);
    }

    /// Stands for election whenever the leader has been silent for L. openraft's own timers run only on leaders: the
    /// timers of thousands of followers would cost more than everything else.
    pub(super) async fn run_election_timer(self: Arc<Self>) {
        let mut status = self.status.subscribe();
        loop {
            if status.wait_for(|status| !matches!(status, Status::Leading(_))).await.is_err() {
                return;
            }
            if !status.borrow().is_open() {
                return;
            }
            let ended = |status: &Status| !matches!(status, Status::Following(_));
            let since = tokio::select! {
                biased;
                _ = status.wait_for(ended) => continue,
                since = self.election_timer.expired() => since,
            };
            let voters = self.group.all_voters();
            if !voters.contains(&self.shared.node) || voters.len() == 1 {
                if self.group.is_sole_voter() && !matches!(self.group.leadership(), Leadership::Here(_)) {
                    self.elect().await;
                }
                // This replica cannot stand for election. Look again after a while, since the membership may change.
                tokio::select! {
                    biased;
                    _ = status.wait_for(ended) => {}
                    () = tokio::time::sleep(self.shared.config.lease) => {}
                }
                continue;
            }
            let delay = self.election_timer.election_delay(self.id, self.shared.node, &voters);
            let mut pause = stretched(delay, self.group.voter_distance());
            while self.election_timer.silent_since(since) {
                tokio::select! {
                    biased;
                    _ = status.wait_for(ended) => break,
                    () = self.election_timer.retry_requested() => {}
                    () = tokio::time::sleep(pause) => {}
                }
                tokio::select! {
                    biased;
                    _ = status.wait_for(ended) => break,
                    () = self.campaign(since) => {}
                }
                pause = self.shared.config.lease;
            }
        }
    }

    /// Stands for election several times, once [`Candidates`] allows it. Ranges with requests have a limit of their
    /// own, so that idle ranges do not delay them.
    async fn campaign(&self, since: Instant) {
        let Candidates { requested, any } = &self.shared.candidates;
        let urgent = async {
            self.requested.notified().await;
            requested.acquire().await
        };
        let permit = tokio::select! {
            biased;
            permit = any.acquire() => permit,
            permit = urgent => permit,
        };
        let Ok(_permit) = permit else { return };
        // Most attempts only wait if the voters are far.
        let waiting = self.group.voter_distance().as_millis() * 6 / RETRY_PAUSE.as_millis();
        for _ in 0..ATTEMPTS + waiting as u32 {
            if !self.election_timer.silent_since(since) {
                return;
            }
            self.elect().await;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Asks for votes once. `false` if the replica is closed.
    pub(super) async fn elect(&self) -> bool {
        let asked = self.group.elect().await;
        if let Err(error) = &asked {
            tracing::debug!(range = %self.id, %error, "cannot stand for election");
        }
        asked.is_ok()
    }
}
