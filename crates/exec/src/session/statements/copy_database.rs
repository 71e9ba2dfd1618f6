//! CREATE DATABASE … TEMPLATE by a job. The session starts it, waits for it, and stops it if the statement fails (DC5).

use std::sync::Arc;
use std::time::Duration;

use ::jobs::{JobId, Standing, State, Submission};
use base::Timestamp;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::from_txn;
use exec_state::basics::planted::{self, Bug};
use exec_state::services::backups::{Caller, TemplateCopy};
use sql::Statement;
use sql::statement::JobCommand;
use tokio::time::{sleep, timeout};

use crate::session::Session;
use crate::session::portal::Prepared;
use crate::session::statements::jobs::{Outstanding, WaitEvent};

/// How often the session looks whether a paused job was resumed.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long a statement that has failed tries to stop its job.
const STOP_WITHIN: Duration = Duration::from_secs(10);

impl Session {
    /// Runs CREATE DATABASE, if a job should copy its template. Returns whether it has.
    pub(in crate::session) async fn copy_by_job(
        &mut self,
        statement: &Statement,
        prepared: &Prepared,
        as_of: Option<Timestamp>,
    ) -> Result<bool> {
        let (Statement::CreateDatabase { name, options }, Some(parsed)) = (statement, &prepared.parsed)
        else {
            return Ok(false);
        };
        if !options.iter().any(|(option, _)| option == "template") {
            return Ok(false);
        }
        let planned =
            self.ddl_context(statement, Arc::default()).await?.copy_for_job(statement, as_of).await?;
        let Some((request, mut bytes)) = planned else { return Ok(false) };
        let session = self.statement_session();
        let caller = Caller { role: session.user.clone(), description: parsed.text().to_owned() };
        let copy = TemplateCopy { request, as_of, takes_turns: !session.rights.user.unrestricted };
        drop(session);

        // The job commits by itself. Beside other statements, the transaction makes the copy if it can.
        let command = JobCommand::CopyDatabase { name: name.clone(), options: options.clone() };
        if let Err(error) = self.leave_transaction_for(&command, parsed.is_alone()) {
            return if as_of.is_some() { Err(error) } else { Ok(false) };
        }
        if !self.autocommit {
            self.log.bar("the copy of a database");
        }
        let (node, shared) = (self.node.clone(), self.shared.clone());
        if let Some(limits) = shared.limits() {
            limits.pay_for_copy(&node, bytes).await?;
        }
        let _event = WaitEvent::begin(shared.clone());
        let (id, _room) = loop {
            if as_of.is_none() {
                let mut ddl = self.ddl_context(statement, Arc::default()).await?;
                bytes = ddl.check_waiting_copy(statement, &copy.request).await?;
                drop(ddl);
                self.leave_transaction_for(&command, parsed.is_alone())?;
            }
            let room = match shared.limits() {
                Some(limits) => Some(limits.room_for_copy(&node, bytes).await?),
                None => None,
            };
            match self.submit_copy(caller.clone(), copy.clone()).await? {
                Submission::Created(id) => break (id, room),
                Submission::Behind(earlier) => {
                    drop(room);
                    node.until_drain(wait_for_end(&node.durable_jobs, earlier)).await?;
                }
            }
        };
        for warning in node.until_drain(wait_for_copy(&node.durable_jobs, id)).await? {
            shared.notice(Severity::Warning, warning);
        }
        node.record_event("schema changed", format!("CREATE DATABASE {name:?}"), Some(shared.client()));
        // This node has seen the commits of the job.
        let seen_ts = node.coordinator.clock().last();
        self.acknowledge_commit(seen_ts).await;
        // Only now, so that an error of a cancel up to here says that the database exists.
        self.outstanding = None;
        Ok(true)
    }

    /// Asks for the job, and notes what the statement must stop if it fails.
    async fn submit_copy(&mut self, caller: Caller, copy: TemplateCopy) -> Result<Submission> {
        let node = self.node.clone();
        let backups = node.backups()?;
        self.outstanding = Some(Outstanding::Copy(None));
        let submitted = node.until_drain(backups.copy_database(caller, copy)).await;
        let is_unknown = |error: &Error| {
            [sqlstate::STATEMENT_COMPLETION_UNKNOWN, sqlstate::ADMIN_SHUTDOWN].contains(&error.code())
        };
        self.outstanding = match &submitted {
            Ok(Submission::Created(id)) => Some(Outstanding::Copy(Some(*id))),
            Err(error) if is_unknown(error) => Some(Outstanding::Copy(None)),
            Ok(Submission::Behind(_)) | Err(_) => None,
        };
        submitted
    }

    /// Whether the statement that has just failed had asked for the job of a copy.
    pub(in crate::session) fn is_copying(&self) -> bool {
        matches!(self.outstanding, Some(Outstanding::Copy(_)))
    }

    /// Stops that job. Returns the error for the client.
    pub(in crate::session) async fn stop_copy(&mut self, error: Error) -> Error {
        let Some(Outstanding::Copy(Some(id))) = self.outstanding.take() else {
            return error.detail("The copy may have begun.").hint("See SHOW JOBS.");
        };
        if planted::on(Bug::CopyOutlastsStatement) {
            return error;
        }
        match timeout(STOP_WITHIN, self.node.durable_jobs.abandon(id, None)).await {
            Ok(Ok(Standing::Committed)) => error.detail("The database had already been created."),
            Ok(Ok(_)) => error,
            Ok(Err(_)) | Err(_) => {
                let message = format!("job {} could not be stopped, and may still create the database", id.0);
                Error::new(sqlstate::STATEMENT_COMPLETION_UNKNOWN, message)
                    .detail(error.fields().message.clone())
            }
        }
    }
}

/// Waits until a job has ended, in any way.
async fn wait_for_end(jobs: &::jobs::Jobs, id: JobId) -> Result<()> {
    while jobs.wait(id).await.map_err(|error| from_txn(&error))?.state == State::Paused {
        sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Returns the warnings of the job when it has succeeded.
async fn wait_for_copy(jobs: &::jobs::Jobs, id: JobId) -> Result<Vec<Error>> {
    loop {
        let job = jobs.wait(id).await.map_err(|error| from_txn(&error))?;
        match (job.state, job.error, job.obstacle) {
            (State::Succeeded, ..) => return Ok(job.warnings),
            (State::Paused, _, None) => sleep(LOOK_EVERY).await,
            (State::Paused, _, Some(why)) => {
                return Err(Error::new(sqlstate::DISK_FULL, format!("could not write: {why}")));
            }
            (_, Some(error), _) => return Err(error.within(format!("job {}", id.0))),
            (_, None, _) => {
                return Err(Error::new(sqlstate::QUERY_CANCELED, format!("job {} was canceled", id.0)));
            }
        }
    }
}
