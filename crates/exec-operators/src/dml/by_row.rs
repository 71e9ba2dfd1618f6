//! INSERT, UPDATE, DELETE and MERGE row by row: for triggers, CHECK OPTION, and subqueries in ON CONFLICT.

use base::Key;
use base::map::HashSet;
use catalog::{RelationKind, TriggerEvent};
use datum::volatility::Volatility;
use datum::{Batch, Datum, Error, Result};
use sql::plan::{MergeAction, MergeStep, OnConflict, Plan, PlanKind, RowLock, RowPlan, RowStep};
use sql_eval::Expr;
use txn::Read;

use super::arbiters::Arbiters;
use super::changed::{ReadAt, is_upserted_twice};
use super::insert::{conflicting_row, returning, updated_twice};
use super::key_locks::MergeLocks;
use super::key_set::KeySet;
use super::merge::{Change, merge_action};
use super::merge_rows::MergeRows;
use super::target::Target;
use super::{TargetRows, boxed, build_target, key_locks, postponed};
use crate::calls_ahead::{self, CallsAhead};
use crate::{Cx, Next, OneByOne, Operator, build, eval_rows};

pub(crate) struct ByRow<'p> {
    write: &'p Plan,
    plans: &'p [RowPlan],
    running: Option<Running<'p>>,
}

/// The state after the BEFORE STATEMENT triggers.
struct Running<'p> {
    target: Target<'p>,
    input: OneByOne<'p>,
    /// How UPDATE and DELETE get their rows, and how they lock them.
    found: Option<(TargetRows, RowLock)>,
    /// The operations, in the order of their BEFORE STATEMENT triggers.
    events: Vec<TriggerEvent>,
    returning: &'p [Expr],
    /// The primary keys of rows that must not be changed a second time.
    touched: KeySet,
    /// The rows of the batch that MERGE has locked together.
    locked: HashSet<Key>,
    /// Set if it locks all its rows here instead.
    merge_rows: Option<Box<MergeRows<'p>>>,
    calls_ahead: CallsAhead,
}

impl<'p> ByRow<'p> {
    pub fn new(write: &'p Plan, plans: &'p [RowPlan]) -> ByRow<'p> {
        ByRow { write, plans, running: None }
    }
}

impl Operator for ByRow<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.running.is_none() {
                let running = Running::new(self.write, self.plans, cx)?;
                for event in &running.events {
                    running.target.operation(*event).before_statement(cx).await?;
                }
                self.running = Some(running);
            }
            let Some(running) = &mut self.running else { return Ok(None) };
            let mut out = Batch::new(running.returning.len());
            while let Some(mut batch) = running.next_batch(cx).await? {
                if let (Some(writer), Some((found, lock))) = (&running.target.writer, running.found) {
                    batch =
                        super::update::targets(batch, writer, found, lock, &mut running.touched, cx).await?;
                }
                let is_many = batch.len() > 1 && cx.tx.may_batch_far_reads();
                let mut arbiters =
                    if is_many { boxed(running.arbiters(self.write, &batch, cx)).await? } else { None };
                if is_many
                    && running.merge_rows.is_none()
                    && let PlanKind::Merge { steps, .. } = &self.write.kind
                {
                    boxed(running.lock_matched(steps, &batch, cx)).await?;
                }
                for (position, input) in batch.rows().enumerate() {
                    if let Some(arbiters) = &mut arbiters {
                        arbiters.before_row(position, cx).await?;
                    }
                    if is_many {
                        running.calls_ahead.before_row(batch.len() - position - 1, cx.tx.tx());
                    }
                    let written = running.write(self.write, input, cx).await?;
                    if running.calls_ahead.is_watching() {
                        let later: Vec<&[Datum]> = batch.rows().skip(position + 1).collect();
                        boxed(running.calls_ahead.read_ahead(input, &later, cx)).await;
                    }
                    calls_ahead::end_row(cx);
                    if let Some(row) = written {
                        cx.state.affected += 1;
                        returning(std::iter::once(&row[..]), running.returning, &mut out, cx).await?;
                    }
                    cx.yield_point().await?;
                }
                if arbiters.is_some() {
                    Arbiters::end(cx);
                }
                if !out.is_empty() {
                    return Ok(Some(out));
                }
            }
            for event in std::mem::take(&mut running.events).into_iter().rev() {
                running.target.operation(event).after_statement(cx).await?;
            }
            Ok(None)
        })
    }
}

