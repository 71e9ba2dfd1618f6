//! [`Store`]: all replicas of a node.
//!
//! *Operations*: open the ranges on the engines; send a request to the replica of a range; list ranges; shut down.
//!
//! *Guarantees*: an acknowledged write is synced in the logs of a quorum. The effects of a range are applied in one
//! order, each completely or not at all. No two incarnations serve a range at the same time (T6, T7, T7a).
//!
//! *Not guaranteed*: that a range has a leaseholder, here or on another node.
//!
//! *Failure*: an error of an engine other than "disk full" ends the store ([`Store::failure`]). The state on disk is then
//! unknown, and the process must stop.
//!
//! *Enforced by* `crate::raft`, `crate::replica` and `crate::proposer`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Env;
use base::map::HashMap;
use base::metrics::Registry;
use base::{GroupId, NodeId, Span, Timestamp};
use hybrid_clock::{Clock, ClockId};
use parking_lot::{Mutex, RwLock};
use proto::wire::Durable;
use proto::{
    KvError, LocalRead, Mark, RangeDescriptor, RangeMode, RangeStatus, Request, Response, WouldWait,
};
use storage::keys::{self, RangeState};
use storage::{CursorOptions, Engine, Engines, HeadCache, Reader, Space, WriteBatch};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::check_snapshots::CheckSnapshots;
use crate::closed_ts::Closed;
use crate::config::Config;
use crate::disk_admission::DiskAdmission;
use crate::evaluator::Evaluators;
use crate::incoming_snapshots::IncomingSnapshots;
use crate::metrics::Metrics;
use crate::missing_spans;
use crate::pending_splits::{self, PendingSplits};
use crate::planted::{Bug, Bugs};
use crate::quiescence::{Beat, HeartbeatRotation};
use crate::raft::{
    FollowerNodes, LogGrown, LogWriter, NoTransport, SnapshotRate, Transport, beginning, recover_snapshots,
};
use crate::range_locks::RangeLocks;
use crate::replica::{Candidates, Replica};

mod consistency;
mod create_replica;
pub mod damaged_engine;
mod deleted_keys;
mod descriptor_index;
mod drain_locks;
mod followers;
mod heartbeats;
mod idle_logs;
mod load;
mod log_budget;
pub mod lost_quorum;
mod marks;
mod measure;
mod members;
mod merge;
mod neighbours;
mod quarantine;
mod quorums;
mod removal;
mod replica_leases;

use descriptor_index::DescriptorIndex;
pub use followers::Followers;
pub use idle_logs::LogSizes;
pub use members::Members;
pub(crate) use neighbours::{Neighbours, is_frozen_on};
use quarantine::Quarantined;
pub use quorums::{Disks, Voters};
pub(crate) use removal::remove_state;

/// The parameters of a store.
pub struct Parts {
    /// Time, random numbers and tasks.
    pub env: Env,
    /// This node.
    pub node: NodeId,
    /// The node's clock. It must give out timestamps already (`Clock::wait_until_safe`).
    pub clock: Clock,
    /// The storage engines.
    pub engines: Engines,
    /// What evaluates requests: [`crate::Ranges`].
    pub evaluators: Arc<dyn Evaluators>,
    /// How to reach other nodes; `None` for a node that is alone.
    pub transport: Option<Arc<dyn Transport>>,
    /// Settings.
    pub config: Config,
    /// Where metrics are registered.
    pub metrics: Registry,
    /// Planted bugs: none in production.
    pub bugs: Bugs,
}

/// How often the logs are checked even if they do not grow.
const TRUNCATE_AGAIN: Duration = Duration::from_secs(10);
/// The pause between two checks. Under load some log always grows.
const TRUNCATE_PAUSE: Duration = Duration::from_millis(100);

/// A pass over this many replicas takes about a third of a millisecond: each one misses the CPU's cache.
const REPLICAS_PER_PASS: usize = 1_000;
/// See [`Store::idle_factor`]. Quiescent ranges must not wait much longer for their first heartbeat.
const IDLE_FACTOR_MAX: u32 = 20;
/// Older reads leave the timestamp cache. A write with such an old timestamp may then have to move to a later one.
const TS_CACHE_RETENTION: Duration = Duration::from_secs(10);

/// How many undecided intents of a span are considered. Beyond them a read may have to ask other nodes whether an
/// intent is committed.
const INTENTS_MAX: usize = 10_000;

/// Why a store cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// An engine failed.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// The bytes on disk are not what was written.
    #[error("data corrupted: {0}")]
    Corrupt(String),
    /// A replica cannot be opened.
    #[error("cannot open {range}: {why}")]
    Replica {
        /// The Raft group.
        range: GroupId,
        /// The cause, for people.
        why: String,
    },
    /// The settings contradict each other.
    #[error("configuration: {0}")]
    Config(String),
    /// The first ranges can be created only in an empty store.
    #[error("the store already holds {0} range(s)")]
    NotEmpty(usize),
}

