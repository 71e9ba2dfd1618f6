//! Access control lists as arrays of [`aclitem`], which has the names of the roles.

use catalog::access::{Acl, AclItem, PUBLIC, Privileges};
use catalog::{ColumnId, DescriptorId, SessionCatalog, Snapshot, system};
use datum::builtin::aclitem::{self, Item};
use datum::error::{invalid, sqlstate};
use datum::{Datum, Error, Result};

/// The privileges on parameters, which only PostgreSQL has.
const ON_PARAMETERS: [(char, &str); 2] = [('s', "SET"), ('A', "ALTER SYSTEM")];

/// A role's name in an item, or its OID if it does not exist.
fn role_name(snapshot: &Snapshot, role: DescriptorId) -> String {
    snapshot.role_by_id(role).map_or_else(|| role.0.to_string(), |found| found.name.clone())
}

fn item(snapshot: &Snapshot, grantee: DescriptorId, grantor: DescriptorId, held: Vec<(char, bool)>) -> Datum {
    let grantee = if grantee == PUBLIC { String::new() } else { role_name(snapshot, grantee) };
    Item { grantee, grantor: role_name(snapshot, grantor), privileges: held }.value()
}

/// A list as an array.
pub fn shown(snapshot: &Snapshot, acl: &Acl) -> Datum {
    let shown = |own: &AclItem| {
        let held = own.privileges.each().map(|(one, letter, _)| (letter, own.grantable.has(one)));
        item(snapshot, own.grantee, own.grantor, held.collect())
    };
    Datum::array(aclitem::TYPE, acl.0.iter().map(shown).collect())
}

/// The same for a list that may be one of a table.
pub fn shown_to(catalog: &SessionCatalog, acl: &Acl) -> Datum {
    shown(&catalog.snapshot, &super::postgresql_18::acl(catalog, acl))
}

/// pg_class.relacl: NULL until the first GRANT or REVOKE.
pub fn of_relation(catalog: &SessionCatalog, id: DescriptorId) -> Datum {
    let acl = catalog.snapshot.access_in(catalog.database, id).and_then(|access| access.acl.as_ref());
    acl.map_or(Datum::Null, |acl| shown_to(catalog, acl))
}

/// proacl and similar columns: NULL until the first GRANT or REVOKE.
pub fn of_object(catalog: &SessionCatalog, id: DescriptorId) -> Datum {
    let acl = catalog.snapshot.access_in(catalog.database, id).and_then(|access| access.acl.as_ref());
    acl.map_or(Datum::Null, |acl| shown(&catalog.snapshot, acl))
}

/// pg_attribute.attacl: NULL if the column has no privileges of its own.
pub fn of_column(catalog: &SessionCatalog, table: DescriptorId, column: ColumnId) -> Datum {
    let snapshot = &catalog.snapshot;
    let acl = snapshot.access_in(catalog.database, table).and_then(|access| access.column(column));
    acl.filter(|acl| !acl.0.is_empty()).map_or(Datum::Null, |acl| shown(snapshot, acl))
}

/// pg_namespace.nspacl. NULL would hide that PUBLIC may use some schemas from the beginning.
pub fn of_schema(catalog: &SessionCatalog, id: DescriptorId) -> Datum {
    let snapshot = &catalog.snapshot;
    match snapshot.object(id).filter(|schema| schema.is_open_schema()) {
        Some(schema) => shown(snapshot, &snapshot.acl(catalog.database, &schema)),
        None => of_object(catalog, id),
    }
}

/// pg_database.datacl. NULL would hide that PUBLIC may not create temporary tables in the templates.
pub fn of_database(catalog: &SessionCatalog, id: DescriptorId) -> Datum {
    let snapshot = &catalog.snapshot;
    match snapshot.object(id).filter(|database| database.is_template()) {
        Some(database) => {
            let mut acl = snapshot.acl(id, &database).into_owned();
            // PostgreSQL lists PUBLIC first.
            acl.0.sort_by_key(|item| item.grantee != PUBLIC);
            shown(snapshot, &acl)
        }
        None => of_object(catalog, id),
    }
}

