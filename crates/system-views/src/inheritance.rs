//! pg_inherits, pg_partitioned_table, pg_matviews, and the functions that describe partitions.

use catalog::system_tables::pg_catalog::*;
use catalog::*;
use datum::{Batch, Datum, Result, Type};
use sql::deparse::partition;

use super::relations::vector;
use super::rows::{Rows, oid, optional, shown_indexes, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_INHERITS, inherits),
    virtual_table(&PG_PARTITIONED_TABLE, partitioned),
    virtual_table(&PG_MATVIEWS, matviews),
];

fn inherits(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_INHERITS);
    for table in ctx.tables() {
        let parents =
            table.inheritance.parents.iter().zip(1..).map(|(parent, number)| (table.id, *parent, number));
        let indexes = shown_indexes(table)
            .filter_map(|index| Some((index.oid, table.inheritance.parent_of(index.oid)?, 1)));
        for (child, parent, number) in parents.chain(indexes) {
            rows.push([
                ("inhrelid", oid(child)),
                ("inhparent", oid(parent)),
                ("inhseqno", Datum::Int4(number)),
            ]);
        }
    }
    Ok(rows.done())
}

fn partitioned(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PARTITIONED_TABLE);
    for table in ctx.tables() {
        let Some(key) = &table.inheritance.key else { continue };
        let (mut columns, mut expressions) = (Vec::new(), Vec::new());
        for part in &key.parts {
            columns.push(Datum::Int2(match part {
                IndexKeyKind::Column(id) => *id as i16,
                IndexKeyKind::Expression(text, _) => {
                    expressions.push(datum::semantics::unmarked(text));
                    0
                }
            }));
        }
        let types = key.types(table);
        let classes = types.iter().map(|ty| Datum::Oid(super::types::operator_class(ty.ty)));
        let collations =
            types.iter().enumerate().map(|(at, ty)| super::collations::of_key(&key.collations, at, ty.ty));
        let default = ctx.catalog.snapshot.children(table).find(|child| child.is_default_partition());
        rows.push([
            ("partrelid", oid(table.id)),
            ("partstrat", optional(key.strategy.name().get(..1))),
            ("partnatts", Datum::Int2(columns.len() as i16)),
            ("partdefid", Datum::Oid(default.map_or(0, |default| default.id.0))),
            ("partattrs", vector(Type::Int2, columns)),
            ("partclass", vector(Type::Oid, classes.collect())),
            ("partcollation", vector(Type::Oid, collations.collect())),
            ("partexprs", optional((!expressions.is_empty()).then(|| expressions.join(", ")))),
        ]);
    }
    Ok(rows.done())
}

fn matviews(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_MATVIEWS);
    for view in ctx.tables().filter(|table| table.materialized.is_some()) {
        rows.push([
            ("schemaname", ctx.schema_name(view.schema)),
            ("matviewname", text(&view.name)),
            ("matviewowner", text(&view.owner)),
            ("hasindexes", Datum::Bool(shown_indexes(view).next().is_some())),
            ("ispopulated", Datum::Bool(!view.is_unpopulated())),
            ("definition", optional(ctx.reader().view(view, false))),
        ]);
    }
    Ok(rows.done())
}

/// pg_class.relpartbound.
pub fn bound(ctx: &VirtualContext<'_>, table: &TableDescriptor) -> Option<String> {
    let parent = ctx.catalog.snapshot.partitioned_parent(table)?;
    let types = parent.inheritance.key.as_ref()?.types(parent);
    Some(partition::bound(table.inheritance.bound.as_ref()?, &types, ctx.session.format_settings()))
}

/// pg_attribute.attislocal and attinhcount.
pub fn column_origin(snapshot: &Snapshot, id: DescriptorId, column: ColumnId, name: &str) -> (bool, i32) {
    let Some(table) = snapshot.table_by_id(id) else { return (true, 0) };
    let count = snapshot.parents(table).filter(|parent| parent.column_named(name).is_some()).count();
    (count == 0 || !table.inheritance.inherited_columns.contains(&column), count as i32)
}

