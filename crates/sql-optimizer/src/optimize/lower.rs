//! The last step: column ids become positions, outer columns become registers, and logical nodes become physical ones.
//!
//! Each node gives only the columns that nodes above it read.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::map::HashMap;
use catalog::TableDescriptor;
use datum::{Error, Result};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_parser::stack::with_stack;

use super::access::ScanRequest;
use super::decisions::Topic;
use super::join_method::JoinHint;
use super::lower_order::{Request, keys_below, one};
use super::rescan::{LARGE_TABLE_ROWS, stored_rows};
use super::scan_choice::ScanChoice;
use super::special_indexes::SpecialIndexes;
use super::{
    Planner, early_subqueries, first_of_each, group_extremes, lateral, padding, subquery, subquery_bounds,
};
use crate::effects::has_effect;
use crate::logical::{ApplyUse, ColId, LazyUse, LockSpec, Rel, conjuncts, expr_cols, same_expr, varies};
use crate::plan::{
    ApplyKind, Column, Cte, JoinKind, KeyBounds, LockTarget, LockWaitPolicy, Pace, Plan, PlanKind, Relation,
    Scan, SortKey,
};

/// For so many nodes in all, the planning of a statement tries a second plan.
const TRIAL_NODES_MAX: u32 = 2000;

/// Whether a column of a projection is computed. A function with an effect runs even if its result is not needed.
fn is_kept((id, value): &(ColId, Expr), needed: &ColumnSet) -> bool {
    needed.contains(id) || has_effect(value)
}

/// The columns that are needed from a node.
pub(super) type ColumnSet = BTreeSet<ColId>;

/// A plan and the ids of its output columns.
pub(super) struct Subplan {
    pub(super) plan: Plan,
    pub(super) cols: Vec<ColId>,
    /// The rows are sorted by so many keys of the requested order.
    pub(super) sorted: usize,
}

/// Lowers trees of one statement.
pub(super) struct Lowering<'p, 'a> {
    pub(super) planner: &'p mut Planner<'a>,
    /// Outer columns that registers hold at this place of the tree.
    outer: HashMap<ColId, u32>,
    /// About how often this place of the tree runs. It is above 1 if it may run more than once.
    pub(super) runs: f64,
    next_register: u32,
    trial_nodes_left: u32,
    /// Special indexes of each scan, by its first column.
    special: HashMap<ColId, Arc<SpecialIndexes>>,
    /// The table whose partitions or children are being planned.
    pub(super) tree: Option<Relation>,
    /// The columns that are read of the candidates of vector searches.
    pub(super) candidate_columns: ColumnSet,
}

impl<'p, 'a> Lowering<'p, 'a> {
    pub(super) fn new(planner: &'p mut Planner<'a>) -> Lowering<'p, 'a> {
        let (outer, special) = (HashMap::default(), HashMap::default());
        Lowering {
            planner,
            outer,
            runs: 1.0,
            next_register: 0,
            trial_nodes_left: TRIAL_NODES_MAX,
            special,
            tree: None,
            candidate_columns: ColumnSet::new(),
        }
    }

    /// Whether another plan for a node may be tried. Subqueries are planned again for each try above them, so this
    /// must end.
    pub(super) fn may_try(&mut self, rel: &Rel) -> bool {
        let mut pending = vec![rel];
        while self.trial_nodes_left > 0
            && let Some(rel) = pending.pop()
        {
            self.trial_nodes_left -= 1;
            pending.extend(rel.inputs());
        }
        pending.is_empty()
    }

    /// Lowers a part of the tree that runs so many times for each run of this place.
    pub(super) fn repeated<T>(&mut self, times: f64, lower: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.runs;
        self.runs *= times;
        let lowered = lower(self);
        self.runs = before;
        lowered
    }

    /// How many registers were given out.
    pub(super) fn registers(&self) -> u32 {
        self.next_register
    }

    /// Puts a column into a new register, for the rest of the statement.
    pub(super) fn register(&mut self, id: ColId) -> u32 {
        self.next_register += 1;
        self.outer.insert(id, self.next_register - 1);
        self.next_register - 1
    }

    /// A plan whose output is exactly these columns, in this order.
    pub(super) fn exactly(&mut self, rel: &Rel, cols: &[ColId]) -> Result<Plan> {
        let needed = cols.iter().copied().collect();
        let lowered = self.lower(rel, &needed)?;
        self.shaped(lowered, cols)
    }

