//! [`Deferred`]: the checks of constraints, and the AFTER triggers, that wait for COMMIT.

use std::mem::take;
use std::sync::Arc;

use base::Key;
use base::map::HashMap;
use base::memory::Reservation;
use catalog::{
    CatalogView, DescriptorId, ForeignKeyDescriptor, IndexId, KeyRules, SessionCatalog, Snapshot,
    TableDescriptor, TriggerDescriptor, TriggerEvent,
};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};

/// A row whose foreign key must have a target.
#[derive(Clone, Debug)]
pub struct Check {
    pub table: Arc<TableDescriptor>,
    /// The OID of the constraint.
    pub constraint: DescriptorId,
    /// The row's primary key. If the row is deleted or changed before the check, the check is dropped.
    pub row: Key,
    pub values: Vec<Datum>,
}

/// A referenced row whose key was deleted or changed.
#[derive(Clone, Debug)]
pub struct RemovedKey {
    pub table: Arc<TableDescriptor>,
    pub old: Vec<Datum>,
    /// The new row; `None` if it was deleted.
    pub new: Option<Vec<Datum>>,
}

/// A key that must not be referenced any more, unless another row has it again.
#[derive(Clone, Debug)]
pub struct UnreferencedKey {
    pub child: Arc<TableDescriptor>,
    pub constraint: DescriptorId,
    pub values: Vec<Datum>,
}

/// Keys of an index that must have at most one entry each.
pub struct UniqueKeys {
    pub table: Arc<TableDescriptor>,
    pub index: IndexId,
    /// The OID of the constraint.
    pub constraint: DescriptorId,
    pub rules: KeyRules,
    /// The prefixes of the entries, each with a row for the error message.
    pub keys: Vec<(Key, Vec<Datum>)>,
    pub _memory: Reservation,
}

/// A row trigger that has to fire.
#[derive(Clone)]
pub struct RowEvent {
    pub change: Arc<Change>,
    /// The position among the triggers of the table.
    pub trigger: usize,
}

/// The change of a row that its triggers share.
pub struct Change {
    pub table: Arc<TableDescriptor>,
    pub event: TriggerEvent,
    pub old: Option<Vec<Datum>>,
    pub new: Option<Vec<Datum>>,
    pub _memory: Reservation,
}

impl RowEvent {
    pub fn table(&self) -> DescriptorId {
        self.change.table.id
    }

    pub fn trigger(&self) -> &TriggerDescriptor {
        &self.change.table.triggers.list[self.trigger]
    }
}

/// The checks for COMMIT, and the constraints that are deferred in a transaction.
#[derive(Clone, Default)]
pub struct Deferred {
    pub checks: Vec<Check>,
    pub unreferenced: Vec<UnreferencedKey>,
    pub unique: Vec<Arc<UniqueKeys>>,
    pub triggers: Vec<RowEvent>,
    /// SET CONSTRAINTS ALL.
    all: Option<bool>,
    /// SET CONSTRAINTS by name, with the OIDs of the constraints.
    named: HashMap<DescriptorId, bool>,
    /// The number of SET CONSTRAINTS so far.
    settings: u64,
}

/// How many checks of each kind were waiting at some moment.
#[derive(Clone, Copy, Default)]
pub struct DeferredMark {
    lengths: [usize; 4],
    settings: u64,
}

impl Deferred {
    pub fn mark(&self) -> DeferredMark {
        let lengths = [self.checks.len(), self.unreferenced.len(), self.unique.len(), self.triggers.len()];
        DeferredMark { lengths, settings: self.settings }
    }

    /// Whether [`Deferred::return_to`] would restore the state at the mark.
    pub fn has_only_grown(&self, mark: DeferredMark) -> bool {
        self.settings == mark.settings
    }

    /// Drops the checks that were added since the mark.
    pub fn return_to(&mut self, mark: DeferredMark) {
        let [checks, unreferenced, unique, triggers] = mark.lengths;
        self.checks.truncate(checks);
        self.unreferenced.truncate(unreferenced);
        self.unique.truncate(unique);
        self.triggers.truncate(triggers);
    }

    pub fn is_empty(&self) -> bool {
        self.checks.is_empty()
            && self.unreferenced.is_empty()
            && self.unique.is_empty()
            && self.triggers.is_empty()
    }

    /// SET CONSTRAINTS.
    pub fn set(&mut self, constraints: Option<Vec<DescriptorId>>, deferred: bool) {
        self.settings += 1;
        match constraints {
            None => {
                self.all = Some(deferred);
                self.named.clear();
            }
            Some(oids) => self.named.extend(oids.into_iter().map(|oid| (oid, deferred))),
        }
    }

