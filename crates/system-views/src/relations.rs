//! pg_class and related tables: pg_attribute, pg_attrdef, pg_index, pg_constraint, pg_sequence, pg_description …

use base::unicode;
use catalog::system_tables::pg_catalog::*;
use catalog::{
    Generated, IndexKeyKind, ReferentialAction, RelationKind, ReplicaIdentity, TableDescriptor, constraint_of,
};
use datum::semantics::unmarked;
use datum::{Batch, Datum, Result, Type};

use super::rows::{Relation, Rows, oid, shown_columns, shown_indexes, text};
use super::{VirtualContext, VirtualTable, postgresql_18, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_CLASS, class),
    virtual_table(&PG_ATTRIBUTE, attribute),
    virtual_table(&PG_ATTRDEF, attrdef),
    virtual_table(&PG_INDEX, index),
    virtual_table(&PG_CONSTRAINT, constraint),
    virtual_table(&PG_SEQUENCE, sequence),
    virtual_table(&PG_DESCRIPTION, description),
    virtual_table(&PG_REWRITE, rewrite),
];

const HEAP_AM: u32 = 2;

/// OID of pg_class, the class of most objects in pg_depend and pg_description.
const CLASS_OID: u32 = 1259;
const TYPE_OID: u32 = 1247;
const CONSTRAINT_OID: u32 = 2606;
const NAMESPACE_OID: u32 = 2615;

/// The OIDs of pg_attrdef are computed from the table's OID and the column number.
pub fn attrdef_oid(table: &TableDescriptor, column: u32) -> Datum {
    oid(table.default_oid(column))
}

/// A number for the stored data of a relation, if it has any. It changes when they are written anew.
pub(crate) fn file_node(relation: &Relation<'_>) -> Option<u32> {
    let is_stored = |table: &TableDescriptor| table.kind == RelationKind::Table && !table.is_partitioned();
    match relation {
        Relation::Table(table) => is_stored(table).then_some(table.storage_id),
        // The ids of storages use the low bits.
        Relation::Index(table, index) => {
            is_stored(table).then_some(table.storage_id ^ index.id.reverse_bits())
        }
        Relation::Sequence(sequence) => Some(sequence.id.0),
    }
}

