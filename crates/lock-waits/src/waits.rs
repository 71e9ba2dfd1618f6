//! [`Waits`]: the waits that one node knows, and its access to those of the others.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::env::Env;
use base::metrics::{Counter, Registry};
use base::{NodeId, Timestamp, TxnId};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::graph::Graph;
use crate::lock::Lock;
use crate::mailbox::{Mailbox, Verdict};
use crate::report::{Answers, Blocker, Extent, Owner, Party, Question, Report, Ruling, Wait};

/// A wait fails if it must still overtake the same party after this time. So two requests cannot pass each other for
/// ever.
const OVERTAKE_WITHIN: Duration = Duration::from_secs(1);

/// A kind of lock that sessions wait for at their gateway.
pub trait Holders: Send + Sync {
    /// What this node knows to keep a session, of any node, from a lock. Nothing for locks of other kinds.
    fn blockers(&self, pid: i32, lock: &Lock, extent: Extent) -> Vec<Blocker>;
}

/// The waits of transactions in the ranges that this node leads.
pub trait RowWaits: Send + Sync {
    /// From now on notifies `alarm` when a wait begins, or gets other blockers.
    fn watch(&self, alarm: Arc<Notify>);

    /// When each wait began, or last got other blockers.
    fn changes(&self) -> Vec<Instant>;

    /// All waits, and the one in which `victim` has failed a moment ago.
    fn report(&self, victim: Option<TxnId>) -> Vec<Wait>;

    /// Whether the transaction waits.
    fn is_waiting(&self, txn: TxnId) -> bool;

    /// Tells a wait its verdict, unless it is over.
    fn post(&self, txn: TxnId, id: u64, verdict: Verdict);
}

/// The sessions of this node.
pub trait Sessions: Send + Sync {
    /// Those that are not idle.
    fn owners(&self) -> Vec<Owner>;
}

/// The other nodes.
pub trait Peers: Send + Sync {
    /// Whether there is no other node to search for deadlocks with.
    fn is_alone(&self) -> bool;

    /// Asks all of them at once.
    fn ask<'a>(&'a self, question: &'a Question) -> BoxFuture<'a, Answers>;

    /// Calls [`Waits::apply`] at one of them. The message may be lost.
    fn tell(&self, node: NodeId, ruling: Ruling) -> BoxFuture<'_, ()>;
}

/// The waits of one node. [`Waits::search`] must run for deadlocks to be found.
pub struct Waits {
    pub(crate) node: NodeId,
    env: Env,
    inner: Mutex<Inner>,
    holders: Mutex<Vec<Weak<dyn Holders>>>,
    rows: OnceLock<Arc<dyn RowWaits>>,
    sessions: OnceLock<Weak<dyn Sessions>>,
    pub(crate) peers: OnceLock<Arc<dyn Peers>>,
    pub(crate) alarm: Arc<Notify>,
    pub(crate) rounds: Counter,
    failed: Counter,
    reordered: Counter,
}

#[derive(Default)]
struct Inner {
    next: u64,
    /// By process id and id.
    waits: BTreeMap<(i32, u64), Entry>,
}

struct Entry {
    lock: Lock,
    age: Timestamp,
    since: Instant,
    mailbox: Arc<Mailbox>,
    /// When it was first told to overtake each party.
    overtakes: BTreeMap<Party, Instant>,
}

impl Waits {
    /// A node without waits.
    pub fn new(node: NodeId, env: Env, metrics: &Registry) -> Arc<Waits> {
        let verdicts = |verdict| {
            let help = "Verdicts of the search for deadlocks on waits at this node.";
            metrics.counter("deadlock_verdicts_total", &[("verdict", verdict)], help)
        };
        Arc::new(Waits {
            node,
            env,
            inner: Mutex::default(),
            holders: Mutex::default(),
            rows: OnceLock::new(),
            sessions: OnceLock::new(),
            peers: OnceLock::new(),
            alarm: Arc::default(),
            rounds: metrics.counter(
                "deadlock_searches_total",
                &[],
                "Searches for deadlocks that this node began.",
            ),
            failed: verdicts("fail"),
            reordered: verdicts("overtake"),
        })
    }

    /// Adds a kind of lock.
    pub fn add_holders(&self, holders: Weak<dyn Holders>) {
        self.holders.lock().push(holders);
    }

