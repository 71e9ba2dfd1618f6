//! [`Manager`]: the table locks of one node. It has a [`Queue`] for each table with a strong request.
//!
//! A weak lock on a table without a queue is only a note of its session. Whoever makes a queue first counts it in
//! the table's bucket, and then copies these notes into it. A session reads that count while it holds the mutex of its
//! notes. So either the note is copied, or the session finds the queue (K4).
//!
//! The mutex of the node is locked before that of a session.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use base::env::Env;
use base::map::HashMap;
use base::metrics::{Counter, Registry};
use base::{NodeId, ProcessId, Timestamp};
use futures::future::BoxFuture;
use lock_waits::{Blocker, Extent, Hindrance, Holders, Lock, Mode, Object, Party, Waits};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::gates::Peers;
use crate::modes::{conflict, is_weak};
use crate::queue::{Entry, Queue};
use crate::request::{Barrier, Owner, Request, RequestId};
use crate::session::Notes;

/// Tables share this many counts of queues.
const BUCKETS: usize = 1024;

/// The table locks of one node.
pub struct Manager {
    pub(crate) node: NodeId,
    pub(crate) process: ProcessId,
    pub(crate) env: Env,
    clock: hybrid_clock::Clock,
    pub(crate) waits: Arc<Waits>,
    pub(crate) barriers: Arc<dyn Barriers>,
    pub(crate) peers: OnceLock<Arc<dyn Peers>>,
    pub(crate) metrics: Metrics,
    buckets: Vec<Bucket>,
    pub(crate) state: Mutex<State>,
}

/// What a [`Manager`] is made of.
pub struct Parts {
    /// This node.
    pub node: NodeId,
    /// The run of its process.
    pub process: ProcessId,
    /// Time and tasks.
    pub env: Env,
    /// The clock of transactions.
    pub clock: hybrid_clock::Clock,
    /// The graph of waits.
    pub waits: Arc<Waits>,
    /// Stores barriers.
    pub barriers: Arc<dyn Barriers>,
    /// Where metrics are registered.
    pub metrics: Registry,
}

/// Stores barriers. Each call is one transaction, and may be repeated.
pub trait Barriers: Send + Sync {
    /// Sets all these barriers, or none: then it returns a barrier that stops one of them.
    fn set<'a>(&'a self, barriers: &'a [Barrier]) -> BoxFuture<'a, datum::Result<Option<Barrier>>>;

    /// Removes those of these barriers that stand.
    fn lift<'a>(&'a self, barriers: &'a [Barrier]) -> BoxFuture<'a, datum::Result<()>>;
}

/// A lock that a session holds or waits for.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LockStatus {
    /// The session's process id.
    pub pid: i32,
    /// The id of its database.
    pub database: u32,
    /// The id of the table or view.
    pub table: u32,
    /// The mode.
    pub mode: Mode,
    /// When it was requested, in nanoseconds of the wall clock. `None` if it is granted.
    pub waits_since: Option<u64>,
}

pub(crate) struct Metrics {
    pub strong: Counter,
    pub waits: Counter,
    pub barriers: Counter,
    pub lifted: Counter,
}

#[derive(Default)]
struct Bucket {
    queues: AtomicU32,
    /// The wall time of the clock when a strong request last left one of its queues.
    opened: AtomicU64,
}

#[derive(Default)]
pub(crate) struct State {
    pub queues: HashMap<u32, Watched>,
    sessions: HashMap<i32, Arc<Mutex<Notes>>>,
    /// No request that this node has seen has a later ticket.
    pub last_ticket: u64,
    last_number: u64,
    /// The gates that were opened last. The message that closes one can arrive afterwards.
    pub opened: VecDeque<RequestId>,
    /// A task asks for the owners of gates.
    pub is_patrolled: bool,
}

/// A queue, and the means to wait for its next change.
pub(crate) struct Watched {
    pub queue: Queue,
    pub changed: watch::Sender<()>,
}

impl Manager {
    /// A node without locks.
    pub fn new(parts: Parts) -> Arc<Manager> {
        let Parts { node, process, env, clock, waits, barriers, metrics } = parts;
        let count = |name, help| metrics.counter(name, &[], help);
        let metrics = Metrics {
            strong: count("sql_table_locks_total", "Requests for strong locks on tables."),
            waits: count("sql_table_lock_waits_total", "Requests for locks on tables that had to wait."),
            barriers: count("sql_table_barriers_total", "Barriers that were set for strong locks."),
            lifted: count("sql_table_barriers_lifted_total", "Barriers that a waiting session has lifted."),
        };
        let buckets = (0..BUCKETS).map(|_| Bucket::default()).collect();
        let (peers, state) = Default::default();
        let manager =
            Arc::new(Manager { node, process, env, clock, waits, barriers, peers, metrics, buckets, state });
        let holders: Weak<Manager> = Arc::downgrade(&manager);
        manager.waits.add_holders(holders);
        manager
    }

    /// Connects the other nodes. Only the first call counts.
    pub fn set_peers(&self, peers: Arc<dyn Peers>) {
        self.peers.get_or_init(|| peers);
    }

    /// The locks of this node's sessions, granted or not.
    pub fn statuses(&self) -> Vec<LockStatus> {
        let sessions: Vec<_> = self.state.lock().sessions.values().cloned().collect();
        let mut all = Vec::new();
        sessions.iter().for_each(|notes| all.extend(notes.lock().statuses()));
        all
    }

