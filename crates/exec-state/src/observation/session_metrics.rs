//! The metrics of sessions that the alerts need: errors by their cause, waits for locks, and the oldest work.
//!
//! A statement that succeeds does nothing for them. All but the errors are computed when the metrics are read.

use std::time::Duration;

use datum::Error;
use datum::error::sqlstate;

use crate::node::Node;

/// Programs that keep one transaction open for all their work, by their application_name.
const DUMP_PROGRAMS: [&str; 2] = ["pg_dump", "pg_restore"];

impl Node {
    /// Counts an error that a client gets.
    pub fn count_shown_error(&self, error: &Error) {
        let [client, conflict, canceled, resources, unavailable, internal] =
            &self.counters.session_metrics.errors;
        let cause = match error.code() {
            _ if error.fields().is_raised => client,
            sqlstate::SERIALIZATION_FAILURE | sqlstate::DEADLOCK_DETECTED => conflict,
            sqlstate::QUERY_CANCELED
            | sqlstate::LOCK_NOT_AVAILABLE
            | sqlstate::TRANSACTION_TIMEOUT
            | sqlstate::ADMIN_SHUTDOWN => canceled,
            sqlstate::INSUFFICIENT_RESOURCES | sqlstate::DISK_FULL | sqlstate::OUT_OF_MEMORY => resources,
            sqlstate::CANNOT_CONNECT_NOW | sqlstate::STATEMENT_COMPLETION_UNKNOWN => unavailable,
            sqlstate::IO_ERROR => internal,
            code if code.starts_with("XX") => internal,
            _ => client,
        };
        cause.inc();
    }

    /// Brings the metrics of the open sessions up to date.
    pub fn update_session_metrics(&self) {
        let gauge = |name: &'static str, help: &'static str, value: f64| {
            self.metrics.float_gauge(name, &[], help).set(value);
        };
        let counts = self.session_counts();
        gauge("sql_sessions_active", "Sessions that run a statement.", f64::from(counts.active));
        gauge("sql_sessions_waiting", "Sessions that wait for a lock.", f64::from(counts.waiting));
        let help = "The longest of the waits for locks that go on.";
        gauge("sql_longest_lock_wait_seconds", help, counts.longest_lock_wait.as_secs_f64());

        let (transaction, statement) = self.oldest_ordinary_work();
        let help = "Age of the oldest open transaction, without work that is expected to be long.";
        gauge("sql_oldest_transaction_seconds", help, transaction.as_secs_f64());
        let help = "Age of the oldest running statement, without work that is expected to be long.";
        gauge("sql_oldest_statement_seconds", help, statement.as_secs_f64());

        let ended = *self.counters.session_metrics.ended_lock_wait.lock();
        let open: Duration = self.sessions().iter().map(|session| session.lock_wait_total()).sum();
        let help = "Time that statements have waited for locks.";
        self.metrics.counter("sql_lock_wait_seconds_total", &[], help).raise_to((ended + open).as_secs());
    }

    /// The ages of the oldest transaction and statement. Replication, dumps and the statements that are jobs or wait for
    /// one do not count: they take hours when all is well, and would hide a forgotten transaction behind them.
    fn oldest_ordinary_work(&self) -> (Duration, Duration) {
        let jobs = self.jobs_here().into_iter().filter(|job| job.ended.is_none());
        let with_job: Vec<i32> = jobs.filter_map(|job| job.session).map(|(pid, _)| pid).collect();
        let (mut transaction, mut statement) = (Duration::ZERO, Duration::ZERO);
        for session in self.sessions() {
            let Some((is_active, began)) = session.busy_since() else { continue };
            let (awaits_job, query_start, xact_start) =
                session.read_activity(|it| (it.awaits_job, it.query_start, it.xact_start));
            // A failed block without a savepoint holds nothing.
            let holds_nothing = !is_active && xact_start.is_none();
            if awaits_job
                || holds_nothing
                || session.connection.is_replication
                || with_job.contains(&session.pid)
                || DUMP_PROGRAMS.contains(&session.client().application.as_str())
            {
                continue;
            }
            transaction = transaction.max(self.time_since(began));
            if is_active {
                statement = statement.max(self.time_since(query_start));
            }
        }
        (transaction, statement)
    }
}
