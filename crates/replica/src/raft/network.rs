//! Communication between the replicas of a range. A [`Transport`] carries a [`Message`] to another node's replica, and
//! returns its [`Reply`]. openraft's network traits are implemented with it.
//!
//! A transport does not look into messages. Each message of a leader is stamped before it is sent, and the
//! acknowledgement of the follower renews the lease (T7a).

mod append_stream;

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base::env::{Env, Rng};
use base::{GroupId, NodeId};
use bytes::Bytes;
use futures::stream::{BoxStream, Stream};
use openraft::OptionalSend;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::impls::EmptyNode;
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use proto::wire::replication::Applied;
use proto::{BoxFuture, RangeDescriptor};

use self::append_stream::{Answer, AppendStream};
use super::commit_notifier::CommitNotifier;
use super::follower_nodes::{FollowerNode, FollowerNodes};
use super::log_retention::LogRetention;
use super::snapshot::{Pieces, RangeSnapshot};
use super::snapshot_progress::SnapshotProgress;
use super::snapshot_rate::SnapshotRate;
use super::types::{RaftLogId, RaftVote, Types};
use crate::closed_ts::Closed;
use crate::incoming_snapshots::Claim;
use crate::lease::Lease;
use crate::node_heartbeat::{NodeHeartbeat, NodeHeartbeatReply};
use crate::planted::{Bug, Bugs};

/// Why a message got no reply. The message may have arrived.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no reply from {node}: {why}")]
pub struct TransportError {
    /// The receiver.
    pub node: NodeId,
    /// The cause, for people.
    pub why: String,
}

/// A message from one replica of a range to another.
pub struct Message(pub(super) Request);

/// What a [`Message`] is for, in metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// It carries log entries.
    Append,
    /// An append without entries: it renews the lease, or tells how far the log is committed.
    Heartbeat,
    /// A vote, a pre-vote or a transfer of the leadership.
    Election,
    /// A piece of a snapshot, or its end.
    Snapshot,
    /// It is about the existence of a replica, or about a lost log.
    Other,
}

impl Message {
    /// What this message is for.
    pub fn kind(&self) -> MessageKind {
        match &self.0 {
            Request::Append(append, _) if append.entries.is_empty() => MessageKind::Heartbeat,
            Request::Append(..) | Request::Pipelined(..) => MessageKind::Append,
            Request::Vote(..) | Request::PreVote(_) | Request::Transfer(_) => MessageKind::Election,
            Request::Piece(_) | Request::Snapshot(..) => MessageKind::Snapshot,
            Request::Here(_) | Request::Which(_) | Request::LogLost => MessageKind::Other,
        }
    }
}

/// The answer to a [`Message`].
pub struct Reply(pub(super) Response);

pub(super) enum Request {
    /// The flag says whether the range is quiescent: its leader will be silent for longer than a lease.
    Append(AppendEntriesRequest<Types>, bool),
    /// An append that was sent before the one before it was answered. The receiver waits for that one.
    Pipelined(AppendEntriesRequest<Types>, bool),
    /// The flag says whether the leader of the term before has transferred its leadership to the candidate.
    Vote(VoteRequest<Types>, bool),
    PreVote(VoteRequest<Types>),
    Transfer(TransferLeaderRequest<Types>),
    Piece(Piece),
    /// All pieces were sent.
    Snapshot(RaftVote, Head),
    /// This node has a replica now. There is no reply.
    Here(NodeId),
    /// Asks for the range's descriptor. This node has no data of the range.
    Which(NodeId),
    /// The receiver has lost log entries that it had acknowledged to the sender.
    LogLost,
}

/// A piece of a snapshot. The receiver stages it until all have arrived.
pub(super) struct Piece {
    /// The id of the snapshot.
    pub(super) id: u64,
    /// From 0.
    pub(super) number: u64,
    /// A write batch.
    pub(super) writes: Bytes,
}

/// Describes a snapshot whose pieces were sent.
pub(super) struct Head {
    pub(super) id: u64,
    pub(super) pieces: u64,
    pub(super) applied: Applied,
    pub(super) descriptor: RangeDescriptor,
    /// Set by the receiver.
    pub(super) claim: Option<Claim>,
}

/// What a follower has done with entries or a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appended {
    Success,
    /// It has the entries up to this one.
    Partial(Option<RaftLogId>),
    /// It lacks the entry before them.
    Conflict,
    HigherVote(RaftVote),
}

