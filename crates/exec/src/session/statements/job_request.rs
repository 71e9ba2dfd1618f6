//! [`JobRequest`]: a statement about backups, jobs, schedules or external connections, with its values.

use std::sync::Arc;
use std::time::Duration;

use ::jobs::{Action, JobId, JobStatus, ScheduleId, ScheduleRef};
use base::Timestamp;
use catalog::DescriptorId;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::basics::api::Severity;
use exec_state::basics::error::from_txn;
use exec_state::basics::time::from_postgres;
use exec_state::services::backups::{
    Backup, Caller, Collection, FullBackups, Reach, Restore, RoleChange, Schedule, Secret, StandbyState,
};
use exec_state::services::changefeeds::{FeedAlteration, FeedRequest, FeedRows};
use exec_state::services::job_rows::{self, Row};
use exec_state::transaction::StatementSession;
use sql::deparse::quote_string;
use sql::statement::{
    Argument, ClusterAction, Control, FeedChanges, IfExists, JobCommand, JobStatement, Operand,
    PromoteOption, Targets,
};
use sql::{Parsed, TimeBound};
use sql_eval::{EvalContext, Expr};

use crate::session::statements::backup_names::{restore_options, scope};
use crate::session::transaction::as_of::to_timestamp;

const NAME_BYTES_MAX: usize = 63;

/// A statement whose values are known.
pub(in crate::session) struct JobRequest {
    session: Arc<StatementSession>,
    /// None is NULL.
    values: Vec<(Argument, Datum)>,
    /// AS OF SYSTEM TIME, the cursor of a changefeed, or the moment of a promotion.
    pub as_of: Option<Timestamp>,
    end_time: Option<Timestamp>,
    /// See [`JobStatement::tables`].
    tables: Vec<DescriptorId>,
    /// See [`Caller::description`].
    description: String,
}

/// What the client gets.
pub(in crate::session) enum Reply {
    Rows(Vec<Row>),
    /// The rows of a changefeed, as they come.
    Feed(Box<dyn FeedRows>),
    /// The result or the error of this job, when it has one.
    ResultOf(JobId),
    /// The row of this job in SHOW JOBS, when it has ended.
    StatusWhenComplete(JobId),
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

fn undefined(what: String) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("{what} does not exist"))
}

fn rows<T>(items: &[T], row: fn(&T) -> Row) -> Reply {
    Reply::Rows(items.iter().map(row).collect())
}

fn started(id: JobId, detached: bool) -> Reply {
    if detached { Reply::Rows(vec![vec![job_rows::int8(id.0)]]) } else { Reply::ResultOf(id) }
}

fn action(control: Control) -> Action {
    match control {
        Control::Pause => Action::Pause,
        Control::Resume => Action::Resume,
        Control::Cancel => Action::Cancel,
    }
}

/// What a description shows in place of an operand's text, if anything.
fn described(operand: &Operand, value: &str) -> Option<String> {
    match operand.argument {
        _ if operand.argument.is_secret() => Some(quote_string("redacted")),
        _ if operand.argument == Argument::Url || value.contains("://") => {
            Some(quote_string(&external_storage::redact(value)))
        }
        _ => operand.value.any(&|part| matches!(part, Expr::Param(..))).then(|| quote_string(value)),
    }
}

impl JobRequest {
    /// Evaluates the operands.
    pub fn new(
        session: Arc<StatementSession>,
        statement: &JobStatement,
        parsed: &Parsed,
        params: &[Datum],
    ) -> Result<JobRequest> {
        let (mut values, mut as_of, mut end_time, mut replacements) = (Vec::new(), None, None, Vec::new());
        let eval = EvalContext { params, registers: &[], session: &*session };
        for operand in &statement.operands {
            let (argument, ty) = (operand.argument, operand.value.ty());
            let value = operand.value.eval(&[], &eval);
            if session.take_operation().is_some() {
                let tag = statement.command.tag();
                return Err(Error::unsupported(format!("a function that waits or writes in {tag}")));
            }
            let value = value.map_err(|error| argument.error(error))?;
            if value.is_null() {
                let message = format!("{} must not be null", argument.name());
                return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
            }
            let text = datum::text::to_string(&value, ty, &session.format);
            if text.is_empty() && !matches!(argument, Argument::FeedOption { .. }) {
                return Err(invalid(format!("{} must not be empty", argument.name())));
            }
            let secret = match argument {
                Argument::PassphraseSecret => Some(text.clone()),
                Argument::Url => external_storage::secret_of(&text),
                _ => None,
            };
            if let Some(name) = secret {
                session.node.check_secret_name(&name, session.rights.user.unrestricted)?;
            }
            replacements.extend(described(operand, &text).map(|shown| (operand.place.clone(), shown)));
            match argument {
                Argument::EndTime => end_time = Some(to_timestamp(value, ty, TimeBound::Exact, &eval)?),
                _ if argument.is_moment() => as_of = Some(to_timestamp(value, ty, TimeBound::Exact, &eval)?),
                _ => values.push((argument, value)),
            }
        }
        let (tables, description) = (statement.tables.clone(), parsed.text_with(&replacements));
        Ok(JobRequest { session, values, as_of, end_time, tables, description })
    }

