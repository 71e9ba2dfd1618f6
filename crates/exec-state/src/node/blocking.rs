//! [`BusySession`]: a session with its transaction and its advisory locks, as other nodes are told. [`NodeLocks`]
//! has the other locks of a node.

use base::TxnId;
use base::map::HashMap;
use catalog::DescriptorId;
use proto::{RowLockStatus, SessionStatus};
use serde::{Deserialize, Serialize};
use system_views::{Lock, LockTarget};

use crate::node::Node;

/// A session that works, is in a transaction, or holds advisory locks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BusySession {
    /// Its row of pg_stat_activity.
    pub status: SessionStatus,
    /// Its current transaction, or the last one.
    txn: Option<TxnId>,
    advisory: Vec<AdvisoryLock>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct AdvisoryLock {
    /// The database, and the three numbers of pg_locks.
    key: (u32, (u32, u32, i16)),
    exclusive: bool,
    granted: bool,
}

impl BusySession {
    pub fn txn(&self) -> Option<TxnId> {
        self.txn
    }

    /// Its rows of pg_locks for advisory locks.
    pub(crate) fn advisory_locks(&self, waits_since: Option<i64>) -> impl Iterator<Item = Lock> {
        self.advisory.iter().map(move |lock| {
            let (database, (class, object, sub)) = lock.key;
            Lock {
                database: DescriptorId(database),
                target: LockTarget::Advisory(class, object, sub),
                pid: self.status.pid,
                mode: if lock.exclusive { "ExclusiveLock" } else { "ShareLock" },
                granted: lock.granted,
                waits_since: waits_since.filter(|_| !lock.granted),
            }
        })
    }
}

impl Node {
    /// The sessions of this node that may wait, or block others.
    pub fn busy_sessions_here(&self) -> Vec<BusySession> {
        let mut locks: HashMap<i32, Vec<AdvisoryLock>> = HashMap::default();
        for lock in self.advisory.all() {
            locks.entry(lock.pid).or_default().push(AdvisoryLock {
                key: (lock.key.database.0, lock.key.shown()),
                exclusive: lock.mode.conflicts(lock.mode),
                granted: lock.waits_since.is_none(),
            });
        }
        let busy = |status: SessionStatus| {
            let advisory = locks.remove(&status.pid).unwrap_or_default();
            if status.state == "idle" && advisory.is_empty() {
                return None;
            }
            Some(BusySession { txn: self.session(status.pid)?.txn(), status, advisory })
        };
        self.statuses_here().into_iter().filter_map(busy).collect()
    }
}

/// What pg_locks shows of some nodes besides their sessions.
#[derive(Default, Serialize, Deserialize)]
pub struct NodeLocks {
    /// The row locks in the ranges that they lead.
    pub rows: Vec<RowLockStatus>,
    /// The process id of each session that waits for an advisory lock, and when it began to wait.
    pub advisory_waits: Vec<(i32, i64)>,
    /// The table locks of their sessions.
    pub tables: Vec<table_locks::LockStatus>,
}
