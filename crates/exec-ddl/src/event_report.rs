//! [`EventReport`]: what a DDL statement has done, as rows for its event triggers.
//!
//! The rows follow from the descriptors that the statement has written, before and after. So the code of a statement
//! knows nothing of event triggers, and no object that a cascade drops can be missed.

use std::collections::BTreeSet;

use catalog::access::{Access, ObjectKind};
use catalog::{Descriptor, DescriptorId, SessionCatalog};
use datum::Datum;
use exec_state::transaction::statement::audited_objects;
use sql::Statement;
use sql::statement::*;
use system_views::{Address, addresses};

/// The effects of one statement.
pub struct EventReport<'a> {
    pub statement: &'a Statement,
    /// Its tag for event triggers.
    pub tag: &'static str,
    pub before: &'a SessionCatalog,
    pub after: &'a SessionCatalog,
    /// The descriptors that it has written or removed.
    pub written: BTreeSet<DescriptorId>,
}

impl EventReport<'_> {
    /// The rows of `pg_event_trigger_ddl_commands()`.
    pub fn commands(&self) -> Vec<Vec<Datum>> {
        if let Statement::Grant(grant) = self.statement {
            let mut row = vec![Datum::Null; 9];
            (row[3], row[4], row[7]) =
                (Datum::text(self.tag), Datum::text(granted_kind(&grant.objects)), Datum::Bool(false));
            return vec![row];
        }
        if self.tag.starts_with("DROP ") {
            return Vec::new();
        }
        let created: Vec<Address> =
            self.written.iter().flat_map(|id| only_in(self.after, self.before, *id)).collect();
        let subjects = self.subjects(&created);
        let rows = |all: &[Address], kind: Option<&str>, tag: &str| -> Vec<Vec<Datum>> {
            all.iter()
                .filter(|it| kind.is_none_or(|kind| it.kind == kind))
                .map(|it| command_row(it, tag))
                .collect()
        };
        let mut own = rows(&subjects, None, self.tag);
        // PostgreSQL makes the sequences, indexes and foreign keys of a table by commands of their own.
        match self.statement {
            Statement::CreateTable(create) => {
                own.extend(rows(&created, Some("index"), "CREATE INDEX"));
                if create.constraints.iter().any(|it| matches!(it.kind, ConstraintKind::ForeignKey { .. })) {
                    own.extend(rows(&subjects, None, "ALTER TABLE"));
                }
            }
            Statement::AlterTable(_) => {}
            _ => return own,
        }
        [
            rows(&created, Some("sequence"), "CREATE SEQUENCE"),
            own,
            rows(&created, Some("sequence"), "ALTER SEQUENCE"),
        ]
        .concat()
    }

    /// The rows of `pg_event_trigger_dropped_objects()`. Those that the statement names come first.
    pub fn dropped_objects(&self) -> Vec<Vec<Datum>> {
        let (mut named, mut others) = (Vec::new(), Vec::new());
        let targets = audited_objects::targets(self.statement).0;
        for id in &self.written {
            let holder = self.before.snapshot.get(*id).and_then(Descriptor::attached_to).unwrap_or(*id);
            let is_gone = self.after.snapshot.get(holder).is_none();
            for (at, address) in only_in(self.before, self.after, *id).iter().enumerate() {
                // The columns of a dropped table are not listed.
                if (is_gone && address.key.2 != 0) || address.kind == "event trigger" {
                    continue;
                }
                let is_whole = is_gone && at == 0 && holder == *id;
                let is_target = targets.contains(&holder);
                let is_original = self.is_named(address, is_whole, is_target);
                let is_normal = match is_gone {
                    true => (is_whole && !self.goes_with_owner(*id)) || address.kind == "rule",
                    false => !is_target && !address.kind.starts_with("publication"),
                };
                let row = dropped_row(address, is_original, is_normal && !is_original);
                if is_original { named.push(row) } else { others.push(row) }
            }
        }
        [named, others].concat()
    }

    /// The objects that the statement is about.
    fn subjects(&self, created: &[Address]) -> Vec<Address> {
        use Statement as S;
        let first = |id: DescriptorId, test: &dyn Fn(&Address) -> bool| -> Vec<Address> {
            addresses(self.after, id).into_iter().find(|it| test(it)).into_iter().collect()
        };
        let whole = |id: DescriptorId| first(id, &|_| true);
        let part = |id: DescriptorId, kind: &str, name: &str| {
            first(id, &|it| it.kind.ends_with(kind) && it.name() == name)
        };
        let new = |kind: &str| -> Vec<Address> {
            created.iter().filter(|it| it.kind.starts_with(kind)).cloned().collect()
        };
        let (snapshot, database) = (&self.after.snapshot, self.after.database);
        match self.statement {
            S::CreateTable(_) | S::CreateTableAs(_) => created
                .iter()
                .find(|it| matches!(it.kind, "table" | "materialized view"))
                .into_iter()
                .cloned()
                .collect(),
            S::CreateIndex(create) => only_in(self.after, self.before, create.table.id),
            S::RenameIndex { table, new_name, .. } => part(table.id, "index", new_name),
            S::AlterTable(alter) => match alter.actions.as_slice() {
                [AlterAction::RenameColumn { new_name, .. }] => part(alter.table.id, "column", new_name),
                [AlterAction::RenameConstraint { new_name, .. }] => {
                    part(alter.table.id, "constraint", new_name)
                }
                _ => whole(alter.table.id),
            },
            S::Trigger(change) => match &change.action {
                TriggerAction::Rename(name) => part(change.table, "trigger", name),
                _ => part(change.table, "trigger", &change.name),
            },
            S::Policy(change) => match &change.action {
                PolicyAction::Rename(name) => part(Access::id(change.table), "policy", name),
                _ => part(Access::id(change.table), "policy", &change.name),
            },
            S::Publication(change)
                if matches!(
                    change.action,
                    PublicationAction::Add | PublicationAction::Set | PublicationAction::Remove
                ) =>
            {
                new("publication ")
            }
            S::Publication(_) => self.written_of_kind("publication"),
            S::Extension(_) => self.written_of_kind("extension"),
            S::Reindex(_) => self
                .written
                .iter()
                .flat_map(|id| addresses(self.after, *id))
                .filter(|it| self.is_rebuilt(it))
                .collect(),
            S::Comment { object: CommentObject::Table(table, Some(column)), .. } => {
                first(table.id, &|it| it.key.2 == *column)
            }
            S::Comment { object: CommentObject::Attribute(ty, field), .. } => {
                first(ty.id, &|it| it.key.2 == *field)
            }
            S::Comment { object: CommentObject::DomainConstraint(ty, oid), .. } => {
                first(ty.id, &|it| it.key.1 == oid.0)
            }
            S::Comment { object: CommentObject::Constraint(table, name), .. } => {
                part(table.id, "constraint", name)
            }
            S::Comment { object: CommentObject::Index(table, id), .. } => {
                part(table.id, "index", table.index(*id).map_or("", |it| &it.name))
            }
            S::Comment { object: CommentObject::Schema(name), .. } => {
                snapshot.schema(database, name).map(|it| whole(it.id)).unwrap_or_default()
            }
            other => match audited_objects::targets(other).0.first() {
                Some(id) => whole(*id),
                None => {
                    let noun = self.tag.split_once(' ').map_or("", |(_, noun)| noun).to_ascii_lowercase();
                    self.written_of_kind(match noun.as_str() {
                        "domain" => "type",
                        "statistics" => "statistics object",
                        other => other,
                    })
                }
            },
        }
    }

    /// The first object of a kind that the statement has written, or has commented on.
    fn written_of_kind(&self, kind: &str) -> Vec<Address> {
        let object = |id: &DescriptorId| {
            let descriptor = self.after.snapshot.get(*id).or(self.before.snapshot.get(*id))?;
            addresses(self.after, descriptor.attached_to().unwrap_or(*id)).into_iter().next()
        };
        self.written.iter().filter_map(object).filter(|it| it.kind == kind).take(1).collect()
    }

    fn is_rebuilt(&self, address: &Address) -> bool {
        let place = |catalog: &SessionCatalog| {
            catalog
                .snapshot
                .index_by_oid(DescriptorId(address.key.1))
                .map(|(table, index)| (table.storage_id, index.id))
        };
        address.kind == "index" && place(self.before) != place(self.after)
    }

    /// Whether the statement names a dropped object. `is_target` says so of the descriptor that has held it.
    fn is_named(&self, address: &Address, is_whole: bool, is_target: bool) -> bool {
        let is = |kind: &str, name: &str| address.kind.ends_with(kind) && address.name() == name;
        match self.statement {
            Statement::Drop(drop) => drop.objects.iter().any(|object| match object {
                DropObject::Index(table, id) => {
                    table.index(*id).is_some_and(|index| index.oid.0 == address.key.1)
                }
                DropObject::Schema(name) => is("schema", name),
                _ => is_whole && is_target,
            }),
            Statement::AlterTable(alter) => alter.actions.iter().any(|action| match action {
                AlterAction::DropColumn { name, .. } => is("column", name),
                AlterAction::DropConstraint { name, .. } => is("constraint", name),
                AlterAction::SetDefault { name, .. } => is("default value", name),
                _ => false,
            }),
            Statement::Extension(_) => address.kind == "extension",
            Statement::Publication(_) => is_whole || self.tag != "DROP PUBLICATION",
            Statement::Owned { .. } => is_whole,
            _ => is_target,
        }
    }

    /// Whether an object is dropped with another one, also without CASCADE.
    fn goes_with_owner(&self, id: DescriptorId) -> bool {
        match self.before.snapshot.get(id) {
            Some(Descriptor::Sequence(sequence)) => sequence.owned_by.is_some(),
            Some(Descriptor::Table(table)) => table.is_partition(),
            Some(Descriptor::Auxiliary(object)) => object.statistics().is_some(),
            _ => false,
        }
    }
}

