//! The row triggers of a partitioned table: each partition has a copy, and the copy fires.

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::{TriggerAction, TriggerChange};

use super::Ddl;

impl Ddl<'_> {
    /// CREATE, ALTER, DROP and COMMENT ON TRIGGER, also for the partitions of the table.
    pub(super) async fn trigger_with_partitions(&mut self, change: &TriggerChange) -> Result<()> {
        let (table, name) = (self.table(change.table)?, &change.name);
        let is_copy =
            table.triggers.named(name).is_some_and(|own| table.inheritance.parent_of(own.oid).is_some());
        if let Some(parent) = self.catalog().partitioned_parent(&table).filter(|_| is_copy) {
            let (own, parent) = (&table.name, &parent.name);
            match &change.action {
                TriggerAction::Drop { .. } => {
                    let message = format!(
                        "cannot drop trigger {name} on table {own} because trigger {name} on table {parent} requires it"
                    );
                    return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                        .hint(format!("You can drop trigger {name} on table {parent} instead.")));
                }
                TriggerAction::Rename(_) => {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        format!("cannot rename trigger \"{name}\" on table \"{own}\""),
                    )
                    .hint(format!("Rename the trigger on the partitioned table \"{parent}\" instead.")));
                }
                TriggerAction::Create { or_replace: true, .. } => {
                    let message = format!(
                        "trigger \"{name}\" for relation \"{own}\" is an internal or a child trigger"
                    );
                    return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
                }
                _ => {}
            }
        }
        self.trigger(change).await?;
        let replaces = matches!(&change.action, TriggerAction::Create { or_replace: true, .. })
            && self.table(table.id)?.triggers.named(name).is_some_and(|trigger| trigger.for_each_row);
        for partition in self.descendants(table.id) {
            if replaces && partition.is_partition() {
                self.remove_own_trigger(partition.id, name)?;
            }
            self.copy_triggers(partition.id).await?;
        }
        Ok(())
    }

    /// Makes room for a copy. A constraint trigger cannot be replaced.
    fn remove_own_trigger(&mut self, partition: DescriptorId, name: &str) -> Result<()> {
        let mut table = (*self.table(partition)?).clone();
        let is_own = |own: &&TriggerDescriptor| {
            own.constraint.is_none() && table.inheritance.parent_of(own.oid).is_none()
        };
        let Some(oid) = table.triggers.named(name).filter(is_own).map(|own| own.oid) else { return Ok(()) };
        table.triggers.list.retain(|trigger| trigger.oid != oid);
        self.put_table(table)?;
        self.remove_attachments(oid)
    }

    /// Makes the copies of triggers in a partition equal to the row triggers of its parent. A copy keeps its own ENABLE
    /// or DISABLE.
    pub(super) async fn copy_triggers(&mut self, id: DescriptorId) -> Result<()> {
        let old = self.table(id)?;
        let Some(parent) = self.catalog().partitioned_parent(&old).cloned() else { return Ok(()) };
        let mut new = (*old).clone();
        new.triggers.list.retain(|own| old.inheritance.parent_of(own.oid).is_none());
        for pattern in parent.triggers.list.iter().filter(|trigger| trigger.for_each_row) {
            if new.triggers.named(&pattern.name).is_some() {
                let message =
                    format!("trigger \"{}\" for relation \"{}\" already exists", pattern.name, old.name);
                return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
            }
            let mut copy = pattern.clone();
            copy.columns = pattern.columns.iter().filter_map(|id| old.same_column(&parent, *id)).collect();
            match old.triggers.list.iter().find(|own| old.inheritance.parent_of(own.oid) == Some(pattern.oid))
            {
                Some(known) => {
                    (copy.oid, copy.mode, copy.constraint) = (known.oid, known.mode, known.constraint)
                }
                None => {
                    copy.oid = self.next_id().await?;
                    if let Some(constraint) = &mut copy.constraint {
                        constraint.oid = self.next_id().await?;
                    }
                    new.inheritance.links.push((copy.oid, pattern.oid));
                }
            }
            new.triggers.list.push(copy);
        }
        new.triggers.list.sort_by(|a, b| a.name.cmp(&b.name));
        if new.triggers != old.triggers {
            self.put_table(new)?;
        }
        Ok(())
    }
}

/// Refuses the transition tables that PostgreSQL does not have for row triggers.
pub(super) fn check_transition_tables(table: &TableDescriptor) -> Result<()> {
    let has_tables = |trigger: &TriggerDescriptor| {
        trigger.for_each_row && (trigger.old_table.is_some() || trigger.new_table.is_some())
    };
    let family = &table.inheritance;
    let what = match table.triggers.list.iter().any(has_tables) {
        true if table.is_partitioned() => "partitioned tables",
        true if table.is_partition() => "partitions",
        true if !family.parents.is_empty() => "inheritance children",
        true if !family.children.is_empty() => "inheritance parents",
        _ => return Ok(()),
    };
    Err(Error::new(
        sqlstate::FEATURE_NOT_SUPPORTED,
        format!("ROW triggers with transition tables are not supported on {what}"),
    ))
}
