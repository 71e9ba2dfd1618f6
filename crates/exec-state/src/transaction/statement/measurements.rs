//! [`Measurements`]: the sizes, counters and locks that a statement has gathered from the nodes.
//!
//! A statement gathers each of them once. So a query that calls a function for each table needs no message for each
//! table, and two scans of pg_locks in one query see the same locks.

use std::sync::Arc;

use base::map::HashMap;
use base::{NodeId, Span};
use catalog::{DescriptorId, Subset, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use lock_waits::Blocked;
use system_views::{CounterReport, Lock};

use super::{AsyncOperation, StatementSession};
use crate::basics::api::Severity;
use crate::basics::error::from_kv;
use crate::node::gateways::warnings;
use crate::observation::locks;
use crate::observation::table_reports::spans_of;

/// A statement that asks for more relations than this gets the sizes of the next one's whole schema at once, and after
/// that those of the whole database.
const SINGLE_SIZES_MAX: u32 = 2;

/// Something that the nodes must be asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measurement {
    /// The size of a relation. For a table, also those of its indexes.
    RelationSize(DescriptorId),
    /// The sizes of all relations of a database.
    DatabaseSize(DescriptorId),
    /// The counters of a scope.
    Counters(u32),
    /// The number of sessions in each database.
    Backends,
    /// Which sessions block which.
    Blockers,
    /// All locks.
    Locks,
    /// The transactions that were running at the snapshot.
    IdSnapshot,
    /// What has become of the transaction with this id.
    IdStatus(u64),
}

/// What a statement has gathered. The parts that it has not asked for are empty.
#[derive(Default)]
pub(crate) struct Measurements {
    done: Vec<Measurement>,
    /// The bytes of each relation.
    pub sizes: Arc<HashMap<DescriptorId, u64>>,
    /// The bytes of all relations of each database.
    pub database_sizes: HashMap<DescriptorId, u64>,
    single_sizes: u32,
    /// The counters of each scope.
    pub counters: HashMap<u32, Arc<CounterReport>>,
    pub backends: HashMap<u32, i32>,
    pub blockers: HashMap<i32, Blocked>,
    pub locks: Arc<Vec<Lock>>,
    /// pg_current_wal_lsn()
    pub lsn: Option<datum::Datum>,
    /// The bytes of pg_current_snapshot().
    pub id_snapshot: Arc<Vec<u8>>,
    pub id_statuses: HashMap<u64, Option<crate::session::id_registry::IdStatus>>,
}

impl Measurements {
    fn has(&self, measurement: Measurement) -> bool {
        match measurement {
            Measurement::RelationSize(id) => self.sizes.contains_key(&id),
            Measurement::IdStatus(id) => self.id_statuses.contains_key(&id),
            other => self.done.contains(&other),
        }
    }
}

fn spans_in(objects: &Subset<'_>) -> Vec<(DescriptorId, Span)> {
    let sequences = objects.sequences().map(|it| (it.id, Span::point(keys::sequence(it.counter))));
    objects.tables().flat_map(|table| spans_of(table)).chain(sequences).collect()
}

impl StatementSession {
    /// Reads what has been gathered.
    pub(crate) fn measurements<T>(&self, read: impl FnOnce(&mut Measurements) -> T) -> T {
        read(self.measured.lock().get_or_insert_default())
    }

    /// The same for an expression. If the measurement is missing, the row is evaluated again once it is there.
    pub(crate) fn measured<T>(
        &self,
        measurement: Measurement,
        read: impl FnOnce(&Measurements) -> T,
    ) -> Result<T> {
        let found = self.measurements(|known| known.has(measurement).then(|| read(known)));
        found.ok_or_else(|| self.wait_for(AsyncOperation::Measure(measurement)))
    }

    /// Later calls ask the nodes again.
    pub fn forget_measurements(&self) {
        *self.measured.lock() = None;
    }

