//! information_schema: the views of the SQL standard, as PostgreSQL implements them. Precisions are as in PostgreSQL:
//! in bits for integers, in digits for numeric. Most views list only the objects that the current user owns or has
//! privileges on.

use catalog::access::Object;
use catalog::system_tables::information_schema::*;
use catalog::*;
use datum::{Batch, ColumnType, Datum, Result, Type};

use super::procs::PROCS;
use super::rows::{Rows, optional, shown_columns, shown_indexes, text, yes};
use super::views::is_table;
use super::{VirtualContext, VirtualTable, postgresql_18, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&IS_SCHEMATA, schemata),
    virtual_table(&IS_TABLES, tables),
    virtual_table(&IS_COLUMNS, columns),
    virtual_table(&IS_VIEWS, views),
    virtual_table(&IS_TABLE_CONSTRAINTS, table_constraints),
    virtual_table(&IS_KEY_COLUMN_USAGE, key_column_usage),
    virtual_table(&IS_CONSTRAINT_COLUMN_USAGE, constraint_column_usage),
    virtual_table(&IS_CONSTRAINT_TABLE_USAGE, constraint_table_usage),
    virtual_table(&IS_REFERENTIAL_CONSTRAINTS, referential_constraints),
    virtual_table(&IS_CHECK_CONSTRAINTS, check_constraints),
    virtual_table(&IS_SEQUENCES, sequences),
    virtual_table(&IS_ROUTINES, routines),
    virtual_table(&IS_PARAMETERS, super::routines::parameters),
    virtual_table(&IS_CHARACTER_SETS, character_sets),
    virtual_table(&IS_ELEMENT_TYPES, element_types),
    virtual_table(&IS_INFORMATION_SCHEMA_CATALOG_NAME, catalog_name),
    virtual_table(&IS_COLUMN_UDT_USAGE, column_udt_usage),
    virtual_table(&IS_VIEW_TABLE_USAGE, view_table_usage),
];

/// The schema of all built-in objects.
const CATALOG: &str = "pg_catalog";

/// The names of a relation's database, its schema, and the relation, in columns with these names (`table_catalog` …).
pub fn names<'a>(
    ctx: &VirtualContext<'_>,
    prefix: [&'a str; 3],
    schema: DescriptorId,
    name: &str,
) -> [(&'a str, Datum); 3] {
    let [a, b, c] = prefix;
    [(a, ctx.database_name()), (b, ctx.schema_name(schema)), (c, text(name))]
}

/// The columns that name a table.
pub const TABLE: [&str; 3] = ["table_catalog", "table_schema", "table_name"];
const CONSTRAINT: [&str; 3] = ["constraint_catalog", "constraint_schema", "constraint_name"];

fn schemata(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_SCHEMATA);
    let viewer = ctx.viewer()?;
    for schema in ctx.schemas().filter(|schema| viewer.sees(schema.id)) {
        rows.push([
            ("catalog_name", ctx.database_name()),
            ("schema_name", text(&schema.name)),
            ("schema_owner", text(&schema.owner)),
        ]);
    }
    Ok(rows.done())
}

fn tables(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_TABLES);
    let viewer = ctx.viewer()?;
    for table in ctx.tables().filter(|table| viewer.sees(table.id) && table.materialized.is_none()) {
        let stored = table.kind == RelationKind::Table;
        let mut row = names(ctx, TABLE, table.schema, &table.name).to_vec();
        row.extend([
            (
                "table_type",
                text(if stored && ctx.is_temporary(table.schema) {
                    "LOCAL TEMPORARY"
                } else if is_table(table) && table.schema != system::INFORMATION_SCHEMA {
                    "BASE TABLE"
                } else {
                    "VIEW"
                }),
            ),
            (
                "is_insertable_into",
                yes(stored || sql::view_writes(table, ctx.catalog, false).contains(&TriggerEvent::Insert)),
            ),
            ("is_typed", yes(false)),
        ]);
        rows.push(row);
    }
    Ok(rows.done())
}

