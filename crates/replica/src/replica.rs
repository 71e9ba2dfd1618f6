//! [`Replica`]: one node's member of a Raft group, with a copy of all its ranges, and its incarnations as leader.
//!
//! ```text
//!   open ──► follow ◄─────────────────────────────────────────────────┐
//!              │ elected in term t                                    │ another term, or closed
//!              ▼                                                      │
//!            first entry of t applied ──► mark := max(HLC, physical clock + max_offset)
//!              │                                                      │
//!              ├─► serves reads                                       │
//!              ▼                                                      │
//!            physical clock has passed the mark ──► serves writes ────┘      (T7)
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId, Timestamp};
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::wire::Durable;
use proto::wire::replication::{LogId, TransferState};
use proto::{KvError, LocalRead, Merge, RangeDescriptor, Request, Response, WouldWait};
use storage::keys::{RangeState, range_state_key};
use storage::{Health, Space};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use crate::closed_ts::ClosedTs;
use crate::config::rounded;
use crate::election_timer::ElectionTimer;
use crate::evaluator::{Begin, Evaluator};
use crate::last_write::LastWrite;
use crate::lease::Lease;
use crate::load::LoadRecorder;
use crate::lock_gate::LockGate;
use crate::planted::Bug;
use crate::proposer::{self, Limits, Log, RaftProposer};
use crate::quiescence::Quiescence;
use crate::raft::{
    Changes, Group, GroupConfig, Leadership, Listeners, LogStore, LogWriter, Message, Reply, Staging,
    StateMachine,
};
use crate::store::{Members, Shared};

mod check_quorum;
mod closed_ts;
mod consistency;
mod export;
mod heartbeats;
#[cfg(debug_assertions)]
pub mod lease_checker;
mod liveness;
mod marks;
mod progress;
mod quiet_scans;
mod replica_leases;
mod transfer;

use check_quorum::CheckQuorum;
pub(crate) use liveness::Candidates;
use progress::Progress;

/// How long a new replica may need to apply the log that it has received.
const APPLIED_WITHIN: Duration = Duration::from_secs(45);

/// This node's member of a Raft group. It has all ranges of the group, and serves them while it is the leaseholder.
pub(crate) struct Replica {
    shared: Arc<Shared>,
    id: GroupId,
    group: Arc<Group>,
    lease: Arc<Lease>,
    status: watch::Sender<Status>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    stopping: Notify,
    /// Up to which timestamp earlier incarnations here have served reads or granted read leases. This replica may lead
    /// again sooner than another replica could (T7).
    read_here: Mutex<Timestamp>,
    /// The last term in which this replica started a leadership transfer. It serves nothing more in that term (T7).
    transferred_term: AtomicU64,
    /// The log is not truncated again before it is longer than this.
    truncate_at: Mutex<u64>,
    /// The last applied entry.
    applied: watch::Receiver<Option<LogId>>,
    /// The applied data, for reads without a leaseholder.
    applied_state: Arc<range::AppliedState>,
    /// Whether the group is idle. While this replica leads.
    quiescence: Quiescence,
    scan_position: quiet_scans::ScanPosition,
    /// While this replica follows.
    election_timer: ElectionTimer,
    /// Whether this leader has a quorum.
    quorum: CheckQuorum,
    /// Which followers keep up, while this replica leads.
    progress: Progress,
    /// Notified when a request arrives while the group has no leader.
    requested: Notify,
    /// The replica was created empty, because this node has missed the split that made its group.
    pub(crate) has_missed_split: AtomicBool,
    /// Up to which timestamp this replica may serve reads, whether it leads or not.
    closed_ts: ClosedTs,
    /// Lets this replica serve reads of the present while it follows.
    held_lease: std::sync::OnceLock<Box<replica_leases::HeldLease>>,
    /// Since when the group has not been written, for the next incarnation.
    pub(crate) last_write: LastWrite,
    /// The requests to this leaseholder.
    pub(crate) load: LoadRecorder,
    /// Closed for a moment before a merge.
    pub(crate) lock_gate: LockGate,
    /// The size of the data on disk when it was last estimated.
    pub(crate) size: Mutex<Option<Size>>,
}

/// An estimate of the size of a Raft group.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub(crate) bytes: u64,
    /// The last applied entry at that time.
    pub(crate) applied: Option<u64>,
    pub(crate) at: tokio::time::Instant,
}

/// Whether a replica can serve requests.
#[derive(Clone)]
pub(crate) enum Status {
    /// It does not lead. The leader, if it is known.
    Following(Option<NodeId>),
    /// It leads.
    Leading(Arc<Incarnation>),
    /// It is closed.
    Closed(String),
}

impl Status {
    fn is_open(&self) -> bool {
        !matches!(self, Status::Closed(_))
    }
}

