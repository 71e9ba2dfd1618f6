//! Applies a range's log to the data engine.
//!
//! One write batch contains the effects of entries, the index of the last applied entry, the membership and the head of
//! the command chain (T6). It is written and not synced, since the log can replay it (T13). Applying uses no clock, no
//! random numbers and no configuration, so every replica ends with the same bytes.
//!
//! Snapshots are virtual: the data engine is the snapshot. Building one only records the applied index, which openraft
//! needs before it purges the log. The contents are read only when a snapshot is sent to another replica.

use std::io;
use std::sync::Arc;

use base::GroupId;
use base::env::Env;
use base::invariant::Violation;
use futures::{Stream, TryStreamExt};
use openraft::OptionalSend;
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::type_config::alias::SnapshotOf;
use proto::wire::Durable;
use proto::wire::replication::{Applied, ChainHead, LogId, Membership, Proposal, Split, TransferState};
use proto::{Load, Merge, RangeDescriptor, ReplicaDescriptor};
use range::{AppliedState, put_split};
use storage::keys::{self, RangeState};
use storage::{Engine, Error, Op, Space, WriteBatch};
use tokio::sync::{Notify, watch};

use super::codec::{log_id_from, log_id_to, membership_from, stored_membership_to};
use super::log_store::LogStore;
use super::snapshot::{self, RangeSnapshot, Staged};
use super::types::{RaftEntry, RaftLogId, RaftStoredMembership, SnapshotMeta, Types, Verdicts, trace_of};
use crate::chain;
use crate::check_snapshots::CheckSnapshots;
use crate::disk_admission::DISK_FULL_RETRY;
use crate::last_write::LastWrite;
use crate::metrics::Metrics;
use crate::pending_splits::PendingSplits;
use crate::planted::{Bug, Bugs};
use crate::store::Neighbours;

mod load;
mod replay;
mod unpack;

pub(crate) use replay::{Replayed, Replayer};

base::threshold! {
    /// Applied entries are written once they have this size, even if more are waiting.
    BATCH_BYTES: usize = 4 << 20, Bytes "raft.apply_batch_bytes", drawn 64..=(16 << 10);
    /// Applied entries up to this size are written by the task that applies the log, larger ones on a thread that may
    /// block.
    INLINE_BYTES_MAX: usize = 64 << 10, Bytes "raft.apply_inline_bytes", drawn 256..=(8 << 10);
}

/// Reports the progress of a state machine.
pub(crate) struct Changes {
    /// Since when the range has not been written.
    pub(crate) last_write: LastWrite,
    /// The last applied entry.
    pub(crate) applied: watch::Receiver<Option<LogId>>,
    /// The applied data.
    pub(crate) state: Arc<AppliedState>,
    /// The range's descriptor, after a change of its replicas.
    pub(crate) replicas: watch::Receiver<Option<RangeDescriptor>>,
    /// T7: the handoff state that the previous leader has logged, and the term of the next leader, for whom it is
    /// valid.
    pub(crate) handoffs: watch::Receiver<Option<(u64, Arc<TransferState>)>>,
}

/// Wakes the task that truncates logs, once a log is too long.
pub(crate) struct LogGrown {
    bytes_max: u64,
    notify: Notify,
}

impl LogGrown {
    /// Wakes it for logs longer than this.
    pub(crate) fn new(bytes_max: u64) -> LogGrown {
        LogGrown { bytes_max, notify: Notify::new() }
    }

    fn tell(&self, bytes: u64) {
        if bytes > self.bytes_max {
            self.notify.notify_one();
        }
    }

    /// Waits until a log is too long.
    pub(crate) async fn wait(&self) {
        self.notify.notified().await;
    }
}

