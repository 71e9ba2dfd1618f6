//! Aggregates: over all rows, over the ends of indexes for `min` and `max`, or group by group over sorted rows.

use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::collation::calls::as_key;

use super::decisions::Topic;
use super::filtered;
use super::lower::{ColumnSet, Lowering, Subplan, positions, with_exprs};
use super::lower_order::{Request, keys_below, one};
use super::padding::{trimmed, untrimmed};
use super::tree_scan::scan_and_filter;
use crate::effects::has_effect;
use crate::logical::{ColId, Rel, expr_cols, strip, varies, volatile};
use crate::plan::{PlanKind, SortKey, begins_with, pays_to_rank};

/// A little more than the cost of the first entry of an index and its row.
const FIRST_ENTRY: f64 = 12.0;

/// The parts of an aggregation, without the calls that nothing reads and that have no effect.
struct Aggregation<'r> {
    input: &'r Rel,
    group: &'r [(ColId, Expr)],
    sets: &'r [Vec<usize>],
    aggs: Vec<&'r (ColId, AggregateCall)>,
    grouping: &'r [(ColId, Vec<usize>)],
    /// What it reads of its input.
    below: ColumnSet,
}

impl<'r> Aggregation<'r> {
    fn of(rel: &'r Rel, needed: &ColumnSet) -> Result<Aggregation<'r>> {
        let Rel::Aggregate { input, group, sets, aggs, grouping } = rel else {
            return Err(Error::internal("not an aggregate"));
        };
        let aggs: Vec<&(ColId, AggregateCall)> =
            aggs.iter().filter(|(id, call)| needed.contains(id) || call.exprs().any(has_effect)).collect();
        let read = aggs
            .iter()
            .flat_map(|(_, a)| a.args.iter().chain(&a.filter).chain(a.order_by.iter().map(|o| &o.0)));
        let below = group.iter().map(|g| &g.1).chain(read).flat_map(expr_cols).collect();
        Ok(Aggregation { input, group, sets, aggs, grouping, below })
    }

    /// Whether it is a plain GROUP BY.
    fn has_one_set(&self) -> bool {
        self.sets.len() <= 1 && self.sets.iter().all(|set| set.len() == self.group.len())
    }
}

impl Lowering<'_, '_> {
    pub(super) fn group(&mut self, rel: &Rel, needed: &ColumnSet, rows: f64) -> Result<Subplan> {
        let parts = Aggregation::of(rel, needed)?;
        if !self.planner.settings.hashagg && !parts.group.is_empty() && parts.has_one_set() {
            let keys: Vec<SortKey> = parts.group.iter().map(|(id, _)| self.ascending(*id)).collect();
            let order = keys_below(&keys, parts.group);
            let input =
                self.sort(parts.input, &parts.below, Request { order: &order, ..Request::default() })?;
            return self.aggregate_node(&parts, input, &order, rows);
        }
        let input = match self.attempt(Topic::Extremes, |own| own.extremes(&parts))? {
            Some(ends) => ends,
            None => self.lower(parts.input, &parts.below)?,
        };
        self.aggregate_node(&parts, input, &[], rows)
    }

    /// DISTINCT without a hash table, if `enable_hashagg` is off.
    pub(super) fn distinct_by_sort(&self, input: &Rel) -> Option<Rel> {
        let cols = (!self.planner.settings.hashagg).then(|| input.cols())?;
        if cols.is_empty() || cols.iter().any(|id| self.planner.cols[*id as usize].ty.has_any_padding()) {
            return None;
        }
        let keys = cols.iter().map(|id| self.ascending(*id)).collect();
        let on = cols.iter().map(|id| self.planner.col(*id)).collect();
        Some(Rel::DistinctOn { input: Box::new(Rel::Sort { input: Box::new(input.clone()), keys }), on })
    }

    /// DISTINCT with a distribution column as a GROUP BY, which the shards compute. That does not stop early.
    pub(super) fn distinct_in_shards(&self, input: &Rel, request: Request<'_>) -> Option<Rel> {
        let cols = input.cols();
        let is_padded = cols.iter().any(|id| self.planner.cols[*id as usize].ty.has_any_padding());
        let keys: Vec<Expr> = cols.iter().map(|id| self.planner.col(*id)).collect();
        if request.rows.is_some() || is_padded || varies(input) || !self.planner.is_by_shard(input, &keys) {
            return None;
        }
        let group = cols.iter().copied().zip(keys).collect();
        let (sets, aggs, grouping) = (vec![(0..cols.len()).collect()], Vec::new(), Vec::new());
        Some(Rel::Aggregate { input: Box::new(input.clone()), group, sets, aggs, grouping })
    }

