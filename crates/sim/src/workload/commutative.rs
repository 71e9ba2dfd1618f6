//! Clients sell wares whose columns are commutative counters, at both isolation levels (G4 to G6).
//!
//! - A sale takes one from the stock, and inserts a row in the same range or in another. The stock is never negative, and
//!   each snapshot has as many sales as its counters say.
//! - Some sales read their counter back. No two get the same value.
//! - Sales of ware 0 first read the season, in another range. A new season notes how many were sold before it.

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, ask, linger, number};
use crate::session::{Failure, Rows, Session};

const WARES: u64 = 3;
const DECLARE: &str = "ALTER TABLE wares ALTER stock SET (commutative), ALTER sold SET (commutative), \
                       ALTER supplied SET (commutative)";
const SOLD: &str = "SELECT sum(sold) FROM wares";
const CHECK_VIOLATION: &str = "23514";
/// Each row describes a broken rule.
const VIOLATIONS: &str = "\
    SELECT 'ware ' || id || ' has a stock of ' || stock FROM wares WHERE stock < 0 OR stock + sold <> supplied \
    UNION ALL SELECT 'the sales of ware ' || id || ' are not ' || sold FROM wares \
        WHERE sold <> (SELECT count(*) FROM ware_sales WHERE ware = wares.id) \
    UNION ALL SELECT 'two sales of ware ' || ware || ' have read ' || seen FROM ware_sales \
        WHERE seen IS NOT NULL GROUP BY ware, seen HAVING count(*) > 1 \
    UNION ALL SELECT 'the sales before season ' || id || ' are not ' || sold_before FROM ware_seasons \
        WHERE sold_before <> (SELECT count(*) FROM ware_sales WHERE season < ware_seasons.id)";

/// The workload that checks commutative counters.
#[derive(Default)]
pub struct Commutative {
    /// Whether the column is commutative.
    is_declared: Cell<bool>,
    last_id: Cell<u64>,
    sales: Count,
}

fn check_violations(rows: &Rows) -> Result<(), String> {
    rows.first().map_or(Ok(()), |row| Err(row[0].clone()))
}

/// The statement that takes one from the stock, or fails.
fn take_one(ware: u64, rng: &Rng) -> String {
    let update = format!("UPDATE wares SET stock = stock - 1, sold = sold + 1 WHERE id = {ware}");
    match rng.below(2) {
        0 => update,
        _ => format!("DO $$BEGIN {update} AND stock >= 1; IF NOT FOUND THEN RAISE 'sold out'; END IF; END$$"),
    }
}

impl Commutative {
    async fn sell(&self, session: &Session) -> Result<(), Failure> {
        let (rng, id) = (&session.rng, self.last_id.replace(self.last_id.get() + 1) + 1);
        // Negative ids lie in the range of the wares.
        let (ware, sign) = (rng.below(WARES), if rng.below(2) == 0 { "-" } else { "" });
        let work = async || {
            let mut season = "NULL".to_owned();
            if ware == 0 {
                season = number::<u64>(&session.ask("SELECT max(id) FROM ware_seasons").await?)?.to_string();
            } else if rng.below(3) == 0 && self.is_declared.get() {
                session.ask("SET LOCAL isolation_levels = 'postgresql'").await?;
            }
            ask(session, &take_one(ware, rng), &[CHECK_VIOLATION]).await?;
            linger(rng, 100).await;
            let undoes = rng.below(6) == 0;
            if undoes {
                session.ask("SAVEPOINT s").await?;
                let undone = format!("UPDATE wares SET sold = sold + 100 WHERE id = {}", rng.below(WARES));
                ask(session, &undone, &[]).await?;
            }
            let read = match rng.below(8) {
                0 => Some(format!("SELECT sold FROM wares WHERE id = {ware}")),
                1 => Some(format!("SELECT max(sold) FROM wares WHERE id BETWEEN {ware} AND {ware}")),
                _ => None,
            };
            let mut seen = "NULL".to_owned();
            if let Some(read) = read {
                seen = number::<u64>(&ask(session, &read, &[]).await?)?.to_string();
            }
            if undoes {
                session.ask("ROLLBACK TO s").await?;
                seen = "NULL".to_owned();
            }
            ask(
                session,
                &format!("INSERT INTO ware_sales VALUES ({sign}{id}, {ware}, {seen}, {season})"),
                &[],
            )
            .await
        };
        self.sales.add(1, session.transact(work)).await.map(drop)
    }

