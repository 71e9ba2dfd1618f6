//! [`DeclaredTypes`]: the part of the binder that the compiler of PL/pgSQL needs.

use catalog::CatalogView;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};

use super::{Binder, missing_relation};
use crate::BindContext;
use crate::parse::ast::{Name, TypeName};

/// Resolves the types in the declarations of a routine. Errors have positions in bytes of its body.
pub struct DeclaredTypes<'a>(Binder<'a>);

impl<'a> DeclaredTypes<'a> {
    /// For one body.
    pub fn new(catalog: &'a dyn CatalogView, context: &'a BindContext<'a>, body: &str) -> DeclaredTypes<'a> {
        DeclaredTypes(Binder::new(catalog, context, body.into()))
    }

    /// A type as written.
    pub fn named(&mut self, name: &TypeName) -> Result<ColumnType> {
        self.0.type_of(name)
    }

    /// `type COLLATE name`
    pub fn with_collation(&mut self, ty: ColumnType, name: &[Name]) -> Result<ColumnType> {
        self.0.with_collation(ty, name)
    }

    /// The type of the rows of a table or a view, or a composite type.
    pub fn row_type(&mut self, name: &[Name]) -> Result<ColumnType> {
        if let Some(table) = self.0.find_table(name)? {
            return Ok(self.0.catalog.row_type(&table).into());
        }
        match self.0.user_type(name)? {
            Some(ty) if ty.ty.is_row() => Ok(ty),
            _ => Err(Error::new(sqlstate::UNDEFINED_TABLE, missing_relation(name).fields().message.clone())),
        }
    }
}