/// What all replicas of a store share.
pub(crate) struct Shared {
    pub(crate) env: Env,
    pub(crate) node: NodeId,
    pub(crate) clock: Clock,
    pub(crate) engines: Engines,
    pub(crate) evaluators: Arc<dyn Evaluators>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) config: Config,
    pub(crate) metrics: Metrics,
    pub(crate) log_grown: Arc<LogGrown>,
    pub(crate) pending_splits: Arc<PendingSplits>,
    pub(crate) neighbours: Neighbours,
    pub(crate) check_snapshots: Arc<CheckSnapshots>,
    pub(crate) bugs: Bugs,
    /// Notified when a range that is led here may have new intents or records.
    pub(crate) laid: watch::Sender<()>,
    pub(crate) candidates: Candidates,
    /// The ranges whose replica here is active, and some that were until the last beat. Frequent tasks look only at
    /// these: a pass over thousands of idle replicas misses the CPU's cache for each one.
    pub(crate) active: Mutex<BTreeSet<GroupId>>,
    pub(crate) snapshot_rate: Arc<SnapshotRate>,
    pub(crate) follower_nodes: Arc<FollowerNodes>,
    failure: watch::Sender<Option<String>>,
}

impl Shared {
    /// Ends the store, because the state on disk is unknown. Keeps the first cause.
    pub(crate) fn fail(&self, why: &str) {
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            failure.get_or_insert_with(|| why.to_owned());
            first
        });
    }
}

/// All replicas of a node. Cheap to clone; clones are the same store.
#[derive(Clone)]
pub struct Store(Arc<Inner>);

struct Inner {
    shared: Arc<Shared>,
    writer: Arc<LogWriter>,
    disk_admission: DiskAdmission,
    disks: quorums::KnownDisks,
    held_leases: replica_leases::HeldLeases,
    replicas: RwLock<HashMap<GroupId, Arc<Replica>>>,
    /// The same replicas by key.
    index: RwLock<DescriptorIndex>,
    /// Periodic work for all replicas.
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Opens new ranges after splits.
    opener: Mutex<Option<JoinHandle<()>>>,
    /// Replicas in quarantine.
    quarantined: RwLock<Quarantined>,
    /// This disk has lost a part of its log once, so it may have forgotten votes.
    has_lost_log: AtomicBool,
    /// The keys of the replicas that were deleted since the start, which may have missed splits. Not stored: an older copy
    /// of the disk must not bring them back.
    deleted: Mutex<deleted_keys::DeletedKeys>,
    locks: RangeLocks,
    /// Set before the replicas are closed for good.
    stopping: AtomicBool,
    incoming_snapshots: IncomingSnapshots,
    absent_nodes: log_budget::AbsentNodes,
}

/// What [`Inner::beat`] remembers.
#[derive(Default)]
struct Beating {
    /// When the timestamp caches were last trimmed.
    trimmed: Option<Instant>,
    rotation: HeartbeatRotation,
    /// The quiescent ranges that were led here at the last pass over all ranges, sorted.
    quiescent: Vec<GroupId>,
    /// The number of beats since then.
    since_all: u32,
}

/// The range descriptors on an engine, sorted by range id.
pub fn descriptors(data: &dyn Engine) -> Result<Vec<RangeDescriptor>, OpenError> {
    let (lower, upper) = keys::all_ranges_span();
    let snapshot = data.snapshot()?;
    let mut cursor = snapshot.cursor(Space::Local, CursorOptions::within(lower, upper))?;
    let mut out = Vec::new();
    let mut more = cursor.seek_to_first()?;
    while more {
        let corrupt = |e: &dyn std::fmt::Display| OpenError::Corrupt(e.to_string());
        let (range, state) = keys::decode_range_state_key(cursor.key()).map_err(|e| corrupt(&e))?;
        if state == RangeState::Descriptor as u8 {
            let descriptor = RangeDescriptor::decode(cursor.value()).map_err(|e| corrupt(&e))?;
            if descriptor.id != range {
                return Err(OpenError::Corrupt(format!("{range} holds the descriptor of {}", descriptor.id)));
            }
            out.push(descriptor);
        }
        more = cursor.next()?;
    }
    Ok(out)
}

/// Creates the first ranges on empty engines. They are durable when this returns; the store opens their replicas.
/// `first` has writes that a range must contain from its beginning; they are synced together with the descriptors.
pub async fn bootstrap(
    env: &Env,
    engines: &Engines,
    ranges: Vec<RangeDescriptor>,
    first: WriteBatch,
) -> Result<(), OpenError> {
    let data = engines.data.clone();
    env.run_blocking(move || {
        let there = descriptors(&*data)?;
        if !there.is_empty() {
            return Err(OpenError::NotEmpty(there.len()));
        }
        let mut batch = first;
        for descriptor in ranges {
            let key = keys::range_state_key(descriptor.id, RangeState::Descriptor);
            batch.put(Space::Local, &key, &descriptor.encode());
            // A node that joins later has none of `first`, so the log must not look complete.
            let key = keys::range_state_key(descriptor.id, RangeState::Applied);
            batch.put(Space::Local, &key, &beginning(&descriptor).encode());
        }
        data.write_synced(&batch)?;
        Ok(())
    })
    .await
}

