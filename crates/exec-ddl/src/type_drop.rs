//! DROP TYPE and DROP DOMAIN, and the end of a table's row type.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use exec_state::basics::expressions;
use sql_eval::Expr;

use super::Ddl;
use super::type_users::{texts, texts_name, type_id};

/// An object that depends on a type.
enum Dependent {
    Column(DescriptorId, ColumnId),
    Attribute(DescriptorId, ColumnId),
    Domain(Arc<TypeDescriptor>),
    View(DescriptorId),
    Policy(DescriptorId, String),
}

/// A type that is being dropped.
struct DropTarget<'a> {
    id: DescriptorId,
    name: &'a str,
    /// What SQL calls the type.
    shown: String,
    /// The object of the statement, for messages.
    what: String,
    /// A catalog that still has it.
    catalog: &'a SessionCatalog,
}

impl Ddl<'_> {
    /// Removes a type. With `cascade`, also the columns, attributes and domains of this type, and the views that name
    /// it. A range type and its multirange type go together.
    pub(super) async fn drop_type(
        &mut self,
        ty: &Arc<TypeDescriptor>,
        cascade: bool,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        if self.catalog().get(ty.id).is_none() {
            return Ok(());
        }
        let catalog = self.state.session.catalog.clone();
        let shown = self.catalog().shown_name(ty.schema, &ty.name);
        let partner = ty.range().and_then(|range| catalog.snapshot.type_by_id(range.partner));
        for one in [ty].into_iter().chain(partner) {
            let (what, shown) = (format!("type {shown}"), self.catalog().shown_name(one.schema, &one.name));
            let dropped = DropTarget { id: one.id, name: &one.name, what, shown, catalog: &catalog };
            self.drop_dependents_of_type(&dropped, cascade, named, along).await?;
        }
        if let Some(partner) = partner {
            self.remove(partner.id)?;
        }
        for check in ty.domain().iter().flat_map(|domain| &domain.checks) {
            self.remove_attachments(check.oid)?;
        }
        self.remove(ty.id)
    }

    /// Handles the users of the row type of a table or view that the statement has dropped.
    pub(super) async fn drop_row_type(
        &mut self,
        before: &SessionCatalog,
        table: &TableDescriptor,
        cascade: bool,
    ) -> Result<()> {
        let shown = before.snapshot.shown_name(table.schema, &table.name);
        let kind = if table.kind == RelationKind::Table { "table" } else { "view" };
        let dropped = DropTarget {
            id: table.id,
            name: &table.name,
            what: format!("{kind} {shown}"),
            shown,
            catalog: before,
        };
        let mut along = Vec::new();
        self.drop_dependents_of_type(&dropped, cascade, &mut BTreeSet::new(), &mut along).await?;
        self.report_cascade(&along);
        Ok(())
    }

    async fn drop_dependents_of_type(
        &mut self,
        ty: &DropTarget<'_>,
        cascade: bool,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let dependents = self.dependents_of_type(ty, named);
        if !dependents.is_empty() && !cascade {
            return Err(still_needed(&ty.what, dependents.iter().map(|(_, what, on)| (what, on))));
        }
        named.extend(dependents.iter().filter_map(|(dependent, ..)| match dependent {
            Dependent::View(view) => Some(*view),
            _ => None,
        }));
        let mut columns = Vec::new();
        for (dependent, what, _) in dependents {
            along.push(what);
            match dependent {
                Dependent::Policy(table, name) => self.remove_policy(table, &name)?,
                Dependent::View(view) if self.catalog().get(view).is_none() => {}
                Dependent::View(view) => self.drop_relation(view, true, named, along)?,
                Dependent::Domain(domain) => Box::pin(self.drop_type(&domain, true, named, along)).await?,
                Dependent::Attribute(owner, id) => self.drop_attribute(ty.catalog, owner, id)?,
                Dependent::Column(table, id) => columns.push((table, id)),
            }
        }
        for (table, column) in columns {
            if let Some(table) = self.table(table).ok().filter(|table| table.column_ordinal(column).is_some())
            {
                self.alter_drop_column(&table, column, true).await?;
            }
        }
        self.drop_expressions_with(ty, cascade, named, along).await
    }

    /// CASCADE: removes an attribute from a composite type.
    pub(super) fn drop_attribute(
        &mut self,
        before: &SessionCatalog,
        owner: DescriptorId,
        id: ColumnId,
    ) -> Result<()> {
        let Some(mut new) = self.catalog().type_by_id(owner).map(|ty| (**ty).clone()) else { return Ok(()) };
        if let TypeKind::Composite(composite) = &mut new.kind {
            composite.fields.retain(|field| field.id != id);
            composite.comments.retain(|(on, _)| *on != id);
        }
        self.put_type(new)?;
        self.follow_fields(before, owner)
    }

    /// The dependents with their descriptions and the names of the types that they have.
    fn dependents_of_type(
        &self,
        ty: &DropTarget<'_>,
        named: &BTreeSet<DescriptorId>,
    ) -> Vec<(Dependent, String, String)> {
        let catalog = self.catalog();
        let _search = catalog.search(ty.id);
        let is_it = |part: ColumnType| user_type_id(part) == Some(ty.id);
        let mut found = Vec::new();
        let mut push = |dependent, what, part: ColumnType| {
            let is_array = matches!(part.ty, Type::Array(_)) && part.domain().is_none();
            found.push((dependent, what, format!("{}{}", ty.shown, if is_array { "[]" } else { "" })));
        };
        let users = self.users_of(ty.id);
        for other in users.types().filter(|other| !named.contains(&other.id)) {
            if let Some(domain) = other.domain().filter(|domain| is_it(domain.base)) {
                push(Dependent::Domain(other.clone()), self.describe(other.id), domain.base);
            }
            for field in
                other.composite().iter().flat_map(|found| &found.fields).filter(|field| is_it(field.ty))
            {
                let what = format!("column {} of composite {}", field.name, self.describe(other.id));
                push(Dependent::Attribute(other.id, field.id), what, field.ty);
            }
        }
        for table in users.tables().filter(|table| table.kind == RelationKind::Table) {
            for column in table.columns.iter().filter(|column| is_it(column.ty)) {
                let what = format!("column {} of table {}", column.name, table.name);
                push(Dependent::Column(table.id, column.id), what, column.ty);
            }
        }
        // The users of its array type come first, as in PostgreSQL's messages.
        found.sort_by_key(|(_, _, on)| *on == ty.shown);
        // DROP TABLE has handled the views and policies of a row type.
        if catalog.get(ty.id).is_some() {
            let views = self
                .views_over(ty.id)
                .into_iter()
                .chain(self.routines_over(ty.id))
                .chain(catalog.auxiliaries_over(ty.id))
                .filter(|view| !named.contains(view));
            found.extend(views.map(|view| (Dependent::View(view), self.describe(view), ty.shown.clone())));
            for (table, name) in self.policies_over(ty.id, None) {
                let what = format!("policy {name} on {}", self.describe(table));
                found.push((Dependent::Policy(table, name), what, ty.name.to_owned()));
            }
        }
        found
    }

    /// Drops the defaults, constraints, indexes and generated columns whose expressions still name the type.
    async fn drop_expressions_with(
        &mut self,
        ty: &DropTarget<'_>,
        cascade: bool,
        named: &BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let has_it =
            |bound: Result<Expr>| bound.is_ok_and(|expr| expr.any(&|part| type_id(part) == Some(ty.id)));
        let mut note = |what: String| match cascade {
            true => {
                along.push(what);
                Ok(())
            }
            false => Err(still_needed(&ty.what, [(&what, &ty.shown)])),
        };
        let search = self.catalog().search(ty.id);
        let tables = self.catalog().mentioning(self.database(), ty.name).tables();
        let tables = tables.filter(|table| texts_name(table, ty.name));
        // The text may mean a type of the same name in another schema.
        let uses_it = |table: &&Arc<TableDescriptor>| {
            let mut conditions = table.triggers.list.iter().filter_map(|trigger| trigger.when.as_ref());
            let mut copy = TableDescriptor::clone(table);
            texts(&mut copy).into_iter().any(|text| has_it(expressions::over_table(text, table, ty.catalog)))
                || conditions.any(|text| has_it(sql::bind_when(text, table, ty.catalog)))
        };
        let tables: Vec<Arc<TableDescriptor>> = tables.filter(uses_it).cloned().collect();
        drop(search);
        for table in tables {
            let names = |text: &String| has_it(expressions::over_table(text, &table, ty.catalog));
            let (mut new, owner) = ((*self.table(table.id)?).clone(), self.describe(table.id));
            for column in new.columns.iter_mut().filter(|column| column.default.as_ref().is_some_and(names)) {
                note(format!("default value for column {} of {owner}", column.name))?;
                column.default = None;
            }
            for trigger in &table.triggers.list {
                if trigger.when.as_ref().is_some_and(|text| has_it(sql::bind_when(text, &table, ty.catalog)))
                {
                    note(format!("trigger {} on {owner}", trigger.name))?;
                    new.triggers.list.retain(|other| other.oid != trigger.oid);
                }
            }
            for check in table.checks.iter().filter(|check| names(&check.expr)) {
                note(format!("constraint {} on {owner}", check.name))?;
                new.checks.retain(|other| other.oid != check.oid);
                self.remove_attachments(check.oid)?;
            }
            self.put_table(new)?;
            for index in &table.indexes {
                let in_key =
                    |key: &IndexKey| matches!(&key.what, IndexKeyKind::Expression(text, _) if names(text));
                if index.predicate.as_ref().is_some_and(names) || index.keys.iter().any(in_key) {
                    note(format!("index {}", index.name))?;
                    self.remove_index(table.id, index.id)?;
                }
            }
            for column in &table.columns {
                if matches!(&column.generated, Generated::Stored { expr } if names(expr)) {
                    note(format!("column {} of {owner}", column.name))?;
                    let current = self.table(table.id)?;
                    self.alter_drop_column(&current, column.id, true).await?;
                }
            }
        }
        let _search = self.catalog().search(ty.id);
        let others = self
            .catalog()
            .mentioning(self.database(), ty.name)
            .types()
            .filter(|other| other.id != ty.id && !named.contains(&other.id));
        for old in others.cloned().collect::<Vec<Arc<TypeDescriptor>>>() {
            let mut new = (*old).clone();
            let TypeKind::Domain(domain) = &mut new.kind else { continue };
            let base = ColumnType { ty: self.catalog().type_of(&old), ..domain.base };
            let names = |text: &String| {
                text.contains(ty.name) && has_it(sql::bind_domain_expr(text, base, ty.catalog))
            };
            if domain.default.take_if(|text| names(text)).is_some() {
                note(format!("default value of {}", self.describe(old.id)))?;
            }
            for check in domain.checks.extract_if(.., |check| names(&check.expr)) {
                note(format!("constraint {}", check.name))?;
                self.remove_attachments(check.oid)?;
            }
            if new != *old {
                self.put_type(new)?;
            }
        }
        Ok(())
    }
}

fn still_needed<'a>(what: &str, dependents: impl IntoIterator<Item = (&'a String, &'a String)>) -> Error {
    let lines = dependents.into_iter().map(|(dependent, ty)| format!("{dependent} depends on type {ty}"));
    Error::new(
        sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
        format!("cannot drop {what} because other objects depend on it"),
    )
    .detail(lines.collect::<Vec<_>>().join("\n"))
    .hint("Use DROP ... CASCADE to drop the dependent objects too.")
}
