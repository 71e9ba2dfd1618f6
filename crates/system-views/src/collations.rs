//! Collations: pg_collation, their views in information_schema, and the columns of other tables that name one.

use std::sync::Arc;

use catalog::system_tables::information_schema::{IS_COLLATION_CHARACTER_SET_APPLICABILITY, IS_COLLATIONS};
use catalog::system_tables::pg_catalog::PG_COLLATION;
use catalog::{CollationDescriptor, DescriptorId, KeyCollations};
use datum::collation::{Collation, DEFAULT_OID};
use datum::{Batch, ColumnType, Datum, Result, Type};

use super::information_schema::names;
use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_COLLATION, pg_collation),
    virtual_table(&IS_COLLATIONS, collations),
    virtual_table(&IS_COLLATION_CHARACTER_SET_APPLICABILITY, applicability),
];

/// The OID of pg_collation.
pub const COLLATION_CLASS: u32 = 3456;

const NAMES: [&str; 3] = ["collation_catalog", "collation_schema", "collation_name"];

/// The predefined collations, and the selected ones of the session's database.
pub fn all<'a>(ctx: &'a VirtualContext<'_>) -> impl Iterator<Item = &'a Arc<CollationDescriptor>> {
    CollationDescriptor::predefined().iter().chain(ctx.objects.collations())
}

/// The OID of the collation of a key with this type.
pub fn of_key(keys: &KeyCollations, at: usize, ty: Type) -> Datum {
    Datum::Oid(keys.get(at).map_or(ty.facts().collation, Collation::oid))
}

/// The columns of information_schema that name the collation of a type. They are NULL for `default`.
pub fn of_type(
    ctx: &VirtualContext<'_>,
    ty: ColumnType,
) -> impl Iterator<Item = (&'static str, Datum)> + use<> {
    let own = ctx.catalog.snapshot.collation_by_id(DescriptorId(ty.collation_oid()));
    own.filter(|own| own.id.0 != DEFAULT_OID)
        .map(|own| names(ctx, NAMES, own.schema, &own.name))
        .into_iter()
        .flatten()
}

fn pg_collation(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_COLLATION);
    let is_wanted = |own: &&Arc<CollationDescriptor>| {
        ctx.keys.admit_oid("oid", own.id.0)
            && ctx.keys.admit_name("collname", &own.name)
            && ctx.keys.admit_oid("collnamespace", own.schema.0)
    };
    for own in all(ctx).filter(is_wanted) {
        let (definition, is_default) = (&own.definition, own.id.0 == DEFAULT_OID);
        let (provider, locale) = super::postgresql_18::provider(ctx.catalog, definition);
        let is_libc = locale.is_none() && !is_default;
        rows.push([
            ("oid", oid(own.id)),
            ("collname", text(&own.name)),
            ("collnamespace", oid(own.schema)),
            ("collowner", ctx.role(&own.owner)),
            ("collprovider", text(if is_default { "d" } else { provider })),
            ("collisdeterministic", Datum::Bool(definition.is_deterministic)),
            ("collencoding", Datum::Int4(-1)),
            ("collcollate", optional(is_libc.then_some(definition.libc_locales().0))),
            ("collctype", optional(is_libc.then_some(definition.libc_locales().1))),
            ("colliculocale", optional(definition.icu_locale.as_ref())),
            ("colllocale", optional(locale)),
            ("collversion", optional(own.version.as_ref())),
        ]);
    }
    Ok(rows.done())
}

fn collations(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_COLLATIONS);
    for own in all(ctx) {
        rows.push(
            names(ctx, NAMES, own.schema, &own.name).into_iter().chain([("pad_attribute", text("NO PAD"))]),
        );
    }
    Ok(rows.done())
}

fn applicability(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_COLLATION_CHARACTER_SET_APPLICABILITY);
    for own in all(ctx) {
        let character_set = [
            ("character_set_catalog", Datum::Null),
            ("character_set_schema", Datum::Null),
            ("character_set_name", text("UTF8")),
        ];
        rows.push(names(ctx, NAMES, own.schema, &own.name).into_iter().chain(character_set));
    }
    Ok(rows.done())
}