/// Prepares empty engines for a node that joins a cluster: the node accepts replicas of any range. Durable when this
/// returns.
pub async fn join(env: &Env, engines: &Engines) -> Result<(), OpenError> {
    let data = engines.data.clone();
    env.run_blocking(move || {
        let mut batch = WriteBatch::new();
        missing_spans::mark_all_missing(&mut batch);
        data.write_synced(&batch)?;
        Ok(())
    })
    .await
}

/// The ranges that a periodic task looks at. A node may have thousands of idle ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RangeSelection {
    /// All of them.
    All,
    /// Those that are led here and have had requests in the last seconds.
    Active,
}

impl Store {
    /// Opens every replica on the engines. Returns once all have applied the entries that they know to be committed.
    /// [`Store::wait_until_writable`] waits until they serve.
    ///
    /// # Errors
    /// If data on disk is corrupted, or an engine fails.
    pub async fn open(parts: Parts) -> Result<Store, OpenError> {
        parts.config.check().map_err(OpenError::Config)?;
        let Engines { data, log } = parts.engines;
        let data = HeadCache::with_stripes(data, parts.config.head_cache_bytes, parts.config.stripes.clone());
        let engines = Engines { data: Arc::new(data), log };
        let metrics = Metrics::register(&parts.metrics);
        let snapshot_rate =
            SnapshotRate::new(parts.config.snapshot_bytes_per_second, metrics.snapshot_sent_bytes.clone())
                .with_admission(parts.config.admission.clone());
        let shared = Arc::new(Shared {
            env: parts.env,
            node: parts.node,
            clock: parts.clock,
            engines,
            evaluators: parts.evaluators,
            transport: parts.transport.unwrap_or_else(|| Arc::new(NoTransport)),
            metrics,
            log_grown: Arc::new(LogGrown::new(parts.config.log_bytes_max)),
            snapshot_rate: Arc::new(snapshot_rate),
            follower_nodes: Arc::default(),
            config: parts.config,
            pending_splits: Arc::new(PendingSplits::new()),
            neighbours: Neighbours::default(),
            check_snapshots: Arc::default(),
            bugs: parts.bugs,
            laid: watch::Sender::new(()),
            active: Mutex::default(),
            candidates: Candidates::default(),
            failure: watch::Sender::new(None),
        });
        let failing = Arc::downgrade(&shared);
        let engine = shared.engines.log.clone();
        let (wait, metrics) = (shared.config.sync_wait_max, shared.metrics.clone());
        let pending = shared.config.pending_writes.clone();
        let writer = LogWriter::start(&shared.env, engine, wait, pending, metrics, move |why| {
            if let Some(shared) = failing.upgrade() {
                shared.fail(&format!("cannot write the log: {why}"));
            }
        });
        let engines = shared.engines.clone();
        let finding = move || {
            recover_snapshots(&*engines.data)?;
            removal::resume(&engines)?;
            let found = descriptors(&*engines.data)?;
            let quarantined = quarantine::load(&*engines.data, &found)?;
            Ok::<_, OpenError>((found, quarantined, quarantine::has_lost_log(&*engines.log)?))
        };
        let (mut found, quarantined, has_lost_log) = shared.env.run_blocking(finding).await?;
        found.retain(|range| !quarantined.contains_key(&range.id));
        let disk_admission = DiskAdmission::new(
            shared.env.clock().clone(),
            shared.engines.clone(),
            writer.waiting_for_room().clone(),
        );
        let (replicas, tasks, opener, locks, stopping, incoming_snapshots) = Default::default();
        let quarantined = RwLock::new(quarantined);
        let inner = Inner {
            shared,
            writer,
            disk_admission,
            disks: quorums::KnownDisks::default(),
            held_leases: replica_leases::HeldLeases::default(),
            replicas,
            index: RwLock::default(),
            tasks,
            opener,
            quarantined,
            has_lost_log: AtomicBool::new(has_lost_log),
            deleted: Mutex::default(),
            locks,
            stopping,
            incoming_snapshots,
            absent_nodes: log_budget::AbsentNodes::default(),
        };
        let store = Store(Arc::new(inner));
        store.0.shared.neighbours.connect(&store);
        store.open_new_ranges();
        for descriptor in found {
            if let Err(e) = store.add_stored(descriptor.id).await {
                store.shutdown().await;
                return Err(e);
            }
        }
        store.settle().await;
        let inner = Arc::downgrade(&store.0);
        let grown = store.0.shared.log_grown.clone();
        let truncator = store.0.shared.env.spawn("log-truncator", async move {
            let mut next = Instant::now();
            loop {
                // An error is a timeout: check all logs again.
                let _timeout = tokio::time::timeout_at(next, grown.wait()).await;
                let again = Instant::now() >= next;
                if again {
                    next = Instant::now() + TRUNCATE_AGAIN;
                }
                let Some(inner) = inner.upgrade() else { return };
                let pause = TRUNCATE_PAUSE * inner.idle_factor();
                Store(inner).truncate_logs(again).await;
                tokio::time::sleep(pause).await;
            }
        });
        let inner = Arc::downgrade(&store.0);
        let beat = store.0.shared.config.beat;
        let beating = store.0.shared.env.spawn("beat", async move {
            let mut beating = Beating::default();
            loop {
                tokio::time::sleep(beat).await;
                let Some(inner) = inner.upgrade() else { return };
                inner.shared.check_snapshots.age();
                inner.beat(&mut beating).await;
            }
        });
        let inner = Arc::downgrade(&store.0);
        let often = store.0.shared.config.heartbeat_interval;
        let heartbeats = store.0.shared.env.spawn("heartbeats", async move {
            loop {
                tokio::time::sleep(often).await;
                let Some(inner) = inner.upgrade() else { return };
                inner.send_heartbeats().await;
            }
        });
        let persisting = pending_splits::persist(Arc::downgrade(&store.0.shared));
        let persister = store.0.shared.env.spawn("pending-splits", persisting);
        *store.0.tasks.lock() = vec![truncator, beating, heartbeats, persister];
        Ok(store)
    }

