//! ANALYZE in the background, for tables of which many rows have changed.
//!
//! Each node counts the rows that its sessions write. The results are not a version of the catalog, because that would
//! conflict with the DDL of users. They have keys of their own, which all nodes read once in each round. The optimiser
//! uses whichever statistics are newer: these, or those of the statement ANALYZE.

use std::sync::Arc;
use std::time::Duration;

use base::Key;
use base::map::HashMap;
use base::shards::Sharded;
use base::version::Version;
use catalog::{DescriptorId, RelationKind, SessionCatalog, Snapshot, TableLayout, encoding, keys};
use datum::Result;
use parking_lot::Mutex;
use proto::BoxFuture;
use txn::{OwnWrites, Read, TxnOptions};

use crate::counters::Analysis;
use crate::error::{corrupt, from_txn};
use crate::node::Node;
use crate::sample::Sample;

base::threshold! {
    /// Whether tables are analyzed in the background after many of their rows have changed.
    IS_ENABLED: bool = true, Switch "sql.stats.automatic_collection.enabled", settable false..=true;
}

/// The pause between two rounds.
const ROUND: Duration = Duration::from_secs(60);
/// A table is analyzed when this many rows and this part of its rows have changed.
const CHANGED_MIN: (f64, f64) = (500.0, 0.1);
/// A smaller table gets no first statistics. They would lead to scans of the whole table, and these conflict with all
/// writes to it.
const ROWS_MIN: f64 = 1000.0;
/// A round deletes the statistics of at most so many dropped tables.
const ORPHANS_PER_ROUND: usize = 1000;

/// The rows that the sessions of this node have written since each table was analyzed, including rolled back ones.
#[derive(Default)]
pub struct Changes(Sharded<Mutex<HashMap<DescriptorId, u64>>>);

impl Changes {
    pub fn add(&self, table: DescriptorId, rows: usize) {
        *self.0.local().lock().entry(table).or_default() += rows as u64;
    }

    /// The table has been analyzed.
    pub fn reset(&self, table: DescriptorId) {
        // The first shard comes last, because `take_due` moves counts there.
        for shard in self.0.iter().rev() {
            shard.lock().remove(&table);
        }
    }

    /// The tables that are due. Their counts begin again.
    fn take_due(&self, catalog: &Snapshot) -> Vec<DescriptorId> {
        let mut totals = self.0.first().lock();
        for shard in self.0.iter().skip(1) {
            let counts = std::mem::take(&mut *shard.lock());
            for (table, rows) in counts {
                *totals.entry(table).or_default() += rows;
            }
        }
        let mut due = Vec::new();
        totals.retain(|id, count| {
            let rows = catalog.statistics(*id).map_or(0.0, |known| known.rows);
            let is_due = *count as f64 >= CHANGED_MIN.0 + CHANGED_MIN.1 * rows;
            due.extend(is_due.then_some(*id));
            !is_due && catalog.table_by_id(*id).is_some()
        });
        due.sort();
        due
    }
}

