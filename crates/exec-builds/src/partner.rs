//! [`Partner`]: the session's part in the jobs of its schema changes. It starts them, waits for their copies, and
//! decides them with its commit.

use std::hash::Hasher as _;
use std::sync::Arc;
use std::time::Duration;

use catalog::zone::{self, ZoneConfig};
use catalog::{Descriptor, DescriptorId, Reservation, ReservedZone, Snapshot, encoding};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::RoutineRunner;
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::from_txn;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::Node;
use exec_state::node::commit_handle::Subject;
use exec_state::session::builds::records::{Checkpoint, Details, Origin};
use exec_state::session::builds::{Build, Draft, OwnedJob};
use exec_state::session::{BuildProgress, SessionShared};
use exec_state::transaction::Tx;
use exec_state::transaction::table_locks::{Fence, Locker, Mode, Wait};
use jobs::{JobId, Jobs, NewJob, Standing};
use proto::BoxFuture;
use siphasher::sip128::{Hasher128 as _, SipHasher13};
use tokio::time::timeout;

use super::rounds::{Follower, Round, checkpoint_of};
use super::stages::{COMPARING, COPY_PERCENT};

/// How often a session looks at its job, in case a message was lost.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a client waits until its job is known to be stopped.
const STOP_WAIT_MAX: Duration = Duration::from_secs(10);

/// Works on the builds of a session's transaction.
pub struct Partner<'a> {
    pub(super) node: &'a Arc<Node>,
    pub(super) shared: &'a SessionShared,
    pub(super) tx: &'a mut Tx,
    runner: &'static dyn RoutineRunner,
    /// The row of pg_stat_progress_create_index, if the statement builds an index.
    shown: Option<BuildProgress>,
    /// The activity that the jobs have been given last.
    activity: String,
    /// The tables on which PostgreSQL would hold no lock yet, because the statement that locks them still waits.
    pub(super) first_locked: Vec<DescriptorId>,
}

/// A statement that has run, but for its work on rows.
pub struct StatementBuild {
    pub draft: Draft,
    pub origin: Origin,
    /// Its text without constants.
    pub description: String,
    /// Its name in pg_stat_progress_create_index.
    pub command: &'static str,
    /// The job that an earlier run of it has started. The draft has taken its ids.
    pub earlier: Option<Arc<OwnedJob>>,
    /// See [`Adoption::Outwaited`].
    pub has_outwaited: bool,
}

impl StatementBuild {
    /// Whether a job has the same result. One that has opened this session has given it its settings.
    fn equals(&self, job: &OwnedJob, definitions: u128) -> bool {
        let (own, other) = (&self.origin, &job.details.origin);
        let is_alike = (&own.settings, own.roles, own.times) == (&other.settings, other.roles, other.times);
        job.details.steps == self.draft.steps
            && job.details.definitions == definitions
            && (is_alike || job.is_inherited)
    }
}

/// The result of [`Partner::build`].
pub enum Adoption {
    Built,
    /// The earlier job has other steps, and is stopped. The statement must run again, because it has that job's ids.
    Differs,
    /// The copy has failed on a row, beside a writer that PostgreSQL would have waited for first. That writer has
    /// ended now, and may have repaired the row. The statement must run once more.
    Outwaited,
}