/// The listeners of a state machine.
#[derive(Clone)]
pub(crate) struct Listeners {
    /// Notified of a log that is too long.
    pub(crate) log_grown: Arc<LogGrown>,
    /// Notified of new ranges after splits.
    pub(crate) pending_splits: Arc<PendingSplits>,
    /// Removes the replicas whose keys a range takes over.
    pub(crate) neighbours: Neighbours,
    /// Gets the data of the range as they are after the entry of a consistency check.
    pub(crate) check_snapshots: Arc<CheckSnapshots>,
}

/// Applies the committed entries of one range to the data engine.
pub(crate) struct StateMachine {
    group: GroupId,
    env: Env,
    data: Arc<dyn Engine>,
    log: LogStore,
    applied: Applied,
    /// The descriptor after the current batch. `None` in a replica that waits for its first snapshot.
    descriptor: Option<RangeDescriptor>,
    state: Arc<AppliedState>,
    /// FR4: whether the current batch writes the descriptor or the GC threshold.
    changes_state: bool,
    applied_tx: watch::Sender<Option<LogId>>,
    last_write: LastWrite,
    replicas_tx: watch::Sender<Option<RangeDescriptor>>,
    handoffs_tx: watch::Sender<Option<(u64, Arc<TransferState>)>>,
    /// The handoff state in the last applied entry, if that entry has one.
    pending_handoff: Option<Arc<TransferState>>,
    /// A snapshot has been built or installed since this was opened.
    has_snapshot: bool,
    log_grown: Arc<LogGrown>,
    pending_splits: Arc<PendingSplits>,
    check_snapshots: Arc<CheckSnapshots>,
    /// New ranges of splits in the current batch.
    new_ranges: Vec<RangeDescriptor>,
    neighbours: Neighbours,
    /// The merge in the last entry of the current batch.
    merge: Option<Box<Merge>>,
    /// The load in the last entry of the current batch.
    load: Option<Box<Load>>,
    /// The writes of the packed commands in the next entry, by the numbers of these.
    unpacked: Vec<(u64, WriteBatch)>,
    metrics: Metrics,
    bugs: Bugs,
}

fn failed(e: Error) -> io::Error {
    io::Error::other(e)
}

