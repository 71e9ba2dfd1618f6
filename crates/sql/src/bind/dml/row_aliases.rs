//! The rows `old` and `new` of RETURNING.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::Binder;
use crate::bind::call::null_of;
use crate::bind::scope::ScopeItem;
use crate::bind::writable::{ComputedColumn, WriteTarget};
use crate::logical::ColId;
use crate::parse::ast::{NO_POS, Name, RowAliases};

/// One of the two rows, by ids for which [`Binder::may_read`] has been called.
#[derive(Clone, Copy)]
pub(in crate::bind) enum ReturnedRow<'r> {
    Always(&'r [ColId]),
    /// All its columns are NULL where there is no such row.
    Sometimes(&'r [ColId]),
    Never,
}

impl Binder<'_> {
    /// Puts the old and the new row into the scope, after the tables of the statement.
    pub(in crate::bind) fn add_row_aliases(
        &mut self,
        aliases: Option<&RowAliases>,
        target: &WriteTarget,
        [old, new]: [ReturnedRow<'_>; 2],
    ) -> Result<()> {
        let Some(aliases) = aliases else { return Ok(()) };
        let mut rows = [(&aliases.old, "old", old), (&aliases.new, "new", new)];
        // `NEW AS old` takes that name from the old row.
        rows.sort_by_key(|(alias, ..)| alias.is_none());
        for (alias, default, row) in rows {
            let name = alias.clone().unwrap_or_else(|| Name { text: default.into(), pos: NO_POS });
            let is_taken = self
                .level()
                .items
                .iter()
                .any(|item| item.rel_visible && item.name.as_ref() == Some(&name.text));
            if is_taken && alias.is_some() {
                let message = format!("table name \"{}\" specified more than once", name.text);
                return Err(Error::new(sqlstate::DUPLICATE_ALIAS, message).at(name.pos as usize));
            }
            // The variables of a trigger function keep their names. PostgreSQL 18 calls them ambiguous here.
            let is_variable =
                alias.is_none() && !matches!(self.variable_named(std::slice::from_ref(&name)), Ok(None));
            if !is_taken && !is_variable {
                let item = self.returned_item(target, &name, row)?;
                self.level().items.push(ScopeItem { cols_visible: false, ..item });
            }
        }
        Ok(())
    }

    fn returned_item(
        &mut self,
        target: &WriteTarget,
        name: &Name,
        row: ReturnedRow<'_>,
    ) -> Result<ScopeItem> {
        let ids = match row {
            ReturnedRow::Always(ids) => return Ok(self.target_item(target, Some(name), ids)),
            ReturnedRow::Sometimes(ids) => ids.to_vec(),
            ReturnedRow::Never => {
                let ids = self.table_cols(&target.table);
                for (id, column) in ids.iter().zip(&target.table.columns) {
                    self.views.computed.push(ComputedColumn::alone(*id, null_of(column.ty.ty)));
                }
                self.may_read(target, &ids)?;
                ids
            }
        };
        // What a view computes from a missing row must be NULL too.
        let computed = self.with_computed(&ids).split_off(ids.len());
        for id in computed {
            let value = self.unless_absent(self.column(id), &ids);
            let column = self.views.computed.iter_mut().find(|column| column.id == id);
            if let Some(own) = column.and_then(|column| column.value.as_mut()) {
                *own = value;
            }
        }
        Ok(ScopeItem { optional: true, ..self.target_item(target, Some(name), &ids) })
    }
}