impl<'a> Partner<'a> {
    pub fn new(
        node: &'a Arc<Node>,
        shared: &'a SessionShared,
        tx: &'a mut Tx,
        runner: &'static dyn RoutineRunner,
    ) -> Partner<'a> {
        Partner { node, shared, tx, runner, shown: None, activity: String::new(), first_locked: Vec::new() }
    }

    pub(super) fn follower(&self) -> Follower<'a> {
        Follower { node: self.node, shared: self.shared, runner: self.runner }
    }

    pub(super) fn locker(&mut self) -> Locker<'_> {
        Locker { node: self.node, shared: self.shared, tx: self.tx }
    }

    /// Has the rows of a statement copied, and adds the build to the transaction.
    pub fn build(&mut self, statement: StatementBuild) -> BoxFuture<'_, Result<Adoption>> {
        Box::pin(async move {
            let tables = &statement.draft.tables;
            // Other DDL could move the rows that the steps follow.
            self.tx.add_table_reads(&tables.iter().map(|id| (*id, 0)).collect::<Vec<_>>());
            let locks: Vec<_> = tables.iter().map(|id| (*id, Mode::ShareUpdateExclusive)).collect();
            self.locker().lock(&locks, Wait::Block, Fence::Never).await?;
            let announced = self.shared.table_locks.suspendable();
            let is_announced = |id: &DescriptorId| announced.iter().any(|lock| lock.table == id.0);
            let locked: Vec<DescriptorId> = tables.iter().copied().filter(is_announced).collect();
            self.suspend_for(tables).await?;
            let is_first = statement.earlier.is_none() && !statement.has_outwaited;
            let may_be_repaired = is_first && self.has_lasting_writer(&locked).await;
            let catalog = self.tx.catalog.with_descriptors(&[]);
            self.shown = statement.draft.index.map(|(table, index)| {
                let rows = |id: &DescriptorId| catalog.statistics(*id).map_or(0, |known| known.rows as u64);
                let (command, tuples_total) = (statement.command, tables.iter().map(rows).sum::<u64>());
                // Without statistics, the least that a large table has.
                let least = || super::large_rows(self.shared);
                let tuples_total = Some(tuples_total).filter(|rows| *rows > 0).or_else(least).unwrap_or(0);
                BuildProgress {
                    table: table.0,
                    index: index.0,
                    command,
                    tuples_total,
                    ..BuildProgress::default()
                }
            });
            self.show("initializing", 0.0, Vec::new());
            let definitions = definitions(&catalog, self.shared.database)?;
            let job = match &statement.earlier {
                None => self.submit(statement, &catalog, definitions).await?,
                Some(job) if statement.equals(job, definitions) => {
                    base::sometimes!("a schema change went on with the job of an earlier run");
                    job.clone()
                }
                Some(job) => {
                    return give_up(self.node, self.shared, job, None).await.map(|()| Adoption::Differs);
                }
            };
            if let Err(error) = self.wait_for_copy(job.id).await {
                // Invalid data, or the violation of a constraint.
                if !(may_be_repaired && ["22", "23"].iter().any(|class| error.code().starts_with(class))) {
                    return Err(fail(self.node, self.shared, &job, error).await);
                }
                give_up(self.node, self.shared, &job, Some(&error)).await?;
                self.first_locked.clone_from(&self.tx.effects.online.first_locked);
                self.resume().await?;
                return Ok(Adoption::Outwaited);
            }
            self.tx.effects.online.builds.push(Build {
                job,
                settled_under: Vec::new(),
                settled_at: base::Timestamp::ZERO,
            });
            Ok(Adoption::Built)
        })
    }

    async fn submit(
        &mut self,
        statement: StatementBuild,
        catalog: &Snapshot,
        definitions: u128,
    ) -> Result<Arc<OwnedJob>> {
        let StatementBuild { draft, origin, description, .. } = statement;
        self.tell_kept_locks();
        if !self.node.is_sole_gateway() {
            // The copy has no uncertainty interval, and must not fail on a row that was repaired before the statement.
            tokio::time::sleep(self.node.coordinator.clock().max_offset()).await;
        }
        let start = self.round(&self.unsettled()).await?.at;
        let mut descriptors = Vec::new();
        for id in self.tx.changed() {
            // A job writes only the tables of its steps.
            let changed = catalog.get(id).map(|it| self.node.catalog.without_codebooks(it));
            descriptors.push((id.0, changed.as_ref().map(encoding::encode).transpose()?.map(Into::into)));
        }
        let zones = zones_of(&draft, catalog);
        let reservation = match zones.is_empty() {
            true => None,
            false => {
                let id = DescriptorId(self.node.catalog.next_id().await?);
                Some(encoding::encode(&Descriptor::Reservation(Arc::new(Reservation { id, zones })))?.into())
            }
        };
        let (tables, Draft { steps, target_ids, .. }) = (draft.tables.iter().map(|id| id.0).collect(), draft);
        let details =
            Details { steps, tables, target_ids, definitions, start, descriptors, reservation, origin };
        let job = NewJob {
            kind: super::KIND,
            description,
            details: jobs::encode(&details),
            protected: Some(start.min(self.tx.read_ts())),
            is_routine: false,
        };
        // The role may have been renamed since the session took it.
        let identity = self.shared.identity();
        let role = identity.current();
        let user = self.node.catalog.latest().role_by_id(role.id).map_or(&role.name, |it| &it.name).clone();
        // A job that nobody attends ends by itself. Its ids are not used again.
        let id = self.node.durable_jobs.submit(job, user).await.map_err(|error| match error {
            txn::Error::Unknown { .. } => serialization_failure(),
            error => from_txn(&error),
        })?;
        let job = OwnedJob::new(&self.node.env, &self.node.durable_jobs, id, Arc::new(details), false);
        self.shared.builds.add(job.clone());
        Ok(job)
    }

    async fn wait_for_copy(&mut self, id: JobId) -> Result<()> {
        let jobs = &self.node.durable_jobs;
        let (mut changes, mut was_paused) = (jobs.changes(), false);
        loop {
            let standing = jobs.standing(id).await;
            if let Ok(Standing::Paused(Some(why))) = &standing {
                return Err(Error::new(sqlstate::DISK_FULL, format!("could not write: {why}")));
            }
            let is_paused = matches!(standing, Ok(Standing::Paused(_)));
            if is_paused && !was_paused {
                let hint = format!("RESUME JOB {0} continues it, and CANCEL JOB {0} ends it.", id.0);
                self.tell(format!("job {} is paused", id.0), hint);
            }
            was_paused = is_paused;
            match standing.map_err(jobs::Error::from).and_then(|standing| checkpoint_of(id, standing)) {
                Ok(bytes) if matches!(jobs::decode(&bytes), Ok(Checkpoint::Following(_))) => return Ok(()),
                Ok(_) | Err(jobs::Error::Interrupted(_)) => {}
                Err(error) => return Err(error.into_sql()),
            }
            if let Some(limits) = self.shared.limits() {
                limits.check_builds(self.node, self.shared.builds.all()).await?;
            }
            if self.shown.is_some()
                && let Ok(job) = jobs.status(id).await
            {
                let phase = match job.activity.as_deref() {
                    Some(COMPARING) => "index validation: scanning index",
                    _ => "building index: scanning table",
                };
                self.show(phase, job.fraction * 100.0 / f64::from(COPY_PERCENT), Vec::new());
            }
            drop(timeout(LOOK_EVERY, changes.changed()).await);
        }
    }

    /// The jobs whose targets may lag behind their tables, in the order of their statements.
    pub(super) fn unsettled(&self) -> Vec<Arc<OwnedJob>> {
        let held = self.shared.table_locks.locks_against_writers();
        let builds = self.tx.effects.online.builds.iter().filter(|build| !build.is_settled(&held));
        builds.map(|build| build.job.clone()).collect()
    }

    /// One complete round, however long that takes.
    pub(super) async fn round(&self, jobs: &[Arc<OwnedJob>]) -> Result<Round> {
        loop {
            if let Some(round) = self.follower().round(jobs).await? {
                return Ok(round);
            }
        }
    }

    /// Before an online statement returns: takes all locks that PostgreSQL would hold now (S9).
    pub fn end_statement(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if planted::on(Bug::ReturnWithoutLocks) {
                return Ok(());
            }
            let jobs = self.unsettled();
            self.first_locked = std::mem::take(&mut self.tx.effects.online.first_locked);
            self.resume().await?;
            if !self.tx.effects.online.may_suspend_later {
                self.shared.table_locks.keep_locks();
            }
            if !self.tx.effects.online.is_alone {
                self.say(&jobs, "waiting for the end of its transaction", Vec::new()).await;
            }
            Ok(())
        })
    }

    /// Before the commit: makes it publish the builds (S5).
    pub fn publish(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            for job in self.shared.builds.all() {
                if self.tx.effects.online.builds.iter().all(|build| build.job.id != job.id) {
                    give_up(self.node, self.shared, &job, None).await?;
                }
            }
            self.tx.guard_all_reads();
            self.resume().await?;
            if self.tx.effects.online.builds.is_empty() {
                return Ok(());
            }
            self.tx.catch_up_unless_kept().await?;
            let barriers = self.shared.table_locks.barriers();
            for build in self.tx.effects.online.builds.clone() {
                let job = build.job.clone();
                if !build.is_settled(&barriers) && !planted::on(Bug::PublishWithoutBarrier) {
                    return Err(serialization_failure());
                }
                match Jobs::commit_in(self.tx.system_keys(), job.id)
                    .await
                    .map_err(|error| from_txn(&error))?
                {
                    Standing::Running(_) | Standing::Paused(_) => {}
                    ended => {
                        let error = checkpoint_of(job.id, ended).err().map(jobs::Error::into_sql);
                        return Err(fail(
                            self.node,
                            self.shared,
                            &job,
                            error.unwrap_or_else(serialization_failure),
                        )
                        .await);
                    }
                }
            }
            Ok(())
        })
    }

    /// Shows what the session does after the copies.
    pub(super) async fn say(&mut self, jobs: &[Arc<OwnedJob>], activity: &str, lockers: Vec<i32>) {
        let phase = match lockers.is_empty() {
            true => "index validation: scanning table",
            false => "waiting for writers before validation",
        };
        self.show(phase, 1.0, lockers);
        if std::mem::replace(&mut self.activity, activity.to_owned()) == activity {
            return;
        }
        for job in jobs {
            if let Err(error) = self.node.durable_jobs.describe(job.id, activity, 99..99).await {
                tracing::debug!(job = job.id.0, %error, "cannot say what a schema change does");
            }
        }
    }

    fn show(&self, phase: &'static str, fraction: f64, lockers: Vec<i32>) {
        if let Some(shown) = &self.shown {
            let tuples_done = (shown.tuples_total as f64 * fraction.min(1.0)) as u64;
            self.shared.show_build(Some(BuildProgress { phase, tuples_done, lockers, ..shown.clone() }));
        }
    }

    /// Tells the client and the log why a change takes long.
    pub(super) fn tell(&self, message: String, hint: impl Into<String>) {
        tracing::info!(pid = self.shared.pid, "{message}");
        self.shared.tell(Error::new(sqlstate::SUCCESSFUL_COMPLETION, message).hint(hint));
    }
}

