//! [`ExtensionDescriptor`]: an extension in a database.

use super::DescriptorId;

/// The result of CREATE EXTENSION. The members of an extension are built in ([`datum::extensions`]); this descriptor
/// makes them visible in one schema.
#[derive(Clone, Debug, PartialEq)]
pub struct ExtensionDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// The schema of its members.
    pub schema: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
}
