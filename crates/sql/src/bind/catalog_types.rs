//! The types `aclitem` and `anyarray` of system tables, which need cluster version 9.
//!
//! Version 0.5.0 has access control lists as `text[]`. They keep that type while its nodes may run, and for good in the
//! definitions of that time, which may pass them to functions of texts.

use std::sync::Arc;

use base::version::Inactive;
use catalog::TableDescriptor;
use datum::builtin::aclitem::{self, TEXTS};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;

use super::Binder;
use super::coerce::Coercion;
use crate::logical::Rel;
use crate::parse::ast::{self, Pos, TypeName};

/// The functions that return a `text[]` in version 0.5.0. Until they return their own type, the binder adds a cast.
const LIST_FUNCTIONS: [&str; 2] = ["acldefault", "pg_get_acl"];

impl Binder<'_> {
    /// Whether the text that is being bound has these types.
    pub(super) fn has_catalog_types(&self) -> bool {
        // What is stored with them may come from a node that has learned of the version first.
        let is_stored = self.stored_text || self.own_definition().is_some();
        self.keeps_domains() && (is_stored || !self.is_before_version_9)
    }

    /// Returns 55000 for `aclitem` and its array where they do not exist.
    pub(super) fn require_catalog_type(&self, ty: Type) -> Result<()> {
        if ty.innermost() != aclitem::TYPE || self.has_catalog_types() {
            return Ok(());
        }
        let message = "the type aclitem needs cluster version 9";
        Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint(Inactive::HINT))
    }

    /// Returns 55000 if the text of an expression, or the type of an index key, could name a type that does not exist
    /// yet. A field of a system table's row type is an `aclitem[]` in each version.
    pub(super) fn require_storable_types(&self, bound: &Expr) -> Result<()> {
        let has_new_type = |part: &Expr| match part {
            Expr::Call { function, .. } if LIST_FUNCTIONS.contains(&function.name) => false,
            _ => part.ty().innermost() == aclitem::TYPE,
        };
        if self.is_before_version_9 && bound.any(&has_new_type) {
            self.require_catalog_type(aclitem::TYPE)?;
        }
        Ok(())
    }

    /// The type that a column of a system table has here.
    pub(super) fn shown_type(&self, ty: ColumnType) -> ColumnType {
        if ty.ty == aclitem::LIST && !self.has_catalog_types() { TEXTS.into() } else { ty }
    }

    /// A table whose columns have their [types](Binder::shown_type).
    pub(super) fn with_shown_columns(&self, mut table: Arc<TableDescriptor>) -> Arc<TableDescriptor> {
        if table.columns.iter().any(|column| self.shown_type(column.ty).ty != column.ty.ty) {
            for column in &mut Arc::make_mut(&mut table).columns {
                column.ty = self.shown_type(column.ty);
            }
        }
        table
    }

    /// Gives the columns of a scan of a system table their [types](Binder::shown_type). They keep their ids, by which
    /// privileges are checked.
    pub(super) fn with_shown_types(&mut self, rel: Rel) -> Rel {
        let Rel::Virtual { table, cols } = &rel else { return rel };
        if self.has_catalog_types() || table.columns.iter().all(|column| column.ty.ty != aclitem::LIST) {
            return rel;
        }
        let scanned = self.table_cols(table);
        let mut exprs = Vec::with_capacity(cols.len());
        for ((id, source), column) in cols.iter().zip(&scanned).zip(&table.columns) {
            self.cols[*id as usize].ty = self.shown_type(column.ty);
            exprs.push((*id, as_texts(Expr::Column(*source, column.ty.ty))));
        }
        Rel::Project { input: Box::new(Rel::Virtual { table: table.clone(), cols: scanned }), exprs }
    }

    /// The same for the result of a built-in function. Returns 55000 for one that version 0.5.0 lacks.
    pub(super) fn with_shown_result(&self, call: Expr) -> Result<Expr> {
        let Expr::Call { function, .. } = &call else { return Ok(call) };
        let name = function.name;
        match name {
            _ if LIST_FUNCTIONS.contains(&name) && !self.has_catalog_types() => Ok(as_texts(call)),
            "aclcontains" | "aclitemeq" | "aclitemin" | "aclitemout" | "makeaclitem" => {
                self.require_catalog_type(aclitem::TYPE).map(|()| call)
            }
            _ => Ok(call),
        }
    }

    /// A cast to `anyarray`, which leaves its operand as it is. The columns of that type in system tables are texts.
    /// `None` for a cast to another type.
    pub(super) fn any_array_cast(
        &mut self,
        inner: &ast::Expr,
        ty: &TypeName,
        pos: Pos,
    ) -> Result<Option<Expr>> {
        if !is_any_array(ty) || !self.has_catalog_types() {
            return Ok(None);
        }
        let value = self.expr(inner)?;
        let is_of_system = matches!(&value, Expr::Column(id, Type::Text)
            if self.cols[*id as usize].origin.is_some_and(|(table, _)| table.0 < catalog::FIRST_USER_ID));
        let from = value.ty();
        match value {
            Expr::Const(Datum::Null, Type::Unknown) => Ok(Some(Expr::Const(Datum::Null, Type::Text))),
            _ if is_of_system || from.element().is_some() => Ok(Some(value)),
            _ if from == Type::Unknown => {
                let message = "cannot accept a value of type anyarray";
                Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(inner.pos as usize))
            }
            _ => {
                let message = format!("cannot cast type {from} to anyarray");
                Err(Error::new(sqlstate::CANNOT_COERCE, message).at(pos as usize))
            }
        }
    }
}

/// How a value is converted to a field or a result: `how`, unless it is an [older list](aclitem::is_older_list).
pub(super) fn coercion_to_field(from: Type, to: Type, how: Coercion) -> Coercion {
    if aclitem::is_older_list(from, to) { Coercion::Explicit } else { how }
}

/// Whether a name is that of `anyarray`.
pub(super) fn is_any_array(ty: &TypeName) -> bool {
    let is_named = match ty.name.as_slice() {
        [name] => name.text == "anyarray",
        [schema, name] => schema.text == "pg_catalog" && name.text == "anyarray",
        _ => false,
    };
    is_named && !ty.array && ty.modifiers.is_empty()
}

/// An access control list as `text[]`. Other values stay.
fn as_texts(value: Expr) -> Expr {
    if value.ty() != aclitem::LIST {
        return value;
    }
    Expr::Cast { expr: Box::new(value), to: TEXTS.into(), explicit: true }
}