    /// Whether the engine has no ranges yet ([`bootstrap`]).
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn is_empty(data: &dyn Engine) -> Result<bool, OpenError> {
        Ok(descriptors(data)?.is_empty())
    }

    /// Waits for the new ranges of splits that replayed logs contain. A sole voter has entries that it did not know to
    /// be committed. It applies them once it leads.
    async fn settle(&self) {
        loop {
            let known = self.0.all();
            for replica in known.iter().filter(|replica| replica.is_sole_voter()) {
                // A replica that cannot lead (its disk may be full) reports that to requests.
                let leading = replica.wait_until_leading(true);
                drop(tokio::time::timeout(self.0.shared.config.leaseholder_wait_max, leading).await);
            }
            self.0.shared.pending_splits.settled(None).await;
            if self.0.all().len() == known.len() {
                return;
            }
        }
    }

    /// Opens the replica of a range on this disk, unless it is open or a merge has absorbed it.
    async fn add_stored(&self, group: GroupId) -> Result<(), OpenError> {
        let _lock = self.0.locks.lock(group).await;
        match self.stored_descriptor(group)? {
            Some(descriptor) if self.0.get(group).is_none() => self.add(descriptor).await,
            _ => Ok(()),
        }
    }

    fn stored_descriptor(&self, group: GroupId) -> Result<Option<RangeDescriptor>, storage::Error> {
        let key = keys::range_state_key(group, RangeState::Descriptor);
        let stored = self.0.shared.engines.data.get(Space::Local, &key)?;
        Ok(stored.map(|bytes| RangeDescriptor::decode(&bytes)).transpose()?)
    }

    /// Opens a replica. The caller has the lock of the range.
    async fn add(&self, descriptor: RangeDescriptor) -> Result<(), OpenError> {
        let id = descriptor.id;
        let span = descriptor.span.clone();
        // Before it applies an entry, which may bring further ones.
        self.0.index.write().set_guests(id, [&descriptor]);
        let opened = Replica::open(self.0.shared.clone(), self.0.writer.clone(), descriptor).await;
        if opened.is_err() && self.0.quarantined.read().contains_key(&id) {
            // Its log has a merge that cannot be applied here.
            return Ok(());
        }
        let replica = opened.map_err(|e| OpenError::Replica { range: e.range, why: e.why })?;
        self.0.shared.metrics.replicas.add(1);
        self.0.index.write().insert(id, &span);
        self.0.replicas.write().insert(id, replica);
        Ok(())
    }

    /// Opens the new ranges of splits while the store is open.
    fn open_new_ranges(&self) {
        let Some(mut queue) = self.0.shared.pending_splits.take() else { return };
        let (inner, shared) = (Arc::downgrade(&self.0), self.0.shared.clone());
        let task = self.0.shared.env.spawn("range-opener", async move {
            while let Some(Some(descriptor)) = queue.recv().await {
                let Some(store) = inner.upgrade().map(Store) else { return };
                let group = descriptor.id;
                if shared.bugs.has(Bug::SplitResetsLog) {
                    store.empty_log(group);
                }
                if let Err(e) = store.add_stored(group).await {
                    // No replica here would serve its keys.
                    shared.fail(&e.to_string());
                }
                shared.pending_splits.opened(group);
                store.seek_leader(group);
            }
        });
        *self.0.opener.lock() = Some(task);
    }

    /// See [`Bug::SplitResetsLog`].
    fn empty_log(&self, group: GroupId) {
        let (start, end) = keys::log_span(group);
        let mut batch = WriteBatch::new();
        batch.delete_range(Space::Log, &start, &end);
        if let Err(e) = self.0.shared.engines.log.write_synced(&batch) {
            self.0.shared.fail(&e.to_string());
        }
    }

    /// If the parent is led here, stands for election at once. Otherwise the new range may have a leader already,
    /// which may need this replica for a quorum: tells it that the replica exists.
    fn seek_leader(&self, group: GroupId) {
        let Some(replica) = self.0.get(group).filter(|replica| !replica.is_sole_voter()) else { return };
        let Some(parent) = self.0.shared.evaluators.parent(group).and_then(|parent| self.0.get(parent))
        else {
            self.0.shared.env.spawn("new-replica", async move { replica.announce().await });
            return;
        };
        self.0.shared.env.spawn("first-election", async move {
            // The other replicas apply the split once they know that it is committed.
            parent.tell_followers().await;
            replica.stand().await;
        });
    }

