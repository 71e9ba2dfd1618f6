//! Scans of a table with its partitions or children ([`TableDescriptor::tree`]).
//!
//! Until the last step, such a scan is one node, so that all rules treat it like a table. Then it becomes one scan for
//! each table that may have matching rows. Each of them chooses its own index.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{DescriptorId, IndexKeyKind, TREE_COLUMNS, TableDescriptor, layout};
use datum::{Datum, Error, EvalContext, Expr, Result, Type};

use super::Planner;
use super::access::Order;
use super::lower::{Lowered, Lowering, Needed};
use super::pruning::{Pruner, all, known};
use crate::logical::{ApplyUse, ColId, ColMeta, Rel, SpecialIndex, expr_cols, is_leakproof};
use crate::plan::{JoinKind, Plan, PlanKind, SortKey};
use crate::stack::with_stack;

/// A join looks up at most so many rows one by one, unless that is cheaper than a scan.
const FEW_LOOKUPS: f64 = 200.0;

/// The ids of the columns of the tables that each scan may read: by the scan's first column, and the table.
pub(super) type Members = HashMap<(ColId, DescriptorId), Vec<ColId>>;

impl Planner<'_> {
    /// Makes columns for the tables that the scans of a tree may read.
    pub(super) fn add_members(&mut self, rel: &Rel) {
        let (scan, conds) = scan_and_filter(rel);
        let Rel::Scan { table, cols, .. } = scan else {
            return with_stack(|| rel.inputs().into_iter().for_each(|input| self.add_members(input)));
        };
        let Some(first) = cols.first().filter(|_| table.is_tree()) else { return };
        for (member, _) in self.tables_to_read(table, cols, conds) {
            let start = self.cols.len() as ColId;
            for column in &member.columns {
                let origin = Some((member.id, column.id));
                self.cols.push(ColMeta { name: column.name.clone(), ty: column.ty, origin, fields: None });
            }
            self.members.insert((*first, member.id), (start..self.cols.len() as ColId).collect());
            if self.special_indexes.iter().any(|known| known.table == member.id) {
                continue;
            }
            for index in &member.indexes {
                let has_expressions =
                    index.keys.iter().any(|key| matches!(key.what, IndexKeyKind::Expression(..)));
                if (has_expressions || index.predicate.is_some())
                    && let Ok(exprs) = crate::bind::table::bind_index(&member, index, self.catalog)
                {
                    self.special_indexes.push(SpecialIndex { table: member.id, index: index.id, exprs });
                }
            }
        }
    }

    /// The tables that store the rows of a tree.
    pub(super) fn stored_members(&self, tree: &TableDescriptor) -> Vec<Arc<TableDescriptor>> {
        let mut all = catalog::with_descendants(tree.id, |id| self.catalog.table_by_id(id));
        all.retain(|table| !table.is_partitioned());
        all
    }

    /// The tables that may have rows that satisfy the conditions, each with a condition that decides it at run time.
    fn tables_to_read(
        &self,
        tree: &Arc<TableDescriptor>,
        cols: &[ColId],
        conds: &[Expr],
    ) -> Vec<(Arc<TableDescriptor>, Expr)> {
        if !tree.is_partitioned() {
            return self.stored_members(tree).into_iter().map(|table| (table, Expr::bool(true))).collect();
        }
        let (mut out, mut pending) = (Vec::new(), vec![(tree.clone(), Expr::bool(true))]);
        while let Some((table, guard)) = pending.pop() {
            if !table.is_partitioned() {
                out.push((table, guard));
                continue;
            }
            let pruner = Pruner::new(&table, (tree, cols), self.catalog);
            let bounds =
                pruner.partitions.iter().filter_map(|table| Some((table, table.partition_values()?)));
            let guarded = bounds.map(|(table, bound)| {
                (table, bound, all(vec![guard.clone(), pruner.may_match(bound, conds)]))
            });
            let mut kept: Vec<_> = guarded.filter(|(.., guard)| known(guard) != Some(false)).collect();
            kept.sort_by(|a, b| b.1.order(a.1));
            pending.extend(kept.into_iter().map(|(table, _, guard)| (table.clone(), guard)));
        }
        out
    }
}

