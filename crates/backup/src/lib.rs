//! BACKUP, RESTORE and their schedules. docs/internals/backup.md has the invariants B5 to B11.
//!
//! ```text
//!   exec ── Backups ──► statements ──► a job or a schedule (`jobs`)
//!                                         │ at any node
//!            scans and exports ◄── backing_up ──► files (`backup-files`) ──► a store (`external-storage`)
//!            transactions      ◄── restoring  ◄──┘
//! ```
//! This crate moves keys and values. `catalog::backup` says which ones, and the crate `restore` what they become.

mod backing_up;
mod copying;
mod destination;
mod error;
mod lineage;
mod merging;
mod metrics;
pub mod planted;
mod reading;
mod restoring;
mod scan;
mod schedule;
mod show;
mod spans;
mod standby;
mod statements;
mod stored_key;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

pub use backup_files::Limits;
use backup_files::{Collection, Keyring, Totals};
use base::Timestamp;
use base::env::Env;
use base::version::Version;
use external_storage::{Location, Stores};
use jobs::{JobId, Kinds};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;

use crate::error::OrJobError as _;
use crate::metrics::Metrics;

/// The kinds of jobs, as SHOW JOBS names them.
const BACKUP: &str = "BACKUP";
const COPY: &str = "COPY DATABASE";
const MERGE: &str = "BACKUP MERGE";
const RESTORE: &str = "RESTORE";
const STANDBY: &str = "STANDBY";
const STANDBY_CHECK: &str = "STANDBY CHECK";

/// What a [`Service`] is built from.
pub struct Parts {
    /// The SQL layer of this node.
    pub node: Arc<exec::Node>,
    /// Resolves `external://` URLs.
    pub connections: Arc<external_connections::Service>,
    /// Opens destinations.
    pub stores: Arc<dyn Stores>,
    /// The id of the cluster.
    pub cluster: u128,
    /// The newest version whose formats any node may have written so far. This node may activate it only later.
    pub written_version: Box<dyn Fn() -> Version + Send + Sync>,
    /// Sizes of files.
    pub limits: Limits,
    /// A directory for temporary files.
    pub temp_dir: PathBuf,
}

/// Backups at one node: it answers the statements of its sessions, and does a share of all jobs.
pub struct Service {
    parts: Parts,
    env: Env,
    metrics: Metrics,
    standby_gauges: standby::Gauges,
    backup_rate: admission::RateLimit,
    restore_rate: admission::RateLimit,
    derived_keys: stored_key::DerivedKeys,
    selections: PerJob<backing_up::Selection>,
    checks: PerJob<backing_up::ChainCheck>,
    restores: PerJob<restoring::Input>,
    copies: PerJob<copying::Input>,
    standby_checks: PerJob<standby::CheckInput>,
}

impl Service {
    /// Makes the service. The caller runs its [kinds](Service::kinds).
    pub fn new(parts: Parts) -> Arc<Service> {
        let service = Arc::new(Service {
            env: parts.node.env.child(),
            metrics: Metrics::new(&parts.node.metrics),
            standby_gauges: standby::Gauges::new(&parts.node.metrics),
            parts,
            backup_rate: admission::RateLimit::default(),
            restore_rate: admission::RateLimit::default(),
            derived_keys: stored_key::DerivedKeys::default(),
            selections: PerJob::default(),
            checks: PerJob::default(),
            restores: PerJob::default(),
            copies: PerJob::default(),
            standby_checks: PerJob::default(),
        });
        service.parts.connections.add_user(Arc::<Service>::downgrade(&service));
        service
    }

    /// Its kinds of jobs and schedules.
    pub fn kinds(self: &Arc<Self>) -> Kinds {
        Kinds {
            workers: vec![
                (BACKUP, Arc::new(backing_up::BackupWorker(self.clone()))),
                (COPY, Arc::new(copying::CopyWorker(self.clone()))),
                (MERGE, Arc::new(merging::MergeWorker(self.clone()))),
                (RESTORE, Arc::new(restoring::RestoreWorker(self.clone()))),
                (STANDBY, Arc::new(standby::StandbyWorker(self.clone()))),
                (STANDBY_CHECK, Arc::new(standby::CheckWorker(self.clone()))),
            ],
            planners: vec![(BACKUP, Arc::new(schedule::BackupPlanner(self.env.rng().child())))],
        }
    }

    fn node(&self) -> &Arc<exec::Node> {
        &self.parts.node
    }

    fn collection(&self, location: &Location, keys: Keyring) -> jobs::Result<Collection> {
        let store = self.parts.stores.open(location).map_err(backup_files::Error::Store).or_job_error()?;
        Ok(Collection {
            env: self.env.clone(),
            store: self.metrics.counted(store),
            keys,
            limits: self.parts.limits,
            scratch_dir: self.parts.temp_dir.clone(),
        })
    }

    async fn now(&self) -> jobs::Result<Timestamp> {
        Ok(self.node().coordinator.clock().wait_now().await.map_err(txn::Error::from)?)
    }
}

/// The stored result of a job of either kind.
#[derive(Serialize, Deserialize)]
struct Summary {
    totals: Totals,
    moment: Timestamp,
    check: Check,
}

/// What a full backup has found in the backups before it.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Check {
    Passed,
    Skipped,
    Damaged,
}

/// Rounds down to what a `timestamptz` can say, so that people can name the end of each backup.
fn whole_microseconds(at: Timestamp) -> Timestamp {
    Timestamp::new(at.wall - at.wall % 1_000, 0)
}

/// What the tasks of one job at this node share. It is dropped with the last of them.
struct PerJob<T>(parking_lot::Mutex<BTreeMap<JobId, Weak<OnceCell<T>>>>);

/// A value of [`PerJob`] that is loaded.
struct Shared<T>(Arc<OnceCell<T>>);

impl<T> Default for PerJob<T> {
    fn default() -> Self {
        PerJob(parking_lot::Mutex::default())
    }
}

impl<T> PerJob<T> {
    async fn get(&self, job: JobId, load: BoxFuture<'_, jobs::Result<T>>) -> jobs::Result<Shared<T>> {
        let cell = {
            let mut cells = self.0.lock();
            cells.retain(|_, cell| cell.strong_count() > 0);
            let cell = cells.get(&job).and_then(Weak::upgrade).unwrap_or_default();
            cells.insert(job, Arc::downgrade(&cell));
            cell
        };
        cell.get_or_try_init(|| load).await?;
        Ok(Shared(cell))
    }
}

impl<T> std::ops::Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.get().expect("it was loaded before it was shared")
    }
}
