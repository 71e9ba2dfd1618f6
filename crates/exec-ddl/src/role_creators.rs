//! CREATEROLE as PostgreSQL 16 has limited it: its holder manages only the roles on which it has ADMIN OPTION.

use catalog::{Compatibility, DescriptorId, RoleDescriptor};
use datum::Result;
use exec_state::basics::error::denied;
use sql::statement::{MembershipOptions, RoleOptions};

use super::Ddl;

/// The membership that the creator of a role gets.
pub(super) const CREATOR: MembershipOptions =
    MembershipOptions { admin: Some(true), inherit: Some(false), set: Some(false) };

impl Ddl<'_> {
    /// Whether these rules bind the current user. Only the compatibility of the cluster or the node counts, because users
    /// can change that of their sessions, roles and databases.
    pub(super) fn has_limited_create_role(&self) -> bool {
        if self.rights().user.unrestricted {
            return false;
        }
        let stored = self.catalog().settings_of(None, None).and_then(|all| {
            let (_, value) =
                all.values.iter().find(|(name, _)| name.eq_ignore_ascii_case(Compatibility::SETTING))?;
            Compatibility::named(value)
        });
        stored.unwrap_or(self.node.config.compatibility).is_18()
    }

    /// Whether the current user has ADMIN OPTION on a role, which this statement may have created.
    pub(super) fn administers(&self, role: DescriptorId) -> bool {
        let rights = self.rights();
        let is_direct =
            self.catalog().role_by_id(rights.user.role.id).is_some_and(|user| user.admin_of.contains(&role));
        is_direct || rights.is_admin(&rights.user, role)
    }

    /// Returns 42501 if CREATEROLE does not reach a role.
    pub(super) fn require_managed(&self, role: &RoleDescriptor, action: &str) -> Result<()> {
        if !self.has_limited_create_role() || self.administers(role.id) {
            return Ok(());
        }
        let detail = format!("This needs CREATEROLE, and ADMIN OPTION on role \"{}\".", role.name);
        Err(denied(format!("permission denied to {action} role")).detail(detail))
    }

    /// Returns 42501 if the options set an attribute that the current user lacks.
    pub(super) fn require_own_attributes(
        &self,
        options: &RoleOptions,
        is_set: fn(Option<bool>) -> bool,
    ) -> Result<()> {
        let rights = self.rights();
        for (name, given, has) in [
            ("CREATEDB", options.create_db, rights.user.role.create_db),
            ("REPLICATION", options.replication, rights.user.role.replication),
            ("BYPASSRLS", options.bypass_rls, rights.user.role.bypass_rls),
        ] {
            if is_set(given) && !has {
                return Err(denied(format!("permission denied to set {name} without having that attribute")));
            }
        }
        Ok(())
    }

    /// Whether the administrator of a role grants it to itself, or revokes it. In PostgreSQL that is a second membership
    /// with another grantor, beside [`CREATOR`]. Here it changes the options of the only one.
    pub(super) fn is_own_administration(&self, member: &RoleDescriptor, role: DescriptorId) -> bool {
        member.id == self.rights().user.role.id
            && member.admin_of.contains(&role)
            && self.has_limited_create_role()
    }
}
