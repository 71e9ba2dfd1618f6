//! Access control lists as text: `grantee=privileges/grantor`. The grantee of PUBLIC is empty, and `*` after a
//! privilege is its grant option.

use catalog::access::{Acl, AclItem, PUBLIC, Privileges};
use catalog::{ColumnId, DescriptorId, SessionCatalog, Snapshot};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

/// A role's name in an item. Quoted if it has other characters than letters, digits and underscores.
fn role_name(snapshot: &Snapshot, role: DescriptorId) -> String {
    match snapshot.role_by_id(role).map(|role| &role.name) {
        Some(name) if name.chars().all(is_plain) => name.clone(),
        Some(name) => format!("\"{}\"", name.replace('"', "\"\"")),
        None => role.0.to_string(),
    }
}

fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

fn item_text(snapshot: &Snapshot, item: &AclItem) -> String {
    let mut out = if item.grantee == PUBLIC { String::new() } else { role_name(snapshot, item.grantee) };
    out.push('=');
    for (one, letter, _) in item.privileges.each() {
        out.push(letter);
        out.extend(item.grantable.has(one).then_some('*'));
    }
    format!("{out}/{}", role_name(snapshot, item.grantor))
}

/// A list as an array of text.
pub fn shown(snapshot: &Snapshot, acl: &Acl) -> Datum {
    Datum::array(Type::Text, acl.0.iter().map(|item| Datum::text(item_text(snapshot, item))).collect())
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
    let owner = role_name(&catalog.snapshot, owner);
    let public = (!to_public.is_empty()).then(|| Datum::text(format!("={to_public}/{owner}")));
    let owners = (!own.is_empty()).then(|| Datum::text(format!("{owner}={own}/{owner}")));
    Ok(Datum::array(Type::Text, public.into_iter().chain(owners).collect()))
}

/// The rows of aclexplode: grantor, grantee, privilege and grant option.
///
/// # Errors
/// 22P02 for text that is not an item, 42704 for an unknown role, 22004 for NULL.
pub fn explode(snapshot: &Snapshot, items: &[Datum]) -> Result<Vec<Vec<Datum>>> {
    let mut rows = Vec::new();
    for item in items {
        let text = item.as_str().ok_or_else(|| {
            Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "ACL arrays must not contain null values")
        })?;
        let item = parse(text).ok_or_else(|| {
            Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, format!("invalid ACL item: \"{text}\""))
        })?;
        let (grantor, grantee) = (role_oid(snapshot, &item.grantor)?, role_oid(snapshot, &item.grantee)?);
        for (privilege, grantable) in item.privileges {
            let (grantor, grantee) = (Datum::Oid(grantor), Datum::Oid(grantee));
            rows.push(vec![grantor, grantee, Datum::text(privilege), Datum::Bool(grantable)]);
        }
    }
    Ok(rows)
}

/// The inverse of [`role_name`].
fn role_oid(snapshot: &Snapshot, name: &str) -> Result<u32> {
    if name.is_empty() {
        return Ok(PUBLIC.0);
    }
    let found = snapshot.role(name).map(|role| role.id.0).or_else(|| name.parse().ok());
    found.ok_or_else(|| Error::new(sqlstate::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist")))
}

/// An item of an access control list, with the names of its roles.
#[derive(Debug, PartialEq)]
pub struct ParsedItem {
    /// Empty for PUBLIC.
    pub grantee: String,
    /// The role that has granted the privileges.
    pub grantor: String,
    /// The name of each privilege, and its grant option.
    pub privileges: Vec<(&'static str, bool)>,
}

/// Reads `grantee=privileges/grantor`. Returns `None` for any other text.
pub fn parse(text: &str) -> Option<ParsedItem> {
    let (grantee, rest) = split_name(text)?;
    let (letters, rest) = rest.strip_prefix('=')?.split_once('/')?;
    let (grantor, _) = split_name(rest).filter(|(name, rest)| !name.is_empty() && rest.is_empty())?;
    let mut privileges: Vec<(&str, bool)> = Vec::new();
    for letter in letters.chars() {
        match letter {
            '*' => privileges.last_mut()?.1 = true,
            's' => privileges.push(("SET", false)),
            'A' => privileges.push(("ALTER SYSTEM", false)),
            _ => privileges.push((Privileges::lettered(letter)?.each().next()?.2, false)),
        }
    }
    Some(ParsedItem { grantee, grantor, privileges })
}

/// The name at the start of a text, and the rest of the text.
fn split_name(text: &str) -> Option<(String, &str)> {
    let Some(mut rest) = text.strip_prefix('"') else {
        let (name, rest) = text.split_at(text.find(|c| !is_plain(c)).unwrap_or(text.len()));
        return Some((name.to_owned(), rest));
    };
    let mut name = String::new();
    loop {
        let (part, after) = rest.split_once('"')?;
        name.push_str(part);
        let Some(more) = after.strip_prefix('"') else { return Some((name, after)) };
        name.push('"');
        rest = more;
    }
}
