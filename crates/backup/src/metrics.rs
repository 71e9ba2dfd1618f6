//! The metrics of backups.

use std::ops::Range;
use std::sync::Arc;

use base::Timestamp;
use base::metrics::{Counter, FloatGauge, Gauge, Registry};
use bytes::Bytes;
use external_storage::{Entry, Error, Store};
use jobs::Schedule;
use proto::BoxFuture;

use crate::schedule::State;
use crate::{BACKUP, Service};

pub struct Metrics {
    written: Counter,
    read: Counter,
    schedules: Gauge,
    damaged: Gauge,
    age: FloatGauge,
    overdue: FloatGauge,
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let help = "Bytes of backups that this node has sent to stores, or got from them.";
        let bytes = |direction| registry.counter("backup_bytes_total", &[("direction", direction)], help);
        Metrics {
            written: bytes("written"),
            read: bytes("read"),
            schedules: registry.gauge("backup_schedules", &[], "Schedules of backups in the cluster."),
            damaged: registry.gauge(
                "backup_damaged_chains",
                &[],
                "Schedules whose last full backup has found damage in the backups before it.",
            ),
            age: registry.float_gauge(
                "backup_age_seconds",
                &[],
                "Age of the last restorable moment; the greatest among the schedules.",
            ),
            overdue: registry.float_gauge(
                "backup_overdue_seconds",
                &[],
                "How long ago the first backup of a schedule was due that has not succeeded yet.",
            ),
        }
    }

    pub fn counted(&self, store: Arc<dyn Store>) -> Arc<dyn Store> {
        Arc::new(CountedStore { store, written: self.written.clone(), read: self.read.clone() })
    }
}

impl Service {
    /// Sets the gauges from the schedules that this node has last seen. So the age grows also without a quorum.
    pub fn update_gauges(&self) {
        let now = self.env.clock().wall();
        let since = |at: Timestamp| now.saturating_sub(at.wall) as f64 / 1e9;
        let mut schedules = self.node().durable_jobs.known_schedules();
        schedules.retain(|schedule| schedule.kind() == BACKUP);
        let states: Vec<State> =
            schedules.iter().filter_map(|schedule| State::decode(&schedule.state).ok()).collect();
        let due = schedules
            .iter()
            .map(Schedule::owes_from)
            .chain(states.iter().filter_map(|state| state.full_failed));
        let ages =
            schedules.iter().map(|schedule| since(schedule.done_until.unwrap_or(schedule.owes_from())));
        let metrics = &self.metrics;
        metrics.age.set(ages.fold(0.0, f64::max));
        metrics.overdue.set(due.map(since).fold(0.0, f64::max));
        metrics.damaged.set(states.iter().filter(|state| state.is_damaged).count() as i64);
        metrics.schedules.set(schedules.len() as i64);
        self.standby_gauges.update(now);
    }
}

struct CountedStore {
    store: Arc<dyn Store>,
    written: Counter,
    read: Counter,
}

impl Store for CountedStore {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        let count = bytes.len() as u64;
        Box::pin(async move { self.store.put(name, bytes).await.inspect(|()| self.written.add(count)) })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        self.store.create(name, bytes)
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            self.store.get(name, range).await.inspect(|bytes| self.read.add(bytes.len() as u64))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        self.store.list(folder)
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        self.store.delete(name)
    }
}
