//! Rows with a value that does not have its column's type. Older versions wrote such rows when a statement that was
//! prepared before ALTER TABLE … TYPE ran after it.
//!
//! The bytes of a value do not contain its type. The setting `mistyped_columns` names the previous types of columns.
//! Every statement that rewrites the table then reads such values with these types.

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, RowLayout, Type, cast};
use exec_operators::Cx;
use sql_eval::{EvalContext, Expr};

/// The maximum number of columns in the setting: every combination of them is tried.
const COLUMNS_MAX: usize = 6;

/// The previous types of some columns of a table.
pub(super) struct EarlierTypes(Vec<(usize, Type)>);

impl EarlierTypes {
    /// Parses the setting: `v integer, id smallint`. Columns that the table does not have are ignored.
    pub fn new(table: &TableDescriptor, cx: &Cx<'_>) -> Result<EarlierTypes> {
        let session = cx.session();
        let text = session.shared.settings().get("mistyped_columns").unwrap_or_default();
        let mut types = Vec::new();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let Some((name, ty)) = part.split_once(' ') else {
                let message = format!("invalid value for parameter \"mistyped_columns\": \"{text}\"");
                return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
                    .hint("It is a list of columns, each with the type that it had: 'a integer, b date'."));
            };
            if let Some(ordinal) = table.columns.iter().position(|column| column.name == name) {
                types.push((ordinal, type_named(ty, cx)?));
            }
        }
        if types.len() > COLUMNS_MAX {
            let message = format!("mistyped_columns names more than {COLUMNS_MAX} columns of one table");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Ok(EarlierTypes(types))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Decodes a row that cannot be decoded with the current types: reads some columns with their previous types, and
    /// casts them. `None` if no combination of previous types fits.
    pub fn read(
        &self,
        layout: &RowLayout,
        columns: &[ColumnType],
        (key, value): (&[u8], &[u8]),
        cx: &Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        for set in 1..1usize << self.0.len() {
            let chosen = || self.0.iter().enumerate().filter(|(i, _)| set >> i & 1 == 1).map(|(_, was)| was);
            let mut written = layout.clone();
            for (ordinal, was) in chosen() {
                let in_key = written.key.iter_mut().map(|column| (column.ordinal, &mut column.ty));
                let in_value = written.value.iter_mut().map(|column| (column.ordinal, &mut column.ty));
                for (_, ty) in in_key.chain(in_value).filter(|(at, _)| *at as usize == *ordinal) {
                    *ty = *was;
                }
            }
            let mut row = Vec::new();
            if written.decoder(None).decode(key, value, &mut row).is_err() {
                continue;
            }
            for (ordinal, was) in chosen() {
                let settings = &cx.session().format;
                row[*ordinal] = cast::cast(row[*ordinal].clone(), *was, columns[*ordinal], false, settings)?;
            }
            return Ok(Some(row));
        }
        Ok(None)
    }
}

/// Looks up a type by its SQL name.
fn type_named(name: &str, cx: &Cx<'_>) -> Result<Type> {
    let named = Expr::Const(Datum::text(name), Type::Text);
    let cast = Expr::Cast { expr: Box::new(named), to: Type::RegType.into(), explicit: true };
    let session = &**cx.session();
    let Datum::Oid(oid) = cast.eval(&[], &EvalContext { params: &[], registers: &[], session })? else {
        return Err(Error::internal("a type has no OID"));
    };
    Type::from_oid(oid)
        .or_else(|| session.catalog.snapshot.type_by_oid(oid))
        .ok_or_else(|| Error::new(sqlstate::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist")))
}
