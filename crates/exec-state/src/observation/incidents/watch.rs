//! The task that follows the waits of this node's sessions and logs the long ones, and the lines about deadlocks.
//!
//! A look asks the other nodes only for a statement that is older than [`LOOK_EVERY`] and waits, for a lock or for
//! another node, and less often the older it gets. While sessions are found waiting at other nodes, each look asks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::map::{HashMap, HashSet};
use datum::Error;
use datum::error::sqlstate;
use history::Execution;
use lock_waits::{Lock, Mode, Object};
use proto::BoxFuture;
use tokio::time::{Instant, sleep};

use super::log::{self, Level};
use super::survey::{FoundWait, LockNames, Suspect, last_statement};
use crate::basics::error::{conflict_of, is_retryable};
use crate::node::Node;
use crate::node::incident_budgets::Class;
use crate::session::SessionShared;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The longest pause between two looks, and the age at which the facts about a blocker are fetched again.
const REFRESH_AFTER: Duration = Duration::from_secs(1);
/// The pause after a look is so many times as long as the look, so that looks are rare where they are dear.
const PAUSE_FACTOR: u32 = 4;

/// What the task remembers between two looks.
struct Watch<'a> {
    node: &'a Node,
    looked_at: Instant,
    asked_at: Instant,
    /// The number of statements that had begun at the last look, if none was running then.
    quiet_at: Option<u64>,
    /// By process id.
    waits: HashMap<i32, Ongoing>,
}

/// A wait that the last look has seen.
struct Ongoing {
    statement: u64,
    object: Object,
    since: Instant,
    /// Its process id, and when it was described.
    blocker: Option<(i32, Instant)>,
    is_logged: bool,
}

impl Node {
    /// Follows the waits of this node's sessions for ever. Without it, no wait is logged and no blocker is known.
    pub fn watch_waits(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.incidents.is_watching.store(true, Ordering::Relaxed);
            let now = Instant::now();
            let mut watch = Watch {
                node: &self,
                looked_at: now,
                asked_at: now,
                quiet_at: None,
                waits: HashMap::default(),
            };
            loop {
                watch.look().await;
                for (class, lines) in self.incidents.lines.take_left_out() {
                    tracing::warn!(target: "failed_statement", class, lines, "lines were left out");
                }
                sleep((watch.looked_at.elapsed() * PAUSE_FACTOR).clamp(LOOK_EVERY, REFRESH_AFTER)).await;
            }
        })
    }

    /// Logs an error if it has made the session the victim of a deadlock, even if a retry will hide that from its client.
    /// Call it while the transaction has its locks: only then do the others of the cycle still wait.
    pub fn report_if_deadlock<'a>(
        &'a self,
        session: &'a SessionShared,
        error: &'a Error,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if error.code() != sqlstate::DEADLOCK_DETECTED
                || !is_retryable(error)
                || !self.incidents.is_watching.load(Ordering::Relaxed)
                || !self.incidents.lines.admit(Class::Deadlock, Duration::ZERO)
            {
                return;
            }
            let (cycle, lock) = match (conflict_of(error), session.txn()) {
                (Some(txn::Error::Deadlock { key }), Some(victim)) => {
                    let cycle = self.waits.graph(Some(victim)).await.0.cycle_of(victim);
                    let row = Lock { object: Object::Row(key.clone()), mode: Mode::Exclusive };
                    (cycle, Some(LockNames::new(self).describe(&row, session.database)))
                }
                _ => (error.fields().detail.clone(), None),
            };
            let pids: HashSet<i32> = cycle.as_deref().and_then(first_blocker).into_iter().collect();
            let blocker = self.describe_blockers(pids).await.into_values().next();
            session
                .watched
                .note_wait(session.watched.statement(), |seen| (seen.lock, seen.blocker) = (lock, blocker));
            self.log_running(session, (Class::Deadlock, Level::Error), "deadlock detected", cycle.as_deref());
        })
    }

    /// Writes a line about the statement that a session runs.
    fn log_running(&self, session: &SessionShared, kind: (Class, Level), text: &str, cycle: Option<&str>) {
        let took = self.time_since(session.read_activity(|activity| activity.query_start));
        let execution = Execution { statement: last_statement(session), ..Execution::default() };
        log::write(session, kind, text, &self.with_session(session, took, execution), cycle);
    }
}

/// The session that the victim has waited for. A verdict has its cycle only as text, which begins with the victim.
fn first_blocker(cycle: &str) -> Option<i32> {
    cycle.lines().next()?.rsplit_once("blocked by process ")?.1.trim_end_matches('.').parse().ok()
}

