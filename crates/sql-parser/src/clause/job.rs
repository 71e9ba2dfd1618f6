//! Statements about backups, jobs, schedules, external connections and cluster settings. Their strings, ids and times
//! are not here: these are expressions, which a statement lists by their [`Argument`].

/// What such a statement does.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum JobCommand {
    /// `is_incremental` is INTO LATEST IN.
    Backup {
        targets: Targets,
        is_incremental: bool,
        revision_history: bool,
        detached: bool,
    },
    /// `flags` are the names of the options that are on.
    Restore {
        targets: Targets,
        flags: Vec<&'static str>,
        detached: bool,
    },
    /// CREATE DATABASE … AS OF SYSTEM TIME.
    CopyDatabase {
        name: String,
        options: Vec<(String, String)>,
    },
    /// `is_always_full` is FULL BACKUP ALWAYS.
    CreateSchedule {
        targets: Targets,
        revision_history: bool,
        standby: bool,
        is_always_full: bool,
        if_exists: IfExists,
    },
    /// Each table has one to three parts. `options` are the names behind WITH.
    Changefeed {
        tables: Vec<Vec<String>>,
        has_sink: bool,
        options: Vec<String>,
    },
    /// With [`Argument::Url`] it sets the sink.
    AlterChangefeed(FeedChanges),
    ControlJob(Control),
    ControlSchedule {
        control: Control,
        if_exists: bool,
    },
    CreateConnection(IfExists),
    AlterConnection,
    DropConnection {
        if_exists: bool,
    },
    ShowJobs,
    ShowJob {
        when_complete: bool,
    },
    /// With [`Argument::Job`] it shows one.
    ShowChangefeeds,
    ShowSchedules,
    ShowBackupSchedules,
    ShowSchedule,
    ShowBackups,
    ShowBackup,
    ShowHistory {
        table: Option<Vec<String>>,
    },
    ShowConnections,
    /// Without [`Argument::SettingValue`] it resets the setting with this name.
    SetClusterSetting(String),
    ShowClusterSetting(String),
    ShowClusterSettings,
    AlterCluster(ClusterAction),
}

/// What ALTER CLUSTER does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterAction {
    /// FOLLOW
    Follow,
    /// DEMOTE
    Demote,
    /// PROMOTE, with at most one of these options.
    Promote(Option<PromoteOption>),
}

/// An option of ALTER CLUSTER PROMOTE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromoteOption {
    /// With [`Argument::DemotedAt`].
    DemotedAt,
    /// With [`Argument::Until`].
    Until,
    /// `force`
    Force,
}

/// The clauses of ALTER CHANGEFEED.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedChanges {
    /// The tables behind ADD, and whether each gets an initial scan.
    pub added: Vec<(Vec<String>, bool)>,
    /// The tables behind DROP.
    pub dropped: Vec<Vec<String>>,
    /// The names of the options behind SET.
    pub set: Vec<String>,
    /// The names of the options behind UNSET.
    pub unset: Vec<String>,
}

/// The objects of a backup or a restore, as written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Targets {
    /// None are named.
    Cluster,
    /// DATABASE
    Databases(Vec<String>),
    /// TABLE
    Tables(Vec<TableTarget>),
}

/// A table of BACKUP or RESTORE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableTarget {
    /// One to three parts.
    pub name: Vec<String>,
    /// The name behind AS. Only RESTORE has one.
    pub new_name: Option<Vec<String>>,
}

/// What is done to a job or a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// PAUSE
    Pause,
    /// RESUME
    Resume,
    /// CANCEL JOB, DROP SCHEDULE
    Cancel,
}

/// What CREATE does if the name is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfExists {
    /// It fails.
    Fail,
    /// IF NOT EXISTS
    Keep,
    /// OR REPLACE
    Replace,
}

/// What a value of such a statement stands for. A statement has at most one of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Argument {
    /// The URL of a collection of backups, or of the sink of a changefeed.
    Url,
    /// The option `encryption_passphrase`.
    Passphrase,
    /// The option `encryption_passphrase_secret`: the name of the secret that has the passphrase.
    PassphraseSecret,
    /// The path of one full backup in its collection.
    Path,
    /// AS OF SYSTEM TIME
    AsOf,
    /// The id of a job.
    Job,
    /// The id or the name of a schedule that exists.
    Schedule,
    /// The name of a new schedule, or of an external connection.
    Name,
    /// RECURRING
    Recurring,
    /// FULL BACKUP
    FullBackup,
    /// The option `retention`.
    Retention,
    /// The option `first_run`.
    FirstRun,
    /// The option `new_db_name`.
    NewDatabase,
    /// The option `into_db`.
    IntoDatabase,
    /// The option `cursor`.
    Cursor,
    /// The option `end_time`.
    EndTime,
    /// The option `delay`.
    Delay,
    /// The option `demoted_at`.
    DemotedAt,
    /// The option `until`.
    Until,
    /// The new value of a cluster setting.
    SettingValue,
    /// Another option of a changefeed.
    FeedOption {
        /// Its place among the options.
        at: usize,
        /// Its value is never shown.
        is_secret: bool,
    },
}

