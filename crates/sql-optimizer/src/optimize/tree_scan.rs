//! Scans of a table with its partitions or children ([`TableDescriptor::tree`]).
//!
//! Until the last step, such a scan is one node, so that all rules treat it like a table. Then it becomes one scan for
//! each table that may have matching rows. Each of them chooses its own index.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{DescriptorId, IndexKeyKind, TREE_COLUMNS, TableDescriptor, layout};
use datum::{Datum, Error, Result, Type};
use sql_eval::builtin::tid;
use sql_eval::{EvalContext, Expr};

use super::equalities::sides;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use super::partition_choice::{Chooser, Site};
use super::pruning::Pruner;
use super::vector_search::has_vector_index;
use super::{Planner, filtered};
use crate::logical::{ColId, ColMeta, Rel, SpecialIndex, expr_cols, is_leakproof, volatile};
use crate::plan::{PartitionLookup, PlanKind, SortKey};

/// The ids of the columns of the tables that each scan may read: by the scan's first column, and the table.
pub(super) type Members = HashMap<(ColId, DescriptorId), Vec<ColId>>;

impl Planner<'_> {
    /// Makes columns for the tables that a scan may read.
    pub(super) fn add_members(&mut self, site: &Site) {
        let Site::Scan { tree, cols, conds } = site else { return };
        let Some(first) = cols.first() else { return };
        for (member, _) in self.tables_to_read(tree, cols, conds) {
            let start = self.cols.len() as ColId;
            for column in &member.columns {
                let origin = Some((member.id, column.id));
                self.cols.push(ColMeta { name: column.name.clone(), ty: column.ty, origin, fields: None });
            }
            let own: Vec<ColId> = (start..self.cols.len() as ColId).collect();
            self.add_statistics_objects(&member, &own);
            self.reads_vector_table |= has_vector_index(&member);
            self.members.insert((*first, member.id), own);
            if self.special_indexes.iter().any(|known| known.table == member.id) {
                continue;
            }
            for index in &member.indexes {
                let has_expressions =
                    index.keys.iter().any(|key| matches!(key.what, IndexKeyKind::Expression(..)));
                if (has_expressions || index.predicate.is_some())
                    && let Ok(exprs) = (self.bind_stored.index)(&member, index, self.catalog)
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
        let scanned = |table: Arc<TableDescriptor>| if tree.has_xmin() { table.with_xmin() } else { table };
        let mut out = Vec::new();
        self.chooser().walk(tree, cols, conds, Some(&self.partitions.tables), &mut |table, guard| {
            out.extend((!table.is_partitioned()).then(|| (scanned(table), guard)));
        });
        out
    }

    pub(super) fn chooser(&self) -> Chooser<'_> {
        Chooser {
            catalog: self.catalog,
            bind_stored: self.bind_stored,
            prunes: self.settings.partition_pruning,
        }
    }
}

