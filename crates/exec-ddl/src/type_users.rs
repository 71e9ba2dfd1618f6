//! Updates the objects that use a type when the type changes.
//!
//! The descriptor of a table contains the full types of its columns. So a change of a type writes new versions of all
//! tables and types that contain it, which conflicts with transactions that use them. Stored expressions contain the
//! names of types, fields and enum values, and are rewritten when a name changes. Every table and view is also a type.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::user_types::{renewed_value, values_name_type};
use catalog::*;
use datum::composite::{CompositeType, DEPTH_MAX, Extent};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_state::basics::expressions;
use sql::Statement;
use sql_eval::Expr;
use sql_eval::domains::{as_check_call, check_call};
use sql_eval::expr::InList;
use sql_eval::sql_json::{self, Header};

use super::Ddl;

impl Ddl<'_> {
    /// Writes the descriptor of a type.
    pub(super) fn put_type(&mut self, ty: TypeDescriptor) -> Result<()> {
        let ty = Arc::new(ty);
        self.put(ty.id, Descriptor::Type(ty.clone()))?;
        if ty.kind == TypeKind::Enum {
            // It has no parts to check, and the process would keep a definition that nothing may ever use.
            return Ok(());
        }
        let own = self.catalog().column_type_of(&ty);
        if self.catalog().base_type(own).domain().is_some() {
            return Err(too_complex(&ty.name));
        }
        let is_within_limits = own.ty.innermost().composite().is_none_or(CompositeType::is_within_limits);
        self.check_parts((ty.id, ty.schema, &ty.name), is_within_limits, &ty.kind.parts())
    }

    /// Checks a table or view that has just been written as a type.
    pub(super) fn check_row_type(&self, table: &TableDescriptor) -> Result<()> {
        let other = self.catalog().user_type(table.schema, &table.name);
        if other.is_some_and(|ty| ty.composite().is_some()) {
            return Err(Error::new(
                sqlstate::DUPLICATE_TABLE,
                format!("relation \"{}\" already exists", table.name),
            ));
        }
        if other.is_some_and(|ty| ty.domain().is_some() || ty.range().is_some()) {
            return Err(Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("type \"{}\" already exists", table.name),
            ));
        }
        let is_checked = |ty: &ColumnType| ty.has_domains() || ty.ty.innermost().composite().is_some();
        let parts: Vec<ColumnType> = table.columns.iter().map(|c| c.ty).filter(is_checked).collect();
        if parts.is_empty() {
            return Ok(());
        }
        // Without the row type itself: the process would keep one for each version of the table.
        let columns = table.columns.iter().filter(|column| !column.hidden);
        let extent = Extent::of_fields(columns.map(|column| self.catalog().present_type(column.ty.ty)));
        self.check_parts((table.id, table.schema, &table.name), extent.is_within_limits(), &parts)
    }

    /// A type must not contain itself, be nested too deep, or live longer than its parts.
    fn check_parts(
        &self,
        (id, schema, name): (DescriptorId, DescriptorId, &str),
        is_within_limits: bool,
        parts: &[ColumnType],
    ) -> Result<()> {
        let catalog = self.catalog();
        let is_temporary = |schema| catalog.schema_by_id(schema).is_some_and(|s| s.temporary.is_some());
        let containers = catalog.containers_of(self.database(), id);
        for part in parts.iter().filter_map(|part| user_type_id(*part)) {
            if containers.contains(&part) {
                let message = format!("composite type {name} cannot be made a member of itself");
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
            }
            let home =
                catalog.type_by_id(part).map(|ty| ty.schema).or(catalog.table_by_id(part).map(|t| t.schema));
            if catalog.table_by_id(part).is_some_and(|table| table.on_commit == OnCommit::Drop) {
                return Err(Error::unsupported("storing the row type of a table with ON COMMIT DROP"));
            }
            if home.is_some_and(|home| is_temporary(home) && home != schema) {
                return Err(Error::unsupported("a temporary type in an object that is not temporary"));
            }
        }
        if !is_within_limits {
            return Err(too_complex(name));
        }
        Ok(())
    }

    /// After a statement: handles the users of the row types of the tables and views that it has changed or dropped. Its
    /// writes begin at position `first` of the transaction's.
    pub(super) async fn follow_row_types(
        &mut self,
        before: &SessionCatalog,
        first: usize,
        statement: &Statement,
    ) -> Result<()> {
        let existed = |id| before.snapshot.table_by_id(id);
        let written: BTreeSet<DescriptorId> =
            self.tx.written_descriptors().iter().skip(first).copied().collect();
        let tables: Vec<&Arc<TableDescriptor>> = written.into_iter().filter_map(existed).collect();
        for old in tables.into_iter().filter(|old| old.database == before.database) {
            let Some(new) = self.catalog().table_by_id(old.id) else {
                let cascade = match statement {
                    Statement::Drop(drop) => drop.cascade,
                    Statement::Owned { cascade, .. } => *cascade,
                    _ => true,
                };
                self.drop_row_type(before, old, cascade).await?;
                continue;
            };
            let shape = |c: &ColumnDescriptor| (c.id, c.name.clone(), c.ty, c.hidden);
            if Arc::ptr_eq(old, new) {
                continue;
            } else if !old.columns.iter().map(shape).eq(new.columns.iter().map(shape)) {
                self.follow_fields(before, old.id)?;
            } else if (old.schema, &old.name) != (new.schema, &new.name) {
                self.renew_users(before, old.id)?;
            }
        }
        Ok(())
    }

    /// Updates the users of a composite type or a table whose fields have changed. Refuses the change if a stored value
    /// would be unreadable, or if a view would be different.
    pub(super) fn follow_fields(&mut self, before: &SessionCatalog, id: DescriptorId) -> Result<()> {
        let mut users = self.catalog().containers_of(self.database(), id);
        users.remove(&id);
        let search = self.catalog().search(id);
        // A view can read the fields of a function's result.
        let is_in_signature = self.users_of(id).routines().any(|routine| has_in_signature(&routine, id));
        drop(search);
        if users.is_empty() && !is_in_signature && self.catalog().table_by_id(id).is_some() {
            return self.renew_users(before, id);
        }
        let (Some(old), Some(new)) = (composite_of(&before.snapshot, id), composite_of(self.catalog(), id))
        else {
            return Ok(());
        };
        let what =
            format!("{} \"{}\"", if old.is_row_type() { "table" } else { "type" }, old.definition().name);
        let is_retyped =
            old.fields().iter().any(|was| new.fields().iter().any(|is| is.id == was.id && is.ty != was.ty));
        let tables = users.iter().filter_map(|id| self.catalog().table_by_id(*id));
        for table in tables.filter(|table| is_retyped && table.kind == RelationKind::Table) {
            let uses =
                |c: &&ColumnDescriptor| user_type_id(c.ty).is_some_and(|ty| ty == id || users.contains(&ty));
            if let Some(column) = table.columns.iter().find(uses) {
                let it = if old.is_row_type() { "its row type" } else { "it" };
                let message = format!(
                    "cannot alter {what} because column \"{}.{}\" uses {it}",
                    table.name, column.name
                );
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
        }
        // A key has the fields by position, and must be able to hold each of them.
        let keeps_keys =
            old.fields().iter().all(|was| new.fields().iter().any(|is| is.id == was.id && is.ty == was.ty))
                && datum::key::is_indexable(Type::Composite(new));
        for table in self.catalog().tables(self.database()).filter(|table| !keeps_keys && table.id != id) {
            let has_it = |key: &IndexKey| {
                let ty = match &key.what {
                    IndexKeyKind::Column(column) => {
                        table.columns.iter().find(|c| c.id == *column).map(|c| c.ty)
                    }
                    IndexKeyKind::Expression(_, ty) => Some(*ty),
                };
                ty.and_then(user_type_id).is_some_and(|ty| ty == id || users.contains(&ty))
            };
            if let Some(index) = table.indexes.iter().find(|index| index.keys.iter().any(has_it)) {
                let message = format!("cannot alter {what} because index \"{}\" uses it", index.name);
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
        }
        self.renew_users(before, id)?;
        let views = self.catalog().tables(self.database()).filter(|view| !self.has_its_columns(view));
        for view in views.cloned().collect::<Vec<Arc<TableDescriptor>>>() {
            let now = std::mem::replace(&mut self.tx.catalog, before.snapshot.clone());
            let was_valid = before.snapshot.table_by_id(view.id).is_some_and(|old| self.has_its_columns(old));
            self.tx.catalog = now;
            if was_valid {
                return Err(Error::unsupported(format!(
                    "changing the fields of {what} that view \"{}\" uses",
                    view.name
                ))
                .hint("Drop the view, make the change, and create the view again."));
            }
        }
        Ok(())
    }

    /// Whether the query of a view gives columns of the types that the view has. False for tables.
    fn has_its_columns(&self, view: &TableDescriptor) -> bool {
        let own = view.columns.iter().map(|column| column.ty.ty);
        self.view_query(view)
            .is_some_and(|query| query.root.columns.iter().map(|column| column.ty.ty).eq(own))
    }

    /// Writes new versions of the tables and types that contain a changed type, or name it in an expression. `before`
    /// is the catalog from before the change.
    pub(super) fn renew_users(&mut self, before: &SessionCatalog, id: DescriptorId) -> Result<()> {
        let old = &before.snapshot;
        let Some(name) =
            old.type_by_id(id).map(|ty| &ty.name).or(old.table_by_id(id).map(|table| &table.name))
        else {
            return Ok(());
        };
        let changed = self.catalog().containers_of(self.database(), id);
        let renewal = Renewal { changed: &changed, now: self.tx.catalog.clone() };
        let searches: Vec<Search> = changed.iter().map(|id| old.search(*id)).collect();
        let is_concerned =
            |table: &&Arc<TableDescriptor>| changed.contains(&table.id) || texts_name(table, name);
        let users = old.subset(before.database, changed.clone()).with_users();
        let users = users.union(old.mentioning(before.database, name));
        let tables: Vec<_> = users.tables().filter(is_concerned).collect();
        let types: Vec<_> = users.types().collect();
        let routines: Vec<DescriptorId> = users.routines().map(|routine| routine.id).collect();
        let auxiliaries: BTreeSet<DescriptorId> =
            changed.iter().flat_map(|id| old.auxiliaries_over(*id)).collect();
        drop(searches);
        for table in tables.into_iter().filter(|table| table.id != id) {
            // Its text may mean a type of the same name in another schema.
            let (contains, search) = (changed.contains(&table.id), old.search(id));
            let Some(current) = self.catalog().table_by_id(table.id).cloned() else { continue };
            let was: Vec<String> = texts(&mut (**table).clone()).into_iter().map(std::mem::take).collect();
            let (mut new, mut is_new) = ((*current).clone(), contains);
            // The statement may have renewed a text already, because of another type.
            for text in texts(&mut new).into_iter().filter(|text| was.contains(text)) {
                if let Some(expr) = renewal.of(&expressions::over_table(text, table, before)?)? {
                    (*text, is_new) = (expressions::rewritten(text, &expr, table), true);
                }
            }
            for trigger in
                new.triggers.list.iter_mut().filter(|trigger| table.triggers.list.contains(trigger))
            {
                let Some(text) = &mut trigger.when else { continue };
                if let Some(expr) = renewal.of(&sql::bind_when(text, table, before)?)? {
                    (*text, is_new) = (sql::when_text(&expr, table), true);
                }
            }
            drop(search);
            if is_new {
                self.put_table(new)?;
            }
        }
        for ty in types.into_iter().filter(|ty| ty.id != id) {
            let search = old.search(id);
            let Some(current) = self.catalog().type_by_id(ty.id) else { continue };
            let mut new = (**current).clone();
            if let (TypeKind::Domain(domain), Some(was)) =
                (&mut new.kind, ty.domain().filter(|_| current == ty))
            {
                let base = ColumnType { ty: old.type_of(ty), ..was.base };
                for text in domain.checks.iter_mut().map(|check| &mut check.expr).chain(&mut domain.default) {
                    if let Some(expr) = renewal.of(&sql::bind_domain_expr(text, base, before)?)? {
                        let names = sql::deparse::Names {
                            column: &|_| sql::DOMAIN_VALUE.into(),
                            object: &|_, _| None,
                        };
                        *text = datum::semantics::Semantics::of_text(text)
                            .mark(&sql::deparse::expression(&expr, names));
                    }
                }
            }
            drop(search);
            if changed.contains(&ty.id) || new != **current {
                self.put_type(new)?;
            }
        }
        auxiliaries.into_iter().try_for_each(|object| self.renew_statistics(before, object, &renewal))?;
        routines.into_iter().try_for_each(|routine| self.renew_defaults(before, routine, &renewal))
    }

    /// The same for the expressions of a statistics object.
    fn renew_statistics(
        &mut self,
        before: &SessionCatalog,
        id: DescriptorId,
        renewal: &Renewal<'_>,
    ) -> Result<()> {
        let (Some(old), Some(current)) = (before.snapshot.auxiliary(id), self.catalog().auxiliary(id)) else {
            return Ok(());
        };
        let (Some(was), Some(mut new)) = (old.statistics(), current.statistics().cloned()) else {
            return Ok(());
        };
        let Some(table) = before.snapshot.table_by_id(was.table) else { return Ok(()) };
        // The statement may have renewed a text already, because of another type.
        for text in new.expressions.iter_mut().filter(|text| was.expressions.contains(text)) {
            let Ok(bound) = expressions::over_table(text, table, before) else { continue };
            if let Some(expr) = renewal.of(&bound)? {
                *text = expressions::rewritten(text, &expr, table);
            }
        }
        if current.statistics() == Some(&new) { Ok(()) } else { self.put_statistics_object(&current, new) }
    }

    /// The same for the defaults of a routine's parameters.
    fn renew_defaults(
        &mut self,
        before: &SessionCatalog,
        id: DescriptorId,
        renewal: &Renewal<'_>,
    ) -> Result<()> {
        let (Some(old), Some(current)) =
            (before.snapshot.routine_by_id(id), self.catalog().routine_by_id(id))
        else {
            return Ok(());
        };
        let (mut new, mut is_new) = ((**current).clone(), false);
        // The statement may have renewed a text already, because of another type.
        for (param, _) in new.params.iter_mut().zip(&old.params).filter(|(is, was)| is.default == was.default)
        {
            let Some(text) = &mut param.default else { continue };
            let Ok(bound) = sql::bind_domain_expr(text, Type::Text.into(), before) else { continue };
            if let Some(expr) = renewal.of(&bound)? {
                let names = sql::deparse::Names { column: &|_| String::new(), object: &|_, _| None };
                (*text, is_new) = (sql::deparse::expression(&expr, names), true);
            }
        }
        if is_new { self.put(id, Descriptor::Routine(Arc::new(new))) } else { Ok(()) }
    }
}

/// Whether a parameter or the result of a routine has this type, or the row type of this table.
pub(super) fn has_in_signature(routine: &RoutineDescriptor, id: DescriptorId) -> bool {
    let types = routine.params.iter().map(|param| param.ty).chain([routine.returns]);
    types.filter_map(RoutineType::declared).any(|ty| user_type_id(ty) == Some(id))
}

fn too_complex(name: &str) -> Error {
    Error::new(sqlstate::STATEMENT_TOO_COMPLEX, format!("type \"{name}\" is too complex")).detail(format!(
        "Types can be nested {DEPTH_MAX} levels deep and have {} fields in all.",
        datum::composite::FIELDS_MAX
    ))
}

fn composite_of(catalog: &Snapshot, id: DescriptorId) -> Option<&'static CompositeType> {
    match catalog.type_by_id(id) {
        Some(ty) => catalog.type_of(ty).composite(),
        None => catalog.row_type(catalog.table_by_id(id)?).composite(),
    }
}

