//! [`Backlog`]: the stored record of which nodes may lack notifications of a node (NT4).
//!
//! Notifications themselves are only in memory. So before a node commits the first one, it stores that any node may lack
//! some. After a quiet time, and before it stops, it stores the nodes that really do. A busy node writes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::{NodeId, ProcessId};
use bytes::Bytes;
use catalog::keys;
use datum::error::sqlstate;
use exec::notify::CommitGuard;
use proto::wire::message::{decode, encode};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use txn::{Coordinator, FailureKind, RetryPolicy, Transaction, TxnOptions};

/// The first byte of a record.
const FORMAT: u8 = 1;
/// A record has so many runs. The oldest one also stands for those before it.
const RUNS_MAX: usize = 8;
/// Each attempt reads the record, so a late commit of an earlier one cannot undo a later one.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::DEFAULT };

/// The nodes that may lack notifications of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Behind {
    Any,
    Only(BTreeSet<NodeId>),
}

/// The record of one node. It leaves out the runs that have delivered everything.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    runs: BTreeMap<ProcessId, Behind>,
}

/// Keeps the record of this node.
pub(super) struct Backlog {
    node: NodeId,
    process: ProcessId,
    /// It stays locked during a write.
    state: tokio::sync::Mutex<State>,
    /// Each transaction has a clone from before its commit until its notifications are queued.
    commits: CommitGuard,
}

struct State {
    /// What the record says of this run; `None` after a write that has not succeeded.
    stored: Option<Behind>,
    last_commit: Instant,
}

impl Backlog {
    pub fn new(node: NodeId, process: ProcessId) -> Backlog {
        let state = State { stored: Some(Behind::Only(BTreeSet::new())), last_commit: Instant::now() };
        Backlog { node, process, state: tokio::sync::Mutex::new(state), commits: CommitGuard::default() }
    }

    /// Before a commit with notifications. The record says that any node may lack some while the result lives.
    pub async fn open(&self, coordinator: &Arc<Coordinator>) -> txn::Result<CommitGuard> {
        let mut state = self.state.lock().await;
        self.store(&mut state, coordinator, Behind::Any).await?;
        state.last_commit = Instant::now();
        Ok(self.commits.clone())
    }

    /// Stores the nodes that are `behind`, if no commit is under way, and none has begun within this time.
    pub async fn settle(
        &self,
        coordinator: &Arc<Coordinator>,
        quiet_for: Duration,
        behind: impl FnOnce() -> BTreeSet<NodeId>,
    ) -> txn::Result<()> {
        let mut state = self.state.lock().await;
        if Arc::strong_count(&self.commits) > 1 || state.last_commit.elapsed() < quiet_for {
            return Ok(());
        }
        let behind = Behind::Only(behind());
        self.store(&mut state, coordinator, behind).await
    }

    async fn store(
        &self,
        state: &mut State,
        coordinator: &Arc<Coordinator>,
        behind: Behind,
    ) -> txn::Result<()> {
        if state.stored.as_ref() == Some(&behind) {
            return Ok(());
        }
        state.stored = None;
        let written = coordinator.run_with(RETRIES, TxnOptions::default(), &(), |txn, _| {
            Box::pin(write(txn, self.node, self.process, behind.clone()))
        });
        written.await?;
        state.stored = Some(behind);
        Ok(())
    }
}

impl Record {
    /// The present record of a node.
    pub async fn of(coordinator: &Arc<Coordinator>, node: NodeId) -> txn::Result<Record> {
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        coordinator.run(options, |txn| Box::pin(read(txn, node))).await
    }

    /// The runs of which this node may lack notifications.
    pub fn runs_missed_by(&self, node: NodeId) -> impl Iterator<Item = ProcessId> {
        self.runs.iter().filter_map(move |(run, behind)| match behind {
            Behind::Only(nodes) if !nodes.contains(&node) => None,
            _ => Some(*run),
        })
    }

    fn set(&mut self, run: ProcessId, behind: Behind) {
        if matches!(&behind, Behind::Only(nodes) if nodes.is_empty()) {
            self.runs.remove(&run);
            return;
        }
        self.runs.insert(run, behind);
        if self.runs.len() > RUNS_MAX {
            self.runs.pop_first();
            if let Some(mut oldest) = self.runs.first_entry() {
                oldest.insert(Behind::Any);
            }
        }
    }

    fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT];
        out.extend_from_slice(&encode(self));
        out.into()
    }

    fn decode(stored: &[u8]) -> Option<Record> {
        decode(stored.strip_prefix(&[FORMAT])?).ok()
    }
}

async fn read(txn: &mut Transaction, node: NodeId) -> txn::Result<Record> {
    let stored = txn.get(&[keys::notification_backlog(node)], None).await?.pop().flatten();
    let Some(stored) = stored else { return Ok(Record::default()) };
    Record::decode(&stored).ok_or_else(|| {
        let message = "the record of unsent notifications has an unknown format";
        txn::Error::User(datum::Error::new(sqlstate::DATA_CORRUPTED, message))
    })
}

async fn write(txn: &mut Transaction, node: NodeId, run: ProcessId, behind: Behind) -> txn::Result<()> {
    let mut record = read(txn, node).await?;
    record.set(run, behind);
    txn.put(keys::notification_backlog(node), record.encode())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn only(node: u64) -> Behind {
        Behind::Only(BTreeSet::from([NodeId(node)]))
    }

    #[test]
    fn nt4_a_run_that_makes_room_is_not_forgotten() {
        let mut record = Record::default();
        record.set(ProcessId(1), only(2));
        (2..=9).for_each(|run| record.set(ProcessId(run), only(3)));
        assert_eq!(record.runs.len(), RUNS_MAX);
        assert_eq!(record.runs_missed_by(NodeId(2)).collect::<Vec<_>>(), [ProcessId(2)]);
        record.set(ProcessId(9), Behind::Only(BTreeSet::new()));
        assert_eq!(record.runs_missed_by(NodeId(3)).max(), Some(ProcessId(8)));
    }

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(keys::notification_backlog(NodeId(3)).as_bytes(), b"\x02ao\0\0\0\0\0\0\0\x03");
        let record = Record { runs: BTreeMap::from([(ProcessId(5), Behind::Any), (ProcessId(6), only(7))]) };
        let stored: [u8; 8] = [1, 2, 5, 0, 6, 1, 1, 7];
        assert_eq!(record.encode()[..], stored[..]);
        assert_eq!(Record::decode(&stored), Some(record));
        assert_eq!(Record::decode(&[2, 0]), None);
    }
}
