//! [`Group`]: the Raft group of a range, without openraft's types.

use std::collections::{BTreeMap, BTreeSet};
use std::future::IntoFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::{Env, Rng};
use base::metrics::Gauge;
use base::topology::DISTANT_FROM;
use base::{GroupId, NodeId};
use futures::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::impls::EmptyNode;
use openraft::raft::{Precondition, TransferLeaderError, VoteRequest, VoteResponse};
use openraft::type_config::alias::{CommittedLeaderIdOf, SnapshotOf};
use openraft::{ChangeMembers, EntryPayload, ServerState, SnapshotPolicy, StepDownPolicy};
use parking_lot::Mutex;
use proto::wire::replication::{LogId, Proposal, Vote};
use smallvec::SmallVec;

use super::campaign::{Campaign, Voting};
use super::codec::{log_id_from, log_id_to, stored_membership_to, vote_to};
use super::entry_trace::EntryTrace;
use super::follower_nodes::FollowerNodes;
use super::instance::{self, Instance, LeadershipWatch, Running};
use super::log_retention::LogRetention;
use super::log_store::LogStore;
use super::membership;
use super::network::{Head, Message, Peers, Piece, Reply, Request, Response, Transport};
use super::proposal_gate::ProposalGate;
use super::runtime::scope;
use super::snapshot::{RangeSnapshot, Staging};
use super::snapshot_rate::SnapshotRate;
use super::state_machine::StateMachine;
use super::types::{Completion, RaftVote, SharedProposal, SnapshotMeta, Types, Verdicts, WriteResult};
use crate::config::Config;
use crate::lease::Lease;
use crate::planted::{Bug, Bugs};
use crate::store::Members;

/// New members have caught up once a round takes no longer than this. Writes may have to wait for them this long.
const ROUND_MAX: Duration = Duration::from_millis(200);
/// A distant member needs longer for each round. After this many rounds it does not get any closer.
const ROUNDS: u32 = 10;
/// A member without progress for this long does not catch up. For example, its disk is full.
const STUCK_AFTER: Duration = Duration::from_secs(45);
/// How long to wait for a purge. It continues by itself later.
const PURGE_WAIT_MAX: Duration = Duration::from_secs(1);

/// The parameters of a group.
pub(crate) struct GroupConfig<'a> {
    /// This node.
    pub(crate) node: NodeId,
    /// The Raft group.
    pub(crate) id: GroupId,
    /// Timing.
    pub(crate) config: &'a Config,
    /// Has the random numbers for openraft.
    pub(crate) env: Env,
    /// Stages pieces of snapshots.
    pub(crate) staging: Staging,
    /// How to reach the other replicas.
    pub(crate) transport: Arc<dyn Transport>,
    /// Limits the snapshots of this node.
    pub(crate) snapshot_rate: Arc<SnapshotRate>,
    /// What the leaders of this node share for each other node.
    pub(crate) follower_nodes: Arc<FollowerNodes>,
    /// Renewed by the acknowledgements of followers.
    pub(crate) lease: Arc<Lease>,
    /// Sent to the followers with every message.
    pub(crate) quiescent: Arc<AtomicBool>,
    /// Counts the replicas that hibernate.
    pub(crate) hibernating: Gauge,
    /// Planted bugs.
    pub(crate) bugs: Bugs,
}

/// This node's member of a Raft group. Its interface hides openraft's types.
pub(crate) struct Group {
    id: GroupId,
    node: NodeId,
    instance: Instance,
    log: LogStore,
    env: Env,
    rng: Rng,
    staging: Arc<Staging>,
    log_retention: LogRetention,
    /// The replica was opened with a vote and without a log.
    vote_without_log: bool,
    /// T7a: the replica was opened less than L ago, with a vote for another node or a candidacy on its disk. It does not
    /// hibernate meanwhile.
    voting_suspended: Mutex<Option<Running>>,
    /// When to ask for votes, while there is no leader.
    campaign: Mutex<Campaign>,
    lease: Arc<Lease>,
    proposal_gate: Arc<ProposalGate>,
    /// See [`Group::tick`].
    ticks: AtomicBool,
    /// See [`Group::allow_heartbeats`].
    heartbeats_allowed: AtomicBool,
    bugs: Bugs,
}

/// The leader, as far as this replica knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leadership {
    /// This replica leads, in this term.
    Here(u64),
    /// Another replica leads, or no leader is known.
    Elsewhere(Option<NodeId>),
}

/// The outcome of a proposed entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It was committed and applied. For each command: whether it had an effect.
    Judged(Verdicts),
    /// It is in no log and never will be.
    Refused,
    /// Not known here.
    Unknown,
}

/// The replica does not hibernate while this exists.
pub(crate) struct Awake {
    _raft: Option<Running>,
}

/// Why an operation of a group failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("replication of {range}: {why}")]
pub(crate) struct GroupError {
    /// The Raft group.
    pub(crate) range: GroupId,
    /// The cause, for people.
    pub(crate) why: String,
}

