//! The system column `tableoid` in a check: the OID of the table whose check it is.
//!
//! The stored text keeps the word, because children, copies and restored tables have other OIDs. So the bound value has
//! a form of its own, which nothing else produces: a cast from `oid` to `oid`.

use catalog::DescriptorId;
use datum::{Datum, Type};
use sql_eval::Expr;

use super::Binder;
use super::scope::Clause;
use crate::deparse::{TABLE_OID, is_table_oid};
use crate::parse::ast::Name;

fn table_oid(table: DescriptorId) -> Expr {
    let value = Expr::Const(Datum::Oid(table.0), Type::Oid);
    Expr::Cast { expr: Box::new(value), to: Type::Oid.into(), explicit: false }
}

/// The bound form of a stored text, for this table.
pub(super) fn for_table(bound: Expr, text: &str, table: DescriptorId) -> Expr {
    if !text.contains(TABLE_OID) {
        return bound;
    }
    bound.transform(&mut |part| if is_table_oid(&part) { table_oid(table) } else { part })
}

impl Binder<'_> {
    /// The value for a name that means `tableoid` in the check of a table. [`for_table`] gives it its OID.
    pub(super) fn table_oid_of_check(&self, name: &[Name]) -> Option<Expr> {
        let level = self.levels.last().filter(|level| level.clause == Clause::Check)?;
        // The row of a domain has no name.
        let table = level.items.first()?.name.as_ref().filter(|table| !table.is_empty())?;
        let (column, qualifiers) = name.split_last()?;
        let is_it = column.text == TABLE_OID && qualifiers.iter().all(|it| it.text == *table);
        is_it.then(|| table_oid(DescriptorId(0)))
    }
}
