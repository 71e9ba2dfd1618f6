//! The views of information_schema about domains and composite types.

use catalog::system_tables::information_schema::*;
use catalog::{DescriptorId, DomainDescriptor, TypeDescriptor};
use datum::{Batch, ColumnType, Datum, Result};

use super::information_schema::{names, shown, type_columns, udt};
use super::rows::{Rows, shown_columns, text, yes};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&IS_ATTRIBUTES, attributes),
    virtual_table(&IS_COLUMN_DOMAIN_USAGE, column_domain_usage),
    virtual_table(&IS_DOMAINS, domains),
    virtual_table(&IS_DOMAIN_CONSTRAINTS, domain_constraints),
    virtual_table(&IS_DOMAIN_UDT_USAGE, domain_udt_usage),
    virtual_table(&IS_USER_DEFINED_TYPES, user_defined_types),
];

const DOMAIN: [&str; 3] = ["domain_catalog", "domain_schema", "domain_name"];
const UDT: [&str; 3] = ["udt_catalog", "udt_schema", "udt_name"];

fn all_domains<'a>(
    ctx: &'a VirtualContext<'_>,
) -> impl Iterator<Item = (&'a TypeDescriptor, &'a DomainDescriptor)> {
    ctx.objects.types().filter_map(|ty| Some((&**ty, ty.domain()?)))
}

/// The catalog, schema and name of a type under these column names.
fn type_names(
    ctx: &VirtualContext<'_>,
    columns: [&'static str; 3],
    ty: ColumnType,
) -> [(&'static str, Datum); 3] {
    let (schema, name) = udt(ctx, ty);
    [(columns[0], ctx.database_name()), (columns[1], schema), (columns[2], name)]
}

fn domains(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_DOMAINS);
    for (ty, domain) in all_domains(ctx) {
        let own = [("domain_default", shown(ctx, domain.default.as_deref())?), ("dtd_identifier", text("1"))];
        // Unlike the other views, this one has the name of an array type.
        let array = domain
            .base
            .element()
            .filter(|_| datum::Type::from_oid(ctx.catalog.snapshot.type_oid(domain.base)).is_some());
        let array = array.map(|_| ("data_type", text(domain.base.ty.to_string())));
        let names =
            names(ctx, DOMAIN, ty.schema, &ty.name).into_iter().chain(type_names(ctx, UDT, domain.base));
        rows.push(
            names
                .chain(type_columns(domain.base))
                .chain(super::collations::of_type(ctx, domain.base))
                .chain(own)
                .chain(array),
        );
    }
    Ok(rows.done())
}

fn domain_constraints(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_DOMAIN_CONSTRAINTS);
    for (ty, domain) in all_domains(ctx) {
        for check in &domain.checks {
            let own = names(
                ctx,
                ["constraint_catalog", "constraint_schema", "constraint_name"],
                ty.schema,
                &check.name,
            );
            let deferral = [("is_deferrable", yes(false)), ("initially_deferred", yes(false))];
            rows.push(own.into_iter().chain(names(ctx, DOMAIN, ty.schema, &ty.name)).chain(deferral));
        }
    }
    Ok(rows.done())
}

fn domain_udt_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_DOMAIN_UDT_USAGE);
    for (ty, domain) in all_domains(ctx) {
        rows.push(names(ctx, DOMAIN, ty.schema, &ty.name).into_iter().chain(type_names(
            ctx,
            UDT,
            domain.base,
        )));
    }
    Ok(rows.done())
}

fn column_domain_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_COLUMN_DOMAIN_USAGE);
    let (snapshot, viewer) = (&ctx.catalog.snapshot, ctx.viewer()?);
    for table in ctx.objects.tables() {
        for column in shown_columns(table).filter(|column| viewer.sees_column(table.id, column.id)) {
            let Some(ty) = column.ty.domain().and_then(|oid| snapshot.type_by_id(DescriptorId(oid))) else {
                continue;
            };
            let own = names(ctx, ["table_catalog", "table_schema", "table_name"], table.schema, &table.name);
            let name = [("column_name", text(&column.name))];
            rows.push(own.into_iter().chain(names(ctx, DOMAIN, ty.schema, &ty.name)).chain(name));
        }
    }
    Ok(rows.done())
}

fn attributes(ctx: &VirtualContext<'_>) -> Result<Batch> {
    const ATTRIBUTE_UDT: [&str; 3] = ["attribute_udt_catalog", "attribute_udt_schema", "attribute_udt_name"];
    let mut rows = Rows::new(&IS_ATTRIBUTES);
    for ty in ctx.objects.types() {
        for field in ty.composite().iter().flat_map(|composite| &composite.fields) {
            let own = [
                ("attribute_name", text(&field.name)),
                ("ordinal_position", Datum::Int4(field.id as i32)),
                ("is_nullable", yes(true)),
                ("dtd_identifier", text(field.id.to_string())),
                ("is_derived_reference_attribute", yes(false)),
            ];
            let names = names(ctx, UDT, ty.schema, &ty.name).into_iter().chain(type_names(
                ctx,
                ATTRIBUTE_UDT,
                field.ty,
            ));
            rows.push(
                names
                    .chain(type_columns(field.ty))
                    .chain(super::collations::of_type(ctx, field.ty))
                    .chain(own),
            );
        }
    }
    Ok(rows.done())
}

fn user_defined_types(ctx: &VirtualContext<'_>) -> Result<Batch> {
    const NAMES: [&str; 3] =
        ["user_defined_type_catalog", "user_defined_type_schema", "user_defined_type_name"];
    let mut rows = Rows::new(&IS_USER_DEFINED_TYPES);
    for ty in ctx.objects.types().filter(|ty| ty.composite().is_some()) {
        let own = [("user_defined_type_category", text("STRUCTURED")), ("is_instantiable", yes(true))];
        rows.push(names(ctx, NAMES, ty.schema, &ty.name).into_iter().chain(own));
    }
    Ok(rows.done())
}