/// The stored expressions of a table.
pub(super) fn texts(table: &mut TableDescriptor) -> Vec<&mut String> {
    let mut out: Vec<&mut String> = table.checks.iter_mut().map(|check| &mut check.expr).collect();
    for column in &mut table.columns {
        out.extend(&mut column.default);
        if let Generated::Stored { expr } = &mut column.generated {
            out.push(expr);
        }
    }
    out.extend(table.indexes.iter_mut().flat_map(|index| index.texts_mut()));
    out.extend(table.ttl.expression_mut());
    out
}

/// Whether a stored expression of a table may name a type. It reads no more than the text.
pub(super) fn texts_name(table: &TableDescriptor, name: &str) -> bool {
    let quoted = sql_eval::deparse::quote_name(name);
    let forms = [format!("::{quoted}"), format!(".{quoted}"), format!("RETURNING {quoted}")];
    let names = |text: &String| forms.iter().any(|form| text.contains(form));
    let in_column = |c: &ColumnDescriptor| {
        c.default.as_ref().is_some_and(names)
            || matches!(&c.generated, Generated::Stored { expr } if names(expr))
    };
    let in_key = |key: &IndexKey| matches!(&key.what, IndexKeyKind::Expression(text, _) if names(text));
    table.checks.iter().any(|check| names(&check.expr))
        || table.triggers.list.iter().filter_map(|trigger| trigger.when.as_ref()).any(&names)
        || table.ttl.options.iter().any(|(_, text)| names(text))
        || table.columns.iter().any(in_column)
        || table.indexes.iter().any(|i| i.predicate.as_ref().is_some_and(names) || i.keys.iter().any(in_key))
}

