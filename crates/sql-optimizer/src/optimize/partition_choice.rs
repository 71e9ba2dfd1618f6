//! [`Choice`]: the partitions that one execution of a statement can read or insert into. It plans and locks only these.
//!
//! ```text
//!   bound query ──► outline: a plan without partitions ──► values of the parameters ──► Choice ──► plan for that choice
//! ```
//! If constants decide, the first plan has the choice already. The plan for a choice still has parameters, so it serves
//! all executions with the same choice.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::{CatalogView, DescriptorId, Partitions, TableDescriptor};
use datum::volatility::Volatility;
use datum::{Datum, Result};
use sql_eval::expr::Session;
use sql_eval::{EvalContext, Expr};
use sql_parser::stack::with_stack;

use super::pruning::{Pruner, all};
use super::pull_up::read_through;
use super::tree_scan::scan_and_filter;
use super::{Planner, Pruning};
use crate::logical::{BindStored, BoundQuery, ColId, Rel};
use crate::plan::{JoinKind, Query};

/// The descendants that a statement can reach through its scans and inserts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Choice {
    /// Partitions and children, with the tables above them, up to those that the statement names.
    pub tables: BTreeSet<DescriptorId>,
    /// The partitioned tables for whose new rows no partition is known in advance.
    pub unrouted: BTreeSet<DescriptorId>,
    /// Those of them that it does not scan.
    pub unscanned: BTreeSet<DescriptorId>,
}

/// Where a statement uses a table with descendants.
#[derive(Debug)]
pub(super) enum Site {
    Scan {
        tree: Arc<TableDescriptor>,
        cols: Vec<ColId>,
        conds: Vec<Expr>,
    },
    Insert {
        tree: Arc<TableDescriptor>,
        /// The ids and the values of the new row's columns.
        cols: Vec<ColId>,
        row: Vec<Expr>,
        /// What `row` reads, if the statement lists its rows.
        input: Option<(Vec<ColId>, Vec<Vec<Expr>>)>,
    },
}

/// What a plan needs that waits for the values of its parameters.
#[derive(Debug)]
pub(crate) struct Outline {
    query: BoundQuery,
    sites: Vec<Site>,
    /// Nothing in the statement can change a setting, so stable functions have their values from the start.
    is_steady: bool,
    prunes: bool,
}

impl Outline {
    pub(super) fn only_inserts(&self) -> bool {
        self.sites.iter().all(|site| matches!(site, Site::Insert { .. }))
    }
}

/// Finds descendants in a catalog.
#[derive(Clone, Copy)]
pub(super) struct Chooser<'a> {
    pub catalog: &'a dyn CatalogView,
    pub bind_stored: BindStored,
    /// The setting `enable_partition_pruning`.
    pub prunes: bool,
}

/// Adds the sites of a tree.
fn add_sites(rel: &Rel, sites: &mut Vec<Site>) {
    if let (Rel::Scan { table, cols, .. }, conds) = scan_and_filter(rel) {
        let site = || Site::Scan { tree: table.clone(), cols: cols.clone(), conds: conds.to_vec() };
        return sites.extend(table.is_tree().then(site));
    }
    if let Rel::Join { left, right, kind: kind @ (JoinKind::Inner | JoinKind::Left), on } = rel {
        let swapped = || joined_to_one_row(left, right, on).filter(|_| matches!(kind, JoinKind::Inner));
        if let Some(site) = joined_to_one_row(right, left, on).or_else(swapped) {
            return sites.push(site);
        }
    }
    if let Rel::Insert { table, input, row, cols, .. } = rel
        && table.is_partitioned()
    {
        let (row, input) = match below_projections(row, input) {
            Some((row, Rel::Values { cols, rows })) => (row, Some((cols.clone(), rows.clone()))),
            _ => (Vec::new(), None),
        };
        sites.push(Site::Insert { tree: table.clone(), cols: cols.clone(), row, input });
    }
    with_stack(|| rel.inputs().into_iter().for_each(|input| add_sites(input, sites)));
}

