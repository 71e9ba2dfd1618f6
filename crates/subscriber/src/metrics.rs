//! The metrics of subscriptions.

use std::sync::Arc;
use std::time::Duration;

use base::metrics::{Counter, FloatGauge, Gauge, Registry};
use jobs::{JobId, JobStatus};
use parking_lot::Mutex;
use proto::BoxFuture;
use tokio::time::Instant;

use crate::summary::{State, list};
use crate::{KIND, Service};

/// How often a node reads the records while a subscription is enabled.
const LOOK_EVERY: Duration = Duration::from_secs(2);

pub(crate) struct Metrics {
    pub transactions: Counter,
    pub copied_rows: Counter,
    pub errors: Counter,
    counts: [(State, Gauge); 4],
    lag: FloatGauge,
    /// The greatest lag at the last look, and the time of that.
    last_lag: Mutex<Option<(Duration, Instant)>>,
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let count = |state: State| {
            (
                state,
                registry.gauge("subscriptions", &[("state", state.name())], "Subscriptions of the cluster."),
            )
        };
        Metrics {
            transactions: registry.counter(
                "subscription_transactions_total",
                &[],
                "Transactions of publishers that this node has applied.",
            ),
            copied_rows: registry.counter(
                "subscription_copied_rows_total",
                &[],
                "Rows that this node has written for first copies.",
            ),
            errors: registry.counter(
                "subscription_errors_total",
                &[],
                "Errors of the subscriptions at this node.",
            ),
            counts: State::ALL.map(count),
            lag: registry.float_gauge(
                "subscription_lag_seconds",
                &[],
                "How far the slowest enabled subscription of the cluster is behind its publisher.",
            ),
            last_lag: Mutex::new(None),
        }
    }
}

fn own_jobs(all: &[JobStatus]) -> Vec<(JobId, jobs::State)> {
    all.iter().filter(|job| job.kind == KIND).map(|job| (job.id, job.state)).collect()
}

impl Service {
    /// Reads the records for the gauges, in an endless loop. Without an enabled subscription it reads only when the job
    /// of one has changed.
    pub fn measure(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (mut watched, mut seen) = (self.node.durable_jobs.watch_jobs(), Vec::new());
            loop {
                let now = own_jobs(&watched.borrow_and_update());
                if now == seen && self.metrics.last_lag.lock().is_none() {
                    if watched.changed().await.is_err() {
                        return;
                    }
                    continue;
                }
                if let Ok(all) = list(&self.node).await {
                    for (state, gauge) in &self.metrics.counts {
                        gauge.set(all.iter().filter(|it| it.state == *state).count() as i64);
                    }
                    let lag = all.iter().filter(|it| it.state != State::Disabled).map(|it| it.lag).max();
                    *self.metrics.last_lag.lock() = lag.map(|lag| (lag, Instant::now()));
                    seen = now;
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        })
    }

    /// Sets the lag from the last look. So it grows also without a quorum.
    pub fn update_gauges(&self) {
        let lag = self.metrics.last_lag.lock().map_or(Duration::ZERO, |(lag, at)| lag + at.elapsed());
        self.metrics.lag.set(lag.as_secs_f64());
    }
}
