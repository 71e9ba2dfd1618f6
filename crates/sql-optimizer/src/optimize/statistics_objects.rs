//! [`StatisticsObjects`]: what CREATE STATISTICS has collected for the scans of a statement, and its use for groups.
//!
//! Each key of an object is a column of one scan. A key that is an expression gets a *stand-in*: a column that no node
//! makes. Estimates put it in the place of the expression, and then treat it like any other column.
//! [`super::joint_selectivity`] uses the objects for conditions.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{ExtendedStatistics, StatisticsKeys, TableDescriptor, TableStatistics, key_positions};
use sql_eval::{EvalContext, Expr};

use super::cardinality::{ColumnEstimate, Estimate};
use super::{Planner, nodes};
use crate::logical::{ColId, expr_cols, plain, same_expr};

/// Larger expressions are not looked at.
pub(super) const NODES_MAX: usize = 256;

/// It is empty, and has allocated nothing, unless a scanned table has an object.
#[derive(Default)]
pub(super) struct StatisticsObjects {
    /// The objects that have a key.
    by_key: HashMap<ColId, Vec<Arc<Object>>>,
    /// The keys that are expressions, each with its stand-in, by the first column that they read.
    expressions: HashMap<ColId, Vec<(Expr, ColId)>>,
}

/// One object for one scan.
pub(super) struct Object {
    pub(super) keys: Vec<ColId>,
    pub(super) found: Arc<ExtendedStatistics>,
}

impl Object {
    /// Those of its keys that are among these columns.
    pub(super) fn keys_among(&self, columns: &[ColId]) -> StatisticsKeys {
        let own = self.keys.iter().enumerate().filter(|(_, key)| columns.contains(key));
        own.fold(0_u8, |set, (at, _)| set | (1_u8 << at))
    }

    /// The columns of a set of its keys.
    pub(super) fn columns(&self, set: StatisticsKeys) -> Vec<ColId> {
        key_positions(set).filter_map(|at| self.keys.get(at).copied()).collect()
    }
}

impl StatisticsObjects {
    pub(super) fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    /// The objects that have any of these keys, each once.
    pub(super) fn with_any(&self, keys: &[ColId]) -> Vec<&Object> {
        let mut all: Vec<&Object> = Vec::new();
        for object in keys.iter().filter_map(|key| self.by_key.get(key)).flatten() {
            if !all.iter().any(|known| std::ptr::eq(*known, &**object)) {
                all.push(object);
            }
        }
        all
    }

    /// Whether an object may tell something about these conditions.
    pub(super) fn concern(&self, conds: &[&Expr]) -> bool {
        let is_known = |id: ColId| self.by_key.contains_key(&id) || self.expressions.contains_key(&id);
        !self.is_empty() && conds.iter().copied().flat_map(expr_cols).any(is_known)
    }

    /// The statistics that have a key as a column, and the id of that column.
    pub(super) fn of_key(&self, key: ColId) -> Option<(&Arc<TableStatistics>, u32)> {
        let object = self.by_key.get(&key)?.first()?;
        Some((&object.found.keys, object.keys.iter().position(|own| *own == key)? as u32 + 1))
    }

    /// The distinct values of a key, and its fraction of NULLs.
    pub(super) fn counted(&self, key: ColId) -> Option<(f64, f64)> {
        let (statistics, id) = self.of_key(key)?;
        statistics.columns.iter().find(|known| known.0 == id).map(|known| (known.1.max(1.0), known.2))
    }

    /// An expression with stand-ins in the place of the keys in it.
    pub(super) fn with_stand_ins(&self, expr: &Expr) -> Expr {
        let keys: Vec<&(Expr, ColId)> =
            expr_cols(expr).into_iter().filter_map(|id| self.expressions.get(&id)).flatten().collect();
        if keys.is_empty() || nodes(expr) > NODES_MAX { expr.clone() } else { replaced(&plain(expr), &keys) }
    }
}

fn replaced(expr: &Expr, keys: &[&(Expr, ColId)]) -> Expr {
    match keys.iter().find(|(key, _)| same_expr(key, expr)) {
        Some((_, id)) => Expr::Column(*id, expr.ty()),
        None => sql_parser::stack::with_stack(|| expr.map_children(&mut |child| replaced(child, keys))),
    }
}

