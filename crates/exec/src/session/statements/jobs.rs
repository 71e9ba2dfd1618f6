//! Statements about backups, changefeeds, jobs, schedules and external connections, as far as they concern the session:
//! where they may run, the wait for a job, and the rows of a feed. [`crate::session::statements::job_request`] does what they ask for.
//!
//! They take effect outside of the session's transaction. So one that has an effect must be alone in it, and none is
//! ever retried or replayed.

use std::sync::Arc;

use ::jobs::{JobId, JobStatus, State};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::{denied, from_txn};
use exec_state::services::changefeeds::FeedRows;
use exec_state::services::job_rows::{self, Row};
use exec_state::session::{SessionShared, read_only};
use sql::statement::{JobCommand, JobStatement};

use crate::session::Session;
use crate::session::portal::Prepared;
use crate::session::statements::job_request::{JobRequest, Reply};

/// What goes on if the current statement is stopped now.
#[derive(Clone, Copy)]
pub(in crate::session) enum Outstanding {
    /// A request whose outcome is not known yet.
    Request,
    /// The job that it waits for.
    Job(JobId),
    /// The copy of a database, which must be stopped too. `None` until its job is known.
    Copy(Option<JobId>),
}

/// What one of these statements returns.
pub(in crate::session) enum JobRows {
    Ready(Vec<Row>),
    Feed(Box<dyn FeedRows>),
}

fn is_feed_to_client(command: &JobCommand) -> bool {
    matches!(command, JobCommand::Changefeed { has_sink: false, .. })
}

/// Shows a wait event until it is dropped.
pub(super) struct WaitEvent(Arc<SessionShared>);

impl WaitEvent {
    pub(super) fn begin(shared: Arc<SessionShared>) -> WaitEvent {
        shared.set_activity(|activity| activity.awaits_job = true);
        WaitEvent(shared)
    }
}

impl Drop for WaitEvent {
    fn drop(&mut self) {
        self.0.set_activity(|activity| activity.awaits_job = false);
    }
}

/// A feed to the client has no end and no snapshot. Its wait event tells garbage collection not to wait for it (GC3).
struct ShownFeed {
    feed: Box<dyn FeedRows>,
    _event: WaitEvent,
}

impl FeedRows for ShownFeed {
    fn next(&mut self) -> proto::BoxFuture<'_, Result<Option<datum::Batch>>> {
        self.feed.next()
    }
}

impl Session {
    /// Runs one of these statements. Returns its rows.
    pub(in crate::session) async fn job_statement(
        &mut self,
        statement: &JobStatement,
        prepared: &Prepared,
        params: &[Datum],
    ) -> Result<JobRows> {
        let parsed =
            prepared.parsed.as_ref().ok_or_else(|| Error::internal("an empty statement has a job"))?;
        let command = &statement.command;
        if !command.only_shows() {
            self.leave_transaction_for(command, parsed.is_alone())?;
        }
        if self.tx.is_none() {
            // Without a transaction, the node's catalog may be old.
            self.node.catalog_for_privileges().await?;
        }
        self.check_job_command(command)?;
        let request = JobRequest::new(self.statement_session(), statement, parsed, params)?;
        if let (
            JobCommand::Backup { .. } | JobCommand::Changefeed { .. } | JobCommand::CopyDatabase { .. },
            Some(at),
        ) = (command, request.as_of)
        {
            self.refuse_future(at)?;
            self.wait_until_past(at).await?;
        }
        if let JobCommand::CopyDatabase { name, options } = command {
            let statement = sql::Statement::CreateDatabase { name: name.clone(), options: options.clone() };
            self.copy_by_job(&statement, prepared, request.as_of).await?;
            return Ok(JobRows::Ready(Vec::new()));
        }
        let has_effect = !command.only_shows() && !is_feed_to_client(command);
        self.outstanding = has_effect.then_some(Outstanding::Request);
        let reply = request.run(command).await;
        self.outstanding = None;
        drop(request);
        let rows = match reply? {
            Reply::Rows(rows) => rows,
            Reply::Feed(feed) => {
                let _event = WaitEvent::begin(self.shared.clone());
                return Ok(JobRows::Feed(Box::new(ShownFeed { feed, _event })));
            }
            Reply::StatusWhenComplete(id) => {
                let mut job = self.wait_for_job(id).await?;
                self.statement_session().hide_values(&mut job);
                vec![job_rows::job(&job)]
            }
            Reply::ResultOf(id) => {
                let job = self.wait_for_job(id).await?;
                vec![self.result_of(job)?]
            }
        };
        if has_effect {
            // This node has made or seen its commits, also those of a job at another node.
            let seen_ts = self.node.coordinator.clock().last();
            self.acknowledge_commit(seen_ts).await;
        }
        Ok(JobRows::Ready(rows))
    }