impl StateMachine {
    /// Loads the applied state of a range.
    pub(crate) fn open(
        group: GroupId,
        env: Env,
        data: Arc<dyn Engine>,
        log: LogStore,
        listeners: Listeners,
        metrics: Metrics,
        bugs: Bugs,
    ) -> io::Result<(StateMachine, Changes)> {
        let get = |state| data.get(Space::Local, &keys::range_state_key(group, state)).map_err(failed);
        let descriptor = get(RangeState::Descriptor)?.map(|bytes| RangeDescriptor::decode(&bytes));
        let descriptor = descriptor.transpose().map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?;
        let applied = match get(RangeState::Applied)? {
            Some(bytes) => Applied::decode(&bytes)
                .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, format!("{group}: {e}")))?,
            None => Applied::default(),
        };
        if let Some(last) = applied.last {
            log.applied(last.index);
        }
        let (applied_tx, applied_rx) = watch::channel(applied.last);
        let (replicas_tx, replicas) = watch::channel(None);
        let (handoffs_tx, handoffs) = watch::channel(None);
        let Listeners { log_grown, pending_splits, neighbours, check_snapshots } = listeners;
        let last_write = LastWrite::default();
        let state = Arc::new(AppliedState::new(group, data.clone()));
        let machine = StateMachine {
            group,
            env,
            data,
            log,
            applied,
            descriptor,
            state: state.clone(),
            changes_state: false,
            applied_tx,
            last_write: last_write.clone(),
            replicas_tx,
            handoffs_tx,
            pending_handoff: None,
            has_snapshot: false,
            log_grown,
            pending_splits,
            check_snapshots,
            new_ranges: Vec::new(),
            neighbours,
            merge: None,
            load: None,
            unpacked: Vec::new(),
            metrics,
            bugs,
        };
        Ok((machine, Changes { last_write, applied: applied_rx, state, replicas, handoffs }))
    }

    fn corrupt(&self, what: impl std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("{}: {what}", self.group))
    }

    /// T6: no entry is left out. Otherwise this replica would ignore the rest of the chain, while the others apply it.
    /// The check does not look at the contents of the entry, so one bad entry cannot fail it on all replicas.
    fn check_follows(&self, entry: &RaftEntry) -> Result<(), Violation> {
        // openraft's test suite applies arbitrary entries to a state machine without a store.
        let Some(last) = self.applied.last.filter(|_| self.neighbours.is_connected()) else { return Ok(()) };
        let next = log_id_from(&entry.log_id);
        base::check_invariant!(next.index <= last.index + 1, "T6: {} applies {next} after {last}", self.group)
    }

    /// Adds the effects of an entry to the batch.
    fn step(&mut self, entry: &RaftEntry, batch: &mut WriteBatch) -> io::Result<Verdicts> {
        let id = log_id_from(&entry.log_id);
        let mut verdicts = Verdicts::default();
        // T7: handoff state is valid only for the leader of the next entry. After any other entry another leader may
        // have served reads.
        if let Some(left) = self.pending_handoff.take()
            && self.applied.last.is_some_and(|last| last.term < id.term)
        {
            self.handoffs_tx.send_replace(Some((id.term, left)));
        }
        match &entry.payload {
            openraft::EntryPayload::Blank => {}
            openraft::EntryPayload::Normal(proposal) => {
                verdicts = self.step_commands(id.term, &proposal.0, batch)?;
                self.pending_handoff = proposal.0.transfer.clone().filter(|_| proposal.0.term == id.term);
            }
            openraft::EntryPayload::Membership(membership) => {
                self.applied.membership = membership_from(membership);
                self.applied.membership_id = Some(id);
                self.follow_membership(batch);
            }
        }
        self.applied.last = Some(id);
        Ok(verdicts)
    }

    /// Updates the replicas in the descriptor, by which other nodes find the range.
    fn follow_membership(&mut self, batch: &mut WriteBatch) {
        let Some(descriptor) = &mut self.descriptor else { return };
        let replicas = replicas(&self.applied.membership);
        if descriptor.replicas == replicas {
            return;
        }
        descriptor.replicas = replicas;
        descriptor.generation += 1;
        self.changes_state = true;
        let key = keys::range_state_key(self.group, RangeState::Descriptor);
        batch.put(Space::Local, &key, &descriptor.encode());
        self.replicas_tx.send_replace(Some(descriptor.clone()));
    }

    fn step_commands(
        &mut self,
        term: u64,
        proposal: &Proposal,
        batch: &mut WriteBatch,
    ) -> io::Result<Verdicts> {
        let mut verdicts = Verdicts::default();
        for command in &proposal.commands {
            let (number, predecessor) = (command.number, command.predecessor);
            // A new range has one set of voters, so a split does not apply while its parent has a joint configuration.
            let is_whole = command.split.is_none() || self.applied.membership.configs.len() <= 1;
            // M2: only the replicas that have confirmed the freeze can apply a merge.
            let fits =
                command.merge.as_ref().is_none_or(|merge| self.descriptor.as_ref() == Some(&merge.left));
            let head: &mut ChainHead = &mut self.applied.chain;
            let applies =
                is_whole && fits && chain::judge(head, term, proposal, number, predecessor, &self.bugs);
            if applies {
                if !self.bugs.has(Bug::LastWriteStays) {
                    self.last_write.clear();
                }
                let writes = self.writes_of(command)?;
                for op in writes.iter() {
                    match op_space(op) {
                        space @ Space::Log => {
                            return Err(
                                self.corrupt(format!("a command writes to the space {}", space.name()))
                            );
                        }
                        Space::Local => self.changes_state |= self.state.is_changed_by(op),
                        _ => {}
                    }
                }
                self.changes_state |= command.split.is_some() || command.merge.is_some();
                batch.append(&writes);
                if let Some(split) = &command.split {
                    self.split(split, batch)?;
                }
                if let Some(merge) = &command.merge {
                    let key = keys::range_state_key(self.group, RangeState::Descriptor);
                    batch.put(Space::Local, &key, &self.descriptor.insert(merge.merged()).encode());
                    self.merge = Some(merge.clone());
                }
                if let Some(load) = &command.load {
                    if proposal.commands.len() > 1 {
                        return Err(self.corrupt("a load shares its entry with other commands"));
                    }
                    self.load = Some(load.clone());
                }
                self.metrics.commands_applied.inc();
                self.env.cpu().charge(crate::load::MODELLED_APPLY);
            } else {
                self.metrics.commands_not_applied.inc();
            }
            verdicts.0.push(applies);
        }
        self.unpacked.clear();
        Ok(verdicts)
    }

    /// Splits the range in two. The new range begins with what every replica knows at this point of the log: the
    /// members, and a log whose first entry no replica has. So a replica that has not applied this split needs a
    /// snapshot. The new range gets no vote here. If the split is applied again after a crash, the vote and the log of
    /// the new range stay in the log engine unchanged.
    fn split(&mut self, split: &Split, batch: &mut WriteBatch) -> io::Result<()> {
        let Split { left, right } = split;
        let Some(now) = &self.descriptor else {
            return Err(self.corrupt("a split of a range without a descriptor"));
        };
        if !split.fits(self.group) {
            return Err(self.corrupt("a split whose descriptors do not fit the range"));
        }
        // The log decides the replicas, not the descriptor at evaluation.
        let side = |side: &RangeDescriptor| RangeDescriptor {
            replicas: now.replicas.clone(),
            generation: now.generation + 1,
            ..side.clone()
        };
        let split = Split { left: side(left), right: side(right) };
        self.neighbours.expect_guests(&split.left);
        put_split(batch, &split);
        let Split { left, right } = split;
        let key = keys::range_state_key(right.id, RangeState::Applied);
        batch.put(Space::Local, &key, &beginning(&right).encode());
        self.descriptor = Some(left);
        self.pending_splits.announce(&right);
        self.new_ranges.push(right);
        Ok(())
    }

    /// Answers all callers that wait for the batch, then opens the new ranges.
    fn answer(&mut self, waiting: &mut Waiting) {
        answer(waiting);
        for range in self.new_ranges.drain(..) {
            self.pending_splits.open(range);
        }
    }

    /// Writes the batch and the applied state. A committed entry must be applied: it may use the reserve of a full
    /// disk, and waits for free space if the reserve is used up too.
    async fn write(&mut self, batch: &mut WriteBatch) -> io::Result<()> {
        let key = keys::range_state_key(self.group, RangeState::Applied);
        batch.put(Space::Local, &key, &self.applied.encode());
        let changes_state = std::mem::take(&mut self.changes_state);
        if changes_state {
            self.state.begin_change();
        }
        let mut waiting = None;
        let mut written = self.try_to_write(batch).await;
        while self.log.waiting_for_room().must_wait(&written, &mut waiting) {
            tokio::time::sleep(DISK_FULL_RETRY).await;
            written = self.try_to_write(batch).await;
        }
        written.map_err(failed)?;
        if changes_state {
            self.state.end_change();
        }
        batch.clear();
        if let Some(last) = self.applied.last {
            self.log.applied(last.index);
            self.log_grown.tell(self.log.bytes());
        }
        self.applied_tx.send_replace(self.applied.last);
        Ok(())
    }

    async fn try_to_write(&self, batch: &mut WriteBatch) -> Result<(), Error> {
        if batch.byte_len() <= INLINE_BYTES_MAX.get() {
            // A write without a sync takes microseconds, less than a change of thread. But a write stall can take
            // seconds. A few ranges that waited for it here would block all threads of the node, and so its heartbeats.
            let written = self.data.write_unless_stalled(batch);
            self.env.catch_up().await;
            if written? {
                return Ok(());
            }
        }
        let (data, moved) = (self.data.clone(), std::mem::take(batch));
        let work = move || (data.write_reserved(&moved, false), moved);
        let (written, moved) = self.env.run_blocking(work).await;
        *batch = moved;
        written
    }

    fn meta(&self) -> io::Result<SnapshotMeta> {
        Ok(SnapshotMeta {
            last_log_id: self.applied.last.map(log_id_to),
            last_membership: stored_membership_to(&self.applied).map_err(|e| self.corrupt(e))?,
        })
    }
}

