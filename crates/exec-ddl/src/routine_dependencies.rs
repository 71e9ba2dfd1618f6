//! What depends on a routine, and which routines depend on other objects.

use catalog::{
    ColumnId, DescriptorId, Generated, IndexId, IndexKeyKind, RoutineDescriptor, Subset, TableDescriptor,
};
use datum::{Error, Result};

use super::Ddl;

/// A part of a table or domain with an expression that calls a routine.
#[derive(Clone, Debug)]
pub(super) enum Caller {
    Default(ColumnId),
    Generated(ColumnId),
    Check(String),
    /// The default of a domain, or its constraint of this name.
    Domain(Option<String>),
    Index(IndexId),
    /// As its function, or in WHEN.
    Trigger(String),
}

/// The parts of a table with this text in a stored expression.
pub(super) fn parts_with(table: &TableDescriptor, name: &str) -> Vec<Caller> {
    parts_calling(table, name, None)
}

fn parts_calling(table: &TableDescriptor, name: &str, routine: Option<DescriptorId>) -> Vec<Caller> {
    let calls = |text: &String| text.contains(name);
    let mut found = Vec::new();
    for column in &table.columns {
        match &column.generated {
            Generated::Stored { expr } if calls(expr) => found.push(Caller::Generated(column.id)),
            _ if column.default.as_ref().is_some_and(calls) => found.push(Caller::Default(column.id)),
            _ => {}
        }
    }
    let checks = table.checks.iter().filter(|check| calls(&check.expr));
    found.extend(checks.map(|check| Caller::Check(check.name.clone())));
    for index in &table.indexes {
        let in_key = index
            .keys
            .iter()
            .any(|key| matches!(&key.what, IndexKeyKind::Expression(text, _) if calls(text)));
        if in_key || index.predicate.as_ref().is_some_and(calls) {
            found.push(Caller::Index(index.id));
        }
    }
    let triggers = table.triggers.list.iter();
    let triggers = triggers
        .filter(|trigger| Some(trigger.function) == routine || trigger.when.as_ref().is_some_and(calls));
    found.extend(triggers.map(|trigger| Caller::Trigger(trigger.name.clone())));
    found
}

/// The defaults and constraints of domains whose text has the stored name of a routine or a sequence.
pub(super) fn domain_parts_with(among: &Subset<'_>, name: &str) -> Vec<(DescriptorId, Caller)> {
    let mut found = Vec::new();
    for ty in among.types() {
        let Some(domain) = ty.domain() else { continue };
        let default = domain.default.iter().filter(|text| text.contains(name)).map(|_| None);
        let checks = domain.checks.iter().filter(|check| check.expr.contains(name));
        let parts = default.chain(checks.map(|check| Some(check.name.clone())));
        found.extend(parts.map(|part| (ty.id, Caller::Domain(part))));
    }
    found
}

