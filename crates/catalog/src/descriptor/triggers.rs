//! [`Triggers`]: the triggers of a table or view. They are part of its descriptor.

use super::{ColumnId, DescriptorId};

/// The triggers of a table or view.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Triggers {
    /// Sorted by name, which is the order in which they fire.
    pub list: Vec<TriggerDescriptor>,
    /// DISABLE TRIGGER ALL: writes to this table do not check foreign keys, and do not run their actions.
    pub keys_disabled: bool,
}

impl Triggers {
    /// Whether there are no triggers.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// A trigger by name.
    pub fn named(&self, name: &str) -> Option<&TriggerDescriptor> {
        self.list.iter().find(|trigger| trigger.name == name)
    }

    /// Whether there is a row trigger of this kind, enabled or not.
    pub fn has_row_trigger(&self, timing: TriggerTiming, event: TriggerEvent) -> bool {
        self.list.iter().any(|t| t.for_each_row && t.timing == timing && t.events.contains(&event))
    }
}

/// CREATE TRIGGER.
#[derive(Clone, Debug, PartialEq)]
pub struct TriggerDescriptor {
    /// Its id.
    pub oid: DescriptorId,
    /// Its name.
    pub name: String,
    /// The function that it calls.
    pub function: DescriptorId,
    /// The arguments of the function.
    pub args: Vec<String>,
    /// When it fires.
    pub timing: TriggerTiming,
    /// The operations for which it fires, in the order of [`TriggerEvent`].
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF; empty for all columns.
    pub columns: Vec<ColumnId>,
    /// FOR EACH ROW, not FOR EACH STATEMENT.
    pub for_each_row: bool,
    /// WHEN, as SQL text over `old` and `new`.
    pub when: Option<String>,
    /// REFERENCING OLD TABLE AS.
    pub old_table: Option<String>,
    /// REFERENCING NEW TABLE AS.
    pub new_table: Option<String>,
    /// CREATE CONSTRAINT TRIGGER.
    pub constraint: Option<TriggerConstraint>,
    /// ENABLE TRIGGER, DISABLE TRIGGER.
    pub mode: TriggerMode,
}

/// When a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TriggerTiming {
    /// BEFORE
    Before,
    /// AFTER
    After,
    /// INSTEAD OF
    InsteadOf,
}

impl TriggerTiming {
    /// Its words in SQL.
    pub fn name(self) -> &'static str {
        match self {
            TriggerTiming::Before => "BEFORE",
            TriggerTiming::After => "AFTER",
            TriggerTiming::InsteadOf => "INSTEAD OF",
        }
    }
}

/// An operation that fires triggers. PostgreSQL shows them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TriggerEvent {
    /// INSERT
    Insert,
    /// DELETE
    Delete,
    /// UPDATE
    Update,
    /// TRUNCATE
    Truncate,
}

impl TriggerEvent {
    /// Its word in SQL.
    pub fn name(self) -> &'static str {
        match self {
            TriggerEvent::Insert => "INSERT",
            TriggerEvent::Delete => "DELETE",
            TriggerEvent::Update => "UPDATE",
            TriggerEvent::Truncate => "TRUNCATE",
        }
    }
}

/// Under which `session_replication_role` a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TriggerMode {
    /// ENABLE: `origin` and `local`.
    Origin,
    /// DISABLE
    Disabled,
    /// ENABLE REPLICA
    Replica,
    /// ENABLE ALWAYS
    Always,
}

impl TriggerMode {
    /// Whether a trigger fires in a session that is a replica, or is none.
    pub fn fires(self, is_replica: bool) -> bool {
        match self {
            TriggerMode::Origin => !is_replica,
            TriggerMode::Disabled => false,
            TriggerMode::Replica => is_replica,
            TriggerMode::Always => true,
        }
    }
}

/// The constraint of a constraint trigger. It has the name of the trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggerConstraint {
    /// Its id.
    pub oid: DescriptorId,
    /// DEFERRABLE
    pub deferrable: bool,
    /// INITIALLY DEFERRED
    pub initially_deferred: bool,
    /// FROM: the trigger is dropped with this table.
    pub from: Option<DescriptorId>,
}
