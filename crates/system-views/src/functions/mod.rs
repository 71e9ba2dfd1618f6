//! Functions on the catalog: `pg_get_indexdef`, `format_type`, `pg_table_is_visible`, sizes …
//!
//! [`FUNCTIONS`] lists them all. Unknown OIDs return NULL, as in PostgreSQL, because a client may read the catalog
//! while another one changes it.

mod access;
mod comments;
mod definitions;
mod introspection;

mod lists;
mod measures;
mod names;
mod operators;
mod relations;

use catalog::access::Rights;
use catalog::{DescriptorId, SessionCatalog, Snapshot, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

use crate::definitions::Reader;
use crate::privileges::Inquiry;
pub use names::{named_object, type_name, type_name_with};
pub(crate) use names::{procedure, type_oid};

/// The lists of functions, one per file.
pub static FUNCTIONS: &[&[CatalogFunction]] = &[
    access::FUNCTIONS,
    comments::FUNCTIONS,
    definitions::FUNCTIONS,
    introspection::FUNCTIONS,
    lists::FUNCTIONS,
    measures::FUNCTIONS,
    names::FUNCTIONS,
    relations::FUNCTIONS,
];

/// A built-in function that needs only the catalog and the rights of the current user.
pub struct CatalogFunction {
    /// The name under which expressions call it.
    pub name: &'static str,
    /// Its code.
    body: Body,
}

impl CatalogFunction {
    /// Runs its code, with the key words of the session's version.
    pub fn call(&self, call: &CatalogCall<'_>) -> Result<Datum> {
        sql_eval::keywords::scope(catalog::CatalogView::compatibility(call.catalog).is_18(), || {
            (self.body)(call)
        })
    }
}

type Body = fn(&CatalogCall<'_>) -> Result<Datum>;

const fn function(name: &'static str, body: Body) -> CatalogFunction {
    CatalogFunction { name, body }
}

/// One call of a [`CatalogFunction`].
pub struct CatalogCall<'a> {
    /// The function's name. Some functions share a body.
    pub name: &'a str,
    /// The arguments.
    pub args: &'a [Datum],
    /// The catalog as the session sees it.
    pub catalog: &'a SessionCatalog,
    /// The rights of the current user.
    pub rights: &'a Rights,
    /// The name of the current user.
    pub user: &'a str,
    /// The session, for settings and times.
    pub session: &'a dyn sql_eval::expr::Session,
}

impl<'a> CatalogCall<'a> {
    /// The first `N` arguments.
    fn args<const N: usize>(&self) -> Result<&'a [Datum; N]> {
        self.args.first_chunk().ok_or_else(|| Error::unsupported(format!("function {}()", self.name)))
    }

    /// The first argument as an OID; 0 if it is none.
    fn id(&self) -> DescriptorId {
        self.args.first().map_or(DescriptorId(0), oid)
    }

    /// Whether this optional argument is there, and true.
    fn flag(&self, at: usize) -> bool {
        self.args.get(at).and_then(Datum::as_bool) == Some(true)
    }

    fn snapshot(&self) -> &'a Snapshot {
        &self.catalog.snapshot
    }

    fn reader(&self) -> Reader<'a> {
        Reader { catalog: self.catalog, session: self.session, user: self.user }
    }

    fn inquiry(&self) -> Inquiry<'a> {
        Inquiry { catalog: self.catalog, rights: self.rights }
    }
}

/// An argument as an OID; 0 if it is none.
pub(crate) fn oid(datum: &Datum) -> DescriptorId {
    DescriptorId(datum.as_i64().and_then(|i| u32::try_from(i).ok()).unwrap_or(0))
}

fn optional(text: Option<impl AsRef<str>>) -> Datum {
    text.map_or(Datum::Null, Datum::text)
}

/// The rows of a set-returning function, as an array of records.
fn rows_of(types: &[Type], rows: impl Iterator<Item = Vec<Datum>>) -> Datum {
    Datum::array(Type::Record, rows.map(|fields| Datum::record(fields, types.to_vec())).collect())
}

/// The error for a name that does not exist.
pub(crate) fn missing(code: &'static str, what: &str, name: &Datum) -> Error {
    Error::new(code, format!("{what} \"{}\" does not exist", name.as_str().unwrap_or_default()))
}

/// The same for a relation.
pub(crate) fn missing_relation(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
}

/// The OID of a view's rewrite rule.
pub(crate) fn rule_oid(table: &TableDescriptor) -> u32 {
    0x4000_0000 | table.id.0
}

/// The inverse of [`rule_oid`].
pub(crate) fn view_of_rule(rule: DescriptorId) -> DescriptorId {
    DescriptorId(rule.0 & !0x4000_0000)
}

/// The relation of the session's database whose rule has this OID.
fn table_of_rule(catalog: &SessionCatalog, rule: DescriptorId) -> Option<&TableDescriptor> {
    let table: &TableDescriptor = catalog.snapshot.table_by_id(view_of_rule(rule))?;
    (table.database == catalog.database && rule_oid(table) == rule.0).then_some(table)
}