/// `relpersistence` of a relation that is not temporary.
fn persistence(relation: &Relation<'_>) -> &'static str {
    match relation {
        Relation::Table(table) if table.is_unlogged() => "u",
        Relation::Index(table, _) if table.is_unlogged() => "u",
        _ => "p",
    }
}

/// Sizes are shown in units of the setting `block_size`.
fn pages(bytes: u64) -> i32 {
    i32::try_from(bytes.div_ceil(8192)).unwrap_or(i32::MAX)
}

fn class(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_CLASS);
    for relation in ctx.relations() {
        let (id, name, schema, owner, kind, am, natts, tuples) = match &relation {
            Relation::Table(t) => {
                let kind = match t.kind {
                    RelationKind::View { .. } => "v",
                    _ if t.materialized.is_some() => "m",
                    _ if t.is_partitioned() => "p",
                    RelationKind::Table | RelationKind::Virtual => "r",
                };
                let am = if matches!(kind, "r" | "m") { HEAP_AM } else { 0 };
                let tuples = ctx.catalog.snapshot.statistics(t.id).map_or(-1.0, |s| s.rows as f32);
                (t.id, &t.name, t.schema, &t.owner, kind, am, last_column(t) as usize, tuples)
            }
            Relation::Index(t, i) => (
                i.oid,
                &i.name,
                t.schema,
                &t.owner,
                if t.is_partitioned() { "I" } else { "i" },
                i.method.oid(),
                i.keys.len() + i.include.len(),
                ctx.catalog.snapshot.statistics(t.id).map_or(0.0, |s| s.rows as f32),
            ),
            Relation::Sequence(s) => (s.id, &s.name, s.schema, &s.owner, "S", 0, 3, 1.0),
        };
        let keys = ctx.keys;
        if !(keys.admit_oid("oid", id.0)
            && keys.admit_name("relname", name)
            && keys.admit_name("relkind", kind))
        {
            continue;
        }
        let table = match &relation {
            Relation::Table(t) => Some(*t),
            _ => None,
        };
        let options = match &relation {
            Relation::Table(t) => [table_options(t), ctx.catalog.snapshot.locality_options(t)].concat(),
            Relation::Index(_, i) => sql::deparse::index_options(i),
            Relation::Sequence(_) => Vec::new(),
        };
        let options: Vec<Datum> = options.iter().map(|(k, v)| text(format!("{k}={v}"))).collect();
        let access = ctx.catalog.snapshot.access(id);
        let (is_partition, has_children) = match &relation {
            Relation::Table(t) => (t.is_partition(), !t.inheritance.children.is_empty()),
            Relation::Index(t, _) => (
                t.inheritance.parent_of(id).is_some(),
                ctx.catalog.snapshot.children(t).any(|child| child.inheritance.part_of(id).is_some()),
            ),
            _ => (false, false),
        };
        let identity = match &relation {
            Relation::Table(t) if matches!(kind, "r" | "p" | "m") => t.replica_identity,
            _ => ReplicaIdentity::Nothing,
        };
        rows.push([
            ("oid", oid(id)),
            ("relname", text(name)),
            ("relnamespace", oid(schema)),
            ("reltype", Datum::Oid(table.map_or(0, |t| datum::composite::ROW_TYPE_BIT | t.id.0))),
            ("relowner", ctx.role(owner)),
            ("relam", Datum::Oid(am)),
            ("relfilenode", Datum::Oid(file_node(&relation).unwrap_or(0))),
            ("relpages", Datum::Int4(pages(ctx.report.sizes.get(&id).copied().unwrap_or(0)))),
            ("reltuples", Datum::Float4(tuples)),
            ("relhasindex", Datum::Bool(table.is_some_and(|t| shown_indexes(t).next().is_some()))),
            ("relpersistence", text(if ctx.is_temporary(schema) { "t" } else { persistence(&relation) })),
            ("relkind", text(kind)),
            ("relnatts", Datum::Int2(natts as i16)),
            (
                "relchecks",
                Datum::Int2(table.map_or(0, |t| postgresql_18::checks(ctx.catalog, t).len() as i16)),
            ),
            ("relhasrules", Datum::Bool(matches!(kind, "v" | "m"))),
            ("relhastriggers", Datum::Bool(table.is_some_and(super::triggers::has_triggers))),
            ("relrowsecurity", Datum::Bool(access.is_some_and(|access| access.row_security))),
            ("relforcerowsecurity", Datum::Bool(access.is_some_and(|access| access.force_row_security))),
            ("relacl", super::acl::of_relation(ctx.catalog, id)),
            ("relispopulated", Datum::Bool(!table.is_some_and(TableDescriptor::is_unpopulated))),
            ("relispartition", Datum::Bool(is_partition)),
            ("relhassubclass", Datum::Bool(has_children)),
            ("relpartbound", super::rows::optional(table.and_then(|t| super::inheritance::bound(ctx, t)))),
            ("relreplident", text(char::from(identity.letter()).to_string())),
            ("reloptions", if options.is_empty() { Datum::Null } else { Datum::array(Type::Text, options) }),
        ]);
    }
    super::user_types::class_rows(ctx, &mut rows);
    Ok(rows.done())
}

/// `pg_attribute.attoptions`, from which pg_dump writes ALTER COLUMN … SET (…).
fn column_options(snapshot: &catalog::Snapshot, table: catalog::DescriptorId, column: u32) -> Datum {
    let mut columns = snapshot.table_by_id(table).into_iter().flat_map(|table| &table.columns);
    match columns.any(|it| it.commutative && it.id == column) {
        true => Datum::array(Type::Text, vec![text(format!("{}=true", catalog::COMMUTATIVE))]),
        false => Datum::Null,
    }
}

