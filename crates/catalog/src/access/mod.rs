//! Who may do what: privileges, policies, and the rights of a role. The rules are PostgreSQL 15's.
//!
//! ```text
//!   Object: has an owner ──► Access: its ACL, those of its columns, its policies (stored only if it is not the default)
//!   Authority: a role with all that it inherits ──► Rights: the authority of a session, and the catalog that decides
//! ```
//! This module answers questions. `sql` collects what a statement needs, and `exec` refuses the statement.

mod acl;
mod object;
mod past;
mod rights;

pub use acl::{Acl, AclItem, PUBLIC, Privileges};
pub use object::{Object, ObjectKind};
pub use past::ClientRoles;
pub use rights::{Authority, Rights};

use std::collections::BTreeMap;

use crate::{ColumnId, DescriptorId};

/// Everything about the access to one object that is not the default.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Access {
    /// Its privileges; `None` until the first GRANT or REVOKE.
    pub acl: Option<Acl>,
    /// Privileges on single columns.
    pub columns: Vec<(ColumnId, Acl)>,
    /// ENABLE ROW LEVEL SECURITY
    pub row_security: bool,
    /// FORCE ROW LEVEL SECURITY: the policies apply to the owner too.
    pub force_row_security: bool,
    /// The policies of a table, by name.
    pub policies: Vec<Policy>,
    /// Of a database: the privileges in it on built-in functions, system tables and system schemas, by their ids. Since
    /// cluster version 9. See [`Snapshot::access_in`](crate::Snapshot::access_in).
    pub built_ins: BTreeMap<DescriptorId, Access>,
}

impl Access {
    /// The id of the descriptor that holds the access to an object.
    pub fn id(object: DescriptorId) -> DescriptorId {
        DescriptorId(0x4000_0000 | object.0)
    }

    /// The privileges on one column.
    pub fn column(&self, id: ColumnId) -> Option<&Acl> {
        self.columns.iter().find(|(column, _)| *column == id).map(|(_, acl)| acl)
    }

    /// The roles that its lists and policies name, also in [`Access::built_ins`]. One can be there several times.
    pub fn roles(&self) -> Vec<DescriptorId> {
        let acls = self.acl.iter().chain(self.columns.iter().map(|(_, acl)| acl));
        acls.flat_map(|acl| acl.0.iter().flat_map(|item| [item.grantee, item.grantor]))
            .chain(self.policies.iter().flat_map(|policy| policy.roles.iter().copied()))
            .chain(self.built_ins.values().flat_map(Access::roles))
            .collect()
    }

    /// The lists of the object and of its columns.
    pub fn acls_mut(&mut self) -> impl Iterator<Item = &mut Acl> {
        self.acl.iter_mut().chain(self.columns.iter_mut().map(|(_, acl)| acl))
    }
}

/// CREATE POLICY.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// Its OID.
    pub id: DescriptorId,
    /// Its name.
    pub name: String,
    /// A row needs one permissive policy, and all restrictive ones.
    pub permissive: bool,
    /// SELECT, INSERT, UPDATE or DELETE; `None` is ALL.
    pub command: Option<Privileges>,
    /// The roles that it applies to, or [`PUBLIC`].
    pub roles: Vec<DescriptorId>,
    /// The condition for existing rows, as SQL text. Tables in it have their schemas.
    pub using: Option<String>,
    /// The condition for new rows.
    pub check: Option<String>,
}

/// ALTER DEFAULT PRIVILEGES: the privileges on objects that a role creates.
#[derive(Clone, Debug, PartialEq)]
pub struct DefaultPrivileges {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// The role that creates the objects.
    pub role: DescriptorId,
    /// With a schema, `acl` is added to the defaults. Without one, it replaces them.
    pub schema: Option<DescriptorId>,
    /// The kind of objects.
    pub kind: ObjectKind,
    /// The privileges.
    pub acl: Acl,
}