/// The site of a scan whose rows count only if they match one listed row, as in `MERGE … USING (VALUES ($1, $2))`.
fn joined_to_one_row(scan: &Rel, other: &Rel, on: &[Expr]) -> Option<Site> {
    let (Rel::Scan { table, cols, .. }, conds) = scan_and_filter(scan) else { return None };
    if !table.is_partitioned() {
        return None;
    }
    let (mut on, mut other) = below_projections(on, other)?;
    // A filter can only remove the row.
    while let Rel::Filter { input, .. } = other {
        (on, other) = below_projections(&on, input)?;
    }
    let Rel::Values { cols: listed, rows } = other else { return None };
    let [row] = rows.as_slice() else { return None };
    let values: Vec<(ColId, Expr)> = listed.iter().copied().zip(row.iter().cloned()).collect();
    let joined = read_through(on.iter(), &values)?.into_iter();
    let known = joined.filter(|cond| cond.volatility() != Volatility::Volatile);
    Some(Site::Scan {
        tree: table.clone(),
        cols: cols.clone(),
        conds: conds.iter().cloned().chain(known).collect(),
    })
}

/// The first input of a relation that is no projection, and expressions over the relation as expressions over that.
/// `None` if these would become too large.
fn below_projections<'r>(above: &[Expr], mut rel: &'r Rel) -> Option<(Vec<Expr>, &'r Rel)> {
    let mut above = above.to_vec();
    while let Rel::Project { input, exprs } = rel {
        above = read_through(above.iter(), exprs)?;
        rel = input;
    }
    Some((above, rel))
}

/// See [`Outline::is_steady`].
fn is_steady(rel: &Rel) -> bool {
    let sets = |part: &Expr| matches!(part, Expr::Call { function, .. } if function.name == "set_config");
    let calls = match rel {
        Rel::ByRow { .. } => true,
        Rel::Functions { calls, .. } => calls.iter().any(|call| call.0 == sql_eval::routine::NAME),
        Rel::ProjectSet { calls, .. } => calls.iter().any(|call| call.1 == sql_eval::routine::NAME),
        _ => false,
    };
    !calls
        && !rel.exprs().into_iter().any(|expr| expr.calls_routine() || expr.any(&sets))
        && with_stack(|| rel.inputs().into_iter().all(is_steady))
}

impl Site {
    /// Whether the values of an execution may tell more about its partitions.
    fn is_open(&self, is_steady: bool) -> bool {
        let is_open = |expr: &Expr| {
            expr.any(&|part| matches!(part, Expr::Param(..)))
                || (is_steady && expr.volatility() == Volatility::Stable)
        };
        match self {
            Site::Scan { tree, conds, .. } => tree.is_partitioned() && conds.iter().any(is_open),
            Site::Insert { row, input, .. } => {
                input.as_ref().is_some_and(|(_, rows)| row.iter().chain(rows.iter().flatten()).any(is_open))
            }
        }
    }
}

