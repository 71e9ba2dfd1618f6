//! NOT NULL as a constraint of a table, and the actions of ALTER TABLE that name one.

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Columns;
use super::names::no_column;
use crate::bind::Binder;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, ConstraintAttributes, ExprKind, Name};
use crate::statement::{AlterAction, ConstraintKind, ConstraintSpec};

impl Binder<'_> {
    /// `NOT NULL column`. `existing` is the table, unless the statement creates it.
    pub(super) fn not_null_constraint(
        &mut self,
        table: &str,
        column: &Name,
        attributes: ConstraintAttributes,
        known: &Columns,
        existing: Option<&TableDescriptor>,
    ) -> Result<ConstraintKind> {
        if !known.iter().any(|it| it.0 == column.text) {
            return Err(no_column(column, Some(table)));
        }
        let (name, pos, no_inherit) = (column.text.to_string(), column.pos, attributes.no_inherit);
        let may_have_nulls = existing
            .is_some_and(|table| table.column_named(&name).is_none_or(|at| table.columns[at].nullable));
        if !attributes.not_valid || !may_have_nulls {
            return Ok(ConstraintKind::NotNull { column: name, no_inherit });
        }
        let value = Box::new(ast::Expr { kind: ExprKind::Column(vec![column.clone()]), pos });
        let condition = ast::Expr { kind: ExprKind::IsNull(value, true), pos };
        let expr = self.check_text(table, known, &condition, Clause::Check, "CHECK")?;
        Ok(ConstraintKind::Check { expr, columns: vec![name], no_inherit, is_not_null: true })
    }

    /// The column of the NOT NULL constraint that DROP CONSTRAINT names.
    pub(super) fn dropped_not_null(
        &self,
        table: &TableDescriptor,
        name: &Name,
        if_exists: bool,
    ) -> Option<Name> {
        // Migrations for PostgreSQL 15 give such names to temporary CHECK constraints, and drop them with IF EXISTS.
        if if_exists && !self.compatibility().is_18() {
            return None;
        }
        not_null_column(table, name)
    }
}

/// The column of the NOT NULL constraint with this name.
pub(super) fn not_null_column(table: &TableDescriptor, name: &Name) -> Option<Name> {
    let at = table.column_ordinal(table.not_null_named(&name.text)?.column)?;
    Some(Name { text: table.columns[at].name.as_str().into(), pos: name.pos })
}

/// ALTER CONSTRAINT … INHERIT and NO INHERIT.
pub(super) fn inherit_constraint(
    table: &TableDescriptor,
    name: &Name,
    inherits: bool,
) -> Result<AlterAction> {
    let column = not_null_column(table, name).ok_or_else(|| {
        let (code, problem) = match table.has_constraint(&name.text) {
            true => (sqlstate::WRONG_OBJECT_TYPE, "is not a validated not-null constraint"),
            false => (sqlstate::UNDEFINED_OBJECT, "does not exist"),
        };
        Error::new(code, format!("constraint \"{}\" of relation \"{}\" {problem}", name.text, table.name))
    })?;
    let kind = ConstraintKind::NotNull { column: column.text.to_string(), no_inherit: !inherits };
    Ok(AlterAction::AddConstraint(ConstraintSpec::plain(None, kind)))
}
