//! CREATE, ALTER, DROP and COMMENT ON TRIGGER: the table, the function, and which clauses may be combined.

use catalog::TriggerEvent::{Delete, Insert, Truncate, Update};
use catalog::{
    ColumnId, DescriptorId, Generated, RelationKind, TableDescriptor, TriggerConstraint, TriggerDescriptor,
    TriggerMode, TriggerTiming,
};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::names::full;
use crate::bind::errors::{duplicate_column, missing_column, system_catalog};
use crate::bind::from::without_position;
use crate::bind::trigger::{BUILT_IN_TRIGGERS, when_text};
use crate::bind::{Binder, missing_relation};
use crate::logical::ColId;
use crate::parse::ast::{self, Name, TriggerDefinition};
use crate::statement::{Statement, TriggerAction, TriggerChange};

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message)
}

fn refused(message: &str) -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
}

fn wrong_kind(table: &TableDescriptor, kind: &str, why: &str) -> Error {
    Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is a {kind}", table.name)).detail(why)
}

impl Binder<'_> {
    pub(crate) fn trigger(&mut self, trigger: &ast::Trigger) -> Result<Statement> {
        let Some(table) = self.find_table(&trigger.table)? else {
            if let TriggerAction::Drop { if_exists: true } = trigger.action {
                let skipped = vec![match self.split_name(&trigger.table)?.0 {
                    Some(schema) if self.catalog.schema(schema).is_none() => {
                        format!("schema \"{}\" does not exist, skipping", schema.text)
                    }
                    _ => format!("relation \"{}\" does not exist, skipping", full(&trigger.table)),
                }];
                return Ok(Statement::only_notices(skipped));
            }
            return Err(match self.find_sequence(&trigger.table).map_err(without_position)? {
                Some(sequence) => {
                    let message = format!("relation \"{}\" cannot have triggers", sequence.name);
                    Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
                        .detail("This operation is not supported for sequences.")
                }
                None => without_position(missing_relation(&trigger.table)),
            });
        };
        if table.kind == RelationKind::Virtual {
            return Err(system_catalog(&table.name));
        }
        if table.materialized.is_some() {
            let message = format!("relation \"{}\" cannot have triggers", table.name);
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
                .detail("This operation is not supported for materialized views."));
        }
        let name = trigger.name.text.to_string();
        let action = match &trigger.action {
            TriggerAction::Create { definition, or_replace } => TriggerAction::Create {
                definition: self.new_trigger(&table, &name, definition)?,
                or_replace: *or_replace,
            },
            TriggerAction::Rename(name) => TriggerAction::Rename(name.clone()),
            TriggerAction::Drop { if_exists } => TriggerAction::Drop { if_exists: *if_exists },
            TriggerAction::Comment(text) => TriggerAction::Comment(text.clone()),
        };
        Ok(Statement::Trigger(Box::new(TriggerChange { table: table.id, name, action })))
    }

    fn new_trigger(
        &mut self,
        table: &TableDescriptor,
        name: &str,
        new: &TriggerDefinition,
    ) -> Result<TriggerDescriptor> {
        check_timing(table, new)?;
        let [old_table, new_table] = transition_tables(table, new)?;
        let constraint = match &new.constraint {
            Some((from, attributes)) => Some(TriggerConstraint {
                oid: DescriptorId(0),
                deferrable: attributes.deferrable,
                initially_deferred: attributes.initially_deferred,
                from: from
                    .as_ref()
                    .map(|from| self.table(from))
                    .transpose()
                    .map_err(without_position)?
                    .map(|t| t.id),
            }),
            None => None,
        };
        Ok(TriggerDescriptor {
            oid: DescriptorId(0),
            name: name.to_owned(),
            when: new.when.as_ref().map(|when| self.checked_when(table, new, when)).transpose()?,
            function: self.trigger_function(&new.function).map_err(without_position)?,
            args: new.args.clone(),
            timing: new.timing,
            events: new.events.clone(),
            columns: column_ids(table, &new.columns)?,
            for_each_row: new.for_each_row,
            old_table,
            new_table,
            constraint,
            mode: TriggerMode::Origin,
        })
    }

    /// The text of WHEN, if it reads only rows that the trigger has.
    fn checked_when(
        &mut self,
        table: &TableDescriptor,
        new: &TriggerDefinition,
        when: &ast::Expr,
    ) -> Result<String> {
        let (first, named) = (self.cols.len() as ColId, self.seen.len());
        let condition = self.trigger_condition(table, when)?;
        let width = table.columns.len();
        let reads_whole_new = condition.columns().contains(&(2 * width as u32 + 1));
        for (id, pos) in self.seen.split_off(named) {
            let at = id.wrapping_sub(first) as usize;
            let of_new = at.checked_sub(width).and_then(|at| table.columns.get(at));
            let generated = of_new.filter(|column| matches!(column.generated, Generated::Stored { .. }));
            let error = if !new.for_each_row {
                invalid("statement trigger's WHEN condition cannot reference column values")
            } else if of_new.is_none() && new.events.contains(&Insert) {
                invalid("INSERT trigger's WHEN condition cannot reference OLD values")
            } else if of_new.is_some() && new.events.contains(&Delete) {
                invalid("DELETE trigger's WHEN condition cannot reference NEW values")
            } else if let Some(column) = generated.filter(|_| new.timing == TriggerTiming::Before) {
                invalid("BEFORE trigger's WHEN condition cannot reference NEW generated columns").detail(
                    match reads_whole_new {
                        true => "A whole-row reference is used and the table contains generated columns."
                            .to_owned(),
                        false => format!("Column \"{}\" is a generated column.", column.name),
                    },
                )
            } else {
                continue;
            };
            return Err(error.at(pos as usize));
        }
        self.require_storable_types(&condition)?;
        Ok(when_text(&condition, table))
    }

    /// The function of this name that has no arguments. It must return `trigger`.
    fn trigger_function(&self, name: &[Name]) -> Result<DescriptorId> {
        let found = self.look_up(name, |schema, name| {
            let built_in = BUILT_IN_TRIGGERS.iter().find(|(_, own)| *own == name);
            if let Some((oid, _)) = built_in.filter(|_| schema == catalog::system::PG_CATALOG) {
                return Some(Some(DescriptorId(*oid)));
            }
            let routine =
                self.catalog.routines(schema, name).into_iter().find(|r| r.inputs().next().is_none())?;
            Some(matches!(routine.returns, catalog::RoutineType::Trigger).then_some(routine.id))
        })?;
        match found {
            Some(Some(id)) => Ok(id),
            Some(None) => Err(invalid(format!("function {} must return type trigger", full(name)))),
            None => Err(Error::new(
                sqlstate::UNDEFINED_FUNCTION,
                format!("function {}() does not exist", full(name)),
            )),
        }
    }
}

