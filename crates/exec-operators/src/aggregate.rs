//! GROUP BY and aggregates, with grouping sets. Over a scan or a pipeline, the leaseholders compute partial states,
//! and only these are sent to the gateway. A sorted input is aggregated chunk by chunk.

use std::sync::Arc;

use datum::{Batch, Datum, Result};
use exec_state::basics::bounds;
use exec_state::basics::error::corrupt;
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use proto::ScanRows;
use sql::effects::has_effect;
use sql::plan::{KeyBounds, Plan, PlanKind, Scan, SortKey};
use sql_eval::aggregate::AggregateCall;
use sql_eval::join::ColumnFilter;
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::ScanOptions;

use super::ahead::{Window, want_spans};
use super::arguments::Arguments;
use super::chunks::Chunks;
use super::cte::piece;
use super::distinct_arguments::DistinctArguments;
use super::groups::{Groups, Input};
use super::key_filters::{have_no_effect, key_column};
use super::pipeline::colocated::{Answer, GroupBy};
use super::pipeline::colocation::Colocation;
use super::shard_join::ShardJoin;
use super::subquery_cache::hashed_scan;
use super::{BoxOperator, Cx, Next, Operator, eval_into, eval_row, pipeline};

/// The operator of an aggregation, which is pushed down if possible.
pub(super) fn build<'p>(
    plan: &'p Plan,
    input: &'p Plan,
    group_by: &'p [Expr],
    grouping_sets: &'p [Vec<usize>],
    aggregates: &'p [AggregateCall],
    grouping: &'p [Vec<usize>],
    presorted: &'p [SortKey],
) -> BoxOperator<'p> {
    Box::new(Aggregate {
        plan,
        input,
        group_by,
        grouping_sets,
        aggregates,
        grouping,
        presorted,
        key_filters: Vec::new(),
        chunks: None,
        sets: None,
        output: Batch::default(),
        at: 0,
    })
}

struct Aggregate<'p> {
    plan: &'p Plan,
    input: &'p Plan,
    group_by: &'p [Expr],
    grouping_sets: &'p [Vec<usize>],
    aggregates: &'p [AggregateCall],
    grouping: &'p [Vec<usize>],
    presorted: &'p [SortKey],
    /// For the input.
    key_filters: Vec<ColumnFilter>,
    /// The operator of the input, unless the aggregation is pushed down.
    chunks: Option<Chunks<'p>>,
    /// The grouping sets that still have groups to return; the next one is last.
    sets: Option<Vec<(Vec<usize>, Groups)>>,
    output: Batch,
    at: usize,
}

