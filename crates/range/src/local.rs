//! [`LocalKv`]: ranges in one process, without Raft. Requests are evaluated as in production; the log does what a
//! test tells it.
//!
//! ```text
//!   txn, exec ──► KvSender::send ──► cut by range ──► Leaseholder ──► queue ──► engine
//!                                                               ▲ hold · apply_next · refuse_next · lose_next
//! ```
//!
//! By default every effect is applied as soon as it is proposed. Runs are deterministic on tokio's current-thread
//! runtime. Applied effects count as durable: a crash loses only what is still in the queues.

mod clock;
mod cut;
mod log;

use std::sync::{Arc, Weak};

use base::map::HashMap;
use base::{GroupId, Key, Span, Timestamp};
use hybrid_clock::Clock;
use parking_lot::RwLock;
use proto::wire::Durable as _;
use proto::wire::replication::Split;
use proto::{
    BatchRequest, BatchResponse, BoxFuture, KvError, KvSender, LocalRead, MergeRequest, Partition, Piece,
    RangeAdmin, RangeDescriptor, RangeEvent, RangeMode, RangeStatus, Request, Response, SpanSizes,
    SplitRequest,
};
use storage::keys::{RangeState, range_state_key};
use storage::mvcc::Decided;
use storage::stripes::StripeLimits;
use storage::{Engine, HeadCache, MemEngine, Space};

pub use clock::ManualClock;
use log::LocalLog;

use crate::lease_handoff::{HandoffState, HandoffStates};
use crate::leaseholder::{Leaseholder, Parts};
use crate::proposer::Proposer as _;
use crate::settings::Settings;
use crate::state::put_split;
use crate::wait_graph::WaitGraph;

/// How often a request is sent again when its range got a new incarnation in between.
const ATTEMPTS_MAX: u32 = 16;

/// Ranges in one process. Cheap to clone; all clones are the same ranges.
#[derive(Clone)]
pub struct LocalKv(Arc<World>);

struct World {
    this: Weak<World>,
    engine: Arc<dyn Engine>,
    clock: Clock,
    settings: Settings,
    waits: Arc<WaitGraph>,
    handoffs: Arc<HandoffStates>,
    decided: Arc<Decided>,
    /// In key order, without gaps.
    slots: RwLock<Vec<Arc<Slot>>>,
}

struct Slot {
    log: Arc<LocalLog>,
    range: Leaseholder,
}

/// The size of the cache. Small, so that keys evict each other.
const HEAD_CACHE_BYTES: usize = 24 << 10;

impl LocalKv {
    /// Ranges split at these keys (in order), over an empty engine in memory.
    pub fn new(clock: Clock, splits: &[Key], settings: Settings) -> LocalKv {
        LocalKv::over(Arc::new(MemEngine::new()), clock, splits, settings)
    }

    /// The same over an engine of the caller.
    ///
    /// # Panics
    /// If the engine cannot be read.
    pub fn over(engine: Arc<dyn Engine>, clock: Clock, splits: &[Key], settings: Settings) -> LocalKv {
        let stripes = StripeLimits::for_block_cache(0, &base::metrics::Registry::default());
        let engine = Arc::new(HeadCache::with_stripes(engine, HEAD_CACHE_BYTES, stripes));
        let world = Arc::new_cyclic(|this| World {
            this: this.clone(),
            engine,
            clock,
            decided: Arc::new(Decided::new(settings.decided_max)),
            settings,
            waits: Arc::default(),
            handoffs: Arc::default(),
            slots: RwLock::default(),
        });
        let starts = std::iter::once(Key::MIN).chain(splits.iter().cloned());
        let ends = splits.iter().cloned().chain(std::iter::once(Key::MAX));
        let slots = (1..).zip(starts.zip(ends)).map(|(id, (start, end))| {
            let span = Span::new(start, end);
            let descriptor = RangeDescriptor {
                id: GroupId(id),
                span,
                replicas: Vec::new(),
                generation: 1,
                raft_group: None,
            };
            world.begin(descriptor, Timestamp::ZERO, None, world.decided.clone())
        });
        let slots = slots.collect();
        *world.slots.write() = slots;
        LocalKv(world)
    }

    /// The clock of this node.
    pub fn clock(&self) -> &Clock {
        &self.0.clock
    }

    /// The waits for row locks on this node.
    pub fn waits(&self) -> &Arc<WaitGraph> {
        &self.0.waits
    }

