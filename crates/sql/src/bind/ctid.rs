//! The system column ctid. Statements use it to tell rows with equal values apart, and to update or delete the rows
//! that a subquery has chosen. Here it is computed from the primary key: see [`datum::builtin::tid`].

use catalog::{RelationKind, layout};
use datum::{Error, Result, Type};
use sql_eval::builtin::tid::{FROM_INTEGER, FROM_KEY};
use sql_eval::{Expr, function};

use super::Binder;
use super::scope::ScopeItem;
use crate::logical::ColId;
use crate::parse::ast::Pos;

impl Binder<'_> {
    /// The columns of the primary key of an item. `None` if it is not a table with rows of its own: a table with
    /// descendants has more columns than its descriptor, and its key does not identify a row.
    pub(super) fn ctid_key(&self, item: &ScopeItem) -> Option<Vec<ColId>> {
        let table = self.catalog.table_by_id(item.table?)?;
        if table.kind != RelationKind::Table || item.cols.len() > table.columns.len() {
            return None;
        }
        layout::primary_key_ordinals(&table)
            .into_iter()
            .map(|at| item.cols.get(at).map(|col| col.id))
            .collect()
    }

    /// The ctid of the row with this key. It shows the key, so it needs the privilege to read those columns.
    pub(super) fn ctid(&mut self, key: Option<Vec<ColId>>, pos: Pos) -> Result<Expr> {
        let refusal =
            || Error::unsupported("ctid of a system table or of a table with descendants").at(pos as usize);
        let key = key.ok_or_else(refusal)?;
        self.seen.extend(key.iter().map(|id| (*id, pos)));
        let fields: Vec<Expr> = key.iter().map(|id| self.column(*id)).collect();
        let is_integer =
            matches!(&fields[..], [only] if matches!(only.ty(), Type::Int2 | Type::Int4 | Type::Int8));
        let name = if is_integer && self.catalog.compatibility().is_18() { FROM_INTEGER } else { FROM_KEY };
        let row = Expr::Row(fields, None);
        let function = function::function(name, &[Type::Record])
            .ok_or_else(|| Error::internal("no function makes a ctid"))?;
        Ok(Expr::Call { function, args: vec![row], ty: Type::Builtin(datum::builtin::Builtin::Tid) })
    }
}
