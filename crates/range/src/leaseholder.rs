//! [`Leaseholder`]: one incarnation of the leader of a Raft group. It serves all ranges of the group.
//!
//! *Operations*: [`Leaseholder::execute`] a request; [`Leaseholder::close`] when the incarnation ends.
//! *Guarantees*: T1, T2, T4, T5, T5a, T8, T9, T10 of docs/internals/transactions.md, and the evaluator's half of T6 and T7.
//! *Not guaranteed*: that a request ends while the log makes no progress; callers bring their own deadlines.
//! *Failure*: an effect with unknown fate ends the incarnation; the answer is `Unknown`.
//! *Enforced by* this crate, given a [`Proposer`] that keeps its contract.
//!
//! A future of `execute` may be dropped at any time. Effects that it has proposed may still be applied. Its waits
//! end.

use std::pin::pin;
use std::sync::Arc;

use base::{GroupId, Key, Span, Timestamp};
use hybrid_clock::Clock;
use parking_lot::{Mutex, RwLock};
use proto::wire::replication::HeldLock;
use proto::{BoxFuture, KvError, LocalRead, Merge, RangeDescriptor, Request, Response, RowLockStatus};
use storage::mvcc::{DeadSpans, Decided};
use storage::{Engine, Reader, Snapshot, Space};

use crate::chain::Chain;
use crate::changed_keys::ChangedKeys;
use crate::commands;
use crate::garbage::{GarbageStatus, GarbageTracker};
use crate::in_flight::{Command, InFlight};
use crate::latch::Latches;
use crate::lease_handoff::{HandoffState, HandoffStates};
use crate::lock_table::LockTable;
use crate::observed_ts::ObservedTs;
use crate::planted::{self, Bug};
use crate::proposer::{Fate, Proposer};
use crate::read::Extent;
use crate::read_leases::ReadLeases;
use crate::replica_leases::ReplicaLeases;
use crate::roster::Reporting;
use crate::served_span::ServedSpan;
use crate::settings::Settings;
use crate::state::{Thresholds, frozen_for};
use crate::ts_cache::TsCache;
use crate::wait_graph::WaitGraph;
use crate::watches::Watches;

/// The parts of an incarnation.
pub struct Parts {
    /// That of the group's home range.
    pub descriptor: RangeDescriptor,
    /// The data engine. Everything that earlier incarnations have applied is in it.
    pub engine: Arc<dyn Engine>,
    /// The node's clock.
    pub clock: Clock,
    /// Proposes effects, and knows the lease. Made for this incarnation.
    pub proposer: Arc<dyn Proposer>,
    /// Shared by all Raft groups of the node.
    pub waits: Arc<WaitGraph>,
    /// Shared by all Raft groups of the node: the state that they pass on to groups that are split off.
    pub handoffs: Arc<HandoffStates>,
    /// Shared by all Raft groups of the node: decided transactions. What one group learns, all know.
    pub decided: Arc<Decided>,
    /// The state from the last leaseholder, if any. Its [`HandoffState::mark`] is then the low-water mark.
    pub handoff: Option<HandoffState>,
    /// Limits.
    pub settings: Settings,
    /// Reads may have been served up to here (T7). The caller sends write requests only after the physical clock has
    /// passed it, unless it is the mark of a hand-off.
    pub low_water_mark: Timestamp,
}

/// One incarnation of the leader of a Raft group: evaluates the requests to all its ranges. Cheap to clone; all clones
/// are the same incarnation.
#[derive(Clone)]
pub struct Leaseholder(pub(crate) Arc<Core>);

