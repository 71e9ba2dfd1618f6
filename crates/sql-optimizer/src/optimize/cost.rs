//! The cost model. Its unit is one row that a scan reads and hands to the gateway, on a single node.
//!
//! The first request for a table is not counted, since each plan sends one. Further round trips are shared by the rows
//! of a batch, so the network makes rows, lookups and runs of subqueries dearer.

use datum::PlannerSettings;

/// What a node costs in addition, if a setting such as `enable_hashjoin` has turned its kind off.
const DISABLED: f64 = 1e10;
/// A leaseholder reads a row and checks the filter.
const READ: f64 = 0.4;
/// A scan reads so many rows with one thread, and the others with at least [`THREADS`].
pub(super) const SERIAL_ROWS: f64 = 10_000.0;
pub(super) const THREADS: f64 = 2.0;
/// A request to another node, and its answer.
const ROUND_TRIP: f64 = 800.0;
/// So many lookups share a request, and so many runs of a subquery.
const LOOKUP_BATCH: f64 = 500.0;
const RUN_BATCH: f64 = 20.0;

/// The costs that depend on whether the cluster has several nodes.
#[derive(Clone, Copy)]
pub(super) struct Costs {
    /// A row leaves its leaseholder for the gateway's operators.
    pub(super) ship: f64,
    /// A lookup by a whole key or by a prefix, without its rows.
    pub(super) lookup: f64,
    /// The row of an entry of a secondary index is read by its primary key.
    pub(super) fetch: f64,
    /// The operators of a subquery start for one outer row.
    pub(super) run: f64,
}

impl Costs {
    pub(super) fn of(settings: &PlannerSettings) -> Costs {
        let (round_trip, wire) = if settings.is_distributed { (ROUND_TRIP, 0.5) } else { (0.0, 0.0) };
        Costs {
            ship: 1.0 - READ + wire,
            lookup: 5.0 + round_trip / LOOKUP_BATCH,
            fetch: 5.0 + round_trip / LOOKUP_BATCH,
            run: 20.0 + round_trip / RUN_BATCH,
        }
    }

    /// A whole run of a subquery that reads an entry of an index and its row, with the reads ahead for it.
    pub(super) fn indexed_run(&self) -> f64 {
        self.run + 2.0 * (self.lookup + self.fetch)
    }

    /// A scan that reads so many rows, and whose filter keeps so many.
    pub(super) fn scan(&self, read: f64, kept: f64) -> f64 {
        let serial = read.min(SERIAL_ROWS);
        READ * (serial + (read - serial) / THREADS) + self.ship * kept
    }
}

/// What a node costs in addition, depending on the switch for its kind.
pub(super) fn penalty(is_enabled: bool) -> f64 {
    if is_enabled { 0.0 } else { DISABLED }
}
