//! [`DiskHistory`]: what this node's disk contained before the runs that another node may not know yet.
//!
//! A node that starts compares its disk with what the other nodes remember of it, to notice that the disk is an older copy
//! ([`old_copy`](super::old_copy)). A start changes the disk: it stores a new run and a higher bound of the clock. So the
//! node keeps what was there before, until each other node has answered:
//!
//! ```text
//!   n2 gets back an old disk:  last run 1, bound 20          n1 remembers: run 3 has shown 34
//!   n2, run 4:  keeps "1, 20" for n1; stores bound 50 ✝      it stops before it reaches n1
//!   n2, run 5:  finds "1, 20" for n1                         34 > 20: the disk is an older copy
//! ```
//!
//! The record for a node is removed before that node learns a new reading of this clock. So an intact disk is never taken
//! for an older copy.

use std::sync::Arc;

use base::env::Env;
use base::{NodeId, ProcessId};
use parking_lot::Mutex;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use storage::keys::NodeState;
use storage::{Engine, Error, WriteBatch};

use super::identity;
use crate::clock;

/// If a node has been started more often without an answer from another one, it forgets the earlier starts.
const RUNS_MAX: usize = 1000;

/// The stored form; see [`identity::put`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    /// The last run when this was written. Versions that do not know this record leave it behind; then it is void.
    last: u64,
    /// The runs since the oldest of `nodes`.
    runs: Vec<u64>,
    /// The nodes that have not answered since then.
    nodes: Vec<StoredDisk>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredDisk {
    node: u64,
    /// The last run that was on the disk.
    process: u64,
    /// The far bound of the clock that was on the disk.
    bound: u64,
}

/// The earlier states of this node's disk, kept until each other node has compared them with what it remembers. Cheap
/// to clone; all clones share the state.
#[derive(Clone)]
pub struct DiskHistory(Arc<Inner>);

struct Inner {
    env: Env,
    log: Arc<dyn Engine>,
    /// The last run before this one.
    earlier: ProcessId,
    present: Mutex<Stored>,
    /// Writes reach the disk in the order of the changes.
    writing: tokio::sync::Mutex<()>,
}

impl DiskHistory {
    /// Reads the history, and adds the present state of the disk. To be called before this run writes to the disk.
    ///
    /// # Errors
    /// If the disk cannot be read or written.
    pub async fn open(env: &Env, log: &Arc<dyn Engine>) -> Result<DiskHistory, Error> {
        let ProcessId(last) = identity::last_process(&**log)?;
        let stored: Option<Stored> = identity::read(&**log, NodeState::DiskHistory)?;
        let mut present = stored.filter(|stored| stored.last == last).unwrap_or_default();
        if present.runs.len() >= RUNS_MAX {
            present = Stored::default();
        }
        present.last = last;
        if let Some(me) = identity::load(&**log)?.map(|identity| identity.node) {
            let bound = clock::stored_bound(&**log)?.wall;
            for other in identity::load_nodes(&**log)?.into_iter().map(|entry| entry.node) {
                if other != me && present.nodes.iter().all(|disk| disk.node != other.0) {
                    present.nodes.push(StoredDisk { node: other.0, process: last, bound });
                }
            }
        }
        let inner = Inner {
            env: env.clone(),
            log: log.clone(),
            earlier: ProcessId(last),
            present: Mutex::new(present.clone()),
            writing: tokio::sync::Mutex::default(),
        };
        let history = DiskHistory(Arc::new(inner));
        if !present.nodes.is_empty() {
            history.write(WriteBatch::new(), present).await?;
        }
        Ok(history)
    }

