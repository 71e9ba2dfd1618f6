//! What a statement does to a publication, and the choice of a replica identity.

use catalog::{PublishedActions, ReplicaIdentity};

use super::NameChange;

/// What a statement does to a publication.
#[derive(Clone, Debug, PartialEq)]
pub enum PublicationAction {
    /// CREATE PUBLICATION.
    Create {
        /// FOR ALL TABLES.
        all_tables: bool,
        /// WITH.
        options: PublicationOptions,
    },
    /// ADD of tables and schemas.
    Add,
    /// SET of tables and schemas: they replace all that it has.
    Set,
    /// DROP of tables and schemas.
    Remove,
    /// SET (…).
    Options(PublicationOptions),
    /// RENAME TO, OWNER TO.
    Name(NameChange),
    /// COMMENT ON PUBLICATION.
    Comment(Option<String>),
    /// DROP PUBLICATION.
    Drop {
        /// IF EXISTS.
        if_exists: bool,
    },
}

/// The options that a statement gives.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PublicationOptions {
    /// `publish`
    pub actions: Option<PublishedActions>,
    /// `publish_via_partition_root`
    pub via_root: Option<bool>,
    /// `publish_generated_columns`
    pub sends_generated: Option<bool>,
}

impl PublicationAction {
    /// The command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            PublicationAction::Create { .. } => "CREATE PUBLICATION",
            PublicationAction::Comment(_) => "COMMENT",
            PublicationAction::Drop { .. } => "DROP PUBLICATION",
            _ => "ALTER PUBLICATION",
        }
    }
}

/// REPLICA IDENTITY.
#[derive(Clone, Debug, PartialEq)]
pub enum IdentityChoice {
    /// DEFAULT, FULL or NOTHING.
    Plain(ReplicaIdentity),
    /// USING INDEX. The same statement may create it.
    Index(String),
    /// Any other word. Released versions accept it, so it is no error.
    Unknown(String),
}