impl Aggregate<'_> {
    /// Whether it is a plain GROUP BY: one set with all group expressions.
    fn is_plain(&self) -> bool {
        match self.grouping_sets {
            [] => true,
            [one] => one.len() == self.group_by.len() && one.iter().enumerate().all(|(i, at)| i == *at),
            _ => false,
        }
    }

    /// Starts a large input. Returns the groups if it is a pipeline that can aggregate, and otherwise sets `chunks`.
    async fn start_large(&mut self, cx: &mut Cx<'_>) -> Result<Option<Groups>> {
        let mut rows = super::build(self.input);
        self.key_filters.drain(..).for_each(|filter| rows.add_key_filter(filter));
        let offered = if self.presorted.is_empty() { rows.pipeline(cx).await? } else { None };
        if let Some(pipeline) = offered {
            let split = DistinctArguments::of(self.group_by, self.aggregates);
            let (keys, partial, merged) = match &split {
                Some(split) => (&split.group_by[..], &split.partial[..], &split.merged[..]),
                None => (self.group_by, self.aggregates, self.aggregates),
            };
            if self.is_plain()
                && let Some(output) = pipeline.fit_aggregate(keys, partial, cx)?
            {
                cx.note_in_scan(self.plan);
                let mut groups = Groups::new(self.group_by.len(), merged, Input::States, cx);
                let mut states = pipeline.into_states(output, cx);
                while let Some(mut batch) = states.next(cx).await? {
                    if let Some(split) = &split {
                        if batch.width() != split.columns.len() {
                            return Err(corrupt("a row of partial aggregates has another width"));
                        }
                        batch = batch.pick(&split.columns);
                    }
                    merge_states(&mut groups, self.group_by.len(), &batch, cx).await?;
                }
                return Ok(Some(groups));
            }
            rows = pipeline.into_rows(u64::MAX, cx);
        }
        self.chunks = Some(Chunks::new(rows, self.presorted, 1));
        Ok(None)
    }

    /// The groups, if the leaseholders of shards can run the input, and aggregate its rows.
    async fn join_in_shards(&mut self, colocation: Colocation, cx: &mut Cx<'_>) -> Result<Option<Groups>> {
        let group_by = GroupBy { keys: self.group_by, calls: self.aggregates };
        let join = ShardJoin::begin(self.input, &colocation, Answer::States(group_by), cx).await?;
        let Some(mut join) = join else { return Ok(None) };
        cx.note_in_scan(self.plan);
        let mut groups = Groups::new(self.group_by.len(), self.aggregates, Input::States, cx);
        let mut ordinary = super::build(self.input);
        while let Some(batch) = join.next(&mut ordinary, cx).await? {
            merge_states(&mut groups, self.group_by.len(), &batch, cx).await?;
        }
        Ok(Some(groups))
    }

    /// Reads the current chunk of the input.
    async fn read(&mut self, cx: &mut Cx<'_>) -> Result<Vec<(Vec<usize>, Groups)>> {
        let (all, is_plain) = ((0..self.group_by.len()).collect::<Vec<usize>>(), self.is_plain());
        if is_plain
            && self.chunks.is_none()
            && self.presorted.is_empty()
            && let Some(colocation) = Colocation::of_input(self.input)
            && let Some(groups) = Box::pin(self.join_in_shards(colocation, cx)).await?
        {
            return Ok(vec![(all, groups)]);
        }
        if self.chunks.is_none()
            && pipeline::is_large(self.input)
            && let Some(groups) = Box::pin(self.start_large(cx)).await?
        {
            return Ok(vec![(all, groups)]);
        }
        if is_plain
            && self.presorted.is_empty()
            && let Some(pushed) = PushedAggregate::new(self.input, self.group_by, self.aggregates, cx)?
        {
            self.chunks = None;
            cx.note_in_scan(self.plan);
            return Ok(vec![(all, pushed.run(self.group_by.len(), self.aggregates, cx).await?)]);
        }
        let mut arguments = Arguments::new(self.input.columns.len());
        let calls: Vec<AggregateCall> =
            self.aggregates.iter().map(|call| arguments.take_from(call)).collect();
        let sets = if is_plain { vec![all] } else { self.grouping_sets.to_vec() };
        let groups = |set: &Vec<usize>| {
            let mut calls = calls.clone();
            for arg in calls.iter_mut().flat_map(AggregateCall::direct_args_mut) {
                *arg = within_set(arg, self.group_by, set);
            }
            (set.clone(), Groups::new(set.len(), &calls, Input::Rows, cx))
        };
        let mut sets: Vec<_> = sets.iter().rev().map(groups).collect();
        let (mut values, mut key) = (Vec::new(), Vec::new());
        let operator =
            self.chunks.get_or_insert_with(|| Chunks::new(super::build(self.input), self.presorted, 1));
        while let Some(batch) = operator.next(cx).await? {
            for mut row in batch.rows() {
                eval_row(cx, |eval| eval_into(self.group_by, row, eval, &mut values)).await?;
                let extended;
                if arguments.len() > 0 {
                    extended = arguments.extend(row, cx).await?;
                    row = &extended;
                }
                for (set, groups) in &mut sets {
                    if !is_plain {
                        key.clear();
                        key.extend(set.iter().map(|at| values[*at].clone()));
                    }
                    let key = if is_plain { &values } else { &key };
                    if !groups.add(key, row, cx)? {
                        groups.spill(key, row, cx).await?;
                    }
                }
            }
            cx.yield_point().await?;
        }
        Ok(sets)
    }

    /// Adds NULL for the expressions that are not in the set, and the values of GROUPING().
    fn complete(&self, set: &[usize], groups: &Batch) -> Batch {
        let grouping = if self.grouping_sets.len() > 1 { self.grouping } else { &[] };
        let mut out = Batch::new(self.group_by.len() + self.aggregates.len() + grouping.len());
        for row in groups.rows() {
            let (key, results) = row.split_at(set.len());
            let mut full = vec![Datum::Null; self.group_by.len()];
            for (at, value) in set.iter().zip(key) {
                full[*at] = value.clone();
            }
            full.extend_from_slice(results);
            full.extend(grouping.iter().map(|columns| {
                Datum::Int4(columns.iter().fold(0, |bits, c| bits << 1 | i32::from(!set.contains(c))))
            }));
            out.push(full);
        }
        out
    }
}

