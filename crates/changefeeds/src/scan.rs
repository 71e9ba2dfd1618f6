//! [`Scan`]: the rows that a feed reads at one timestamp, because no versions tell of them (F4).
//!
//! | at | scans |
//! |---|---|
//! | the start | all rows, as inserts |
//! | DDL after which a storage is no longer followed | its rows just before, as deletes, unless their keys go on |
//! | DDL after which a storage is followed, or has other columns | its rows, as inserts |
//! | DDL after which the same keys have other texts | both of these |
//!
//! The list depends on the catalogs alone, so that a checkpoint can name a place in it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use change_streams::{History, Row, RowChange, Table};
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings, Result, Type, text};

use crate::envelope::key_text;
use crate::options::{Options, Policy};
use crate::planted::{self, Bug};
use crate::progress::decimal;
use crate::spec::Spec;
use crate::tables::{check_keys, key_columns, leaves};

/// The rows of one storage.
pub(crate) struct Scan {
    pub table: Arc<Table>,
    /// For a scan of deletes: the tables in which a key may go on.
    successors: Option<Vec<Arc<Table>>>,
}

/// What a feed does at a commit of DDL.
#[derive(Default)]
pub(crate) struct Backfill {
    pub scans: Vec<Scan>,
    /// The scans stand for all that this commit does to these tables.
    pub covered: BTreeSet<DescriptorId>,
}

/// The end of a feed at DDL that it does not follow.
pub(crate) fn stopped(table: &str, what: &str, commit_ts: Timestamp) -> Error {
    let message = format!("table \"{table}\" was {what} at {}", decimal(commit_ts));
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).detail(
        "All earlier changes were sent. A new changefeed with this cursor needs initial_scan to send the rows of that transaction.",
    )
}

fn table_of(descriptor: &Arc<TableDescriptor>, catalog: &Arc<Snapshot>) -> Result<Arc<Table>> {
    Table::new(descriptor.clone(), catalog.clone()).map(Arc::new)
}

/// The table with this id, in a list that is sorted by ids.
fn find(tables: &[Arc<TableDescriptor>], id: DescriptorId) -> Option<&Arc<TableDescriptor>> {
    tables.binary_search_by_key(&id, |table| table.id).ok().map(|at| &tables[at])
}

/// Whether the list has this table with the same storage, and with the same keys in its messages.
fn has_storage(tables: &[Arc<TableDescriptor>], table: &TableDescriptor) -> bool {
    find(tables, table.id).is_some_and(|other| {
        let mut columns = key_columns(table).into_iter().zip(key_columns(other));
        other.storage_id == table.storage_id
            && !columns.any(|(one, two)| texts_differ(table.columns[one].ty.ty, other.columns[two].ty.ty))
    })
}

/// Whether a stored value can have different texts under two definitions of its type.
fn texts_differ(one: Type, other: Type) -> bool {
    match (one.innermost(), other.innermost()) {
        (Type::Enum(one), Type::Enum(other)) => one
            .labels()
            .iter()
            .any(|label| other.name_of(label.rank).is_some_and(|name| name != label.name.as_str())),
        (Type::Composite(one), Type::Composite(other)) => {
            let mut fields = one.fields().iter().zip(other.fields());
            one.fields().len() != other.fields().len()
                || fields.any(|(a, b)| a.id != b.id || a.name != b.name || texts_differ(a.ty.ty, b.ty.ty))
        }
        _ => false,
    }
}

/// Whether the same stored rows give other values. A new column without a default is NULL, as if it were missing.
fn columns_differ(old: &TableDescriptor, new: &TableDescriptor, options: &Options) -> bool {
    let mut added = new.columns.iter().filter(|it| !it.hidden && old.column_ordinal(it.id).is_none());
    old.columns.iter().any(|it| !it.hidden && new.column_ordinal(it.id).is_none())
        || added.any(|it| options.counts_each_new_column || !it.missing.is_null())
}

