//! The rows and values that differ under `compatibility = 'postgresql-18'`.
//! [`catalog::system_tables::postgresql_18`] has the differences of the columns.

use catalog::access::{Acl, Privileges};
use catalog::{
    CheckDescriptor, DescriptorId, NotNull, RoleDescriptor, SessionCatalog, TableDescriptor, system,
};
use datum::collation::Definition;
use datum::{ColumnType, Datum, Type};
use sql::deparse::quote_identifier;

use super::rows::{oid, text, zero};

/// The value of a new column that a row does not fill.
pub fn default(column: &str, ty: Type) -> Datum {
    match column {
        // Each replication slot outlasts the loss of a node.
        "conenforced" | "failover" => Datum::Bool(true),
        "leader_pid" | "range_empty_frac" => Datum::Null,
        _ if ty == Type::Float8 => Datum::Float8(0.0),
        _ => zero(ty),
    }
}

/// The value of a column in its new type.
pub fn retyped(old: &Datum, ty: ColumnType) -> Datum {
    match old {
        // The default of a statistics target was -1, and is NULL.
        Datum::Int4(number) => {
            i16::try_from(*number).ok().filter(|it| *it >= 0).map_or(Datum::Null, Datum::Int2)
        }
        Datum::Bool(is_on) => text(if *is_on { "t" } else { "f" }),
        _ => {
            let parse = |old: &str| datum::text::from_text(old, ty, datum::settings::default_settings()).ok();
            old.as_str().and_then(parse).unwrap_or_default()
        }
    }
}

/// Monitors choose the columns of pg_stat_statements by the version of its extension.
pub fn extension_version(catalog: &SessionCatalog, extension: &datum::extensions::Extension) -> &'static str {
    if extension.name == "pg_stat_statements" && catalog.compatibility.is_18() {
        "1.12"
    } else {
        extension.version
    }
}

/// An access control list as a session sees it. PostgreSQL 15 has no privilege MAINTAIN.
pub fn acl(catalog: &SessionCatalog, stored: &Acl) -> Acl {
    let mut shown = stored.clone();
    if catalog.compatibility.is_18() {
        shown.let_owner_maintain();
    } else {
        shown.0.iter_mut().for_each(|item| item.privileges = item.privileges - Privileges::MAINTAIN);
        shown.0.retain(|item| !item.privileges.is_empty());
    }
    shown
}

/// A predefined role that PostgreSQL 15 lacks is listed there only while a membership names it.
pub fn shows_role(catalog: &SessionCatalog, role: &RoleDescriptor) -> bool {
    catalog.compatibility.is_18()
        || !system::ROLES_SINCE_16.contains(&role.id)
        || !role.member_of.is_empty()
        || catalog.snapshot.roles().any(|member| member.member_of.contains(&role.id))
}

/// The letter of a collation's provider, and its locale unless that is one of the C library.
pub fn provider<'d>(catalog: &SessionCatalog, definition: &'d Definition) -> (&'static str, Option<&'d str>) {
    match (definition.icu_locale.as_deref(), definition.builtin_locale()) {
        (Some(locale), _) => ("i", Some(locale)),
        (None, Some(locale)) if catalog.compatibility.is_18() => ("b", Some(locale)),
        _ => ("c", None),
    }
}

/// The CHECK constraints of a table. In PostgreSQL 15, a NOT NULL that is not validated is one of them.
pub fn checks<'t>(catalog: &SessionCatalog, table: &'t TableDescriptor) -> Vec<&'t CheckDescriptor> {
    let is_18 = catalog.compatibility.is_18();
    table.checks.iter().filter(|check| !is_18 || table.not_null_column(check).is_none()).collect()
}

/// Whether an index belongs to an exclusion constraint. pg_dump 15 would drop WITHOUT OVERLAPS from any other kind.
pub fn is_exclusion(catalog: &SessionCatalog, index: &catalog::IndexDescriptor) -> bool {
    index.is_exclusion() && !(index.rules.without_overlaps && catalog.compatibility.is_18())
}

/// A NOT NULL constraint as an object of the catalog.
pub struct NotNullObject {
    pub oid: DescriptorId,
    pub constraint: NotNull,
    pub column_name: String,
    pub is_valid: bool,
}

/// The NOT NULL constraints of a table. In PostgreSQL 15 they are no objects.
pub fn not_nulls(catalog: &SessionCatalog, table: &TableDescriptor) -> Vec<NotNullObject> {
    if !catalog.compatibility.is_18() {
        return Vec::new();
    }
    let object = |oid: DescriptorId, constraint: NotNull, is_valid: bool| {
        let column_name = table.columns[table.column_ordinal(constraint.column)?].name.clone();
        Some(NotNullObject { oid, constraint, column_name, is_valid })
    };
    let valid = table.not_null_constraints().into_iter();
    let valid =
        valid.filter_map(|constraint| object(table.not_null_oid(constraint.column), constraint, true));
    let others = table.checks.iter().filter_map(|check| object(check.oid, table.as_not_null(check)?, false));
    valid.chain(others).collect()
}

/// One of them by its OID, with its table.
pub fn not_null_by_oid(
    catalog: &SessionCatalog,
    id: DescriptorId,
) -> Option<(&TableDescriptor, NotNullObject)> {
    catalog.snapshot.owners(catalog.database, &[id]).tables().find_map(|table| {
        let found = not_nulls(catalog, table).into_iter().find(|it| it.oid == id)?;
        Some((&**table, found))
    })
}

impl NotNullObject {
    /// The result of pg_get_constraintdef.
    pub fn definition(&self) -> String {
        let inheritance = if self.constraint.no_inherit { " NO INHERIT" } else { "" };
        let validity = if self.is_valid { "" } else { " NOT VALID" };
        format!("NOT NULL {}{inheritance}{validity}", quote_identifier(&self.column_name))
    }

    /// Its own columns of pg_constraint.
    pub fn columns(&self, catalog: &SessionCatalog, table: &TableDescriptor) -> [(&'static str, Datum); 6] {
        let passes_on = |parent: &TableDescriptor| {
            let all = not_nulls(catalog, parent);
            all.iter().any(|it| it.column_name == self.column_name && !it.constraint.no_inherit)
        };
        let parents = catalog.snapshot.parents(table).filter(|parent| passes_on(parent)).count();
        [
            ("oid", oid(self.oid)),
            ("convalidated", Datum::Bool(self.is_valid)),
            ("conkey", Datum::array(Type::Int2, vec![Datum::Int2(self.constraint.column as i16)])),
            ("conislocal", Datum::Bool(parents == 0 || self.constraint.is_local && !table.is_partition())),
            ("coninhcount", Datum::Int4(parents as i32)),
            ("connoinherit", Datum::Bool(self.constraint.no_inherit)),
        ]
    }
}
