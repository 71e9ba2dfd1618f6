//! GRANT and REVOKE on objects, and ALTER DEFAULT PRIVILEGES.

use std::sync::Arc;

use catalog::access::{Acl, AclItem, DefaultPrivileges, Object, ObjectKind, PUBLIC, Privileges, Rights};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::denied;
use sql::statement::{Grant, GrantChange, GrantObjects};

use super::Ddl;
use super::authorize::require_member;

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_GRANT_OPERATION, message)
}

/// Whether an error is about the privileges that a statement names. Nothing has been written then.
pub(super) fn is_mistake(error: &Error) -> bool {
    use sqlstate::*;
    [INVALID_GRANT_OPERATION, SYNTAX_ERROR, UNDEFINED_COLUMN, DEPENDENT_OBJECTS_STILL_EXIST]
        .contains(&error.code())
}

/// Privileges that a statement names for one list.
#[derive(Clone, Copy)]
pub(super) struct PrivilegeRequest {
    pub privileges: Privileges,
    /// ALL PRIVILEGES: it is no surprise if the grantor has only some.
    all: bool,
}

/// The privilege with this name, or `all`. It must be one of `valid`.
fn wanted(name: &str, valid: Privileges, noun: &str) -> Result<PrivilegeRequest> {
    if name == "all" {
        return Ok(PrivilegeRequest { privileges: valid, all: true });
    }
    if name == "rule" || name == "maintain" && !valid.has(Privileges::MAINTAIN) {
        // PostgreSQL 15 still accepts the first.
        return Ok(PrivilegeRequest { privileges: Privileges::NONE, all: false });
    }
    let unknown = || Error::new(sqlstate::SYNTAX_ERROR, format!("unrecognized privilege type \"{name}\""));
    let privileges = Privileges::named(name).ok_or_else(unknown)?;
    match valid.has(privileges) {
        true => Ok(PrivilegeRequest { privileges, all: false }),
        false => Err(invalid(format!("invalid privilege type {privileges:?} for {noun}"))),
    }
}

/// The privileges of a statement that have no columns.
pub(super) fn on_whole(change: &GrantChange, valid: Privileges, noun: &str) -> Result<PrivilegeRequest> {
    let mut names = change.privileges.iter().filter(|(_, columns)| columns.is_empty());
    names.try_fold(PrivilegeRequest { privileges: Privileges::NONE, all: false }, |sum, (name, _)| {
        wanted(name, valid, noun)
            .map(|more| PrivilegeRequest { privileges: sum.privileges | more.privileges, ..more })
    })
}

pub(super) fn noun_of(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::Database => "database",
        ObjectKind::Schema => "schema",
        ObjectKind::Table => "table",
        ObjectKind::Sequence => "sequence",
        ObjectKind::Type => "type",
        ObjectKind::Function => "function",
    }
}

/// Changes one list of an object.
pub(super) struct Editor<'a> {
    pub rights: &'a Rights,
    pub owner: DescriptorId,
    /// For the list of a column: that of its table. Its grant options count too.
    pub above: &'a Acl,
}

impl Editor<'_> {
    /// The grant options that a role has by a list.
    fn options(&self, acl: &Acl, role: DescriptorId) -> Privileges {
        let roles = self.rights.checked(role).roles;
        if roles.contains(&self.owner) {
            Privileges(u16::MAX)
        } else {
            acl.of(&roles).1 | self.above.of(&roles).1
        }
    }

    pub fn revoke(&self, acl: &mut Acl, item: AclItem, cascade: bool) -> Result<()> {
        acl.revoke(item, cascade, &|acl, role| self.options(acl, role))
    }

    /// The role in whose name the current user grants, and which of `wanted` it can grant.
    pub fn grantor(&self, acl: &Acl, wanted: Privileges) -> (DescriptorId, Privileges) {
        let user = self.rights.checked(self.rights.user.role.id);
        let own = |role: DescriptorId| {
            let items = acl.0.iter().chain(&self.above.0).filter(|item| item.grantee == role);
            let first = if role == self.owner { wanted } else { Privileges::NONE };
            (role, items.fold(first, |all, item| all | item.grantable) & wanted)
        };
        // Of equal roles the first one counts.
        let best =
            user.roles.iter().rev().map(|role| own(*role)).max_by_key(|(_, options)| options.0.count_ones());
        match best {
            Some(best) if !user.unrestricted && (self.rights.enforced || best.1 == wanted) => best,
            _ => (self.owner, wanted),
        }
    }

    /// Grants or revokes in the name of `grantor`.
    pub fn apply(
        &self,
        acl: &mut Acl,
        change: &GrantChange,
        grantees: &[DescriptorId],
        (grantor, privileges): (DescriptorId, Privileges),
    ) -> Result<()> {
        let none = Privileges::NONE;
        for grantee in grantees.iter().copied() {
            let grantable = if change.grant_option { privileges } else { none };
            let item = AclItem { grantee, grantor, privileges, grantable };
            if change.revoke {
                self.revoke(acl, AclItem { privileges: privileges - grantable, ..item }, change.cascade)?;
                continue;
            }
            if change.grant_option {
                self.check_option(acl, item)?;
            }
            acl.grant(item);
        }
        Ok(())
    }

    /// A grant option must not keep itself alive when its source is revoked.
    fn check_option(&self, acl: &Acl, new: AclItem) -> Result<()> {
        if new.grantee == PUBLIC {
            return Err(invalid("grant options can only be granted to roles"));
        }
        let mut without = acl.clone();
        for item in acl.0.iter().filter(|item| item.grantee == new.grantee) {
            self.revoke(&mut without, AclItem { privileges: Privileges::NONE, ..*item }, true)?;
        }
        match self.options(&without, new.grantor).has(new.grantable) {
            true => Ok(()),
            false => Err(invalid("grant options cannot be granted back to your own grantor")),
        }
    }
}

