//! [`Authority`]: a role with all that it inherits. [`Rights`]: what a session may do.

use std::sync::Arc;

use datum::Result;

use super::object::OPERATOR_FUNCTIONS;
use super::past::Past;
use super::{Access, ClientRoles, Object, ObjectKind, PUBLIC, Policy, Privileges};
use crate::{ColumnId, DescriptorId, RoleDescriptor, Snapshot, system};

impl Snapshot {
    /// A role, and all roles that it is a member of. `inherited`: only those whose privileges it has without SET ROLE.
    /// The owner of `database` is a member of pg_database_owner.
    pub fn roles_of(&self, role: DescriptorId, database: DescriptorId, inherited: bool) -> Vec<DescriptorId> {
        self.roles_through(role, database, &|member, group| !inherited || member.inherits_from(group))
    }

    /// The same over those memberships that pass a test.
    fn roles_through(
        &self,
        role: DescriptorId,
        database: DescriptorId,
        counts: &dyn Fn(&RoleDescriptor, DescriptorId) -> bool,
    ) -> Vec<DescriptorId> {
        let database_owner = self.database_by_id(database).map(|database| &database.owner);
        let (mut found, mut at) = (vec![role], 0);
        while let Some(id) = found.get(at) {
            at += 1;
            let Some(role) = self.role_by_id(*id) else { continue };
            let implicit = (database_owner == Some(&role.name)).then_some(system::DATABASE_OWNER);
            for group in role.member_of.iter().copied().chain(implicit) {
                if counts(role, group) && !found.contains(&group) {
                    found.push(group);
                }
            }
        }
        found
    }
}

/// A role, with all roles whose privileges it inherits.
#[derive(Clone, Debug)]
pub struct Authority {
    /// The role. If it has been dropped, it has no attributes.
    pub role: Arc<RoleDescriptor>,
    /// The role itself, and the roles whose privileges it has.
    pub roles: Vec<DescriptorId>,
    /// It passes all checks of privileges: it is a superuser, or nothing is checked.
    pub unrestricted: bool,
}

impl Authority {
    /// Whether it has the privileges of a role.
    pub fn has_role(&self, role: DescriptorId) -> bool {
        self.unrestricted || self.roles.contains(&role)
    }
}

/// What a session may do: its user, and the catalogs that decide on privileges.
#[derive(Clone, Debug)]
pub struct Rights {
    /// The current user.
    pub user: Authority,
    /// The roles that the client has chosen.
    pub client: ClientRoles,
    /// Whether privileges are checked.
    pub enforced: bool,
    /// The statement reads AS OF SYSTEM TIME.
    pub is_as_of: bool,
    /// FORCE ROW LEVEL SECURITY does not apply.
    pub(super) is_unforced: bool,
    pub(super) database: DescriptorId,
    /// The catalog that decides.
    pub(super) present: Arc<Snapshot>,
    /// The catalog that the statement reads. It decides about objects that have been dropped since.
    pub(super) read: Arc<Snapshot>,
    /// A statement that reads the past also needs the rights of that time.
    pub(super) past: Option<Arc<Past>>,
}

impl Rights {
    /// The rights of a role in a database. `past`: the catalog of a read AS OF SYSTEM TIME. `user`: the id of the role,
    /// and its name in case that it has been dropped.
    pub fn new(
        present: Arc<Snapshot>,
        past: Option<Arc<Snapshot>>,
        database: DescriptorId,
        user: (DescriptorId, &str),
        enforced: bool,
    ) -> Rights {
        let user = authority(&present, database, user, enforced);
        let (is_as_of, read) = (past.is_some(), past.unwrap_or_else(|| present.clone()));
        let client = ClientRoles { session: user.role.id, role: user.role.id };
        Rights { user, client, enforced, is_as_of, is_unforced: false, database, present, read, past: None }
            .of_client(client)
    }

    /// The same rights. With `is_unforced`, an owner sees all rows of its tables in spite of FORCE ROW LEVEL SECURITY.
    pub fn unforced(self, is_unforced: bool) -> Rights {
        Rights { is_unforced, ..self }
    }

    /// The same rights in a catalog that the session's own transaction has changed.
    pub fn with(&self, changed: &Arc<Snapshot>) -> Rights {
        let role = &self.user.role;
        Rights::new(changed.clone(), None, self.database, (role.id, &role.name), self.enforced)
    }

    /// The authority of any role.
    pub fn of(&self, role: DescriptorId) -> Authority {
        authority(&self.present, self.database, (role, ""), self.enforced)
    }

    /// The authority that a role has where privileges are checked.
    pub fn checked(&self, role: DescriptorId) -> Authority {
        authority(&self.present, self.database, (role, ""), true)
    }

