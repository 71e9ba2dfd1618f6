//! Unique keys and savepoints. Clients race for each new ticket, inside of a savepoint, and take turns at a row that
//! they lock, free and lock again.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;
use tokio::time::sleep;

use super::Workload;
use crate::session::{Failure, Outcome, Rows, Session};

/// The first lock is freed in the background, so that message arrives after the second request.
const LOCK_TWICE: &str = "DO $$ BEGIN \
    BEGIN PERFORM FROM turnstile FOR UPDATE; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN NULL; END; \
    BEGIN PERFORM FROM turnstile FOR UPDATE; EXCEPTION WHEN raise_exception THEN NULL; END; END $$";
/// Faults may lose locks. So only this many turns with two holders, and a quarter of all, are a failure.
const SHARED_TURNS_MAX: u32 = 8;

/// A transaction that tried to get a ticket.
struct Attempt {
    id: u64,
    outcome: Outcome,
    /// The ticket, if its INSERT succeeded and was not undone.
    won: Option<u64>,
}

/// The workload that checks K1 to K3.
#[derive(Default)]
pub struct Claims {
    next_id: Cell<u64>,
    /// The ticket that clients want now.
    wanted: Cell<u64>,
    attempts: RefCell<Vec<Attempt>>,
    holders: Cell<u32>,
    turns: Cell<u32>,
    shared_turns: Cell<u32>,
}

impl Claims {
    async fn race(&self, session: &Session) -> Result<(), Failure> {
        let (rng, id) = (&session.rng, self.next_id.replace(self.next_id.get() + 1));
        let ticket = self.wanted.get() + rng.below(2);
        let (won, is_doomed) = (Cell::new(None), Cell::new(false));
        // A slow client keeps its claim for longer than a failover takes, and does not read the ticket itself.
        let is_slow = rng.below(6) == 0;
        let work = async || {
            session.ask(&format!("INSERT INTO receipts VALUES ({id})")).await?;
            let find = format!("SELECT owner FROM claimed_tickets WHERE number = {ticket}");
            let was_absent = !is_slow && rng.below(2) == 0 && session.ask(&find).await?.is_empty();
            session.ask("SAVEPOINT s").await?;
            let action = if rng.below(4) == 0 { "ON CONFLICT DO NOTHING" } else { "" };
            let insert =
                format!("INSERT INTO claimed_tickets VALUES ({id}, {ticket}) {action} RETURNING owner");
            let rows = match session.ask(&insert).await {
                Err(Failure::Code(code)) if code == "23505" => {
                    is_doomed.set(was_absent);
                    return session.ask("ROLLBACK TO s").await.map(drop);
                }
                rows => rows?,
            };
            sleep(Duration::from_millis(if is_slow && !rows.is_empty() { 3000 } else { rng.below(50) }))
                .await;
            if rng.below(4) == 0 {
                session.ask("ROLLBACK TO s").await?;
            } else if !rows.is_empty() {
                won.set(Some(ticket));
            }
            Ok(())
        };
        let (outcome, done) = session.transact(work).await;
        self.attempts.borrow_mut().push(Attempt { id, outcome, won: won.get() });
        if outcome == Outcome::Done {
            if is_doomed.get() {
                return Err(Failure::Wrong(format!(
                    "ticket {ticket} was absent, then a duplicate, and COMMIT succeeded"
                )));
            }
            self.wanted.set(self.wanted.get().max(ticket));
        }
        done
    }

    async fn take_turn(&self, session: &Session) -> Result<(), Failure> {
        let work = async || {
            session.ask(LOCK_TWICE).await?;
            self.turns.set(self.turns.get() + 1);
            let others = self.holders.replace(self.holders.get() + 1);
            self.shared_turns.set(self.shared_turns.get() + others.min(1));
            sleep(Duration::from_millis(200)).await;
            self.holders.set(self.holders.get() - 1);
            Ok(())
        };
        session.transact(work).await.1
    }
}

impl Workload for Claims {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS turnstile (id int PRIMARY KEY)".to_owned(),
            "INSERT INTO turnstile VALUES (1) ON CONFLICT DO NOTHING".to_owned(),
            "CREATE TABLE IF NOT EXISTS receipts (id int PRIMARY KEY)".to_owned(),
            "CREATE TABLE IF NOT EXISTS claimed_tickets (owner int PRIMARY KEY, number int UNIQUE)"
                .to_owned(),
            "ALTER TABLE claimed_tickets SPLIT AT VALUES (50)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if session.rng.below(3) == 0 { self.take_turn(session).await } else { self.race(session).await }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE claimed_tickets SPLIT AT VALUES ({})", rng.below(300))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![
            "UPDATE turnstile SET id = id".to_owned(),
            "SELECT id FROM receipts ORDER BY id".to_owned(),
            // From the rows: the index cannot show a duplicate.
            "SELECT owner, number FROM claimed_tickets WHERE owner >= 0 ORDER BY owner".to_owned(),
        ]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let receipts: BTreeSet<&str> = answers[1].iter().map(|row| row[0].as_str()).collect();
        let mut numbers = BTreeSet::new();
        if let Some(row) = answers[2].iter().find(|row| !numbers.insert(&row[1])) {
            return Err(format!("ticket {} has two owners", row[1]));
        }
        for Attempt { id, outcome, won } in &*self.attempts.borrow() {
            let id = id.to_string();
            let has_committed = receipts.contains(id.as_str());
            if *outcome != Outcome::Unknown && has_committed != (*outcome == Outcome::Done) {
                return Err(format!(
                    "transaction {id} had the outcome {outcome:?}, but its receipt disagrees"
                ));
            }
            let owned = answers[2].iter().find(|row| row[0] == id).and_then(|row| row[1].parse().ok());
            if owned != won.filter(|_| has_committed) {
                return Err(format!("transaction {id} won ticket {won:?}, but owns {owned:?}"));
            }
        }
        let (shared, turns) = (self.shared_turns.get(), self.turns.get());
        if shared >= SHARED_TURNS_MAX && 4 * shared > turns {
            return Err(format!("in {shared} of {turns} turns, another client held the lock too"));
        }
        Ok(())
    }
}