    /// Adds a projection if the output does not have exactly these columns.
    pub(super) fn shaped(&self, lowered: Subplan, cols: &[ColId]) -> Result<Plan> {
        if lowered.cols == cols {
            return Ok(lowered.plan);
        }
        let map = positions(&lowered.cols);
        let exprs = cols.iter().map(|id| self.expr(&self.planner.col(*id), &map)).collect::<Result<_>>()?;
        let (rows, cost) = (lowered.plan.rows, lowered.plan.cost);
        let kind = PlanKind::Project { input: Box::new(lowered.plan), exprs };
        Ok(self.plan(kind, cols, rows, cost))
    }

    /// A node's plan.
    pub(super) fn plan(&self, kind: PlanKind, cols: &[ColId], rows: f64, cost: f64) -> Plan {
        let columns = cols
            .iter()
            .map(|id| {
                let meta = &self.planner.cols[*id as usize];
                Column { name: meta.name.clone(), ty: meta.ty, origin: meta.origin }
            })
            .collect();
        Plan {
            kind,
            columns,
            rows,
            cost,
            pace: Pace::Pure,
            runs_once: false,
            is_repeatable: false,
            partition_key: None,
            largest_member: None,
        }
    }

    /// An expression over a node's input: ids become positions, outer columns registers.
    pub(super) fn expr(&self, expr: &Expr, map: &HashMap<ColId, u32>) -> Result<Expr> {
        let mut missing = None;
        let out = expr.transform(&mut |e| match e {
            Expr::Column(id, ty) => match (map.get(&id), self.outer.get(&id)) {
                (Some(at), _) => Expr::Column(*at, ty),
                (None, Some(register)) => Expr::Register(*register, ty),
                (None, None) => {
                    missing.get_or_insert(id);
                    Expr::Column(id, ty)
                }
            },
            other => other,
        });
        match missing {
            None => Ok(out),
            Some(id) => {
                let name = self.planner.cols.get(id as usize).map_or("?", |c| c.name.as_str());
                Err(Error::internal(format!("column \"{name}\" ({id}) is not part of the plan")))
            }
        }
    }

    pub(super) fn exprs(&self, exprs: &[Expr], map: &HashMap<ColId, u32>) -> Result<Vec<Expr>> {
        exprs.iter().map(|e| self.expr(e, map)).collect()
    }

    pub(super) fn optional(&self, expr: Option<&Expr>, map: &HashMap<ColId, u32>) -> Result<Option<Expr>> {
        expr.map(|e| self.expr(e, map)).transpose()
    }

    pub(super) fn keys(&self, keys: &[SortKey], map: &HashMap<ColId, u32>) -> Result<Vec<SortKey>> {
        keys.iter().map(|k| Ok(SortKey { expr: self.expr(&k.expr, map)?, ..k.clone() })).collect()
    }

    pub(super) fn aggregate(&self, call: &AggregateCall, map: &HashMap<ColId, u32>) -> Result<AggregateCall> {
        let mut call = call.clone();
        call.args = self.exprs(&call.args, map)?;
        call.filter = self.optional(call.filter.as_ref(), map)?;
        for (expr, ..) in &mut call.order_by {
            *expr = self.expr(expr, map)?;
        }
        Ok(call)
    }

    /// A plan that gives at least the needed columns.
    pub(super) fn lower(&mut self, rel: &Rel, needed: &ColumnSet) -> Result<Subplan> {
        self.lower_for(rel, needed, Request::default())
    }

    /// The same for a reader that wants an order, or only the first rows. `needed` has the columns of the order.
    pub(super) fn lower_for(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        if request.nearest.is_some()
            && let Some(found) = self.vector_search(rel, needed, request)?
        {
            return Ok(found);
        }
        let rewritten = match rel {
            Rel::Sort { input, keys } if request.limit.is_some() && request.order.is_empty() => {
                early_subqueries::before_sort(self.planner, input, keys)
            }
            _ => group_extremes::reduced(self.planner, rel),
        };
        with_stack(|| self.lower_node(rewritten.as_ref().unwrap_or(rel), needed, request))
    }

