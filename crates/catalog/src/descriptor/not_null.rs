//! NOT NULL as a constraint with a name, as in PostgreSQL 18.
//!
//! [`ColumnDescriptor::nullable`] alone decides what rows may have. A [`NotNull`] is stored only where it says more than
//! the table and its column do, so most tables keep the bytes that earlier releases wrote. A constraint that is NOT VALID
//! is a CHECK of the kind [`CheckKind::NotNull`] until it is validated.

use std::collections::BTreeSet;

use sql_eval::deparse::quote_name;

use super::{
    CheckDescriptor, CheckKind, ColumnDescriptor, ColumnId, DescriptorId, RelationKind, TableDescriptor,
};
use crate::generated_names::choose;

/// The NOT NULL constraint of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotNull {
    /// The column.
    pub column: ColumnId,
    /// Its name.
    pub name: String,
    /// The table has declared it, and has it not only from a parent.
    pub is_local: bool,
    /// NO INHERIT
    pub no_inherit: bool,
    /// COMMENT ON CONSTRAINT
    pub comment: Option<String>,
}

impl TableDescriptor {
    /// Whether it has a constraint of this name, other than NOT NULL.
    pub fn has_constraint(&self, name: &str) -> bool {
        self.checks.iter().any(|check| check.name == name)
            || self.foreign_keys.iter().any(|key| key.name == name)
            || self.indexes.iter().any(|index| index.constraint && index.name == name)
            || self.triggers.named(name).is_some_and(|trigger| trigger.constraint.is_some())
    }

    /// The constraints of all columns that are NOT NULL. Each one leaves its name to any other constraint that has it,
    /// because SQL for PostgreSQL 15 may use a name twice.
    pub fn not_null_constraints(&self) -> Vec<NotNull> {
        let mut all = Vec::new();
        let mut used: BTreeSet<String> = BTreeSet::new();
        let has_one = |column: &&ColumnDescriptor| {
            self.kind == RelationKind::Table && !column.nullable && column.is_addressable()
        };
        for column in self.columns.iter().filter(has_one) {
            let stored = self.not_nulls.iter().find(|it| it.column == column.id).cloned();
            let mut constraint = stored.unwrap_or_else(|| NotNull {
                column: column.id,
                name: String::new(),
                is_local: !self.inheritance.inherited_columns.contains(&column.id),
                no_inherit: false,
                comment: None,
            });
            let is_taken = |name: &str| name.is_empty() || used.contains(name) || self.has_constraint(name);
            if is_taken(&constraint.name) {
                constraint.name = choose(&self.name, Some(&column.name), "not_null", |name| {
                    is_taken(name) || self.not_nulls.iter().any(|it| it.name == name)
                });
            }
            used.insert(constraint.name.clone());
            all.push(constraint);
        }
        all
    }

    /// One of them by its name.
    pub fn not_null_named(&self, name: &str) -> Option<NotNull> {
        self.not_null_constraints().into_iter().find(|it| it.name == name)
    }

    /// Changes the constraint of a column, if the column is NOT NULL.
    pub fn change_not_null(&mut self, column: ColumnId, change: &dyn Fn(&mut NotNull)) {
        let Some(old) = self.not_null_constraints().into_iter().find(|it| it.column == column) else {
            return;
        };
        let mut new = old.clone();
        change(&mut new);
        if new != old {
            self.store_not_null(new);
        }
    }

    /// Stores the constraint of a column.
    pub fn store_not_null(&mut self, constraint: NotNull) {
        self.not_nulls.retain(|it| it.column != constraint.column);
        self.not_nulls.push(constraint);
    }

    /// Its OID in pg_constraint. OIDs need to differ only within one system table.
    pub fn not_null_oid(&self, column: ColumnId) -> DescriptorId {
        self.default_oid(column)
    }

    /// Whether a column is NOT NULL in the table's children too.
    pub fn passes_on_not_null(&self, column: &ColumnDescriptor) -> bool {
        !column.nullable && !self.not_nulls.iter().any(|it| it.column == column.id && it.no_inherit)
    }

    /// The position of the column, if a CHECK stands for a NOT NULL constraint.
    pub fn not_null_column(&self, check: &CheckDescriptor) -> Option<usize> {
        if check.kind != CheckKind::NotNull {
            return None;
        }
        let name =
            datum::semantics::unmarked(&check.expr).trim_matches(['(', ')']).strip_suffix(" IS NOT NULL")?;
        self.columns.iter().position(|column| !column.hidden && quote_name(&column.name) == name)
    }

    /// The constraint that such a CHECK stands for.
    pub fn as_not_null(&self, check: &CheckDescriptor) -> Option<NotNull> {
        Some(NotNull {
            column: self.columns[self.not_null_column(check)?].id,
            name: check.name.clone(),
            is_local: !self.inheritance.inherited_checks.contains(&check.oid),
            no_inherit: self.inheritance.private_checks.contains(&check.oid),
            comment: None,
        })
    }
}