/// The columns of pg_constraint that say where a constraint comes from.
pub fn constraint_origin(
    snapshot: &Snapshot,
    table: &TableDescriptor,
    id: DescriptorId,
) -> [(&'static str, Datum); 4] {
    let family = &table.inheritance;
    let parent = family.parent_of(id);
    let (is_local, count, is_private) = match table.checks.iter().find(|check| check.oid == id) {
        Some(own) => {
            let shares = |parent: &TableDescriptor| {
                parent.checks.iter().any(|check| {
                    check.name == own.name && !parent.inheritance.private_checks.contains(&check.oid)
                })
            };
            let count = snapshot.parents(table).filter(|parent| shares(parent)).count();
            (
                count == 0 || !(table.is_partition() || family.inherited_checks.contains(&id)),
                count,
                family.private_checks.contains(&id),
            )
        }
        None => {
            let is_passed_on = table.is_partitioned() && table.foreign_keys.iter().any(|key| key.oid == id);
            (parent.is_none(), usize::from(parent.is_some()), parent.is_none() && !is_passed_on)
        }
    };
    [
        ("conislocal", Datum::Bool(is_local)),
        ("coninhcount", Datum::Int4(count as i32)),
        ("connoinherit", Datum::Bool(is_private)),
        ("conparentid", Datum::Oid(parent.map_or(0, |parent| parent.0))),
    ]
}

/// A table or an index in a tree of partitions.
#[derive(Clone, Copy)]
struct Node<'a> {
    table: &'a TableDescriptor,
    oid: DescriptorId,
}

impl<'a> Node<'a> {
    /// `None` unless the relation is partitioned or a partition.
    fn of(snapshot: &'a Snapshot, oid: DescriptorId) -> Option<Node<'a>> {
        let table = snapshot.table_by_id(oid).or_else(|| Some(snapshot.index_by_oid(oid)?.0))?;
        Some(Node { table, oid }).filter(|node| table.is_partitioned() || node.parent(snapshot).is_some())
    }

    fn parent(self, snapshot: &'a Snapshot) -> Option<Node<'a>> {
        let table = snapshot.partitioned_parent(self.table)?;
        let oid =
            if self.oid == self.table.id { table.id } else { self.table.inheritance.parent_of(self.oid)? };
        Some(Node { table, oid })
    }

    fn children(self, snapshot: &'a Snapshot) -> impl Iterator<Item = Node<'a>> {
        snapshot.children(self.table).filter_map(move |table| {
            let oid =
                if self.oid == self.table.id { table.id } else { table.inheritance.part_of(self.oid)? };
            Some(Node { table, oid })
        })
    }
}

/// A relation and the partitioned relations above it.
fn upwards(snapshot: &Snapshot, id: DescriptorId) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Node::of(snapshot, id), |node| node.parent(snapshot))
}

fn record(fields: Vec<Datum>, types: &[Type]) -> Datum {
    Datum::record(fields, types.to_vec())
}

/// The result of `pg_partition_root`.
pub fn partition_root(snapshot: &Snapshot, id: DescriptorId) -> Datum {
    upwards(snapshot, id).last().map_or(Datum::Null, |root| oid(root.oid))
}

/// The rows of `pg_partition_ancestors`.
pub fn partition_ancestors(snapshot: &Snapshot, id: DescriptorId) -> Datum {
    let rows = upwards(snapshot, id).map(|node| record(vec![oid(node.oid)], &[Type::RegClass]));
    Datum::array(Type::Record, rows.collect())
}

/// The rows of `pg_partition_tree`.
pub fn partition_tree(snapshot: &Snapshot, id: DescriptorId) -> Datum {
    let node = Node::of(snapshot, id);
    let (mut all, mut rows): (Vec<(Node<'_>, i32)>, _) =
        (node.map(|node| (node, 0)).into_iter().collect(), Vec::new());
    while let Some((node, level)) = all.get(rows.len()).copied() {
        all.extend(node.children(snapshot).map(|child| (child, level + 1)));
        let parent = node.parent(snapshot).map_or(Datum::Null, |parent| oid(parent.oid));
        let fields =
            vec![oid(node.oid), parent, Datum::Bool(!node.table.is_partitioned()), Datum::Int4(level)];
        rows.push(record(fields, &[Type::RegClass, Type::RegClass, Type::Bool, Type::Int4]));
    }
    Datum::array(Type::Record, rows)
}

/// The result of `pg_get_partition_constraintdef`.
pub fn partition_constraint(snapshot: &Snapshot, id: DescriptorId) -> Datum {
    let mut conditions = Vec::new();
    for node in upwards(snapshot, id).filter(|node| node.oid == node.table.id) {
        let Some((own, parent)) = node.table.partition_values().zip(node.parent(snapshot)) else {
            continue;
        };
        let mut siblings: Vec<_> =
            snapshot.children(parent.table).filter_map(|table| table.partition_values()).collect();
        siblings.sort_by(|a, b| a.order(b));
        conditions.splice(..0, partition::constraint(parent.table, own, &siblings));
    }
    optional((!conditions.is_empty()).then(|| partition::joined(conditions, " AND ")))
}