fn raft_config(group: GroupId, config: &Config) -> openraft::Config {
    let millis = |d: Duration| u64::try_from(d.as_millis()).unwrap_or(u64::MAX).max(1);
    openraft::Config {
        cluster_name: group.to_string(),
        // How long openraft waits for the answer to a heartbeat. A leader without an answer for L accepts no writes,
        // so the timeout is as long as possible, for distant followers. Heartbeats are sent more often
        // ([`Group::is_ticking`]).
        heartbeat_interval: millis(config.lease * 6 / 10),
        election_timeout_min: millis(config.lease * 7 / 10),
        // openraft's lease, during which a follower votes for no other node: our L.
        election_timeout_max: millis(config.lease),
        // Ranges have no timers in openraft. `Replica::run_election_timer` decides when a follower stands for
        // election.
        enable_tick: false,
        enable_elect: false,
        enable_pre_vote: Some(true),
        // T7a: with this, a replica that led before a restart would get votes within its old lease.
        enable_leader_restore: Some(false),
        // T7a: leadership moves only by our own transfer.
        removed_leader_step_down: StepDownPolicy::Never,
        // `Peer::append` detects followers that have lost their log. The conflicts that it lets pass come from a new,
        // empty replica, or are late. After them, openraft must search for the end of the follower's log again.
        allow_log_reversion: Some(true),
        // `Group::truncate` orders snapshots and purges.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // openraft allocates this for every group, and our proposer has only a few entries in flight.
        api_batch_capacity: Some(16),
        ..openraft::Config::default()
    }
}

impl Group {
    /// Opens the instance, which applies again the entries that it knows to be committed. If the disk has a vote for
    /// another node or a candidacy, the replica neither votes nor stands until [`Group::resume_voting`] is called (T7a).
    pub(crate) async fn open(
        with: GroupConfig<'_>,
        log: LogStore,
        machine: StateMachine,
    ) -> Result<Group, GroupError> {
        let group = with.id;
        let error = |why: String| GroupError { range: group, why };
        let config = raft_config(group, with.config).validate().map_err(|e| error(e.to_string()))?;
        // LP2: openraft may have stored a candidacy during a promise.
        let may_have_promised = log.vote().is_some_and(|vote| vote.node != with.node || !vote.committed);
        let voting_suspended = may_have_promised && !with.bugs.has(Bug::VoteWithinLease);
        let vote_without_log = log.vote().is_some() && log.is_empty();
        let (env, rng) = (with.env.clone(), with.env.rng().clone());
        let log_retention = LogRetention::default();
        let proposal_gate = ProposalGate::new(env.clone(), with.lease.clone());
        let peers = Peers {
            group,
            log_retention: log_retention.clone(),
            snapshot_rate: with.snapshot_rate,
            follower_nodes: with.follower_nodes,
            bugs: with.bugs.clone(),
            transport: with.transport,
            lease: with.lease.clone(),
            quiescent: with.quiescent,
            hibernation: Arc::default(),
            env: with.env,
        };
        let parts = instance::Parts {
            node: with.node,
            config: Arc::new(config),
            peers,
            log: log.clone(),
            lease: with.config.lease,
            hibernate_after: with.config.hibernate_after,
            hibernating: with.hibernating,
        };
        let instance = Instance::open(parts, machine).await.map_err(error)?;
        let voting_suspended = Mutex::new(if voting_suspended { instance.running().await } else { None });
        let campaign = Mutex::default();
        let (ticks, heartbeats_allowed) = (AtomicBool::new(false), AtomicBool::new(true));
        let staging = Arc::new(with.staging);
        Ok(Group {
            id: group,
            node: with.node,
            instance,
            log,
            env,
            rng,
            staging,
            log_retention,
            vote_without_log,
            voting_suspended,
            campaign,
            lease: with.lease,
            proposal_gate,
            ticks,
            heartbeats_allowed,
            bugs: with.bugs,
        })
    }

    fn error(&self, why: impl std::fmt::Display) -> GroupError {
        GroupError { range: self.id, why: why.to_string() }
    }

    async fn scoped<F: Future>(&self, work: F) -> F::Output {
        scope(self.rng.next_u64(), work).await
    }

    /// The running instance. Ends a hibernation.
    async fn raft(&self) -> Result<Running, GroupError> {
        self.instance.running().await.ok_or_else(|| self.error("closed"))
    }

    /// Ends a hibernation, and prevents the next one.
    pub(crate) async fn stay_awake(&self) -> Awake {
        Awake { _raft: self.instance.running().await }
    }

    /// Whether the replica hibernates.
    #[cfg(test)]
    pub(crate) fn is_hibernating(&self) -> bool {
        self.instance.is_hibernating()
    }

    /// H2: whether this replica has promised not to vote while it hibernated, or just before. Ask this while the
    /// instance runs: until then a heartbeat can renew the promise.
    fn is_bound(&self) -> bool {
        self.instance.is_bound() && !self.bugs.has(Bug::VoteAfterHibernation)
    }

