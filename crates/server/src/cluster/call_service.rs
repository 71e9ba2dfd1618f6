//! [`CallService`]: answers the calls of other nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::NodeId;
use base::version::Version;
use bytes::Bytes;
use parking_lot::RwLock;
use proto::wire::message::{decode, encode};
use proto::{BoxFuture, Reading, Response};
use range::WaitGraph;
use replica::Message;

use super::batches::BatchService;
use super::bundles;
use super::calls::Call;
use super::commit_notices;
use super::forwarded_commits;
use super::gateways::OtherGateways;
use super::inspection::Inspected;
use super::notifications::{Ages, Notices};
use super::range_status::RangeStatuses;
use super::traced_requests;
use super::txn_status::TxnStatus;
use super::write_pressure::WritePressure;
use crate::external_io::NodeStores;
use crate::placement::mover::Mover;
use crate::placement::survey;
use crate::repair::Repair;

/// The parts of this node that answer calls.
pub struct Handlers {
    /// The replicas of this node and their status.
    pub ranges: RangeStatuses,
    /// Answers batches of reads.
    pub batches: BatchService,
    /// The waits for row locks in ranges that this node leads.
    pub waits: Arc<WaitGraph>,
    /// The transactions and sessions of this node.
    pub txns: Arc<TxnStatus>,
    /// Notifications from other nodes.
    pub gateways: OtherGateways,
    /// Moves replicas of ranges that this node leads.
    pub mover: Mover,
    /// The engines of this node.
    pub engines: storage::Engines,
    /// The `--external-io-dir` of this node.
    pub stores: Arc<NodeStores>,
    /// Checks and repairs replicas.
    pub repair: Repair,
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
            match handlers {
                Some(handlers) => handlers.answer(from, message).await,
                // An empty answer means that the call had no effect.
                None => Vec::new(),
            }
        })
    }
}

impl Handlers {
    /// The encoded answer of a replica.
    async fn serve(
        &self,
        from: NodeId,
        range: base::RangeId,
        request: proto::Request,
        is_traced: bool,
    ) -> Vec<u8> {
        let store = &self.ranges.store;
        let counts = self.ranges.peers.network().version().is_active(Version::RELEASE_0_3);
        let sent = |response: Response| if counts { response.with_statistics() } else { response };
        if is_traced {
            let (answer, spans) = Box::pin(traced_requests::answer(store, from, range, request)).await;
            return encode(&(answer.map(sent), spans));
        }
        encode(&store.send_from(from, range, request).await.map(sent))
    }

    /// Offers notifications to the sessions. A node that has no sessions yet needs none.
    fn accepts(&self, notices: &Notices, ages: Ages) -> bool {
        self.txns.sql.get().is_none_or(|sql| self.gateways.notifications().receive(&sql, notices, ages))
    }