impl Watch<'_> {
    async fn look(&mut self) {
        let (node, now) = (self.node, Instant::now());
        let passed = now - std::mem::replace(&mut self.looked_at, now);
        // Idle sessions cost nothing. A Parse message does not count as a statement, but it can wait for a table.
        let begun = node.counters.statements.get();
        if self.quiet_at == Some(begun) && !node.waits.has_session_waits() {
            return;
        }
        let mut running = node.sessions();
        running.retain(|session| session.read_activity(|activity| activity.state == "active"));
        self.quiet_at = running.is_empty().then_some(begun);
        let suspects = node.suspects(running.iter());
        drop(running);
        let asks_others = node.incidents.has_remote_wait.swap(false, Ordering::Relaxed)
            || suspects.iter().any(|suspect| self.is_due(suspect));
        if asks_others {
            self.asked_at = now;
        }
        let mut found = node.find_waits(suspects, asks_others).await;
        for wait in &found {
            wait.suspect.session.watched.lock_wait_us.fetch_add(passed.as_micros() as u64, Ordering::Relaxed);
        }
        found.retain(|wait| self.age_of(&wait.suspect) >= LOOK_EVERY);
        self.follow(&found, passed);
        if asks_others {
            self.find_blockers(&found).await;
        }
        found.iter().for_each(|wait| self.log_if_long(&wait.suspect));
    }

    fn age_of(&self, suspect: &Suspect) -> Duration {
        self.node.time_since(suspect.session.read_activity(|activity| activity.query_start))
    }

    /// Whether this statement is a reason to ask the other nodes now.
    fn is_due(&self, suspect: &Suspect) -> bool {
        let age = self.age_of(suspect);
        let is_known =
            self.waits.get(&suspect.session.pid).is_some_and(|wait| wait.statement == suspect.statement);
        age >= LOOK_EVERY
            && ((suspect.waits_here && !is_known) || self.asked_at.elapsed() >= (age / 2).min(REFRESH_AFTER))
    }

    /// Notes which waits have begun, go on and have ended.
    fn follow(&mut self, found: &[FoundWait], passed: Duration) {
        let (mut earlier, mut names) = (std::mem::take(&mut self.waits), LockNames::new(self.node));
        for FoundWait { suspect, lock, .. } in found {
            let (session, statement) = (&suspect.session, suspect.statement);
            let is_same = |wait: &Ongoing| wait.statement == statement && wait.object == lock.object;
            let known = earlier
                .get(&session.pid)
                .is_some_and(is_same)
                .then(|| earlier.remove(&session.pid))
                .flatten();
            let name = known.is_none().then(|| names.describe(lock, session.database));
            session.watched.note_wait(statement, |seen| {
                seen.waited += passed;
                if name.is_some() {
                    (seen.lock, seen.blocker) = (name, None);
                }
            });
            let (object, since) = (lock.object.clone(), self.looked_at);
            let wait = known.unwrap_or(Ongoing { statement, object, since, blocker: None, is_logged: false });
            self.waits.insert(session.pid, wait);
        }
        *self.node.incidents.waits_since.lock() =
            self.waits.iter().map(|(pid, wait)| (*pid, wait.since)).collect();
        for (session, wait) in earlier {
            if wait.is_logged && self.node.incidents.lines.admit(Class::LockWait, Duration::ZERO) {
                let lock_wait_ms = wait.since.elapsed().as_micros() as f64 / 1000.0;
                tracing::info!(target: "lock_wait", session, lock_wait_ms, "no longer waiting for a lock");
            }
        }
    }

    /// Describes the blockers that are new, or whose facts are old.
    async fn find_blockers(&mut self, found: &[FoundWait]) {
        let mut wanted: Vec<(&Suspect, i32)> = Vec::new();
        for FoundWait { suspect, blocker, .. } in found {
            let (Some(wait), Some(pid)) = (self.waits.get_mut(&suspect.session.pid), *blocker) else {
                continue;
            };
            if wait.blocker.is_none_or(|(known, at)| known != pid || at.elapsed() >= REFRESH_AFTER) {
                wait.blocker = Some((pid, self.looked_at));
                wanted.push((suspect, pid));
            }
        }
        let pids: HashSet<i32> = wanted.iter().map(|(_, pid)| *pid).collect();
        let blockers = self.node.describe_blockers(pids).await;
        for (suspect, pid) in wanted {
            suspect
                .session
                .watched
                .note_wait(suspect.statement, |seen| seen.blocker = blockers.get(&pid).cloned());
        }
    }

    fn log_if_long(&mut self, suspect: &Suspect) {
        let session = &suspect.session;
        let Some(wait) = self.waits.get_mut(&session.pid).filter(|wait| !wait.is_logged) else { return };
        let waited = wait.since.elapsed();
        if waited >= session.deadlock_timeout()
            && session.change_settings(|settings| settings.is_on("log_lock_waits"))
            && session.watched.statement() == suspect.statement
        {
            wait.is_logged = true;
            if self.node.incidents.lines.admit(Class::LockWait, waited) {
                self.node.log_running(
                    session,
                    (Class::LockWait, Level::Log),
                    "still waiting for a lock",
                    None,
                );
            }
        }
    }
}
