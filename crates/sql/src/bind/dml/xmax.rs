//! The system column xmax in RETURNING of INSERT … ON CONFLICT. Programs test `xmax = 0` to learn whether the row was
//! inserted or updated. It is 0 for an inserted row, and the same as xmin for an updated row.

use catalog::{IndexKeyKind, TableDescriptor};
use datum::{ColumnType, Datum, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::bind::scope::ScopeCol;
use crate::bind::xmin::written_xmin;
use crate::logical::ColId;

/// The column xmax, and its value.
pub(super) struct Xmax {
    id: ColId,
    value: Expr,
}

impl Binder<'_> {
    /// Adds xmax to the target, which is the only item in scope. `existing` is the replaced row, or all NULL.
    pub(super) fn add_xmax(&mut self, table: &TableDescriptor, existing: &[ColId]) -> Option<Xmax> {
        if self.level().items.first()?.table != Some(table.id) {
            return None;
        }
        let IndexKeyKind::Column(key) = table.indexes.first()?.keys.first()?.what else { return None };
        let is_inserted = Expr::is_null_value(self.column(*existing.get(table.column_ordinal(key)?)?));
        let value = Expr::Case {
            whens: vec![(is_inserted, Expr::Const(Datum::Oid(0), Type::Xid))],
            otherwise: Some(Box::new(written_xmin().ok()?)),
            ty: Type::Xid,
        };
        let id = self.new_col("xmax", ColumnType::plain(Type::Xid));
        self.level().items.first_mut()?.cols.push(ScopeCol { name: "xmax".into(), id, hidden: true });
        Some(Xmax { id, value })
    }
}

impl Xmax {
    /// Makes the output of the insert compute xmax. `is_wrapped`: a projection above the insert computes RETURNING.
    pub(super) fn compute(self, output: &mut Vec<(ColId, Expr)>, is_wrapped: bool) {
        if is_wrapped {
            output.push((self.id, self.value));
            return;
        }
        for (_, expr) in output {
            *expr = expr.replace_columns(&|id| (id == self.id).then(|| self.value.clone()));
        }
    }
}
