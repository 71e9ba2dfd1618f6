//! Calls between the members of a cluster.
//!
//! - [`calls`] declares the messages, with [`ask`]. [`Peers`] sends them, and [`call_service`] answers them.
//! - Requests to ranges: [`range_transport`], [`batches`], [`bundles`], [`forwarded_commits`].
//! - Questions about ranges, transactions and nodes: [`range_status`], [`txn_status`], [`inspection`].
//! - Signals and notifications for sessions at other nodes: [`gateways`], [`notifications`].
//! - Deadlocks over several nodes: [`wait_peers`].
//! - Lines in the log about nodes and quorums that are lost: [`outage_log`].

pub(crate) mod absent_nodes;
mod advisory_peers;
pub mod ask;
pub mod batches;
pub mod bundles;
mod call_counts;
pub mod call_service;
pub mod calls;
mod commit_notices;
mod counted_calls;
pub mod forwarded_commits;
pub mod gateways;
pub mod inspection;
mod job_peers;
pub(crate) mod leaders;
mod lease_holders;
mod limited_calls;
pub mod measurement;
pub mod notifications;
pub mod outage_log;
pub mod range_lookup;
pub mod range_request;
pub mod range_status;
pub mod range_transport;
pub mod regions;
pub(crate) mod replica_leases;
mod sizes;
mod slot_peers;
mod table_gates;
mod traced_requests;
pub mod txn_status;
pub(crate) mod vacuum;
mod wait_clocks;
pub mod wait_peers;
pub mod write_pressure;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::metrics::Registry;
use base::round_trips::{FarWait, RoundTrip};
use base::version::Version;
use base::{NodeId, ProcessId};
use bytes::Bytes;
use exec::Gathered;
use proto::wire::message::{decode, encode};
use proto::{ClusterView, Request};
use replica::MessageKind;
use rpc::{CallError, Network, NodeEntry};
use serde::de::DeserializeOwned;

use self::ask::Ask;
use self::call_counts::CallCounts;
use self::calls::{Call, Relayed};
use self::measurement::Measurement;

/// Timeout of calls that only look something up.
const LOOK_UP_WITHIN: Duration = Duration::from_millis(500);
/// Timeout of calls for an operator, whose answers may be long.
const ASK_ALL_WITHIN: Duration = Duration::from_secs(2);

/// The other nodes. Cheap to clone; all clones share the connections.
#[derive(Clone)]
pub struct Peers {
    network: Network,
    counts: Arc<CallCounts>,
}

impl Peers {
    /// The nodes that this network connects to.
    pub fn new(network: Network, metrics: &Registry) -> Peers {
        Peers { network, counts: Arc::new(CallCounts::new(metrics)) }
    }

    /// This node.
    pub fn me(&self) -> &NodeEntry {
        self.network.me()
    }

    /// The connections.
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// Whether a run of a node's process has ended.
    pub fn is_gone(&self, node: NodeId, process: ProcessId) -> bool {
        let me = self.me();
        if node == me.node { process != me.process } else { self.network.is_gone(node, process) }
    }

    /// The other nodes that can be reached now.
    pub fn live(&self) -> Vec<NodeId> {
        let me = self.me().node;
        let nodes = self.network.nodes().into_iter().map(|entry| entry.node);
        nodes.filter(|node| *node != me && self.network.is_live(*node)).collect()
    }

