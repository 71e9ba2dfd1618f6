//! Measures the recall of vector indexes, and trains them anew as their tables grow or drift (VX8 in
//! docs/internals/vector-index.md).
//!
//! ```text
//!   tables that this node has changed ──► policy: is a check due? ──► recall ──► policy ──► REINDEX CONCURRENTLY
//!                  ▲                                                    └───── session: SQL, as the owner ─────┘
//!                  └── later again, after a failure
//! ```
//! Only speed and recall depend on this work. A node whose sessions change no table with a vector index reads nothing.

pub mod planted;
mod policy;
mod recall;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use base::metrics::{Counter, FloatGauge};
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::Result;
use exec::Node;
use exec::counters::RecallCheck;
use proto::BoxFuture;
use tokio::time::{Instant, sleep};

use crate::policy::{Candidate, Training};
use crate::recall::Probe;
use crate::session::Maintenance;

base::threshold! {
    /// Whether vector indexes are rebuilt in the background when their tables have grown or their recall has fallen.
    IS_ENABLED: bool = true, Switch "sql.vector_index.automatic_training.enabled", settable false..=true;
    /// The pause between two looks of a node at the tables with vector indexes that it has changed.
    ROUND: Duration = Duration::from_secs(10), Time "vector.training_round",
        pinned Duration::from_millis(50)..=Duration::from_secs(10);
}

/// After a failure, a table is left alone for at most this long.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(3600);
/// The first such pause is up to so many times as long as the work that was lost.
const RETRY_PAUSE_FACTOR: u32 = 4;

/// Maintains vector indexes in an endless loop. The owner of the node runs it as a task.
pub fn run(node: Arc<Node>) -> BoxFuture<'static, ()> {
    let mut trainer = Trainer::new(node);
    Box::pin(async move {
        loop {
            sleep(ROUND.get()).await;
            trainer.round().await;
        }
    })
}

struct Trainer {
    node: Arc<Node>,
    /// Whether training was switched on in the last round. `None` before the first round, and on a standby.
    was_enabled: Option<bool>,
    /// The tables whose maintenance has failed.
    retries: BTreeMap<DescriptorId, Retry>,
    /// The lowest recall among the indexes of each table, as this node has last seen it.
    recalls: BTreeMap<DescriptorId, SeenRecall>,
    /// The last training of each index by this node.
    trainings: BTreeMap<DescriptorId, Training>,
    /// The version of the catalog for which `recalls` and `trainings` were last reviewed.
    catalog_version: u64,
    recall_min: FloatGauge,
    trained: Counter,
    postponed: Counter,
}

struct Retry {
    at: Instant,
    failures: u32,
}

struct SeenRecall {
    table_version: u64,
    recall: f64,
}

impl Trainer {
    fn new(node: Arc<Node>) -> Trainer {
        let help = "The lowest measured recall among the vector indexes that this node has looked at.";
        let recall_min = node.metrics.float_gauge("vector_index_recall_min", &[], help);
        recall_min.set(1.0);
        let help = "Vector indexes that this node has trained anew, and its attempts that were postponed.";
        let attempts =
            |result| node.metrics.counter("vector_index_trainings_total", &[("result", result)], help);
        let (trained, postponed) = (attempts("done"), attempts("postponed"));
        Trainer {
            node,
            was_enabled: None,
            retries: BTreeMap::new(),
            recalls: BTreeMap::new(),
            trainings: BTreeMap::new(),
            catalog_version: 0,
            recall_min,
            trained,
            postponed,
        }
    }

    async fn round(&mut self) {
        let mut tables: BTreeSet<DescriptorId> = self.node.take_touched_tables().into_iter().collect();
        let catalog = self.node.catalog.latest();
        // The node has not read the catalog yet, or must not change it.
        if catalog.version == 0 || self.node.is_standby() {
            self.was_enabled = None;
            return;
        }
        let is_enabled = IS_ENABLED.get();
        if self.was_enabled.replace(is_enabled) != Some(is_enabled) {
            // Work may be left from the time before.
            let all = catalog.databases().flat_map(|database| catalog.tables(database.id));
            tables.extend(all.map(|table| table.id));
        }
        if std::mem::replace(&mut self.catalog_version, catalog.version) != catalog.version {
            self.recalls.retain(|id, seen| {
                let is_current = catalog.table_by_id(*id).is_some_and(|it| it.version == seen.table_version);
                tables.extend((!is_current).then_some(*id));
                is_current
            });
            self.trainings.retain(|index, _| catalog.index_by_oid(*index).is_some());
            self.show_recall();
        }
        tables.extend(self.retries.keys());
        for id in tables {
            if !catalog.table_by_id(id).is_some_and(|table| is_maintained(&catalog, table)) {
                self.retries.remove(&id);
            } else if self.retries.get(&id).is_none_or(|retry| retry.at <= Instant::now()) {
                self.attempt(id).await;
            }
        }
    }