impl Appended {
    /// The answer of openraft to a whole request.
    pub(super) fn of(result: &AppendResult<Types>) -> Appended {
        match result {
            Ok(_) => Appended::Success,
            Err(AppendError::Conflict { .. }) => Appended::Conflict,
            Err(AppendError::HigherVote(vote)) => Appended::HigherVote(*vote),
        }
    }
}

pub(super) enum Response {
    Append(Appended),
    /// It was accepted, but the replica does not keep up with applying committed entries.
    Unapplied,
    Vote(VoteResponse<Types>),
    Transfer(TransferLeaderResponse<Types>),
    /// Whether the piece was accepted. If not, the snapshot has to start again.
    Piece(bool),
    Snapshot(SnapshotResponse<Types>),
    Range(RangeDescriptor),
    /// The replica has lost log entries that it had acknowledged. It accepts nothing, and votes for no candidate.
    LogLost,
}

/// How long a piece of a snapshot, entries or a vote may take. A slower connection counts as broken. openraft's own limits
/// for entries and votes are shorter than a lease, and so than the sync of a slow disk that the answer waits for.
const REPLY_WAIT_MAX: Duration = Duration::from_secs(10);
/// The pauses between attempts to reach a follower that does not answer. A leader may lead thousands of ranges. It is
/// notified when the node or its replica is reachable again.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(2);
/// A snapshot that waits for its turn keeps old data and the log. After this time a newer one takes its place.
const TURN_WAIT_MAX: Duration = Duration::from_secs(60);
/// A snapshot outlasts a broken connection for as long as it has taken so far, up to this time.
const RESUMED_WITHIN: Duration = Duration::from_secs(120);
/// How long the receiver may take to install the pieces: gigabytes are written a second time.
const INSTALL_WAIT_MAX: Duration = Duration::from_secs(900);

impl Message {
    /// Tells that a node has a replica of the range, which does not lead and waits for a heartbeat. The leader may be
    /// quiescent, or may not have reached the replica before and retry seldom.
    pub(crate) fn here(node: NodeId) -> Message {
        Message(Request::Here(node))
    }

    /// If it is [`Message::here`]: the node that sends it.
    pub(crate) fn says_here(&self) -> Option<NodeId> {
        match self.0 {
            Request::Here(node) => Some(node),
            _ => None,
        }
    }

    /// Asks for the range's descriptor, for a node that has no data of the range.
    pub(crate) fn which(node: NodeId) -> Message {
        Message(Request::Which(node))
    }

    /// If it is [`Message::which`]: the node that asks.
    pub(crate) fn asks_which(&self) -> Option<NodeId> {
        match self.0 {
            Request::Which(node) => Some(node),
            _ => None,
        }
    }

    /// Whether it tells the receiver that it has lost log entries.
    pub(crate) fn says_log_lost(&self) -> bool {
        matches!(self.0, Request::LogLost)
    }

    /// Whether it is an append that was sent while others were in flight.
    #[cfg(test)]
    pub(crate) fn is_pipelined(&self) -> bool {
        matches!(self.0, Request::Pipelined(..))
    }

    /// If it ends a snapshot: the range's descriptor in the snapshot.
    pub(crate) fn snapshot_of(&self) -> Option<&RangeDescriptor> {
        match &self.0 {
            Request::Snapshot(_, head) => Some(&head.descriptor),
            _ => None,
        }
    }

    /// If it ends a snapshot: keeps the claim on its keys until the snapshot is installed.
    pub(crate) fn keep(&mut self, claim: Claim) {
        if let Request::Snapshot(_, head) = &mut self.0 {
            head.claim = Some(claim);
        }
    }

    /// If a leader sends it: the leader, and whether the range is quiescent.
    pub(crate) fn from_leader(&self) -> Option<(NodeId, bool)> {
        match &self.0 {
            Request::Append(request, quiescent) | Request::Pipelined(request, quiescent) => {
                Some((NodeId(request.vote.leader_id.voted_for), *quiescent))
            }
            _ => None,
        }
    }

    /// If a leader sends it: the commit index.
    pub(crate) fn committed(&self) -> Option<u64> {
        match &self.0 {
            Request::Append(request, _) | Request::Pipelined(request, _) => {
                request.leader_commit.as_ref().map(|id| id.index)
            }
            _ => None,
        }
    }

