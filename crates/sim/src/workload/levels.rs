//! Transactions at READ COMMITTED, REPEATABLE READ and SERIALIZABLE beside each other (RC1 to RC6, SI1 to SI3).
//!
//! - A row serves as a mutex: its holder reads the greatest ticket and inserts the next. No constraint keeps tickets
//!   unique, and nobody writes the row, so only the lock does.
//! - Two rows of a tally are incremented together. No increment is lost, and each statement sees them equal.
//! - Parents come and go beside their children, and rows with a unique name beside upserts of that name.

use std::cell::Cell;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;
use tokio::time::sleep;

use super::count::Count;
use super::{Workload, number};
use crate::session::{Failure, Outcome, Rows, Session};

const KEYS: u64 = 4;
const TALLY: &str = "SELECT min(n), max(n) FROM tallies";
/// Each row describes a broken constraint.
const VIOLATIONS: &str = "\
    SELECT 'ticket ' || n || ' was given twice' FROM mutex_tickets GROUP BY n HAVING count(*) > 1 \
    UNION ALL SELECT 'child ' || id || ' has no parent' FROM kids WHERE parent NOT IN (SELECT id FROM folks) \
    UNION ALL SELECT 'name ' || name || ' is not unique' FROM (SELECT name + n * 0 AS name FROM labels) l GROUP BY name HAVING count(*) > 1";

/// The workload that mixes isolation levels.
#[derive(Default)]
pub struct Levels {
    last_id: Cell<u64>,
    increments: Count,
}

/// Makes the transaction that has just begun READ COMMITTED.
async fn read_committed(session: &Session) -> Result<(), Failure> {
    session.ask("SET LOCAL isolation_levels = 'postgresql'").await.map(drop)
}

/// The same for snapshot isolation.
pub(super) async fn repeatable_read(session: &Session) -> Result<(), Failure> {
    let sql = "SET LOCAL compatibility = 'postgresql-18'; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ";
    session.ask(sql).await.map(drop)
}

/// Gives the transaction that has just begun one of the three levels.
pub(super) async fn any_level(session: &Session) -> Result<(), Failure> {
    match session.rng.below(4) {
        0 => Ok(()),
        1 => {
            repeatable_read(session).await?;
            // Others get time to commit above its snapshot.
            session.ask("SELECT 1").await?;
            sleep(Duration::from_millis(session.rng.below(100))).await;
            Ok(())
        }
        _ => read_committed(session).await,
    }
}

/// Runs a statement at any level, and waits a moment before the commit.
async fn at_any_level(session: &Session, sql: &str) -> (Outcome, Result<(), Failure>) {
    let work = async || {
        any_level(session).await?;
        session.ask(sql).await?;
        sleep(Duration::from_millis(session.rng.below(100))).await;
        Ok(())
    };
    session.transact(work).await
}

fn check_violations(rows: &Rows) -> Result<(), String> {
    rows.first().map_or(Ok(()), |row| Err(row[0].clone()))
}

impl Levels {
    fn next_id(&self) -> u64 {
        self.last_id.replace(self.last_id.get() + 1)
    }

    async fn take_ticket(&self, session: &Session) -> Result<(), Failure> {
        let work = async || {
            read_committed(session).await?;
            session.ask("SET LOCAL lock_timeout = '100ms'").await?;
            session.ask("SELECT id FROM mutexes WHERE id = 0 FOR UPDATE").await?;
            let last: u64 = number(&session.ask("SELECT coalesce(max(n), 0) FROM mutex_tickets").await?)?;
            // Longer than a change of the leaseholder, which loses the lock.
            sleep(Duration::from_millis(if session.rng.below(2) == 0 { 3000 } else { 0 })).await;
            session.ask(&format!("INSERT INTO mutex_tickets VALUES ({}, {})", self.next_id(), last + 1)).await
        };
        session.transact(work).await.1.map(drop)
    }

    async fn increment(&self, session: &Session) -> Result<(), Failure> {
        let sql = match session.rng.below(3) {
            0 => "UPDATE tallies SET n = n + 1",
            1 => "UPDATE tallies SET n = n + 1 WHERE id IN (0, 1)",
            _ => "UPDATE tallies SET n = n + 1 FROM (VALUES (0), (1)) v (id) WHERE tallies.id = v.id",
        };
        self.increments.add(1, at_any_level(session, sql)).await
    }

    fn check_tally(&self, rows: &Rows, least: u64) -> Result<(), String> {
        let values = &rows[0];
        match values[0].parse() {
            Ok(n) if values[0] == values[1] => self.increments.check("increments", least, n),
            _ => Err(format!("the tallies are {values:?}")),
        }
    }

