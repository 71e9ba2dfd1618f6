//! ALTER TABLE, and the forms of it that PostgreSQL accepts for indexes, views and sequences.

use catalog::{RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Columns;
use super::alter_action::AlterState;
use super::names::full;
use crate::bind::errors::system_catalog;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{AlterAction as Alter, InheritanceChange, Name, ObjectKind, TableConstraintKind};
use crate::statement::{AlterAction, AlterTable, Statement};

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
                [Alter::SetOptions(options)]
                    if options.iter().any(|it| catalog::is_sharding_option(&it.0)) =>
                {
                    Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", full(name))))
                }
                [Alter::SetOptions(options)] if options.iter().any(|it| it.0 == catalog::EXACT) => {
                    Err(Error::unsupported("changing the parameter \"exact\"")
                        .hint("Drop the index, and create it again."))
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
        if kind == ObjectKind::Index && !matches!(actions, [Alter::RenameTo(_)]) {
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
                            | Alter::ReplicaIdentity(_)
                            | Alter::SetUnlogged(_)
                            | Alter::Nothing
                    ) || (matches!(a, Alter::SetDefault(..)) && table.materialized.is_none())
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
        let mut state = AlterState::new(&table);
        let mut out = Vec::with_capacity(actions.len());
        let mut actions: Vec<&Alter> = actions.iter().collect();
        actions.sort_by_key(|action| pass(action));
        self.order_retyping(&table, &known, &mut actions)?;
        let mut sharding = Vec::new();
        for action in actions {
            if let Alter::SetOptions(options) = action {
                let before = sharding.len();
                sharding
                    .extend(options.iter().filter(|(name, _)| catalog::is_sharding_option(name)).cloned());
                if sharding.len() - before == options.len() {
                    continue;
                }
            }
            let bound = self.alter_action(&table, action, &mut known, &mut state)?;
            out.push(bound);
        }
        if !sharding.is_empty() {
            // A new primary key may lack the old distribution column.
            let at = out.iter().position(|action| matches!(action, AlterAction::AddConstraint(_)));
            out.insert(at.unwrap_or(out.len()), AlterAction::SetSharding(sharding));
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
        Alter::SetNotNull(_, true) | Alter::SetExpression(..) => 3,
        Alter::AddConstraint(constraint) => match constraint.kind {
            TableConstraintKind::NotNull(_) => 3,
            TableConstraintKind::ForeignKey { .. } | TableConstraintKind::Check { .. } => 5,
            _ => 4,
        },
        Alter::SetDefault(_, Some(_)) | Alter::AddIdentity(..) => 5,
        _ => 6,
    }
}

/// The result of ALTER … IF EXISTS if the relation does not exist: a notice.
pub(super) fn skipped(name: &[Name]) -> Statement {
    Statement::only_notices(vec![format!("relation \"{}\" does not exist, skipping", full(name))])
}
