//! [`OpenWriter`]: the transactions of all nodes that an EXCLUSIVE lock on some tables would wait for.

use base::NodeId;
use table_locks::{Mode, conflict};

use crate::node::Node;

/// A transaction that may write a table, or has locked rows of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenWriter {
    pub node: NodeId,
    pub pid: i32,
    /// The start of the transaction, like [`Node::now`]. A replay keeps it, and the session's next transaction has a
    /// later one.
    pub since: i64,
}

/// The sessions that hold a lock on one of these tables that conflicts with EXCLUSIVE, by process id. A node that does
/// not answer at once has none.
pub(crate) async fn open_writers(node: &Node, tables: &[u32], except_pid: i32) -> Vec<OpenWriter> {
    let mut answers = match node.gateways.get() {
        Some(gateways) => gateways.writers(tables.to_vec()).await,
        None => Vec::new(),
    };
    answers.push((node.coordinator.node(), node.writers_here(tables)));
    let mut all = Vec::new();
    for (node, writers) in answers {
        let others = writers.into_iter().filter(|(pid, _)| *pid != except_pid);
        all.extend(others.map(|(pid, since)| OpenWriter { node, pid, since }));
    }
    all.sort_by_key(|writer| writer.pid);
    all
}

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
