//! Clients transfer money while one of them copies the database. Each copy is one snapshot of it (DC1), with its own
//! OIDs (DC2). A statement that has failed leaves no copy, unless it says so (DC5).

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, number};
use crate::session::{Failure, Outcome, Rows, Session};

const ACCOUNTS: u64 = 40;
const BALANCE: u64 = 100;
const BALANCES: &str = "SELECT id, balance FROM pouches ORDER BY id";
/// A job may have to outlast the loss of its node.
const PATIENCE: Duration = Duration::from_secs(15);

/// The workload that copies a database beside its writers.
#[derive(Default)]
pub struct Copies {
    count: Cell<u32>,
    /// One client at a time copies or compares.
    is_busy: Cell<bool>,
    unchecked: RefCell<Vec<Attempt>>,
}

/// One CREATE DATABASE.
#[derive(Clone)]
struct Attempt {
    name: String,
    outcome: Outcome,
    /// A row that was acknowledged before it.
    receipt: u64,
    /// The balances at its AS OF SYSTEM TIME.
    balances: Option<Rows>,
}

impl Copies {
    async fn transfer(session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let (from, amount) = (rng.below(ACCOUNTS), 1 + rng.below(9));
        let to = (from + 1 + rng.below(ACCOUNTS - 1)) % ACCOUNTS;
        let sql = format!(
            "UPDATE pouches SET balance = balance + CASE id WHEN {to} THEN {amount} ELSE -{amount} END \
             WHERE id IN ({from}, {to})"
        );
        ask(session, &sql, &[]).await.map(drop)
    }

    async fn copy(&self, beside: &Session) -> Result<(), Failure> {
        let session = beside.open_database("holdfast").await.ok_or(Failure::Silence)?.patient(PATIENCE);
        let name = format!("branch_{}", self.count.replace(self.count.get() + 1));
        let receipt = ask(&session, "INSERT INTO pouch_receipts DEFAULT VALUES RETURNING id", &[]).await?;
        let receipt = number(&receipt)?;
        let (mut sql, mut balances) = (format!("CREATE DATABASE {name} TEMPLATE holdfast"), None);
        if session.rng.below(2) == 0 {
            let now: String = number(&ask(&session, "SELECT cluster_logical_timestamp()", &[]).await?)?;
            let past = format!("SELECT id, balance FROM pouches AS OF SYSTEM TIME {now} ORDER BY id");
            balances = Some(ask(&session, &past, &[]).await?);
            sql = format!("{sql} AS OF SYSTEM TIME {now}");
        }
        if session.rng.below(4) == 0 {
            ask(&session, &format!("SET statement_timeout = {}", 1 + session.rng.below(1_500)), &[]).await?;
        }
        let done = ask(&session, &sql, &[]).await;
        let may_exist =
            ["may have begun", "already been created"].iter().any(|it| session.last_detail().contains(it));
        let outcome = match Outcome::of(&done) {
            Outcome::Refused if may_exist => Outcome::Unknown,
            outcome => outcome,
        };
        self.unchecked.borrow_mut().push(Attempt { name, outcome, receipt, balances });
        done.map(drop)
    }

    /// Checks and drops the copies whose jobs have ended. Returns the name of one that is left.
    async fn check_all(&self, session: &Session) -> Result<Option<String>, Failure> {
        let attempts = self.unchecked.borrow().clone();
        let jobs = ask(session, "SHOW JOBS", &[]).await?;
        for attempt in attempts {
            let name = &attempt.name;
            let is_running = |job: &Vec<String>| {
                job[2].contains(&format!("{name} "))
                    && !matches!(&*job[4], "succeeded" | "failed" | "canceled")
            };
            if jobs.iter().any(is_running) {
                continue;
            }
            let found = format!("SELECT count(*) FROM pg_database WHERE datname = '{name}'");
            let exists = number::<u64>(&ask(session, &found, &[]).await?)? > 0;
            match (attempt.outcome, exists) {
                (Outcome::Done, false) => return Err(Failure::Wrong(format!("database {name} is lost"))),
                (Outcome::Refused, true) => {
                    return Err(Failure::Wrong(format!(
                        "database {name} exists, although its statement has failed"
                    )));
                }
                (_, true) => attempt.compare(session).await?,
                (_, false) => {}
            }
            self.unchecked.borrow_mut().retain(|other| other.name != *name);
            if exists {
                ask(session, &format!("DROP DATABASE {name} WITH (FORCE)"), &[]).await?;
            }
        }
        Ok(self.unchecked.borrow().first().map(|attempt| attempt.name.clone()))
    }
}