    /// Asks the nodes, unless the statement has done so.
    pub async fn measure(&self, measurement: Measurement) -> Result<()> {
        if self.measurements(|known| known.has(measurement)) {
            return Ok(());
        }
        let node = &self.node;
        match measurement {
            Measurement::RelationSize(id) => return self.measure_relation(id).await,
            Measurement::DatabaseSize(id) => self.measure_database(id).await?,
            Measurement::Counters(scope) => {
                let all = node.cluster_counters(scope).await;
                self.warn_of(&all.missing, "its last counts are missing");
                if all.found.is_partial && all.missing.is_empty() {
                    self.warn("the saved counters cannot be read: older counts may be missing");
                }
                self.measurements(|known| known.counters.insert(scope, Arc::new(all.found)));
            }
            Measurement::IdSnapshot => {
                let bytes = self.measure_id_snapshot().await?;
                self.measurements(|known| known.id_snapshot = bytes);
            }
            Measurement::IdStatus(id) => {
                let status = node.id_status(id).await;
                self.measurements(|known| known.id_statuses.insert(id, status));
            }
            Measurement::Backends => {
                for session in node.statuses().await {
                    self.measurements(|known| *known.backends.entry(session.database).or_default() += 1);
                }
            }
            Measurement::Blockers => {
                let all = node.cluster_blockers().await;
                self.warn_of(&all.missing, "its sessions and locks are missing");
                self.measurements(|known| known.blockers = all.found);
            }
            Measurement::Locks => {
                let mut all = node.cluster_locks(&self.catalog.snapshot).await;
                all.found.push(locks::own_lock(&self.shared));
                self.warn_of(&all.missing, "its locks may be missing");
                self.measurements(|known| known.locks = Arc::new(all.found));
            }
        }
        self.measurements(|known| known.done.push(measurement));
        Ok(())
    }

    async fn measure_relation(&self, id: DescriptorId) -> Result<()> {
        let catalog = &self.catalog.snapshot;
        let table = catalog.table_by_id(id).or_else(|| catalog.index_by_oid(id).map(|(table, _)| table));
        let found = match (table, catalog.sequence_by_id(id)) {
            (Some(table), _) => Some((table.database, table.schema, spans_of(table).collect::<Vec<_>>())),
            (None, Some(it)) => {
                Some((it.database, it.schema, vec![(id, Span::point(keys::sequence(it.counter)))]))
            }
            (None, None) => None,
        };
        if let Some((database, schema, spans)) = found.filter(|found| found.2.iter().any(|(of, _)| *of == id))
        {
            let asked = self.measurements(|known| {
                known.single_sizes += 1;
                known.single_sizes
            });
            if asked > SINGLE_SIZES_MAX + 1 {
                self.measure_database(database).await?;
            } else {
                let spans = if asked > SINGLE_SIZES_MAX {
                    spans_in(&catalog.inside(database, schema))
                } else {
                    spans
                };
                self.measure_spans(spans).await?;
            }
        }
        self.measurements(|known| *Arc::make_mut(&mut known.sizes).entry(id).or_default());
        Ok(())
    }

    async fn measure_database(&self, database: DescriptorId) -> Result<()> {
        if !self.measurements(|known| known.database_sizes.contains_key(&database)) {
            let spans = spans_in(&self.catalog.snapshot.everything(database));
            let bytes = self.measure_spans(spans).await?;
            self.measurements(|known| known.database_sizes.insert(database, bytes));
        }
        Ok(())
    }

    /// Measures relations, and returns the sum.
    async fn measure_spans(&self, relations: Vec<(DescriptorId, Span)>) -> Result<u64> {
        let (ids, spans): (Vec<_>, Vec<_>) = relations.into_iter().unzip();
        let sizes = self.node.ranges.sizes(&spans).await.map_err(|error| from_kv(&error))?;
        if !sizes.is_complete {
            self.warn("no node has measured some ranges: their bytes are missing");
        }
        let sum = sizes.bytes.iter().sum();
        let mut totals: HashMap<DescriptorId, u64> = HashMap::default();
        for (id, bytes) in ids.into_iter().zip(sizes.bytes) {
            *totals.entry(id).or_default() += bytes;
        }
        self.measurements(|known| Arc::make_mut(&mut known.sizes).extend(totals));
        Ok(sum)
    }

    /// pg_stat_reset, or the reset of one relation. The row is evaluated again when all nodes have been asked.
    pub(crate) fn reset_counters(&self, relation: Option<DescriptorId>) -> Result<()> {
        match self.recorded.has_reset_counters(relation) {
            true => Ok(()),
            false => Err(self.wait_for(AsyncOperation::ResetCounters(relation))),
        }
    }

    pub(super) async fn do_reset_counters(&self, relation: Option<DescriptorId>) -> Result<()> {
        let missing = self.node.reset_counters(&self.catalog, relation).await?;
        self.warn_of(&missing, "its counters may not be reset");
        self.forget_measurements();
        self.recorded.note_reset_counters(relation);
        Ok(())
    }

    /// Warns of each node that has not answered.
    pub(crate) fn warn_of(&self, missing: &[NodeId], effect: &str) {
        warnings(missing, effect).for_each(|warning| self.shared.notice(Severity::Warning, warning));
    }

    pub(crate) fn warn(&self, message: &str) {
        self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
    }
}
