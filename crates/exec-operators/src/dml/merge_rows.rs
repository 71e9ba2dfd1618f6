//! [`MergeRows`]: the input of MERGE under READ COMMITTED. Each row that it changes is locked, and as it is then (RC2).
//!
//! The snapshot's version of a row decides whether it is locked. So the WHEN clauses are evaluated here.

use std::collections::VecDeque;

use base::Key;
use base::map::HashMap;
use catalog::{RelationKind, TableDescriptor};
use datum::{Batch, Result, apart};
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::kv::{ChangedRow, ChangedRows};
use sql::plan::{MergeAction, MergeStep, Plan};

use super::RowWriter;
use super::key_locks::{self, MergeLocks};
use super::key_set::KeySet;
use super::merge::merge_action;
use crate::recheck::{MergeRecheck, PROMPT_RECHECKS_MAX, are_enough_to_recheck, matched_key};
use crate::{Cx, OneByOne, Operator, eval_rows};

type Actions<'p> = VecDeque<&'p MergeAction>;

pub(super) struct MergeRows<'p> {
    plan: &'p Plan,
    steps: &'p [MergeStep],
    /// The action for each row of the last batch.
    pub actions: Actions<'p>,
    /// The keys of the rows that have changed. A recheck gives all the input for such a row.
    changed: Option<KeySet>,
    /// Those that still need their recheck.
    pending: Vec<ChangedRow>,
    rechecks: usize,
    /// The pending rows wait for the end of the input, see [`MergeRecheck::is_early`].
    is_early: bool,
    is_input_done: bool,
}