    /// Whether a role may SET ROLE to another one.
    pub fn may_become(&self, who: &Authority, role: DescriptorId) -> bool {
        who.unrestricted
            || self
                .present
                .roles_through(who.role.id, self.database, &|member, group| member.membership(group).set)
                .contains(&role)
    }

    /// Whether a role is a member of another one, with any options.
    pub fn is_member(&self, who: &Authority, of: DescriptorId) -> bool {
        who.unrestricted || self.present.roles_of(who.role.id, self.database, false).contains(&of)
    }

    /// Whether a role has the ADMIN OPTION for another one.
    pub fn is_admin(&self, who: &Authority, of: DescriptorId) -> bool {
        let administers = |id| self.present.role_by_id(id).is_some_and(|role| role.admin_of.contains(&of));
        who.unrestricted
            || self.present.roles_of(who.role.id, self.database, false).into_iter().any(administers)
    }

    /// An object.
    pub fn object(&self, id: DescriptorId) -> Option<Object<'_>> {
        self.present.object(id).or_else(|| self.read.object(id))
    }

    /// Whether the owner of an object has the privileges of a role. Then its code gains nothing if it runs as that role.
    pub fn owner_has_role(&self, object: DescriptorId, role: DescriptorId) -> bool {
        self.object(object).is_some_and(|object| self.of(object.owner).has_role(role))
    }

    fn deciding(&self, id: DescriptorId) -> &Snapshot {
        let was_dropped = self.present.get(id).is_none() && self.read.get(id).is_some();
        if was_dropped { &self.read } else { &self.present }
    }

    /// What has been set for an object.
    pub fn access(&self, id: DescriptorId) -> Option<&Access> {
        self.deciding(id).access_in(self.database, id)
    }

    /// The privileges of a role on an object, and those that it may grant. Not those on single columns.
    pub fn privileges(&self, who: &Authority, object: &Object<'_>) -> (Privileges, Privileges) {
        self.now_and_then(who, object, |rights, who, object| rights.present_privileges(who, object))
    }

    fn present_privileges(&self, who: &Authority, object: &Object<'_>) -> (Privileges, Privileges) {
        let maintain = if object.kind == ObjectKind::Table { Privileges::MAINTAIN } else { Privileges::NONE };
        let all = object.kind.privileges() | maintain;
        if who.unrestricted {
            return (all, all);
        }
        let (mut held, grantable) = self.deciding(object.id).acl(self.database, object).of(&who.roles);
        let (reads, writes) = (who.has_role(system::READ_ALL_DATA), who.has_role(system::WRITE_ALL_DATA));
        let changes = Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE;
        for (applies, more) in match object.kind {
            ObjectKind::Table | ObjectKind::Sequence => [(reads, Privileges::SELECT), (writes, changes)],
            ObjectKind::Schema => [(reads, Privileges::USAGE), (writes, Privileges::USAGE)],
            _ => Default::default(),
        } {
            held = if applies { held | more & all } else { held };
        }
        if who.has_role(object.owner) || who.has_role(system::MAINTAIN) {
            held = held | maintain;
        }
        (held, if who.has_role(object.owner) { all } else { grantable })
    }

    /// The same on a column, including those on its table. `None`: on any column.
    pub fn column_privileges(
        &self,
        who: &Authority,
        table: &Object<'_>,
        column: Option<ColumnId>,
    ) -> (Privileges, Privileges) {
        self.now_and_then(who, table, |rights, who, table| {
            let columns = rights.access(table.id).into_iter().flat_map(|access| &access.columns);
            let acls = columns.filter(|(id, _)| column.is_none_or(|column| column == *id));
            let add = |(held, grantable), more: (Privileges, Privileges)| (held | more.0, grantable | more.1);
            acls.map(|(_, acl)| acl.of(&who.roles)).fold(rights.present_privileges(who, table), add)
        })
    }

    /// Whether a role has a privilege on all of these columns. If there are none, one column is enough.
    pub fn has_on_columns(
        &self,
        who: &Authority,
        table: &Object<'_>,
        needed: Privileges,
        columns: &[ColumnId],
    ) -> bool {
        let has = |column| self.column_privileges(who, table, column).0.has(needed);
        self.privileges(who, table).0.has(needed)
            || if columns.is_empty() { has(None) } else { columns.iter().all(|id| has(Some(*id))) }
    }

    /// Checks that the current user has one of these privileges. An object that does not exist is the caller's error.
    ///
    /// # Errors
    /// 42501.
    pub fn require(&self, id: DescriptorId, any: Privileges) -> Result<()> {
        if self.user.unrestricted {
            return Ok(());
        }
        match self.object(id) {
            Some(object) if !self.privileges(&self.user, &object).0.has_any(any) => Err(self.denied(&object)),
            _ => Ok(()),
        }
    }

    /// Checks that the current user has EXECUTE on a built-in function. It runs for each call, so a function that
    /// nobody has restricted needs no list of privileges.
    ///
    /// # Errors
    /// 42501.
    pub fn require_built_in(&self, oid: u32, name: &str) -> Result<()> {
        if self.user.unrestricted {
            return Ok(());
        }
        let (function, granted) = (Object::function(oid, name), &self.present.granted_built_ins);
        let has_list = !granted.is_empty()
            && (granted.contains(&function.id)
                || granted.contains(&self.database) && self.access(function.id).is_some());
        let is_open = !has_list && !OPERATOR_FUNCTIONS.contains(&name);
        if is_open || self.privileges(&self.user, &function).0.has(Privileges::EXECUTE) {
            Ok(())
        } else {
            Err(function.denied())
        }
    }

    /// Checks that the current user has EXECUTE on a function, whether it is built in or a user's.
    ///
    /// # Errors
    /// 42501.
    pub fn require_function(&self, oid: u32) -> Result<()> {
        match sql_eval::function::function_by_oid(oid) {
            Some(function) => self.require_built_in(oid, function.name),
            None => self.require(DescriptorId(oid), Privileges::EXECUTE),
        }
    }

    /// Checks that the current user has the privileges of an object's owner.
    ///
    /// # Errors
    /// 42501.
    pub fn require_owner(&self, id: DescriptorId) -> Result<()> {
        match self.object(id) {
            Some(object) if !self.user.has_role(object.owner) => Err(object.not_owned()),
            _ => self.earlier().map_or(Ok(()), |then| then.require_owner(id)),
        }
    }

    /// Checks that the current user may run VACUUM, ANALYZE, REINDEX, CLUSTER or REFRESH on a table.
    ///
    /// # Errors
    /// 42501.
    pub fn require_maintainer(&self, id: DescriptorId) -> Result<()> {
        self.require(id, Privileges::MAINTAIN).or_else(|_| self.require_owner(id))
    }

    /// Whether a table has row-level security, or had it at the time that the statement reads.
    pub fn has_row_security(&self, table: DescriptorId) -> bool {
        self.access(table).is_some_and(|access| access.row_security)
            || self.earlier().is_some_and(|then| then.has_row_security(table))
    }

    /// The sets of policies that a row must pass for a role: that of the present, and that of the time that the statement
    /// reads. `None` if the role sees all rows.
    pub fn policies(&self, who: &Authority, table: DescriptorId) -> Option<Vec<Vec<&Policy>>> {
        let now = self.present_policies(who, table, self.is_unforced);
        let earlier = self
            .past
            .as_deref()
            .and_then(|past| past.then.present_policies(&past.authority(who), table, self.is_unforced));
        let mut sets: Vec<Vec<&Policy>> = now.into_iter().chain(earlier).collect();
        sets.dedup();
        (!sets.is_empty()).then_some(sets)
    }

    fn present_policies(
        &self,
        who: &Authority,
        table: DescriptorId,
        is_unforced: bool,
    ) -> Option<Vec<&Policy>> {
        let access = self.access(table).filter(|access| access.row_security)?;
        // Programs for the first release could enable row security, but not create policies.
        let is_idle = !self.enforced && access.policies.is_empty();
        let is_owner = self.object(table).is_some_and(|table| who.roles.contains(&table.owner));
        let is_forced = access.force_row_security && !is_unforced;
        if is_idle || who.role.superuser || who.role.bypass_rls || is_owner && !is_forced {
            return None;
        }
        let applies =
            |policy: &&Policy| policy.roles.iter().any(|role| *role == PUBLIC || who.roles.contains(role));
        Some(access.policies.iter().filter(applies).collect())
    }

    /// Whether messages may show the current user these columns of any row of a table.
    pub fn may_see(&self, table: DescriptorId, columns: &[ColumnId]) -> bool {
        let is_readable =
            |table: Object<'_>| self.has_on_columns(&self.user, &table, Privileges::SELECT, columns);
        self.policies(&self.user, table).is_none()
            && (self.user.unrestricted || self.object(table).is_some_and(is_readable))
    }
}

fn authority(
    catalog: &Snapshot,
    database: DescriptorId,
    (id, name): (DescriptorId, &str),
    enforced: bool,
) -> Authority {
    let role = catalog.role_by_id(id).cloned().unwrap_or_else(|| Arc::new(RoleDescriptor::new(id, name)));
    Authority { unrestricted: role.superuser || !enforced, roles: catalog.roles_of(id, database, true), role }
}