    fn lower_node(&mut self, rel: &Rel, needed: &ColumnSet, request: Request<'_>) -> Result<Subplan> {
        let rows = self.planner.rows(rel);
        // For the nodes that do not keep the order of their input.
        let unordered = if request.order.is_empty() { request } else { Request::default() };
        match rel {
            Rel::Values { cols, rows: values } => {
                let none = HashMap::default();
                let values = values.iter().map(|row| self.exprs(row, &none)).collect::<Result<_>>()?;
                Ok(self.done(PlanKind::Values(values), cols.clone(), rows, rows))
            }
            Rel::Scan { .. } => self.scan(rel, &[], needed, request),
            Rel::Filter { input, conds } if matches!(**input, Rel::Scan { .. }) => {
                self.scan(input, conds, needed, request)
            }
            Rel::Barrier { input } => self.lower_for(input, needed, request),
            Rel::Virtual { table, cols } => {
                let used = (0..cols.len()).filter(|at| needed.contains(&cols[*at])).collect();
                Ok(self.done(PlanKind::VirtualScan(table.clone(), used), cols.clone(), rows, rows))
            }
            Rel::Functions { calls, ordinality, cols } => {
                let none = HashMap::default();
                let calls = calls
                    .iter()
                    .map(|(name, args, types)| Ok((*name, self.exprs(args, &none)?, types.clone())))
                    .collect::<Result<_>>()?;
                Ok(self.done(
                    PlanKind::FunctionScan { calls, ordinality: *ordinality },
                    cols.clone(),
                    rows,
                    rows,
                ))
            }
            Rel::Filter { input, conds } => {
                let asked = request.times(self.planner.rows(input) / rows);
                let input = match **input {
                    Rel::Window { .. } => self.window(input, conds, &with_exprs(needed, conds), asked)?,
                    _ => self.lower_for(input, &with_exprs(needed, conds), asked)?,
                };
                let map = positions(&input.cols);
                let mut parts = Vec::new();
                conds.iter().for_each(|c| conjuncts(c.clone(), &mut parts));
                self.planner.order_conditions(&mut parts);
                let parts = self.exprs(&parts, &map)?;
                let condition =
                    if parts.len() == 1 { parts.into_iter().next() } else { Some(Expr::And(parts)) };
                let condition = condition.unwrap_or(Expr::bool(true));
                let (sorted, cost) = (input.sorted, input.plan.cost + input.plan.rows * 0.2);
                let kind = PlanKind::Filter { input: Box::new(input.plan), condition };
                Ok(Subplan { sorted, ..self.done(kind, input.cols, request.made(rows, sorted), cost) })
            }
            Rel::Project { input, exprs } => {
                let kept: Vec<&(ColId, Expr)> =
                    exprs.iter().filter(|column| is_kept(column, needed)).collect();
                let below: ColumnSet = kept.iter().flat_map(|(_, e)| expr_cols(e)).collect();
                let order = keys_below(request.order, exprs);
                let input = self.lower_for(input, &below, request.with_order(&order, rows, self.planner))?;
                let rows = request.made(rows, input.sorted);
                self.project(input, &kept, rows)
            }
            Rel::ProjectSet { input, calls } => {
                let args: Vec<&Expr> = calls.iter().flat_map(|c| &c.2).collect();
                let input = self.lower(input, &with_exprs(needed, args))?;
                let map = positions(&input.cols);
                let mut cols = input.cols;
                cols.extend(calls.iter().map(|c| c.0));
                let calls = calls
                    .iter()
                    .map(|(_, name, args, ty)| Ok((*name, self.exprs(args, &map)?, *ty)))
                    .collect::<Result<_>>()?;
                let cost = input.plan.cost + rows;
                Ok(self.done(PlanKind::ProjectSet { input: Box::new(input.plan), calls }, cols, rows, cost))
            }
            Rel::Limit { input, limit, offset, with_ties } => {
                self.limit(input, limit.as_ref(), offset.as_ref(), with_ties.as_deref(), needed, rows)
            }
            Rel::Sort { input, keys } => {
                let is_same = |(a, b): (&SortKey, &SortKey)| {
                    (a.desc, a.nulls_first) == (b.desc, b.nulls_first) && same_expr(&a.expr, &b.expr)
                };
                let serves = request.order.len() <= keys.len() && request.order.iter().zip(keys).all(is_same);
                let served = if serves { request } else { Request::default() };
                let sorted = self.sort(input, needed, Request { order: keys, ..served })?;
                Ok(Subplan { sorted: served.order.len(), ..sorted })
            }
            Rel::Distinct { input } if !request.order.is_empty() => {
                self.served_or_whole(rel, needed, request, |own| own.distinct_in_order(rel, input, request))
            }
            Rel::Distinct { input } if let Some(sorted) = self.distinct_by_sort(input) => {
                self.lower_for(&sorted, needed, request)
            }
            Rel::Distinct { input } if let Some(groups) = self.distinct_in_shards(input, request) => {
                self.lower_for(&groups, needed, request)
            }
            Rel::Distinct { input } => {
                let (cols, asked) = (input.cols(), request.times(self.planner.rows(input) / rows));
                let input = self.lower_for(input, &cols.iter().copied().collect(), asked)?;
                let input = self.shaped(input, &cols)?;
                let cost = input.cost + input.rows;
                Ok(self.done(
                    PlanKind::Distinct { input: Box::new(input) },
                    cols,
                    request.made(rows, 0),
                    cost,
                ))
            }
            Rel::DistinctOn { input, on } => {
                let asked = unordered.times(self.planner.rows(input) / rows);
                let below = with_exprs(needed, on);
                let input = match self.sorted_after_shards(rel, &below, asked)? {
                    Some(sorted) => sorted,
                    None => self.lower_for(input, &below, asked)?,
                };
                let on = self.exprs(on, &positions(&input.cols))?;
                let cost = input.plan.cost + input.plan.rows * 0.2;
                Ok(self.done(
                    PlanKind::DistinctOn { input: Box::new(input.plan), on },
                    input.cols,
                    rows,
                    cost,
                ))
            }
            Rel::Aggregate { group, .. } if request.rows.is_some() && !group.is_empty() => {
                self.served_or_whole(rel, needed, request, |own| own.group_in_order(rel, needed, request))
            }
            Rel::Aggregate { .. } => self.group(rel, needed, rows),
            Rel::Window { .. } => self.window(rel, &[], needed, request),
            Rel::Join { left, right, kind: JoinKind::Left, on }
                if self.changes_nothing(right, on, needed) =>
            {
                self.lower_for(left, needed, request)
            }
            Rel::Join { .. } if let Some(bounded) = subquery_bounds::after_one_row(self.planner, rel) => {
                self.lower_for(&bounded, needed, request)
            }
            Rel::Join { left, right, kind, on } if unordered.rows.is_some() && self.planner.acts(rel) => {
                let served = self.attempt(Topic::FirstRows, |own| match own.may_try(rel) {
                    true => own.join_in_order(rel, needed, request),
                    false => Ok(None),
                })?;
                served.map_or_else(|| self.join((left, right), *kind, on, needed, rows, JoinHint::Cut), Ok)
            }
            Rel::Join { .. } if request.rows.is_some() => {
                self.served_or_whole(rel, needed, request, |own| own.join_in_order(rel, needed, request))
            }
            Rel::Join { left, right, kind, on } => {
                self.join((left, right), *kind, on, needed, rows, JoinHint::None)
            }
            Rel::Apply { input, inner, kind } => self.apply(input, inner, kind, needed, rows, request),
            Rel::Append { inputs, cols } => {
                let kept: Vec<usize> = (0..cols.len()).filter(|i| needed.contains(&cols[*i])).collect();
                let mut plans = Vec::with_capacity(inputs.len());
                for input in inputs {
                    let own = input.cols();
                    let wanted: Vec<ColId> = kept.iter().filter_map(|i| own.get(*i).copied()).collect();
                    let member = self.member(input, cols, &wanted.iter().copied().collect(), request)?;
                    plans.push(self.shaped(member, &wanted)?);
                }
                let cost = plans.iter().map(|p| p.cost).sum();
                let rows = plans.iter().map(|p| p.rows).sum();
                let cols = kept.iter().map(|i| cols[*i]).collect();
                Ok(self.done(PlanKind::Append(plans), cols, rows, cost))
            }
            Rel::SetOp { left, right, kind, cols } => {
                let left = Box::new(self.exactly(left, &left.cols())?);
                let right = Box::new(self.exactly(right, &right.cols())?);
                let cost = left.cost + right.cost + left.rows + right.rows;
                Ok(self.done(PlanKind::SetOp { left, right, kind: *kind }, cols.clone(), rows, cost))
            }
            Rel::Recursive { id, start, step, all, cols } => {
                let start = Box::new(self.exactly(start, &start.cols())?);
                let step = Box::new(self.repeated(2.0, |own| own.exactly(step, &step.cols()))?);
                let cost = start.cost + step.cost * 10.0;
                let kind = PlanKind::Recursive { id: *id, start, step, union_all: *all };
                Ok(self.done(kind, cols.clone(), rows, cost))
            }
            Rel::WorkScan { id, cols } => {
                if super::vector_search::has_candidates(*id) {
                    self.candidate_columns.extend(cols.iter().copied().filter(|id| needed.contains(id)));
                }
                Ok(self.done(PlanKind::WorkScan(*id), cols.clone(), rows, rows))
            }
            Rel::CteScan { index, cols } => {
                Ok(self.done(PlanKind::CteScan(*index), cols.clone(), rows, rows))
            }
            Rel::With { ctes, input } => {
                let mut local = Vec::with_capacity(ctes.len());
                for cte in ctes {
                    let plan = self.exactly(&cte.rel, &cte.cols)?;
                    let has_effect = self.planner.acting_ctes.contains(&cte.index);
                    local.push((
                        cte.index,
                        Arc::new(Cte { name: cte.name.clone(), plan, writes: false, has_effect }),
                    ));
                }
                let input = self.lower(input, needed)?;
                let cost = input.plan.cost + local.iter().map(|(_, cte)| cte.plan.cost).sum::<f64>();
                let kind = PlanKind::With { ctes: local, input: Box::new(input.plan) };
                Ok(self.done(kind, input.cols, rows, cost))
            }
            Rel::LockRows { input, targets } => {
                self.lock_rows(input, targets, needed, unordered, unordered.made(rows, 0))
            }
            Rel::ByRow { write, row, plans } => self.by_row(write, row, plans, needed),
            Rel::Insert { .. } => self.insert(rel, rows),
            Rel::Update { .. } => self.update(rel, rows).map(|write| self.carrying(write)),
            Rel::Merge { .. } => self.merge(rel, rows),
            Rel::Delete { .. } => self.delete(rel, rows).map(|write| self.carrying(write)),
        }
    }

