//! [`MergeRecheck`]: the input of MERGE for rows of its table that have changed since the snapshot.
//!
//! As in PostgreSQL, a changed row can lose its partners in the source, but gets no new ones:
//!
//! ```text
//!   in the snapshot           the newest version     then
//!   matched                   still matches          MATCHED
//!   matched                   no longer matches      NOT MATCHED BY SOURCE, and NOT MATCHED for the source's row
//!   matched                   is deleted             NOT MATCHED for the source's row
//!   not matched by source     exists                 NOT MATCHED BY SOURCE
//! ```
//! The join runs once for the old versions, and once for the new ones. The nodes above it then get the rows of this table
//! in place of the join's.

use std::collections::VecDeque;
use std::ops::Range;

use base::Key;
use base::map::HashMap;
use base::memory::Reservation;
use bytes::Bytes;
use catalog::TableDescriptor;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use exec_state::transaction::kv::ChangedRow;
use sql::plan::{ApplyKind, JoinKind, MergeAction, MergeStep, Plan, PlanKind};
use sql_eval::Expr;
use txn::Read;

use super::rerun::give_rows;
use super::route::Route;
use super::strategy::{Strategy, target_route};
use crate::dml::RowWriter;
use crate::dml::merge::merge_action;
use crate::{Cx, Operator, eval_rows, row_bytes};

/// The column by which the binder marks the rows of the source, if there is a WHEN NOT MATCHED BY SOURCE.
const SOURCE_MARK: &str = "present";

type Rows = VecDeque<Vec<Datum>>;

/// The input of a MERGE that can be rechecked.
pub(crate) struct MergeRecheck<'p> {
    route: Route<'p>,
    steps: &'p [MergeStep],
    strategy: Strategy,
    /// `None` if the optimiser needs no join for the source.
    join: Option<Join<'p>>,
}

/// A join on the route.
struct Join<'p> {
    node: &'p Plan,
    /// Where its output has the columns of the table.
    columns: Vec<usize>,
    /// All columns of the table's side, and of the other one.
    target: Range<usize>,
    source: Range<usize>,
    /// Whether it returns the rows of that side that have no partner.
    keeps_target: bool,
    keeps_source: bool,
}

impl<'p> MergeRecheck<'p> {
    /// Before the plan begins: keeps what a recheck will need.
    pub fn prepare(plan: &Plan, table: &TableDescriptor, cx: &mut Cx<'_>) {
        if let Some(route) = target_route(plan, table) {
            route.keep_sides(cx);
        }
    }

    /// Whether a recheck must wait for the end of the input, because it would lack rows of the source.
    pub fn is_early(plan: &Plan, table: &TableDescriptor, cx: &Cx<'_>) -> bool {
        target_route(plan, table).is_some_and(|route| route.has_open_side(cx))
    }

