//! ALTER TABLE, and the forms of it that PostgreSQL accepts for indexes, views and sequences.

use std::sync::Arc;

use catalog::{Generated, RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Expr, Result};
use smol_str::SmolStr;

use super::Columns;
use super::column::{
    COLUMNS_MAX, require_identity_type, system_column, system_column_name, too_many_columns,
};
use super::constraint::multiple_primary_keys;
use super::names::{full, no_column};
use crate::bind::coerce::Coercion;
use crate::bind::errors::system_catalog;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{
    AlterAction as Alter, ExprKind, InheritanceChange, Name, ObjectKind, TableConstraintKind,
};
use crate::statement::{AlterAction, AlterTable, ConstraintKind, Drop, Statement};

/// What the earlier actions of a statement have changed.
#[derive(Default)]
struct Altered {
    /// The table has a primary key.
    primary: bool,
    /// The columns that have lost their identity or their generation expression.
    ordinary: Vec<SmolStr>,
}

impl Altered {
    /// How the values of a column are generated, if it is from before the statement and still as it was.
    fn generated<'t>(&self, table: &'t TableDescriptor, name: &Name) -> Option<&'t Generated> {
        let column = table.columns.iter().find(|c| c.name == name.text.as_str());
        column.filter(|_| !self.ordinary.contains(&name.text)).map(|column| &column.generated)
    }
}

