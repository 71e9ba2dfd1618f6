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
//! The rules for secrets are those of [`crate::telemetry`].

mod budget;
mod log;
pub(crate) mod survey;
mod watch;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::map::HashMap;
use datum::Error;
use datum::error::sqlstate;
use history::{Blocker, Execution, Record};
use parking_lot::Mutex;
use tokio::time::Instant;

use self::budget::{Budgets, Class};
use self::log::Level;
use crate::node::Node;
use crate::state::SessionShared;

/// The history keeps the statements that take this long.
pub const SLOW: Duration = Duration::from_secs(1);

/// The part of a [`Node`].
#[derive(Default)]
pub(crate) struct Incidents {
    lines: Budgets,
    records: Budgets,
    /// [`Node::watch_waits`] runs.
    is_watching: AtomicBool,
    /// The last look has found a session that waits at another node.
    has_remote_wait: AtomicBool,
    /// When each wait that goes on was first seen, by process id.
    pub(crate) waits_since: Mutex<HashMap<i32, Instant>>,
}

/// The part of a session.
#[derive(Default)]
pub struct Watched {
    /// Counts its statements. Only the session writes it.
    statement: AtomicU64,
    query_id: AtomicU64,
    is_copying: AtomicBool,
    lock_wait_us: AtomicU64,
    last_wait: Mutex<Option<Box<SeenWait>>>,
}

/// The waits of one statement. The lock and the blocker are the last ones.
#[derive(Clone, Default)]
struct SeenWait {
    statement: u64,
    waited: Duration,
    lock: Option<String>,
    blocker: Option<Blocker>,
}

impl Watched {
    /// A statement begins. Its fingerprint is 0 if it has none yet.
    #[inline]
    pub fn begin(&self, query_id: u64) {
        self.statement.store(self.statement.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        self.query_id.store(query_id, Ordering::Relaxed);
    }

    /// The fingerprint of the current or last statement.
    pub fn query_id(&self) -> u64 {
        self.query_id.load(Ordering::Relaxed)
    }

    /// Says whether a COPY FROM takes data. Its calls to other nodes are not counted, so it may always wait there.
    pub fn set_copying(&self, is_copying: bool) {
        self.is_copying.store(is_copying, Ordering::Relaxed);
    }

    fn statement(&self) -> u64 {
        self.statement.load(Ordering::Relaxed)
    }

    fn note_wait(&self, statement: u64, change: impl FnOnce(&mut SeenWait)) {
        let mut last = self.last_wait.lock();
        if last.as_ref().is_some_and(|seen| seen.statement != statement) {
            *last = None;
        }
        change(last.get_or_insert_with(|| Box::new(SeenWait { statement, ..SeenWait::default() })));
    }

    fn current_wait(&self) -> SeenWait {
        let last = self.last_wait.lock();
        last.as_deref().filter(|seen| seen.statement == self.statement()).cloned().unwrap_or_default()
    }
}

impl SessionShared {
    /// For how long its statements were seen to wait for locks. Each look that finds a wait adds the time since the
    /// look before, so the sum is right for many short waits, but not the part of one of them.
    #[inline]
    pub fn lock_wait_total(&self) -> Duration {
        Duration::from_micros(self.watched.lock_wait_us.load(Ordering::Relaxed))
    }
}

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

    /// The time since a moment of [`Node::now`].
    pub fn time_since(&self, moment: i64) -> Duration {
        Duration::from_micros(u64::try_from(self.now().saturating_sub(moment)).unwrap_or(0))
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