/// One unbroken period as leader of a Raft group.
pub(crate) struct Incarnation {
    term: u64,
    evaluator: Arc<dyn Evaluator>,
    proposer: Arc<RaftProposer>,
    /// T7: this incarnation writes only above this.
    low_water_mark: Timestamp,
    /// Whether the physical clock has passed the low-water mark.
    writable: watch::Sender<bool>,
}

/// Why a replica cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot open {range}: {why}")]
pub(crate) struct OpenError {
    pub(crate) range: GroupId,
    pub(crate) why: String,
}

impl Replica {
    /// Opens the replica of `descriptor`'s Raft group, applies the entries that its log knows to be committed, and joins
    /// the other members.
    pub(crate) async fn open(
        shared: Arc<Shared>,
        writer: Arc<LogWriter>,
        descriptor: RangeDescriptor,
    ) -> Result<Arc<Replica>, OpenError> {
        let id = descriptor.id;
        let error = |why: String| OpenError { range: id, why };
        let env = shared.env.child();
        let (data, bugs) = (shared.engines.data.clone(), shared.bugs.clone());
        let guard = Some(data.clone());
        let engine = shared.engines.log.clone();
        let log = LogStore::open(id, env.clone(), engine, writer, guard, bugs.clone())
            .map_err(|e| error(e.to_string()))?;
        if let Some(roster) = shared.evaluators.roster() {
            log.report_terms(roster);
        }
        let listeners = Listeners {
            log_grown: shared.log_grown.clone(),
            pending_splits: shared.pending_splits.clone(),
            neighbours: shared.neighbours.clone(),
            check_snapshots: shared.check_snapshots.clone(),
        };
        let staging = Staging::new(id, data.clone());
        let (machine, changes) = StateMachine::open(
            id,
            env.clone(),
            data,
            log.clone(),
            listeners,
            shared.metrics.clone(),
            bugs.clone(),
        )
        .map_err(|e| error(e.to_string()))?;
        let (physical, hybrid) = (shared.env.clock().clone(), shared.clock.clone());
        let lease = Arc::new(Lease::new(physical, hybrid, shared.node, shared.config.lease));
        let quiescence = Quiescence::default();
        let config = GroupConfig {
            node: shared.node,
            id,
            config: &shared.config,
            env: env.clone(),
            staging,
            transport: shared.transport.clone(),
            snapshot_rate: shared.snapshot_rate.clone(),
            follower_nodes: shared.follower_nodes.clone(),
            lease: lease.clone(),
            quiescent: quiescence.flag(),
            hibernating: shared.metrics.hibernating.clone(),
            bugs,
        };
        let group = Arc::new(Group::open(config, log, machine).await.map_err(|e| error(e.to_string()))?);
        let replica = Arc::new(Replica {
            id,
            lease,
            status: watch::Sender::new(Status::Following(None)),
            tasks: Mutex::default(),
            stopping: Notify::new(),
            read_here: Mutex::new(Timestamp::ZERO),
            transferred_term: AtomicU64::new(0),
            truncate_at: Mutex::new(shared.config.log_bytes_max),
            applied: changes.applied.clone(),
            applied_state: changes.state.clone(),
            last_write: changes.last_write.clone(),
            quiescence,
            scan_position: quiet_scans::ScanPosition::default(),
            election_timer: ElectionTimer::new(shared.config.lease),
            quorum: CheckQuorum::default(),
            progress: Progress::default(),
            requested: Notify::new(),
            has_missed_split: AtomicBool::new(false),
            closed_ts: ClosedTs::default(),
            held_lease: Default::default(),
            load: LoadRecorder::default(),
            lock_gate: LockGate::default(),
            size: Mutex::default(),
            group,
            shared,
        });
        if replica.shared.bugs.has(Bug::VoteWithinLease) {
            replica.election_timer.expire();
        }
        replica.start(env, changes);
        if !descriptor.replicas.is_empty() {
            replica.group.initialize(descriptor.voters()).await.map_err(|e| error(e.to_string()))?;
        }
        if replica.group.is_sole_voter() {
            // No other replica can stand for election, so there is no reason to wait.
            if replica.group.has_own_vote() {
                replica.group.resume_voting();
            }
            replica.group.elect().await.map_err(|e| error(e.to_string()))?;
        }
        Ok(replica)
    }

    fn start(self: &Arc<Self>, env: Env, changes: Changes) {
        let mut tasks = self.tasks.lock();
        let this = self.clone();
        tasks.push(env.spawn("replica", async move { this.run(changes).await }));
        let this = self.clone();
        tasks.push(env.spawn("election-timer", async move { this.run_election_timer().await }));
        if self.group.is_voting_suspended() {
            let this = self.clone();
            let suspension = self.shared.config.lease;
            tasks.push(env.spawn("voting-suspension", async move {
                tokio::select! {
                    biased;
                    () = this.stopping.notified() => {}
                    () = tokio::time::sleep(suspension) => this.group.resume_voting(),
                }
            }));
        }
    }

