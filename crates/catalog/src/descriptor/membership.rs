//! [`Membership`]: the options INHERIT and SET of a role's membership in another one.

use super::{DescriptorId, RoleDescriptor};

/// The options of one membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The role that was granted.
    pub group: DescriptorId,
    /// The member has its privileges without SET ROLE. `None`: the attribute INHERIT of the member decides.
    pub inherit: Option<bool>,
    /// The member may SET ROLE to it.
    pub set: bool,
}

impl Membership {
    /// A membership without options.
    pub fn plain(group: DescriptorId) -> Membership {
        Membership { group, inherit: None, set: true }
    }
}

impl RoleDescriptor {
    /// The options of its membership in a role.
    pub fn membership(&self, group: DescriptorId) -> Membership {
        self.memberships.iter().copied().find(|it| it.group == group).unwrap_or(Membership::plain(group))
    }

    /// Changes them.
    pub fn set_membership(&mut self, new: Membership) {
        self.memberships.retain(|it| it.group != new.group);
        self.memberships.extend((new != Membership::plain(new.group)).then_some(new));
        self.memberships.sort_by_key(|it| it.group);
    }

    /// Whether its membership in a role gives it the privileges of that role.
    pub fn inherits_from(&self, group: DescriptorId) -> bool {
        self.membership(group).inherit.unwrap_or(self.inherit)
    }
}