    /// Whether a candidate sends it.
    pub(crate) fn asks_for_vote(&self) -> bool {
        matches!(self.0, Request::Vote(..) | Request::PreVote(_))
    }

    /// If it is a pre-vote request: the candidate.
    pub(crate) fn pre_vote_for(&self) -> Option<NodeId> {
        match &self.0 {
            Request::PreVote(request) => Some(NodeId(request.vote.leader_id.voted_for)),
            _ => None,
        }
    }
}

impl Reply {
    /// Answers [`Message::which`].
    pub(crate) fn range(descriptor: RangeDescriptor) -> Reply {
        Reply(Response::Range(descriptor))
    }

    /// Reports that the replica has lost log entries which it had acknowledged.
    pub(crate) fn log_lost() -> Reply {
        Reply(Response::LogLost)
    }

    /// If it answers [`Message::which`]: the descriptor.
    pub(crate) fn into_range(self) -> Option<RangeDescriptor> {
        match self.0 {
            Response::Range(descriptor) => Some(descriptor),
            _ => None,
        }
    }

    /// The same reply, from a replica that does not keep up with applying committed entries.
    pub(crate) fn unapplied(self) -> Reply {
        match self.0 {
            Response::Append(Appended::Success) => Reply(Response::Unapplied),
            _ => self,
        }
    }

    /// Whether it accepts a message of a leader: then this replica follows that leader.
    pub(crate) fn follows(&self) -> bool {
        matches!(&self.0, Response::Append(answer) if !matches!(answer, Appended::HigherVote(_)))
    }

    /// Whether it refuses entries because the one before them is missing.
    #[cfg(test)]
    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self.0, Response::Append(Appended::Conflict))
    }

    /// Whether it grants a vote or a pre-vote.
    pub(crate) fn grants(&self) -> bool {
        matches!(&self.0, Response::Vote(answer) if answer.vote_granted)
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Request::Append(r, _) => write!(f, "append {r}"),
            Request::Pipelined(r, _) => write!(f, "pipelined append {r}"),
            Request::Vote(r, _) => write!(f, "vote {r}"),
            Request::PreVote(r) => write!(f, "pre-vote {r}"),
            Request::Transfer(r) => write!(f, "transfer {r}"),
            Request::Piece(p) => write!(f, "piece {} of a snapshot", p.number),
            Request::Snapshot(_, head) => write!(f, "snapshot of {} pieces", head.pieces),
            Request::Here(node) => write!(f, "new replica on {node}"),
            Request::Which(node) => write!(f, "descriptor request of {node}"),
            Request::LogLost => write!(f, "acknowledged log entries are lost"),
        }
    }
}

/// Carries messages between the replicas of a range on different nodes.
pub trait Transport: Send + Sync + 'static {
    /// Sends a message, and waits for the reply for at most `within`.
    fn call(
        &self,
        to: NodeId,
        group: GroupId,
        message: Message,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, TransportError>>;

    /// The round trip to a node. `None` without a connection.
    fn round_trip(&self, _to: NodeId) -> Option<Duration> {
        None
    }

    /// Sends appends without entries that need no reply. They may get lost.
    fn tell_committed(&self, _to: NodeId, _notices: Vec<(GroupId, Message)>) {}

    /// Sends the heartbeats of many ranges in one call, over the direct connection. The future gives `None` if there is no
    /// reply.
    fn node_heartbeat(
        &self,
        _to: NodeId,
        _heartbeat: NodeHeartbeat,
    ) -> BoxFuture<'static, Option<NodeHeartbeatReply>> {
        Box::pin(async { None })
    }

    /// Sends closed timestamps of ranges to a node that has replicas of them. The message may get lost.
    fn tell_closed(&self, to: NodeId, closed: Vec<Closed>);
}

/// The transport of a node without a cluster: no node can be reached.
pub(crate) struct NoTransport;

impl Transport for NoTransport {
    fn call(
        &self,
        to: NodeId,
        _: GroupId,
        _: Message,
        _: Duration,
    ) -> BoxFuture<'static, Result<Reply, TransportError>> {
        Box::pin(
            async move { Err(TransportError { node: to, why: "this node is not part of a cluster".into() }) },
        )
    }

    fn tell_closed(&self, _: NodeId, _: Vec<Closed>) {}
}

