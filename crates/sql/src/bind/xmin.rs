//! The system column xmin, which applications use as the version of a row.
//!
//! A scan is built before the clauses that read it are bound. So each scan gets the column if the text contains its
//! name, and the optimiser removes it where nothing reads it. Other statements pay only for the search of the text.

use std::ops::Range;
use std::sync::Arc;

use catalog::{RelationKind, TableDescriptor, XMIN};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::builtin::xid8::{CATALOG_XMIN, WRITTEN_XMIN};
use sql_eval::{Expr, function};

use super::Binder;
use super::scope::{ScopeItem, ambiguous};
use crate::logical::ColId;
use crate::parse::ast::{Name, Pos};

/// The rows whose xmin a statement can read.
#[derive(Default)]
pub(crate) struct XminState {
    /// Whether the statement, or a view or policy in it, contains the name. `None` until the text has been searched.
    is_named: Option<bool>,
    rows: Vec<VersionedRow>,
}

/// A row of a table, and where its xmin comes from.
struct VersionedRow {
    cols: Range<ColId>,
    /// The columns of its primary key.
    key: Vec<ColId>,
    /// The column of the scan. `None` for a row that the statement writes.
    scanned: Option<ColId>,
}

impl XminState {
    /// The state for a statement with this text.
    pub(super) fn of(text: &str) -> XminState {
        XminState { is_named: Some(is_named_in(text)), rows: Vec::new() }
    }

    /// The first column of the row, if this column is its xmin.
    pub(super) fn row_of(&self, id: ColId) -> Option<ColId> {
        self.rows.iter().find(|row| row.scanned == Some(id)).map(|row| row.cols.start)
    }
}

fn is_named_in(text: &str) -> bool {
    text.as_bytes().windows(XMIN.len()).any(|word| word.eq_ignore_ascii_case(XMIN.as_bytes()))
}

impl Binder<'_> {
    /// Notes a stored text that becomes a part of the statement.
    pub(super) fn search_for_xmin(&mut self, text: &str) {
        if is_named_in(text) {
            self.xmin.is_named = Some(true);
        }
    }

    fn may_read_xmin(&mut self, table: &TableDescriptor) -> bool {
        *self.xmin.is_named.get_or_insert_with(|| is_named_in(&self.source))
            && table.kind == RelationKind::Table
            && table.column_named(XMIN).is_none()
    }

    fn add_versioned_row(&mut self, table: &TableDescriptor, cols: &[ColId], scanned: Option<ColId>) {
        let (Some(first), Some(last)) = (cols.first(), cols.last()) else { return };
        let key = catalog::layout::primary_key_ordinals(table).into_iter().map(|at| cols[at]).collect();
        self.xmin.rows.push(VersionedRow { cols: *first..*last + 1, key, scanned });
    }

    /// The descriptor and the columns for a scan of a table whose columns have these ids.
    pub(super) fn scanned_with_xmin(
        &mut self,
        table: &Arc<TableDescriptor>,
        cols: &[ColId],
    ) -> (Arc<TableDescriptor>, Vec<ColId>) {
        if !self.may_read_xmin(table) {
            return (table.clone(), cols.to_vec());
        }
        let id = self.new_col(XMIN, Type::Xid.into());
        self.add_versioned_row(table, cols, Some(id));
        (table.with_xmin(), cols.iter().copied().chain([id]).collect())
    }

    /// Notes that these columns are a row that the statement writes.
    pub(super) fn note_written_row(&mut self, table: &TableDescriptor, cols: &[ColId]) {
        if self.may_read_xmin(table) {
            self.add_versioned_row(table, cols, None);
        }
    }

    /// The value of a name that means no ordinary column. `error` says so, and is returned unless the name is xmin.
    pub(super) fn xmin_or(&mut self, name: &[Name], pos: Pos, error: Error) -> Result<Expr> {
        let Some((column, qualifiers)) = name.split_last() else { return Err(error) };
        if column.text != XMIN || error.code() != sqlstate::FEATURE_NOT_SUPPORTED {
            return Err(error);
        }
        let Some(item) = self.item_with_xmin(qualifiers.last(), pos)? else {
            let shown: Vec<&str> = name.iter().map(|part| part.text.as_str()).collect();
            let shown = if qualifiers.is_empty() { format!("\"{XMIN}\"") } else { shown.join(".") };
            let message = format!("column {shown} does not exist");
            return Err(Error::new(sqlstate::UNDEFINED_COLUMN, message).at(pos as usize));
        };
        if self.kind_of(&item) == Some(RelationKind::Virtual) {
            let row = self.whole_row(&item);
            self.seen.extend(row.cols.iter().map(|col| (col.id, pos)));
            let fields = row.cols.iter().map(|col| self.column(col.id)).collect();
            let hash = xid_call(CATALOG_XMIN, vec![Expr::Row(fields, None)])?;
            return Ok(self.unless_absent(hash, &row.absent));
        }
        let is_its_row = |row: &&VersionedRow| item.cols.iter().any(|col| row.cols.contains(&col.id));
        let Some(row) = self.xmin.rows.iter().find(is_its_row) else { return Err(error) };
        // As for ctid, the privilege to read the key is needed.
        self.seen.extend(row.key.iter().chain(&row.scanned).map(|id| (*id, pos)));
        match row.scanned {
            Some(id) => Ok(self.column(id)),
            None => written_xmin(),
        }
    }

    fn kind_of(&self, item: &ScopeItem) -> Option<RelationKind> {
        Some(self.catalog.table_by_id(item.table?)?.kind.clone())
    }

    /// The table in scope that `xmin` or `table.xmin` belongs to.
    fn item_with_xmin(&self, table: Option<&Name>, pos: Pos) -> Result<Option<ScopeItem>> {
        let has_rows = |item: &&ScopeItem| {
            matches!(self.kind_of(item), Some(RelationKind::Table | RelationKind::Virtual))
        };
        for level in self.levels.iter().rev() {
            let mut items = level.items.iter().filter(|item| !item.lateral_only || self.lateral);
            if let Some(table) = table {
                let named = items.find(|item| item.rel_visible && item.name.as_ref() == Some(&table.text));
                if named.is_some() {
                    return Ok(named.filter(has_rows).cloned());
                }
            } else {
                let mut found = items.filter(|item| item.cols_visible).filter(has_rows);
                match (found.next(), found.next()) {
                    (Some(item), None) => return Ok(Some(item.clone())),
                    (Some(_), Some(_)) => return Err(ambiguous(XMIN, pos)),
                    (None, _) => {}
                }
            }
            if level.opaque {
                break;
            }
        }
        Ok(None)
    }
}

/// The xmin of the rows that the statement writes.
pub(super) fn written_xmin() -> Result<Expr> {
    xid_call(WRITTEN_XMIN, Vec::new())
}

fn xid_call(name: &str, args: Vec<Expr>) -> Result<Expr> {
    let types: Vec<Type> = args.iter().map(Expr::ty).collect();
    let function =
        function::function(name, &types).ok_or_else(|| Error::internal("no function gives xmin"))?;
    Ok(Expr::Call { function, args, ty: Type::Xid })
}