    /// The replica of a range. If the range is new from a split, waits until the replica is open.
    async fn find(&self, group: GroupId) -> Option<Arc<Replica>> {
        let pending_splits = &self.0.shared.pending_splits;
        if let Some(replica) = self.0.get(group) {
            return Some(replica);
        }
        if pending_splits.awaits(group) {
            let waiting = pending_splits.settled(Some(group));
            drop(tokio::time::timeout(self.0.shared.config.leaseholder_wait_max, waiting).await);
        }
        // It may have been opened meanwhile.
        self.0.get(group)
    }

    /// By how much a periodic task stretches the interval between its passes over all ranges. So their cost does not
    /// grow with the number of idle ranges.
    pub fn idle_factor(&self) -> u32 {
        self.0.idle_factor()
    }

    /// The clock whose time bounds the timestamps that leaseholders here write at.
    pub fn clock(&self) -> ClockId {
        self.0.shared.clock.id()
    }

    /// The time on this node, in nanoseconds since 1970.
    pub fn wall_time(&self) -> u64 {
        self.0.shared.clock.physical()
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.0.shared.node
    }

    /// Evaluates a request at this node's replica of `group`.
    ///
    /// # Errors
    /// `RangeChanged` if this node has no replica of the range, `NotLeader` if the replica does not lead, or an error
    /// of the evaluation.
    pub async fn send(&self, group: GroupId, request: Request) -> Result<Response, KvError> {
        self.send_from(self.node(), group, request).await
    }

    /// [`Store::send`] for a request of another node.
    ///
    /// # Errors
    /// As [`Store::send`].
    pub async fn send_from(
        &self,
        gateway: NodeId,
        group: GroupId,
        request: Request,
    ) -> Result<Response, KvError> {
        let replica = self.find(group).await.ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        if let Some(answer) = replica.read_closed(&request).await {
            return answer;
        }
        if replica.may_hold_lease(gateway, &request)
            && let Some(answer) = Box::pin(self.read_leased(&replica, &request)).await
        {
            return answer;
        }
        if let Request::Export(export) | Request::ExportShards(export, _) = &request {
            let upto = export.upto;
            return Box::pin(replica.export(gateway, request, upto)).await;
        }
        if let Request::Mark(request) = request {
            return Box::pin(replica.mark(gateway, request)).await;
        }
        let admitted = self.0.disk_admission.admit(&request, || self.needs_full_follower(&replica))?;
        if !admitted.delay.is_zero() {
            base::sometimes!("a write was delayed for compactions");
            Box::pin(tokio::time::sleep(admitted.delay)).await;
        }
        tokio::select! {
            biased;
            answer = replica.send(gateway, request) => answer,
            refusal = self.0.disk_admission.stalled(admitted) => Err(refusal),
        }
    }

    /// Answers a Get or a short Scan for this node, if the replica leads and nothing has to be waited for.
    ///
    /// # Errors
    /// If the read must go through [`Store::send`].
    pub fn try_read(&self, group: GroupId, request: &Request) -> LocalRead {
        let replica = self.0.get(group).ok_or(WouldWait)?;
        // A read at a closed timestamp does not involve the leaseholder.
        if request.closed_read_ts().is_some() {
            replica.try_read_closed(request)
        } else {
            replica.try_read(request)
        }
    }

    /// [`Store::try_read`] without the leaseholder: at a closed timestamp, under a replica lease, or under a mark that
    /// serves this request.
    ///
    /// # Errors
    /// If the read must be sent as a request.
    pub fn try_read_at_follower(&self, group: GroupId, request: &Request, mark: Option<Mark>) -> LocalRead {
        let replica = self.0.get(group).ok_or(WouldWait)?;
        match mark {
            Some(_) if self.has_bad_disk() => Err(WouldWait),
            Some(mark) => replica.try_read_marked(request, mark),
            None => replica.try_read_closed(request).or_else(|WouldWait| {
                replica.try_read_leased(request).inspect(|_| self.note_leased_read(&replica))
            }),
        }
    }

    /// The descriptor of a range, as its replica here has applied it; `None` if there is none, or it cannot be read.
    pub fn descriptor(&self, group: GroupId) -> Option<RangeDescriptor> {
        self.0.get(group)?.known_descriptor().ok()?
    }

    /// The index of the last entry of a range that is applied here.
    pub fn applied(&self, group: GroupId) -> Option<u64> {
        self.0.get(group)?.applied_index()
    }

    /// Whether the replica of a range here leads or has a leader. If not, it may have been replaced, and this node may
    /// have an old descriptor. A frozen range counts as not led: other nodes may have merged it already.
    pub fn is_led(&self, group: GroupId) -> bool {
        let data = &self.0.shared.engines.data;
        self.0.get(group).is_some_and(|replica| replica.is_led())
            && range::frozen_for(|key| data.get(Space::Local, key), group) == Ok(None)
    }