    /// Watches the leadership, and begins and ends incarnations.
    async fn run(self: Arc<Self>, mut changes: Changes) {
        let mut leadership = self.group.watch_leadership();
        loop {
            // Watch applied entries only until the first one of a term: otherwise every entry would wake this task.
            let awaits_first = self.follow_leadership(&changes);
            tokio::select! {
                biased;
                () = self.stopping.notified() => return,
                open = leadership.changed() => if !open {
                    return self.stopped();
                },
                // An error means that the state machine has ended, so the openraft core ends too.
                changed = changes.replicas.changed() => if changed.is_err() {
                    return self.stopped();
                } else if let (Some(leader), Some(descriptor)) =
                    (self.incarnation(), &*changes.replicas.borrow_and_update())
                {
                    leader.evaluator.follow_replicas(descriptor);
                },
                changed = changes.applied.changed(), if awaits_first => if changed.is_err() {
                    return self.stopped();
                },
            }
        }
    }

    /// The current incarnation, if this replica leads. It may not serve writes yet.
    pub(crate) fn incarnation(&self) -> Option<Arc<Incarnation>> {
        match &*self.status.borrow() {
            Status::Leading(incarnation) => Some(incarnation.clone()),
            _ => None,
        }
    }

    /// The Raft instance has ended. Unless the replica was closed, this is a failure of the store.
    fn stopped(&self) {
        if self.status.borrow().is_open() {
            self.close("replication has stopped");
            self.shared.fail(&format!("replication of {} has stopped", self.id));
        }
    }

    /// Adopts the current leadership. Returns whether this replica was elected and waits for its first entry.
    fn follow_leadership(self: &Arc<Self>, changes: &Changes) -> bool {
        let leadership = self.group.leadership();
        let current = match &*self.status.borrow() {
            Status::Leading(incarnation) => Some(incarnation.clone()),
            Status::Following(_) => None,
            Status::Closed(_) => return false,
        };
        if let Some(current) = current {
            if leadership == Leadership::Here(current.term) {
                self.follow_voters(current.term);
                return false;
            }
            self.end(&current);
        }
        match leadership {
            // T7: not in a term in which it transferred the leadership, and not before the first entry of the term is
            // applied.
            Leadership::Here(term) if term <= self.transferred_term.load(Ordering::Acquire) => false,
            Leadership::Here(term) => {
                let last = changes.applied.borrow().filter(|last| last.term == term);
                if let Some(last) = last {
                    let logged_handoff = changes.handoffs.borrow().clone().filter(|(to, _)| *to == term);
                    self.begin(term, last, logged_handoff.map(|(_, left)| left));
                }
                last.is_none()
            }
            Leadership::Elsewhere(hint) => {
                let is_outdated =
                    |status: &Status| matches!(status, Status::Following(known) if *known != hint);
                if self.change_status(is_outdated, Status::Following(hint)).is_some() {
                    // It may have transferred the leadership.
                    self.group.tick(false);
                }
                false
            }
        }
    }

    /// Adopts the current voters for the lease of the leader of `term`, and decides whether the leader sends
    /// heartbeats.
    fn follow_voters(&self, term: u64) {
        self.lease.begin(term, self.group.voters());
        self.withdraw_idle_report();
        // A leader that is the only voter needs neither heartbeats nor elections: an idle group costs nothing.
        self.group.tick(!self.group.is_sole_voter() && !self.quiescence.is_quiescent());
        self.shared.active.lock().insert(self.id);
    }

    /// Takes the entries of a leader.
    fn log(&self) -> Arc<dyn Log> {
        #[cfg(debug_assertions)]
        return Arc::new(crate::raft_faults::FaultyProposer {
            log: self.group.clone(),
            env: self.shared.env.clone(),
        });
        #[cfg(not(debug_assertions))]
        self.group.clone()
    }

