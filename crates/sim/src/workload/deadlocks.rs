//! Clients take row locks, advisory locks and table locks.
//!
//! *Ordered* transactions cannot deadlock, so none of them may get 40P01 (K10). *Crossed* ones lock in any order, and
//! wait for rows and tables without a time limit. A cycle that is not found keeps its locks even after its clients have
//! given up, and then the final statements never succeed.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, number};
use crate::session::{Failure, Rows, Session};
use crate::time;

const ROWS: u64 = 6;
const STRENGTHS: [&str; 5] = ["UPDATE", "UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"];

/// The workload that takes locks of all kinds, and checks that exactly the deadlocks are ended.
#[derive(Default)]
pub struct Deadlocks {
    increments: Count,
}

impl Workload for Deadlocks {
    fn tables(&self) -> Vec<String> {
        let table = |name: &str| {
            [
                format!("CREATE TABLE IF NOT EXISTS {name} (k int PRIMARY KEY, n int NOT NULL)"),
                format!(
                    "INSERT INTO {name} SELECT generate_series(0, {}), 0 ON CONFLICT DO NOTHING",
                    ROWS - 1
                ),
                format!("ALTER TABLE {name} SPLIT AT VALUES (2), (4)"),
            ]
        };
        [table("ordered"), table("crossed")].concat()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            // Cycles need several clients that do the same at the same time.
            if time::now().as_secs().is_multiple_of(3) {
                return self.crossed(session).await;
            }
            // A replay would hide the victim.
            session.ask("SET transaction_replay = off").await?;
            let done = async {
                for _ in 0..4 {
                    session.ask(&ordered(&session.rng)).await?;
                }
                Ok(())
            };
            match done.await {
                Err(Failure::Code(code)) if code == "40P01" => {
                    Err(Failure::Wrong("a transaction that locks in order got 40P01".to_owned()))
                }
                // The session may still hold the advisory lock, so it must not be used again.
                Err(_) => Err(Failure::Silence),
                Ok(()) => session.ask("RESET transaction_replay").await.map(drop),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        let table = ["ordered", "crossed"][rng.below(2) as usize];
        format!("ALTER TABLE {table} SPLIT AT VALUES ({})", rng.below(ROWS))
    }

    fn final_statements(&self) -> Vec<String> {
        let lock = |k| format!("SELECT k FROM crossed WHERE k = {k} FOR UPDATE");
        (0..ROWS).map(lock).chain(["SELECT sum(n) FROM crossed".to_owned()]).collect()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let sum: u64 = number(&answers[ROWS as usize]).map_err(|failure| format!("{failure:?}"))?;
        self.increments.check("increments", self.increments.least(), sum)
    }
}

impl Deadlocks {
    async fn crossed(&self, session: &Session) -> Result<(), Failure> {
        let (rng, mut increments, mut sql) = (&session.rng, 0, "BEGIN; ".to_owned());
        for _ in 0..3 {
            let k = rng.below(ROWS);
            sql += &match rng.below(16) {
                0 => "LOCK TABLE crossed IN SHARE MODE".to_owned(),
                1 | 2 => briefly("SELECT pg_advisory_xact_lock(2, 0)"),
                3..=7 => lock_row("crossed", k, rng),
                _ => {
                    increments += 1;
                    format!("UPDATE crossed SET n = n + 1 WHERE k = {k}")
                }
            };
            sql += "; SELECT pg_sleep(0.02); ";
        }
        self.increments.add_by(increments, session, &(sql + "COMMIT")).await
    }
}

/// A transaction that locks in this order: the table, its rows, an advisory lock. It writes nothing, because a commit
/// would have to take a lost lock again, out of order.
fn ordered(rng: &Rng) -> String {
    // Mostly each node has its own advisory lock, which its sessions pass on quickly.
    let key = if rng.below(8) == 0 { "1, 0" } else { "1, pg_backend_pid() >> 20" };
    let pause = || format!("SELECT pg_sleep(0.0{})", 1 + rng.below(4));
    let mut statements = vec!["BEGIN".to_owned()];
    if rng.below(2) == 0 {
        // It releases the lock before it waits for another. So there is no cycle, but reports of different moments
        // show one: this session still holds the lock, and already waits for a row of a session that wants it.
        let lock = briefly(&format!("SELECT pg_advisory_lock({key})"));
        statements.extend([lock, pause(), pause(), format!("SELECT pg_advisory_unlock({key})")]);
    } else if rng.below(20) == 0 {
        statements.push("LOCK TABLE ordered IN EXCLUSIVE MODE".to_owned());
    }
    let rows = (0..ROWS).filter(|k| *k == 0 || rng.below(6) == 0);
    statements.extend(rows.map(|k| lock_row("ordered", k, rng)));
    statements.extend([
        briefly(&format!("SELECT pg_advisory_xact_lock({key})")),
        pause(),
        "COMMIT".to_owned(),
    ]);
    statements.join("; ")
}

fn lock_row(table: &str, k: u64, rng: &Rng) -> String {
    format!(
        "SELECT k FROM {table} WHERE k = {k} FOR {}",
        STRENGTHS[rng.below(STRENGTHS.len() as u64) as usize]
    )
}

/// Limits the wait for an advisory lock: a node that is down keeps these locks until its lease is revoked.
fn briefly(sql: &str) -> String {
    format!("SET LOCAL lock_timeout = '1s'; {sql}; SET LOCAL lock_timeout = 0")
}
