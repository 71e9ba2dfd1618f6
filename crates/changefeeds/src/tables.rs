//! [`FeedTables`]: the tables that a feed follows, and whether it can and may follow them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::Timestamp;
use catalog::access::{Privileges, Rights};
use catalog::{ColumnId, DescriptorId, IndexKeyKind, Snapshot, TableDescriptor};
use change_streams::{Row, Selection, Table};
use datum::error::sqlstate;
use datum::{Error, FormatSettings, Result};
use parking_lot::Mutex;

use crate::envelope::key_text;
use crate::spec::{SinkKind, Spec};

/// Tells a reader the tables of a feed, and keeps the catalogs that the reader has met until the feed reaches them.
pub(crate) struct FeedTables {
    named: Vec<DescriptorId>,
    catalogs: Mutex<VecDeque<(Timestamp, Arc<Snapshot>)>>,
    loads: Mutex<BTreeMap<Timestamp, Vec<DescriptorId>>>,
}

impl FeedTables {
    pub fn new(spec: &Spec) -> FeedTables {
        FeedTables { named: spec.tables().collect(), catalogs: Mutex::default(), loads: Mutex::default() }
    }

    /// The tables that a commit has loaded: see [`Selection::note_load`].
    pub fn take_loads(&self, commit_ts: Timestamp) -> Vec<DescriptorId> {
        self.loads.lock().remove(&commit_ts).unwrap_or_default()
    }

    /// The next commit of DDL, if it is not later than this.
    pub fn next_catalog(&self, upto: Timestamp) -> Option<(Timestamp, Arc<Snapshot>)> {
        let mut catalogs = self.catalogs.lock();
        let is_due = catalogs.front().is_some_and(|(commit_ts, _)| *commit_ts <= upto);
        if is_due { catalogs.pop_front() } else { None }
    }
}

impl Selection for FeedTables {
    fn tables(&self, catalog: &Snapshot, _: DescriptorId) -> Vec<Arc<TableDescriptor>> {
        self.named.iter().flat_map(|id| with_partitions(catalog, *id)).collect()
    }

    fn consumer_key(&self, table: &Table, row: &Row) -> Option<Vec<u8>> {
        Some(key_text(&table.descriptor, &key_columns(&table.descriptor), row, &FormatSettings::default()))
    }

    fn note_load(&self, commit_ts: Timestamp, table: DescriptorId) {
        self.loads.lock().entry(commit_ts).or_default().push(table);
    }

    fn note_catalog(&self, commit_ts: Timestamp, catalog: &Arc<Snapshot>) {
        self.catalogs.lock().push_back((commit_ts, catalog.clone()));
    }
}

/// Tables that only inherit are left out, because their keys may be those of their parent's rows.
fn with_partitions(catalog: &Snapshot, id: DescriptorId) -> Vec<Arc<TableDescriptor>> {
    match catalog.table_by_id(id) {
        Some(table) if table.is_partitioned() => catalog.with_descendants(id),
        table => table.into_iter().cloned().collect(),
    }
}

/// The tables that store the rows of a table, in the order of their ids.
pub(crate) fn leaves(catalog: &Snapshot, id: DescriptorId) -> Vec<Arc<TableDescriptor>> {
    let mut leaves = with_partitions(catalog, id);
    leaves.retain(|table| !table.is_partitioned());
    leaves.sort_by_key(|table| table.id);
    leaves
}

/// The positions of the columns of the primary key, or of the hidden key.
pub(crate) fn key_columns(table: &TableDescriptor) -> Vec<usize> {
    let keys = table.indexes.first().into_iter().flat_map(|index| &index.keys);
    keys.filter_map(|key| match key.what {
        IndexKeyKind::Column(id) => table.column_ordinal(id),
        IndexKeyKind::Expression(..) => None,
    })
    .collect()
}

fn key_names(table: &TableDescriptor) -> Vec<&str> {
    key_columns(table).into_iter().map(|at| table.columns[at].name.as_str()).collect()
}

/// Checks that each row has one topic, and a key of its own in it.
pub(crate) fn check_keys(spec: &Spec, catalog: &Snapshot) -> Result<()> {
    for table in spec.tables().filter_map(|id| catalog.table_by_id(id)) {
        if let Some(above) =
            catalog.partitioned_ancestors(table).find(|above| spec.tables().any(|id| id == above.id))
        {
            let both =
                format!("a changefeed of both \"{}\" and its partition \"{}\"", above.name, table.name);
            return Err(Error::unsupported(both));
        }
        let key = key_names(table);
        if let Some(leaf) = leaves(catalog, table.id).iter().find(|leaf| key_names(leaf) != key) {
            let what = format!(
                "a changefeed of \"{}\", whose partition \"{}\" has another primary key,",
                table.name, leaf.name
            );
            return Err(Error::unsupported(what).hint("Name its partitions instead."));
        }
    }
    Ok(())
}

/// F6: checks that the feed's role may read the rows of an earlier catalog, both by that one and by the present one.
pub(crate) fn check_privileges(spec: &Spec, present: &Arc<Snapshot>, read: &Arc<Snapshot>) -> Result<()> {
    let role = (DescriptorId(spec.role.0), spec.role.1.as_str());
    let rights =
        Rights::new(present.clone(), Some(read.clone()), DescriptorId(spec.database), role, spec.is_enforced);
    let client = spec.client.unwrap_or(rights.client);
    let rights = rights.of_client(client);
    let (user, denied) =
        (&rights.user, |message: String| Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message));
    if spec.kind != SinkKind::Client && !user.unrestricted {
        return Err(denied(format!(
            "role \"{}\" of the changefeed is no longer a superuser",
            user.role.name
        )));
    }
    for id in spec.tables() {
        let (Some(table), Some(object)) = (read.table_by_id(id), rights.object(id)) else { continue };
        let columns: Vec<ColumnId> = table.columns.iter().filter(|it| !it.hidden).map(|it| it.id).collect();
        // As for AS OF SYSTEM TIME: a privilege of today says nothing about columns that were dropped before.
        let shows_more = read.version < spec.catalog_version
            && (rights.hides_past(id, columns.iter())
                || table.is_partitioned() && rights.hides_former_child(id, &columns));
        if shows_more || !rights.has_on_columns(user, &object, Privileges::SELECT, &columns) {
            return Err(rights.denied(&object));
        }
        rights.require(table.schema, Privileges::USAGE)?;
        if rights.policies(user, id).is_some() {
            let message = format!(
                "changefeed would be affected by row-level security policy for table \"{}\"",
                table.name
            );
            return Err(denied(message).hint("A changefeed needs a role that sees all rows."));
        }
    }
    Ok(())
}