pub(crate) struct Core {
    pub id: GroupId,
    pub served_span: RwLock<ServedSpan>,
    pub engine: Arc<dyn Engine>,
    pub clock: Clock,
    pub proposer: Arc<dyn Proposer>,
    pub settings: Settings,
    pub latches: Arc<Latches>,
    pub ts_cache: TsCache,
    pub in_flight: Arc<InFlight>,
    pub locks: Arc<LockTable>,
    pub read_leases: ReadLeases,
    pub replica_leases: ReplicaLeases,
    pub handoffs: Arc<HandoffStates>,
    pub chain: Arc<Chain>,
    pub thresholds: Mutex<Thresholds>,
    /// Readers do not wait until the intents of these transactions are resolved.
    pub decided: Arc<Decided>,
    /// Where scans need not look.
    pub dead_spans: Arc<DeadSpans>,
    /// Which versions this node's clock shows to be newer than a transaction.
    pub observed_ts: ObservedTs,
    /// What has changed in long reads.
    pub watches: Watches,
    /// Where exports need to look.
    pub changed_keys: ChangedKeys,
    /// Whether the roster says that this group is idle.
    pub reporting: Mutex<Reporting>,
    /// Whether garbage collection is worth a pass.
    pub garbage: Mutex<GarbageTracker>,
}

/// At most this many row locks go to the next leaseholder. The rest is lost, as in a crash.
const TRANSFER_LOCKS_MAX: usize = 10_000;

