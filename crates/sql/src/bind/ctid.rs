//! The system column ctid. Statements use it to tell rows with equal values apart, and to update or delete the rows
//! that a subquery has chosen. Here it is computed from the primary key: see [`datum::builtin::tid`].
//!
//! A row has the same ctid through a parent as in the partition or child that stores it.

use catalog::access::Privileges;
use catalog::{ColumnId, DescriptorId, RelationKind, layout};
use datum::volatility::Volatility;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::{ArgType, Function, ReturnType};

use super::Binder;
use super::scope::ScopeItem;
use crate::logical::ColId;
use crate::parse::ast::Pos;

/// The name under which the session is asked for the primary key of a row. Its arguments are the table and the row.
pub const KEY_OF_ROW: &str = "key of row";

static ROW_KEY: Function = Function {
    name: "key_of_row",
    oid: 0,
    args: &[ArgType::Exact(Type::Oid), ArgType::Exact(Type::Record)],
    variadic: false,
    ret: ReturnType::Exact(Type::Record),
    strict: true,
    volatility: Volatility::Stable,
    eval: |args, context| context.session.call(KEY_OF_ROW, args),
    typed: None,
    comparison: None,
    operator: None,
};

/// The columns that a ctid is made from.
pub(crate) enum RowKey {
    /// The primary key of a table.
    Own(Vec<ColId>),
    /// A table with descendants, and the columns that [`catalog::TableDescriptor::tree`] adds.
    Member { parent: DescriptorId, table: ColId, key: ColId, row: ColId, is_scanned: bool },
}

impl Binder<'_> {
    /// `None` if the item is no stored table.
    pub(super) fn ctid_key(&self, item: &ScopeItem) -> Option<RowKey> {
        let stored = self.catalog.table_by_id(item.table?)?;
        if stored.kind != RelationKind::Table {
            return None;
        }
        if let Some([table, key, row, ..]) = item.cols.get(stored.columns.len()..) {
            let first = item.cols.first()?.id;
            let is_scanned = self.scans.iter().any(|(scan, _)| *scan == first);
            return Some(RowKey::Member {
                parent: stored.id,
                table: table.id,
                key: key.id,
                row: row.id,
                is_scanned,
            });
        }
        let ordinals = layout::primary_key_ordinals(&stored).into_iter();
        ordinals
            .map(|at| item.cols.get(at).map(|col| col.id))
            .collect::<Option<Vec<ColId>>>()
            .map(RowKey::Own)
    }

    /// The ctid of the row with this key. It shows the key, so it needs the privilege to read those columns.
    pub(super) fn ctid(&mut self, key: Option<RowKey>, pos: Pos) -> Result<Expr> {
        let record = match key.ok_or_else(|| Error::unsupported("ctid of a system table").at(pos as usize))? {
            RowKey::Own(key) => {
                self.seen.extend(key.iter().map(|id| (*id, pos)));
                Expr::Row(key.iter().map(|id| self.column(*id)).collect(), None)
            }
            RowKey::Member { parent, table, key, row, is_scanned } => {
                self.seen.push((key, pos));
                self.note_keys_of_children(parent);
                // A write does not keep the record of the key up to date, because few statements read it.
                if is_scanned {
                    self.column(key)
                } else {
                    let args = vec![self.column(table), self.column(row)];
                    Expr::Call { function: &ROW_KEY, args, ty: Type::Record }
                }
            }
        };
        Ok(tid::of_key(record, self.catalog.compatibility().is_18()))
    }

    /// A privilege on a parent does not cover the columns that only a child has.
    fn note_keys_of_children(&mut self, parent: DescriptorId) {
        let catalog = self.catalog;
        let Some(parent) = catalog.table_by_id(parent).filter(|parent| !parent.is_partitioned()) else {
            return;
        };
        for child in catalog::with_descendants(parent.id, |id| catalog.table_by_id(id)) {
            let key = layout::primary_key_ordinals(&child).into_iter().filter_map(|at| child.columns.get(at));
            let own = key.filter(|column| !column.hidden && parent.column_named(&column.name).is_none());
            let own: Vec<ColumnId> = own.map(|column| column.id).collect();
            if !own.is_empty() {
                self.note_use(child.id, Privileges::SELECT).need(Privileges::SELECT, own);
            }
        }
    }
}
