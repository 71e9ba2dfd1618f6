//! Plans a [`VectorSearch`] for the first rows in the order of a distance (docs/internals/vector-index.md).
//!
//! The tree is planned twice: as it is, and with a work table of candidates in the place of the indexed table.
//!
//! ```text
//!   Join                                   Vector Search ── otherwise: the tree as it is
//!    ├─ Filter ── Scan notes      ──►        └─ Join
//!    └─ Scan authors                             ├─ the candidates that pass the filter
//!                                                └─ Scan authors
//! ```
//! Each node between the two must treat each row of the table by itself, because it gets them in several rounds.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{IndexDescriptor, IndexId, IndexKeyKind, IndexState, TableDescriptor};
use datum::Result;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::decisions::Topic;
use super::distances::Distance;
use super::lower::{ColumnSet, Lowering, Subplan, positions, with_exprs};
use super::lower_join::conjunction;
use super::lower_order::{ROWS_GUESSED, Request};
use super::pull_up::read_through;
use super::rescan::stored_rows;
use super::rewrite::Columns;
use super::tree_scan::scan_and_filter;
use super::{Planner, filtered, join_order};
use crate::logical::{ColId, Rel, conjuncts, expr_cols, strip, varies};
use crate::plan::{DistanceBound, JoinKind, PlanKind, VectorSearch};

/// With false, no plan reads a vector index.
const SEARCHES_INDEXES: bool = true;
/// The cost of an entry of the index.
const ENTRY: f64 = 0.3;
/// A search may always take so many candidates. The estimate of the exact plan may be far too low.
const CANDIDATES_ALLOWED: f64 = 1024.0;
/// The exact plan costs at most this for each stored row, also if a setting has turned off one of its nodes.
const EXACT_ROW_MAX: f64 = 2.0;
/// The ids of the work tables of candidates. Those of recursive queries are smaller, and those of triggers greater.
const WORK_TABLES: std::ops::Range<u32> = (1 << 30)..(1 << 31);

/// Whether a work table has candidates.
pub(super) fn has_candidates(work_table: u32) -> bool {
    WORK_TABLES.contains(&work_table)
}

/// Whether a table has an index that a search can read.
pub(super) fn has_vector_index(table: &TableDescriptor) -> bool {
    table.indexes.iter().any(|index| index.cells().is_some())
}

impl Planner<'_> {
    /// Whether a LIMIT of the statement may leave the choice of its rows to a vector index.
    pub(super) fn may_search_vectors(&self) -> bool {
        SEARCHES_INDEXES && self.reads_vector_table && self.settings.indexscan && !self.locks_rows
    }
}

/// The table whose vectors a tree is sorted by.
struct Source {
    table: Arc<TableDescriptor>,
    cols: Vec<ColId>,
    work_table: u32,
    /// The conditions right above its scan.
    conds: Vec<Expr>,
    /// The sort key, over its columns.
    distance: Expr,
}

/// A tree that an index can serve, in parts.
struct Parts {
    source: Source,
    index: IndexId,
    query: Expr,
    /// The tree without the source and the bounds.
    rest: Rel,
    /// Each with its other vector.
    bounds: Vec<(Expr, Expr)>,
    /// The rows of the index, and the part of them that a search for ten rows reads.
    indexed_rows: f64,
    budget_share: f64,
    /// The rows that the tree gives for a row of the index, without the bounds.
    rows_for_each: f64,
    /// How many times the rows of its statistics the table has had when the index was built. It is at least 1.
    growth: f64,
}

