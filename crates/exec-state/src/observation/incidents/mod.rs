//! What a node tells about statements that fail, are slow or wait for locks: lines of its log, and records of its history.
//!
//! ```text
//!   a statement ends ─────────────────────────┐
//!   a deadlock ───────────────────────────────┼─► budget.rs ─► log.rs, history
//!   watch.rs ─► survey.rs: who waits for whom ┘
//!      └─► Watched: the last wait of each session, for the report at the end of its statement
//! ```
//!
//! A wait tells nobody that it begins, and may be at another node. So one task looks at the running statements ten times
//! a second, and a statement pays nothing for that. Waits are known only as exactly as these looks allow.
//!
//! The rules for secrets are those of [`crate::node::telemetry`].

mod log;
pub(crate) mod survey;
mod watch;

use std::time::Duration;

use datum::Error;
use datum::error::sqlstate;
use history::{Execution, Record};

use self::log::Level;
use crate::node::Node;
use crate::node::incident_budgets::Class;
use crate::session::SessionShared;
use crate::session::watched::SeenWait;

/// The history keeps the statements that take this long.
pub const SLOW: Duration = Duration::from_secs(1);

impl Node {
    /// A statement has failed, or was slow. `describe` gives the fields about the statement itself, and the plan if its
    /// argument is true. It is called only if a limit of the rate lets the statement pass.
    pub fn report_statement(
        &self,
        session: &SessionShared,
        took: Duration,
        error: Option<&Error>,
        describe: &dyn Fn(bool) -> Execution,
    ) {
        let (class, message) = error.map_or((Class::Slow, ""), |error| classify(session, error, took));
        let level = match error.map(Error::code) {
            Some(sqlstate::TRANSACTION_TIMEOUT | sqlstate::ADMIN_SHUTDOWN) => Level::Fatal,
            _ => Level::Error,
        };
        // Without its statement, the line of an ordinary error would say nothing.
        let is_logged = error.is_some()
            && (class != Class::Error || log::shows_statement(session, level))
            && self.incidents.lines.admit(class, took);
        let kept_as = if class == Class::Error && took >= SLOW { Class::Slow } else { class };
        let is_kept = self.keeps_history() && self.incidents.records.admit(kept_as, took);
        if !is_logged && !is_kept {
            return;
        }
        let sqlstate = error.map(|error| error.code().to_owned());
        let execution = self.with_session(session, took, Execution { sqlstate, ..describe(is_kept) });
        if is_logged {
            log::write(session, (class, level), message, &execution, None);
        }
        if is_kept {
            self.record(Record::Execution(execution));
        }
    }

    /// A session ends with this error between two statements. Logs it if its transaction has reached a time limit.
    pub fn report_session_end(&self, session: &SessionShared, error: &Error) {
        let took = self.time_since(session.began());
        let (class, message) = classify(session, error, took);
        if class == Class::Timeout && self.incidents.lines.admit(class, took) {
            let statement = survey::last_statement(session);
            let sqlstate = Some(error.code().to_owned());
            let execution =
                self.with_session(session, took, Execution { statement, sqlstate, ..Execution::default() });
            log::write(session, (class, Level::Fatal), message, &execution, None);
        }
    }

    /// Adds what the session knows about its current statement.
    fn with_session(&self, session: &SessionShared, took: Duration, execution: Execution) -> Execution {
        let SeenWait { waited, lock, blocker, .. } = session.watched.current_wait();
        Execution {
            at: self.now(),
            duration_us: took.as_micros() as u64,
            client: session.client(),
            lock_wait_us: waited.min(took).as_micros() as u64,
            lock,
            blocker,
            ..execution
        }
    }
}

/// The class of an error, and the message of its line.
fn classify(session: &SessionShared, error: &Error, took: Duration) -> (Class, &'static str) {
    const FAILED: &str = "statement failed";
    let is_timeout = error.fields().message.ends_with(" timeout");
    let is_late = || session.rare_settings().lock_timeout.is_some_and(|limit| took >= limit);
    match error.code() {
        // A routine can raise each code.
        _ if error.fields().is_raised => (Class::Error, FAILED),
        sqlstate::QUERY_CANCELED if is_timeout => (Class::Timeout, "statement timeout"),
        sqlstate::QUERY_CANCELED => (Class::Cancel, "statement cancelled"),
        sqlstate::LOCK_NOT_AVAILABLE if is_timeout || is_late() => (Class::Timeout, "lock timeout"),
        sqlstate::TRANSACTION_TIMEOUT => (Class::Timeout, "transaction timeout"),
        sqlstate::IDLE_IN_TRANSACTION_SESSION_TIMEOUT => (Class::Timeout, "idle-in-transaction timeout"),
        sqlstate::DEADLOCK_DETECTED => (Class::Deadlock, FAILED),
        // A role that keeps running into its limit must not hide a full disk.
        sqlstate::CONFIGURATION_LIMIT_EXCEEDED => (Class::Error, FAILED),
        code if ["40003", "53", "57", "58", "XX"].iter().any(|class| code.starts_with(class)) => {
            (Class::Fault, FAILED)
        }
        _ => (Class::Error, FAILED),
    }
}
