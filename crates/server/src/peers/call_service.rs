//! [`CallService`]: answers the calls of other nodes.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use base::{GroupId, NodeId, Timestamp};
use bytes::Bytes;
use parking_lot::RwLock;
use proto::wire::message::decode;
use proto::{BoxFuture, Guard, Reading, Request, Response};
use range::WaitGraph;
use replica::{Message, Store};

use super::ask::{Answer as _, Encoded, NoAnswer};
use super::batches::BatchService;
use super::calls::{Call, RangeAnswer, Traced};
use super::gateways::OtherGateways;
use super::notifications::{Ages, Notices};
use super::range_status::RangeStatuses;
use super::txn_status::TxnStatus;
use super::{Peers, traced_requests};
use crate::external_io::NodeStores;
use crate::repair::Repair;
use crate::sweeper::Sweeper;

/// The parts of this node that answer calls.
pub struct Handlers {
    /// The replicas of this node and their status.
    pub ranges: RangeStatuses,
    /// Learns that other nodes have work here.
    pub admission: admission::Admission,
    /// Answers batches of reads.
    pub batches: BatchService,
    /// The waits for row locks in ranges that this node leads.
    pub waits: Arc<WaitGraph>,
    /// The transactions and sessions of this node.
    pub txns: Arc<TxnStatus>,
    /// Notifications from other nodes.
    pub gateways: OtherGateways,
    /// The engines of this node.
    pub engines: storage::Engines,
    /// The `--external-io-dir` of this node.
    pub stores: Arc<NodeStores>,
    /// Checks and repairs replicas.
    pub repair: Repair,
    /// Sweeps for VACUUM.
    pub sweeper: Sweeper,
    /// Whether this node stops, or is about to.
    pub stopping: Arc<AtomicBool>,
}

/// Answers calls between [`CallService::open`] and [`CallService::close`]. Other calls have no effect, and their callers
/// are told so.
#[derive(Default)]
pub struct CallService(RwLock<Option<Arc<Handlers>>>);

impl CallService {
    /// The replicas of this node are open.
    pub fn open(&self, handlers: Handlers) {
        *self.0.write() = Some(Arc::new(handlers));
    }

    /// The node is stopping.
    pub fn close(&self) {
        *self.0.write() = None;
    }
}

impl rpc::Service for CallService {
    fn call(&self, from: NodeId, message: Bytes) -> BoxFuture<'static, Vec<u8>> {
        let handlers = self.0.read().clone();
        Box::pin(async move {
            let Some(handlers) = handlers else { return NoAnswer::NoEffect.to_bytes() };
            let call: Call = match decode(&message) {
                Ok(call) => call,
                Err(error) => {
                    tracing::warn!(%error, "cannot decode a call from another node");
                    return NoAnswer::Failed.to_bytes();
                }
            };
            call.answer(&handlers, from).await.map_or_else(|none| none.to_bytes(), |Encoded(bytes)| bytes)
        })
    }
}

impl Handlers {
    pub(super) fn store(&self) -> &Store {
        &self.ranges.store
    }

    pub(super) fn peers(&self) -> &Peers {
        &self.ranges.peers
    }

    /// The SQL layer, which is missing while the node starts or stops.
    pub(super) fn sql(&self) -> Result<Arc<exec::Node>, NoAnswer> {
        self.txns.sql.get().ok_or(NoAnswer::NoEffect)
    }

    /// Adds the `begun` of [`Call::Range`] to its request.
    pub(super) fn with_begun(&self, mut request: Request, begun: Option<Timestamp>) -> Request {
        if let (Some(there), Some(ts)) = (request.begun_mut(), begun) {
            *there = Some(Reading { clock: self.store().clock(), ts });
        }
        request
    }

    /// The answer of a replica.
    pub(super) async fn serve(&self, from: NodeId, group: GroupId, request: Request) -> RangeAnswer {
        self.admission.note_work();
        self.store().send_from(from, group, request).await.map(Response::with_statistics)
    }

    pub(super) async fn serve_traced(
        &self,
        from: NodeId,
        group: GroupId,
        request: Request,
    ) -> Traced<RangeAnswer> {
        let (answer, spans) = traced_requests::answer(self.store(), from, group, request).await;
        (answer.map(Response::with_statistics), spans)
    }

    pub(super) async fn serve_guarded(
        &self,
        from: NodeId,
        group: GroupId,
        mut request: Request,
        guards: Vec<Guard>,
        is_traced: bool,
    ) -> Encoded {
        if let Some(there) = request.guards_mut() {
            *there = Some(guards);
        }
        match is_traced {
            true => Box::pin(self.serve_traced(from, group, request)).await.encoded(),
            false => self.serve(from, group, request).await.encoded(),
        }
    }

    pub(super) async fn receive_raft(&self, group: GroupId, message: &[u8]) -> Option<Bytes> {
        let message = Message::decode(message)
            .inspect_err(|error| tracing::warn!(range = %group, %error, "cannot decode a Raft message"))
            .ok()?;
        let reply = self.store().receive(group, message).await?;
        Some(reply.encode().into())
    }

    /// Offers notifications to the sessions. A node that has no sessions yet needs none.
    pub(super) fn accepts(&self, notices: &Notices, ages: Ages) -> bool {
        self.txns.sql.get().is_none_or(|sql| self.gateways.notifications().receive(&sql, notices, ages))
    }
}
