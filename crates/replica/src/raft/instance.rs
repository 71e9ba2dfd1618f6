//! [`Instance`]: the openraft instance of a replica. It runs only while the replica needs it.
//!
//! An instance has several tasks and their queues. So a follower that has nothing to do *hibernates*: it stops its
//! instance, and starts a new one on the same log and state machine for the next operation.
//!
//! ```text
//!   running ──unused, settled──► stopping ──► hibernating ──an operation──► starting ──► running
//!                                    └─────── the log or the vote has changed ──►┘
//! ```
//!
//! Each replica decides this alone, and sends the same messages either way. Operations wait, in their order, while the
//! instance stops or starts. The rules are in docs/internals/ranges.md:
//!   - H1: only a settled follower hibernates;                                      [`Shared::settled`]
//!   - H2: it keeps its promise not to vote (T7a);                                  [`Instance::is_bound`]
//!   - H3: a leader does not hibernate: no instance continues an earlier term.      [`Shared::settled`]

use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use base::metrics::Gauge;
use futures::future::BoxFuture;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, TransferLeaderResponse};
use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::append_order::{AppendOrder, Segment};
use super::codec::{log_id_to, vote_to};
use super::lent_machine::{Lender, LentMachine};
use super::log_store::LogStore;
use super::network::{Appended, Peers};
use super::runtime::scope;
use super::state_machine::StateMachine;
use super::types::{RaftLogId, RaftVote, Types};
use crate::planted::Bug;

base::threshold! {
    /// A follower that catches up delays its answer while it has more than this to apply.
    UNAPPLIED_BYTES_MAX: u64 = 4 << 20, Bytes "raft.unapplied_bytes", drawn (16 << 10)..=(256 << 10);
}

/// The longest such delay, and how often it is checked.
const APPLY_WAIT_MAX: Duration = Duration::from_secs(2);
const APPLY_POLL: Duration = Duration::from_millis(5);

/// A running instance. It does not hibernate while anybody has this.
pub(super) type Running = Arc<openraft::Raft<Types, LentMachine>>;
/// The vote, the role and the members.
pub(super) type Role = RaftServerMetrics<Types>;

/// The parameters of an instance.
pub(super) struct Parts {
    pub(super) node: NodeId,
    pub(super) config: Arc<openraft::Config>,
    pub(super) peers: Peers,
    pub(super) log: LogStore,
    /// L.
    pub(super) lease: Duration,
    /// See [`crate::Config::hibernate_after`].
    pub(super) hibernate_after: Duration,
    /// Counts the replicas that hibernate.
    pub(super) hibernating: Gauge,
}

/// The openraft instance of a replica, which is stopped when idle and started again on demand.
pub(super) struct Instance(Arc<Shared>);

struct Shared {
    parts: Parts,
    slot: Mutex<Slot>,
    view: watch::Sender<View>,
    order: AppendOrder,
}

struct Slot {
    state: State,
    /// Operations that wait for a running instance.
    waiting: Vec<Box<dyn FnOnce(&Running) + Send>>,
    /// Whether there was an operation since the last look.
    used: bool,
    /// When the running instance last accepted a message of a leader.
    heard: Option<Instant>,
    /// The state after which the running instance has started.
    woken_from: Option<Settled>,
    /// H2: until then this replica votes for no candidate.
    bound_until: Option<Instant>,
    /// The task that starts, watches and stops the instance. None runs while the replica hibernates.
    task: Option<JoinHandle<()>>,
}

enum State {
    Running(Running),
    /// The instance stops or starts.
    Changing,
    Hibernating(Settled, Lender),
    Closed,
}

/// Where the [`Role`] comes from.
enum View {
    Live(WatchReceiverOf<Types, Role>),
    /// No instance runs, so it does not change.
    Saved(Box<Role>),
    Closed(Box<Role>),
}

/// The state of a follower that has nothing to do.
#[derive(Clone, Copy)]
struct Settled {
    /// The vote of the leader.
    vote: RaftVote,
    /// The last entry. It is durable and applied.
    last: RaftLogId,
}

impl Settled {
    fn heartbeat(&self) -> AppendEntriesRequest<Types> {
        let last = Some(self.last);
        AppendEntriesRequest { vote: self.vote, prev_log_id: last, entries: Vec::new(), leader_commit: last }
    }
}