    /// Begins an incarnation. `last` is the last applied entry, `logged_handoff` the handoff state that the previous
    /// leader logged.
    fn begin(self: &Arc<Self>, term: u64, last: LogId, logged_handoff: Option<Arc<TransferState>>) {
        let shared = &self.shared;
        self.quiescence.begin();
        self.quorum.reset();
        self.progress.begin();
        self.load.begin();
        self.group.allow_heartbeats(true);
        // T7: the handoff state of the parent's leaseholder is valid only for the first leader of a group, whose first
        // entry follows the split. An earlier leader would have had an entry applied there.
        let first = last == LogId { term, index: 1 } || shared.bugs.has(Bug::InheritAfterOthers);
        let inherited = shared.evaluators.inherit(self.id).filter(|_| first);
        let handoff = inherited.or_else(|| logged_handoff.as_deref().map(range::HandoffState::from_transfer));
        let left = handoff.as_ref().map(range::HandoffState::mark);
        let at_once = left.is_some();
        let low_water_mark = left.unwrap_or_else(|| self.low_water_mark());
        self.follow_voters(term);
        let limits = Limits {
            entries_in_flight_max: shared.config.entries_in_flight_max,
            entry_bytes_max: shared.config.entry_bytes_max,
            company_wait_max: shared.config.company_wait_max,
            heartbeat_wait_max: shared.config.lease,
        };
        let proposer = RaftProposer::new(proposer::Parts {
            node: shared.node,
            term,
            log: self.log(),
            env: shared.env.clone(),
            lease: self.lease.clone(),
            limits,
            metrics: shared.metrics.clone(),
            laid: shared.laid.clone(),
        });
        let begun = self.descriptor().and_then(|descriptor| {
            let (data, proposer) = (shared.engines.data.clone(), proposer.clone());
            shared.evaluators.begin(Begin { descriptor, data, proposer, low_water_mark, handoff })
        });
        let evaluator = match begun {
            Ok(evaluator) => evaluator,
            Err(e) => return self.close_unreadable(&e),
        };
        if let Some(bound) = self.last_write.bound() {
            evaluator.set_unwritten_since(bound);
        }
        let writable = watch::Sender::new(at_once);
        let incarnation = Arc::new(Incarnation { term, evaluator, proposer, low_water_mark, writable });
        // Another thread may have closed the replica meanwhile.
        if self.change_status(Status::is_open, Status::Leading(incarnation.clone())).is_none() {
            return incarnation.end();
        }
        #[cfg(debug_assertions)]
        lease_checker::begins(self, &incarnation);
        shared.metrics.incarnations.inc();
        tracing::info!(range = %self.id, term, %low_water_mark, "leading");
        // This leader resolves the intents that earlier leaders have left.
        shared.laid.send_replace(());
        if at_once {
            return;
        }
        let (clock, mut status) = (shared.clock.clone(), self.status.subscribe());
        let task = shared.env.spawn("low-water-mark", async move {
            tokio::select! {
                biased;
                _ = status.wait_for(|s| !matches!(s, Status::Leading(i) if i.term == term)) => {}
                () = passed(&clock, low_water_mark) => { incarnation.writable.send_replace(true); }
            }
        });
        let mut tasks = self.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(task);
    }

    /// T7: at or above every timestamp that an earlier incarnation can have read. Computed from the clocks now.
    fn low_water_mark(&self) -> Timestamp {
        let clock = &self.shared.clock;
        if self.shared.bugs.has(Bug::ForgetLowWaterMark) {
            return Timestamp::ZERO;
        }
        let physical = Timestamp::new(clock.physical(), 0).add(clock.max_offset());
        clock.last().max(physical).max(*self.read_here.lock())
    }

    /// The group's state cannot be read, so this replica serves nothing and reports why.
    fn close_unreadable(&self, e: &KvError) {
        tracing::error!(range = %self.id, error = %e, "cannot serve the range");
        self.close(&e.to_string());
    }

    fn end(&self, incarnation: &Arc<Incarnation>) {
        tracing::info!(range = %self.id, term = incarnation.term, "no longer leading");
        incarnation.end();
        let read = incarnation.evaluator.highest_read();
        let before = &mut *self.read_here.lock();
        *before = read.max(*before);
        self.stop_serving(incarnation.term);
        self.quiescence.begin();
        self.group.tick(false);
    }

    /// Gives no more requests to the incarnation of `term`. `false` if it is not the current one any more.
    fn stop_serving(&self, term: u64) -> bool {
        let is_current = |status: &Status| matches!(status, Status::Leading(i) if i.term == term);
        self.change_status(is_current, Status::Following(None)).is_some()
    }

    /// Stops serving. Requests fail with `why`.
    pub(crate) fn close(&self, why: &str) {
        // FR4: its data may be deleted from now on, or go to another replica.
        self.applied_state.begin_change();
        let before = self.change_status(Status::is_open, Status::Closed(why.to_owned()));
        if let Some(roster) = self.shared.evaluators.roster().filter(|_| before.is_some()) {
            roster.set_term(self.id, None);
        }
        if let Some(Status::Leading(incarnation)) = before {
            incarnation.end();
        }
    }

    /// Replaces the status if it is as `expected`, and then returns the previous one. Several tasks change the status,
    /// so the check and the change are one step.
    fn change_status(&self, expected: impl FnOnce(&Status) -> bool, next: Status) -> Option<Status> {
        let leaders = |status: &Status| i64::from(matches!(status, Status::Leading(_)));
        let mut before = None;
        self.status.send_if_modified(|status| {
            if expected(status) {
                self.shared.metrics.leaders.add(leaders(&next) - leaders(status));
                before = Some(std::mem::replace(status, next));
            }
            before.is_some()
        });
        before
    }

