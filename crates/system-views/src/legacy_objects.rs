//! The objects whose stored expressions keep the meaning of version 0.2.0 ([`datum::semantics`]), and the statements
//! that give them today's.

use catalog::{CheckDescriptor, Generated, IndexKeyKind, SessionCatalog, TableDescriptor, TypeDescriptor};
use datum::{ColumnType, Result};
use sql::deparse::{self, quote_identifier};
use sql_eval::Expr;
use sql_eval::expr::NoSession;

use crate::definitions::{Reader, qualified_name};

/// An object that may compute other results once it is rebuilt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LegacyObject {
    /// Its kind and name.
    pub name: String,
    /// The statements that rebuild it.
    pub rebuild: String,
}

/// Those of the catalog's database. What a table inherits is rebuilt with its parent, and is not listed.
pub fn legacy_objects(catalog: &SessionCatalog) -> Vec<LegacyObject> {
    let reader = Reader { catalog, session: &NoSession, user: "" };
    let mut found = Vec::new();
    for table in catalog.snapshot.tables(catalog.database) {
        of_table(&reader, table, &mut found);
    }
    for ty in catalog.snapshot.types(catalog.database) {
        of_domain(&reader, ty, &mut found);
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    found
}

fn is_legacy(bound: Result<Expr>) -> bool {
    bound.is_ok_and(|expr| expr.is_legacy())
}

fn of_table(reader: &Reader<'_>, table: &TableDescriptor, found: &mut Vec<LegacyObject>) {
    let catalog = reader.catalog;
    let name = qualified_name(catalog, table.schema, &table.name);
    let differs = |text: &String| is_legacy(sql::bind_table_expr(text, table, catalog));
    let key_differs = |key: &IndexKeyKind| matches!(key, IndexKeyKind::Expression(text, _) if differs(text));
    let mut add = |name, rebuild| found.push(LegacyObject { name, rebuild });
    for index in &table.indexes {
        if index.predicate.iter().any(differs) || index.keys.iter().any(|key| key_differs(&key.what)) {
            let index = qualified_name(catalog, table.schema, &index.name);
            add(format!("index {index}"), format!("REINDEX INDEX {index};"));
        }
    }
    for check in table.checks.iter().filter(|check| !table.inheritance.inherited_checks.contains(&check.oid))
    {
        if differs(&check.expr) {
            let (drop, create) = drop_and_add(reader, check);
            add(
                format!("constraint {} of table {name}", check.name),
                format!("ALTER TABLE {name} {drop}, {create};"),
            );
        }
    }
    for column in table.columns.iter().filter(|c| !table.inheritance.inherited_columns.contains(&c.id)) {
        if let Generated::Stored { expr } = &column.generated
            && differs(expr)
        {
            let (own, ty) =
                (quote_identifier(&column.name), catalog::CatalogView::type_name(catalog, column.ty));
            let (expr, null) =
                (deparse::reprint(expr, one_line(reader)), if column.nullable { "" } else { " NOT NULL" });
            let create = format!("ADD COLUMN {own} {ty}{null} GENERATED ALWAYS AS ({expr}) STORED");
            add(
                format!("column {own} of table {name}"),
                format!("ALTER TABLE {name} DROP COLUMN {own}, {create};"),
            );
        }
    }
    if table.inheritance.key.iter().flat_map(|key| &key.parts).any(key_differs) {
        let key = deparse::partition::key(table, one_line(reader)).unwrap_or_default();
        add(
            format!("partition key of table {name}"),
            format!(
                "CREATE TABLE new_table (LIKE {name} INCLUDING ALL) PARTITION BY {key}; -- then add its partitions, and copy the rows"
            ),
        );
    }
}

fn of_domain(reader: &Reader<'_>, ty: &TypeDescriptor, found: &mut Vec<LegacyObject>) {
    let (Some(domain), catalog) = (ty.domain(), reader.catalog) else { return };
    let name = qualified_name(catalog, ty.schema, &ty.name);
    let base = ColumnType { ty: catalog.snapshot.type_of(ty), ..domain.base };
    for check in
        domain.checks.iter().filter(|check| is_legacy(sql::bind_domain_expr(&check.expr, base, catalog)))
    {
        let (drop, create) = drop_and_add(reader, check);
        found.push(LegacyObject {
            name: format!("constraint {} of domain {name}", check.name),
            rebuild: format!("BEGIN; ALTER DOMAIN {name} {drop}; ALTER DOMAIN {name} {create}; COMMIT;"),
        });
    }
}

fn one_line<'a>(reader: &'a Reader<'a>) -> deparse::Style<'a> {
    deparse::Style { indent: false, ..reader.style(false) }
}

fn drop_and_add(reader: &Reader<'_>, check: &CheckDescriptor) -> (String, String) {
    let (name, definition) =
        (quote_identifier(&check.name), reader.constraint(check.oid, false).unwrap_or_default());
    (format!("DROP CONSTRAINT {name}"), format!("ADD CONSTRAINT {name} {definition}"))
}
