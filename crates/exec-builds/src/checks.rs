//! Checks of existing rows that run at the leaseholders (IB4). Jobs and blocking statements share them.

use std::sync::Arc;

use base::map::HashSet;
use base::memory::Reservation;
use catalog::TableDescriptor;
use datum::settings::ByteaOutput;
use datum::{Batch, Datum, Result, Type};
use exec_operators::Cx;
use exec_operators::dml::foreign_keys;
use exec_state::basics::error::corrupt;
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::ScanOptions;

/// The memory of a remembered key beside its values.
const KEY_OVERHEAD_BYTES: usize = 48;

base::threshold! {
    /// The distinct values of a new foreign key that a leaseholder collects for one page.
    PAGE_BYTES: u64 = 4 << 20, Bytes "ddl.foreign_key_page_bytes", drawn 64..=(4 << 10);
    /// The values of a new foreign key that its check remembers, so that it does not look them up again.
    REMEMBERED_BYTES: u64 = 16 << 20, Bytes "ddl.foreign_key_memory_bytes", drawn 64..=(4 << 10);
    /// The values of a new foreign key that its check looks up before other tasks may run.
    LOOKUPS: usize = 1024, Count "ddl.foreign_key_lookups", drawn 1..=16;
}

/// The options of a scan that returns the first row for which a condition is false. Other columns than those of the
/// condition are NULL if their values can be large. `None` if a leaseholder cannot evaluate the condition.
pub fn first_violation(
    table: &Arc<TableDescriptor>,
    condition: &Expr,
    cx: &Cx<'_>,
) -> Result<Option<ScanOptions>> {
    if !condition.is_immutable() || condition.calls_routine() || !has_default_formats(cx) {
        return Ok(None);
    }
    // A leaseholder knows no privileges. The session reports the missing one when it evaluates the condition.
    let rights = &cx.session().rights;
    let is_forbidden = |part: &Expr| match part {
        Expr::Call { function, .. } => rights.require_built_in(function.oid, function.name).is_err(),
        _ => false,
    };
    if condition.any(&is_forbidden) {
        return Ok(None);
    }
    let read = condition.columns();
    let columns = table.columns.iter().zip(0_u32..).map(|(column, at)| {
        let is_left_out = column.may_lie_apart() && !read.contains(&at);
        if is_left_out { Expr::Const(Datum::Null, column.ty.ty) } else { Expr::Column(at, column.ty.ty) }
    });
    let program = Program {
        layout: cx.layout(table)?.primary.clone(),
        filter: Some(Expr::Not(Box::new(condition.clone()))),
        output: Output::Rows(columns.collect()),
    };
    Ok(Some(ScanOptions { program: Some(Arc::new(program)), row_limit: 1, ..ScanOptions::default() }))
}

/// Whether immutable expressions have the same values without the session. The text of a float or a `bytea` depends on
/// settings.
pub(super) fn has_default_formats(cx: &Cx<'_>) -> bool {
    let settings = cx.eval().settings();
    settings.extra_float_digits > 0 && matches!(settings.bytea_output, ByteaOutput::Hex)
}

/// The condition of NOT NULL for the column at this position.
pub fn has_value(table: &TableDescriptor, position: usize) -> Expr {
    Expr::Not(Box::new(Expr::is_null_value(Expr::Column(position as u32, table.columns[position].ty.ty))))
}

/// Checks the only foreign key of a table, with about one lookup for each distinct value.
pub struct ForeignKeyCheck {
    table: Arc<TableDescriptor>,
    checked: HashSet<Vec<Datum>>,
    memory: Reservation,
}

impl ForeignKeyCheck {
    /// Whether equal values of the key reference the same row. A `citext` column that references `text` is an exception.
    pub fn applies_to(table: &TableDescriptor, cx: &Cx<'_>) -> bool {
        let Some(key) = table.foreign_keys.first() else { return false };
        let Some(target) = cx.session().catalog.snapshot.table_by_id(key.target) else { return false };
        key.columns.iter().zip(&key.target_columns).all(|(own, other)| {
            let own = table.column_expr(*own).map(|column| column.ty());
            matches!(own, Some(Type::Int2 | Type::Int4 | Type::Int8 | Type::Text | Type::Varchar))
                || own == target.column_expr(*other).map(|column| column.ty())
        })
    }

    pub fn new(table: &Arc<TableDescriptor>, cx: &Cx<'_>) -> ForeignKeyCheck {
        let memory = cx.state.memory.child("foreign key", REMEMBERED_BYTES.get()).reservation();
        ForeignKeyCheck { table: table.clone(), checked: HashSet::default(), memory }
    }

    /// The options of a scan whose pages have the distinct values of the key, in the order of their first rows.
    pub fn distinct_values(&self, cx: &Cx<'_>) -> Result<ScanOptions> {
        let columns = self.table.foreign_keys.iter().flat_map(|key| &key.columns);
        let group_by: Option<Vec<Expr>> = columns.map(|id| self.table.column_expr(*id)).collect();
        let group_by = group_by.ok_or_else(|| corrupt("a column of a foreign key does not exist"))?;
        let output = Output::Partial { group_by, aggregates: Vec::new() };
        let program = Program { layout: cx.layout(&self.table)?.primary.clone(), filter: None, output };
        Ok(ScanOptions {
            program: Some(Arc::new(program)),
            byte_limit: PAGE_BYTES.get(),
            ..ScanOptions::default()
        })
    }

    /// Checks a page of that scan. Returns 23503 for the first value that references no row.
    pub async fn check(&mut self, page: &Batch, cx: &mut Cx<'_>) -> Result<()> {
        let lookups = LOOKUPS.get();
        for first in (0..page.len()).step_by(lookups) {
            cx.yield_point().await?;
            let mut unchecked: Vec<&[Datum]> =
                (first..page.len().min(first + lookups)).map(|at| page.row(at)).collect();
            unchecked.retain(|values| !self.checked.contains(*values));
            foreign_keys::require_values(&self.table, &unchecked, cx).await?;
            for values in unchecked {
                let bytes = KEY_OVERHEAD_BYTES + values.iter().map(Datum::memory_size).sum::<usize>();
                if self.memory.grow(bytes as u64).is_ok() {
                    self.checked.insert(values.to_vec());
                }
            }
        }
        Ok(())
    }
}