    /// Whether a constraint is checked at COMMIT.
    pub fn is_deferred(&self, key: &ForeignKeyDescriptor) -> bool {
        key.deferrable && self.defers(key.oid, key.initially_deferred)
    }

    /// The same for a deferrable constraint of any kind.
    pub fn defers(&self, constraint: DescriptorId, initially_deferred: bool) -> bool {
        self.named.get(&constraint).copied().or(self.all).unwrap_or(initially_deferred)
    }

    /// Takes the checks of the constraints that are not deferred any more.
    pub fn take_due(&mut self) -> Deferred {
        let (checks, unreferenced, unique) =
            (take(&mut self.checks), take(&mut self.unreferenced), take(&mut self.unique));
        let triggers = take(&mut self.triggers);
        let is_due = |table: &TableDescriptor, oid: DescriptorId| {
            !table.foreign_keys.iter().any(|key| key.oid == oid && self.is_deferred(key))
        };
        let checks = checks.into_iter().partition(|check| is_due(&check.table, check.constraint));
        let unreferenced = unreferenced.into_iter().partition(|key| is_due(&key.child, key.constraint));
        let unique =
            unique.into_iter().partition(|keys| !self.defers(keys.constraint, keys.rules.initially_deferred));
        let is_due = |event: &RowEvent| {
            event.trigger().constraint.is_none_or(|c| !self.defers(c.oid, c.initially_deferred))
        };
        let triggers = triggers.into_iter().partition(is_due);
        let mut due = Deferred::default();
        (due.checks, self.checks) = checks;
        (due.unreferenced, self.unreferenced) = unreferenced;
        (due.unique, self.unique) = unique;
        (due.triggers, self.triggers) = triggers;
        due
    }

    /// Takes all checks.
    pub fn take_all(&mut self) -> Deferred {
        let kept = Deferred { all: self.all, named: take(&mut self.named), ..Deferred::default() };
        std::mem::replace(self, kept)
    }
}

/// The OIDs of the constraints that SET CONSTRAINTS names. A name means all constraints of that name in its schema, or
/// in the first schema of the search path that has any.
pub fn constraints(
    names: &[Vec<String>],
    deferred: bool,
    catalog: &SessionCatalog,
) -> Result<Vec<DescriptorId>> {
    let (snapshot, mut oids) = (&catalog.snapshot, Vec::new());
    for name in names {
        let (schemas, wanted) = match name.as_slice() {
            [database, _, _] if catalog.database(database).is_none_or(|own| own.id != catalog.database) => {
                let message =
                    format!("cross-database references are not implemented: \"{}\"", name.join("."));
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            [.., schema, wanted] => {
                let missing = || {
                    Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{schema}\" does not exist"))
                };
                (vec![catalog.schema(schema).ok_or_else(missing)?], wanted)
            }
            [wanted] => (catalog.search_path(), wanted),
            [] => continue,
        };
        let before = oids.len();
        for schema in schemas {
            for table in snapshot.inside(catalog.database, schema.id).tables() {
                for (oid, deferrable) in constraints_named(table, wanted) {
                    if deferred && !deferrable {
                        let message = format!("constraint \"{wanted}\" is not deferrable");
                        return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
                    }
                    add_with_parts(snapshot, table, oid, &mut oids);
                }
            }
            if oids.len() > before {
                break;
            }
        }
        if oids.len() == before {
            let message = format!("constraint \"{wanted}\" does not exist");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
    }
    Ok(oids)
}

/// The constraints of a table with this name: their OIDs, and whether they are deferrable.
fn constraints_named(table: &TableDescriptor, name: &str) -> Vec<(DescriptorId, bool)> {
    let keys = table.foreign_keys.iter().map(|key| (&key.name, key.oid, key.deferrable));
    let checks = table.checks.iter().map(|check| (&check.name, check.oid, false));
    let indexes = table.indexes.iter().filter(|index| index.constraint);
    let indexes = indexes.map(|index| (&index.name, index.oid, index.rules.deferrable));
    let triggers = table.triggers.list.iter();
    let triggers = triggers.filter_map(|t| t.constraint.map(|c| (&t.name, c.oid, c.deferrable)));
    let all = keys.chain(checks).chain(indexes).chain(triggers);
    all.filter(|(own, ..)| *own == name).map(|(_, oid, deferrable)| (oid, deferrable)).collect()
}

/// Adds the OID of a constraint, and those of its copies in the partitions of the table.
pub fn add_with_parts(
    catalog: &Snapshot,
    table: &TableDescriptor,
    oid: DescriptorId,
    oids: &mut Vec<DescriptorId>,
) {
    oids.push(oid);
    for partition in catalog.children(table) {
        if let Some(part) = partition.inheritance.part_of(oid) {
            add_with_parts(catalog, partition, part, oids);
        }
    }
}
