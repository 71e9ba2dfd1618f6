//! ORDER BY and LIMIT: plans that give their rows in order, and that read little before their first rows.
//!
//! A [`Request`] passes down through the nodes that keep the order of their input, until an index can serve it. If the
//! rows come back sorted by only the first keys, a sort orders each run of equal rows.

use base::map::HashMap;
use datum::{Datum, Result, Type};
use sql_eval::Expr;

use super::cost::penalty;
use super::decisions::Topic;
use super::estimate::sort_cost;
use super::lower::{ColumnSet, Lowering, Subplan, positions, with_exprs};
use super::padding::untrimmed;
use super::rewrite::Columns;
use super::{Planner, query_vectors, stays_small};
use crate::logical::{ColId, Rel, varies, volatile};
use crate::plan::{PlanKind, SortKey};

/// The rows of a LIMIT or OFFSET that is not a constant.
pub(super) const ROWS_GUESSED: f64 = 100.0;
/// A plan that costs less is taken without a look at others.
const CHEAP: f64 = 100.0;

/// `LIMIT 1`
pub(super) fn one() -> Expr {
    Expr::Const(Datum::Int8(1), Type::Int8)
}

/// How the rows of a node will be read. A node may ignore it. [`Subplan::sorted`] tells how much of the order it gives.
#[derive(Clone, Copy, Default)]
pub(super) struct Request<'e> {
    pub(super) order: &'e [SortKey],
    /// At most so many of the first rows in this order are used. The others may be left out.
    pub(super) limit: Option<&'e Expr>,
    /// About so many are used. The estimates of a plan that serves the request are for these rows.
    pub(super) rows: Option<f64>,
    /// The query itself asks for only so many of the first rows. If their order is a distance, a vector index may
    /// choose them.
    pub(super) nearest: Option<&'e Expr>,
}

impl<'e> Request<'e> {
    /// The first row in this order.
    pub(super) fn first(order: &'e [SortKey], one: &'e Expr) -> Request<'e> {
        Request { order, limit: Some(one), rows: Some(1.0), nearest: None }
    }

    /// For the input of a node that needs so many input rows for each of its own.
    pub(super) fn times(self, factor: f64) -> Request<'e> {
        let rows = self.rows.map(|rows| (rows * factor).max(1.0));
        Request { order: self.order, rows, ..Request::default() }
    }

    /// For an input that has `rows` rows and can give only these first keys of the order. All rows that tie with the
    /// last one are needed too.
    pub(super) fn with_order<'k>(self, order: &'k [SortKey], rows: f64, planner: &Planner<'_>) -> Request<'k>
    where
        'e: 'k,
    {
        match self.rows {
            _ if order.len() == self.order.len() => Request { order, ..self },
            Some(first) if !order.is_empty() => {
                Request { order, rows: Some(first + planner.ties(rows, order)), ..Request::default() }
            }
            _ => Request::default(),
        }
    }

    /// The same for one input of a node: the keys up to the first one that reads other columns.
    pub(super) fn within(self, input: &Rel, planner: &Planner<'_>) -> Request<'e> {
        if self.order.is_empty() {
            return self;
        }
        let own = Columns::of(input);
        let count = self.order.iter().take_while(|key| own.has_all(&key.expr)).count();
        self.with_order(&self.order[..count], planner.rows(input), planner)
    }

    /// Whether a reader of these rows can stop after the first ones.
    pub(super) fn is_served_by(self, sorted: usize) -> bool {
        sorted > 0 || self.order.is_empty()
    }

    /// How many of its `rows` a node makes, if so many keys are `sorted`.
    pub(super) fn made(self, rows: f64, sorted: usize) -> f64 {
        self.rows.filter(|_| self.is_served_by(sorted)).map_or(rows, |first| rows.min(first))
    }
}

/// The first keys of an order over the input of a node that computes these columns.
pub(super) fn keys_below(order: &[SortKey], exprs: &[(ColId, Expr)]) -> Vec<SortKey> {
    if order.is_empty() {
        return Vec::new();
    }
    let sizes = exprs.iter().map(|(id, expr)| (*id, super::nodes(expr))).collect();
    let read = |id: ColId| exprs.iter().find(|(to, _)| *to == id).map(|(_, e)| e.clone());
    let below = |key: &SortKey| {
        let expr = stays_small(&key.expr, &sizes).then(|| key.expr.replace_columns(&read))?;
        (!volatile(&expr) && !expr.calls_routine()).then(|| SortKey { expr, ..key.clone() })
    };
    order.iter().map_while(below).collect()
}

