//! The expressions that run with triggers: WHEN conditions, and generated columns.
//!
//! A bound WHEN reads a row that has the columns of OLD, those of NEW, and then OLD and NEW as records. So the stored
//! text has `old.*`, not a list of columns, and also covers columns that are added later.

use catalog::{CatalogView, Generated, TableDescriptor};
use datum::{ColumnType, Result, Type};
use sql_eval::Expr;

use super::Binder;
use super::collation::column_types;
use super::scope::{Clause, Level};
use super::table::alone;
use crate::deparse::{self, Names, quote_identifier};
use crate::logical::ColId;
use crate::parse::{ast, parse_expr};

/// The trigger functions in pg_catalog, with their OIDs.
pub const BUILT_IN_TRIGGERS: &[(u32, &str)] = &[
    (1291, "suppress_redundant_updates_trigger"),
    (3752, "tsvector_update_trigger"),
    (3753, "tsvector_update_trigger_column"),
];

/// Binds the stored text of a WHEN condition.
///
/// # Errors
/// Those of binding. None are expected: the text was bound when it was stored.
pub fn bind_when(text: &str, table: &TableDescriptor, catalog: &dyn CatalogView) -> Result<Expr> {
    alone(catalog, |binder| {
        let bound = binder.trigger_condition(table, &parse_expr(text)?)?;
        let row = catalog.row_type(table).into();
        binder.evaluated(bound, column_types(table).chain(column_types(table)).chain([row, row]))
    })
}

/// The text of a bound WHEN condition.
pub fn when_text(condition: &Expr, table: &TableDescriptor) -> String {
    let width = table.columns.len();
    let column = |at: u32| match (at as usize).checked_sub(2 * width) {
        Some(0) => "old.*".to_owned(),
        Some(_) => "new.*".to_owned(),
        None => {
            let (row, at) =
                if (at as usize) < width { ("old", at as usize) } else { ("new", at as usize - width) };
            format!("{row}.{}", quote_identifier(&table.columns[at].name))
        }
    };
    deparse::expression(condition, Names { column: &column, object: &|_, _| None })
}

/// The positions of a table's generated columns, each with its value over the table's row.
///
/// # Errors
/// Those of binding.
pub fn bind_generated(table: &TableDescriptor, catalog: &dyn CatalogView) -> Result<Vec<(usize, Expr)>> {
    let is_stored = |at: &usize| matches!(table.columns[*at].generated, Generated::Stored { .. });
    let value = |at| {
        alone(catalog, |binder| {
            let bound = binder.generated_value(table, at, &[])?;
            Ok((at, binder.evaluated(bound, column_types(table))?))
        })
    };
    (0..table.columns.len()).filter(is_stored).map(value).collect()
}

impl Binder<'_> {
    /// Binds a WHEN condition. Its columns are positions in a row of OLD's columns, NEW's columns, OLD and NEW.
    pub(super) fn trigger_condition(
        &mut self,
        table: &TableDescriptor,
        condition: &ast::Expr,
    ) -> Result<Expr> {
        let first = self.cols.len() as ColId;
        let mut items = Vec::new();
        for name in ["old", "new"] {
            let ids: Vec<ColId> = table.columns.iter().map(|c| self.new_col(&c.name, c.ty)).collect();
            let mut item = Binder::table_item(name, None, table, &ids);
            item.cols.retain(|col| !col.hidden);
            // `tableoid` would be stored as a number, which is wrong after a restore.
            item.table = None;
            items.push(item);
        }
        for item in &items {
            let whole = self.new_col("row", ColumnType::plain(Type::Record));
            let fields = item.cols.iter().map(|col| (col.name.clone(), self.column(col.id).ty())).collect();
            self.cols[whole as usize].fields = Some(fields);
            self.routine.whole_rows.extend(item.cols.first().map(|col| (col.id, whole)));
        }
        self.levels.push(Level { clause: Clause::TriggerWhen, opaque: true, items, ..Level::new() });
        let bound = self.expr(condition).and_then(|bound| self.coerce_bool(bound, condition.pos, "WHEN"));
        self.levels.pop();
        self.routine.whole_rows.clear();
        Ok(bound?.remap_columns(&|id| id.wrapping_sub(first)))
    }
}