    /// The input of a DISTINCT ON, if the shards can pick its rows. They do that for a sort, not for an ordered scan.
    pub(super) fn sorted_after_shards(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Option<Subplan>> {
        let Rel::DistinctOn { input: sort, on } = rel else { return Ok(None) };
        let Rel::Sort { input, keys } = &**sort else { return Ok(None) };
        let pays = || pays_to_rank(self.planner.rows(sort), self.planner.rows(rel));
        if request.rows.is_some()
            || !self.planner.can_rank_in_shards(input, on, 1.0)
            || !begins_with(keys, on)
            || !self.planner.decisions.decide(Topic::AtLeaseholders, pays)
        {
            return Ok(None);
        }
        let needed = with_exprs(needed, keys.iter().map(|key| &key.expr));
        let unsorted = Subplan { sorted: 0, ..self.lower_for(input, &needed, Request::default())? };
        self.finish_order(unsorted, Request { order: keys, ..Request::default() }).map(Some)
    }

    fn ascending(&self, id: ColId) -> SortKey {
        SortKey { expr: self.planner.col(id), desc: false, nulls_first: false }
    }

    /// The first groups, if the input can come sorted by some of their keys. Each run of equal rows is then aggregated
    /// by itself.
    pub(super) fn group_in_order(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Option<Subplan>> {
        let parts = Aggregation::of(rel, needed)?;
        if !parts.has_one_set() {
            return Ok(None);
        }
        let any_order: Vec<SortKey> = parts.group.iter().map(|(id, _)| self.ascending(*id)).collect();
        let wished = if request.order.is_empty() { &any_order } else { request.order };
        let is_key = |key: &&SortKey| {
            parts
                .group
                .iter()
                .any(|(id, _)| matches!(untrimmed(&key.expr), Expr::Column(own, _) if own == id))
        };
        let order = keys_below(&wished[..wished.iter().take_while(is_key).count()], parts.group);
        if order.is_empty() {
            return Ok(None);
        }
        let (rows, input_rows) = (self.planner.rows(rel), self.planner.rows(parts.input));
        // One of the first groups may be the largest.
        let first =
            request.rows.map(|groups| groups * input_rows / rows + self.planner.ties(input_rows, &order));
        let input = self.lower_for(
            parts.input,
            &parts.below,
            Request { order: &order, rows: first, ..Request::default() },
        )?;
        if input.sorted == 0 {
            return Ok(None);
        }
        let (presorted, sorted) = (&order[..input.sorted], input.sorted.min(request.order.len()));
        Ok(Some(Subplan {
            sorted,
            ..self.aggregate_node(&parts, input, presorted, request.made(rows, sorted))?
        }))
    }

    fn aggregate_node(
        &self,
        parts: &Aggregation<'_>,
        input: Subplan,
        presorted: &[SortKey],
        rows: f64,
    ) -> Result<Subplan> {
        let Aggregation { group, sets, aggs, grouping, .. } = parts;
        let map = positions(&input.cols);
        let mut cols: Vec<ColId> = group.iter().map(|g| g.0).collect();
        cols.extend(aggs.iter().map(|a| a.0));
        let several = sets.len() > 1;
        if several {
            cols.extend(grouping.iter().map(|g| g.0));
        }
        let all: Vec<usize> = (0..group.len()).collect();
        let cost = input.plan.cost + input.plan.rows * if presorted.is_empty() { 0.2 } else { 1.0 };
        let kind = PlanKind::Aggregate {
            group_by: group.iter().map(|(_, e)| self.expr(e, &map)).collect::<Result<_>>()?,
            grouping_sets: if sets.is_empty() { vec![all] } else { sets.to_vec() },
            aggregates: aggs.iter().map(|(_, a)| self.aggregate(a, &map)).collect::<Result<_>>()?,
            grouping: if several { grouping.iter().map(|g| g.1.clone()).collect() } else { Vec::new() },
            presorted: self.keys(presorted, &map)?,
            input: Box::new(input.plan),
        };
        let lowered = self.done(kind, cols, rows, cost);
        if several || grouping.is_empty() {
            return Ok(lowered);
        }
        // With one grouping set, GROUPING() is 0 for every row.
        let zeros: Vec<(ColId, Expr)> = lowered
            .cols
            .iter()
            .map(|id| (*id, self.planner.col(*id)))
            .chain(grouping.iter().map(|(id, _)| (*id, Expr::Const(Datum::Int4(0), Type::Int4))))
            .collect();
        self.project(lowered, &zeros.iter().collect::<Vec<_>>(), rows)
    }

    /// If all calls are `min` or `max`: reads only the rows that they return, at the ends of indexes.
    fn extremes(&mut self, parts: &Aggregation<'_>) -> Result<Option<Subplan>> {
        let (scan @ Rel::Scan { table, .. }, conds) = scan_and_filter(parts.input) else { return Ok(None) };
        if !parts.group.is_empty()
            || parts.aggs.is_empty()
            || (parts.aggs.len() > 1 && conds.iter().any(volatile))
        {
            return Ok(None);
        }
        let shards =
            table.indexes.first().map_or(1.0, |rows| f64::from(crate::plan::shards_searched(table, rows, 0)));
        let (mut ends, one) = (Vec::new(), one());
        for (_, call) in &parts.aggs {
            let (name @ ("min" | "max"), [value], None) = (call.function.name, &call.args[..], &call.filter)
            else {
                return Ok(None);
            };
            if !matches!(strip(as_key(value).unwrap_or(value)), Expr::Column(..)) {
                return Ok(None);
            }
            let known = Expr::Not(Box::new(Expr::is_null_value(value.clone())));
            let known = filtered(scan.clone(), conds.iter().cloned().chain([known]).collect());
            // There are no NULLs, so their place in the order can be the one that the index has.
            let order = [SortKey { expr: trimmed(value), desc: name == "max", nulls_first: name == "max" }];
            let found = self.lower_for(&known, &parts.below, Request::first(&order, &one))?;
            // If a filter keeps few rows, each call would search its whole index.
            let is_dear = parts.aggs.len() > 1 && found.plan.cost > FIRST_ENTRY * shards;
            if found.sorted == 0 || (is_dear && !self.planner.decisions.is_pinned()) {
                return Ok(None);
            }
            let found = self.with_way_out(found, &known, &parts.below, Request::first(&order, &one))?;
            ends.push(self.cut(found, &one)?);
        }
        if ends.len() == 1 {
            return Ok(ends.pop());
        }
        let cost: f64 = ends.iter().map(|end| end.plan.cost).sum();
        let cols = ends[0].cols.clone();
        let plans: Vec<_> = ends.into_iter().map(|end| self.shaped(end, &cols)).collect::<Result<_>>()?;
        let rows = plans.len() as f64;
        Ok(Some(self.done(PlanKind::Append(plans), cols, rows, cost)))
    }
}
