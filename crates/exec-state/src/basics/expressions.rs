//! Binds the expressions that descriptors store as text: defaults, checks, generated columns, index expressions and
//! index predicates.

use catalog::{SessionCatalog, TableDescriptor};
use datum::semantics::Semantics;
use datum::{ColumnType, Result};
use sql_eval::Expr;

/// Binds an expression over a table's row.
pub fn over_table(text: &str, table: &TableDescriptor, catalog: &SessionCatalog) -> Result<Expr> {
    sql::bind_table_expr(text, table, catalog)
}

/// Binds the CHECK constraints of a table, in the order of their names.
pub fn checks_of(table: &TableDescriptor, catalog: &SessionCatalog) -> Result<Vec<(String, Expr)>> {
    table.enforced_checks(|text| over_table(text, table, catalog))
}

/// Binds a default: an expression without columns, cast to the column's type.
pub fn default_value(text: &str, ty: ColumnType, catalog: &SessionCatalog) -> Result<Expr> {
    sql::bind_default(text, ty, catalog)
}

/// Converts a bound expression to text that binds to the same expression.
fn deparse(expr: &Expr, table: &TableDescriptor) -> String {
    let column = |ordinal: u32| {
        table.columns.get(ordinal as usize).map(|c| catalog::names::quote(&c.name)).unwrap_or_default()
    };
    // Sequences are written as OIDs, because they may be renamed.
    sql::deparse::expression(expr, sql::deparse::Names { column: &column, object: &|_, _| None })
}

/// The same for a changed form of the stored text `old`. It keeps its meaning.
pub fn rewritten(old: &str, expr: &Expr, table: &TableDescriptor) -> String {
    Semantics::of_text(old).mark(&deparse(expr, table))
}
