//! [`Error`]: why a runner has stopped, and what becomes of its job.

use datum::error::sqlstate;
use futures::FutureExt as _;
use proto::error::Class;
use serde::{Deserialize, Serialize};

/// The result of a step of a job.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a runner has stopped.
#[derive(Clone, Debug, PartialEq)]
pub enum Error {
    /// Its claim is gone: another node has taken over, or the job was paused or cancelled.
    Replaced,
    /// The cluster cannot do the work now. The job tries again for as long as it takes.
    Interrupted(datum::Error),
    /// Something outside of the cluster has failed. The job tries again a few times, and then fails.
    External(datum::Error),
    /// The job fails.
    Failed(datum::Error),
}

/// The message of [`replaced`].
const REPLACED: &str = "the job is no longer run by this node";

/// [`Error::Replaced`] as it leaves a transaction, which may belong to another crate.
pub(crate) fn replaced() -> txn::Error {
    txn::Error::User(datum::Error::new(sqlstate::QUERY_CANCELED, REPLACED))
}

/// A bug in a worker fails its job. Otherwise the claim would stay with a task that is gone.
pub(crate) async fn without_panic<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let caught = std::panic::AssertUnwindSafe(work).catch_unwind().await;
    caught.unwrap_or_else(|_| {
        Err(datum::Error::internal("the job has met a bug; see the log of its node").into())
    })
}

/// A user's mistake.
pub(crate) fn refused(code: &'static str, message: String) -> txn::Error {
    txn::Error::User(datum::Error::new(code, message))
}

impl Error {
    /// The error for a statement that has done such work itself.
    pub fn into_sql(self) -> datum::Error {
        match self {
            Error::Replaced => datum::Error::new(sqlstate::QUERY_CANCELED, REPLACED),
            Error::Interrupted(error) | Error::External(error) | Error::Failed(error) => error,
        }
    }
}

impl From<datum::Error> for Error {
    fn from(error: datum::Error) -> Error {
        match error.code() {
            sqlstate::QUERY_CANCELED if error.fields().message == REPLACED => Error::Replaced,
            sqlstate::SERIALIZATION_FAILURE
            | sqlstate::DEADLOCK_DETECTED
            | sqlstate::STATEMENT_COMPLETION_UNKNOWN
            | sqlstate::LOCK_NOT_AVAILABLE
            | sqlstate::CANNOT_CONNECT_NOW
            | sqlstate::DISK_FULL => Error::Interrupted(error),
            sqlstate::OUT_OF_MEMORY => Error::External(error),
            _ => Error::Failed(error),
        }
    }
}

impl From<txn::Error> for Error {
    fn from(error: txn::Error) -> Error {
        let code = match (&error, error.class()) {
            (txn::Error::User(error), _) => return error.clone().into(),
            (txn::Error::BelowGc { .. }, _) => sqlstate::SNAPSHOT_TOO_OLD,
            (txn::Error::TooLarge { .. }, _) => sqlstate::PROGRAM_LIMIT_EXCEEDED,
            (txn::Error::DiskFull, _) => sqlstate::DISK_FULL,
            (txn::Error::Locked { .. }, _) => sqlstate::LOCK_NOT_AVAILABLE,
            (_, Class::RetryTransaction) => sqlstate::SERIALIZATION_FAILURE,
            (_, Class::Unknown) => sqlstate::STATEMENT_COMPLETION_UNKNOWN,
            (_, Class::Corrupt) => sqlstate::DATA_CORRUPTED,
            (_, Class::User) => sqlstate::INTERNAL_ERROR,
            _ => sqlstate::CANNOT_CONNECT_NOW,
        };
        datum::Error::new(code, error.to_string()).into()
    }
}

/// An SQL error or warning in a stored record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    code: String,
    message: String,
    detail: Option<String>,
    hint: Option<String>,
    /// The schema, table, column, data type and constraint.
    names: [Option<String>; 5],
}

impl From<&datum::Error> for Problem {
    fn from(error: &datum::Error) -> Problem {
        let fields = error.fields().clone();
        Problem {
            code: fields.code.to_owned(),
            message: fields.message,
            detail: fields.detail,
            hint: fields.hint,
            names: [fields.schema, fields.table, fields.column, fields.data_type, fields.constraint],
        }
    }
}

impl From<&Problem> for datum::Error {
    fn from(problem: &Problem) -> datum::Error {
        let Problem { code, message, detail, hint, names } = problem.clone();
        let [schema, table, column, data_type, constraint] = names;
        let code = sqlstate::intern(&code).unwrap_or(sqlstate::INTERNAL_ERROR);
        let named =
            datum::error::Fields { schema, table, column, data_type, constraint, ..Default::default() };
        datum::error::Fields { code, message, detail, hint, ..named }.into()
    }
}