/// The lengths and precisions of a type.
pub(crate) struct Measures {
    pub characters: Option<i32>,
    pub octets: Option<i32>,
    pub precision: Option<i32>,
    pub radix: Option<i32>,
    pub scale: Option<i32>,
    pub datetime: Option<i32>,
}

pub(crate) fn measures(ty: ColumnType) -> Measures {
    const OCTETS_MAX: i32 = 1 << 30;
    let mut out = Measures {
        characters: None,
        octets: None,
        precision: None,
        radix: None,
        scale: None,
        datetime: None,
    };
    let mut number = |precision, radix, scale| {
        (out.precision, out.radix, out.scale) = (precision, Some(radix), scale);
    };
    match ty.ty {
        Type::Int2 => number(Some(16), 2, Some(0)),
        Type::Int4 => number(Some(32), 2, Some(0)),
        Type::Int8 => number(Some(64), 2, Some(0)),
        Type::Float4 => number(Some(24), 2, None),
        Type::Float8 => number(Some(53), 2, None),
        Type::Numeric => {
            let modifier = ty.precision_scale();
            number(modifier.map(|m| m.0), 10, modifier.map(|m| m.1));
        }
        Type::Varchar | Type::Bpchar => {
            out.characters = ty.length().and_then(|n| i32::try_from(n).ok());
            out.octets = Some(out.characters.map_or(OCTETS_MAX, |n| n.saturating_mul(4)));
        }
        Type::Builtin(datum::builtin::Builtin::Bit | datum::builtin::Builtin::Varbit) => {
            out.characters = Some(ty.typmod).filter(|length| *length > 0);
        }
        Type::Text => out.octets = Some(OCTETS_MAX),
        Type::Date => out.datetime = Some(0),
        Type::Time | Type::TimeTz | Type::Timestamp | Type::TimestampTz => {
            out.datetime = Some(if ty.typmod < 0 { 6 } else { ty.typmod });
        }
        Type::Interval => {
            out.datetime =
                Some(if ty.typmod < 0 || ty.typmod & 0xffff == 0xffff { 6 } else { ty.typmod & 0xffff })
        }
        _ => {}
    }
    out
}

/// The column data_type. Arrays are `ARRAY`, and user-defined types `USER-DEFINED`.
pub(super) fn data_type(ty: Type) -> String {
    match ty {
        Type::Array(_) => "ARRAY".to_owned(),
        Type::Enum(_) | Type::Composite(_) | Type::Range(_) => "USER-DEFINED".to_owned(),
        member if datum::extensions::of_member(member.oid()).is_some() => "USER-DEFINED".to_owned(),
        other => other.to_string(),
    }
}

/// The schema and the name of a type in pg_type.
pub(super) fn udt(ctx: &VirtualContext<'_>, ty: ColumnType) -> (Datum, Datum) {
    let (schema, name) = super::user_types::type_schema_and_name(ctx.catalog, ty);
    (ctx.schema_name(schema), text(name))
}

