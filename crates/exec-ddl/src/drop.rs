//! DROP. With RESTRICT, dependent objects are reported; with CASCADE, they are dropped too.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use proto::SessionSignal;
use sql::statement::{Drop, DropObject};

use super::Ddl;
use super::routine_dependencies::{Caller, domain_parts_with};

/// As in PostgreSQL, other sessions have five seconds to leave a database that is being dropped.
const LOOKS: u32 = 50;
const BETWEEN_LOOKS: Duration = Duration::from_millis(100);

/// An object that depends on a dropped one.
#[derive(Clone, Debug)]
enum Dependent {
    /// A foreign key: its table, and its name.
    ForeignKey(DescriptorId, String),
    /// A view.
    View(DescriptorId),
    /// A column default that uses a sequence: the table, and the column.
    Default(DescriptorId, ColumnId),
    /// A table, view or sequence in a schema.
    Relation(DescriptorId),
    /// A policy: its table, and its name.
    Policy(DescriptorId, String),
    /// A publication, and the table that it lists with a row filter or a column list.
    Member(DescriptorId, DescriptorId),
    /// A part of this table that calls a routine.
    Caller(DescriptorId, Caller),
    /// A trigger: its table, and its name.
    Trigger(DescriptorId, String),
    /// An object that depends on this sequence, which is dropped with its owner.
    OfSequence(DescriptorId, Box<Dependent>),
}