impl Chooser<'_> {
    /// `value` computes as much of an expression as is known.
    pub fn choose(self, sites: &[Site], value: &dyn Fn(&Expr) -> Expr) -> Choice {
        let mut choice = Choice::default();
        for site in sites {
            if let Site::Scan { tree, cols, conds } = site {
                let conds: Vec<Expr> = conds.iter().map(value).collect();
                self.walk(tree, cols, &conds, None, &mut |table, _| _ = choice.tables.insert(table.id));
            }
        }
        for site in sites {
            let Site::Insert { tree, .. } = site else { continue };
            let is_unscanned = choice.tables.insert(tree.id);
            if self.route(site, value, &mut choice.tables).is_none() {
                choice.unrouted.insert(tree.id);
                choice.unscanned.extend(is_unscanned.then_some(tree.id));
            }
        }
        choice
    }

    /// Visits the tables of a tree that may have rows which satisfy the conditions, in the order of a scan. Each comes
    /// with a condition that decides it at run time.
    pub fn walk(
        self,
        tree: &Arc<TableDescriptor>,
        cols: &[ColId],
        conds: &[Expr],
        only: Option<&BTreeSet<DescriptorId>>,
        visit: &mut dyn FnMut(Arc<TableDescriptor>, Expr),
    ) {
        if !tree.is_partitioned() {
            let members = catalog::with_descendants(tree.id, |id| self.catalog.table_by_id(id));
            return members.into_iter().for_each(|table| visit(table, Expr::bool(true)));
        }
        let conds = if self.prunes { conds } else { &[] };
        let mut pending = vec![(tree.clone(), Expr::bool(true))];
        while let Some((table, guard)) = pending.pop() {
            if table.is_partitioned() {
                let pruner = Pruner::new(&table, (tree, cols), self.catalog, self.bind_stored);
                let mut kept = pruner.matching(&table, conds, only, self.catalog);
                kept.sort_by(|(a, _), (b, _)| {
                    b.partition_values()
                        .zip(a.partition_values())
                        .map_or(b.id.cmp(&a.id), |(b, a)| b.order(a))
                });
                pending.extend(kept.into_iter().map(|(table, own)| (table, all(vec![guard.clone(), own]))));
            }
            visit(table, guard);
        }
    }

    /// Adds the partitions of the rows of an INSERT. `None` if a key is not known yet.
    fn route(
        self,
        site: &Site,
        value: &dyn Fn(&Expr) -> Expr,
        tables: &mut BTreeSet<DescriptorId>,
    ) -> Option<()> {
        let Site::Insert { tree, cols, row, input: Some((read, rows)) } = site else { return None };
        let at =
            |ids: &[ColId], values: &[Expr], id| values.get(ids.iter().position(|own| *own == id)?).cloned();
        let mut pending = vec![(self.catalog.table_by_id(tree.id)?, rows.iter().collect::<Vec<_>>())];
        while let Some((table, rows)) = pending.pop() {
            let pruner = Pruner::new(&table, (tree, cols), self.catalog, self.bind_stored);
            let key: Vec<Expr> =
                pruner.key().map(|part| part.replace_columns(&|id| at(cols, row, id))).collect();
            let partitions = Partitions::of(&table, |id| self.catalog.table_by_id(id));
            let earlier = pending.len();
            for values in rows {
                let part = |part: &Expr| match value(&part.replace_columns(&|id| at(read, values, id))) {
                    Expr::Const(value, _) => Some(value),
                    _ => None,
                };
                let key: Vec<Datum> =
                    key.iter().map(part).collect::<Option<_>>().filter(|_| !key.is_empty())?;
                // Without a partition the statement fails.
                let Some(partition) = partitions.of_key(&key) else { continue };
                tables.insert(partition.id);
                match pending[earlier..].iter_mut().find(|(known, _)| known.id == partition.id) {
                    Some((_, rows)) => rows.push(values),
                    None if partition.is_partitioned() => pending.push((partition, vec![values])),
                    None => {}
                }
            }
        }
        Some(())
    }
}

impl Planner<'_> {
    /// Sets the partitions of the plan. An outline has none.
    pub(super) fn choose_partitions(&mut self, rels: &[&Rel], pruning: Pruning<'_>) -> Option<Outline> {
        let (mut sites, mut outline) = (Vec::new(), None);
        rels.iter().for_each(|rel| add_sites(rel, &mut sites));
        let is_steady = rels.iter().all(|rel| is_steady(rel));
        match pruning {
            Pruning::To(choice) => self.partitions = choice.clone(),
            Pruning::Later(query) if sites.iter().any(|site| site.is_open(is_steady)) => {
                outline = Some(*query)
            }
            _ => self.partitions = self.chooser().choose(&sites, &|expr| expr.fold(&EvalContext::none())),
        }
        sites.iter().for_each(|site| self.add_members(site));
        outline.map(|query| Outline { query, sites, is_steady, prunes: self.settings.partition_pruning })
    }
}

impl Query {
    /// Whether it only describes its statement, and [`Query::plan_for_choice`] gives the plans that run.
    pub fn is_outline(&self) -> bool {
        self.outline.is_some()
    }

    /// The partitions for one execution of an outline.
    pub fn choose_partitions(&self, eval: &EvalContext<'_>, catalog: &dyn CatalogView) -> Choice {
        let Some(outline) = &self.outline else { return self.partitions.clone() };
        let chooser = Chooser { catalog, bind_stored: outline.query.bind_stored, prunes: outline.prunes };
        chooser.choose(&outline.sites, &|expr| match outline.is_steady {
            true => expr.fold_stable(eval),
            false => expr.substitute(eval.params, &[]).fold(eval),
        })
    }

    /// The plan of an outline for all executions with this choice, in the catalog in which that was made.
    ///
    /// # Errors
    /// XX000 for a bug of the optimiser.
    pub fn plan_for_choice(
        &self,
        choice: &Choice,
        catalog: &dyn CatalogView,
        session: &dyn Session,
    ) -> Result<Query> {
        let Some(outline) = &self.outline else { return Ok(self.clone()) };
        let query = BoundQuery { depends: self.depends_on.clone(), ..outline.query.clone() };
        datum::interrupt::compiling(0, || super::plan_with(query, Pruning::To(choice), catalog, session))
    }
}
