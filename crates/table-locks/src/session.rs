//! [`SessionLocks`]: the table locks of a session's transaction, and how they end.
//!
//! They belong to the transaction and not to one of its attempts, so a replay keeps them (K7).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Timestamp;
use base::map::HashMap;
use futures::future::join_all;
use lock_waits::Mode;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use crate::manager::{LockStatus, Manager};
use crate::modes::{bit, is_weak, stops_writers};
use crate::planted::{self, Bug};
use crate::queue::Entry;
use crate::request::{Barrier, Owner, Request};
use crate::suspension::{StrongLock, Suspendable};

/// How long a client waits until the other nodes know that its locks have ended.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(1);

/// The table locks of a session.
pub struct SessionLocks {
    pub(crate) manager: Arc<Manager>,
    pub(crate) owner: Owner,
    pub(crate) database: u32,
    pub(crate) notes: Arc<Mutex<Notes>>,
    /// The tasks that release strong locks.
    releases: Mutex<Vec<JoinHandle<()>>>,
    has_releases: AtomicBool,
    /// The transaction has begun to set a barrier.
    pub(crate) may_have_barriers: AtomicBool,
    /// The transaction has announced a lock that it may suspend.
    pub(crate) has_announced: AtomicBool,
}

/// The result of [`SessionLocks::note`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Noted {
    /// The session holds the locks.
    Held,
    /// The same, but a strong lock on one of the tables may have ended since the snapshot was taken.
    HeldLate,
    /// It has to wait for some of them.
    Blocked,
}

/// What a session holds.
#[derive(Default)]
pub(crate) struct Notes {
    pid: i32,
    database: u32,
    /// In the order of the requests.
    pub holds: Vec<Hold>,
    /// The granted modes of each table, as bits.
    granted: HashMap<u32, u8>,
    /// The weak request that waits, and since when.
    pub waiting: Option<(u32, Mode, u64)>,
    /// The number of savepoints.
    pub depth: usize,
    /// During a replay: the number of holds from before it. The savepoints of the replay do not change them.
    kept: Option<usize>,
    /// In the order in which they were announced.
    pub suspendable: Vec<Suspendable>,
    /// See [`SessionLocks::set_patience`].
    pub patience: Option<Duration>,
}

/// A weak lock that is granted, or a strong request.
pub(crate) struct Hold {
    pub table: u32,
    pub mode: Mode,
    /// The number of savepoints when it was requested.
    depth: usize,
    pub strong: Option<Box<Strong>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Strong {
    pub request: Request,
    /// When it was requested, by the wall clock.
    pub since: u64,
    pub stage: Stage,
    /// A node was silent, so it may have conflicting holders.
    pub is_unanswered: bool,
    /// The client has been told that it holds this lock.
    pub is_explicit: bool,
}

/// How far a strong request is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Queued,
    Drained,
    /// Its barrier may stand.
    Fencing,
    Fenced,
}

impl Hold {
    /// Whether it only holds back blocks. The session can have a real lock of the same mode beside it.
    pub fn spares_readers(&self) -> bool {
        self.strong.as_ref().is_some_and(|it| it.request.spares_readers)
    }

    fn is_strong_and_implicit(&self) -> bool {
        self.strong.as_ref().is_some_and(|it| !it.is_explicit)
    }
}

impl Notes {
    pub fn has(&self, table: u32, mode: Mode) -> bool {
        self.granted.get(&table).is_some_and(|modes| modes & bit(mode) != 0)
    }

    pub fn weak_modes(&self, table: u32) -> Vec<Mode> {
        let weak = [Mode::AccessShare, Mode::RowShare, Mode::RowExclusive];
        weak.into_iter().filter(|mode| self.has(table, *mode)).collect()
    }

    pub fn push(&mut self, table: u32, mode: Mode, strong: Option<Strong>) {
        let depth = match &strong {
            Some(it) => self.depth_of(StrongLock { table, mode, spares_readers: it.request.spares_readers }),
            None => self.depth,
        };
        self.holds.push(Hold { table, mode, depth, strong: strong.map(Box::new) });
        if is_weak(mode) {
            self.grant(table, mode);
        }
    }

