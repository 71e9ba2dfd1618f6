//! The actions of ALTER TABLE. Each one sees the columns as the actions before it have left them.

use std::sync::Arc;

use catalog::{Generated, RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Columns;
use super::column::{
    COLUMNS_MAX, require_identity_type, system_column, system_column_name, too_many_columns,
};
use super::constraint::multiple_primary_keys;
use super::names::no_column;
use super::not_null::{inherit_constraint, not_null_column};
use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::scope::Clause;
use crate::parse::ast::{
    self, AlterAction as Alter, ColumnDef, ConstraintAttributes, ExprKind, Name, SeqOption, TableConstraint,
    TypeName,
};
use crate::statement::{AlterAction, ConstraintKind};

/// What the earlier actions of a statement have changed.
pub(super) struct AlterState {
    /// The table has a primary key.
    primary: bool,
    /// The columns that have lost their identity or their generation expression.
    ordinary: Vec<SmolStr>,
}

impl AlterState {
    /// The state before the first action.
    pub(super) fn new(table: &TableDescriptor) -> AlterState {
        AlterState { primary: table.indexes.iter().any(|i| i.primary), ordinary: Vec::new() }
    }

    /// How the values of a column are generated, if it is from before the statement and still as it was.
    fn generated<'t>(&self, table: &'t TableDescriptor, name: &Name) -> Option<&'t Generated> {
        let column = table.columns.iter().find(|c| c.name == name.text.as_str());
        column.filter(|_| !self.ordinary.contains(&name.text)).map(|column| &column.generated)
    }
}

