//! CREATE ROLE.

use crate::bind::Binder;
use crate::parse::ast::Name;
use crate::statement::{RoleOptions, Statement};

impl Binder<'_> {
    pub(crate) fn create_role(&self, name: &Name, options: &RoleOptions) -> Statement {
        let mut options = options.clone();
        for roles in [&mut options.in_roles, &mut options.members, &mut options.admins] {
            roles.iter_mut().for_each(|role| *role = self.role_named(role));
        }
        Statement::CreateRole { name: name.text.to_string(), options }
    }
}
