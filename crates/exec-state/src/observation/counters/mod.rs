//! The counters of pg_stat_user_tables, pg_stat_user_indexes and pg_stat_database.
//!
//! ```text
//!   operators ──► session: open transaction ──► session: ended ──► node ──► keys `02 a u`
//!        once for a batch               at its end       when somebody     each minute
//!                                                        reads, and each
//!                                                        few seconds
//! ```
//!
//! A session counts under a mutex of its own, so sessions share no memory that they write. A reader adds up what the
//! nodes answer. For a node that does not answer, or has left the cluster, it takes what that node has saved.
//!
//! Counters are grouped by *scope*: the tables and indexes of one database, or all databases.

mod blocks;
mod maintenance;
mod recall;
mod saved;

use std::collections::BTreeSet;
use std::sync::Arc;

use base::NodeId;
use catalog::{Descriptor, DescriptorId, Snapshot, TableDescriptor};
use proto::BoxFuture;
use system_views::{Counter, CounterReport, Counts};

use crate::node::totals::{CounterFilter, DATABASES, NodeCounters, Totals};
use crate::node::{Gathered, Node};

pub use blocks::note_blocks_read;
pub use maintenance::Analysis;
pub use recall::RecallCheck;

impl Node {
    /// The totals, with all transactions that have ended.
    fn collected_totals(&self) -> parking_lot::MutexGuard<'_, Totals> {
        let (sessions, now) = (self.sessions(), self.now());
        let blocks = blocks::take(&self.catalog.latest());
        let mut totals = self.totals.totals.lock();
        blocks.iter().for_each(|(key, counts)| totals.add(*key, counts));
        sessions.iter().for_each(|session| totals.collect(session, now));
        totals
    }

    /// Some counters of this node.
    pub fn counters_here(&self, filter: &CounterFilter) -> NodeCounters {
        let totals = self.collected_totals();
        let counts = match &filter.ids {
            Some(ids) => {
                ids.iter().filter_map(|id| Some((*id, totals.counts.get(&(filter.scope, *id))?.0))).collect()
            }
            None => {
                let counts = totals.counts.iter().filter(|((of, _), _)| *of == filter.scope);
                counts.map(|((_, id), counts)| (*id, counts.0)).collect()
            }
        };
        NodeCounters { counts, include_saved: totals.is_loaded }
    }

    /// The sums of all nodes for some tables of one database, without their indexes.
    pub fn table_counters<'a>(
        &'a self,
        tables: &'a [Arc<TableDescriptor>],
        catalog: &'a Snapshot,
    ) -> BoxFuture<'a, CounterReport> {
        Box::pin(async move {
            let Some(first) = tables.first() else { return CounterReport::default() };
            let ids: BTreeSet<u32> = tables.iter().flat_map(|table| [table.id.0, table.storage_id]).collect();
            let filter = CounterFilter { scope: first.database.0, ids: Some(ids.into_iter().collect()) };
            if !tables.iter().all(|table| catalog.is_temporary(&Descriptor::Table(table.clone()))) {
                return self.sum_counters(filter).await.found;
            }
            // Only this run of this node has used them.
            let counts = self.counters_here(&filter).counts.into_iter();
            let counts = counts.map(|(id, counts)| (DescriptorId(id), Counts(counts))).collect();
            CounterReport { counts, ..CounterReport::default() }
        })
    }

    /// The sums of all nodes in one scope.
    pub fn cluster_counters(&self, scope: u32) -> BoxFuture<'_, Gathered<CounterReport>> {
        self.sum_counters(CounterFilter::all(scope))
    }

    fn sum_counters(&self, filter: CounterFilter) -> BoxFuture<'_, Gathered<CounterReport>> {
        Box::pin(async move {
            // These come first: a node saves nothing until its answers include what it had saved.
            let saved = self.saved_counters_of(&filter).await;
            let Gathered { found: mut answers, missing } = match self.gateways.get() {
                Some(gateways) => gateways.counters(filter.clone()).await,
                None => Gathered::default(),
            };
            answers.push((self.coordinator.node(), self.counters_here(&filter)));
            let is_partial = saved.is_err() || !missing.is_empty();
            let mut report = CounterReport { is_partial, ..CounterReport::default() };
            let mut add =
                |id: u32, counts: &Counts| report.counts.entry(DescriptorId(id)).or_default().add(counts);
            let is_included =
                |node| answers.iter().any(|(from, answer)| *from == node && answer.include_saved);
            for entry in saved.iter().flatten().filter(|entry| !is_included(entry.node)) {
                add(entry.id, &entry.counts);
            }
            for (id, counts) in answers.iter().flat_map(|(_, answer)| &answer.counts) {
                add(*id, &Counts(*counts));
            }
            Gathered { found: report, missing }
        })
    }

    /// Sets counters of this node to 0.
    pub fn reset_counters_here(&self, filters: &[CounterFilter]) {
        let now = self.now();
        let mut totals = self.collected_totals();
        let Totals { counts, unsaved, is_urgent, .. } = &mut *totals;
        for (&(scope, id), counts) in counts {
            if filters.iter().any(|filter| filter.matches(scope, id)) {
                *counts = Counts::default();
                if scope == DATABASES {
                    counts[Counter::Since] = now;
                }
                // A save that is under way may bring the old values back.
                unsaved.insert((scope, id));
                *is_urgent = true;
            }
        }
    }

    /// Sets the counters of a database and of all its relations to 0 on all nodes, or those of one relation. Returns the
    /// nodes that have not answered.
    pub(crate) async fn reset_counters(
        &self,
        catalog: &catalog::SessionCatalog,
        relation: Option<DescriptorId>,
    ) -> datum::Result<Vec<NodeId>> {
        let (snapshot, scope) = (&catalog.snapshot, catalog.database.0);
        let tables =
            snapshot.tables(catalog.database).filter(|table| relation.is_none_or(|id| id == table.id));
        let tables: Vec<_> = tables.collect();
        let storages = tables.iter().map(|table| table.storage_id);
        let ids = relation.map(|id| storages.chain([id.0]).collect());
        let mut filters = vec![CounterFilter { scope, ids }];
        if relation.is_none() {
            filters.push(CounterFilter { scope: DATABASES, ids: Some(vec![scope]) });
        }
        self.delete_saved_counters(&filters).await?;
        self.reset_counters_here(&filters);
        for table in tables.iter().filter(|table| snapshot.statistics(table.id).is_some()) {
            // As in PostgreSQL, n_live_tup begins at 0 too.
            self.note_empty_storage(table);
        }
        Ok(match self.gateways.get() {
            Some(gateways) => gateways.reset_counters(filters).await,
            None => Vec::new(),
        })
    }
}
