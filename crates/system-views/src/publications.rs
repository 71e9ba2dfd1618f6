//! pg_publication and the tables beside it, and the functions on publications.

use std::sync::Arc;

use catalog::system_tables::pg_catalog::{
    PG_PUBLICATION, PG_PUBLICATION_NAMESPACE, PG_PUBLICATION_REL, PG_PUBLICATION_TABLES,
};
use catalog::{
    ColumnId, DescriptorId, Generated, PublicationDescriptor, PublicationMember, SessionCatalog,
    TableDescriptor,
};
use datum::error::sqlstate;
use datum::semantics::unmarked;
use datum::{Batch, Datum, Result, Type};
use sql::deparse;

use super::definitions::relation_name;
use super::functions::{CatalogCall, missing};
use super::relations::vector;
use super::rows::{Rows, oid, optional, shown_columns, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_PUBLICATION, publication),
    virtual_table(&PG_PUBLICATION_NAMESPACE, publication_namespace),
    virtual_table(&PG_PUBLICATION_REL, publication_rel),
    virtual_table(&PG_PUBLICATION_TABLES, publication_tables),
];

/// The OIDs of pg_publication, pg_publication_rel and pg_publication_namespace.
pub const PUBLICATION_CLASS: u32 = 6104;
pub const MEMBER_CLASS: u32 = 6106;
pub const SCHEMA_MEMBER_CLASS: u32 = 6237;

/// The publications of the session's database.
pub fn all(catalog: &SessionCatalog) -> impl Iterator<Item = &Arc<PublicationDescriptor>> {
    catalog.snapshot.publications(catalog.database)
}

fn publication(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PUBLICATION);
    for publication in all(ctx.catalog) {
        rows.push([
            ("oid", oid(publication.id)),
            ("pubname", text(&publication.name)),
            ("pubowner", ctx.role(&publication.owner)),
            ("puballtables", Datum::Bool(publication.all_tables)),
            ("pubinsert", Datum::Bool(publication.actions.insert)),
            ("pubupdate", Datum::Bool(publication.actions.update)),
            ("pubdelete", Datum::Bool(publication.actions.delete)),
            ("pubtruncate", Datum::Bool(publication.actions.truncate)),
            ("pubviaroot", Datum::Bool(publication.via_root)),
            ("pubgencols", text(if publication.sends_generated { "s" } else { "n" })),
        ]);
    }
    Ok(rows.done())
}

fn publication_namespace(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PUBLICATION_NAMESPACE);
    for publication in all(ctx.catalog) {
        for (schema, own) in &publication.schemas {
            rows.push([("oid", oid(*own)), ("pnpubid", oid(publication.id)), ("pnnspid", oid(*schema))]);
        }
    }
    Ok(rows.done())
}

fn publication_rel(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PUBLICATION_REL);
    for publication in all(ctx.catalog) {
        for (table, member) in publication.tables.iter().filter(|(id, _)| ctx.keys.admit_oid("prrelid", id.0))
        {
            rows.push([
                ("oid", oid(member.oid)),
                ("prpubid", oid(publication.id)),
                ("prrelid", oid(*table)),
                ("prqual", optional(member.filter.as_deref().map(unmarked))),
                ("prattrs", numbers(member.columns.as_deref())),
            ]);
        }
    }
    Ok(rows.done())
}

fn publication_tables(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let (mut rows, reader) = (Rows::new(&PG_PUBLICATION_TABLES), ctx.reader());
    for publication in all(ctx.catalog) {
        for table in ctx.catalog.snapshot.publication_targets(publication) {
            let (columns, filter) = subset(publication, table);
            let sent =
                shown_columns(table).filter(|it| columns.as_ref().is_none_or(|ids| ids.contains(&it.id)));
            rows.push([
                ("pubname", text(&publication.name)),
                ("schemaname", ctx.schema_name(table.schema)),
                ("tablename", text(&table.name)),
                ("attnames", Datum::array(Type::Name, sent.map(|column| text(&column.name)).collect())),
                ("rowfilter", optional(filter.map(|filter| deparse::reprint(filter, reader.style(false))))),
            ]);
        }
    }
    Ok(rows.done())
}

/// A subscriber copies the columns and rows that this function names.
pub fn pg_get_publication_tables(call: &CatalogCall<'_>) -> Result<Datum> {
    let (snapshot, name) = (&call.catalog.snapshot, call.args.first().cloned().unwrap_or_default());
    let publication = snapshot.publication(call.catalog.database, name.as_str().unwrap_or_default());
    let publication = publication.ok_or_else(|| missing(sqlstate::UNDEFINED_OBJECT, "publication", &name))?;
    let rows = snapshot.publication_targets(publication).into_iter().map(|table| {
        let (columns, filter) = subset(publication, table);
        let fields = vec![oid(table.id), numbers(columns.as_deref()), optional(filter)];
        Datum::record(fields, vec![Type::Oid, Type::Int2Vector, Type::NodeTree])
    });
    Ok(Datum::array(Type::Record, rows.collect()))
}

/// The column list and the row filter that count for a table.
fn subset<'a>(
    publication: &'a PublicationDescriptor,
    table: &TableDescriptor,
) -> (Option<Vec<ColumnId>>, Option<&'a str>) {
    let member: Option<&PublicationMember> =
        publication.tables.get(&table.id).filter(|_| !publication.schemas.contains_key(&table.schema));
    // pg_attribute has the hidden columns of row TTL and of regions, but no stream sends them.
    let without_hidden = || -> Option<Vec<ColumnId>> {
        table.addressable_hidden_columns().next()?;
        let sent =
            table.columns.iter().filter(|it| !it.hidden && !matches!(it.generated, Generated::Stored { .. }));
        Some(sent.map(|column| column.id).collect())
    };
    let columns = member.and_then(|member| member.columns.clone()).or_else(without_hidden);
    (columns, member.and_then(|member| member.filter.as_deref()).map(unmarked))
}

fn numbers(columns: Option<&[ColumnId]>) -> Datum {
    columns
        .map_or(Datum::Null, |ids| vector(Type::Int2, ids.iter().map(|id| Datum::Int2(*id as i16)).collect()))
}

/// pg_describe_object for a publication, and for a table or a schema in one.
pub fn describe(catalog: &SessionCatalog, id: DescriptorId) -> Option<String> {
    all(catalog).find_map(|publication| {
        let what = if publication.id == id {
            return Some(format!("publication {}", publication.name));
        } else if let Some((table, _)) = publication.tables.iter().find(|(_, member)| member.oid == id) {
            let table = catalog.snapshot.table_by_id(*table)?;
            format!("table {}", relation_name(catalog, table.schema, &table.name))
        } else {
            let (schema, _) = publication.schemas.iter().find(|(_, own)| **own == id)?;
            format!("schema {}", catalog.snapshot.schema_by_id(*schema)?.name)
        };
        Some(format!("publication of {what} in publication {}", publication.name))
    })
}
