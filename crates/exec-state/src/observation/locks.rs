//! The locks of all nodes, for pg_locks.
//!
//! A gateway knows the table locks, advisory locks and transactions of its sessions. A leaseholder knows the row
//! locks of transactions. They report at slightly different times.

use base::TxnId;
use base::map::HashMap;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use proto::LockStrength;
use system_views::{Lock, LockTarget};

use crate::basics::table_key::storage_of;
use crate::basics::time::to_postgres;
use crate::node::blocking::{BusySession, NodeLocks};
use crate::node::{Gathered, Node};
use crate::session::SessionShared;

impl Node {
    /// See [`NodeLocks::advisory_waits`].
    pub fn advisory_waits_here(&self) -> Vec<(i32, i64)> {
        self.advisory.all().into_iter().filter_map(|lock| Some((lock.pid, lock.waits_since?))).collect()
    }

    pub(crate) async fn busy_sessions(&self) -> Gathered<Vec<BusySession>> {
        let mut all = match self.gateways.get() {
            Some(gateways) => gateways.busy_sessions().await,
            None => Gathered::default(),
        };
        all.found.extend(self.busy_sessions_here());
        all
    }

    /// The locks of all sessions of the cluster.
    pub(crate) async fn cluster_locks(&self, catalog: &Snapshot) -> Gathered<Vec<Lock>> {
        let Gathered { found: NodeLocks { mut rows, advisory_waits, mut tables }, mut missing } =
            match self.gateways.get() {
                Some(gateways) => gateways.locks().await,
                None => Gathered::default(),
            };
        let sessions = self.busy_sessions().await;
        missing.extend(sessions.missing);
        missing.sort_unstable();
        missing.dedup();
        let (sessions, now) = (sessions.found, self.now());
        let since: HashMap<i32, i64> = advisory_waits.into_iter().chain(self.advisory_waits_here()).collect();
        tables.extend(self.table_locks.statuses());
        tables.sort_by_key(|lock| lock.pid);
        let mut locks: Vec<Lock> = tables.iter().map(relation_lock).collect();
        for session in &sessions {
            let status = &session.status;
            locks.extend(session.advisory_locks(since.get(&status.pid).copied()));
            locks.extend(status.xact_start.map(|_| Lock {
                database: DescriptorId(status.database),
                target: LockTarget::Transaction,
                pid: status.pid,
                mode: "ExclusiveLock",
                granted: true,
                waits_since: None,
            }));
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

/// The row of the query that reads pg_locks. Monitors take a view without it for a failure. Nobody can change a system
/// table, so the query has all that this lock would give it.
pub(crate) fn own_lock(session: &SessionShared) -> Lock {
    Lock {
        database: session.database,
        target: LockTarget::Relation(DescriptorId(catalog::system_tables::pg_catalog::PG_LOCKS.oid)),
        pid: session.pid,
        mode: "AccessShareLock",
        granted: true,
        waits_since: None,
    }
}

fn relation_lock(lock: &table_locks::LockStatus) -> Lock {
    Lock {
        database: DescriptorId(lock.database),
        target: LockTarget::Relation(DescriptorId(lock.table)),
        pid: lock.pid,
        mode: lock.mode.name(),
        granted: lock.waits_since.is_none(),
        waits_since: lock.waits_since.map(to_postgres),
    }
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
