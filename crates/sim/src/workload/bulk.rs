//! Statements that change all rows of a table, beside small transactions and readers. In runs with small slices they
//! commit openly, so readers get promises, and validations need watches.
//!
//! Each row has the same `round` in any snapshot, and a snapshot never changes. No tick is lost, although large
//! statements write each row back.

use std::cell::RefCell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

const ROWS: u64 = 80;
const TOTALS: &str = "min(round), max(round), count(*), sum(ticks)";

/// The workload of large statements.
#[derive(Default)]
pub struct Bulk {
    rounds: Count,
    ticks: Count,
    /// Rounds that were read, each with its timestamp.
    seen: RefCell<Vec<(String, u64)>>,
}

impl Bulk {
    async fn read_one(&self, session: &Session) -> Result<(), Failure> {
        let (least, id) = (self.rounds.least(), session.rng.below(ROWS));
        let rows = session
            .ask(&format!("SELECT round, cluster_logical_timestamp() FROM wide WHERE id = {id}"))
            .await?;
        let round = number(&rows)?;
        self.seen.borrow_mut().push((rows[0][1].clone(), round));
        self.rounds.check("rounds", least, round).map_err(Failure::Wrong)
    }

    async fn read_all(&self, session: &Session, sql: &str) -> Result<(), Failure> {
        let least = (self.rounds.least(), self.ticks.least());
        self.check_totals(least, &session.ask(sql).await?).map_err(Failure::Wrong)
    }

    async fn read_again(&self, session: &Session) -> Result<(), Failure> {
        // The last ones may still lie under intents.
        let back = 3 + session.rng.below(8) as usize;
        let Some((at, before)) = self.seen.borrow().iter().rev().nth(back).cloned() else { return Ok(()) };
        let id = session.rng.below(ROWS);
        let sql = format!("SELECT round FROM wide AS OF SYSTEM TIME {at} WHERE id = {id}");
        match number::<u64>(&session.ask(&sql).await?)? {
            now if now == before => Ok(()),
            now => Err(Failure::Wrong(format!("the round at {at} was {before}, but is now {now}"))),
        }
    }

    fn check_totals(&self, (rounds, ticks): (u64, u64), rows: &Rows) -> Result<(), String> {
        let totals: Vec<u64> = rows.iter().flatten().filter_map(|text| text.parse().ok()).collect();
        match totals[..] {
            [min, max, ROWS, sum] if min == max => {
                self.rounds.check("rounds", rounds, min)?;
                self.ticks.check("ticks", ticks, sum)
            }
            _ => Err(format!("a snapshot has {TOTALS} = {rows:?}")),
        }
    }
}

impl Workload for Bulk {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS wide (id int PRIMARY KEY, round int NOT NULL, ticks int NOT NULL)"
                .to_owned(),
            "CREATE TABLE IF NOT EXISTS wide_totals (low int, high int, count int, ticks int)".to_owned(),
            format!(
                "INSERT INTO wide SELECT i, 0, 0 FROM generate_series(0, {}) i ON CONFLICT DO NOTHING",
                ROWS - 1
            ),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(24) {
                0..2 => self.rounds.add_by(1, session, "UPDATE wide SET round = round + 1").await,
                2 => {
                    let sql =
                        format!("UPDATE wide SET ticks = ticks + 1 WHERE id = {}", session.rng.below(ROWS));
                    self.ticks.add_by(1, session, &sql).await
                }
                3 => {
                    let sql = format!("INSERT INTO wide_totals SELECT {TOTALS} FROM wide RETURNING *");
                    self.read_all(session, &sql).await
                }
                4..7 => self.read_all(session, &format!("SELECT {TOTALS} FROM wide")).await,
                7..12 => self.read_again(session).await,
                _ => self.read_one(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE wide SPLIT AT VALUES ({})", rng.below(ROWS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE wide SET round = round".to_owned(), format!("SELECT {TOTALS} FROM wide")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let least = (self.rounds.least(), self.ticks.least());
        self.check_totals(least, &answers[1])
    }
}