/// The columns that describe a type, without its name.
pub(super) fn type_columns(ty: ColumnType) -> [(&'static str, Datum); 7] {
    let m = measures(ty);
    [
        ("data_type", text(if ty.domain().is_some() { "USER-DEFINED".to_owned() } else { data_type(ty.ty) })),
        ("character_maximum_length", number(m.characters)),
        ("character_octet_length", number(m.octets)),
        ("numeric_precision", number(m.precision)),
        ("numeric_precision_radix", number(m.radix)),
        ("numeric_scale", number(m.scale)),
        ("datetime_precision", number(m.datetime)),
    ]
}

fn number(n: Option<i32>) -> Datum {
    n.map_or(Datum::Null, Datum::Int4)
}

/// A stored expression, in the format of pg_get_expr.
pub(super) fn shown(ctx: &VirtualContext<'_>, expr: Option<&str>) -> Result<Datum> {
    match expr {
        Some(expr) => ctx.session.call("pg_get_expr", &[text(expr), Datum::Oid(0)]),
        None => Ok(Datum::Null),
    }
}

fn columns(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_COLUMNS);
    let viewer = ctx.viewer()?;
    for table in ctx.tables() {
        let stored = table.kind == RelationKind::Table;
        let updatable = sql::updatable_columns(table, ctx.catalog, false);
        for c in shown_columns(table).filter(|c| viewer.sees_column(table.id, c.id)) {
            let domain = c.ty.domain().and_then(|oid| ctx.catalog.snapshot.type_by_id(DescriptorId(oid)));
            let rules = domain.and_then(|ty| ty.domain());
            let base = ColumnType { typmod: rules.map_or(c.ty.typmod, |rules| rules.base.typmod), ..c.ty };
            let (udt_schema, udt_name) = udt(ctx, base);
            let sequence = match &c.generated {
                Generated::Identity { sequence, .. } => ctx.catalog.snapshot.sequence_by_id(*sequence),
                _ => None,
            };
            let identity = match &c.generated {
                Generated::Identity { always, .. } => Some(if *always { "ALWAYS" } else { "BY DEFAULT" }),
                _ => None,
            };
            let expression = match &c.generated {
                Generated::Stored { expr } => Some(expr),
                _ => None,
            };
            let mut row = names(ctx, TABLE, table.schema, &table.name).to_vec();
            row.extend(type_columns(base));
            row.extend(super::collations::of_type(ctx, c.ty));
            if let Some(domain) = domain {
                row.extend(names(
                    ctx,
                    ["domain_catalog", "domain_schema", "domain_name"],
                    domain.schema,
                    &domain.name,
                ));
            }
            row.extend([
                ("column_name", text(&c.name)),
                ("ordinal_position", Datum::Int4(c.id as i32)),
                ("column_default", shown(ctx, c.default.as_deref())?),
                ("is_nullable", yes(c.nullable && !rules.is_some_and(|rules| rules.not_null))),
                ("interval_precision", Datum::Null),
                ("udt_catalog", ctx.database_name()),
                ("udt_schema", udt_schema),
                ("udt_name", udt_name),
                ("maximum_cardinality", Datum::Null),
                ("dtd_identifier", text(c.id.to_string())),
                ("is_self_referencing", yes(false)),
                ("is_identity", yes(identity.is_some())),
                ("identity_generation", optional(identity)),
                ("identity_start", optional(sequence.map(|s| s.start.to_string()))),
                ("identity_increment", optional(sequence.map(|s| s.increment.to_string()))),
                ("identity_maximum", optional(sequence.map(|s| s.max.to_string()))),
                ("identity_minimum", optional(sequence.map(|s| s.min.to_string()))),
                ("identity_cycle", yes(sequence.is_some_and(|s| s.cycle))),
                ("is_generated", text(if expression.is_some() { "ALWAYS" } else { "NEVER" })),
                ("generation_expression", shown(ctx, expression.map(String::as_str))?),
                ("is_updatable", yes(stored || updatable.contains(&c.id))),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn views(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_VIEWS);
    let viewer = ctx.viewer()?;
    let reader = ctx.reader();
    for table in ctx.tables().filter(|table| viewer.sees(table.id) && table.materialized.is_none()) {
        let Some(definition) = reader.view(table, false) else { continue };
        let mut row = names(ctx, TABLE, table.schema, &table.name).to_vec();
        row.extend([
            ("view_definition", optional(viewer.owns(table.id).then_some(definition))),
            ("check_option", text(table.option(CHECK_OPTION).unwrap_or("none").to_ascii_uppercase())),
        ]);
        let has_trigger = |event| yes(table.triggers.has_row_trigger(TriggerTiming::InsteadOf, event));
        let writes = sql::view_writes(table, ctx.catalog, false);
        row.extend([
            (
                "is_updatable",
                yes(writes.contains(&TriggerEvent::Update) && writes.contains(&TriggerEvent::Delete)),
            ),
            ("is_insertable_into", yes(writes.contains(&TriggerEvent::Insert))),
            ("is_trigger_updatable", has_trigger(TriggerEvent::Update)),
            ("is_trigger_deletable", has_trigger(TriggerEvent::Delete)),
            ("is_trigger_insertable_into", has_trigger(TriggerEvent::Insert)),
        ]);
        rows.push(row);
    }
    Ok(rows.done())
}

/// The NOT NULL constraints in the standard's views: their names, and those of their columns.
fn not_nulls(ctx: &VirtualContext<'_>, table: &TableDescriptor) -> Vec<(String, String)> {
    if ctx.catalog.compatibility.is_18() {
        let all = postgresql_18::not_nulls(ctx.catalog, table);
        return all.into_iter().map(|it| (it.constraint.name, it.column_name)).collect();
    }
    let named = |column: &ColumnDescriptor| {
        (format!("{}_{}_{}_not_null", table.schema.0, table.id.0, column.id), column.name.clone())
    };
    shown_columns(table).filter(|c| table.kind == RelationKind::Table && !c.nullable).map(named).collect()
}

fn is_enforced(table: &TableDescriptor, constraint: &str) -> bool {
    table.checks.iter().all(|it| it.name != constraint || it.kind != catalog::CheckKind::NotEnforced)
        && table.foreign_keys.iter().all(|it| it.name != constraint || !it.not_enforced)
}

fn constraint_indexes(table: &TableDescriptor) -> impl Iterator<Item = &IndexDescriptor> {
    shown_indexes(table)
        .filter(|i| i.constraint && !i.is_exclusion() || i.primary || i.rules.without_overlaps)
}

fn key_columns(index: &IndexDescriptor) -> Vec<ColumnId> {
    let ids = index.keys.iter().filter_map(|key| match key.what {
        IndexKeyKind::Column(id) => Some(id),
        IndexKeyKind::Expression(..) => None,
    });
    ids.collect()
}

fn table_constraints(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_TABLE_CONSTRAINTS);
    let viewer = ctx.viewer()?;
    for table in ctx.tables().filter(|table| viewer.sees_constraints(table.id)) {
        let mut push =
            |name: &str, kind: &str, deferrable: bool, deferred: bool, nulls_distinct: Option<bool>| {
                let mut row = names(ctx, CONSTRAINT, table.schema, name).to_vec();
                row.extend(names(ctx, TABLE, table.schema, &table.name));
                row.extend([
                    ("constraint_type", text(kind)),
                    ("is_deferrable", yes(deferrable)),
                    ("initially_deferred", yes(deferred)),
                    ("enforced", yes(is_enforced(table, name))),
                    ("nulls_distinct", nulls_distinct.map_or(Datum::Null, yes)),
                ]);
                rows.push(row);
            };
        for i in constraint_indexes(table) {
            push(
                &i.name,
                if i.primary { "PRIMARY KEY" } else { "UNIQUE" },
                i.rules.deferrable,
                i.rules.initially_deferred,
                (!i.primary).then_some(!i.rules.nulls_not_distinct),
            );
        }
        for check in postgresql_18::checks(ctx.catalog, table) {
            push(&check.name, "CHECK", false, false, None);
        }
        for key in &table.foreign_keys {
            push(&key.name, "FOREIGN KEY", key.deferrable, key.initially_deferred, None);
        }
        for (name, _) in not_nulls(ctx, table) {
            push(&name, "CHECK", false, false, None);
        }
    }
    Ok(rows.done())
}

/// The unique index of the target table that a foreign key uses.
fn referenced_index<'t>(
    target: &'t TableDescriptor,
    key: &ForeignKeyDescriptor,
) -> Option<&'t IndexDescriptor> {
    shown_indexes(target).find(|i| {
        let columns = key_columns(i);
        (i.unique || key.period && i.rules.without_overlaps)
            && columns.len() == key.target_columns.len()
            && columns.iter().all(|column| key.target_columns.contains(column))
    })
}

fn key_column_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_KEY_COLUMN_USAGE);
    let viewer = ctx.viewer()?;
    for table in ctx.tables() {
        let mut push = |name: &str, columns: &[ColumnId], positions: Option<Vec<usize>>| {
            for (i, id) in columns.iter().enumerate().filter(|(_, id)| viewer.sees_column(table.id, **id)) {
                let column = table.columns.iter().find(|c| c.id == *id);
                let mut row = names(ctx, CONSTRAINT, table.schema, name).to_vec();
                row.extend(names(ctx, TABLE, table.schema, &table.name));
                let position = positions.as_ref().and_then(|p| p.get(i));
                row.extend([
                    ("column_name", optional(column.map(|c| &c.name))),
                    ("ordinal_position", Datum::Int4(i as i32 + 1)),
                    (
                        "position_in_unique_constraint",
                        position.map_or(Datum::Null, |p| Datum::Int4(*p as i32 + 1)),
                    ),
                ]);
                rows.push(row);
            }
        };
        for i in constraint_indexes(table) {
            push(&i.name, &key_columns(i), None);
        }
        for key in &table.foreign_keys {
            let index = ctx.catalog.snapshot.table_by_id(key.target).and_then(|t| referenced_index(t, key));
            let positions = index.map(|index| {
                let there = key_columns(index);
                key.target_columns.iter().filter_map(|id| there.iter().position(|c| c == id)).collect()
            });
            push(&key.name, &key.columns, positions);
        }
    }
    Ok(rows.done())
}

