//! Indexes on expressions and partial indexes: which conditions of a query match them.
//!
//! `lower(email) = $1` can use an index on `lower(email)`. A query with `WHERE NOT done` can use a partial index with
//! the same or a wider condition. Differences in notation do not matter: casts that change nothing, or `x = true` for `x`.

use catalog::{IndexDescriptor, IndexId, IndexKeyKind, TableDescriptor};
use datum::Type;
use sql_eval::collation::calls::KeyOrder;
use sql_eval::expr::NoSession;
use sql_eval::{EvalContext, Expr};

use super::implication::implies;
use super::negation;
use super::or_conditions::factor;
use crate::logical::{ColId, SpecialIndex, plain, same_expr};

/// The expressions of a table's indexes, over the columns of one scan.
#[derive(Default)]
pub(super) struct SpecialIndexes {
    /// Keys that are expressions, each once. They count as further columns of the table.
    keys: Vec<(Expr, Type)>,
    indexes: Vec<SpecialIndexParts>,
    collated: Vec<CollatedKey>,
}

/// A key of an index that is sorted by a collation. It counts as the expression that makes its collation key, so only
/// conditions and orders in the same collation match it.
pub(super) struct CollatedKey {
    index: IndexId,
    /// Its place in the index.
    at: usize,
    /// The position of its column or expression, and that of the collation key. Expressions follow the columns.
    pub(super) value: usize,
    pub(super) key: usize,
    pub(super) is_deterministic: bool,
}

struct SpecialIndexParts {
    id: IndexId,
    /// Its keys among [`SpecialIndexes::keys`], in order.
    keys: Vec<usize>,
    /// The parts of its WHERE.
    predicate: Vec<Expr>,
}

impl SpecialIndexes {
    /// Those of a table whose columns have these ids in the scan.
    pub(super) fn of(table: &TableDescriptor, cols: &[ColId], bound: &[SpecialIndex]) -> SpecialIndexes {
        let mut out = SpecialIndexes::default();
        for SpecialIndex { index, exprs, .. } in bound.iter().filter(|index| index.table == table.id) {
            let eval = EvalContext::of(&NoSession);
            let here = |expr: &Expr| {
                let id = |at: u32| {
                    let ty = table.columns.get(at as usize)?.ty.ty;
                    Some(Expr::Column(*cols.get(at as usize)?, ty))
                };
                plain(&expr.replace_columns(&id).fold(&eval))
            };
            let keys = exprs.keys.iter().map(|key| out.add(here(key), key.ty())).collect();
            let mut predicate = Vec::new();
            if let Some(all) = &exprs.predicate {
                let mut all = here(all);
                negation::move_down(&mut all);
                factor(all, &mut predicate);
            }
            out.indexes.push(SpecialIndexParts { id: *index, keys, predicate });
        }
        for index in table.indexes.iter().filter(|index| !index.method.collations.keys.is_empty()) {
            out.add_collated(table, cols, index);
        }
        out
    }

    fn add_collated(&mut self, table: &TableDescriptor, cols: &[ColId], index: &IndexDescriptor) {
        let (width, mut exprs) = (table.columns.len(), self.keys(index.id).to_vec().into_iter());
        for (at, key) in index.keys.iter().enumerate() {
            let found = match key.what {
                IndexKeyKind::Column(id) => table
                    .column_ordinal(id)
                    .and_then(|own| Some((own, Expr::Column(*cols.get(own)?, table.columns[own].ty.ty)))),
                IndexKeyKind::Expression(..) => {
                    exprs.next().map(|own| (width + own, self.keys[own].0.clone()))
                }
            };
            let Some(((value, expr), collation)) = found.zip(index.order(at)) else { continue };
            let expr = KeyOrder::of(collation).key(expr);
            let ty = expr.ty();
            let (key, is_deterministic) = (width + self.add(expr, ty), collation.is_deterministic());
            self.collated.push(CollatedKey { index: index.id, at, value, key, is_deterministic });
        }
    }

    /// The keys of all indexes that are sorted by a collation.
    pub(super) fn collated(&self) -> &[CollatedKey] {
        &self.collated
    }

    /// The position of the collation key by which an index is sorted at this place.
    pub(super) fn collation_key(&self, index: IndexId, at: usize) -> Option<usize> {
        self.collated.iter().find(|own| (own.index, own.at) == (index, at)).map(|own| own.key)
    }

    fn add(&mut self, key: Expr, ty: Type) -> usize {
        self.find(&key).unwrap_or_else(|| {
            self.keys.push((key, ty));
            self.keys.len() - 1
        })
    }

    fn find(&self, plain: &Expr) -> Option<usize> {
        self.keys.iter().position(|(key, _)| same_expr(key, plain))
    }

    /// Which of the keys this is.
    pub(super) fn position(&self, expr: &Expr) -> Option<usize> {
        if self.keys.is_empty() { None } else { self.find(&plain(expr)) }
    }

    /// The type of a key.
    pub(super) fn ty(&self, position: usize) -> Option<Type> {
        self.keys.get(position).map(|(_, ty)| *ty)
    }

    /// Which keys the expressions of an index are, in order.
    pub(super) fn keys(&self, index: IndexId) -> &[usize] {
        self.indexes.iter().find(|special| special.id == index).map_or(&[], |special| &special.keys)
    }

    /// The parts of the WHERE of an index.
    pub(super) fn predicate(&self, index: IndexId) -> &[Expr] {
        self.indexes.iter().find(|special| special.id == index).map_or(&[], |special| &special.predicate)
    }

    /// Whether the index has every row that satisfies these conditions; which of them its WHERE enforces.
    pub(super) fn serves(&self, index: &IndexDescriptor, conds: &[Expr]) -> Option<Vec<usize>> {
        if index.predicate.is_none() {
            return Some(Vec::new());
        }
        let special = self.indexes.iter().find(|special| special.id == index.id)?;
        let conds: Vec<Expr> = conds.iter().map(plain).collect();
        let is_implied = |part: &Expr| conds.iter().any(|cond| implies(cond, part));
        let is_enforced = |at: &usize| special.predicate.iter().any(|part| implies(part, &conds[*at]));
        special.predicate.iter().all(is_implied).then(|| (0..conds.len()).filter(is_enforced).collect())
    }
}
