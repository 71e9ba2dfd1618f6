//! Finds the partition of a row, and checks that a row belongs to a partition.

use std::sync::{Arc, OnceLock};

use base::map::HashMap;
use catalog::{ColumnId, DescriptorId, IndexKeyKind, Partitions, SessionCatalog, Snapshot, TableDescriptor};
use datum::collation::key;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::error::corrupt;
use exec_state::basics::{expressions, table_key};
use exec_state::transaction::deferred::RemovedKey;
use parking_lot::Mutex;
use sql::deparse::{self, Style};
use sql_eval::collation::calls;
use sql_eval::{EvalContext, Expr};

use super::violation;
use crate::Cx;

type FindTable = Box<dyn Fn(DescriptorId) -> Option<Arc<TableDescriptor>> + Send + Sync>;

/// The key and the partitions of one partitioned table.
struct Level {
    /// Over the rows that are routed or checked.
    key: Vec<Expr>,
    partitioned: Arc<TableDescriptor>,
    catalog: Arc<Snapshot>,
    /// Made for the first row that is routed.
    partitions: OnceLock<Partitions<FindTable>>,
    /// The partition of the last row. The next row often belongs to it too.
    last: Mutex<Option<Arc<TableDescriptor>>>,
}

impl Level {
    /// For rows of the table `rows`, which is above or below the partitioned one.
    fn new(
        partitioned: &Arc<TableDescriptor>,
        rows: &TableDescriptor,
        catalog: &SessionCatalog,
    ) -> Result<Level> {
        let part = |part: &IndexKeyKind| match part {
            IndexKeyKind::Column(id) => rows
                .same_column(partitioned, *id)
                .and_then(|id| rows.column_expr(id))
                .ok_or_else(|| corrupt("a partition lacks a column of the partition key")),
            IndexKeyKind::Expression(text, _) => expressions::over_table(text, rows, catalog),
        };
        let own =
            partitioned.inheritance.key.as_ref().ok_or_else(|| corrupt("a partitioned table has no key"))?;
        if own.is_outdated() {
            let message = format!(
                "table \"{}\" was partitioned with another version of its collation",
                partitioned.name
            );
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint("Copy its rows to a new table."));
        }
        let key = own
            .parts
            .iter()
            .enumerate()
            .map(|(at, kind)| Ok(own.compared(at, part(kind)?)))
            .collect::<Result<_>>()?;
        // That of a statement is a copy, whose partitions are not sorted yet.
        let partitioned = catalog.snapshot.table_by_id(partitioned.id).unwrap_or(partitioned).clone();
        Ok(Level {
            key,
            partitioned,
            catalog: catalog.snapshot.clone(),
            partitions: OnceLock::new(),
            last: Mutex::default(),
        })
    }

    fn key(&self, row: &[Datum], eval: &EvalContext<'_>) -> Result<Vec<Datum>> {
        self.key.iter().map(|part| part.eval(row, eval)).collect()
    }

    fn find(&self, key: &[Datum]) -> Option<Arc<TableDescriptor>> {
        let last = &mut *self.last.lock();
        if !last.as_ref().is_some_and(|table| has_key(table, key)) {
            let partitions = self.partitions.get_or_init(|| {
                let catalog = self.catalog.clone();
                Partitions::of(&self.partitioned, Box::new(move |id| catalog.table_by_id(id).cloned()))
            });
            *last = partitions.of_key(key);
        }
        last.clone()
    }
}

fn has_key(table: &TableDescriptor, key: &[Datum]) -> bool {
    table.partition_values().is_some_and(|bound| bound.contains(key))
}

/// The partition constraint of a table: its own bound, and those of the partitions above it.
#[derive(Default)]
pub struct PartitionConstraint(Vec<(Level, Arc<TableDescriptor>)>);

impl PartitionConstraint {
    /// Empty for a table that is not a partition.
    pub fn new(table: &Arc<TableDescriptor>, catalog: &SessionCatalog) -> Result<PartitionConstraint> {
        let (mut steps, mut child) = (Vec::new(), table);
        for parent in catalog.snapshot.partitioned_ancestors(table) {
            steps.push((Level::new(parent, table, catalog)?, child.clone()));
            child = parent;
        }
        Ok(PartitionConstraint(steps))
    }