impl Ddl<'_> {
    /// DROP.
    pub(super) async fn drop(&mut self, drop: &Drop) -> Result<()> {
        for skipped in &drop.skipped {
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, skipped.clone());
        }
        // Objects that are named in the statement do not block each other.
        let mut named = BTreeSet::new();
        for object in &drop.objects {
            match object {
                DropObject::Table(table) | DropObject::View(table) => {
                    named.insert(table.id);
                }
                DropObject::Routine(routine) => {
                    named.insert(routine.id);
                }
                DropObject::Sequence(sequence) => {
                    named.insert(sequence.id);
                }
                DropObject::Auxiliary(id) => {
                    named.insert(*id);
                }
                DropObject::Type(ty) => {
                    named.insert(ty.id);
                }
                _ => {}
            }
        }
        named.iter().try_for_each(|id| self.refuse_to_drop_member(*id))?;
        let mut along: Vec<String> = Vec::new();
        for object in &drop.objects {
            match object {
                DropObject::Table(table) | DropObject::View(table) => {
                    if self.catalog().get(table.id).is_some() {
                        self.drop_relation(table.id, drop.cascade, &mut named, &mut along)?;
                    }
                }
                DropObject::Index(table, index) => {
                    self.drop_index(table.id, *index, drop.cascade, &mut along)?
                }
                DropObject::Routine(routine) => {
                    if drop.cascade {
                        self.drop_generated_callers(routine.id, &mut along).await?;
                    }
                    self.drop_relation(routine.id, drop.cascade, &mut named, &mut along)?;
                }
                DropObject::Sequence(sequence) => {
                    if self.catalog().get(sequence.id).is_some() {
                        self.refuse_identity_sequence(sequence)?;
                        self.drop_relation(sequence.id, drop.cascade, &mut named, &mut along)?;
                    }
                }
                DropObject::Type(ty) => {
                    if self.catalog().get(ty.id).is_some() {
                        self.drop_type(ty, drop.cascade, &mut named, &mut along).await?;
                    }
                }
                DropObject::Auxiliary(id) => {
                    if drop.cascade {
                        self.drop_generated_callers(*id, &mut along).await?;
                    }
                    self.drop_relation(*id, drop.cascade, &mut named, &mut along)?;
                }
                DropObject::Collation(collation) => {
                    self.drop_collation(collation.id, drop.cascade, &mut named, &mut along).await?
                }
                DropObject::Schema(name) => self.drop_schema(name, drop, &mut along).await?,
                DropObject::Database { name, force } => {
                    self.drop_database(name, drop.if_exists, *force).await?
                }
                DropObject::Role(name) => self.drop_role(name, drop.if_exists).await?,
            }
        }
        self.report_cascade(&along);
        Ok(())
    }

    /// Reports the objects that CASCADE has dropped.
    pub(super) fn report_cascade(&self, along: &[String]) {
        match along {
            [] => {}
            [one] => self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("drop cascades to {one}")),
            many => {
                let message = format!("drop cascades to {} other objects", many.len());
                let detail: Vec<String> =
                    many.iter().map(|what| format!("drop cascades to {what}")).collect();
                self.shared.notice(
                    Severity::Notice,
                    Error::new(sqlstate::SUCCESSFUL_COMPLETION, message).detail(detail.join("\n")),
                );
            }
        }
    }

    /// The name of an object in messages about dependencies, with its schema unless the search path finds it.
    pub(super) fn describe(&self, id: DescriptorId) -> String {
        let name = |schema: DescriptorId, name: &str| {
            let path = &self.state.session.catalog.path;
            let found = path.iter().find(|s| self.catalog().relation(s.id, name).is_some());
            match self.catalog().schema_by_id(schema) {
                Some(schema) if found.is_none_or(|s| s.id != schema.id) => format!("{}.{name}", schema.name),
                _ => name.to_owned(),
            }
        };
        match self.catalog().get(id) {
            Some(Descriptor::Table(table)) => {
                let kind = self.catalog().object(id).map_or("table", |object| object.noun);
                format!("{kind} {}", name(table.schema, &table.name))
            }
            Some(Descriptor::Sequence(sequence)) => {
                format!("sequence {}", name(sequence.schema, &sequence.name))
            }
            Some(Descriptor::Routine(routine)) => self.describe_routine(routine),
            Some(Descriptor::Auxiliary(object)) => {
                system_views::describe_auxiliary(&self.state.session.catalog, object)
            }
            Some(Descriptor::Schema(schema)) => format!("schema {}", schema.name),
            Some(Descriptor::Type(ty)) => format!("type {}", self.catalog().shown_name(ty.schema, &ty.name)),
            Some(Descriptor::Extension(extension)) => format!("extension {}", extension.name),
            Some(Descriptor::Publication(publication)) => format!("publication {}", publication.name),
            _ => match self.state.session.catalog.collation_name(id) {
                Some(name) => format!("collation {name}"),
                None => format!("object {}", id.0),
            },
        }
    }

    fn describe_dependent(&self, dependent: &Dependent) -> String {
        match dependent {
            Dependent::ForeignKey(table, name) => {
                format!("constraint {name} on {}", self.describe(*table))
            }
            Dependent::Policy(table, name) => format!("policy {name} on {}", self.describe(*table)),
            Dependent::Member(publication, table) => self.describe_member(*publication, *table),
            Dependent::Caller(table, caller) => self.describe_caller(*table, caller),
            Dependent::Trigger(table, name) => format!("trigger {name} on {}", self.describe(*table)),
            Dependent::View(id) | Dependent::Relation(id) => self.describe(*id),
            Dependent::OfSequence(_, dependent) => self.describe_dependent(dependent),
            Dependent::Default(table, column) => {
                let found = self.catalog().table_by_id(*table);
                let column = found.and_then(|t| t.columns.iter().find(|c| c.id == *column));
                let column = column.map_or("", |c| &c.name);
                format!("default value for column {column} of {}", self.describe(*table))
            }
        }
    }

    /// The objects that depend on a table, view or sequence, except those that are named in the statement.
    fn dependents(&self, id: DescriptorId, named: &BTreeSet<DescriptorId>) -> Vec<Dependent> {
        let mut out = Vec::new();
        match self.catalog().get(id) {
            Some(Descriptor::Table(table)) => {
                for child in &table.referenced_by {
                    if *child == id || named.contains(child) {
                        continue;
                    }
                    let Ok(child) = self.table(*child) else { continue };
                    for key in child
                        .foreign_keys
                        .iter()
                        .filter(|key| key.target == id && child.inheritance.parent_of(key.oid).is_none())
                    {
                        out.push(Dependent::ForeignKey(child.id, key.name.clone()));
                    }
                }
                // A partition that is dropped with its parent takes no rows from the tables above.
                if table.inheritance.parents.iter().any(|parent| !named.contains(parent)) {
                    for (from, key) in self.keys_over_ancestors(table) {
                        if !named.contains(&from)
                            && self
                                .table(from)
                                .is_ok_and(|from| from.inheritance.parent_of(key.oid).is_none())
                        {
                            out.push(Dependent::ForeignKey(from, key.name));
                        }
                    }
                }
                out.extend(
                    table
                        .inheritance
                        .children
                        .iter()
                        .filter(|child| !named.contains(child))
                        .map(|child| Dependent::Relation(*child)),
                );
                for view in self.views_over(id) {
                    if !named.contains(&view) {
                        out.push(Dependent::View(view));
                    }
                }
                let policies = self.policies_over(id, None).into_iter();
                let others = policies.filter(|(table, _)| *table != id && !named.contains(table));
                out.extend(others.map(|(table, name)| Dependent::Policy(table, name)));
                let mut dropped = named.clone();
                dropped.extend(self.descendants(id).iter().map(|table| table.id).chain([id]));
                let users = self.users_of_owned_sequences(table, None, dropped, &out);
                out = [users, out].concat();
            }
            Some(Descriptor::Sequence(sequence)) => {
                let _search = self.catalog().search(id);
                let users = self.catalog().users_of(sequence.database, id);
                let needle = format!("'{}'::regclass", id.0);
                let parts =
                    domain_parts_with(&users, &needle).into_iter().filter(|(ty, _)| !named.contains(ty));
                out.extend(parts.map(|(ty, part)| Dependent::Caller(ty, part)));
                for table in users.tables() {
                    if named.contains(&table.id) {
                        continue;
                    }
                    for column in &table.columns {
                        if column.default.as_deref().is_some_and(|default| default.contains(&needle)) {
                            out.push(Dependent::Default(table.id, column.id));
                        }
                    }
                }
                let views = self.views_naming(sequence).into_iter().filter(|view| !named.contains(view));
                out.extend(views.map(Dependent::View));
                let policies =
                    self.policies_over(id, None).into_iter().filter(|(table, _)| !named.contains(table));
                out.extend(policies.map(|(table, name)| Dependent::Policy(table, name)));
            }
            Some(Descriptor::Auxiliary(object)) if object.statistics().is_some() => return out,
            Some(Descriptor::Routine(_) | Descriptor::Auxiliary(_)) => {
                let callers = self.callers_of(id).into_iter().filter(|(table, _)| !named.contains(table));
                out.extend(callers.map(|(table, caller)| Dependent::Caller(table, caller)));
                out.extend(
                    self.views_over(id).into_iter().filter(|view| !named.contains(view)).map(Dependent::View),
                );
                let policies =
                    self.policies_over(id, None).into_iter().filter(|(table, _)| !named.contains(table));
                out.extend(policies.map(|(table, name)| Dependent::Policy(table, name)));
            }
            _ => {}
        }
        let others = self.routines_over(id).into_iter().chain(self.catalog().auxiliaries_over(id));
        // A statistics object goes with its table.
        let goes_along = |other: DescriptorId| {
            self.table_of_statistics(other).is_some_and(|table| table == id || named.contains(&table))
        };
        out.extend(
            others.filter(|other| !named.contains(other) && !goes_along(*other)).map(Dependent::Relation),
        );
        out
    }

    /// The objects that use the sequences of a table or column, except those that are `dropped` or already `listed`.
    fn users_of_owned_sequences(
        &self,
        table: &TableDescriptor,
        column: Option<ColumnId>,
        mut dropped: BTreeSet<DescriptorId>,
        listed: &[Dependent],
    ) -> Vec<Dependent> {
        dropped.extend(listed.iter().filter_map(|dependent| match dependent {
            Dependent::View(id) | Dependent::Relation(id) => Some(*id),
            _ => None,
        }));
        let mut out = Vec::new();
        for sequence in self.catalog().owned_sequences(table, column) {
            let users = self.dependents(sequence, &dropped).into_iter();
            out.extend(users.map(|user| Dependent::OfSequence(sequence, Box::new(user))));
        }
        out
    }

    /// An identity column cannot lose its sequence, not even with CASCADE.
    fn refuse_identity_sequence(&self, sequence: &SequenceDescriptor) -> Result<()> {
        let Some(table) = sequence.owned_by.and_then(|(table, _)| self.catalog().table_by_id(table)) else {
            return Ok(());
        };
        let Some(column) = table.columns.iter().find(|c| c.identity_sequence() == Some(sequence.id)) else {
            return Ok(());
        };
        let column = format!("column {} of {}", column.name, self.describe(table.id));
        let message = format!("cannot drop {} because {column} requires it", self.describe(sequence.id));
        Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .hint(format!("You can drop {column} instead.")))
    }

    /// Foreign keys of other tables that depend on a dropped object: CASCADE drops them first.
    pub(super) fn drop_dependent_keys(
        &mut self,
        what: &str,
        part: &str,
        keys: Vec<(DescriptorId, String)>,
        cascade: bool,
    ) -> Result<()> {
        let keys: Vec<Dependent> =
            keys.into_iter().map(|(table, name)| Dependent::ForeignKey(table, name)).collect();
        if !keys.is_empty() && !cascade {
            return Err(self.refuse_on(what, part, &keys));
        }
        let mut along = Vec::new();
        for key in &keys {
            along.push(self.describe_dependent(key));
            if let Dependent::ForeignKey(table, name) = key {
                self.remove_foreign_key(*table, name)?;
            }
        }
        self.report_cascade(&along);
        Ok(())
    }

    /// Views, routines, policies, triggers and publications that name a dropped column, and the users of its sequences:
    /// CASCADE drops them, otherwise the statement fails.
    pub(super) fn drop_dependents_of_column(
        &mut self,
        table: &catalog::TableDescriptor,
        column: ColumnId,
        name: &str,
        cascade: bool,
    ) -> Result<()> {
        let mut views = self.queries_over_column(table.id, column);
        let triggers = self.triggers_over_column(table, column);
        views.extend(triggers.into_iter().map(|(table, name)| Dependent::Trigger(table, name)));
        let publications = self.publications_over(table.id, column);
        views.extend(publications.into_iter().map(|publication| Dependent::Member(publication, table.id)));
        // The defaults of the column itself and of its copies in descendants go with it.
        let own_default =
            |table: &TableDescriptor| Some((table.id, table.columns[table.column_named(name)?].id));
        let own: Vec<_> = self
            .descendants(table.id)
            .iter()
            .map(|table| &**table)
            .chain([table])
            .filter_map(own_default)
            .collect();
        let mut users = self.users_of_owned_sequences(table, Some(column), BTreeSet::new(), &views);
        users.retain(|user| match user {
            Dependent::OfSequence(_, user) => {
                !matches!(**user, Dependent::Default(table, column) if own.contains(&(table, column)))
            }
            _ => true,
        });
        self.drop_users(&format!("column {name} of table {}", table.name), &[users, views].concat(), cascade)
    }

    /// The same for an attribute of a composite type.
    pub(super) fn drop_dependents_of_attribute(
        &mut self,
        ty: &TypeDescriptor,
        field: &datum::composite::Field,
        cascade: bool,
    ) -> Result<()> {
        let name = self.catalog().shown_name(ty.schema, &ty.name);
        let users = self.queries_over_column(ty.id, field.id);
        self.drop_users(&format!("column {} of composite type {name}", field.name), &users, cascade)
    }

    /// The views, routines and policies that name a column or an attribute.
    fn queries_over_column(&self, of: DescriptorId, column: ColumnId) -> Vec<Dependent> {
        let views =
            self.views_over_column(of, column).into_iter().chain(self.routines_over_column(of, column));
        let policies = self.policies_over(of, Some(column)).into_iter();
        views
            .map(Dependent::View)
            .chain(policies.map(|(table, name)| Dependent::Policy(table, name)))
            .collect()
    }

    /// Views, routines and policies that rely on a key in GROUP BY or ON CONFLICT: CASCADE drops them, otherwise the
    /// statement fails.
    pub(super) fn drop_users_of_key(
        &mut self,
        table: &TableDescriptor,
        key: &catalog::IndexDescriptor,
        cascade: bool,
    ) -> Result<()> {
        let relies = |text: &sql::ViewText<'_>| text.constraints().contains(&key.oid);
        let mut views = self.views_over(table.id);
        views.retain(|id| self.table(*id).is_ok_and(|view| self.with_view_text(&view, relies) == Some(true)));
        let mut routines = self.routines_over(table.id);
        routines.retain(|id| {
            self.columns_of_routine(*id).is_some_and(|body| body.constraints.contains(&key.oid))
        });
        let mut users: Vec<Dependent> = views.into_iter().chain(routines).map(Dependent::View).collect();
        let policies = self.policies_where(table.id, relies);
        users.extend(policies.into_iter().map(|(table, name)| Dependent::Policy(table, name)));
        self.drop_users(&format!("constraint {} on table {}", key.name, table.name), &users, cascade)
    }

    /// Drops the objects that depend on a part of a table, or fails without CASCADE.
    fn drop_users(&mut self, what: &str, views: &[Dependent], cascade: bool) -> Result<()> {
        if views.is_empty() {
            return Ok(());
        }
        if !cascade {
            return Err(self.refuse(what, views));
        }
        let (mut named, mut along) = (BTreeSet::new(), Vec::new());
        views.iter().try_for_each(|view| self.drop_dependent(view, &mut named, &mut along))?;
        self.report_cascade(&along);
        Ok(())
    }

    fn refuse(&self, what: &str, dependents: &[Dependent]) -> Error {
        self.refuse_on(what, what, dependents)
    }

    /// Like [`Ddl::refuse`], if the others depend only on a part of the object.
    fn refuse_on(&self, what: &str, part: &str, dependents: &[Dependent]) -> Error {
        let detail: Vec<String> = dependents
            .iter()
            .map(|dependent| {
                // A view that reads another of these views is reported as depending on that view.
                let over = match dependent {
                    Dependent::View(view) => self.first_read(*view),
                    _ => None,
                };
                let is_other = |id: &DescriptorId| {
                    dependents.iter().any(|other| matches!(other, Dependent::View(view) if view == id))
                };
                let on = match dependent {
                    Dependent::OfSequence(sequence, _) => Some(*sequence),
                    _ => over.filter(is_other),
                };
                let on = on.map_or_else(|| part.to_owned(), |id| self.describe(id));
                format!("{} depends on {on}", self.describe_dependent(dependent))
            })
            .collect();
        Error::new(
            sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop {what} because other objects depend on it"),
        )
        .detail(detail.join("\n"))
        .hint("Use DROP ... CASCADE to drop the dependent objects too.")
    }

    /// Removes a table, view or sequence, and the objects that depend on it.
    pub(super) fn drop_relation(
        &mut self,
        id: DescriptorId,
        cascade: bool,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let partitions: Vec<DescriptorId> =
            self.descendants(id).iter().filter(|table| table.is_partition()).map(|table| table.id).collect();
        if !partitions.is_empty() {
            named.extend(partitions.iter().chain([&id]));
        }
        // The views over a configuration are found only while its dictionaries exist.
        for user in self.catalog().auxiliaries_over(id) {
            if named.contains(&user) {
                self.drop_relation(user, cascade, named, along)?;
            }
        }
        let dependents = self.dependents(id, named);
        if !dependents.is_empty() {
            if !cascade {
                return Err(self.refuse(&self.describe(id), &dependents));
            }
            dependents.iter().try_for_each(|dependent| self.drop_dependent(dependent, named, along))?;
        }
        for partition in partitions.into_iter().rev() {
            self.drop_relation(partition, cascade, named, along)?;
        }
        self.remove_relation(id)
    }

    /// CASCADE: drops one object, and adds it to `along`.
    fn drop_dependent(
        &mut self,
        dependent: &Dependent,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let what = self.describe_dependent(dependent);
        match dependent {
            Dependent::ForeignKey(table, name) => self.remove_foreign_key(*table, name)?,
            Dependent::Policy(table, name) => self.remove_policy(*table, name)?,
            Dependent::Member(publication, table) => self.leave_publication(*publication, *table)?,
            Dependent::Caller(table, caller) => self.remove_caller(*table, caller)?,
            Dependent::Trigger(table, name) => self.remove_trigger(*table, name)?,
            Dependent::Default(table, column) => self.remove_caller(*table, &Caller::Default(*column))?,
            Dependent::OfSequence(_, dependent) => return self.drop_dependent(dependent, named, along),
            Dependent::View(id) | Dependent::Relation(id) => {
                if self.catalog().get(*id).is_none() || !named.insert(*id) {
                    return Ok(());
                }
                along.push(what);
                return self.drop_relation(*id, true, named, along);
            }
        }
        along.push(what);
        Ok(())
    }

    /// Removes a table, view or sequence without dependent objects.
    fn remove_relation(&mut self, id: DescriptorId) -> Result<()> {
        let Some(descriptor) = self.catalog().get(id).cloned() else { return Ok(()) };
        match descriptor {
            Descriptor::Table(table) => {
                self.leave_parents(&table)?;
                self.leave_publications(id)?;
                self.release_triggers(&table)?;
                for object in self.statistics_objects(id) {
                    self.remove(object.id)?;
                }
                let targets: BTreeSet<DescriptorId> =
                    table.foreign_keys.iter().map(|key| key.target).filter(|target| *target != id).collect();
                for target in targets {
                    self.set_reference(target, id, false)?;
                }
                for sequence in self.catalog().owned_sequences(&table, None) {
                    self.remove_sequence(sequence)?;
                }
                let indexes = table.indexes.iter().flat_map(|i| [i.oid, constraint_of(i.oid)]);
                let checks = table.checks.iter().map(|c| c.oid);
                for oid in indexes.chain(checks).chain(table.foreign_keys.iter().map(|k| k.oid)) {
                    self.remove_attachments(oid)?;
                }
                if table.kind == RelationKind::Table {
                    self.discard_all(table.spans());
                    self.destroyed.push(table.id);
                }
                self.remove(id)
            }
            Descriptor::Sequence(_) => self.remove_sequence(id),
            _ => self.remove(id),
        }
    }

    pub(super) fn remove_sequence(&mut self, id: DescriptorId) -> Result<()> {
        let counter = self.catalog().sequence_by_id(id).map_or(id, |sequence| sequence.counter);
        self.discard(base::Span::point(keys::sequence(counter)));
        self.remove(id)
    }

    /// Removes a foreign key.
    pub(super) fn remove_foreign_key(&mut self, table: DescriptorId, name: &str) -> Result<()> {
        let whole = self.table(table)?;
        if let Some(key) = whole.foreign_keys.iter().find(|key| key.name == name) {
            for (partition, oid) in self.release_parts(&whole, key.oid)? {
                let part = partition.foreign_keys.iter().find(|key| key.oid == oid);
                part.map_or(Ok(()), |part| self.remove_foreign_key(partition.id, &part.name))?;
            }
        }
        let mut table = (*self.table(table)?).clone();
        let Some(at) = table.foreign_keys.iter().position(|key| key.name == name) else { return Ok(()) };
        let key = table.foreign_keys.remove(at);
        let still = table.foreign_keys.iter().any(|other| other.target == key.target);
        let id = table.id;
        if key.target == id && !still {
            table.referenced_by.retain(|other| *other != id);
        }
        self.put_table(table)?;
        if key.target != id && !still {
            self.set_reference(key.target, id, false)?;
        }
        Ok(())
    }

    /// Foreign keys that need this unique index of a table, because no other one has the same columns.
    pub(super) fn keys_over(
        &self,
        table: &TableDescriptor,
        index: &IndexDescriptor,
    ) -> Vec<(DescriptorId, String)> {
        let columns: BTreeSet<ColumnId> = layout::key_columns(index).into_iter().collect();
        let other = table.indexes.iter().any(|i| {
            i.id != index.id
                && i.unique
                && i.has_equality_of(table)
                && i.predicate.is_none()
                && layout::key_columns(i).into_iter().collect::<BTreeSet<_>>() == columns
        });
        let is_needed = index.unique && !other && index.has_equality_of(table);
        if !is_needed && !index.rules.without_overlaps {
            return Vec::new();
        }
        let mut out = Vec::new();
        for child in &table.referenced_by {
            let Ok(child) = self.table(*child) else { continue };
            for key in child.foreign_keys.iter().filter(|key| key.target == table.id) {
                if key.period == index.rules.without_overlaps
                    && key.target_columns.iter().copied().collect::<BTreeSet<_>>() == columns
                {
                    out.push((child.id, key.name.clone()));
                }
            }
        }
        out
    }

    fn drop_index(
        &mut self,
        table: DescriptorId,
        index: IndexId,
        cascade: bool,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let table = self.table(table)?;
        let Some(descriptor) = table.index(index).cloned() else { return Ok(()) };
        self.refuse_to_drop_part(&table, &descriptor)?;
        if descriptor.constraint {
            let name = &descriptor.name;
            return Err(Error::new(
                sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
                format!(
                    "cannot drop index {name} because constraint {name} on table {} requires it",
                    table.name
                ),
            )
            .hint(format!("You can drop constraint {name} on table {} instead.", table.name)));
        }
        let keys = self.keys_over(&table, &descriptor);
        if !keys.is_empty() {
            let dependents: Vec<Dependent> =
                keys.iter().map(|(table, name)| Dependent::ForeignKey(*table, name.clone())).collect();
            if !cascade {
                return Err(self.refuse(&format!("index {}", descriptor.name), &dependents));
            }
            for ((table, name), dependent) in keys.iter().zip(&dependents) {
                along.push(self.describe_dependent(dependent));
                self.remove_foreign_key(*table, name)?;
            }
        }
        for (partition, oid) in self.release_parts(&table, descriptor.oid)? {
            if let Some(part) = partition.indexes.iter().find(|part| part.oid == oid && !part.constraint) {
                self.drop_index(partition.id, part.id, cascade, along)?;
            }
        }
        self.remove_index(table.id, index)
    }

    /// Removes an index from its table. Its entries are deleted later.
    pub(super) fn remove_index(&mut self, table: DescriptorId, index: IndexId) -> Result<()> {
        let mut table = (*self.table(table)?).clone();
        if let Some(at) = table.indexes.iter().position(|i| i.id == index) {
            self.discard_all(table.index_spans(index));
            let removed = table.indexes.remove(at);
            for on in [removed.oid, constraint_of(removed.oid)] {
                self.remove_attachments(on)?;
            }
        }
        self.put_table(table)?;
        Ok(())
    }

    pub(super) async fn drop_schema(
        &mut self,
        name: &str,
        drop: &Drop,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let Some(schema) = self.catalog().schema(self.database(), name).cloned() else {
            if drop.if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("schema \"{name}\" does not exist, skipping"),
                );
                return Ok(());
            }
            return Err(Error::new(
                sqlstate::INVALID_SCHEMA_NAME,
                format!("schema \"{name}\" does not exist"),
            ));
        };
        if system::schemas().iter().any(|s| s.id == schema.id) {
            return Err(Error::new(
                sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop schema {name} because it is required by the database system"),
            ));
        }
        let search = self.catalog().search(schema.id);
        let inside = self.catalog().inside(schema.database, schema.id);
        let tables = inside.tables().map(|table| table.id);
        let has_owner_here = |sequence: &SequenceDescriptor| {
            let owner = sequence.owned_by.and_then(|(table, _)| self.catalog().table_by_id(table));
            owner.is_some_and(|table| table.schema == schema.id)
        };
        let sequences = inside.sequences().filter(|s| !has_owner_here(s)).map(|s| s.id);
        let types: Vec<Arc<TypeDescriptor>> = inside.types().cloned().collect();
        let routines = inside.routines().map(|routine| routine.id);
        let collations: Vec<DescriptorId> = inside.collations().map(|collation| collation.id).collect();
        let content = tables.chain(sequences).chain(routines).chain(types.iter().map(|t| t.id));
        let has_table_here = |id: &DescriptorId| {
            let table = self.table_of_statistics(*id).and_then(|table| self.catalog().table_by_id(table));
            table.is_some_and(|table| table.schema == schema.id)
        };
        let auxiliaries =
            inside.auxiliaries().into_iter().map(|object| object.id).filter(|id| !has_table_here(id));
        let content: Vec<DescriptorId> =
            content.chain(auxiliaries).chain(collations.iter().copied()).collect();
        let extensions: Vec<Arc<ExtensionDescriptor>> =
            self.catalog().extensions(schema.database).filter(|e| e.schema == schema.id).cloned().collect();
        std::mem::drop(search);
        if !extensions.is_empty() && !drop.cascade {
            let all = extensions.iter().map(|extension| extension.id).chain(content);
            return Err(
                self.refuse(&format!("schema {name}"), &all.map(Dependent::Relation).collect::<Vec<_>>())
            );
        }
        if !content.is_empty() && !drop.cascade {
            let dependents: Vec<Dependent> = content.iter().map(|id| Dependent::Relation(*id)).collect();
            return Err(self.refuse(&format!("schema {name}"), &dependents));
        }
        // Members that are descriptors can go only with their extension.
        let (first, extensions): (Vec<_>, Vec<_>) =
            extensions.into_iter().partition(|it| !self.catalog().members_of(it).is_empty());
        for extension in first {
            along.push(self.describe(extension.id));
            self.drop_extension(&extension, true, along).await?;
            // The schema may have been a member itself.
            if self.catalog().get(schema.id).is_none() {
                return Ok(());
            }
        }
        let mut named: BTreeSet<DescriptorId> = content.iter().copied().collect();
        for id in content {
            if self.catalog().get(id).is_some() {
                along.push(self.describe(id));
                if self.catalog().type_by_id(id).is_none() && !collations.contains(&id) {
                    self.drop_relation(id, true, &mut named, along)?;
                }
            }
        }
        for ty in types {
            self.drop_type(&ty, true, &mut named, along).await?;
        }
        for id in collations {
            self.drop_collation(id, true, &mut named, along).await?;
        }
        for extension in extensions {
            // It may have gone with the extension that it requires.
            if self.catalog().get(extension.id).is_some() {
                along.push(self.describe(extension.id));
                self.drop_extension(&extension, true, along).await?;
            }
        }
        self.leave_publications(schema.id)?;
        self.remove(schema.id)
    }

    /// Waits until the sessions of a database have ended. Returns the number of those that remain. A session that has
    /// just been closed may still be listed for a moment.
    ///
    /// `force` ends them. Then it does not wait for later ones, because pools connect again at once: the commit ends
    /// these.
    pub(super) async fn remaining_sessions(
        &self,
        database: DescriptorId,
        force: bool,
        looks: u32,
    ) -> Result<usize> {
        let mut sessions = self.node.sessions_in(database).await;
        sessions.retain(|session| session.pid != self.shared.pid);
        if force {
            let signal = SessionSignal::Terminate;
            sessions.iter().try_for_each(|session| self.state.session.check_signal(session, signal))?;
            self.node.terminate(&sessions).await;
        }
        for _ in 0..looks {
            if sessions.is_empty() {
                break;
            }
            tokio::time::sleep(BETWEEN_LOOKS).await;
            let mut now = self.node.sessions_in(database).await;
            now.retain(|session| session.pid != self.shared.pid);
            now.retain(|session| !force || sessions.iter().any(|ended| ended.pid == session.pid));
            sessions = now;
        }
        Ok(sessions.len())
    }

    /// Returns 55006 if other sessions stay in a database. `noun` is what the message calls it.
    pub(super) async fn refuse_other_sessions(
        &self,
        database: &DatabaseDescriptor,
        noun: &str,
        force: bool,
    ) -> Result<()> {
        let sessions = match self.remaining_sessions(database.id, force, LOOKS).await? {
            0 => return Ok(()),
            1 => "is 1 other session".to_owned(),
            count => format!("are {count} other sessions"),
        };
        let message = format!("{noun} \"{}\" is being accessed by other users", database.name);
        Err(Error::new(sqlstate::OBJECT_IN_USE, message)
            .detail(format!("There {sessions} using the database.")))
    }

    async fn drop_database(&mut self, name: &str, if_exists: bool, force: bool) -> Result<()> {
        let Some(database) = self.catalog().database(name).cloned() else {
            if if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("database \"{name}\" does not exist, skipping"),
                );
                return Ok(());
            }
            return Err(Error::new(
                sqlstate::INVALID_CATALOG_NAME,
                format!("database \"{name}\" does not exist"),
            ));
        };
        // Programs for version 0.3.0 drop their templates directly.
        if database.is_template && self.state.session.catalog.compatibility.is_18() {
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, "cannot drop a template database")
                .hint("Use ALTER DATABASE with IS_TEMPLATE false first."));
        }
        if database.id == self.database() {
            return Err(Error::new(sqlstate::OBJECT_IN_USE, "cannot drop the currently open database"));
        }
        if let Some(publisher) = self.node.publisher() {
            publisher.check_unused(database.clone()).await?;
        }
        self.refuse_subscribed(&database).await?;
        self.refuse_other_sessions(&database, "database", force).await?;
        self.tx.effects.dropped_databases.push(database.id);
        self.keep_places(&database).await?;
        self.discard_large_objects(database.id).await?;
        let search = self.catalog().search(database.id);
        let inside: Vec<(DescriptorId, Option<TableSpans>)> = self
            .catalog()
            .descriptors()
            .filter_map(|(id, descriptor)| match descriptor {
                Descriptor::Table(t) if t.database == database.id => Some((id, Some(t.spans()))),
                Descriptor::Sequence(s) if s.database == database.id => Some((id, None)),
                Descriptor::Type(t) if t.database == database.id => Some((id, None)),
                Descriptor::Auxiliary(a) if a.database == database.id => Some((id, None)),
                Descriptor::Collation(c) if c.database == database.id => Some((id, None)),
                Descriptor::Routine(r) if r.database == database.id => Some((id, None)),
                Descriptor::Extension(e) if e.database == database.id => Some((id, None)),
                Descriptor::Publication(p) if p.database == database.id => Some((id, None)),
                Descriptor::Schema(s) if s.database == database.id => Some((id, None)),
                Descriptor::Settings(s) if s.database == Some(database.id) => Some((id, None)),
                _ => None,
            })
            .collect();
        std::mem::drop(search);
        for (id, storage) in inside {
            if let Some(storage) = storage {
                self.discard_all(storage);
            }
            self.remove(id)?;
        }
        self.remove(database.id)
    }
}
