//! The statements: they check what can be checked at once, and create a job or a schedule.

use std::time::Duration;

use backup_files::{ChainKey, Collection, KeyCheck, Keyring, LayerName, Moment};
use base::Timestamp;
use base::version::Version;
use catalog::Descriptor;
use catalog::backup::Scope;
use datum::error::sqlstate;
use exec::backups::{
    self, BackedUpObject, Backup, Backups, Caller, FullBackup, FullBackups, HistoryEvent, IfExists, Restore,
    Secret, Totals,
};
use external_storage::Location;
use jobs::{
    Error, JobId, JobStatus, NewJob, NewSchedule, Recurrence, Result, ScheduleStatus, decode, encode,
};
use proto::BoxFuture;

use crate::backing_up::{self, Target};
use crate::error::{OrJobError as _, UNDEFINED_FILE, failed};
use crate::reading::PathEnds;
use crate::schedule::{Standby, State};
use crate::stored_key::StoredKey;
use crate::{BACKUP, RESTORE, Service, Summary, restoring, whole_microseconds};

/// How long RESTORE waits for the increment that will contain its moment, and how often it looks.
const INCREMENT_WAIT: (Duration, Duration) = (Duration::from_secs(30), Duration::from_millis(250));
const HOUR: Duration = Duration::from_secs(3_600);

fn statement<'a, T>(work: impl Future<Output = Result<T>> + Send + 'a) -> BoxFuture<'a, datum::Result<T>> {
    Box::pin(async move { work.await.map_err(Error::into_sql) })
}

impl Backups for Service {
    fn backup(
        &self,
        caller: Caller,
        backup: Backup,
        is_incremental: bool,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'_, datum::Result<JobId>> {
        statement(self.submit_backup(caller, backup, is_incremental, as_of))
    }

    fn restore(&self, caller: Caller, restore: Restore) -> BoxFuture<'_, datum::Result<JobId>> {
        statement(self.submit_restore(caller, restore))
    }

    fn copy_database(
        &self,
        caller: Caller,
        copy: backups::TemplateCopy,
    ) -> BoxFuture<'_, datum::Result<jobs::Submission>> {
        statement(self.submit_copy(caller, copy))
    }

    fn totals(&self, job: &JobStatus) -> datum::Result<Totals> {
        let Summary { totals, moment, .. } = decode(&job.result)?;
        Ok(Totals { rows: totals.rows, index_entries: totals.index_entries, bytes: totals.bytes, moment })
    }

    fn create_schedule(
        &self,
        caller: Caller,
        schedule: backups::Schedule,
    ) -> BoxFuture<'_, datum::Result<Option<ScheduleStatus>>> {
        statement(self.submit_schedule(caller, schedule))
    }

    fn full_backups(&self, url: Secret) -> BoxFuture<'_, datum::Result<Vec<FullBackup>>> {
        statement(self.list_full_backups(url))
    }

    fn objects(
        &self,
        from: backups::Collection,
        backup: Option<String>,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'_, datum::Result<Vec<BackedUpObject>>> {
        statement(self.list_objects(from, backup, as_of))
    }

    fn history(
        &self,
        from: Option<backups::Collection>,
        table: Option<Vec<String>>,
    ) -> BoxFuture<'_, datum::Result<(Vec<HistoryEvent>, Vec<datum::Error>)>> {
        statement(self.list_history(from, table))
    }

    fn standby(&self) -> BoxFuture<'_, datum::Result<backups::StandbyStatus>> {
        statement(self.standby_status())
    }

    fn change_role(
        &self,
        caller: Caller,
        change: backups::RoleChange,
    ) -> BoxFuture<'_, datum::Result<Vec<datum::Error>>> {
        statement(self.alter_cluster(caller, change))
    }
}

impl Service {
    pub(crate) async fn open(&self, named: &backups::Collection) -> Result<(Location, Collection)> {
        let location = self.locate(&self.destination(&named.url.0)?).await?;
        let keys = Keyring::of_passphrase(named.passphrase.clone().map(|secret| secret.0));
        let collection = self.collection(&location, keys)?;
        Ok((location, collection))
    }

