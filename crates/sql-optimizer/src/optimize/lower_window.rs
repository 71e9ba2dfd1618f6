//! Windows: they ask their input for their order, and for no more rows than are read of them.
//!
//! `row_number() OVER (ORDER BY at)` over an index on `at` needs no sort. Below `LIMIT 20`, or below a condition such
//! as `rn <= 20`, it reads about 20 rows. A window that sorts lets the leaseholders drop the rows beyond such a rank.

use base::map::HashMap;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, Comparison};
use sql_eval::program::{Rank, Ranking};

use super::cost::penalty;
use super::decisions::Topic;
use super::estimate::sort_cost;
use super::lower::{ColumnSet, Lowering, Subplan, positions, with_exprs};
use super::lower_order::{ROWS_GUESSED, Request, keys_below};
use super::rewrite::Columns;
use crate::logical::{ColId, Rel, is_leakproof, same_expr};
use crate::plan::{Lookahead, PlanKind, SortKey, WindowCall, WindowFlow, WindowFunctionKind, pays_to_rank};

/// Cost of a row in a window, without its sort.
const ROW: f64 = 0.5;

impl Lowering<'_, '_> {
    /// `conds` are those of a filter right above the window.
    pub(super) fn window(
        &mut self,
        rel: &Rel,
        conds: &[Expr],
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        let Rel::Window { input, partition, order, calls } = rel else {
            return Err(Error::internal("not a window"));
        };
        let ascending = |expr: &Expr| SortKey { expr: expr.clone(), desc: false, nulls_first: false };
        let keys: Vec<SortKey> = partition.iter().map(ascending).chain(order.iter().cloned()).collect();
        let is_same = |(a, b): &(&SortKey, &SortKey)| {
            (a.desc, a.nulls_first) == (b.desc, b.nulls_first) && same_expr(&a.expr, &b.expr)
        };
        let is_repeatable = keys_below(&keys, &[]).len() == keys.len();
        let sorted =
            if is_repeatable { request.order.iter().zip(&keys).take_while(is_same).count() } else { 0 };

        let (all, own) = (self.planner.rows(input), Columns::of(rel));
        let bounded = conds.iter().find_map(|cond| last_rank(cond, calls, &own));
        let last = bounded.as_ref().filter(|_| partition.is_empty());
        let ranked = bounded.as_ref().filter(|last| {
            let each = if partition.is_empty() {
                all
            } else {
                self.planner.ties(all, &keys[..partition.len()]) + 1.0
            };
            is_repeatable
                && calls.iter().all(|(_, call)| call.rank().is_some())
                && self
                    .planner
                    .decisions
                    .decide(Topic::AtLeaseholders, || pays_to_rank(each, last.rows - 1.0))
        });
        let ranks_in_shards = request.rows.is_none()
            && ranked.is_some_and(|last| self.planner.can_rank_in_shards(input, partition, last.rows - 1.0));
        let read = request.with_order(&request.order[..sorted], all, self.planner).rows;
        // The shards then apply the conditions, and the gateway sorts only the rows that pass.
        let filters_in_shards = sorted > 0
            && read.is_none()
            && !conds.is_empty()
            && !(ranks_in_shards && conds.len() == 1)
            && self.planner.has_window_in_shards(input, partition);
        let sorted = if filters_in_shards { 0 } else { sorted };
        let read = read.into_iter().chain(last.map(|last| last.rows)).reduce(f64::min);
        let lookahead = Lookahead::of(calls.iter().map(|(_, call)| call));
        let ahead = match lookahead {
            Some(Lookahead { rows, peers: false }) => Some(rows as f64),
            Some(Lookahead { rows, .. }) if !order.is_empty() => {
                Some(rows as f64 + self.planner.ties(all, &keys) + 1.0)
            }
            _ if !partition.is_empty() => Some(self.planner.ties(all, &keys[..partition.len()]) + 1.0),
            _ => None,
        };
        // A vector index may choose the first rows, if no call needs later ones.
        let follows_window = request.order.first().is_none_or(|key| {
            let is_rank = |(id, call): &(ColId, WindowCall)| {
                call.rank().is_some() && matches!(key.expr, Expr::Column(read, _) if read == *id)
            };
            sorted > 0 || (!key.desc && calls.iter().any(is_rank))
        });
        let numbered = last.filter(|last| last.rank == Rank::RowNumber && self.planner.may_search_vectors());
        let nearest = numbered.map(|last| &last.bound).or(request.nearest.filter(|_| follows_window));
        let is_one_order = partition.is_empty() && !order.is_empty();
        let nearest = nearest.filter(|_| is_one_order && lookahead.is_some_and(|own| own.rows == 0));
        let asked = match is_repeatable && !ranks_in_shards {
            true => {
                let rows = read.zip(ahead).map(|(read, ahead)| read + ahead);
                Request { order: &keys, limit: None, rows, nearest }
            }
            false => Request::default(),
        };
        let below = with_exprs(needed, rel.exprs());
        let mut lowered = self.lower_for(input, &below, asked)?;
        let is_presorted = is_repeatable && !ranks_in_shards && asked.is_served_by(lowered.sorted);
        if is_presorted {
            let early = self.finish_order(lowered, asked)?;
            lowered = self.with_way_out(early, input, &below, asked)?;
        }

        let (map, rows) = (positions(&lowered.cols), lowered.plan.rows);
        let sort = if is_presorted { 0.0 } else { sort_cost(rows) + penalty(self.planner.settings.sort) };
        let cost = lowered.plan.cost + sort + rows * ROW;
        let mut cols = lowered.cols;
        cols.extend(calls.iter().map(|(id, _)| *id));
        let run_condition = self.optional(last.map(|last| &last.condition), &positions(&cols))?;
        let last_rank = match ranked.filter(|_| !is_presorted) {
            Some(last) => Some((
                Ranking { partition_keys: partition.len(), rank: last.rank },
                self.expr(&last.bound, &map)?,
            )),
            None => None,
        };
        let kind = PlanKind::Window {
            partition_by: self.exprs(partition, &map)?,
            order_by: self.keys(order, &map)?,
            calls: calls.iter().map(|(_, call)| self.window_call(call, &map)).collect::<Result<_>>()?,
            flow: WindowFlow { is_presorted, is_order_used: sorted > 0, lookahead, run_condition, last_rank },
            input: Box::new(lowered.plan),
        };
        Ok(Subplan { sorted, ..self.done(kind, cols, rows, cost) })
    }

