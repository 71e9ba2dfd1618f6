//! Advisory locks as mutexes. No two sessions are served while they hold conflicting locks (AL1), a holder's writes do
//! not follow the next holder (AL2, AL4), and in the end each lock can be taken (AL6).
//!
//! A holder reads a counter and writes the next number without a check, so nothing but the lock keeps the numbers apart.
//! At each node a *keeper* holds one lock for as long as it can, and the clients try to take that from it.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, join_all};

use super::{Workload, linger, number};
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Rows, Session};
use crate::time;

/// The first number of each lock. Other workloads have locks too.
const CLASS: u32 = 70;
/// One lock for each of four keepers, and two that the clients pass around.
const LOCKS: u64 = 6;
/// A node answers this even while it is cut off.
const PING: &str = "SHOW application_name";

/// The workload of advisory locks.
#[derive(Default)]
pub struct Advisory {
    tenures: RefCell<Vec<Tenure>>,
    /// The numbers whose writes were acknowledged, by lock.
    numbers: RefCell<BTreeSet<(u64, u64)>>,
}

/// A time in which a session has certainly held a lock.
#[derive(Clone, Copy, Debug)]
struct Tenure {
    lock: u64,
    is_shared: bool,
    /// When the grant arrived.
    from: Duration,
    /// When the last statement was sent that succeeded.
    to: Duration,
}

impl Advisory {
    /// Returns the position of the new tenure, if the session has got the lock.
    async fn lock(&self, session: &Session, function: &str, lock: u64) -> Result<Option<usize>, Failure> {
        let rows = session.ask(&format!("SELECT {function}({CLASS}, {lock})")).await?;
        if rows.concat() == ["f"] {
            return Ok(None);
        }
        let mut tenures = self.tenures.borrow_mut();
        tenures.push(Tenure {
            lock,
            is_shared: function.ends_with("_shared"),
            from: time::now(),
            to: time::now(),
        });
        Ok(Some(tenures.len() - 1))
    }

    /// Runs a statement of a holder.
    async fn ask(&self, session: &Session, tenure: usize, sql: &str) -> Result<Rows, Failure> {
        let sent = time::now();
        let rows = session.ask(sql).await?;
        self.tenures.borrow_mut()[tenure].to = sent;
        Ok(rows)
    }

    async fn use_lock(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let (function, lock) = match rng.below(6) {
            0 | 1 => ("pg_try_advisory_lock", rng.below(LOCKS)),
            2 => ("pg_advisory_lock_shared", LOCKS - 1 - rng.below(2)),
            _ => ("pg_advisory_lock", LOCKS - 1 - rng.below(2)),
        };
        session.ask("SET lock_timeout = '1s'").await?;
        if let Some(tenure) = self.lock(session, function, lock).await? {
            linger(rng, 40).await;
            if !function.ends_with("_shared") {
                self.take_number(session, tenure, lock).await?;
            }
            self.ask(session, tenure, "SELECT pg_advisory_unlock_all()").await?;
        }
        session.ask("RESET lock_timeout").await.map(drop)
    }

    async fn take_number(&self, session: &Session, tenure: usize, lock: u64) -> Result<(), Failure> {
        let last = self.ask(session, tenure, &format!("SELECT n FROM advised WHERE k = {lock}")).await?;
        let next = number::<u64>(&last)? + 1;
        let write = format!("UPDATE advised SET n = {next} WHERE k = {lock}");
        // The commit of one row, of one range, and of two.
        let sql = match session.rng.below(3) {
            0 => write,
            1 => format!("BEGIN; {write}; COMMIT"),
            _ => format!("BEGIN; {write}; UPDATE advised SET n = {next} WHERE k = {}; COMMIT", LOCKS + lock),
        };
        self.ask(session, tenure, &sql).await?;
        if !self.numbers.borrow_mut().insert((lock, next)) {
            return Err(Failure::Wrong(format!(
                "two holders of advisory lock {lock} took the number {next}"
            )));
        }
        Ok(())
    }

    /// The keeper of a node.
    async fn keep(&self, shared: &Shared, node: Host, rng: Rng) {
        let goes_on = || matches!(shared.phase.get(), Phase::Setup | Phase::Faults);
        while goes_on() {
            linger(&rng, 100).await;
            let opening = Session::open("keeper", &shared.network, node, rng.child(), shared.journal.clone());
            let Some(session) = opening.await else { continue };
            // It must outlast a pause of its node.
            let session = session.patient(Duration::from_secs(25));
            if let Ok(Some(tenure)) = self.lock(&session, "pg_try_advisory_lock", node as u64).await {
                while goes_on() && self.ask(&session, tenure, PING).await.is_ok() {
                    linger(&rng, 500).await;
                }
            }
            session.hang_up();
        }
    }
}

impl Workload for Advisory {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS advised (k int PRIMARY KEY, n int NOT NULL)".to_owned(),
            format!("INSERT INTO advised SELECT generate_series(0, {}), 0 ON CONFLICT DO NOTHING", 2 * LOCKS),
            format!("ALTER TABLE advised SPLIT AT VALUES (0), ({LOCKS})"),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            self.use_lock(session).await.map_err(|failure| {
                // The session may still hold the lock.
                session.hang_up();
                if matches!(failure, Failure::Wrong(_)) { failure } else { Failure::Silence }
            })
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            join_all((0..shared.nodes).map(|node| self.keep(shared, node, rng.child()))).await;
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE advised SPLIT AT VALUES ({})", rng.below(2 * LOCKS))
    }

    fn final_statements(&self) -> Vec<String> {
        (0..LOCKS).map(|lock| format!("SELECT pg_advisory_xact_lock({CLASS}, {lock})")).collect()
    }

    fn check(&self, _: &[Rows]) -> Result<(), String> {
        let tenures = self.tenures.borrow();
        for (at, one) in tenures.iter().enumerate() {
            let conflicts = |other: &&Tenure| {
                let overlaps = one.from.max(other.from) < one.to.min(other.to);
                overlaps && one.lock == other.lock && !(one.is_shared && other.is_shared)
            };
            if let Some(other) = tenures[..at].iter().find(conflicts) {
                return Err(format!("two sessions held an advisory lock at once: {other:?} and {one:?}"));
            }
        }
        Ok(())
    }
}
