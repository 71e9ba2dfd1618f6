//! [`Objects`]: what a statement uses, creates or changes.

use catalog::access::Privileges;
use catalog::names::quote;
use catalog::{AUDIT_LOG, DescriptorId, Snapshot};
use sql::statement::{CommentObject, DropObject, GrantObjects, JobCommand, NewName, ZoneOf};
use sql::{Statement, Uses};

use crate::session::audit_classes::{Class, Classes};
use crate::transaction::statement::StatementSession;

/// The objects of a statement, for its audit records.
#[derive(Clone, Debug, Default)]
pub struct Objects {
    /// The tables that a query uses. Their names are looked up only for a record.
    used: Vec<DescriptorId>,
    /// The objects of DDL. They may exist only before it, or only after it.
    named: Vec<String>,
    /// The statement writes or locks rows.
    pub writes: bool,
    /// The classes that the option `audit_log` of its tables adds.
    pub audited: Classes,
    /// It reads a table whose reads are audited.
    pub has_audited_read: bool,
}

fn name_of(catalog: &Snapshot, id: DescriptorId) -> Option<String> {
    let object = catalog.object(id)?;
    Some(match object.schema.and_then(|schema| catalog.schema_by_id(schema)) {
        Some(schema) => format!("{}.{}", quote(&schema.name), quote(object.name)),
        None => quote(object.name),
    })
}

impl Objects {
    pub fn of(statement: &Statement, uses: &Uses, session: &StatementSession) -> Objects {
        let catalog = &session.catalog.snapshot;
        // A read of the past is audited by the options of the present.
        let latest = session.node.catalog.latest();
        let classes = |id| {
            let lists = [catalog, &latest]
                .map(|catalog| catalog.table_by_id(id).and_then(|table| table.option(AUDIT_LOG)));
            lists
                .into_iter()
                .flatten()
                .filter_map(Classes::parse)
                .fold(Classes::default(), |all, more| all | more)
        };
        let mut objects = Objects::default();
        for table in &uses.tables {
            let needed = table.on_columns.iter().fold(table.whole, |all, (more, _)| all | *more);
            let writes = needed.has_any(Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE);
            let classes = classes(table.table);
            objects.writes |= writes;
            objects.has_audited_read |= needed.has(Privileges::SELECT) && classes.has(Class::Read);
            objects.audited = objects.audited | if writes { classes } else { classes.without(Class::Write) };
            objects.used.push(table.table);
        }
        let (changed, names) = targets(statement);
        for classes in changed.iter().map(|id| classes(*id)).filter(|classes| *classes != Classes::default())
        {
            // ALTER TABLE can read and rewrite all rows.
            objects.audited = objects.audited | classes.with(Class::Ddl);
        }
        objects.named =
            names.into_iter().chain(changed.into_iter().filter_map(|id| name_of(catalog, id))).collect();
        objects
    }

    /// Adds the objects of a query that was bound apart from its statement.
    pub fn add_source(&mut self, source: &Objects) {
        self.used.extend(&source.used);
        self.audited = self.audited | source.audited;
        self.has_audited_read |= source.has_audited_read;
    }

    /// The names, each one once.
    pub fn names(&self, catalog: &Snapshot) -> Vec<String> {
        let mut names = self.named.clone();
        names.extend(self.used.iter().filter_map(|id| name_of(catalog, *id)));
        names.sort();
        names.dedup();
        names
    }
}