    /// Whether a row satisfies it.
    pub fn holds(&self, row: &[Datum], eval: &EvalContext<'_>) -> Result<bool> {
        for (level, child) in &self.0 {
            let key = level.key(row, eval)?;
            // Only the default partition depends on the others.
            let is_default =
                || child.is_default_partition() && level.find(&key).is_some_and(|it| it.id == child.id);
            if !has_key(child, &key) && !is_default() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns 23514 unless a row of the table satisfies it.
    pub fn check(&self, table: &TableDescriptor, row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        if self.0.is_empty() || self.holds(row, &cx.eval())? {
            return Ok(());
        }
        let message = format!("new row for relation \"{}\" violates partition constraint", table.name);
        let error =
            violation::with_failing_row(Error::new(sqlstate::CHECK_VIOLATION, message), table, row, cx);
        Err(error.table(violation::schema_name(table, cx.session()), &table.name))
    }
}

/// Finds the partitions for rows of a partitioned table.
pub(crate) struct Router {
    pub root: Arc<TableDescriptor>,
    levels: Mutex<HashMap<DescriptorId, Arc<Level>>>,
}

impl Router {
    pub fn new(root: &Arc<TableDescriptor>) -> Router {
        Router { root: root.clone(), levels: Mutex::default() }
    }

    fn level(&self, table: &Arc<TableDescriptor>, cx: &Cx<'_>) -> Result<Arc<Level>> {
        // A late lock can give the statement a newer catalog.
        if let Some(level) = self.levels.lock().get(&table.id)
            && Arc::ptr_eq(&level.catalog, &cx.session().catalog.snapshot)
        {
            return Ok(level.clone());
        }
        let level = Arc::new(Level::new(table, &self.root, &cx.session().catalog)?);
        self.levels.lock().insert(table.id, level.clone());
        Ok(level)
    }

    /// The lowest table that a row belongs to. It is partitioned if it has no partition for the row.
    pub fn lowest(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Arc<TableDescriptor>> {
        let mut table = self.root.clone();
        while table.is_partitioned() {
            let level = self.level(&table, cx)?;
            let Some(partition) = level.find(&level.key(row, &cx.eval())?) else { break };
            table = partition;
        }
        Ok(table)
    }

    /// The partition that stores a row. Returns 23514 if there is none.
    pub fn route(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Arc<TableDescriptor>> {
        let table = self.lowest(row, cx)?;
        if !table.is_partitioned() {
            return Ok(table);
        }
        let message = format!("no partition of relation \"{}\" found for row", table.name);
        let error = Error::new(sqlstate::CHECK_VIOLATION, message)
            .table(violation::schema_name(&table, cx.session()), &table.name);
        let (level, eval) = (self.level(&table, cx)?, cx.eval());
        let read =
            level.key.iter().flat_map(Expr::columns).filter_map(|at| self.root.columns.get(at as usize));
        if !cx.session().rights.may_see(self.root.id, &read.map(|column| column.id).collect::<Vec<_>>()) {
            return Err(error);
        }
        let show = |(value, part): (&Datum, &Expr)| match calls::as_key(part) {
            Some(own) => table_key::show(&key::value(value, own.ty()), own.ty(), eval.settings()),
            None => table_key::show(value, part.ty(), eval.settings()),
        };
        let values: Vec<String> = level.key(row, &eval)?.iter().zip(&level.key).map(show).collect();
        let names = deparse::partition::key_parts(&table, Style::of(true));
        Err(error.detail(format!(
            "Partition key of the failing row contains ({}) = ({}).",
            names.join(", "),
            values.join(", ")
        )))
    }
}

/// The table that stores the row with these values of a unique key, and the key's columns there. A unique key of a
/// partitioned table contains the partition key. If there is no partition, the table is a partitioned one, and empty.
pub(super) fn holder_of_key(
    table: &Arc<TableDescriptor>,
    columns: &[ColumnId],
    values: &[Datum],
    cx: &Cx<'_>,
) -> Result<(Arc<TableDescriptor>, Vec<ColumnId>)> {
    let holder = Router::new(table).lowest(&row_of_key(table, columns, values), cx)?;
    let columns = columns.iter().filter_map(|id| holder.same_column(table, *id)).collect();
    Ok((holder, columns))
}

/// A row with these values, and NULL in its other columns.
pub(super) fn row_of_key(table: &TableDescriptor, columns: &[ColumnId], values: &[Datum]) -> Vec<Datum> {
    let value = |id: ColumnId| {
        columns.iter().zip(values).find(|(own, _)| **own == id).map(|(_, value)| value.clone())
    };
    table.columns.iter().map(|column| value(column.id).unwrap_or_default()).collect()
}

/// For the foreign keys that reference a table above a partition: a row of the partition was deleted, or has become a
/// `new` row of this or another partition.
pub(super) fn note_change(
    partition: &TableDescriptor,
    old: &[Datum],
    new: Option<(&TableDescriptor, &[Datum])>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let snapshot = cx.session().catalog.snapshot.clone();
    for ancestor in snapshot.partitioned_ancestors(partition).filter(|table| !table.referenced_by.is_empty())
    {
        let of_ancestor = |(table, row): (&TableDescriptor, &[Datum])| -> Vec<Datum> {
            let value =
                |name| table.column_named(name).and_then(|at| row.get(at)).cloned().unwrap_or_default();
            ancestor.columns.iter().map(|column| value(&column.name)).collect()
        };
        let stays = |(table, _): &(&TableDescriptor, &[Datum])| {
            snapshot.partitioned_ancestors(table).any(|above| above.id == ancestor.id)
        };
        if new.is_some_and(|new| !stays(&new)) && acts_on_delete(ancestor, &snapshot) {
            let message = "cannot move tuple across partitions when a non-root ancestor of the source partition is \
                           directly referenced in a foreign key";
            let root = snapshot.partitioned_ancestors(partition).last().unwrap_or(ancestor);
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
                .detail(format!(
                    "A foreign key points to ancestor \"{}\" but not the root ancestor \"{}\".",
                    ancestor.name, root.name
                ))
                .hint(format!("Consider defining the foreign key on table \"{}\".", root.name)));
        }
        let (old, new) = (of_ancestor((partition, old)), new.filter(stays).map(of_ancestor));
        let keys = super::foreign_keys::referenced_columns(ancestor, cx)?;
        let mut referenced = keys.iter().flatten().filter_map(|id| ancestor.column_ordinal(*id));
        if new.as_ref().is_none_or(|new| {
            referenced.any(|at| !super::foreign_keys::are_identical(&old[at..=at], &new[at..=at]))
        }) {
            cx.state.triggers.gone.push(RemovedKey { table: ancestor.clone(), old, new });
        }
    }
    Ok(())
}

/// Whether a row that leaves this table would delete or change the rows that reference it.
fn acts_on_delete(table: &TableDescriptor, snapshot: &catalog::Snapshot) -> bool {
    use catalog::ReferentialAction::{NoAction, Restrict};
    let referencing = table.referenced_by.iter().filter_map(|id| snapshot.table_by_id(*id));
    let mut keys = referencing.flat_map(|other| &other.foreign_keys);
    keys.any(|key| key.target == table.id && !matches!(key.on_delete, NoAction | Restrict))
}