    pub fn grant(&mut self, table: u32, mode: Mode) {
        *self.granted.entry(table).or_default() |= bit(mode);
    }

    pub fn strong(&mut self, lock: (u32, Mode), spares_readers: bool) -> Option<&mut Strong> {
        let mut holds = self.holds.iter_mut();
        let hold = holds.rfind(|it| (it.table, it.mode) == lock && it.spares_readers() == spares_readers)?;
        hold.strong.as_deref_mut()
    }

    pub fn statuses(&self) -> impl Iterator<Item = LockStatus> {
        let holds = self.holds.iter().map(|hold| {
            let queued = hold.strong.as_ref().filter(|strong| strong.stage == Stage::Queued);
            (hold.table, hold.mode, queued.map(|strong| strong.since))
        });
        let waiting = self.waiting.map(|(table, mode, since)| (table, mode, Some(since)));
        let (pid, database) = (self.pid, self.database);
        let status = move |(table, mode, waits_since)| LockStatus { pid, database, table, mode, waits_since };
        holds.chain(waiting).map(status)
    }
}

impl SessionLocks {
    /// A session without locks.
    pub fn new(manager: Arc<Manager>, pid: i32, database: u32) -> SessionLocks {
        let notes = Arc::new(Mutex::new(Notes { pid, database, ..Notes::default() }));
        manager.add_session(pid, notes.clone());
        let owner = Owner { node: manager.node, process: manager.process, pid };
        let (releases, has_releases, may_have_barriers) = Default::default();
        SessionLocks {
            manager,
            owner,
            database,
            notes,
            releases,
            has_releases,
            may_have_barriers,
            has_announced: AtomicBool::new(false),
        }
    }

    /// The session, as its requests and barriers name it.
    pub fn owner(&self) -> Owner {
        self.owner
    }

    /// Takes weak locks in this order, as far as that needs no waiting. `read_ts` is the transaction's snapshot.
    pub fn note(&self, locks: &[(u32, Mode)], read_ts: Timestamp) -> Noted {
        self.note_as(locks, read_ts, false)
    }

    /// The same for a pure reader. It goes without a lock where only [`Self::hold_back_blocks`] is in its way.
    pub fn note_to_read(&self, locks: &[(u32, Mode)], read_ts: Timestamp) -> Noted {
        self.note_as(locks, read_ts, true)
    }

    #[inline]
    fn note_as(&self, locks: &[(u32, Mode)], read_ts: Timestamp, is_pure: bool) -> Noted {
        let mut noted = Noted::Held;
        let mut notes = self.notes.lock();
        for &(table, mode) in locks {
            if notes.has(table, mode) {
                continue;
            }
            if planted::on(Bug::LookBeforeNote) {
                return Noted::Blocked;
            }
            // K4: nobody copies the notes between this look and the note.
            if self.manager.may_have_queue(table) {
                drop(notes);
                if !self.try_weak_in_queue((table, mode), is_pure) {
                    return Noted::Blocked;
                }
                notes = self.notes.lock();
            } else {
                notes.push(table, mode, None);
            }
            if self.manager.was_opened_since(table, read_ts) {
                noted = Noted::HeldLate;
            }
        }
        noted
    }

    /// Whether a lock in exactly this mode is granted. That of [`Self::hold_back_blocks`] does not count.
    pub fn holds(&self, table: u32, mode: Mode) -> bool {
        self.notes.lock().has(table, mode)
    }

    /// Whether another session, at any node, holds a strong lock on a table or waits for one.
    pub fn has_strong_rival(&self, table: u32) -> bool {
        let is_rival = |entry: &Entry| entry.request.id.owner != self.owner && !is_weak(entry.request.mode);
        let state = self.manager.state.lock();
        state.queues.get(&table).is_some_and(|watched| watched.queue.entries().iter().any(is_rival))
    }

    /// Whether the client has been told that it holds a strong lock.
    pub fn has_explicit(&self) -> bool {
        self.notes.lock().holds.iter().any(|hold| hold.strong.as_ref().is_some_and(|it| it.is_explicit))
    }

