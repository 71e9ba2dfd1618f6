//! CREATE, ALTER, DROP and COMMENT ON TRIGGER; ENABLE and DISABLE TRIGGER; and what other DDL must do for triggers.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::triggers::Operation;
use exec_state::basics::error::denied;
use exec_state::transaction::deferred;
use sql::statement::{self, TriggerAction, TriggerChange};
use sql_eval::Expr;

use super::Ddl;

fn undefined(table: &TableDescriptor, name: &str) -> Error {
    let message = format!("trigger \"{name}\" for table \"{}\" does not exist", table.name);
    Error::new(sqlstate::UNDEFINED_OBJECT, message)
}

fn duplicate(table: &TableDescriptor, kind: &str, name: &str, why: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_OBJECT, format!("{kind} \"{name}\" for relation \"{}\" {why}", table.name))
}

impl Ddl<'_> {
    /// CREATE, ALTER, DROP and COMMENT ON TRIGGER.
    pub(super) async fn trigger(&mut self, change: &TriggerChange) -> Result<()> {
        let (table, name) = (self.table(change.table)?, &change.name);
        match (&change.action, table.triggers.named(name)) {
            (TriggerAction::Create { definition, or_replace }, old) => {
                // The end of a session drops its functions, and does not look at permanent tables.
                let function = self.catalog().routine_by_id(definition.function);
                if function.is_some_and(|f| self.is_temporary(f.schema)) && !self.is_temporary(table.schema) {
                    return Err(Error::unsupported("a temporary function in a trigger of a permanent table"));
                }
                self.refuse_member_in_trigger(definition.function)?;
                let mut new = definition.clone();
                new.oid = match old {
                    None => self.next_id().await?,
                    Some(_) if !or_replace => {
                        return Err(duplicate(&table, "trigger", name, "already exists"));
                    }
                    Some(old) if old.constraint.is_some() => {
                        return Err(duplicate(&table, "trigger", name, "is a constraint trigger"));
                    }
                    Some(old) => old.oid,
                };
                if let Some(constraint) = &mut new.constraint {
                    if table.has_constraint(name) {
                        return Err(duplicate(&table, "constraint", name, "already exists"));
                    }
                    constraint.oid = self.next_id().await?;
                }
                self.put_trigger(&table, new)
            }
            (TriggerAction::Drop { if_exists: true }, None) => {
                let message =
                    format!("trigger \"{name}\" for relation \"{}\" does not exist, skipping", table.name);
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
                Ok(())
            }
            (_, None) => Err(undefined(&table, name)),
            (TriggerAction::Drop { .. }, Some(_)) => self.remove_trigger(table.id, name),
            (TriggerAction::Rename(new), Some(_)) if new != name && table.triggers.named(new).is_some() => {
                Err(duplicate(&table, "trigger", new, "already exists"))
            }
            (TriggerAction::Rename(new), Some(old)) => {
                self.put_trigger(&table, TriggerDescriptor { name: new.clone(), ..old.clone() })
            }
            (TriggerAction::Comment(text), Some(old)) => {
                self.remove_attachments(old.oid)?;
                let Some(text) = text else { return Ok(()) };
                let id = self.next_id().await?;
                self.put(id, Descriptor::Comment(old.oid, text.clone()))
            }
        }
    }

    /// Adds a trigger, or replaces the one with the same id.
    fn put_trigger(&mut self, table: &TableDescriptor, trigger: TriggerDescriptor) -> Result<()> {
        let mut new = table.clone();
        let list = &mut new.triggers.list;
        list.retain(|other| other.oid != trigger.oid);
        list.insert(list.partition_point(|other| other.name < trigger.name), trigger);
        self.put_table(new).map(drop)
    }

    pub(super) fn remove_trigger(&mut self, table: DescriptorId, name: &str) -> Result<()> {
        let Some(table) = self.catalog().table_by_id(table).cloned() else { return Ok(()) };
        let Some(trigger) = table.triggers.named(name) else { return Ok(()) };
        self.remove_attachments(trigger.oid)?;
        let mut new = (*table).clone();
        new.triggers.list.retain(|other| other.name != name);
        self.put_table(new).map(drop)
    }

    /// ENABLE TRIGGER, DISABLE TRIGGER.
    pub(super) fn enable_triggers(
        &mut self,
        table: &TableDescriptor,
        which: &statement::Triggers,
        mode: TriggerMode,
    ) -> Result<()> {
        let mut new = table.clone();
        for trigger in &mut new.triggers.list {
            if !matches!(which, statement::Triggers::Named(name) if *name != trigger.name) {
                trigger.mode = mode;
            }
        }
        match which {
            statement::Triggers::Named(name) if table.triggers.named(name).is_none() => {
                return Err(undefined(table, name));
            }
            statement::Triggers::All if !table.foreign_keys.is_empty() || !table.referenced_by.is_empty() => {
                if !self.rights().user.unrestricted {
                    return Err(denied(
                        "permission denied: the triggers of foreign keys are system triggers",
                    ));
                }
                new.triggers.keys_disabled = mode == TriggerMode::Disabled;
            }
            statement::Triggers::All => new.triggers.keys_disabled = false,
            _ => {}
        }
        if new.triggers != table.triggers {
            self.put_table(new)?;
        }
        Ok(())
    }

    /// Fires the TRUNCATE triggers of these tables.
    pub(super) async fn fire_truncate(
        &mut self,
        tables: &[DescriptorId],
        timing: TriggerTiming,
    ) -> Result<()> {
        for id in tables {
            let table = self.table(*id)?;
            if !table.triggers.is_empty() {
                let operation = Operation { table: &table, event: TriggerEvent::Truncate, assigned: &[] };
                exec_operators::dml::boxed(operation.fire_statement(timing, &mut self.cx())).await?;
            }
        }
        Ok(())
    }

    /// Returns 55006 if deferred triggers of a table have not fired yet.
    pub(super) fn require_no_pending_events(&self, table: &TableDescriptor, command: &str) -> Result<()> {
        if !self.tx.effects.deferred.lock().triggers.iter().any(|event| event.table() == table.id) {
            return Ok(());
        }
        Err(pending_events(table, command))
    }

    /// Returns 55006 if the foreign key with this name has deferred checks, which would be lost with it.
    pub(super) fn require_no_pending_checks(&self, table: &TableDescriptor, name: &str) -> Result<()> {
        let Some(key) = table.foreign_keys.iter().find(|key| key.name == name) else { return Ok(()) };
        let mut oids = Vec::new();
        deferred::add_with_parts(&self.tx.catalog, table, key.oid, &mut oids);
        let deferred = self.tx.effects.deferred.lock();
        if let Some(check) = deferred.checks.iter().find(|check| oids.contains(&check.constraint)) {
            return Err(pending_events(&check.table, "ALTER TABLE"));
        }
        if deferred.unreferenced.iter().any(|gone| oids.contains(&gone.constraint)) {
            return Err(pending_events(&*self.table(key.target)?, "ALTER TABLE"));
        }
        Ok(())
    }

    /// The tables and names of the triggers of these tables that satisfy a test. The oldest comes first.
    pub(super) fn triggers_where(
        among: &Subset<'_>,
        test: impl Fn(&TableDescriptor, &TriggerDescriptor) -> bool,
    ) -> Vec<(DescriptorId, String)> {
        let mut found = Vec::new();
        for table in among.tables() {
            let own = table.triggers.list.iter().filter(|trigger| test(table, trigger));
            found.extend(own.map(|trigger| (trigger.oid, table.id, trigger.name.clone())));
        }
        found.sort();
        found.into_iter().map(|(_, table, name)| (table, name)).collect()
    }

    /// The bound WHEN of a trigger.
    pub(super) fn trigger_condition(
        &self,
        table: &TableDescriptor,
        trigger: &TriggerDescriptor,
    ) -> Option<Expr> {
        sql::bind_when(trigger.when.as_ref()?, table, &self.state.session.catalog).ok()
    }

    /// The triggers that name a column in UPDATE OF or WHEN.
    pub(super) fn triggers_over_column(
        &self,
        of: &TableDescriptor,
        column: ColumnId,
    ) -> Vec<(DescriptorId, String)> {
        let Some(at) = of.column_ordinal(column).filter(|_| !of.triggers.is_empty()) else {
            return Vec::new();
        };
        let _search = self.catalog().search(of.id);
        let is_column = |read: &u32| [at, at + of.columns.len()].contains(&(*read as usize));
        Self::triggers_where(&self.users_of(of.id), |table, trigger| {
            let reads = || {
                self.trigger_condition(of, trigger).is_some_and(|when| when.columns().iter().any(is_column))
            };
            table.id == of.id && (trigger.columns.contains(&column) || reads())
        })
    }

    /// Writes the WHEN conditions with the names of the columns in `new`.
    pub(super) fn rename_in_conditions(
        &self,
        old: &TableDescriptor,
        new: &mut TableDescriptor,
    ) -> Result<()> {
        for at in 0..new.triggers.list.len() {
            let Some(text) = &new.triggers.list[at].when else { continue };
            let bound = sql::bind_when(text, old, &self.state.session.catalog)?;
            new.triggers.list[at].when = Some(sql::when_text(&bound, new));
        }
        Ok(())
    }

    /// Before a table or view is dropped: removes the comments on its triggers, and the constraint triggers that name
    /// it in FROM.
    pub(super) fn release_triggers(&mut self, table: &Arc<TableDescriptor>) -> Result<()> {
        self.require_no_pending_events(table, "DROP TABLE")?;
        for trigger in &table.triggers.list {
            self.remove_attachments(trigger.oid)?;
        }
        let names = |other: &TableDescriptor, trigger: &TriggerDescriptor| {
            other.id != table.id && trigger.constraint.is_some_and(|c| c.from == Some(table.id))
        };
        let search = self.catalog().search(table.id);
        let found = Self::triggers_where(&self.users_of(table.id), names);
        drop(search);
        found.into_iter().try_for_each(|(other, name)| self.remove_trigger(other, &name))
    }
}

fn pending_events(table: &TableDescriptor, command: &str) -> Error {
    let message = format!("cannot {command} \"{}\" because it has pending trigger events", table.name);
    Error::new(sqlstate::OBJECT_IN_USE, message)
}