fn attribute(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_ATTRIBUTE);
    let mut push =
        |id, name: &str, ty: datum::ColumnType, number: u32, not_null, has_default, identity, generated| {
            let facts = ty.ty.facts();
            let (is_local, parents) =
                super::inheritance::column_origin(&ctx.catalog.snapshot, id, number, name);
            let array = matches!(ty.ty, Type::Array(_));
            rows.push([
                ("attrelid", oid(id)),
                ("attname", text(name)),
                ("atttypid", Datum::Oid(ctx.catalog.snapshot.type_oid(ty))),
                ("attstattarget", Datum::Int4(-1)),
                ("attlen", Datum::Int2(ty.ty.len())),
                ("attnum", Datum::Int2(number as i16)),
                ("attndims", Datum::Int4(i32::from(array && ty.domain().is_none()))),
                ("attcacheoff", Datum::Int4(-1)),
                ("atttypmod", Datum::Int4(ty.shown_typmod())),
                ("attbyval", Datum::Bool(!array && facts.by_value)),
                ("attalign", text(facts.align.to_string())),
                ("attstorage", text(if array { 'x' } else { facts.storage }.to_string())),
                ("attcompression", text("")),
                ("attnotnull", Datum::Bool(not_null)),
                ("atthasdef", Datum::Bool(has_default)),
                ("attidentity", text(identity)),
                ("attgenerated", text(generated)),
                ("attislocal", Datum::Bool(is_local)),
                ("attinhcount", Datum::Int4(parents)),
                ("attcollation", Datum::Oid(ty.collation_oid())),
                ("attacl", super::acl::of_column(ctx.catalog, id, number)),
                ("attoptions", column_options(&ctx.catalog.snapshot, id, number)),
            ]);
        };
    let wanted = |id: catalog::DescriptorId| ctx.keys.admit_oid("attrelid", id.0);
    for relation in ctx.relations().filter(|relation| wanted(relation.id())) {
        match relation {
            Relation::Table(t) => {
                // A subscriber before PostgreSQL 15 copies all that it finds here, but no stream has a hidden column.
                for c in shown_columns(t).filter(|c| !c.hidden || !ctx.session.is_replication()) {
                    let (identity, generated) = match &c.generated {
                        Generated::No => ("", ""),
                        Generated::Identity { always: true, .. } => ("a", ""),
                        Generated::Identity { always: false, .. } => ("d", ""),
                        // pg_dump 15 would take the expression of a virtual column for a default.
                        Generated::Stored { .. } if c.is_virtual && ctx.catalog.compatibility.is_18() => {
                            ("", "v")
                        }
                        Generated::Stored { .. } => ("", "s"),
                    };
                    let has_default = c.default.is_some() || !generated.is_empty();
                    let is_unvalidated = ctx.catalog.compatibility.is_18()
                        && t.checks
                            .iter()
                            .any(|check| t.not_null_column(check).is_some_and(|at| t.columns[at].id == c.id));
                    push(
                        t.id,
                        &c.name,
                        c.ty,
                        c.id,
                        !c.nullable || is_unvalidated,
                        has_default,
                        identity,
                        generated,
                    );
                }
            }
            Relation::Index(t, i) => {
                let column = |id| t.columns.iter().find(|c| c.id == id);
                let keys = i.keys.iter().map(|key| match &key.what {
                    IndexKeyKind::Column(id) => column(*id).map(|c| (c.name.clone(), c.ty)),
                    IndexKeyKind::Expression(text, ty) => {
                        let routine_name = |id| Some(ctx.catalog.snapshot.routine_by_id(id)?.name.clone());
                        Some((sql::index_key_name(text, routine_name), *ty))
                    }
                });
                let include = i.include.iter().map(|id| column(*id).map(|c| (c.name.clone(), c.ty)));
                let mut taken = Vec::new();
                for ((stem, ty), number) in keys.chain(include).flatten().zip(1..) {
                    let numbered = (1..).map(|n: u32| format!("{stem}{n}"));
                    let name =
                        std::iter::once(stem.clone()).chain(numbered).find(|name| !taken.contains(name));
                    let name = name.unwrap_or_default();
                    let ty = ty.collated(i.method.collations.get(number as usize - 1));
                    push(i.oid, &name, ty, number, false, false, "", "");
                    taken.push(name);
                }
            }
            Relation::Sequence(s) => {
                let columns =
                    [("last_value", Type::Int8), ("log_cnt", Type::Int8), ("is_called", Type::Bool)];
                for ((name, ty), number) in columns.into_iter().zip(1..) {
                    push(s.id, name, ty.into(), number, true, false, "", "");
                }
            }
        }
    }
    let composites = ctx.objects.types().filter_map(|ty| ty.composite());
    for composite in composites.filter(|composite| wanted(composite.relation)) {
        for field in &composite.fields {
            push(composite.relation, &field.name, field.ty, field.id, false, false, "", "");
        }
    }
    for table in ctx.tables().filter(|table| wanted(table.id)) {
        dropped_columns(table, &mut rows);
    }
    Ok(rows.done())
}

