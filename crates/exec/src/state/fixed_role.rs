//! [`FixedRole`]: code that an owner has chosen runs with the privileges of that owner, and cannot leave them.
//!
//! Otherwise a function in an index, a trigger or a materialized view would get the privileges of a superuser who
//! maintains the table.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{DescriptorId, TableDescriptor};

use super::{SessionShared, StatementSession};
use crate::settings::Identity;

/// While it exists, the session cannot set `role` or `session_authorization`. Dropping it gives the session its
/// identity back, also if the statement is cancelled.
pub(crate) struct FixedRole {
    shared: Arc<SessionShared>,
    before: Arc<Identity>,
}

impl FixedRole {
    /// Keeps the current role.
    pub fn current(shared: &Arc<SessionShared>) -> FixedRole {
        let before = shared.identity();
        if shared.fixed_roles.fetch_add(1, Ordering::Relaxed) == 0 {
            shared.outer_role.store(before.current().id.0, Ordering::Relaxed);
        }
        FixedRole { shared: shared.clone(), before }
    }

    /// Takes the role of a table's owner. A table of the first release can have an owner that is not a role. Then the
    /// current role stays.
    pub fn owner_of(table: &TableDescriptor, session: &StatementSession) -> FixedRole {
        let fixed = FixedRole::current(&session.shared);
        if let Some(owner) = session.catalog.snapshot.role(&table.owner)
            && owner.id != fixed.before.current().id
        {
            let identity = Identity { session: fixed.before.session.clone(), role: Some((&**owner).into()) };
            fixed.shared.change_settings(|settings| settings.set_identity(identity));
        }
        fixed
    }
}

impl SessionShared {
    /// The role that the client has chosen, also while code runs as its owner.
    pub(crate) fn outer_role(&self) -> DescriptorId {
        match self.fixed_roles.load(Ordering::Relaxed) {
            0 => self.identity().current().id,
            _ => DescriptorId(self.outer_role.load(Ordering::Relaxed)),
        }
    }
}

impl Drop for FixedRole {
    fn drop(&mut self) {
        self.shared.fixed_roles.fetch_sub(1, Ordering::Relaxed);
        if !Arc::ptr_eq(&self.before, &self.shared.identity()) {
            self.shared.change_settings(|settings| settings.set_identity((*self.before).clone()));
        }
    }
}
