//! A *round* applies what writers have changed since the last one, step by step (S1 to S3).
//!
//! Each write commits together with the job's checkpoint, and only if that is still as the round has read it. So a round
//! may be stopped at any point, and the next one goes on there.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use base::map::{HashMap, HashSet};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::{DescriptorId, TableSpans};
use datum::error::sqlstate;
use datum::{Error, apart};
use exec_operators::RoutineRunner;
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::{corrupt, from_txn};
use exec_state::basics::planted::{self, Bug};
use exec_state::node::Node;
use exec_state::session::SessionShared;
use exec_state::session::builds::OwnedJob;
use exec_state::session::builds::records::{Checkpoint, Following, OpenRound, Work};
use jobs::{JobId, Jobs, Result, Standing, decode, encode};
use txn::{ExportOptions, ExportStream, OwnWrites, Read, TxnOptions};

use super::context::BuildContext;
use super::large_values::Divider;
use super::task::{Entry, Moment, Task};

/// The pause after an error of the cluster.
const AGAIN_AFTER: Duration = Duration::from_millis(250);
/// Without an index, so many removed keys are searched one by one. For more, all rows are checked again.
const SEARCHES_MAX: usize = 2;

base::threshold! {
    /// How much of the concurrent changes an online build reads before it applies them.
    BATCH_BYTES: u64 = 2 << 20, Bytes "ddl.catch_up_bytes", drawn (1 << 10)..=(16 << 10);
}

pub(super) async fn now(node: &Node) -> datum::Result<Timestamp> {
    node.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))
}

/// Runs the rounds of a session's builds.
#[derive(Clone, Copy)]
pub(super) struct Follower<'a> {
    pub node: &'a Arc<Node>,
    pub shared: &'a SessionShared,
    pub runner: &'static dyn RoutineRunner,
}

/// A round that is complete.
pub(super) struct Round {
    /// The builds hold for the published rows at this time.
    pub at: Timestamp,
    /// The number of changed rows that the steps have read.
    pub changes: usize,
    /// For each job, the number of keys in the targets of each step.
    pub keys: Vec<Vec<u64>>,
}

impl Follower<'_> {
    /// One round of these jobs, in their order. `None` if one is paused, or the cluster cannot do the work now.
    pub async fn round(self, jobs: &[Arc<OwnedJob>]) -> datum::Result<Option<Round>> {
        let mut current = 0;
        match self.try_round(jobs, &mut current).await {
            Ok(round) => Ok(Some(round)),
            Err(jobs::Error::Interrupted(error)) if error.code() != sqlstate::DISK_FULL => {
                tracing::debug!(%error, "a round of a schema change is tried again");
                tokio::time::sleep(AGAIN_AFTER).await;
                Ok(None)
            }
            Err(error) => match jobs.get(current) {
                Some(job) => Err(super::partner::fail(self.node, self.shared, job, error.into_sql()).await),
                None => Err(error.into_sql()),
            },
        }
    }

    /// `current` is the position of the job that an error belongs to.
    async fn try_round(self, jobs: &[Arc<OwnedJob>], current: &mut usize) -> Result<Round> {
        let mut checkpoints = Vec::with_capacity(jobs.len());
        for (at, job) in jobs.iter().enumerate() {
            *current = at;
            checkpoints.push(checkpoint_of(job.id, self.node.durable_jobs.standing(job.id).await?)?);
        }
        // After these reads the clock is above all positions.
        let mut round = Round { at: now(self.node).await?, changes: 0, keys: Vec::new() };
        for (at, (job, stored)) in jobs.iter().zip(checkpoints).enumerate() {
            *current = at;
            let context = BuildContext::open(self.node, job.details.clone(), self.runner).await?;
            let Checkpoint::Following(state) = decode(&stored)? else {
                return Err(corrupt("a schema change follows rows that it has not copied").into());
            };
            let mut job = JobRound { context: &context, id: job.id, stored, state, changes: 0 };
            job.run(round.at).await?;
            round.changes += job.changes;
            round.keys.push(job.state.positions.iter().map(|position| position.keys).collect());
        }
        Ok(round)
    }
}