/// What the [`Peer`]s of an instance and its hibernation know of each other.
#[derive(Default)]
pub(super) struct Hibernation {
    /// Requests that wait for an answer.
    waiting: AtomicUsize,
    /// A request has ended since the last look.
    has_ended: AtomicBool,
}

impl Hibernation {
    /// Whether the instance waits for an answer, or has got one since the last call. The next one would not act on it.
    pub(super) fn has_requests(&self) -> bool {
        let waits = self.waiting.load(Ordering::SeqCst) > 0;
        self.has_ended.swap(false, Ordering::SeqCst) || waits
    }
}

/// A request of an instance, until this is dropped.
struct Waiting(Arc<Hibernation>);

impl Waiting {
    fn begin(hibernation: &Arc<Hibernation>) -> Waiting {
        hibernation.waiting.fetch_add(1, Ordering::SeqCst);
        Waiting(hibernation.clone())
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.has_ended.store(true, Ordering::SeqCst);
        self.0.waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Creates a [`Peer`] for each other replica of the range.
#[derive(Clone)]
pub(super) struct Peers {
    pub(super) group: GroupId,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) lease: Arc<Lease>,
    pub(super) quiescent: Arc<AtomicBool>,
    pub(super) hibernation: Arc<Hibernation>,
    pub(super) log_retention: LogRetention,
    pub(super) snapshot_rate: Arc<SnapshotRate>,
    pub(super) follower_nodes: Arc<FollowerNodes>,
    pub(super) bugs: Bugs,
    pub(super) env: Env,
}

/// Sends messages to one other replica of the range.
pub(super) struct Peer {
    node: NodeId,
    group: GroupId,
    transport: Arc<dyn Transport>,
    lease: Arc<Lease>,
    quiescent: Arc<AtomicBool>,
    hibernation: Arc<Hibernation>,
    /// It sends only heartbeats.
    beats: bool,
    log_retention: LogRetention,
    snapshot_rate: Arc<SnapshotRate>,
    env: Env,
    /// Makes ids of snapshots.
    rng: Rng,
    commit_notifier: CommitNotifier,
    follower: Arc<FollowerNode>,
    bugs: Bugs,
}

impl RaftNetworkFactory<Types> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        self.peer(NodeId(target), false)
    }

    async fn new_heartbeat_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        self.peer(NodeId(target), true)
    }
}

impl Peers {
    fn peer(&self, node: NodeId, beats: bool) -> Peer {
        let (transport, lease) = (self.transport.clone(), self.lease.clone());
        let (env, rng) = (self.env.clone(), self.env.rng().child());
        let quiescent = self.quiescent.clone();
        Peer {
            node,
            group: self.group,
            transport,
            lease,
            quiescent,
            hibernation: self.hibernation.clone(),
            beats,
            log_retention: self.log_retention.clone(),
            snapshot_rate: self.snapshot_rate.clone(),
            env,
            rng,
            commit_notifier: CommitNotifier::default(),
            follower: self.follower_nodes.get(node, &self.transport, &self.env),
            bugs: self.bugs.clone(),
        }
    }
}

impl Peer {
    async fn call(&self, request: Request, within: Duration) -> Result<Response, Unreachable<Types>> {
        let _waiting = Waiting::begin(&self.hibernation);
        match self.transport.call(self.node, self.group, Message(request), within).await {
            Ok(Reply(response)) => Ok(response),
            Err(e) => Err(Unreachable::new(&e)),
        }
    }

    /// Sends entries or a heartbeat of a leader. If the follower accepts it, the lease runs from before it was sent.
    fn append(
        &self,
        rpc: AppendEntriesRequest<Types>,
        within: Duration,
    ) -> impl Future<Output = Result<Appended, Unreachable<Types>>> + Send + use<> {
        self.append_as(rpc, within, false)
    }

