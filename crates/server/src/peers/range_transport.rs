//! The transport between ranges: [`RangeTransport`] sends requests to their replicas, [`RaftTransport`] sends Raft
//! messages between replicas.

use std::time::Duration;

use base::version::Version;
use base::{GroupId, Key, NodeId, Span, Timestamp, trace};
use proto::{
    BatchResponse, BoxFuture, ForwardOutcome, ForwardedCommit, KvError, LocalRead, Mark, RangeSender,
    ReadOptions, Request, Response, WouldWait,
};
use replica::{Closed, Message, NodeHeartbeat, NodeHeartbeatReply, Reply, Store, Transport, TransportError};
use rpc::CallError;

use super::batches::{self, Batches};
use super::bundles::Bundler;
use super::calls::Call;
use super::{Peers, commit_notices, forwarded_commits, traced_requests, wait_clocks};

/// Sends requests to replicas of this node and of the other nodes.
pub struct RangeTransport {
    /// The other nodes.
    pub peers: Peers,
    /// Lets requests to one node share a call.
    pub bundler: Bundler,
    /// The replicas of this node.
    pub store: Store,
}

impl RangeTransport {
    fn deliver(
        &self,
        node: NodeId,
        group: GroupId,
        mut request: Request,
    ) -> BoxFuture<'_, Result<Response, KvError>> {
        if node == self.store.node() {
            return match trace::current() {
                Some(parent) => Box::pin(traced_requests::send_here(&self.store, group, request, parent)),
                None => Box::pin(self.store.send_from(node, group, request)),
            };
        }
        Box::pin(async move {
            let begun = request.begun_mut().and_then(Option::take);
            let begun = begun.and_then(|begun| self.peers.network().shown_since(node, begun.ts));
            let bundled = self.bundler.send(&self.peers, node, group, &request, begun).await;
            let called = match (bundled, trace::current()) {
                (Some(answer), _) => Ok(answer),
                (None, Some(parent)) => {
                    Box::pin(traced_requests::call(&self.peers, node, (group, request, begun), parent)).await
                }
                (None, None) => self.peers.call_around(node, &Call::request(group, request, begun)).await,
            };
            match called {
                Ok(answer) => {
                    // That node has no replica. The one here may be outdated, and `lookup` must not rely on it.
                    if matches!(&answer, Err(KvError::RangeChanged { newer }) if newer.is_empty()) {
                        self.store.doubt_leader(group);
                    }
                    answer.map(Response::received)
                }
                Err(error @ (CallError::NotSent(_) | CallError::TooOld(_))) => {
                    Err(KvError::Unavailable { range: group, why: error.to_string() })
                }
                Err(error) => Err(KvError::Unknown(error.to_string())),
            }
        })
    }
}