    /// How the ranges that overlap this span are served, as far as this node knows; in key order.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub async fn statuses(&self, span: &Span) -> Result<Vec<RangeStatus>, KvError> {
        let mut out = Vec::new();
        for descriptor in self.descriptors_in(span)? {
            let replica = self.find(descriptor.id).await;
            let leaseholder = replica.and_then(|replica| replica.leaseholder());
            let mode = if leaseholder.is_some() { RangeMode::Target } else { RangeMode::Floor };
            let (start, end) = keys::mvcc_span(&descriptor.span);
            let bytes = self.0.shared.engines.data.approximate_size(Space::Mvcc, &start, &end);
            let bytes = bytes.map_err(|e| e.into_kv(descriptor.id))?;
            out.push(RangeStatus {
                descriptor: descriptor.excerpt(),
                leaseholder,
                mode,
                bytes,
                load: None,
                localities: Vec::new(),
            });
        }
        Ok(out)
    }

    /// The voters of a range led here that do not keep up, and so cannot replace a lost voter in a quorum.
    pub fn behind(&self, group: GroupId) -> BTreeSet<NodeId> {
        self.0.get(group).map(|replica| replica.behind()).unwrap_or_default()
    }

    /// [`Store::behind`], and the voters of which a new leader does not know it yet. No planned change should rely on them.
    pub fn unconfirmed(&self, group: GroupId) -> BTreeSet<NodeId> {
        self.0.get(group).map(|replica| replica.unconfirmed()).unwrap_or_default()
    }

    /// Waits until a voter is not [`Store::unconfirmed`].
    pub async fn wait_until_confirmed(&self, group: GroupId, node: NodeId) {
        if let Some(replica) = self.0.get(group) {
            replica.wait_until_confirmed(node).await;
        }
    }

    /// The voters of a range led here that have lost log entries which they had acknowledged. They take no part until
    /// they have no vote any more. After that they can be added as new replicas.
    pub fn lost_log(&self, group: GroupId) -> BTreeSet<NodeId> {
        self.0.get(group).map(|replica| replica.lost_log()).unwrap_or_default()
    }

    /// The spans of the ranges that this node leads, in key order. This node resolves their intents and records.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn led(&self) -> Result<Vec<Span>, KvError> {
        let mut spans: Vec<Span> =
            self.led_ranges()?.iter().flat_map(RangeDescriptor::spans).cloned().collect();
        spans.sort();
        Ok(spans)
    }

    /// The home ranges of the Raft groups that this node leads, in key order. This node manages their replicas.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn led_ranges(&self) -> Result<Vec<RangeDescriptor>, KvError> {
        self.led_ranges_among(RangeSelection::All)
    }

    /// The same for some of the ranges.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn led_ranges_among(&self, among: RangeSelection) -> Result<Vec<RangeDescriptor>, KvError> {
        let led = self.0.among(among, Replica::is_leading).into_iter();
        // A merge may have absorbed one since then.
        let known = led.filter_map(|replica| replica.known_descriptor().transpose());
        let mut ranges = known.collect::<Result<Vec<_>, KvError>>()?;
        ranges.sort_by(|a, b| a.span.start.cmp(&b.span.start));
        Ok(ranges)
    }

    /// Makes these nodes the voters of a range that is led here. New nodes catch up first. The caller may drop this at
    /// any time and repeat it.
    ///
    /// # Errors
    /// If the range is led by another node, this node is not among `voters`, or the change fails.
    pub async fn change_voters(&self, group: GroupId, voters: &BTreeSet<NodeId>) -> Result<(), KvError> {
        let replica = self.0.get(group).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        replica.change_voters(voters).await
    }

    /// Waits until the replica on another node has applied this descriptor of a range that is led here.
    ///
    /// # Errors
    /// If that takes longer than `within`.
    pub async fn wait_until_applied_at(
        &self,
        node: NodeId,
        range: &RangeDescriptor,
        within: Duration,
    ) -> Result<(), KvError> {
        let replica = self.0.get(range.id).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        replica.wait_until_applied_at(node, range.generation, within).await
    }

    /// Transfers the leadership of every range that is led here to another voter, which `to` chooses. It is first
    /// shown the voters that keep up, and then all that have not lost their log. Returns once the ranges have leaders again.
    pub async fn transfer_leaderships(&self, to: impl Fn(&RangeDescriptor) -> Option<NodeId>) {
        let led = self.0.all().into_iter().filter(|replica| replica.is_leading());
        let chosen = led.filter_map(|replica| {
            let range = replica.descriptor().ok()?;
            let without = |excluded: BTreeSet<NodeId>| {
                let mut range = range.clone();
                range.replicas.retain(|member| !excluded.contains(&member.node));
                to(&range)
            };
            let target = without(replica.unconfirmed()).or_else(|| without(replica.lost_log()))?;
            Some((replica, target))
        });
        let transfers = chosen.map(|(replica, target)| replica.transfer_leadership(target));
        futures::future::join_all(transfers).await;
    }

    /// Stands for election in a range that has had no leader yet.
    pub async fn stand(&self, group: GroupId) {
        if let Some(replica) = self.0.get(group) {
            replica.stand().await;
        }
    }

    /// Changes when a range that is led here may have new intents or records.
    pub fn laid(&self) -> watch::Receiver<()> {
        self.0.shared.laid.subscribe()
    }

    /// Waits until every range with a replica here has a leaseholder. A leaseholder here must serve writes, which
    /// takes at least the greatest clock offset after a start (T7).
    ///
    /// # Errors
    /// If a range has none after `at_most`.
    pub async fn wait_until_writable(&self, at_most: Duration) -> Result<(), KvError> {
        let all = self.0.all();
        let waiting = async {
            for replica in &all {
                match replica.wait_until_writable().await {
                    // Another node leads the range.
                    Ok(()) | Err(KvError::NotLeader { .. }) => {}
                    Err(e) => return Err(e),
                }
            }
            Ok(())
        };
        match tokio::time::timeout(at_most, waiting).await {
            Ok(result) => result,
            Err(_) => {
                let unserved = all.iter().find(|replica| !replica.has_leaseholder());
                unserved.map_or(Ok(()), |replica| Err(replica.no_leaseholder(at_most)))
            }
        }
    }

    /// The number of ranges for which [`Store::wait_until_writable`] would wait.
    pub fn count_without_leaseholder(&self) -> usize {
        self.0.all_that(|replica| !replica.has_leaseholder()).len()
    }

    /// The cause once the store has failed: the process must stop.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.0.shared.failure.subscribe()
    }

    /// Ends the store with this cause: the process must stop.
    pub fn fail(&self, why: &str) {
        self.0.shared.fail(why);
    }

    /// Takes the closed timestamps of other leaseholders.
    pub fn learn_closed(&self, closed: &[Closed]) {
        for closed in closed {
            if let Some(replica) = self.0.get(closed.range) {
                replica.learn_closed(closed);
            }
        }
    }

    /// The newest timestamp at which this node can read all of these spans without a leaseholder, and meets no intent
    /// of which only other nodes know whether it is committed. `None` if this node lacks a part of the spans.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn closed_over(&self, spans: &[Span]) -> Result<Option<Timestamp>, KvError> {
        let mut newest = Timestamp::MAX;
        for span in spans.iter().filter(|span| !span.is_empty()) {
            // The descriptors come first: a span from after a merge must not get a closed timestamp from before it.
            let ranges = self.descriptors_in(span)?;
            let mut at = &span.start;
            for range in &ranges {
                let closed = self.0.get(range.id).map_or(Timestamp::ZERO, |replica| replica.closed_ts());
                if range.span.start > *at || closed == Timestamp::ZERO {
                    return Ok(None);
                }
                newest = newest.min(closed);
                at = &range.span.end;
            }
            if *at < span.end {
                return Ok(None);
            }
            // Take the snapshot after the closed timestamps: it contains every intent at or below them.
            newest = self.below_intents(span)?.into_iter().fold(newest, Timestamp::min);
        }
        Ok(Some(newest).filter(|ts| *ts != Timestamp::MAX))
    }

    /// What each replica of this node can serve without its leaseholder.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn report_closed(&self) -> Result<proto::ClosedReport, KvError> {
        let (mut closed, mut below_intents) = (BTreeSet::new(), BTreeSet::new());
        for range in self.descriptors_in(&Span::all())? {
            let closed_ts = self.0.get(range.id).map_or(Timestamp::ZERO, |replica| replica.closed_ts());
            if closed_ts > Timestamp::ZERO {
                closed.insert((range.id, closed_ts));
                below_intents.extend(self.below_intents(&range.span)?);
            }
        }
        Ok(proto::ClosedReport {
            closed: closed.into_iter().collect(),
            below_intents: below_intents.into_iter().collect(),
        })
    }

    /// For each intent in a span, the last timestamp at which a read passes it.
    fn below_intents(&self, span: &Span) -> Result<Vec<Timestamp>, KvError> {
        let snapshot = self.0.shared.engines.data.snapshot();
        let undecided = snapshot.and_then(|s| Reader::new(s).intents_in(span, None, INTENTS_MAX));
        let undecided = undecided.map_err(|e| e.into_kv(GroupId(0)))?;
        Ok(undecided.into_iter().map(|(_, intent)| intent.prepare_ts.prev()).collect())
    }

    /// This node cannot reach `node` any more.
    pub fn lost(&self, node: NodeId) {
        self.0.all().iter().for_each(|replica| replica.lost(node));
    }

    /// This node can reach `node` again.
    pub async fn found(&self, node: NodeId) {
        for replica in self.0.all() {
            replica.found(node).await;
        }
    }

    /// Closes all replicas and the log writer. Acknowledged writes are durable; the outcome of writes in flight is
    /// unknown.
    pub async fn shutdown(&self) {
        let tasks = std::mem::take(&mut *self.0.tasks.lock());
        for task in tasks {
            task.abort();
            drop(task.await);
        }
        self.0.shared.pending_splits.close();
        let opener = self.0.opener.lock().take();
        if let Some(task) = opener {
            // Replicas that it has opened are closed below.
            drop(task.await);
        }
        self.0.stopping.store(true, Ordering::SeqCst);
        let replicas = std::mem::take(&mut *self.0.replicas.write());
        *self.0.index.write() = DescriptorIndex::default();
        replicas.values().for_each(|replica| replica.close("the node is stopping"));
        self.0.writer.waiting_for_room().close();
        futures::future::join_all(replicas.values().map(|r| r.shutdown())).await;
        self.0.shared.metrics.replicas.add(-i64::try_from(replicas.len()).unwrap_or(i64::MAX));
        self.0.shared.check_snapshots.clear();
        self.0.writer.shutdown().await;
    }

    /// The replica of a range.
    #[cfg(test)]
    pub(crate) fn replica(&self, group: GroupId) -> Option<Arc<Replica>> {
        self.0.get(group)
    }
}