    /// The key for a new chain. It is that of the latest backup if the passphrase is the same, so that the job can check
    /// that backup. This also shows at once whether the store can be reached.
    ///
    /// The latest backup may still be running. Jobs are read before files, so one that ends meanwhile is seen too.
    async fn new_key(
        &self,
        collection: &Collection,
        url: &Secret,
        passphrase: Option<&Secret>,
    ) -> Result<Option<ChainKey>> {
        let running = match passphrase {
            Some(_) => self.keys_of_running_backups(url).await?,
            None => Vec::new(),
        };
        let latest = match collection.list().await.or_job_error()?.latest() {
            Some(latest) => match collection.layer(latest).await {
                // With a new key, the job could not check this backup.
                Err(error @ backup_files::Error::Store(_)) => return Err(error).or_job_error(),
                // A damaged backup, or one with another passphrase, must not prevent a new one.
                layer => layer.ok(),
            },
            None => None,
        };
        if latest.as_ref().is_some_and(|latest| latest.manifest.cluster != self.parts.cluster) {
            // After a disaster, a deployment may start its schedule before anybody has restored.
            let catalog = self.node().catalog_at(self.now().await?).await?;
            if !catalog.descriptors().any(|(_, object)| matches!(object, Descriptor::Table(_))) {
                let message =
                    "this cluster has no tables, and its backup would become the latest of another cluster's";
                return Err(failed(
                    sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    message,
                    "Restore first, or use another path.",
                ));
            }
        }
        Ok(match (latest.and_then(|layer| layer.key), passphrase) {
            (None, Some(passphrase)) => {
                for check in running {
                    if let Some(key) = self.derive(&check, &passphrase.0).await {
                        return Ok(Some(key));
                    }
                }
                Some(ChainKey::new(&self.env, &passphrase.0, self.parts.limits.iterations).await)
            }
            (key, _) => key,
        })
    }

    async fn keys_of_running_backups(&self, url: &Secret) -> Result<Vec<KeyCheck>> {
        let destination = self.destination(&url.0)?;
        let mut keys = Vec::new();
        for bytes in self.node().durable_jobs.details_of(BACKUP).await? {
            let details: backing_up::Details = decode(&bytes)?;
            if details.target.destination == destination {
                keys.extend(details.target.key.check());
            }
        }
        keys.dedup();
        Ok(keys)
    }

    async fn submit_backup(
        &self,
        caller: Caller,
        backup: Backup,
        is_incremental: bool,
        as_of: Option<Timestamp>,
    ) -> Result<JobId> {
        let (node, rng) = (self.node(), self.env.rng());
        let (_, collection) = self.open(&backup.into).await?;
        let (previous, key) = if is_incremental {
            let latest = match collection.path(None, None).await {
                Err(backup_files::Error::NoBackup(why)) => {
                    return Err(failed(
                        UNDEFINED_FILE,
                        why,
                        "Make a full backup first: leave out LATEST IN.",
                    ));
                }
                // All of the path is there, so that the increment can be restored.
                found => found.or_job_error()?.0.pop().expect("a path has a full backup"),
            };
            let layer = collection.layer(&latest).await.or_job_error()?;
            self.check_continues(&layer.manifest, &backup.scope)?;
            (Some(latest), layer.key)
        } else {
            (None, self.new_key(&collection, &backup.into.url, backup.into.passphrase.as_ref()).await?)
        };
        let end = match as_of {
            Some(at) => {
                // A moment that is too old fails at once. The session has read its catalog if there are names.
                if backup.scope == Scope::Cluster {
                    node.catalog_at(at).await?;
                }
                at
            }
            // Above all commits that any node has acknowledged.
            None => whole_microseconds(
                self.now().await?.add(node.coordinator.clock().max_offset() + Duration::from_micros(1)),
            ),
        };
        let layer = match &previous {
            Some(previous) if previous.end >= end => {
                let message =
                    format!("the latest backup at this location already ends at {}", Moment(previous.end));
                return Err(failed(
                    sqlstate::INVALID_PARAMETER_VALUE,
                    message,
                    "An increment must end later.",
                ));
            }
            Some(previous) => previous.increment(end, rng.next_u64()),
            None => LayerName::first(end, rng.next_u64(), rng.next_u64()),
        };
        let details = backing_up::Details {
            target: self.target(backup, key)?,
            layer,
            follows: previous.into_iter().collect(),
            schedule: None,
        };
        Ok(node.durable_jobs.submit(details.job(caller.description, false), caller.role).await?)
    }

    fn target(&self, backup: Backup, key: Option<ChainKey>) -> Result<Target> {
        let destination = self.destination(&backup.into.url.0)?;
        let key = StoredKey::new(key, &backup.into);
        Ok(Target { scope: backup.scope, destination, key, has_history: backup.revision_history })
    }

    async fn submit_restore(&self, caller: Caller, restore: Restore) -> Result<JobId> {
        let (location, collection) = self.open(&restore.from).await?;
        if let Some(at) = restore.as_of {
            self.wait_for_increment(&location, at).await?;
        }
        let (path, at) = collection.path(restore.backup.as_deref(), restore.as_of).await.or_job_error()?;
        let path = collection.layers(path).await.or_job_error()?;
        restore::check(self.node(), &self.source(&collection, &path, at).await?, &restore.options).await?;
        let full = path[0].manifest.name.clone();
        let key = StoredKey::new(path[0].key.clone(), &restore.from);
        let details = encode(&restoring::Details {
            location,
            key,
            path: PathEnds { full, at },
            options: restore.options,
        });
        let job = NewJob {
            kind: RESTORE,
            description: caller.description,
            details,
            protected: None,
            is_routine: false,
        };
        Ok(self.node().durable_jobs.submit(job, caller.role).await?)
    }