impl RangeSender for RangeTransport {
    fn send_to(
        &self,
        node: NodeId,
        group: GroupId,
        request: Request,
    ) -> BoxFuture<'_, Result<Response, KvError>> {
        let begun_ts = wait_clocks::begun_ts(&request);
        let answering = self.deliver(node, group, request);
        match begun_ts {
            Some(begun_ts) => wait_clocks::beside(&self.peers, node, begun_ts, answering),
            None => answering,
        }
    }

    fn try_read_here(&self, group: GroupId, request: &Request) -> LocalRead {
        // A trace gets its spans from the request.
        if trace::current().is_some() {
            return Err(WouldWait);
        }
        self.store.try_read(group, request)
    }

    fn try_read_at_follower(&self, group: GroupId, request: &Request, mark: Option<Mark>) -> LocalRead {
        if trace::current().is_some() {
            return Err(WouldWait);
        }
        self.store.try_read_at_follower(group, request, mark)
    }

    fn mark_source(&self, group: GroupId, read: &ReadOptions) -> Option<(NodeId, u64)> {
        let knows_marks = self.peers.network().version().is_active(Version::RELEASE_0_6);
        self.store.mark_source(group, read).filter(|_| knows_marks)
    }

    fn await_applied(&self, group: GroupId, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(self.store.await_applied(group, index))
    }

    fn read_marked(
        &self,
        group: GroupId,
        request: Request,
        mark: Mark,
    ) -> BoxFuture<'_, Option<Result<Response, KvError>>> {
        let span = trace::span(trace::Kind::Request);
        span.set_request(traced_requests::name(&request), group, self.store.node());
        Box::pin(
            async move { trace::scope(span.context(), self.store.read_marked(group, request, mark)).await },
        )
    }

    fn holds_lease(&self, group: GroupId, key: &Key) -> bool {
        self.store.holds_lease(group, key)
    }

    fn send_batches(
        &self,
        node: NodeId,
        sent: Batches,
    ) -> BoxFuture<'_, Vec<Result<BatchResponse, KvError>>> {
        if node == self.store.node() {
            return Box::pin(batches::send_here(&self.store, sent));
        }
        Box::pin(batches::call(&self.peers, node, sent))
    }

    fn forward_to(&self, node: NodeId, commit: ForwardedCommit) -> BoxFuture<'_, ForwardOutcome> {
        Box::pin(forwarded_commits::call(&self.peers, node, commit))
    }

    fn report_closed(&self) -> BoxFuture<'_, proto::ClosedReport> {
        Box::pin(async move {
            let call = Call::report_closed();
            let asking: Vec<_> =
                self.peers.live().into_iter().map(|node| self.peers.look_up(node, &call)).collect();
            let others = futures::future::join_all(asking).await;
            let mut all = self.store.report_closed().unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read closed timestamps");
                proto::ClosedReport::default()
            });
            for report in others.into_iter().flatten().flatten() {
                all.append(report);
            }
            all
        })
    }

    fn closed_at(&self, node: NodeId, spans: Vec<Span>) -> BoxFuture<'_, Option<Timestamp>> {
        Box::pin(async move {
            if node == self.store.node() {
                return self.closed_here(&spans);
            }
            self.peers.look_up(node, &Call::closed_over(spans)).await.flatten()
        })
    }

    fn closed_here(&self, spans: &[Span]) -> Option<Timestamp> {
        self.store.closed_over(spans).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read closed timestamps");
            None
        })
    }
}

/// A Raft message gets the time to travel at this rate, in addition to its time limit. With a fixed limit, an entry with
/// a wide row would be sent again and again on a slow link. The pings of the connection detect a node that is gone.
const BYTES_PER_SECOND_MIN: u64 = 64 << 10;

/// Sends Raft messages to replicas at other nodes.
pub struct RaftTransport(pub Peers);

impl Transport for RaftTransport {
    fn round_trip(&self, to: NodeId) -> Option<Duration> {
        self.0.network().round_trip(to)
    }

    fn tell_committed(&self, to: NodeId, notices: Vec<(GroupId, Message)>) {
        commit_notices::send(&self.0, to, notices);
    }

    fn call(
        &self,
        to: NodeId,
        group: GroupId,
        message: Message,
        within: Duration,
    ) -> BoxFuture<'static, Result<Reply, TransportError>> {
        let peers = self.0.clone();
        Box::pin(async move {
            let error = |why: String| TransportError { node: to, why };
            let encoded = message.encode();
            let within = within + Duration::from_secs(encoded.len() as u64 / BYTES_PER_SECOND_MIN);
            let call = Call::raft(group, encoded.into());
            let calling = peers.call_raft(to, message.kind(), &call);
            let answer = tokio::time::timeout(within, calling).await;
            let reply = answer
                .map_err(|_| error(format!("no answer within {} ms", within.as_millis())))?
                .map_err(|e| error(e.to_string()))?
                .ok_or_else(|| error("the node has no replica of the range".to_owned()))?;
            Reply::decode(&reply).map_err(|e| error(e.to_string()))
        })
    }

    fn node_heartbeat(
        &self,
        to: NodeId,
        heartbeat: NodeHeartbeat,
    ) -> BoxFuture<'static, Option<NodeHeartbeatReply>> {
        let (peers, call) = (self.0.clone(), Call::node_heartbeat(heartbeat));
        // It is never relayed: the follower itself must check the clock of the leader (T12), and must be able to refuse a
        // leader that it cannot reach (RE1).
        Box::pin(async move { peers.call(to, &call).await.ok() })
    }

    fn tell_closed(&self, to: NodeId, closed: Vec<Closed>) {
        let peers = self.0.clone();
        // A lost message does no harm: the next one has a later timestamp.
        tokio::spawn(async move { peers.look_up(to, &Call::closed(closed)).await });
    }
}
