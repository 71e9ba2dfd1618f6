//! [`Identity`]: the roles of a session. It is part of the settings, so a rollback restores it.

use catalog::{DescriptorId, RoleDescriptor};

/// A role as it was when the session took it. The id decides, because a name can pass to another role.
#[derive(Clone, Debug)]
pub struct Role {
    /// Its id.
    pub id: DescriptorId,
    /// Its name at that time.
    pub name: String,
    superuser: bool,
}

impl From<&RoleDescriptor> for Role {
    fn from(role: &RoleDescriptor) -> Role {
        Role { id: role.id, name: role.name.clone(), superuser: role.superuser }
    }
}

/// The session user, and the role that SET ROLE has chosen.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The role that logged in, or that of SET SESSION AUTHORIZATION.
    pub session: Role,
    /// The role of SET ROLE.
    pub role: Option<Role>,
}

impl Default for Identity {
    /// No role: it has no privileges.
    fn default() -> Identity {
        Identity { session: (&RoleDescriptor::new(DescriptorId(0), "")).into(), role: None }
    }
}

impl Identity {
    /// The role whose privileges apply.
    pub fn current(&self) -> &Role {
        self.role.as_ref().unwrap_or(&self.session)
    }

    /// The value of a setting that shows a part of the identity.
    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        match name {
            "role" => Some(self.role.as_ref().map_or("none", |role| &role.name)),
            "session_authorization" => Some(&self.session.name),
            "is_superuser" => Some(if self.current().superuser { "on" } else { "off" }),
            _ => None,
        }
    }
}