    /// Row locks above a tree.
    fn lock_rows(
        &mut self,
        input: &Rel,
        targets: &[LockSpec],
        needed: &ColumnSet,
        request: Request<'_>,
        rows: f64,
    ) -> Result<Subplan> {
        for target in targets {
            if target.key.first().is_some_and(|key| may_be_missing(input, *key)) {
                let lock = target.lock.clause();
                return Err(Error::new(
                    datum::error::sqlstate::FEATURE_NOT_SUPPORTED,
                    format!("{lock} cannot be applied to the nullable side of an outer join"),
                ));
            }
        }
        let mut below = needed.clone();
        below.extend(targets.iter().flat_map(|t| &t.key).copied());
        // SKIP LOCKED may drop rows here, so more than the limit may be needed from below.
        let skips = targets.iter().any(|t| t.wait == LockWaitPolicy::SkipLocked);
        let input = self.lower_for(input, &below, if skips { request.times(1.0) } else { request })?;
        let map = positions(&input.cols);
        let targets = targets
            .iter()
            .map(|t| {
                let key = t.key.iter().filter_map(|id| map.get(id).map(|at| *at as usize)).collect();
                LockTarget { table: t.table.clone(), key, lock: t.lock, wait: t.wait }
            })
            .collect();
        let cost = input.plan.cost + rows * 5.0;
        Ok(self.done(PlanKind::LockRows { input: Box::new(input.plan), targets }, input.cols, rows, cost))
    }