/// The checkpoint of a job that runs. It is empty if there is none.
pub(super) fn checkpoint_of(JobId(id): JobId, standing: Standing) -> Result<Bytes> {
    Err(match standing {
        Standing::Running(checkpoint) => return Ok(checkpoint.unwrap_or_default()),
        Standing::Paused(_) => {
            jobs::Error::Interrupted(Error::new(sqlstate::LOCK_NOT_AVAILABLE, format!("job {id} is paused")))
        }
        Standing::Committed => jobs::Error::Failed(super::partner::committed_elsewhere(JobId(id))),
        Standing::Stopped(error) => jobs::Error::Failed(
            error.unwrap_or_else(|| Error::new(sqlstate::QUERY_CANCELED, format!("job {id} was canceled"))),
        ),
    })
}

/// Makes the ranges of a span list their changed keys for a while. A target may share its range with the rows, and
/// without such a list, its writes would make the first round scan them all.
pub(super) async fn expect_round(node: &Node, span: Span, after: Timestamp) -> Result<()> {
    let mut stream = node.coordinator.export(ExportOptions { span, after, upto: after, all_versions: false });
    while stream.next_page().await?.is_some() {}
    Ok(())
}

/// The newest version of each key that has changed in an interval. `None` is a tombstone.
struct Changes {
    stream: ExportStream,
    waiting: VecDeque<(Key, Option<Bytes>)>,
    has_ended: bool,
    rows_max: usize,
}

impl Changes {
    fn new(context: &BuildContext, span: Span, after: Timestamp, upto: Timestamp) -> Changes {
        let has_ended = span.is_empty() || upto <= after;
        let index = TableSpans::around(&span.start).and_then(|spans| Some((spans.storage, spans.index?)));
        let options = ExportOptions { span, after, upto, all_versions: false };
        let stream =
            context.node.coordinator.export(options).only(index.map(|it| proto::ShardFilter::new([it])));
        Changes { stream, waiting: VecDeque::new(), has_ended, rows_max: context.batch_rows }
    }

    /// Empty at the end.
    async fn next(&mut self) -> Result<Vec<(Key, Option<Bytes>)>> {
        let mut bytes = 0;
        while !self.has_ended && self.waiting.len() <= self.rows_max && bytes < BATCH_BYTES.get() {
            let page = self.stream.next_page().await?;
            self.has_ended = page.is_none();
            for version in page.unwrap_or_default() {
                bytes += version.bytes();
                self.waiting.push_back((version.key, version.value));
            }
        }
        // The large values of a batch are fetched, and a rewrite holds them until it has written the batch.
        let (mut count, mut referenced) = (0, 0_u64);
        while count < self.waiting.len().min(self.rows_max) && referenced < BATCH_BYTES.get() {
            let value = self.waiting[count].1.as_deref().unwrap_or_default();
            referenced = referenced.saturating_add(apart::referenced_bytes(value));
            count += 1;
        }
        Ok(self.waiting.drain(..count).collect())
    }

    fn is_done(&self) -> bool {
        self.has_ended && self.waiting.is_empty()
    }
}

/// What some changed rows mean for the targets.
#[derive(Default)]
struct Delta {
    removed: Vec<Entry>,
    /// Keys that their rows had before too, with another value.
    replaced: Vec<Entry>,
    added: Vec<Entry>,
    /// The rows of `added`, and the time at which the source had them.
    rows: Vec<(Key, Bytes)>,
    read_ts: Timestamp,
}

/// The round of one job.
struct JobRound<'c> {
    context: &'c BuildContext,
    id: JobId,
    /// The checkpoint as it is stored.
    stored: Bytes,
    /// It may be ahead of that by changes that have needed no write.
    state: Following,
    changes: usize,
}