/// Stops a job of the session, as failed with this error or as cancelled.
///
/// # Errors
/// 40003 if another session has published it, or may still do so. The statement must not run again then.
pub async fn give_up(
    node: &Node,
    shared: &SessionShared,
    job: &OwnedJob,
    error: Option<&Error>,
) -> Result<()> {
    if job.is_inherited {
        // Its runner learns of the error.
        let message = "the catalog has changed since the statement began";
        return Err(error
            .cloned()
            .unwrap_or_else(|| Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)));
    }
    job.end_with_session();
    shared.builds.remove(job);
    match timeout(STOP_WAIT_MAX, node.durable_jobs.abandon(job.id, error)).await {
        Ok(Ok(Standing::Committed)) => {
            Err(node.with_handle(committed_elsewhere(job.id), Some(&Subject::Committed)))
        }
        Ok(Err(_)) | Err(_) if job.details.origin.is_alone => {
            let message = format!("could not stop job {}, which may still change the schema", job.id.0);
            let unknown = Error::new(sqlstate::STATEMENT_COMPLETION_UNKNOWN, message);
            let cause = error.map_or("The statement was stopped.", |error| error.fields().message.as_str());
            let hint = format!("SHOW JOB WHEN COMPLETE {} waits for it.", job.id.0);
            Err(node.with_handle(unknown.detail(cause).hint(hint), Some(&Subject::Job(job.id))))
        }
        _ => Ok(()),
    }
}

