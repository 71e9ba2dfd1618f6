//! The functions that ask about privileges: `has_table_privilege` and its relatives, `pg_has_role` and
//! `row_security_active`. As in PostgreSQL, an unknown name is an error, and an unknown OID returns NULL.

use catalog::access::{Authority, Object, ObjectKind, PUBLIC, Privileges, Rights};
use catalog::{CatalogView, ColumnId, DescriptorId, SessionCatalog, names, system};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};

use super::functions::{missing, missing_relation, oid, procedure, type_name, type_oid};
use super::procs::{function_name, functions_named};
use super::rows::shown_columns;

/// The attribute numbers of PostgreSQL's system columns. They have the privileges of their table.
const SYSTEM_COLUMNS: std::ops::RangeInclusive<i64> = -6..=-1;

/// A list such as `SELECT, UPDATE WITH GRANT OPTION`. One of its items is enough.
#[derive(Default)]
struct PrivilegeList {
    held: Privileges,
    grantable: Privileges,
}

impl PrivilegeList {
    fn parse(list: &str, known: Privileges) -> Result<PrivilegeList> {
        let mut asked = PrivilegeList::default();
        for item in list.split(',') {
            let (name, with_option) = split_option(item, &[" WITH GRANT OPTION"]);
            let one = match Privileges::named(&name) {
                Some(one) if known.has(one) => one,
                // PostgreSQL still accepts this former privilege on tables. No role has it.
                None if name == "RULE" && known.has(ObjectKind::Table.privileges()) => Privileges::NONE,
                _ => return Err(unrecognized(item)),
            };
            let set = if with_option { &mut asked.grantable } else { &mut asked.held };
            *set = *set | one;
        }
        Ok(asked)
    }

    fn is_met_by(&self, (held, grantable): (Privileges, Privileges)) -> bool {
        held.has_any(self.held) || grantable.has_any(self.grantable)
    }
}

/// An item of a list in upper case, without its option, and whether it has one.
fn split_option(item: &str, options: &[&str]) -> (String, bool) {
    let upper = item.trim().to_ascii_uppercase();
    match options.iter().find_map(|option| upper.strip_suffix(option)) {
        Some(name) => (name.to_owned(), true),
        None => (upper, false),
    }
}

fn unrecognized(item: &str) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("unrecognized privilege type: \"{}\"", item.trim()))
}

/// A built-in object without stored privileges. It has the defaults of its kind.
fn built_in(kind: ObjectKind) -> Object<'static> {
    let (id, owner) = (DescriptorId(0), system::ROOT);
    Object { id, kind, noun: "", name: "", owner, schema: Some(system::PG_CATALOG), database: None }
}

/// The session that asks.
pub struct Inquiry<'a> {
    /// Its catalog, which finds the names.
    pub catalog: &'a SessionCatalog,
    /// Its rights.
    pub rights: &'a Rights,
}