    pub(super) fn done(&self, kind: PlanKind, cols: Vec<ColId>, rows: f64, cost: f64) -> Subplan {
        Subplan { plan: self.plan(kind, &cols, rows, cost), cols, sorted: 0 }
    }

    pub(super) fn project(&self, input: Subplan, exprs: &[&(ColId, Expr)], rows: f64) -> Result<Subplan> {
        let map = positions(&input.cols);
        let cols: Vec<ColId> = exprs.iter().map(|(id, _)| *id).collect();
        let exprs: Vec<Expr> = exprs.iter().map(|(_, e)| self.expr(e, &map)).collect::<Result<_>>()?;
        let same = exprs.len() == input.cols.len()
            && exprs.iter().zip(0..).all(|(e, i)| matches!(e, Expr::Column(at, _) if *at == i));
        if same {
            // Only the names change.
            let mut plan = input.plan;
            plan.columns = self.plan(PlanKind::Values(Vec::new()), &cols, 0.0, 0.0).columns;
            return Ok(Subplan { plan, cols, sorted: input.sorted });
        }
        let cost = input.plan.cost + rows * 0.1;
        let kind = PlanKind::Project { input: Box::new(input.plan), exprs };
        Ok(Subplan { sorted: input.sorted, ..self.done(kind, cols, rows, cost) })
    }