impl<'p> Running<'p> {
    fn new(write: &'p Plan, plans: &'p [RowPlan], cx: &mut Cx<'_>) -> Result<Running<'p>> {
        let ordinals = |set: &[(usize, Expr)]| set.iter().map(|(at, _)| *at).collect::<Vec<usize>>();
        let mut assigned = Vec::new();
        let (table, input, checks, returning, events): (_, _, &[_], &[_], _) = match &write.kind {
            PlanKind::Insert { table, input, on_conflict, checks, returning, .. } => {
                let mut events = vec![TriggerEvent::Insert];
                if let Some(OnConflict::Update { set, .. }) = on_conflict {
                    assigned = ordinals(set);
                    events.push(TriggerEvent::Update);
                }
                (table, input, checks, returning, events)
            }
            PlanKind::Update { table, input, set, checks, returning } => {
                assigned = ordinals(set);
                (table, input, checks, returning, vec![TriggerEvent::Update])
            }
            PlanKind::Delete { table, input, returning } => {
                (table, input, &[], returning, vec![TriggerEvent::Delete])
            }
            PlanKind::Merge { table, input, steps, checks, returning } => {
                for step in steps {
                    if let MergeAction::Update(set) = &step.action {
                        assigned.extend(ordinals(set));
                    }
                }
                (table, input, checks, returning, MergeStep::events(steps))
            }
            _ => return Err(Error::internal("a plan that runs row by row does not write")),
        };
        let source: &Plan = input;
        let is_view = matches!(table.kind, RelationKind::View { .. });
        let (input, found) = match &write.kind {
            PlanKind::Update { set, .. } if !is_view => {
                let (input, found, lock) = key_locks::build_updated(input, table, set);
                (input, Some((found, lock)))
            }
            PlanKind::Delete { .. } if !is_view => {
                let (input, found) = build_target(input, table, RowLock::Update);
                (input, Some((found, RowLock::Update)))
            }
            _ => (build(input), None),
        };
        let mut target = Target::new(table, checks, plans, cx)?;
        target.assign(assigned.into_iter());
        if let PlanKind::Insert { row, .. } = &write.kind
            && (cx.tx.may_batch_far_reads() || table.region_column().is_some())
            && !target.may_replace_inserted(cx)
            && let Some(writer) = &mut target.writer
        {
            writer.random = postponed::random_columns(row, source);
        }
        let merge_rows = match &write.kind {
            PlanKind::Merge { steps, .. } => MergeRows::new(source, table, steps, cx),
            _ => None,
        };
        Ok(Running {
            target,
            input: OneByOne::new(input),
            calls_ahead: CallsAhead::default(),
            found,
            events,
            returning,
            touched: KeySet::default(),
            locked: HashSet::default(),
            merge_rows,
        })
    }

    async fn next_batch(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        match (&mut self.merge_rows, &self.target.writer) {
            (Some(rows), Some(writer)) => boxed(rows.next(&mut self.input, writer, cx)).await,
            _ => self.input.next(cx).await,
        }
    }

    /// The keys that ON CONFLICT will check for a batch of the input, if they can be known and should be claimed ahead.
    async fn arbiters(
        &mut self,
        write: &Plan,
        batch: &Batch,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Box<Arbiters>>> {
        let PlanKind::Insert { row, on_conflict: Some(conflict), .. } = &write.kind else { return Ok(None) };
        let Some(writer) = self.target.writer.as_ref().filter(|_| !self.target.may_replace_inserted(cx))
        else {
            return Ok(None);
        };
        let rows: Vec<Vec<Datum>> =
            batch.rows().map(|input| self.target.guessed_row(row, input, cx)).collect();
        if let Some(tree) = &writer.tree {
            for row in &rows {
                tree.lock_destination(row, cx).await?;
            }
        }
        Ok(Arbiters::of(writer, rows.iter().map(Vec::as_slice), conflict, cx))
    }

    /// Locks the rows that MERGE is known to change in one request, as it does for a table without triggers.
    async fn lock_matched(&mut self, steps: &[MergeStep], batch: &Batch, cx: &mut Cx<'_>) -> Result<()> {
        self.locked.clear();
        let is_volatile = |when: &Expr| when.volatility() == Volatility::Volatile;
        let are_known = !steps.iter().filter_map(|step| step.when.as_ref()).any(is_volatile);
        let Some(writer) = self.target.writer.as_ref().filter(|_| are_known) else { return Ok(()) };
        let mut locks = MergeLocks::default();
        for input in batch.rows() {
            let action = cx.guess(|cx| merge_action(steps, input, &cx.eval()));
            if let Some(action @ (MergeAction::Update(_) | MergeAction::Delete)) = action {
                let key = writer.key(&input[..self.target.table.columns.len()], cx)?;
                locks.add_for(key, self.target.table, (action, input), cx);
            }
        }
        if locks.keys.first().is_some_and(|key| cx.tx.may_claim_ahead(key)) {
            let lock = locks.options(cx);
            cx.tx.get(&locks.keys, Read::Lock(lock)).await?;
            self.locked.extend(locks.granted(cx));
        }
        Ok(())
    }

    /// Makes the change for a row of the input. Returns the input of RETURNING, unless nothing was written.
    async fn write(&mut self, write: &Plan, input: &[Datum], cx: &mut Cx<'_>) -> Result<Option<Vec<Datum>>> {
        let target = &self.target;
        let width = target.table.columns.len();
        match &write.kind {
            PlanKind::Insert { row, on_conflict, .. } => {
                let row = eval_rows(cx, |eval| target.inserted_row(row, input, eval)).await?;
                match on_conflict {
                    Some(conflict) if target.writer.is_some() => self.upsert(row, conflict, cx).await,
                    _ => target.insert(row, cx).await,
                }
            }
            PlanKind::Update { set, .. } => {
                let new = eval_rows(cx, |eval| target.updated_row(set, input, eval)).await?;
                let new = target.update(&input[..width], new, ReadAt::statement(cx), cx).await?;
                Ok(new.map(|new| [&new[..], &input[width..]].concat()))
            }
            PlanKind::Merge { steps, .. } => Ok(self.merge(steps, input, cx).await?.returned(input, width)),
            _ => Ok(target.delete(&input[..width], ReadAt::statement(cx), cx).await?.then(|| input.to_vec())),
        }
    }

    /// Inserts a row, or runs the action of ON CONFLICT. Returns the written row, then the replaced one or NULLs.
    async fn upsert(
        &mut self,
        row: Vec<Datum>,
        conflict: &OnConflict,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        let target = &self.target;
        let (Some(writer), Some(row)) = (&target.writer, target.propose(row, cx).await?) else {
            return Ok(None);
        };
        let lock = key_locks::on_conflict(writer.table(), conflict);
        let Some(old) = conflicting_row(writer, &row, conflict, lock, cx).await? else {
            self.touched.insert(writer.key(&row, cx)?, cx)?;
            target.insert_proposed(&row, cx).await?;
            return Ok(Some([&row[..], &vec![Datum::Null; row.len()]].concat()));
        };
        let OnConflict::Update { set, filter, .. } = conflict else { return Ok(None) };
        let (key, read_at) = (writer.key(&old, cx)?, ReadAt::now(cx));
        if self.touched.contains(&key)? {
            return Err(updated_twice());
        }
        if is_upserted_twice(&key, cx)? {
            // PostgreSQL runs a WITH query when the action reads it. So the row changes after the test for a second
            // change, and is left as it is.
            return if target.action_reads_with() { Ok(None) } else { Err(updated_twice()) };
        }
        target.run(RowStep::ConflictPolicy, (&row, &old), cx).await?;
        target.run(RowStep::ConflictView, (&row, &old), cx).await?;
        let both = [&old[..], &row[..]].concat();
        let applies = match (target.run(RowStep::ConflictFilter, (&row, &old), cx).await?, filter) {
            (Some(values), _) => values.first().and_then(Datum::as_bool) == Some(true),
            (None, Some(filter)) => eval_rows(cx, |eval| filter.eval_bool(&both, eval)).await?,
            (None, None) => true,
        };
        if !applies {
            return Ok(None);
        }
        let mut new = eval_rows(cx, |eval| target.updated_row(set, &both, eval)).await?;
        let values = target.run(RowStep::ConflictSet, (&row, &old), cx).await?.unwrap_or_default();
        set.iter().zip(values).for_each(|((at, _), value)| new[*at] = value);
        writer.tree.as_ref().map_or(Ok(()), |tree| tree.refuse_move(&new, cx))?;
        let new = target.update(&old, new, read_at, cx).await?;
        if let Some(new) = &new {
            self.touched.insert(writer.key(new, cx)?, cx)?;
        }
        Ok(new.map(|new| [new, old].concat()))
    }

    /// Runs the first WHEN clause of MERGE that applies. Returns what it has written.
    async fn merge(&mut self, steps: &[MergeStep], input: &[Datum], cx: &mut Cx<'_>) -> Result<Change> {
        let target = &self.target;
        let old = &input[..target.table.columns.len()];
        let action = match self.merge_rows.as_mut().and_then(|rows| rows.actions.pop_front()) {
            Some(action) => action,
            None => eval_rows(cx, |eval| merge_action(steps, input, eval)).await?,
        };
        let new = match action {
            MergeAction::Nothing => return Ok(Change::Nothing),
            MergeAction::Insert(row) => {
                let row = eval_rows(cx, |eval| target.inserted_row(row, input, eval)).await?;
                return Ok(target.insert(row, cx).await?.map_or(Change::Nothing, Change::Insert));
            }
            MergeAction::Update(set) => {
                Some(eval_rows(cx, |eval| target.updated_row(set, input, eval)).await?)
            }
            MergeAction::Delete => None,
        };
        // The rows of a view with INSTEAD OF triggers have no keys.
        let key = target.writer.as_ref().map(|writer| writer.key(old, cx)).transpose()?;
        if let Some(key) = &key {
            if self.touched.contains(key)? || super::changed::is_own_change(key, cx)? {
                return Err(super::merge::changed_twice());
            }
            if self.merge_rows.is_none() && !self.locked.contains(key) {
                let mut locks = MergeLocks::default();
                locks.add_for(key.clone(), target.table, (action, input), cx);
                let lock = locks.options(cx);
                cx.tx.get(&locks.keys, Read::Lock(lock)).await?;
                locks.granted(cx);
            }
        }
        let change = match new {
            Some(new) => target.update(old, new, ReadAt::statement(cx), cx).await?.map(Change::Update),
            None => target.delete(old, ReadAt::statement(cx), cx).await?.then_some(Change::Delete),
        };
        if let (Some(key), Some(_)) = (key, &change) {
            self.touched.insert(key, cx)?;
        }
        Ok(change.unwrap_or(Change::Nothing))
    }
}