/// The descriptor of the type of one node of an expression, if that is user-defined.
pub(super) fn type_id(expr: &Expr) -> Option<DescriptorId> {
    user_type_id(as_check_call(expr).map_or_else(|| expr.ty().into(), |call| call.to))
}

/// Replaces the types in expressions by their current versions, so that deparsing gives the current names.
struct Renewal<'a> {
    changed: &'a BTreeSet<DescriptorId>,
    now: Arc<Snapshot>,
}

impl Renewal<'_> {
    /// The renewed expression. `None` if it has no changed type.
    fn of(&self, expr: &Expr) -> Result<Option<Expr>> {
        if !expr.any(&|part| type_id(part).is_some_and(|id| self.changed.contains(&id))) {
            return Ok(None);
        }
        self.renewed(expr).map(Some)
    }

    fn renewed(&self, old: &Expr) -> Result<Expr> {
        let mut failed = None;
        let mut renew = |child: &Expr| {
            self.renewed(child).unwrap_or_else(|error| {
                failed = Some(error);
                child.clone()
            })
        };
        let new = match old {
            // `map_children` shares a list of constants.
            Expr::In { left, list } => Expr::In {
                left: Box::new(renew(left)),
                list: Arc::new(InList::new(list.items.iter().map(renew).collect())),
            },
            other => sql::with_stack(|| other.map_children(&mut renew)),
        };
        if let Some(error) = failed {
            return Err(error);
        }
        let ty = self.now.present_type(old.ty());
        if let Some(call) = as_check_call(&new) {
            let to = ColumnType { ty, ..call.to };
            return Ok(check_call(call.value.clone(), to, call.explicit, &self.now.type_name(to)));
        }
        if let Some((header, operands)) = sql_json::parts(&new) {
            let returning = ColumnType { ty, ..header.returning };
            let is_domain = returning.named_domain().is_some();
            let type_name = if is_domain { self.now.type_name(returning) } else { returning.to_string() };
            return Ok(sql_json::call(
                &Header { returning, type_name: &type_name, ..header },
                operands.to_vec(),
            ));
        }
        Ok(match (new, old) {
            (Expr::Const(value, _), _) if values_name_type(ty) => Expr::Const(renewed_value(&value, ty)?, ty),
            (Expr::Const(value, _), _) => Expr::Const(value, ty),
            (Expr::Array(items, element), _) => {
                Expr::Array(items, if let Type::Array(new) = ty { new } else { element })
            }
            (Expr::Cast { mut expr, to, explicit }, _) => {
                if let (Expr::Row(items, _), Some(was), Some(is)) =
                    (&mut *expr, to.ty.composite(), ty.composite())
                {
                    let item = |id| {
                        was.fields()
                            .iter()
                            .position(|field| field.id == id)
                            .and_then(|at| items.get(at).cloned())
                    };
                    *items = is
                        .fields()
                        .iter()
                        .map(|f| item(f.id).unwrap_or(Expr::Const(Datum::Null, f.ty.ty)))
                        .collect();
                }
                Expr::Cast { expr, to: ColumnType { ty, ..to }, explicit }
            }
            (Expr::Field(row, at, _), Expr::Field(old_row, ..)) => {
                Expr::Field(row, self.position(old_row.ty(), at)?, ty)
            }
            (Expr::Column(at, _), _) => Expr::Column(at, ty),
            (Expr::Subscript { array, index, .. }, _) => Expr::Subscript { array, index, ty },
            (Expr::Call { function, args, .. }, _) => Expr::Call { function, args, ty },
            (Expr::Case { whens, otherwise, .. }, _) => Expr::Case { whens, otherwise, ty },
            (Expr::Coalesce(args, _), _) => Expr::Coalesce(args, ty),
            (other, _) => other,
        })
    }

    /// The current position of a field. 2BP01 if it was dropped or has another type now.
    fn position(&self, row: Type, at: u32) -> Result<u32> {
        let Some(was) = row.composite().and_then(|row| row.fields().get(at as usize)) else { return Ok(at) };
        let fields = self.now.present_type(row).composite().map_or(&[][..], CompositeType::fields);
        let found = fields.iter().position(|field| field.id == was.id && field.ty == was.ty);
        found.map(|at| at as u32).ok_or_else(|| {
            let message =
                format!("cannot change column {} of type {row} because other objects depend on it", was.name);
            Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .hint("Drop the constraints, defaults and indexes that use the column first.")
        })
    }
}