    /// Stores the id of a new run of this node's process. Returns the id of the previous run, and the new one. An id is the
    /// time in milliseconds, or one more than the last if that is greater. So a node does not use an id twice even if its
    /// data directory is replaced by an older copy.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn start_run(&self) -> Result<(ProcessId, ProcessId), Error> {
        let ProcessId(earlier) = self.0.earlier;
        let run = (self.0.env.clock().wall() / 1_000_000).max(earlier.saturating_add(1));
        let stored = {
            let mut present = self.0.present.lock();
            present.last = run;
            if !present.nodes.is_empty() {
                present.runs.push(run);
            }
            present.clone()
        };
        self.write_with_last_run(stored).await?;
        Ok((self.0.earlier, ProcessId(run)))
    }

    /// Makes the id of the next run greater than `run`, which only other nodes remember.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn skip(&self, run: ProcessId) -> Result<(), Error> {
        let _writing = self.0.writing.lock().await;
        let stored = {
            let mut present = self.0.present.lock();
            present.last = present.last.max(run.0);
            present.clone()
        };
        self.write_with_last_run(stored).await
    }

    /// Writes this state, and its last run as that of the node.
    async fn write_with_last_run(&self, present: Stored) -> Result<(), Error> {
        let mut batch = WriteBatch::new();
        identity::put_last_process(&mut batch, ProcessId(present.last));
        self.write(batch, present).await
    }

    /// Adds this state to the batch and writes it, synced.
    async fn write(&self, mut batch: WriteBatch, present: Stored) -> Result<(), Error> {
        identity::put(&mut batch, NodeState::DiskHistory, &present)?;
        identity::write_batch(&self.0.env, &self.0.log, batch, true).await
    }

    /// The disk is known to be an older copy, and its replicas are in quarantine. So what any other node remembers of
    /// earlier runs does not matter any more.
    ///
    /// # Errors
    /// If this cannot be stored.
    pub async fn quarantined(&self) -> Result<(), Error> {
        self.forget(|_| true).await
    }

    /// Removes the records for these nodes, first on the disk.
    async fn forget(&self, nodes: impl Fn(NodeId) -> bool) -> Result<(), Error> {
        let _writing = self.0.writing.lock().await;
        let mut present = self.0.present.lock().clone();
        let count = present.nodes.len();
        present.nodes.retain(|disk| !nodes(NodeId(disk.node)));
        if present.nodes.len() == count {
            return Ok(());
        }
        if present.nodes.is_empty() {
            present.runs.clear();
        }
        self.write(WriteBatch::new(), present.clone()).await?;
        // The runs stay in memory: other nodes may still report one of them.
        self.0.present.lock().nodes = present.nodes;
        Ok(())
    }
}

impl rpc::DiskHistory for DiskHistory {
    fn knows(&self, run: ProcessId) -> bool {
        let present = self.0.present.lock();
        let oldest = present.nodes.iter().map(|disk| disk.process).min();
        run <= self.0.earlier.min(oldest.map_or(self.0.earlier, ProcessId)) || present.runs.contains(&run.0)
    }

    fn clock_bound(&self, node: NodeId) -> Option<u64> {
        let present = self.0.present.lock();
        present.nodes.iter().find(|disk| disk.node == node.0).map(|disk| disk.bound)
    }

    fn answered(&self, node: NodeId) -> BoxFuture<'static, Result<(), String>> {
        let history = self.clone();
        Box::pin(
            async move { history.forget(|other| other == node).await.map_err(|error| error.to_string()) },
        )
    }
}

#[cfg(test)]
mod tests {
    use base::Timestamp;
    use rpc::{DiskHistory as _, NodeEntry};
    use storage::keys::node_state_key;
    use storage::{MemEngine, Space};

    use super::*;
    use crate::membership::Identity;

    const OTHER: NodeId = NodeId(1);

    /// The disk of node 2, whose last run was `run`.
    async fn disk(env: &Env, run: u64, bound: u64) -> Arc<dyn Engine> {
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        let me = Identity { cluster: 7, node: NodeId(2), founders: 3 };
        identity::store(env, &log, &me, rpc::Versions::at(base::version::Version::NEWEST)).await.unwrap();
        let node = |node| NodeEntry { node, addr: String::new(), process: ProcessId(run) };
        let nodes = [node(OTHER), node(NodeId(2)), node(NodeId(3))];
        identity::store_nodes(env, &log, &nodes, &rpc::EarlierRuns::new()).await.unwrap();
        set_bound(&log, bound);
        write(&log, |batch| identity::put_last_process(batch, ProcessId(run)));
        log
    }