impl Inner {
    fn get(&self, group: GroupId) -> Option<Arc<Replica>> {
        self.replicas.read().get(&group).cloned()
    }

    /// Drops a replica that is closed.
    fn forget(&self, group: GroupId) {
        if self.replicas.write().remove(&group).is_some() {
            self.index.write().remove(group);
            self.shared.metrics.replicas.add(-1);
        }
    }

    fn idle_factor(&self) -> u32 {
        let passes = self.replicas.read().len().div_ceil(REPLICAS_PER_PASS);
        u32::try_from(passes).unwrap_or(u32::MAX).clamp(1, IDLE_FACTOR_MAX)
    }

    /// The work of leaders about once a second: closes timestamps, tells the followers, and trims timestamp caches.
    async fn beat(&self, beating: &mut Beating) {
        beating.since_all += 1;
        let among = if beating.since_all >= self.idle_factor() {
            RangeSelection::All
        } else {
            RangeSelection::Active
        };
        let led = self.among(among, Replica::is_leading);
        self.update_active(&led);
        if among == RangeSelection::All
            && beating.trimmed.is_none_or(|at| at.elapsed() >= TS_CACHE_RETENTION / 2)
        {
            beating.trimmed = Some(Instant::now());
            self.replicas.read().values().for_each(|replica| replica.last_write.date(&self.shared.clock));
            let upto = Timestamp::new(self.shared.clock.physical(), 0).sub(TS_CACHE_RETENTION);
            let lacks_memory = self.shared.evaluators.exports_lack_memory();
            for replica in &led {
                replica.trim_ts_cache(upto);
                replica.trim_changed_keys(lacks_memory);
            }
        }
        let mut due: Vec<_> = led.into_iter().filter_map(|r| r.due().map(|due| (due, r))).collect();
        if among == RangeSelection::All {
            let quiescent = due.iter().filter(|(due, _)| *due == Beat::Quiescent).map(|(_, r)| r.id());
            (beating.quiescent, beating.since_all) = (quiescent.collect(), 0);
        }
        // Only some of the quiescent ranges: there may be thousands.
        due.retain(|(due, _)| *due != Beat::Quiescent);
        let replicas = self.replicas.read().len();
        let sending: Vec<Arc<Replica>> = beating
            .rotation
            .next(&beating.quiescent, replicas)
            .into_iter()
            .filter_map(|range| self.get(range))
            .filter(|replica| replica.is_quiescent())
            .collect();
        self.renew_quiescent(&sending).await;
        due.extend(sending.into_iter().map(|replica| (Beat::Quiescent, replica)));
        let beats = futures::future::join_all(due.iter().map(|(due, replica)| replica.beat(*due))).await;
        let mut told: BTreeMap<NodeId, Vec<Closed>> = BTreeMap::new();
        for (closed, followers) in beats.into_iter().flatten() {
            for node in followers {
                told.entry(node).or_default().push(closed);
            }
        }
        for (node, closed) in told {
            self.shared.transport.tell_closed(node, closed);
        }
    }