    /// LP2: whether this replica has promised not to vote, in answer to a heartbeat between nodes.
    fn is_promised(&self) -> bool {
        self.lease.is_promised() && !self.bugs.has(Bug::VoteDespitePromise)
    }

    /// LP1: whether this replica follows `leader` in `term`, and has its log up to `index`. This counts as a heartbeat for the
    /// hibernation, so that a write to an awake range does not wait for new instances.
    pub(crate) fn follows(&self, leader: NodeId, term: u64, index: u64) -> bool {
        self.instance.keep_running();
        // A log that ends with an entry of the leader is a prefix of the leader's log.
        self.log.vote() == Some(Vote { term, node: leader, committed: true })
            && !self.has_left(term)
            && self.log.last().is_some_and(|last| last.term == term && last.index >= index)
    }

    /// See [`LogStore::has_left`].
    pub(crate) fn has_left(&self, term: u64) -> bool {
        self.log.has_left(term)
    }

    /// The other members, each with the last index that it has acknowledged to this leader in `term`.
    pub(crate) fn acknowledged(&self, term: u64) -> SmallVec<(NodeId, Option<u64>), 4> {
        let members: SmallVec<NodeId, 5> =
            self.instance.role(|role| role.membership_config.nodes().map(|(id, _)| NodeId(*id)).collect());
        let others = members.into_iter().filter(|node| *node != self.node);
        others.map(|node| (node, self.log_retention.acknowledged(node, term))).collect()
    }

    /// A follower has answered a heartbeat between nodes. Returns whether it is known to keep up with applying.
    pub(crate) fn heard_from(&self, follower: NodeId) -> bool {
        self.log_retention.heard_from(follower)
    }

    /// Gives a group without a log its first members, and stands for election. Every member may call this, with the
    /// same members. Does nothing if the group has a log.
    pub(crate) async fn initialize(
        &self,
        voters: impl IntoIterator<Item = NodeId>,
    ) -> Result<(), GroupError> {
        let raft = self.raft().await?;
        let initialized = self.scoped(raft.is_initialized()).await.map_err(|e| self.error(e))?;
        if initialized {
            return Ok(());
        }
        let members: BTreeMap<u64, EmptyNode> = voters.into_iter().map(|n| (n.0, EmptyNode::new())).collect();
        self.scoped(raft.initialize(members)).await.map_err(|e| self.error(e))
    }

