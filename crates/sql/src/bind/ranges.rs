//! Statements about ranges and zones: the object that is meant, and the values to split at.

use catalog::{IndexKeyKind, zone};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};
use sql_eval::Expr;

use super::scope::Clause;
use super::{Binder, missing_relation};
use crate::parse::ast;
use crate::statement::{RangesOf, ZoneOf};

impl Binder<'_> {
    pub(super) fn ranges_of(&mut self, of: &ast::RangesOf) -> Result<RangesOf> {
        if !of.index {
            return Ok(RangesOf { table: self.stored_table(&of.name)?, index: None });
        }
        let found = self.find_index(&of.name)?;
        let found =
            found.filter(|(table, _)| of.table.as_ref().is_none_or(|named| table.name == *named.text));
        let (table, index) = found.ok_or_else(|| missing_relation(&of.name))?;
        Ok(RangesOf { table, index: Some(index) })
    }

    pub(super) fn zone_of(&mut self, of: &ast::ZoneOf) -> Result<ZoneOf> {
        match of {
            ast::ZoneOf::Range(name) if name.text == "default" => Ok(ZoneOf::Object(zone::DEFAULT)),
            ast::ZoneOf::Range(name) if name.text == "system" => Ok(ZoneOf::Object(zone::SYSTEM)),
            ast::ZoneOf::Range(name) => {
                let error =
                    Error::new(sqlstate::UNDEFINED_OBJECT, format!("range \"{}\" does not exist", name.text));
                Err(error.hint("The named ranges are default and system.").at(name.pos as usize))
            }
            ast::ZoneOf::Database(name) => Ok(ZoneOf::Database(name.text.to_string())),
            ast::ZoneOf::Relation(of) => {
                let RangesOf { table, index } = self.ranges_of(of)?;
                Ok(ZoneOf::Object(
                    index.and_then(|index| table.index(index)).map_or(table.id, |index| index.oid),
                ))
            }
        }
    }

    /// The rows of SPLIT AT and UNSPLIT AT.
    pub(super) fn split_values(
        &mut self,
        of: &RangesOf,
        values: &[Vec<ast::Expr>],
    ) -> Result<Vec<Vec<Expr>>> {
        let index = match of.index {
            Some(id) => of.table.index(id),
            None => of.table.indexes.first(),
        };
        let keys = index.map(|index| index.keys.clone()).unwrap_or_default();
        let has_cells = index.is_some_and(|index| index.cells().is_some());
        self.level().clause = Clause::SplitAt;
        let mut rows = Vec::with_capacity(values.len());
        for row in values {
            if row.len() > keys.len() {
                let extra = row[keys.len()].pos;
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("SPLIT AT has {} values, but the index has {} columns", row.len(), keys.len()),
                )
                .at(extra as usize));
            }
            let mut bound = Vec::with_capacity(row.len());
            for (value, key) in row.iter().zip(&keys) {
                let (name, ty) = match &key.what {
                    // The entries of a vector index are ordered by the numbers of their cells.
                    _ if has_cells => ("cell", ColumnType::plain(datum::Type::Int4)),
                    IndexKeyKind::Expression(text, ty) => (text.as_str(), *ty),
                    IndexKeyKind::Column(id) => {
                        let column = of.table.column_ordinal(*id).map(|at| &of.table.columns[at]);
                        column.map_or(("", ColumnType::plain(datum::Type::Text)), |c| (c.name.as_str(), c.ty))
                    }
                };
                let expr = self.expr(value)?;
                bound.push(self.coerce_assignment(expr, value.pos, ty, name)?);
            }
            rows.push(bound);
        }
        Ok(rows)
    }
}