    async fn attempt(&mut self, id: DescriptorId) {
        let (began, failures) = (Instant::now(), self.retries.remove(&id).map_or(0, |retry| retry.failures));
        if let Err(error) = self.maintain(id, failures > 0).await {
            // The message may have a value of a row.
            tracing::info!(table = id.0, code = error.code(), "the training of a vector index is postponed");
            self.postponed.inc();
            let first = ROUND.get().max(began.elapsed() * RETRY_PAUSE_FACTOR);
            let pause = Backoff { first, max: RETRY_PAUSE_MAX }.jittered(failures, self.node.env.rng());
            self.retries
                .insert(id, Retry { at: Instant::now() + pause, failures: failures.saturating_add(1) });
        }
    }

    /// Measures and trains the indexes of a table, as far as that is due.
    async fn maintain(&mut self, id: DescriptorId, is_retry: bool) -> Result<()> {
        let node = self.node.clone();
        let catalog = node.newest_catalog().await?;
        let Some(table) = catalog.table_by_id(id).filter(|table| is_maintained(&catalog, table)) else {
            return Ok(());
        };
        let counted = node.counters_with_indexes(table).await;
        let (mut lowest, mut wanted) = (1.0_f64, Vec::new());
        for index in &table.indexes {
            let training = self.trainings.get(&index.oid).copied();
            let Some(candidate) = Candidate::new(&catalog, table, index, &counted, training) else {
                continue;
            };
            let check = if candidate.is_check_due() {
                self.measure(&catalog, &candidate, IS_ENABLED.get() && !is_retry).await?
            } else if candidate.last.is_some() {
                candidate.last
            } else {
                continue;
            };
            lowest = check.map_or(lowest, |check| lowest.min(check.recall));
            if check.is_none_or(|check| check.needs_training) {
                wanted.push(candidate);
            }
        }
        self.recalls.insert(id, SeenRecall { table_version: table.version, recall: lowest });
        self.show_recall();
        for candidate in &wanted {
            self.train(candidate).await?;
        }
        Ok(())
    }

    /// `None` if the index is outgrown and `trains_at_once`: the recall of entries that are about to go is of no use.
    async fn measure(
        &self,
        catalog: &Snapshot,
        candidate: &Candidate<'_>,
        trains_at_once: bool,
    ) -> Result<Option<RecallCheck>> {
        let mut session = Maintenance::open(&self.node, catalog, candidate.table)?;
        session.begin().await?;
        let mut probe = Probe::new(&mut session, catalog, candidate).await?;
        let rows = probe.count_rows().await?;
        let mut check = None;
        if !(trains_at_once && candidate.is_outgrown(rows)) {
            let measured = candidate.judge(rows, probe.recall().await?);
            self.node.note_recall(candidate.table, candidate.index, measured);
            check = Some(measured);
        }
        session.end().await;
        Ok(check)
    }

    async fn train(&mut self, candidate: &Candidate<'_>) -> Result<()> {
        if !IS_ENABLED.get() {
            return Ok(());
        }
        let catalog = self.node.newest_catalog().await?;
        let Some((table, index)) = catalog.index_by_oid(candidate.index.oid) else { return Ok(()) };
        // Another node or a user may have been quicker.
        let is_same = table.storage_id == candidate.table.storage_id && index.id == candidate.index.id;
        if is_same && is_maintained(&catalog, table) {
            let mut session = Maintenance::open(&self.node, &catalog, table)?;
            session.reindex(&qualified(&catalog, table, &index.name)).await?;
            tracing::info!(table = table.id.0, index = index.oid.0, "a vector index has been trained anew");
            self.trainings.insert(index.oid, candidate.training());
            self.trained.inc();
        }
        Ok(())
    }

    fn show_recall(&self) {
        self.recall_min.set(self.recalls.values().map(|seen| seen.recall).fold(1.0, f64::min));
    }
}

/// Whether a table has vector indexes with entries that this work may read and replace.
fn is_maintained(catalog: &Snapshot, table: &TableDescriptor) -> bool {
    table.indexes.iter().any(|index| index.cells().is_some())
        && !table.is_partitioned()
        && !table.is_unpopulated()
        && table.option("autovacuum_enabled").and_then(catalog::option_flag) != Some(false)
        && catalog.schema_by_id(table.schema).is_some_and(|schema| schema.temporary.is_none())
        && catalog::may_train(catalog, table)
}

/// A name in the schema of a table, for SQL.
fn qualified(catalog: &Snapshot, table: &TableDescriptor, name: &str) -> String {
    let schema = catalog.schema_by_id(table.schema).map_or("", |schema| schema.name.as_str());
    sql::deparse::qualified(schema, name)
}
