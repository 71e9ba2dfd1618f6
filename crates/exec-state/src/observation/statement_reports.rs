//! The [statistics of statements](crate::node::statement_stats) of all nodes, and their records in the history.

use std::time::Duration;

use base::NodeId;
use history::{Record, StatementInterval};
use proto::BoxFuture;

use crate::node::statement_intervals::nanos;
use crate::node::statement_stats::{StatementKey, StatementReport};
use crate::node::{Gathered, Node};

impl Node {
    /// The statistics of the statements of this node's sessions.
    pub fn statements_here(&self) -> StatementReport {
        self.statement_stats.report()
    }

    /// The sums of all nodes that answer, in the order of their keys.
    pub fn statements(&self) -> BoxFuture<'_, Gathered<StatementReport>> {
        Box::pin(async move {
            let Gathered { found: others, missing } = match self.gateways.get() {
                Some(gateways) => gateways.statements().await,
                None => Gathered::default(),
            };
            let mut all = self.statements_here();
            for other in others {
                all.rows.extend(other.rows);
                all.evictions = all.evictions.saturating_add(other.evictions);
                all.since = all.since.max(other.since);
            }
            all.rows.sort_by_key(|row| row.key);
            all.rows.dedup_by(|later, first| {
                let is_same = later.key == first.key;
                if is_same {
                    first.add(later);
                }
                is_same
            });
            Gathered { found: all, missing }
        })
    }

    /// Forgets the statements of this node that match a filter.
    pub fn reset_statements_here(&self, filter: StatementKey) {
        self.statement_stats.reset(filter, self.now());
    }

    /// The same at all nodes. Returns those that have not answered.
    pub(crate) async fn reset_statements(&self, filter: StatementKey) -> Vec<NodeId> {
        self.reset_statements_here(filter);
        match self.gateways.get() {
            Some(gateways) => gateways.reset_statements(filter).await,
            None => Vec::new(),
        }
    }

    /// Records the calls that have ended since the last interval did, and returns these records.
    pub fn close_statement_interval(&self, interval: Duration) -> Vec<StatementInterval> {
        let (at, interval_us) = (self.now(), nanos(interval) / 1000);
        let mut all = Vec::new();
        for counts in self.statement_stats.close_interval() {
            let record = StatementInterval { at, interval_us, ..counts };
            self.record(Record::Statement(record.clone()));
            all.push(record);
        }
        all
    }
}
