//! Runs the command of an entry in a new session of its role, as a client would (CR1).

use datum::error::sqlstate;
use datum::{Error, Result};
use exec::cancel::Reason;
use exec::{ClientGone, Completion, Field, Format, Rows, Session, Severity, Sink, Startup};

use crate::planted::{self, Bug};
use crate::run::RunTask;
use crate::tables::Started;

/// The application name of the session, and what the audit log has in place of a client's address.
const NAME: &str = "pg_cron";

/// Returns what the last statement has answered.
pub async fn run(task: &RunTask, started: &Started, (pid, secret): (i32, i32)) -> Result<String> {
    let node = &task.service.node;
    let catalog = task.service.catalog().await.map_err(jobs::Error::into_sql)?;
    let (Some(role), Some(database)) =
        (catalog.role_by_id(started.role), catalog.database_by_id(started.database))
    else {
        return Err(gone());
    };
    let startup = Startup {
        user: role.name.clone(),
        database: database.name.clone(),
        settings: vec![("application_name".to_owned(), NAME.to_owned())],
        peer: NAME.to_owned(),
        ..Startup::default()
    };
    let mut session = Session::open(node.clone(), startup, pid, secret).await?;
    // The login goes by names, and one of them may have passed to another role or database meanwhile.
    if session.shared().identity().session.id != started.role || session.shared().database != started.database
    {
        return Err(gone());
    }
    if !planted::on(Bug::CronRunOutlastsClaim) {
        session.work_for(task.claim.clone());
    }
    let (cancel, mut answer) = (session.cancel_handle(), Answer::default());
    let mut result = {
        let mut work = std::pin::pin!(async {
            session.announce_login(&mut answer).await?;
            session.simple(&started.command, &mut answer).await.map(drop)
        });
        let finished = task.canceled.run_until_cancelled(work.as_mut()).await;
        match finished {
            Some(result) => result,
            None => {
                // A commit that is under way still tells its outcome.
                cancel.terminate(Reason::Terminate);
                work.await
            }
        }
    };
    if result.is_ok() && !session.is_outside_transaction() {
        let message = "the command has left a transaction open, which was rolled back";
        result = Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message));
    }
    session.close().await;
    result.map(|()| answer.last)
}

fn gone() -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, "the role or the database of the job was dropped or renamed")
}

/// Keeps the tag of the last statement, or the number of its rows. It drops the rows and the notices.
#[derive(Default)]
struct Answer {
    /// The rows of the current statement, if that returns any.
    rows: Option<usize>,
    last: String,
}

impl Sink for Answer {
    fn fields(&mut self, _: &[Field], _: &[Format]) -> std::result::Result<(), ClientGone> {
        self.rows = Some(0);
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> std::result::Result<(), ClientGone> {
        *self.rows.get_or_insert(0) += rows.count();
        Ok(())
    }

    fn complete(&mut self, completion: &Completion) {
        self.last = match (self.rows.take(), completion) {
            (Some(1), _) => "1 row".to_owned(),
            (Some(count), _) => format!("{count} rows"),
            (None, Completion::Done(tag)) => tag.clone(),
            (None, _) => String::new(),
        };
    }

    fn notice(&mut self, _: Severity, _: &Error) {}

    fn parameter(&mut self, _: &str, _: &str) {}

    fn notification(&mut self, _: i32, _: &str, _: &str) {}

    fn copy_in(&mut self, _: bool, _: usize) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_out(&mut self, _: bool, _: usize) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_rows(&mut self, _: &[u8], _: &[usize]) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }

    fn copy_done(&mut self) -> std::result::Result<(), ClientGone> {
        Err(ClientGone)
    }
}