    /// The applied descriptor of the home range.
    pub(crate) fn descriptor(&self) -> Result<RangeDescriptor, KvError> {
        let known = self.known_descriptor()?;
        known.ok_or_else(|| KvError::Corrupt(format!("{} has no descriptor", self.id)))
    }

    /// The applied descriptor; `None` while the replica waits for its first snapshot.
    pub(crate) fn known_descriptor(&self) -> Result<Option<RangeDescriptor>, KvError> {
        let key = range_state_key(self.id, RangeState::Descriptor);
        let bytes = self.shared.engines.data.get(Space::Local, &key).map_err(|e| e.into_kv(self.id))?;
        bytes.map(|b| RangeDescriptor::decode(&b)).transpose().map_err(|e| KvError::Corrupt(e.to_string()))
    }

    /// Evaluates a request of a gateway node here, if this replica leads or is about to lead.
    pub(crate) async fn send(&self, gateway: NodeId, request: Request) -> Result<Response, KvError> {
        if self.lock_gate.is_closed() {
            Box::pin(self.lock_gate.pass(&request)).await;
        }
        let is_read = request.is_read();
        let is_served_early = is_read && !self.waits_for_mark(request.is_locking_read());
        let is_quiet = self.is_passing_scan(&request) && Box::pin(self.renew_quietly()).await;
        let was_quiescent = !is_quiet && self.wake();
        let incarnation = match self.leading(is_served_early) {
            Some(incarnation) if !was_quiescent => incarnation,
            _ => Box::pin(self.get_ready(is_served_early, was_quiescent)).await?,
        };
        if gateway != self.shared.node && !is_quiet {
            self.count_near_read(&incarnation, gateway, &request);
        }
        let evaluating = self.load.evaluate(&*incarnation.evaluator, request, gateway, &self.shared);
        self.while_quorum(is_read, evaluating).await
    }

    /// [`Replica::send`] for a Get or a short Scan from this node, if none of its steps would wait.
    pub(crate) fn try_read(&self, request: &Request) -> LocalRead {
        // A scan may pass without counting as a request: see `is_passing_scan`.
        if matches!(request, Request::Scan(_)) && self.is_quiescent() {
            return Err(WouldWait);
        }
        // Only `send` ends quiescence, because it must then tell the followers.
        self.quiescence.note_request();
        if self.is_quiescent() || self.lock_gate.is_closed() || self.quorum.is_lost() {
            return Err(WouldWait);
        }
        if self.quiescence.end_unused() {
            self.shared.active.lock().insert(self.id);
        }
        let incarnation = self.leading(!self.waits_for_mark(request.is_locking_read())).ok_or(WouldWait)?;
        self.load.try_read(&*incarnation.evaluator, request, &self.shared)
    }

    /// RC5: a lock is granted only above the low-water mark, as a write is.
    fn waits_for_mark(&self, is_locking_read: bool) -> bool {
        is_locking_read && !self.shared.bugs.has(Bug::GrantBelowMark)
    }

    /// The incarnation for a request to a group that was quiescent, or does not serve it yet.
    async fn get_ready(&self, is_read: bool, was_quiescent: bool) -> Result<Arc<Incarnation>, KvError> {
        if was_quiescent {
            self.quorum.reset();
            self.tell_followers().await;
        }
        let incarnation = match self.leading(is_read) {
            Some(incarnation) => incarnation,
            None => {
                if !self.is_led() {
                    self.requested.notify_one();
                }
                if self.leaseholder().is_none() && self.group.is_leaving() {
                    // It may never hear of a leader again.
                    return Err(KvError::NotLeader { range: self.id, hint: None });
                }
                let _span = base::trace::span(base::trace::Kind::LeaseWait);
                let waiting = self.wait_until_leading(is_read);
                let found = match tokio::time::timeout(self.shared.config.leaseholder_wait_max, waiting).await
                {
                    Ok(incarnation) => incarnation?,
                    Err(_) => return Err(self.no_leaseholder(self.shared.config.leaseholder_wait_max)),
                };
                // A new leader assumes that its group is idle.
                self.wake();
                found
            }
        };
        if was_quiescent && !is_read {
            // openraft refuses proposals of a leader whose lease has expired.
            let now = self.shared.clock.wait_now().await.map_err(|e| self.unavailable(&e.to_string()))?;
            if !range::Proposer::renew_lease(&*incarnation.proposer, now).await {
                let why = format!("its lease could not be renewed{}", self.unreachable());
                return Err(self.unavailable(&why));
            }
        }
        Ok(incarnation)
    }

    /// A request has arrived, so the group is not quiescent any more. Returns whether it was.
    fn wake(&self) -> bool {
        let was_quiescent = self.quiescence.touch();
        if was_quiescent {
            self.group.tick(true);
        }
        if self.quiescence.end_unused() || was_quiescent {
            self.shared.active.lock().insert(self.id);
        }
        was_quiescent
    }

