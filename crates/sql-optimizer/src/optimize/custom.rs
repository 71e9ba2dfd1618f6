//! Custom plans: a query planned again, with the values of its parameters as constants.
//!
//! The generic plan cannot know how many rows `at > $1` keeps, whether `LIKE $1` has a prefix, or which half of
//! `$1 IS NULL OR id = $1` counts. `exec` decides when to ask for a custom plan.

use std::sync::Arc;

use catalog::CatalogView;
use datum::{Datum, Result};
use sql_eval::Expr;
use sql_eval::expr::Session;

use crate::logical::{BoundQuery, Rel};
use crate::plan::{KeyBounds, Plan, PlanKind, Query, Scan};

/// A generic plan that costs less, in rows scanned, is good enough: planning can take as long.
const COST_MIN: f64 = 1000.0;
/// A query with more nodes keeps its generic plan.
const NODES_MAX: usize = 128;

/// A copy of a query for custom plans, if it is small, and reads a table with a parameter in a condition or a limit.
pub(super) fn template(query: &BoundQuery) -> Option<BoundQuery> {
    if query.params.is_empty() {
        return None;
    }
    let mut pending: Vec<&Rel> = query.ctes.iter().map(|cte| &cte.rel).chain([&query.rel]).collect();
    let (mut nodes, mut scans, mut chooses) = (0, false, false);
    while let Some(rel) = pending.pop() {
        nodes += 1;
        scans |= matches!(rel, Rel::Scan { .. });
        chooses |= matches!(rel, Rel::Filter { .. } | Rel::Join { .. } | Rel::Limit { .. })
            && rel.exprs().iter().any(|expr| has_param(expr));
        pending.extend(rel.inputs());
    }
    (scans && chooses && nodes <= NODES_MAX).then(|| query.clone())
}

fn has_param(expr: &Expr) -> bool {
    expr.any(&|part| matches!(part, Expr::Param(..)))
}

/// For a scan with equalities on the `known` first columns of its index. The cost of a generic plan is that of an average
/// value, but a common value, or a wide range, has far more rows. And another value may have a partial index.
fn has_few_rows_for_all_values(scan: &Scan, known: usize, catalog: &dyn CatalogView) -> bool {
    let Some(index) = scan.table.index(scan.index).filter(|_| !scan.searches()) else { return false };
    if index.unique && known >= index.keys.len() {
        return true;
    }
    let is_even = |key: &catalog::IndexKey, statistics: &catalog::TableStatistics| {
        let mut distributions = statistics.distributions.iter();
        let own = distributions.find(|it| key.what == catalog::IndexKeyKind::Column(it.column));
        own.is_some_and(|own| own.common.iter().all(|(_, share)| share * statistics.rows < COST_MIN))
    };
    match catalog.statistics(scan.table.id).filter(|it| it.rows >= COST_MIN) {
        Some(statistics) => index.keys.iter().take(known).any(|key| is_even(key, &statistics)),
        None => scan.table.indexes.iter().all(|index| index.predicate.is_none()),
    }
}

impl Query {
    /// Keeps the template if the plan is expensive, or may be. A pinned plan serves all values. One that is not
    /// possible for parameters may be so for their values.
    pub(super) fn with_template(mut self, template: Option<BoundQuery>) -> Query {
        let is_needed = |_: &BoundQuery| match &self.pinning {
            Some(pinning) => !pinning.is_followed,
            None => self.cost() >= COST_MIN || self.hopes_for_early_rows(),
        };
        self.template = template.filter(is_needed).map(Arc::new);
        self
    }

    /// Whether a scan is only cheap if a filter with a parameter keeps some of its first rows.
    fn hopes_for_early_rows(&self) -> bool {
        let mut pending: Vec<&Plan> = self.plans().collect();
        while let Some(plan) = pending.pop() {
            if matches!(&plan.kind, PlanKind::VectorSearch(search) if search.filter.as_ref().is_some_and(has_param))
            {
                return true;
            }
            if let PlanKind::Scan(scan) = &plan.kind
                && scan.first_rows.is_some()
                && scan.bounds.iter().all(KeyBounds::is_whole)
                && scan.filter.as_ref().is_some_and(has_param)
            {
                return true;
            }
            pending.extend(plan.inputs());
        }
        false
    }

    /// The plans of its WITH, and its own.
    pub fn plans(&self) -> impl Iterator<Item = &Plan> {
        self.ctes.iter().map(|cte| &cte.plan).chain([&self.root])
    }