    /// Each statement sees what was acknowledged before it, even in a transaction that began earlier.
    async fn look(&self, session: &Session) -> Result<(), Failure> {
        let work = async || {
            read_committed(session).await?;
            check_violations(&session.ask(VIOLATIONS).await?).map_err(Failure::Wrong)?;
            sleep(Duration::from_millis(session.rng.below(100))).await;
            let least = self.increments.least();
            self.check_tally(&session.ask(TALLY).await?, least).map_err(Failure::Wrong)
        };
        session.transact(work).await.1
    }

    /// A snapshot has all that was acknowledged before it, and stays the same. Its client may write back what it has read.
    async fn look_twice(&self, session: &Session, writes: bool) -> Result<(), Failure> {
        let work = async || {
            repeatable_read(session).await?;
            let least = self.increments.least();
            let first = session.ask(TALLY).await?;
            self.check_tally(&first, least).map_err(Failure::Wrong)?;
            sleep(Duration::from_millis(session.rng.below(100))).await;
            check_violations(&session.ask(VIOLATIONS).await?).map_err(Failure::Wrong)?;
            let second = session.ask(TALLY).await?;
            if first != second {
                return Err(Failure::Wrong(format!("one snapshot has the tallies {first:?} and {second:?}")));
            }
            if writes {
                session.ask(&format!("UPDATE tallies SET n = {} + 1", first[0][0])).await?;
            }
            Ok(())
        };
        self.increments.add(u64::from(writes), session.transact(work)).await
    }

    fn change(&self, rng: &Rng) -> String {
        let (key, id) = (rng.below(KEYS), self.next_id());
        match rng.below(8) {
            0 | 1 => {
                format!("INSERT INTO folks VALUES ({key}, 0) ON CONFLICT (id) DO UPDATE SET n = folks.n + 1")
            }
            2 => format!("DELETE FROM folks WHERE id = {key}"),
            3 | 4 => format!("INSERT INTO kids VALUES ({id}, {key})"),
            5 => format!("UPDATE kids SET parent = {key} WHERE parent = {}", rng.below(KEYS)),
            6 => format!(
                "INSERT INTO labels VALUES ({id}, {key}, 0) ON CONFLICT (name) DO UPDATE SET n = labels.n + 1"
            ),
            _ => format!("DELETE FROM labels WHERE name = {key}"),
        }
    }
}

impl Workload for Levels {
    fn tables(&self) -> Vec<String> {
        [
            "CREATE TABLE IF NOT EXISTS mutexes (id int PRIMARY KEY)",
            "CREATE TABLE IF NOT EXISTS mutex_tickets (id int PRIMARY KEY, n int)",
            "CREATE TABLE IF NOT EXISTS tallies (id int PRIMARY KEY, n int)",
            "CREATE TABLE IF NOT EXISTS folks (id int PRIMARY KEY, n int)",
            "CREATE TABLE IF NOT EXISTS kids (id int PRIMARY KEY, parent int REFERENCES folks ON DELETE CASCADE)",
            "CREATE TABLE IF NOT EXISTS labels (id int PRIMARY KEY, name int UNIQUE, n int)",
            "INSERT INTO mutexes VALUES (0) ON CONFLICT DO NOTHING",
            "INSERT INTO tallies VALUES (0, 0), (1, 0) ON CONFLICT DO NOTHING",
            "ALTER TABLE mutex_tickets SPLIT AT VALUES (0)",
            "ALTER TABLE tallies SPLIT AT VALUES (1)",
            "ALTER TABLE kids SPLIT AT VALUES (0)",
        ]
        .map(str::to_owned)
        .into()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0 | 1 => self.take_ticket(session).await,
                2 | 3 => self.increment(session).await,
                4 => self.look(session).await,
                choice @ (5 | 6) => self.look_twice(session, choice == 6).await,
                _ => at_any_level(session, &self.change(&session.rng)).await.1,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        let table = ["folks", "kids", "labels"][rng.below(3) as usize];
        format!("ALTER TABLE {table} SPLIT AT VALUES ({})", rng.below(self.last_id.get() + 1))
    }

    fn final_statements(&self) -> Vec<String> {
        ["UPDATE tallies SET n = n", TALLY, VIOLATIONS].map(str::to_owned).into()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        self.check_tally(&answers[1], self.increments.least())?;
        check_violations(&answers[2])
    }
}