    fn write(log: &Arc<dyn Engine>, put: impl Fn(&mut WriteBatch)) {
        let mut batch = WriteBatch::new();
        put(&mut batch);
        log.write(&batch).unwrap();
    }

    fn set_bound(log: &Arc<dyn Engine>, bound: u64) {
        let value = [&[1][..], &Timestamp::new(bound, 0).to_bytes()].concat();
        write(log, |batch| batch.put(Space::Log, &node_state_key(NodeState::ClockBound), &value));
    }

    #[tokio::test]
    async fn remembers_the_disk_until_the_other_node_has_answered() {
        let env = base::env::os::env();
        let log = disk(&env, 10, 20).await;
        let mut own = vec![ProcessId(10)];
        for _ in 0..3 {
            let history = DiskHistory::open(&env, &log).await.unwrap();
            own.push(history.start_run().await.unwrap().1);
            set_bound(&log, 50);
            assert_eq!(history.clock_bound(OTHER), Some(20));
            assert!(own.iter().all(|run| history.knows(*run)), "{own:?}");
            assert!(!history.knows(ProcessId(11)), "this run is not on the disk");
        }
        let history = DiskHistory::open(&env, &log).await.unwrap();
        own.push(history.start_run().await.unwrap().1);
        history.answered(OTHER).await.unwrap();
        assert_eq!((history.clock_bound(OTHER), history.clock_bound(NodeId(3))), (None, Some(20)));

        let history = DiskHistory::open(&env, &log).await.unwrap();
        assert_eq!((history.clock_bound(OTHER), history.clock_bound(NodeId(3))), (Some(50), Some(20)));
        assert!(own.iter().all(|run| history.knows(*run)) && !history.knows(ProcessId(11)));
        history.quarantined().await.unwrap();
        let history = DiskHistory::open(&env, &log).await.unwrap();
        assert_eq!(history.clock_bound(NodeId(3)), Some(50));
        assert!(history.knows(ProcessId(11)), "older than the last run on the disk");
    }

    #[tokio::test]
    async fn a_record_is_void_after_a_run_of_an_earlier_version() {
        let env = base::env::os::env();
        let log = disk(&env, 10, 20).await;
        let (_, run) = DiskHistory::open(&env, &log).await.unwrap().start_run().await.unwrap();
        let later = ProcessId(run.0 + 1);
        write(&log, |batch| identity::put_last_process(batch, later));
        set_bound(&log, 50);
        let history = DiskHistory::open(&env, &log).await.unwrap();
        assert!(history.knows(later));
        assert_eq!(history.clock_bound(OTHER), Some(50));
    }

    #[tokio::test]
    async fn a_new_node_has_no_history() {
        let env = base::env::os::env();
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        let history = DiskHistory::open(&env, &log).await.unwrap();
        assert_eq!(history.start_run().await.unwrap().0, ProcessId(0));
        assert_eq!(history.clock_bound(OTHER), None);
    }

    /// Existing data directories contain these bytes, so all later versions must read them.
    #[test]
    fn format_1_does_not_change() {
        let nodes = vec![StoredDisk { node: 3, process: 4, bound: 5 }];
        let stored = Stored { last: 300, runs: vec![7, 8], nodes };
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        write(&log, |batch| identity::put(batch, NodeState::DiskHistory, &stored).unwrap());
        let bytes = log.get(Space::Log, &node_state_key(NodeState::DiskHistory)).unwrap().unwrap();
        assert_eq!(bytes, [1, 0xac, 2, 2, 7, 8, 1, 3, 4, 5][..]);
        assert_eq!(identity::read(&*log, NodeState::DiskHistory).unwrap(), Some(stored));
    }
}