impl Leaseholder {
    /// Begins an incarnation. Reads the group's thresholds from the engine.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn new(parts: Parts) -> storage::Result<Leaseholder> {
        let Parts {
            descriptor,
            engine,
            clock,
            proposer,
            waits,
            handoffs,
            decided,
            handoff,
            settings,
            low_water_mark,
        } = parts;
        let id = descriptor.id;
        let thresholds = Thresholds::load(|key| engine.get(Space::Local, key), id)?;
        let garbage = GarbageTracker::load(&Reader::new(engine.snapshot()?), &descriptor, clock.last())?;
        let mut served_span = ServedSpan::new(descriptor);
        served_span.frozen = frozen_for(|key| engine.get(Space::Local, key), id)?.map(Box::new);
        let low_water = if planted::on(Bug::ForgetLowWaterMark) { Timestamp::ZERO } else { low_water_mark };
        let observed_ts = ObservedTs::begin(&clock);
        let in_flight = Arc::new(InFlight::default());
        let locks = Arc::new(LockTable::new(id, waits, handoffs.clone(), &settings));
        handoffs.begin(id, &locks, handoff);
        let chain =
            Arc::new(Chain::new(id, engine.clone(), proposer.clone(), in_flight.clone(), locks.clone()));
        let core = Arc::new(Core {
            id,
            served_span: RwLock::new(served_span),
            engine,
            clock,
            proposer,
            latches: Arc::default(),
            ts_cache: TsCache::new(low_water, settings.ts_cache_points_max, settings.ts_cache_spans_max),
            in_flight,
            locks,
            read_leases: ReadLeases::default(),
            replica_leases: ReplicaLeases::default(),
            handoffs,
            chain,
            thresholds: Mutex::new(thresholds),
            decided,
            dead_spans: Arc::new(DeadSpans::new(settings.scanned_keys.clone())),
            changed_keys: ChangedKeys::new(settings.exports.clone(), observed_ts.since()),
            observed_ts,
            watches: Watches::default(),
            reporting: Mutex::default(),
            garbage: Mutex::new(garbage),
            settings,
        });
        core.settings.roster.enter(&core);
        Ok(Leaseholder(core))
    }

    /// The id of its Raft group.
    pub fn id(&self) -> GroupId {
        self.0.id
    }

    /// The descriptor that evaluation uses.
    pub fn descriptor(&self) -> Arc<RangeDescriptor> {
        self.0.served_span.read().descriptor.clone()
    }

    /// The attempt to merge for which the group is frozen.
    pub fn frozen(&self) -> Option<Merge> {
        self.0.served_span.read().frozen.as_deref().cloned()
    }

    /// The descriptor has changed (replicas, generation, or a smaller span after a split).
    pub(crate) fn set_descriptor(&self, descriptor: RangeDescriptor) {
        base::invariant!(descriptor.id == self.0.id, "a range keeps its id");
        self.0.served_span.write().descriptor = Arc::new(descriptor);
    }

    /// The replicas of the group have changed. Its keys change only by its own commands, so they are not taken from here.
    pub fn set_replicas(&self, descriptor: &RangeDescriptor) {
        let mut served_span = self.0.served_span.write();
        let now = Arc::make_mut(&mut served_span.descriptor);
        now.replicas.clone_from(&descriptor.replicas);
        now.generation = now.generation.max(descriptor.generation);
    }

    /// The group has no version above this timestamp, so exports from there on need no scan (B4). Call it before the first
    /// request.
    pub fn set_unwritten_since(&self, bound: Timestamp) {
        self.0.changed_keys.begin_earlier(bound);
    }

    /// Withdraws the report that the group is idle. Call it when [`Proposer::term_and_voters`] has changed (NW1).
    pub fn withdraw_idle_report(&self) {
        self.0.withdraw_report();
    }

    /// Executes the request. Its keys must lie in ranges of this group (RG6).
    ///
    /// # Errors
    /// Any [`KvError`]. After `RangeChanged`, `NotLeader` and `Unavailable` the request has had no effect, and will
    /// have none.
    pub fn execute(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        let (core, admission) = (&self.0, &self.0.settings.admission);
        // A box for each kind: one future for all would be as large as the largest.
        match request {
            Request::Get(request) => Box::pin(commands::get::execute(core, request)),
            Request::Scan(request) => {
                Box::pin(async move { admission.paced(pin!(commands::scan::execute(core, request))).await })
            }
            Request::Batch(request) => {
                Box::pin(
                    async move { admission.paced(pin!(commands::scan::batch::execute(core, request))).await },
                )
            }
            Request::Validate(request) => {
                Box::pin(
                    async move { admission.paced(pin!(commands::validate::execute(core, request))).await },
                )
            }
            Request::Mark(request) => Box::pin(commands::mark::execute(core, request)),
            Request::Lock(request) => Box::pin(commands::lock::lock(core, request)),
            Request::Unlock(request) => Box::pin(async move { commands::lock::unlock(core, request) }),
            Request::UnlockNumbers(request) => {
                Box::pin(async move { commands::lock::unlock_numbers(core, &request) })
            }
            Request::PassLocks(request) => Box::pin(async move { commands::lock::pass(core, &request) }),
            Request::Announce(request) => Box::pin(commands::claim::announce(core, request)),
            Request::Commit(request) => Box::pin(async move { core.write(&request).await }),
            Request::DeferredCommit(request) => {
                Box::pin(async move { commands::deferred_commit::execute(core, &request).await })
            }
            Request::Update(request) => Box::pin(async move { core.write(&request).await }),
            Request::Prepare(request) => {
                Box::pin(async move { core.write(&commands::prepare::Prepare::new(core, &request)).await })
            }
            Request::Load(request) => Box::pin(commands::load::execute(core, *request)),
            Request::Record(request) => Box::pin(commands::record::execute(core, request)),
            Request::QueryRecord(request) => Box::pin(commands::query_record::execute(core, request)),
            Request::Recover(request) => Box::pin(commands::recover::execute(core, request)),
            Request::Resolve(request) => Box::pin(commands::resolve::execute(core, vec![request], false)),
            Request::ResolveAll(requests) => Box::pin(commands::resolve::execute(core, requests, true)),
            Request::ClearSpan(request) => Box::pin(async move { core.write(&request).await }),
            Request::Gc(request) => {
                Box::pin(async move { admission.paced(pin!(commands::gc::execute(core, request))).await })
            }
            Request::LockFree(request) => Box::pin(commands::lock_free::execute(core, request)),
            Request::Split(request) => Box::pin(commands::split::execute(core, request)),
            Request::Leave(request) => Box::pin(commands::split::leave(core, request)),
            Request::ReadLease(request) => Box::pin(commands::read_lease::execute(core, request)),
            Request::Merge(request) => Box::pin(commands::merge::execute(core, request)),
            Request::Export(request) => Box::pin(commands::export::execute(core, request, None)),
            Request::ExportShards(request, filter) => {
                Box::pin(commands::export::execute(core, request, Some(filter)))
            }
        }
    }

    /// Answers a Get or a short Scan, if that needs no wait.
    ///
    /// # Errors
    /// If the read must go through [`Leaseholder::execute`].
    pub fn try_read(&self, request: &Request) -> LocalRead {
        commands::try_read::execute(&self.0, request)
    }

    /// Ends the incarnation. Waiting and later requests fail with `NotLeader`, and proposed ones with `Unknown`. What
    /// was proposed may still be applied.
    pub fn close(&self) {
        self.0.chain.close();
        self.0.leave_roster();
        self.0.in_flight.close();
        self.0.locks.close();
    }

    /// A timestamp at or above every read that this incarnation has served: the mark of a hand-off (T7). Call it when
    /// no new requests can arrive.
    pub fn highest_read(&self) -> Timestamp {
        // In this order: the reads of a holder are in the timestamp cache before its lease is forgotten.
        self.0.replica_leases.latest(self.0.clock.max_offset()).max(self.0.highest_read())
    }

    /// The row locks that are held here, for the next leaseholder. Call it before [`Leaseholder::close`].
    pub fn held_locks(&self) -> Vec<HeldLock> {
        self.0.locks.all(TRANSFER_LOCKS_MAX)
    }

    /// Whether [`Leaseholder::held_locks`] would leave out locks that clients have asked for.
    pub fn would_lose_locks(&self) -> bool {
        self.0.locks.has_more_holds_than(TRANSFER_LOCKS_MAX)
    }

    /// Adds the row locks that are waited for, with their holders. Other locks are added while `room` lasts.
    pub fn report_locks(&self, room: &mut usize, out: &mut Vec<RowLockStatus>) {
        self.0.locks.report(room, out);
    }

    /// Takes back all read leases and replica leases, and grants none from now on. Needed before a hand-off, whose mark must not lie in
    /// the future.
    pub async fn take_back_leases(&self) {
        futures::future::join(self.0.take_back_all(), self.0.take_back_replica_leases()).await;
    }

    /// Forgets which keys were read at or below `upto`. From now on those reads count for all keys.
    pub fn trim_ts_cache(&self, upto: Timestamp) {
        self.0.ts_cache.trim(upto);
    }

    /// Frees the changed keys that no export is expected to need. Call it every few seconds, with the answer of
    /// [`Exports::lacks_memory`](crate::Exports::lacks_memory).
    pub fn trim_changed_keys(&self, lacks_memory: bool) {
        self.0.changed_keys.trim(self.0.physical_now(), lacks_memory);
    }

    /// Closes `closed_ts`: no write at or below it is accepted from now on. When this returns, every effect at or
    /// below it has been applied here.
    ///
    /// # Errors
    /// `Unavailable` if the lease does not cover the timestamp or the group is frozen, `NotLeader` if the incarnation is over.
    pub async fn close_timestamp(&self, closed_ts: Timestamp) -> Result<(), KvError> {
        let core = &self.0;
        core.chain.check()?;
        core.check_lease(closed_ts).await?;
        {
            let mut thresholds = core.thresholds.lock();
            thresholds.closed = thresholds.closed.max(closed_ts);
        }
        core.wait_settled(core.in_flight.all(closed_ts)).await?;
        // M1: the merged range would not know this timestamp.
        core.settle_span(Extent::Keys(std::slice::from_ref(&self.descriptor().span.start))).await?;
        core.chain.check()
    }

    /// What is known about the garbage of the group.
    pub fn garbage(&self) -> GarbageStatus {
        let descriptor = self.descriptor();
        self.0.garbage.lock().status(descriptor)
    }

    /// The number of commands in flight and of row locks held, for metrics.
    pub fn load(&self) -> (usize, usize) {
        (self.0.in_flight.len(), self.0.locks.held())
    }
}