/// The columns that a constraint uses. For a foreign key, these are the columns of the target table.
fn constraint_column_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_CONSTRAINT_COLUMN_USAGE);
    let viewer = ctx.viewer()?;
    for table in ctx.tables() {
        let mut push = |of: &TableDescriptor, ids: &[ColumnId], constraint: &str| {
            if !viewer.owns(of.id) {
                return;
            }
            for column in ids.iter().filter_map(|id| of.columns.iter().find(|c| c.id == *id)) {
                let mut row = names(ctx, TABLE, of.schema, &of.name).to_vec();
                row.extend(names(ctx, CONSTRAINT, table.schema, constraint));
                row.push(("column_name", text(&column.name)));
                rows.push(row);
            }
        };
        for i in constraint_indexes(table) {
            push(table, &key_columns(i), &i.name);
        }
        for not_null in postgresql_18::not_nulls(ctx.catalog, table) {
            push(table, &[not_null.constraint.column], &not_null.constraint.name);
        }
        for check in postgresql_18::checks(ctx.catalog, table) {
            push(table, &super::relations::mentioned_columns(table, &check.expr), &check.name);
        }
        for key in &table.foreign_keys {
            if let Some(target) = ctx.catalog.snapshot.table_by_id(key.target) {
                push(target, &key.target_columns, &key.name);
            }
        }
    }
    Ok(rows.done())
}