impl<'p> MergeRows<'p> {
    /// `None` if the statement rechecks nothing. Call it before the plan begins.
    pub fn new(
        plan: &'p Plan,
        table: &TableDescriptor,
        steps: &'p [MergeStep],
        cx: &mut Cx<'_>,
    ) -> Option<Box<MergeRows<'p>>> {
        if !cx.tx.txn().rules().rechecks_after_wait
            || cx.tx.txn().keeps_snapshot()
            || matches!(table.kind, RelationKind::View { .. })
            || !steps.iter().any(|step| needs_lock(&step.action))
        {
            return None;
        }
        MergeRecheck::prepare(plan, table, cx);
        Some(Box::new(MergeRows {
            plan,
            steps,
            actions: Actions::new(),
            changed: None,
            pending: Vec::new(),
            rechecks: 0,
            is_early: false,
            is_input_done: false,
        }))
    }

    /// The next rows of the plan, whose operator is `input`.
    pub async fn next(
        &mut self,
        input: &mut OneByOne<'_>,
        writer: &RowWriter,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Batch>> {
        loop {
            let values = self
                .pending
                .iter()
                .map(|row| row.newest.as_ref().map_or(0, |(_, value)| apart::whole_len(value)));
            let batch = if !self.pending.is_empty()
                && (self.is_input_done || !self.is_early && are_enough_to_recheck(values))
            {
                let (batch, _) = super::boxed(self.recheck(writer, cx)).await?;
                self.actions = actions(self.steps, &batch, cx).await?;
                batch
            } else if self.is_input_done {
                return Ok(None);
            } else if let Some(batch) = input.next(cx).await? {
                self.lock(batch, writer, cx).await?
            } else {
                self.is_input_done = true;
                continue;
            };
            if self.rechecks > 0 {
                // The new version of a row may be deleted, where the old one was locked for an update.
                let mut deleted = Vec::new();
                for (row, action) in batch.rows().zip(&self.actions) {
                    if matches!(action, MergeAction::Delete) {
                        deleted.extend(matched_key(row, writer, cx)?);
                    }
                }
                super::boxed(key_locks::lock(writer.table(), deleted, cx)).await?;
            }
            if !batch.is_empty() {
                return Ok(Some(batch));
            }
            cx.yield_point().await?;
        }
    }

    /// Locks the rows of a batch that are to be changed. Returns the batch as it is then.
    async fn lock(&mut self, mut batch: Batch, writer: &RowWriter, cx: &mut Cx<'_>) -> Result<Batch> {
        if let Some(changed) = &self.changed {
            let mut are_new = Vec::with_capacity(batch.len());
            for row in batch.rows() {
                are_new.push(!matched_key(row, writer, cx)?.map_or(Ok(false), |key| changed.contains(&key))?);
            }
            batch.retain(|at| are_new[at]);
        }
        self.actions = actions(self.steps, &batch, cx).await?;
        let mut locks = MergeLocks::default();
        for (row, action) in batch.rows().zip(&self.actions) {
            if needs_lock(action)
                && let Some(key) = matched_key(row, writer, cx)?
            {
                locks.add_for(key, writer.table(), (action, row), cx);
            }
        }
        if locks.keys.is_empty() {
            return Ok(batch);
        }
        let lock = locks.options(cx);
        let ChangedRows { rows, untraced } = cx.tx.lock_and_compare(&locks.keys, lock).await?;
        if let Some(key) = untraced {
            return Err(cx.tx.conflict_at(key).into());
        }
        locks.granted(cx);
        if rows.is_empty() || planted::on(Bug::SkipRecheck) {
            return Ok(batch);
        }
        super::boxed(self.replace_changed(batch, rows, writer, cx)).await
    }

    /// Replaces the rows of a batch that contain a changed row, or leaves them to a later recheck.
    async fn replace_changed(
        &mut self,
        batch: Batch,
        changed: Vec<ChangedRow>,
        writer: &RowWriter,
        cx: &mut Cx<'_>,
    ) -> Result<Batch> {
        let keys: Vec<Key> = changed.iter().map(|row| row.key.clone()).collect();
        for key in &keys {
            self.changed.get_or_insert_default().insert(key.clone(), cx)?;
        }
        self.pending.extend(changed);
        self.is_early = self.is_early || MergeRecheck::is_early(self.plan, writer.table(), cx);
        let (rechecked, counts) = match !self.is_early && self.rechecks < PROMPT_RECHECKS_MAX.get() {
            true => self.recheck(writer, cx).await?,
            false => (Batch::new(batch.width()), vec![0; keys.len()]),
        };
        let new_actions = actions(self.steps, &rechecked, cx).await?;
        let mut rechecked = rechecked.into_rows().zip(new_actions);
        let mut counts: HashMap<Key, usize> = keys.into_iter().zip(counts).collect();
        let mut out = Batch::with_capacity(batch.width(), batch.len());
        let mut rows = Vec::with_capacity(batch.len());
        for (row, action) in batch.into_rows().zip(std::mem::take(&mut self.actions)) {
            match matched_key(&row, writer, cx)?.and_then(|key| counts.get_mut(&key)) {
                Some(count) => rows.extend(rechecked.by_ref().take(std::mem::take(count))),
                None => rows.push((row, action)),
            }
        }
        for (row, action) in rows.into_iter().chain(rechecked) {
            out.push(row);
            self.actions.push_back(action);
        }
        Ok(out)
    }

    /// See [`MergeRecheck::rows`].
    async fn recheck(&mut self, writer: &RowWriter, cx: &mut Cx<'_>) -> Result<(Batch, Vec<usize>)> {
        let mut changed = std::mem::take(&mut self.pending);
        self.rechecks += 1;
        match MergeRecheck::of(self.plan, writer.table(), self.steps) {
            Some(recheck) => recheck.rows(&changed, writer, cx).await,
            None => Err(cx.tx.conflict_at(changed.swap_remove(0).key).into()),
        }
    }
}

fn needs_lock(action: &MergeAction) -> bool {
    matches!(action, MergeAction::Update(_) | MergeAction::Delete)
}

async fn actions<'p>(steps: &'p [MergeStep], batch: &Batch, cx: &mut Cx<'_>) -> Result<Actions<'p>> {
    let (mut actions, session) = (Actions::with_capacity(batch.len()), cx.session().clone());
    eval_rows(cx, |eval| {
        while actions.len() < batch.len() {
            let action = merge_action(steps, batch.row(actions.len()), eval)?;
            session.row_done();
            actions.push_back(action);
        }
        Ok(())
    })
    .await?;
    Ok(actions)
}
