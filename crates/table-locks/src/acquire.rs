//! How a session gets a lock that it may have to wait for: the queue, the drain, and the barrier.
//!
//! Each future here can be dropped. A request that is not granted then leaves all queues.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use futures::future::{BoxFuture, join_all};
use lock_waits::Mode;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::gates::Answer;
use crate::manager::{State, Watched};
use crate::modes::is_weak;
use crate::planted::{self, Bug};
use crate::request::{Barrier, Owner, Request};
use crate::session::{SessionLocks, Stage, Strong};
use crate::waiter::Waiter;

/// How often a session that waits at a barrier asks whether its request still exists.
const BARRIER_POLL: Duration = Duration::from_millis(100);

/// How to take locks.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How long to wait.
    pub wait: Wait,
    /// Whether strong locks get a barrier.
    pub fence: Fence,
    /// The limit of each [`Wait::Block`]: lock_timeout.
    pub timeout: Option<Duration>,
}

/// What to do if a lock is not free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Wait for it.
    Block,
    /// Fail.
    NoWait,
    /// Wait this long for all strong locks together, and then go on behind their closed gates. The holders that are
    /// left can still commit. A later call goes on waiting.
    Drain(Duration),
}

/// Whether a strong lock that is drained gets a barrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fence {
    /// No: the transaction validates all that it relies on.
    Never,
    /// Only if a node was silent.
    IfUnanswered,
    /// Yes.
    Always,
    /// Yes, and the client relies on the lock: LOCK TABLE.
    Explicit,
}

/// Why a lock was not taken.
#[derive(Debug)]
pub enum Error {
    /// [`Wait::NoWait`].
    NotAvailable {
        /// The table that is locked.
        table: u32,
    },
    /// [`Options::timeout`] has passed.
    Timeout,
    /// The session is the victim of a deadlock.
    Deadlock {
        /// The waits of the cycle.
        detail: String,
    },
    /// A barrier could not be set or lifted.
    Barrier(datum::Error),
}

/// The state of a local request.
enum Progress {
    Granted,
    /// It is not in the queue any more, or must go before a request that has arrived since.
    Displaced,
    /// It waits for a change of the queue.
    Waiting(watch::Receiver<()>),
}

/// Calls a function when it is dropped, unless that was taken out.
struct OnDrop<F: FnMut()>(Option<F>);

impl<F: FnMut()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|undo| undo());
    }
}