    /// Does what the statement asks for, but waits for no job.
    pub async fn run(&self, command: &JobCommand) -> Result<Reply> {
        use JobCommand as C;
        let node = &self.session.node;
        let (jobs, done) = (&node.durable_jobs, Reply::Rows(Vec::new()));
        Ok(match command {
            C::Backup { targets, is_incremental, revision_history, detached } => {
                let backup = self.backup(targets, *revision_history).await?;
                started(
                    node.backups()?.backup(self.caller(), backup, *is_incremental, self.as_of).await?,
                    *detached,
                )
            }
            C::Restore { targets, flags, detached } => {
                let database = self.name(Argument::NewDatabase)?.or(self.name(Argument::IntoDatabase)?);
                let restore = Restore {
                    options: restore_options(&self.session, targets, database, flags),
                    from: self.collection().await?,
                    backup: self.path(),
                    as_of: self.as_of,
                };
                started(node.backups()?.restore(self.caller(), restore).await?, *detached)
            }
            C::CopyDatabase { .. } => return Err(Error::internal("the session makes a copy itself")),
            C::CreateSchedule { targets, revision_history, standby, is_always_full, if_exists } => {
                let backup = self.backup(targets, *revision_history).await?;
                let schedule = self.new_schedule(backup, *standby, *is_always_full, *if_exists)?;
                let created = node.backups()?.create_schedule(self.caller(), schedule).await?;
                if created.is_none() {
                    self.note_existing("schedule")?;
                }
                rows(created.as_slice(), job_rows::new_schedule)
            }
            C::Changefeed { has_sink: true, options, .. } => started(
                node.changefeeds()?.create(self.caller(), self.feed(options), self.url()?).await?,
                true,
            ),
            C::Changefeed { options, .. } => {
                self.refuse_while_following(command).await?;
                Reply::Feed(node.changefeeds()?.open(self.feed(options)).await?)
            }
            C::AlterCluster(action) => self.alter_cluster(*action).await?,
            C::AlterChangefeed(changes) => self.alter_feed(changes).await?,
            C::ShowChangefeeds => {
                let all = match self.value(Argument::Job) {
                    Some(_) => vec![self.job().await?],
                    None => self.visible_jobs().await?,
                };
                rows(&node.changefeeds()?.describe(all).await?, job_rows::feed)
            }
            C::ControlJob(control) => {
                jobs.control(self.job_id()?, action(*control)).await.map_err(|error| from_txn(&error))?;
                done
            }
            C::ControlSchedule { control, if_exists } => {
                let changed = jobs.control_schedule(&self.schedule()?, action(*control)).await;
                self.skip_missing(changed.map_err(|error| from_txn(&error)), *if_exists)?;
                done
            }
            C::CreateConnection(if_exists) => {
                if node
                    .external_connections()?
                    .create_connection(self.connection()?, self.url()?, *if_exists)
                    .await?
                {
                    self.record_connection_change(command)?;
                } else {
                    self.note_existing("external connection")?;
                }
                done
            }
            C::AlterConnection => {
                node.external_connections()?.alter_connection(self.connection()?, self.url()?).await?;
                self.record_connection_change(command)?;
                done
            }
            C::DropConnection { if_exists } => {
                let dropped = node.external_connections()?.drop_connection(self.connection()?).await;
                self.skip_missing(dropped.and_then(|()| self.record_connection_change(command)), *if_exists)?;
                done
            }
            C::SetClusterSetting(name) => {
                let value = self.text(Argument::SettingValue);
                node.set_cluster_setting(name, value.as_deref(), self.session.shared.client()).await?;
                done
            }
            C::ShowClusterSetting(name) => Reply::Rows(vec![vec![node.show_cluster_setting(name).await?]]),
            C::ShowClusterSettings => Reply::Rows(node.show_cluster_settings().await?),
            C::ShowJobs => rows(&self.visible_jobs().await?, job_rows::job),
            C::ShowJob { when_complete: false } => rows(&[self.job().await?], job_rows::job),
            C::ShowJob { when_complete: true } => Reply::StatusWhenComplete(self.job().await?.id),
            C::ShowSchedules => rows(&self.session.schedules().await?, job_rows::schedule),
            C::ShowBackupSchedules => {
                let mut all = self.session.schedules().await?;
                all.retain(|schedule| schedule.id.owner().is_none());
                rows(&all, job_rows::schedule)
            }
            C::ShowSchedule => self.show_schedule().await?,
            C::ShowBackups => rows(&node.backups()?.full_backups(self.url()?).await?, job_rows::full_backup),
            C::ShowBackup => {
                let objects =
                    node.backups()?.objects(self.collection().await?, self.path(), self.as_of).await?;
                rows(&objects, job_rows::object)
            }
            C::ShowHistory { table } => {
                let from = match self.value(Argument::Url) {
                    Some(_) => Some(self.collection().await?),
                    None => None,
                };
                let (events, warnings) = node.backups()?.history(from, table.clone()).await?;
                for warning in warnings {
                    self.session.shared.notice(Severity::Warning, warning);
                }
                rows(&events, job_rows::event)
            }
            C::ShowConnections => {
                rows(&node.external_connections()?.connections().await?, job_rows::connection)
            }
        })
    }