impl Backfill {
    /// # Errors
    /// If the feed cannot go on.
    pub fn of(
        spec: &Spec,
        options: &Options,
        (old, new): (&Arc<Snapshot>, &Arc<Snapshot>),
        loaded: &[DescriptorId],
        commit_ts: Timestamp,
    ) -> Result<Backfill> {
        check_keys(spec, new)?;
        let mut backfill = Backfill::default();
        for id in spec.tables() {
            let name = old.table_by_id(id).map_or("", |table| table.name.as_str());
            if new.table_by_id(id).is_none() {
                return Err(stopped(name, "dropped", commit_ts));
            }
            let (mut before, after) = (leaves(old, id), leaves(new, id));
            // A load is no change of the schema: the table was empty, and the reader has its new rows.
            for was in before.iter_mut().filter(|was| loaded.contains(&was.id)) {
                if let Some(now) = find(&after, was.id) {
                    Arc::make_mut(was).storage_id = now.storage_id;
                }
            }
            let gone: Vec<_> = before.iter().filter(|table| !has_storage(&after, table)).collect();
            let is_changed = |table: &&Arc<TableDescriptor>| match find(&before, table.id) {
                Some(was) => !has_storage(&before, table) || columns_differ(was, table, options),
                // The rows of a table that this commit creates are inserts anyway.
                None => old.table_by_id(table.id).is_some(),
            };
            let changed: Vec<_> = after.iter().filter(is_changed).collect();
            match options.policy {
                _ if gone.is_empty() && changed.is_empty() => continue,
                _ if planted::on(Bug::SchemaChangeWithoutScan) => continue,
                Policy::NoBackfill => continue,
                Policy::Stop => return Err(stopped(name, "altered", commit_ts)),
                Policy::Backfill => {}
            }
            for table in gone {
                let successors: Result<Vec<Arc<Table>>> = match find(&after, table.id) {
                    Some(rewritten) => table_of(rewritten, new).map(|it| vec![it]),
                    None => after
                        .iter()
                        .filter(|it| !has_storage(&before, it))
                        .map(|it| table_of(it, new))
                        .collect(),
                };
                backfill.scans.push(Scan { table: table_of(table, old)?, successors: Some(successors?) });
            }
            for table in changed {
                backfill.scans.push(Scan { table: table_of(table, new)?, successors: None });
                if !has_storage(&before, table) {
                    backfill.covered.insert(table.id);
                }
            }
        }
        Ok(backfill)
    }
}

impl Scan {
    pub fn initial(spec: &Spec, catalog: &Arc<Snapshot>) -> Result<Vec<Scan>> {
        let tables = spec.tables().flat_map(|id| leaves(catalog, id));
        tables.map(|table| table_of(&table, catalog).map(|table| Scan { table, successors: None })).collect()
    }

    /// The spans of its rows from a key on.
    pub fn spans(&self, from: Key) -> VecDeque<Span> {
        let rest = Span::new(from, Key::MAX);
        self.table.descriptor.row_spans().iter().filter_map(|span| span.intersect(&rest)).collect()
    }

    /// What the first rows of some spans mean at this timestamp. The spans then begin behind them.
    pub async fn next_page(
        &self,
        spans: &mut VecDeque<Span>,
        commit_ts: Timestamp,
        history: &History,
    ) -> Result<Vec<RowChange>> {
        let read_ts = if self.successors.is_some() { commit_ts.prev() } else { commit_ts };
        let page = history.first_rows(&self.table, spans, read_ts).await?;
        let mut rows = Vec::with_capacity(page.len());
        for (key, value) in page {
            rows.push(self.table.decode(&key, &value)?);
            admission::yield_point().await;
        }
        let Some(successors) = &self.successors else {
            return Ok(rows.into_iter().map(RowChange::Insert).collect());
        };
        for successor in successors {
            let regions = successor.open_regions();
            for at in 0..regions.len().max(1) {
                rows = self.missing_in(successor, regions.get(at), rows, commit_ts, history).await?;
            }
        }
        Ok(rows.into_iter().map(RowChange::Delete).collect())
    }

    /// The rows for which no row of another table has messages with the same key. It looks in one of its regions.
    async fn missing_in(
        &self,
        other: &Table,
        region: Option<&(usize, Datum)>,
        rows: Vec<Row>,
        read_ts: Timestamp,
        history: &History,
    ) -> Result<Vec<Row>> {
        let (old, new, settings) = (&self.table.descriptor, &other.descriptor, FormatSettings::default());
        let (old_key, new_key) = (key_columns(old), key_columns(new));
        if old_key.len() != new_key.len() {
            return Ok(rows);
        }
        // Equal messages have equal texts, whatever the types.
        let key_there = |row: &Row| {
            let mut there = vec![Datum::Null; new.columns.len()];
            for (from, to) in old_key.iter().zip(&new_key) {
                let shown = text::to_string(&row[*from], old.columns[*from].ty.ty, &settings);
                there[*to] = text::from_text(&shown, new.columns[*to].ty, &settings).ok()?;
            }
            if let Some((at, value)) = region {
                there[*at] = value.clone();
            }
            other.key_of(&there).ok()
        };
        let (mut missing, mut asked, mut wanted) = (Vec::new(), Vec::new(), Vec::<Key>::new());
        for row in rows {
            match key_there(&row) {
                Some(key) => {
                    wanted.push(key);
                    asked.push(row);
                }
                None => missing.push(row),
            }
            admission::yield_point().await;
        }
        let values = history.values(&wanted, read_ts).await?;
        for ((row, key), value) in asked.into_iter().zip(wanted).zip(values) {
            let found = value.map(|value| other.decode_key(&key, &value)).transpose()?;
            let goes_on = found.is_some_and(|found| {
                key_text(new, &new_key, &found, &settings) == key_text(old, &old_key, &row, &settings)
            });
            if !goes_on {
                missing.push(row);
            }
            admission::yield_point().await;
        }
        Ok(missing)
    }
}