    /// Connects the leaseholders of this node. Only the first call counts.
    pub fn set_rows(&self, rows: Arc<dyn RowWaits>) {
        self.rows.get_or_init(|| rows).watch(self.alarm.clone());
    }

    /// Connects the sessions of this node. Only the first call counts.
    pub fn set_sessions(&self, sessions: Weak<dyn Sessions>) {
        self.sessions.get_or_init(|| sessions);
    }

    /// Connects the other nodes. Only the first call counts.
    pub fn set_peers(&self, peers: Arc<dyn Peers>) {
        self.peers.get_or_init(|| peers);
    }

    /// A session of this node waits for a lock, until the result is dropped.
    pub fn begin(self: &Arc<Self>, pid: i32, lock: Lock) -> SessionWait {
        let mailbox: Arc<Mailbox> = Arc::default();
        let (age, since) = (Timestamp::new(self.env.clock().wall(), 0), Instant::now());
        let entry = Entry { lock, age, since, mailbox: mailbox.clone(), overtakes: BTreeMap::new() };
        let mut inner = self.inner.lock();
        inner.next += 1;
        let key = (pid, inner.next);
        inner.waits.insert(key, entry);
        self.alarm.notify_one();
        SessionWait { waits: self.clone(), key, mailbox }
    }

    /// The `wait_event` of a session with this transaction, if it waits at this node.
    pub fn wait_event(&self, pid: i32, txn: Option<TxnId>) -> Option<&'static str> {
        let inner = self.inner.lock();
        let own = inner.waits.range((pid, 0)..=(pid, u64::MAX)).next();
        let own = own.map(|(_, entry)| entry.lock.object.wait_event());
        drop(inner);
        own.or_else(|| self.rows.get()?.is_waiting(txn?).then_some("tuple"))
    }

    /// What this node knows.
    pub fn report(&self, question: &Question) -> Report {
        let holders: Vec<_> = self.holders.lock().iter().filter_map(Weak::upgrade).collect();
        let blockers = |pid: i32, lock: &Lock| -> Vec<Blocker> {
            holders.iter().flat_map(|kind| kind.blockers(pid, lock, question.extent)).collect()
        };
        let mut report = Report::default();
        // The kinds of locks call `begin` with their own mutex locked, so they are asked without this one.
        let own: Vec<_> = self
            .inner
            .lock()
            .waits
            .iter()
            .map(|(key, entry)| (*key, entry.age, entry.lock.clone()))
            .collect();
        for (pid, lock) in &question.sessions {
            if own.binary_search_by_key(pid, |((pid, _), ..)| *pid).is_err() {
                report.blockers.push((*pid, lock.clone(), blockers(*pid, lock)));
            }
        }
        report.blockers.retain(|(_, _, blockers)| !blockers.is_empty());
        for ((pid, id), age, lock) in own {
            report.waits.push(Wait {
                id,
                party: Party::Session(pid),
                age,
                blockers: blockers(pid, &lock),
                lock,
            });
        }
        report.waits.extend(self.rows.get().into_iter().flat_map(|rows| rows.report(question.victim)));
        report.owners = self.sessions.get().and_then(Weak::upgrade).map(|it| it.owners()).unwrap_or_default();
        report
    }

    /// Tells a wait of this node its verdict. Does nothing if that wait is over, even if its party waits again (K10).
    pub fn apply(&self, ruling: Ruling) {
        let Ruling { id, party, mut verdict, cycle } = ruling;
        let count = |verdict: &Verdict| match verdict {
            Verdict::Fail { .. } => self.failed.inc(),
            Verdict::Overtake { .. } => self.reordered.inc(),
        };
        match party {
            Party::Txn(txn) => {
                count(&verdict);
                self.rows.get().inspect(|rows| rows.post(txn, id, verdict));
            }
            Party::Session(pid) => {
                let mut inner = self.inner.lock();
                let Some(entry) = inner.waits.get_mut(&(pid, id)) else { return };
                if let Verdict::Overtake { party } = verdict
                    && entry.overtakes.entry(party).or_insert_with(Instant::now).elapsed() > OVERTAKE_WITHIN
                {
                    verdict = Verdict::Fail { detail: cycle };
                }
                count(&verdict);
                entry.mailbox.post(verdict);
            }
        }
    }

    /// The waits of all nodes, and the nodes that have not answered. See [`Question::victim`].
    pub fn graph(&self, victim: Option<TxnId>) -> BoxFuture<'_, (Graph, Vec<NodeId>)> {
        Box::pin(async move {
            let Answers { reports, missing } = self.collect(&mut self.question(Extent::All, victim)).await;
            (Graph::new(&reports), missing)
        })
    }

    /// Reports that say what the sessions of this node wait for: its own, and those of the other nodes that can be
    /// reached if it `asks_others`. They cost less than [`Waits::graph`], and name only some members of a queue.
    pub fn glance(&self, asks_others: bool) -> BoxFuture<'_, Vec<(NodeId, Report)>> {
        Box::pin(async move {
            let mut question = self.question(Extent::Cycles, None);
            if !asks_others {
                return vec![(self.node, self.report(&question))];
            }
            self.collect(&mut question).await.reports
        })
    }

    /// Whether a session of this node waits for a lock other than that of a row.
    pub fn has_session_waits(&self) -> bool {
        !self.inner.lock().waits.is_empty()
    }

    /// A question that names the waiting sessions of this node.
    pub(crate) fn question(&self, extent: Extent, victim: Option<TxnId>) -> Question {
        let inner = self.inner.lock();
        let sessions = inner.waits.iter().map(|((pid, _), entry)| (*pid, entry.lock.clone())).collect();
        Question { sessions, extent, victim }
    }

    /// The reports of all nodes. If they have waiting sessions that the question did not name, it is put again with
    /// these.
    pub(crate) async fn collect(&self, question: &mut Question) -> Answers {
        let answers = self.ask(question).await;
        let waits = answers.reports.iter().flat_map(|(_, report)| &report.waits);
        let sessions = waits.filter_map(|wait| match wait.party {
            Party::Session(pid) => Some((pid, wait.lock.clone())),
            Party::Txn(_) => None,
        });
        let asked = std::mem::replace(&mut question.sessions, sessions.collect());
        let asked: base::map::HashSet<_> = asked.into_iter().collect();
        if answers.reports.len() == 1 || question.sessions.iter().all(|wait| asked.contains(wait)) {
            return answers;
        }
        self.ask(question).await
    }

    async fn ask(&self, question: &Question) -> Answers {
        let mut answers = match self.peers.get() {
            Some(peers) => peers.ask(question).await,
            None => Answers::default(),
        };
        answers.reports.push((self.node, self.report(question)));
        // All nodes then search the same graph in the same order.
        answers.reports.sort_by_key(|(node, _)| *node);
        answers
    }

    pub(crate) fn is_alone(&self) -> bool {
        self.peers.get().is_none_or(|peers| peers.is_alone())
    }

    /// When each wait that could be in an unknown cycle began, or last got other blockers.
    pub(crate) fn changes(&self) -> Vec<Instant> {
        let mut changes: Vec<Instant> = self.inner.lock().waits.values().map(|entry| entry.since).collect();
        // The leaseholders of one node refuse cycles among their own waits.
        if !changes.is_empty() || !self.is_alone() {
            changes.extend(self.rows.get().into_iter().flat_map(|rows| rows.changes()));
        }
        changes
    }
}

/// A wait of a session. Dropping it ends the wait.
pub struct SessionWait {
    waits: Arc<Waits>,
    key: (i32, u64),
    mailbox: Arc<Mailbox>,
}

impl SessionWait {
    /// The process ids of the sessions in its way at the nodes that can be reached, each with [`Blocker::grant`].
    pub fn holders(&self) -> BoxFuture<'_, Vec<(i32, u64)>> {
        Box::pin(async move {
            let question = self.waits.question(Extent::Cycles, None);
            let answers = self.waits.ask(&question).await;
            Graph::new(&answers.reports).grants_against(self.key.0)
        })
    }

    /// Completes if the wait is part of a cycle, and has to end it. Cancel-safe, and may be called again.
    pub async fn verdict(&mut self) -> Verdict {
        self.mailbox.next().await
    }
}

impl Drop for SessionWait {
    fn drop(&mut self) {
        self.waits.inner.lock().waits.remove(&self.key);
    }
}