    async fn answer(&self, from: NodeId, message: Bytes) -> Vec<u8> {
        let call = match decode(&message) {
            Ok(call) => call,
            Err(error) => {
                tracing::warn!(%error, "cannot decode a call from another node");
                // An invalid answer. An empty one would mean that this node is starting, and the caller would retry.
                return vec![u8::MAX];
            }
        };
        let store = &self.ranges.store;
        let is_traced = matches!(call, Call::TracedRange { .. });
        match call {
            Call::Range { range, mut request, begun } | Call::TracedRange { range, mut request, begun } => {
                if let (Some(there), Some(ts)) = (request.begun_mut(), begun) {
                    *there = Some(Reading { clock: store.clock(), ts });
                }
                self.serve(from, range, request, is_traced).await
            }
            Call::Guarded { range, mut request, guards, is_traced } => {
                if let Some(there) = request.guards_mut() {
                    *there = Some(guards);
                }
                self.serve(from, range, request, is_traced).await
            }
            Call::Batches { batches, begun, is_traced } => {
                encode(&Box::pin(self.batches.answer(from, batches, begun, is_traced)).await)
            }
            Call::Bundle(bundle) => encode(&Box::pin(bundles::answer(store, from, bundle)).await),
            Call::ForwardedCommit { validations, commands, is_traced } => encode(
                &Box::pin(forwarded_commits::answer(store, from, (validations, commands), is_traced)).await,
            ),
            Call::Raft { range, message } => {
                let reply = match Message::decode(&message) {
                    Ok(message) => store.receive(range, message).await,
                    Err(error) => {
                        tracing::warn!(%range, %error, "cannot decode a Raft message");
                        None
                    }
                };
                let understands = |version| self.ranges.peers.network().understands(from, version);
                let reply = reply.and_then(|reply| reply.for_receiver(understands));
                encode(&reply.map(|reply| Bytes::from(reply.encode())))
            }
            Call::Committed(notices) => {
                Box::pin(commit_notices::receive(store, notices)).await;
                Vec::new()
            }
            Call::Relay { to, message } => encode(&self.ranges.peers.relay(to, &message).await),
            Call::IsLive(txn) => encode(&self.txns.local_txn(&txn)),
            Call::Promise(txn, above) => encode(&Box::pin(self.txns.local_promise(&txn, above)).await),
            Call::WritePressure => encode(&WritePressure::of(&self.engines)),
            Call::AwaitEnd(txn, bound) => encode(&self.txns.local_end(&txn, bound).await),
            Call::Lookup(question) => encode(&question.answer(store)),
            Call::Descriptors => encode(&store.descriptors().unwrap_or_default()),
            Call::Statuses(span) => encode(&self.ranges.local(&span).await.unwrap_or_default()),
            Call::Closed(closed) => encode(&store.learn_closed(&closed)),
            Call::ClosedOver(spans) => encode(&store.closed_over(&spans).ok().flatten()),
            Call::ReplicaLeases(grants) => encode(&store.accept_leases(grants)),
            Call::NodeHeartbeat(heartbeat) => encode(&store.receive_heartbeat(from, &heartbeat)),
            Call::RollCall(call) => encode(&txn::Peers::roll_call(&*self.txns, store.node(), call).await),
            Call::Waits => encode(&self.waits.all()),
            Call::WaitReport(question) => {
                self.txns.sql.get().map_or_else(Vec::new, |sql| encode(&sql.waits.report(&question)))
            }
            Call::WaitRuling(ruling) => self.txns.sql.get().map_or_else(Vec::new, |sql| {
                sql.waits.apply(ruling);
                encode(&true)
            }),
            Call::Without(node, ranges) => encode(&store.without(node, &ranges).await),
            Call::WithoutVoteOf(node, ranges) => encode(&store.without_vote_of(node, &ranges).await),
            Call::GiveBack(process, key) => encode(&self.txns.return_local_lease(process, &key).await),
            Call::Sessions => encode(&self.txns.sql.get().map(|sql| sql.statuses_here()).unwrap_or_default()),
            Call::Notify(notices) => match self.accepts(&notices, Ages::default()) {
                true => encode(&()),
                // This call cannot be refused, but after an invalid answer the caller sends it again.
                false => vec![u8::MAX],
            },
            Call::OfferNotifications(notices, ages) => encode(&self.accepts(&notices, ages)),
            Call::Placement(summary) => {
                survey::answer(&self.mover, summary, || survey::whole_report(&self.mover))
            }
            Call::PlacementChanges(summary, since) => {
                let commits = self.txns.sql.get().map_or(0, |sql| sql.coordinator.commits());
                survey::answer(&self.mover, summary, || survey::report(&self.mover, since, commits))
            }
            Call::KeySamples(range) => encode(&survey::key_samples(&self.mover, range)),
            Call::RefreshZones => {
                encode(&self.mover.overview.refresh_zones(self.mover.peers.network()).await.is_ok())
            }
            Call::Settle(range) => encode(&self.mover.settle(range).await),
            Call::Distances => encode(&super::regions::distances(self.mover.peers.network())),
            Call::Move(step) => encode(&self.mover.execute(&step).await),
            Call::ReadyToMerge(merge, frozen) => encode(&store.is_ready_to_merge(&merge, frozen).await),
            Call::Locality => encode(self.mover.overview.locality()),
            Call::Repair(call) => self.repair.answer_call(call).await,
            Call::Inspect(question) => self.txns.sql.get().map_or_else(Vec::new, |sql| {
                Inspected { sql: &sql, ranges: &self.ranges, waits: &self.waits }.answer(question)
            }),
            Call::Followers(within) => {
                let network = self.ranges.peers.network();
                encode(&Box::pin(store.followers(within, |node| network.is_live(node))).await)
            }
            Call::IsStopping => encode(&self.stopping.load(Ordering::SeqCst)),
            Call::Measure(question) => {
                let sql = self.txns.sql.get();
                Box::pin(question.answer(store, sql.as_deref())).await
            }
            Call::TableLocks(message) => match self.txns.sql.get() {
                Some(sql) => encode(&sql.table_locks.answer(message).await),
                None => encode(&table_locks::Answer::NoSessions),
            },
            Call::ForgetSequence(counter) => {
                if let Some(sql) = self.txns.sql.get() {
                    sql.forget_sequence_here(counter).await;
                }
                encode(&true)
            }
            Call::AdvisoryRequests(requests) => encode(
                &self.txns.sql.get().map(|sql| sql.hear_advisory_requests(requests)).unwrap_or_default(),
            ),
            Call::HasAdvisoryLease => {
                encode(&self.txns.sql.get().is_some_and(|sql| sql.has_advisory_lease()))
            }
            Call::Folder(path, call) => Box::pin(self.stores.answer(&path, call)).await,
            Call::WakeJobs => {
                if let Some(sql) = self.txns.sql.get() {
                    sql.durable_jobs.wake();
                }
                encode(&true)
            }
            Call::ExchangeClocks => encode(&txn::Peers::known_runs(&*self.txns)),
            Call::Ties => match self.txns.sql.get() {
                Some(sql) => encode(&Box::pin(self.mover.overview.ties().report(&sql.coordinator)).await),
                None => Vec::new(),
            },
            Call::RangeCosts(ranges) => encode(&self.mover.overview.costs(&ranges)),
            Call::Loads => encode(&store.loads()),
            Call::RangeLog => encode(&self.mover.overview.log().events()),
            Call::Signal(pid, signal) => {
                encode(&self.txns.sql.get().is_some_and(|sql| sql.signal_here(pid, signal)))
            }
        }
    }
}