/// Earlier releases have stored the options of row TTL and of shards without effect. They are left out, or a dump would
/// activate them.
fn table_options(table: &TableDescriptor) -> Vec<(String, String)> {
    // PostgreSQL does not list these two here, and would refuse a dump with a quoted `toast.` name.
    let is_unlisted = |name: &str| name == "oids" || name.starts_with("toast.");
    let is_inert =
        |name: &str| catalog::is_ttl_option(name) || catalog::is_sharding_option(name) || is_unlisted(name);
    let stored =
        table.options.iter().filter(|(name, _)| !is_inert(name) && name != catalog::UNLOGGED).cloned();
    let stored = stored.chain(table.sharding_options());
    stored.chain(table.ttl.shown().map(|(name, value)| (name.to_owned(), value.to_owned()))).collect()
}

/// The number of a table's last column.
fn last_column(table: &TableDescriptor) -> u32 {
    shown_columns(table).map(|c| c.id).max().unwrap_or(0)
}

/// Adds rows for the numbers of dropped columns, because clients expect all numbers.
fn dropped_columns(table: &TableDescriptor, rows: &mut Rows) {
    for number in 1..last_column(table) {
        if shown_columns(table).any(|c| c.id == number) {
            continue;
        }
        rows.push([
            ("attrelid", oid(table.id)),
            ("attname", text(format!("........pg.dropped.{number}........"))),
            ("attstattarget", Datum::Int4(0)),
            ("attnum", Datum::Int2(number as i16)),
            ("attcacheoff", Datum::Int4(-1)),
            ("atttypmod", Datum::Int4(-1)),
            ("attalign", text("i")),
            ("attstorage", text("p")),
            ("attcompression", text("")),
            ("attidentity", text("")),
            ("attgenerated", text("")),
            ("attisdropped", Datum::Bool(true)),
            ("attislocal", Datum::Bool(true)),
        ]);
    }
}

fn attrdef(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_ATTRDEF);
    for table in ctx.tables() {
        for c in shown_columns(table) {
            let stored = match &c.generated {
                Generated::Stored { expr } => Some(expr),
                _ => None,
            };
            if let Some(expr) = c.default.as_ref().or(stored) {
                rows.push([
                    ("oid", attrdef_oid(table, c.id)),
                    ("adrelid", oid(table.id)),
                    ("adnum", Datum::Int2(c.id as i16)),
                    ("adbin", text(unmarked(expr))),
                ]);
            }
        }
    }
    Ok(rows.done())
}

