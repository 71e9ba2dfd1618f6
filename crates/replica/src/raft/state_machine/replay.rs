//! [`Replayer`]: applies the whole log of a replica without Raft, also the entries that are not known to be committed.
//! Only for ranges that have lost their quorum: the leader may have acknowledged these entries to clients.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use openraft::storage::{RaftLogReader as _, RaftLogStorage as _};
use proto::RangeDescriptor;
use proto::wire::replication::Applied;
use storage::{Engines, WriteBatch};

use super::{Listeners, LogGrown, StateMachine, beginning};
use crate::metrics::Metrics;
use crate::pending_splits::PendingSplits;
use crate::planted::Bugs;
use crate::raft::codec::log_id_from;
use crate::raft::types::RaftEntry;
use crate::raft::{LogStore, LogWriter};
use crate::store::{Neighbours, is_frozen_on, remove_state};

base::threshold! {
    /// The entries that are in memory at once while a log is replayed.
    ENTRIES_MAX: u64 = 64, Count "raft.replay_entries", drawn 1..=8;
}

/// Applies the whole log of a replica without Raft, to repair a range that has lost its quorum. It never writes the
/// log.
pub(crate) struct Replayer {
    env: Env,
    engines: Engines,
    writer: Arc<LogWriter>,
}

/// A replica after the last entry of its log.
pub(crate) struct Replayed {
    /// The index that was applied before.
    pub(crate) applied_before: u64,
    pub(crate) applied: Applied,
    pub(crate) descriptor: RangeDescriptor,
    /// The ranges that these entries have split off.
    pub(crate) children: Vec<RangeDescriptor>,
    /// The term of its vote.
    pub(crate) term: u64,
}

impl Replayer {
    pub(crate) fn new(env: &Env, engines: &Engines) -> Replayer {
        let writer = LogWriter::start(
            env,
            engines.log.clone(),
            Duration::ZERO,
            Default::default(),
            Metrics::default(),
            |_| {},
        );
        Replayer { env: env.clone(), engines: engines.clone(), writer }
    }

    /// Replays the log of a range. Without `write` nothing changes, and the range may be one of [`Replayed::children`].
    /// Stops before a merge that the replica cannot apply.
    pub(crate) async fn replay(&self, range: &RangeDescriptor, write: bool) -> io::Result<Replayed> {
        let (id, Engines { data, log }) = (range.id, self.engines.clone());
        let (env, writer, bugs) = (self.env.clone(), self.writer.clone(), Bugs::default());
        let mut log = LogStore::open(id, env.clone(), log, writer, Some(data.clone()), bugs.clone())?;
        let listeners = Listeners {
            log_grown: Arc::new(LogGrown::new(u64::MAX)),
            pending_splits: Arc::new(PendingSplits::new()),
            neighbours: Neighbours::default(),
            check_snapshots: Arc::default(),
        };
        let (mut machine, _) =
            StateMachine::open(id, env, data, log.clone(), listeners, Metrics::default(), bugs)?;
        if machine.descriptor.is_none() {
            (machine.descriptor, machine.applied) = (Some(range.clone()), beginning(range));
        }
        let applied_before = machine.applied.last.map_or(0, |last| last.index);
        // After a snapshot, the log may still have older entries.
        let last = log.get_log_state().await?.last_log_id.as_ref().map(log_id_from);
        let mut is_stuck = false;
        while machine.applied.last < last && !is_stuck {
            let next = machine.applied.last.map_or(0, |last| last.index + 1);
            let entries = log.limited_get_log_entries(next, next + ENTRIES_MAX.get()).await?;
            if entries.is_empty() {
                return Err(machine.corrupt(format!("the log lacks entry {next}")));
            }
            let mut batch = WriteBatch::new();
            for entry in &entries {
                is_stuck = lacks_merged_data(&machine, entry)?;
                if is_stuck {
                    break;
                }
                if write && (machine.begins_batch(entry) || machine.reads_intents(entry)) {
                    machine.write(&mut batch).await?;
                }
                if write {
                    machine.unpack(entry).await?;
                } else {
                    machine.skip_packed(entry);
                }
                machine.step(entry, &mut batch)?;
                if write {
                    machine.ingest_load().await?;
                }
                if let Some(merge) = machine.merge.take() {
                    remove_state(merge.right.id, &mut batch);
                }
            }
            if write {
                machine.write(&mut batch).await?;
            }
        }
        Ok(Replayed {
            applied_before,
            applied: machine.applied.clone(),
            descriptor: machine.descriptor.as_ref().unwrap_or(range).clone(),
            children: machine.new_ranges.clone(),
            term: log.vote().map_or(0, |vote| vote.term),
        })
    }

    pub(crate) async fn close(self) {
        self.writer.shutdown().await;
    }
}

/// M2: whether the entry merges a range into this one whose data are not on this disk.
fn lacks_merged_data(machine: &StateMachine, entry: &RaftEntry) -> io::Result<bool> {
    let openraft::EntryPayload::Normal(proposal) = &entry.payload else { return Ok(false) };
    for merge in proposal.0.commands.iter().filter_map(|command| command.merge.as_deref()) {
        if machine.descriptor.as_ref() == Some(&merge.left)
            && !is_frozen_on(&*machine.data, merge).map_err(io::Error::other)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}
