//! CREATE ROLE, ALTER ROLE, DROP ROLE, and membership in roles.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use exec_state::basics::api::Severity;
use exec_state::basics::error::denied;
use exec_state::basics::table_key;
use security::scram::Verifier;
use sql::statement::{GrantChange, MembershipOptions, RoleOptions};

use super::Ddl;
use super::role_creators::CREATOR;

pub(super) fn undefined_role(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
}

fn reserved(name: &str) -> Error {
    Error::new(sqlstate::RESERVED_NAME, format!("role name \"{name}\" is reserved"))
}

/// A role of a user can have such a name too: an insecure node accepts it in RENAME.
fn is_predefined(role: &RoleDescriptor) -> bool {
    role.name.starts_with("pg_") && role.id.0 < FIRST_USER_ID
}

fn check_prefix(name: &str) -> Result<()> {
    match name.starts_with("pg_") {
        true => Err(reserved(name).detail("Role names starting with \"pg_\" are reserved.")),
        false => Ok(()),
    }
}

fn cannot_alter(name: &str) -> Error {
    reserved(name).detail("Cannot alter reserved roles.")
}

/// Whether the system needs a role.
pub(super) fn is_required(role: &RoleDescriptor) -> bool {
    role.id == system::ROOT || is_predefined(role)
}

fn is_md5_hash(text: &str) -> bool {
    text.strip_prefix("md5")
        .is_some_and(|hash| hash.len() == 32 && hash.bytes().all(|b| b.is_ascii_hexdigit()))
}

