//! pg_depend: the dependencies between objects. Dump programs order the schema by it.

use std::collections::BTreeSet;

use catalog::system_tables::pg_catalog::PG_DEPEND;
use catalog::*;
use datum::composite::{ROW_ARRAY_BITS, ROW_TYPE_BIT};
use datum::{Batch, Datum, Result, Type};
use sql_eval::Expr;

use super::collations::COLLATION_CLASS;
use super::publications::{MEMBER_CLASS, PUBLICATION_CLASS, SCHEMA_MEMBER_CLASS};
use super::relations::{attrdef_oid, mentioned_columns, target_index};
use super::rows::{Rows, oid, shown_columns, shown_indexes, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_DEPEND, depend)];

/// An object in pg_depend: the OID of its catalog, its own OID, and a column number or 0.
#[derive(Clone, Copy)]
pub(crate) struct Object(pub u32, pub DescriptorId, pub u32);

pub(crate) const TYPE: u32 = 1247;
pub(crate) const PROC: u32 = 1255;
pub(crate) const CLASS: u32 = 1259;
pub(crate) const ATTRDEF: u32 = 2604;
pub(crate) const CONSTRAINT: u32 = 2606;
pub(crate) const NAMESPACE: u32 = 2615;
pub(crate) const REWRITE: u32 = 2618;
pub(crate) const POLICY: u32 = 3256;

/// The referenced object can be dropped only with CASCADE.
pub(crate) const NORMAL: &str = "n";
/// The dependent object is dropped automatically with the referenced one.
const AUTO: &str = "a";
/// The dependent object is a part of the referenced one.
const INTERNAL: &str = "i";
/// The dependent object is a member of the referenced extension.
const MEMBER: &str = "e";
/// The dependent object is a partition of the referenced one.
const PARTITION: &str = "P";
/// The dependent object is a partition of another one, and belongs to the referenced table.
const OF_PARTITION: &str = "S";

/// The dependent object, the referenced one, and the kind of the dependency.
pub(crate) type Edge = (Object, Object, &'static str);

struct Edges<'a> {
    ctx: &'a VirtualContext<'a>,
    /// The catalog for stored expressions. It has no rights, so the rows are the same for all roles.
    catalog: SessionCatalog,
    found: Vec<Edge>,
}