impl Binder<'_> {
    pub(super) fn alter_action(
        &mut self,
        table: &Arc<TableDescriptor>,
        action: &Alter,
        known: &mut Columns,
        state: &mut AlterState,
    ) -> Result<AlterAction> {
        Ok(match action {
            Alter::AddColumn(def, if_not_exists) => {
                self.add_column(table, def, *if_not_exists, known, state)?
            }
            Alter::SetOptions(options) => {
                if matches!(table.kind, RelationKind::View { .. }) {
                    // Those of row TTL have an error of their own.
                    let set = options
                        .iter()
                        .filter(|(name, value)| value.is_some() && !catalog::is_ttl_option(name));
                    self.check_view_options(&set.map(|(name, _)| name.as_str()).collect::<Vec<_>>())?;
                }
                set_options(table, options)?
            }
            Alter::Inheritance(change) => AlterAction::Inheritance(self.inheritance_change(table, change)?),
            Alter::RowSecurity(on) => AlterAction::RowSecurity(*on),
            Alter::ForceRowSecurity(on) => AlterAction::ForceRowSecurity(*on),
            Alter::ReplicaIdentity(choice) => AlterAction::ReplicaIdentity(choice.clone()),
            Alter::DropColumn(name, if_exists, cascade) => {
                drop_column(table, name, *if_exists, *cascade, known, state)?
            }
            Alter::RenameColumn(name, new) => rename_column(table, name, new, known)?,
            Alter::SetDefault(name, default) => {
                self.set_default(table, name, default.as_ref(), known, state)?
            }
            Alter::SetNotNull(name, not_null) => set_not_null(table, name, *not_null, known, state)?,
            Alter::SetCommutative(name, value) => set_commutative(table, name, value, known)?,
            Alter::SetType(name, ty, using) => {
                self.set_type(table, name, ty, using.as_ref(), known, state)?
            }
            Alter::AddIdentity(name, always, options) => {
                self.add_identity(table, name, *always, options, known)?
            }
            Alter::SetIdentity(name, always, options) => {
                self.set_identity(table, name, *always, options, known)?
            }
            Alter::DropIdentity(name, if_exists) => drop_identity(table, name, *if_exists, known, state)?,
            Alter::DropExpression(name, if_exists) => drop_expression(table, name, *if_exists, known, state)?,
            Alter::AddConstraint(constraint) => self.add_constraint(table, constraint, known, state)?,
            Alter::DropConstraint(name, if_exists, cascade) => {
                match self.dropped_not_null(table, name, *if_exists) {
                    Some(column) => set_not_null(table, &column, false, known, state)?,
                    None => drop_constraint(table, name, *if_exists, *cascade, state),
                }
            }
            Alter::RenameConstraint(name, new) => {
                AlterAction::RenameConstraint { name: name.text.to_string(), new_name: new.text.to_string() }
            }
            Alter::ValidateConstraint(name) if not_null_column(table, name).is_some() => AlterAction::Nothing,
            Alter::ValidateConstraint(name) => AlterAction::ValidateConstraint(name.text.to_string()),
            Alter::AlterConstraint(name, attributes) => alter_constraint(table, name, attributes)?,
            Alter::InheritConstraint(name, inherits) => inherit_constraint(table, name, *inherits)?,
            Alter::SetExpression(name, value) => {
                let ty = known[find_column(table, known, name)?].1;
                let text = self.generated_text(&table.name, known, &name.text, ty, value)?.text;
                AlterAction::SetExpression { name: name.text.to_string(), text }
            }
            Alter::RenameTo(_) | Alter::SetSchema(_) | Alter::OwnerTo(_) => match self.name_change(action)? {
                Some(change) => AlterAction::Name(change),
                None => AlterAction::Nothing,
            },
            Alter::EnableTriggers(which, mode) => AlterAction::EnableTriggers(which.clone(), *mode),
            Alter::SetUnlogged(on) if table.kind == RelationKind::Table && table.materialized.is_none() => {
                AlterAction::SetUnlogged(*on)
            }
            Alter::SetUnlogged(_) | Alter::Nothing => AlterAction::Nothing,
            Alter::Unsupported(what) => return Err(Error::unsupported(*what)),
        })
    }

    fn add_column(
        &mut self,
        table: &Arc<TableDescriptor>,
        def: &ColumnDef,
        if_not_exists: bool,
        known: &mut Columns,
        state: &mut AlterState,
    ) -> Result<AlterAction> {
        let exists = position(table, known, &def.name).is_some();
        if exists && !if_not_exists {
            return Err(existing_column(&def.name.text, &table.name));
        }
        if system_column(&def.name.text) {
            return Err(system_column_name(&def.name.text));
        }
        if known.len() >= COLUMNS_MAX {
            return Err(too_many_columns());
        }
        let (ty, _) = self.column_type_of(&def.ty)?;
        if !exists {
            known.push((def.name.text.clone(), ty));
        }
        let (column, mut constraints) =
            self.column_spec(&table.name, def, known, Some(table), state.primary && !exists)?;
        self.merge_equal_keys(&mut constraints);
        state.primary |=
            !exists && constraints.iter().any(|c| matches!(c.kind, ConstraintKind::PrimaryKey { .. }));
        Ok(AlterAction::AddColumn { column, constraints, if_not_exists })
    }

    fn set_default(
        &mut self,
        table: &TableDescriptor,
        name: &Name,
        default: Option<&ast::Expr>,
        known: &Columns,
        state: &AlterState,
    ) -> Result<AlterAction> {
        let i = find_column(table, known, name)?;
        if let Some(generated) = state.generated(table, name) {
            let what = match generated {
                Generated::Identity { .. } => Some("an identity column"),
                Generated::Stored { .. } => Some("a generated column"),
                Generated::No => None,
            };
            if let Some(what) = what {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("column \"{}\" of relation \"{}\" is {what}", name.text, table.name),
                ));
            }
        }
        let default = match default {
            Some(e) if matches!(e.kind, ExprKind::Null) && known[i].1.domain().is_none() => None,
            Some(e) => Some(self.default_text(e, known[i].1, &name.text)?),
            None => None,
        };
        Ok(AlterAction::SetDefault { name: name.text.to_string(), default })
    }

    fn set_type(
        &mut self,
        table: &TableDescriptor,
        name: &Name,
        ty: &TypeName,
        using: Option<&ast::Expr>,
        known: &mut Columns,
        state: &AlterState,
    ) -> Result<AlterAction> {
        let i = find_column(table, known, name)?;
        let to = self.column_type_of(ty)?.0;
        if matches!(state.generated(table, name), Some(Generated::Identity { .. })) {
            require_identity_type(to.ty)?;
        }
        if using.is_some() && matches!(state.generated(table, name), Some(Generated::Stored { .. })) {
            let message = "cannot specify USING when altering type of generated column";
            return Err(Error::new(sqlstate::INVALID_COLUMN_DEFINITION, message)
                .detail(format!("Column \"{}\" is a generated column.", name.text)));
        }
        let using = match using {
            Some(e) => {
                let bound = self.over_row(&table.name, known, e, Clause::Using)?;
                let from = bound.ty();
                self.try_coerce(bound, e.pos, to, Coercion::Assignment)?.ok_or_else(|| {
                    Error::new(
                        sqlstate::DATATYPE_MISMATCH,
                        format!(
                            "result of USING clause for column \"{}\" cannot be cast automatically to type {}",
                            name.text, to.ty
                        ),
                    )
                    .hint("You might need to add an explicit cast.")
                    .detail(format!("The expression is of type {from}."))
                })?
            }
            None => {
                let old = Expr::Column(i as u32, known[i].1.ty);
                let cast = match self.user_cast(old.ty(), to.ty, Coercion::Assignment) {
                    Some(_) => self.try_coerce(old, name.pos, to, Coercion::Assignment)?,
                    None => self.assignment_cast(old, known[i].1, to),
                };
                cast.ok_or_else(|| {
                    Error::new(
                        sqlstate::DATATYPE_MISMATCH,
                        format!("column \"{}\" cannot be cast automatically to type {}", name.text, to.ty),
                    )
                    .hint(format!(
                        "You might need to specify \"USING {}::{to}\".",
                        crate::deparse::quote_identifier(&name.text)
                    ))
                })?
            }
        };
        self.note_functions_in(&using);
        let using = self.evaluated(using, known.iter().map(|column| column.1))?;
        known[i].1 = to;
        Ok(AlterAction::SetType { name: name.text.to_string(), ty: to, using })
    }

    fn add_identity(
        &mut self,
        table: &TableDescriptor,
        name: &Name,
        always: bool,
        options: &[SeqOption],
        known: &Columns,
    ) -> Result<AlterAction> {
        let i = find_column(table, known, name)?;
        require_identity_type(known[i].1.ty)?;
        let options = self.sequence_options(options)?;
        Ok(AlterAction::AddIdentity { name: name.text.to_string(), always, options })
    }

    fn set_identity(
        &mut self,
        table: &TableDescriptor,
        name: &Name,
        always: Option<bool>,
        options: &[SeqOption],
        known: &Columns,
    ) -> Result<AlterAction> {
        find_column(table, known, name)?;
        let options = self.sequence_options(options)?;
        Ok(AlterAction::SetIdentity { name: name.text.to_string(), always, options })
    }

    fn add_constraint(
        &mut self,
        table: &Arc<TableDescriptor>,
        constraint: &TableConstraint,
        known: &Columns,
        state: &mut AlterState,
    ) -> Result<AlterAction> {
        let found = self.table_constraint(&table.name, constraint, known, Some(table))?;
        let is_primary = matches!(
            found.kind,
            ConstraintKind::PrimaryKey { .. }
                | ConstraintKind::UsingIndex { primary: true, .. }
                | ConstraintKind::Temporal { primary: true, .. }
        );
        if is_primary {
            if state.primary {
                return Err(multiple_primary_keys(&table.name));
            }
            state.primary = true;
        }
        Ok(AlterAction::AddConstraint(found))
    }

    /// A column's value under its new type.
    fn assignment_cast(&self, old: Expr, from: ColumnType, to: ColumnType) -> Option<Expr> {
        if to.typmod < -1 {
            let value = self.assignment_cast(old, from, to.ty.into())?;
            return Some(sql_eval::domains::check_call(value, to, false, &self.catalog.type_name(to)));
        }
        if from.ty == to.ty {
            if from.typmod == to.typmod || to.typmod < 0 {
                return Some(old);
            }
            return Some(Expr::Cast { expr: Box::new(old), to, explicit: false });
        }
        crate::bind::coerce::can_coerce(from.ty, to.ty, Coercion::Assignment).then(|| Expr::Cast {
            expr: Box::new(old),
            to,
            explicit: false,
        })
    }
}