    /// Frees the entries of the timestamp cache at or below `upto`, if this replica leads.
    pub(crate) fn trim_ts_cache(&self, upto: Timestamp) {
        if let Some(incarnation) = self.incarnation() {
            incarnation.evaluator.trim_ts_cache(upto);
        }
    }

    /// Whether this leaseholder has had no requests for some seconds.
    pub(crate) fn is_quiescent(&self) -> bool {
        self.quiescence.is_quiescent()
    }

    /// Whether this replica leads, or begins to, and is not quiescent.
    pub(crate) fn is_active(&self) -> bool {
        self.group.wants_ticks()
            || (!self.is_quiescent() && !self.quiescence.is_unused() && self.is_leading())
    }

    /// The attempt to merge for which the group is frozen, if this replica leads.
    pub(crate) fn frozen(&self) -> Option<Merge> {
        self.incarnation()?.evaluator.frozen()
    }

    /// What is known about the garbage of the group, if this replica leads.
    pub(crate) fn garbage(&self) -> Option<range::GarbageStatus> {
        self.incarnation()?.evaluator.garbage()
    }

    /// When the oldest transaction with a row lock here began.
    pub(crate) fn oldest_lock(&self) -> Option<Timestamp> {
        self.incarnation()?.evaluator.held_locks().iter().map(|lock| lock.txn.age).min()
    }

    /// See [`Evaluator::report_locks`].
    pub(crate) fn report_locks(&self, room: &mut usize, out: &mut Vec<proto::RowLockStatus>) {
        if let Some(incarnation) = self.incarnation() {
            incarnation.evaluator.report_locks(room, out);
        }
    }

    /// Whether this replica leads.
    pub(crate) fn is_leading(&self) -> bool {
        matches!(&*self.status.borrow(), Status::Leading(_))
    }

    /// The current incarnation, if it serves this kind of request.
    fn leading(&self, is_read: bool) -> Option<Arc<Incarnation>> {
        match &*self.status.borrow() {
            Status::Leading(i) if is_read || *i.writable.borrow() => Some(i.clone()),
            _ => None,
        }
    }

    /// Waits for an incarnation that serves this kind of request.
    pub(crate) async fn wait_until_leading(&self, is_read: bool) -> Result<Arc<Incarnation>, KvError> {
        let mut status = self.status.subscribe();
        loop {
            let seen = status.borrow_and_update().clone();
            match seen {
                Status::Closed(why) => return Err(self.unavailable(&why)),
                Status::Following(Some(leader)) => {
                    return Err(KvError::NotLeader { range: self.id, hint: Some(leader) });
                }
                Status::Following(None) => {
                    if status.changed().await.is_err() {
                        return Err(self.unavailable("it is closed"));
                    }
                }
                Status::Leading(incarnation) => {
                    let mut writable = incarnation.writable.subscribe();
                    tokio::select! {
                        biased;
                        _ = status.changed() => continue,
                        _ = writable.wait_for(|writable| is_read || *writable) => {}
                    }
                    return Ok(incarnation);
                }
            }
        }
    }

    /// The error after a wait for a leaseholder.
    pub(crate) fn no_leaseholder(&self, waited: Duration) -> KvError {
        self.unavailable(&format!("no leaseholder was found within {}", rounded(waited)))
    }

    fn unavailable(&self, why: &str) -> KvError {
        KvError::Unavailable { range: self.id, why: why.to_owned() }
    }

    /// Whether the group has a leaseholder that serves writes, as far as this replica knows.
    pub(crate) fn has_leaseholder(&self) -> bool {
        match self.is_leading() {
            true => self.leading(false).is_some(),
            false => self.leaseholder().is_some(),
        }
    }

    /// Waits until this replica serves writes, or is closed.
    pub(crate) async fn wait_until_writable(&self) -> Result<(), KvError> {
        self.wait_until_leading(false).await.map(drop)
    }

    /// Whether this replica is the only voter.
    pub(crate) fn is_sole_voter(&self) -> bool {
        self.group.is_sole_voter()
    }

    /// The leaseholder, as far as this replica knows.
    pub(crate) fn leaseholder(&self) -> Option<NodeId> {
        match &*self.status.borrow() {
            Status::Leading(_) => Some(self.shared.node),
            Status::Following(leader) => *leader,
            Status::Closed(_) => None,
        }
    }

    /// Stands for election until the group has a leader. For a new group whose parent is led here: the other replicas
    /// can vote once they have applied the split, a moment later.
    pub(crate) async fn stand(&self) {
        let pause = self.shared.config.heartbeat_interval / 8;
        let mut status = self.status.subscribe();
        let led = |status: &Status| !matches!(status, Status::Following(None));
        // After this long the election timers of the other replicas have expired too.
        let deadline =
            tokio::time::Instant::now() + self.shared.config.lease + self.group.voter_distance() * 2;
        while tokio::time::Instant::now() < deadline {
            if !self.elect().await {
                return;
            }
            if tokio::time::timeout(pause, status.wait_for(led)).await.is_ok() {
                return;
            }
        }
    }