    fn window_call(&self, call: &WindowCall, map: &HashMap<ColId, u32>) -> Result<WindowCall> {
        let function = match &call.function {
            WindowFunctionKind::Aggregate(own) => WindowFunctionKind::Aggregate(self.aggregate(own, map)?),
            other => other.clone(),
        };
        let frame = call.frame.try_map(|offset| self.expr(offset, map))?;
        let (args, filter) = (self.exprs(&call.args, map)?, self.optional(call.filter.as_ref(), map)?);
        Ok(WindowCall { function, args, filter, frame, ty: call.ty })
    }
}

/// An upper bound on a rank.
struct LastRank {
    rank: Rank,
    bound: Expr,
    /// No row of a partition satisfies it after the first one that does not.
    condition: Expr,
    /// About the number of that row.
    rows: f64,
}

fn last_rank(cond: &Expr, calls: &[(ColId, WindowCall)], own: &Columns) -> Option<LastRank> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let kind = |expr: &Expr| {
        calls.iter().find(|(id, _)| matches!(expr, Expr::Column(read, _) if read == id))?.1.rank()
    };
    let is_rank = |expr: &Expr| kind(expr).is_some();
    let (rank, comparison, bound) = match &args[..] {
        [a, b] if is_rank(a) => (a, function.comparison?, b),
        [a, b] if is_rank(b) => (b, function.comparison?.commuted(), a),
        _ => return None,
    };
    // The sum in `rn <= $1 + $2` fails in the filter too, if it fails at all.
    let is_arithmetic = |part: &Expr| match part {
        Expr::Call { function, .. } => matches!(function.operator, Some("+" | "-" | "*")),
        other => matches!(other, Expr::Const(..) | Expr::Param(..) | Expr::Column(..)) || is_leakproof(other),
    };
    let is_bound = matches!(comparison, Comparison::Lt | Comparison::Le | Comparison::Eq)
        && matches!(bound.ty(), Type::Int2 | Type::Int4 | Type::Int8)
        && !own.touches(bound)
        && !bound.any(&|part| !is_arithmetic(part));
    let at_most = function::operator("<=", Some(Type::Int8), bound.ty()).filter(|_| is_bound)?;
    let rows =
        if let Expr::Const(value, _) = bound { value.as_i64().unwrap_or(0) as f64 } else { ROWS_GUESSED };
    let condition = Expr::call(at_most.function, vec![rank.clone(), bound.clone()]);
    Some(LastRank { rank: kind(rank)?, bound: bound.clone(), condition, rows: rows.max(0.0) + 1.0 })
}
