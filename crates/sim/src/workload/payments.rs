//! Idempotency keys and the handle of 40003 (G3, G7).
//!
//! All clients try the same two payments, at their own nodes and after any error, until one has committed or
//! `holdfast_outcome` has closed its key. Each attempt inserts a row of its own, so only the key keeps a second one from
//! committing. Other clients settle each 40003 at a random node.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, try_join_all};

use super::{Workload, ask, linger, number};
use crate::client::{Phase, Shared};
use crate::session::{Failure, Outcome, Rows, Session};

const PURSES: usize = 4;
/// The payments that clients try at the same time.
const OPEN_PAYMENTS: usize = 2;
const SETTLERS: usize = 4;
/// A status may take until the deadline of its commit, and twice the largest clock offset.
const SETTLES_WITHIN: Duration = Duration::from_secs(20);
const KEY_COMMITTED: &str = "23H01";
const KEY_CLOSED: &str = "55H01";

/// What clients have been told about a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Open,
    Paid,
    Closed,
}

/// A transaction that inserts the row with its position as the id.
#[derive(Clone, Copy)]
struct Attempt {
    /// `None` for a single statement without a key.
    payment: Option<usize>,
    outcome: Outcome,
}

/// The workload of idempotency keys and handles.
#[derive(Default)]
pub struct Payments {
    payments: RefCell<Vec<Fate>>,
    attempts: RefCell<Vec<Attempt>>,
    /// The attempts that have got 40003 and wait for a settler, each with the DETAIL.
    doubts: RefCell<VecDeque<(usize, String)>>,
    /// The number of these, and of those that a settler has taken.
    unsettled: Cell<usize>,
}

impl Payments {
    /// Mostly an open payment, and sometimes one that has just ended.
    fn pick(&self, rng: &Rng) -> usize {
        let mut open = self.open();
        let mut payments = self.payments.borrow_mut();
        while open.len() < OPEN_PAYMENTS {
            open.push(payments.len());
            payments.push(Fate::Open);
        }
        match rng.below(6) {
            0 => (payments.len() - 1).saturating_sub(rng.below(6) as usize),
            _ => open[rng.below(OPEN_PAYMENTS as u64) as usize],
        }
    }

    fn open(&self) -> Vec<usize> {
        let payments = self.payments.borrow();
        (0..payments.len()).filter(|payment| payments[*payment] == Fate::Open).collect()
    }

    fn learn(&self, payment: usize, fate: Fate) -> Result<(), Failure> {
        let known = std::mem::replace(&mut self.payments.borrow_mut()[payment], fate);
        if known != Fate::Open && known != fate {
            return Err(Failure::Wrong(format!("payment {payment} was {known:?}, and now is {fate:?}")));
        }
        Ok(())
    }

    fn begin(&self, payment: Option<usize>) -> usize {
        let mut attempts = self.attempts.borrow_mut();
        attempts.push(Attempt { payment, outcome: Outcome::Unknown });
        attempts.len() - 1
    }

    fn end(&self, id: usize, outcome: Outcome) -> Result<(), Failure> {
        let attempt = &mut self.attempts.borrow_mut()[id];
        attempt.outcome = outcome;
        match attempt.payment {
            Some(payment) if outcome == Outcome::Done => self.learn(payment, Fate::Paid),
            _ => Ok(()),
        }
    }

    /// Learns from the error of an attempt.
    fn note(&self, id: usize, session: &Session, done: &Result<(), Failure>) -> Result<(), Failure> {
        let Err(Failure::Code(code)) = done else { return Ok(()) };
        let payment = self.attempts.borrow()[id].payment;
        match (code.as_str(), payment) {
            (KEY_COMMITTED, Some(payment)) => return self.learn(payment, Fate::Paid),
            (KEY_CLOSED, Some(payment)) => return self.learn(payment, Fate::Closed),
            ("40003", _) => {
                self.doubts.borrow_mut().push_back((id, session.last_detail()));
                self.unsettled.set(self.unsettled.get() + 1);
            }
            _ => {}
        }
        Ok(())
    }

    async fn pay(&self, session: &Session, payment: usize) -> Result<(), Failure> {
        let (rng, id) = (&session.rng, self.begin(Some(payment)));
        let work = async || {
            if rng.below(4) == 0 {
                session.ask("SET LOCAL isolation_levels = 'postgresql'").await?;
            }
            let mut statements = [
                format!("SELECT holdfast_once('payment {payment}')"),
                format!("INSERT INTO payment_attempts VALUES ({id}, {payment})"),
                format!("UPDATE purses SET balance = balance + 1 WHERE id = {}", payment % PURSES),
            ];
            if rng.below(4) == 0 {
                statements.swap(0, 1);
            }
            for (at, statement) in statements.iter().enumerate() {
                // After a replay, any later statement may report the key.
                ask(session, statement, &[KEY_COMMITTED]).await?;
                // A slow client keeps its claim for longer than a failover takes.
                linger(rng, if at == 1 && rng.below(20) == 0 { 4000 } else { 20 }).await;
            }
            Ok(())
        };
        let (outcome, done) = session.transact(work).await;
        self.end(id, outcome)?;
        self.note(id, session, &done)?;
        done
    }

    /// The leaseholder commits this statement. If its answer is lost, so is its row, and the client gets 40003.
    async fn upsert(&self, session: &Session) -> Result<(), Failure> {
        let id = self.begin(None);
        let sql = format!(
            "INSERT INTO payment_attempts VALUES ({id}) ON CONFLICT (id) DO UPDATE SET touches = 0 RETURNING id"
        );
        let done = ask(session, &sql, &[]).await.map(drop);
        self.end(id, Outcome::of(&done))?;
        self.note(id, session, &done)?;
        done
    }