    /// Makes these nodes the voters. The caller may drop this at any time and repeat it.
    pub(crate) async fn change_voters(&self, voters: &BTreeSet<NodeId>) -> Result<(), KvError> {
        // An incarnation exists only once an entry of its term is applied.
        let term = self.incarnation().ok_or_else(|| self.unavailable("it does not lead"))?.term;
        self.change_members(term, &Members { voters: voters.clone(), non_voters: BTreeSet::new() }).await
    }

    /// The same with non-voters. It fails unless this replica leads in `term`.
    pub(crate) async fn change_members(&self, term: u64, members: &Members) -> Result<(), KvError> {
        let failed = |e: crate::raft::GroupError| self.unavailable(&e.why);
        let voters = &members.voters;
        if self.leader_term() != Some(term) {
            return Err(self.unavailable("it does not lead"));
        }
        if self.frozen().is_some() {
            // M1: the descriptor of a frozen group does not change.
            return Err(self.unavailable("it is being merged with its neighbour"));
        }
        if !voters.contains(&self.shared.node) {
            // It would go on to lead, and nobody could change the voters any more.
            return Err(self.unavailable("its leader cannot remove itself"));
        }
        let before = self.descriptor()?;
        // Each step renews the lease: that of a quiescent group has expired, and then openraft refuses a change.
        self.has_quorum().await;
        // MR4: no change waits for a non-voter that the group has already.
        let awaited = voters | &(&members.non_voters - &self.group.members());
        self.group.add_learners(term, &awaited).await.map_err(failed)?;
        // This leader has applied the log. It can be new itself: a joint configuration may have elected it.
        let is_new = |node: NodeId| node != self.shared.node && !before.has_voter(node);
        for node in voters.iter().filter(|node| is_new(**node)) {
            // M2: an earlier replica on its node may continue with the log, and fail at a merge from the time when it was
            // away. As a voter it could cost the quorum.
            self.wait_until_applied_at(*node, before.generation, APPLIED_WITHIN).await?;
        }
        // A member is not told of its removal. It notices the silence of the leader, unless it was last told that the group
        // is quiescent.
        if !self.group.members().is_subset(&members.all()) && self.wake() {
            self.quorum.reset();
            self.tell_followers().await;
        }
        self.has_quorum().await;
        // T7a: before these voters can elect a leader.
        self.lease.expect_voters(voters.clone());
        self.withdraw_idle_report();
        let changed = self.group.change_members(term, members).await;
        if changed.is_err() {
            if let Some(incarnation) = self.incarnation() {
                self.follow_voters(incarnation.term);
            }
            self.lease.clear_expected_voters();
        }
        changed.map_err(failed)?;
        base::sometimes!("the voters of a range were changed");
        Ok(())
    }

    /// Waits until another member has applied this generation of the descriptor.
    pub(crate) async fn wait_until_applied_at(
        &self,
        node: NodeId,
        generation: u64,
        within: Duration,
    ) -> Result<(), KvError> {
        let Shared { transport, config, node: here, .. } = &*self.shared;
        let deadline = tokio::time::Instant::now() + within;
        while tokio::time::Instant::now() < deadline {
            let reply = transport.call(node, self.id, Message::which(*here), config.lease).await;
            if reply.ok().and_then(Reply::into_range).is_some_and(|there| there.generation >= generation) {
                return Ok(());
            }
            if self.group.lost_log().contains(&node) {
                // It still has a vote in a joint configuration, and is rebuilt only after it has lost that.
                return Err(self.unavailable(&format!("{node} has lost acknowledged log entries")));
            }
            self.tell_followers().await;
            tokio::time::sleep(config.heartbeat_interval).await;
        }
        Err(self.unavailable(&format!("{node} does not apply the log")))
    }

    /// Whether this replica sends regular heartbeats.
    pub(crate) fn is_ticking(&self) -> bool {
        self.group.is_ticking()
    }

    /// Sends heartbeats, which also say how far the log is committed.
    pub(crate) async fn tell_followers(&self) {
        if let Err(e) = self.group.heartbeat().await {
            tracing::debug!(range = %self.id, error = %e, "cannot send heartbeats");
        }
    }

    /// The id of its Raft group.
    pub(crate) fn id(&self) -> GroupId {
        self.id
    }

    /// Whether this replica serves requests.
    #[cfg(test)]
    pub(crate) fn status(&self) -> watch::Receiver<Status> {
        self.status.subscribe()
    }

    /// The Raft instance.
    #[cfg(test)]
    pub(crate) fn group(&self) -> &Arc<Group> {
        &self.group
    }

    /// The approximate size of the log in bytes.
    pub(crate) fn log_bytes(&self) -> u64 {
        self.group.log_bytes()
    }