    /// The engine under all ranges.
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.0.engine
    }

    /// The range that a key lies in.
    pub fn range(&self, key: &Key) -> Leaseholder {
        self.0.slot(key).range.clone()
    }

    /// From now on, effects of this key's range wait in a queue until the test applies them.
    pub fn hold(&self, key: &Key) {
        self.0.slot(key).log.hold();
    }

    /// From now on, patient effects ([`crate::Effect::patient`]) of this key's range wait until another effect is
    /// proposed or a request waits for them. No timer ends the wait.
    pub fn be_patient(&self, key: &Key) {
        self.0.slot(key).log.be_patient();
    }

    /// Applies all queued effects, and from now on each effect at once.
    pub fn release(&self, key: &Key) {
        self.0.slot(key).log.release();
    }

    /// The number of queued effects.
    pub fn queued(&self, key: &Key) -> usize {
        self.0.slot(key).log.queued()
    }

    /// Waits until at least this many effects of the key's range are queued.
    pub async fn until_queued(&self, key: &Key, least: usize) {
        let log = self.0.slot(key).log.clone();
        log.until_queued(least).await;
    }

    /// Applies the first queued effect, unless there is a gap before it (T6). Returns whether there was one.
    pub fn apply_next(&self, key: &Key) -> bool {
        self.0.slot(key).log.apply_next()
    }

    /// Refuses the first queued effect: it is never applied. Returns whether there was one.
    pub fn refuse_next(&self, key: &Key) -> bool {
        self.0.slot(key).log.refuse_next()
    }

    /// Loses the answer to the first queued effect, which is applied or not, as told. This ends the incarnation: call
    /// [`LocalKv::restart`] next. Returns whether there was one.
    pub fn lose_next(&self, key: &Key, applied: bool) -> bool {
        self.0.slot(key).log.lose_next(applied)
    }

    /// Sets whether the lease of the key's range covers any timestamp.
    pub fn set_lease(&self, key: &Key, covers: bool) {
        self.0.slot(key).log.set_lease(covers);
    }

    /// Starts a new incarnation of the key's range, and of every other range whose incarnation is over. Queued
    /// effects of the old one are lost, and requests that wait for them get `Unknown`.
    ///
    /// The new one starts with the low-water mark of T7, so writes get timestamps up to `max_offset` ahead of the
    /// clock: advance the clock. It knows no decided transactions, as if it ran on another node.
    pub fn restart(&self, key: &Key) {
        let mut slots = self.0.slots.write();
        let named = position(&slots, key);
        for at in 0..slots.len() {
            let old = slots[at].clone();
            if at != named && !old.log.ended() {
                continue;
            }
            old.log.end();
            old.range.close();
            // Use the applied descriptor: the old incarnation may not have learnt that its last split was applied.
            let applied = self.0.applied(old.range.id());
            let descriptor = applied.unwrap_or_else(|| RangeDescriptor::clone(&old.range.descriptor()));
            slots[at] = self.0.begin(descriptor, self.0.low_water_mark(), None, self.0.nothing_decided());
        }
    }

    /// Restarts all ranges.
    pub fn restart_all(&self) {
        let starts: Vec<Key> =
            self.descriptors().into_iter().map(|descriptor| descriptor.span.start).collect();
        starts.iter().for_each(|start| self.restart(start));
    }

    /// Splits the range at this key, at once and without a command ([`Request::Split`] is the other way). From now
    /// on, requests for keys on both sides get `RangeChanged`.
    ///
    /// # Errors
    /// `Unavailable` if commands are in flight in the range, or if a range starts at this key already.
    pub fn split(&self, at: &Key) -> Result<(), KvError> {
        let mut slots = self.0.slots.write();
        let position = position(&slots, at);
        let left = slots[position].clone();
        let mut descriptor = RangeDescriptor::clone(&left.range.descriptor());
        let refused = |why: &str| Err(KvError::Unavailable { range: descriptor.id, why: why.into() });
        if descriptor.span.start == *at {
            return refused("a range starts at this key already");
        }
        if left.range.load().0 > 0 {
            return refused("commands are in flight in the range");
        }
        descriptor.generation += 1;
        let mut child = RangeDescriptor { id: next_id(&slots), ..descriptor.clone() };
        child.span.start = at.clone();
        descriptor.span.end = at.clone();
        let split = Split { left: descriptor.clone(), right: child.clone() };
        write_split(&*self.0.engine, &split).map_err(|e| e.into_kv(descriptor.id))?;
        left.range.set_descriptor(descriptor);
        let child = self.0.begin(child, left.range.highest_read(), None, self.0.decided.clone());
        slots.insert(position + 1, child);
        Ok(())
    }

    /// All descriptors, in key order.
    pub fn descriptors(&self) -> Vec<RangeDescriptor> {
        self.0.slots.read().iter().map(|slot| RangeDescriptor::clone(&slot.range.descriptor())).collect()
    }

    /// Sends to the range of `key`, and again if it got a new incarnation in between.
    async fn send_one(&self, key: &Key, request: Request) -> Result<Response, KvError> {
        for _ in 0..ATTEMPTS_MAX {
            let slot = self.0.slot(key);
            match slot.range.execute(request.clone()).await {
                Err(KvError::NotLeader { range, .. }) => {
                    if Arc::ptr_eq(&slot, &self.0.slot(key)) {
                        return Err(KvError::Unavailable {
                            range,
                            why: "the range has no leaseholder".into(),
                        });
                    }
                }
                answer => return answer,
            }
        }
        Err(KvError::Unavailable {
            range: self.0.slot(key).range.id(),
            why: "its leaseholder changed too often".into(),
        })
    }
}