    /// `None` if the statement must run again instead.
    pub fn of(plan: &'p Plan, table: &TableDescriptor, steps: &'p [MergeStep]) -> Option<MergeRecheck<'p>> {
        let route = target_route(plan, table)?;
        let strategy = Strategy::of(&route, table);
        // Subqueries can become joins too, and the source can have joins of its own.
        let mut joins = joins(plan, table.columns.len());
        let has_mark =
            |join: &Join<'_>| join.node.columns[join.source.clone()].iter().any(|it| it.name == SOURCE_MARK);
        let found = (joins.iter().position(|join| join.keeps_source))
            .or_else(|| joins.iter().rposition(|join| join.keeps_target && has_mark(join)))
            .or_else(|| joins.iter().position(|join| !join.keeps_target));
        let join = found.map(|at| joins.swap_remove(at));
        let inserts = steps.iter().any(|step| matches!(step.action, MergeAction::Insert(_)));
        let lacks_join = inserts && !join.as_ref().is_some_and(|join| join.keeps_source);
        (strategy != Strategy::Restart && !lacks_join).then_some(MergeRecheck {
            route,
            steps,
            strategy,
            join,
        })
    }

    /// The input for these rows, and about how many of its rows each of them has caused.
    pub async fn rows(
        &self,
        changed: &[ChangedRow],
        writer: &RowWriter,
        cx: &mut Cx<'_>,
    ) -> Result<(Batch, Vec<usize>)> {
        base::sometimes!("a row of MERGE was evaluated again under READ COMMITTED");
        let mut memory = cx.state.memory.reservation();
        let is_rechecked = self.strategy == Strategy::Recheck;
        let newest = changed.iter().filter_map(|row| row.newest.clone().filter(|_| is_rechecked)).collect();
        let mut new = self.joined(newest, writer, &mut memory, cx).await?;
        let mut old = HashMap::default();
        if self.join.is_some() {
            let keys: Vec<Key> = changed.iter().map(|row| row.key.clone()).collect();
            let values = cx.tx.get(&keys, Read::Query).await?;
            let seen = keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect();
            old = self.joined(seen, writer, &mut memory, cx).await?;
        }
        let (mut rows, mut counts) = (Vec::new(), Vec::with_capacity(changed.len()));
        for row in changed {
            let new = row.newest.as_ref().and_then(|(key, _)| new.remove(key)).unwrap_or_default();
            let own = match &self.join {
                Some(join) => {
                    join.pair(self.acting(join, old.remove(&row.key).unwrap_or_default(), cx).await?, new)
                }
                None => new,
            };
            counts.push(own.len());
            rows.extend(own);
        }
        let mut out = Batch::new(self.route.plan.columns.len());
        match self.join.as_ref().filter(|_| !rows.is_empty()) {
            None => rows.into_iter().for_each(|row| out.push(row)),
            Some(join) => out = self.above(join, rows, cx).await?,
        }
        Ok((out, counts))
    }

    /// What the nodes above the join make of these rows.
    async fn above(&self, join: &Join<'p>, rows: Vec<Vec<Datum>>, cx: &mut Cx<'_>) -> Result<Batch> {
        give_rows(join.node, rows, cx).await?;
        let mut out = Batch::new(self.route.plan.columns.len());
        let mut above = self.route.rerun(self.route.plan, Vec::new());
        while let Some(batch) = above.next(cx).await? {
            out.append(batch);
        }
        cx.state.reruns.forget(join.node);
        Ok(out)
    }

    /// Among the pairs of an old version, those that would have changed it. The others stay without an action.
    async fn acting(&self, join: &Join<'p>, pairs: Rows, cx: &mut Cx<'_>) -> Result<Rows> {
        if pairs.len() <= 1 {
            return Ok(pairs);
        }
        let mut acting = Rows::new();
        for pair in pairs {
            let input = self.above(join, vec![pair.clone()], cx).await?;
            if input.is_empty() {
                continue;
            }
            let steps = self.steps;
            let action = eval_rows(cx, |eval| merge_action(steps, input.row(0), eval)).await?;
            if matches!(action, MergeAction::Update(_) | MergeAction::Delete) {
                acting.push_back(pair);
            }
        }
        Ok(acting)
    }

    /// What the join makes of these versions, by their keys.
    async fn joined(
        &self,
        versions: Vec<(Key, Bytes)>,
        writer: &RowWriter,
        memory: &mut Reservation,
        cx: &mut Cx<'_>,
    ) -> Result<HashMap<Key, Rows>> {
        let mut found: HashMap<Key, Rows> = HashMap::default();
        if versions.is_empty() {
            return Ok(found);
        }
        let (node, columns) = match &self.join {
            Some(join) => (join.node, join.columns.clone()),
            None => (self.route.plan, (0..writer.table().columns.len()).collect()),
        };
        let mut rerun = self.route.rerun(node, versions);
        while let Some(batch) = rerun.next(cx).await? {
            for row in batch.into_rows() {
                let target: Vec<Datum> = columns.iter().map(|at| row[*at].clone()).collect();
                if let Some(key) = matched_key(&target, writer, cx)? {
                    memory.grow(row_bytes(&row)).map_err(out_of_memory)?;
                    found.entry(key).or_default().push_back(row);
                }
            }
        }
        Ok(found)
    }
}