    /// See [`LogStore::purgeable_bytes`].
    pub(crate) fn purgeable_log_bytes(&self) -> u64 {
        self.group.purgeable_log_bytes()
    }

    /// See [`Group::is_needed`].
    pub(crate) fn is_log_needed(&self) -> bool {
        self.group.is_needed()
    }

    /// See [`Group::silent_followers`].
    pub(crate) fn silent_followers(&self) -> BTreeSet<NodeId> {
        self.group.silent_followers()
    }

    /// Every member of the group, learners included.
    pub(crate) fn members(&self) -> BTreeSet<NodeId> {
        self.group.members()
    }

    /// Whether the log should be truncated. `again`: also if it has not grown since the last attempt, because the
    /// reason that prevented it may be gone.
    pub(crate) fn has_long_log(&self, again: bool) -> bool {
        let long = if again { self.shared.config.log_bytes_max } else { *self.truncate_at.lock() };
        self.group.log_bytes() > long
    }

    /// Whether the log is short enough to be kept for a follower. Each range of the Raft group adds to the limit.
    pub(crate) fn may_keep_log(&self) -> bool {
        let (bytes, each) = (self.group.log_bytes(), self.shared.config.log_bytes_kept);
        bytes <= each
            || self.descriptor().is_ok_and(|group| bytes / (1 + group.guests().count() as u64) <= each)
    }

    /// Truncates the log up to the last entry that is durably applied. If the log is very long, the data engine is
    /// flushed first. Returns whether entries were purged.
    pub(crate) async fn truncate(&self, ignore_followers: bool) -> bool {
        let config = &self.shared.config;
        let before = self.group.purged();
        // Keep the log for a follower that is receiving a large snapshot, but do not fill the disk for one that never
        // catches up.
        let has_space = self.shared.engines.log.health() == Health::Ok;
        let ignore_followers = ignore_followers || !self.may_keep_log() || !has_space;
        let mut purged = self.group.truncate(ignore_followers).await;
        let flush =
            self.group.log_bytes() > config.log_bytes_flush && (ignore_followers || !self.group.is_needed());
        if purged.is_ok() && flush {
            self.shared.metrics.forced_flushes.inc();
            let data = self.shared.engines.data.clone();
            match self.shared.env.run_blocking(move || data.sync()).await {
                Ok(()) => purged = self.group.truncate(ignore_followers).await,
                Err(e) => tracing::warn!(range = %self.id, error = %e, "cannot flush the data engine"),
            }
        }
        match purged {
            Ok(after) if after > before => {
                base::sometimes!("a log was truncated");
                self.shared.metrics.truncations.inc();
            }
            Ok(_) => {}
            Err(e) => tracing::debug!(range = %self.id, error = %e, "cannot truncate the log"),
        }
        self.postpone_truncation();
        self.group.purged() > before
    }

    /// The next attempt is due when the log has grown by a quarter of its limit, not at every entry.
    pub(crate) fn postpone_truncation(&self) {
        let config = &self.shared.config;
        let next = self.group.log_bytes() + config.log_bytes_max / 4;
        *self.truncate_at.lock() = next.max(config.log_bytes_max);
    }

    /// Waits until no more entries are applied here. When openraft's core ends, entries that it has handed to the
    /// state machine may still be applied.
    pub(crate) async fn stopped_applying(&self) {
        let mut applied = self.applied.clone();
        // The state machine holds the sender.
        while applied.changed().await.is_ok() {}
    }

    /// Closes the replica, and waits until it writes nothing more. Requests fail with `why`.
    pub(crate) async fn stop(&self, why: &str) {
        self.close(why);
        self.shutdown().await;
        self.stopped_applying().await;
    }

    /// Closes the replica.
    pub(crate) async fn shutdown(&self) {
        self.close("the node is stopping");
        self.stopping.notify_waiters();
        self.group.shutdown().await;
        // `notify_waiters` reaches only tasks that wait already. A task between two waits sees that the instance is
        // closed.
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            task.abort();
            drop(task.await);
        }
    }
}

impl Incarnation {
    /// Ends the incarnation: nothing more is proposed, and waiting requests get an answer.
    fn end(&self) {
        self.proposer.end();
        self.evaluator.close();
    }

    /// The term.
    #[cfg(test)]
    pub(crate) fn term(&self) -> u64 {
        self.term
    }

    /// The low-water mark.
    #[cfg(test)]
    pub(crate) fn low_water_mark(&self) -> Timestamp {
        self.low_water_mark
    }

    /// The proposer.
    #[cfg(test)]
    pub(crate) fn proposer(&self) -> &Arc<RaftProposer> {
        &self.proposer
    }
}

/// Waits until the physical clock has passed `mark`.
async fn passed(clock: &Clock, mark: Timestamp) {
    loop {
        let now = clock.physical();
        if now > mark.wall {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_nanos(mark.wall - now + 1)).await;
    }
}
