//! Finds damaged data, and repairs it (docs/operate/repair.md).
//!
//! - The replicas of a range are compared by checksums: `replicas`, with the result in `report`. `all_ranges` does that
//!   for an operator.
//! - Indexes are compared with their tables: `indexes`, and `index_sums` at the leaseholders.
//! - Both run in the background: `schedule`.
//! - A node with a damaged file rebuilds all its replicas: [`damage`].
//! - Ranges whose quorum is lost for good continue on a survivor: [`lost_quorum`].

mod all_ranges;
mod calls;
pub mod damage;
mod index_sums;
mod indexes;
pub mod lost_quorum;
mod replicas;
mod report;
mod schedule;

use std::sync::Arc;

use base::env::Env;
use base::metrics::{Counter, Registry};
use storage::Engines;
use tokio::sync::watch;

pub use self::all_ranges::{CheckProgress, CheckedRange};
pub use self::calls::{RepairAnswer, RepairCall, RepairQuestion};
pub use self::indexes::{IndexProblem, TableReport};
pub use self::report::{Difference, RangeReport, ReplicaReport, Verdict};
use crate::peers::range_status::RangeStatuses;
use crate::peers::txn_status::LocalSql;

/// What a [`Repair`] is made of.
pub struct Parts {
    /// Random numbers and tasks.
    pub env: Env,
    /// The id of the cluster.
    pub cluster: u128,
    /// The engines of this node.
    pub engines: Engines,
    /// The replicas of this node, and the other nodes.
    pub ranges: RangeStatuses,
    /// The SQL layer, once it exists.
    pub sql: LocalSql,
    /// The node's metrics.
    pub metrics: Registry,
}

/// The checks and repairs of one node. Cheap to clone.
#[derive(Clone)]
pub struct Repair {
    env: Env,
    cluster: u128,
    engines: Engines,
    ranges: RangeStatuses,
    sql: LocalSql,
    range_checks: Counters,
    table_checks: Counters,
    /// What the first check that has found a difference has logged.
    finding: Arc<watch::Sender<Option<String>>>,
}

/// The number of checks with each [`Verdict`].
#[derive(Clone)]
struct Counters([Counter; 3]);

impl Counters {
    fn register(metrics: &Registry, name: &'static str, help: &'static str) -> Counters {
        Counters(
            ["consistent", "incomplete", "inconsistent"]
                .map(|result| metrics.counter(name, &[("result", result)], help)),
        )
    }

    fn count(&self, verdict: Verdict) {
        self.0[verdict as usize].inc();
    }
}

/// How much of the disks a check may use.
#[derive(Clone, Copy)]
enum Pace {
    Background,
    /// An operator waits for the result.
    Requested,
}

impl Pace {
    fn bytes_per_second(self) -> u64 {
        match self {
            Pace::Background => 8 << 20,
            Pace::Requested => 128 << 20,
        }
    }
}

impl Repair {
    /// Creates it from its parts.
    pub fn new(parts: Parts) -> Repair {
        let Parts { env, cluster, engines, ranges, sql, metrics } = parts;
        let range_checks = Counters::register(
            &metrics,
            "check_ranges_total",
            "Comparisons of the replicas of a range, by result.",
        );
        let table_checks = Counters::register(
            &metrics,
            "check_tables_total",
            "Comparisons of a table with its indexes, by result.",
        );
        Repair { env, cluster, engines, ranges, sql, range_checks, table_checks, finding: Arc::default() }
    }

    /// Resolves with the evidence when a check by this node has found a difference.
    pub async fn first_finding(&self) -> String {
        let mut finding = self.finding.subscribe();
        // `self` owns the sender, so this never fails.
        let found = finding.wait_for(Option::is_some).await;
        found.ok().and_then(|found| found.clone()).unwrap_or_default()
    }

    /// The status of all ranges, in key order. It is available before the node serves SQL.
    pub(crate) async fn range_statuses(&self) -> Result<Vec<proto::RangeStatus>, proto::KvError> {
        self.ranges.all_with_unflushed(&base::Span::all()).await
    }

    /// Logs a difference. The evidence must not contain values of rows.
    fn found(&self, evidence: String) {
        tracing::error!("{evidence}");
        self.finding.send_if_modified(|first| first.is_none() && first.replace(evidence).is_none());
    }
}