    /// Whether it has been told so of a lock that keeps the writers of this table out.
    pub fn has_explicit_on(&self, table: u32) -> bool {
        let notes = self.notes.lock();
        let mut holds = notes.holds.iter().filter(|hold| hold.table == table && stops_writers(hold.mode));
        holds.any(|hold| hold.strong.as_ref().is_some_and(|it| it.is_explicit))
    }

    /// The client relies on the strong locks on this table, as if it had taken them with LOCK TABLE.
    pub fn make_explicit(&self, table: u32) {
        let mut notes = self.notes.lock();
        let holds = notes.holds.iter_mut().filter(|hold| hold.table == table);
        holds.filter_map(|hold| hold.strong.as_deref_mut()).for_each(|strong| strong.is_explicit = true);
    }

    /// Its strong requests, granted or not, that the client has not taken with LOCK TABLE.
    pub fn strong_locks(&self) -> Vec<(u32, Mode)> {
        let notes = self.notes.lock();
        let implicit = notes.holds.iter().filter(|hold| hold.is_strong_and_implicit());
        implicit.map(|hold| (hold.table, hold.mode)).collect()
    }

    /// Releases these strong requests, granted or not, unless the client has taken them with LOCK TABLE.
    /// [`Self::released`] waits until their barriers are lifted and their gates are open.
    pub fn give_up(&self, locks: &[StrongLock]) {
        self.release(|_, hold| hold.is_strong_and_implicit() && locks.contains(&hold.as_strong_lock()));
    }

    /// `false` if the transaction has no barrier. It takes no mutex.
    fn may_have_barriers(&self) -> bool {
        self.may_have_barriers.load(Ordering::Relaxed)
    }

    /// The barriers that the transaction has set. Its commit must validate them (K6).
    pub fn barriers(&self) -> Vec<Barrier> {
        if !self.may_have_barriers() {
            return Vec::new();
        }
        let notes = self.notes.lock();
        let strong = notes.holds.iter().filter_map(|hold| hold.strong.as_ref());
        strong.filter(|it| it.stage == Stage::Fenced).map(|it| it.request.barrier()).collect()
    }

    /// Gives up the lock of a barrier that another session has lifted. Returns whether the client has asked for it.
    pub fn lose(&self, barrier: &Barrier) -> bool {
        let is_lost = |hold: &Hold| hold.strong.as_ref().is_some_and(|it| it.request.id == barrier.id);
        let is_explicit = |hold: &Hold| hold.strong.as_ref().is_some_and(|it| it.is_explicit);
        let was_explicit = self.notes.lock().holds.iter().any(|hold| is_lost(hold) && is_explicit(hold));
        self.release(|_, hold| is_lost(hold));
        was_explicit
    }

    /// The transaction has this many savepoints now. The locks from after a released one stay.
    pub fn set_savepoints(&self, depth: usize) {
        let mut notes = self.notes.lock();
        if std::mem::replace(&mut notes.depth, depth) > depth {
            let kept = notes.kept.unwrap_or(0);
            notes.holds.iter_mut().skip(kept).for_each(|hold| hold.depth = hold.depth.min(depth));
            notes
                .suspendable
                .iter_mut()
                .filter(|it| !it.is_ahead)
                .for_each(|it| it.depth = it.depth.min(depth));
        }
    }

    /// Releases the locks that were requested since the transaction has had this many savepoints.
    pub fn rollback_to(&self, depth: usize) {
        let kept = {
            let mut notes = self.notes.lock();
            notes.depth = depth;
            notes.suspendable.retain(|it| it.is_ahead || it.depth < depth);
            notes.kept.unwrap_or(0)
        };
        self.release(|at, hold| at >= kept && hold.depth >= depth);
    }

    /// The transaction begins again, and will set the same savepoints. Its locks stay until [`Self::end_replay`].
    pub fn begin_replay(&self) {
        let mut notes = self.notes.lock();
        let count = notes.holds.len();
        notes.kept.get_or_insert(count);
        notes.depth = 0;
        notes.rewind_suspendable();
    }

    /// Releases the weak locks, between two attempts. The next one takes them again.
    pub fn release_weak(&self) {
        self.release(|_, hold| hold.strong.is_none());
    }