impl Node {
    /// Analyzes tables and reads the results of other nodes, in an endless loop. The owner of the node runs it as a task.
    pub fn analyze_in_background(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                tokio::time::sleep(ROUND).await;
                if let Err(error) = self.analyze_changed_tables().await {
                    tracing::debug!(code = error.code(), "cannot update the statistics of tables now");
                }
            }
        })
    }

    /// One round of [`Node::analyze_in_background`].
    ///
    /// # Errors
    /// If the catalog or the statistics cannot be read.
    pub fn analyze_changed_tables(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if !self.version.is_active(Version::PLACEMENT) {
                return Ok(());
            }
            self.read_statistics().await?;
            self.delete_orphaned_statistics().await?;
            self.sequences.forget_dropped(&self.catalog.latest());
            if !IS_ENABLED.get() {
                return Ok(());
            }
            for id in self.changes.take_due(&self.catalog.latest()) {
                if let Err(error) = self.analyze_table(id).await {
                    tracing::info!(
                        table = id.0,
                        code = error.code(),
                        "cannot analyze a table in the background"
                    );
                }
            }
            Ok(())
        })
    }

    async fn analyze_table(&self, id: DescriptorId) -> Result<()> {
        let taken = self.env.clock().wall();
        let (mut tx, snapshot) = self.read_now().await?;
        let Some(table) = snapshot.table_by_id(id).cloned() else { return Ok(()) };
        let is_temporary =
            snapshot.schema_by_id(table.schema).is_none_or(|schema| schema.temporary.is_some());
        let is_off = table.option("autovacuum_enabled").and_then(catalog::option_flag) == Some(false);
        if table.kind != RelationKind::Table || is_temporary || is_off {
            return Ok(());
        }
        let counted = self.table_counters(std::slice::from_ref(&table), &snapshot).await;
        let is_first = snapshot.statistics(id).is_none();
        let catalog = SessionCatalog::new(snapshot, table.database, &table.owner, "public", None);
        let layout = TableLayout::new(&table, |index| sql::bind_index(&table, index, &catalog))?;
        let sample = Sample::draw(self, &mut tx, &layout.primary, &self.memory, None).await?;
        let mut statistics = sample.statistics(&table, taken);
        if catalog.snapshot.is_restricted(&table) {
            statistics.distributions.clear();
        }
        if is_first && statistics.rows < ROWS_MIN {
            return Ok(());
        }
        let [time, values] = keys::background_statistics(id);
        let bytes = encoding::encode_statistics(&statistics)?;
        self.write(vec![(time, Some(keys::encode_u64(taken))), (values, Some(bytes))]).await?;
        self.note_analysis(&table, Analysis::Background, statistics.rows, &counted);
        self.catalog.add_statistics(id, Arc::new(statistics));
        Ok(())
    }

    /// Reads the statistics that are newer than the known ones, and deletes those of dropped tables.
    async fn read_statistics(&self) -> Result<()> {
        let (mut tx, snapshot) = self.read_now().await?;
        self.catalog.forget_dropped_statistics();
        for (key, time) in tx.txn.scan_now(keys::background_statistics_times()).await? {
            let id = keys::statistics_table(&key).ok_or_else(|| corrupt("statistics have an invalid key"))?;
            let [time_key, values] = keys::background_statistics(id);
            let known = self.catalog.latest().statistics(id).map_or(0, |known| known.taken);
            if snapshot.table_by_id(id).is_none() {
                self.write(vec![(time_key, None), (values, None)]).await?;
            } else if keys::decode_u64(&time)? > known
                && let Some(bytes) =
                    tx.get(&[values], Read::Untracked(OwnWrites::BeforeStatement)).await?.pop().flatten()
            {
                self.catalog.add_statistics(id, Arc::new(encoding::decode_statistics(&bytes)?));
            }
        }
        Ok(())
    }

    /// A DROP of 0.3.0 leaves the statistics of its table, and so does one beside the table's first ANALYZE.
    async fn delete_orphaned_statistics(&self) -> Result<()> {
        let mut tables = self.catalog.latest().orphaned_statistics();
        tables.truncate(ORPHANS_PER_ROUND);
        if !tables.is_empty() {
            let deletions = tables.iter().map(|table| (keys::statistics(*table), None)).collect();
            self.write(deletions).await?;
            self.catalog.remove_statistics(&tables);
        }
        Ok(())
    }

    /// Writes and deletes system keys in one transaction.
    pub fn write(&self, writes: Vec<(Key, Option<Vec<u8>>)>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let done = self.coordinator.run(TxnOptions::default(), |tx| {
                let writes = writes.clone();
                Box::pin(async move {
                    writes.into_iter().try_for_each(|(key, value)| match value {
                        Some(value) => tx.put(key, value.into()),
                        None => tx.delete(key),
                    })
                })
            });
            done.await.map_err(|error| from_txn(&error))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_changes_of_all_threads_make_a_table_due() {
        let changes = Changes::default();
        std::thread::scope(|scope| {
            for _ in 0..5 {
                scope.spawn(|| {
                    changes.add(DescriptorId(1), 100);
                    changes.add(DescriptorId(2), 1000);
                });
            }
        });
        changes.reset(DescriptorId(2));
        assert_eq!(changes.take_due(&Snapshot::default()), [DescriptorId(1)]);
        assert!(changes.take_due(&Snapshot::default()).is_empty());
    }
}