fn index(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_INDEX);
    for table in ctx.tables() {
        for i in shown_indexes(table) {
            let number = |what: &IndexKeyKind| match what {
                IndexKeyKind::Column(id) => Datum::Int2(*id as i16),
                IndexKeyKind::Expression(..) => Datum::Int2(0),
            };
            let include = i.include.iter().map(|id| Datum::Int2(*id as i16));
            let keys: Vec<Datum> = i.keys.iter().map(|key| number(&key.what)).chain(include).collect();
            let option =
                |key: &catalog::IndexKey| Datum::Int2(i16::from(key.desc) | i16::from(key.nulls_first) << 1);
            let types = i.keys.iter().map(|key| match &key.what {
                IndexKeyKind::Column(id) => {
                    table.columns.iter().find(|c| c.id == *id).map_or(Type::Text, |c| c.ty.ty)
                }
                IndexKeyKind::Expression(_, ty) => ty.ty,
            });
            let classes: Vec<Datum> = types
                .clone()
                .enumerate()
                .map(|(at, ty)| {
                    let named = catalog::OperatorClass::find(i.method.shown(), i.method.class(at), ty);
                    Datum::Oid(named.map_or_else(|| super::types::operator_class(ty), |class| class.oid))
                })
                .collect();
            let collations: Vec<Datum> = types
                .enumerate()
                .map(|(at, ty)| super::collations::of_key(&i.method.collations, at, ty))
                .collect();
            let expressions: Vec<&str> = i
                .keys
                .iter()
                .filter_map(|key| match &key.what {
                    IndexKeyKind::Expression(expr, _) => Some(unmarked(expr)),
                    IndexKeyKind::Column(_) => None,
                })
                .collect();
            let public = i.state == catalog::IndexState::Public;
            rows.push([
                ("indexrelid", oid(i.oid)),
                ("indrelid", oid(table.id)),
                ("indnatts", Datum::Int2(keys.len() as i16)),
                ("indnkeyatts", Datum::Int2(i.keys.len() as i16)),
                ("indisunique", Datum::Bool(i.is_declared_unique() || i.rules.without_overlaps)),
                ("indnullsnotdistinct", Datum::Bool(i.rules.nulls_not_distinct)),
                ("indisprimary", Datum::Bool(i.primary)),
                ("indisvalid", Datum::Bool(public && ctx.catalog.snapshot.is_complete_index(table, i.oid))),
                ("indisexclusion", Datum::Bool(i.is_exclusion())),
                ("indimmediate", Datum::Bool(!i.rules.deferrable)),
                ("indisready", Datum::Bool(public)),
                ("indislive", Datum::Bool(true)),
                ("indisreplident", Datum::Bool(table.replica_identity == ReplicaIdentity::Index(i.oid))),
                ("indkey", vector(Type::Int2, keys)),
                ("indcollation", vector(Type::Oid, collations)),
                ("indclass", vector(Type::Oid, classes)),
                ("indoption", vector(Type::Int2, i.keys.iter().map(option).collect())),
                (
                    "indexprs",
                    super::rows::optional((!expressions.is_empty()).then(|| expressions.join(", "))),
                ),
                ("indpred", super::rows::optional(i.predicate.as_deref().map(unmarked))),
            ]);
        }
    }
    Ok(rows.done())
}

/// The lower bound of int2vector and oidvector is 0.
pub fn vector(element: Type, items: Vec<Datum>) -> Datum {
    let mut array = datum::value::Array::new(element, items);
    array.lower = 0;
    Datum::Array(std::sync::Arc::new(array))
}

fn action(action: ReferentialAction) -> Datum {
    text(match action {
        ReferentialAction::NoAction => "a",
        ReferentialAction::Restrict => "r",
        ReferentialAction::Cascade => "c",
        ReferentialAction::SetNull => "n",
        ReferentialAction::SetDefault => "d",
    })
}