    /// The transaction is where it was before the replay.
    pub fn end_replay(&self) {
        let mut notes = self.notes.lock();
        notes.kept = None;
        notes.suspendable.iter_mut().for_each(|it| it.is_ahead = false);
    }

    /// Releases all locks. Call it only when the outcome of the commit is known, or cannot be known (K4).
    pub fn end_transaction(&self) {
        self.may_have_barriers.store(false, Ordering::Relaxed);
        let mut notes = self.notes.lock();
        (notes.depth, notes.kept) = (0, None);
        notes.suspendable.clear();
        self.has_announced.store(false, Ordering::Relaxed);
        let needs_queue = |hold: &Hold| hold.strong.is_some() || self.manager.may_have_queue(hold.table);
        if notes.holds.iter().any(needs_queue) {
            drop(notes);
            self.release(|_, _| true);
        } else {
            notes.holds.clear();
            notes.granted.clear();
        }
    }

    /// Whether [`Self::released`] has something to wait for.
    pub fn is_releasing(&self) -> bool {
        self.has_releases.load(Ordering::Relaxed)
    }

    /// Waits until the strong locks that have ended are free at all nodes. The wait is limited.
    pub async fn released(&self) {
        self.has_releases.store(false, Ordering::Relaxed);
        let tasks = std::mem::take(&mut *self.releases.lock());
        // The tasks go on afterwards.
        drop(tokio::time::timeout(RELEASE_WAIT_MAX, join_all(tasks)).await);
    }

    /// Ends some holds, which are given with their position.
    pub(crate) fn release(&self, which: impl Fn(usize, &Hold) -> bool) {
        let mut ended = Vec::new();
        {
            let mut notes = self.notes.lock();
            let kept = notes.kept;
            for (at, hold) in std::mem::take(&mut notes.holds).into_iter().enumerate() {
                if !which(at, &hold) {
                    notes.holds.push(hold);
                    continue;
                }
                if !hold.spares_readers() {
                    notes.granted.entry(hold.table).and_modify(|modes| *modes &= !bit(hold.mode));
                }
                if kept.is_some_and(|kept| at < kept) {
                    notes.kept = notes.kept.map(|kept| kept - 1);
                }
                ended.push(hold);
            }
            if notes.holds.is_empty() {
                notes.granted.clear();
            }
        }
        let mut strong = Vec::new();
        for hold in ended {
            match hold.strong {
                Some(it) => strong.push(*it),
                None if self.manager.may_have_queue(hold.table) => {
                    self.manager.dequeue(&mut self.manager.state.lock(), hold.table, |entry| {
                        (entry.request.id.owner, entry.request.mode) == (self.owner, hold.mode)
                    });
                }
                None => {}
            }
        }
        if !strong.is_empty() {
            self.release_strong(&strong);
        }
    }

    /// Lifts the barriers, and then opens the gates. In this order, no session has to wait at a barrier.
    fn release_strong(&self, ended: &[Strong]) {
        let manager = self.manager.clone();
        let fenced = ended.iter().filter(|it| it.stage >= Stage::Fencing);
        let barriers: Vec<Barrier> = fenced.map(|it| it.request.barrier()).collect();
        let requests: Vec<Request> = ended.iter().map(|it| it.request).collect();
        ended.iter().filter(|it| it.stage < Stage::Fencing).for_each(|it| manager.remove(&it.request));
        if (barriers.is_empty() && manager.others().is_empty())
            || tokio::runtime::Handle::try_current().is_err()
        {
            return;
        }
        let task = self.manager.env.spawn("table-unlock", async move {
            if !barriers.is_empty() {
                if let Err(error) = manager.barriers.lift(&barriers).await {
                    tracing::debug!(%error, "cannot lift a barrier; a session that waits for it will");
                }
                requests.iter().for_each(|request| manager.remove(request));
            }
            manager.open_gates(requests).await;
        });
        let mut releases = self.releases.lock();
        releases.retain(|task| !task.is_finished());
        releases.push(task);
        self.has_releases.store(true, Ordering::Relaxed);
    }
}

impl Drop for SessionLocks {
    fn drop(&mut self) {
        self.end_transaction();
        self.manager.remove_session(self.owner.pid, &self.notes);
    }
}