/// Waits for changes of the [`Role`].
pub(crate) struct LeadershipWatch {
    view: watch::Receiver<View>,
    live: Option<WatchReceiverOf<Types, Role>>,
}

impl LeadershipWatch {
    /// Waits for a change. `false`: the instance is closed.
    pub(crate) async fn changed(&mut self) -> bool {
        let live = async {
            match &mut self.live {
                Some(live) => live.changed().await.is_ok(),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            changed = self.view.changed() => changed.is_ok() && self.follow_view(),
            // An instance that stops in order has changed the view before.
            open = live => open || (matches!(self.view.has_changed(), Ok(true)) && self.follow_view()),
        }
    }

    fn follow_view(&mut self) -> bool {
        let view = self.view.borrow_and_update();
        self.live = if let View::Live(live) = &*view { Some(live.clone()) } else { None };
        !matches!(*view, View::Closed(_))
    }
}

impl Instance {
    /// Starts the first instance, which applies again the entries that it knows to be committed.
    ///
    /// This future and that of [`Shared::wake`] contain all of openraft. They are boxed, so that no other crate compiles it.
    pub(super) fn open(parts: Parts, machine: StateMachine) -> BoxFuture<'static, Result<Instance, String>> {
        Box::pin(async move {
            let lender = Lender::new(machine);
            let raft = parts.build(&lender).await?;
            parts.scoped(async { raft.run() }).await;
            let view = watch::Sender::new(View::Live(raft.server_metrics()));
            let state = State::Running(raft.clone());
            let slot = Slot {
                state,
                waiting: Vec::new(),
                used: false,
                heard: None,
                woken_from: None,
                bound_until: None,
                task: None,
            };
            let shared =
                Arc::new(Shared { parts, slot: Mutex::new(slot), view, order: AppendOrder::default() });
            let mut slot = shared.slot.lock();
            slot.task = Some(shared.parts.peers.env.spawn("raft-instance", shared.clone().run(raft, lender)));
            drop(slot);
            Ok(Instance(shared))
        })
    }

    /// Calls `operation` with a running instance, at once or later, in the order of the calls. Drops it if the instance
    /// is closed.
    pub(super) fn with(&self, operation: impl FnOnce(&Running) + Send + 'static) {
        self.0.with(operation);
    }

    /// The running instance. Ends the hibernation. `None` if it is closed.
    pub(super) async fn running(&self) -> Option<Running> {
        self.0.running().await
    }

    /// The instance, if it runs now. This is no use of it.
    pub(super) fn if_running(&self) -> Option<Running> {
        if let State::Running(raft) = &self.0.slot.lock().state { Some(raft.clone()) } else { None }
    }

    /// Puts off the hibernation of a running instance, but does not end one.
    pub(super) fn keep_running(&self) {
        self.0.slot.lock().used = true;
    }

    /// Reads the role.
    pub(super) fn role<T>(&self, read: impl FnOnce(&Role) -> T) -> T {
        self.0.role(read)
    }

    /// Waits for changes of the role.
    pub(super) fn watch(&self) -> LeadershipWatch {
        let mut watch = LeadershipWatch { view: self.0.view.subscribe(), live: None };
        if !watch.follow_view() {
            watch.view.mark_changed();
        }
        watch
    }

    /// Whether the replica hibernates.
    #[cfg(test)]
    pub(super) fn is_hibernating(&self) -> bool {
        matches!(self.0.slot.lock().state, State::Hibernating(..))
    }

    /// Whether the replica does not lead, as far as that is known without an instance.
    pub(super) fn is_stopped_follower(&self) -> bool {
        matches!(self.0.slot.lock().state, State::Hibernating(..) | State::Changing)
    }

