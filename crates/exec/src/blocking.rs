//! Which sessions block which, across nodes.
//!
//! A gateway knows the transactions and advisory locks of its sessions. A leaseholder knows which transactions wait
//! for row locks. [`blockers`] joins what all nodes report. They report at slightly different times.

use base::TxnId;
use base::map::{HashMap, HashSet};
use catalog::DescriptorId;
use proto::SessionStatus;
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
    pub(crate) fn txn(&self) -> Option<TxnId> {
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

/// What a session waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    /// `row lock` or `advisory lock`.
    pub lock: &'static str,
    /// The process ids of the sessions that block it. Empty if none of them was reported.
    pub by: Vec<i32>,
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

/// What each waiting session waits for, by process id. `row_waits`: each waiting transaction, and those before it.
pub fn blockers<'a>(
    sessions: impl Iterator<Item = &'a BusySession> + Clone,
    row_waits: impl Iterator<Item = (TxnId, &'a [TxnId])>,
) -> HashMap<i32, Blocked> {
    let pids: HashMap<TxnId, i32> =
        sessions.clone().filter_map(|it| Some((it.txn?, it.status.pid))).collect();
    let mut all: HashMap<i32, Blocked> = HashMap::default();
    for (waiter, holders) in row_waits {
        if let Some(pid) = pids.get(&waiter) {
            let blocked = all.entry(*pid).or_insert(Blocked { lock: "row lock", by: Vec::new() });
            blocked.by.extend(holders.iter().filter_map(|txn| pids.get(txn)));
        }
    }
    let locks = sessions.flat_map(|it| it.advisory.iter().map(|lock| (it.status.pid, *lock)));
    let (held, wanted): (Vec<_>, Vec<_>) = locks.partition(|(_, lock)| lock.granted);
    let keys: HashSet<_> = wanted.iter().map(|(_, lock)| lock.key).collect();
    let mut holders: HashMap<_, Vec<(i32, bool)>> = HashMap::default();
    for (pid, lock) in held.iter().filter(|(_, lock)| keys.contains(&lock.key)) {
        holders.entry(lock.key).or_default().push((*pid, lock.exclusive));
    }
    for (pid, lock) in wanted {
        let conflicting = holders.get(&lock.key).into_iter().flatten();
        let by = conflicting.filter(|(holder, exclusive)| *holder != pid && (*exclusive || lock.exclusive));
        all.insert(pid, Blocked { lock: "advisory lock", by: by.map(|(holder, _)| *holder).collect() });
    }
    for blocked in all.values_mut() {
        blocked.by.sort_unstable();
        blocked.by.dedup();
    }
    all
}