impl JobRound<'_> {
    async fn run(&mut self, published: Timestamp) -> Result<()> {
        let (context, found) = (self.context, self.stored.clone());
        if let Some(open) = self.state.open.clone() {
            base::sometimes!("a round of a schema change was continued");
            self.apply(open).await?;
        }
        for (at, step) in context.details.steps.iter().enumerate() {
            let moment = Moment { published, derived: now(&context.node).await? };
            if step.targets.is_empty() {
                self.check(at, moment).await?;
            } else {
                let (upto, resume) = (moment.of(step.derived.source), step.source.start.clone());
                self.apply(OpenRound { step: at, upto, is_inserting: false, resume }).await?;
            }
        }
        if self.stored != found && self.stored == encode(&Checkpoint::Following(self.state.clone())) {
            // The last write of this round has stored all of it.
            return Ok(());
        }
        // Also without changes: that stops a write of an earlier round which is still under way.
        self.write(Delta::default(), None).await
    }

    /// Brings the targets of a step to the rows at `open.upto`.
    async fn apply(&mut self, mut open: OpenRound) -> Result<()> {
        let (context, at) = (self.context, open.step);
        let (source, after) = (&context.details.steps[at].source, self.state.positions[at].source);
        let mut is_fresh = !open.is_inserting && open.resume == source.start;
        let mut changes =
            Changes::new(context, Span::new(open.resume.clone(), source.end.clone()), after, open.upto);
        let mut batch = changes.next().await?;
        let task = if batch.is_empty() && is_fresh { None } else { Some(Task::new(context, at)?) };
        while let Some(task) = &task {
            let Some((last, _)) = batch.last() else {
                if open.is_inserting {
                    break;
                }
                open = OpenRound { is_inserting: true, resume: source.start.clone(), ..open };
                changes = Changes::new(context, source.clone(), after, open.upto);
                batch = changes.next().await?;
                continue;
            };
            open.resume = last.next();
            self.changes += if open.is_inserting { 0 } else { batch.len() };
            let mut delta = delta(task, batch, after, open.upto).await?;
            let is_whole = std::mem::take(&mut is_fresh) && changes.is_done();
            if is_whole {
                (self.state.positions[at].source, self.state.open) = (open.upto, None);
            } else {
                base::sometimes!("a round of a schema change had several batches");
                match open.is_inserting != planted::on(Bug::InsertBeforeDelete) {
                    true => delta.removed.clear(),
                    false => (delta.added, delta.replaced) = (Vec::new(), Vec::new()),
                }
                self.state.open = Some(open.clone());
            }
            let keys = &mut self.state.positions[at].keys;
            *keys = (*keys + delta.added.len() as u64).saturating_sub(delta.removed.len() as u64);
            if !(delta.removed.is_empty() && delta.replaced.is_empty() && delta.added.is_empty()) {
                self.write(delta, Some(task)).await?;
            }
            if is_whole {
                break;
            }
            batch = changes.next().await?;
        }
        (self.state.positions[at].source, self.state.open) = (open.upto, None);
        Ok(())
    }

    /// Checks what has changed, for a step that writes nothing.
    async fn check(&mut self, at: usize, moment: Moment) -> Result<()> {
        let (context, position) = (self.context, self.state.positions[at]);
        let step = &context.details.steps[at];
        let (source, referenced) = (moment.of(step.derived.source), moment.of(step.derived.referenced));
        let mut changes = Changes::new(context, step.source.clone(), position.source, source);
        while !changes.is_done() {
            let batch = changes.next().await?;
            self.changes += batch.len();
            let rows: Vec<_> = batch.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
            if !rows.is_empty() {
                Task::new(context, at)?.check(&rows, moment).await?;
            }
        }
        if let Work::ForeignKey { rows, .. } = &step.work
            && !planted::on(Bug::MissRemovedKey)
        {
            self.check_referenced(at, rows, position.referenced, moment).await?;
        }
        let position = &mut self.state.positions[at];
        (position.source, position.referenced) = (source, referenced);
        Ok(())
    }

    /// Checks that no row references a key that has been removed from these tables.
    async fn check_referenced(
        &mut self,
        at: usize,
        tables: &[(u32, Span)],
        after: Timestamp,
        moment: Moment,
    ) -> Result<()> {
        let context = self.context;
        let (upto, mut searches) = (moment.of(context.details.steps[at].derived.referenced), 0);
        for (table, span) in tables {
            let mut changes = Changes::new(context, span.clone(), after, upto);
            while !changes.is_done() {
                let batch = changes.next().await?;
                if batch.is_empty() {
                    continue;
                }
                self.changes += batch.len();
                let task = Task::new(context, at)?;
                let mut view = task.view(after).await?;
                let keys: Vec<Key> = batch.iter().map(|(key, _)| key.clone()).collect();
                let old = view.cx().tx.get(&keys, Read::Untracked(OwnWrites::BeforeStatement)).await?;
                let pairs =
                    batch.into_iter().zip(old).filter_map(|((key, new), old)| Some(((key, old?), new)));
                let pairs: Vec<_> = pairs.collect();
                let removed = task.removed_keys(DescriptorId(*table), &pairs, upto, &mut view).await?;
                searches += removed.len();
                if searches > SEARCHES_MAX && !task.finds_references() {
                    return Ok(task.check_span(&task.step.source, moment).await?);
                }
                task.check_removed(DescriptorId(*table), &removed, moment).await?;
            }
        }
        Ok(())
    }

    /// Commits a change of the targets with the state. Each key must be as the old rows say (S4).
    async fn write(&mut self, delta: Delta, task: Option<&Task<'_>>) -> Result<()> {
        let coordinator = &self.context.node.coordinator;
        let mut txn = coordinator.wait_begin(TxnOptions::default()).await?;
        txn.begin_statement()?;
        if checkpoint_of(self.id, Jobs::standing_in(&mut txn, self.id).await?)? != self.stored {
            return Err(jobs::Error::Interrupted(serialization_failure()));
        }
        let Delta { removed, replaced, added, rows, read_ts } = delta;
        let keys: Vec<Key> = removed.iter().chain(&replaced).chain(&added).map(|it| it.key.clone()).collect();
        let found = txn.get(&keys, None).await?;
        if let Some(task) = task {
            let (present, absent) = found.split_at(removed.len() + replaced.len());
            if present.iter().any(Option::is_none) {
                return Err(task.differs().into());
            }
            let (freed, mut taken): (HashSet<&Key>, HashSet<&Key>) =
                (removed.iter().map(|entry| &entry.key).collect(), HashSet::default());
            for (entry, stored) in added.iter().zip(absent) {
                if stored.is_some() && !freed.contains(&entry.key) || !taken.insert(&entry.key) {
                    return Err(task.duplicate(&rows[entry.row], &entry.key, read_ts).await?.into());
                }
            }
            // LV4
            for (key, stored) in keys.iter().zip(present.iter().flatten()) {
                for (column, _) in apart::references(stored)? {
                    txn.delete(apart::key(key.as_bytes(), column))?;
                }
            }
            for entry in &removed {
                txn.delete(entry.key.clone())?;
            }
            let divider = Divider::new(task.step);
            for entry in replaced.iter().chain(&added) {
                for (key, value) in divider.divide(entry.key.clone(), entry.value.clone())? {
                    txn.put(key, value)?;
                }
            }
        }
        let next = encode(&Checkpoint::Following(self.state.clone()));
        Jobs::save_in(&mut txn, self.id, next.clone())?;
        if let Some(at) = txn.commit().await?.commit_ts {
            // Later steps read these keys at the time of the clock, without an uncertainty interval.
            coordinator.clock().update(at).map_err(txn::Error::from)?;
        }
        self.stored = next;
        Ok(())
    }
}