    /// The error of one of these statements, with what goes on although the statement has ended.
    pub(in crate::session) fn job_error(&mut self, mut error: Error) -> Error {
        match self.outstanding.take() {
            None if error.code() != sqlstate::STATEMENT_COMPLETION_UNKNOWN => error,
            None | Some(Outstanding::Request | Outstanding::Copy(_)) => error
                .detail("The statement may have taken effect.")
                .hint("See SHOW JOBS, SHOW SCHEDULES, SHOW EXTERNAL CONNECTIONS or SHOW CLUSTER SETTINGS."),
            Some(Outstanding::Job(JobId(id))) => {
                error.fields_mut().message.push_str(&format!("; job {id} continues"));
                error.hint(format!("CANCEL JOB {id} stops it, and SHOW JOB WHEN COMPLETE {id} waits for it."))
            }
        }
    }

    /// Returns 25001 unless the statement is alone in its transaction. Then ends what Parse may have begun for others.
    pub(super) fn leave_transaction_for(
        &mut self,
        command: &JobCommand,
        is_alone_in_text: bool,
    ) -> Result<()> {
        let what = command.tag();
        let refuse = |why: &str| Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, format!("{what} {why}")));
        if self.nesting.depth > 0 {
            return refuse("cannot be executed from a function");
        }
        let too_late = if is_feed_to_client(command) {
            // Some drivers stream rows only in a block. It must hold nothing, because the feed has no end.
            "must be the first statement of its transaction"
        } else if self.is_in_block() || !is_alone_in_text || !self.queue.is_empty() {
            return refuse("cannot run inside a transaction block");
        } else {
            "cannot be executed within a pipeline"
        };
        if self.portals.values().any(|portal| portal.sees.is_some()) {
            return refuse(too_late);
        }
        self.leave_present(&format!("{what} {too_late}"))?;
        self.shared.table_locks.end_transaction();
        self.shared.forget_xact_start();
        Ok(())
    }

    fn check_job_command(&mut self, command: &JobCommand) -> Result<()> {
        if matches!(command, JobCommand::ShowClusterSetting(_) | JobCommand::ShowClusterSettings) {
            return match self.statement_session().rights.user.has_role(catalog::system::READ_ALL_SETTINGS) {
                true => Ok(()),
                false => Err(denied(
                    "must be superuser or have privileges of pg_read_all_settings to show cluster settings",
                )),
            };
        }
        let shows_jobs = matches!(
            command,
            JobCommand::ShowJobs | JobCommand::ShowJob { .. } | JobCommand::ShowChangefeeds
        );
        // These show each role what it may see.
        let is_public = shows_jobs
            || is_feed_to_client(command)
            || matches!(
                command,
                JobCommand::ShowSchedules | JobCommand::ShowBackupSchedules | JobCommand::ShowSchedule
            );
        if !is_public && !self.statement_session().rights.user.unrestricted {
            let clause =
                if matches!(command, JobCommand::CopyDatabase { .. }) { " AS OF SYSTEM TIME" } else { "" };
            return Err(denied(format!("must be superuser to run {}{clause}", command.tag())));
        }
        // These change only what each site has for itself.
        let is_for_standby = matches!(
            command,
            JobCommand::AlterCluster(_)
                | JobCommand::CreateSchedule { .. }
                | JobCommand::ControlJob(_)
                | JobCommand::ControlSchedule { .. }
                | JobCommand::CreateConnection(_)
                | JobCommand::AlterConnection
                | JobCommand::DropConnection { .. }
                | JobCommand::SetClusterSetting(_)
        );
        let needs_no_writes = (is_for_standby && self.shared.is_on_standby())
            || command.only_shows()
            || is_feed_to_client(command)
            || matches!(command, JobCommand::Backup { .. });
        if self.shared.is_read_only() && !needs_no_writes {
            return Err(read_only::refused(command.tag()));
        }
        Ok(())
    }

    /// Waits until a job has ended or is paused.
    async fn wait_for_job(&mut self, id: JobId) -> Result<JobStatus> {
        // The error of a statement in a routine does not reach `job_error`.
        self.outstanding = (self.nesting.depth == 0).then_some(Outstanding::Job(id));
        let _event = WaitEvent::begin(self.shared.clone());
        let node = self.node.clone();
        let job = node.until_drain(async { Ok(node.durable_jobs.wait(id).await) }).await?;
        self.outstanding = None;
        job.map_err(|error| from_txn(&error))
    }

    /// The row or the error of BACKUP or RESTORE.
    fn result_of(&self, job: JobStatus) -> Result<Row> {
        for warning in &job.warnings {
            self.shared.notice(Severity::Warning, warning.clone());
        }
        let id = job.id.0;
        let stopped = |how: &str| Error::new(sqlstate::QUERY_CANCELED, format!("job {id} was {how}"));
        match (job.state, &job.error) {
            (State::Succeeded, _) => Ok(job_rows::finished(&job, &self.node.backups()?.totals(&job)?)),
            (State::Paused, _) => {
                let why = job.obstacle.as_ref().map_or_else(String::new, |why| format!(": {why}"));
                Err(stopped(&format!("paused{why}"))
                    .hint(format!("RESUME JOB {id} continues it, and CANCEL JOB {id} ends it.")))
            }
            (_, Some(error)) => Err(error.clone().within(format!("job {id}"))),
            (_, None) => Err(stopped("canceled")),
        }
    }
}