fn set_options(table: &TableDescriptor, options: &[(String, Option<String>)]) -> Result<AlterAction> {
    let all = options.iter().map(|(name, value)| (name, value.as_ref()));
    let mut effective = super::view::security_options(all, table.kind != RelationKind::Table)?;
    let is_kept = |name: &str| {
        catalog::is_ttl_option(name)
            || name == catalog::INFER_REGION
            || table.kind == RelationKind::Table && catalog::is_storage_parameter(name)
    };
    effective.extend(options.iter().filter(|(name, _)| is_kept(name)).cloned());
    Ok(AlterAction::SetOptions(effective))
}

fn drop_column(
    table: &TableDescriptor,
    name: &Name,
    if_exists: bool,
    cascade: bool,
    known: &mut Columns,
    state: &mut AlterState,
) -> Result<AlterAction> {
    match find_column(table, known, name) {
        Ok(i) => {
            // The entry stays, so that positions in bound expressions do not shift.
            known[i].0 = SmolStr::default();
            let column = table.columns.iter().find(|c| c.name == name.text.as_str()).map(|c| c.id);
            let key = table.indexes.iter().find(|i| i.primary).map(catalog::layout::key_columns);
            state.primary &= !key.is_some_and(|key| key.iter().any(|id| Some(*id) == column));
        }
        Err(_) if if_exists => {}
        Err(e) => return Err(e),
    }
    Ok(AlterAction::DropColumn { name: name.text.to_string(), if_exists, cascade })
}

fn rename_column(
    table: &TableDescriptor,
    name: &Name,
    new: &Name,
    known: &mut Columns,
) -> Result<AlterAction> {
    let i = find_column(table, known, name)?;
    if position(table, known, new).is_some() {
        return Err(existing_column(&new.text, &table.name));
    }
    known[i].0 = new.text.clone();
    Ok(AlterAction::RenameColumn { name: name.text.to_string(), new_name: new.text.to_string() })
}