fn constraint(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_CONSTRAINT);
    let columns = |ids: &mut dyn Iterator<Item = u32>| {
        Datum::array(Type::Int2, ids.map(|id| Datum::Int2(id as i16)).collect())
    };
    super::user_types::constraint_rows(ctx, &mut rows);
    for table in ctx.tables() {
        let origin = |id| super::inheritance::constraint_origin(&ctx.catalog.snapshot, table, id);
        let common = |name: &str, kind: &str| {
            vec![
                ("conname", text(name)),
                ("connamespace", oid(table.schema)),
                ("contype", text(kind)),
                ("convalidated", Datum::Bool(true)),
                ("conrelid", oid(table.id)),
                ("confupdtype", text(" ")),
                ("confdeltype", text(" ")),
                ("confmatchtype", text(" ")),
            ]
        };
        for i in shown_indexes(table).filter(|i| i.constraint || i.primary) {
            let mut row = common(
                &i.name,
                if postgresql_18::is_exclusion(ctx.catalog, i) {
                    "x"
                } else if i.primary {
                    "p"
                } else {
                    "u"
                },
            );
            let mut keys = i.keys.iter().filter_map(|key| match key.what {
                IndexKeyKind::Column(id) => Some(id),
                IndexKeyKind::Expression(..) => None,
            });
            row.extend(origin(i.oid));
            row.extend([("oid", oid(i.oid)), ("conindid", oid(i.oid)), ("conkey", columns(&mut keys))]);
            row.push(("condeferrable", Datum::Bool(i.rules.deferrable)));
            row.push(("condeferred", Datum::Bool(i.rules.initially_deferred)));
            row.push(("conperiod", Datum::Bool(i.rules.without_overlaps)));
            rows.push(row);
        }
        for not_null in postgresql_18::not_nulls(ctx.catalog, table) {
            rows.push(
                common(&not_null.constraint.name, "n")
                    .into_iter()
                    .chain(not_null.columns(ctx.catalog, table)),
            );
        }
        for check in postgresql_18::checks(ctx.catalog, table) {
            let mut row = common(&check.name, "c");
            row.extend(origin(check.oid));
            let mentioned = mentioned_columns(table, &check.expr);
            row.extend([
                ("oid", oid(check.oid)),
                ("conkey", columns(&mut mentioned.into_iter())),
                ("conbin", text(unmarked(&check.expr))),
                ("convalidated", Datum::Bool(!check.not_valid)),
                ("conenforced", Datum::Bool(check.kind != catalog::CheckKind::NotEnforced)),
            ]);
            rows.push(row);
        }
        for (name, constraint) in table.triggers.list.iter().filter_map(|t| Some((&t.name, t.constraint?))) {
            let mut row = common(name, "t");
            row.extend([
                ("oid", oid(constraint.oid)),
                ("condeferrable", Datum::Bool(constraint.deferrable)),
                ("condeferred", Datum::Bool(constraint.initially_deferred)),
            ]);
            rows.push(row);
        }
        for key in &table.foreign_keys {
            let mut row = common(&key.name, "f");
            row.extend(origin(key.oid));
            let target = ctx.catalog.snapshot.table_by_id(key.target);
            let index = target.and_then(|t| target_index(t, &key.target_columns));
            row.extend([
                ("oid", oid(key.oid)),
                ("conindid", index.map_or(Datum::Oid(0), oid)),
                ("confrelid", oid(key.target)),
                ("confupdtype", action(key.on_update)),
                ("confdeltype", action(key.on_delete)),
                ("confmatchtype", text(if key.match_full { "f" } else { "s" })),
                ("condeferrable", Datum::Bool(key.deferrable)),
                ("condeferred", Datum::Bool(key.initially_deferred)),
                ("conkey", columns(&mut key.columns.iter().copied())),
                ("confkey", columns(&mut key.target_columns.iter().copied())),
                ("convalidated", Datum::Bool(!key.not_valid)),
                ("conenforced", Datum::Bool(!key.not_enforced)),
                ("conperiod", Datum::Bool(key.period)),
            ]);
            if !key.delete_columns.is_empty() {
                row.push(("confdelsetcols", columns(&mut key.delete_columns.iter().copied())));
            }
            rows.push(row);
        }
    }
    Ok(rows.done())
}

/// The unique index that a foreign key uses.
pub fn target_index(target: &TableDescriptor, columns: &[u32]) -> Option<catalog::DescriptorId> {
    let covers = |i: &&catalog::IndexDescriptor| {
        i.unique
            && i.keys.len() == columns.len()
            && i.keys.iter().all(|k| matches!(k.what, IndexKeyKind::Column(id) if columns.contains(&id)))
    };
    shown_indexes(target).find(covers).or_else(|| target.temporal_key(columns)).map(|i| i.oid)
}

/// The columns that an expression's text names.
pub fn mentioned_columns(table: &TableDescriptor, expr: &str) -> Vec<u32> {
    shown_columns(table).filter(|c| mentions(expr, &c.name)).map(|c| c.id).collect()
}

/// Whether an expression's text names a column, quoted or not.
fn mentions(expr: &str, column: &str) -> bool {
    let word = |c: char| unicode::is_alphanumeric(c) || c == '_' || c == '$';
    expr.match_indices(column).any(|(at, found)| {
        !expr[..at].chars().next_back().is_some_and(word)
            && !expr[at + found.len()..].chars().next().is_some_and(word)
    })
}

fn sequence(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_SEQUENCE);
    for s in ctx.objects.sequences() {
        rows.push([
            ("seqrelid", oid(s.id)),
            ("seqtypid", Datum::Oid(s.ty.oid())),
            ("seqstart", Datum::Int8(s.start)),
            ("seqincrement", Datum::Int8(s.increment)),
            ("seqmax", Datum::Int8(s.max)),
            ("seqmin", Datum::Int8(s.min)),
            ("seqcache", Datum::Int8(s.cache)),
            ("seqcycle", Datum::Bool(s.cycle)),
        ]);
    }
    Ok(rows.done())
}

