//! Statements about triggers.

use catalog::{DescriptorId, TriggerDescriptor};

use super::TriggerAction;

/// CREATE, ALTER, DROP or COMMENT ON TRIGGER.
#[derive(Clone, Debug)]
pub struct TriggerChange {
    /// The table or view.
    pub table: DescriptorId,
    /// The name of the trigger.
    pub name: String,
    /// What is done. A new trigger has no ids yet.
    pub action: TriggerAction<TriggerDescriptor>,
}
