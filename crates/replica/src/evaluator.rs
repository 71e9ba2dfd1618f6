//! The interface to evaluation: what one incarnation of a range does with requests. Production uses
//! `range::Leaseholder`; tests of replication use a simpler evaluator whose mistakes are visible.

use std::sync::Arc;

use base::{GroupId, Timestamp};
use hybrid_clock::Clock;
use proto::wire::replication::HeldLock;
use proto::{
    BoxFuture, KvError, LocalRead, Merge, RangeDescriptor, Request, Response, RowLockStatus, WouldWait,
};
use range::{
    AppliedState, GarbageStatus, GrantSchedule, HandoffState, HandoffStates, Leaseholder, Parts, Proposer,
    Roster, Settings, WaitGraph,
};
use storage::Engine;
use storage::mvcc::Decided;

/// Evaluates requests in one incarnation of one range.
pub trait Evaluator: Send + Sync + 'static {
    /// Evaluates a request, replicates its effect, and answers.
    fn execute(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>>;

    /// See [`Leaseholder::try_read`].
    fn try_read(&self, _request: &Request) -> LocalRead {
        Err(WouldWait)
    }

    /// The incarnation has ended: waiting requests get an answer.
    fn close(&self);

    /// At or above every timestamp that was read in this incarnation, or that a read lease covers.
    fn highest_read(&self) -> Timestamp;

    /// Frees the entries of the timestamp cache at or below `upto`.
    fn trim_ts_cache(&self, _upto: Timestamp) {}

    /// See [`Leaseholder::trim_changed_keys`].
    fn trim_changed_keys(&self, _lacks_memory: bool) {}

    /// See [`Leaseholder::set_unwritten_since`].
    fn set_unwritten_since(&self, _bound: Timestamp) {}

    /// See [`Leaseholder::withdraw_idle_report`].
    fn withdraw_idle_report(&self) {}

    /// The row locks that transactions hold, for the next leaseholder.
    fn held_locks(&self) -> Vec<HeldLock> {
        Vec::new()
    }

    /// See [`Leaseholder::garbage`].
    fn garbage(&self) -> Option<GarbageStatus> {
        None
    }

    /// See [`Leaseholder::would_lose_locks`].
    fn would_lose_locks(&self) -> bool {
        false
    }

    /// See [`Leaseholder::report_locks`].
    fn report_locks(&self, _room: &mut usize, _out: &mut Vec<RowLockStatus>) {}

    /// Revokes all read leases, and grants no more.
    fn revoke_read_leases(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// What grants replica leases, if anything does.
    fn leaseholder(&self) -> Option<&Leaseholder> {
        None
    }

    /// Accepts no more writes at or below `ts`. Returns once the accepted ones are applied.
    fn close_timestamp(&self, _ts: Timestamp) -> BoxFuture<'_, Result<(), KvError>> {
        Box::pin(async { Ok(()) })
    }

    /// The replicas of the range have changed to those of this descriptor.
    fn follow_replicas(&self, _descriptor: &RangeDescriptor) {}

    /// The attempt to merge for which the range is frozen.
    fn frozen(&self) -> Option<Merge> {
        None
    }
}

/// The parameters of an incarnation.
pub struct Begin {
    /// The range.
    pub descriptor: RangeDescriptor,
    /// Where applied effects can be read.
    pub data: Arc<dyn Engine>,
    /// Replicates effects.
    pub proposer: Arc<dyn Proposer>,
    /// No write may happen at or below this (T7).
    pub low_water_mark: Timestamp,
    /// What an earlier leaseholder of this range or of its parent handed to this incarnation.
    pub handoff: Option<HandoffState>,
}

/// Makes the evaluator of each incarnation.
pub trait Evaluators: Send + Sync + 'static {
    /// An evaluator for a new incarnation.
    fn begin(&self, begin: Begin) -> Result<Arc<dyn Evaluator>, KvError>;

    /// What the parent's leaseholder on this node handed to this range at the split, if there was one. Returned once.
    fn inherit(&self, _group: GroupId) -> Option<HandoffState> {
        None
    }

    /// Answers a read at a closed timestamp. The replica need not lead.
    fn read_closed<'a>(
        &'a self,
        state: &'a AppliedState,
        _request: Request,
    ) -> BoxFuture<'a, Result<Response, KvError>> {
        Box::pin(async move { Err(KvError::NotLeader { range: state.group, hint: None }) })
    }

    /// See [`range::try_read_closed`].
    fn try_read_closed(&self, _state: &AppliedState, _request: &Request) -> LocalRead {
        Err(WouldWait)
    }

    /// See [`range::read_leased`].
    fn read_leased<'a>(
        &'a self,
        _state: &'a AppliedState,
        _request: Request,
    ) -> BoxFuture<'a, Option<Result<Response, KvError>>> {
        Box::pin(async { None })
    }

    /// See [`Settings::grants`].
    fn grant_schedule(&self) -> Arc<GrantSchedule> {
        Arc::default()
    }

    /// See [`range::Exports::lacks_memory`].
    fn exports_lack_memory(&self) -> bool {
        false
    }

    /// Where the replicas note their terms for exports.
    fn roster(&self) -> Option<Arc<Roster>> {
        None
    }

    /// The range whose handoff to this one was not taken yet.
    fn parent(&self, _group: GroupId) -> Option<GroupId> {
        None
    }
}