impl Lowering<'_, '_> {
    /// Chooses between a plan that `serving` makes for the first rows, and the plan for all rows.
    pub(super) fn served_or_whole(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
        serving: impl FnOnce(&mut Self) -> Result<Option<Subplan>>,
    ) -> Result<Subplan> {
        let start = self.planner.decisions.mark();
        let served = self.attempt(Topic::FirstRows, |own| {
            let served = if request.rows.is_some() && own.may_try(rel) { serving(own)? } else { None };
            Ok(served.filter(|served| request.is_served_by(served.sorted)))
        })?;
        match served {
            Some(served) if served.plan.cost < CHEAP || self.planner.decisions.is_pinned() => Ok(served),
            Some(served) => {
                let middle = self.planner.decisions.mark();
                let whole = self.lower(rel, needed)?;
                let sort = sort_cost(whole.plan.rows) + penalty(self.planner.settings.sort);
                let sort = if request.order.is_empty() { 0.0 } else { sort };
                let decisions = &self.planner.decisions;
                if served.plan.cost < whole.plan.cost + sort {
                    decisions.forget_since(middle);
                    return Ok(served);
                }
                decisions.forget(start..middle);
                decisions.note_at(start, Topic::FirstRows, 0);
                Ok(whole)
            }
            None => self.lower(rel, needed),
        }
    }

    pub(super) fn limit(
        &mut self,
        input: &Rel,
        limit: Option<&Expr>,
        offset: Option<&Expr>,
        with_ties: Option<&[SortKey]>,
        needed: &ColumnSet,
        rows: f64,
    ) -> Result<Subplan> {
        let count = |expr: &Expr| match expr {
            Expr::Const(value, _) => value.as_i64().map(|rows| rows as f64),
            _ => Some(ROWS_GUESSED),
        };
        let bound = fetched(limit, offset).filter(|_| with_ties.is_none());
        let first = limit.and_then(count).map(|rows| (rows + offset.and_then(count).unwrap_or(0.0)).max(1.0));
        let needed = with_exprs(needed, with_ties.into_iter().flatten().map(|k| &k.expr));
        let nearest = bound.as_ref().filter(|_| self.planner.may_search_vectors());
        let may_search_cubes = bound.is_some() && self.planner.reads_cube_table && !self.planner.locks_rows;
        let rewritten = match nearest.is_some() || may_search_cubes {
            true => query_vectors::computed_first(self.planner, input),
            false => None,
        };
        let input = rewritten.as_ref().unwrap_or(input);
        let request = Request { order: &[], limit: bound.as_ref(), rows: first, nearest };
        let early = self.lower_for(input, &needed, request)?;
        let input = self.with_way_out(early, input, &needed, request)?;
        let (none, cost) = (HashMap::default(), input.plan.cost);
        let kind = PlanKind::Limit {
            limit: self.optional(limit, &none)?,
            offset: self.optional(offset, &none)?,
            with_ties: with_ties.map(|keys| self.keys(keys, &positions(&input.cols))).transpose()?,
            input: Box::new(input.plan),
        };
        Ok(self.done(kind, input.cols, rows, cost))
    }

    /// The first `limit` rows of a plan.
    pub(super) fn cut(&self, input: Subplan, limit: &Expr) -> Result<Subplan> {
        let (rows, cost, limit) =
            (input.plan.rows, input.plan.cost, Some(self.expr(limit, &HashMap::default())?));
        let kind = PlanKind::Limit { limit, offset: None, with_ties: None, input: Box::new(input.plan) };
        Ok(Subplan { sorted: input.sorted, ..self.done(kind, input.cols, rows, cost) })
    }

    /// The rows in the order of the request: with a sort, unless the input has that order.
    pub(super) fn sort(&mut self, input: &Rel, needed: &ColumnSet, request: Request<'_>) -> Result<Subplan> {
        let below = with_exprs(needed, request.order.iter().map(|k| &k.expr));
        let usable = keys_below(request.order, &[]);
        let asked = request.with_order(&usable, self.planner.rows(input), self.planner);
        let lowered = self.lower_for(input, &below, asked)?;
        let sorted = self.finish_order(lowered, request)?;
        self.with_way_out(sorted, input, &below, request)
    }

