//! The views of information_schema that say which columns, tables and routines an object uses. Each shows a
//! part of pg_depend, for the used objects that the current user owns.

use catalog::system_tables::information_schema::*;
use catalog::{DescriptorId, RelationKind, RoutineDescriptor, TableDescriptor};
use datum::{Batch, Datum, Result};

use super::depend::{ATTRDEF, CLASS, CONSTRAINT, NORMAL, Object, PROC, REWRITE, edges};
use super::information_schema::{TABLE, names};
use super::relations::attrdef_oid;
use super::rows::{Rows, text};
use super::{SystemTable, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&IS_CHECK_CONSTRAINT_ROUTINE_USAGE, |ctx| {
        usage(ctx, &IS_CHECK_CONSTRAINT_ROUTINE_USAGE, check, |ctx, used| routine(ctx, used, SPECIFIC))
    }),
    virtual_table(&IS_COLUMN_COLUMN_USAGE, |ctx| usage(ctx, &IS_COLUMN_COLUMN_USAGE, generated, column)),
    virtual_table(&IS_ROUTINE_ROUTINE_USAGE, |ctx| {
        let caller: Describe = |ctx, user| routine(ctx, user, SPECIFIC);
        usage(ctx, &IS_ROUTINE_ROUTINE_USAGE, caller, |ctx, used| routine(ctx, used, ROUTINE))
    }),
    virtual_table(&IS_ROUTINE_TABLE_USAGE, |ctx| usage(ctx, &IS_ROUTINE_TABLE_USAGE, caller, table)),
    virtual_table(&IS_VIEW_COLUMN_USAGE, |ctx| {
        let user: Describe = |ctx, rule| view(ctx, rule, ["view_catalog", "view_schema", "view_name"]);
        usage(ctx, &IS_VIEW_COLUMN_USAGE, user, column)
    }),
    virtual_table(&IS_VIEW_ROUTINE_USAGE, |ctx| {
        let user: Describe = |ctx, rule| view(ctx, rule, TABLE);
        usage(ctx, &IS_VIEW_ROUTINE_USAGE, user, |ctx, used| routine(ctx, used, SPECIFIC))
    }),
];

const SPECIFIC: Columns = ["specific_catalog", "specific_schema", "specific_name"];
const ROUTINE: Columns = ["routine_catalog", "routine_schema", "routine_name"];

/// The columns for the database, the schema and the name of an object.
type Columns = [&'static str; 3];
type Values = Vec<(&'static str, Datum)>;
/// The columns for one end of a dependency; `None` if it is another kind of object.
type Describe = fn(&VirtualContext<'_>, Object) -> Option<Values>;

fn usage(ctx: &VirtualContext<'_>, view: &SystemTable, user: Describe, used: Describe) -> Result<Batch> {
    let (mut rows, viewer) = (Rows::new(view), ctx.viewer()?);
    for (from, to, _) in edges(ctx).into_iter().filter(|(_, to, kind)| *kind == NORMAL && viewer.owns(to.1)) {
        if let Some(used) = used(ctx, to)
            && let Some(user) = user(ctx, from)
        {
            rows.push(user.into_iter().chain(used));
        }
    }
    Ok(rows.done())
}

fn as_table<'a>(ctx: &VirtualContext<'a>, Object(class, id, _): Object) -> Option<&'a TableDescriptor> {
    ctx.catalog.snapshot.table_by_id(id).filter(|_| class == CLASS).map(|table| &**table)
}

fn as_routine<'a>(ctx: &VirtualContext<'a>, Object(class, id, _): Object) -> Option<&'a RoutineDescriptor> {
    ctx.catalog.snapshot.routine_by_id(id).filter(|_| class == PROC).map(|routine| &**routine)
}

fn table(ctx: &VirtualContext<'_>, object: Object) -> Option<Values> {
    as_table(ctx, object).map(|table| names(ctx, TABLE, table.schema, &table.name).to_vec())
}

fn column(ctx: &VirtualContext<'_>, object: Object) -> Option<Values> {
    let column = as_table(ctx, object)?.columns.iter().find(|column| column.id == object.2)?;
    let mut values = table(ctx, object)?;
    values.push(("column_name", text(&column.name)));
    Some(values)
}

/// A routine by its specific name.
fn routine(ctx: &VirtualContext<'_>, object: Object, columns: Columns) -> Option<Values> {
    let found = as_routine(ctx, object)?;
    Some(names(ctx, columns, found.schema, &format!("{}_{}", found.name, found.id.0)).to_vec())
}

/// A routine by both of its names.
fn caller(ctx: &VirtualContext<'_>, object: Object) -> Option<Values> {
    let (found, mut values) = (as_routine(ctx, object)?, routine(ctx, object, SPECIFIC)?);
    values.extend(names(ctx, ROUTINE, found.schema, &found.name));
    Some(values)
}

/// The view of a rule.
fn view(ctx: &VirtualContext<'_>, Object(class, rule, _): Object, columns: Columns) -> Option<Values> {
    let found = ctx.catalog.snapshot.table_by_id(super::functions::view_of_rule(rule))?;
    let is_view = class == REWRITE && matches!(found.kind, RelationKind::View { .. });
    is_view.then(|| names(ctx, columns, found.schema, &found.name).to_vec())
}

fn check(ctx: &VirtualContext<'_>, Object(class, id, _): Object) -> Option<Values> {
    let has_id = |oid: DescriptorId| class == CONSTRAINT && oid == id;
    let owners = ctx.catalog.snapshot.owners(ctx.catalog.database, &[id]);
    let of_table =
        owners.tables().find_map(|t| Some((t.schema, &t.checks.iter().find(|c| has_id(c.oid))?.name)));
    let (schema, name) = of_table.or_else(|| {
        owners
            .types()
            .find_map(|ty| Some((ty.schema, &ty.domain()?.checks.iter().find(|c| has_id(c.oid))?.name)))
    })?;
    Some(names(ctx, ["constraint_catalog", "constraint_schema", "constraint_name"], schema, name).to_vec())
}

/// The generated column of an expression in pg_attrdef.
fn generated(ctx: &VirtualContext<'_>, Object(class, id, _): Object) -> Option<Values> {
    if class != ATTRDEF {
        return None;
    }
    let mut owners = ctx.catalog.snapshot.owners(ctx.catalog.database, &[id]).tables();
    let found = owners.find_map(|t| t.columns.iter().find(|c| attrdef_oid(t, c.id) == Datum::Oid(id.0)))?;
    Some(vec![("dependent_column", text(&found.name))])
}
