//! What each node knows of all feeds without a quorum: their list, their metrics, and which ones lag too far (F5).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use base::metrics::{Counter, FloatGauge, Gauge, Registry};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::node::Node;
use jobs::{JobId, JobStatus, State};
use proto::BoxFuture;

use crate::options::Options;
use crate::{KIND, Service, to_sql};

/// How often a node compares the lags with their limits.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The greatest lag of each feed. It holds while the job has this description, which ALTER CHANGEFEED changes.
type Limits = BTreeMap<JobId, (String, Duration)>;

/// A feed that runs or is paused.
#[derive(Clone, Debug)]
pub struct Feed {
    /// Its job. While its sink fails, [`JobStatus::obstacle`] has the error.
    pub job: JobStatus,
    /// The sink has acknowledged all changes up to this. `None` until the initial scan is complete.
    pub high_water: Option<Timestamp>,
    /// The age of its checkpoint, and so of the history that it needs.
    pub lag: Duration,
}

/// The feeds of the cluster as this node has last seen them, in the order of their ids.
pub fn list(node: &Node) -> Vec<Feed> {
    let (now, jobs) = (node.env.clock().wall(), node.durable_jobs.watch_jobs());
    let jobs = jobs.borrow();
    let feed = |job: &JobStatus| {
        let lag = Duration::from_nanos(now.saturating_sub(job.protected?.wall));
        Some(Feed { job: job.clone(), high_water: high_water(job), lag })
    };
    jobs.iter().filter(|job| job.kind == KIND).filter_map(feed).collect()
}

pub(crate) fn high_water(job: &JobStatus) -> Option<Timestamp> {
    jobs::decode::<Option<Timestamp>>(&job.result).ok().flatten()
}

pub(crate) struct Metrics {
    pub messages: Counter,
    pub bytes: Counter,
    pub sink_errors: Counter,
    lag: FloatGauge,
    running: Gauge,
    retrying: Gauge,
    paused: Gauge,
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let feeds = |state| {
            registry.gauge("changefeeds", &[("state", state)], "Changefeeds of the cluster that have a sink.")
        };
        Metrics {
            messages: registry.counter(
                "changefeed_messages_total",
                &[],
                "Messages of this node that sinks have acknowledged.",
            ),
            bytes: registry.counter(
                "changefeed_bytes_total",
                &[],
                "Bytes of the keys and values of these messages.",
            ),
            sink_errors: registry.counter(
                "changefeed_sink_errors_total",
                &[],
                "Calls of sinks that have failed at this node.",
            ),
            lag: registry.float_gauge(
                "changefeed_lag_seconds",
                &[],
                "Age of the oldest checkpoint of a changefeed that runs or is paused.",
            ),
            running: feeds("running"),
            retrying: feeds("retrying"),
            paused: feeds("paused"),
        }
    }
}

impl Service {
    /// Sets the gauges from the jobs that this node has last seen. So the lag grows also without a quorum.
    pub fn update_gauges(&self) {
        let (feeds, metrics) = (list(self.node()), &self.metrics);
        let paused = feeds.iter().filter(|feed| feed.job.state == State::Paused).count();
        let retrying =
            feeds.iter().filter(|feed| feed.job.state == State::Running && feed.job.is_retrying()).count();
        metrics.lag.set(feeds.iter().map(|feed| feed.lag).max().unwrap_or_default().as_secs_f64());
        metrics.running.set((feeds.len() - paused - retrying) as i64);
        metrics.retrying.set(retrying as i64);
        metrics.paused.set(paused as i64);
    }

    /// Fails the feeds that lag more than their `gc_protect_expires_after`, in an endless loop.
    pub fn expire(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut jobs = self.node().durable_jobs.watch_jobs();
            let mut limits = Limits::new();
            loop {
                let feeds = list(self.node());
                limits.retain(|id, _| feeds.iter().any(|feed| feed.job.id == *id));
                if feeds.is_empty() {
                    drop(jobs.changed().await);
                    continue;
                }
                for feed in &feeds {
                    if let Err(error) = self.expire_if_late(feed, &mut limits).await {
                        tracing::debug!(job = feed.job.id.0, %error, "cannot check the lag of a changefeed now");
                    }
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        })
    }

    async fn expire_if_late(&self, feed: &Feed, limits: &mut Limits) -> Result<()> {
        let id = feed.job.id;
        let limit = match limits.get(&id).cloned() {
            Some((description, limit)) if description == feed.job.description => limit,
            _ => {
                let Some(details) = self.details(&[id]).await?.pop().flatten() else { return Ok(()) };
                Options::parse(&details.spec.options, details.spec.kind)?.expires_after
            }
        };
        limits.insert(id, (feed.job.description.clone(), limit));
        let Some(protected) = feed.job.protected.filter(|_| feed.lag > limit) else { return Ok(()) };
        let message = format!("the changefeed has fallen more than {} s behind", limit.as_secs_f64());
        let error = Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .detail("Its history is no longer protected; see the option gc_protect_expires_after.");
        self.node().durable_jobs.expire(id, protected, error).await.map_err(to_sql)
    }
}
