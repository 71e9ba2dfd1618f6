//! [`Backups`]: what the statements about backups ask of the crate that makes them, which lies above this one.
//!
//! A session has checked the privileges, the cluster version and the names before it calls. It never repeats a call.

use std::time::Duration;

use ::jobs::{JobId, JobStatus, ScheduleStatus, Submission};
use base::Timestamp;
use catalog::backup::Scope;
use datum::Result;
use proto::BoxFuture;
pub use sql::statement::IfExists;

pub use super::standby::{Reach, RoleChange, StandbyState, StandbyStatus};

/// Backups and their schedules. Each future may be dropped at any time.
pub trait Backups: Send + Sync {
    /// Starts the job of BACKUP. `as_of` is not in the future.
    fn backup(
        &self,
        caller: Caller,
        backup: Backup,
        is_incremental: bool,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<JobId>>;

    /// Starts the job of RESTORE.
    fn restore(&self, caller: Caller, restore: Restore) -> BoxFuture<'_, Result<JobId>>;

    /// Starts the job of CREATE DATABASE … TEMPLATE.
    fn copy_database(&self, caller: Caller, copy: TemplateCopy) -> BoxFuture<'_, Result<Submission>>;

    /// The result of one of these jobs that has succeeded.
    ///
    /// # Errors
    /// XX001 if it cannot be decoded.
    fn totals(&self, job: &JobStatus) -> Result<Totals>;

    /// CREATE SCHEDULE. `None`: IF NOT EXISTS has found one.
    fn create_schedule(
        &self,
        caller: Caller,
        schedule: Schedule,
    ) -> BoxFuture<'_, Result<Option<ScheduleStatus>>>;

    /// SHOW BACKUPS.
    fn full_backups(&self, url: Secret) -> BoxFuture<'_, Result<Vec<FullBackup>>>;

    /// SHOW BACKUP. Without `backup` it is LATEST.
    fn objects(
        &self,
        from: Collection,
        backup: Option<String>,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<Vec<BackedUpObject>>>;

    /// SHOW BACKUP HISTORY. Without `from` it is that of all schedules. `table` has one to three parts, as written.
    /// Also returns a warning for each schedule whose backups cannot be read.
    fn history(
        &self,
        from: Option<Collection>,
        table: Option<Vec<String>>,
    ) -> BoxFuture<'_, Result<(Vec<HistoryEvent>, Vec<datum::Error>)>>;

    /// The role of the cluster now.
    fn standby(&self) -> BoxFuture<'_, Result<StandbyStatus>>;

    /// ALTER CLUSTER. Returns warnings.
    fn change_role(&self, caller: Caller, change: RoleChange) -> BoxFuture<'_, Result<Vec<datum::Error>>>;
}

/// A text that no log, view or error may show.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub String);

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("<redacted>")
    }
}

/// A place with backups.
#[derive(Clone, Debug)]
pub struct Collection {
    /// Its URL, which may have keys.
    pub url: Secret,
    /// The passphrase, if it is encrypted. It is not empty.
    pub passphrase: Option<Secret>,
    /// The name of the secret from which the passphrase was read. Then only this name may be stored (SE1).
    pub passphrase_secret: Option<String>,
}

/// What is backed up, and where to.
#[derive(Clone, Debug)]
pub struct Backup {
    /// Its names exist, are sorted, and are not repeated.
    pub scope: Scope,
    /// Where to.
    pub into: Collection,
    /// Whether increments have all versions of their keys.
    pub revision_history: bool,
}

/// Who asks for a job or a schedule.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The current role.
    pub role: String,
    /// The statement, with the values of its parameters and without secrets.
    pub description: String,
}

/// What is restored, and from where.
#[derive(Clone, Debug)]
pub struct Restore {
    /// The objects, and their new names.
    pub options: crate::services::restore_options::Options,
    /// From where.
    pub from: Collection,
    /// The path of a full backup. `None` is LATEST.
    pub backup: Option<String>,
    /// The wanted moment. It may be any timestamp, also one in the future.
    pub as_of: Option<Timestamp>,
}

/// The copy of a database by a job.
#[derive(Clone, Debug)]
pub struct TemplateCopy {
    /// The template, and the new database.
    pub request: crate::services::restore_options::CopyRequest,
    /// AS OF SYSTEM TIME. It is not in the future.
    pub as_of: Option<Timestamp>,
    /// It gets no job while another copy of the role has not ended (DC5).
    pub takes_turns: bool,
}

/// A new schedule of backups.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// It is neither empty nor a number.
    pub name: Option<String>,
    /// What happens if the name is taken.
    pub if_exists: IfExists,
    /// Its backups.
    pub backup: Backup,
    /// The option `standby`: other clusters may follow its backups.
    pub is_for_standby: bool,
    /// RECURRING, as written.
    pub recurring: String,
    /// FULL BACKUP.
    pub full: Option<FullBackups>,
    /// It is positive.
    pub retention: Option<Duration>,
    /// It is not before the statement.
    pub first_run: Option<Timestamp>,
}

/// When a schedule makes full backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FullBackups {
    /// It makes no increments.
    Always,
    /// At these times, as written.
    Recurring(String),
}

/// What a backup or a restore has written.
#[derive(Clone, Debug)]
pub struct Totals {
    /// Rows of tables.
    pub rows: u64,
    /// Entries of secondary indexes.
    pub index_entries: u64,
    /// Bytes.
    pub bytes: u64,
    /// The moment whose state it has.
    pub moment: Timestamp,
}

/// A row of SHOW BACKUPS.
#[derive(Clone, Debug)]
pub struct FullBackup {
    /// Its name in the collection.
    pub path: String,
    /// Its moment.
    pub at: Timestamp,
    /// The end of its last increment.
    pub restorable_until: Timestamp,
    /// The number of its increments.
    pub increments: u64,
}

/// A row of SHOW BACKUP.
#[derive(Clone, Debug)]
pub struct BackedUpObject {
    /// The database that it is in.
    pub database: Option<String>,
    /// The schema that it is in.
    pub schema: Option<String>,
    /// Its name.
    pub name: String,
    /// Such as `table`.
    pub kind: &'static str,
    /// Its rows in the full backup.
    pub rows: Option<u64>,
    /// The moment at which the objects are listed.
    pub moment: Timestamp,
}

/// A row of SHOW BACKUP HISTORY.
#[derive(Clone, Debug)]
pub struct HistoryEvent {
    /// When it was committed.
    pub at: Timestamp,
    /// What has happened.
    pub event: String,
    /// To which object.
    pub object: String,
    /// The rows that it has inserted or updated.
    pub rows_written: Option<u64>,
    /// The rows that it has deleted.
    pub rows_deleted: Option<u64>,
    /// The last moment before it that can be restored.
    pub moment_before: Timestamp,
}