/// acldefault("char", oid): the default privileges on an object of this kind, also of kinds that only PostgreSQL has.
pub fn default(catalog: &SessionCatalog, kind: &str, owner: DescriptorId) -> Result<Datum> {
    let (to_public, own) = match kind {
        "c" => ("", ""),
        "r" if catalog.compatibility.is_18() => ("", "arwdDxtm"),
        "r" => ("", "arwdDxt"),
        "s" => ("", "rwU"),
        "d" => ("Tc", "CTc"),
        "f" => ("X", "X"),
        "l" | "T" => ("U", "U"),
        "L" => ("", "rw"),
        "n" => ("", "UC"),
        "p" => ("", "sA"),
        "t" => ("", "C"),
        "F" | "S" => ("", "U"),
        _ => return Err(Error::internal(format!("unrecognized objtype abbreviation: {kind}"))),
    };
    let lists = [(PUBLIC, to_public), (owner, own)].into_iter().filter(|(_, letters)| !letters.is_empty());
    let items = lists.map(|(grantee, letters)| {
        item(&catalog.snapshot, grantee, owner, letters.chars().map(|letter| (letter, false)).collect())
    });
    Ok(Datum::array(aclitem::TYPE, items.collect()))
}

/// The input of aclitem. As in PostgreSQL, the grantor is the first superuser if the text has none.
///
/// # Errors
/// 22P02 for text that is not an item, 42704 for an unknown role.
pub fn read(snapshot: &Snapshot, text: &str) -> Result<Datum> {
    let mut item = Item::parse(text)?;
    if item.grantor.is_empty() {
        item.grantor = role_name(snapshot, system::ROOT);
    }
    let names = [&item.grantee, &item.grantor];
    match names.into_iter().find(|name| !name.is_empty() && snapshot.role(name).is_none()) {
        Some(name) => Err(no_role(name)),
        None => Ok(item.value()),
    }
}

/// makeaclitem: `roles` are the grantee and the grantor, and commas separate the `names` of the privileges.
///
/// # Errors
/// 22023 for an unknown privilege.
pub fn make(snapshot: &Snapshot, roles: [DescriptorId; 2], names: &str, grantable: bool) -> Result<Datum> {
    let held = names.split(',').map(str::trim).map(|name| {
        let own = Privileges::named(name).and_then(|one| one.each().next()).map(|(_, letter, _)| letter);
        let other = ON_PARAMETERS.iter().find(|(_, known)| known.eq_ignore_ascii_case(name));
        let letter = own.or(other.map(|(letter, _)| *letter));
        letter
            .map(|letter| (letter, grantable))
            .ok_or_else(|| invalid(format!("unrecognized privilege type: \"{name}\"")))
    });
    Ok(item(snapshot, roles[0], roles[1], held.collect::<Result<_>>()?))
}

/// The rows of aclexplode: grantor, grantee, privilege and grant option.
///
/// # Errors
/// 42704 for an unknown role, and those of [`aclitem::items`].
pub fn explode(snapshot: &Snapshot, list: &Datum) -> Result<Vec<Vec<Datum>>> {
    let mut rows = Vec::new();
    for item in aclitem::items(list)? {
        let (grantor, grantee) = (role_oid(snapshot, &item.grantor)?, role_oid(snapshot, &item.grantee)?);
        for (letter, grantable) in item.privileges {
            let (grantor, grantee) = (Datum::Oid(grantor), Datum::Oid(grantee));
            let name = privilege_name(letter).map_or(Datum::Null, Datum::text);
            rows.push(vec![grantor, grantee, name, Datum::Bool(grantable)]);
        }
    }
    Ok(rows)
}

fn privilege_name(letter: char) -> Option<&'static str> {
    let own = Privileges::lettered(letter).and_then(|one| one.each().next()).map(|(.., name)| name);
    own.or_else(|| ON_PARAMETERS.iter().find(|(known, _)| *known == letter).map(|(_, name)| *name))
}

/// The inverse of [`role_name`].
fn role_oid(snapshot: &Snapshot, name: &str) -> Result<u32> {
    if name.is_empty() {
        return Ok(PUBLIC.0);
    }
    snapshot.role(name).map(|role| role.id.0).or_else(|| name.parse().ok()).ok_or_else(|| no_role(name))
}

fn no_role(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
}