    async fn backup(&self, targets: &Targets, revision_history: bool) -> Result<Backup> {
        let scope = scope(&self.session, targets, self.as_of).await?;
        Ok(Backup { scope, into: self.collection().await?, revision_history })
    }

    async fn alter_cluster(&self, action: ClusterAction) -> Result<Reply> {
        let (node, shared) = (&self.session.node, &self.session.shared);
        node.require_version(base::version::Version::RELEASE_0_6, "ALTER CLUSTER")?;
        let change = match action {
            ClusterAction::Follow => {
                let delay = self.duration(Argument::Delay).transpose()?.unwrap_or_default();
                RoleChange::Follow { from: self.collection().await?, delay }
            }
            ClusterAction::Demote => RoleChange::Demote,
            ClusterAction::Promote(option) => {
                let reach = match (option, self.as_of) {
                    (Some(PromoteOption::DemotedAt), Some(at)) => Reach::Demotion(at),
                    (Some(PromoteOption::Until), Some(at)) => Reach::Until(at),
                    (Some(PromoteOption::Force), _) => Reach::Position,
                    _ => Reach::Latest,
                };
                RoleChange::Promote { into: self.text(Argument::Url).map(Secret), reach }
            }
        };
        let backups = node.backups()?;
        shared.outlast_demotion();
        for warning in node.until_drain(backups.change_role(self.caller(), change)).await? {
            shared.notice(Severity::Warning, warning);
        }
        let status = backups.standby().await?;
        // Not the statement, because even the path of a URL can be a secret.
        node.record_event("role changed", status.state.name().to_owned(), Some(shared.client()));
        Ok(rows(&[status], job_rows::role))
    }

    /// A feed would miss the rows that a standby loads as blocks. That of a demoted cluster shows its own commits.
    async fn refuse_while_following(&self, command: &JobCommand) -> Result<()> {
        use StandbyState::{Following, Loading, Promoting};
        let node = &self.session.node;
        if node.is_standby()
            && matches!(node.backups()?.standby().await?.state, Loading | Following | Promoting)
        {
            return Err(Error::unsupported(format!("{} on a standby", command.tag())));
        }
        Ok(())
    }