    async fn supply(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let which = format!("id IN ({}, {})", rng.below(WARES), rng.below(WARES));
        let work = async || {
            if rng.below(4) == 0 {
                session.ask(&format!("SELECT id FROM wares WHERE {which} FOR NO KEY UPDATE")).await?;
            }
            let update = format!("UPDATE wares SET stock = stock + 1, supplied = supplied + 1 WHERE {which}");
            ask(session, &update, &[]).await?;
            linger(rng, 50).await;
            Ok(())
        };
        session.transact(work).await.1
    }

    async fn look(&self, session: &Session) -> Result<(), Failure> {
        let least = self.sales.least();
        let work = async || {
            let sold: u64 = number(&session.ask(SOLD).await?)?;
            self.sales.check("sales", least, sold).map_err(Failure::Wrong)?;
            check_violations(&ask(session, VIOLATIONS, &[]).await?).map_err(Failure::Wrong)?;
            match number::<u64>(&session.ask("SELECT count(*) FROM ware_sales").await?)? {
                rows if rows == sold => Ok(()),
                rows => Err(Failure::Wrong(format!("the counters say {sold} sales, and there are {rows}"))),
            }
        };
        session.transact(work).await.1
    }

    async fn begin_season(&self, session: &Session) -> Result<(), Failure> {
        let insert = "INSERT INTO ware_seasons SELECT max(id) + 1, (SELECT sold FROM wares WHERE id = 0) \
                      FROM ware_seasons ON CONFLICT DO NOTHING";
        ask(session, insert, &[]).await.map(drop)
    }
}

impl Workload for Commutative {
    fn tables(&self) -> Vec<String> {
        [
            "CREATE TABLE IF NOT EXISTS wares \
             (id int PRIMARY KEY, stock int NOT NULL CHECK (stock >= 0), sold int NOT NULL, supplied int NOT NULL)",
            "CREATE TABLE IF NOT EXISTS ware_sales (id int PRIMARY KEY, ware int REFERENCES wares, seen int, season int)",
            "CREATE TABLE IF NOT EXISTS ware_seasons (id int PRIMARY KEY, sold_before int)",
            "INSERT INTO wares VALUES (0, 5, 0, 5), (1, 5, 0, 5), (2, 5, 0, 5) ON CONFLICT DO NOTHING",
            "INSERT INTO ware_seasons VALUES (0, 0) ON CONFLICT DO NOTHING",
            "ALTER TABLE ware_sales SPLIT AT VALUES (0)",
        ]
        .map(str::to_owned)
        .into()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if !self.is_declared.get() {
                session.ask(DECLARE).await?;
                self.is_declared.set(true);
            }
            match session.rng.below(100) {
                0 => {
                    self.is_declared.set(false);
                    session.ask("ALTER TABLE wares ALTER stock RESET (commutative)").await.map(drop)
                }
                1..5 => self.begin_season(session).await,
                5..20 => self.look(session).await,
                20..45 => self.supply(session).await,
                _ => self.sell(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        match rng.below(2) {
            0 => format!("ALTER TABLE wares SPLIT AT VALUES ({})", rng.below(WARES)),
            _ => format!("ALTER TABLE ware_sales SPLIT AT VALUES ({})", rng.below(self.last_id.get() + 1)),
        }
    }

    fn final_statements(&self) -> Vec<String> {
        ["UPDATE wares SET sold = sold", SOLD, VIOLATIONS].map(str::to_owned).into()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let sold: u64 = number(&answers[1]).map_err(|wrong| format!("{wrong:?}"))?;
        self.sales.check("sales", self.sales.least(), sold)?;
        check_violations(&answers[2])
    }
}