fn check_timing(table: &TableDescriptor, new: &TriggerDefinition) -> Result<()> {
    let is_view = matches!(table.kind, RelationKind::View { .. });
    let (is_instead, truncates) = (new.timing == TriggerTiming::InsteadOf, new.events.contains(&Truncate));
    Err(if !is_view && is_instead {
        wrong_kind(table, "table", "Tables cannot have INSTEAD OF triggers.")
    } else if is_view && !is_instead && new.for_each_row {
        wrong_kind(table, "view", "Views cannot have row-level BEFORE or AFTER triggers.")
    } else if is_view && truncates {
        wrong_kind(table, "view", "Views cannot have TRUNCATE triggers.")
    } else if truncates && new.for_each_row {
        refused("TRUNCATE FOR EACH ROW triggers are not supported")
    } else if is_instead && !new.for_each_row {
        refused("INSTEAD OF triggers must be FOR EACH ROW")
    } else if is_instead && new.when.is_some() {
        refused("INSTEAD OF triggers cannot have WHEN conditions")
    } else if is_instead && !new.columns.is_empty() {
        refused("INSTEAD OF triggers cannot have column lists")
    } else {
        return Ok(());
    })
}

/// The names of OLD TABLE and NEW TABLE.
fn transition_tables(table: &TableDescriptor, new: &TriggerDefinition) -> Result<[Option<String>; 2]> {
    let mut names = [None, None];
    for transition in &new.transitions {
        let (word, other, events) = match transition.is_new {
            true => ("NEW", Insert, "an INSERT or UPDATE"),
            false => ("OLD", Delete, "a DELETE or UPDATE"),
        };
        return Err(if !transition.is_table {
            refused("ROW variable naming in the REFERENCING clause is not supported")
                .hint("Use OLD TABLE or NEW TABLE for naming transition tables.")
        } else if matches!(table.kind, RelationKind::View { .. }) {
            wrong_kind(table, "view", "Triggers on views cannot have transition tables.")
        } else if new.timing != TriggerTiming::After {
            invalid("transition table name can only be specified for an AFTER trigger")
        } else if new.events.contains(&Truncate) {
            refused("TRUNCATE triggers with transition tables are not supported")
        } else if new.events.len() > 1 {
            refused("transition tables cannot be specified for triggers with more than one event")
        } else if !new.columns.is_empty() {
            refused("transition tables cannot be specified for triggers with column lists")
        } else if new.events != [Update] && new.events != [other] {
            invalid(format!("{word} TABLE can only be specified for {events} trigger"))
        } else if names[usize::from(transition.is_new)].replace(transition.name.text.to_string()).is_some() {
            invalid(format!("{word} TABLE cannot be specified multiple times"))
        } else {
            continue;
        });
    }
    if names[0].is_some() && names[0] == names[1] {
        return Err(invalid("OLD TABLE name and NEW TABLE name cannot be the same"));
    }
    Ok(names)
}

fn column_ids(table: &TableDescriptor, names: &[Name]) -> Result<Vec<ColumnId>> {
    let mut ids = Vec::with_capacity(names.len());
    for name in names {
        let column = table.columns.iter().find(|c| !c.hidden && c.name == name.text.as_str());
        let id = column.ok_or_else(|| missing_column(&name.text, &table.name))?.id;
        if ids.contains(&id) {
            return Err(duplicate_column(&name.text));
        }
        ids.push(id);
    }
    Ok(ids)
}