impl Lowering<'_, '_> {
    /// The scan of a tree, with the conditions right above it. See [`gives_order`].
    pub(super) fn tree_scan(
        &mut self,
        rel: &Rel,
        conds: &[Expr],
        needed: &Needed,
        order: Option<&Order>,
        limit: Option<&Expr>,
    ) -> Result<Lowered> {
        let Rel::Scan { table: tree, cols, skips_locked } = rel else {
            return Err(Error::internal("not a scan"));
        };
        let out: Vec<ColId> = cols.iter().copied().filter(|id| needed.contains(id)).collect();
        let mut plans = Vec::new();
        for (table, guard) in self.planner.tables_to_read(tree, cols, conds) {
            // More conditions only remove tables. One without columns was excluded by those that the scan had before.
            let Some(own) = cols.first().and_then(|first| self.planner.members.get(&(*first, table.id)))
            else {
                continue;
            };
            let value =
                |id: ColId| Some(member_value(tree, cols.iter().position(|col| *col == id)?, &table, own));
            let mut conds: Vec<Expr> =
                conds.iter().map(|cond| cond.replace_columns(&value).fold(&EvalContext::none())).collect();
            conds.push(guard);
            let exprs: Vec<(ColId, Expr)> = out.iter().filter_map(|id| Some((*id, value(*id)?))).collect();
            let below: Needed = exprs.iter().flat_map(|(_, value)| expr_cols(value)).collect();
            let key = |(id, desc, nulls_first): &(ColId, bool, bool)| match value(*id) {
                Some(Expr::Column(own, _)) => Some((own, *desc, *nulls_first)),
                _ => None,
            };
            let own_order: Option<Vec<_>> = order.and_then(|order| order.iter().map(key).collect());
            let limit = limit.filter(|_| order.is_some() == own_order.is_some());
            let scan = Rel::Scan { table: table.clone(), cols: own.clone(), skips_locked: *skips_locked };
            let lowered = self.scan(&scan, &conds, &below, own_order.as_deref(), limit)?;
            let rows = lowered.plan.rows;
            plans.push(self.project(lowered, &exprs.iter().collect::<Vec<_>>(), rows)?.plan);
        }
        let (rows, cost) =
            (plans.iter().map(|plan| plan.rows).sum::<f64>(), plans.iter().map(|plan| plan.cost).sum());
        let plan = match <[Plan; 1]>::try_from(plans) {
            Ok([one]) => one,
            Err(plans) if plans.is_empty() => self.plan(PlanKind::Values(Vec::new()), &out, 1.0, 0.0),
            Err(plans) => self.plan(PlanKind::Append(plans), &out, rows, cost),
        };
        // Each table gives its first rows, and a sort chooses among them.
        let key = |(id, desc, nulls_first): &(ColId, bool, bool)| {
            let expr = Expr::Column(out.iter().position(|col| col == id)? as u32, self.planner.col(*id).ty());
            Some(SortKey { expr, desc: *desc, nulls_first: *nulls_first })
        };
        match order
            .filter(|_| !gives_order(&plan))
            .and_then(|order| order.iter().map(key).collect::<Option<Vec<_>>>())
        {
            Some(keys) => {
                let limit = limit
                    .filter(|_| !self.bound_is_hint)
                    .map(|limit| self.expr(limit, &HashMap::default()))
                    .transpose()?;
                Ok(self.done(PlanKind::Sort { input: Box::new(plan), keys, limit }, out, rows, cost + rows))
            }
            None => Ok(Lowered { plan, cols: out }),
        }
    }

    /// A join that scans a tree once for each row of the other side, if the join's conditions narrow these scans.
    pub(super) fn tree_join(
        &mut self,
        left: &Rel,
        right: &Rel,
        kind: JoinKind,
        on: &[Expr],
        needed: &Needed,
    ) -> Result<Option<Lowered>> {
        let sides: &[(&Rel, &Rel)] = match kind {
            JoinKind::Inner => &[(left, right), (right, left)],
            JoinKind::Left => &[(left, right)],
            _ => &[],
        };
        for (outer, inner) in sides {
            let (scan, own) = scan_and_filter(inner);
            // `on` would be mixed with conditions that hide rows.
            if !is_tree_scan(inner) || (self.planner.has_barriers && !on.iter().all(is_leakproof)) {
                continue;
            }
            let lateral = |input: Rel| Rel::Apply {
                input: Box::new(input),
                inner: Box::new(Rel::Filter {
                    input: Box::new(scan.clone()),
                    conds: own.iter().chain(on).cloned().collect(),
                }),
                kind: ApplyUse::Lateral { outer: kind == JoinKind::Left, on: None },
            };
            let trial = self.lower(&lateral(Rel::Values { cols: outer.cols(), rows: Vec::new() }), needed)?;
            let PlanKind::Apply { inner: lookup, .. } = &trial.plan.kind else { continue };
            let (whole, rows) = (self.lower(inner, needed)?.plan.cost, self.planner.rows(outer));
            if lookup.cost < whole && (rows <= FEW_LOOKUPS || rows * lookup.cost < whole) {
                return self.lower(&lateral((*outer).clone()), needed).map(Some);
            }
        }
        Ok(None)
    }
}

/// Whether the plan of a scan gives the order that was asked for.
pub(super) fn gives_order(plan: &Plan) -> bool {
    match &plan.kind {
        PlanKind::Scan(scan) => scan.ordered,
        PlanKind::Project { input, .. } => gives_order(input),
        PlanKind::Sort { .. } => true,
        _ => false,
    }
}

/// Whether it is the scan of a tree, with or without a filter.
pub(super) fn is_tree_scan(rel: &Rel) -> bool {
    matches!(scan_and_filter(rel).0, Rel::Scan { table, .. } if table.is_tree())
}

fn scan_and_filter(rel: &Rel) -> (&Rel, &[Expr]) {
    match rel {
        Rel::Filter { input, conds } => (input, conds),
        other => (other, &[]),
    }
}

/// The column of a tree at this position, over the columns `cols` of one of its tables.
fn member_value(tree: &TableDescriptor, at: usize, table: &TableDescriptor, cols: &[ColId]) -> Expr {
    let column = |at: usize| Some(Expr::Column(*cols.get(at)?, table.columns.get(at)?.ty.ty));
    let Some(wanted) = tree.columns.get(at) else { return Expr::Const(Datum::Null, Type::Unknown) };
    match (at + TREE_COLUMNS).checked_sub(tree.columns.len()) {
        Some(0) => Expr::Const(Datum::Oid(table.id.0), Type::Oid),
        Some(1) => {
            Expr::Row(layout::primary_key_ordinals(table).into_iter().filter_map(column).collect(), None)
        }
        Some(_) => Expr::Row((0..cols.len()).filter_map(column).collect(), None),
        // Outer joins need a key that is not NULL, but the row id of the parent means nothing.
        None if wanted.hidden => Expr::Const(Datum::Int8(0), Type::Int8),
        // A column is missing only while ALTER TABLE checks views between the steps of its recursion.
        None => table
            .column_named(&wanted.name)
            .and_then(column)
            .unwrap_or(Expr::Const(Datum::Null, wanted.ty.ty)),
    }
}