impl Drop for StateMachine {
    fn drop(&mut self) {
        // A later entry of their batch has failed, so these ranges were never written. Their keys would stay taken.
        for range in self.new_ranges.drain(..) {
            self.pending_splits.opened(range.id);
        }
    }
}

/// The applied state of a new range without a log: its members, and a first entry that no replica has. The entry
/// stands for the initial data. A replica without these data needs a snapshot.
pub(crate) fn beginning(range: &RangeDescriptor) -> Applied {
    let begin = Some(LogId::default());
    let nodes = range.replicas.iter().map(|replica| replica.node).collect();
    let membership = Membership { configs: vec![range.voters().collect()], nodes };
    Applied { last: begin, membership_id: begin, membership, chain: ChainHead::default() }
}

/// In a joint configuration, only nodes in both sets count as voters: the change may still fail.
fn replicas(membership: &Membership) -> Vec<ReplicaDescriptor> {
    let votes = |node| membership.configs.iter().all(|config| config.contains(node));
    membership.nodes.iter().map(|node| ReplicaDescriptor { node: *node, voter: votes(node) }).collect()
}

fn op_space(op: Op<'_>) -> Space {
    match op {
        Op::Put { space, .. } | Op::Delete { space, .. } | Op::DeleteRange { space, .. } => space,
    }
}