/// An expression over the keys of a group, in which the keys that its grouping set lacks are NULL.
fn within_set(expr: &Expr, keys: &[Expr], set: &[usize]) -> Expr {
    if expr.is_const() || set.iter().any(|at| sql::same_expr(&keys[*at], expr)) {
        expr.clone()
    } else if keys.iter().any(|key| sql::same_expr(key, expr)) {
        Expr::Const(Datum::Null, expr.ty())
    } else {
        sql::with_stack(|| expr.map_children(&mut |child| within_set(child, keys, set)))
    }
}

impl Operator for Aggregate<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut sets = match self.sets.take() {
                Some(sets) => sets,
                None => self.read(cx).await?,
            };
            let mut out = None;
            while let Some((set, groups)) = sets.last_mut() {
                if let Some(rows) = piece(&self.output, &mut self.at) {
                    out = Some(if self.is_plain() { rows } else { self.complete(set, &rows) });
                    break;
                }
                (self.output, self.at) = (Batch::default(), 0);
                match groups.next(cx).await? {
                    Some(finished) => self.output = finished,
                    None => drop(sets.pop()),
                }
                if sets.is_empty() && self.chunks.as_mut().is_some_and(Chunks::advance) {
                    sets = self.read(cx).await?;
                }
            }
            self.sets = Some(sets);
            Ok(out)
        })
    }

    /// A filter of a key drops whole groups.
    fn add_key_filter(&mut self, filter: ColumnFilter) {
        let exprs = self.group_by.iter().chain(self.aggregates.iter().flat_map(|call| call.exprs()));
        if let Some(column) = self.group_by.get(filter.column).and_then(key_column)
            && self.is_plain()
            && have_no_effect(exprs)
        {
            self.key_filters.push(filter.at(column));
        }
    }
}

/// Adds rows that consist of a key and partial states.
async fn merge_states(groups: &mut Groups, key_width: usize, states: &Batch, cx: &Cx<'_>) -> Result<()> {
    for row in states.rows() {
        let key = row.get(..key_width).ok_or_else(|| corrupt("a partial aggregate has no key"))?;
        if !groups.add(key, row, cx)? {
            groups.spill(key, row, cx).await?;
        }
    }
    Ok(())
}

/// An aggregation whose partial states are computed at the leaseholders.
struct PushedAggregate<'p> {
    bounds: &'p [KeyBounds],
    program: Arc<Program>,
    target: ScanTarget,
}

impl<'p> PushedAggregate<'p> {
    /// The scan below an aggregation, and its output columns as expressions over the table's row.
    fn scan(input: &Plan) -> Option<(&Scan, Option<&[Expr]>)> {
        match &input.kind {
            PlanKind::Scan(scan) if hashed_scan::fits(input, scan) => None,
            PlanKind::Scan(scan) => Some((scan, None)),
            PlanKind::Project { input, exprs } => match &input.kind {
                PlanKind::Scan(scan) if exprs.iter().any(has_effect) || hashed_scan::fits(input, scan) => {
                    None
                }
                PlanKind::Scan(scan) => Some((scan, Some(exprs))),
                _ => None,
            },
            _ => None,
        }
    }