    async fn alter_feed(&self, changes: &FeedChanges) -> Result<Reply> {
        let id = self.job_id()?;
        let alteration = FeedAlteration {
            added: self
                .tables
                .iter()
                .zip(&changes.added)
                .map(|(table, (_, scans))| (*table, *scans))
                .collect(),
            dropped: changes.dropped.clone(),
            set: self.feed_options(&changes.set),
            unset: changes.unset.clone(),
            sink: self.value(Argument::Url).map(|_| self.url()).transpose()?,
        };
        let description = self.session.node.changefeeds()?.alter(id, alteration).await?;
        Ok(Reply::Rows(vec![vec![job_rows::int8(id.0), Datum::text(description.as_str())]]))
    }

    fn feed_options(&self, names: &[String]) -> Vec<(String, Option<String>)> {
        let value = |at| {
            [false, true].into_iter().find_map(|is_secret| self.text(Argument::FeedOption { at, is_secret }))
        };
        names.iter().enumerate().map(|(at, name)| (name.clone(), value(at))).collect()
    }

    fn feed(&self, options: &[String]) -> FeedRequest {
        let mut options = self.feed_options(options);
        options.retain(|(name, _)| match name.as_str() {
            "cursor" => self.as_of.is_none(),
            "end_time" => self.end_time.is_none(),
            _ => true,
        });
        FeedRequest {
            rights: self.session.rights.clone(),
            database: self.session.catalog.database,
            tables: self.tables.clone(),
            cursor: self.as_of,
            end_time: self.end_time,
            options,
        }
    }

    fn new_schedule(
        &self,
        backup: Backup,
        is_for_standby: bool,
        is_always_full: bool,
        if_exists: IfExists,
    ) -> Result<Schedule> {
        let name = self.name(Argument::Name)?;
        if name.as_deref().is_some_and(|name| name.parse::<i64>().is_ok()) {
            // Drivers send ids as text, so such a name could not be told from an id.
            return Err(invalid("the name of a schedule must not be a number"));
        }
        let full = match is_always_full {
            true => Some(FullBackups::Always),
            false => self.text(Argument::FullBackup).map(FullBackups::Recurring),
        };
        let (recurring, retention) = (self.required(Argument::Recurring)?, self.retention()?);
        Ok(Schedule {
            name,
            if_exists,
            backup,
            is_for_standby,
            recurring,
            full,
            retention,
            first_run: self.first_run()?,
        })
    }

    fn retention(&self) -> Result<Option<Duration>> {
        match self.duration(Argument::Retention) {
            None => Ok(None),
            Some(Ok(retention)) if !retention.is_zero() => Ok(Some(retention)),
            Some(_) => Err(invalid("retention must be positive")),
        }
    }