    /// Adds the sort that a plan still needs for the order of the request.
    pub(super) fn finish_order(&self, input: Subplan, request: Request<'_>) -> Result<Subplan> {
        let sorted = request.order.len();
        if input.sorted >= sorted {
            return Ok(input);
        }
        let (rows, settings) = (input.plan.rows, &self.planner.settings);
        let presorted = if settings.incremental_sort { input.sorted } else { 0 };
        let cost = input.plan.cost + sort_cost(rows) + penalty(presorted > 0 || settings.sort);
        let kind = PlanKind::Sort {
            keys: self.keys(request.order, &positions(&input.cols))?,
            presorted,
            limit: self.optional(request.limit, &HashMap::default())?,
            input: Box::new(input.plan),
        };
        Ok(Subplan { sorted, ..self.done(kind, input.cols, request.made(rows, sorted), cost) })
    }

    /// DISTINCT over sorted rows: equal rows become neighbours.
    pub(super) fn distinct_in_order(
        &mut self,
        rel: &Rel,
        input: &Rel,
        request: Request<'_>,
    ) -> Result<Option<Subplan>> {
        let cols = input.cols();
        let column = |key: &SortKey| {
            cols.iter().find(|id| matches!(untrimmed(&key.expr), Expr::Column(own, _) if own == *id))
        };
        let Some(keyed) = request.order.iter().map(column).collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        if cols.iter().any(|id| self.planner.cols[*id as usize].ty.has_any_padding()) {
            return Ok(None);
        }
        let others = cols.iter().filter(|id| !keyed.contains(id));
        let others =
            others.map(|id| SortKey { expr: self.planner.col(*id), desc: false, nulls_first: false });
        let order: Vec<SortKey> = request.order.iter().cloned().chain(others).collect();
        let rows = self.planner.rows(rel);
        let asked = Request { order: &order, ..request.times(self.planner.rows(input) / rows) };
        let input = self.lower_for(input, &cols.iter().copied().collect(), asked)?;
        if input.sorted == 0 {
            return Ok(None);
        }
        let input = self.finish_order(input, asked)?;
        let on = self.keys(&order, &positions(&input.cols))?.into_iter().map(|key| key.expr).collect();
        let (sorted, cost) = (request.order.len(), input.plan.cost + input.plan.rows * 0.2);
        let kind = PlanKind::DistinctOn { input: Box::new(input.plan), on };
        Ok(Some(Subplan { sorted, ..self.done(kind, input.cols, request.made(rows, sorted), cost) }))
    }

    /// An input of UNION ALL, whose columns `own` become `cols`. With a limit, only its first rows can be among the
    /// first of all.
    pub(super) fn member(
        &mut self,
        input: &Rel,
        cols: &[ColId],
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        if request.order.is_empty() {
            return self.lower_for(input, needed, request);
        }
        let renamed: Vec<_> =
            cols.iter().copied().zip(input.cols().into_iter().map(|id| self.planner.col(id))).collect();
        let order = keys_below(request.order, &renamed);
        match request.limit.filter(|_| order.len() == request.order.len() && !varies(input)) {
            Some(limit) => {
                let first = self.sort(input, needed, Request { order: &order, ..request })?;
                self.cut(first, limit)
            }
            None => self.lower(input, needed),
        }
    }
}

/// The most rows that LIMIT and OFFSET read, if that is known.
fn fetched(limit: Option<&Expr>, offset: Option<&Expr>) -> Option<Expr> {
    match (limit?, offset) {
        // Each node would get another value.
        (limit, None) => (!volatile(limit)).then(|| limit.clone()),
        (Expr::Const(l, ty), Some(Expr::Const(o, _))) => {
            let sum = l.as_i64()?.checked_add(o.as_i64()?)?;
            (*ty == Type::Int8).then_some(Expr::Const(Datum::Int8(sum), *ty))
        }
        (limit, Some(offset)) => sum_unless_huge(limit, offset),
    }
}

/// The sum of two counts that only the execution knows. It is NULL, which is no limit, if it could overflow.
fn sum_unless_huge(limit: &Expr, offset: &Expr) -> Option<Expr> {
    if [limit, offset].into_iter().any(|count| volatile(count) || count.calls_routine()) {
        return None;
    }
    let call = |name: &str, a: &Expr, b: &Expr| {
        let function = sql_eval::function::function(name, &[a.ty(), b.ty()])?;
        Some(Expr::call(function, vec![a.clone(), b.clone()]))
    };
    let huge = Expr::Const(Datum::Int8(i32::MAX.into()), Type::Int8);
    let fits = Expr::And(vec![call("int8lt", limit, &huge)?, call("int8lt", offset, &huge)?]);
    Some(Expr::Case { whens: vec![(fits, call("int8pl", limit, offset)?)], otherwise: None, ty: Type::Int8 })
}