    fn bucket(&self, table: u32) -> &Bucket {
        &self.buckets[table as usize % BUCKETS]
    }

    /// `false` if the table has no queue.
    pub(crate) fn may_have_queue(&self, table: u32) -> bool {
        self.bucket(table).queues.load(Ordering::SeqCst) != 0
    }

    /// Whether the holder of a strong lock may have committed above this snapshot.
    pub(crate) fn was_opened_since(&self, table: u32, read_ts: Timestamp) -> bool {
        self.bucket(table).opened.load(Ordering::SeqCst) >= read_ts.wall
    }

    pub(crate) fn add_session(&self, pid: i32, notes: Arc<Mutex<Notes>>) {
        self.state.lock().sessions.insert(pid, notes);
    }

    pub(crate) fn remove_session(&self, pid: i32, notes: &Arc<Mutex<Notes>>) {
        let mut state = self.state.lock();
        if state.sessions.get(&pid).is_some_and(|known| Arc::ptr_eq(known, notes)) {
            state.sessions.remove(&pid);
        }
    }

    /// Puts a request of a local session into the table's queue. It goes before the requests that wait for its
    /// session, apart from those of `overtaken`, to which it adds.
    pub(crate) fn enqueue(
        &self,
        state: &mut State,
        owner: Owner,
        (table, mode): (u32, Mode),
        spares_readers: bool,
        overtaken: &mut Vec<Owner>,
    ) -> Request {
        state.last_number += 1;
        // The gap leaves room for a request that goes before this one.
        state.last_ticket = self.env.clock().wall().max(state.last_ticket.saturating_add(1024));
        let id = RequestId { owner, number: state.last_number };
        let mut request = Request { id, table, mode, ticket: state.last_ticket, spares_readers };
        let watched = self.queue(state, table);
        while let Some(first) = watched.queue.first_waiting_for(owner, overtaken) {
            request.ticket = request.ticket.min(first.ticket.saturating_sub(1));
            overtaken.push(first.id.owner);
        }
        watched.queue.push(Entry { request, is_local: true, is_granted: false });
        if !is_weak(mode) {
            watched.changed.send_replace(());
        }
        request
    }

    /// The queue of a table, which is made if there is none.
    pub(crate) fn queue<'s>(&self, state: &'s mut State, table: u32) -> &'s mut Watched {
        let State { queues, sessions, .. } = state;
        queues.entry(table).or_insert_with(|| {
            self.bucket(table).queues.fetch_add(1, Ordering::SeqCst);
            let mut queue = Queue::default();
            for (pid, notes) in sessions.iter() {
                let owner = Owner { node: self.node, process: self.process, pid: *pid };
                for mode in notes.lock().weak_modes(table) {
                    let id = RequestId { owner, number: 0 };
                    let request = Request { id, table, mode, ticket: 0, spares_readers: false };
                    queue.push(Entry { request, is_local: true, is_granted: true });
                }
            }
            Watched { queue, changed: watch::Sender::new(()) }
        })
    }

    /// Removes requests from a table's queue, and wakes those that wait there.
    pub(crate) fn dequeue(&self, state: &mut State, table: u32, which: impl Fn(&Entry) -> bool) {
        let Some(watched) = state.queues.get_mut(&table) else { return };
        if watched.queue.entries().iter().any(|entry| which(entry) && !is_weak(entry.request.mode)) {
            self.bucket(table).opened.fetch_max(self.clock.last().wall, Ordering::SeqCst);
        }
        watched.queue.remove(which);
        watched.changed.send_replace(());
        self.drop_if_idle(state, table);
    }

    pub(crate) fn drop_if_idle(&self, state: &mut State, table: u32) {
        if state.queues.get(&table).is_some_and(|watched| watched.queue.is_idle()) {
            state.queues.remove(&table);
            self.bucket(table).queues.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Removes one request from its queue.
    pub(crate) fn remove(&self, request: &Request) {
        self.dequeue(&mut self.state.lock(), request.table, |entry| entry.request.id == request.id);
    }
}

impl Holders for Manager {
    fn blockers(&self, pid: i32, lock: &Lock, _: Extent) -> Vec<Blocker> {
        let Object::Relation { relation, .. } = lock.object else { return Vec::new() };
        let state = self.state.lock();
        let Some(Watched { queue, .. }) = state.queues.get(&relation) else { return Vec::new() };
        let blocker = |entry: &Entry| Blocker {
            party: Party::Session(entry.request.id.owner.pid),
            hindrance: if entry.is_local && entry.is_granted { Hindrance::Holds } else { Hindrance::Queued },
            grant: entry.request.id.number,
        };
        let is_of_waiter = |entry: &Entry| entry.request.id.owner.pid == pid;
        let mut entries = queue.entries().iter();
        match entries.rfind(|it| is_of_waiter(it) && !it.is_granted && it.request.mode == lock.mode) {
            Some(waiting) => queue.blockers(waiting).map(blocker).collect(),
            // A weak request of another node, or a session that waits for a barrier.
            None => {
                let held =
                    queue.entries().iter().filter(|it| it.is_local && it.is_granted && !is_of_waiter(it));
                held.filter(|it| conflict(it.request.mode, lock.mode)).map(blocker).collect()
            }
        }
    }
}