    /// Makes [`Shared::active`] exact. A replica that becomes active adds itself afterwards, so it is never lost.
    fn update_active(&self, led: &[Arc<Replica>]) {
        let found: Vec<GroupId> = led.iter().filter(|r| r.is_active()).map(|r| r.id()).collect();
        let listed = self.listed_active();
        let mut active = self.shared.active.lock();
        for (range, replica) in listed {
            if !replica.is_some_and(|replica| replica.is_active()) {
                active.remove(&range);
            }
        }
        active.extend(found);
    }

    fn listed_active(&self) -> Vec<(GroupId, Option<Arc<Replica>>)> {
        let listed: Vec<GroupId> = self.shared.active.lock().iter().copied().collect();
        listed.into_iter().map(|range| (range, self.get(range))).collect()
    }

    /// As [`Inner::all_that`], for some of the replicas.
    fn among(&self, among: RangeSelection, matches: impl Fn(&Replica) -> bool) -> Vec<Arc<Replica>> {
        match among {
            RangeSelection::All => self.all_that(matches),
            RangeSelection::Active => {
                let listed = self.listed_active().into_iter().filter_map(|(_, replica)| replica);
                listed.filter(|replica| replica.is_active() && matches(replica)).collect()
            }
        }
    }

    fn all(&self) -> Vec<Arc<Replica>> {
        self.all_that(|_| true)
    }

    /// Sorted by range id, so that simulation is deterministic.
    fn all_that(&self, matches: impl Fn(&Replica) -> bool) -> Vec<Arc<Replica>> {
        let mut all: Vec<_> = self.replicas.read().values().filter(|r| matches(r)).cloned().collect();
        all.sort_by_key(|r| r.id());
        all
    }
}