impl Lowering<'_, '_> {
    /// The scan of a tree, with the conditions right above it. It gives the order that is asked for, with a sort if needed.
    pub(super) fn tree_scan(
        &mut self,
        rel: &Rel,
        conds: &[Expr],
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        let Rel::Scan { table: tree, cols, skips_locked } = rel else {
            return Err(Error::internal("not a scan"));
        };
        let out: Vec<ColId> = cols.iter().copied().filter(|id| needed.contains(id)).collect();
        // A sort key that can fail must not see the rows that a node above removes.
        let is_limited = request.limit.is_some() || request.nearest.is_some();
        let is_safe = is_limited || request.order.iter().all(|key| is_leakproof(&key.expr));
        let request = if is_safe { request } else { Request::default() };
        let (mut found, mut lookup) = (Vec::new(), self.partition_lookup(tree, cols, conds)?);
        let tables = self.planner.tables_to_read(tree, cols, conds);
        // A sort of several tables reads all that they give.
        let is_read_whole = tables.len() > 1 && !request.order.is_empty() && !is_limited;
        // A pin keeps the decisions for the largest table, and applies them to each.
        let (start, positions) = (self.planner.decisions.mark(), self.planner.decisions.positions());
        let mut largest: Option<(u32, f64)> = None;
        self.tree = Some(self.planner.relation(tree.id, cols));
        for (table, guard) in tables {
            // More conditions only remove tables. One without columns was excluded by those that the scan had before.
            let Some(own) = cols.first().and_then(|first| self.planner.members.get(&(*first, table.id)))
            else {
                continue;
            };
            let value =
                |id: ColId| Some(member_value(tree, cols.iter().position(|col| *col == id)?, &table, own));
            let in_member = |expr: &Expr| {
                expr.transform(&mut |part| match part {
                    Expr::Column(id, ty) => value(id).unwrap_or(Expr::Column(id, ty)),
                    other => tid::in_member(other),
                })
            };
            let mut conds: Vec<Expr> =
                conds.iter().map(|cond| in_member(cond).fold(&EvalContext::none())).collect();
            conds.push(guard);
            let exprs: Vec<(ColId, Expr)> = out.iter().filter_map(|id| Some((*id, value(*id)?))).collect();
            let below: ColumnSet = exprs.iter().flat_map(|(_, value)| expr_cols(value)).collect();
            let key = |key: &SortKey| SortKey { expr: in_member(&key.expr), ..key.clone() };
            let order: Vec<SortKey> = request.order.iter().map(key).collect();
            let asked = if is_read_whole { Request::default() } else { Request { order: &order, ..request } };
            let scan = Rel::Scan { table: table.clone(), cols: own.clone(), skips_locked: *skips_locked };
            let (stored, own_start) = (self.planner.table_rows(&table), self.planner.decisions.mark());
            self.planner.decisions.rewind(positions);
            let mut lowered = match asked.nearest {
                Some(_) => self.lower_for(&filtered(scan.clone(), conds.clone()), &below, asked)?,
                None => self.scan(&scan, &conds, &below, asked)?,
            };
            if asked.limit.is_some() && lowered.sorted == order.len() {
                lowered = self.with_way_out(lowered, &filtered(scan, conds), &below, asked)?;
            }
            if let Some(limit) = asked.limit.filter(|_| (1..order.len()).contains(&lowered.sorted)) {
                lowered = self.cut(self.finish_order(lowered, asked)?, limit)?;
            }
            if largest.is_none_or(|(_, most)| stored > most) {
                largest = Some((found.len() as u32, stored));
                self.planner.decisions.forget(start..own_start);
            } else {
                self.planner.decisions.forget_since(own_start);
            }
            if let Some(lookup) = &mut lookup {
                let catalog = self.planner.catalog;
                let above =
                    |table: &Arc<TableDescriptor>| catalog.table_by_id(*table.inheritance.parents.first()?);
                let below_tree = match lookup.table {
                    Some(_) => {
                        std::iter::successors(Some(table), above).take_while(|it| it.id != tree.id).last()
                    }
                    None => Some(table),
                };
                let first = found.len();
                lookup.inputs.entry(below_tree.map_or(tree.id, |it| it.id)).or_insert(first..first).end =
                    first + 1;
            }
            let rows = lowered.plan.rows;
            found.push(self.project(lowered, &exprs.iter().collect::<Vec<_>>(), rows)?);
        }
        self.tree = None;
        let share = lookup.as_ref().map_or(1.0, |lookup| 1.0 / lookup.inputs.len().max(1) as f64);
        let rows = share * found.iter().map(|one| one.plan.rows).sum::<f64>();
        let cost = share * found.iter().map(|one| one.plan.cost).sum::<f64>();
        let all = match <[Subplan; 1]>::try_from(found) {
            Ok([one]) => one,
            Err(found) if found.is_empty() => self.done(PlanKind::Values(Vec::new()), out, 1.0, 0.0),
            Err(found) => {
                let mut all = self.done(
                    PlanKind::Append(found.into_iter().map(|one| one.plan).collect()),
                    out,
                    rows,
                    cost,
                );
                all.plan.partition_key = lookup.map(Arc::new);
                all.plan.largest_member = largest.map(|(at, _)| at);
                all
            }
        };
        // Each table gives its first rows, and a sort chooses among them.
        self.finish_order(all, request)
    }