impl Attempt {
    async fn compare(&self, beside: &Session) -> Result<(), Failure> {
        let Attempt { name, receipt, balances, .. } = self;
        let session = beside.open_database(name).await.ok_or(Failure::Silence)?;
        let wrong = |what: String| Err(Failure::Wrong(format!("in the copy {name}, {what}")));
        let rows = ask(&session, BALANCES, &[]).await?;
        if let Err(what) = check_sum(&rows) {
            return wrong(what);
        }
        if let Some(expected) = balances.as_ref().filter(|expected| **expected != rows) {
            return wrong(format!("the balances are {rows:?}, not {expected:?}"));
        }
        ask(&session, "SET enable_seqscan = off", &[]).await?;
        let by_index = "SELECT id, balance FROM pouches WHERE balance > -1000000000 ORDER BY balance";
        let mut entries = ask(&session, by_index, &[]).await?;
        entries.sort_by_key(|row| row[0].parse::<u64>().ok());
        if entries != rows {
            return wrong(format!("the index has {entries:?}, and the table {rows:?}"));
        }
        for condition in [
            format!("EXISTS (SELECT FROM pouch_receipts WHERE id = {receipt})"),
            "nextval('pouch_receipts_id_seq') > (SELECT max(id) FROM pouch_receipts)".to_owned(),
            "(SELECT about FROM pouch_subjects) = 'pouches'::regclass".to_owned(),
        ] {
            if number::<String>(&ask(&session, &format!("SELECT {condition}"), &[]).await?)? != "t" {
                return wrong(format!("this is not true: {condition}"));
            }
        }
        base::sometimes!("the copy of a busy database was compared");
        Ok(())
    }
}

fn check_sum(rows: &Rows) -> Result<(), String> {
    let sum: i64 = rows.iter().filter_map(|row| row[1].parse::<i64>().ok()).sum();
    if sum != (ACCOUNTS * BALANCE) as i64 || rows.len() as u64 != ACCOUNTS {
        return Err(format!("the sum of the balances is {sum}: {rows:?}"));
    }
    Ok(())
}

impl Workload for Copies {
    fn tables(&self) -> Vec<String> {
        let last = ACCOUNTS - 1;
        vec![
            "CREATE TABLE IF NOT EXISTS pouches (id int PRIMARY KEY, balance int NOT NULL)".to_owned(),
            "CREATE INDEX IF NOT EXISTS pouches_by_balance ON pouches (balance)".to_owned(),
            format!(
                "INSERT INTO pouches SELECT i, {BALANCE} FROM generate_series(0, {last}) i ON CONFLICT DO NOTHING"
            ),
            format!("ALTER TABLE pouches SPLIT AT VALUES ({})", ACCOUNTS / 2),
            "CREATE TABLE IF NOT EXISTS pouch_receipts (id serial PRIMARY KEY)".to_owned(),
            "CREATE TABLE IF NOT EXISTS pouch_subjects (about regclass PRIMARY KEY)".to_owned(),
            "INSERT INTO pouch_subjects VALUES ('pouches') ON CONFLICT DO NOTHING".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if session.rng.below(10) > 0 || self.is_busy.replace(true) {
                return Copies::transfer(session).await;
            }
            let has_unchecked = !self.unchecked.borrow().is_empty();
            let done = if has_unchecked {
                self.check_all(session).await.map(drop)
            } else {
                self.copy(session).await
            };
            self.is_busy.set(false);
            done
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE pouches SPLIT AT VALUES ({})", rng.below(ACCOUNTS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![BALANCES.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_sum(&answers[0])
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move { Ok(self.check_all(session).await?.map(|name| format!("the job of {name}"))) })
    }
}
