//! Statements about publications.

use std::sync::Arc;

use catalog::{PublicationMember, SchemaDescriptor, TableDescriptor};
pub use sql_parser::clause::{IdentityChoice, PublicationAction, PublicationOptions};

/// CREATE, ALTER, DROP or COMMENT ON PUBLICATION.
#[derive(Clone, Debug)]
pub struct PublicationChange {
    /// Only DROP PUBLICATION has several.
    pub names: Vec<String>,
    /// What happens to it.
    pub action: PublicationAction,
    /// The tables of its list with their children, each once. The members have no OID yet.
    pub tables: Vec<(Arc<TableDescriptor>, PublicationMember)>,
    /// The schemas of its list, each once.
    pub schemas: Vec<Arc<SchemaDescriptor>>,
}
