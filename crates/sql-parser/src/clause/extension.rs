//! CREATE, ALTER, DROP and COMMENT ON EXTENSION. The statements have only names, which `exec` looks up.

/// A statement about extensions.
#[derive(Clone, Debug, PartialEq)]
pub enum ExtensionChange {
    /// CREATE EXTENSION.
    Create {
        /// The extension.
        name: String,
        /// IF NOT EXISTS.
        if_not_exists: bool,
        /// SCHEMA.
        schema: Option<String>,
        /// VERSION.
        version: Option<String>,
        /// CASCADE.
        cascade: bool,
    },
    /// ALTER EXTENSION … UPDATE.
    Update {
        /// The extension.
        name: String,
        /// TO.
        version: Option<String>,
    },
    /// ALTER EXTENSION … SET SCHEMA.
    SetSchema {
        /// The extension.
        name: String,
        /// Its new schema.
        schema: String,
    },
    /// DROP EXTENSION.
    Drop {
        /// The extensions.
        names: Vec<String>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// COMMENT ON EXTENSION.
    Comment {
        /// The extension.
        name: String,
        /// The comment; `None` removes it.
        text: Option<String>,
    },
}

impl ExtensionChange {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            ExtensionChange::Create { .. } => "CREATE EXTENSION",
            ExtensionChange::Update { .. } | ExtensionChange::SetSchema { .. } => "ALTER EXTENSION",
            ExtensionChange::Drop { .. } => "DROP EXTENSION",
            ExtensionChange::Comment { .. } => "COMMENT",
        }
    }

    /// The extensions that it is about.
    pub fn names(&self) -> &[String] {
        match self {
            ExtensionChange::Drop { names, .. } => names,
            ExtensionChange::Create { name, .. }
            | ExtensionChange::Update { name, .. }
            | ExtensionChange::SetSchema { name, .. }
            | ExtensionChange::Comment { name, .. } => std::slice::from_ref(name),
        }
    }
}