    /// [`Peer::append`], possibly behind entries that are still in flight.
    fn append_as(
        &self,
        rpc: AppendEntriesRequest<Types>,
        within: Duration,
        is_pipelined: bool,
    ) -> impl Future<Output = Result<Appended, Unreachable<Types>>> + Send + use<> {
        use Appended::{Conflict, Partial, Success};
        let (node, group, term, lease) = (self.node, self.group, rpc.vote.leader_id.term, self.lease.clone());
        let (transport, log_retention) = (self.transport.clone(), self.log_retention.clone());
        // Entries that the follower has acknowledged in this term stay in its log, unless the follower loses data.
        let prev = rpc.prev_log_id.as_ref().map(|prev| prev.index);
        let has_prev = move |log_retention: &LogRetention| {
            prev.is_some_and(|prev| log_retention.has_acknowledged(node, term, prev))
        };
        // AP3: only an acknowledgement from before the sending counts.
        let expected = has_prev(&log_retention);
        let condemns = is_pipelined && self.bugs.has(Bug::CondemnOvertakenAppend);
        let sent = lease.stamp();
        let variant = if is_pipelined { Request::Pipelined } else { Request::Append };
        let message = Message(variant(rpc, self.quiescent.load(Ordering::Relaxed)));
        let calling = self.transport.call(node, group, message, within);
        async move {
            match calling.await.map_err(|e| Unreachable::new(&e))? {
                Reply(Response::LogLost) => {
                    log_retention.has_lost_log(node);
                    Err(log_lost(node))
                }
                // The follower has lost entries, unless it was reset meanwhile. openraft would send the following
                // entries forever.
                Reply(Response::Append(Conflict)) if condemns || (expected && has_prev(&log_retention)) => {
                    tracing::warn!(range = %group, %node, ?prev, "a follower has lost acknowledged log entries");
                    log_retention.has_lost_log(node);
                    // If this message is lost, the next heartbeat detects the same.
                    let _lost = transport.call(node, group, Message(Request::LogLost), within).await;
                    Err(log_lost(node))
                }
                // The follower has acknowledged the entry since the message was sent, for example with a snapshot. Or it
                // may still do so, because the entry is in flight.
                Reply(Response::Append(Conflict)) if is_pipelined || has_prev(&log_retention) => {
                    Err(Unreachable::from_string(format!("an answer of {node} is outdated")))
                }
                Reply(response @ (Response::Append(_) | Response::Unapplied)) => {
                    log_retention.applies(node, !matches!(response, Response::Unapplied));
                    let answer = if let Response::Append(answer) = response { answer } else { Success };
                    if matches!(answer, Success | Partial(_)) {
                        lease.acknowledged(term, node, sent);
                    }
                    Ok(answer)
                }
                _ => Err(mismatch(node)),
            }
        }
    }

