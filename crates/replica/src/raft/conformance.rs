//! Runs openraft's test suite for log stores and state machines on ours.

use std::sync::Arc;
use std::time::Duration;

use base::env::Blocking;
use base::{GroupId, Span};
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use proto::RangeDescriptor;
use proto::wire::Durable;
use storage::keys::{RangeState, range_state_key};
use storage::{Engine, MemEngine, Space, WriteBatch};

use super::log_store::LogStore;
use super::log_writer::LogWriter;
use super::state_machine::{Listeners, LogGrown, StateMachine};
use super::types::Types;
use crate::metrics::Metrics;
use crate::pending_splits::PendingSplits;
use crate::planted::Bugs;
use crate::testing;

struct Builder(Blocking);

impl StoreBuilder<Types, LogStore, StateMachine, Arc<LogWriter>> for Builder {
    async fn build(&self) -> Result<(Arc<LogWriter>, LogStore, StateMachine), StorageError<Types>> {
        let env = testing::env(self.0);
        let (data, log) = (Arc::new(MemEngine::new()), Arc::new(MemEngine::new()));
        let writer = LogWriter::start(
            &env,
            log.clone(),
            Duration::ZERO,
            Default::default(),
            Metrics::default(),
            |_| {},
        );
        // The suite purges logs without any applied entry. No range does that.
        let guard = None;
        let group = GroupId(1);
        let everything = RangeDescriptor {
            id: group,
            span: Span::all(),
            replicas: Vec::new(),
            generation: 1,
            raft_group: None,
        };
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, &range_state_key(group, RangeState::Descriptor), &everything.encode());
        data.write_synced(&batch).unwrap();
        let store = LogStore::open(group, env.clone(), log, writer.clone(), guard, Bugs::default()).unwrap();
        let listeners = Listeners {
            check_snapshots: Arc::default(),
            log_grown: Arc::new(LogGrown::new(u64::MAX)),
            pending_splits: Arc::new(PendingSplits::new()),
            neighbours: crate::store::Neighbours::default(),
        };
        let (metrics, bugs) = (Metrics::default(), Bugs::default());
        let (machine, _) =
            StateMachine::open(group, env, data, store.clone(), listeners, metrics, bugs).unwrap();
        Ok((writer, store, machine))
    }
}

#[tokio::test]
async fn the_suite_passes_with_a_writer_thread() {
    super::runtime::scope(1, Suite::test_all(Builder(Blocking::Pool))).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_suite_passes_with_a_writer_task() {
    super::runtime::scope(1, Suite::test_all(Builder(Blocking::Inline))).await.unwrap();
}
