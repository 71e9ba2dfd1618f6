//! The metrics of a standby.

use std::sync::Arc;
use std::time::Duration;

use base::metrics::{FloatGauge, Gauge, Registry};
use exec::backups::{StandbyState, StandbyStatus};
use proto::BoxFuture;

use crate::Service;

const READ_EVERY: Duration = Duration::from_secs(1);

pub struct Gauges {
    /// As this node has last read it. So the lag grows also without a quorum.
    status: parking_lot::Mutex<StandbyStatus>,
    states: Vec<(StandbyState, Gauge)>,
    lag: FloatGauge,
    delay: FloatGauge,
    stopped: Gauge,
    differs: Gauge,
}

impl Gauges {
    pub fn new(registry: &Registry) -> Gauges {
        let help = "1 for the state of the cluster as a primary or a standby.";
        let state = |it: StandbyState| (it, registry.gauge("standby_state", &[("state", it.name())], help));
        Gauges {
            status: parking_lot::Mutex::default(),
            states: StandbyState::ALL.into_iter().map(state).collect(),
            lag: registry.float_gauge(
                "standby_lag_seconds",
                &[],
                "Age of the primary's state that a standby shows.",
            ),
            delay: registry.float_gauge(
                "standby_delay_seconds",
                &[],
                "How far a standby should stay behind.",
            ),
            stopped: registry.gauge("standby_stopped", &[], "1 while a standby is paused or has an error."),
            differs: registry.gauge(
                "standby_differs",
                &[],
                "1 if the last check of a standby has found a difference.",
            ),
        }
    }

    /// `wall` is the time of the node's clock.
    pub fn update(&self, wall: u64) {
        let status = self.status.lock();
        for (state, gauge) in &self.states {
            gauge.set(i64::from(*state == status.state));
        }
        self.lag.set(status.lag(wall).unwrap_or_default().as_secs_f64());
        self.delay.set(status.delay.as_secs_f64());
        self.stopped.set(i64::from(status.error.is_some()));
        self.differs.set(i64::from(status.difference.is_some()));
    }
}

impl Service {
    /// Reads the state of a standby for its metrics, in an endless loop. At a primary it reads nothing. The owner of the
    /// node runs it as a task.
    pub fn measure_standby(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                let status = match self.node().is_standby() {
                    true => self.standby_status().await,
                    false => Ok(StandbyStatus::default()),
                };
                if let Ok(status) = status {
                    *self.standby_gauges.status.lock() = status;
                }
                tokio::time::sleep(READ_EVERY).await;
            }
        })
    }
}