impl Binder<'_> {
    pub(crate) fn alter_relation(
        &mut self,
        kind: ObjectKind,
        name: &[Name],
        if_exists: bool,
        actions: &[Alter],
        only: bool,
    ) -> Result<Statement> {
        if kind == ObjectKind::Sequence {
            let sequence = match self.sequence(name) {
                Err(e) if if_exists && e.code() == sqlstate::UNDEFINED_TABLE => return Ok(skipped(name)),
                other => other?,
            };
            return match actions {
                [action] => match self.name_change(action)? {
                    Some(change) => Ok(Statement::AlterSequenceName { sequence, change }),
                    None => Ok(Statement::Nothing("ALTER SEQUENCE")),
                },
                _ => Err(Error::unsupported("this form of ALTER SEQUENCE")),
            };
        }
        // As in PostgreSQL, ALTER TABLE can rename an index, and ALTER INDEX a table.
        let table = self.find_table(name)?;
        if table.is_none()
            && let Some((table, index)) = self.find_index(name)?
        {
            return match actions {
                [Alter::RenameTo(new)] => {
                    Ok(Statement::RenameIndex { table, index, new_name: new.text.to_string() })
                }
                [Alter::Inheritance(InheritanceChange::Attach(part, None))] => {
                    self.attach_index(table, index, part)
                }
                [Alter::Nothing | Alter::SetOptions(_)] => Ok(Statement::Nothing("ALTER INDEX")),
                _ => Err(Error::unsupported("this form of ALTER INDEX")),
            };
        }
        if table.is_none()
            && let Some(sequence) = self.find_sequence(name)?
            && let [action] = actions
            && let Some(change) = self.name_change(action)?
        {
            return Ok(Statement::AlterSequenceName { sequence, change });
        }
        let Some(table) = table else {
            if if_exists {
                return Ok(skipped(name));
            }
            return Err(without_position(missing_relation(name)));
        };
        self.depend(&table);
        if kind == ObjectKind::Index {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not an index", full(name)),
            ));
        }
        if kind == ObjectKind::MaterializedView && table.materialized.is_none() {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a materialized view", full(name)),
            ));
        }
        match table.kind {
            RelationKind::Virtual => {
                return Err(system_catalog(&table.name));
            }
            _ if table.query().is_some() && (kind != ObjectKind::View || table.materialized.is_none()) => {
                let fine = actions.iter().all(|a| {
                    matches!(
                        a,
                        Alter::RenameTo(_)
                            | Alter::RenameColumn(..)
                            | Alter::SetSchema(_)
                            | Alter::OwnerTo(_)
                            | Alter::SetOptions(_)
                            | Alter::Nothing
                    )
                });
                if !fine {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("ALTER action cannot be performed on relation \"{}\"", table.name),
                    )
                    .detail(format!(
                        "This operation is not supported for {}views.",
                        if table.materialized.is_some() { "materialized " } else { "" }
                    )));
                }
            }
            _ => {
                if kind == ObjectKind::View {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a view", full(name)),
                    ));
                }
            }
        }
        let mut known: Columns = table.columns.iter().map(|c| (SmolStr::new(&c.name), c.ty)).collect();
        let mut state = Altered { primary: table.indexes.iter().any(|i| i.primary), ..Altered::default() };
        let mut out = Vec::with_capacity(actions.len());
        let mut actions: Vec<&Alter> = actions.iter().collect();
        actions.sort_by_key(|action| pass(action));
        self.order_retyping(&table, &known, &mut actions)?;
        for action in actions {
            let bound = self.alter_action(&table, action, &mut known, &mut state)?;
            out.push(bound);
        }
        Ok(Statement::AlterTable(Box::new(AlterTable { table, actions: out, only })))
    }

    /// USING reads the row from before the statement, but each action rewrites the table. So an action comes before
    /// those that change a column that it reads. Returns 0A000 if there is no such order.
    fn order_retyping(
        &mut self,
        table: &TableDescriptor,
        known: &Columns,
        actions: &mut [&Alter],
    ) -> Result<()> {
        let start =
            actions.iter().position(|action| matches!(action, Alter::SetType(..))).unwrap_or_default();
        let mut pending = Vec::new();
        for action in &actions[start..] {
            let Alter::SetType(name, _, using) = action else { break };
            let using =
                using.as_ref().map(|e| self.over_row(&table.name, known, e, Clause::Using)).transpose()?;
            let read = using.iter().flat_map(Expr::columns).filter_map(|at| known.get(at as usize));
            let others: Vec<&SmolStr> =
                read.map(|column| &column.0).filter(|read| **read != name.text).collect();
            pending.push((*action, &name.text, others));
        }
        for place in actions[start..].iter_mut().take(pending.len()) {
            let is_unread = |name| pending.iter().all(|(_, _, read)| !read.contains(name));
            let next = pending.iter().position(|(_, name, _)| is_unread(name)).ok_or_else(|| {
                Error::unsupported("changing the types of columns whose USING expressions read each other")
                    .hint("Copy one of the columns to a new column first.")
            })?;
            *place = pending.remove(next).0;
        }
        Ok(())
    }

    fn alter_action(
        &mut self,
        table: &Arc<TableDescriptor>,
        action: &Alter,
        known: &mut Columns,
        state: &mut Altered,
    ) -> Result<AlterAction> {
        let find = |known: &Columns, name: &Name| -> Result<usize> {
            let hidden = table.columns.iter().any(|c| c.hidden && c.name == name.text.as_str());
            known
                .iter()
                .position(|c| c.0 == name.text && !hidden)
                .ok_or_else(|| no_column(name, Some(&table.name)))
        };
        Ok(match action {
            Alter::AddColumn(def, if_not_exists) => {
                let exists = known.iter().any(|c| c.0 == def.name.text);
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
                let (column, constraints) =
                    self.column_spec(&table.name, def, known, Some(table), state.primary && !exists)?;
                state.primary |= !exists
                    && constraints.iter().any(|c| matches!(c.kind, ConstraintKind::PrimaryKey { .. }));
                AlterAction::AddColumn { column, constraints, if_not_exists: *if_not_exists }
            }
            Alter::SetOptions(options) => {
                let options = options.iter().map(|(name, value)| (name, value.as_ref()));
                AlterAction::SetOptions(super::view::security_options(
                    options,
                    table.kind != RelationKind::Table,
                )?)
            }
            Alter::Inheritance(change) => AlterAction::Inheritance(self.inheritance_change(table, change)?),
            Alter::RowSecurity(on) => AlterAction::RowSecurity(*on),
            Alter::ForceRowSecurity(on) => AlterAction::ForceRowSecurity(*on),
            Alter::DropColumn(name, if_exists, cascade) => {
                match find(known, name) {
                    Ok(i) => {
                        // The entry stays, so that positions in bound expressions do not shift.
                        known[i].0 = SmolStr::default();
                        let column =
                            table.columns.iter().find(|c| c.name == name.text.as_str()).map(|c| c.id);
                        let key = table.indexes.iter().find(|i| i.primary).map(catalog::layout::key_columns);
                        state.primary &= !key.is_some_and(|key| key.iter().any(|id| Some(*id) == column));
                    }
                    Err(_) if *if_exists => {}
                    Err(e) => return Err(e),
                }
                AlterAction::DropColumn {
                    name: name.text.to_string(),
                    if_exists: *if_exists,
                    cascade: *cascade,
                }
            }
            Alter::RenameColumn(name, new) => {
                let i = find(known, name)?;
                if known.iter().any(|c| c.0 == new.text) {
                    return Err(existing_column(&new.text, &table.name));
                }
                known[i].0 = new.text.clone();
                AlterAction::RenameColumn { name: name.text.to_string(), new_name: new.text.to_string() }
            }
            Alter::SetDefault(name, default) => {
                let i = find(known, name)?;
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
                AlterAction::SetDefault { name: name.text.to_string(), default }
            }
            Alter::SetNotNull(name, not_null) => {
                find(known, name)?;
                if !not_null {
                    if matches!(state.generated(table, name), Some(Generated::Identity { .. })) {
                        return Err(Error::new(
                            sqlstate::SYNTAX_ERROR,
                            format!(
                                "column \"{}\" of relation \"{}\" is an identity column",
                                name.text, table.name
                            ),
                        ));
                    }
                    let in_key = table.indexes.iter().filter(|i| i.primary && state.primary).any(|i| {
                        catalog::layout::key_columns(i).iter().any(|id| {
                            table.columns.iter().any(|c| c.id == *id && c.name == name.text.as_str())
                        })
                    });
                    if in_key {
                        return Err(Error::new(
                            sqlstate::INVALID_TABLE_DEFINITION,
                            format!("column \"{}\" is in a primary key", name.text),
                        ));
                    }
                }
                AlterAction::SetNotNull { name: name.text.to_string(), not_null: *not_null }
            }
            Alter::SetType(name, ty, using) => {
                let i = find(known, name)?;
                let to = self.column_type_of(ty)?.0;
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
                        self.assignment_cast(old, known[i].1, to).ok_or_else(|| {
                            Error::new(
                                sqlstate::DATATYPE_MISMATCH,
                                format!(
                                    "column \"{}\" cannot be cast automatically to type {}",
                                    name.text, to.ty
                                ),
                            )
                            .hint(format!(
                                "You might need to specify \"USING {}::{to}\".",
                                crate::deparse::quote_identifier(&name.text)
                            ))
                        })?
                    }
                };
                known[i].1 = to;
                AlterAction::SetType { name: name.text.to_string(), ty: to, using }
            }
            Alter::AddIdentity(name, always, options) => {
                let i = find(known, name)?;
                require_identity_type(known[i].1.ty)?;
                let options = self.sequence_options(options)?;
                AlterAction::AddIdentity { name: name.text.to_string(), always: *always, options }
            }
            Alter::SetIdentity(name, always, options) => {
                find(known, name)?;
                let options = self.sequence_options(options)?;
                AlterAction::SetIdentity { name: name.text.to_string(), always: *always, options }
            }
            Alter::DropIdentity(name, if_exists) => {
                find(known, name)?;
                state.ordinary.push(name.text.clone());
                AlterAction::DropIdentity { name: name.text.to_string(), if_exists: *if_exists }
            }
            Alter::DropExpression(name, if_exists) => {
                find(known, name)?;
                state.ordinary.push(name.text.clone());
                AlterAction::DropExpression { name: name.text.to_string(), if_exists: *if_exists }
            }
            Alter::AddConstraint(constraint) => {
                let visible: Columns = known.clone();
                let found = self.table_constraint(&table.name, constraint, &visible, Some(table))?;
                let is_primary = matches!(
                    found.kind,
                    ConstraintKind::PrimaryKey { .. } | ConstraintKind::UsingIndex { primary: true, .. }
                );
                if is_primary {
                    if state.primary {
                        return Err(multiple_primary_keys(&table.name));
                    }
                    state.primary = true;
                }
                AlterAction::AddConstraint(found)
            }
            Alter::DropConstraint(name, if_exists, cascade) => {
                state.primary &= !table.indexes.iter().any(|i| i.primary && i.name == name.text.as_str());
                AlterAction::DropConstraint {
                    name: name.text.to_string(),
                    if_exists: *if_exists,
                    cascade: *cascade,
                }
            }
            Alter::RenameConstraint(name, new) => {
                AlterAction::RenameConstraint { name: name.text.to_string(), new_name: new.text.to_string() }
            }
            Alter::ValidateConstraint(name) => AlterAction::ValidateConstraint(name.text.to_string()),
            Alter::AlterConstraint(name, attributes) if attributes.not_valid || attributes.no_inherit => {
                let mark = if attributes.not_valid { "NOT VALID" } else { "NO INHERIT" };
                let message = format!("FOREIGN KEY constraints cannot be marked {mark}");
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(name.pos as usize));
            }
            Alter::AlterConstraint(name, attributes) => AlterAction::AlterConstraint {
                name: name.text.to_string(),
                deferrable: attributes.deferrable,
                initially_deferred: attributes.initially_deferred,
            },
            Alter::RenameTo(_) | Alter::SetSchema(_) | Alter::OwnerTo(_) => match self.name_change(action)? {
                Some(change) => AlterAction::Name(change),
                None => AlterAction::Nothing,
            },
            Alter::EnableTriggers(which, mode) => AlterAction::EnableTriggers(which.clone(), *mode),
            Alter::Nothing => AlterAction::Nothing,
            Alter::Unsupported(what) => return Err(Error::unsupported(*what)),
        })
    }

    /// A column's value under its new type.
    fn assignment_cast(&self, old: Expr, from: ColumnType, to: ColumnType) -> Option<Expr> {
        if to.typmod < -1 {
            let value = self.assignment_cast(old, from, to.ty.into())?;
            return Some(datum::domains::check_call(value, to, false, &self.catalog.type_name(to)));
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

/// The pass in which PostgreSQL executes an action of ALTER TABLE: drops come first, actions that need the new columns
/// last.
fn pass(action: &Alter) -> u8 {
    match action {
        Alter::DropColumn(..)
        | Alter::DropConstraint(..)
        | Alter::DropIdentity(..)
        | Alter::DropExpression(..)
        | Alter::SetDefault(_, None)
        | Alter::SetNotNull(_, false) => 0,
        Alter::SetType(..) => 1,
        Alter::AddColumn(..) => 2,
        Alter::SetNotNull(_, true) => 3,
        Alter::AddConstraint(constraint) => match constraint.kind {
            TableConstraintKind::ForeignKey { .. } | TableConstraintKind::Check { .. } => 5,
            _ => 4,
        },
        Alter::SetDefault(_, Some(_)) | Alter::AddIdentity(..) => 5,
        _ => 6,
    }
}

/// The result of ALTER … IF EXISTS if the relation does not exist: a notice.
fn skipped(name: &[Name]) -> Statement {
    Statement::Drop(Box::new(Drop {
        objects: Vec::new(),
        if_exists: true,
        skipped: vec![format!("relation \"{}\" does not exist, skipping", full(name))],
        cascade: false,
    }))
}

fn existing_column(name: &str, table: &str) -> Error {
    Error::new(
        sqlstate::DUPLICATE_COLUMN,
        format!("column \"{name}\" of relation \"{table}\" already exists"),
    )
}