impl KvSender for LocalKv {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            if request.is_read() || matches!(request, Request::Lock(_)) {
                return cut::send(self, request).await;
            }
            match request.route_key().cloned() {
                Some(key) => self.send_one(&key, request).await,
                None => Ok(nothing(&request)),
            }
        })
    }

    fn try_read(&self, request: &Request) -> LocalRead {
        self.0.slot(request.route_key().ok_or(proto::WouldWait)?).range.try_read(request)
    }

    /// Answers only batches that lie in one range.
    fn read_batch(&self, batch: BatchRequest) -> BoxFuture<'_, BatchResponse> {
        Box::pin(async move {
            let key = batch.first_key().cloned().unwrap_or_default();
            match self.send_one(&key, Request::Batch(batch)).await {
                Ok(Response::Batch(response)) => response,
                _ => BatchResponse::default(),
            }
        })
    }
}

impl Partition for LocalKv {
    fn pieces<'a>(&'a self, keys: &'a [Key], _fresh: bool) -> BoxFuture<'a, Result<Vec<Piece>, KvError>> {
        Box::pin(async move { Ok(keys.iter().map(|key| Piece(self.0.slot(key).range.id().0)).collect()) })
    }

    fn piece_end<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Key, KvError>> {
        Box::pin(async move { Ok(self.range(key).descriptor().span.end.clone()) })
    }
}

impl RangeAdmin for LocalKv {
    fn split_at(&self, at: Key) -> BoxFuture<'_, Result<(), KvError>> {
        Box::pin(async move {
            let child = next_id(&self.0.slots.read());
            self.send_one(&at.clone(), Request::Split(SplitRequest { at, child })).await.map(drop)
        })
    }

    fn unsplit<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<Key>, KvError>> {
        Box::pin(async move {
            let starts = self.descriptors().into_iter().map(|range| range.span.start);
            let starts: Vec<Key> = starts.filter(|start| span.contains(start.as_bytes())).collect();
            for start in &starts {
                self.send_one(start, Request::Merge(MergeRequest::Allow(start.clone(), true))).await?;
            }
            Ok(starts)
        })
    }

    fn statuses<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<RangeStatus>, KvError>> {
        let ranges = self.descriptors().into_iter().filter(|range| range.span.overlaps(span));
        // There are no nodes and no disks here.
        let status = |descriptor| RangeStatus {
            descriptor,
            leaseholder: None,
            mode: RangeMode::Target,
            bytes: 0,
            load: None,
            localities: Vec::new(),
        };
        let statuses = ranges.map(status).collect();
        Box::pin(async move { Ok(statuses) })
    }

    fn sizes<'a>(&'a self, spans: &'a [Span]) -> BoxFuture<'a, Result<SpanSizes, KvError>> {
        Box::pin(async move {
            let bytes = spans.iter().map(|span| storage::size::uncompressed(&*self.0.engine, span));
            let bytes = bytes.collect::<storage::Result<_>>().map_err(|e| e.into_kv(GroupId(0)))?;
            Ok(SpanSizes { bytes, is_complete: true })
        })
    }

    fn localities(&self) -> BoxFuture<'_, Vec<Vec<(String, String)>>> {
        Box::pin(async { Vec::new() })
    }

    fn events(&self) -> BoxFuture<'_, Vec<RangeEvent>> {
        Box::pin(async { Vec::new() })
    }
}