impl Core {
    /// [`Leaseholder::highest_read`] without the replica leases. That is enough after a freeze, which was announced.
    pub(crate) fn highest_read(&self) -> Timestamp {
        let (promised, closed) = (self.read_leases.latest(), self.thresholds.lock().closed);
        self.ts_cache.highest().max(promised).max(closed)
    }

    pub(crate) fn not_leader(&self) -> KvError {
        self.chain.not_leader()
    }

    pub(crate) fn unavailable(&self, why: impl ToString) -> KvError {
        KvError::Unavailable { range: self.id, why: why.to_string() }
    }

    /// A reader that resolves intents of decided transactions as it reads, and seeks over dead spans.
    pub(crate) fn reader(&self, snapshot: Arc<dyn Snapshot>) -> Reader {
        Reader::new(snapshot).with_decided(self.decided.clone()).with_dead_spans(self.dead_spans.clone())
    }

    pub(crate) fn now(&self) -> Result<Timestamp, KvError> {
        self.clock.now().map_err(|e| self.unavailable(e))
    }

    /// Moves the clock to a timestamp that came with a request. A timestamp that is too far ahead is refused (T12).
    pub(crate) fn update_clock(&self, seen: Timestamp) -> Result<(), KvError> {
        self.clock.update(seen).map_err(|e| self.unavailable(e))
    }

