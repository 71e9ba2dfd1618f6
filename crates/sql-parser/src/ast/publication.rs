//! Statements about publications.

use super::{Expr, Name, QName};
use crate::clause::PublicationAction;

/// CREATE, ALTER, DROP or COMMENT ON PUBLICATION.
#[derive(Clone, Debug)]
pub struct Publication {
    /// Only DROP PUBLICATION has several.
    pub names: Vec<Name>,
    /// What happens to it.
    pub action: PublicationAction,
    /// TABLE.
    pub tables: Vec<PublicationTable>,
    /// TABLES IN SCHEMA. `None` is CURRENT_SCHEMA.
    pub schemas: Vec<Option<Name>>,
}

/// A table in the list of a publication.
#[derive(Clone, Debug)]
pub struct PublicationTable {
    /// Its name.
    pub name: QName,
    /// ONLY.
    pub only: bool,
    /// Its column list; empty if it has none.
    pub columns: Vec<Name>,
    /// WHERE.
    pub filter: Option<Expr>,
}
