//! [`FixedRole`]: code that an owner has chosen runs with the privileges of that owner, and cannot leave them.
//!
//! Otherwise a function in an index, a trigger or a materialized view would get the privileges of a superuser who
//! maintains the table.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{DescriptorId, Snapshot, TableDescriptor};

use super::SessionShared;
use super::restriction::Restriction;
use crate::session::settings::Identity;

/// While it exists, the session cannot set `role` or `session_authorization`. Dropping it gives the session its
/// identity back, also if the statement is cancelled.
pub struct FixedRole {
    shared: Arc<SessionShared>,
    before: Arc<Identity>,
    /// The value of [`SessionShared::calling_role`] outside of it.
    outer_caller: u32,
    restriction: Option<Box<Restriction>>,
}

impl FixedRole {
    /// Keeps the current role.
    pub fn current(shared: &Arc<SessionShared>) -> FixedRole {
        let before = shared.identity();
        if shared.role_scopes.fixed_roles.fetch_add(1, Ordering::Relaxed) == 0 {
            shared.role_scopes.outer_role.store(before.current().id.0, Ordering::Relaxed);
        }
        let outer_caller = shared.role_scopes.calling_role.swap(before.current().id.0, Ordering::Relaxed);
        FixedRole { shared: shared.clone(), before, outer_caller, restriction: None }
    }

    /// Takes the role of a table's owner. A table of the first release can have an owner that is not a role. Then the
    /// current role stays.
    pub fn owner_of(table: &TableDescriptor, shared: &Arc<SessionShared>, catalog: &Snapshot) -> FixedRole {
        let fixed = FixedRole::current(shared);
        if let Some(owner) = catalog.role(&table.owner)
            && owner.id != fixed.before.current().id
        {
            let identity = Identity { session: fixed.before.session.clone(), role: Some((&**owner).into()) };
            fixed.shared.change_settings(|settings| settings.set_identity(identity));
        }
        fixed
    }

    /// Makes it a [security-restricted operation](super::restriction).
    pub fn restricted(mut self) -> FixedRole {
        self.restriction = Some(Box::new(Restriction::begin(&self.shared)));
        self
    }
}

impl SessionShared {
    /// The role that has called the innermost code that runs as its owner. Outside of such code, the current role.
    pub fn calling_role(&self) -> DescriptorId {
        match self.role_scopes.fixed_roles.load(Ordering::Relaxed) {
            0 => self.identity().current().id,
            _ => DescriptorId(self.role_scopes.calling_role.load(Ordering::Relaxed)),
        }
    }

    /// The role that the client has chosen, also while code runs as its owner.
    pub fn outer_role(&self) -> DescriptorId {
        match self.role_scopes.fixed_roles.load(Ordering::Relaxed) {
            0 => self.identity().current().id,
            _ => DescriptorId(self.role_scopes.outer_role.load(Ordering::Relaxed)),
        }
    }
}

impl Drop for FixedRole {
    fn drop(&mut self) {
        // First, because the settings that it restores contain the role of the owner.
        drop(self.restriction.take());
        self.shared.role_scopes.fixed_roles.fetch_sub(1, Ordering::Relaxed);
        self.shared.role_scopes.calling_role.store(self.outer_caller, Ordering::Relaxed);
        if !Arc::ptr_eq(&self.before, &self.shared.identity()) {
            self.shared.change_settings(|settings| settings.set_identity((*self.before).clone()));
        }
    }
}