    /// People notice an accident at once. If a schedule is about to back up the moment before it, this waits for that.
    async fn wait_for_increment(&self, location: &Location, at: Timestamp) -> Result<()> {
        let (now, (wait_max, pause)) = (self.now().await?, INCREMENT_WAIT);
        let until = now.add(wait_max);
        while at <= now && self.now().await? < until {
            let mut is_coming = false;
            for schedule in self.node().durable_jobs.read_schedules().await? {
                let is_running = schedule.kind() == BACKUP && !schedule.is_paused();
                if is_running
                    && schedule.done_until < Some(at)
                    && (now.sub(wait_max)..until).contains(&schedule.owes_from())
                {
                    let place = self.locate(&State::decode(&schedule.state)?.target.destination).await;
                    is_coming |= place.is_ok_and(|place| place.is_same_place(location));
                }
            }
            if !is_coming {
                break;
            }
            tokio::time::sleep(pause).await;
        }
        Ok(())
    }

    /// Checks what the option `standby` needs.
    async fn check_standby_schedule(
        &self,
        backup: &Backup,
        has_increments: bool,
        collection: &Collection,
    ) -> Result<()> {
        self.node().require_version(Version::RELEASE_0_6, "a schedule for a standby")?;
        let needs = |what: &str, hint: &str| -> Result<()> {
            Err(failed(sqlstate::INVALID_PARAMETER_VALUE, format!("option \"standby\" needs {what}"), hint))
        };
        if self.node().is_standby() {
            return needs("a primary", "ALTER CLUSTER PROMOTE INTO creates this schedule.");
        }
        if backup.scope != Scope::Cluster {
            return needs("a backup of the whole cluster", "Leave out DATABASE and TABLE.");
        }
        if backup.into.passphrase.is_none() {
            return needs("a passphrase", "Add encryption_passphrase = '...'.");
        }
        if !has_increments {
            return needs("increments", "Use RECURRING '@every 1s', and leave out FULL BACKUP ALWAYS.");
        }
        if !collection.can_create().await.or_job_error()? {
            return needs(
                "a store with conditional writes",
                "This server ignores If-None-Match. Upgrade it.",
            );
        }
        Ok(())
    }

    async fn submit_schedule(
        &self,
        caller: Caller,
        schedule: backups::Schedule,
    ) -> Result<Option<ScheduleStatus>> {
        let backups::Schedule {
            name,
            if_exists,
            backup,
            is_for_standby,
            recurring,
            full,
            retention,
            first_run,
        } = schedule;
        let (jobs, recurrence) = (&self.node().durable_jobs, Recurrence::parse(&recurring)?);
        let interval = recurrence.interval(self.now().await?);
        let full = match &full {
            Some(FullBackups::Recurring(text)) => Some(text.as_str()),
            None if interval <= HOUR => Some("@daily"),
            None if interval <= 24 * HOUR => Some("@weekly"),
            Some(FullBackups::Always) | None => None,
        };
        let full = full.map(Recurrence::parse).transpose()?;
        let existing =
            jobs.read_schedules().await?.into_iter().find(|other| Some(other.name()) == name.as_deref());
        if existing.is_some() && if_exists == IfExists::Keep {
            return Ok(None);
        }
        let (_, collection) = self.open(&backup.into).await?;
        if is_for_standby {
            self.check_standby_schedule(&backup, full.is_some(), &collection).await?;
        }
        let passphrase = backup.into.passphrase.as_ref();
        let old_check = existing.and_then(|old| State::decode(&old.state).ok()?.target.key.check());
        let old_key = match old_check.zip(passphrase) {
            Some((check, passphrase)) => self.derive(&check, &passphrase.0).await,
            None => None,
        };
        let key = match old_key {
            Some(key) => Some(key),
            None => self.new_key(&collection, &backup.into.url, passphrase).await?,
        };
        let mut state = State::new(self.target(backup, key)?, full, retention, self.env.rng().next_u64());
        state.standby = is_for_standby.then(Standby::default);
        let (description, user) = (caller.description, caller.role);
        let new = NewSchedule {
            name,
            kind: BACKUP,
            description,
            user,
            recurrence,
            first_run,
            state: state.encode(),
        };
        let on_conflict = |other: &mut jobs::Schedule| match if_exists {
            IfExists::Keep => Ok(false),
            IfExists::Replace if other.kind() == BACKUP => {
                State::replace(other, state.clone()).map(|()| true)
            }
            _ => Err(datum::Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("schedule \"{}\" already exists", other.name()),
            )),
        };
        let check_beside = |other: &jobs::Schedule| {
            if is_for_standby && other.kind() == BACKUP && State::decode(&other.state)?.standby.is_some() {
                let message = format!("schedule \"{}\" already has the option \"standby\"", other.name());
                return Err(datum::Error::new(sqlstate::DUPLICATE_OBJECT, message)
                    .hint("Several standbys can follow one schedule."));
            }
            Ok(())
        };
        Ok(jobs.create_schedule(new, &on_conflict, &check_beside).await?)
    }
}
