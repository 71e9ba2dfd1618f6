//! Privileges and policies.

use catalog::DescriptorId;
use catalog::access::ObjectKind;

use super::{GrantChange, PolicyAction};

/// GRANT, REVOKE, ALTER DEFAULT PRIVILEGES.
#[derive(Clone, Debug)]
pub struct Grant {
    /// What is granted to whom.
    pub change: GrantChange,
    /// On what.
    pub objects: GrantObjects,
}

/// Objects of a GRANT.
#[derive(Clone, Debug)]
pub enum GrantObjects {
    /// Membership in roles.
    Roles,
    /// These objects. Tables may include sequences.
    Named(ObjectKind, Vec<DescriptorId>),
    /// Functions: names, and the OIDs of the types of their arguments if they are given.
    Functions(Vec<(String, Option<Vec<u32>>)>),
    /// All objects of a kind in these schemas.
    All(ObjectKind, Option<catalog::RoutineKind>, Vec<DescriptorId>),
    /// Objects that will be created.
    Defaults {
        /// Their kind.
        kind: ObjectKind,
        /// The roles that create them; empty for the current user.
        roles: Vec<String>,
        /// Their schemas; empty for all.
        schemas: Vec<DescriptorId>,
    },
    /// Large objects.
    LargeObjects(Vec<u32>),
    /// Objects that have no privileges here: what they are, or why they cannot be found.
    Others(datum::Error),
}

/// CREATE POLICY, ALTER POLICY, DROP POLICY.
#[derive(Clone, Debug)]
pub struct PolicyChange {
    /// Its table.
    pub table: DescriptorId,
    /// Its name.
    pub name: String,
    /// What happens to it.
    pub action: PolicyAction,
    /// TO; empty if it is not given.
    pub roles: Vec<String>,
    /// USING, as the catalog stores it.
    pub using: Option<String>,
    /// WITH CHECK.
    pub check: Option<String>,
}
