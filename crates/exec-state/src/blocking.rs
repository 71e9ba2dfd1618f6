//! [`BusySession`]: a session with its transaction and its advisory locks, as other nodes are told.

use base::TxnId;
use base::map::HashMap;
use catalog::DescriptorId;
use lock_waits::{Blocker, Hindrance, Mode, Object, Owner, Party, Question, Report, Wait};
use proto::SessionStatus;
use serde::{Deserialize, Serialize};
use system_views::{Lock, LockTarget};

use crate::node::Node;
use crate::time::from_postgres;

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

/// What the sessions of a node below cluster version 6 add to the graph of waits. Such a node does not tell the order
/// of its queues.
pub fn report_of(sessions: &[BusySession], question: &Question) -> Report {
    let mut report = Report::default();
    let mut holders: HashMap<Object, Vec<(i32, bool)>> = HashMap::default();
    for BusySession { status, txn, advisory } in sessions {
        let (pid, age) = (status.pid, from_postgres(status.query_start));
        let patience = (status.state == "active").then(Default::default);
        report.owners.push(Owner { pid, txn: *txn, age, patience });
        for lock in advisory {
            let object = Object::Advisory { database: lock.key.0, key: lock.key.1 };
            if lock.granted {
                holders.entry(object).or_default().push((pid, lock.exclusive));
            } else {
                let lock = lock_waits::Lock {
                    object,
                    mode: if lock.exclusive { Mode::Exclusive } else { Mode::Share },
                };
                report.waits.push(Wait {
                    id: 0,
                    party: Party::Session(pid),
                    age,
                    lock,
                    blockers: Vec::new(),
                });
            }
        }
    }
    for (pid, lock) in &question.sessions {
        let all = holders.get(&lock.object).into_iter().flatten();
        let conflicting = all.filter(|(_, exclusive)| *exclusive || lock.mode == Mode::Exclusive);
        let blocker = |(pid, _): &(i32, bool)| Blocker {
            party: Party::Session(*pid),
            hindrance: Hindrance::Holds,
            grant: 0,
        };
        report.blockers.push((*pid, lock.clone(), conflicting.map(blocker).collect()));
    }
    report
}