impl JobCommand {
    /// The command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            JobCommand::Backup { .. } => "BACKUP",
            JobCommand::Restore { .. } => "RESTORE",
            JobCommand::CopyDatabase { .. } => "CREATE DATABASE",
            JobCommand::CreateSchedule { .. } => "CREATE SCHEDULE",
            JobCommand::Changefeed { has_sink: true, .. } => "CREATE CHANGEFEED",
            JobCommand::Changefeed { has_sink: false, .. } => "EXPERIMENTAL CHANGEFEED",
            JobCommand::AlterChangefeed(_) => "ALTER CHANGEFEED",
            JobCommand::ControlJob(Control::Pause) => "PAUSE JOB",
            JobCommand::ControlJob(Control::Resume) => "RESUME JOB",
            JobCommand::ControlJob(Control::Cancel) => "CANCEL JOB",
            JobCommand::ControlSchedule { control: Control::Pause, .. } => "PAUSE SCHEDULE",
            JobCommand::ControlSchedule { control: Control::Resume, .. } => "RESUME SCHEDULE",
            JobCommand::ControlSchedule { control: Control::Cancel, .. } => "DROP SCHEDULE",
            JobCommand::CreateConnection(_) => "CREATE EXTERNAL CONNECTION",
            JobCommand::AlterConnection => "ALTER EXTERNAL CONNECTION",
            JobCommand::DropConnection { .. } => "DROP EXTERNAL CONNECTION",
            JobCommand::ShowJobs | JobCommand::ShowJob { .. } => "SHOW JOBS",
            JobCommand::ShowSchedules | JobCommand::ShowBackupSchedules | JobCommand::ShowSchedule => {
                "SHOW SCHEDULES"
            }
            JobCommand::ShowChangefeeds => "SHOW CHANGEFEED JOBS",
            JobCommand::ShowBackups => "SHOW BACKUPS",
            JobCommand::ShowBackup => "SHOW BACKUP",
            JobCommand::ShowHistory { .. } => "SHOW BACKUP HISTORY",
            JobCommand::ShowConnections => "SHOW EXTERNAL CONNECTIONS",
            JobCommand::SetClusterSetting(_) => "SET CLUSTER SETTING",
            JobCommand::ShowClusterSetting(_) => "SHOW CLUSTER SETTING",
            JobCommand::ShowClusterSettings => "SHOW CLUSTER SETTINGS",
            JobCommand::AlterCluster(_) => "ALTER CLUSTER",
        }
    }

    /// Whether it has no effect.
    pub fn only_shows(&self) -> bool {
        self.tag().starts_with("SHOW")
    }
}

impl Argument {
    /// What messages call it.
    pub fn name(self) -> &'static str {
        match self {
            Argument::Url => "the URL",
            Argument::Passphrase => "encryption_passphrase",
            Argument::PassphraseSecret => "encryption_passphrase_secret",
            Argument::Path => "the path of the backup",
            Argument::AsOf => "AS OF SYSTEM TIME",
            Argument::Job => "the id of the job",
            Argument::Schedule => "the id or name of the schedule",
            Argument::Name => "the name",
            Argument::Recurring => "RECURRING",
            Argument::FullBackup => "FULL BACKUP",
            Argument::Retention => "retention",
            Argument::FirstRun => "first_run",
            Argument::NewDatabase => "new_db_name",
            Argument::IntoDatabase => "into_db",
            Argument::Cursor => "cursor",
            Argument::EndTime => "end_time",
            Argument::Delay => "delay",
            Argument::DemotedAt => "demoted_at",
            Argument::Until => "until",
            Argument::SettingValue => "the value of a cluster setting",
            Argument::FeedOption { .. } => "an option of the changefeed",
        }
    }

    /// Whether no part of its value is ever shown.
    pub fn is_secret(self) -> bool {
        matches!(self, Argument::Passphrase | Argument::FeedOption { is_secret: true, .. })
    }

    /// Whether its value is written as that of AS OF SYSTEM TIME.
    pub fn is_moment(self) -> bool {
        matches!(
            self,
            Argument::AsOf | Argument::Cursor | Argument::EndTime | Argument::DemotedAt | Argument::Until
        )
    }

    /// An error about its value. That of a secret loses its texts, because they may quote the value.
    pub fn error(self, error: datum::Error) -> datum::Error {
        match self == Argument::Url || self.is_secret() {
            true => datum::Error::new(error.code(), format!("invalid expression for {}", self.name())),
            false => error,
        }
    }
}