impl Ddl<'_> {
    /// The id of a role that gets something, or loses it.
    pub(super) fn grantee(&self, name: &str) -> Result<DescriptorId> {
        if name == "public" { Ok(PUBLIC) } else { Ok(self.role(name)?.id) }
    }

    /// GRANT, REVOKE, ALTER DEFAULT PRIVILEGES.
    pub(super) async fn grant(&mut self, Grant { change, objects }: &Grant) -> Result<()> {
        change.syntax_error.clone().map_or(Ok(()), |error| self.tolerate(error))?;
        if let GrantObjects::Roles = objects {
            return self.grant_roles(change);
        }
        let (rights, catalog) = (self.rights(), self.tx.catalog.clone());
        let grantees = change.grantees.iter().map(|name| self.grantee(name)).collect::<Result<Vec<_>>>()?;
        if rights.enforced && change.granted_by.as_ref().is_some_and(|name| *name != rights.user.role.name) {
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "grantor must be current user"));
        }
        let (kind, found): (ObjectKind, Vec<Object<'_>>) = match objects {
            GrantObjects::Roles => return Ok(()),
            GrantObjects::LargeObjects(oids) => {
                return self.grant_large_objects(oids, change, &grantees).await;
            }
            GrantObjects::Others(error) => return self.tolerate(error.clone()),
            GrantObjects::Defaults { kind, roles, schemas } => {
                return self.grant_defaults(change, &grantees, *kind, roles, schemas).await;
            }
            GrantObjects::Functions(all) => {
                match all.iter().map(|(name, types)| function(name, types.as_deref())).collect() {
                    Ok(found) => (ObjectKind::Function, found),
                    Err(error) => return self.tolerate(error),
                }
            }
            GrantObjects::Named(kind, ids) => {
                (*kind, ids.iter().filter_map(|id| catalog.object(*id)).collect())
            }
            GrantObjects::All(kind, only, schemas) => {
                schemas.iter().try_for_each(|schema| rights.require(*schema, Privileges::USAGE))?;
                if schemas
                    .iter()
                    .any(|id| catalog.object(*id).is_some_and(|schema| schema.database.is_none()))
                {
                    self.tolerate(Error::unsupported("a privilege on all objects of a system schema"))?;
                }
                let _searches: Vec<Search> = schemas.iter().map(|id| catalog.search(*id)).collect();
                let all = catalog.descriptors().filter_map(|(id, _)| catalog.object(id));
                let all = all.filter(|o| {
                    only.is_none_or(|only| (only.noun() == "procedure") == (o.noun == "procedure"))
                });
                (
                    *kind,
                    all.filter(|o| o.kind == *kind && o.schema.is_some_and(|id| schemas.contains(&id)))
                        .collect(),
                )
            }
        };
        for object in &found {
            match self.grant_on(object, kind, change, &grantees) {
                Err(error) if is_mistake(&error) => self.tolerate(error)?,
                done => {
                    done?;
                    continue;
                }
            }
            self.grant_valid_parts(object, kind, change, &grantees)?;
        }
        Ok(())
    }

    /// Grants or revokes each privilege alone, and skips the invalid ones. Dependent privileges are revoked too.
    fn grant_valid_parts(
        &mut self,
        object: &Object<'_>,
        kind: ObjectKind,
        change: &GrantChange,
        grantees: &[DescriptorId],
    ) -> Result<()> {
        for (name, columns) in &change.privileges {
            for columns in columns.chunks(1).chain(columns.is_empty().then_some(&[][..])) {
                let privileges = vec![(name.clone(), columns.to_vec())];
                let part = GrantChange { privileges, cascade: true, ..change.clone() };
                for grantee in grantees.chunks(1) {
                    match self.grant_on(object, kind, &part, grantee) {
                        Err(error) if is_mistake(&error) => {}
                        done => done?,
                    }
                }
            }
        }
        Ok(())
    }

    /// The privileges that a statement can name. GRANT ALL gives MAINTAIN only where the catalog shows it.
    fn privileges_of(&self, kind: ObjectKind, change: &GrantChange) -> Privileges {
        let grants_all = !change.revoke && change.privileges.iter().any(|(name, _)| name == "all");
        let has_maintain =
            kind == ObjectKind::Table && (!grants_all || self.state.session.catalog.compatibility.is_18());
        if has_maintain { kind.privileges() | Privileges::MAINTAIN } else { kind.privileges() }
    }

    fn warn(&self, code: &'static str, message: String) {
        self.shared.notice(Severity::Warning, Error::new(code, message));
    }

    /// `kind`: what the statement calls the object.
    fn grant_on(
        &mut self,
        object: &Object<'_>,
        kind: ObjectKind,
        change: &GrantChange,
        grantees: &[DescriptorId],
    ) -> Result<()> {
        let rights = self.rights();
        let valid = self.privileges_of(object.kind, change);
        let mut whole = on_whole(change, valid | kind.privileges(), noun_of(object.kind))?;
        if !whole.all && !valid.has(whole.privileges) {
            let message =
                format!("sequence \"{}\" only supports USAGE, SELECT, and UPDATE privileges", object.name);
            self.warn(sqlstate::INVALID_GRANT_OPERATION, message);
        }
        whole.privileges = whole.privileges & valid;
        let columns = self.on_columns(object, change)?;
        let mut access = self.catalog().access_in(self.database(), object.id).cloned().unwrap_or_default();
        let old = self.catalog().acl(self.database(), object).into_owned();
        let editor = Editor { rights: &rights, owner: object.owner, above: &old };
        let held = |column| {
            let (held, grantable) = rights.column_privileges(&rights.user, object, Some(column));
            held | grantable
        };
        if !whole.privileges.is_empty() {
            let (editor, mut acl) = (Editor { above: &Acl::default(), ..editor }, old.clone());
            if valid.has(Privileges::MAINTAIN) && self.state.session.catalog.compatibility.is_18() {
                acl.let_owner_maintain();
            }
            let granted = editor.grantor(&acl, whole.privileges);
            // No column has the id 0.
            if held(0).is_empty() {
                return Err(object.denied());
            }
            self.warn_of_rest(change, whole, granted.1, &format!("\"{}\"", object.name));
            editor.apply(&mut acl, change, grantees, granted)?;
            access.acl = Some(acl);
        }
        if change.revoke {
            for (_, acl) in &mut access.columns {
                let granted = editor.grantor(acl, whole.privileges & ObjectKind::ON_COLUMNS);
                editor.apply(acl, change, grantees, granted)?;
            }
        }
        for (column, name, wanted) in columns {
            let what = format!("column \"{name}\" of relation \"{}\"", object.name);
            if held(column).is_empty() {
                return Err(denied(format!("permission denied for {what}")));
            }
            let mut acl = access.column(column).cloned().unwrap_or_default();
            let granted = editor.grantor(&acl, wanted.privileges);
            self.warn_of_rest(change, wanted, granted.1, &what);
            editor.apply(&mut acl, change, grantees, granted)?;
            access.columns.retain(|(id, _)| *id != column);
            access.columns.push((column, acl));
        }
        access.columns.sort_by_key(|(id, _)| *id);
        self.put_access_here(object, access)
    }

    /// The privileges of a statement on single columns.
    fn on_columns<'c>(
        &self,
        object: &Object<'_>,
        change: &'c GrantChange,
    ) -> Result<Vec<(ColumnId, &'c str, PrivilegeRequest)>> {
        let mut found = Vec::new();
        for (privilege, columns) in change.privileges.iter().filter(|(_, columns)| !columns.is_empty()) {
            let table = self.catalog().table_by_id(object.id).filter(|_| object.kind == ObjectKind::Table);
            let table = table.ok_or_else(|| invalid("column privileges are only valid for relations"))?;
            let wanted = wanted(privilege, ObjectKind::ON_COLUMNS, "column")?;
            for name in columns {
                let column = table.columns.iter().find(|c| c.name == *name && c.is_addressable());
                found.push((
                    column.ok_or_else(|| super::alter::undefined_column(table, name))?.id,
                    name.as_str(),
                    wanted,
                ));
            }
        }
        Ok(found)
    }

    /// Warns if the grantor lacks grant options.
    pub(super) fn warn_of_rest(
        &self,
        change: &GrantChange,
        wanted: PrivilegeRequest,
        done: Privileges,
        what: &str,
    ) {
        let amount = match done {
            Privileges::NONE => "no",
            _ if !wanted.all && done != wanted.privileges => "not all",
            _ => return,
        };
        match change.revoke {
            true => self.warn(
                sqlstate::PRIVILEGE_NOT_REVOKED,
                format!("{amount} privileges could be revoked for {what}"),
            ),
            false => self.warn(
                sqlstate::PRIVILEGE_NOT_GRANTED,
                format!("{amount} privileges were granted for {what}"),
            ),
        }
    }

    /// ALTER DEFAULT PRIVILEGES.
    async fn grant_defaults(
        &mut self,
        change: &GrantChange,
        grantees: &[DescriptorId],
        kind: ObjectKind,
        roles: &[String],
        schemas: &[DescriptorId],
    ) -> Result<()> {
        if change.privileges.iter().any(|(_, columns)| !columns.is_empty()) {
            return Err(invalid("default privileges cannot be set for columns"));
        }
        if kind == ObjectKind::Schema && !schemas.is_empty() {
            return Err(invalid("cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS"));
        }
        let noun = if kind == ObjectKind::Table { "relation" } else { noun_of(kind) };
        let privileges = on_whole(change, self.privileges_of(kind, change), noun)?.privileges;
        let (rights, database, user) = (self.rights(), self.database(), [self.user()]);
        let schemas: Vec<_> =
            if schemas.is_empty() { vec![None] } else { schemas.iter().copied().map(Some).collect() };
        for role in if roles.is_empty() { &user[..] } else { roles } {
            let role = self.role(role)?;
            if !rights.user.has_role(role.id) {
                require_member(&rights, &role)?;
            }
            for schema in schemas.iter().copied() {
                let old = self
                    .catalog()
                    .defaults_of(database, role.id)
                    .find(|d| (d.kind, d.schema) == (kind, schema))
                    .cloned();
                let mut next = match old {
                    Some(old) => (*old).clone(),
                    None => {
                        let (id, acl) = (self.next_id().await?, plain_defaults(kind, role.id, schema));
                        DefaultPrivileges { id, database, role: role.id, schema, kind, acl }
                    }
                };
                let editor = Editor { rights: &rights, owner: role.id, above: &Acl::default() };
                editor.apply(&mut next.acl, change, grantees, (role.id, privileges))?;
                self.put_defaults(next)?;
            }
        }
        Ok(())
    }

    /// Writes default privileges, or removes them if they change nothing.
    pub(super) fn put_defaults(&mut self, mut next: DefaultPrivileges) -> Result<()> {
        next.acl = next.acl.sorted();
        if next.acl == plain_defaults(next.kind, next.role, next.schema) {
            return if self.catalog().get(next.id).is_some() { self.tx.remove(next.id) } else { Ok(()) };
        }
        self.put(next.id, Descriptor::DefaultPrivileges(Arc::new(next)))
    }
}

