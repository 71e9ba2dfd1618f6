//! The metrics of row TTL.

use base::metrics::{Counter, FloatGauge, Gauge, Registry};
use exec::job_rows::ROW_TTL_KIND;
use jobs::Schedule;

use crate::Service;
use crate::schedule::State;

pub struct Metrics {
    pub deleted: Counter,
    pub skipped: Counter,
    pub failed: Counter,
    tables: Gauge,
    age: FloatGauge,
    overdue: FloatGauge,
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let help = "Expired rows that the jobs of this node have deleted, skipped, or failed to delete.";
        let rows = |result| registry.counter("row_ttl_rows_total", &[("result", result)], help);
        Metrics {
            deleted: rows("deleted"),
            skipped: rows("skipped"),
            failed: rows("failed"),
            tables: registry.gauge("row_ttl_tables", &[], "Tables of the cluster that have a row TTL."),
            age: registry.float_gauge(
                "row_ttl_oldest_expired_age_seconds",
                &[],
                "How long ago the oldest row of the cluster has expired that is not deleted yet.",
            ),
            overdue: registry.float_gauge(
                "row_ttl_overdue_seconds",
                &[],
                "How long ago the first job was due that should have deleted a row which is still there.",
            ),
        }
    }
}

impl Service {
    /// Sets the gauges from the schedules that this node has last seen. So the age grows also without a quorum.
    pub fn update_gauges(&self) {
        let (now, schedules) = (self.wall(), self.schedules());
        let age = schedules.iter().map(|(_, state)| state.age(now)).max();
        let overdue = schedules.iter().map(|(schedule, state)| state.overdue(schedule, now)).max();
        self.metrics.tables.set(schedules.len() as i64);
        self.metrics.age.set(age.unwrap_or_default().as_secs_f64());
        self.metrics.overdue.set(overdue.unwrap_or_default().as_secs_f64());
    }

    /// The schedules of row TTL as this node has last seen them.
    pub(crate) fn schedules(&self) -> Vec<(Schedule, State)> {
        let known = self.node.durable_jobs.known_schedules().into_iter();
        let own = known.filter(|schedule| schedule.kind() == ROW_TTL_KIND);
        own.filter_map(|schedule| State::of(&schedule).ok().map(|state| (schedule, state))).collect()
    }
}