impl Planner<'_> {
    /// Finds the objects for a scan with these columns.
    pub(super) fn add_statistics_objects(&mut self, table: &TableDescriptor, cols: &[ColId]) {
        let (catalog, bind) = (self.catalog, self.bind_stored.expr);
        let Some(statistics) = catalog.statistics(table.id) else { return };
        for id in statistics.extended.iter().map(|found| found.object) {
            let Some(object) = catalog.auxiliary(id) else { continue };
            let bound = object.statistics().map(|it| it.keys(table, &|text| bind(text, table, catalog)));
            let Some(Ok(bound)) = bound else { continue };
            let Some(found) = statistics.of_object(id, &bound).cloned() else { continue };
            let is_usable = |key: &Expr| {
                nodes(key) <= NODES_MAX && key.columns().iter().all(|at| (*at as usize) < cols.len())
            };
            if !bound.iter().all(is_usable) {
                continue;
            }
            let keys = bound.iter().map(|key| self.key_column(&key.remap_columns(&|at| cols[at as usize])));
            let keys: Vec<ColId> = keys.collect();
            // A cast that changes nothing can make two keys the same.
            if keys.iter().enumerate().any(|(at, key)| keys[..at].contains(key)) {
                continue;
            }
            let object = Arc::new(Object { keys, found });
            for key in &object.keys {
                self.objects.by_key.entry(*key).or_default().push(object.clone());
            }
        }
    }

    /// The column of a key, or its stand-in.
    fn key_column(&mut self, key: &Expr) -> ColId {
        let key = plain(&key.fold(&EvalContext::none()));
        if let Expr::Column(id, _) = key {
            return id;
        }
        if let Expr::Column(id, _) = self.objects.with_stand_ins(&key) {
            return id;
        }
        let id = self.new_col("", key.ty());
        if let Some(first) = expr_cols(&key).first().copied() {
            self.objects.expressions.entry(first).or_default().push((key, id));
        }
        id
    }

    /// The column `id` that an expression computes from these rows.
    pub(super) fn computed(&self, input: &Estimate, id: ColId, expr: &Expr) -> ColumnEstimate {
        let guess = input.computed(id, expr);
        if self.objects.expressions.is_empty() || guess.key.is_some() {
            return guess;
        }
        let read: Vec<&ColumnEstimate> =
            expr_cols(expr).into_iter().filter_map(|id| input.column(id)).collect();
        let (Expr::Column(key, _), Some(first)) = (self.objects.with_stand_ins(expr), read.first()) else {
            return guess;
        };
        let Some((distinct, nulls)) = self.objects.counted(key) else { return guess };
        // Conditions may have left fewer values of the columns that it reads.
        let values = |column: &&ColumnEstimate| if column.is_guess { distinct } else { column.distinct };
        let most: f64 = read.iter().map(values).product();
        let own = ColumnEstimate {
            id,
            class: id,
            not_null: 1.0 - nulls,
            fixed: None,
            is_key: false,
            key: Some(key),
            ..**first
        };
        ColumnEstimate { distinct: distinct.min(most).min(input.rows).max(1.0), ..own.with_values(distinct) }
    }

    /// The combinations of values of these columns. An object that has counted them for some goes before their product.
    pub(super) fn groups<'c>(
        &self,
        input: &Estimate,
        keys: impl IntoIterator<Item = &'c ColumnEstimate>,
    ) -> f64 {
        if self.objects.is_empty() {
            return input.groups(keys);
        }
        let mut rest: Vec<ColumnEstimate> = keys.into_iter().copied().collect();
        let mut counted: Vec<ColumnEstimate> = Vec::new();
        while let Some((source, columns, whole)) = self.widest_combination(&rest) {
            let (mut own, others): (Vec<ColumnEstimate>, Vec<ColumnEstimate>) = rest
                .into_iter()
                .partition(|it| it.source == source && it.key.is_some_and(|key| columns.contains(&key)));
            // A condition that leaves a part of the values of one key leaves that part of the combinations.
            let (mut part, mut product) = (1.0_f64, 1.0_f64);
            for column in &mut own {
                let (distinct, _) =
                    column.key.and_then(|key| self.objects.counted(key)).unwrap_or((1.0, 0.0));
                part = part.min(column.domain / distinct);
                product *= column.distinct + if column.not_null < 1.0 { 1.0 } else { 0.0 };
                column.distinct = 1.0;
            }
            if let Some(first) = own.first_mut() {
                first.distinct = (whole * part).min(product).min(first.source_kept).max(1.0);
            }
            counted.append(&mut own);
            rest = others;
        }
        input.groups(counted.iter().chain(&rest))
    }

    /// The most keys of one source whose combinations an object has counted: that source, the keys, and the count.
    fn widest_combination(&self, columns: &[ColumnEstimate]) -> Option<(ColId, Vec<ColId>, f64)> {
        let mut best: Option<(ColId, Vec<ColId>, f64)> = None;
        for column in columns {
            let Some(key) = column.key else { continue };
            let keys: Vec<ColId> =
                columns.iter().filter(|it| it.source == column.source).filter_map(|it| it.key).collect();
            for object in self.objects.with_any(&[key]) {
                let set = object.keys_among(&keys);
                let Some((_, count)) = object.found.combinations.iter().find(|known| known.0 == set) else {
                    continue;
                };
                if best.as_ref().is_none_or(|best| best.1.len() < set.count_ones() as usize) {
                    best = Some((column.source, object.columns(set), *count));
                }
            }
        }
        best
    }
}