impl Ddl<'_> {
    /// The role with this name. 42704 if there is none.
    pub(super) fn role(&self, name: &str) -> Result<Arc<RoleDescriptor>> {
        self.catalog().role(name).cloned().ok_or_else(|| undefined_role(name))
    }

    /// Checks that a role exists, so that it can own objects.
    pub(super) fn owner(&self, name: &str) -> Result<String> {
        let name = match name {
            "current_user" | "current_role" => self.user(),
            "session_user" => self.shared.session_user(),
            name => name.to_owned(),
        };
        self.role(&name)?;
        Ok(name)
    }

    fn put_role(&mut self, role: RoleDescriptor) -> Result<()> {
        self.put(role.id, Descriptor::Role(Arc::new(role)))
    }

    /// A role for ALTER ROLE.
    fn role_to_alter(&self, name: &str) -> Result<Arc<RoleDescriptor>> {
        if name.starts_with("pg_") && self.catalog().role(name).is_none_or(|role| is_predefined(role)) {
            return Err(cannot_alter(name));
        }
        self.role(name)
    }

    /// Whether ALTER ROLE names a predefined role, and so has no effect. That is an error on a secure node.
    fn skips(&self, name: &str) -> Result<bool> {
        let skips = self.catalog().role(name).is_some_and(|role| is_predefined(role));
        if skips {
            self.tolerate(cannot_alter(name))?;
        }
        Ok(skips)
    }

    fn check_new_name(&self, name: &str) -> Result<()> {
        if matches!(name, "public" | "none") {
            return Err(reserved(name));
        }
        match self.catalog().role(name) {
            Some(_) => Err(Error::new(sqlstate::DUPLICATE_OBJECT, format!("role \"{name}\" already exists"))),
            None => Ok(()),
        }
    }

    /// Returns 42501 if `needed` and the current user is no superuser.
    fn superuser_if(&self, needed: bool, to: &str) -> Result<()> {
        if needed && !self.rights().user.unrestricted {
            Err(denied(format!("must be superuser to {to}")))
        } else {
            Ok(())
        }
    }

    fn manages_roles(&self) -> bool {
        let user = &self.state.session.rights.user;
        user.unrestricted || user.role.create_role
    }

    fn require_create_role(&self, message: &str) -> Result<()> {
        if self.manages_roles() { Ok(()) } else { Err(denied(message)) }
    }

    pub(super) async fn create_role(&mut self, name: &str, options: &RoleOptions) -> Result<()> {
        options.syntax_error.clone().map_or(Ok(()), |error| self.tolerate(error))?;
        self.superuser_if(options.superuser == Some(true), "create superusers")?;
        let is_limited = self.has_limited_create_role();
        if is_limited {
            self.require_own_attributes(options, |given| given == Some(true))?;
        } else {
            self.superuser_if(options.replication == Some(true), "create replication users")?;
            self.superuser_if(options.bypass_rls == Some(true), "create bypassrls users")?;
        }
        self.require_create_role("permission denied to create role")?;
        check_prefix(name)?;
        self.check_new_name(name)?;
        let mut role = RoleDescriptor::new(self.next_id().await?, name);
        role.login = options.user;
        if is_limited {
            self.put_role(role.clone())?;
            let creator = self.role(&self.user())?;
            self.put_role(with_membership(&creator, role.id, CREATOR))?;
        }
        self.apply_options(role, options)?;
        let wanted = self.shared.settings().get("createrole_self_grant").unwrap_or_default();
        if wanted.is_empty() || self.rights().user.role.superuser {
            return Ok(());
        }
        let [inherit, set] = ["inherit", "set"].map(|option| Some(wanted.contains(option)));
        self.add_member(&self.user(), name, MembershipOptions { admin: None, inherit, set })
    }

    pub(super) fn alter_role(&mut self, name: &str, options: &RoleOptions) -> Result<()> {
        options.syntax_error.clone().map_or(Ok(()), |error| self.tolerate(error))?;
        if self.skips(name)? {
            return Ok(());
        }
        let role = self.role_to_alter(name)?;
        self.superuser_if(
            role.superuser || options.superuser.is_some(),
            "alter superuser roles or change superuser attribute",
        )?;
        if self.has_limited_create_role() {
            self.require_own_attributes(options, |given| given.is_some())?;
        } else {
            self.superuser_if(
                role.replication || options.replication.is_some(),
                "alter replication roles or change replication attribute",
            )?;
            self.superuser_if(options.bypass_rls.is_some(), "change bypassrls attribute")?;
        }
        let only_password =
            RoleOptions { password: options.password.clone(), user: options.user, ..RoleOptions::default() };
        if role.id != self.rights().user.role.id || *options != only_password {
            self.require_create_role("permission denied")?;
            self.require_managed(&role, "alter")?;
        }
        self.apply_options((*role).clone(), options)
    }

    /// Writes a role with these options.
    fn apply_options(&mut self, mut role: RoleDescriptor, options: &RoleOptions) -> Result<()> {
        if options.inherit == Some(!role.inherit) && self.state.session.catalog.compatibility.is_18() {
            // Since PostgreSQL 16, the attribute is only the default for later grants.
            for group in role.member_of.clone() {
                role.set_membership(Membership {
                    inherit: Some(role.inherits_from(group)),
                    ..role.membership(group)
                });
            }
        }
        for (flag, option) in [
            (&mut role.superuser, options.superuser),
            (&mut role.create_db, options.create_db),
            (&mut role.create_role, options.create_role),
            (&mut role.inherit, options.inherit),
            (&mut role.login, options.login),
            (&mut role.replication, options.replication),
            (&mut role.bypass_rls, options.bypass_rls),
        ] {
            *flag = option.unwrap_or(*flag);
        }
        if let Some(limit) = options.connection_limit {
            if limit < -1 {
                let message = format!("invalid connection limit: {limit}");
                self.tolerate(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message))?;
            }
            role.connection_limit = limit.max(-1);
        }
        if let Some(password) = &options.password {
            role.password =
                password.as_deref().map(|password| self.verifier(password)).transpose()?.flatten();
        }
        if let Some(until) = &options.valid_until {
            // Every session must read the same moment, whatever its time zone and date style.
            let moment = datum::text::from_text(until, Type::TimestampTz.into(), &self.state.session.format);
            role.valid_until = Some(match moment {
                Ok(moment) => {
                    table_key::show(&moment, Type::TimestampTz, datum::settings::default_settings())
                }
                // A text that is no time counts as expired.
                Err(error) => self.tolerate(error).map(|()| until.clone())?,
            });
        }
        let name = role.name.clone();
        self.put_role(role)?;
        let plain = MembershipOptions::default();
        let admin = MembershipOptions { admin: Some(true), ..plain };
        options.in_roles.iter().try_for_each(|group| self.add_member(&name, group, plain))?;
        options.admins.iter().try_for_each(|member| self.add_member(member, &name, admin))?;
        options.members.iter().try_for_each(|member| self.add_member(member, &name, plain))
    }

    /// What is stored for a password: a SCRAM verifier, never the password itself.
    fn verifier(&self, password: &str) -> Result<Option<String>> {
        let warn = |message| self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
        if password.is_empty() {
            self.notice(
                sqlstate::SUCCESSFUL_COMPLETION,
                "empty string is not a valid password, clearing password",
            );
        } else if is_md5_hash(password) {
            warn("MD5 passwords are not supported, clearing password");
        } else {
            let new =
                || Verifier::new(password.as_bytes(), self.node.env.secret_rng().next_u128().to_be_bytes());
            return Ok(Some(Verifier::parse(password).unwrap_or_else(new).to_string()));
        }
        Ok(None)
    }

    pub(super) fn rename_role(&mut self, name: &str, new_name: &str) -> Result<()> {
        let role = self.role_to_alter(name)?;
        let identity = self.shared.identity();
        for (own, what) in [(&identity.session, "session"), (identity.current(), "current")] {
            if own.id == role.id {
                let error =
                    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("{what} user cannot be renamed"));
                if own.id == self.shared.login.session.id {
                    return Err(error);
                }
                self.tolerate(error)?;
            }
        }
        check_prefix(new_name).or_else(|error| self.tolerate(error))?;
        self.check_new_name(new_name)?;
        self.superuser_if(role.superuser, "rename superusers")?;
        self.require_create_role("permission denied to rename role")?;
        self.require_managed(&role, "rename")?;
        // Owners are stored by name. The owner stays the same role, so the privileges do not change.
        for id in self.catalog().owned_by(role.id) {
            if let Some(descriptor) = self.with_owner(id, new_name) {
                self.tx.put_descriptor(id, descriptor)?;
            }
        }
        self.put_role(RoleDescriptor { name: new_name.to_owned(), ..(*role).clone() })
    }

    pub(super) async fn alter_role_set(
        &mut self,
        name: Option<&str>,
        database: Option<&str>,
        setting: Option<&str>,
        value: Option<&[String]>,
    ) -> Result<()> {
        if name.map_or(Ok(false), |name| self.skips(name))? {
            return Ok(());
        }
        let role = name.map(|name| self.role_to_alter(name)).transpose()?;
        let missing =
            |name| Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"));
        let database = match database.map(|name| (name, self.catalog().database(name))) {
            Some((name, None)) => return self.tolerate(missing(name)),
            found => found.and_then(|(_, database)| database).map(|database| database.id),
        };
        match (&role, database) {
            (Some(role), _) if role.superuser => self.superuser_if(true, "alter superusers")?,
            (Some(role), _) if role.id == self.rights().user.role.id => {}
            (Some(role), _) => {
                self.require_create_role("permission denied")?;
                self.require_managed(role, "alter")?;
            }
            (None, Some(database)) => self.rights().require_owner(database)?,
            (None, None) => self.superuser_if(true, "alter settings globally")?,
        }
        self.set_defaults(database, role.map(|role| role.id), setting, value).await
    }

    pub(super) async fn drop_role(&mut self, name: &str, if_exists: bool) -> Result<()> {
        self.require_create_role("permission denied to drop role")?;
        if if_exists && self.catalog().role(name).is_none() {
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("role \"{name}\" does not exist, skipping"));
            return Ok(());
        }
        let (role, identity) = (self.role(name)?, self.shared.identity());
        if [identity.current(), &identity.session, &self.shared.login.session]
            .iter()
            .any(|own| own.id == role.id)
        {
            return Err(Error::new(sqlstate::OBJECT_IN_USE, "current user cannot be dropped"));
        }
        self.superuser_if(role.superuser, "drop superusers")?;
        self.require_managed(&role, "drop")?;
        let needed = |message| Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message);
        if is_required(&role) {
            return Err(needed(format!(
                "cannot drop role {name} because it is required by the database system"
            )));
        }
        if !self.rights().enforced {
            // Programs for the first release drop roles without revoking their privileges.
            self.revoke_everything(role.id, None)?;
        }
        self.give_up_templates(role.id)?;
        let mut dependents = self.role_dependents(role.id);
        dependents.extend(self.large_object_dependents(role.id).await?);
        let subscriptions = self.subscriptions_of(role.id).await?;
        dependents.extend(subscriptions.iter().map(|name| format!("owner of subscription {name}")));
        if !dependents.is_empty() {
            let message = format!("role \"{name}\" cannot be dropped because some objects depend on it");
            return Err(needed(message).detail(dependents.join("\n")));
        }
        let _search = self.catalog().search(role.id);
        let catalog = self.tx.catalog.clone();
        for (id, descriptor) in catalog.naming_role(role.id) {
            match descriptor {
                Descriptor::Role(member) => self.put_role(without_membership(member, role.id))?,
                Descriptor::Settings(_) => self.remove(id)?,
                _ => {}
            }
        }
        self.remove(role.id)
    }

    /// GRANT and REVOKE of roles.
    pub(super) fn grant_roles(&mut self, change: &GrantChange) -> Result<()> {
        let grantor = change.granted_by.as_deref().map(|name| self.role(name)).transpose();
        let grantor = grantor.or_else(|error| self.tolerate(error).map(|()| None))?;
        for (group, _) in &change.privileges {
            if group == "all" && self.catalog().role(group).is_none() {
                // REVOKE ALL FROM a role, without ON.
                return self.tolerate(undefined_role(group));
            }
            self.require_admin(&*self.role(group)?)?;
            let is_other = grantor.as_ref().is_some_and(|grantor| grantor.id != self.rights().user.role.id);
            self.superuser_if(is_other && !change.revoke, "set grantor")?;
            for member in &change.grantees {
                match change.revoke {
                    true => self.remove_member(member, group, change.membership)?,
                    false => self.add_member(member, group, change.membership)?,
                }
            }
        }
        Ok(())
    }

    /// Returns 42501 if the current user may not change the members of a role.
    fn require_admin(&self, group: &RoleDescriptor) -> Result<()> {
        self.superuser_if(group.superuser, "alter superusers")?;
        if (self.manages_roles() && !self.has_limited_create_role()) || self.administers(group.id) {
            return Ok(());
        }
        Err(denied(format!("must have admin option on role \"{}\"", group.name)))
    }

    fn add_member(&mut self, member: &str, group: &str, mut options: MembershipOptions) -> Result<()> {
        let (member, group) = (self.role(member)?, self.role(group)?);
        self.require_admin(&group)?;
        let invalid = |message| self.tolerate(Error::new(sqlstate::INVALID_GRANT_OPERATION, message));
        if group.id == system::DATABASE_OWNER {
            return invalid(format!("role \"{}\" cannot have explicit members", group.name));
        }
        if member.id == system::DATABASE_OWNER {
            return invalid(format!("role \"{}\" cannot be a member of any role", member.name));
        }
        if self.catalog().roles_of(group.id, DescriptorId(0), false).contains(&member.id) {
            return invalid(format!("role \"{}\" is a member of role \"{}\"", group.name, member.name));
        }
        if self.is_own_administration(&member, group.id)
            && with_membership(&member, group.id, CREATOR) == *member
        {
            options.inherit = options.inherit.or(Some(member.inherit));
            options.set = options.set.or(Some(true));
        }
        let next = with_membership(&member, group.id, options);
        if next == *member {
            let message = format!("role \"{}\" is already a member of role \"{}\"", member.name, group.name);
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
            return Ok(());
        }
        self.put_role(next)
    }

    fn remove_member(&mut self, member: &str, group: &str, options: MembershipOptions) -> Result<()> {
        let (member, group) = (self.role(member)?, self.role(group)?);
        if member.member_of.contains(&group.id) {
            return self.put_role(match options == MembershipOptions::default() {
                true if self.is_own_administration(&member, group.id) => {
                    with_membership(&member, group.id, CREATOR)
                }
                true => without_membership(&member, group.id),
                false => with_membership(&member, group.id, options),
            });
        }
        let message = format!("role \"{}\" is not a member of role \"{}\"", member.name, group.name);
        self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
        Ok(())
    }
}

/// The options that are not given stay as they are.
fn with_membership(
    member: &RoleDescriptor,
    group: DescriptorId,
    options: MembershipOptions,
) -> RoleDescriptor {
    let mut next = member.clone();
    if !next.member_of.contains(&group) {
        next.member_of.push(group);
    }
    match options.admin {
        Some(true) if !next.admin_of.contains(&group) => next.admin_of.push(group),
        Some(false) => next.admin_of.retain(|id| *id != group),
        _ => {}
    }
    let old = member.membership(group);
    next.set_membership(Membership {
        group,
        inherit: options.inherit.or(old.inherit),
        set: options.set.unwrap_or(old.set),
    });
    next
}

fn without_membership(member: &RoleDescriptor, group: DescriptorId) -> RoleDescriptor {
    let mut next = member.clone();
    next.admin_of.retain(|id| *id != group);
    next.member_of.retain(|id| *id != group);
    next.set_membership(Membership::plain(group));
    next
}
