//! The locks and waits of all nodes, for pg_locks, pg_blocking_pids and pg_stat_activity.
//!
//! A gateway knows the advisory locks and the transactions of its sessions. A leaseholder knows the row locks of
//! transactions. They report at slightly different times.

use base::map::HashMap;
use base::{Key, TxnId};
use catalog::{Snapshot, TableDescriptor, layout};
use proto::{LockStrength, RowLockStatus, SessionStatus};
use serde::{Deserialize, Serialize};
use system_views::{Lock, LockTarget};

use crate::blocking::{self, Blocked, BusySession};
use crate::gateways::Gathered;
use crate::node::Node;

/// The sessions of some nodes, and the waits for row locks in the ranges that they lead.
#[derive(Default)]
pub struct NodeWaits {
    /// The sessions that may wait, or block others.
    pub sessions: Vec<BusySession>,
    /// Each waiting transaction, and those before it.
    pub rows: Vec<(TxnId, Vec<TxnId>)>,
}

/// What pg_locks shows of some nodes besides their [`NodeWaits`].
#[derive(Default, Serialize, Deserialize)]
pub struct NodeLocks {
    /// The row locks in the ranges that they lead.
    pub rows: Vec<RowLockStatus>,
    /// The process id of each session that waits for an advisory lock, and when it began to wait.
    pub advisory_waits: Vec<(i32, i64)>,
}

impl Node {
    /// See [`NodeLocks::advisory_waits`].
    pub fn advisory_waits_here(&self) -> Vec<(i32, i64)> {
        self.advisory.all().into_iter().filter_map(|lock| Some((lock.pid, lock.waits_since?))).collect()
    }

    async fn cluster_waits(&self) -> Gathered<NodeWaits> {
        let mut all = match self.gateways.get() {
            Some(gateways) => gateways.waits().await,
            None => Gathered::default(),
        };
        let NodeWaits { sessions, rows } = &mut all.found;
        sessions.extend(self.busy_sessions_here());
        if let Some(waits_here) = self.row_waits.get() {
            let each = sessions.iter().filter_map(BusySession::txn).map(|txn| (txn, waits_here(txn)));
            rows.extend(each.filter(|(_, holders)| !holders.is_empty()));
        }
        all
    }

    /// What each waiting session of the cluster waits for, by process id.
    pub(crate) async fn cluster_blockers(&self) -> Gathered<HashMap<i32, Blocked>> {
        self.cluster_waits().await.map(|NodeWaits { sessions, rows }| {
            let rows = rows.iter().map(|(txn, holders)| (*txn, holders.as_slice()));
            let mut all = blocking::blockers(sessions.iter(), rows);
            // A session also waits for those before it in a queue. Only its own node knows their order.
            for (pid, blocked) in &mut all {
                blocked.by.extend(self.advisory.blockers(*pid).into_iter().flat_map(|(_, _, pids)| pids));
                blocked.by.sort_unstable();
                blocked.by.dedup();
            }
            all
        })
    }

    /// Marks the sessions that wait for a row lock at another node. Their own node does not know that. `asking` is the
    /// session that wants to know.
    pub(crate) async fn add_remote_waits(&self, sessions: &mut [SessionStatus], asking: i32) {
        let is_running = |session: &SessionStatus| session.wait.is_none() && session.pid != asking;
        if !sessions.iter().any(is_running) {
            return;
        }
        let blocked = self.cluster_waits().await.found;
        let txns: HashMap<i32, TxnId> =
            blocked.sessions.iter().filter_map(|it| Some((it.status.pid, it.txn()?))).collect();
        let waiters: base::map::HashSet<TxnId> = blocked.rows.iter().map(|(txn, _)| *txn).collect();
        for session in sessions {
            if is_running(session) && txns.get(&session.pid).is_some_and(|txn| waiters.contains(txn)) {
                session.wait = Some(("Lock".to_owned(), "tuple".to_owned()));
            }
        }
    }

    /// The locks of all sessions of the cluster.
    pub(crate) async fn cluster_locks(&self, catalog: &Snapshot) -> Gathered<Vec<Lock>> {
        let Gathered { found: NodeLocks { mut rows, advisory_waits }, mut missing } =
            match self.gateways.get() {
                Some(gateways) => gateways.locks().await,
                None => Gathered::default(),
            };
        let waits = self.cluster_waits().await;
        missing.extend(waits.missing);
        missing.sort_unstable();
        missing.dedup();
        let (sessions, now) = (waits.found.sessions, self.now());
        let since: HashMap<i32, i64> = advisory_waits.into_iter().chain(self.advisory_waits_here()).collect();
        let mut locks = Vec::new();
        for session in &sessions {
            locks.extend(session.advisory_locks(since.get(&session.status.pid).copied()));
        }

        let pids: HashMap<TxnId, i32> =
            sessions.iter().filter_map(|it| Some((it.txn()?, it.status.pid))).collect();
        let tables = catalog.databases().flat_map(|database| catalog.tables(database.id));
        let tables: HashMap<u32, &TableDescriptor> =
            tables.map(|table| (table.storage_id, &**table)).collect();
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        for (of_key, number) in rows.chunk_by(|a, b| a.key == b.key).zip(1..) {
            locks.extend(of_key.iter().filter_map(|lock| {
                let table = tables.get(&storage_of(&lock.key)?)?;
                Some(Lock {
                    database: table.database,
                    target: LockTarget::Row(table.id, number),
                    pid: *pids.get(&lock.txn)?,
                    mode: mode_of(lock.strength),
                    granted: lock.waited.is_none(),
                    waits_since: lock.waited.map(|waited| now.saturating_sub(waited.as_micros() as i64)),
                })
            }));
        }
        Gathered { found: locks, missing }
    }
}

/// The storage that a key of a row or of an index entry lies in.
fn storage_of(key: &Key) -> Option<u32> {
    let id = key.as_bytes().strip_prefix(&[layout::TABLE_PREFIX])?.first_chunk::<4>()?;
    Some(u32::from_be_bytes(*id))
}

/// The mode that PostgreSQL shows for the lock on a tuple.
fn mode_of(strength: LockStrength) -> &'static str {
    match strength {
        LockStrength::KeyShare => "AccessShareLock",
        LockStrength::Share => "RowShareLock",
        LockStrength::NoKeyUpdate => "ExclusiveLock",
        LockStrength::Update => "AccessExclusiveLock",
    }
}