fn description(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_DESCRIPTION);
    let mut push = |id, class: u32, sub: u32, comment: &str| {
        rows.push([
            ("objoid", oid(id)),
            ("classoid", Datum::Oid(class)),
            ("objsubid", Datum::Int4(sub as i32)),
            ("description", text(comment)),
        ]);
    };
    let is_wanted = |id: u32| ctx.keys.admit_oid("objoid", id);
    for ((class, id), comment) in super::descriptions::BUILT_IN.iter().filter(|((_, id), _)| is_wanted(*id)) {
        push(catalog::DescriptorId(*id), *class, 0, comment);
    }
    for table in ctx.tables() {
        for not_null in table.not_nulls.iter().filter(|_| ctx.catalog.compatibility.is_18()) {
            not_null
                .comment
                .iter()
                .for_each(|comment| push(table.not_null_oid(not_null.column), CONSTRAINT_OID, 0, comment));
        }
        for (column, comment) in &table.comments {
            push(table.id, CLASS_OID, *column, comment);
        }
    }
    for config in sql_eval::search::language::LANGUAGES.iter().filter(|config| is_wanted(config.oid)) {
        push(catalog::DescriptorId(config.oid), 3602, 0, &super::text_search::description(config));
    }
    for found in super::extensions::installed(ctx.catalog) {
        found.comment.inspect(|comment| push(found.id, super::extensions::EXTENSION_CLASS, 0, comment));
    }

    let snapshot = &ctx.catalog.snapshot;
    for ty in ctx.objects.types() {
        if let Some(composite) = ty.composite() {
            composite
                .comments
                .iter()
                .for_each(|(id, comment)| push(composite.relation, CLASS_OID, *id, comment));
        }
        for check in ty.domain().iter().flat_map(|domain| &domain.checks) {
            if let Some((_, comment)) = snapshot.comment(check.oid) {
                push(check.oid, CONSTRAINT_OID, 0, comment);
            }
        }
    }
    let schemas = ctx.schemas().map(|schema| (schema.id, schema.id, NAMESPACE_OID));
    let types = ctx.objects.types().map(|ty| (ty.id, ty.id, TYPE_OID));
    let constraints = ctx.objects.tables().flat_map(|table| {
        let checks = table.checks.iter().map(|check| (check.oid, check.oid));
        let keys = table.foreign_keys.iter().map(|key| (key.oid, key.oid));
        let indexes = shown_indexes(table).map(|index| (index.oid, constraint_of(index.oid)));
        checks.chain(keys).chain(indexes).map(|(id, on)| (id, on, CONSTRAINT_OID))
    });
    let triggers =
        super::triggers::all(ctx.objects).map(|(_, t)| (t.oid, t.oid, super::triggers::TRIGGER_CLASS));
    let routines = ctx
        .objects
        .routines()
        .map(|routine| (routine.id, routine.id, catalog::system_tables::pg_catalog::PG_PROC.oid));
    let collations = ctx.objects.collations().map(|own| (own.id, own.id, super::collations::COLLATION_CLASS));
    let publications = super::publications::all(ctx.catalog)
        .map(|own| (own.id, own.id, super::publications::PUBLICATION_CLASS));
    for (id, on, class) in schemas
        .chain(types)
        .chain(publications)
        .chain(collations)
        .chain(ctx.objects.auxiliaries().iter().map(|own| (own.id, own.id, own.kind() as u32)))
        .chain(routines)
        .chain(constraints)
        .chain(triggers)
    {
        if let Some((_, comment)) = snapshot.comment(on) {
            push(id, class, 0, comment);
        }
    }
    for relation in ctx.relations() {
        let id = match relation {
            Relation::Table(_) => continue,
            Relation::Index(_, i) => i.oid,
            Relation::Sequence(s) => s.id,
        };
        if let Some((_, comment)) = ctx.catalog.snapshot.comment(id) {
            push(id, CLASS_OID, 0, comment);
        }
    }
    Ok(rows.done())
}

fn rewrite(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_REWRITE);
    for table in ctx.tables().filter(|t| t.query().is_some()) {
        rows.push([
            ("oid", Datum::Oid(super::functions::rule_oid(table))),
            ("rulename", text("_RETURN")),
            ("ev_class", oid(table.id)),
            ("ev_type", text("1")),
            ("ev_enabled", text("O")),
            ("is_instead", Datum::Bool(true)),
            ("ev_qual", text("<>")),
            ("ev_action", text(super::rule_action::of_view(&ctx.reader(), table))),
        ]);
    }
    Ok(rows.done())
}