    /// The leader, if one is known.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let (known, hidden) =
            self.role(|role| (role.current_leader, has_hidden_leader(role).then_some(role.vote)));
        let recalled = || Some(self.0.woken_under(hidden?)?.vote.leader_id.voted_for);
        known.or_else(recalled).map(NodeId)
    }

    /// Handles the request of a leader that transfers its leadership.
    pub(super) async fn transfer(
        &self,
        request: TransferLeaderRequest<Types>,
    ) -> Option<TransferLeaderResponse<Types>> {
        let raft = self.running().await?;
        if let Some(settled) = self.0.woken_under(*request.from_leader()) {
            // A new instance obeys only a leader that it has heard.
            self.0.parts.scoped(raft.append_entries(settled.heartbeat())).await.ok()?.ok();
        }
        self.0.parts.scoped(raft.handle_transfer_leader(request)).await.ok()
    }

    /// See [`super::Transport::round_trip`].
    pub(super) fn round_trip(&self, to: NodeId) -> Option<Duration> {
        self.0.parts.peers.transport.round_trip(to)
    }

    /// AP2: handles pipelined entries after those before them.
    pub(super) async fn append_in_order(&self, message: AppendEntriesRequest<Types>) -> Option<Appended> {
        let bugs = &self.0.parts.peers.bugs;
        if !bugs.has(Bug::AppendOutOfOrder) && !bugs.has(Bug::CondemnOvertakenAppend) {
            self.0.order.wait_for_turn(Segment::of(&message)).await;
        }
        self.append(message).await
    }

    /// Handles entries or a heartbeat of a leader. A heartbeat that changes nothing does not end a hibernation.
    pub(super) async fn append(&self, message: AppendEntriesRequest<Types>) -> Option<Appended> {
        let is_known =
            |settled: &Settled| message.vote == settled.vote && message.prev_log_id == Some(settled.last);
        if message.entries.is_empty() && self.0.promise_if(is_known) {
            return Some(Appended::Success);
        }
        let raft = self.running().await?;
        let segment = Segment::of(&message);
        let last = message.entries.last().map(|entry| entry.log_id);
        let committed = last.filter(|last| Some(*last) <= message.leader_commit);
        let appending =
            async { Some(Appended::of(&self.0.parts.scoped(raft.append_entries(message)).await.ok()?)) };
        let answer = self.0.order.hand_over(segment, Box::pin(appending)).await?;
        if !matches!(answer, Appended::HigherVote(_)) {
            self.0.slot.lock().heard = Some(Instant::now());
        }
        if let (Appended::Success, Some(last)) = (answer, committed) {
            self.wait_for_apply(last.index).await;
        }
        Some(answer)
    }

    /// Entries stay in memory until they are applied, and a long log arrives faster than that. These are committed
    /// already, so no client waits for the answer.
    async fn wait_for_apply(&self, upto: u64) {
        let began = Instant::now();
        while self.0.parts.log.unapplied_bytes(upto) > UNAPPLIED_BYTES_MAX.get()
            && began.elapsed() < APPLY_WAIT_MAX
        {
            Box::pin(tokio::time::sleep(APPLY_POLL)).await;
        }
    }

    /// H2: whether a promise not to vote is in force that an instance may not know.
    pub(super) fn is_bound(&self) -> bool {
        self.0.slot.lock().bound_until.is_some_and(|until| Instant::now() <= until)
    }

    /// Closes the instance for good, and waits until it has stopped.
    pub(super) async fn shutdown(&self) {
        self.0.close();
        let task = self.0.slot.lock().task.take();
        if let Some(task) = task {
            // An error means that it was cancelled with its runtime.
            drop(task.await);
        }
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Parts {
    async fn scoped<F: Future>(&self, work: F) -> F::Output {
        scope(self.peers.env.rng().next_u64(), work).await
    }

    async fn build(&self, lender: &Lender) -> Result<Running, String> {
        let machine = lender.lend().await.map_err(|e| e.to_string())?;
        let (peers, log) = (self.peers.clone(), self.log.clone());
        let building = openraft::Raft::build(self.node.0, self.config.clone(), peers, log, machine);
        Box::pin(self.scoped(building)).await.map(Arc::new).map_err(|e| e.to_string())
    }
}

impl Shared {
    fn with(self: &Arc<Self>, operation: impl FnOnce(&Running) + Send + 'static) {
        let mut slot = self.slot.lock();
        slot.used = true;
        match &slot.state {
            State::Running(raft) => {
                let raft = raft.clone();
                drop(slot);
                operation(&raft);
            }
            State::Changing => slot.waiting.push(Box::new(operation)),
            State::Hibernating(settled, lender) => {
                let waking = self.clone().wake(Some(*settled), lender.clone());
                self.parts.hibernating.add(-1);
                slot.state = State::Changing;
                slot.waiting.push(Box::new(operation));
                slot.task = Some(self.parts.peers.env.spawn("raft-instance", waking));
            }
            State::Closed => {
                // Its destructor may call back.
                drop(slot);
                drop(operation);
            }
        }
    }

    async fn running(self: &Arc<Self>) -> Option<Running> {
        {
            let slot = &mut *self.slot.lock();
            if let State::Running(raft) = &slot.state {
                slot.used = true;
                return Some(raft.clone());
            }
        }
        let (tx, rx) = oneshot::channel();
        self.with(move |raft| drop(tx.send(raft.clone())));
        rx.await.ok()
    }

    fn role<T>(&self, read: impl FnOnce(&Role) -> T) -> T {
        match &*self.view.borrow() {
            View::Live(live) => read(&live.borrow_watched()),
            View::Saved(role) | View::Closed(role) => read(role),
        }
    }

    /// If the replica hibernates in a state that `fits`: promises not to vote for L, as a heartbeat does.
    fn promise_if(&self, fits: impl FnOnce(&Settled) -> bool) -> bool {
        let slot = &mut *self.slot.lock();
        let promises = matches!(&slot.state, State::Hibernating(settled, _) if fits(settled));
        if promises {
            slot.bound_until = Some(Instant::now() + self.parts.lease);
        }
        promises
    }

    /// The state after which the running instance has started, if it followed the leader of this vote.
    fn woken_under(&self, vote: RaftVote) -> Option<Settled> {
        self.slot.lock().woken_from.filter(|settled| settled.vote.leader_id == vote.leader_id)
    }

    /// Ends all use of the instance. Its task stops it.
    fn close(&self) {
        let mut slot = self.slot.lock();
        let (before, waiting) =
            (std::mem::replace(&mut slot.state, State::Closed), std::mem::take(&mut slot.waiting));
        let role = Role { state: ServerState::Shutdown, ..self.role(Role::clone) };
        self.view.send_replace(View::Closed(Box::new(role)));
        // Destructors may call back.
        drop(slot);
        drop(waiting);
        if matches!(before, State::Hibernating(..)) {
            self.parts.hibernating.add(-1);
        }
    }

    /// Starts the next instance, and runs it.
    fn wake(self: Arc<Self>, settled: Option<Settled>, lender: Lender) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Some(raft) = self.start(settled, &lender).await {
                self.run(raft, lender).await;
            }
        })
    }

    /// Watches an instance until the replica hibernates or is closed.
    async fn run(self: Arc<Self>, mut raft: Running, lender: Lender) {
        loop {
            let mut view = self.view.subscribe();
            let settled = tokio::select! {
                biased;
                _ = view.wait_for(|view| matches!(view, View::Closed(_))) => None,
                settled = self.retire(&raft) => Some(settled),
            };
            // An error means that the core had ended by itself, which its watchers know.
            drop(self.parts.scoped(raft.shutdown()).await);
            drop(raft);
            let Some(settled) = settled else { return };
            let settled = self.is_unchanged(&settled, &lender).await.then_some(settled);
            {
                let slot = &mut *self.slot.lock();
                match (&slot.state, settled) {
                    (State::Closed, _) => return,
                    (_, Some(settled)) if slot.waiting.is_empty() => {
                        base::sometimes!("a replica hibernated");
                        self.parts.hibernating.add(1);
                        slot.state = State::Hibernating(settled, lender);
                        return;
                    }
                    (_, Some(_)) => {}
                    (_, None) => slot.bound_until = Some(Instant::now() + self.parts.lease),
                }
            }
            let Some(next) = self.start(settled, &lender).await else { return };
            raft = next;
        }
    }

    /// Waits until the instance is unused and settled, and takes it out of use.
    async fn retire(&self, raft: &Running) -> Settled {
        loop {
            tokio::time::sleep(self.parts.hibernate_after).await;
            let has_requests = self.parts.peers.hibernation.has_requests();
            if std::mem::take(&mut self.slot.lock().used) || has_requests {
                continue;
            }
            let Some(settled) = self.settled(raft).await else { continue };
            let slot = &mut *self.slot.lock();
            // A follower without a message of its leader may soon be needed for an election.
            let Some(heard) = slot.heard else { continue };
            // The slot has one reference, and this task the other.
            if !slot.used && matches!(slot.state, State::Running(_)) && Arc::strong_count(raft) == 2 {
                slot.state = State::Changing;
                slot.heard = None;
                slot.bound_until = slot.bound_until.max(Some(heard + self.parts.lease));
                let role = self.role(Role::clone);
                self.view.send_replace(View::Saved(Box::new(role)));
                return settled;
            }
        }
    }

    /// H1: the state of the replica, if it has nothing to do.
    async fn settled(&self, raft: &Running) -> Option<Settled> {
        if self.role(|role| role.state == ServerState::Leader) {
            return None;
        }
        // The core answers after all earlier operations.
        let vote = self.parts.scoped(raft.with_raft_state(|state| *state.vote_ref())).await.ok()?;
        let (stored, last) = self.parts.log.settled()?;
        // The vote of a new instance may be committed only on its disk.
        if !vote.committed || vote != vote_to(stored) || self.role(|role| role.vote) != vote {
            return None;
        }
        // H3
        (vote.leader_id.voted_for != self.parts.node.0).then_some(Settled { vote, last: log_id_to(last) })
    }

    /// Whether the instance has done nothing while it stopped. If it has, waits until its writes to the log are durable.
    async fn is_unchanged(&self, settled: &Settled, lender: &Lender) -> bool {
        let Ok(mut machine) = lender.lend().await else { return false };
        let applied = machine.applied_state().await.ok().and_then(|(last, _)| last);
        let stored = self.parts.log.settled().map(|(vote, last)| (vote_to(vote), log_id_to(last)));
        if stored == Some((settled.vote, settled.last)) && applied == Some(settled.last) {
            return true;
        }
        self.parts.log.flush().await;
        false
    }

    /// Starts an instance after an earlier one, and hands it the waiting operations. `settled` is the state in
    /// which that one has stopped, if it is known. `None` if it is closed.
    async fn start(&self, settled: Option<Settled>, lender: &Lender) -> Option<Running> {
        // H2 knows when the leader was heard last. openraft would count the start as a heartbeat.
        self.parts.log.hide_lease(settled.is_some());
        self.slot.lock().woken_from = settled;
        let raft = match self.parts.build(lender).await {
            Ok(raft) => raft,
            Err(error) => {
                tracing::error!(range = %self.parts.peers.group, %error, "cannot end the hibernation");
                self.close();
                return None;
            }
        };
        self.parts.scoped(async { raft.run() }).await;
        if has_started(&raft).await.is_none() {
            self.close();
        }
        if self.publish(&raft) {
            base::sometimes!("a replica ended its hibernation");
            return Some(raft);
        }
        drop(self.parts.scoped(raft.shutdown()).await);
        None
    }

    /// Puts a new instance into use. `false` if it is closed.
    fn publish(&self, raft: &Running) -> bool {
        loop {
            let mut slot = self.slot.lock();
            if matches!(slot.state, State::Closed) {
                return false;
            }
            self.view.send_replace(View::Live(raft.server_metrics()));
            let waiting = std::mem::take(&mut slot.waiting);
            if waiting.is_empty() {
                slot.state = State::Running(raft.clone());
                return true;
            }
            // Operations that arrive meanwhile wait behind these.
            drop(slot);
            waiting.into_iter().for_each(|operation| operation(raft));
        }
    }
}

/// Waits until a new instance has reported its role. `None` if it has failed.
async fn has_started(raft: &Running) -> Option<()> {
    let mut role = raft.server_metrics();
    while role.borrow_watched().membership_config.nodes().next().is_none() {
        role.changed().await.ok()?;
    }
    Some(())
}

/// Whether the vote may be that of a leader, which [`LogStore::hide_lease`] has hidden.
fn has_hidden_leader(role: &Role) -> bool {
    !role.vote.committed && matches!(role.state, ServerState::Follower | ServerState::Learner)
}