/// The answer to a request that names no key.
fn nothing(request: &Request) -> Response {
    match request {
        Request::Resolve(_) | Request::ResolveAll(_) => Response::Resolved(0),
        _ => Response::Done,
    }
}

impl World {
    fn slot(&self, key: &Key) -> Arc<Slot> {
        let slots = self.slots.read();
        slots[position(&slots, key)].clone()
    }

    fn low_water_mark(&self) -> Timestamp {
        let physical = Timestamp::new(self.clock.physical(), 0).add(self.settings.max_offset);
        self.clock.last().max(physical)
    }

    fn nothing_decided(&self) -> Arc<Decided> {
        Arc::new(Decided::new(self.settings.decided_max))
    }

    /// The stored descriptor of a range, if it was ever split.
    fn applied(&self, group: GroupId) -> Option<RangeDescriptor> {
        let key = range_state_key(group, RangeState::Descriptor);
        let bytes = self.engine.get(Space::Local, &key).expect("an engine in memory can be read")?;
        Some(RangeDescriptor::decode(&bytes).expect("it was encoded here"))
    }

    /// Starts a range that was split off.
    fn start_child(&self, descriptor: RangeDescriptor) {
        let handoff = self.handoffs.take(descriptor.id);
        let mark = handoff.as_ref().map_or_else(|| self.low_water_mark(), HandoffState::mark);
        let mut slots = self.slots.write();
        let at = slots.partition_point(|slot| slot.range.descriptor().span.start < descriptor.span.start);
        slots.insert(at, self.begin(descriptor, mark, handoff, self.decided.clone()));
    }

    fn begin(
        &self,
        descriptor: RangeDescriptor,
        low_water_mark: Timestamp,
        handoff: Option<HandoffState>,
        decided: Arc<Decided>,
    ) -> Arc<Slot> {
        let world = self.this.clone();
        let on_split = move |descriptor| {
            if let Some(world) = world.upgrade() {
                world.start_child(descriptor);
            }
        };
        let log = Arc::new(LocalLog::new(self.engine.clone(), Box::new(on_split)));
        let parts = Parts {
            descriptor,
            engine: self.engine.clone(),
            clock: self.clock.clone(),
            proposer: log.clone(),
            waits: self.waits.clone(),
            handoffs: self.handoffs.clone(),
            decided,
            handoff,
            settings: self.settings.clone(),
            low_water_mark,
        };
        let range = Leaseholder::new(parts).expect("an engine in memory can be read");
        Arc::new(Slot { log, range })
    }
}

fn position(slots: &[Arc<Slot>], key: &Key) -> usize {
    slots.partition_point(|slot| slot.range.descriptor().span.end <= *key).min(slots.len() - 1)
}

/// An id that no range here uses.
fn next_id(slots: &[Arc<Slot>]) -> GroupId {
    GroupId(slots.iter().map(|slot| slot.range.id().0).max().unwrap_or(0) + 1)
}

fn write_split(engine: &dyn Engine, split: &Split) -> storage::Result<()> {
    let mut batch = storage::WriteBatch::new();
    for state in [RangeState::GcThreshold, RangeState::RecordThreshold, RangeState::Closed] {
        if let Some(value) = engine.get(Space::Local, &range_state_key(split.left.id, state))? {
            batch.put(Space::Local, &range_state_key(split.right.id, state), &value);
        }
    }
    put_split(&mut batch, split);
    engine.write(&batch)
}

/// Parts of a request by range, in the order of the ranges.
type ByRange<T> = Vec<(Key, T)>;

impl LocalKv {
    /// Groups the positions of keys by range: (a key of the range, positions).
    fn group(&self, keys: &[Key]) -> ByRange<Vec<usize>> {
        let mut groups: ByRange<Vec<usize>> = Vec::new();
        let mut at: HashMap<GroupId, usize> = HashMap::default();
        for (i, key) in keys.iter().enumerate() {
            let range = self.0.slot(key).range.id();
            let group = *at.entry(range).or_insert_with(|| {
                groups.push((key.clone(), Vec::new()));
                groups.len() - 1
            });
            groups[group].1.push(i);
        }
        groups
    }

    /// The pieces of a span, in key order.
    fn pieces_of(&self, span: &Span) -> Vec<Span> {
        let slots = self.0.slots.read();
        slots.iter().filter_map(|slot| slot.range.descriptor().span.intersect(span)).collect()
    }
}
