//! ANALYZE in the background, for tables of which many rows have changed.
//!
//! A table is due by `n_mod_since_analyze`, the [counter](crate::observation::counters) of all nodes. In each round a node adds it up
//! for the tables that its own sessions have changed, so the node with the last change sees the whole sum. Its first
//! round also takes the tables with saved changes. Nodes whose rounds overlap may both analyze a table.
//!
//! The results are not a version of the catalog, because that would conflict with the DDL of users. They have keys of
//! their own, which all nodes read once in each round. The optimiser uses whichever statistics are newer: these, or
//! those of the statement ANALYZE.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use catalog::{
    DescriptorId, RelationKind, SessionCatalog, Snapshot, TableDescriptor, TableLayout, encoding, keys,
};
use datum::Result;
use proto::BoxFuture;
use system_views::{Counter, CounterReport};
use txn::{OwnWrites, Read};

use crate::basics::error::corrupt;
use crate::node::Node;
use crate::observation::counters::Analysis;
use crate::transaction::analyzer::Analyzer;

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

/// Whether a table is of a kind that is analyzed in the background.
fn is_analyzed(table: &TableDescriptor, snapshot: &Snapshot) -> bool {
    let is_temporary = snapshot.schema_by_id(table.schema).is_none_or(|schema| schema.temporary.is_some());
    let is_off = table.option("autovacuum_enabled").and_then(catalog::option_flag) == Some(false);
    table.kind == RelationKind::Table && !is_temporary && !is_off
}

impl Node {
    /// Analyzes tables and reads the results of other nodes, in an endless loop. The owner of the node runs it as a task.
    pub fn analyze_in_background(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                tokio::time::sleep(ROUND).await;
                self.layouts.forget_outdated();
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
            self.read_statistics().await?;
            self.delete_orphaned_statistics().await?;
            self.sequences.forget_dropped(&self.catalog.latest());
            if !IS_ENABLED.get() {
                return Ok(());
            }
            for id in self.due_tables().await? {
                if let Err(error) = self.analyze_table(id).await {
                    self.analyses.0.lock().failed.push(id);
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

    async fn due_tables(&self) -> Result<Vec<DescriptorId>> {
        let is_first_round = !self.analyses.0.lock().knows_saved_changes;
        let mut changed = BTreeSet::new();
        if is_first_round {
            changed.extend(self.tables_with_saved_changes().await?);
        }
        changed.extend(self.take_changed_tables());
        let catalog = self.catalog.latest();
        {
            let mut state = self.analyses.0.lock();
            state.knows_saved_changes = true;
            changed.extend(std::mem::take(&mut state.failed));
            state.too_small.retain(|id, _| catalog.table_by_id(*id).is_some());
        }
        let mut by_database: BTreeMap<DescriptorId, Vec<Arc<TableDescriptor>>> = BTreeMap::new();
        for id in changed {
            if let Some(table) = catalog.table_by_id(id).filter(|table| is_analyzed(table, &catalog)) {
                by_database.entry(table.database).or_default().push(table.clone());
            }
        }
        let mut due = Vec::new();
        for tables in by_database.values() {
            let counted = self.table_counters(tables, &catalog).await;
            due.extend(tables.iter().map(|table| table.id).filter(|id| self.is_due(*id, &counted, &catalog)));
        }
        Ok(due)
    }

    fn is_due(&self, id: DescriptorId, counted: &CounterReport, catalog: &Snapshot) -> bool {
        let changes = counted.get(id, Counter::Changes);
        // After a reset of the counters, the note is above them.
        let sampled = self.analyses.0.lock().too_small.get(&id).copied().filter(|at| *at <= changes);
        let before = counted.get(id, Counter::ChangesAtAnalyze).max(sampled.unwrap_or(0));
        let rows = catalog.statistics(id).map_or(0.0, |known| known.rows);
        changes.saturating_sub(before) as f64 >= CHANGED_MIN.0 + CHANGED_MIN.1 * rows
    }

    async fn analyze_table(&self, id: DescriptorId) -> Result<()> {
        let taken = self.env.clock().wall();
        let (mut tx, snapshot) = self.read_now().await?;
        let Some(table) = snapshot.table_by_id(id).cloned() else { return Ok(()) };
        let counted = self.table_counters(std::slice::from_ref(&table), &snapshot).await;
        // Another node may have analyzed it during this round.
        if !self.is_due(id, &counted, &snapshot) {
            return Ok(());
        }
        let is_first = snapshot.statistics(id).is_none();
        let catalog = SessionCatalog::new(snapshot, table.database, &table.owner, "public", None);
        let layout = TableLayout::new(&table, |index| sql::bind_index(&table, index, &catalog))?;
        let analyzer = Analyzer {
            node: self,
            catalog: &catalog,
            memory: &self.memory,
            counted: &counted,
            session: None,
        };
        let mut statistics = analyzer.statistics(&mut tx, &table, &layout.primary).await?;
        statistics.taken = taken;
        if is_first && statistics.rows < ROWS_MIN {
            self.analyses.0.lock().too_small.insert(id, counted.get(id, Counter::Changes));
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
        for (key, time) in tx.system_keys().scan_now(keys::background_statistics_times()).await? {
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
}
