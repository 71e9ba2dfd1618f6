//! [`Failure`]: why a step of the worker has failed, and what follows from that.

use std::time::Duration;

use base::backoff::Backoff;
use catalog::streams::Lsn;
use datum::Error;
use txn::{FailureKind, RetryPause, RetryPolicy};

use crate::records::Step;

/// How a transaction is repeated after conflicts. Then the worker's attempt ends, and the user sees the error. An
/// unknown outcome ends it at once, because the transaction may have committed.
pub(super) const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: Some(31),
    also_after: &[FailureKind::LockTimeout],
    pause: RetryPause::Growing(Backoff { first: Duration::from_millis(1), max: Duration::from_millis(500) }),
};
/// An error may show a row, and its record is read often.
const TEXT_BYTES_MAX: usize = 4_000;

/// No failure ends the job.
pub(super) enum Failure {
    /// The claim is gone.
    Replaced,
    /// This cluster cannot do it now, or a local transaction is in the way.
    Cluster(Error),
    /// The publisher, or the way to it.
    Publisher(Error),
    /// The rows do not fit the tables, in this step if that is known.
    Rows(Error, Step),
}

impl From<jobs::Error> for Failure {
    fn from(error: jobs::Error) -> Failure {
        if error == jobs::Error::Replaced {
            return Failure::Replaced;
        }
        let error = error.into_sql();
        let is_passing =
            ["08006", "40", "53", "55P03", "57", "58", "72"].iter().any(|it| error.code().starts_with(*it));
        if is_passing && !error.fields().is_raised {
            Failure::Cluster(error)
        } else {
            Failure::Rows(error, Step::Other)
        }
    }
}

/// For local errors. Those of the publisher must not get here.
impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        jobs::Error::from(error).into()
    }
}

impl From<txn::Error> for Failure {
    fn from(error: txn::Error) -> Failure {
        jobs::Error::from(error).into()
    }
}

impl Failure {
    /// The same failure in the transaction with this commit.
    pub fn at(self, commit_lsn: Lsn) -> Failure {
        match self {
            Failure::Rows(error, _) => Failure::Rows(error, Step::Apply(commit_lsn.0)),
            other => other,
        }
    }

    pub fn cause(&self) -> Option<(&Error, Step)> {
        match self {
            Failure::Replaced => None,
            Failure::Cluster(error) | Failure::Publisher(error) => Some((error, Step::Other)),
            Failure::Rows(error, step) => Some((error, *step)),
        }
    }

    /// What the failure means for [`RETRIES`].
    pub fn kind(&self) -> FailureKind {
        match self {
            Failure::Cluster(error) => FailureKind::from(error),
            Failure::Replaced | Failure::Publisher(_) | Failure::Rows(..) => FailureKind::Other,
        }
    }

    /// Whether `disable_on_error` applies.
    pub fn is_about_data(&self) -> bool {
        matches!(self, Failure::Rows(..))
    }

    /// One line, with the position that SKIP needs.
    pub fn message(&self) -> String {
        let Some((error, step)) = self.cause() else { return String::new() };
        let message = cut(error.fields().message.clone());
        match step {
            Step::Apply(lsn) => format!("{message}, in the transaction finished at {}", Lsn(lsn)),
            Step::Copy | Step::Other => message,
        }
    }

    pub fn for_job(self) -> jobs::Error {
        match self.cause() {
            Some((error, _)) => jobs::Error::Interrupted(Error::new(error.code(), self.message())),
            None => jobs::Error::Replaced,
        }
    }
}

/// An error as psql would show it.
pub(super) fn described(error: &Error) -> String {
    let fields = error.fields();
    let mut text = format!("{}: {}", fields.code, cut(fields.message.clone()));
    for (title, part) in [("DETAIL", &fields.detail), ("HINT", &fields.hint), ("CONTEXT", &fields.context)] {
        if let Some(part) = part {
            text.push_str(&format!("\n{title}:  {}", cut(part.clone())));
        }
    }
    text
}

fn cut(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}
