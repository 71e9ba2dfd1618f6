//! CREATE and ALTER of operators, casts, event triggers, statistics objects, and the objects of text search.

use catalog::AuxiliaryDescriptor;

use super::NameChange;

/// A change of an auxiliary object.
#[derive(Clone, Debug)]
pub struct AuxiliaryChange {
    /// The object with its new definition. A new one has no id and no owner yet.
    pub object: AuxiliaryDescriptor,
    /// RENAME TO, SET SCHEMA or OWNER TO.
    pub name_change: Option<NameChange>,
    /// What the statement has skipped or ignored.
    pub notices: Vec<String>,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
}

impl AuxiliaryChange {
    /// Writes this object, and nothing else.
    pub fn of(object: AuxiliaryDescriptor) -> AuxiliaryChange {
        AuxiliaryChange { object, name_change: None, notices: Vec::new(), if_not_exists: false }
    }

    /// Whether it creates the object.
    pub fn is_creation(&self) -> bool {
        self.object.id.0 == 0
    }
}