impl Inquiry<'_> {
    /// `has_…_privilege([role,] object, [column,] privileges)`, where `what` is the middle of the name.
    pub fn has_privilege(&self, what: &str, args: &[Datum]) -> Result<Datum> {
        let (role, args) = match args {
            [role, rest @ ..] if rest.len() == if what == "column" { 3 } else { 2 } => (Some(role), rest),
            all => (None, all),
        };
        let role = match role {
            Some(Datum::Text(name)) if name == "public" => PUBLIC,
            Some(role) => self.role(role)?,
            None => self.rights.user.role.id,
        };
        // Where privileges are not checked, each role has them all.
        let other = (role != self.rights.user.role.id).then(|| self.rights.of(role));
        let who = other.as_ref().unwrap_or(&self.rights.user);
        let [object, column @ .., list] = args else { return Ok(Datum::Null) };
        let list = list.as_str().unwrap_or_default();
        let answer = match what {
            "table" | "sequence" | "any_column" | "column" => {
                self.on_relation(who, what, object, column.first(), list)?
            }
            "parameter" => Some(on_parameter(who, list)?),
            "tablespace" => on_tablespace(who, object, list)?,
            _ => {
                let (kind, object) = self.object(what, object)?;
                let asked = PrivilegeList::parse(list, kind.privileges())?;
                object.map(|object| asked.is_met_by(self.rights.privileges(who, &object)))
            }
        };
        Ok(answer.map_or(Datum::Null, Datum::Bool))
    }

    /// `pg_has_role([role,] group, privileges)`. Memberships are facts, also where privileges are not checked.
    ///
    /// # Errors
    /// 42501 in a read of the past if the answer was another one then. Policies and views decide by it, so either answer
    /// could show too much.
    pub fn has_role(&self, args: &[Datum]) -> Result<Datum> {
        let now = self.has_role_now(args)?;
        if let Some(rights) = self.rights.earlier()
            && (Inquiry { catalog: self.catalog, rights }).has_role_now(args)?.as_bool() != now.as_bool()
        {
            let message = "permission denied to read the past: a membership that it asks for has changed";
            return Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message));
        }
        Ok(now)
    }

    fn has_role_now(&self, args: &[Datum]) -> Result<Datum> {
        let (role, group, list) = match args {
            [role, group, list] => (self.role(role)?, self.role(group)?, list),
            [group, list] => (self.rights.user.role.id, self.role(group)?, list),
            _ => return Ok(Datum::Null),
        };
        let who = self.rights.checked(role);
        let mut found = false;
        for item in list.as_str().unwrap_or_default().split(',') {
            let (name, with_option) = split_option(item, &[" WITH ADMIN OPTION", " WITH GRANT OPTION"]);
            found |= match name.as_str() {
                "MEMBER" | "USAGE" | "SET" if with_option => self.rights.is_admin(&who, group),
                "MEMBER" => self.rights.is_member(&who, group),
                "SET" => self.rights.may_become(&who, group),
                "USAGE" => who.has_role(group),
                _ => return Err(unrecognized(item)),
            };
        }
        Ok(Datum::Bool(found))
    }

    /// `row_security_active(table)`: whether policies limit the current user.
    pub fn row_security_active(&self, table: &Datum) -> Result<Datum> {
        Ok(Datum::Bool(self.rights.policies(&self.rights.user, self.relation_id(table)?).is_some()))
    }

    fn role(&self, role: &Datum) -> Result<DescriptorId> {
        let Datum::Text(name) = role else { return Ok(oid(role)) };
        let found = self.catalog.snapshot.role(name).map(|found| found.id);
        found.ok_or_else(|| missing(sqlstate::UNDEFINED_OBJECT, "role", role))
    }

    /// Returns 42501 if a name has a schema that the current user may not use.
    pub fn require_schema_of(&self, name: &Datum) -> Result<()> {
        if let Some(name) = name.as_str().filter(|_| !self.rights.user.unrestricted)
            && let [.., schema, _] = names::name_parts(name).as_slice()
            && let Some(schema) = self.catalog.schema(schema)
            && self.catalog.temporary != Some(schema.id)
        {
            self.rights.require(schema.id, Privileges::USAGE)?;
        }
        Ok(())
    }

    fn relation_id(&self, relation: &Datum) -> Result<DescriptorId> {
        let Datum::Text(name) = relation else { return Ok(oid(relation)) };
        self.require_schema_of(relation)?;
        names::regclass(self.catalog, name).ok_or_else(|| missing_relation(name))
    }

    /// A table, view or sequence. An index counts as a table without grants.
    fn relation(&self, id: DescriptorId) -> Option<Object<'_>> {
        match self.catalog.snapshot.index_by_oid(id) {
            Some((table, index)) => Some(Object { id, name: &index.name, ..self.rights.object(table.id)? }),
            None => self
                .rights
                .object(id)
                .filter(|found| matches!(found.kind, ObjectKind::Table | ObjectKind::Sequence)),
        }
    }

    fn on_relation(
        &self,
        who: &Authority,
        what: &str,
        relation: &Datum,
        column: Option<&Datum>,
        list: &str,
    ) -> Result<Option<bool>> {
        let relation = self.relation(self.relation_id(relation)?);
        let known = match what {
            "table" => ObjectKind::Table.privileges() | Privileges::MAINTAIN,
            "sequence" => ObjectKind::Sequence.privileges(),
            _ => ObjectKind::ON_COLUMNS,
        };
        let asked = PrivilegeList::parse(list, known)?;
        let Some(relation) = relation else { return Ok(None) };
        if what == "sequence" && relation.kind != ObjectKind::Sequence {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a sequence", relation.name),
            ));
        }
        let privileges = match column {
            Some(column) if !column.as_i64().is_some_and(|number| SYSTEM_COLUMNS.contains(&number)) => {
                let Some(column) = self.column(&relation, column)? else { return Ok(None) };
                self.rights.column_privileges(who, &relation, Some(column))
            }
            None if what == "any_column" => self.rights.column_privileges(who, &relation, None),
            _ => self.rights.privileges(who, &relation),
        };
        // A superuser also has the privileges of tables on a sequence.
        Ok(Some(asked.is_met_by(if who.unrestricted { (known, known) } else { privileges })))
    }

    fn column(&self, relation: &Object<'_>, column: &Datum) -> Result<Option<ColumnId>> {
        let Some(table) = self.catalog.snapshot.table_by_id(relation.id) else { return Ok(None) };
        let Some(name) = column.as_str() else {
            return Ok(shown_columns(table).map(|c| c.id).find(|id| Some(i64::from(*id)) == column.as_i64()));
        };
        match shown_columns(table).find(|c| c.name == name) {
            Some(found) => Ok(Some(found.id)),
            None => Err(Error::new(
                sqlstate::UNDEFINED_COLUMN,
                format!("column \"{name}\" of relation \"{}\" does not exist", table.name),
            )),
        }
    }

    /// An object that is not a relation, and the kind that has the same privileges.
    fn object(&self, what: &str, object: &Datum) -> Result<(ObjectKind, Option<Object<'_>>)> {
        let (catalog, snapshot) = (self.catalog, &self.catalog.snapshot);
        let id = |code, noun, by_name: &dyn Fn(&str) -> Option<u32>| match object.as_str() {
            Some(name) => by_name(name).map(DescriptorId).ok_or_else(|| missing(code, noun, object)),
            None => Ok(oid(object)),
        };
        let stored = |kind, id| (kind, self.rights.object(id).filter(|found| found.kind == kind));
        let usable = |exists: bool| (ObjectKind::Type, exists.then(|| built_in(ObjectKind::Type)));
        Ok(match what {
            "schema" => {
                let by_name = |name: &str| snapshot.schema(catalog.database, name).map(|found| found.id.0);
                stored(ObjectKind::Schema, id(sqlstate::INVALID_SCHEMA_NAME, "schema", &by_name)?)
            }
            "database" => {
                let by_name = |name: &str| snapshot.database(name).map(|found| found.id.0);
                stored(ObjectKind::Database, id(sqlstate::INVALID_CATALOG_NAME, "database", &by_name)?)
            }
            "type" => {
                self.require_schema_of(object)?;
                let id = id(sqlstate::UNDEFINED_OBJECT, "type", &|_| type_oid(catalog, object))?;
                // An array type has the privileges of its element type.
                let found = snapshot.type_by_id(id).or_else(|| snapshot.type_by_array_id(id));
                match found.filter(|ty| ty.database == catalog.database) {
                    Some(ty) => stored(ObjectKind::Type, ty.id),
                    None => usable(type_name(catalog, id.0).is_some()),
                }
            }
            "function" => {
                let by_name = |name: &str| {
                    let own = sql::routine_of_text(name, catalog).ok().flatten().map(|routine| routine.id.0);
                    own.or_else(|| procedure(name)).or_else(|| Some(functions_named(name).first()?.0))
                };
                let id = id(sqlstate::UNDEFINED_FUNCTION, "function", &by_name)?;
                let own = catalog.snapshot.routine_by_id(id).and_then(|_| catalog.snapshot.object(id));
                (
                    ObjectKind::Function,
                    own.or_else(|| function_name(id.0).map(|name| Object::function(id.0, name))),
                )
            }
            "language" => {
                let languages = super::types::LANGUAGES;
                let by_name =
                    |name: &str| languages.iter().find(|found| found.1 == name).map(|found| found.0);
                let id = id(sqlstate::UNDEFINED_OBJECT, "language", &by_name)?;
                usable(languages.iter().any(|found| found.0 == id.0))
            }
            // There are no foreign servers and no foreign-data wrappers.
            _ => {
                let noun = if what == "server" { "server" } else { "foreign-data wrapper" };
                id(sqlstate::UNDEFINED_OBJECT, noun, &|_| None)?;
                usable(false)
            }
        })
    }
}

/// There is no GRANT on tablespaces, so only their owner has privileges.
fn on_tablespace(who: &Authority, tablespace: &Datum, list: &str) -> Result<Option<bool>> {
    let is_it =
        |(id, name): &(u32, &str)| tablespace.as_str().map_or(oid(tablespace).0 == *id, |text| text == *name);
    let exists = super::cluster::TABLESPACES.iter().any(is_it);
    if !exists && tablespace.as_str().is_some() {
        return Err(missing(sqlstate::UNDEFINED_OBJECT, "tablespace", tablespace));
    }
    PrivilegeList::parse(list, Privileges::CREATE)?;
    Ok(exists.then(|| who.has_role(system::ROOT)))
}

/// There is no GRANT on settings, so only superusers have privileges.
fn on_parameter(who: &Authority, list: &str) -> Result<bool> {
    let is_known = |item: &&str| {
        matches!(split_option(item, &[" WITH GRANT OPTION"]).0.as_str(), "SET" | "ALTER SYSTEM")
    };
    list.split(',').find(|item| !is_known(item)).map_or(Ok(who.unrestricted), |item| Err(unrecognized(item)))
}
