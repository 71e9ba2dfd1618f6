//! [`Viewer`]: which objects and sessions the current user sees in the views that depend on privileges.

use catalog::access::{Object, ObjectKind, Privileges, Rights};
use catalog::{ColumnId, DescriptorId, Snapshot, system};
use datum::{Error, Result};

use super::VirtualContext;

/// The current user, as the reader of a virtual table.
#[derive(Clone, Copy)]
pub struct Viewer<'a> {
    /// Its rights.
    pub rights: &'a Rights,
    snapshot: &'a Snapshot,
}

impl VirtualContext<'_> {
    /// The current user.
    pub fn viewer(&self) -> Result<Viewer<'_>> {
        let rights = self.catalog.rights.as_deref();
        let rights = rights.ok_or_else(|| Error::internal("a virtual table is read without rights"))?;
        Ok(Viewer { rights, snapshot: &self.catalog.snapshot })
    }
}

impl Viewer<'_> {
    /// Whether it has the privileges of an object's owner.
    pub fn owns(&self, id: DescriptorId) -> bool {
        self.owns_or(id, |_| false)
    }

    /// Whether it owns an object, or has any privilege on it or on one of its columns.
    pub fn sees(&self, id: DescriptorId) -> bool {
        self.owns_or(id, |object| !self.held(object, None).is_empty())
    }

    /// Whether it owns a table, or has any privilege on this column.
    pub fn sees_column(&self, table: DescriptorId, column: ColumnId) -> bool {
        self.owns_or(table, |table| self.held(table, Some(column)).has_any(ObjectKind::ON_COLUMNS))
    }

    /// Whether it sees the constraints of a table. The SQL standard says that SELECT is not enough.
    pub fn sees_constraints(&self, table: DescriptorId) -> bool {
        self.owns_or(table, |table| !(self.held(table, None) - Privileges::SELECT).is_empty())
    }

    /// Whether it owns a built-in function, or may call it.
    pub fn sees_function(&self, function: &Object<'_>) -> bool {
        self.rights.user.has_role(function.owner) || !self.held(function, None).is_empty()
    }

    /// Whether it sees the statements and addresses of the sessions that have logged in as this role.
    pub fn sees_sessions_of(&self, role: &str) -> bool {
        let user = &self.rights.user;
        user.has_role(system::READ_ALL_STATS)
            || self.snapshot.role(role).is_some_and(|role| user.has_role(role.id))
    }

    fn owns_or(&self, id: DescriptorId, otherwise: impl FnOnce(&Object<'_>) -> bool) -> bool {
        let user = &self.rights.user;
        user.unrestricted
            || self.rights.object(id).is_some_and(|object| user.has_role(object.owner) || otherwise(&object))
    }

    fn held(&self, object: &Object<'_>, column: Option<ColumnId>) -> Privileges {
        self.rights.column_privileges(&self.rights.user, object, column).0
    }
}