    /// Sends entries. `is_pipelined`: those before them are still in flight.
    fn send_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<Types>,
        is_pipelined: bool,
    ) -> BoxFuture<'static, Answer> {
        let waiting = Waiting::begin(&self.hibernation);
        self.commit_notifier.sends(&mut rpc);
        self.follower.accompany(self.group);
        let conclude = self.conclusion(&rpc);
        let sending = self.append_as(rpc, REPLY_WAIT_MAX, is_pipelined);
        Box::pin(async move {
            let _waiting = waiting;
            match sending.await {
                Ok(answer) => conclude(answer).map_err(RPCError::Unreachable),
                Err(error) => Err(RPCError::Unreachable(error)),
            }
        })
    }

    /// A function that notes the follower's answer to this request, and translates it for openraft.
    fn conclusion(
        &self,
        rpc: &AppendEntriesRequest<Types>,
    ) -> impl FnOnce(Appended) -> Result<AppendResult<Types>, Unreachable<Types>> + Send + use<> {
        let (node, log_retention) = (self.node, self.log_retention.clone());
        let (term, prev, all) = (rpc.vote.leader_id.term, rpc.prev_log_id, rpc.last_log_id());
        move |answer: Appended| match (answer, prev) {
            (Appended::Success, _) => {
                // A heartbeat says nothing about a follower whose log is not known yet.
                if let Some(all) = all {
                    log_retention.has(node, term, all.index);
                }
                Ok(Ok(all))
            }
            (Appended::Partial(upto), _) if (prev..=all).contains(&upto) => Ok(Ok(upto)),
            (Appended::Conflict, Some(log_id)) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
            (Appended::HigherVote(vote), _) => Ok(Err(AppendError::HigherVote(vote))),
            (Appended::Partial(_) | Appended::Conflict, _) => Err(mismatch(node)),
        }
    }

    /// Repeats the piece until it gets an answer, or the `patience` ends. The receiver takes a piece only once.
    async fn send_piece(&self, piece: Piece, patience: Duration) -> Result<Response, Unreachable<Types>> {
        let (Piece { id, number, writes }, mut until) = (piece, None);
        loop {
            let answer =
                self.call(Request::Piece(Piece { id, number, writes: writes.clone() }), REPLY_WAIT_MAX).await;
            let next = tokio::time::Instant::now() + RETRY_PAUSE_MAX;
            if answer.is_ok() || next > *until.get_or_insert(next - RETRY_PAUSE_MAX + patience) {
                return answer;
            }
            base::sometimes!("a snapshot waited for its connection");
            tokio::time::sleep_until(next).await;
        }
    }

    /// Sends a snapshot piece by piece.
    async fn send_snapshot(
        &self,
        vote: RaftVote,
        snapshot: SnapshotOf<Types, RangeSnapshot>,
    ) -> Result<SnapshotResponse<Types>, Unreachable<Types>> {
        let RangeSnapshot::Here(contents) = snapshot.snapshot else {
            return Err(Unreachable::from_string("a snapshot without data"));
        };
        let unreadable = |e: storage::Error| Unreachable::new(&e);
        let mut pieces = Pieces::new(self.group, contents.clone()).map_err(unreadable)?;
        let (id, mut number) = (self.rng.next_u64(), 0);
        let progress =
            SnapshotProgress { range: self.group, to: self.node, began: self.env.clock().wall(), bytes: 0 };
        let listed = self.snapshot_rate.sending.begin(id, progress);
        let sending = self.log_retention.sends(self.node, pieces.applied.last.map_or(0, |last| last.index));
        let turns = self.snapshot_rate.turns(self.node);
        let mut turn = turns.try_acquire().ok();
        let mut begun = None;
        loop {
            let cut = move || {
                let piece = pieces.next();
                (pieces, piece)
            };
            let (back, piece) = self.env.run_blocking(cut).await;
            pieces = back;
            let Some(piece) = piece.map_err(unreadable)? else { break };
            if number == 0 && turn.is_none() && pieces.has_more() {
                // It waits without the memory of a piece and a cursor.
                drop(piece);
                pieces = Pieces::new(self.group, contents.clone()).map_err(unreadable)?;
                sending.waits(true);
                turn = tokio::time::timeout(TURN_WAIT_MAX, turns.acquire()).await.ok().and_then(Result::ok);
                sending.waits(false);
                if turn.is_none() {
                    return Err(Unreachable::from_string("the snapshot has not had its turn"));
                }
                continue;
            }
            let writes = Bytes::from(piece.into_bytes());
            self.snapshot_rate.pay(writes.len()).await;
            listed.sent(writes.len());
            let patience = begun.get_or_insert_with(tokio::time::Instant::now).elapsed().min(RESUMED_WITHIN);
            match self.send_piece(Piece { id, number, writes }, patience).await? {
                Response::Piece(true) => number += 1,
                Response::Piece(false) => {
                    return Err(Unreachable::from_string("the snapshot has to start again"));
                }
                _ => return Err(mismatch(self.node)),
            }
            sending.arrived(number);
        }
        let Pieces { applied, descriptor, .. } = pieces;
        drop(turn);
        sending.waits(true);
        let upto = applied.last.map_or(0, |last| last.index);
        let head = Head { id, pieces: number, applied, descriptor, claim: None };
        match self.call(Request::Snapshot(vote, head), INSTALL_WAIT_MAX).await? {
            Response::Snapshot(answer) => {
                if answer.vote == vote {
                    self.log_retention.has_snapshot(self.node, vote.leader_id.term, upto);
                }
                Ok(answer)
            }
            _ => Err(mismatch(self.node)),
        }
    }
}

fn log_lost(node: NodeId) -> Unreachable<Types> {
    Unreachable::from_string(format!("{node} has lost acknowledged log entries"))
}

fn promised() -> Unreachable<Types> {
    Unreachable::from_string("this replica has promised its leader not to stand")
}