impl SessionLocks {
    /// Takes locks in this order. Returns whether all are granted, which is always so unless a [`Wait::Drain`] has ended.
    /// After an error, the locks before the one that failed stay.
    pub fn lock<'a>(
        &'a self,
        locks: &'a [(u32, Mode)],
        options: Options,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            let (called, mut is_drained) = (Instant::now(), true);
            for &lock in locks {
                if self.holds(lock.0, lock.1) {
                    continue;
                }
                if is_weak(lock.1) {
                    // Nothing may use a table without its weak lock, so that wait has no deadline.
                    let wait = if options.wait == Wait::NoWait { Wait::NoWait } else { Wait::Block };
                    let waiter = Waiter::new(self, lock, Options { wait, ..options }, called);
                    self.lock_weak(lock, false, waiter).await?;
                } else {
                    is_drained &= self.drain(lock, false, Waiter::new(self, lock, options, called)).await?;
                }
            }
            Ok(is_drained && self.fence(locks, options, called).await?)
        })
    }

    /// Makes an ACCESS EXCLUSIVE request without a barrier that spares pure readers: those that use
    /// [`Self::note_to_read`] and [`Self::lock_to_read`]. Returns whether it is granted on all tables.
    /// Granted or not, it stays until [`Self::suspend`] or the end of the transaction. It never stands for a real lock.
    pub fn hold_back_blocks<'a>(
        &'a self,
        tables: &'a [u32],
        options: Options,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            let (called, mut is_drained) = (Instant::now(), true);
            for &table in tables {
                let lock = (table, Mode::AccessExclusive);
                if !self.holds(lock.0, lock.1) {
                    is_drained &= self.drain(lock, true, Waiter::new(self, lock, options, called)).await?;
                }
            }
            Ok(is_drained)
        })
    }

    /// Waits for the weak locks of a pure reader. It goes without a lock once only [`Self::hold_back_blocks`] is in
    /// its way.
    pub fn lock_to_read<'a>(
        &'a self,
        locks: &'a [(u32, Mode)],
        options: Options,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            for &lock in locks {
                if !self.holds(lock.0, lock.1) {
                    self.lock_weak(lock, true, Waiter::new(self, lock, options, Instant::now())).await?;
                }
            }
            Ok(())
        })
    }

    /// Waits until the request of a barrier has ended or its node is silent, and then lifts the barrier. That is
    /// needed only after a failure: otherwise the gate of that request keeps the session from getting here. Returns
    /// `false` if a [`Wait::Drain`] has ended first.
    pub fn outwait(
        &self,
        barrier: Barrier,
        mode: Mode,
        options: Options,
    ) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(
            self.outwait_with(barrier, Waiter::new(self, (barrier.table, mode), options, Instant::now())),
        )
    }

    async fn outwait_with(&self, barrier: Barrier, mut waiter: Waiter<'_>) -> Result<bool, Error> {
        base::sometimes!("a session met a barrier without its gate");
        let is_live = async || self.manager.requests_of(barrier.id.owner.node).await.contains(&barrier.id);
        if is_live().await {
            let ended = async {
                loop {
                    sleep(BARRIER_POLL).await;
                    if !is_live().await {
                        return;
                    }
                }
            };
            tokio::select! {
                biased;
                () = ended => {}
                interrupted = waiter.interrupted(None) => return interrupted.map(|()| false),
            }
        }
        drop(waiter);
        self.manager.metrics.lifted.inc();
        self.manager.barriers.lift(&[barrier]).await.map(|()| true).map_err(Error::Barrier)
    }

    /// Takes a weak lock on a table that may have a queue, unless it has to wait. Returns whether the session may go
    /// on: a pure reader does so without the lock, if it is only held back.
    pub(crate) fn try_weak_in_queue(&self, (table, mode): (u32, Mode), is_pure: bool) -> bool {
        let mut state = self.manager.state.lock();
        let Some(request) = self.enqueue_weak(&mut state, (table, mode)) else { return true };
        let is_granted = matches!(self.progress(&mut state, &request, true, &[]), Progress::Granted);
        if !is_granted && let Some(watched) = state.queues.get_mut(&table) {
            let is_spared = is_pure && watched.queue.is_only_held_back(request.id);
            watched.queue.remove(|entry| entry.request.id == request.id);
            return is_spared;
        }
        is_granted
    }

    /// `None` if the table has no queue: then the lock is granted.
    fn enqueue_weak(&self, state: &mut State, (table, mode): (u32, Mode)) -> Option<Request> {
        if !state.queues.contains_key(&table) {
            self.notes.lock().push(table, mode, None);
            return None;
        }
        Some(self.manager.enqueue(state, self.owner, (table, mode), false, &mut Vec::new()))
    }

    async fn lock_weak(
        &self,
        (table, mode): (u32, Mode),
        is_pure: bool,
        mut waiter: Waiter<'_>,
    ) -> Result<(), Error> {
        let manager = &self.manager;
        if planted::on(Bug::LookBeforeNote) && !manager.may_have_queue(table) {
            tokio::task::yield_now().await;
            self.notes.lock().push(table, mode, None);
            return Ok(());
        }
        let since = manager.env.clock().wall();
        loop {
            let Some(request) = self.enqueue_weak(&mut manager.state.lock(), (table, mode)) else {
                return Ok(());
            };
            let mut undo = OnDrop(Some(|| {
                self.notes.lock().waiting = None;
                manager.remove(&request);
            }));
            loop {
                let progress = self.progress(&mut manager.state.lock(), &request, true, &[]);
                let mut changed = match progress {
                    Progress::Granted => {
                        undo.0 = None;
                        return Ok(());
                    }
                    Progress::Displaced => break,
                    Progress::Waiting(changed) => changed,
                };
                if is_pure && self.is_only_held_back(&request) {
                    return Ok(());
                }
                self.notes.lock().waiting = Some((table, mode, since));
                tokio::select! {
                    biased;
                    interrupted = waiter.interrupted(Some(&request)) => interrupted?,
                    _ = changed.changed() => {}
                }
            }
        }
    }

    fn is_only_held_back(&self, request: &Request) -> bool {
        let state = self.manager.state.lock();
        state.queues.get(&request.table).is_some_and(|watched| watched.queue.is_only_held_back(request.id))
    }

    /// Grants a local request if `may_grant` and nothing at this node is in its way, and notes that.
    fn progress(
        &self,
        state: &mut State,
        request: &Request,
        may_grant: bool,
        overtaken: &[Owner],
    ) -> Progress {
        let watched = state.queues.get_mut(&request.table).filter(|it| it.queue.get(request.id).is_some());
        let Some(Watched { queue, changed }) = watched else { return Progress::Displaced };
        let Request { table, mode, spares_readers, .. } = *request;
        if !(may_grant && queue.try_grant(request.id)) {
            let must_overtake = !is_weak(mode)
                && queue.first_waiting_for(self.owner, overtaken).is_some_and(|it| it.is_before(request));
            return if must_overtake { Progress::Displaced } else { Progress::Waiting(changed.subscribe()) };
        }
        let mut notes = self.notes.lock();
        if is_weak(mode) {
            notes.waiting = None;
            notes.push(table, mode, None);
        } else if let Some(strong) = notes.strong((table, mode), spares_readers) {
            strong.stage = Stage::Drained;
            if !spares_readers {
                notes.grant(table, mode);
            }
        }
        drop(notes);
        self.manager.drop_if_idle(state, table);
        Progress::Granted
    }

    /// Closes the gates of a strong request at all nodes, and waits until it is granted.
    async fn drain(
        &self,
        lock: (u32, Mode),
        spares_readers: bool,
        mut waiter: Waiter<'_>,
    ) -> Result<bool, Error> {
        let mut undo = OnDrop(Some(|| {
            self.release(|_, hold| {
                (hold.table, hold.mode) == lock && hold.spares_readers() == spares_readers
            });
        }));
        // It goes before each session only once, or two upgrades would overtake each other for ever.
        let mut overtaken = Vec::new();
        let earlier = self.notes.lock().strong(lock, spares_readers).map(|strong| strong.request);
        let mut request =
            earlier.unwrap_or_else(|| self.enqueue_strong(lock, spares_readers, &mut overtaken));
        loop {
            if let Some(is_granted) = self.drain_request(request, &overtaken, &mut waiter).await? {
                undo.0 = None;
                return Ok(is_granted);
            }
            base::sometimes!("a request for a table lock queued again");
            self.manager.give_way(&request, 0);
            request = self.enqueue_strong(lock, spares_readers, &mut overtaken);
        }
    }

    fn enqueue_strong(
        &self,
        (table, mode): (u32, Mode),
        spares_readers: bool,
        overtaken: &mut Vec<Owner>,
    ) -> Request {
        let manager = &self.manager;
        let request =
            manager.enqueue(&mut manager.state.lock(), self.owner, (table, mode), spares_readers, overtaken);
        let mut notes = self.notes.lock();
        if let Some(strong) = notes.strong((table, mode), spares_readers) {
            strong.request = request;
            return request;
        }
        manager.metrics.strong.inc();
        let (since, stage) = (manager.env.clock().wall(), Stage::Queued);
        let strong = Strong { request, since, stage, is_unanswered: false, is_explicit: false };
        notes.push(table, mode, Some(strong));
        request
    }

    /// Returns whether the request was granted, or `None` if it must queue again.
    async fn drain_request(
        &self,
        request: Request,
        overtaken: &[Owner],
        waiter: &mut Waiter<'_>,
    ) -> Result<Option<bool>, Error> {
        let manager = &self.manager;
        // The first round is no wait for a lock: NOWAIT and lock_timeout do not end it.
        let nodes = manager.others();
        let passed = join_all(nodes.iter().map(|node| self.pass(*node, request, false))).await;
        let blocked: Vec<NodeId> =
            nodes.into_iter().zip(passed).filter(|(_, passed)| !passed).map(|(node, _)| node).collect();
        let mut have_passed = blocked.is_empty();
        let mut passing = pin!(join_all(
            blocked.into_iter().map(|node| async move { while !self.pass(node, request, true).await {} })
        ));
        loop {
            let progress = self.progress(&mut manager.state.lock(), &request, have_passed, overtaken);
            let mut changed = match progress {
                Progress::Granted => return Ok(Some(true)),
                Progress::Displaced => return Ok(None),
                Progress::Waiting(changed) => changed,
            };
            tokio::select! {
                biased;
                interrupted = waiter.interrupted(Some(&request)) => return interrupted.map(|()| Some(false)),
                _ = changed.changed() => {}
                _ = &mut passing, if !have_passed => have_passed = true,
            }
        }
    }

    /// Whether a node has passed the gate of a request. A silent node counts as drained.
    async fn pass(&self, node: NodeId, request: Request, wait: bool) -> bool {
        match self.manager.close_gate(node, request, wait).await {
            Answer::Blocked => return false,
            Answer::Passed => {}
            _ => {
                let mut notes = self.notes.lock();
                if let Some(strong) = notes.strong((request.table, request.mode), request.spares_readers) {
                    strong.is_unanswered = true;
                }
            }
        }
        true
    }

    /// Sets the barriers of drained locks in one transaction. Returns `false` if a [`Wait::Drain`] has ended first.
    async fn fence(&self, locks: &[(u32, Mode)], options: Options, called: Instant) -> Result<bool, Error> {
        let mut barriers = Vec::new();
        self.for_strong(locks, |strong| {
            let is_wanted = match options.fence {
                Fence::Never => false,
                Fence::IfUnanswered => strong.is_unanswered,
                Fence::Always | Fence::Explicit => true,
            };
            if is_wanted && strong.stage < Stage::Fenced && !barriers.contains(&strong.request.barrier()) {
                strong.stage = Stage::Fencing;
                barriers.push(strong.request.barrier());
            }
        });
        if !barriers.is_empty() {
            self.may_have_barriers.store(true, Ordering::Relaxed);
            while let Some(other) = self.manager.barriers.set(&barriers).await.map_err(Error::Barrier)? {
                let stopped = barriers.iter().find(|own| other.stops(self.owner, own.table, own.mode));
                let lock = (other.table, stopped.map_or(Mode::AccessExclusive, |own| own.mode));
                if !self.outwait_with(other, Waiter::new(self, lock, options, called)).await? {
                    return Ok(false);
                }
            }
            self.manager.metrics.barriers.add(barriers.len() as u64);
        }
        self.for_strong(locks, |strong| {
            if barriers.contains(&strong.request.barrier()) {
                strong.stage = Stage::Fenced;
            }
            strong.is_explicit |= options.fence == Fence::Explicit;
        });
        Ok(true)
    }

    fn for_strong(&self, locks: &[(u32, Mode)], mut each: impl FnMut(&mut Strong)) {
        let mut notes = self.notes.lock();
        for (table, mode) in locks.iter().filter(|(_, mode)| !is_weak(*mode)) {
            notes.strong((*table, *mode), false).into_iter().for_each(&mut each);
        }
    }
}