/// The evaluators of production: `range::Leaseholder`.
pub struct Ranges {
    clock: Clock,
    settings: Settings,
    waits: Arc<WaitGraph>,
    handoffs: Arc<HandoffStates>,
    decided: Arc<Decided>,
}

impl Ranges {
    /// Evaluators that share the node's clock and these settings.
    pub fn new(clock: Clock, settings: Settings) -> Ranges {
        let decided = Arc::new(Decided::new(settings.decided_max));
        Ranges { clock, settings, waits: Arc::default(), handoffs: Arc::default(), decided }
    }

    /// Which transactions wait for which, over all ranges that this node leads.
    pub fn waits(&self) -> &Arc<WaitGraph> {
        &self.waits
    }
}

impl Evaluators for Ranges {
    fn begin(&self, begin: Begin) -> Result<Arc<dyn Evaluator>, KvError> {
        let id = begin.descriptor.id;
        let range = Leaseholder::new(Parts {
            descriptor: begin.descriptor,
            engine: begin.data,
            clock: self.clock.clone(),
            proposer: begin.proposer,
            waits: self.waits.clone(),
            handoffs: self.handoffs.clone(),
            decided: self.decided.clone(),
            handoff: begin.handoff,
            settings: self.settings.clone(),
            low_water_mark: begin.low_water_mark,
        });
        Ok(Arc::new(range.map_err(|e| e.into_kv(id))?))
    }

    fn inherit(&self, group: GroupId) -> Option<HandoffState> {
        self.handoffs.take(group)
    }

    fn read_closed<'a>(
        &'a self,
        state: &'a AppliedState,
        request: Request,
    ) -> BoxFuture<'a, Result<Response, KvError>> {
        Box::pin(range::read_closed(state, &self.settings, &self.decided, request))
    }

    fn try_read_closed(&self, state: &AppliedState, request: &Request) -> LocalRead {
        range::try_read_closed(state, &self.settings, &self.decided, request)
    }

    fn read_leased<'a>(
        &'a self,
        state: &'a AppliedState,
        request: Request,
    ) -> BoxFuture<'a, Option<Result<Response, KvError>>> {
        Box::pin(range::read_leased(state, &self.settings, &self.decided, request))
    }

    fn grant_schedule(&self) -> Arc<GrantSchedule> {
        self.settings.grants.clone()
    }

    fn exports_lack_memory(&self) -> bool {
        self.settings.exports.lacks_memory()
    }

    fn roster(&self) -> Option<Arc<Roster>> {
        Some(self.settings.roster.clone())
    }

    fn parent(&self, group: GroupId) -> Option<GroupId> {
        self.handoffs.parent(group)
    }
}

impl Evaluator for Leaseholder {
    fn execute(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Leaseholder::execute(self, request)
    }

    fn try_read(&self, request: &Request) -> LocalRead {
        Leaseholder::try_read(self, request)
    }

    fn close(&self) {
        Leaseholder::close(self);
    }

    fn highest_read(&self) -> Timestamp {
        Leaseholder::highest_read(self)
    }

    fn trim_ts_cache(&self, upto: Timestamp) {
        Leaseholder::trim_ts_cache(self, upto);
    }

    fn trim_changed_keys(&self, lacks_memory: bool) {
        Leaseholder::trim_changed_keys(self, lacks_memory);
    }

    fn set_unwritten_since(&self, bound: Timestamp) {
        Leaseholder::set_unwritten_since(self, bound);
    }

    fn withdraw_idle_report(&self) {
        Leaseholder::withdraw_idle_report(self);
    }

    fn held_locks(&self) -> Vec<HeldLock> {
        Leaseholder::held_locks(self)
    }

    fn garbage(&self) -> Option<GarbageStatus> {
        Some(Leaseholder::garbage(self))
    }

    fn would_lose_locks(&self) -> bool {
        Leaseholder::would_lose_locks(self)
    }

    fn report_locks(&self, room: &mut usize, out: &mut Vec<RowLockStatus>) {
        Leaseholder::report_locks(self, room, out);
    }

    fn revoke_read_leases(&self) -> BoxFuture<'_, ()> {
        Box::pin(Leaseholder::take_back_leases(self))
    }

    fn leaseholder(&self) -> Option<&Leaseholder> {
        Some(self)
    }

    fn close_timestamp(&self, ts: Timestamp) -> BoxFuture<'_, Result<(), KvError>> {
        Box::pin(Leaseholder::close_timestamp(self, ts))
    }

    fn follow_replicas(&self, descriptor: &RangeDescriptor) {
        Leaseholder::set_replicas(self, descriptor);
    }

    fn frozen(&self) -> Option<Merge> {
        Leaseholder::frozen(self)
    }
}
