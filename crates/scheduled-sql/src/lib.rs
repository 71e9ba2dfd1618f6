//! Runs the jobs of the extension pg_cron. docs/internals/scheduled-sql.md has the invariants CR1 to CR7.
//!
//! ```text
//!   commit ──► schedule of the database ──► launcher: a durable job ──► run: a session of the owner
//!     │                 ▲                     │      │                    │
//!     │                 └── next due time ────┘      │ reads              ▼
//!     └──► cron.job ◄────────────────────────────────┘             cron.job_run_details
//! ```
//! In this crate an *entry* is a row of `cron.job`, and a *job* is a durable job. [`catalog::cron`] defines the tables.

mod command;
mod launcher;
pub mod planted;
mod recent;
mod run;
mod schedule;
mod tables;

use std::sync::Arc;

use base::metrics::Counter;
use exec::job_rows::CRON_KIND;
use gateway::Gateway;
use jobs::Kinds;

pub use recent::{RecentRun, recent_runs};

base::threshold! {
    /// How many jobs of pg_cron run at once for one database. The last quarter is for roles without a running job.
    RUNNING_MAX: usize = 32, Count "cron.max_running_jobs", settable 1..=1_000;
    /// How many runs of each job `cron.job_run_details` keeps.
    RUNS_KEPT: usize = 1_000, Count "cron.max_run_details", settable 10..=100_000;
}

/// Scheduled SQL at one node.
pub struct Service {
    node: Arc<exec::Node>,
    /// It gives each run a place among the connections, and a process id.
    gateway: Arc<Gateway>,
    succeeded: Counter,
    failed: Counter,
}

impl Service {
    /// Makes the service. The caller runs its [kinds](Service::add_kinds).
    pub fn new(node: Arc<exec::Node>, gateway: Arc<Gateway>) -> Arc<Service> {
        let help = "Runs of the jobs of pg_cron that have ended at this node.";
        let runs = |status| node.metrics.counter("cron_runs_total", &[("outcome", status)], help);
        let (succeeded, failed) = (runs("succeeded"), runs("failed"));
        Arc::new(Service { node, gateway, succeeded, failed })
    }

    /// Adds its kind of job and of schedule.
    pub fn add_kinds(self: &Arc<Self>, kinds: &mut Kinds) {
        kinds.workers.push((CRON_KIND, Arc::new(launcher::LauncherWorker(self.clone()))));
        kinds.planners.push((CRON_KIND, Arc::new(schedule::CronPlanner)));
    }

    /// The catalog of the present.
    async fn catalog(&self) -> jobs::Result<Arc<catalog::Snapshot>> {
        let now = self.node.coordinator.clock().wait_now().await.map_err(txn::Error::from)?;
        Ok(self.node.catalog_at(now).await?)
    }
}