/// Compares the keys that rows gave at `after` with those that their new versions at `upto` give.
async fn delta(
    task: &Task<'_>,
    changes: Vec<(Key, Option<Bytes>)>,
    after: Timestamp,
    upto: Timestamp,
) -> datum::Result<Delta> {
    let mut view = task.view(after).await?;
    let keys: Vec<Key> = changes.iter().map(|(key, _)| key.clone()).collect();
    let stored = view.cx().tx.get(&keys, Read::Untracked(OwnWrites::BeforeStatement)).await?;
    let old_rows: Vec<_> =
        keys.into_iter().zip(stored).filter_map(|(key, value)| Some((key, value?))).collect();
    let rows: Vec<_> = changes.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    let old = task.entries(&old_rows, after, &mut view).await?;
    let new = task.entries(&rows, upto, &mut view).await?;
    let mut delta = Delta::default();
    let mut left: HashMap<&Key, &Entry> = old.iter().map(|entry| (&entry.key, entry)).collect();
    for entry in new {
        // The same key of another row is a deletion and an insertion.
        match left.get(&entry.key).copied().filter(|old| old_rows[old.row].0 == rows[entry.row].0) {
            Some(old) => {
                left.remove(&entry.key);
                delta.replaced.extend((old.value != entry.value).then_some(entry));
            }
            None => delta.added.push(entry),
        }
    }
    let is_left = |entry: &&Entry| left.contains_key(&entry.key);
    delta.removed = old.iter().filter(is_left).cloned().collect();
    Ok(Delta { rows, read_ts: upto, ..delta })
}