fn set_not_null(
    table: &TableDescriptor,
    name: &Name,
    not_null: bool,
    known: &Columns,
    state: &AlterState,
) -> Result<AlterAction> {
    find_column(table, known, name)?;
    if !not_null {
        if matches!(state.generated(table, name), Some(Generated::Identity { .. })) {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("column \"{}\" of relation \"{}\" is an identity column", name.text, table.name),
            ));
        }
        let in_key = table.indexes.iter().filter(|i| i.primary && state.primary).any(|i| {
            catalog::layout::key_columns(i)
                .iter()
                .any(|id| table.columns.iter().any(|c| c.id == *id && c.name == name.text.as_str()))
        });
        if in_key {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                format!("column \"{}\" is in a primary key", name.text),
            ));
        }
    }
    Ok(AlterAction::SetNotNull { name: name.text.to_string(), not_null })
}

fn set_commutative(
    table: &TableDescriptor,
    name: &Name,
    value: &str,
    known: &Columns,
) -> Result<AlterAction> {
    find_column(table, known, name)?;
    let is_on = catalog::option_flag(value).ok_or_else(|| {
        let message = format!("invalid value for boolean option \"{}\": {value}", catalog::COMMUTATIVE);
        Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
    })?;
    Ok(AlterAction::SetCommutative { name: name.text.to_string(), is_on })
}

fn drop_identity(
    table: &TableDescriptor,
    name: &Name,
    if_exists: bool,
    known: &Columns,
    state: &mut AlterState,
) -> Result<AlterAction> {
    find_column(table, known, name)?;
    state.ordinary.push(name.text.clone());
    Ok(AlterAction::DropIdentity { name: name.text.to_string(), if_exists })
}

fn drop_expression(
    table: &TableDescriptor,
    name: &Name,
    if_exists: bool,
    known: &Columns,
    state: &mut AlterState,
) -> Result<AlterAction> {
    find_column(table, known, name)?;
    state.ordinary.push(name.text.clone());
    Ok(AlterAction::DropExpression { name: name.text.to_string(), if_exists })
}

fn drop_constraint(
    table: &TableDescriptor,
    name: &Name,
    if_exists: bool,
    cascade: bool,
    state: &mut AlterState,
) -> AlterAction {
    state.primary &= !table.indexes.iter().any(|i| i.primary && i.name == name.text.as_str());
    AlterAction::DropConstraint { name: name.text.to_string(), if_exists, cascade }
}

fn alter_constraint(
    table: &TableDescriptor,
    name: &Name,
    attributes: &ConstraintAttributes,
) -> Result<AlterAction> {
    if attributes.not_valid || attributes.no_inherit {
        let mark = if attributes.not_valid { "NOT VALID" } else { "NO INHERIT" };
        let message = format!("FOREIGN KEY constraints cannot be marked {mark}");
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(name.pos as usize));
    }
    let keeps_timing = attributes.enforced.is_some() && !attributes.has_timing;
    let old = table.foreign_keys.iter().find(|key| keeps_timing && key.name == name.text.as_str());
    Ok(AlterAction::AlterConstraint {
        name: name.text.to_string(),
        deferrable: old.map_or(attributes.deferrable, |key| key.deferrable),
        initially_deferred: old.map_or(attributes.initially_deferred, |key| key.initially_deferred),
        enforced: attributes.enforced,
    })
}

/// The position of a column in `known`. Hidden columns are not found.
fn find_column(table: &TableDescriptor, known: &Columns, name: &Name) -> Result<usize> {
    position(table, known, name).ok_or_else(|| {
        if table
            .region_ordinal()
            .is_some_and(|at| table.columns[at].hidden && table.columns[at].name == name.text.as_str())
        {
            return Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                format!("cannot alter the hidden column \"{}\"", name.text),
            )
            .hint("REGIONAL BY ROW AS takes the region from a column of your own.");
        }
        if name.text != catalog::EXPIRATION_COLUMN || table.expiration_column().is_none() {
            return no_column(name, Some(&table.name));
        }
        let message = format!("cannot alter column \"{}\", which belongs to row TTL", name.text);
        Error::new(sqlstate::INVALID_TABLE_DEFINITION, message)
            .hint("SET (ttl_expire_after) changes its default, and RESET (ttl) drops it.")
    })
}

fn position(table: &TableDescriptor, known: &Columns, name: &Name) -> Option<usize> {
    (0..known.len()).find(|at| known[*at].0 == name.text && !table.columns.get(*at).is_some_and(|c| c.hidden))
}

fn existing_column(name: &str, table: &str) -> Error {
    Error::new(
        sqlstate::DUPLICATE_COLUMN,
        format!("column \"{name}\" of relation \"{table}\" already exists"),
    )
}