fn constraint_table_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_CONSTRAINT_TABLE_USAGE);
    let viewer = ctx.viewer()?;
    for table in ctx.tables() {
        let mut push = |of: &TableDescriptor, constraint: &str| {
            if !viewer.owns(of.id) {
                return;
            }
            let mut row = names(ctx, TABLE, of.schema, &of.name).to_vec();
            row.extend(names(ctx, CONSTRAINT, table.schema, constraint));
            rows.push(row);
        };
        for i in constraint_indexes(table) {
            push(table, &i.name);
        }
        for key in &table.foreign_keys {
            if let Some(target) = ctx.catalog.snapshot.table_by_id(key.target) {
                push(target, &key.name);
            }
        }
    }
    Ok(rows.done())
}

fn referential_constraints(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_REFERENTIAL_CONSTRAINTS);
    let viewer = ctx.viewer()?;
    let rule = |action| {
        text(match action {
            ReferentialAction::NoAction => "NO ACTION",
            ReferentialAction::Restrict => "RESTRICT",
            ReferentialAction::Cascade => "CASCADE",
            ReferentialAction::SetNull => "SET NULL",
            ReferentialAction::SetDefault => "SET DEFAULT",
        })
    };
    for table in ctx.tables().filter(|table| viewer.sees_constraints(table.id)) {
        for key in &table.foreign_keys {
            let target = ctx.catalog.snapshot.table_by_id(key.target);
            let index = target.and_then(|t| referenced_index(t, key)).filter(|i| i.constraint || i.primary);
            let mut row = names(ctx, CONSTRAINT, table.schema, &key.name).to_vec();
            if let (Some(target), Some(index)) = (target, index) {
                row.extend(names(
                    ctx,
                    ["unique_constraint_catalog", "unique_constraint_schema", "unique_constraint_name"],
                    target.schema,
                    &index.name,
                ));
            }
            row.extend([
                ("match_option", text(if key.match_full { "FULL" } else { "NONE" })),
                ("update_rule", rule(key.on_update)),
                ("delete_rule", rule(key.on_delete)),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn check_constraints(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_CHECK_CONSTRAINTS);
    let viewer = ctx.viewer()?;
    for table in ctx.tables().filter(|table| viewer.owns(table.id)) {
        for check in postgresql_18::checks(ctx.catalog, table) {
            let mut row = names(ctx, CONSTRAINT, table.schema, &check.name).to_vec();
            let clause = sql::deparse::reprint(&check.expr, ctx.reader().style(false));
            row.push((
                "check_clause",
                text(if ctx.catalog.compatibility.is_18() { clause } else { format!("({clause})") }),
            ));
            rows.push(row);
        }
        for (name, column) in not_nulls(ctx, table) {
            let mut row = names(ctx, CONSTRAINT, table.schema, &name).to_vec();
            row.push(("check_clause", text(format!("{column} IS NOT NULL"))));
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn sequences(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_SEQUENCES);
    let viewer = ctx.viewer()?;
    for s in ctx.objects.sequences().filter(|s| viewer.sees(s.id)) {
        // The sequences of identity columns are not listed.
        let identity = s.owned_by.is_some_and(|(table, column)| {
            ctx.catalog.snapshot.table_by_id(table).is_some_and(|t| {
                let owner = t.columns.iter().find(|c| c.id == column);
                owner.is_some_and(|c| c.identity_sequence() == Some(s.id))
            })
        });
        if identity {
            continue;
        }
        let mut row =
            names(ctx, ["sequence_catalog", "sequence_schema", "sequence_name"], s.schema, &s.name).to_vec();
        row.extend([
            ("data_type", text(s.ty.to_string())),
            ("numeric_precision", number(measures(s.ty.into()).precision)),
            ("numeric_precision_radix", Datum::Int4(2)),
            ("numeric_scale", Datum::Int4(0)),
            ("start_value", text(s.start.to_string())),
            ("minimum_value", text(s.min.to_string())),
            ("maximum_value", text(s.max.to_string())),
            ("increment", text(s.increment.to_string())),
            ("cycle_option", yes(s.cycle)),
        ]);
        rows.push(row);
    }
    Ok(rows.done())
}

fn routines(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_ROUTINES);
    let viewer = ctx.viewer()?;
    let nothing = IS_ROUTINES
        .columns
        .iter()
        .filter(|(_, ty)| ty.ty == Type::Int4)
        .map(|(name, _)| (*name, Datum::Null));
    let nothing: Vec<(&str, Datum)> = nothing.collect();
    for p in PROCS.iter().filter(|p| p.kind == 'f' && ctx.keys.admit_name("routine_name", p.name)) {
        let Some(schema) = super::extensions::schema_of(ctx.catalog, p.oid) else { continue };
        let is_wanted =
            ctx.admits_schema("routine_schema", schema) && ctx.admits_schema("specific_schema", schema);
        if !is_wanted || !viewer.sees_function(&Object::function(p.oid, p.name)) {
            continue;
        }
        let ty = Type::from_oid(p.result);
        let mut row = nothing.clone();
        row.extend([
            ("specific_catalog", ctx.database_name()),
            ("specific_schema", ctx.schema_name(schema)),
            ("specific_name", text(format!("{}_{}", p.name, p.oid))),
            ("routine_catalog", ctx.database_name()),
            ("routine_schema", ctx.schema_name(schema)),
            ("routine_name", text(p.name)),
            ("routine_type", text("FUNCTION")),
            ("data_type", text(ty.map_or_else(|| "USER-DEFINED".to_owned(), data_type))),
            ("type_udt_catalog", ctx.database_name()),
            ("type_udt_schema", text(CATALOG)),
            ("type_udt_name", optional(ty.map(Type::pg_name))),
            ("dtd_identifier", text("0")),
            ("routine_body", text("EXTERNAL")),
            ("routine_definition", optional(viewer.rights.user.has_role(system::ROOT).then_some(p.name))),
            ("external_language", text("INTERNAL")),
            ("parameter_style", text("GENERAL")),
            ("is_deterministic", yes(p.volatility == datum::volatility::Volatility::Immutable)),
            ("sql_data_access", text("MODIFIES")),
            ("is_null_call", yes(p.strict)),
            ("schema_level_routine", yes(true)),
            ("max_dynamic_result_sets", Datum::Int4(0)),
            ("security_type", text("INVOKER")),
            ("as_locator", yes(false)),
        ]);
        rows.push(row);
    }
    super::routines::routines(ctx, &mut rows)?;
    Ok(rows.done())
}

fn character_sets(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_CHARACTER_SETS);
    rows.push([
        ("character_set_name", text("UTF8")),
        ("character_repertoire", text("UCS")),
        ("form_of_use", text("UTF8")),
        ("default_collate_catalog", ctx.database_name()),
        ("default_collate_schema", text(CATALOG)),
        ("default_collate_name", text("default")),
    ]);
    Ok(rows.done())
}

/// The element types of array columns.
fn element_types(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_ELEMENT_TYPES);
    let viewer = ctx.viewer()?;
    let nothing: Vec<(&str, Datum)> = IS_ELEMENT_TYPES
        .columns
        .iter()
        .filter(|(_, ty)| ty.ty == Type::Int4)
        .map(|(name, _)| (*name, Datum::Null))
        .collect();
    for table in ctx.tables() {
        for column in shown_columns(table).filter(|c| viewer.sees_column(table.id, c.id)) {
            let Type::Array(element) = column.ty.ty else { continue };
            let mut row = nothing.clone();
            row.extend(names(
                ctx,
                ["object_catalog", "object_schema", "object_name"],
                table.schema,
                &table.name,
            ));
            row.extend([
                ("object_type", text(if is_table(table) { "TABLE" } else { "VIEW" })),
                ("collection_type_identifier", text(column.id.to_string())),
                ("data_type", text(data_type(*element))),
                ("udt_catalog", ctx.database_name()),
                ("udt_schema", udt(ctx, (*element).into()).0),
                ("udt_name", text(element.pg_name())),
                ("dtd_identifier", text(format!("a{}", column.id))),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn catalog_name(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_INFORMATION_SCHEMA_CATALOG_NAME);
    rows.push([("catalog_name", ctx.database_name())]);
    Ok(rows.done())
}

fn column_udt_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_COLUMN_UDT_USAGE);
    let viewer = ctx.viewer()?;
    let owns_type = |ty: Type| match ty.enum_type() {
        Some(found) => viewer.owns(DescriptorId(found.definition().oid)),
        None => viewer.rights.user.has_role(system::ROOT),
    };
    for table in ctx.tables() {
        for column in shown_columns(table).filter(|c| owns_type(c.ty.ty)) {
            let mut row = names(ctx, TABLE, table.schema, &table.name).to_vec();
            row.extend([
                ("udt_catalog", ctx.database_name()),
                ("udt_schema", udt(ctx, column.ty.ty.into()).0),
                ("udt_name", text(column.ty.ty.pg_name())),
                ("column_name", text(&column.name)),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn view_table_usage(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_VIEW_TABLE_USAGE);
    let viewer = ctx.viewer()?;
    for view in ctx.tables() {
        let RelationKind::View { query, search_path } = &view.kind else { continue };
        for (schema, name) in sql::deparse::tables_of(query) {
            let schemas: Vec<&str> = match &schema {
                Some(schema) => vec![schema],
                None => search_path.iter().map(String::as_str).collect(),
            };
            let found = schemas.iter().find_map(|schema| {
                let schema = ctx.catalog.snapshot.schema(ctx.catalog.database, schema)?;
                ctx.catalog.snapshot.table(schema.id, &name)
            });
            if let Some(table) = found.filter(|table| viewer.owns(table.id)) {
                let mut row =
                    names(ctx, ["view_catalog", "view_schema", "view_name"], view.schema, &view.name)
                        .to_vec();
                row.extend(names(ctx, TABLE, table.schema, &table.name));
                rows.push(row);
            }
        }
    }
    Ok(rows.done())
}