/// The key of the table's row with which a row of the input begins. `None` if it has only a row of the source.
pub(crate) fn matched_key(row: &[Datum], writer: &RowWriter, cx: &Cx<'_>) -> Result<Option<Key>> {
    let target = &row[..writer.table().columns.len()];
    (!target.iter().all(Datum::is_null)).then(|| writer.key(target, cx)).transpose()
}

impl Join<'_> {
    /// The rows for one changed row, from those that the join has returned for its old and its new version.
    fn pair(&self, old: Rows, mut new: Rows) -> Rows {
        if old.is_empty() {
            return old;
        }
        let without = |mut row: Vec<Datum>, side: &Range<usize>| {
            row[side.clone()].fill(Datum::Null);
            row
        };
        let (mut rows, mut sources) = (Rows::new(), Rows::new());
        for row in old {
            let source = &row[self.source.clone()];
            if self.keeps_target && source.iter().all(Datum::is_null) {
                continue;
            }
            match new.iter().position(|new| new[self.source.clone()] == *source) {
                Some(at) => rows.extend(new.remove(at)),
                None if self.keeps_source => sources.push_back(without(row, &self.target)),
                None => {}
            }
        }
        if self.keeps_target && rows.is_empty() {
            rows.extend(new.pop_front().map(|row| without(row, &self.source)));
        }
        rows.append(&mut sources);
        rows
    }
}

/// The joins that the first `width` columns of a plan have passed and that can run by themselves, from the top.
fn joins(plan: &Plan, width: usize) -> Vec<Join<'_>> {
    use JoinKind::{Anti, Full, Inner, Left, NullAwareAnti, Right, RightAnti, RightSemi, Semi};
    let (mut all, mut columns, mut next) = (Vec::new(), (0..width).collect::<Vec<usize>>(), Some(plan));
    while let Some(node) = next.take() {
        let (left, right, kind): (&Plan, Option<&Plan>, JoinKind) = match &node.kind {
            PlanKind::HashJoin { left, right, kind, .. }
            | PlanKind::NestedLoopJoin { left, right, kind, .. } => (left, Some(right), *kind),
            PlanKind::LookupJoin { left, kind, .. } => (left, None, *kind),
            PlanKind::Apply { input, inner, kind: ApplyKind::Lateral { outer, .. }, bind } => {
                (input, bind.is_empty().then_some(&**inner), if *outer { Left } else { Inner })
            }
            PlanKind::Project { input, exprs } => {
                let below =
                    |at: &usize| if let Expr::Column(at, _) = exprs[*at] { Some(at as usize) } else { None };
                let Some(found) = columns.iter().map(below).collect() else { break };
                (columns, next) = (found, Some(&**input));
                continue;
            }
            PlanKind::Filter { input, .. }
            | PlanKind::Sort { input, .. }
            | PlanKind::With { input, .. }
            | PlanKind::Apply { input, .. } => {
                next = Some(&**input);
                continue;
            }
            _ => break,
        };
        let (split, end) = (left.columns.len(), node.columns.len());
        let (keeps_left, keeps_right) = (matches!(kind, Left | Full), matches!(kind, Right | Full));
        let join = |target, source, keeps_target, keeps_source| Join {
            node,
            columns: columns.clone(),
            target,
            source,
            keeps_target,
            keeps_source,
        };
        match kind {
            Semi | Anti | NullAwareAnti => next = Some(left),
            RightSemi | RightAnti => next = right,
            _ if columns.iter().all(|at| *at < split) => {
                all.push(join(0..split, split..end, keeps_left, keeps_right));
                next = Some(left);
            }
            _ if columns.iter().all(|at| *at >= split) => {
                all.push(join(split..end, 0..split, keeps_right, keeps_left));
                columns.iter_mut().for_each(|at| *at -= split);
                next = right;
            }
            _ => {}
        }
    }
    all
}