    /// Computed once, also for a scan that is planned several times.
    pub(super) fn special(&mut self, table: &TableDescriptor, cols: &[ColId]) -> Arc<SpecialIndexes> {
        let Some(first) = cols.first() else { return Arc::default() };
        let bound = &self.planner.special_indexes;
        let of_scan = || Arc::new(SpecialIndexes::of(table, cols, bound));
        self.special.entry(*first).or_insert_with(of_scan).clone()
    }

    /// A table, with the conditions right above it.
    pub(super) fn scan(
        &mut self,
        rel: &Rel,
        conds: &[Expr],
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        let Rel::Scan { table, cols, skips_locked } = rel else { return Err(Error::internal("not a scan")) };
        let mut parts = Vec::new();
        conds.iter().for_each(|c| conjuncts(c.clone(), &mut parts));
        self.planner.order_conditions(&mut parts);
        if table.is_tree() {
            return self.tree_scan(rel, &parts, needed, request);
        }
        let fetches_rows = !self.planner.settings.indexonlyscan;
        let output: Vec<usize> =
            (0..cols.len()).filter(|i| fetches_rows || needed.contains(&cols[*i])).collect();
        let special = self.special(table, cols);
        let (order, rows) = (request.order, request.rows);
        let wanted = ScanRequest {
            table,
            cols,
            conds: &parts,
            special: &special,
            needed: &output,
            order,
            rows,
            only: None,
        };
        let unordered = if order.is_empty() { request } else { Request::default() };
        let (mut search, mut path) = match self.choose_scan(rel, &wanted, needed, unordered)? {
            ScanChoice::Branches(found) => return Ok(found),
            ScanChoice::Path(search, path) => (search.map(Box::new), path),
        };
        if let Some(count) = request.limit.filter(|_| search.is_none() && !*skips_locked) {
            search = super::nearest::choose(self.planner, &wanted, count, &mut path).map(Box::new);
        }
        let padded = path.padded.map(|at| (at, padding::with_stem(&wanted, &order[..path.sorted], at)));
        let (none, map) = (HashMap::default(), positions(cols));
        let mut bounds = path.bounds;
        for expr in bounds.iter_mut().flat_map(KeyBounds::exprs_mut) {
            *expr = self.expr(expr, &none)?;
        }
        for expr in search.iter_mut().flat_map(|search| search.source.exprs_mut()) {
            *expr = self.expr(expr, &map)?;
        }
        let left: Vec<&Expr> =
            parts.iter().enumerate().filter(|(i, _)| !path.enforced.contains(i)).map(|(_, c)| c).collect();
        let kept = self.planner.selectivity_of_all(parts.iter());
        let left: Vec<Expr> = left.into_iter().map(|c| self.expr(c, &map)).collect::<Result<_>>()?;
        let filter = match left.len() {
            0 => None,
            1 => left.into_iter().next(),
            _ => Some(Expr::And(left)),
        };
        let out: Vec<ColId> = output.iter().map(|i| cols[*i]).collect();
        let rows = request.made((self.planner.table_rows(table) * kept).max(1.0), path.sorted);
        let limit = self.optional(request.limit.filter(|_| path.sorted == order.len()), &none)?;
        let scan = Scan {
            table: table.clone(),
            index: path.index,
            bounds,
            reverse: path.reverse,
            filter,
            output,
            limit: limit.clone().filter(|_| path.padded.is_none()),
            first_rows: request.rows.filter(|_| request.is_served_by(path.sorted)).map(|rows| {
                (rows.ceil() as u64).saturating_add(path.padded.map_or(0, |_| padding::ROWS_AHEAD))
            }),
            ordered: path.sorted > 0,
            merged_keys: path.merged_keys,
            skips_locked: *skips_locked,
            search,
            keys_only: false,
            carried: Vec::new(),
            early_end: path.early_end,
            pace: Pace::Pure,
            relation: self.tree.unwrap_or_else(|| self.planner.relation(table.id, cols)),
        };
        let mut found = self.done(PlanKind::Scan(Box::new(scan)), out, rows, path.cost);
        if let Some((at, keys)) = padded {
            let keys = self.keys(&keys, &positions(&found.cols))?;
            let kind = PlanKind::Sort { keys, presorted: at + 1, limit, input: Box::new(found.plan) };
            found = self.done(kind, found.cols, rows, path.cost);
        }
        Ok(Subplan { sorted: path.sorted, ..found })
    }