impl Lowering<'_, '_> {
    /// The rows of a tree in the order of the request, through a vector index. `None` if none fits, or if the exact
    /// plan costs less.
    pub(super) fn vector_search(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Option<Subplan>> {
        let (Some(wanted), Some(key)) = (request.nearest, request.order.first()) else { return Ok(None) };
        // The other nodes pass the request down, and then get only the first rows.
        let may_drop_rows = match rel {
            Rel::Apply { input, kind, .. } => {
                let own = Columns::of(input);
                kind.result().is_none() || !request.order.iter().all(|key| own.has_all(&key.expr))
            }
            _ => matches!(rel, Rel::Scan { .. } | Rel::Filter { .. } | Rel::Join { .. }),
        };
        if !may_drop_rows || key.desc || key.nulls_first || varies(rel) || self.planner.acts(rel) {
            return Ok(None);
        }
        let Some(parts) = self.parts(rel, &key.expr) else { return Ok(None) };
        let needed = with_exprs(needed, request.order.iter().map(|key| &key.expr));
        self.attempt(Topic::VectorSearch, |own| match own.may_try(rel) {
            true => own.search_if_cheaper(rel, parts, &needed, request, wanted),
            false => Ok(None),
        })
    }

    fn parts(&mut self, rel: &Rel, key: &Expr) -> Option<Parts> {
        let (own, mut rest, mut bounds) = (Columns::of(rel), rel.clone(), Vec::new());
        if let Some(distance) = Distance::of(key, &own) {
            // A lower condition may be a policy, which hides rows from the nodes above it.
            take_bounds(&mut rest, &distance, &own, !self.planner.has_barriers, &mut bounds);
        }
        let rows = self.planner.rows(&rest);
        let source = take_source(&mut rest, key)?;
        let mut produced = Vec::new();
        rel.produced(&mut produced);
        let scanned = Columns::of(&Rel::Values { cols: source.cols.clone(), rows: Vec::new() });
        let distance = Distance::of(&source.distance, &scanned)?;
        if source.distance.calls_routine() || expr_cols(distance.query).iter().any(|id| produced.contains(id))
        {
            return None;
        }
        let special = self.special(&source.table, &source.cols);
        let has_key =
            |index: &IndexDescriptor| match (index.keys.first().map(|key| &key.what), strip(distance.vector))
            {
                (Some(IndexKeyKind::Column(column)), Expr::Column(id, _)) => {
                    source.table.column_ordinal(*column).and_then(|at| source.cols.get(at)) == Some(id)
                }
                (_, vector) => special.position(vector).is_some_and(|at| special.keys(index.id) == [at]),
            };
        let fits = |index: &&IndexDescriptor| {
            index.state == IndexState::Public
                && !index.is_outdated()
                && index.cells().is_some_and(|cells| cells.codebook.metric() == distance.metric)
                && has_key(index)
                && special.serves(index, &source.conds).is_some()
        };
        let index = source.table.indexes.iter().filter(fits).min_by_key(|index| index.predicate.is_none())?;
        let cells = index.cells()?;
        let stored = self.planner.table_rows(&source.table);
        let indexed_rows = (stored * self.planner.selectivity_of_all(special.predicate(index.id))).max(1.0);
        // Such a condition, as that of a partition, keeps all rows or none.
        let switches =
            self.planner.selectivity_of_all(source.conds.iter().filter(|cond| !scanned.touches(cond)));
        Some(Parts {
            index: index.id,
            query: distance.query.clone(),
            rest,
            bounds,
            indexed_rows,
            budget_share: f64::from(cells.budget) / cells.codebook.cells() as f64,
            rows_for_each: rows / (indexed_rows * switches).max(1.0),
            growth: (cells.trained_rows as f64 / stored).max(1.0),
            source,
        })
    }

    fn search_if_cheaper(
        &mut self,
        rel: &Rel,
        parts: Parts,
        needed: &ColumnSet,
        request: Request<'_>,
        wanted: &Expr,
    ) -> Result<Option<Subplan>> {
        let needed = with_exprs(needed, parts.bounds.iter().map(|(condition, _)| condition));
        let exact = self.lower_for(rel, &needed, Request { nearest: None, ..request })?;
        let exact_cost = exact.plan.cost.min(EXACT_ROW_MAX * stored_rows(self.planner, rel)) * parts.growth;

        let rows_wanted = match wanted {
            Expr::Const(count, _) => count.as_i64().map_or(f64::INFINITY, |count| count as f64),
            _ => ROWS_GUESSED,
        };
        let first = VectorSearch::first_candidates(rows_wanted);
        let candidates = first.max(VectorSearch::enough_rows(rows_wanted) / parts.rows_for_each);
        let indexed_rows = parts.indexed_rows * parts.growth;
        let entries = indexed_rows * (parts.budget_share * VectorSearch::budget_factor(candidates)).min(1.0);
        let cost = entries * ENTRY + candidates.min(indexed_rows) * self.planner.costs.fetch;
        // Without a selective filter the index is never far worse, and a table that is small now may grow.
        let needs_one_round = candidates <= first.min(CANDIDATES_ALLOWED);
        let is_chosen = needs_one_round || cost < exact_cost || !self.planner.settings.seqscan;
        if !is_chosen && !self.planner.decisions.is_pinned() {
            return Ok(None);
        }
        let exact = if request.limit.is_some() { self.finish_order(exact, request)? } else { exact };

        let Parts { source, index, query, mut rest, bounds, .. } = parts;
        let passes_rows =
            |node: &Rel| matches!(node, Rel::Barrier { .. } | Rel::Project { .. } | Rel::WorkScan { .. });
        let keeps_candidates = !rest.any(&|node| !passes_rows(node));
        join_order::reorder(self.planner, &mut rest);
        let approximate = self.repeated(2.0, |own| own.lower(&rest, &needed))?;
        let cost = cost + approximate.plan.cost;

        let cols: Vec<ColId> = rel.cols().into_iter().filter(|id| needed.contains(id)).collect();
        let (none, in_table, in_output) = (HashMap::default(), positions(&source.cols), positions(&cols));
        let bound = |(condition, query): &(Expr, Expr)| -> Result<DistanceBound> {
            Ok(DistanceBound {
                condition: self.expr(condition, &in_output)?,
                query: self.expr(query, &none)?,
            })
        };
        let is_read = |at: &usize| self.candidate_columns.contains(&source.cols[*at]);
        let search = VectorSearch {
            index,
            distance: self.expr(&source.distance, &in_table)?,
            query: self.expr(&query, &none)?,
            filter: conjunction(self.exprs(&source.conds, &in_table)?),
            output: (0..source.cols.len()).filter(is_read).collect(),
            work_table: source.work_table,
            approximate: self.shaped(approximate, &cols)?,
            keeps_candidates,
            bounds: bounds.iter().map(bound).collect::<Result<_>>()?,
            exact: self.shaped(exact, &cols)?,
            wanted: self.expr(wanted, &none)?,
            candidates_max: (exact_cost / self.planner.costs.fetch).max(CANDIDATES_ALLOWED) as usize,
            table: source.table.clone(),
        };
        let rows = self.planner.rows(rel).min(VectorSearch::enough_rows(rows_wanted));
        let found = self.done(PlanKind::VectorSearch(Box::new(search)), cols, rows, cost);
        self.finish_order(found, request).map(Some)
    }
}

/// The input of a node that has the columns of this expression, if the node treats each of its rows by itself, and
/// passes these columns on.
fn leading_input<'r>(rel: &'r mut Rel, expr: &Expr) -> Option<&'r mut Rel> {
    let inputs = match rel {
        Rel::Join { kind: JoinKind::Inner, .. } => 2,
        Rel::Join {
            kind: JoinKind::Left | JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti,
            ..
        }
        | Rel::Filter { .. }
        | Rel::Barrier { .. }
        | Rel::Apply { .. } => 1,
        _ => 0,
    };
    rel.inputs_mut().into_iter().take(inputs).find(|input| Columns::of(input).touches(expr))
}

