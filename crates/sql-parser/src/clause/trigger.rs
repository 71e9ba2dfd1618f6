//! What statements do with triggers.

/// What a statement does with a trigger.
#[derive(Clone, Debug)]
pub enum TriggerAction<Definition> {
    /// CREATE TRIGGER.
    Create {
        /// The trigger.
        definition: Definition,
        /// OR REPLACE.
        or_replace: bool,
    },
    /// ALTER TRIGGER … RENAME TO.
    Rename(String),
    /// DROP TRIGGER.
    Drop {
        /// IF EXISTS.
        if_exists: bool,
    },
    /// COMMENT ON TRIGGER.
    Comment(Option<String>),
}

impl<Definition> TriggerAction<Definition> {
    /// The command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            TriggerAction::Create { .. } => "CREATE TRIGGER",
            TriggerAction::Rename(_) => "ALTER TRIGGER",
            TriggerAction::Drop { .. } => "DROP TRIGGER",
            TriggerAction::Comment(_) => "COMMENT",
        }
    }
}

/// The triggers that ENABLE TRIGGER or DISABLE TRIGGER names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Triggers {
    /// ALL: also the checks and actions of foreign keys.
    All,
    /// USER.
    User,
    /// One trigger.
    Named(String),
}