    /// The estimated cost, in rows scanned.
    pub fn cost(&self) -> f64 {
        self.plans().map(|plan| plan.cost).sum()
    }

    /// Whether [`Query::custom_plan`] gives a plan.
    pub fn has_custom_plans(&self) -> bool {
        self.template.is_some()
    }

    /// A plan for these parameters only, with the same output. `catalog` must be the one that the query was bound
    /// with. `None` if that is not worth the time.
    ///
    /// # Errors
    /// XX000 for a bug of the optimiser.
    pub fn custom_plan(
        &self,
        params: &[Datum],
        catalog: &dyn CatalogView,
        session: &dyn Session,
    ) -> Result<Option<Query>> {
        let Some(mut query) = self.template.as_deref().cloned() else { return Ok(None) };
        for rel in query.ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut query.rel]) {
            rel.map_exprs(&mut |expr| expr.substitute(params, &[]));
        }
        query.depends.clone_from(&self.depends_on);
        let bytes = params.iter().map(Datum::memory_size).sum();
        datum::interrupt::compiling(bytes, || {
            super::plan_once(query, super::Pruning::To(&self.partitions), catalog, session)
        })
        .map(Some)
    }

    /// Whether the plan is cheap whatever its parameters are, so that a look at their values would gain nothing.
    pub fn serves_all_values(&self, catalog: &dyn CatalogView) -> bool {
        let is_pruned = |id| catalog.table_by_id(id).is_some_and(|it| !it.inheritance.children.is_empty());
        let is_bounded = |plan: &&Plan| match &plan.kind {
            PlanKind::Scan(scan) => {
                scan.bounds.iter().all(|bound| has_few_rows_for_all_values(scan, bound.known_keys(), catalog))
            }
            PlanKind::LookupJoin { right, keys, .. } => {
                has_few_rows_for_all_values(right, keys.len(), catalog)
            }
            PlanKind::WayOut(_) | PlanKind::VectorSearch(_) | PlanKind::VirtualScan(..) => false,
            _ => true,
        };
        self.cost() < COST_MIN
            && !self.has_custom_plans()
            && !self.depends_on.iter().any(|(id, _)| is_pruned(*id))
            && self.nodes().iter().all(is_bounded)
    }

    /// Whether it inserts listed rows or reads rows by whole unique keys, so that its plan suits any partition.
    pub fn names_its_rows(&self) -> bool {
        let is_named = |plan: &&Plan| match &plan.kind {
            PlanKind::Scan(scan) => scan.table.index(scan.index).is_some_and(|index| {
                index.unique && scan.bounds.iter().all(|bound| bound.known_keys() >= index.keys.len())
            }),
            _ => {
                plan.inputs().len() <= 1
                    && !matches!(
                        plan.kind,
                        PlanKind::LookupJoin { .. } | PlanKind::WayOut(_) | PlanKind::VectorSearch(_)
                    )
            }
        };
        let has_partition =
            self.outline.as_ref().map_or(self.partitions.tables.len() > 1, |it| it.only_inserts());
        has_partition && self.cost() < COST_MIN && self.nodes().iter().all(is_named)
    }

    /// Whether the two plans have the same nodes, and read the same indexes in the same way.
    pub fn has_shape_of(&self, other: &Query) -> bool {
        let mut pending: Vec<(&Plan, &Plan)> = self.plans().zip(other.plans()).collect();
        while let Some((a, b)) = pending.pop() {
            let (below_a, below_b) = (a.inputs(), b.inputs());
            if shape(a) != shape(b) || below_a.len() != below_b.len() {
                return false;
            }
            pending.extend(below_a.into_iter().zip(below_b));
        }
        self.ctes.len() == other.ctes.len()
    }
}

/// What decides the cost of a node, apart from its inputs.
fn shape(plan: &Plan) -> impl PartialEq + use<> {
    let access = |scan: &Scan| {
        let depth = scan.bounds.iter().map(KeyBounds::depth).min();
        (scan.table.id, scan.index, scan.reverse, depth, scan.search.is_some())
    };
    let (scan, sort) = match &plan.kind {
        PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => (Some(access(scan)), None),
        PlanKind::Sort { presorted, limit, .. } => (None, Some((*presorted, limit.is_some()))),
        _ => (None, None),
    };
    (std::mem::discriminant(&plan.kind), scan, sort)
}