/// What a descriptor has in one catalog, and not in the other.
fn only_in(one: &SessionCatalog, other: &SessionCatalog, id: DescriptorId) -> Vec<Address> {
    let known: BTreeSet<_> = addresses(other, id).iter().map(|address| address.key).collect();
    addresses(one, id).into_iter().filter(|address| !known.contains(&address.key)).collect()
}

fn granted_kind(objects: &GrantObjects) -> String {
    let name = |kind: &ObjectKind| format!("{kind:?}").to_ascii_uppercase();
    match objects {
        GrantObjects::Named(kind, _) | GrantObjects::All(kind, ..) => name(kind),
        GrantObjects::Defaults { kind, .. } => name(kind) + "S",
        GrantObjects::Functions(_) => name(&ObjectKind::Function),
        GrantObjects::LargeObjects(_) => "LARGE OBJECT".to_owned(),
        _ => String::new(),
    }
}

fn key_columns(address: &Address) -> Vec<Datum> {
    let (class, oid, column) = address.key;
    vec![Datum::Oid(class), Datum::Oid(oid), Datum::Int4(column as i32)]
}

fn command_row(address: &Address, tag: &str) -> Vec<Datum> {
    let schema = address.schema.as_ref().filter(|_| !matches!(address.kind, "trigger" | "policy"));
    let mut row = key_columns(address);
    row.extend([Datum::text(tag), Datum::text(address.kind), schema.map_or(Datum::Null, Datum::text)]);
    row.extend([Datum::text(&address.identity), Datum::Bool(false), Datum::Null]);
    row
}

fn dropped_row(address: &Address, is_original: bool, is_normal: bool) -> Vec<Datum> {
    let name = if address.has_unique_name { Datum::text(address.name()) } else { Datum::Null };
    let [names, args] = address.as_arrays();
    let mut row = key_columns(address);
    row.extend([is_original, is_normal, address.schema.as_deref() == Some("pg_temp")].map(Datum::Bool));
    row.extend([Datum::text(address.kind), address.schema.as_ref().map_or(Datum::Null, Datum::text), name]);
    row.extend([Datum::text(&address.identity), names, args]);
    row
}
