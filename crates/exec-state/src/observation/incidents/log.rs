//! The lines of the log about failed statements and waits for locks.

use history::Execution;

use crate::node::incident_budgets::Class;
use crate::session::SessionShared;

/// The levels that PostgreSQL gives these lines, in the order that `log_min_error_statement` has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Error,
    /// A wait for a lock.
    Log,
    /// The end of a session.
    Fatal,
}

/// Whether the session's `log_min_error_statement` lets a line of this level have statements.
pub(super) fn shows_statement(session: &SessionShared, level: Level) -> bool {
    match session.change_settings(|settings| settings.get("log_min_error_statement")).as_deref() {
        Some("panic") => false,
        Some("fatal") => level == Level::Fatal,
        Some("log") => level != Level::Error,
        _ => true,
    }
}

/// Writes one line. `cycle` has the waits of a deadlock.
pub(super) fn write(
    session: &SessionShared,
    (class, level): (Class, Level),
    text: &str,
    execution: &Execution,
    cycle: Option<&str>,
) {
    let Execution { client, blocker, .. } = execution;
    let (blocker, has_statements) = (blocker.as_ref(), shows_statement(session, level));
    let millis = |micros: u64| micros as f64 / 1000.0;
    let blocker_age = blocker.and_then(|it| u64::try_from(execution.at.saturating_sub(it.xact_start?)).ok());
    // The target and the level of an event must be constants.
    macro_rules! write_line {
        ($target:expr, $level:expr) => {
            tracing::event!(
                target: $target,
                $level,
                sqlstate = execution.sqlstate.as_deref(),
                duration_ms = millis(execution.duration_us),
                session = client.pid,
                user = client.user.as_str(),
                database = client.database.as_str(),
                application = client.application.as_str(),
                statement = has_statements.then_some(execution.statement.as_str()),
                lock = execution.lock.as_deref(),
                lock_wait_ms = (execution.lock_wait_us > 0).then(|| millis(execution.lock_wait_us)),
                blocker = blocker.map(|it| it.client.pid),
                blocker_user = blocker.map(|it| it.client.user.as_str()),
                blocker_application = blocker.map(|it| it.client.application.as_str()),
                blocker_state = blocker.map(|it| it.state.as_str()),
                blocker_transaction_ms = blocker_age.map(millis),
                blocker_statement = blocker.filter(|_| has_statements).map(|it| it.statement.as_str()),
                cycle = cycle,
                "{}",
                text
            )
        };
    }
    match class {
        Class::LockWait => write_line!("lock_wait", tracing::Level::WARN),
        Class::Timeout | Class::Deadlock | Class::Fault => {
            write_line!("failed_statement", tracing::Level::WARN)
        }
        Class::Cancel | Class::Error | Class::Slow => write_line!("failed_statement", tracing::Level::INFO),
    }
}