    /// `RangeChanged` unless all these keys and spans lie in ranges of the group.
    pub(crate) fn check_span<'a>(
        &self,
        keys: impl IntoIterator<Item = &'a Key>,
        spans: impl IntoIterator<Item = &'a Span>,
    ) -> Result<(), KvError> {
        let served_span = self.served_span.read();
        if served_span.covers(keys, spans) { Ok(()) } else { Err(served_span.changed()) }
    }

    /// M4: a read without latches checks this before it takes its snapshot, and [`Core::settle_span`] after it. If a merge
    /// brought the keys in between, the snapshot would lack the last writes of the other range.
    pub(crate) fn check_extent(&self, extent: Extent<'_>) -> Result<(), KvError> {
        match extent {
            Extent::Keys(keys) => self.check_span(keys, []),
            Extent::Spans(spans) => self.check_span([], spans),
        }
    }

    /// [`Core::check_span`] for reads without latches. Keys that are being split off are not served until the fate of
    /// the split is known: another replica may have applied it already, and lead the new range.
    pub(crate) async fn settle_span(&self, extent: Extent<'_>) -> Result<(), KvError> {
        while let Some(command) = self.pending_split(extent)? {
            if self.fate(&command).await == Fate::Unknown {
                return Err(self.not_leader());
            }
        }
        Ok(())
    }

    /// One look of [`Core::settle_span`]: the split or freeze that it must wait for.
    pub(crate) fn pending_split(&self, extent: Extent<'_>) -> Result<Option<Arc<Command>>, KvError> {
        let served_span = self.served_span.read();
        let covered = match extent {
            Extent::Keys(keys) => served_span.covers(keys, []),
            Extent::Spans(spans) => served_span.covers([], spans),
        };
        if !covered {
            return Err(served_span.changed());
        }
        Ok(served_span.being_split_off(extent).filter(|_| !planted::on(Bug::ServeWhileSplitting)))
    }

    /// Checks that this incarnation may answer as of `read_ts`. Call it after the snapshot is taken (T7a).
    pub(crate) async fn check_lease(&self, read_ts: Timestamp) -> Result<(), KvError> {
        let covered = self.proposer.lease_covers(read_ts) || self.proposer.renew_lease(read_ts).await;
        self.chain.check()?;
        if covered {
            Ok(())
        } else {
            Err(self.unavailable("its lease does not cover the timestamp of the request"))
        }
    }

    pub(crate) fn check_gc(&self, span: impl FnOnce() -> Span, read_ts: Timestamp) -> Result<(), KvError> {
        let thresholds = *self.thresholds.lock();
        thresholds.check_gc(span, read_ts)
    }

    /// Raises the GC threshold to `to`, but not above what a commit's first look may have to find (T9). Returns the
    /// timestamp that garbage may be removed up to.
    ///
    /// The threshold is raised in memory at once: it is checked by every read that takes its snapshot from now on,
    /// and a read with an older snapshot does not see the removal. The caller stores it in the same batch as the
    /// removal.
    pub(crate) fn raise_gc_threshold(&self, to: Timestamp) -> Result<Timestamp, KvError> {
        let youngest = self.now()?.sub(self.settings.retention());
        let to = if planted::on(Bug::GcIgnoresRetention) { to } else { to.min(youngest) };
        let mut thresholds = self.thresholds.lock();
        thresholds.gc = thresholds.gc.max(to);
        Ok(to)
    }
}