impl Ddl<'_> {
    /// The parts of tables that call a routine, or name a configuration or dictionary of text search.
    pub(super) fn callers_of(&self, routine: DescriptorId) -> Vec<(DescriptorId, Caller)> {
        let _search = self.catalog().search(routine);
        let name = match self.catalog().auxiliary(routine) {
            Some(_) => format!("'{}'::reg", routine.0),
            None => sql::stored_routine_name(routine) + "(",
        };
        let of_table = |table: &TableDescriptor| -> Vec<_> {
            parts_calling(table, &name, Some(routine)).into_iter().map(|caller| (table.id, caller)).collect()
        };
        let users = self.users_of(routine);
        let mut found: Vec<_> = users.tables().flat_map(|table| of_table(table)).collect();
        found.extend(domain_parts_with(&users, &name));
        found
    }

    /// The routines that need an object: a type in their signature, or anything in a default or a standard body.
    pub(super) fn routines_over(&self, id: DescriptorId) -> Vec<DescriptorId> {
        let _search = self.catalog().search(id);
        let routines = self.users_of(id).routines();
        routines.filter(|routine| routine.dependencies().contains(&id)).map(|routine| routine.id).collect()
    }

    /// The routines whose standard body reads or writes a column.
    pub(super) fn routines_over_column(&self, table: DescriptorId, column: ColumnId) -> Vec<DescriptorId> {
        let search = self.catalog().search(table);
        let bodies = self.users_of(table).routines().filter(|routine| routine.has_standard_body);
        let mut found: Vec<DescriptorId> = bodies.map(|routine| routine.id).collect();
        drop(search);
        found.retain(|id| {
            self.columns_of_routine(*id).is_some_and(|columns| columns.used.contains(&(table, column)))
        });
        found
    }

    /// The columns in the standard body of a routine. `None` if it cannot be bound.
    pub(super) fn columns_of_routine(&self, id: DescriptorId) -> Option<sql::BodyColumns> {
        let routine = self.catalog().present_routine(id)?;
        sql::columns_in_body(&routine, &self.body_catalog(), &self.state.session.bind_context(&[])).ok()
    }

    /// The name of a routine in messages about dependencies.
    pub(super) fn describe_routine(&self, routine: &RoutineDescriptor) -> String {
        let catalog = &self.state.session.catalog;
        let present = self.catalog().present_routine(routine.id);
        let routine = present.as_deref().unwrap_or(routine);
        format!("function {}", system_views::routine_signature(catalog, routine))
    }

    pub(super) fn describe_caller(&self, table: DescriptorId, caller: &Caller) -> String {
        let (of, table) = (self.describe(table), self.catalog().table_by_id(table));
        let column = |id: &ColumnId| {
            table
                .and_then(|table| table.columns.iter().find(|column| column.id == *id))
                .map_or("", |c| &c.name)
        };
        match caller {
            Caller::Default(id) => format!("default value for column {} of {of}", column(id)),
            Caller::Generated(id) => format!("column {} of {of}", column(id)),
            Caller::Domain(Some(name)) => format!("constraint {name}"),
            Caller::Domain(None) => format!("default value for {of}"),
            Caller::Check(name) => format!("constraint {name} on {of}"),
            Caller::Trigger(name) => format!("trigger {name} on {of}"),
            Caller::Index(id) => {
                format!("index {}", table.and_then(|t| t.index(*id)).map_or("", |i| &i.name))
            }
        }
    }

    /// CASCADE: removes a part of a table. A generated column is dropped before, by
    /// [`Ddl::drop_generated_callers`].
    pub(super) fn remove_caller(&mut self, id: DescriptorId, caller: &Caller) -> Result<()> {
        if let Caller::Domain(check) = caller {
            return self.remove_from_domain(id, check.as_deref());
        }
        let Some(table) = self.catalog().table_by_id(id) else { return Ok(()) };
        let mut table = (**table).clone();
        match caller {
            Caller::Domain(_) => {}
            Caller::Index(index) => return self.remove_index(id, *index),
            Caller::Trigger(name) => return self.remove_trigger(id, name),
            Caller::Generated(_) => {
                let what = format!(
                    "a drop that cascades through a function to {}",
                    self.describe_caller(id, caller)
                );
                return Err(Error::unsupported(what).hint("Drop the function first."));
            }
            Caller::Default(column) => {
                table.columns.iter_mut().filter(|c| c.id == *column).for_each(|column| column.default = None);
            }
            Caller::Check(name) => {
                let Some(at) = table.checks.iter().position(|check| check.name == *name) else {
                    return Ok(());
                };
                self.remove_attachments(table.checks.remove(at).oid)?;
            }
        }
        self.put_table(table).map(drop)
    }

    /// Removes the constraint of this name from a domain, or else its default.
    fn remove_from_domain(&mut self, id: DescriptorId, check: Option<&str>) -> Result<()> {
        let Some(mut ty) = self.catalog().type_by_id(id).map(|ty| (**ty).clone()) else { return Ok(()) };
        let catalog::TypeKind::Domain(domain) = &mut ty.kind else { return Ok(()) };
        match check.map(|name| domain.checks.iter().position(|check| check.name == name)) {
            None => domain.default = None,
            Some(None) => {}
            Some(Some(at)) => {
                let oid = domain.checks.remove(at).oid;
                self.remove_attachments(oid)?;
            }
        }
        self.put_type(ty)
    }

    /// CASCADE: drops the generated columns that call a routine.
    pub(super) async fn drop_generated_callers(
        &mut self,
        routine: DescriptorId,
        along: &mut Vec<String>,
    ) -> Result<()> {
        for (table, caller) in self.callers_of(routine) {
            if let Caller::Generated(column) = caller {
                along.push(self.describe_caller(table, &caller));
                let table = self.table(table)?;
                self.alter_drop_column(&table, column, true).await?;
            }
        }
        Ok(())
    }
}