/// The objects that DDL is about: those that have ids, and those that have only names.
pub fn targets(statement: &Statement) -> (Vec<DescriptorId>, Vec<String>) {
    use Statement as S;
    let one = |id| (vec![id], Vec::new());
    let plain = |name: &str| (Vec::new(), vec![quote(name)]);
    let new =
        |name: &NewName| (Vec::new(), vec![format!("{}.{}", quote(&name.schema_name), quote(&name.name))]);
    match statement {
        S::CreateTable(create) => new(&create.name),
        S::CreateTableAs(create) => new(&create.name),
        S::CreateView(create) => new(&create.name),
        S::CreateSequence { name, .. } | S::CreateType { name, .. } | S::CreateRange { name, .. } => {
            new(name)
        }
        S::Refresh(refresh) => one(refresh.view.id),
        S::CreateRoutine(create) => new(&create.name),
        S::CreateCollation(create) => new(&create.name),
        S::AlterRoutine(routine) => one(routine.id),
        S::AlterRoutineName { routine, .. } => one(routine.id),
        S::AlterTable(alter) => one(alter.table.id),
        S::CreateIndex(create) => one(create.table.id),
        S::RenameIndex { table, .. } => one(table.id),
        S::AlterSequence { sequence, .. } | S::AlterSequenceName { sequence, .. } => one(sequence.id),
        S::AlterType { ty, .. } => one(ty.id),
        S::AlterCollation { collation, .. } => one(collation.id),
        S::Extension(change) => (Vec::new(), change.names().iter().map(|name| quote(name)).collect()),
        S::Auxiliary(change) if change.is_creation() => plain(&change.object.name),
        S::Auxiliary(change) => one(change.object.id),
        S::Policy(policy) => one(policy.table),
        S::Publication(change) => {
            let tables = change.tables.iter().map(|(table, _)| table.id);
            (tables.collect(), change.names.iter().map(|name| quote(name)).collect())
        }
        S::Subscription(change) => plain(&change.name),
        S::Trigger(trigger) => one(trigger.table),
        S::SplitAt { of, .. } | S::Unsplit { of, .. } => one(of.table.id),
        S::ConfigureZone { of: ZoneOf::Object(id), .. } => one(*id),
        S::Truncate { tables, .. } => (tables.iter().map(|table| table.id).collect(), Vec::new()),
        S::CreateSchema { name, .. }
        | S::AlterSchema { name, .. }
        | S::CreateDatabase { name, .. }
        | S::AlterDatabase { name, .. }
        | S::ConfigureZone { of: ZoneOf::Database(name), .. }
        | S::CreateRole { name, .. }
        | S::AlterRole { name, .. }
        | S::RenameRole { name, .. }
        | S::AlterRoleSet { name: Some(name), .. } => plain(name),
        S::Job(job) => match &job.command {
            JobCommand::CopyDatabase { name, .. } => plain(name),
            _ => Default::default(),
        },
        S::Owned { roles, .. } => (Vec::new(), roles.iter().map(|role| quote(role)).collect()),
        S::AlterLargeObject { oid, .. } => (Vec::new(), vec![oid.to_string()]),
        S::Grant(grant) => match &grant.objects {
            GrantObjects::Named(_, ids)
            | GrantObjects::All(_, _, ids)
            | GrantObjects::Defaults { schemas: ids, .. } => (ids.clone(), Vec::new()),
            GrantObjects::Roles => {
                (Vec::new(), grant.change.privileges.iter().map(|(role, _)| quote(role)).collect())
            }
            GrantObjects::Functions(all) => (Vec::new(), all.iter().map(|(name, _)| quote(name)).collect()),
            GrantObjects::LargeObjects(oids) => (Vec::new(), oids.iter().map(u32::to_string).collect()),
            GrantObjects::Others(_) => Default::default(),
        },
        S::Comment { object, .. } => match object {
            CommentObject::Table(table, _)
            | CommentObject::Index(table, _)
            | CommentObject::Constraint(table, _) => one(table.id),
            CommentObject::LargeObject(oid) => (Vec::new(), vec![oid.to_string()]),
            CommentObject::Routine(routine) => one(routine.id),
            CommentObject::Sequence(sequence) => one(sequence.id),
            CommentObject::Collation(id) | CommentObject::Auxiliary(id) => one(*id),
            CommentObject::Type(ty)
            | CommentObject::Attribute(ty, _)
            | CommentObject::DomainConstraint(ty, _) => one(ty.id),
            CommentObject::Schema(name) | CommentObject::Database(name) | CommentObject::Role(name) => {
                plain(name)
            }
        },
        S::Drop(drop) => {
            let (mut ids, mut names) = (Vec::new(), Vec::new());
            for object in &drop.objects {
                match object {
                    DropObject::Table(table) | DropObject::View(table) | DropObject::Index(table, _) => {
                        ids.push(table.id)
                    }
                    DropObject::Routine(routine) => ids.push(routine.id),
                    DropObject::Sequence(sequence) => ids.push(sequence.id),
                    DropObject::Type(ty) => ids.push(ty.id),
                    DropObject::Auxiliary(id) => ids.push(*id),
                    DropObject::Collation(collation) => ids.push(collation.id),
                    DropObject::Schema(name) | DropObject::Database { name, .. } | DropObject::Role(name) => {
                        names.push(quote(name))
                    }
                }
            }
            (ids, names)
        }
        _ => Default::default(),
    }
}