    async fn close(&self, session: &Session, payment: usize) -> Result<(), Failure> {
        let sql = format!("BEGIN; SELECT holdfast_outcome('payment {payment}'); ROLLBACK");
        match word(&ask(session, &sql, &[]).await?) {
            "committed" => self.learn(payment, Fate::Paid),
            "not committed" => self.learn(payment, Fate::Closed),
            other => Err(Failure::Wrong(format!("the outcome of payment {payment} is `{other}`"))),
        }
    }

    async fn settle_all(&self, shared: &Shared, rng: Rng) -> Result<(), Failure> {
        while shared.phase.get() != Phase::Over {
            linger(&rng, 200).await;
            let Some((id, detail)) = self.doubts.borrow_mut().pop_front() else { continue };
            match self.settle(shared, &rng, id, &detail).await {
                Ok(()) => self.unsettled.set(self.unsettled.get() - 1),
                Err(wrong @ Failure::Wrong(_)) => return Err(wrong),
                Err(_) => self.doubts.borrow_mut().push_back((id, detail)),
            }
        }
        Ok(())
    }

    async fn settle(&self, shared: &Shared, rng: &Rng, id: usize, detail: &str) -> Result<(), Failure> {
        let Some((_, handle)) = detail.split_once("Handle: ") else {
            return Err(Failure::Wrong(format!("the 40003 of attempt {id} has no handle: {detail}")));
        };
        let node = rng.below(shared.nodes as u64) as usize;
        let session =
            Session::open("settler", &shared.network, node, rng.child(), shared.journal.clone()).await;
        let session = session.ok_or(Failure::Silence)?.patient(SETTLES_WITHIN);
        // A later version must not hide that of the commit.
        ask(&session, &format!("UPDATE payment_attempts SET touches = touches + 1 WHERE id = {id}"), &[])
            .await?;
        match word(&ask(&session, &format!("SELECT holdfast_commit_status('{handle}')"), &[]).await?) {
            "committed" => {
                base::sometimes!("an unknown commit was found committed");
                self.end(id, Outcome::Done)
            }
            "not committed" => {
                base::sometimes!("an unknown commit was found not committed");
                self.end(id, Outcome::Refused)
            }
            // Most runs collect old versions after a few seconds.
            "unknown" => Ok(()),
            other => Err(Failure::Wrong(format!("the status of attempt {id} is `{other}`"))),
        }
    }

    /// Compares all that clients were told with the ids of the attempts that have committed.
    fn compare(&self, rows: &Rows) -> Result<(), String> {
        let committed: BTreeSet<&str> = rows.iter().map(|row| row[0].as_str()).collect();
        let payments = self.payments.borrow();
        let mut counts = vec![0; payments.len()];
        for (id, Attempt { payment, outcome }) in self.attempts.borrow().iter().enumerate() {
            let has_committed = committed.contains(id.to_string().as_str());
            if *outcome != Outcome::Unknown && has_committed != (*outcome == Outcome::Done) {
                return Err(format!("attempt {id} has the outcome {outcome:?}, but its row disagrees"));
            }
            if let Some(payment) = payment {
                counts[*payment] += usize::from(has_committed);
            }
        }
        match (0..payments.len()).find(|at| counts[*at] != usize::from(payments[*at] == Fate::Paid)) {
            Some(at) => {
                Err(format!("payment {at} is {:?}, and was applied {} times", payments[at], counts[at]))
            }
            None => Ok(()),
        }
    }
}

/// The first column of the first row.
fn word(rows: &Rows) -> &str {
    rows.first().and_then(|row| row.first()).map_or("", String::as_str)
}

impl Workload for Payments {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS purses (id int PRIMARY KEY, balance int NOT NULL)".to_owned(),
            format!("INSERT INTO purses SELECT generate_series(0, {}), 0 ON CONFLICT DO NOTHING", PURSES - 1),
            "CREATE TABLE IF NOT EXISTS payment_attempts (id int PRIMARY KEY, payment int, touches int DEFAULT 0)"
                .to_owned(),
            "ALTER TABLE purses SPLIT AT VALUES (2)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0 => self.close(session, self.pick(&session.rng)).await,
                1..5 => self.upsert(session).await,
                _ => self.pay(session, self.pick(&session.rng)).await,
            }
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        let settlers = try_join_all((0..SETTLERS).map(|_| self.settle_all(shared, rng.child())));
        Box::pin(async move { settlers.await.map(drop) })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE payment_attempts SPLIT AT VALUES ({})", rng.below(600))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![
            "UPDATE purses SET balance = balance".to_owned(),
            "SELECT (SELECT sum(balance) FROM purses) - (SELECT count(payment) FROM payment_attempts)"
                .to_owned(),
        ]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        match number::<i64>(&answers[1]) {
            Ok(0) => Ok(()),
            _ => Err(format!("the purses differ from the payments by {:?}", answers[1])),
        }
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            if let Some(&payment) = self.open().first() {
                self.pay(session, payment).await?;
                return Ok(Some(format!("payment {payment}")));
            }
            if self.unsettled.get() > 0 {
                return Ok(Some(format!("the status of {} commits", self.unsettled.get())));
            }
            let rows = ask(session, "SELECT id FROM payment_attempts", &[]).await?;
            self.compare(&rows).map(|()| None).map_err(Failure::Wrong)
        })
    }
}