type Waiting = Vec<(ApplyResponder<Types>, Verdicts)>;

fn answer(waiting: &mut Waiting) {
    for (responder, verdicts) in waiting.drain(..) {
        responder.send(verdicts);
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = RangeSnapshot;
    type SnapshotBuilder = VirtualSnapshot;

    async fn applied_state(&mut self) -> Result<(Option<RaftLogId>, RaftStoredMembership), io::Error> {
        let membership = stored_membership_to(&self.applied).map_err(|e| self.corrupt(e))?;
        Ok((self.applied.last.map(log_id_to), membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        let mut batch = WriteBatch::new();
        let mut waiting: Waiting = Vec::new();
        let mut pending = false;
        while let Some((entry, responder)) = entries.try_next().await? {
            if let Some(trace) = trace_of(&entry) {
                trace.committed();
            }
            let is_command = matches!(entry.payload, openraft::EntryPayload::Normal(_));
            if self.bugs.has(Bug::SkipEntry) && is_command && responder.is_none() {
                self.bugs = Bugs::default();
                continue;
            }
            if let Err(violation) = self.check_follows(&entry) {
                self.neighbours.quarantine(self.group).await?;
                return Err(io::Error::other(violation));
            }
            if pending && (self.begins_batch(&entry) || self.reads_intents(&entry)) {
                self.write(&mut batch).await?;
                self.answer(&mut waiting);
            }
            let has_intents = !unpack::is_packed(&entry) || Box::pin(self.unpack(&entry)).await?;
            let verdicts = self.step(&entry, &mut batch);
            if verdicts.is_err() && !has_intents {
                // This replica differs from its leader, and is rebuilt.
                self.neighbours.quarantine(self.group).await?;
            }
            let verdicts = verdicts?;
            if self.load.is_some() {
                Box::pin(self.ingest_load()).await?;
            }
            waiting.extend(responder.map(|r| (r, verdicts)));
            pending = true;
            if self.bugs.has(Bug::AnswerBeforeApply) {
                answer(&mut waiting);
                tokio::task::yield_now().await;
            }
            let check = match &entry.payload {
                openraft::EntryPayload::Normal(proposal) => proposal.0.check,
                _ => None,
            };
            if self.merge.is_some() || check.is_some() || batch.byte_len() >= BATCH_BYTES.get() {
                let absorbed = match self.merge.take() {
                    Some(merge) => Some(self.neighbours.absorb(&merge, &mut batch).await?),
                    None => None,
                };
                self.write(&mut batch).await?;
                absorbed.into_iter().for_each(|absorbed| absorbed.written());
                if let (Some(check), Some(descriptor)) = (check, &self.descriptor) {
                    self.check_snapshots.take(check, descriptor, &self.applied, &*self.data);
                }
                pending = false;
                self.answer(&mut waiting);
            }
        }
        if pending {
            self.write(&mut batch).await?;
            self.answer(&mut waiting);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> VirtualSnapshot {
        self.has_snapshot = true;
        VirtualSnapshot(self.meta().map_err(|e| e.to_string()))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: RangeSnapshot,
    ) -> Result<(), io::Error> {
        let staged = match snapshot {
            RangeSnapshot::Staged(staged) => staged,
            // Snapshots of other nodes arrive in pieces.
            #[cfg(test)]
            RangeSnapshot::Here(contents) => snapshot::transfer(self.group, contents, self.data.clone()),
            _ => return Err(self.corrupt("a snapshot without data")),
        };
        if staged.applied.last.map(log_id_to) != meta.last_log_id {
            return Err(self.corrupt("the data of a snapshot do not match its last entry"));
        }
        let brings_keys =
            |old: &RangeDescriptor| !staged.descriptor.spans().iter().all(|span| old.has_span(span));
        if self.descriptor.as_ref().is_some_and(brings_keys) && !self.bugs.has(Bug::SnapshotOverNeighbours) {
            self.neighbours.remove_within(&staged.descriptor).await?;
        }
        self.neighbours.expect_guests(&staged.descriptor);
        self.last_write.clear();
        self.state.begin_change();
        let (data, group, old) = (self.data.clone(), self.group, self.descriptor.take());
        let install = || {
            let (data, old, staged) = (data.clone(), old.clone(), staged.clone());
            self.env.run_blocking(move || snapshot::install(&*data, group, old.as_ref(), &staged))
        };
        let mut waiting = None;
        let mut installed = install().await;
        while self.log.waiting_for_room().must_wait(&installed, &mut waiting) {
            tokio::time::sleep(DISK_FULL_RETRY).await;
            installed = install().await;
        }
        let lost_keys = installed.map_err(failed)?;
        self.state.end_change();
        base::sometimes!("a snapshot was installed");
        self.metrics.snapshots_installed.inc();
        if lost_keys {
            base::sometimes!("a snapshot skipped a split");
            self.pending_splits.lost();
        }
        let Staged { applied, descriptor, .. } = staged;
        (self.applied, self.descriptor) = (applied, Some(descriptor.clone()));
        self.has_snapshot = true;
        self.pending_handoff = None;
        self.replicas_tx.send_replace(Some(descriptor));
        self.applied_tx.send_replace(self.applied.last);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, RangeSnapshot>>, io::Error> {
        if !self.has_snapshot {
            return Ok(None);
        }
        let contents = self.data.snapshot().map_err(failed)?;
        Ok(Some(Snapshot { meta: self.meta()?, snapshot: RangeSnapshot::Here(contents) }))
    }
}

/// A snapshot that contains only the last applied entry.
pub(crate) struct VirtualSnapshot(Result<SnapshotMeta, String>);

impl RaftSnapshotBuilder<Types> for VirtualSnapshot {
    type SnapshotData = RangeSnapshot;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, RangeSnapshot>, io::Error> {
        let meta = self.0.clone().map_err(io::Error::other)?;
        Ok(Snapshot { meta, snapshot: RangeSnapshot::default() })
    }
}