impl Edges<'_> {
    fn push(&mut self, from: Object, to: Object, kind: &'static str) {
        self.found.push((from, to, kind));
    }

    fn columns(
        &mut self,
        from: Object,
        table: DescriptorId,
        columns: impl IntoIterator<Item = u32>,
        kind: &'static str,
    ) {
        for column in columns {
            self.push(from, Object(CLASS, table, column), kind);
        }
    }

    /// Built-in types always exist, and need no entry.
    fn user_type(&mut self, from: Object, ty: datum::ColumnType) {
        self.collation(from, ty.collation_oid());
        let id = self.catalog.snapshot.type_oid(ty);
        if catalog::user_type_id(ty).is_some() || datum::extensions::of_member(id).is_some() {
            self.push(from, Object(TYPE, DescriptorId(id), 0), NORMAL);
        }
    }

    fn collation(&mut self, from: Object, id: u32) {
        if id >= FIRST_USER_ID {
            self.push(from, Object(COLLATION_CLASS, DescriptorId(id), 0), NORMAL);
        }
    }

    fn parts_of_type(&mut self, ty: &TypeDescriptor) {
        let own = Object(TYPE, ty.id, 0);
        if let Some(composite) = ty.composite() {
            self.push(Object(CLASS, composite.relation, 0), own, INTERNAL);
            for field in &composite.fields {
                self.user_type(Object(CLASS, composite.relation, field.id), field.ty);
            }
        }
        if let Some(range) = ty.range().filter(|range| range.is_multirange) {
            self.push(own, Object(TYPE, range.partner, 0), INTERNAL);
        } else if let Some(collation) = ty.range().and_then(|range| range.collation) {
            self.collation(own, collation.oid());
        }
        let Some(domain) = ty.domain() else { return };
        self.user_type(own, domain.base);
        let base = datum::ColumnType { ty: self.catalog.snapshot.type_of(ty), ..domain.base };
        let checks = domain.checks.iter().map(|check| (Object(CONSTRAINT, check.oid, 0), &check.expr));
        for (from, text) in checks.chain(domain.default.iter().map(|default| (own, default))) {
            if from.0 == CONSTRAINT {
                self.push(from, own, AUTO);
            }
            if let Ok(expr) = sql::bind_domain_expr(text, base, &self.catalog) {
                self.named_objects(from, &expr);
            }
        }
    }

    fn table(&mut self, table: &TableDescriptor) {
        self.push(Object(CLASS, table.id, 0), Object(NAMESPACE, table.schema, 0), NORMAL);
        let row_type = Object(TYPE, DescriptorId(ROW_TYPE_BIT | table.id.0), 0);
        self.push(row_type, Object(CLASS, table.id, 0), INTERNAL);
        self.push(Object(TYPE, DescriptorId(ROW_ARRAY_BITS | table.id.0), 0), row_type, INTERNAL);
        for column in shown_columns(table) {
            self.user_type(Object(CLASS, table.id, column.id), column.ty);
            self.default(table, column);
        }
        for index in shown_indexes(table) {
            self.index(table, index);
        }
        for check in &table.checks {
            let from = Object(CONSTRAINT, check.oid, 0);
            let bound = sql::bind_table_expr(&check.expr, table, &self.catalog).ok();
            let columns = bound.iter().flat_map(|expr| columns_of(expr, table));
            self.columns(from, table.id, columns, AUTO);
            self.expression(from, table, bound.as_ref());
        }
        for key in &table.foreign_keys {
            self.foreign_key(table, key);
        }
        for trigger in &table.triggers.list {
            self.trigger(table, trigger);
        }
        for part in table.inheritance.key.iter().flat_map(|key| &key.parts) {
            let columns = match part {
                IndexKeyKind::Column(id) => vec![*id],
                IndexKeyKind::Expression(expr, _) => mentioned_columns(table, expr),
            };
            for column in columns {
                self.push(Object(CLASS, table.id, column), Object(CLASS, table.id, 0), INTERNAL);
            }
        }
        for key in table.inheritance.key.iter().flat_map(|key| &key.collations.keys).flatten() {
            self.collation(Object(CLASS, table.id, 0), key.collation.oid());
        }
        for parent in &table.inheritance.parents {
            self.push(
                Object(CLASS, table.id, 0),
                Object(CLASS, *parent, 0),
                if table.is_partition() { AUTO } else { NORMAL },
            );
        }
        if table.query().is_some() {
            self.view(table);
        }
    }

    fn default(&mut self, table: &TableDescriptor, column: &ColumnDescriptor) {
        let Datum::Oid(id) = attrdef_oid(table, column.id) else { return };
        let from = Object(ATTRDEF, DescriptorId(id), 0);
        let own = Object(CLASS, table.id, column.id);
        if let Generated::Stored { expr } = &column.generated {
            self.push(from, own, INTERNAL);
            let bound = sql::bind_table_expr(expr, table, &self.catalog).ok();
            self.expression(from, table, bound.as_ref());
        } else if let Some(default) = &column.default {
            self.push(from, own, AUTO);
            let bound = sql::bind_default(default, column.ty, &self.catalog).ok();
            self.expression(from, table, bound.as_ref());
        }
    }

    /// Adds the dependencies of an expression over a table: columns, types of constants, and relations named in
    /// constants.
    fn expression(&mut self, from: Object, table: &TableDescriptor, expr: Option<&Expr>) {
        let Some(expr) = expr else { return };
        self.columns(from, table.id, columns_of(expr, table), NORMAL);
        self.named_objects(from, expr);
    }

    fn named_objects(&mut self, from: Object, expr: &Expr) {
        let mut needed = BTreeSet::new();
        let mut pending = vec![expr];
        while let Some(part) = pending.pop() {
            match part {
                Expr::Const(Datum::Oid(id), Type::RegClass) => needed.insert((CLASS, *id)),
                Expr::Const(Datum::Oid(id), ty) if let Some(kind) = AuxiliaryKind::named_by(*ty) => {
                    needed.insert((kind as u32, *id))
                }
                Expr::Cast { expr, to, .. }
                    if to.ty == Type::RegClass
                        && let Expr::Const(Datum::Text(name), _) = &**expr =>
                {
                    catalog::names::regclass(&self.catalog, name)
                        .is_some_and(|id| needed.insert((CLASS, id.0)))
                }
                Expr::Const(_, ty) => needed.insert((TYPE, ty.oid())),
                Expr::Cast { to, .. } => needed.insert((TYPE, to.ty.oid())),
                call if let Some(own) = sql_eval::collation::calls::as_collated(call) => {
                    needed.insert((COLLATION_CLASS, own.collation.oid()))
                }
                call if sql_eval::routine::called(call).is_some() => {
                    sql_eval::routine::called(call).is_some_and(|id| needed.insert((PROC, id)))
                }
                other => sql_eval::domains::as_check_call(other)
                    .is_some_and(|call| needed.insert((TYPE, self.catalog.snapshot.type_oid(call.to)))),
            };
            pending.extend(part.children());
        }
        for (class, id) in needed.into_iter().filter(|(_, id)| *id >= FIRST_USER_ID) {
            self.push(from, Object(class, DescriptorId(id), 0), NORMAL);
        }
    }

    fn index(&mut self, table: &TableDescriptor, index: &IndexDescriptor) {
        let mut columns = index.include.clone();
        for key in &index.keys {
            match &key.what {
                IndexKeyKind::Column(id) => columns.push(*id),
                IndexKeyKind::Expression(expr, _) => columns.extend(mentioned_columns(table, expr)),
            }
        }
        if let Some(predicate) = &index.predicate {
            columns.extend(mentioned_columns(table, predicate));
        }
        columns.sort_unstable();
        columns.dedup();
        let mut from = Object(CLASS, index.oid, 0);
        if let Some(whole) = table.inheritance.parent_of(index.oid) {
            self.push(from, Object(CLASS, whole, 0), PARTITION);
            self.push(from, Object(CLASS, table.id, 0), OF_PARTITION);
            if index.constraint {
                self.push(Object(CONSTRAINT, index.oid, 0), Object(CONSTRAINT, whole, 0), PARTITION);
            }
        }
        if index.constraint || index.primary {
            let constraint = Object(CONSTRAINT, index.oid, 0);
            self.push(from, constraint, INTERNAL);
            from = constraint;
        } else if layout::key_columns(index).is_empty() && index.include.is_empty() {
            self.push(from, Object(CLASS, table.id, 0), AUTO);
        }
        self.columns(from, table.id, columns, AUTO);
        for key in index.method.collations.keys.iter().flatten() {
            self.collation(Object(CLASS, index.oid, 0), key.collation.oid());
        }
        let bound = sql::bind_index(table, index, &self.catalog).ok();
        let mut needed = BTreeSet::new();
        for expr in bound.iter().flat_map(|bound| bound.keys.iter().chain(&bound.predicate)) {
            expr.walk(&mut |part| match part {
                Expr::Const(Datum::Oid(id @ FIRST_USER_ID..), ty) => {
                    needed.extend(AuxiliaryKind::named_by(*ty).map(|kind| (kind as u32, *id)))
                }
                _ => needed.extend(sql_eval::routine::called(part).map(|id| (PROC, id))),
            });
        }
        for (class, id) in needed {
            self.push(from, Object(class, DescriptorId(id), 0), NORMAL);
        }
    }

    fn auxiliary(&mut self, object: &AuxiliaryDescriptor) {
        let from = Object(object.kind() as u32, object.id, 0);
        object.schema.into_iter().for_each(|schema| self.push(from, Object(NAMESPACE, schema, 0), NORMAL));
        if let Some(statistics) = object.statistics() {
            return self.statistics(from, statistics);
        }
        let mut types: Vec<_> = object.types().iter().filter_map(|ty| ty.declared()).collect();
        types.dedup();
        types.into_iter().for_each(|ty| self.user_type(from, ty));
        let class = match object.kind() {
            AuxiliaryKind::Configuration => AuxiliaryKind::Dictionary as u32,
            AuxiliaryKind::Dictionary => catalog::system_tables::pg_catalog::PG_TS_TEMPLATE.oid,
            _ => PROC,
        };
        for id in object.used_oids() {
            if id >= FIRST_USER_ID || datum::extensions::of_member(id).is_some() {
                self.push(from, Object(class, DescriptorId(id), 0), NORMAL);
            }
        }
    }

    fn statistics(&mut self, from: Object, definition: &StatisticsDefinition) {
        self.columns(from, definition.table, definition.read_columns(), AUTO);
        if definition.columns.is_empty() {
            self.push(from, Object(CLASS, definition.table, 0), AUTO);
        }
        let Some(table) = self.catalog.snapshot.table_by_id(definition.table).cloned() else { return };
        for text in &definition.expressions {
            if let Ok(bound) = sql::bind_table_expr(text, &table, &self.catalog) {
                self.named_objects(from, &bound);
            }
        }
    }

    fn trigger(&mut self, table: &TableDescriptor, trigger: &TriggerDescriptor) {
        let from = Object(super::triggers::TRIGGER_CLASS, trigger.oid, 0);
        if trigger.function.0 >= FIRST_USER_ID {
            self.push(from, Object(1255, trigger.function, 0), NORMAL);
        }
        self.push(from, Object(CLASS, table.id, 0), AUTO);
        if let Some(whole) = table.inheritance.parent_of(trigger.oid) {
            self.push(from, Object(super::triggers::TRIGGER_CLASS, whole, 0), PARTITION);
            self.push(from, Object(CLASS, table.id, 0), OF_PARTITION);
        }
        if let Some(constraint) = trigger.constraint {
            constraint.from.into_iter().for_each(|other| self.push(from, Object(CLASS, other, 0), AUTO));
            self.push(Object(CONSTRAINT, constraint.oid, 0), from, INTERNAL);
        }
        self.columns(from, table.id, trigger.columns.iter().copied(), NORMAL);
        let width = table.columns.len() as u32;
        let when = trigger.when.as_ref().and_then(|text| sql::bind_when(text, table, &self.catalog).ok());
        // OLD and NEW have the same columns.
        let when = when.map(|when| when.remap_columns(&|at| at.checked_sub(width).unwrap_or(at)));
        self.expression(from, table, when.as_ref());
    }

    fn foreign_key(&mut self, table: &TableDescriptor, key: &ForeignKeyDescriptor) {
        let from = Object(CONSTRAINT, key.oid, 0);
        self.columns(from, table.id, key.columns.iter().copied(), AUTO);
        self.columns(from, key.target, key.target_columns.iter().copied(), NORMAL);
        let target = self.ctx.catalog.snapshot.table_by_id(key.target);
        if let Some(index) = target.and_then(|target| target_index(target, &key.target_columns)) {
            self.push(from, Object(CLASS, index, 0), NORMAL);
        }
    }

    /// A view's rule depends on the columns that the query names, and on tables without a named column.
    fn view(&mut self, view: &TableDescriptor) {
        let rule = Object(REWRITE, DescriptorId(super::functions::rule_oid(view)), 0);
        for kind in [INTERNAL, NORMAL] {
            self.push(rule, Object(CLASS, view.id, 0), kind);
        }
        let reader = self.ctx.reader();
        let Some(text) = reader.view_text(view) else { return };
        self.mentioned(rule, &text);
    }

    /// Adds the dependencies of a view's query or of a policy's condition.
    fn mentioned(&mut self, from: Object, text: &sql::ViewText<'_>) {
        let columns = text.columns();
        for object in
            (&text.objects() | &text.literal_tables()).into_iter().filter(|object| object.0 >= FIRST_USER_ID)
        {
            if self.ctx.catalog.snapshot.routine_by_id(object).is_some() {
                self.push(from, Object(PROC, object, 0), NORMAL);
            } else if let Some(found) = self.catalog.auxiliary(object) {
                self.push(from, Object(found.kind() as u32, object, 0), NORMAL);
            } else if self.ctx.catalog.snapshot.collation_by_id(object).is_some() {
                self.collation(from, object.0);
            } else if self.ctx.catalog.snapshot.type_by_id(object).is_some() {
                self.push(from, Object(TYPE, object, 0), NORMAL);
            } else if let Some(Descriptor::Extension(_)) = self.ctx.catalog.snapshot.get(object) {
                self.push(from, Object(super::extensions::EXTENSION_CLASS, object, 0), NORMAL);
            } else if !columns.iter().any(|(table, _)| *table == object) {
                self.push(from, Object(CLASS, object, 0), NORMAL);
            }
        }
        for (table, column) in columns.into_iter().filter(|(table, _)| table.0 >= FIRST_USER_ID) {
            let composite = self.ctx.catalog.snapshot.type_by_id(table).and_then(|ty| ty.composite());
            let relation = composite.map_or(table, |composite| composite.relation);
            self.push(from, Object(CLASS, relation, column), NORMAL);
        }
        self.constraints(from, text.constraints());
    }

    /// A dump adds constraints after the rows, so it must know which objects have to wait for one.
    fn constraints(&mut self, from: Object, constraints: &BTreeSet<DescriptorId>) {
        for constraint in constraints.iter().filter(|oid| oid.0 >= FIRST_USER_ID) {
            self.push(from, Object(CONSTRAINT, *constraint, 0), NORMAL);
        }
    }

    fn policy(&mut self, table: &TableDescriptor, policy: &access::Policy) {
        let from = Object(POLICY, policy.id, 0);
        self.push(from, Object(CLASS, table.id, 0), AUTO);
        let context = self.ctx.reader().bind_context();
        for condition in policy.using.iter().chain(&policy.check) {
            if let Ok(bound) = sql::PolicyText::new(condition, table, &self.catalog, &context) {
                self.mentioned(from, &bound.names);
            }
        }
    }

    fn routine(&mut self, routine: &RoutineDescriptor) {
        let from = Object(PROC, routine.id, 0);
        self.push(from, Object(NAMESPACE, routine.schema, 0), NORMAL);
        for id in routine.dependencies() {
            let class = match self.catalog.snapshot.get(id) {
                Some(Descriptor::Routine(_)) => PROC,
                Some(Descriptor::Collation(_)) => COLLATION_CLASS,
                Some(Descriptor::Auxiliary(object)) => object.kind() as u32,
                Some(Descriptor::Table(_) | Descriptor::Sequence(_)) => CLASS,
                _ => TYPE,
            };
            self.push(from, Object(class, id, 0), NORMAL);
        }
        if let Ok(body) = sql::columns_in_body(routine, &self.catalog, &self.ctx.reader().bind_context()) {
            self.constraints(from, &body.constraints);
        }
    }

    fn publication(&mut self, publication: &PublicationDescriptor) {
        let whole = Object(PUBLICATION_CLASS, publication.id, 0);
        for (table, member) in &publication.tables {
            // Publications are not selected by keys, and one may have all tables.
            let keys = self.ctx.keys;
            let is_referenced =
                keys.admit_oid("refobjid", table.0) || keys.admit_oid("refobjid", publication.id.0);
            if !(is_referenced && keys.admit_oid("objid", member.oid.0)) {
                continue;
            }
            let from = Object(MEMBER_CLASS, member.oid, 0);
            self.push(from, whole, AUTO);
            self.push(from, Object(CLASS, *table, 0), AUTO);
            self.columns(
                from,
                *table,
                member.filter_columns.iter().chain(member.columns.iter().flatten()).copied(),
                NORMAL,
            );
        }
        for (schema, own) in &publication.schemas {
            let from = Object(SCHEMA_MEMBER_CLASS, *own, 0);
            self.push(from, whole, AUTO);
            self.push(from, Object(NAMESPACE, *schema, 0), AUTO);
        }
    }

    fn sequence(&mut self, sequence: &SequenceDescriptor) {
        let from = Object(CLASS, sequence.id, 0);
        self.push(from, Object(NAMESPACE, sequence.schema, 0), NORMAL);
        let Some((table, column)) = sequence.owned_by else { return };
        let owner = self.ctx.catalog.snapshot.table_by_id(table);
        let owner = owner.and_then(|table| table.columns.iter().find(|c| c.id == column));
        let identity = owner.is_some_and(|c| c.identity_sequence() == Some(sequence.id));
        self.push(from, Object(CLASS, table, column), if identity { INTERNAL } else { AUTO });
    }
}