    fn new(
        input: &'p Plan,
        group_by: &[Expr],
        aggregates: &[AggregateCall],
        cx: &Cx<'_>,
    ) -> Result<Option<PushedAggregate<'p>>> {
        let Some((scan, exprs)) = Self::scan(input) else { return Ok(None) };
        if scan.skips_locked
            || scan.limit.is_some()
            || scan.searches()
            || scan.table.is_unpopulated()
            || scan.finds_homes()
            || cx.session().shared.enforces_home_region(cx.node)
        {
            return Ok(None);
        }
        let eval = cx.eval();
        let over_table = |expr: &Expr| -> Result<Expr> {
            let expr = match exprs {
                Some(exprs) => expr.replace_columns(&|column| exprs.get(column as usize).cloned()),
                None => expr.clone(),
            };
            let expr = expr.remap_columns(&|column| {
                scan.output.get(column as usize).map_or(column, |ordinal| *ordinal as u32)
            });
            pushdown::fold(&expr, &eval)
        };
        let mut groups = Vec::with_capacity(group_by.len());
        for expr in group_by {
            groups.push(over_table(expr)?);
        }
        let mut calls = Vec::with_capacity(aggregates.len());
        for call in aggregates {
            let mut call = call.clone();
            for arg in &mut call.args {
                *arg = over_table(arg)?;
            }
            if let Some(filter) = &mut call.filter {
                *filter = over_table(filter)?;
            }
            calls.push(call);
        }
        let filter = scan.filter.as_ref().map(|filter| pushdown::fold(filter, &eval)).transpose()?;
        let layout = cx.layout(&scan.table)?;
        let covered = |column: u32| match layout.index(scan.index) {
            None => true,
            Some(index) => index.covered.get(column as usize).copied().unwrap_or(false),
        };
        let here = |expr: &Expr| expr.is_immutable() && expr.columns().iter().all(|column| covered(*column));
        let possible = groups.iter().all(here)
            && filter.iter().all(here)
            && calls.iter().all(|call| call.has_partial() && call.args.iter().chain(&call.filter).all(here));
        if !possible {
            return Ok(None);
        }
        let index = layout.row_layout(scan.index)?;
        let program = Program {
            layout: index.clone(),
            filter,
            output: Output::Partial { group_by: groups, aggregates: calls },
        };
        Ok(Some(PushedAggregate {
            bounds: &scan.bounds,
            program: Arc::new(program),
            target: ScanTarget::of(scan),
        }))
    }

    async fn run(self, key_width: usize, aggregates: &[AggregateCall], cx: &mut Cx<'_>) -> Result<Groups> {
        let mut groups = Groups::new(key_width, aggregates, Input::States, cx);
        let Program { layout, filter, .. } = &*self.program;
        let mut spans =
            cx.waiting(|cx| bounds::spans(layout, self.bounds, filter.as_ref(), &cx.eval())).await?;
        spans.retain(|span| super::shards::is_read(&span.start, cx));
        cx.counters().scanned(self.target, u64::from(!spans.is_empty()), 0);
        let (mut spans, mut window) = (spans.into_iter(), Window::default());
        let mut is_short = super::scan::is_short(self.bounds, 0);
        while let Some(span) = spans.next() {
            let program = Some(self.program.clone());
            let options = ScanOptions { program, plain: true, is_short, ..ScanOptions::default() };
            if want_spans(&mut window, &span, spans.as_slice(), &options, cx) {
                cx.tx.read_ahead().await;
            }
            let mut stream = cx.tx.scan(span, options);
            while let Some(page) = cx.tx.next_page(&mut stream).await? {
                cx.counters().scanned(self.target, 0, stream.last_examined());
                is_short &= stream.last_examined() <= proto::SHORT_SCAN_KEYS.get();
                let ScanRows::Program(batch) = page else {
                    return Err(corrupt("a scan with a program returned raw rows"));
                };
                merge_states(&mut groups, key_width, &batch, cx).await?;
                cx.yield_point().await?;
            }
        }
        Ok(groups)
    }
}