    fn duration(&self, argument: Argument) -> Option<Result<Duration>> {
        let Datum::Interval(interval) = self.value(argument)? else { return None };
        let days = i128::from(interval.months) * 30 + i128::from(interval.days);
        Some(match days * 86_400_000_000 + i128::from(interval.micros) {
            ..0 => Err(invalid(format!("{} must not be negative", argument.name()))),
            micros => Ok(Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX))),
        })
    }

    fn first_run(&self) -> Result<Option<Timestamp>> {
        let value = match self.text(Argument::FirstRun) {
            Some(text) => {
                Some(datum::text::from_text(&text, Type::TimestampTz.into(), &self.session.format)?)
            }
            None => self.value(Argument::FirstRun).cloned(),
        };
        let Some(Datum::TimestampTz(at)) = value else { return Ok(None) };
        match from_postgres(at.max(self.session.transaction_ts)) {
            Timestamp { wall: u64::MAX, .. } => Err(invalid("first_run is out of range")),
            at => Ok(Some(at)),
        }
    }

    async fn visible_jobs(&self) -> Result<Vec<JobStatus>> {
        let mut all = self.session.node.durable_jobs.list().await.map_err(|error| from_txn(&error))?;
        all.retain(|job| self.session.sees_work_of(&job.user));
        all.iter_mut().for_each(|job| self.session.hide_values(job));
        Ok(all)
    }

    /// A job of another role does not exist for a role that may not see it.
    async fn job(&self) -> Result<JobStatus> {
        let id = self.job_id()?;
        let mut job = self.session.node.durable_jobs.status(id).await.map_err(|error| from_txn(&error))?;
        self.session.hide_values(&mut job);
        if self.session.sees_work_of(&job.user) { Ok(job) } else { Err(undefined(format!("job {}", id.0))) }
    }

    fn job_id(&self) -> Result<JobId> {
        let id = self.value(Argument::Job).and_then(Datum::as_i64).unwrap_or_default();
        u64::try_from(id).map(JobId).map_err(|_| undefined(format!("job {id}")))
    }

    async fn show_schedule(&self) -> Result<Reply> {
        let mut all = self.session.schedules().await?.into_iter();
        let found = match self.schedule()? {
            ScheduleRef::Id(id) => all.find(|it| it.id == id).ok_or_else(|| format!("schedule {}", id.0)),
            ScheduleRef::Name(name) => {
                all.find(|it| it.name == name).ok_or_else(|| format!("schedule \"{name}\""))
            }
        };
        Ok(rows(&[found.map_err(undefined)?], job_rows::schedule))
    }

    fn schedule(&self) -> Result<ScheduleRef> {
        let text = self.required(Argument::Schedule)?;
        Ok(match text.parse() {
            Ok(id) => ScheduleRef::Id(ScheduleId(id)),
            Err(_) => ScheduleRef::Name(text),
        })
    }

    fn caller(&self) -> Caller {
        Caller { role: self.session.user.clone(), description: self.description.clone() }
    }

    async fn collection(&self) -> Result<Collection> {
        let passphrase_secret = self.text(Argument::PassphraseSecret);
        let passphrase = match (self.text(Argument::Passphrase), &passphrase_secret) {
            (Some(_), Some(_)) => {
                return Err(invalid(
                    "encryption_passphrase and encryption_passphrase_secret exclude each other",
                ));
            }
            (None, Some(name)) => Some(self.session.node.secret(name, Duration::ZERO).await?),
            (passphrase, None) => passphrase,
        };
        Ok(Collection { url: self.url()?, passphrase: passphrase.map(Secret), passphrase_secret })
    }

    fn url(&self) -> Result<Secret> {
        self.required(Argument::Url).map(Secret)
    }

    /// A driver can pass LATEST only as a string.
    fn path(&self) -> Option<String> {
        self.text(Argument::Path).filter(|path| !path.eq_ignore_ascii_case("latest"))
    }

    fn connection(&self) -> Result<String> {
        self.name(Argument::Name)?.ok_or_else(|| Error::internal("an external connection has no name"))
    }

    /// The event has no URL, because even its path can be a secret.
    fn record_connection_change(&self, command: &JobCommand) -> Result<()> {
        let detail = format!("{} {:?}", command.tag(), self.connection()?);
        self.session.node.record_event("schema changed", detail, Some(self.session.shared.client()));
        Ok(())
    }

    /// A name may come as a string, which the lexer has not cut to the length of a name.
    fn name(&self, argument: Argument) -> Result<Option<String>> {
        match self.text(argument) {
            Some(name) if name.len() > NAME_BYTES_MAX => {
                let message = format!("{} is longer than {NAME_BYTES_MAX} bytes", argument.name());
                Err(Error::new(sqlstate::NAME_TOO_LONG, message))
            }
            name => Ok(name),
        }
    }

    fn required(&self, argument: Argument) -> Result<String> {
        self.text(argument).ok_or_else(|| Error::internal(format!("{} is missing", argument.name())))
    }

    fn text(&self, argument: Argument) -> Option<String> {
        self.value(argument).and_then(Datum::as_str).map(str::to_owned)
    }

    fn value(&self, argument: Argument) -> Option<&Datum> {
        self.values.iter().find(|(known, _)| *known == argument).map(|(_, value)| value)
    }

    fn note_existing(&self, what: &str) -> Result<()> {
        let message = format!("{what} \"{}\" already exists, skipping", self.required(Argument::Name)?);
        self.session.shared.notice(Severity::Notice, Error::new(sqlstate::DUPLICATE_OBJECT, message));
        Ok(())
    }

    fn skip_missing(&self, result: Result<()>, if_exists: bool) -> Result<()> {
        match result {
            Err(error) if if_exists && error.code() == sqlstate::UNDEFINED_OBJECT => {
                let message = format!("{}, skipping", error.fields().message);
                self.session
                    .shared
                    .notice(Severity::Notice, Error::new(sqlstate::SUCCESSFUL_COMPLETION, message));
                Ok(())
            }
            result => result,
        }
    }
}