    /// The current voters: one set, or two during a joint configuration.
    pub(crate) fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        self.instance.role(|role| {
            let configs = role.membership_config.get_joint_config();
            configs.iter().map(|config| config.iter().copied().map(NodeId).collect()).collect()
        })
    }

    /// All voters of the current configuration, sorted.
    pub(crate) fn all_voters(&self) -> Vec<NodeId> {
        let all: BTreeSet<NodeId> = self.voters().into_iter().flatten().collect();
        all.into_iter().collect()
    }

    /// The round trip to the nearest followers that form a quorum with this replica, and take pipelined appends.
    pub(crate) fn quorum_round_trip(&self) -> Option<Duration> {
        let voters = self.all_voters();
        let others = voters.iter().filter(|node| **node != self.node);
        let mut round_trips: Vec<Duration> =
            others.filter_map(|node| self.instance.round_trip(*node)).collect();
        round_trips.sort_unstable();
        round_trips.get((voters.len() / 2).checked_sub(1)?).copied()
    }

    /// The round trip to the farthest voter; zero if all are in this region.
    pub(crate) fn voter_distance(&self) -> Duration {
        let topology = self.env.topology();
        if !topology.has_far_nodes() {
            return Duration::ZERO;
        }
        self.all_voters().into_iter().map(|node| topology.round_trip(node)).max().unwrap_or_default()
    }

    /// Whether a member is in a distant region.
    pub(crate) fn has_distant_member(&self) -> bool {
        let topology = self.env.topology();
        topology.has_far_nodes()
            && self.members().into_iter().any(|node| topology.round_trip(node) >= DISTANT_FROM)
    }

    /// Whether this replica is the only voter.
    pub(crate) fn is_sole_voter(&self) -> bool {
        self.voters() == [BTreeSet::from([self.node])]
    }

    /// Whether this replica has no vote, or loses it by a change that has begun.
    pub(crate) fn is_leaving(&self) -> bool {
        self.voters().last().is_some_and(|newest| !newest.contains(&self.node))
    }

    /// A leader that was removed from the range still leads for a moment. It must not change the members any more.
    fn check_member(&self) -> Result<(), GroupError> {
        match self.members().contains(&self.node) {
            true => Ok(()),
            false => Err(self.error("this node is no longer a member")),
        }
    }

    /// Proposes a change of learners.
    async fn change_learners(
        &self,
        term: u64,
        change: ChangeMembers<u64, EmptyNode>,
    ) -> Result<(), GroupError> {
        let raft = self.raft().await?;
        self.proposal_gate.wait(&raft).await;
        let changing = raft.change_membership_if(change, true, [leads_in(term)]);
        self.scoped(changing).await.map(drop).map_err(|e| self.error(e))
    }

    /// Adds these nodes as learners, unless they are voters, and lets them catch up. Returns once they have nearly
    /// everything. For `term` see [`Group::change_members`].
    pub(crate) async fn add_learners(&self, term: u64, nodes: &BTreeSet<NodeId>) -> Result<(), GroupError> {
        self.check_member()?;
        for node in nodes.difference(&self.members()) {
            // openraft itself would wait only until few log entries are missing. Then an empty replica of a large
            // range with a short log would become a voter that is of no use in a quorum.
            let new = ChangeMembers::AddNodes(BTreeMap::from([(node.0, EmptyNode::new())]));
            self.change_learners(term, new).await?;
        }
        let voters: BTreeSet<NodeId> = self.all_voters().into_iter().collect();
        let new: Vec<NodeId> = nodes.difference(&voters).copied().collect();
        // In rounds, as in Ongaro's thesis (4.2.1): each round transfers what was written during the last one, until
        // that is little.
        for _ in 0..ROUNDS {
            let begun = tokio::time::Instant::now();
            self.catch_up(&new).await?;
            if begun.elapsed() < ROUND_MAX + self.env.topology().farthest() {
                break;
            }
        }
        Ok(())
    }

    /// Waits until these nodes have the whole current log.
    async fn catch_up(&self, nodes: &[NodeId]) -> Result<(), GroupError> {
        let begun = tokio::time::Instant::now();
        let raft = self.raft().await?;
        let mut metrics = raft.data_metrics();
        let all = metrics.borrow_watched().last_log.as_ref().map(log_id_from);
        for node in nodes {
            loop {
                let has = {
                    let metrics = metrics.borrow_watched();
                    let followers = metrics
                        .replication
                        .as_ref()
                        .ok_or_else(|| self.error("this replica no longer leads"))?;
                    followers.get(&node.0).and_then(|matched| matched.as_ref().map(log_id_from))
                };
                if has >= all {
                    break;
                }
                let moved = self.log_retention.last_progress(*node).map_or(begun, |moved| moved.max(begun));
                if moved.elapsed() > STUCK_AFTER {
                    return Err(self.error(format!("{node} does not catch up with the log")));
                }
                if let Ok(changed) = tokio::time::timeout(STUCK_AFTER / 10, metrics.changed()).await {
                    changed.map_err(|_| self.error("closed"))?;
                }
            }
        }
        Ok(())
    }

    /// Gives these members their roles, and removes all other members. Returns once that is done. This replica leads in
    /// `term`, and has applied an entry of it.
    pub(crate) async fn change_members(&self, term: u64, wanted: &Members) -> Result<(), GroupError> {
        let Members { voters, non_voters } = wanted;
        let kept: BTreeSet<u64> = non_voters.iter().map(|node| node.0).collect();
        self.check_member()?;
        let vote_now: BTreeSet<NodeId> = self.all_voters().into_iter().collect();
        let learn =
            self.members().into_iter().filter(|node| !vote_now.contains(node) && !voters.contains(node));
        let learn: BTreeSet<u64> = learn.map(|node| node.0).filter(|node| !kept.contains(node)).collect();
        let voters: BTreeSet<u64> = voters.iter().map(|node| node.0).collect();
        let raft = self.raft().await?;
        let reading = raft.with_raft_state(|state| state.membership_state.effective().clone());
        let first = self.scoped(reading).await.map_err(|e| self.error(e))?;
        let (mut since, mut members) = (*first.log_id(), first.membership().clone());
        loop {
            members = membership::towards(&members, &voters, &kept).map_err(|e| self.error(e))?;
            self.proposal_gate.wait(&raft).await;
            let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: since };
            let step =
                raft.append_membership(members.clone(), EntryPayload::Blank, [leads_in(term), unchanged]);
            since = Some(self.scoped(step).await.map_err(|e| self.error(e))?.log_id);
            if members.get_joint_config().len() == 1 {
                break;
            }
        }
        if !learn.is_empty() {
            // The change above removes voters only.
            self.change_learners(term, ChangeMembers::RemoveNodes(learn)).await?;
        }
        Ok(())
    }

    /// Every member, learners included.
    pub(crate) fn members(&self) -> BTreeSet<NodeId> {
        self.instance.role(|role| role.membership_config.nodes().map(|(id, _)| NodeId(*id)).collect())
    }

    /// The voters that have lost log entries which they had acknowledged to this leader.
    pub(crate) fn lost_log(&self) -> BTreeSet<NodeId> {
        let mut lost = self.log_retention.without_log();
        lost.retain(|node| self.all_voters().contains(node));
        lost
    }

    /// If this replica leads: the other voters that lack entries up to this index, have lost log entries, or do not
    /// keep up with applying.
    pub(crate) fn behind(&self, index: u64) -> BTreeSet<NodeId> {
        let mut behind = self.lost_log();
        let stalled = self.log_retention.stalled();
        let others = self.all_voters().into_iter().filter(|node| *node != self.node);
        let Some(raft) = self.instance.if_running() else { return behind };
        let metrics = raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let Some(followers) = &metrics.replication else { return behind };
        let has =
            |node: &NodeId| followers.get(&node.0).and_then(|matched| matched.as_ref().map(|id| id.index));
        behind.extend(others.filter(|node| has(node).unwrap_or(0) < index || stalled.contains(node)));
        behind
    }

    /// A follower is reachable again. Until it answers this leader, its log is not known.
    pub(crate) fn has_returned(&self, node: NodeId) {
        self.log_retention.applies(node, false);
    }

    /// Whether `node` has no vote, according to a membership that was committed at or before the index `applied`.
    pub(crate) fn has_no_vote(&self, node: NodeId, applied: u64) -> bool {
        self.instance.role(|role| {
            let members = &role.membership_config;
            let is_applied = members.log_id().as_ref().is_some_and(|since| since.index <= applied);
            is_applied && members.voter_ids().all(|voter| voter != node.0)
        })
    }

    /// Asks a follower to stand for election now, in spite of the leases that it and the other followers have granted.
    /// The caller no longer serves in this term (T7).
    pub(crate) async fn transfer(&self, to: NodeId) -> Result<(), GroupError> {
        // The election timer of a leader has long expired.
        self.defer_campaign();
        self.scoped(self.raft().await?.trigger().transfer_leader(to.0)).await.map_err(|e| self.error(e))
    }

    /// Ends the leadership of `term` after a failed transfer to `target`, so that this replica can stand for election again.
    /// openraft has no operation for that. So the replica votes for `target` in the next term, and tells nobody: that is
    /// like a vote whose answer is lost.
    pub(crate) async fn step_down(&self, term: u64, target: NodeId) -> Result<(), GroupError> {
        self.lease.release_promise(term + 1);
        let longer_log = log_id_to(LogId { term: term + 1, index: 0 });
        let mut request = VoteRequest::new(RaftVote::new(term + 1, target.0), Some(longer_log));
        request.leadership_transfer_from = self.log.vote().filter(|vote| vote.term == term).map(vote_to);
        self.scoped(self.raft().await?.vote(request)).await.map(drop).map_err(|e| self.error(e))
    }

    /// The leader.
    pub(crate) fn leadership(&self) -> Leadership {
        let led = self.instance.role(|role| {
            let vote = &role.vote;
            let here = vote.committed && vote.leader_id.voted_for == self.node.0;
            (here && role.state == ServerState::Leader).then_some(vote.leader_id.term)
        });
        match led {
            Some(term) => Leadership::Here(term),
            None => Leadership::Elsewhere(self.instance.leader().filter(|node| *node != self.node)),
        }
    }

    /// Waits for changes of [`Group::leadership`].
    pub(crate) fn watch_leadership(&self) -> LeadershipWatch {
        self.instance.watch()
    }

    /// Stands for election now, if the replica may vote and does not wait for votes already.
    pub(crate) async fn elect(&self) -> Result<(), GroupError> {
        let raft = self.raft().await?;
        if self.is_voting_suspended() || self.is_bound() || self.is_promised() || self.awaits_votes() {
            return Ok(());
        }
        let answered = self.votes_due();
        self.campaign.lock().defer(answered);
        self.scoped(raft.trigger().elect(true)).await.map_err(|e| self.error(e))
    }

    /// When the voters of other regions can have answered a request that is sent now.
    fn votes_due(&self) -> tokio::time::Instant {
        tokio::time::Instant::now() + self.voter_distance() * 5 / 4
    }

    /// Stands for election, as openraft does by itself after a successful pre-vote.
    #[cfg(test)]
    pub(crate) async fn elect_without_pre_vote(&self) {
        let raft = self.raft().await.expect("it is open");
        self.scoped(raft.trigger().elect(false)).await.expect("it runs");
    }

    /// Another candidate is about to win: does not stand for election for half a lease.
    pub(crate) fn defer_campaign(&self) {
        let until = self.votes_due() + self.lease.length() / 2;
        self.campaign.lock().defer(until);
    }

    /// See [`Campaign::stop_awaiting_winner`].
    pub(crate) fn stop_awaiting_winner(&self) {
        self.campaign.lock().stop_awaiting_winner();
    }

    /// See [`Campaign::may_take_over`].
    pub(crate) fn may_take_over(&self, term: u64) -> bool {
        self.campaign.lock().may_take_over(term)
    }

    /// A voter is reachable again.
    pub(crate) fn reset_campaign(&self) {
        self.campaign.lock().reset();
    }

    /// Whether the replica must not ask for votes now. See [`Campaign`].
    fn awaits_votes(&self) -> bool {
        let is_led = self.instance.leader().is_some();
        let term = self
            .instance
            .role(|role| (role.state == ServerState::Candidate).then_some(role.vote.leader_id.term));
        let answered = self.votes_due();
        let mut campaign = self.campaign.lock();
        if campaign.is_new(term) {
            campaign.defer(answered);
        }
        campaign.awaits_votes(term, is_led, &self.rng)
    }

    /// Asks every follower to acknowledge this leader, which renews its lease.
    pub(crate) async fn heartbeat(&self) -> Result<(), GroupError> {
        if self.instance.is_stopped_follower() {
            return Ok(());
        }
        self.lease.withdraw_local_answers();
        self.scoped(self.raft().await?.trigger().heartbeat()).await.map_err(|e| self.error(e))
    }

    /// A node is reachable again: if this replica leads, it sends to it at once.
    pub(crate) async fn reset_backoff(&self, node: NodeId) {
        let Some(raft) = self.instance.if_running() else { return };
        if let Err(error) = self.scoped(raft.trigger().reset_backoff([node.0])).await {
            tracing::debug!(range = %self.id, %error, "closed");
        }
    }

    /// A follower has no data. If this replica leads, it replicates to the follower from the beginning. A voter that has
    /// lost log entries still has to be removed.
    pub(crate) fn reset_follower(&self, node: NodeId) {
        self.log_retention.reset(node, self.all_voters().contains(&node));
    }

    /// If this replica leads: sends a heartbeat to a replica that is new or was away. That replica may have the whole
    /// log and not know the commit index.
    pub(crate) async fn announce_leader(&self, node: NodeId) {
        self.reset_backoff(node).await;
        if let Err(error) = self.heartbeat().await {
            tracing::debug!(range = %self.id, %error, "closed");
        }
    }

    /// Whether this replica, if it leads, sends regular heartbeats.
    pub(crate) fn tick(&self, on: bool) {
        self.ticks.store(on, Ordering::Release);
    }

    /// Whether this leader may send heartbeats. Without them the followers elect another leader.
    pub(crate) fn allow_heartbeats(&self, on: bool) {
        self.heartbeats_allowed.store(on, Ordering::Release);
    }

    /// What [`Group::tick`] has set last.
    pub(crate) fn wants_ticks(&self) -> bool {
        self.ticks.load(Ordering::Acquire)
    }

    /// Whether regular heartbeats are due.
    pub(crate) fn is_ticking(&self) -> bool {
        self.wants_ticks() && self.heartbeats_allowed.load(Ordering::Acquire)
    }

    /// Whether the replica was opened with a vote but without a log, like a replica that was removed and added again.
    pub(crate) fn has_vote_without_log(&self) -> bool {
        self.vote_without_log
    }

    /// Whether the stored vote is for this replica.
    pub(crate) fn has_own_vote(&self) -> bool {
        self.log.vote().is_some_and(|vote| vote.node == self.node)
    }

    /// T7a: whether this replica must not vote yet.
    pub(crate) fn is_voting_suspended(&self) -> bool {
        self.voting_suspended.lock().is_some()
    }

    /// T7a: L has passed since the instance was opened, so the replica may vote.
    pub(crate) fn resume_voting(&self) {
        *self.voting_suspended.lock() = None;
    }

    /// Proposes an entry. It is refused if this replica does not lead in `term` any more. Does not wait; entries reach
    /// the log in the order of the calls. `done` is called once, on any task or thread, possibly before this returns.
    pub(crate) fn propose(&self, term: u64, proposal: Proposal, done: impl FnOnce(Outcome) + Send + 'static) {
        self.propose_traced(term, proposal, None, done);
    }

    /// [`Group::propose`] for an entry that may have a trace.
    pub(crate) fn propose_traced(
        &self,
        term: u64,
        proposal: Proposal,
        trace: Option<Arc<EntryTrace>>,
        done: impl FnOnce(Outcome) + Send + 'static,
    ) {
        let (group, log) = (self.id, self.log.clone());
        let settling = log.clone();
        let unknown = ReportOnce(Some(move |outcome| {
            if !matches!(outcome, Outcome::Judged(_)) {
                // It may never have reached the log.
                settling.settle();
            }
            done(outcome);
        }));
        let propose = move |raft: &Running| {
            log.announce();
            let awake = raft.clone();
            let completion = Completion::new(move |result: WriteResult| {
                unknown.tell(outcome(result));
                drop(awake);
            });
            let write = raft
                .write(SharedProposal(Arc::new(proposal), trace))
                .with_leader(CommittedLeaderIdOf::<Types>::from(term))
                .responder(completion);
            // The channel holds far more entries than are ever in flight. If it were full or the core had ended, the
            // completion would be dropped, which reports "unknown".
            let sent = tokio::task::unconstrained(write.into_future()).now_or_never();
            if !matches!(sent, Some(Ok(()))) {
                tracing::debug!(range = %group, "openraft did not accept a proposal");
            }
        };
        let gate = self.proposal_gate.clone();
        self.instance.with(move |raft| gate.pass(raft, propose));
    }

    /// Handles a message of another replica. `None` if the instance is closed.
    pub(crate) async fn receive(&self, message: Message) -> Option<Reply> {
        let raft = || self.instance.running();
        let response = match message.0 {
            Request::Vote(..) | Request::PreVote(_) if self.is_voting_suspended() => {
                Response::Vote(self.no_vote())
            }
            Request::Transfer(request) if self.is_voting_suspended() => {
                let expected = *request.from_leader();
                let actual = self.no_vote().vote;
                Response::Transfer(Err(TransferLeaderError::VoteChanged { expected, actual }))
            }
            Request::Append(r, _) => Response::Append(self.instance.append(r).await?),
            Request::Pipelined(r, _) => Response::Append(self.instance.append_in_order(r).await?),
            Request::Vote(mut r, transfer) => {
                let voting = Voting::begin(&self.campaign);
                let raft = raft().await?;
                // A term has one leader, so only that of the term before can have sent the candidate.
                let term_before = r.vote.leader_id.term.checked_sub(1);
                let leader = self.log.vote().filter(|vote| transfer && Some(vote.term) == term_before);
                r.leadership_transfer_from = leader.map(vote_to);
                // LP2: before openraft sees the request.
                let term = r.vote.leader_id.term;
                let may_vote =
                    || self.lease.may_vote(term, leader.is_some()) || self.bugs.has(Bug::VoteDespitePromise);
                let declines = (self.is_bound() && leader.is_none()) || !may_vote();
                let answer = if declines { self.no_vote() } else { self.scoped(raft.vote(r)).await.ok()? };
                if answer.vote_granted {
                    voting.granted();
                    self.defer_campaign();
                }
                Response::Vote(answer)
            }
            Request::PreVote(r) => {
                let raft = raft().await?;
                let declines = self.is_bound() || self.is_promised() || self.campaign.lock().is_voting();
                Response::Vote(if declines {
                    self.no_vote()
                } else {
                    self.scoped(raft.pre_vote(r)).await.ok()?
                })
            }
            Request::Transfer(r) => Response::Transfer(self.instance.transfer(r).await?),
            Request::Piece(Piece { id, number, writes }) => {
                let staging = self.staging.clone();
                let taken = self.env.run_blocking(move || staging.take(id, number, &writes)).await;
                Response::Piece(taken.unwrap_or_else(|error| {
                    tracing::warn!(range = %self.id, %error, "cannot stage a piece of a snapshot");
                    false
                }))
            }
            Request::Snapshot(vote, head) => self.install(vote, head).await?,
            Request::Here(node) => {
                self.announce_leader(node).await;
                return None;
            }
            // `Replica` and `Store` answer these.
            Request::Which(_) | Request::LogLost => return None,
        };
        Some(Reply(response))
    }

    /// Replaces the range's data by a snapshot, if all its pieces have arrived.
    async fn install(&self, vote: RaftVote, head: Head) -> Option<Response> {
        let Head { id, pieces, applied, descriptor, claim } = head;
        let meta = SnapshotMeta {
            last_log_id: applied.last.map(log_id_to),
            last_membership: stored_membership_to(&applied).ok()?,
        };
        let staging = self.staging.clone();
        let staged = self.env.run_blocking(move || staging.finish(id, pieces, applied, descriptor)).await;
        let staged =
            staged.inspect_err(|error| tracing::warn!(range = %self.id, %error, "cannot stage a snapshot"));
        let Ok(Some(staged)) = staged else { return Some(Response::Piece(false)) };
        let staged = staged.claiming(claim);
        let snapshot: SnapshotOf<Types, RangeSnapshot> =
            openraft::storage::Snapshot { meta, snapshot: RangeSnapshot::Staged(staged) };
        let raft = self.instance.running().await?;
        let installing = raft.install_full_snapshot(vote, snapshot);
        Some(Response::Snapshot(self.scoped(installing).await.ok()?))
    }

    /// Declines a candidate.
    pub(crate) fn decline(&self) -> Reply {
        Reply(Response::Vote(self.no_vote()))
    }

    /// "Not granted", with the vote on disk.
    fn no_vote(&self) -> VoteResponse<Types> {
        let vote = self.log.vote().map(vote_to);
        let vote = vote.unwrap_or_else(|| openraft::Vote::new(0, self.node.0));
        VoteResponse::new(vote, None, false)
    }

    /// The approximate size of the log in bytes.
    pub(crate) fn log_bytes(&self) -> u64 {
        self.log.bytes()
    }

    /// See [`LogStore::purgeable_bytes`].
    pub(crate) fn purgeable_log_bytes(&self) -> u64 {
        self.log.purgeable_bytes()
    }

    /// The last purged entry.
    pub(crate) fn purged(&self) -> Option<LogId> {
        self.log.purged()
    }

    /// Whether followers still need log entries that are durably applied here, and could be purged otherwise.
    pub(crate) fn is_needed(&self) -> bool {
        let durable = self.log.durably_applied().ok().flatten();
        durable.is_some_and(|durable| durable.index > self.log_retention.purgeable())
    }

    /// A member that is receiving a snapshot, or that lacks most of a log which the others have truncated for its size.
    pub(crate) fn catching_up(&self, log_bytes_max: u64) -> Option<NodeId> {
        let [purged, last] = [self.log.purged(), self.log.last()].map(|id| id.unwrap_or_default().index);
        let entries = if self.log_bytes() > log_bytes_max { purged..purged.midpoint(last) } else { 0..0 };
        self.members().into_iter().find(|node| self.log_retention.catches_up(*node, &entries))
    }

    /// The members that lack entries which this leader still has, and do not answer it. A follower knows of none.
    pub(crate) fn silent_followers(&self) -> BTreeSet<NodeId> {
        let (Leadership::Here(term), Some(last)) = (self.leadership(), self.log.last()) else {
            return BTreeSet::new();
        };
        let purged = self.log.purged().unwrap_or_default();
        let behind = self.acknowledged(term).into_iter().filter(|(_, index)| {
            index.map_or(purged.term < term, |index| (purged.index..last.index).contains(&index))
        });
        behind.map(|(node, _)| node).filter(|node| self.log_retention.is_silent(*node)).collect()
    }

    /// Purges the log up to the last entry that is durable in the data engine (T13). Returns the last purged entry.
    /// Entries that followers need stay, unless `ignore_followers`.
    pub(crate) async fn truncate(&self, ignore_followers: bool) -> Result<Option<LogId>, GroupError> {
        let durable = self.log.durably_applied().map_err(|e| self.error(e))?;
        let Some(durable) = durable else { return Ok(self.log.purged()) };
        let upto =
            if ignore_followers { durable.index } else { durable.index.min(self.log_retention.purgeable()) };
        // A leader keeps its last entry: without one to compare, openraft sends a snapshot to a follower that it probes.
        let kept = self.log.last().filter(|_| matches!(self.leadership(), Leadership::Here(_)));
        let upto = kept.map_or(upto, |last| upto.min(last.index.saturating_sub(1)));
        if self.log.purged().is_some_and(|purged| purged.index >= upto) {
            return Ok(self.log.purged());
        }
        self.purge(upto).await
    }

    /// Purges the log up to this index, with a virtual snapshot that covers it.
    pub(crate) async fn purge(&self, upto: u64) -> Result<Option<LogId>, GroupError> {
        let covers = |id: Option<LogId>| id.is_some_and(|id| id.index >= upto);
        let raft = self.raft().await?;
        self.scoped(raft.trigger().snapshot()).await.map_err(|e| self.error(e))?;
        let mut metrics = raft.data_metrics();
        // openraft keeps entries that it is sending to a follower, so this may have no effect now.
        let purging = async {
            while !covers(metrics.borrow_watched().snapshot.as_ref().map(log_id_from)) {
                metrics.changed().await.map_err(|_| self.error("closed"))?;
            }
            self.scoped(raft.trigger().purge_log(upto)).await.map_err(|e| self.error(e))?;
            while !covers(metrics.borrow_watched().purged.as_ref().map(log_id_from)) {
                metrics.changed().await.map_err(|_| self.error("closed"))?;
            }
            Ok(())
        };
        if let Ok(result) = tokio::time::timeout(PURGE_WAIT_MAX, purging).await {
            result?;
        }
        Ok(self.log.purged())
    }

    /// The last applied entry.
    #[cfg(test)]
    pub(crate) fn last_applied(&self) -> Option<LogId> {
        match self.instance.if_running() {
            Some(raft) => raft.data_metrics().borrow_watched().last_applied.as_ref().map(log_id_from),
            None => self.log.last(),
        }
    }

    /// openraft's metrics, for the message of a failing test.
    #[cfg(test)]
    pub(crate) fn describe(&self) -> String {
        let metrics = self.instance.if_running().map(|raft| raft.metrics().borrow_watched().to_string());
        metrics.unwrap_or_else(|| "no instance runs".to_owned())
    }

    /// Closes the instance. The outcome of entries in flight is unknown.
    pub(crate) async fn shutdown(&self) {
        self.instance.shutdown().await;
    }
}

/// A change of members is refused if this replica does not lead in `term` any more. The caller has seen an applied entry
/// of that term. Before that, this change and one of an earlier leader could both be committed, by quorums without a
/// common voter.
fn leads_in(term: u64) -> Precondition<Types> {
    Precondition::CommittedLeaderId { committed_leader_id: term.into() }
}

fn outcome(result: WriteResult) -> Outcome {
    match result {
        Ok(written) => Outcome::Judged(written.data),
        // T6: only this error means that the entry is in no log.
        Err(ClientWriteError::ForwardToLeader(_)) => Outcome::Refused,
        Err(_) => Outcome::Unknown,
    }
}

/// Calls its function with [`Outcome::Unknown`] if it is dropped without another outcome.
struct ReportOnce<F: FnOnce(Outcome)>(Option<F>);

impl<F: FnOnce(Outcome)> ReportOnce<F> {
    fn tell(mut self, outcome: Outcome) {
        if let Some(done) = self.0.take() {
            done(outcome);
        }
    }
}

impl<F: FnOnce(Outcome)> Drop for ReportOnce<F> {
    fn drop(&mut self) {
        if let Some(done) = self.0.take() {
            done(Outcome::Unknown);
        }
    }
}