/// Moves the upper bounds on a distance out of a tree whose columns are `own`.
fn take_bounds(
    rel: &mut Rel,
    distance: &Distance<'_>,
    own: &Columns,
    descends: bool,
    bounds: &mut Vec<(Expr, Expr)>,
) {
    if descends && let Some(input) = leading_input(rel, distance.vector) {
        with_stack(|| take_bounds(input, distance, own, true, bounds));
    }
    let Rel::Filter { input, conds } = rel else { return };
    let (mut all, mut others) = (Vec::new(), Vec::new());
    conds.drain(..).for_each(|cond| conjuncts(cond, &mut all));
    for cond in all {
        match distance.bounded_by(&cond, own).cloned() {
            Some(query) => bounds.push((cond, query)),
            None => others.push(cond),
        }
    }
    *rel = filtered(input.take(), others);
}

/// Puts a work table in the place of the table that a sort key reads, and of the filter above it.
fn take_source(rel: &mut Rel, key: &Expr) -> Option<Source> {
    if let (Rel::Scan { table, cols, .. }, own) = scan_and_filter(rel) {
        if table.is_tree() {
            return None;
        }
        let mut conds = Vec::new();
        own.iter().for_each(|cond| conjuncts(cond.clone(), &mut conds));
        let work_table = WORK_TABLES.start + cols.first()?;
        let source =
            Source { table: table.clone(), cols: cols.clone(), work_table, conds, distance: key.clone() };
        *rel = Rel::WorkScan { id: work_table, cols: source.cols.clone() };
        return Some(source);
    }
    if let Rel::Project { input, exprs } = rel {
        let key = read_through(std::iter::once(key), exprs)?.pop()?;
        return with_stack(|| take_source(input, &key));
    }
    let input = leading_input(rel, key)?;
    with_stack(|| take_source(input, key))
}
