//! LOCK TABLE as a mutex, beside writers and DDL. While a transaction that commits holds the lock, nobody else holds it
//! and commits, and nobody writes the table.
//!
//! The holders do not read the table, so nothing but the lock keeps the others out.

use std::cell::{Cell, OnceCell, RefCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;
use tokio::time::sleep;

use super::{Workload, linger};
use crate::net::Host;
use crate::session::{Failure, Outcome, Rows, Session};

const MODES: [&str; 4] = ["SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"];
/// Long enough for other nodes to take the holder's node for dead.
const LONG_HOLD: Duration = Duration::from_secs(12);
/// The time in which the fault `ambush` cuts its target off.
const AMBUSH_WITHIN: Duration = Duration::from_millis(5);
/// Long enough for a node that was cut off to return.
const RETURN: Duration = Duration::from_secs(10);

/// The workload that uses LOCK TABLE as a mutex.
#[derive(Default)]
pub struct TableLock {
    /// Whether a lock is held for long most of the time. Then few transactions run, but many faults meet a holder.
    is_slow: OnceCell<bool>,
    /// A client is in such a transaction.
    is_held_long: Cell<bool>,
    /// Its node, during [`LONG_HOLD`].
    target: Cell<Option<Host>>,
    /// That node was cut off at once. Then the other clients only write rows: a stronger lock would lift the holder's
    /// barrier, and so hide whether the writers respect it.
    is_ambushed: Cell<bool>,
    /// Orders what the clients have seen.
    events: Cell<u64>,
    /// From the answer to LOCK TABLE until COMMIT was sent, for those that committed.
    holders: RefCell<Vec<Interval>>,
    /// From the first statement of a write until its commit was acknowledged.
    writes: RefCell<Vec<Interval>>,
}

#[derive(Debug)]
struct Interval {
    client: &'static str,
    what: String,
    from: u64,
    to: u64,
}

impl TableLock {
    fn event(&self) -> u64 {
        self.events.replace(self.events.get() + 1)
    }

    async fn hold(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let mode = MODES[rng.below(MODES.len() as u64) as usize];
        let work = async || {
            session.ask("SET LOCAL lock_timeout = '4s'").await?;
            if rng.below(6) == 0 {
                // An upgrade.
                session.ask("SELECT FROM locked LIMIT 0").await?;
            }
            session.ask(&format!("LOCK TABLE locked IN {mode} MODE")).await?;
            let from = self.event();
            let writes = rng.below(2) == 0;
            if writes {
                session.ask("SELECT count(*) FROM lock_tally").await?;
            }
            if *self.is_slow.get_or_init(|| rng.below(3) > 0) && !self.is_held_long.replace(true) {
                self.hold_long(session, from).await;
                self.is_held_long.set(false);
            }
            sleep(Duration::from_millis(rng.below(80))).await;
            if writes {
                // If another client has changed the row meanwhile, the transaction is replayed.
                session.ask("UPDATE lock_tally SET n = n + 1 WHERE k = 0").await?;
                sleep(Duration::from_millis(rng.below(80))).await;
            }
            Ok(Interval { client: session.client, what: mode.to_owned(), from, to: self.event() })
        };
        let (outcome, held) = session.transact(work).await;
        let held = held?;
        if outcome == Outcome::Done {
            self.holders.borrow_mut().push(held);
        }
        Ok(())
    }

    /// If a writer gets in, the holder's node is cut off. The holder then tries to commit when it has returned.
    async fn hold_long(&self, session: &Session, from: u64) {
        self.target.set(Some(session.node()));
        sleep(AMBUSH_WITHIN).await;
        self.is_ambushed.set(session.is_cut_off());
        sleep(LONG_HOLD - AMBUSH_WITHIN).await;
        self.target.set(None);
        if self.writes.borrow().iter().any(|write| write.from > from) {
            sleep(RETURN).await;
        }
        self.is_ambushed.set(false);
    }

    async fn write(&self, session: &Session) -> Result<(), Failure> {
        let (k, from) = (session.rng.below(8), self.event());
        let what = match session.rng.below(12) {
            0 if !self.is_ambushed.get() => "TRUNCATE locked".to_owned(),
            1..4 => format!("INSERT INTO locked (k) VALUES ({k}), (100) ON CONFLICT (k) DO UPDATE SET n = 1"),
            _ => format!("INSERT INTO locked (k) VALUES ({k}) ON CONFLICT (k) DO UPDATE SET n = 2"),
        };
        session.ask(&what).await?;
        self.writes.borrow_mut().push(Interval { client: session.client, what, from, to: self.event() });
        Ok(())
    }
}

impl Workload for TableLock {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS locked (k int PRIMARY KEY, n int)".to_owned(),
            "CREATE TABLE IF NOT EXISTS lock_tally (k int PRIMARY KEY, n int NOT NULL)".to_owned(),
            "INSERT INTO lock_tally VALUES (0, 0) ON CONFLICT DO NOTHING".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if self.is_ambushed.get() {
                linger(&session.rng, 500).await;
                return self.write(session).await;
            }
            let other = match session.rng.below(24) {
                // A second holder lifts the barrier of the first, which would hide what the writers do.
                0..5 if !self.is_held_long.get() || session.rng.below(8) == 0 => {
                    return self.hold(session).await;
                }
                0..12 => return self.write(session).await,
                12 => "ALTER TABLE locked ADD COLUMN IF NOT EXISTS extra int",
                13 => "ALTER TABLE locked DROP COLUMN IF EXISTS extra",
                14..16 => "SELECT * FROM locked",
                _ => "UPDATE lock_tally SET n = n + 1 WHERE k = 0",
            };
            session.ask(other).await.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE locked SPLIT AT VALUES ({})", rng.below(10))
    }

    fn target(&self) -> Option<Host> {
        self.target.get()
    }

    fn final_statements(&self) -> Vec<String> {
        // No gate and no barrier may stay.
        let all = [
            "BEGIN",
            "LOCK TABLE locked",
            "COMMIT",
            "UPDATE locked SET n = n",
            "SELECT k FROM locked ORDER BY k",
        ];
        all.map(str::to_owned).into()
    }

    fn check(&self, _: &[Rows]) -> Result<(), String> {
        let (holders, writes) = (self.holders.borrow(), self.writes.borrow());
        for (at, holder) in holders.iter().enumerate() {
            let overlaps = |other: &&Interval| other.from < holder.to && holder.from < other.to;
            let shares = |other: &&Interval| holder.what == "SHARE" && other.what == "SHARE";
            let second = holders[..at].iter().filter(overlaps).find(|other| !shares(other));
            let inside = writes.iter().find(|write| holder.from < write.from && write.to < holder.to);
            if let Some(other) = second.or(inside) {
                let Interval { client, what, .. } = holder;
                return Err(format!("{client} held the lock in mode {what} and committed, beside {other:?}"));
            }
        }
        Ok(())
    }
}