    /// Whether a correlated subquery has a form whose join is considered only now, when the number of its runs is known.
    fn may_become_join(&self, input: &Rel, inner: &Rel, kind: &ApplyUse) -> bool {
        let is_plain = !self.planner.writes && !self.planner.has_effects;
        let has_form = match kind {
            ApplyUse::Lateral { .. } => {
                first_of_each::is_limited(inner) || lateral::aggregate_of(inner).is_some()
            }
            ApplyUse::Scalar(_) => first_of_each::is_limited(inner),
            _ => false,
        };
        is_plain && has_form && subquery::order_of(input).is_none()
    }

    /// For how many rows of `input` a subquery will run. It is 0 if its tables are too small for that to matter.
    fn runs_over(&mut self, input: &Rel, inner: &Rel, needed: &ColumnSet, asked: Request<'_>) -> Result<f64> {
        if self.planner.decisions.is_pinned() || stored_rows(self.planner, inner) < LARGE_TABLE_ROWS {
            return Ok(0.0);
        }
        if asked.rows.is_none() || asked.order.is_empty() || !self.may_try(input) {
            return Ok(asked.made(self.planner.rows(input), asked.order.len()));
        }
        // A LIMIT spares runs only if the input can give its order.
        let start = self.planner.decisions.mark();
        let rows = self.lower_for(input, needed, asked)?.plan.rows;
        self.planner.decisions.forget_since(start);
        Ok(rows)
    }

    fn apply(
        &mut self,
        input: &Rel,
        inner: &Rel,
        kind: &ApplyUse,
        needed: &ColumnSet,
        rows: f64,
        request: Request<'_>,
    ) -> Result<Subplan> {
        let unused = kind.result().is_some_and(|out| !needed.contains(&out))
            && !varies(inner)
            && !kind.exprs().into_iter().any(has_effect);
        if unused || lateral::is_unused(inner, kind, needed) {
            return self.lower_for(input, needed, request);
        }
        let produced = input.cols();
        let mut free = inner.free_cols();
        free.retain(|id| produced.contains(id));
        let own = kind.exprs();
        let mut below = with_exprs(needed, own.iter().copied());
        below.extend(free.iter().copied());
        let asked = match kind {
            // Each input row gives at least one row, so a limit holds for the input too.
            ApplyUse::Lateral { outer: true, .. } if !self.planner.writes && !self.planner.has_effects => {
                Request { limit: request.limit, ..request.times(self.planner.rows(input) / rows) }
            }
            ApplyUse::Lateral { .. } => request.times(self.planner.rows(input) / rows),
            _ => request,
        };
        let asked = asked.within(input, self.planner);
        if !free.is_empty() && self.may_become_join(input, inner, kind) {
            let runs = self.runs_over(input, inner, &below, asked)?;
            if let Some(joined) = self.first_of_each((input, inner, kind), needed, rows, runs)? {
                return Ok(joined);
            }
            if let Some(joined) = lateral::with_groups(self.planner, (input, inner, kind), runs) {
                return self.lower_for(&joined, needed, request);
            }
        }
        if !free.is_empty()
            && asked.rows.is_none()
            && let Some(joined) = self.aggregates_by_row((input, inner, kind), needed, rows)?
        {
            return Ok(joined);
        }
        let input = self.lower_for(input, &below, asked)?;
        // After a single row, the inner rows are the result.
        let is_inner_order =
            matches!(kind, ApplyUse::Lateral { outer: false, on: None }) && input.plan.is_one_row();
        let map = positions(&input.cols);
        let mut bind = Vec::with_capacity(free.len());
        let mut hidden = Vec::new();
        for id in free {
            let Some(at) = map.get(&id) else { return Err(Error::internal("an outer column is missing")) };
            let register = self.next_register;
            self.next_register += 1;
            bind.push((*at as usize, register));
            hidden.push((id, self.outer.insert(id, register)));
        }
        let inner_cols = match kind {
            ApplyUse::Lateral { .. } => {
                let wanted = with_exprs(needed, own.iter().copied());
                inner.cols().into_iter().filter(|id| wanted.contains(id)).collect()
            }
            ApplyUse::Exists(_) | ApplyUse::Lazy { what: LazyUse::Exists, .. } => Vec::new(),
            _ => inner.cols(),
        };
        let one = one();
        let asked = match kind {
            ApplyUse::Exists(_) | ApplyUse::Lazy { what: LazyUse::Exists, .. } => Request::first(&[], &one),
            _ if is_inner_order => request.within(inner, self.planner),
            _ => Request::default(),
        };
        let wanted: ColumnSet = inner_cols.iter().copied().collect();
        let runs = if bind.is_empty() || input.plan.is_one_row() { 1.0 } else { input.plan.rows.max(2.0) };
        let lowered = self.repeated(runs, |own| -> Result<Subplan> {
            let lowered = own.lower_for(inner, &wanted, asked)?;
            if is_inner_order { Ok(lowered) } else { own.with_way_out(lowered, inner, &wanted, asked) }
        });
        let sorted = lowered.as_ref().ok().filter(|_| is_inner_order).map_or(input.sorted, |own| own.sorted);
        let lowered = lowered.and_then(|lowered| self.shaped(lowered, &inner_cols));
        for (id, before) in hidden {
            match before {
                Some(register) => self.outer.insert(id, register),
                None => self.outer.remove(&id),
            };
        }
        let is_kept = self.planner.runs_once(inner) || (self.runs > 1.0 && self.planner.is_constant(inner));
        let is_repeatable = !crate::effects::varies(inner);
        let inner = Plan { runs_once: kind.result().is_some() && is_kept, is_repeatable, ..lowered? };
        let mut cols = input.cols;
        let mut both = cols.clone();
        both.extend(&inner_cols);
        let both = positions(&both);
        let kind = match kind {
            ApplyUse::Scalar(out) => {
                cols.push(*out);
                ApplyKind::Scalar
            }
            ApplyUse::Exists(out) => {
                cols.push(*out);
                ApplyKind::Exists
            }
            ApplyUse::Any { out, test, all } => {
                cols.push(*out);
                ApplyKind::Any { test: self.expr(test, &both)?, all: *all }
            }
            ApplyUse::Array(out, element) => {
                cols.push(*out);
                ApplyKind::Array(element)
            }
            ApplyUse::Lazy { out, what, when } => {
                cols.push(*out);
                let kind = match what {
                    LazyUse::Scalar => ApplyKind::Scalar,
                    LazyUse::Exists => ApplyKind::Exists,
                    LazyUse::Array(element) => ApplyKind::Array(element),
                    LazyUse::Any { test, all } => ApplyKind::Any { test: self.expr(test, &both)?, all: *all },
                };
                ApplyKind::Lazy { kind: Box::new(kind), when: self.expr(when, &both)? }
            }
            ApplyUse::Lateral { outer, on } => {
                cols.extend(&inner_cols);
                ApplyKind::Lateral { outer: *outer, on: self.optional(on.as_ref(), &both)? }
            }
        };
        let times = if bind.is_empty() { 1.0 } else { input.plan.rows };
        let cost = input.plan.cost + inner.cost * times;
        let kind = PlanKind::Apply { input: Box::new(input.plan), inner: Box::new(inner), kind, bind };
        Ok(Subplan { sorted, ..self.done(kind, cols, request.made(rows, sorted), cost) })
    }
}