fn mismatch(node: NodeId) -> Unreachable<Types> {
    Unreachable::from_string(format!("{node} sent an answer of the wrong type"))
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = RangeSnapshot;

    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // LP5
        if self.beats && self.lease.take_local_answer(self.node) {
            return Ok(Ok(rpc.prev_log_id));
        }
        if !rpc.entries.is_empty() {
            return self.send_entries(rpc, false).await;
        }
        let _waiting = Waiting::begin(&self.hibernation);
        if self.commit_notifier.is_caught_up(&rpc) {
            let acknowledged = rpc.prev_log_id;
            self.follower.defer(self.group, rpc, self.quiescent.clone(), self.commit_notifier.is_urgent());
            return Ok(Ok(acknowledged));
        }
        self.commit_notifier.sends(&mut rpc);
        let conclude = self.conclusion(&rpc);
        // The answer of a distant follower still renews the lease, also if nobody waits for it any more.
        let sending = self.env.spawn("heartbeat", self.append(rpc, self.lease.length()));
        let sent = if self.beats {
            // openraft sends the next heartbeat only when this one has ended, and it must leave within the lease.
            tokio::time::timeout(option.hard_ttl(), sending).await.map_err(|e| Unreachable::new(&e))?
        } else {
            sending.await
        };
        let answer = sent.map_err(|_| Unreachable::from_string("closed"))??;
        conclude(answer).map_err(RPCError::Unreachable)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Answer>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        let answers = AppendStream::answers(self, Box::pin(input), option);
        Box::pin(std::future::ready(Ok(answers)))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let transfer = rpc.leadership_transfer_from.is_some();
        // LP2: a candidate counts its own vote.
        if !self.lease.may_vote(rpc.vote.leader_id.term, transfer) {
            return Err(promised().into());
        }
        match self.call(Request::Vote(rpc, transfer), REPLY_WAIT_MAX).await? {
            Response::Vote(answer) => Ok(answer),
            _ => Err(mismatch(self.node).into()),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self.call(Request::PreVote(rpc), option.hard_ttl()).await? {
            Response::Vote(_) if self.lease.is_promised() => Err(promised().into()),
            Response::Vote(answer) => Ok(answer),
            _ => Err(mismatch(self.node).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: SnapshotOf<Types, RangeSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            answer = self.send_snapshot(vote, snapshot) => Ok(answer?),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        let pauses = base::backoff::Backoff { first: RETRY_PAUSE_MIN, max: RETRY_PAUSE_MAX };
        Some(Backoff::new(std::iter::successors(Some(pauses.first), move |last| Some(pauses.after(*last)))))
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        match self.call(Request::Transfer(rpc), option.hard_ttl()).await? {
            Response::Transfer(answer) => Ok(answer),
            _ => Err(mismatch(self.node).into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use base::env::{Blocking, PhysicalClock};
    use hybrid_clock::Clock;
    use proto::wire::replication::LogId;

    use super::*;
    use crate::raft::codec::log_id_to;
    use crate::testing::{ManualClock, R1};

    /// A follower without a log.
    struct Empty;

    impl Transport for Empty {
        fn call(
            &self,
            _: NodeId,
            _: GroupId,
            _: Message,
            _: Duration,
        ) -> BoxFuture<'static, Result<Reply, TransportError>> {
            Box::pin(async { Ok(Reply(Response::Append(Appended::Conflict))) })
        }

        fn tell_closed(&self, _: NodeId, _: Vec<Closed>) {}
    }

    /// openraft would conclude that the follower has lost the snapshot.
    #[tokio::test]
    async fn a_conflict_that_a_snapshot_has_overtaken_is_dropped() {
        let clock = Arc::new(ManualClock::default());
        let physical = clock.clone();
        let hybrid = Clock::in_memory(Arc::new(move || physical.wall()), Duration::ZERO);
        let within = Duration::from_secs(1);
        let mut peers = Peers {
            hibernation: Arc::default(),
            group: R1,
            follower_nodes: Arc::default(),
            bugs: Bugs::default(),
            transport: Arc::new(Empty),
            lease: Arc::new(Lease::new(clock.clone(), hybrid, NodeId(1), within)),
            quiescent: Arc::default(),
            log_retention: LogRetention::default(),
            snapshot_rate: Arc::new(SnapshotRate::new(0, base::metrics::Counter::default())),
            env: Env::new(clock, 1, Blocking::Inline),
        };
        let peer = peers.new_client(2, &EmptyNode::new()).await;
        let heartbeat = || AppendEntriesRequest {
            vote: RaftVote::new_committed(3, 1),
            prev_log_id: Some(log_id_to(LogId { term: 3, index: 14 })),
            entries: Vec::new(),
            leader_commit: None,
        };
        let in_time = peer.append(heartbeat(), within).await;
        assert!(matches!(in_time, Ok(Appended::Conflict)), "{in_time:?}");
        let late = peer.append(heartbeat(), within);
        peers.log_retention.has_snapshot(NodeId(2), 3, 16);
        assert!(late.await.is_err());
        assert_eq!(peers.log_retention.without_log(), [].into());
    }
}