    /// All listed nodes, this one included. Of two with one address, the later has replaced the earlier.
    pub fn members(&self) -> BTreeSet<NodeId> {
        let nodes = self.network.nodes().into_iter().map(|entry| (entry.addr, entry.node));
        nodes.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// [`Peers::members`] without this node.
    pub fn others(&self) -> Vec<NodeId> {
        self.members().into_iter().filter(|node| *node != self.me().node).collect()
    }

    /// Calls another node, over the direct connection only.
    pub async fn call<T: DeserializeOwned>(&self, to: NodeId, call: &Ask<T>) -> Result<T, CallError> {
        self.counts.of(call.message()).inc();
        self.call_uncounted(to, call).await
    }

    /// Sends a call that contains a message between replicas, of this kind. The appends of all ranges that
    /// wait for a node travel in one frame.
    pub async fn call_raft(
        &self,
        to: NodeId,
        kind: MessageKind,
        call: &Ask<Option<Bytes>>,
    ) -> Result<Option<Bytes>, CallError> {
        let calls = self.counts.of_raft(kind);
        let since = call.since();
        if kind == MessageKind::Snapshot {
            calls.inc();
            return decode_reply(to, &self.network.call_bulk(to, since, &encode(call.message())).await?);
        }
        if kind != MessageKind::Append {
            calls.inc();
            return self.call_uncounted(to, call).await;
        }
        self.counts.appends.inc();
        decode_reply(to, &self.network.call_batched(to, since, &encode(call.message()), calls).await?)
    }

    /// Adds a message without an answer to the frame of appends. It may get lost.
    pub fn post(&self, to: NodeId, call: &Ask<()>) {
        self.network.post(to, call.since(), &encode(call.message()), self.counts.of(call.message()));
    }

    /// [`Peers::call`] for a caller that counts the call itself.
    async fn call_uncounted<T: DeserializeOwned>(&self, to: NodeId, call: &Ask<T>) -> Result<T, CallError> {
        let since = call.since();
        let _trip = RoundTrip::begin();
        let calling = std::pin::pin!(async {
            if has_bulk_answer(call.message()) {
                return self.network.call_bulk(to, since, &encode(call.message())).await;
            }
            if let Some(calling) = limited_calls::call(&self.network, to, call.message()) {
                return calling.await;
            }
            if let Some(calling) = counted_calls::call(&self.network, to, call.message()) {
                return calling.await;
            }
            self.network.call(to, since, &encode(call.message())).await
        });
        decode_reply(to, &FarWait::if_answered(self.network.topology().is_far(to), calling).await?)
    }

    /// Calls another node. If there is no connection to it, tries to relay the call through each of the other nodes.
    pub async fn call_around<T: DeserializeOwned>(&self, to: NodeId, call: &Ask<T>) -> Result<T, CallError> {
        let direct = self.call(to, call).await;
        let Err(CallError::NotSent(_)) = direct else { return direct };
        // Without a connection, only the cluster version says what the node understands.
        if !self.network.version().is_active(call.since()) {
            return direct;
        }
        for relay in self.live() {
            let message = encode(call.message()).into();
            match self.call(relay, &Call::relay(to, message)).await {
                Ok(Relayed::Answer(answer)) => return decode_reply(to, &answer),
                Ok(Relayed::NotSent) | Err(CallError::NotSent(_) | CallError::TooOld(_)) => {}
                Ok(Relayed::Lost) | Err(CallError::Lost(_)) => return Err(CallError::Lost(to)),
            }
        }
        direct
    }

    /// Calls another node with a short timeout.
    pub async fn look_up<T: DeserializeOwned>(&self, at: NodeId, call: &Ask<T>) -> Option<T> {
        // The other node may have to renew a lease with a far quorum.
        let within = LOOK_UP_WITHIN + self.network.topology().farthest() * 2;
        tokio::time::timeout(within, self.call_around(at, call)).await.ok()?.ok()
    }

    /// Calls all other nodes at once, and says which ones have not answered.
    pub async fn ask_all<T: DeserializeOwned>(&self, call: &Ask<T>) -> Gathered<Vec<(NodeId, T)>> {
        self.ask_all_within(call, ASK_ALL_WITHIN).await
    }

    /// [`Peers::ask_all`] with another timeout.
    pub async fn ask_all_within<T: DeserializeOwned>(
        &self,
        call: &Ask<T>,
        within: Duration,
    ) -> Gathered<Vec<(NodeId, T)>> {
        let asking = self.others().into_iter().map(|node| async move {
            (node, tokio::time::timeout(within, self.call_around(node, call)).await)
        });
        let mut all = Gathered { found: Vec::new(), missing: Vec::new() };
        for (node, answer) in futures::future::join_all(asking).await {
            match answer {
                Ok(Ok(answer)) => all.found.push((node, answer)),
                _ => all.missing.push(node),
            }
        }
        all
    }

    /// Passes on a call from one node to another.
    pub async fn relay(&self, to: NodeId, message: &[u8]) -> Relayed {
        self.network.traffic().relayed_calls.inc();
        // The first node has checked the version.
        match self.network.call(to, Version::OLDEST, message).await {
            Ok(answer) => Relayed::Answer(answer),
            Err(CallError::NotSent(_) | CallError::TooOld(_)) => Relayed::NotSent,
            Err(CallError::Lost(_)) => Relayed::Lost,
        }
    }
}

impl ClusterView for Peers {
    fn is_live(&self, node: NodeId) -> bool {
        self.network.is_live(node)
    }
}

/// Whether a small call may be answered with megabytes that must not delay transactions.
fn has_bulk_answer(call: &Call) -> bool {
    matches!(
        call,
        Call::Range { request: Request::Export(_) | Request::ExportShards(..), .. }
            | Call::Folder(..)
            | Call::Measure(Measurement::History(_))
    )
}

/// Decodes the answer to a call.
fn decode_reply<T: DeserializeOwned>(from: NodeId, answer: &[u8]) -> Result<T, CallError> {
    if answer.is_empty() {
        // The node is starting or stopping, and the call had no effect. But `()` has no bytes either: the calls with
        // that answer mean nothing to such a node, so they count as done.
        return decode(answer).map_err(|_| CallError::NotSent(from));
    }
    // The call may have had an effect.
    decode(answer).map_err(|error| {
        tracing::warn!(%from, %error, "cannot decode the answer of another node");
        CallError::Lost(from)
    })
}