    /// One without inputs, if the conditions fix `tableoid`, or the key of a partitioned table by an outer row.
    fn partition_lookup(
        &mut self,
        tree: &TableDescriptor,
        cols: &[ColId],
        conds: &[Expr],
    ) -> Result<Option<PartitionLookup>> {
        if let Some(oid) = fixed_table(tree, cols, conds) {
            let key = self.exprs(std::slice::from_ref(oid), &HashMap::default())?;
            return Ok(Some(PartitionLookup { table: None, key, inputs: HashMap::default() }));
        }
        let Chooser { catalog, bind_stored, prunes } = self.planner.chooser();
        let key = Pruner::new(tree, (tree, cols), catalog, bind_stored).whole_key(conds);
        let Some(key) = key.filter(|key| prunes && key.iter().any(Expr::has_columns)) else {
            return Ok(None);
        };
        let key = self.exprs(&key, &HashMap::default())?;
        Ok(Some(PartitionLookup { table: Some(tree.id), key, inputs: HashMap::default() }))
    }
}

/// The columns of the scan of a tree that identify a row: `tableoid`, and the record of the key.
pub(super) fn identity_columns(table: &TableDescriptor, cols: &[ColId]) -> Option<[ColId; 2]> {
    let at = cols.len().checked_sub(TREE_COLUMNS + usize::from(table.has_xmin()))?;
    table.is_tree().then(|| [cols[at], cols[at + 1]])
}

/// The value that `tableoid` must have, if that is known before the scan begins, but not yet.
fn fixed_table<'c>(tree: &TableDescriptor, cols: &[ColId], conds: &'c [Expr]) -> Option<&'c Expr> {
    let [table, _] = identity_columns(tree, cols)?;
    let is_known = |value: &Expr| {
        value.ty() == Type::Oid
            && !matches!(value, Expr::Const(..))
            && !volatile(value)
            && !value.calls_routine()
            && !expr_cols(value).iter().any(|id| cols.contains(id))
    };
    let mut equations = conds.iter().flat_map(sides);
    let found =
        equations.find(|(own, value)| matches!(own, Expr::Column(id, _) if *id == table) && is_known(value));
    found.map(|(_, value)| value)
}

/// Whether it is the scan of a tree, with or without a filter.
pub(super) fn is_tree_scan(rel: &Rel) -> bool {
    matches!(scan_and_filter(rel).0, Rel::Scan { table, .. } if table.is_tree())
}

/// The input of a filter, and its conditions.
pub(super) fn scan_and_filter(rel: &Rel) -> (&Rel, &[Expr]) {
    match rel {
        Rel::Filter { input, conds } => (input, conds),
        other => (other, &[]),
    }
}

/// The column of a tree at this position, over the columns `cols` of one of its tables.
fn member_value(tree: &TableDescriptor, at: usize, table: &TableDescriptor, cols: &[ColId]) -> Expr {
    let column = |at: usize| Some(Expr::Column(*cols.get(at)?, table.columns.get(at)?.ty.ty));
    let Some(wanted) = tree.columns.get(at) else { return Expr::Const(Datum::Null, Type::Unknown) };
    // If the tree has xmin, it is the last column, also in each table.
    let xmin = usize::from(tree.has_xmin());
    let width = cols.len() - xmin;
    match (at + TREE_COLUMNS + xmin).checked_sub(tree.columns.len()) {
        Some(0) => Expr::Const(Datum::Oid(table.id.0), Type::Oid),
        Some(1) => {
            Expr::Row(layout::primary_key_ordinals(table).into_iter().filter_map(column).collect(), None)
        }
        Some(2) => Expr::Row((0..width).filter_map(column).collect(), None),
        Some(_) => column(width).unwrap_or(Expr::Const(Datum::Null, wanted.ty.ty)),
        // Outer joins need a key that is not NULL, but the row id of the parent means nothing.
        None if wanted.hidden => Expr::Const(Datum::Int8(0), Type::Int8),
        // A column is missing only while ALTER TABLE checks views between the steps of its recursion.
        None => table
            .column_named(&wanted.name)
            .and_then(column)
            .unwrap_or(Expr::Const(Datum::Null, wanted.ty.ty)),
    }
}