/// The position of each column.
pub(super) fn positions(cols: &[ColId]) -> HashMap<ColId, u32> {
    cols.iter().zip(0..).map(|(id, at)| (*id, at)).collect()
}

/// What is needed below a node that reads these expressions.
pub(super) fn with_exprs<'e>(needed: &ColumnSet, exprs: impl IntoIterator<Item = &'e Expr>) -> ColumnSet {
    let mut out = needed.clone();
    out.extend(exprs.into_iter().flat_map(expr_cols));
    out
}

/// Whether a column comes from the nullable side of an outer join.
fn may_be_missing(rel: &Rel, column: ColId) -> bool {
    let below = |rel: &Rel| with_stack(|| may_be_missing(rel, column));
    match rel {
        Rel::Project { input, exprs } => match exprs.iter().find(|(id, _)| *id == column) {
            Some((_, Expr::Column(source, _))) => with_stack(|| may_be_missing(input, *source)),
            _ => false,
        },
        Rel::Join { left, right, kind, .. } => match left.cols().contains(&column) {
            true => matches!(kind, JoinKind::Right | JoinKind::Full) || below(left),
            false => matches!(kind, JoinKind::Left | JoinKind::Full) || below(right),
        },
        Rel::Apply { input, inner, kind: ApplyUse::Lateral { outer, .. } } => {
            if input.cols().contains(&column) { below(input) } else { *outer || below(inner) }
        }
        _ => rel.inputs().into_iter().any(|input| input.cols().contains(&column) && below(input)),
    }
}
