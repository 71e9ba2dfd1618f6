//! The answer to a node of release 0.3.0 whose schema change waits for writers. Later releases read the graph of waits.

use table_locks::{Mode, conflict};

use crate::node::Node;

impl Node {
    /// The sessions of this node that hold a lock on one of these tables that conflicts with EXCLUSIVE: their process
    /// ids, and when their transactions began.
    pub fn writers_here(&self, tables: &[u32]) -> Vec<(i32, i64)> {
        let mut locks = self.table_locks.statuses();
        locks.retain(|lock| {
            lock.waits_since.is_none() && conflict(lock.mode, Mode::Exclusive) && tables.contains(&lock.table)
        });
        locks.sort_by_key(|lock| lock.pid);
        locks.dedup_by_key(|lock| lock.pid);
        locks.iter().filter_map(|lock| Some((lock.pid, self.session(lock.pid)?.began()))).collect()
    }
}