/// The columns that an expression over a table reads.
fn columns_of(expr: &Expr, table: &TableDescriptor) -> BTreeSet<u32> {
    expr.columns().iter().filter_map(|at| table.columns.get(*at as usize)).map(|c| c.id).collect()
}

fn depend(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_DEPEND);
    for (from, to, kind) in edges(ctx) {
        rows.push([
            ("classid", Datum::Oid(from.0)),
            ("objid", oid(from.1)),
            ("objsubid", Datum::Int4(from.2 as i32)),
            ("refclassid", Datum::Oid(to.0)),
            ("refobjid", oid(to.1)),
            ("refobjsubid", Datum::Int4(to.2 as i32)),
            ("deptype", text(kind)),
        ]);
    }
    Ok(rows.done())
}

/// The dependencies of the selected objects.
pub(crate) fn edges(ctx: &VirtualContext<'_>) -> Vec<Edge> {
    let catalog = SessionCatalog { rights: None, ..ctx.catalog.clone() };
    let mut edges = Edges { ctx, catalog, found: Vec::new() };
    for ty in ctx.objects.types() {
        edges.push(Object(TYPE, ty.id, 0), Object(NAMESPACE, ty.schema, 0), NORMAL);
        edges.push(Object(TYPE, ty.array_id, 0), Object(TYPE, ty.id, 0), INTERNAL);
        edges.parts_of_type(ty);
    }
    for own in ctx.objects.collations() {
        edges.push(Object(COLLATION_CLASS, own.id, 0), Object(NAMESPACE, own.schema, 0), NORMAL);
    }
    for object in ctx.objects.auxiliaries() {
        edges.auxiliary(&object);
    }
    for routine in ctx.objects.routines() {
        edges.routine(&routine);
    }

    let is_wanted = |member: &(u32, u32)| ctx.keys.admit_oid("objid", member.1);
    for found in super::extensions::installed(ctx.catalog).filter(|found| found.id.0 >= FIRST_USER_ID) {
        let extension = Object(super::extensions::EXTENSION_CLASS, found.id, 0);
        let snapshot = &ctx.catalog.snapshot;
        let stored = match snapshot.get(found.id) {
            Some(Descriptor::Extension(descriptor)) => snapshot.members_of(descriptor),
            _ => Vec::new(),
        };
        if !stored.contains(&found.schema) {
            edges.push(extension, Object(NAMESPACE, found.schema, 0), NORMAL);
        }
        if let Some(required) = found
            .extension
            .requires
            .and_then(|name| ctx.catalog.snapshot.extension(ctx.catalog.database, name))
        {
            edges.push(extension, Object(super::extensions::EXTENSION_CLASS, required.id, 0), NORMAL);
        }
        for (class, member) in super::extensions::members(found.extension).filter(is_wanted) {
            edges.push(Object(class, DescriptorId(member), 0), extension, MEMBER);
        }
        let objects = stored.iter().flat_map(|id| match snapshot.get(*id) {
            Some(Descriptor::Schema(_)) => vec![(NAMESPACE, id.0)],
            Some(Descriptor::Routine(_)) => vec![(PROC, id.0)],
            Some(Descriptor::Type(ty)) => vec![(TYPE, id.0), (TYPE, ty.array_id.0)],
            _ => vec![(CLASS, id.0)],
        });
        for (class, member) in objects.filter(is_wanted) {
            edges.push(Object(class, DescriptorId(member), 0), extension, MEMBER);
        }
    }
    for sequence in ctx.objects.sequences() {
        edges.sequence(sequence);
    }
    for table in ctx.objects.tables() {
        edges.table(table);
    }
    for publication in super::publications::all(ctx.catalog) {
        edges.publication(publication);
    }
    for (table, policy) in super::policies::all(ctx) {
        edges.policy(table, policy);
    }
    edges.found
}