/// [`give_up`] after an error. Returns the error for the client.
pub(super) async fn fail(node: &Node, shared: &SessionShared, job: &OwnedJob, error: Error) -> Error {
    let stopped = give_up(node, shared, job, Some(&error)).await;
    stopped.err().unwrap_or(error)
}

pub(super) fn committed_elsewhere(JobId(id): JobId) -> Error {
    let message = format!("the schema was changed by job {id}, without this session");
    Error::new(sqlstate::STATEMENT_COMPLETION_UNKNOWN, message).detail("The statement has taken effect.")
}

/// A hash of the routines and types of a database.
fn definitions(catalog: &Snapshot, database: DescriptorId) -> Result<u128> {
    let mut hasher = SipHasher13::new();
    for (_, descriptor) in catalog.descriptors() {
        let is_definition = matches!(descriptor, Descriptor::Routine(_) | Descriptor::Type(_));
        if is_definition && descriptor.database() == Some(database) && !catalog.is_temporary(descriptor) {
            hasher.write(&encoding::encode(descriptor)?);
        }
    }
    Ok(hasher.finish128().as_u128())
}

/// The zones that the targets have once they are published. Empty if all have the default zone.
fn zones_of(draft: &Draft, catalog: &Snapshot) -> Vec<ReservedZone> {
    if catalog.zone_configs().all(|(of, _)| of == zone::DEFAULT || of == zone::SYSTEM) {
        return Vec::new();
    }
    let config =
        |of: DescriptorId| catalog.zone_config(of).map_or_else(ZoneConfig::default, |(_, it)| it.clone());
    let mut zones = Vec::new();
    for table in draft.tables.iter().filter_map(|id| catalog.table_by_id(*id)) {
        let own = config(table.id).or(&config(table.database));
        for (id, index) in table.zone_starts() {
            let spans = table.index_spans(index.id);
            if draft.steps.iter().any(|step| step.targets.contains(&spans.hull())) {
                let config = config(index.oid).or(&own);
                zones.push(ReservedZone {
                    storage: table.storage_id,
                    index: Some(id),
                    group: spans.group,
                    config,
                });
            }
        }
        // A storage that a later step of the statement replaces.
        let storages =
            draft.storages.iter().filter(|(of, storage)| *of == table.id && *storage != table.storage_id);
        zones.extend(storages.map(|(_, storage)| ReservedZone {
            storage: *storage,
            index: None,
            group: None,
            config: own.clone(),
        }));
    }
    zones.sort_by_key(|zone| (zone.storage, zone.index));
    zones
}