/// The default privileges of a role before it has changed them.
fn plain_defaults(kind: ObjectKind, role: DescriptorId, schema: Option<DescriptorId>) -> Acl {
    if schema.is_some() { Acl::default() } else { kind.default_acl(role).sorted() }
}

/// The built-in function with this name and these types of arguments.
fn function(name: &str, types: Option<&[u32]>) -> Result<Object<'static>> {
    let (schema, last) = name.rsplit_once('.').unwrap_or(("", name));
    let mut found = system_views::functions_named(last);
    // Only the functions of extensions are in other schemas than pg_catalog.
    let is_of_extension =
        |oid: u32| datum::extensions::of_member(oid).is_some() || last == sql::RESET_STATEMENTS;
    found.retain(|(oid, ..)| schema.is_empty() || is_of_extension(*oid));
    found.retain(|(_, _, args)| types.is_none_or(|types| types == args));
    match found.as_slice() {
        [(oid, name, _)] => Ok(Object::function(*oid, name)),
        [] => Err(Error::new(
            sqlstate::UNDEFINED_FUNCTION,
            format!("could not find a function named \"{name}\" with these arguments"),
        )),
        _ => Err(Error::new(sqlstate::AMBIGUOUS_FUNCTION, format!("function name \"{name}\" is not unique"))
            .hint("Specify the argument list to select the function unambiguously.")),
    }
}
